"""API routes for invites, vouches, following and reputation.

The module also builds the messages that explain whether the node is reachable through its router,
because an invite works only if one of the two nodes can be dialled.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence

from passby.ledger.reputation import WHOLE
from passby.node.api.limits import API_LIST_MAX
from passby.node.api.routing import ApiComponent
from passby.node.feature import route
from passby.node.home.config import PORT
from passby.node.network.interface import DialError
from passby.node.network.port_mapping_state import OpenedPorts, PortState
from passby.node.network.subnets import ip_in, is_at_home
from passby.node.parsing.json_value import Json
from passby.node.participant import Participant
from passby.node.trust.invite_link import Invite
from passby.node.trust.invite_redemption import InviteAnswer
from passby.protocol.entry_types import PLACED_TYPES
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.keys import KEY_BYTES, is_point
from passby.protocol.limits import SEQ_MAX
from passby.protocol.trade_marks import Mark, MarkKind

_FULL_KEY = re.compile("[0-9a-f]{64}")
_JOIN_NOTES: dict[InviteAnswer | None, str] = {
    InviteAnswer.WELCOME: "You trust each other now, and all can read that you know each other.",
    InviteAnswer.OVER: "The invite is too old: ask for a new one.",
    InviteAnswer.SPENT: "Somebody else has used this invite: ask for one of your own.",
    InviteAnswer.NOT_NOW: "The neighbour could not say now that they know you: join again later.",
    None: "",
}


def _count_marks(marks: Sequence[Mark]) -> list[Json]:
    """Count trade marks (such as late returns) by kind, including how many were resolved."""
    kinds = Counter(mark.kind for mark in marks)
    put_right = Counter(mark.kind for mark in marks if mark.is_put_right)
    return [
        {"kind": str(kind), "count": kinds[kind], "put_right": put_right[kind]}
        for kind in MarkKind
        if kinds[kind]
    ]


class PeopleApi(ApiComponent):
    """Routes for inviting, joining, vouching for and following people, and for reputations."""

    def __init__(self, participant: Participant) -> None:
        super().__init__(participant)
        self._reachability_advice = OutOfReach(participant)

    @route("POST /v1/join")
    async def join(self, address: str) -> Json:
        """Connect to the peer at a network address or in an invite link, and stay connected."""
        try:
            peer, answer = await self._node.joining.join(address, prove=True)
        except DialError as error:
            if not Invite.is_link(address):
                raise
            await self._node.router_ports.answered()
            raise self._reachability_advice.failed(Invite.parse(address)) from error
        # Verify the peer's identity now, so that it is listed by name as soon as this returns.
        await self._node.peer_identities.prove(peer)
        return {
            "peer_id": peer,
            "vouched": answer is InviteAnswer.WELCOME,
            "note": _(_JOIN_NOTES[answer]),
        }

    @route("GET /v1/invite")
    async def new_invite(self, *, open: bool = False) -> Json:
        """Create an invite link, after waiting for port mapping and reachability results."""
        await self._node.router_ports.answered()
        await self._node.reachability.known()
        return self.invite(is_open=open)

    def invite(self, *, is_open: bool = False) -> Json:
        """Create an invite link for one person, or with `is_open` a link that anyone can use.

        Nobody is vouched for when they join through an open invite.
        """
        node = self._node
        create = node.joining.open_invite if is_open else node.joining.invite
        invite = create(node.location_privacy.topic, node.identity.name)
        return {
            "link": invite.link(),
            "addresses": list(invite.addresses),
            "cell": invite.cell,
            "name": invite.name,
            "note": self._reachability_advice.note(),
        }

    def stars(self, author: str) -> Json:
        """Return the average `stars` and the number of `ratings` for an author's full hex key.

        This is the part of `reputation` that lists display. `stars` is None if the author is
        unrated or frozen.
        """
        key = bytes.fromhex(author)
        reputation = self._node.reputations.of(key)
        if reputation.stars_milli is None or self._node.chains.is_frozen(key):
            return {"stars": None, "ratings": 0}
        return {"stars": reputation.stars_milli / 1000, "ratings": len(reputation.ratings)}

    @route("POST /v1/vouches")
    async def vouch(self, author: str, *, stands: bool = True) -> Json:
        """Vouch for an author, or withdraw the vouch.

        Args:
            author: a key, a key prefix or a name. An author unknown to this node needs the full
                key.
            stands: True to vouch, or False to withdraw the vouch.
        """
        key = self.author(author)
        if key == self._node.chains.author:
            raise UsageError("Nobody says that of themselves.")
        await self._node.circle.vouch(key, stands=stands)
        return {**self._vouch_json(key), "stands": stands}

    def author(self, text: str) -> bytes:
        known_authors = (*self._node.chains.heads, *self._node.following.authors())
        if len(text.strip()) == 2 * KEY_BYTES:
            try:
                key = bytes.fromhex(text.strip())
            except ValueError:
                pass
            else:
                if not is_point(key):
                    raise UsageError("This is nobody's key.", "`passby id` shows one's own.")
                return key
        return self._node.names.find(text, (*known_authors, *self._node.circle.vouched_for()))

    @route("POST /v1/followed")
    def change(self, author: str, *, follows: bool = True) -> Json:
        """Follow an author, or unfollow them if `follows` is false."""
        return self.follow(author) if follows else self.unfollow(author)

    def follow(self, text: str) -> Json:
        """Follow an author, so that the node replicates their chain regardless of location.

        Args:
            text: the author's key, key prefix or name, or the ID of one of their listings.
        """
        author = self._author_or_lister(text)
        if author == self._node.chains.author:
            raise UsageError("Your own chain is always kept.")
        return self._report_follow_change(
            author, fresh=self._node.following.add(author, self._node.clock()), stands=True
        )

    def unfollow(self, text: str) -> Json:
        """Stop following an author. Their entries that are already stored are not deleted."""
        author = self._author_or_lister(text)
        if not self._node.following.remove(author):
            raise RefusedError(
                _(
                    "{name} is not followed.",
                    name=self._node.names.of(author) or author.hex()[:12],
                ),
                "`passby follow --list` shows who is.",
            )
        return self._report_follow_change(author, fresh=True, stands=False)

    @route("GET /v1/followed")
    def followed(self) -> Json:
        """Return the authors that the user follows, in the order in which they were added."""
        chains = self._node.chains
        return {
            "followed": [
                {
                    "author": followed.author,
                    "name": self._node.names.of(followed.key),
                    "since_ms": followed.since_ms,
                    "entries": chains.head_seq(followed.key),
                    "behind": self._node.replication.is_behind(followed.key),
                }
                for followed in self._node.following.all()
            ]
        }

    def _report_follow_change(self, author: bytes, *, fresh: bool, stands: bool) -> Json:
        if fresh:
            self._node.events.tell(
                {"kind": "follow" if stands else "unfollow", "author": author.hex()}
            )
        name = self._node.names.of(author)
        return {"author": author.hex(), "name": name, "follows": stands, "changed": fresh}

    def _author_or_lister(self, text: str) -> bytes:
        try:
            return self.author(text)
        except RefusedError:
            try:
                lot = self._node.chains.reader.find(text.strip())
            except UsageError:
                lot = None
            if lot is None or lot.entry.body.type not in PLACED_TYPES:
                raise
            return lot.entry.author

    @route("GET /v1/vouches")
    def vouches(self) -> Json:
        """Return the web of trust: authors vouched for by this device, and by other people.

        Also returns the blocked authors and the storage that strangers' chains use.
        """
        circle = self._node.circle
        vouched = circle.vouched_for()
        others = sorted(set(circle.shares).difference(vouched))
        strangers, size = self._node.quotas.crowd
        return {
            "given": [self._vouch_json(author) for author in vouched],
            "by_others": [self._vouch_json(author) for author in others[:API_LIST_MAX]],
            "blocked": sorted(author.hex() for author in self._node.blocking.authors)[
                :API_LIST_MAX
            ],
            "strangers": {"authors": strangers, "bytes": size},
        }

    @route("GET /v1/reputation")
    def reputation(self, author: str = "") -> Json:
        """Return an author's trust score, with the trades, ratings and marks behind it."""
        node = self._node
        # Skip the lookup by name, which reads every author's name, for the web UI's full keys.
        key = bytes.fromhex(author) if _FULL_KEY.fullmatch(author) else b""
        heads = node.chains.heads
        reputation = node.reputations.of(key if key in heads else node.names.find(author, heads))
        return {
            "author": reputation.author.hex(),
            "name": node.names.of(reputation.author),
            "trust": reputation.trust / WHOLE,
            "steps": reputation.steps,
            "through": [self._author_json(author_key) for author_key in reputation.through],
            "counterparties": len(reputation.partners),
            "trades": sum(partner.trades for partner in reputation.partners),
            "since_ms": min((partner.first_ms for partner in reputation.partners), default=None),
            "partners": [
                {
                    **self._author_json(partner.author),
                    "you": partner.author in node.circle.own,
                    "trades": partner.trades,
                    "first_ms": partner.first_ms,
                    "last_ms": partner.last_ms,
                    "trust": partner.trust / WHOLE,
                }
                for partner in reputation.partners[:API_LIST_MAX]
            ],
            "stars": None if reputation.stars_milli is None else reputation.stars_milli / 1000,
            "ratings": [
                {
                    **self._author_json(rating.rater),
                    "you": rating.rater in node.circle.own,
                    "trade": rating.trade.hex(),
                    "stars": rating.stars,
                    "trust": rating.trust / WHOLE,
                }
                for rating in reputation.ratings[:API_LIST_MAX]
            ],
            "given": [
                {
                    "category": category_stats.kind,
                    "trades": category_stats.trades,
                    "stars": None
                    if category_stats.stars_milli is None
                    else category_stats.stars_milli / 1000,
                }
                for category_stats in node.reputations.given_by(
                    reputation.author, node.market.meanings.category_of
                )
            ],
            "called_off": [
                {"trade": call_off.trade.hex(), "before_ms": call_off.before_ms}
                for call_off in node.reputations.called_off_by(reputation.author)[-API_LIST_MAX:]
            ],
            "marks": _count_marks(node.reputations.marks_beside(reputation.author)),
            "frozen": node.chains.is_frozen(reputation.author),
            "blocked": node.blocking.has(reputation.author),
        }

    def _author_json(self, author: bytes) -> Json:
        return {"author": author.hex(), "name": self._node.names.of(author)}

    def _vouch_json(self, author: bytes) -> Json:
        share = self._node.quotas.share(author)
        return {
            "author": author.hex(),
            "name": self._node.names.of(author),
            "entries_taken": None if share == SEQ_MAX else share,
        }


