"""What a sync session tells its driver, and what it asks the driver to read."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TypeVar

import msgspec

from passby.ledger.fraud_proof import Proof
from passby.protocol.entry import Record
from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import PEER_HEADS_MAX, SEQ_MAX, WANTS_PER_FRAME_MAX
from passby.protocol.sync_messages import (
    Awaits,
    Copy,
    Follow,
    Follows,
    Frame,
    NamedHead,
    Want,
    Wants,
)


class Met(msgspec.Struct, frozen=True):
    """The peer has said HELLO, its clock reading `at_ms`; `features` are those of both sides."""

    features: int
    at_ms: int = 0


class Introduced(msgspec.Struct, frozen=True):
    """The peer says that this chain is its own; nothing proves it."""

    author: bytes


class CanFetch(msgspec.Struct, frozen=True):
    """The peer says that it holds a range we want. Answer with `want` or `follow`, or not."""

    author: bytes
    from_seq: int
    to_seq: int


class HeadConflict(msgspec.Struct, frozen=True):
    """The peer names another head at our own head's seq. Answer with `bisect`."""

    author: bytes
    seq: int


class ListRead(msgspec.Struct, frozen=True):
    """The peer has named all it holds: what can be fetched is known."""


class Received(msgspec.Struct, frozen=True):
    """Records that were asked for, in order, not decoded.

    When they are admitted, say `consumed(size)`.
    """

    packed: bytes
    count: int
    size: int


class Ended(msgspec.Struct, frozen=True):
    """A `want` or `follow` is over; `complete` if it brought all it asked for."""

    author: bytes
    complete: bool
    is_outgrown: bool = False
    """Whether the peer has ended an AWAIT by itself: more came at once than was left of it."""


class Compare(msgspec.Struct, frozen=True):
    """The peer's entry at a seq of a bisection. Answer with `compared`."""

    author: bytes
    record: Record


class Diverged(msgspec.Struct, frozen=True):
    """The end of a bisection: the peer's record at the first seq where the chains differ."""

    author: bytes
    record: Record


class StatementsTold(msgspec.Struct, frozen=True):
    """The peer tells root statements, not verified."""

    raws: tuple[bytes, ...]


class HopsTold(msgspec.Struct, frozen=True):
    """The peer tells how far it is from some authors: see `SessionHops.theirs`."""


class Copied(msgspec.Struct, frozen=True):
    """What was asked for of an entry; not checked. `last` tells that all is answered."""

    copy: Copy
    last: bool


class Accused(msgspec.Struct, frozen=True):
    """The peer shows that an author lied: verify it, then say `holds_proof`."""

    proof: Proof


class Finished(msgspec.Struct, frozen=True):
    """The peer has said DONE; this side answers with its own."""


SyncEvent = (
    Met
    | Introduced
    | CanFetch
    | HeadConflict
    | ListRead
    | Received
    | Ended
    | Compare
    | Diverged
    | StatementsTold
    | HopsTold
    | Copied
    | Accused
    | Finished
)


class Wanted(msgspec.Struct, frozen=True):
    """What to read from the store for the peer: `from_seq` to `to_seq`, about `max_bytes`."""

    author: bytes
    from_seq: int
    to_seq: int
    max_bytes: int


# Head changes in the order in which they came, so that a peer who was away hears only of those.
#
# Every change of a head has a number, counted from the start of this instance of the node. Who
# has heard of all up to a number says so when it comes again; an author that changed a hundred
# times since is named once. The count starts anew with each instance, and then all is named: to
# keep it on disk would take a write for each change.
#
# A number says what was told, not what was fetched. So whoever hears keeps in mind which heads it
# still lacks, and begins its next session with them.

T = TypeVar("T")
INSTANCE_BYTES = 16
NO_INSTANCE = bytes(INSTANCE_BYTES)


class Heard(msgspec.Struct, frozen=True):
    """What was heard from a peer in earlier sessions."""

    instance: bytes
    """The peer's, as it counts its changes."""
    number: int
    """The last change of which this side is sure to have heard."""
    lacking: Mapping[bytes, tuple[int, bytes]]
    """author -> (seq, first bytes of the id) of heads that it named and that are not held here."""
    cells: frozenset[int] | None = None
    """The topic cells of whose authors it told; None for every cell."""


class HeadChanges:
    """The numbered changes of one instance.

    Args:
        instance: 16 random bytes, new with each start.
        authors: whose chains are held at the start.
    """

    def __init__(self, instance: bytes, authors: Iterable[bytes] = ()) -> None:
        self.instance = instance
        self.number = 0
        """Of the newest change."""
        self._number_of: dict[bytes, int] = {}
        for author in authors:
            self.note(author)

    def note(self, author: bytes) -> None:
        """Number a change of the author's head."""
        self.number += 1
        # The dictionary's order is that of the last changes.
        self._number_of.pop(author, None)
        self._number_of[author] = self.number

    def drop(self, author: bytes) -> None:
        """Forget an author whose chain is held no longer."""
        self._number_of.pop(author, None)

    def since(self, number: int) -> list[bytes]:
        """Return the authors whose heads have changed after `number`, the oldest change first."""
        changed: list[bytes] = []
        for author, its in reversed(self._number_of.items()):
            if its <= number:
                break
            changed.append(author)
        return changed[::-1]


class NamedHeads:
    """Heads by their place among all that each side has named in one session.

    Who asks for what was just named need not say 32 bytes of each author again. Places beyond
    PEER_HEADS_MAX are not remembered; those chains are asked for by author.
    """

    def __init__(self) -> None:
        self._ours: list[bytes] = []
        self._said: set[bytes] = set()
        self._theirs = 0
        self._place: dict[bytes, int] = {}

    def named(self, heads: Iterable[NamedHead]) -> None:
        """Note heads that this side names."""
        for head in heads:
            if len(self._ours) < PEER_HEADS_MAX:
                self._ours.append(head.author)
                self._said.add(head.author)

    def has_named(self, author: bytes) -> bool:
        """Tell whether this side has named a head of the author."""
        return author in self._said

    def heard(self, heads: Iterable[NamedHead]) -> None:
        """Note heads that the other side names."""
        for head in heads:
            if self._theirs < PEER_HEADS_MAX:
                self._place[head.author] = self._theirs
                self._theirs += 1

    def want(self, follow: Follow) -> Want:
        if follow.place >= len(self._ours):
            raise RemoteError(Code.BAD_FIELD, "a FOLLOW of a head that was not named")
        return Want(self._ours[follow.place], follow.from_seq, SEQ_MAX)

    def asking(self, wants: Sequence[Want], awaited: Sequence[Want] = ()) -> list[Frame]:
        """Return the messages that ask for `wants`, and for ranges that are to stay open."""
        placed = [want for want in wants if want.follows and want.author in self._place]
        # One alone would be a frame so small that it counts as one of a flood.
        placed = placed if len(placed) > 1 else []
        chosen = {want.author for want in placed}
        rest = [want for want in wants if not (want.follows and want.author in chosen)]
        follows = [Follow(self._place[want.author], want.from_seq) for want in placed]
        # A WANT that takes back may be of a chain that was asked for just before.
        return [
            *(Awaits(tuple(part)) for part in _parts(awaited)),
            *(Follows(tuple(part)) for part in _parts(follows)),
            *(Wants(tuple(part)) for part in _parts(rest)),
        ]


def _parts(items: Sequence[T]) -> Iterator[Sequence[T]]:
    for start in range(0, len(items), WANTS_PER_FRAME_MAX):
        yield items[start : start + WANTS_PER_FRAME_MAX]
