"""Commands for hosting guests, such as `community host on` and `community host list`."""

from __future__ import annotations

import sys
import time
from contextlib import suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any, Final

import click

from passby.node.api import admin_endpoints
from passby.node.cli import formatting
from passby.node.cli.framework import CommandGroup, Session, agree, clean, has_yes
from passby.node.features.autostart.commands import has_unit
from passby.node.features.autostart.service_files import SYSTEM_HOME
from passby.node.features.guest_hosting._tunnel import api as _tunnel_api
from passby.node.features.guest_hosting.hosting_api import HostingFeature
from passby.node.features.guest_hosting.hosting_settings import (
    HostingChoices,
    _preview,
    turn_hosting_on,
)
from passby.node.features.guest_hosting.responses import HostingStatus
from passby.node.home.guest_address import managed_domain, usable_guests_origin
from passby.node.home.shell_quoting import shell_word
from passby.node.home.tls_certificate import guests_origin
from passby.node.parsing.display_formatting import numeric_date
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.node.features.guest_hosting._domain_change.responses import AddressChange
    from passby.node.features.guest_hosting.guest_store import Guests
    from passby.node.features.guest_hosting.limits import MachineResources

host_command = CommandGroup(
    "host", help="Host nodes for neighbours who don't have a computer of their own."
)
host_command.examples = (
    "passby community host on --domain market.example.org --agree-tos",
    "passby community host add Marta",
    "passby community host list",
)
_HTTPS_TIMEOUT_S: Final = 240
_POLL_INTERVAL_S: Final = 0.5