# Messages that describe whether peers can reach this node through its router, and how to fix it.


def router_json(node: Participant) -> Json:
    """Return the router's port mapping state, the forwarded addresses and a description."""
    ports, result = node.router_ports, node.reachability.found
    outside = [{"address": str(address), "port": port} for address, port in ports.outside()]
    text = router_words(ports)
    mapped_addresses = {address for address, _port in ports.outside()}
    if result is not None and result.reached and result.address not in mapped_addresses:
        text = _(
            "others reach your node at {address}, port {port}; nothing has to be opened",
            address=result.address,
            port=result.port,
        )
    elif keeps_out(ports) and any(
        "/p2p-circuit/" in address for address in node.network.addresses()
    ):
        text = _("{said}; others reach your node through a neighbour’s", said=text)
    elif keeps_out(ports):
        text = _("{said}; `passby doctor` says what helps", said=text)
    return {"state": str(ports.state), "open": outside, "text": text}


def router_words(ports: OpenedPorts) -> str:
    """Describe the router's port mapping state, or return "" if no mapping is needed."""
    mapping = ports.opened()
    match ports.state:
        case PortState.OPEN if mapping is not None:
            return _(
                "your router lets others in at {address}, port {port}: your node asked it by {way}",
                address=mapping.outer,
                port=mapping.outer_port,
                way=mapping.way,
            )
        case PortState.BEHIND if mapping is not None:
            return _(
                "your router would let others in, but is behind another one itself, at {address}",
                address=mapping.outer,
            )
        case PortState.REFUSED:
            text = _("your router was asked to let others in, and refuses")
        case PortState.SILENT:
            text = _("your router lets nobody in, and cannot be asked to")
        case PortState.LEFT:
            text = _("your router is not asked to let others in: you have set it so")
        case PortState.ASKING:
            return _("your router is being asked to let others in")
        case _:
            return ""
    mapping_v6 = ports.opened(6)
    if mapping_v6 is None:
        return text
    return _("{said}; by IPv6 it lets them in at {address}", said=text, address=mapping_v6.outer)


