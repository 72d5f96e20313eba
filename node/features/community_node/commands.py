"""The `street` commands for running a community node, and `report` for moderating offers."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal

import click

from passby.node.api import admin_endpoints
from passby.node.cli import formatting
from passby.node.cli.file_arguments import FILE
from passby.node.cli.framework import CommandGroup, Session, clean, command
from passby.node.cli.peers import check_picture, save_qr
from passby.node.cli.resolve_names import spoken_of, which
from passby.node.features.autostart import _lingering
from passby.node.features.autostart.commands import start_with_computer
from passby.node.features.community_node import _partner_api
from passby.node.features.community_node.api import CommunityNodeFeature, OfferReportsFeature
from passby.node.features.community_node.link_api import CommunityLinkFeature, OwnCommunityLink
from passby.node.features.community_node.membership_api import MembershipFeature
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

if TYPE_CHECKING:
    from passby.node.features.community_node.responses import CommunityServices, ReportedOffers

street_command = CommandGroup(
    "street", help="Run your node as a community node for your neighbours."
)
street_command.examples = (
    "passby community on",
    "passby community open market.example.org",
    "passby community status",
    "passby community off",
)


@street_command.add("on", "passby community on")
def street_on(session: Session) -> None:
    """Run a community node on a computer that is always on.

    Your node starts with the computer. It stores messages and backups for neighbours who are
    offline, relays connections to those who can't be reached directly, and acts as a witness
    for their chains.
    """
    response = session.call(CommunityNodeFeature.turn, on=True)
    has_autostart = start_with_computer(session)
    login_warning = _lingering.start_before_login(session.home.path) if has_autostart else None

    def lines() -> list[str]:
        reach = response["reach"]
        output = [
            _("Your node is now a community node."),
            *formatting.facts([("reach", clean(reach["text"]))]),
        ]
        if reach["mend"]:
            output.append(clean(session.addressed(reach["mend"])))
        if login_warning:
            output.append(login_warning)
        if not has_autostart:
            output.append(
                _(
                    "Could not enable autostart, so the node won't start with this computer."
                    " To see why: {command}",
                    command=session.line("node autostart on"),
                )
            )
        return [*output, *_usage_lines(response)]

    at_boot = has_autostart and login_warning is None
    session.out({**response, "autostart": has_autostart, "starts_at_boot": at_boot}, lines)


@street_command.add(
    "open",
    "passby community open market.example.org",
    "passby community open market.example.org https://market.example.org",
)
@click.argument("addresses", nargs=-1, metavar="[ADDRESS]...")
def _street_open(session: Session, *, addresses: tuple[str, ...]) -> None:
    """Open your community to anyone with its link, and print the link.

    This turns on the community services and relays connections for everyone. ADDRESS is this
    computer's public host name or IP address, or the https:// address of its reverse proxy.
    """
    session.call(CommunityLinkFeature.open, list(addresses) or None)
    session.note(_("Your community is open: this node now relays connections for anyone."))
    _print_link(session, session.call(CommunityLinkFeature.show, check=True))


@street_command.add(
    "link", "passby community link", "passby community link --check --save link.svg"
)
@click.option("--check", is_flag=True, help="Test each address in the link from this computer.")
@click.option(
    "--qr/--no-qr", default=None, help="Draw the QR code. By default, only on a terminal."
)
@click.option("--save", type=FILE, metavar="FILE", help="Save the QR code as a .svg or .png file.")
def _street_link(session: Session, *, check: bool, qr: bool | None, save: Path | None) -> None:
    """Print your community's permanent link, for a poster or a website.

    Anyone can join with it, any number of times. Unlike an invite, it creates no vouch.
    """
    if qr and session.as_json:
        raise UsageError(
            "--qr can't be combined with --no-qr or --json.", "Use only one of these options."
        )
    check_picture(save, session.line("community link --save link.svg"))
    community = session.call(CommunityLinkFeature.show, check=check)
    _print_link(session, community, qr=qr)
    if save is not None and community["link"] is not None:
        save_qr(community["link"], save)
        session.note(_("  Saved the QR code to {picture}.", picture=save))


def _print_link(session: Session, community: OwnCommunityLink, *, qr: bool | None = None) -> None:
    """Print the link on stdout and its problems on stderr. Raises `RefusedError` without a link."""
    link, problems = community["link"], community["problems"]
    set_address = _("Set it with: {command}", command=session.line("community open HOST"))
    if link is None:
        raise RefusedError(problems[0]["text"], set_address)
    session.out(community, lambda: [link])
    if qr or (qr is None and sys.stdout.isatty() and not session.as_json):
        import segno

        segno.make(link, error="l").terminal(compact=True)
    for problem in problems:
        session.note(f"  {clean(problem['text'])}")
        if problem["kind"] == "closed":
            session.note(
                "  " + _("Open it with: {command}", command=session.line("community open"))
            )
        elif problem["kind"] in ("local_address", "no_host_name"):
            session.note(f"  {set_address}")
        elif problem["kind"] == "no_trusted_proxy":
            command = session.line("config set trusted_proxies 127.0.0.1")
            session.note("  " + _("For a proxy on this computer: {command}", command=command))
    if community["checked"] and all(problem["kind"] != "unreachable" for problem in problems):
        session.note(
            "  " + _("The link works from this computer. Try it from another network too.")
        )


@street_command.add("leave", "passby community leave", "passby community leave Elm Street")
@click.argument("words", nargs=-1, metavar="[NAME]")
def _street_leave(session: Session, *, words: tuple[str, ...]) -> None:
    """Leave a community that you joined by its link."""
    joined, typed = session.call(MembershipFeature.every)["communities"], " ".join(words)
    if not joined:
        raise RefusedError(_("You haven't joined a community."))
    matches = [
        community
        for community in joined
        if typed == community["peer_id"] or folded(typed) in folded(community["name"])
    ]
    if len(matches) != 1:
        choices = (
            f"{clean(community['name'])}:\n "
            f" {session.line('community leave ' + community['peer_id'])}"
            for community in joined
        )
        raise UsageError(_("Which community do you want to leave?"), "\n".join(choices))
    left = session.call(MembershipFeature.leave, matches[0]["peer_id"])
    session.out(left, lambda: [_("You left the community {name}.", name=clean(left["name"]))])
    session.note(
        _(
            "Your node won't reconnect to it, but it may still connect to yours."
            " To prevent that: {command}",
            command=session.line(f"neighbour block {left['peer_id']}"),
        )
    )


@street_command.add("nodes", "passby community nodes")
def _street_nodes(session: Session) -> None:
    """List the other nodes that run your community."""
    _print_nodes(session, session.call(_partner_api.PartnersFeature.show))


@street_command.add("add-node", "passby community add-node LINK")
@click.argument("link")
def _street_add_node(session: Session, *, link: str) -> None:
    """Run your community together with another node.

    LINK is that node's community link, and its operator runs this command with yours. The nodes
    then store each other's mail, photos and encrypted guest backups. Add only a node whose operator
    you trust: they can add and remove further nodes, and your guests may move there.
    """
    _print_nodes(session, session.call(_partner_api.PartnersFeature.add, link))


@street_command.add(
    "remove-node", "passby community remove-node Oak Lane", "passby community remove-node --self"
)
@click.argument("words", nargs=-1, metavar="[NAME]")
@click.option(
    "--self", "is_self", is_flag=True, help="Take this node out. The others stay together."
)
def _street_remove_node(session: Session, *, words: tuple[str, ...], is_self: bool) -> None:
    """Remove a node from your community, on all of its nodes.

    Its guests can still move to the remaining nodes.
    """
    typed = " ".join(words)
    matches = [
        node["peer_id"]
        for node in session.call(_partner_api.PartnersFeature.show)["nodes"]
        if typed == node["peer_id"] or folded(typed) == folded(node["name"])
    ]
    if is_self:
        matches = [] if words else [admin_endpoints.get_identity(session)["peer_id"]]
    if len(matches) != 1:
        raise UsageError(
            _("Specify one node by its name or peer ID."), session.line("community nodes")
        )
    remaining = session.call(_partner_api.PartnersFeature.remove, matches[0])
    session.note(_("Removed the node from the community."))
    _print_nodes(session, remaining)


def _print_nodes(session: Session, response: _partner_api.PartnerNodes) -> None:
    states = {
        "online": _("Connected"),
        "offline": _("Not connected"),
        "waiting": _("Not confirmed"),
    }
    lines = [
        f"{node['peer_id']}  {clean(node['name'])}: {states[node['state']]}"
        + (f", {node['url']}" if node["url"] else "")
        for node in response["nodes"]
    ]
    command = session.line("community add-node LINK")
    alone = _("Your community has no other node. To add one: {command}", command=command)
    session.out(response, lambda: lines or [alone])
    if any(node["state"] == "waiting" for node in response["nodes"]):
        command = f"passby community add-node {session.call(CommunityLinkFeature.show)['link']}"
        session.note(_("To confirm, run this on the other node: {command}", command=command))


@street_command.add("status", "passby community status", "passby community status --json")
def street_status(session: Session) -> None:
    """Show who uses your community node and the resources it needs."""
    response = session.call(CommunityNodeFeature.show)
    session.out(
        response,
        lambda: [
            _(
                "Your node has been a community node since {time}.",
                time=formatting.moment(response["since_ms"] or 0),
            )
            if response["on"]
            else _(
                "Your node is not a community node. To make it one: {command}",
                command=session.line("community on"),
            ),
            *_usage_lines(response),
        ],
    )


@street_command.add("off", "passby community off")
def street_off(session: Session) -> None:
    """Stop running as a community node.

    The nodes that use yours are notified now, or when they are next online, and will look for
    another. Data stored for them is kept until they fetch it.
    """
    response = session.call(CommunityNodeFeature.turn, on=False)

    def lines() -> list[str]:
        names = [
            person["name"] or formatting.short(person["author"]) for person in response["told"]
        ]
        output = [_("Your node is no longer a community node.")]
        if names:
            output.append(_("Notified: {names}", names=clean(", ".join(names))))
        return output

    session.out(response, lines)


_Service = Literal["mailbox", "backup", "relay", "witness"]


def _usage_lines(response: CommunityServices) -> list[str]:
    people, limits = response["people"], response["most"]
    services: tuple[_Service, ...] = ("mailbox", "backup", "relay", "witness")
    rows = [
        [
            clean(person["name"] or "-"),
            formatting.short(person["author"]),
            *("x" if person[service] else "" for service in services),
        ]
        for person in people
    ]
    usage = formatting.facts(
        [
            ("people", str(len(people))),
            ("disk", _("{number:.1f} MB", number=response["disk_bytes"] / 1e6)),
            ("relayed", _("{number:.1f} MB", number=response["relayed_bytes"] / 1e6)),
            (
                "at most",
                _("{mailbox} mailboxes, {relay} relay slots, {witness} witnessed chains", **limits),
            ),
        ]
    )
    return [
        *usage,
        *(formatting.table(["for", "device", *services], rows, squeeze=0) if rows else []),
    ]


_REASON_LABELS: Final = {
    "unsafe": lambda: _("unsafe"),
    "forbidden": lambda: _("not allowed"),
    "fraud": lambda: _("fraudulent"),
}


@command(
    "report",
    "passby listing report ladder a rung is broken --unsafe",
    "passby listing report",
    'passby listing report ladder --take-down "A rung is broken."',
    "passby listing report ladder --restore",
)
@click.argument("words", nargs=-1, metavar="[WHICH] [TEXT]")
@click.option("--unsafe", "why", flag_value="unsafe", help="The item is dangerous.")
@click.option(
    "--forbidden", "why", flag_value="forbidden", help="The item is not allowed to be sold or lent."
)
@click.option(
    "--fraud", "why", flag_value="fraud", help="The item doesn't exist or is not as described."
)
@click.option("--nothing", "why", flag_value="nothing", help="Withdraw your report.")
@click.option(
    "--take-down", metavar="WHY", help="Hide the offer on your node and notify the seller."
)
@click.option("--put-back", is_flag=True, help="Restore an offer that you took down.")
def report_command(
    session: Session,
    *,
    words: tuple[str, ...],
    why: Literal["unsafe", "forbidden", "fraud", "nothing"] | None,
    take_down: str | None,
    put_back: bool,
) -> None:
    """Report an offer publicly, or list reported offers.

    A reported offer stays listed, and each neighbour decides whether to trust it. The operator
    of a community node can take it down on that node.
    """
    if sum((why is not None, take_down is not None, put_back)) != (1 if words else 0):
        raise UsageError(
            "Specify an offer and a reason for reporting it.",
            "passby listing report ladder a rung is broken --unsafe",
        )
    if not words:
        response = session.call(OfferReportsFeature.show)
        session.out(
            response, lambda: _report_lines(response) or [_("No offers have been reported.")]
        )
        if any(not offer["taken_down"] for offer in response["offers"]):
            command = session.line('listing report WHICH --take-down "WHY"')
            session.note(_("To take an offer down on your node: {command}", command=command))
        return
    note = ""
    if why is not None:
        lot, text = spoken_of(session, "ask", words)
        response = session.call(OfferReportsFeature.flag, lot, why, text)
    else:
        lot = _taken_down(session, words) if put_back else which(session, "ask", words)
        takedown = session.call(OfferReportsFeature.take_down, lot, take_down or "")
        response, note = takedown, takedown["note"]
    session.out(
        response,
        lambda: (
            _report_lines(response, note) or [_("This offer is no longer reported or taken down.")]
        ),
    )


def _taken_down(session: Session, words: tuple[str, ...]) -> str:
    """Return the id of the only taken-down offer that matches part of a name or an id prefix.

    Raises:
        RefusedError: no offer or several offers match.
    """
    text = folded(" ".join(words))
    matches = [
        offer["id"]
        for offer in session.call(OfferReportsFeature.show)["offers"]
        if offer["taken_down"]
        and (offer["id"].startswith(text) or text in folded(offer["name"] or ""))
    ]
    if len(matches) != 1:
        raise RefusedError(
            _("That name matches {number} of the offers that you took down.", number=len(matches)),
            "Run `passby listing report` to list them.",
        )
    return matches[0]


def _report_lines(response: ReportedOffers, note: str = "") -> list[str]:
    lines = []
    for offer in response["offers"]:
        owner = clean(offer["author_name"] or "?")
        if not offer["flags"] and not offer["taken_down"]:
            continue
        lines.append(
            _("{thing}, offered by {whose}", thing=clean(offer["name"] or "?"), whose=owner)
            + f"  {formatting.short(offer['id'])}"
        )
        if offer["taken_down"]:
            lines.append("  " + _("taken down: {why}", why=clean(offer["taken_down"]["why"])))
        for flag in offer["flags"]:
            reporter = clean(flag["name"] or formatting.short(flag["author"]))
            if not flag["known"]:
                reporter = _("{who} (a stranger)", who=reporter)
            line = f"  {reporter}: {_REASON_LABELS[flag['why']]()}"
            lines.append(f"{line}: {clean(flag['text'])}" if flag["text"] else line)
    if note:
        lines.append(_("Could not notify the seller: {why}", why=clean(note)))
    return lines
