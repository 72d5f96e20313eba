"""Commands for hosting guests, such as `community host on` and `community host list`."""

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
    "host", help="Host nodes for neighbours who don't have a computer of their own."
)
host_command.examples = (
    "passby community host on --link https://elm-street.example",
    "passby community host add Marta",
    "passby community host list",
)
_LOOPBACK: Final = "127.0.0.1"
_ALL_INTERFACES: Final = "0.0.0.0"  # noqa: S104 - with a certificate, guests connect remotely
_DEFAULT_PORT: Final = 4490
_STOP_TIMEOUT_S: Final = 20.0
_POLL_INTERVAL_S: Final = 0.1


@host_command.add(
    "on",
    "passby community host on --link https://elm-street.example",
    "passby community host on --port 4491",
)
@click.option(
    "--link",
    metavar="ADDRESS",
    help="The address that guests open: an HTTPS reverse proxy in front of this computer.",
)
@click.option(
    "--port", type=click.IntRange(1, 65535), help="The port on which this computer serves guests."
)
@click.option(
    "--open/--invited",
    "is_open",
    default=None,
    help="Let anyone who opens a shared offer sign up, or only people you invite.",
)
def host_on(session: Session, *, link: str | None, port: int | None, is_open: bool | None) -> None:
    """Host guests on this computer.

    Guests need HTTPS, because keys and session tokens could otherwise be intercepted. Without
    --link or a certificate in the settings, only browsers on this computer can reach their web
    app.
    """
    if sys.platform != "linux":
        raise RefusedError(_("Guest hosting requires Linux."))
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
                "  Your node starts automatically. To raise its memory limit for guests: {command}",
                command=session.line(
                    "node autostart on --system"
                    if session.home.path == SYSTEM_HOME
                    else "node autostart on"
                ),
            )
        )


@host_command.add("off", "passby community host off")
def host_off(session: Session) -> None:
    """Stop hosting guests.

    Their data is kept, and their nodes resume after `passby community host on`.
    """
    _apply_settings(session, {"guests": "off"})
    session.out(_status(session), lambda: _status_lines(session))


def _apply_settings(session: Session, settings: dict[str, str]) -> None:
    """Write the changed settings, and restart the node if it is running."""
    from passby.node.cli.option_parsers import change

    for key, value in settings.items():
        change(session, key, value)
    if session.home.daemon_pid() is not None:
        admin_endpoints.restart(session)