@host_command.add(
    "on",
    "passby community host on --domain market.example.org --agree-tos",
    "passby community host on --open --board",
    "passby community host on --link https://elm-street.example",
    "passby community host on --port 4491",
)
@click.option(
    "--domain",
    metavar="NAME",
    help="The domain name that guests open. passby gets and renews its HTTPS certificate.",
)
@click.option(
    "--agree-tos", is_flag=True, help="Agree to the certificate authority's terms of service."
)
@click.option("--email", metavar="ADDRESS", help="A contact address for the certificate authority.")
@click.option(
    "--acme-directory", metavar="URL", help="Use this certificate authority, not Let's Encrypt."
)
@click.option(
    "--acme-ca-file",
    type=click.Path(exists=True, dir_okay=False, resolve_path=True),
    help="The root certificate with which to verify the ACME directory.",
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
@click.option(
    "--board/--no-board",
    default=None,
    help="Show visitors a public board of the listings whose owners agree.",
)
@click.option("--yes", is_flag=True, expose_value=False, help="Do not ask for confirmation.")
def host_on(
    session: Session,
    *,
    link: str | None,
    port: int | None,
    is_open: bool | None,
    domain: str | None = None,
    agree_tos: bool = False,
    email: str | None = None,
    acme_directory: str | None = None,
    acme_ca_file: str | None = None,
    board: bool | None = None,
) -> None:
    """Host guests on this computer.

    Guests need HTTPS, because keys and session tokens could otherwise be intercepted. With
    --domain, passby sets it up: point the domain to your public IP address, and forward ports 80
    and 443 on your router to ports 4489 and 4490 of this computer.

    Without --domain, --link or a certificate in the settings, only browsers on this computer can
    reach the guests' web app.
    """
    from passby.node.features.guest_hosting._domain_change.impact import address_change
    from passby.node.parsing.times import local_zone

    config = session.home.config()
    choices = HostingChoices(
        domain, agree_tos, email, acme_directory, acme_ca_file, link, port, is_open, board
    )
    if change := address_change(session.home.path, _preview(session.home, choices)):
        session.note("\n".join(_warning_lines(change)))
        if session.can_ask and not has_yes():
            agree(_("Change the address for guests?"))
    turn_hosting_on(session.home, choices)
    _restart(session)
    _wait_for_https(session)
    status = _status(session) | {"address_change": change}
    session.out(status, lambda: _status_lines(session, status))
    if config.time_zone is None and datetime.now(local_zone()).tzname() == "UTC":
        command = session.line("config set time_zone Europe/Berlin")
        session.note(
            _(
                "Your own account shows times in UTC. To change that, for example: {command}",
                command=command,
            )
        )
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
    if status["https"] and status["https"]["state"] == "failed":
        raise LocalError(
            _("Could not set up HTTPS."),
            _("Try again: {command}", command=session.line("community host on")),
        )


def _warning_lines(change: AddressChange) -> list[str]:
    summary, *advice = change["warnings"]
    names = clean(", ".join(change["locked_out"]))
    return [summary, *([_("Affected guests: {names}", names=names)] if names else []), *advice]


def _setting_warnings(session: Session) -> list[str]:
    """Return the warning for `config set`, whose change takes effect at the node's next start."""
    from passby.node.features.guest_hosting._domain_change.impact import address_change

    change = address_change(session.home.path, session.home.config())
    return _warning_lines(change) if change else []


@host_command.add("off", "passby community host off")
def host_off(session: Session) -> None:
    """Stop hosting guests.

    Their data is kept, and their nodes resume after `passby community host on`.
    """
    session.home.change_setting("guests", "off")
    _restart(session)
    status = _status(session)
    session.out(status, lambda: _status_lines(session, status))


def _restart(session: Session) -> None:
    """Make a running node apply the settings, or check its certificate if they are unchanged."""
    if session.home.daemon_pid() is None:
        return
    if managed_domain(session.home.config()):
        session.call(HostingFeature.check)
    else:
        admin_endpoints.restart(session)


def _https_status(session: Session) -> HostingStatus | None:
    """Return the node's hosting status, or None if it is not running or manages no domain."""
    if session.home.daemon_pid() is None or not managed_domain(session.home.config()):
        return None
    with suppress(LocalError):  # it is restarting
        return session.call(HostingFeature.status)
    return None


def _wait_for_https(session: Session) -> None:
    """Wait until a running node has obtained its certificate or failed to, or until a timeout."""
    domain = managed_domain(session.home.config())
    if domain is None or session.home.daemon_pid() is None:
        return
    session.note(_("Setting up {domain}…", domain=domain))
    deadline_s = time.monotonic() + _HTTPS_TIMEOUT_S
    while time.monotonic() < deadline_s:
        status = _https_status(session)
        if status and status["state"] not in {"restart_needed", "starting"}:
            return
        time.sleep(_POLL_INTERVAL_S)


@host_command.add("status", "passby community host status")
def host_status(session: Session) -> None:
    """Show whether HTTPS works, how many guests you host and the resources they use."""
    status = _status(session)
    session.out(status, lambda: _status_lines(session, status))


def _status(session: Session) -> dict[str, Any]:
    from passby.node.features.guest_hosting import _capacity
    from passby.node.features.guest_hosting._domain_change.switch import former_addresses
    from passby.node.features.guest_hosting._failover.files import at_risk
    from passby.node.features.guest_hosting.limits import memory_of, room_at, why_full

    config, guests = session.home.config(), _guests(session)
    resources = room_at(session.home.path)
    pids = [guests.home(name).daemon_pid() for name in guests.names()]
    processes = {pid for pid in pids if pid} | _shared_pids(guests)
    return {
        "on": config.guests != "off",
        "address": None if config.guests == "off" else config.guests,
        "link": guests_origin(config),
        "open": config.guests_open,
        "board": config.guests_board,
        "running": guests.launcher() is not None,
        "guests": len(pids),
        "guests_max": _capacity.guests_max(guests),
        "up": sum(pid is not None for pid in pids),
        "memory": sum(map(memory_of, processes)),
        "load": resources.load,
        "memory_left": resources.memory,
        "disk_left": resources.disk,
        "full": why_full(resources),
        "https": _https_status(session),
        "at_risk": at_risk(guests),
        "former_addresses": former_addresses(session.home.path, config),
    }


def _shared_pids(guests: Guests) -> set[int]:
    """Return the PIDs of the processes shared by all guests: the fork server and the gateway."""
    from passby.node.features.guest_hosting.limits import children_of

    launcher = guests.launcher()
    guest_pids = {guests.home(name).daemon_pid() for name in guests.names()}
    return set() if launcher is None else {launcher, *children_of(launcher)} - guest_pids


def _https_lines(status: HostingStatus) -> list[str]:
    """Describe the domain's certificate, and each problem with it."""
    lines = []
    if status["state"] == "restart_needed":
        lines.append(_("Restart passby to apply your changes"))
    elif status["state"] == "starting":
        lines.append(_("Setting up {domain}…", domain=status["domain"]))
    elif status["url"] and (certificate := status["certificate"]):
        day = numeric_date(datetime.fromtimestamp(certificate["until_ms"] / 1000, UTC).date())
        lines.append(_("The HTTPS certificate is valid until {day}.", day=day))
    for problem in status["problems"]:
        lines.append(clean(problem["text"]))
        lines += [f"  {clean(text)}" for text in (problem["command"], problem["detail"]) if text]
    return lines


def _status_lines(session: Session, state: dict[str, Any]) -> list[str]:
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
    if state["https"] and state["https"]["state"] != "ready":
        headline = _("Guest hosting is on, but phones can't connect yet.")
    link = state["link"] or _(
        "{address} (only from browsers on this computer)", address=f"http://{state['address']}"
    )
    all_safe = [_("All guests have a backup on another node.")] if state["up"] else []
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
                ("sign-up", _("open to anyone") if state["open"] else _("by invitation only")),
                ("public board", _("shown") if state["board"] else _("not shown")),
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
        *(_https_lines(state["https"]) if state["https"] else ()),
        *(
            _(
                "The former address {url} has no valid certificate. If guests still need it, check"
                " its DNS record.",
                url=former["url"],
            )
            if former["certificate_valid"] is False
            else _("Former address: {url}", url=former["url"])
            for former in state["former_addresses"]
        ),
        *(_risk_lines(session, len(state["at_risk"])) or all_safe),
    ]