def keeps_out(ports: OpenedPorts) -> bool:
    """Return whether port mapping has failed and the router forwards no port to this node."""
    failed_states = (PortState.BEHIND, PortState.REFUSED, PortState.SILENT)
    return ports.state in failed_states and not ports.outside()


def what_helps(node: Participant, port: int) -> str:
    """Return advice on how the user can make this node reachable on TCP port `port`."""
    relay_advice = _(
        "Or take an invite from a neighbour whom others can call: they then reach you through that"
        " neighbour’s node."
    )
    ports = node.router_ports
    if ports.state is PortState.LEFT:
        return (
            _("Let your node ask the router: `passby config set ports ask`.") + " " + relay_advice
        )
    if ports.state is PortState.BEHIND:
        advice = _(
            "If the other router is yours, forward TCP port {port} there to this one. If it is the"
            " provider's, ask the provider for an IPv4 address of your own, or for IPv6.",
            port=port,
        )
        return f"{advice} {relay_advice}"
    ips = [ip for text in node.network.addresses() if (ip := ip_in(text)) is not None]
    lan_ip = next((ip for ip in ips if ip.version == 4 and not ip.is_loopback), None)
    advice = _(
        "In the router's settings, allow programs to open ports (UPnP or PCP), or forward TCP port"
        " {port} to {machine}.",
        port=port,
        machine=lan_ip or _("this machine"),
    )
    return f"{advice} {relay_advice}"


