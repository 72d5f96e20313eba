"""The sync session with one peer: storing its frames, writing to it, and repairing entries.

Incoming frames accumulate while earlier ones are being validated and committed, and are then stored
together. Transactions therefore grow with the speed of the peer. Complete frames are stored even if
the peer disconnects, because they would otherwise have to be sent again.

    small backlog    one group at a time, in a transaction shared with other peers' frames
    large backlog    one transaction per group, with two groups in flight
"""

from __future__ import annotations

import logging
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Final, Protocol

import trio

from passby.ledger.corruption_recovery import completed, recheck
from passby.ledger.frame_ingest import Digest
from passby.ledger.fraud_proof import proof_frames, prove_evidence
from passby.ledger.ingest import SignatureCheck
from passby.ledger.sync import SyncSession
from passby.ledger.sync_events import Copied, Received, Wanted
from passby.node.network.interface import PeerId, Stream
from passby.node.storage.batching import BatchPace, Wakeup
from passby.node.storage.chains import Chains
from passby.node.storage.limits import BULK_MIN
from passby.node.storage.writer_tasks import Intake, PeerFrames
from passby.node.sync.rollback_check import OwnAsked
from passby.node.sync.source_choice import ChainsAsked
from passby.protocol.entry import Record, read_record
from passby.protocol.errors import DamagedError, LocalError, RemoteError
from passby.protocol.keys import SIGNATURE_BYTES, verify
from passby.protocol.limits import FRAME_MAX, PAYLOADS_ASKED_MAX, PAYLOADS_PER_FRAME_MAX, RUN_MAX
from passby.protocol.sync_messages import Copy

RUNS_BETWEEN_LOOKS: Final = 16
"""Number of runs read from the store between yields to the event loop: a few milliseconds."""
BULK_GROUP_MAX: Final = 5 * FRAME_MAX
"""Maximum bytes of one peer's frames stored in one transaction: about 5,000 entries."""
REFILL_EVERY_S: Final = 1.0
"""Seconds between checks for missing payloads and bad signatures while chains are changing."""
REFILL_LATEST_S: Final = 60
"""Maximum seconds between checks for incomplete entries while the node is overloaded."""
SIGNATURES_CHECKED_PER_S: Final = 256
"""Signatures verified per second in the background, for entries in the middle of a run.

This uses about 2 % of a core, and takes ten minutes for 150,000 entries.
"""
PAYLOADS_STALL_S: Final = 10
"""Seconds that a peer has to answer an ASK frame.

After a timeout, it is not asked again in that session.
"""
REFUSED_COPIES_MAX: Final = 4096
"""Maximum number of incomplete entries remembered as unavailable from one peer.

At this limit, the peer is not asked again in that session.
"""

# Repairing incomplete entries: payloads that were omitted, and signatures that were corrupted.
#
#     detection   Entries without their payload are known. On arrival, only the last signature
#                 of a run is verified. The others are verified gradually in the background.
#     repair      Peers are asked one at a time, for one list of entries at a time. A peer is
#                 not asked again for an entry that it could not supply.
#
# Entries that were set aside after a damaged entry are stored again once a peer has returned that
# entry, whether or not the peer has the rest. No work is done while no chain changes.

_SIGNATURES_PER_ROUND: Final = int(SIGNATURES_CHECKED_PER_S * REFILL_EVERY_S)


class PeerGaps:
    """The progress of asking one peer for missing payloads and signatures in this session."""

    def __init__(self) -> None:
        self.place = 0
        """Position of the last incomplete entry examined, or 0 if no scan is in progress."""
        self.news = 0
        """The value of `GapFiller`'s change counter when the last scan began."""
        self.had_not: set[bytes] = set()
        """The ids of the entries for which the peer could not supply the missing part."""
        self.is_spent = False
        """Whether the peer is no longer asked in this session."""
        self.came: list[Record] = []
        """Received records with their payloads, buffered so that they are stored together."""


class GapNeighbour(Protocol):
    """The parts of a peer's sync session that `GapFiller` uses."""

    session: SyncSession
    asked: PeerGaps

    def wake_writer(self) -> None:
        """Wake the task that sends the session's pending frames."""


