"""Commands for hosting guests, such as `passby host on` and `passby host add`."""

from __future__ import annotations

import sys
import time
from typing import TYPE_CHECKING, Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.framework import CommandGroup, Session, clean
from passby.node.features.autostart.commands import has_unit
from passby.node.features.autostart.units import SYSTEM_HOME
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
_HERE: Final = "127.0.0.1"
_EVERYWHERE: Final = "0.0.0.0"  # noqa: S104 - with a certificate, guests connect remotely
_PORT: Final = 4490
_ENDS_WITHIN_S: Final = 20.0
_LOOK_EVERY_S: Final = 0.1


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
    before = config.guests.rpartition(":")[2] if config.guests != "off" else _PORT
    has_proxy = config.guests_link is not None if link is None else True
    address = _HERE if has_proxy or config.certificate is None else _EVERYWHERE
    changed = {"guests": f"{address}:{port or before}"}
    if is_open is not None:
        changed["guests_open"] = "true" if is_open else "false"
    if link is not None:
        changed["guests_link"] = link.strip().rstrip("/")
    _set(session, changed)
    session.out(_state(session), lambda: _state_lines(session))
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
    _set(session, {"guests": "off"})
    session.out(_state(session), lambda: _state_lines(session))


def _set(session: Session, changed: dict[str, str]) -> None:
    """Write the changed settings, and restart the node if it is running."""
    from passby.node.cli.options import change

    for key, value in changed.items():
        change(session, key, value)
    if session.home.daemon_pid() is not None:
        session.post("/v1/restart")


@host_command.add("status", "passby host status")
def host_status(session: Session) -> None:
    """Show how many guests live here, and what they take."""
    session.out(_state(session), lambda: _state_lines(session))


def _state(session: Session) -> dict[str, Any]:
    from passby.node.features.guest_hosting.limits import GUESTS_MAX, memory_of, room_at, why_full

    config, guests = session.home.config(), _guests(session)
    room = room_at(session.home.path)
    pids = [guests.home(name).daemon_pid() for name in guests.names()]
    processes = {pid for pid in pids if pid} | _beside(guests)
    return {
        "on": config.guests != "off",
        "address": None if config.guests == "off" else config.guests,
        "link": guests_origin(config),
        "running": guests.launcher() is not None,
        "guests": len(pids),
        "guests_max": GUESTS_MAX,
        "up": sum(pid is not None for pid in pids),
        "memory": sum(map(memory_of, processes)),
        "load": room.load,
        "memory_left": room.memory,
        "disk_left": room.disk,
        "full": why_full(room),
    }


def _beside(guests: Guests) -> set[int]:
    """Return the PIDs of the processes shared by all guests: the fork server and the gateway."""
    from passby.node.features.guest_hosting.limits import children_of

    launcher = guests.launcher()
    nodes = {guests.home(name).daemon_pid() for name in guests.names()}
    return set() if launcher is None else {launcher, *children_of(launcher)} - nodes


