"""The sync session with one peer: storing its frames and writing to it.

Incoming frames accumulate while earlier ones are being validated and committed, and are then stored
together. Transactions therefore grow with the speed of the peer. Complete frames are stored even if
the peer disconnects, because they would otherwise have to be sent again.

    small backlog    one group at a time, in a transaction shared with other peers' frames
    large backlog    one transaction per group, with two groups in flight
    overload         like a small backlog, with the steps of this device's trades first
"""

from __future__ import annotations

import logging
from collections.abc import Callable
from dataclasses import dataclass
from itertools import accumulate
from typing import Final

import trio

from passby.ledger.frame_ingest import IngestSummary
from passby.ledger.fraud_proof import proof_frames, prove_evidence
from passby.ledger.row_audit import names_known_rule
from passby.ledger.sync import SyncSession
from passby.ledger.sync_events import Received, Wanted
from passby.node.network.interface import PeerId, Stream
from passby.node.network.limited_streams import byte_limit_of
from passby.node.storage.batching import Wakeup
from passby.node.storage.chains import Chains
from passby.node.storage.writer_tasks import Intake, PeerFrames
from passby.node.sync import _backlog
from passby.node.sync.chain_tails import TailQueue
from passby.node.sync.incomplete_entry_repair import GapFiller, PeerGaps
from passby.node.sync.rollback_check import OwnAsked
from passby.node.sync.source_peer_selection import ChainsAsked
from passby.protocol.entry import read_record
from passby.protocol.errors import DamagedError, LocalError, RemoteError
from passby.protocol.keys import verify
from passby.protocol.limits import FRAME_MAX
from passby.protocol.sync_messages import place_at

RUNS_BETWEEN_LOOKS: Final = 16
"""Number of runs read from the store between yields to the event loop: a few milliseconds."""
BULK_GROUP_MAX: Final = 5 * FRAME_MAX
"""Maximum bytes of one peer's frames stored in one transaction: about 5,000 entries."""
_LIVE_GROUP_MAX: Final = 64 * 1024
"""Maximum bytes of one peer's frames in a shared transaction, so that peers take short turns."""
_CLOSING_S: Final = 2.0
"""Seconds for which a closed session continues to store its queue. The rest is fetched again."""


log = logging.getLogger(__name__)