def _risk_lines(session: Session, count: int) -> list[str]:
    from passby.node.features.guest_hosting._failover.files import warning

    return [session.addressed(line) for line in warning(count)] if count else []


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
    from passby.node.features.guest_hosting.guest_admin import sign_in_path
    from passby.node.features.guest_hosting.guest_store import normalise_name
    from passby.node.features.guest_hosting.limits import check_space, room_at

    guest_name, guests = normalise_name(" ".join(name)), _guests(session)
    origin = _base(session)
    if guest_name in guests.names():
        link = f"{origin}{sign_in_path(guests, guest_name, session.line('up'))}"
        session.note(
            _(
                "{name} is already a guest, so this link signs in to their account and is valid"
                " for ten minutes. To invite someone else, choose another name.",
                name=guest_name,
            )
        )
    else:
        try:
            resources = room_at(session.home.path)
            check_space(resources)
            if not anyway and not guests.has_been_here(guest_name):
                _check_load(resources)
            link = f"{origin}/begin/{guests.invite(guest_name, formatting.now_ms())}"
        except RefusedError:
            if not (link := _link_elsewhere(session, guest_name)):
                raise
            session.note(_("This server is full, but another one in the same community has room."))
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
                command="passby community host on --help",
            )
        )
        return
    if usable_guests_origin(session.home.path, session.home.config()) is None:
        status_command = session.line("community host status")
        session.note(
            _("The link won't work until HTTPS is set up: {command}", command=status_command)
        )
        return
    session.note(
        _(
            "Ask {name} to open this link on a phone or computer. It only works once.",
            name=guest_name,
        )
    )


def _check_load(resources: MachineResources) -> None:
    from passby.node.features.guest_hosting.limits import check_load

    try:
        check_load(resources)
    except RefusedError as error:
        raise RefusedError(error.message, _("Try again later, or add --anyway.")) from None


def _link_elsewhere(session: Session, name: str) -> str:
    """Return a sign-up link of another node of the community, or ""."""
    if session.home.daemon_pid() is None:
        return ""
    return session.call(HostingFeature.pass_on, name)["link"] or ""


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


