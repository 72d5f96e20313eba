"""The requesting side of a sync session: open requests, fork bisection, proofs and credit.

Every received record must be the next entry of an open WANT. The first record that is not raises
RemoteError, so a malicious peer wastes only one frame. The session tracks the peer's head for up to
`PEER_HEADS_MAX` authors, based on the heads that the peer announced and the entries sent in either
direction.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from passby.ledger.fraud_proof import Proof, ProofParts
from passby.ledger.sync_events import (
    NO_INSTANCE,
    CanFetch,
    Compare,
    Diverged,
    Ended,
    HeadConflict,
    Received,
    ResumeState,
    SyncEvent,
)
from passby.ledger.sync_serve import Range
from passby.ledger.validation_verdicts import Head as LocalHead
from passby.protocol.entry import Record, read_record
from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import (
    CREDIT_GRANT_MIN,
    CREDIT_MAX,
    PEER_HEADS_MAX,
    PROOFS_PER_SESSION_MAX,
    SEQ_MAX,
    WANTS_OPEN_MAX,
)
from passby.protocol.sync_messages import (
    ID_SHORT,
    Changes,
    End,
    Entries,
    Hello,
    NamedHead,
    RecordPlace,
    Want,
    joined,
)

LACKING_MAX: Final = 4096
"""Maximum number of unfetched heads remembered for a disconnected peer.

With more than this, the peer is asked for its full list of heads when it reconnects.
"""

# Finding the first entry at which two copies of a chain differ.
#
# Two different entries by one author at the same seq prove a fork. Comparing heads shows only that
# the newest entries differ. Every entry after the fork differs too, through its `prev`, so a binary
# search finds the first difference in log2(seq) requests.


@dataclass(slots=True)
class Bisection:
    """State of a binary search for a fork. Chains agree up to `same` and differ at `differs`.

    Until `record` is set, the difference is only the peer's claim.
    """

    differs: int
    same: int = 0
    record: Record | None = None
    """The peer's record at `differs`, once it has been confirmed to differ from ours."""

    @property
    def ask(self) -> int:
        """The next seq to request in the binary search for a fork.

        The claimed difference at `differs` is checked first, since the peer may have lied.
        """
        return self.differs if self.record is None else (self.same + self.differs) // 2

    @property
    def found(self) -> Record | None:
        """The peer's record at the first differing seq, or None while the search continues."""
        return self.record if self.differs - self.same == 1 else None

    def told(self, record: Record, own_id: bytes) -> bool:
        """Narrow the search by comparing the peer's record at `ask` with our entry's id.

        Returns False if the difference that the peer claimed does not exist.
        """
        if record.entry.id != own_id:
            self.differs, self.record = record.entry.seq, record
            return True
        self.same = record.entry.seq
        return self.record is not None

    def pass_over(self) -> bool:
        """Skip the next seq of the fork search, which one side has pruned, and continue above it.

        Returns False if no difference has been confirmed yet.
        """
        if self.record is None:
            return False
        self.same = self.ask
        return True


@dataclass(slots=True)
class Excerpt:
    """The response to `SyncSession.read`, which is filled in as frames arrive.

    `runs` has the unverified records in wire format, one item per frame. `is_complete` is None
    while the request is open, and afterwards says whether the whole range arrived.
    """

    runs: list[bytes] = field(default_factory=list)
    is_complete: bool | None = None


# Misbehaviour proofs on a sync stream: which to send to the peer, and reassembling the peer's.
#
# A proof is sent once per session to every peer that stores entries by the accused. It is not sent
# back to its sender, unless a better proof, one from an earlier seq, is known by then. Once any
# honest node has seen two conflicting entries, their author is therefore frozen wherever the chain
# is stored. Peers that do not know the author are spared, since they could not distinguish a
# relevant proof from one about made-up keys.
#
# Of two proofs from the same seq, neither is better, so they do not replace each other endlessly
# across the network. Trade breaches are not sent at all, because their entries are in chains that
# are replicated anyway.


