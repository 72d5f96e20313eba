"""Commands for hosting guests, such as `passby host on` and `passby host list`."""

from __future__ import annotations

import sys
import time
from typing import TYPE_CHECKING, Any, Final

import click

from passby.node.api import admin_endpoints
from passby.node.cli import formatting
from passby.node.cli.framework import CommandGroup, Session, clean
from passby.node.features.autostart.commands import has_unit
from passby.node.features.autostart.service_files import SYSTEM_HOME
from passby.node.home.shell_quoting import shell_word
from passby.node.home.tls_certificate import guests_origin
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.features.guest_hosting.guest_store import Guests

host_command = CommandGroup(
    "host", help="Let neighbours who have no machine of their own live on yours."
)
host_command.examples = (
    "passby host on --link https://elm-street.example",
    "passby host add Marta",
    "passby host list",
)
_LOOPBACK: Final = "127.0.0.1"
_ALL_INTERFACES: Final = "0.0.0.0"  # noqa: S104 - with a certificate, guests connect remotely
_DEFAULT_PORT: Final = 4490
_STOP_TIMEOUT_S: Final = 20.0
_POLL_INTERVAL_S: Final = 0.1


@host_command.add(
    "on", "passby host on --link https://elm-street.example", "passby host on --port 4491"
)
@click.option(
    "--link",
    metavar="ADDRESS",
    help="What guests open: a web server with a certificate, which leads to this machine.",
)
@click.option("--port", type=click.IntRange(1, 65535), help="Where this machine answers them.")
@click.option(
    "--open/--invited",
    "is_open",
    default=None,
    help="Whoever opens an offer that somebody shares may come, too; or only whom you invite.",
)
def host_on(session: Session, *, link: str | None, port: int | None, is_open: bool | None) -> None:
    """Take guests on this machine.

    Their pages need HTTPS, since keys and passes could be read on any other way. Without --link
    and a certificate in the settings, only browsers of this machine reach them.
    """
    if sys.platform != "linux":
        raise RefusedError(_("Only a machine with Linux can take guests."))
    config = session.home.config()
    current_port = config.guests.rpartition(":")[2] if config.guests != "off" else _DEFAULT_PORT
    has_proxy = config.guests_link is not None if link is None else True
    address = _LOOPBACK if has_proxy or config.certificate is None else _ALL_INTERFACES
    settings = {"guests": f"{address}:{port or current_port}"}
    if is_open is not None:
        settings["guests_open"] = "true" if is_open else "false"
    if link is not None:
        settings["guests_link"] = link.strip().rstrip("/")
    _apply_settings(session, settings)
    session.out(_status(session), lambda: _status_lines(session))
    if config.guests == "off" and has_unit(session):
        session.note(
            _(
                "  Your node starts with this computer. Give it memory for guests: {command}",
                command=session.line(
                    "autostart on --system" if session.home.path == SYSTEM_HOME else "autostart on"
                ),
            )
        )


@host_command.add("off", "passby host off")
def host_off(session: Session) -> None:
    """Take no guests any more. Their homes stay here, and go on after `passby host on`."""
    _apply_settings(session, {"guests": "off"})
    session.out(_status(session), lambda: _status_lines(session))


def _apply_settings(session: Session, settings: dict[str, str]) -> None:
    """Write the changed settings, and restart the node if it is running."""
    from passby.node.cli.option_parsers import change

    for key, value in settings.items():
        change(session, key, value)
    if session.home.daemon_pid() is not None:
        admin_endpoints.restart(session)


@host_command.add("status", "passby host status")
def host_status(session: Session) -> None:
    """Show how many guests live here, and what they take."""
    session.out(_status(session), lambda: _status_lines(session))


