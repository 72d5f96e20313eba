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
from passby.protocol.trade_turns import Mark, MarkKind

_WHOLE_KEY = re.compile("[0-9a-f]{64}")
_NOTES: dict[InviteAnswer | None, str] = {
    InviteAnswer.WELCOME: "You trust each other now, and all can read that you know each other.",
    InviteAnswer.OVER: "The invite is too old: ask for a new one.",
    InviteAnswer.SPENT: "Somebody else has used this invite: ask for one of your own.",
    InviteAnswer.NOT_NOW: "The neighbour could not say now that they know you: join again later.",
    None: "",
}


def _counted(marks: Sequence[Mark]) -> list[Json]:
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
        self._reach = OutOfReach(participant)

    @route("POST /v1/join")
    async def join(self, address: str) -> Json:
        """Connect to the peer at a network address or in an invite link, and stay connected."""
        try:
            peer, answer = await self._node.joining.join(address, prove=True)
        except DialError as error:
            if not Invite.is_link(address):
                raise
            await self._node.router_ports.answered()
            raise self._reach.failed(Invite.parse(address)) from error
        # Verify the peer's identity now, so that it is listed by name as soon as this returns.
        await self._node.peer_identities.prove(peer)
        return {
            "peer_id": peer,
            "vouched": answer is InviteAnswer.WELCOME,
            "note": _(_NOTES[answer]),
        }

    @route("GET /v1/invite")
    async def new_invite(self, *, open: bool = False) -> Json:
        """Create an invite with `invite`, after waiting for port mapping and reachability results."""
        await self._node.router_ports.answered()
        await self._node.reachability.known()
        return self.invite(is_open=open)

    def invite(self, *, is_open: bool = False) -> Json:
        """Create an invite link for one person, or with `is_open` a link that anyone can use.

        Nobody is vouched for when they join through an open invite.
        """
        node = self._node
        make = node.joining.open_invite if is_open else node.joining.invite
        made = make(node.location_privacy.topic, node.identity.name)
        return {
            "link": made.link(),
            "addresses": list(made.addresses),
            "cell": made.cell,
            "name": made.name,
            "note": self._reach.note(),
        }

    def stars(self, author: str) -> Json:
        """Return the average `stars` and the number of `ratings` for an author's full hex key.

        This is the part of `reputation` that lists display. `stars` is None if the author is
        unrated or frozen.
        """
        key = bytes.fromhex(author)
        found = self._node.reputations.of(key)
        if found.stars_milli is None or self._node.chains.is_frozen(key):
            return {"stars": None, "ratings": 0}
        return {"stars": found.stars_milli / 1000, "ratings": len(found.ratings)}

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
        return {**self._shown(key), "stands": stands}

    def author(self, text: str) -> bytes:
        known = (*self._node.chains.heads, *self._node.following.authors())
        if len(text.strip()) == 2 * KEY_BYTES:
            try:
                key = bytes.fromhex(text.strip())
            except ValueError:
                pass
            else:
                if not is_point(key):
                    raise UsageError("This is nobody's key.", "`passby id` shows one's own.")
                return key
        return self._node.names.find(text, (*known, *self._node.circle.vouched_for()))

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
        return self._tell_of_following(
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
        return self._tell_of_following(author, fresh=True, stands=False)

    @route("GET /v1/followed")
    def followed(self) -> Json:
        """Return the authors that the user follows, in the order in which they were added."""
        chains = self._node.chains
        return {
            "followed": [
                {
                    "author": one.author,
                    "name": self._node.names.of(one.key),
                    "since_ms": one.since_ms,
                    "entries": chains.head_seq(one.key),
                    "behind": self._node.replication.is_behind(one.key),
                }
                for one in self._node.following.all()
            ]
        }

    def _tell_of_following(self, author: bytes, *, fresh: bool, stands: bool) -> Json:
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
        mine = circle.vouched_for()
        others = sorted(set(circle.shares).difference(mine))
        strangers, size = self._node.quotas.crowd
        return {
            "given": [self._shown(author) for author in mine],
            "by_others": [self._shown(author) for author in others[:API_LIST_MAX]],
            "blocked": sorted(one.hex() for one in self._node.blocking.authors)[:API_LIST_MAX],
            "strangers": {"authors": strangers, "bytes": size},
        }

    @route("GET /v1/reputation")
    def reputation(self, author: str = "") -> Json:
        """Return an author's trust score, with the trades, ratings and marks behind it."""
        node = self._node
        # Skip the lookup by name, which reads every author's name, for the web UI's full keys.
        key = bytes.fromhex(author) if _WHOLE_KEY.fullmatch(author) else b""
        heads = node.chains.heads
        found = node.reputations.of(key if key in heads else node.names.find(author, heads))
        return {
            "author": found.author.hex(),
            "name": node.names.of(found.author),
            "trust": found.trust / WHOLE,
            "steps": found.steps,
            "through": [self._named(one) for one in found.through],
            "counterparties": len(found.partners),
            "trades": sum(partner.trades for partner in found.partners),
            "since_ms": min((partner.first_ms for partner in found.partners), default=None),
            "partners": [
                {
                    **self._named(partner.author),
                    "you": partner.author in node.circle.own,
                    "trades": partner.trades,
                    "first_ms": partner.first_ms,
                    "last_ms": partner.last_ms,
                    "trust": partner.trust / WHOLE,
                }
                for partner in found.partners[:API_LIST_MAX]
            ],
            "stars": None if found.stars_milli is None else found.stars_milli / 1000,
            "ratings": [
                {
                    **self._named(rated.rater),
                    "you": rated.rater in node.circle.own,
                    "trade": rated.trade.hex(),
                    "stars": rated.stars,
                    "trust": rated.trust / WHOLE,
                }
                for rated in found.ratings[:API_LIST_MAX]
            ],
            "given": [
                {
                    "category": one.kind,
                    "trades": one.trades,
                    "stars": None if one.stars_milli is None else one.stars_milli / 1000,
                }
                for one in node.reputations.given_by(found.author, node.market.meanings.category_of)
            ],
            "called_off": [
                {"trade": one.trade.hex(), "before_ms": one.before_ms}
                for one in node.reputations.called_off_by(found.author)[-API_LIST_MAX:]
            ],
            "marks": _counted(node.reputations.marks_beside(found.author)),
            "frozen": node.chains.is_frozen(found.author),
            "blocked": node.blocking.has(found.author),
        }

    def _named(self, author: bytes) -> Json:
        return {"author": author.hex(), "name": self._node.names.of(author)}

    def _shown(self, author: bytes) -> Json:
        share = self._node.quotas.share(author)
        return {
            "author": author.hex(),
            "name": self._node.names.of(author),
            "entries_taken": None if share == SEQ_MAX else share,
        }


# Messages that describe whether peers can reach this node through its router, and how to fix it.


def router_json(node: Participant) -> Json:
    """Return the router's port mapping state, the forwarded addresses and a description."""
    ports, found = node.router_ports, node.reachability.found
    outside = [{"address": str(address), "port": port} for address, port in ports.outside()]
    text = router_words(ports)
    told = {address for address, _port in ports.outside()}
    if found is not None and found.reached and found.address not in told:
        text = _(
            "others reach your node at {address}, port {port}; nothing has to be opened",
            address=found.address,
            port=found.port,
        )
    elif keeps_out(ports) and any("/p2p-circuit/" in one for one in node.network.addresses()):
        text = _("{said}; others reach your node through a neighbour’s", said=text)
    elif keeps_out(ports):
        text = _("{said}; `passby doctor` says what helps", said=text)
    return {"state": str(ports.state), "open": outside, "text": text}


def router_words(ports: OpenedPorts) -> str:
    """Describe the router's port mapping state, or return "" if no mapping is needed."""
    opened = ports.opened()
    match ports.state:
        case PortState.OPEN if opened is not None:
            return _(
                "your router lets others in at {address}, port {port}: your node asked it by {way}",
                address=opened.outer,
                port=opened.outer_port,
                way=opened.way,
            )
        case PortState.BEHIND if opened is not None:
            return _(
                "your router would let others in, but is behind another one itself, at {address}",
                address=opened.outer,
            )
        case PortState.REFUSED:
            said = _("your router was asked to let others in, and refuses")
        case PortState.SILENT:
            said = _("your router lets nobody in, and cannot be asked to")
        case PortState.LEFT:
            said = _("your router is not asked to let others in: you have set it so")
        case PortState.ASKING:
            return _("your router is being asked to let others in")
        case _:
            return ""
    by_v6 = ports.opened(6)
    if by_v6 is None:
        return said
    return _("{said}; by IPv6 it lets them in at {address}", said=said, address=by_v6.outer)


def keeps_out(ports: OpenedPorts) -> bool:
    """Return whether port mapping has failed and the router forwards no port to this node."""
    shut = (PortState.BEHIND, PortState.REFUSED, PortState.SILENT)
    return ports.state in shut and not ports.outside()


def what_helps(node: Participant, port: int) -> str:
    """Return advice on how the user can make this node reachable on TCP port `port`."""
    relay = _(
        "Or take an invite from a neighbour whom others can call: they then reach you through that"
        " neighbour’s node."
    )
    ports = node.router_ports
    if ports.state is PortState.LEFT:
        return _("Let your node ask the router: `passby config set ports ask`.") + " " + relay
    if ports.state is PortState.BEHIND:
        first = _(
            "If the other router is yours, forward TCP port {port} there to this one. If it is the"
            " provider's, ask the provider for an IPv4 address of your own, or for IPv6.",
            port=port,
        )
        return f"{first} {relay}"
    ips = [ip for text in node.network.addresses() if (ip := ip_in(text)) is not None]
    own = next((ip for ip in ips if ip.version == 4 and not ip.is_loopback), None)
    first = _(
        "In the router's settings, allow programs to open ports (UPnP or PCP), or forward TCP port"
        " {port} to {machine}.",
        port=port,
        machine=own or _("this machine"),
    )
    return f"{first} {relay}"


class OutOfReach:
    """Determines whether the node is reachable from the internet, and explains failed invites."""

    def __init__(self, participant: Participant) -> None:
        self._node = participant

    def can_be_called(self) -> bool | None:
        """Return whether peers outside the LAN can dial this node, or None if that is unknown."""
        own = self._node.addresses()
        found = self._node.reachability.found
        if any("/p2p-circuit/" in text for text in own):
            return True
        if found is not None and found.reached is not None:
            return found.reached
        ips = [ip for text in own if (ip := ip_in(text)) is not None]
        # A public IPv6 address proves nothing: every machine has one, and most routers block
        # inbound connections to it.
        return True if any(ip.version == 4 and not is_at_home(ip) for ip in ips) else None

    def _what_helps(self) -> str:
        found = self._node.reachability.found
        return what_helps(self._node, found.port if found is not None and found.port else PORT)

    def note(self) -> str | None:
        """Return a warning to show with a new invite if the node may be unreachable, else None."""
        is_called = self.can_be_called()
        if is_called or (is_called is None and not keeps_out(self._node.router_ports)):
            return None
        first = (
            _("It may be that nobody outside your home can call your node.")
            if is_called is None
            else _("Nobody outside your home can call your node yet.")
        )
        rest = _(
            "If your neighbour’s can be called, they get a link to send back to you. {helps}",
            helps=self._what_helps(),
        )
        return f"{first} {rest}"

    def failed(self, invite: Invite) -> LocalError:
        """Return the error to show when none of an invite's addresses can be dialled.

        If this node is reachable, the hint contains a new invite with which the inviter can connect
        here instead.
        """
        who = invite.name or _("your neighbour")
        if self.can_be_called():
            node = self._node
            back = node.joining.invite(node.location_privacy.topic, node.identity.name)
            return LocalError(
                _("{who} does not answer. Their computer may be off.", who=who),
                _(
                    "If it is on, send this to {who}, and {who} joins you: {link}",
                    who=who,
                    link=back.link(),
                ),
            )
        if any("/p2p-circuit/" in address for address in invite.addresses):
            return LocalError(
                _("{who} does not answer. Their computer may be off.", who=who),
                "Try again when it is on. If it is, ask for a new invite.",
            )
        return LocalError(
            _(
                "{who} does not answer. If their node is up, then neither of your homes can be"
                " called from outside: both routers let nobody in.",
                who=who,
            ),
            self._what_helps(),
        )