class GapFiller:
    """Fetches missing payloads and signatures from peers, and answers their requests for them."""

    def __init__(self, chains: Chains) -> None:
        self._chains = chains
        self._change_count = 1
        """A counter of changes to the chains, starting at 1."""
        self._verified_at_count = 0
        """The value of the change counter when all signatures were last verified."""
        self._pending_ask: tuple[GapNeighbour, float] | None = None
        """The peer with the outstanding ASK and the trio time of the request, or None."""
        self._woken = trio.Event()
        chains.on_heads(self._on_heads)

    def _on_heads(self, _authors: Iterable[bytes]) -> None:
        self._change_count += 1
        self.wake()

    def wake(self) -> None:
        """Signal that there may be work, because a chain has changed or a peer has connected."""
        self._woken.set()

    async def until_due(self, links: Iterable[GapNeighbour]) -> None:
        """Wait until there may be signatures to verify or entries to request from a peer."""
        progresses = (progress for link in links if not (progress := link.asked).is_spent)
        all_scanned = not any(
            progress.place or progress.news != self._change_count for progress in progresses
        )
        if (
            all_scanned
            and self._verified_at_count == self._change_count
            and self._pending_ask is None
        ):
            self._woken = trio.Event()
            await self._woken.wait()

    async def look(self, links: Sequence[GapNeighbour]) -> None:
        """Run one round: verify some signatures, and ask one peer for some incomplete entries."""
        if self._verified_at_count != self._change_count:
            change_count = self._change_count
            await self._restore_set_aside()
            result = await self._chains.call(lambda store: recheck(store, _SIGNATURES_PER_ROUND))
            # Entries with a bad signature now count as incomplete, which calls for a new scan.
            self._change_count += result.garbled > 0
            if result.done:
                self._verified_at_count = change_count + (result.garbled > 0)
        self._ask_next_peer(links)

    async def _restore_set_aside(self) -> None:
        """Restore entries that were set aside after damage, once peers have filled the gap."""
        records = await self._chains.call(lambda store: store.set_aside(RUN_MAX))
        if records:
            # Validate them like a peer's records, because they come from a damaged file.
            await self._chains.admit(records, SignatureCheck.EACH)

    def _ask_next_peer(self, links: Sequence[GapNeighbour]) -> None:
        now_s = trio.current_time()
        if self._pending_ask is not None:
            link, since_s = self._pending_ask
            if link in links and now_s - since_s < PAYLOADS_STALL_S:
                return
            link.asked.is_spent = True
            self._pending_ask = None
        for link in links:
            ids = self._next_ids_for(link) if link.session.can_ask_copies else []
            if ids:
                link.session.ask_copies(ids)
                link.wake_writer()
                self._pending_ask = link, now_s
                return

    def _next_ids_for(self, link: GapNeighbour) -> list[bytes]:
        progress = link.asked
        if progress.is_spent or (progress.place == 0 and progress.news == self._change_count):
            return []
        if progress.place == 0:
            progress.news = self._change_count
        try:
            incomplete = self._chains.reader.lacking(progress.place, PAYLOADS_ASKED_MAX)
        except DamagedError as error:
            # The next reader of that chain will quarantine it.
            log.warning("%s", error)
            incomplete = []
        progress.place = incomplete[-1].place if len(incomplete) == PAYLOADS_ASKED_MAX else 0
        return [entry.id for entry in incomplete if entry.id not in progress.had_not]

    async def heard(self, link: GapNeighbour, links: Sequence[GapNeighbour], event: Copied) -> None:
        """Store the payload or signature in one response. After the last response, ask for more."""
        progress, stored = link.asked, self._chains.reader.record(event.copy.id)
        if stored is not None:
            entry, full_record = completed(stored, event.copy.signature, event.copy.carried)
            if entry is not None:
                resigned = entry
                await self._chains.call(lambda store: store.sign_again(resigned))
            if full_record is not None and stored.payload is None:
                progress.came.append(full_record)
            elif entry is None:
                progress.had_not.add(event.copy.id)
                progress.is_spent = len(progress.had_not) >= REFUSED_COPIES_MAX
        if progress.came and (event.last or len(progress.came) >= PAYLOADS_PER_FRAME_MAX):
            received, progress.came = progress.came, []
            await self._chains.admit(received, SignatureCheck.EACH)
        if event.last and self._pending_ask is not None and self._pending_ask[0] is link:
            self._pending_ask = None
            self._ask_next_peer(links)

    def copies(self, ids: Sequence[bytes]) -> list[Copy]:
        """Return the stored signature and payload of each entry that a peer has asked for.

        An entry that is not stored gets an empty `Copy`.
        """
        return [self._copy(entry_id) for entry_id in ids]

    def _copy(self, entry_id: bytes) -> Copy:
        try:
            stored = self._chains.reader.record(entry_id)
        except DamagedError as error:
            log.warning("%s", error)
            stored = None
        if stored is None:
            return Copy(entry_id)
        carried = stored.salt + stored.payload if stored.salt and stored.payload else b""
        return Copy(entry_id, stored.entry.raw[:SIGNATURE_BYTES], carried)