class ProofExchange:
    """Tracks the misbehaviour proofs sent to and received from the peer in one session.

    Args:
        false_from: returns the seq from which an author is frozen locally, or None.
    """

    def __init__(self, false_from: Callable[[bytes], int | None]) -> None:
        self._frozen_from = false_from
        self._parts = ProofParts()
        self._received_count = 0
        self._sent = 0
        self._peer_knows_from: dict[bytes, int] = {}
        """The seq from which the peer knows each author to be frozen.

        `_speculatively_sent` is the same for proofs that the peer may have ignored because it
        lacked the chain.
        """
        self._speculatively_sent: dict[bytes, int] = {}
        self._certain_queue: dict[bytes, None] = {}
        self._speculative_queue: dict[bytes, None] = {}
        self._out = bytearray()

    # --- sending proofs ----------------------------------------------------------------

    def concerns(self, authors: Iterable[bytes], *, surely: bool) -> None:
        """Queue any proofs against these authors, whose chains the peer may store.

        `surely` means that the peer is known to store them. A peer ignores a proof against an
        author that it does not know, so a proof sent speculatively is sent again once the peer has
        the chain.
        """
        queue = self._certain_queue if surely else self._speculative_queue
        for author in authors:
            if self._lacks(author, surely=surely):
                queue[author] = None

    def _lacks(self, author: bytes, *, surely: bool) -> bool:
        seq = self._frozen_from(author)
        known_from = self._peer_knows_from.get(author, SEQ_MAX + 1)
        if not surely:
            known_from = min(known_from, self._speculatively_sent.get(author, known_from))
        return seq is not None and seq < known_from

    def next_due(self, *, surely: bool) -> bytes | None:
        """Return the next author whose proof to send with `tell`, or None.

        Returns None while a proof is waiting to be written, or once the session's limit is reached.

        Args:
            surely: consider only authors whose chains the peer is known to store. Used until the
                peer has announced all of its heads.
        """
        if self._out or self._sent >= PROOFS_PER_SESSION_MAX:
            return None
        author = self._pop_due(self._certain_queue, self._peer_knows_from, surely=True)
        if author is None and not surely:
            author = self._pop_due(self._speculative_queue, self._speculatively_sent, surely=False)
        return author

    def _pop_due(
        self, queue: dict[bytes, None], sent_from: dict[bytes, int], *, surely: bool
    ) -> bytes | None:
        while queue:
            author = next(iter(queue))
            del queue[author]
            seq = self._frozen_from(author)
            if seq is not None and self._lacks(author, surely=surely):
                sent_from[author] = seq
                return author
        return None

    def tell(self, frames: Sequence[bytes]) -> None:
        """Queue the PROOF frames of one proof for sending."""
        self._sent += 1
        self._out += b"".join(frames)

    def take_frames(self) -> bytes:
        """Remove and return the queued PROOF frames."""
        frames = bytes(self._out)
        self._out.clear()
        return frames

    # --- receiving proofs --------------------------------------------------------------

    def take(self, body: bytes) -> Proof | None:
        """Add a PROOF frame's body. Return the unverified proof once complete, otherwise None."""
        proof = self._parts.take(body)
        if proof is not None:
            self._received_count += 1
            if self._received_count > PROOFS_PER_SESSION_MAX:
                raise RemoteError(Code.FLOOD, f"over {PROOFS_PER_SESSION_MAX} proofs")
        return proof

    def heard(self, author: bytes, seq: int) -> None:
        """Record that the peer has a proof of misbehaviour by `author` from `seq` on."""
        self._peer_knows_from[author] = min(seq, self._peer_knows_from.get(author, SEQ_MAX))