def _status(session: Session) -> dict[str, Any]:
    from passby.node.features.guest_hosting.limits import GUESTS_MAX, memory_of, room_at, why_full

    config, guests = session.home.config(), _guests(session)
    resources = room_at(session.home.path)
    pids = [guests.home(name).daemon_pid() for name in guests.names()]
    processes = {pid for pid in pids if pid} | _shared_pids(guests)
    return {
        "on": config.guests != "off",
        "address": None if config.guests == "off" else config.guests,
        "link": guests_origin(config),
        "running": guests.launcher() is not None,
        "guests": len(pids),
        "guests_max": GUESTS_MAX,
        "up": sum(pid is not None for pid in pids),
        "memory": sum(map(memory_of, processes)),
        "load": resources.load,
        "memory_left": resources.memory,
        "disk_left": resources.disk,
        "full": why_full(resources),
    }


def _shared_pids(guests: Guests) -> set[int]:
    """Return the PIDs of the processes shared by all guests: the fork server and the gateway."""
    from passby.node.features.guest_hosting.limits import children_of

    launcher = guests.launcher()
    guest_pids = {guests.home(name).daemon_pid() for name in guests.names()}
    return set() if launcher is None else {launcher, *children_of(launcher)} - guest_pids


def _status_lines(session: Session) -> list[str]:
    state = _status(session)
    if not state["on"]:
        line = _("You take no guests.")
        return [line, *formatting.facts([("change that", session.line("host on"))])]
    headline = _("Neighbours without a machine can live on yours.")
    if not state["running"]:
        headline = (
            _("Neighbours can live on your machine once your node is up.")
            if session.home.daemon_pid() is None
            else _("The pages of your guests open in a moment: your node has just begun anew.")
        )
    link = state["link"] or _(
        "{address}, for browsers of this machine alone", address=f"http://{state['address']}"
    )
    return [
        headline,
        *formatting.facts(
            [
                (
                    "guests",
                    _(
                        "{count} of {most}, {up} up",
                        count=state["guests"],
                        most=state["guests_max"],
                        up=state["up"],
                    ),
                ),
                ("they open", clean(link)),
                (
                    "memory",
                    _(
                        "{taken} MB taken, {left} MB left",
                        taken=state["memory"] // 10**6,
                        left=state["memory_left"] // 10**6,
                    ),
                ),
                ("disk left", _("{left} GB", left=state["disk_left"] // 10**9)),
                ("bring one in", state["full"] or session.line("host add NAME")),
            ]
        ),
    ]


@host_command.add("add", "passby host add Marta", 'passby host add "Flat 3" --anyway')
@click.argument("name", nargs=-1, required=True)
@click.option("--anyway", is_flag=True, help="Also while this machine is busy.")
def host_add(session: Session, *, name: tuple[str, ...], anyway: bool) -> None:
    """Bring somebody in by a link that works once.

    The link is good for seven days. Of somebody who is here already, it lets another browser in,
    within ten minutes.
    """
    from passby.node.features.guest_hosting.guest_store import normalise_name
    from passby.node.features.guest_hosting.limits import check_load, check_space, room_at

    guest_name, guests = normalise_name(" ".join(name)), _guests(session)
    origin = _base(session)
    if guest_name in guests.names():
        link = f"{origin}{_sign_in_path(session, guests, guest_name)}"
    else:
        resources = room_at(session.home.path)
        check_space(resources)
        if not anyway and not guests.has_been_here(guest_name):
            check_load(resources)
        link = f"{origin}/begin/{guests.invite(guest_name, formatting.now_ms())}"
    session.out({"name": guest_name, "link": link}, lambda: [link])
    if not session.as_json and sys.stdout.isatty():
        import segno

        segno.make(link, error="l").terminal(compact=True)
    session.note(
        _("Whoever opens it can do all that {name} can: let nobody else have it.", name=guest_name)
    )
    if guests_origin(session.home.config()) is None:
        session.note(
            _(
                "This link works once, and only in a browser of this machine. For phones, your"
                " guests need an address with HTTPS: {command}",
                command=session.line("host on --link https://elm-street.example"),
            )
        )
        return
    session.note(
        _("{name} opens this link on a phone or a computer. It works once.", name=guest_name)
    )


def _base(session: Session) -> str:
    """Return the origin (scheme, host and port) for the links that are given to guests.

    Raises:
        RefusedError: guest hosting is off.
    """
    config = session.home.config()
    if config.guests == "off":
        raise RefusedError(_("You take no guests yet."), "Do so first: `passby host on`")
    return guests_origin(config) or f"http://{config.guests}"


def _sign_in_path(session: Session, guests: Guests, name: str) -> str:
    """Return the URL path of a new single-use link that signs a browser in as an existing guest."""
    from passby.node.features.guest_hosting.node_transport import NodeTransport

    home = guests.home(name)
    link = admin_endpoints.create_sign_in_link(NodeTransport(home, session.line("up")))["link"]
    key = link.rpartition("/")[2]
    return f"/enter/{home.ledger_key().public.hex()[:8]}-{key}"


@host_command.add("list", "passby host list", "passby host list --json")
def host_list(session: Session) -> None:
    """List your guests, and who has a link but has not come yet."""
    from passby.node.features.guest_hosting.limits import folder_size, memory_of

    guests = _guests(session)
    records: list[dict[str, Any]] = []
    for name in guests.names():
        home = guests.home(name)
        pid = home.daemon_pid()
        usage = {"memory": memory_of(pid or 0), "disk": folder_size(home.path)}
        records.append({"name": name, "state": "off" if pid is None else "up", **usage})
    records += [
        {"name": invitation.name, "state": "invited", "until_ms": invitation.until_ms}
        for invitation in guests.invited(formatting.now_ms())
    ]

    def lines() -> list[str]:
        state_labels = {"up": _("up"), "off": _("off"), "invited": _("has a link")}
        rows = [
            [
                clean(record["name"]),
                state_labels[record["state"]],
                *(
                    f"{record[key] // 10**6} MB" if key in record else ""
                    for key in ("memory", "disk")
                ),
            ]
            for record in records
        ]
        if shared_memory := sum(map(memory_of, _shared_pids(guests))):
            rows.append([_("for all together"), "", f"{shared_memory // 10**6} MB", ""])
        if not records:
            return [
                _(
                    "You have no guests. Bring one in: {command}",
                    command=session.line("host add NAME"),
                )
            ]
        return formatting.table(["guest", "state", ">memory", ">disk"], rows, squeeze=0)

    session.out_each(records, lines)


@host_command.add("remove", "passby host remove Marta")
@click.argument("name", nargs=-1, required=True)
def host_remove(session: Session, *, name: tuple[str, ...]) -> None:
    """End a guest's node, or a link that nobody has used.

    The guest's home stays on your disk, in a folder that this prints, until you delete it.
    """
    from passby.node.features.guest_hosting.guest_store import normalise_name

    guest_name, guests = normalise_name(" ".join(name)), _guests(session)
    if guest_name not in guests.names() and guests.uninvite(guest_name):
        result = {"name": guest_name, "left": None}
        session.out(result, lambda: [_("{name}’s link is no longer good.", name=guest_name)])
        return
    guests.leave(guest_name)
    guests.wake()
    deadline_s = time.monotonic() + _STOP_TIMEOUT_S
    while guests.home(guest_name).daemon_pid() is not None:
        if time.monotonic() > deadline_s:
            raise LocalError(
                _("{name}’s node has not ended yet.", name=guest_name),
                _(
                    "Try it again: {command}",
                    command=session.line(f"host remove {shell_word(guest_name)}"),
                ),
            )
        time.sleep(_POLL_INTERVAL_S)
    archive_path = guests.put_away(guest_name, formatting.now_ms())
    session.out(
        {"name": guest_name, "left": str(archive_path)},
        lambda: [
            _("{name} lives here no longer.", name=guest_name),
            _("Everything that was there is in {folder}.", folder=archive_path),
        ],
    )


def _guests(session: Session) -> Guests:
    from passby.node.features.guest_hosting.guest_store import Guests

    return Guests(session.home.path)