async def keep_whole(refill: GapFiller, links: Iterable[GapNeighbour], pace: BatchPace) -> None:
    """Repair incomplete entries in the background, until cancelled.

    A round runs every `REFILL_EVERY_S` while there is work, or every `REFILL_LATEST_S` while the
    node is overloaded.

    Args:
        refill: performs each round.
        links: a live view of the current sessions.
        pace: reports whether the node is overloaded.
    """
    looked_s = trio.current_time()
    while True:
        await refill.until_due(links)
        await trio.sleep(REFILL_EVERY_S)
        if pace.is_behind and trio.current_time() < looked_s + REFILL_LATEST_S:
            continue
        looked_s = trio.current_time()
        try:
            await refill.look(list(links))
        except LocalError as error:
            log.warning("missing parts of entries cannot be stored: %s", error)


log = logging.getLogger(__name__)


class IncomingFrames:
    """Queues one session's incoming ENTRIES frames and stores them in order.

    The queue is bounded by the session's flow-control credit.

    Args:
        chains: stores the frames.
        heed: called in order with the result of each stored group of frames and its size in bytes.
    """

    def __init__(self, chains: Chains, heed: Callable[[Digest, int], None]) -> None:
        self._chains = chains
        self._on_stored = heed
        self._waiting: deque[Received] = deque()
        self._open_group: tuple[list[Received], Intake] | None = None
        """The group waiting for its transaction. New frames can join it until that starts."""
        self._size = 0
        """The total size in bytes of the frames in `_waiting`."""
        self._session_state = PeerFrames()
        self._arrived = trio.Event()
        self._idle = trio.Event()
        self._idle.set()
        self.fault: RemoteError | LocalError | None = None
        """The peer's protocol error or the local error that stopped the queue, or None."""

    def put(self, received: Received) -> None:
        """Queue a received frame for storing. It is dropped if `fault` is set."""
        if self.fault is None and not self._try_join_open_group(received):
            self._waiting.append(received)
            self._size += received.size
            self._arrived.set()
            if self._idle.is_set():
                self._idle = trio.Event()

    def _try_join_open_group(self, received: Received) -> bool:
        if self._open_group is None or self._waiting:
            return False
        group, intake = self._open_group
        if intake.is_taken or intake.size + len(received.packed) >= BULK_MIN:
            return False
        group.append(received)
        intake.frames.append(received.packed)
        return True

    async def settled(self) -> None:
        """Wait until all queued frames have been stored.

        Raises:
            RemoteError, LocalError: the error in `fault`, if it is set.
        """
        await self._idle.wait()
        if self.fault is not None:
            raise self.fault

    async def run(self, scope: trio.CancelScope) -> None:
        """Store queued frames until cancelled. After an error, cancel `scope` and return."""
        while self.fault is None:
            try:
                await self._arrived.wait()
            finally:
                self._arrived = trio.Event()
                # The shielded work is bounded, because a closing session queues no more frames.
                with trio.CancelScope(shield=True):
                    await self._store_all()
        scope.cancel()

    async def _store_all(self) -> None:
        while self._waiting and self._size < BULK_MIN and self.fault is None:
            # The common case: a small backlog, stored one group at a time.
            group = self._next_group()
            intake = self._intake(group)
            self._open_group = group, intake
            is_stored = await self._store(intake)
            self._open_group = None
            if is_stored:
                self._report(group, intake)
                await self._chains.catch_up(intake)
        if self._waiting and self.fault is None:
            await self._store_bulk()
        if self.fault is not None:
            self._waiting.clear()
            self._size = 0
        if not self._waiting:
            self._idle.set()

    async def _store_bulk(self) -> None:
        # Keep two groups in flight, so that the disk never waits for us. The limit also bounds how
        # far the order books can lag behind the ledger.
        in_flight = trio.Semaphore(2)
        previous_reported = trio.Event()
        previous_reported.set()
        async with trio.open_nursery() as nursery:
            while True:
                await in_flight.acquire()
                if not self._waiting or self.fault is not None:
                    break
                reported = trio.Event()
                nursery.start_soon(
                    self._store_group, self._next_group(), previous_reported, reported, in_flight
                )
                previous_reported = reported

    def _next_group(self) -> list[Received]:
        """Dequeue as many frames as fit into one transaction, and at least one."""
        group: list[Received] = []
        size = 0
        while self._waiting and (not group or size + self._waiting[0].size <= BULK_GROUP_MAX):
            group.append(self._waiting.popleft())
            size += group[-1].size
        self._size -= size
        return group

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
        await previous_reported.wait()
        if is_stored:
            self._report(group, intake)
        reported.set()
        if is_stored:
            await self._chains.catch_up(intake)
        in_flight.release()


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
    ) -> None:
        self.peer = peer
        self.stream = stream
        self.session = session
        self.counts = counts
        self._chains = chains
        self.incoming = IncomingFrames(chains, self._handle_stored)
        self.wakeup = Wakeup(chains.pace)
        """Wakes the task that writes to the stream."""
        self.has_named_all = False
        """Whether the peer has finished announcing its initial list of heads."""
        self.author = b""
        """The device key that the peer claims as its own, or b"" if it has claimed none."""
        self.chains_asked = ChainsAsked()
        self.asked = PeerGaps()
        self.own = OwnAsked()
        self.heals_waiting: dict[bytes, bytes] = {}
        """The peer's root statements about chains not stored yet: raw statement -> device."""
        self.proven: dict[bytes, float] = {}
        """The trio time at which a proof was sent to the peer, by accused author."""

    def wake_writer(self) -> None:
        """Wake the task that sends the session's pending frames, without batching delay."""
        self.wakeup.wake()

    ring = wake_writer  # alias

    def _handle_stored(self, digest: Digest, size: int) -> None:
        """Update the session after frames were stored: return credit and handle bad ranges."""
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
                packed = chains.packed_run(
                    wanted.author, wanted.from_seq, wanted.to_seq, wanted.max_bytes
                )
            except DamagedError as error:
                log.warning("%s", error)
                return wanted.author
            session.send_entries(wanted.author, _trim_run(wanted, packed))
            runs += 1
            if runs % RUNS_BETWEEN_LOOKS == 0:
                await trio.lowlevel.checkpoint()
        _send_next_proof(link, chains)
        if ids := session.next_owed():
            session.send_copies(gaps.copies(ids))
        if data := session.data_to_send():
            await link.stream.send_all(data)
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
    for evidence in chains.reader.evidence(author):
        proof = prove_evidence(evidence)
        if proof is not None:
            link.session.send_proof(proof_frames(proof))


def _trim_run(wanted: Wanted, packed: list[bytes]) -> list[bytes]:
    """Trim a run to the requested range. Return [] if its new last signature is invalid.

    A trimmed run ends in a signature that has not been verified. The peer that delivered it may
    have replaced it with garbage, and the receiving peer would blame us.
    """
    count = wanted.to_seq - wanted.from_seq + 1
    if len(packed) <= count:
        return packed
    last, _ = read_record(packed[count - 1], 0)
    return packed[:count] if verify(wanted.author, last.entry.raw) else []
