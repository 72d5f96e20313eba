"""The events that a sync session emits, and the bookkeeping for announcing heads."""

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
    EntryCopy,
    Follow,
    Follows,
    Frame,
    NamedHead,
    Want,
    Wants,
)


class HelloReceived(msgspec.Struct, frozen=True):
    """Event: the peer's HELLO arrived, with its clock (`at_ms`) and the negotiated `features`."""

    features: int
    at_ms: int = 0


class Introduced(msgspec.Struct, frozen=True):
    """Event: the peer claims that `author` is its own chain. The claim is not verified."""

    author: bytes


class CanFetch(msgspec.Struct, frozen=True):
    """Event: the peer announced entries that we want. Optionally call `want` or `follow`."""

    author: bytes
    from_seq: int
    to_seq: int


class HeadConflict(msgspec.Struct, frozen=True):
    """Event: the peer's chain head has the same seq as ours but differs. Respond with `bisect`."""

    author: bytes
    seq: int


class ListRead(msgspec.Struct, frozen=True):
    """Event: the peer has finished its initial list of heads (LISTED)."""


class Received(msgspec.Struct, frozen=True):
    """Event: requested records arrived, in order and still in wire format.

    Call `consumed(size)` after admitting them.
    """

    packed: bytes
    count: int
    size: int
    authors: frozenset[bytes] = frozenset()


class Ended(msgspec.Struct, frozen=True):
    """Event: a `want` or `follow` has ended. `complete` means that the whole range arrived."""

    author: bytes
    complete: bool
    is_outgrown: bool = False
    """Whether the request ended because entries that belong together did not fit.

    Either they exceeded the range of an AWAIT, or `SyncSession.screen_parts` declined a part.
    """


class Compare(msgspec.Struct, frozen=True):
    """Event: the peer's record for one step of a fork bisection. Respond with `compared`."""

    author: bytes
    record: Record


class Diverged(msgspec.Struct, frozen=True):
    """Event: a bisection ended with the peer's record at the first seq where the chains differ."""

    author: bytes
    record: Record


class StatementsTold(msgspec.Struct, frozen=True):
    """Event: the peer sent certificates, revocations or fork resolutions, not yet verified."""

    raws: tuple[bytes, ...]


class HopsTold(msgspec.Struct, frozen=True):
    """Event: the peer reported how many network hops some authors' entries take to reach it.

    See `SessionHops.theirs`.
    """


class Copied(msgspec.Struct, frozen=True):
    """Event: the unverified payload and signature of an entry requested with `ask_copies`.

    `last` is true for the final response to the request.
    """

    copy: EntryCopy
    last: bool


class Accused(msgspec.Struct, frozen=True):
    """Event: the peer sent a misbehaviour proof. Verify it, then call `holds_proof`."""

    proof: Proof


class Finished(msgspec.Struct, frozen=True):
    """Event: the peer sent DONE. The session replies with its own DONE automatically."""