class IncomingFrames:
    """Queues one session's incoming ENTRIES frames and stores each chain's entries in order.

    The queue is bounded by the session's flow-control credit, and by `wait_for_room`.

    Args:
        chains: stores the frames.
        heed: called in order with the result of each stored group of frames and its size in bytes.
    """

    def __init__(
        self,
        chains: Chains,
        heed: Callable[[IngestSummary, int], None],
        *,
        _shared: _backlog.SyncBacklog | None = None,
    ) -> None:
        self._chains = chains
        self._on_stored = heed
        self._backlog = _shared or _backlog.SyncBacklog(chains.pace)
        self._queue = _backlog.FrameQueue(self._backlog)
        self._open_group: tuple[list[Received], Intake] | None = None
        """The group waiting for its transaction. New frames can join it until that starts."""
        self._partners: set[bytes] = set()
        """The authors whose queued entries include a step in one of this device's trades."""
        self._session_state = PeerFrames()
        self._arrived = trio.Event()
        self._progressed = trio.Event()
        self._is_idle = True
        self.fault: RemoteError | LocalError | None = None
        """The peer's protocol error or the local error that stopped the queue, or None."""

    def put(self, received: Received) -> None:
        """Queue a received frame for storing. It is dropped if `fault` is set."""
        if self.fault is not None:
            return
        self._queue.put(received)
        self._is_idle = False
        self._arrived.set()
        if self._open_group is not None and len(self._queue) == 1:
            group, intake = self._open_group
            if not intake.is_taken and intake.size + len(received.packed) <= _LIVE_GROUP_MAX:
                group += self._queue.take(received.size)
                intake.frames.append(received.packed)
        if self._is_congested and (partners := _backlog.trading_partners(received, self._chains)):
            self._partners |= partners
            self._queue.promote(partners)
            if self._open_group is not None:
                self._open_group[1].is_urgent = True

    @property
    def _is_congested(self) -> bool:
        """Whether waiting in line would take long enough to justify reordering the queue."""
        is_late = self._queue.delay_s >= _backlog.BEHIND_S
        return is_late or (self._backlog.is_overloaded and not self._queue.is_bulk)

    @property
    def is_full(self) -> bool:
        """Whether the session must stop reading until some frames have been stored."""
        return self._queue.is_full

    def has(self, author: bytes) -> bool:
        """Return whether entries of this chain are waiting to be stored."""
        return self._queue.has(author)

    async def wait_for_room(self) -> None:
        """Wait until `is_full` is false."""
        while self.is_full:
            await self._progressed.wait()

    async def settled(self, author: bytes | None = None) -> None:
        """Wait until all queued frames have been stored, or at least the entries of `author`.

        Raises:
            RemoteError, LocalError: the error in `fault`, if it is set.
        """
        if self._is_idle:
            await trio.lowlevel.checkpoint()
        if author is not None and self._is_congested:
            # The session is not read meanwhile, so a long wait would hold up trades.
            self._queue.promote({author})
            while self.has(author):
                await self._progressed.wait()
        else:
            while not self._is_idle:
                await self._progressed.wait()
        if self.fault is not None:
            raise self.fault

    async def run(self, scope: trio.CancelScope) -> None:
        """Store queued frames until cancelled. After an error, cancel `scope` and return."""
        try:
            while self.fault is None:
                if self._queue:
                    await trio.lowlevel.checkpoint_if_cancelled()
                    await self._store_next()
                else:
                    self._arrived = trio.Event()
                    await self._arrived.wait()
        finally:
            deadline_s = trio.current_time() + _CLOSING_S
            while self._queue and self.fault is None and trio.current_time() < deadline_s:
                await self._store_next()
            self._queue.done(self._queue.take(self._queue.size))
            self._note_progress()
        scope.cancel()

    async def _store_next(self) -> None:
        # The shielded work is bounded, because a closing session queues no more frames.
        with trio.CancelScope(shield=True):
            await (self._store_bulk() if self._queue.is_bulk else self._store_live())
        self._note_progress()

    def _note_progress(self) -> None:
        self._is_idle = not self._queue
        self._partners = set(filter(self.has, self._partners))
        self._wake_waiters()

    def _wake_waiters(self) -> None:
        self._progressed.set()
        self._progressed = trio.Event()

    async def _store_live(self) -> None:
        group = self._queue.take(_LIVE_GROUP_MAX)
        intake = self._intake(group)
        intake.allows_bulk, intake.is_urgent = False, bool(self._partners)
        self._open_group = group, intake
        is_stored = await self._store(intake)
        self._open_group = None
        self._backlog.note_load()
        self._queue.done(group)
        if is_stored:
            self._report(group, intake)

    async def _store_bulk(self) -> None:
        # Keep two groups in flight, so that the disk never waits for us. The limit also bounds how
        # far the order books can lag behind the ledger.
        in_flight = trio.Semaphore(2)
        previous_reported = trio.Event()
        previous_reported.set()
        async with trio.open_nursery() as nursery:
            while True:
                await in_flight.acquire()
                await self._backlog.bulk_writes.acquire()
                if not self._queue.is_bulk or self.fault is not None:
                    self._backlog.bulk_writes.release()
                    break
                group, reported = self._queue.take(BULK_GROUP_MAX), trio.Event()
                nursery.start_soon(self._store_group, group, previous_reported, reported, in_flight)
                previous_reported = reported

    def _intake(self, group: list[Received]) -> Intake:
        return Intake([received.packed for received in group], self._session_state)

    async def _store(self, intake: Intake) -> bool:
        try:
            await self._chains.take(intake)
        except LocalError as error:
            self.fault = self.fault or error
            return False
        return True

    def _report(self, group: list[Received], intake: Intake) -> None:
        """Pass a group's result to the session, unless an earlier group has failed."""
        if self.fault is None:
            digest = intake.outcome()
            self._on_stored(digest, sum(received.size for received in group))
            if digest.fault is not None:
                self.fault = digest.fault.error()

    async def _store_group(
        self,
        group: list[Received],
        previous_reported: trio.Event,
        reported: trio.Event,
        in_flight: trio.Semaphore,
    ) -> None:
        intake = self._intake(group)
        is_stored = await self._store(intake)
        self._backlog.bulk_writes.release()
        await previous_reported.wait()
        self._queue.done(group)
        if is_stored:
            self._report(group, intake)
        reported.set()
        if is_stored:
            await self._chains.catch_up(intake)
        in_flight.release()
        self._wake_waiters()


@dataclass(slots=True)
class SyncCounts:
    """The number of entries received over all sessions, and how many were already stored."""

    received: int = 0
    repeated: int = 0