@host_command.add("status", "passby community host status")
def host_status(session: Session) -> None:
    """Show how many guests you host and the resources they use."""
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
        line = _("Guest hosting is off.")
        return [line, *formatting.facts([("to change this", session.line("community host on"))])]
    headline = _(
        "Guest hosting is on. Neighbours can use passby on this computer through their browser."
    )
    if not state["running"]:
        headline = (
            _("Guest hosting will be available once your node is running.")
            if session.home.daemon_pid() is None
            else _("Your node has just restarted. Guests will be able to connect in a moment.")
        )
    link = state["link"] or _(
        "{address} (only from browsers on this computer)", address=f"http://{state['address']}"
    )
    return [
        headline,
        *formatting.facts(
            [
                (
                    "guests",
                    _(
                        "{count} of {most}, {up} running",
                        count=state["guests"],
                        most=state["guests_max"],
                        up=state["up"],
                    ),
                ),
                ("guest address", clean(link)),
                (
                    "memory",
                    _(
                        "{taken} MB used, {left} MB free",
                        taken=state["memory"] // 10**6,
                        left=state["memory_left"] // 10**6,
                    ),
                ),
                ("free disk space", _("{left} GB", left=state["disk_left"] // 10**9)),
                ("to add a guest", state["full"] or session.line("community host add NAME")),
            ]
        ),
    ]


@host_command.add(
    "add", "passby community host add Marta", 'passby community host add "Flat 3" --anyway'
)
@click.argument("name", nargs=-1, required=True)
@click.option(
    "--anyway", is_flag=True, help="Add the guest even if this computer is under heavy load."
)
def host_add(session: Session, *, name: tuple[str, ...], anyway: bool) -> None:
    """Invite a guest with a single-use link.

    The link is valid for seven days. For an existing guest, it signs in another browser and is
    valid for ten minutes.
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
        _(
            "Anyone who opens this link gets full access as {name}. Don't share it with"
            " anyone else.",
            name=guest_name,
        )
    )
    if guests_origin(session.home.config()) is None:
        session.note(
            _(
                "This link only works once, and only in a browser on this computer. To use"
                " phones, your guests need an HTTPS address: {command}",
                command=session.line("community host on --link https://elm-street.example"),
            )
        )
        return
    session.note(
        _(
            "Ask {name} to open this link on a phone or computer. It only works once.",
            name=guest_name,
        )
    )


def _base(session: Session) -> str:
    """Return the origin (scheme, host and port) for the links that are given to guests.

    Raises:
        RefusedError: guest hosting is off.
    """
    config = session.home.config()
    if config.guests == "off":
        raise RefusedError(
            _("Guest hosting isn't turned on yet."), "Turn it on first: `passby community host on`"
        )
    return guests_origin(config) or f"http://{config.guests}"


def _sign_in_path(session: Session, guests: Guests, name: str) -> str:
    """Return the URL path of a new single-use link that signs a browser in as an existing guest."""
    from passby.node.features.guest_hosting.node_transport import NodeTransport

    home = guests.home(name)
    link = admin_endpoints.create_sign_in_link(NodeTransport(home, session.line("up")))["link"]
    key = link.rpartition("/")[2]
    return f"/enter/{home.ledger_key().public.hex()[:8]}-{key}"


@host_command.add("list", "passby community host list", "passby community host list --json")
def host_list(session: Session) -> None:
    """List your guests and pending invites."""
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
        state_labels = {"up": _("up"), "off": _("off"), "invited": _("invite sent")}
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
            rows.append([_("shared processes"), "", f"{shared_memory // 10**6} MB", ""])
        if not records:
            return [
                _(
                    "You have no guests. To add one: {command}",
                    command=session.line("community host add NAME"),
                )
            ]
        return formatting.table(["guest", "state", ">memory", ">disk"], rows, squeeze=0)

    session.out_each(records, lines)


@host_command.add("remove", "passby community host remove Marta")
@click.argument("name", nargs=-1, required=True)
def host_remove(session: Session, *, name: tuple[str, ...]) -> None:
    """Remove a guest's node or an unused invite link.

    The guest's data stays on your disk until you delete it. This command prints its location.
    """
    from passby.node.features.guest_hosting.guest_store import normalise_name

    guest_name, guests = normalise_name(" ".join(name)), _guests(session)
    if guest_name not in guests.names() and guests.uninvite(guest_name):
        result = {"name": guest_name, "left": None}
        session.out(result, lambda: [_("{name}’s link is no longer valid.", name=guest_name)])
        return
    guests.leave(guest_name)
    guests.wake()
    deadline_s = time.monotonic() + _STOP_TIMEOUT_S
    while guests.home(guest_name).daemon_pid() is not None:
        if time.monotonic() > deadline_s:
            raise LocalError(
                _("{name}’s node hasn't stopped yet.", name=guest_name),
                _(
                    "Try again: {command}",
                    command=session.line(f"community host remove {shell_word(guest_name)}"),
                ),
            )
        time.sleep(_POLL_INTERVAL_S)
    archive_path = guests.put_away(guest_name, formatting.now_ms())
    session.out(
        {"name": guest_name, "left": str(archive_path)},
        lambda: [
            _("Removed guest {name}.", name=guest_name),
            _("Their data was moved to {folder}.", folder=archive_path),
        ],
    )


def _guests(session: Session) -> Guests:
    from passby.node.features.guest_hosting.guest_store import Guests

    return Guests(session.home.path)