SyncEvent = (
    HelloReceived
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
    """A range of entries to read from the store for the peer, limited to about `max_bytes`."""

    author: bytes
    from_seq: int
    to_seq: int
    max_bytes: int


# A log of head changes, so that a reconnecting peer is sent only the heads that changed.
#
# Every head change gets a number, counted from the start of this instance of the node. A peer that
# has received all changes up to a number sends that number when it reconnects. A head that changed
# a hundred times since then is announced once. Numbering restarts with each instance, which then
# announces all heads, because persisting the log would cost one write per change.
#
# A change number confirms only that heads were announced, not that their entries were fetched. The
# receiver therefore remembers the heads that it still lacks, and starts its next session with them.

T = TypeVar("T")
INSTANCE_BYTES = 16
NO_INSTANCE = bytes(INSTANCE_BYTES)


class ResumeState(msgspec.Struct, frozen=True):
    """Resumption state: the heads that a peer announced in earlier sync sessions."""

    instance: bytes
    """The id of the peer's running instance, to which its change numbers belong."""
    number: int
    """The peer's change number up to which this side has received every announcement."""
    lacking: Mapping[bytes, tuple[int, bytes]]
    """Announced heads that are not stored locally, as author -> (seq, id prefix)."""
    cells: frozenset[int] | None = None
    """The topic cells whose authors the peer announced, or None for all cells."""


class HeadChanges:
    """Numbers the changes to the local heads during one run of the node.

    Args:
        instance: 16 random bytes, generated at each start.
        authors: the authors whose chains are stored at start-up.
    """

    def __init__(self, instance: bytes, authors: Iterable[bytes] = ()) -> None:
        self.instance = instance
        self.number = 0
        """The number of the most recent change."""
        self._last_change: dict[bytes, int] = {}
        for author in authors:
            self.note(author)

    def note(self, author: bytes) -> None:
        """Record that the author's head changed, assigning the next change number."""
        self.number += 1
        # Re-insert the key to keep the dictionary ordered by latest change.
        self._last_change.pop(author, None)
        self._last_change[author] = self.number

    def drop(self, author: bytes) -> None:
        """Remove an author whose chain is no longer stored."""
        self._last_change.pop(author, None)

    def since(self, number: int) -> list[bytes]:
        """Return the authors whose heads changed after change `number`, oldest change first."""
        changed: list[bytes] = []
        for author, change_number in reversed(self._last_change.items()):
            if change_number <= number:
                break
            changed.append(author)
        return changed[::-1]


class NamedHeads:
    """Tracks the position of each head among those that each side announced in a session.

    A FOLLOW frame refers to a chain by this position instead of its 32-byte author key. Positions
    beyond `PEER_HEADS_MAX` are not tracked, so those chains are requested by author.
    """

    def __init__(self) -> None:
        self._announced: list[bytes] = []
        self._announced_set: set[bytes] = set()
        self._received_count = 0
        self._position_by_author: dict[bytes, int] = {}

    def named(self, heads: Iterable[NamedHead]) -> None:
        """Record heads that this side announces to the peer."""
        for head in heads:
            if len(self._announced) < PEER_HEADS_MAX:
                self._announced.append(head.author)
                self._announced_set.add(head.author)

    def has_named(self, author: bytes) -> bool:
        """Return whether this side has announced a head of the author in this session.

        Only the first `PEER_HEADS_MAX` announcements are remembered.
        """
        return author in self._announced_set

    def heard(self, heads: Iterable[NamedHead]) -> None:
        """Record heads that the peer has announced."""
        for head in heads:
            if self._received_count < PEER_HEADS_MAX:
                self._position_by_author[head.author] = self._received_count
                self._received_count += 1

    def want(self, follow: Follow) -> Want:
        if follow.place >= len(self._announced):
            raise RemoteError(Code.BAD_FIELD, "a FOLLOW of a head that was not named")
        return Want(self._announced[follow.place], follow.from_seq, SEQ_MAX)

    def asking(self, wants: Sequence[Want], awaited: Sequence[Want] = ()) -> list[Frame]:
        """Encode requests as messages: `wants` as WANT or FOLLOW, and `awaited` as AWAIT."""
        by_position = [
            want for want in wants if want.follows and want.author in self._position_by_author
        ]
        # A FOLLOW with one item is so small that it would count towards the flood limit.
        by_position = by_position if len(by_position) > 1 else []
        followed_authors = {want.author for want in by_position}
        plain_wants = [
            want for want in wants if not (want.follows and want.author in followed_authors)
        ]
        follows = [
            Follow(self._position_by_author[want.author], want.from_seq) for want in by_position
        ]
        # WANTs go last, because one may cancel a request made in the same batch.
        return [
            *(Awaits(tuple(chunk)) for chunk in _parts(awaited)),
            *(Follows(tuple(chunk)) for chunk in _parts(follows)),
            *(Wants(tuple(chunk)) for chunk in _parts(plain_wants)),
        ]


def _parts(items: Sequence[T]) -> Iterator[Sequence[T]]:
    for start in range(0, len(items), WANTS_PER_FRAME_MAX):
        yield items[start : start + WANTS_PER_FRAME_MAX]