class SyncNeighbour:
    """The state of sync with one peer: the session, its stream and the open requests."""

    def __init__(
        self,
        peer: PeerId,
        stream: Stream,
        session: SyncSession,
        chains: Chains,
        counts: SyncCounts,
        *,
        _shared: _backlog.SyncBacklog | None = None,
    ) -> None:
        self.peer = peer
        self.stream = stream
        self.session = session
        self.counts = counts
        self._chains = chains
        self.incoming = IncomingFrames(chains, self._handle_stored, _shared=_shared)
        self.wakeup = Wakeup(chains.pace)
        """Wakes the task that writes to the stream."""
        self.has_named_all = False
        """Whether the peer has finished announcing its initial list of heads."""
        self.author = b""
        """The device key that the peer claims as its own, or b"" if it has claimed none."""
        self.chains_asked = ChainsAsked()
        self.tails = TailQueue()
        self.asked = PeerGaps()
        self.own = OwnAsked()
        self.heals_waiting: dict[bytes, bytes] = {}
        """The peer's root statements about chains not stored yet: raw statement -> device."""
        self.proven: dict[bytes, float] = {}
        """The trio time at which a proof was sent to the peer, by accused author."""
        self.on_progress: Callable[[], None] = lambda: None
        """Called when new entries from the peer have been stored, or will be."""
        self.is_writing = False
        """Whether frames that the session counts as sent are still being written to the stream."""
        self.on_first_served: Callable[[bytes, int], None] | None = None
        """Called once, with the author and first seq of the first run sent in this session."""
        if (byte_limit := byte_limit_of(stream)) is not None:
            session.fit_frames(byte_limit)

    def note_served(self, wanted: Wanted) -> None:
        """Record that a run is being sent to the peer."""
        callback, self.on_first_served = self.on_first_served, None
        if callback is not None:
            callback(wanted.author, wanted.from_seq)

    def wake_writer(self) -> None:
        """Wake the task that sends the session's pending frames, without batching delay."""
        self.wakeup.wake()

    ring = wake_writer  # alias

    def _handle_stored(self, digest: IngestSummary, size: int) -> None:
        """Update the sync session after frames were stored.

        Grants the peer new flow-control credit, and handles invalid ranges of entries.
        """
        session = self.session
        session.consumed(size)
        for author, from_seq in digest.astray.items():
            if from_seq == self._chains.head_seq(author):
                # The entry does not link to our head, so the peer has a different entry there.
                session.bisect(author, from_seq)
            else:
                session.stop(author)
        for author in digest.stopped:
            session.stop(author)
        self.counts.received += digest.appended + digest.repeated
        self.counts.repeated += digest.repeated
        if digest.appended:
            self.on_progress()
        if session.is_awaited:
            self.wake_writer()


# Writing to a peer: the entries it requested, proofs it should have, and answers to its ASKs.


async def write_all(link: SyncNeighbour, chains: Chains, gaps: GapFiller) -> bytes | None:
    """Send a session's outgoing frames whenever its writer is woken, until the session ends.

    Returns:
        None when the session has ended. If a requested chain turns out to be damaged on disk,
        returns that chain's author immediately.
    """
    session = link.session
    while True:
        link.wakeup.clear()
        runs = 0
        while (wanted := session.next_wanted()) is not None:
            try:
                packed = _read_run(chains, wanted, session.frame_slack)
            except DamagedError as error:
                log.warning("%s", error)
                return wanted.author
            session.send_entries(wanted.author, packed)
            if packed:
                link.note_served(wanted)
            runs += 1
            if runs % RUNS_BETWEEN_LOOKS == 0:
                await trio.lowlevel.checkpoint()
        _send_next_proof(link, chains)
        if ids := session.next_owed():
            session.send_copies(gaps.copies(ids))
        if data := session.data_to_send():
            link.is_writing = True
            await link.stream.send_all(data)
            link.is_writing = False
        elif not session.is_over:
            await link.wakeup.wait()
        else:
            return None


def _send_next_proof(link: SyncNeighbour, chains: Chains) -> None:
    """Send the next misbehaviour proof that is queued for the peer, if there is one."""
    author = link.session.next_to_prove()
    if author is None:
        return
    link.proven[author] = trio.current_time()
    try:
        stored = chains.reader.evidence(author)
    except DamagedError:
        stored = None
    if stored is None or not all(map(names_known_rule, stored)):
        chains.report_damage(author)
        return
    for evidence in stored:
        proof = prove_evidence(evidence)
        if proof is not None:
            link.session.send_proof(proof_frames(proof))


def _read_run(chains: Chains, wanted: Wanted, slack: int) -> list[bytes]:
    """Return the next records to send, which end in a verified signature, or [] if there are none.

    Of another author's run, only the last signature has been verified. If that lies beyond
    `wanted.max_bytes`, the run is cut at an earlier one. If the earlier one is invalid, the whole
    run is returned, which is up to `slack` bytes longer.
    """
    author, from_seq, to_seq = wanted.author, wanted.from_seq, wanted.to_seq
    packed = chains.packed_run(author, from_seq, to_seq, wanted.max_bytes)
    if packed or not slack:
        return _trim_run(wanted, packed)
    packed = chains.packed_run(author, from_seq, to_seq, wanted.max_bytes + slack)
    sizes = accumulate(place_at(record, 0).size for record in packed)
    count = min(sum(size <= wanted.max_bytes for size in sizes), to_seq - from_seq + 1)
    if count and _is_signed(author, packed[count - 1]):
        return packed[:count]
    return _trim_run(wanted, packed)


def _is_signed(author: bytes, packed_record: bytes) -> bool:
    return verify(author, read_record(packed_record, 0)[0].entry.raw)


def _trim_run(wanted: Wanted, packed: list[bytes]) -> list[bytes]:
    """Trim consecutive records to the requested range. Return [] if the last signature is invalid.

    After trimming, the records end in a signature that has not been verified. The peer that
    delivered it may have replaced it with garbage, and the receiving peer would blame us.
    """
    count = wanted.to_seq - wanted.from_seq + 1
    if len(packed) <= count:
        return packed
    return packed[:count] if _is_signed(wanted.author, packed[count - 1]) else []