@host_command.add("list", "passby community host list", "passby community host list --json")
def host_list(session: Session) -> None:
    """List your guests and pending invites."""
    from passby.node.features.guest_hosting import _capacity
    from passby.node.features.guest_hosting._failover.files import record_of
    from passby.node.features.guest_hosting.limits import folder_size, memory_of

    guests = _guests(session)
    memory = _capacity.memory_by_guest(guests)
    records: list[dict[str, Any]] = []
    for name in guests.names():
        home = guests.home(name)
        pid = home.daemon_pid()
        usage = {"memory": memory.get(name, 0), "disk": folder_size(home.path)}
        copy = record_of(guests, name)
        safety = {"second_copy": copy.is_safe, "moved": copy.is_revoked}
        records.append({"name": name, "state": "off" if pid is None else "up", **usage, **safety})
    records += [
        {"name": invitation.name, "state": "invited", "until_ms": invitation.until_ms}
        for invitation in guests.invited(formatting.now_ms())
    ]

    def lines() -> list[str]:
        state_labels = {"up": _("up"), "off": _("off"), "invited": _("invite sent")}
        rows = [
            [
                clean(record["name"]),
                state_labels[record["state"]] + _safety_label(record),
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


def _safety_label(record: dict[str, Any]) -> str:
    if record.get("moved"):
        return ", " + _("moved away")
    return "" if record.get("second_copy", True) else ", " + _("no second copy")


@host_command.add(
    "remove", "passby community host remove Marta", "passby community host remove Marta --erase"
)
@click.argument("name", nargs=-1, required=True)
@click.option("--erase", is_flag=True, help="Erase the guest's data instead of archiving it.")
@click.option("--yes", is_flag=True, expose_value=False, help="Do not ask for confirmation.")
def host_remove(session: Session, *, name: tuple[str, ...], erase: bool = False) -> None:
    """Close a guest's account, or revoke an unused invite link.

    This deletes the guest's listings, cancels their open trades and archives their data on your
    disk. For a guest who has moved, it only frees the place. --erase deletes the data on every node
    of your community, and also works for a guest whom you removed earlier.
    """
    from passby.node.features.guest_hosting._closing import directories, removal
    from passby.node.features.guest_hosting.guest_store import normalise_name

    guest_name, guests = normalise_name(" ".join(name)), _guests(session)
    archives = directories.archives(guests) if erase else []
    is_archived = any(guest_name in (path.name, directories.name_of(path)) for path in archives)
    is_hosting = session.home.config().guests != "off"
    if is_archived or guest_name in guests.names():
        _confirm_removal(session, guest_name, erase=erase, is_hosting=is_hosting)
    elif guests.uninvite(guest_name):
        result = {"name": guest_name, "left": None, "erased": False}
        session.out(result, lambda: [_("{name}’s link is no longer valid.", name=guest_name)])
        return
    command = session.line(f"community host remove {shell_word(guest_name)}" + " --erase" * erase)
    hint = _("Try again: {command}", command=command)
    archive = removal.remove(guests, guest_name, formatting.now_ms(), erase=erase, retry_hint=hint)
    session.out(
        {"name": guest_name, "left": archive and str(archive), "erased": archive is None},
        lambda: [
            _("Removed guest {name}.", name=guest_name),
            _("Their data was moved to {folder}.", folder=archive)
            if archive
            else _("Their data was erased here. Your community's other nodes follow when online."),
        ],
    )
    if is_hosting and session.home.daemon_pid() is None:
        session.note(_("Your node isn't running. It will finish the removal at its next start."))


def _confirm_removal(session: Session, name: str, *, erase: bool, is_hosting: bool) -> None:
    """Ask in a terminal. A script needs `--yes` only to erase."""
    from passby.node.features.guest_hosting._closing import consequences

    guests = _guests(session)
    if erase and not (session.can_ask or has_yes()):
        raise UsageError(consequences.of_erasure(), "To confirm, add --yes")
    if name in guests.names():
        session.note(consequences.of_removal(guests, name, is_hosting=is_hosting))
    else:
        session.note(
            _("{name} isn't a current guest. This erases an earlier guest's archive.", name=name)
        )
    if erase:
        session.note(consequences.of_erasure())
    if session.can_ask and not has_yes():
        agree(_("Erase {name}’s data?", name=name) if erase else _("Remove {name}?", name=name))


@host_command.add(
    "tunnels",
    "passby community host tunnels --on",
    "passby community host tunnels",
    "passby community host tunnels --approve k3xw5d2mqp7rzh4a",
)
@click.option("--on/--off", "is_on", default=None, help="Start or stop offering tunnels.")
@click.option("--approve", metavar="ID", help="Give this member an address.")
@click.option("--refuse", metavar="ID", help="Refuse this member, and close their tunnel.")
def _host_tunnels(
    session: Session, *, is_on: bool | None, approve: str | None, refuse: str | None
) -> None:
    """Let members reach their own nodes from a phone, through your domain.

    Each member gets a subdomain, so you need a wildcard DNS record. People you have invited or
    vouched for yourself are approved automatically, except guests. Without options, this lists the
    members and their requests.
    """
    feature = _tunnel_api.TunnelFrontFeature
    if is_on is not None:
        session.call(feature.turn, on=is_on)
    for member_id, is_approved in ((approve, True), (refuse, False)):
        if member_id:
            session.call(feature.decide, member_id, approve=is_approved)
    service = session.call(feature.show)

    def lines() -> list[str]:
        if not service["on"]:
            command = session.line("community host tunnels --on")
            return [_("Tunnels are off. To turn them on: {command}", command=command)]
        states = {
            "pending": _("Waiting for your approval"),
            "approved": _("Not connected"),
            "refused": _("Declined"),
        }
        return [
            _(
                "Tunnels are on. passby doesn't check the DNS record for *.{domain}, which must"
                " point to this computer.",
                domain=service["domain"],
            ),
            *(
                f"{member['id']}  {clean(member['name'])}: "
                + (_("Connected") if member["connected"] else states[member["state"]])
                for member in service["members"]
            ),
        ]

    session.out(service, lines)


def _guests(session: Session) -> Guests:
    from passby.node.features.guest_hosting.guest_store import Guests

    return Guests(session.home.path)
