"""What the local API does about people: invite, join, vouch for, follow, and judge them."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence

from passby.ledger.reputation import WHOLE
from passby.node.api.asked import NodePart
from passby.node.api.limits import API_LIST_MAX
from passby.node.api.way_in import OutOfReach
from passby.node.feature import route
from passby.node.formats.json_value import Json
from passby.node.network.interface import NobodyAnswersError
from passby.node.participant import Participant
from passby.node.trust.invite_link import Invite
from passby.node.trust.joining import InviteAnswer
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.keys import KEY_BYTES, is_point
from passby.protocol.language import say
from passby.protocol.limits import SEQ_MAX
from passby.protocol.turns import Mark, MarkKind
from passby.protocol.types import PLACED_TYPES

_WHOLE_KEY = re.compile("[0-9a-f]{64}")
_NOTES: dict[InviteAnswer | None, str] = {
    InviteAnswer.WELCOME: "You trust each other now, and all can read that you know each other.",
    InviteAnswer.OVER: "The invite is too old: ask for a new one.",
    InviteAnswer.SPENT: "Somebody else has used this invite: ask for one of your own.",
    InviteAnswer.NOT_NOW: "The neighbour could not say now that they know you: join again later.",
    None: "",
}


def _counted(marks: Sequence[Mark]) -> list[Json]:
    """Return how many marks there are of each kind, and how many of them were put right."""
    kinds = Counter(mark.kind for mark in marks)
    put_right = Counter(mark.kind for mark in marks if mark.is_put_right)
    return [
        {"kind": str(kind), "count": kinds[kind], "put_right": put_right[kind]}
        for kind in MarkKind
        if kinds[kind]
    ]


class PeopleApi(NodePart):
    """Who is let in, and by whom."""

    def __init__(self, participant: Participant) -> None:
        super().__init__(participant)
        self._reach = OutOfReach(participant)

    @route("POST /v1/join")
    async def join(self, address: str) -> Json:
        """Connect to an address or an invite's addresses, and keep the connection."""
        try:
            peer, answer = await self._node.joining.join(address, prove=True)
        except NobodyAnswersError as error:
            if not Invite.is_link(address):
                raise
            await self._node.router_ports.answered()
            raise self._reach.failed(Invite.parse(address)) from error
        # Whoever has joined somebody finds them connected, by name.
        await self._node.peer_identities.prove(peer)
        return {
            "peer_id": peer,
            "vouched": answer is InviteAnswer.WELCOME,
            "note": say(_NOTES[answer]),
        }

    @route("GET /v1/invite")
    async def new_invite(self, *, open: bool = False) -> Json:
        """Return what `invite` does, once it is known how others get in from outside."""
        await self._node.router_ports.answered()
        await self._node.reachability.known()
        return self.invite(is_open=open)

    def invite(self, *, is_open: bool = False) -> Json:
        """Return a link by which one neighbour joins; or any, of whom nothing is known then."""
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
        """Return of `reputation` what a list shows, for a whole key in hex: `stars`, `ratings`."""
        key = bytes.fromhex(author)
        found = self._node.reputations.of(key)
        if found.stars_milli is None or self._node.chains.is_frozen(key):
            return {"stars": None, "ratings": 0}
        return {"stars": found.stars_milli / 1000, "ratings": len(found.ratings)}

    @route("POST /v1/vouches")
    async def vouch(self, author: str, *, stands: bool = True) -> Json:
        """Vouch for an author, or take that back.

        Args:
            author: a key, whole or shortened, or a name; a whole key may be a stranger's.
            stands: whether the vouch is to stand.
        """
        key = self.author(author)
        if key == self._node.chains.author:
            raise UsageError("Nobody says that of themselves.")
        await self._node.circle.vouch(key, stands=stands)
        return {**self._shown(key), "stands": stands}

    def author(self, text: str) -> bytes:
        """Return the author that is called so."""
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
        """Keep an author's chain from now on, or no longer."""
        return self.follow(author) if follows else self.unfollow(author)

    def follow(self, text: str) -> Json:
        """Keep an author's chain from now on, wherever it speaks.

        Args:
            text: as for `vouch`; or the id of a lot, for whoever lists it.
        """
        author = self._author_or_lister(text)
        if author == self._node.chains.author:
            raise UsageError("Your own chain is always kept.")
        return self._tell_of_following(
            author, fresh=self._node.following.add(author, self._node.clock()), stands=True
        )

    def unfollow(self, text: str) -> Json:
        """Follow an author no longer; what is held stays."""
        author = self._author_or_lister(text)
        if not self._node.following.remove(author):
            raise RefusedError(
                say(
                    "{name} is not followed.",
                    name=self._node.names.of(author) or author.hex()[:12],
                ),
                "`passby follow --list` shows who is.",
            )
        return self._tell_of_following(author, fresh=True, stands=False)

    @route("GET /v1/followed")
    def followed(self) -> Json:
        """Return whom the person follows, in the order in which that began."""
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
        """Return for whom this device vouches, for whom others do, and how much strangers hold."""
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
        """Return how far an author is trusted, and the trades that this rests on."""
        node = self._node
        # Pages name whole keys, and a search by name reads those of all authors.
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