class RequestTracker:
    """Tracks the peer's chain heads, our open requests, and their flow control credit.

    Args:
        local: the head of each stored chain, by author.
        wanted_to: returns the highest seq wanted from an author, or 0 for none.
        events: the session's event queue.
        proving: notified of each author whose chain the peer stores.
    """

    def __init__(
        self,
        local: Mapping[bytes, LocalHead],
        wanted_to: Callable[[bytes], int],
        events: deque[SyncEvent],
        proving: ProofExchange,
    ) -> None:
        self.in_flight = 0
        """Bytes of received records for which the peer has not been granted new credit yet."""
        self.their_heads: dict[bytes, tuple[int, bytes]] = {}
        """The peer's last known head of each chain, as author -> (seq, id prefix)."""
        self._local = local
        self._wanted_to = wanted_to
        self._events = events
        self._proving = proving
        self._finishing = False
        self._requested_ranges: dict[bytes, Range] = {}
        self._unsent_wants: list[Want] = []
        self._unsent_awaits: dict[bytes, Want] = {}
        self._bisections: dict[bytes, Bisection] = {}
        self._to_bisect: dict[bytes, int] = {}
        self._excerpts: dict[bytes, Excerpt] = {}
        self._ahead: dict[bytes, None] = {}
        """The authors whose heads the peer announced above ours since the last `take_ahead`."""
        self._refused_at: dict[bytes, int] = {}
        """The seq at which the peer ended a request for entries that it had announced."""
        self.accepts_part: Callable[[bytes, int, int], bool] = lambda _author, _first, _last: True
        """See `SyncSession.screen_parts`."""
        self._declined: set[bytes] = set()
        """The authors whose open request is being cancelled, and whose entries are discarded."""
        self._to_grant = 0
        self._their_instance = NO_INSTANCE
        self._their_number = 0

    # --- the peer's heads --------------------------------------------------------------

    def take_hello(self, hello: Hello, before: ResumeState | None) -> None:
        """Handle the peer's HELLO, resuming from `before` if the peer has not restarted since."""
        self._their_instance = hello.instance
        if before is not None and before.instance == hello.instance:
            self._their_number = before.number
            self.their_heads.update(before.lacking)
            for author, (seq, short_id) in before.lacking.items():
                self._compare_head(author, seq, short_id)

    def take_head(self, head: NamedHead) -> bool:
        """Record a head that the peer announced. Return True if the peer's chain got shorter."""
        announced = (head.seq, head.short_id)
        previous = self.their_heads.get(head.author)
        if previous == announced:
            return False
        self._refused_at.pop(head.author, None)
        self._record_peer_head(head.author, *announced)
        self._compare_head(head.author, *announced)
        return previous is not None and head.seq < previous[0]

    def take_changes(self, changes: Changes) -> None:
        """Record the position in the peer's change log up to which it has announced all heads."""
        self._their_number = changes.number

    def holds(self, place: RecordPlace, packed: bytes) -> None:
        """Record that the peer has the record at `place`, because it sent or was sent it."""
        known = self.their_heads.get(place.author)
        if known is None or known[0] < place.seq:
            self._record_peer_head(place.author, place.seq, place.short_id(packed))

    def local_changed(self, author: bytes) -> None:
        """Check for a fork if the author's new local head has the same seq as the peer's head."""
        peer_head = self.their_heads.get(author)
        if peer_head is not None and peer_head[0] == self._local_seq(author):
            self._compare_head(author, *peer_head)

    def heard(self) -> ResumeState | None:
        """Return the state with which the next sync session with this peer can resume.

        This is what `SyncSession.heard` returns after the peer's HELLO.
        """
        if not self._their_number or len(self.their_heads) >= PEER_HEADS_MAX:
            return None
        peer_heads = self.their_heads
        lacking = {author: head for author, head in peer_heads.items() if self._lacks(author, head)}
        if len(lacking) > LACKING_MAX:
            return None
        return ResumeState(self._their_instance, self._their_number, lacking)

    def _lacks(self, author: bytes, peer_head: tuple[int, bytes]) -> bool:
        local_head = self._local.get(author)
        if local_head is None or peer_head[0] > local_head.seq:
            return True
        return peer_head[0] == local_head.seq and peer_head[1] != local_head.id[:ID_SHORT]

    def _record_peer_head(self, author: bytes, seq: int, short_id: bytes) -> None:
        self._proving.concerns((author,), surely=True)
        if author in self.their_heads or len(self.their_heads) < PEER_HEADS_MAX:
            self.their_heads[author] = (seq, short_id)

    def _compare_head(self, author: bytes, seq: int, short_id: bytes) -> None:
        """Compare the peer's head with ours, and emit `HeadConflict` or `CanFetch` if needed."""
        local_head = self._local.get(author)
        if seq > self._local_seq(author) and author in self.their_heads:
            self._ahead[author] = None
        if local_head is not None and seq == local_head.seq:
            if local_head.id[:ID_SHORT] != short_id:
                self._events.append(HeadConflict(author, seq))
        elif (
            not self.is_asking(author)
            and (fetchable := self._fetchable_range(author, seq)) is not None
        ):
            self._events.append(fetchable)

    def _fetchable_range(self, author: bytes, seq: int) -> CanFetch | None:
        """Return the range that we want of a chain that the peer has up to `seq`, or None."""
        local_seq = self._local_seq(author)
        if seq <= local_seq:
            return None
        to_seq = min(seq, self._wanted_to(author))
        return CanFetch(author, local_seq + 1, to_seq) if to_seq > local_seq else None

    def _local_seq(self, author: bytes) -> int:
        local_head = self._local.get(author)
        return local_head.seq if local_head is not None else 0

    def take_ahead(self) -> list[bytes]:
        """Remove and return the authors for which the peer announced a head above ours."""
        ahead, self._ahead = self._ahead, {}
        return list(ahead)

    def has_refused(self, author: bytes, seq: int) -> bool:
        """Return whether the peer lacks the entry at `seq` although it announced a later head."""
        return self._refused_at.get(author) == seq

    # --- our requests ------------------------------------------------------------------

    def can_fetch(self, author: bytes) -> CanFetch | None:
        """Return the wanted range that the peer has of a chain, unless a request is open."""
        seq, _ = self.their_heads.get(author, (0, b""))
        return None if self.is_asking(author) else self._fetchable_range(author, seq)

    def is_asking(self, author: bytes) -> bool:
        """Return whether a request or a fork bisection for this chain is open with the peer."""
        return author in self._requested_ranges or author in self._bisections

    def awaits(self, author: bytes) -> bool:
        request = self._requested_ranges.get(author)
        return request is not None and request.waits

    def asked_to(self, author: bytes) -> int:
        request = self._requested_ranges.get(author)
        return request.to_seq if request is not None else 0

    @property
    def can_ask(self) -> bool:
        """Whether another range of entries may be requested from the peer."""
        return len(self._requested_ranges) < WANTS_OPEN_MAX and not self._finishing

    @property
    def can_await(self) -> bool:
        """Whether another request for future entries (AWAIT) may be opened.

        Fewer than half of the request slots may be in use. An AWAIT stays open while its author is
        idle, so AWAITs must not take all the slots.
        """
        return len(self._requested_ranges) < WANTS_OPEN_MAX // 2

    def want(self, author: bytes, from_seq: int, to_seq: int, *, waits: bool = False) -> None:
        if self.is_asking(author) or not 1 <= from_seq <= to_seq <= SEQ_MAX:
            raise ValueError("invalid range, or a range is already open for this author")
        if len(self._requested_ranges) >= WANTS_OPEN_MAX:
            raise ValueError(f"{WANTS_OPEN_MAX} ranges are open with one peer")
        if self._finishing:
            return
        if waits:
            self._requested_ranges[author] = Range(from_seq, to_seq, waits=True)
            self._unsent_awaits[author] = Want(author, from_seq, to_seq)
        else:
            self._request_range(author, from_seq, to_seq)
        self._requested_ranges[author].announced_to = self.their_heads.get(author, (0, b""))[0]

    def read(self, author: bytes, from_seq: int, to_seq: int) -> Excerpt:
        self.want(author, from_seq, to_seq)
        if self._finishing:
            return Excerpt(is_complete=False)
        excerpt = self._excerpts[author] = Excerpt()
        return excerpt

    def _request_range(self, author: bytes, from_seq: int, to_seq: int) -> None:
        self._requested_ranges[author] = Range(from_seq, to_seq)
        self._unsent_wants.append(Want(author, from_seq, to_seq))

    def stop(self, author: bytes) -> None:
        self._to_bisect.pop(author, None)
        request = self._requested_ranges.get(author)
        if request is None:
            self._bisections.pop(author, None)
        elif not request.stopping:
            request.stopping = True
            self._unsent_wants.append(Want(author, 0, 0))

    def bisect(self, author: bytes, seq: int) -> None:
        if author in self._bisections or self._finishing:
            return
        if author in self._requested_ranges:
            self.stop(author)
            self._to_bisect[author] = seq
            return
        search = Bisection(seq)
        self._request_range(author, search.ask, search.ask)
        self._bisections[author] = search

    def compared(self, compare: Compare, own_id: bytes) -> bool:
        """Advance the binary search for a fork, given the id of our entry at the compared seq.

        Returns False if the head that the peer announced was false.
        """
        author = compare.author
        search = self._bisections.get(author)
        if search is None and not self.is_asking(author):
            # The search was cancelled while this event was pending, so no other `Ended` follows.
            self._events.append(Ended(author, complete=False))
        if search is None or search.ask != compare.record.entry.seq or self._finishing:
            return True
        if not search.told(compare.record, own_id):
            del self._bisections[author]
            return False
        self._continue_bisection(author, search)
        return True

    def _continue_bisection(self, author: bytes, search: Bisection) -> None:
        if (first_difference := search.found) is not None:
            del self._bisections[author]
            self._events.append(Diverged(author, first_difference))
        else:
            self._request_range(author, search.ask, search.ask)

    def consumed(self, size: int) -> None:
        self._to_grant += size

    def take_wants(self) -> list[Want]:
        """Remove and return the unsent requests for ranges of entries (WANT messages)."""
        wants, self._unsent_wants = self._unsent_wants, []
        return wants

    def take_awaits(self) -> list[Want]:
        """Remove and return the unsent requests for future entries (AWAIT messages)."""
        awaited, self._unsent_awaits = self._unsent_awaits, {}
        return list(awaited.values())

    @property
    def has_unsaid(self) -> bool:
        """Whether a request for entries or a grant of flow control credit is waiting to be sent."""
        return bool(self._unsent_wants or self._unsent_awaits) or self._to_grant >= CREDIT_GRANT_MIN

    def take_grant(self) -> int:
        """Remove and return the flow control credit to grant, in bytes.

        Returns 0 if it is too little to justify a frame.
        """
        if self._to_grant < CREDIT_GRANT_MIN:
            return 0
        size, self._to_grant = self._to_grant, 0
        self.in_flight -= size
        return size

    def finish(self) -> None:
        """Stop sending requests. Responses to requests already sent may still arrive."""
        self._finishing = True
        self._unsent_wants.clear()
        self._unsent_awaits.clear()

    def give_up(self) -> None:
        """Abandon all open requests and bisections, because no response will arrive."""
        for excerpt in self._excerpts.values():
            excerpt.is_complete = False
        self._excerpts.clear()
        self._declined.clear()
        self._requested_ranges.clear()
        self._bisections.clear()
        self._to_bisect.clear()

    # --- the peer's responses ----------------------------------------------------------

    def take_entries(self, entries: Entries) -> None:
        self.in_flight += entries.size
        if self.in_flight > CREDIT_MAX:
            raise RemoteError(Code.FLOOD, "records beyond the credit")
        to_admit: list[RecordPlace] = []
        first_seqs: dict[bytes, int] = {}
        last_by_author: dict[bytes, RecordPlace] = {}
        later_events: list[SyncEvent] = []
        excerpted: dict[bytes, list[RecordPlace]] = {}
        for place in entries.places:
            author, seq = place.author, place.seq
            request = self._requested_ranges.get(author)
            if request is None or seq != request.next_seq:
                raise RemoteError(Code.OUT_OF_ORDER, "unsolicited entry")
            request.next_seq += 1
            complete = seq == request.to_seq
            if complete:
                del self._requested_ranges[author]
                self._drop_unsent_stop(author, request)
            if author in self._bisections:
                later_events.append(Compare(author, read_record(entries.packed, place.start)[0]))
                continue
            if author in self._excerpts:
                excerpted.setdefault(author, []).append(place)
                continue
            if author not in self._declined:
                to_admit.append(place)
                first_seqs.setdefault(author, seq)
                last_by_author[author] = place
            if complete:
                later_events.append(self._ended(author, complete=True))
        self._extend_excerpts(entries.packed, excerpted)
        for author, place in last_by_author.items():
            self.holds(place, entries.packed)
            self._screen_run(author, first_seqs[author], place.seq)
        if self._declined:
            to_admit = [place for place in to_admit if place.author not in self._declined]
        if to_admit:
            is_whole_frame = len(to_admit) == len(entries.places)
            packed = entries.packed if is_whole_frame else joined(entries.packed, to_admit)
            authors = frozenset(last_by_author.keys() - self._declined)
            self._events.append(Received(packed, len(to_admit), entries.size, authors))
        else:
            self.consumed(entries.size)
        self._events.extend(later_events)

    def _drop_unsent_stop(self, author: bytes, request: Range) -> None:
        """Drop the unsent cancellation of a finished request, which would cancel the next one."""
        if request.stopping:
            self._unsent_wants = [want for want in self._unsent_wants if want.author != author]

    def _screen_run(self, author: bytes, first_seq: int, last_seq: int) -> None:
        """Cancel an open request if its run stops short of the peer's head and is not accepted."""
        if (
            author in self._requested_ranges
            and author not in self._bisections
            and last_seq < self.their_heads.get(author, (0, b""))[0]
            and not self.accepts_part(author, first_seq, last_seq)
        ):
            self._declined.add(author)
            if not self._requested_ranges[author].stopping:
                self.stop(author)

    def take_end(self, end: End) -> None:
        request = self._requested_ranges.pop(end.author, None)
        if request is None or end.next_seq != request.next_seq:
            raise RemoteError(Code.OUT_OF_ORDER, "END for a range that is not open")
        if end.author in self._excerpts:
            self._close_excerpt(end.author, complete=False)
            return
        if not request.stopping and end.next_seq <= request.announced_to:
            self._refused_at[end.author] = end.next_seq
        search = self._bisections.get(end.author)
        if search and not request.stopping and not self._finishing and search.pass_over():
            self._continue_bisection(end.author, search)
            return
        self._bisections.pop(end.author, None)
        is_outgrown = request.waits and not request.stopping
        self._events.append(self._ended(end.author, complete=False, is_outgrown=is_outgrown))

    def _extend_excerpts(self, packed: bytes, places: Mapping[bytes, list[RecordPlace]]) -> None:
        for author, run in places.items():
            self._excerpts[author].runs.append(joined(packed, run))
            if author not in self._requested_ranges:
                self._close_excerpt(author, complete=True)

    def _close_excerpt(self, author: bytes, *, complete: bool) -> None:
        self._excerpts.pop(author).is_complete = complete
        if (seq := self._to_bisect.pop(author, None)) is not None:
            self.bisect(author, seq)

    def _ended(self, author: bytes, *, complete: bool, is_outgrown: bool = False) -> Ended:
        """Return the `Ended` event for a request, and start any bisection that waited for it."""
        if (seq := self._to_bisect.pop(author, None)) is not None:
            self.bisect(author, seq)
        if author in self._declined:
            self._declined.remove(author)
            return Ended(author, complete=False, is_outgrown=True)
        return Ended(author, complete, is_outgrown)