def _state_lines(session: Session) -> list[str]:
    state = _state(session)
    if not state["on"]:
        line = _("You take no guests.")
        return [line, *formatting.facts([("change that", session.line("host on"))])]
    first = _("Neighbours without a machine can live on yours.")
    if not state["running"]:
        first = (
            _("Neighbours can live on your machine once your node is up.")
            if session.home.daemon_pid() is None
            else _("The pages of your guests open in a moment: your node has just begun anew.")
        )
    link = state["link"] or _(
        "{address}, for browsers of this machine alone", address=f"http://{state['address']}"
    )
    return [
        first,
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
    from passby.node.features.guest_hosting.guest_store import as_called
    from passby.node.features.guest_hosting.limits import check_load, check_space, room_at

    called, guests = as_called(" ".join(name)), _guests(session)
    base = _base(session)
    if called in guests.names():
        link = f"{base}{_way_back(session, guests, called)}"
    else:
        room = room_at(session.home.path)
        check_space(room)
        if not anyway and not guests.has_been_here(called):
            check_load(room)
        link = f"{base}/begin/{guests.invite(called, formatting.now_ms())}"
    session.out({"name": called, "link": link}, lambda: [link])
    if not session.as_json and sys.stdout.isatty():
        import segno

        segno.make(link, error="l").terminal(compact=True)
    session.note(
        _("Whoever opens it can do all that {name} can: let nobody else have it.", name=called)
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
    session.note(_("{name} opens this link on a phone or a computer. It works once.", name=called))


def _base(session: Session) -> str:
    """Return the origin (scheme, host and port) for the links that are given to guests.

    Raises:
        RefusedError: guest hosting is off.
    """
    config = session.home.config()
    if config.guests == "off":
        raise RefusedError(_("You take no guests yet."), "Do so first: `passby host on`")
    return guests_origin(config) or f"http://{config.guests}"


def _way_back(session: Session, guests: Guests, name: str) -> str:
    """Return the URL path of a new single-use link that signs a browser in as an existing guest."""
    from passby.node.api.client import Client

    home = guests.home(name)
    key = (
        Client(home, session.line("up"))
        .call("POST", "/v1/page", body={})["link"]
        .rpartition("/")[2]
    )
    return f"/enter/{home.ledger_key().public.hex()[:8]}-{key}"


@host_command.add("list", "passby host list", "passby host list --json")
def host_list(session: Session) -> None:
    """List your guests, and who has a link but has not come yet."""
    from passby.node.features.guest_hosting.limits import folder_size, memory_of

    guests = _guests(session)
    found: list[dict[str, Any]] = []
    for name in guests.names():
        home = guests.home(name)
        pid = home.daemon_pid()
        taken = {"memory": memory_of(pid or 0), "disk": folder_size(home.path)}
        found.append({"name": name, "state": "off" if pid is None else "up", **taken})
    found += [
        {"name": one.name, "state": "invited", "until_ms": one.until_ms}
        for one in guests.invited(formatting.now_ms())
    ]

    def lines() -> list[str]:
        words = {"up": _("up"), "off": _("off"), "invited": _("has a link")}
        rows = [
            [
                clean(one["name"]),
                words[one["state"]],
                *(f"{one[key] // 10**6} MB" if key in one else "" for key in ("memory", "disk")),
            ]
            for one in found
        ]
        if beside := sum(map(memory_of, _beside(guests))):
            rows.append([_("for all together"), "", f"{beside // 10**6} MB", ""])
        if not found:
            return [
                _(
                    "You have no guests. Bring one in: {command}",
                    command=session.line("host add NAME"),
                )
            ]
        return formatting.table(["guest", "state", ">memory", ">disk"], rows, squeeze=0)

    session.out_each(found, lines)


@host_command.add("remove", "passby host remove Marta")
@click.argument("name", nargs=-1, required=True)
def host_remove(session: Session, *, name: tuple[str, ...]) -> None:
    """End a guest's node, or a link that nobody has used.

    The guest's home stays on your disk, in a folder that this prints, until you delete it.
    """
    from passby.node.features.guest_hosting.guest_store import as_called

    called, guests = as_called(" ".join(name)), _guests(session)
    if called not in guests.names() and guests.uninvite(called):
        answer = {"name": called, "left": None}
        session.out(answer, lambda: [_("{name}’s link is no longer good.", name=called)])
        return
    guests.leave(called)
    guests.wake()
    until_s = time.monotonic() + _ENDS_WITHIN_S
    while guests.home(called).daemon_pid() is not None:
        if time.monotonic() > until_s:
            raise LocalError(
                _("{name}’s node has not ended yet.", name=called),
                _("Try it again: {command}", command=session.line(f"host remove {called}")),
            )
        time.sleep(_LOOK_EVERY_S)
    left = guests.put_away(called, formatting.now_ms())
    session.out(
        {"name": called, "left": str(left)},
        lambda: [
            _("{name} lives here no longer.", name=called),
            _("Everything that was there is in {folder}.", folder=left),
        ],
    )


def _guests(session: Session) -> Guests:
    from passby.node.features.guest_hosting.guest_store import Guests

    return Guests(session.home.path)