class OutOfReach:
    """Determines whether the node is reachable from the internet, and explains failed invites."""

    def __init__(self, participant: Participant) -> None:
        self._node = participant

    def can_be_called(self) -> bool | None:
        """Return whether peers outside the LAN can dial this node, or None if that is unknown."""
        addresses = self._node.addresses()
        result = self._node.reachability.found
        if any("/p2p-circuit/" in text for text in addresses):
            return True
        if result is not None and result.reached is not None:
            return result.reached
        ips = [ip for text in addresses if (ip := ip_in(text)) is not None]
        # A public IPv6 address proves nothing: every machine has one, and most routers block
        # inbound connections to it.
        return True if any(ip.version == 4 and not is_at_home(ip) for ip in ips) else None

    def _advice(self) -> str:
        result = self._node.reachability.found
        return what_helps(self._node, result.port if result is not None and result.port else PORT)

    def note(self) -> str | None:
        """Return a warning to show with a new invite if the node may be unreachable, else None."""
        is_reachable = self.can_be_called()
        if is_reachable or (is_reachable is None and not keeps_out(self._node.router_ports)):
            return None
        warning = (
            _("It may be that nobody outside your home can call your node.")
            if is_reachable is None
            else _("Nobody outside your home can call your node yet.")
        )
        advice = _(
            "If your neighbour’s can be called, they get a link to send back to you. {helps}",
            helps=self._advice(),
        )
        return f"{warning} {advice}"

    def failed(self, invite: Invite) -> LocalError:
        """Return the error to show when none of an invite's addresses can be dialled.

        If this node is reachable, the hint contains a new invite with which the inviter can connect
        here instead.
        """
        inviter = invite.name or _("your neighbour")
        if self.can_be_called():
            node = self._node
            return_invite = node.joining.invite(node.location_privacy.topic, node.identity.name)
            return LocalError(
                _("{who} does not answer. Their computer may be off.", who=inviter),
                _(
                    "If it is on, send this to {who}, and {who} joins you: {link}",
                    who=inviter,
                    link=return_invite.link(),
                ),
            )
        if any("/p2p-circuit/" in address for address in invite.addresses):
            return LocalError(
                _("{who} does not answer. Their computer may be off.", who=inviter),
                "Try again when it is on. If it is, ask for a new invite.",
            )
        return LocalError(
            _(
                "{who} does not answer. If their node is up, then neither of your homes can be"
                " called from outside: both routers let nobody in.",
                who=inviter,
            ),
            self._advice(),
        )
