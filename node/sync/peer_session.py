"""One neighbour in sync: its session and stream, and what it sends on its way into the ledger.

Frames gather while those before them are judged and committed, and are then stored together:
so a transaction is as large as the neighbour is fast. What came whole is stored even if the
neighbour goes away, since it would otherwise be sent twice.

    a little waits   one group after the other, each in a transaction with what others send
    much waits       a transaction of its own for each group; two are under way at once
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
"""Runs read from the store between two looks at the network: a few milliseconds."""
BULK_GROUP_MAX: Final = 5 * FRAME_MAX
"""Bytes of one peer's frames that are stored in one transaction: some 5,000 entries."""
REFILL_EVERY_S: Final = 1.0
"""How often missing parts are looked for, while there is news."""
REFILL_LATEST_S: Final = 60
"""And how often at least on a node that does not keep up."""
SIGNATURES_CHECKED_PER_S: Final = 256
"""Own signatures of entries within a run that are verified in the background: about 2 % of a
core, and ten minutes for 150,000."""
PAYLOADS_STALL_S: Final = 10
"""A neighbour that leaves an ASK unanswered for so long is not asked again in the session."""
REFUSED_COPIES_MAX: Final = 4096
"""Entries remembered of which a neighbour had no more than we have; with more it is not asked
again in the session."""

# Filling gaps in what is held: payloads that were left out, signatures that somebody garbled.
#
#     to find them   Entries without their payload are known. One signature stands for a run of
#                    entries; the others in it are verified little by little.
#     to fill them   One neighbour after the other is asked, for a list at a time, and never again
#                    for what it did not have.
#
# What was set aside behind a damaged entry is stored again once neighbours have given that entry
# back, whether or not they hold the rest. Nothing is done while no chain changes.

_RECHECKED: Final = int(SIGNATURES_CHECKED_PER_S * REFILL_EVERY_S)


class PeerGaps:
    """How far one neighbour was asked in this session."""

    def __init__(self) -> None:
        self.place = 0
        """Of the last entry looked at; 0 when a walk through all is over."""
        self.news = 0
        """How often chains had changed when the last walk began."""
        self.had_not: set[bytes] = set()
        """Ids of which it had nothing that was lacking here."""
        self.is_spent = False
        """Whether it is not asked again in this session."""
        self.came: list[Record] = []
        """Records with their payloads, until they are stored together."""


class GapNeighbour(Protocol):
    """A session with what was asked in it."""

    session: SyncSession
    asked: PeerGaps

    def wake_writer(self) -> None:
        """Let what the session has to say be written."""


class GapFiller:
    """Asks neighbours for what entries lack here, and answers them."""

    def __init__(self, chains: Chains) -> None:
        self._chains = chains
        self._news = 1
        """How often chains have changed, from 1 on."""
        self._checked = 0
        """How often they had when all signatures were verified."""
        self._open: tuple[GapNeighbour, float] | None = None
        """Who is being asked, and since when."""
        self._woken = trio.Event()
        chains.on_heads(self._count)

    def _count(self, _authors: Iterable[bytes]) -> None:
        self._news += 1
        self.wake()

    def wake(self) -> None:
        """Say that there may be something to do: a chain has changed, or a neighbour has come."""
        self._woken.set()

    async def until_due(self, links: Iterable[GapNeighbour]) -> None:
        """Return once something is left to verify, or to ask of a neighbour."""
        unasked = (one for link in links if not (one := link.asked).is_spent)
        is_asked = not any(one.place or one.news != self._news for one in unasked)
        if is_asked and self._checked == self._news and self._open is None:
            self._woken = trio.Event()
            await self._woken.wait()

    async def look(self, links: Sequence[GapNeighbour]) -> None:
        """Verify some signatures, and ask somebody for some of what is lacking."""
        if self._checked != self._news:
            before = self._news
            await self._regain()
            found = await self._chains.call(lambda store: recheck(store, _RECHECKED))
            # What was found garbled is lacking now.
            self._news += found.garbled > 0
            if found.done:
                self._checked = before + (found.garbled > 0)
        self._ask_one(links)

    async def _regain(self) -> None:
        """Store again what was set aside behind damage, once neighbours have closed the gap."""
        records = await self._chains.call(lambda store: store.set_aside(RUN_MAX))
        if records:
            # Judged as a peer's: it lay where the file was damaged.
            await self._chains.admit(records, SignatureCheck.EACH)

    def _ask_one(self, links: Sequence[GapNeighbour]) -> None:
        now_s = trio.current_time()
        if self._open is not None:
            link, since_s = self._open
            if link in links and now_s - since_s < PAYLOADS_STALL_S:
                return
            link.asked.is_spent = True
            self._open = None
        for link in links:
            ids = self._next_for(link) if link.session.can_ask_copies else []
            if ids:
                link.session.ask_copies(ids)
                link.wake_writer()
                self._open = link, now_s
                return

    def _next_for(self, link: GapNeighbour) -> list[bytes]:
        asked = link.asked
        if asked.is_spent or (asked.place == 0 and asked.news == self._news):
            return []
        if asked.place == 0:
            asked.news = self._news
        try:
            found = self._chains.reader.lacking(asked.place, PAYLOADS_ASKED_MAX)
        except DamagedError as error:
            # Whoever reads that chain next sets it aside.
            log.warning("%s", error)
            found = []
        asked.place = found[-1].place if len(found) == PAYLOADS_ASKED_MAX else 0
        return [each.id for each in found if each.id not in asked.had_not]

    async def heard(self, link: GapNeighbour, links: Sequence[GapNeighbour], event: Copied) -> None:
        """Store what one answer brings; when it is the last, ask for more."""
        asked, held = link.asked, self._chains.reader.record(event.copy.id)
        if held is not None:
            entry, whole = completed(held, event.copy.signature, event.copy.carried)
            if entry is not None:
                again = entry
                await self._chains.call(lambda store: store.sign_again(again))
            if whole is not None and held.payload is None:
                asked.came.append(whole)
            elif entry is None:
                asked.had_not.add(event.copy.id)
                asked.is_spent = len(asked.had_not) >= REFUSED_COPIES_MAX
        if asked.came and (event.last or len(asked.came) >= PAYLOADS_PER_FRAME_MAX):
            came, asked.came = asked.came, []
            await self._chains.admit(came, SignatureCheck.EACH)
        if event.last and self._open is not None and self._open[0] is link:
            self._open = None
            self._ask_one(links)

    def copies(self, ids: Sequence[bytes]) -> list[Copy]:
        """Return what is held here of entries that a neighbour asks for."""
        return [self._copy(entry_id) for entry_id in ids]

    def _copy(self, entry_id: bytes) -> Copy:
        try:
            held = self._chains.reader.record(entry_id)
        except DamagedError as error:
            log.warning("%s", error)
            held = None
        if held is None:
            return Copy(entry_id)
        carried = held.salt + held.payload if held.salt and held.payload else b""
        return Copy(entry_id, held.entry.raw[:SIGNATURE_BYTES], carried)


async def keep_whole(refill: GapFiller, links: Iterable[GapNeighbour], pace: BatchPace) -> None:
    """Look every REFILL_EVERY_S while there is a reason, until cancelled; seldom while behind.

    Args:
        refill: asks neighbours.
        links: the sessions that there are: a live view.
        pace: says whether the node is behind.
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
    """Frames of one session, in order; bounded by the session's credit.

    Args:
        chains: stores them.
        heed: called with what came of some frames and their bytes, before the next are stored.
    """

    def __init__(self, chains: Chains, heed: Callable[[Digest, int], None]) -> None:
        self._chains = chains
        self._heed = heed
        self._waiting: deque[Received] = deque()
        self._gathering: tuple[list[Received], Intake] | None = None
        """What waits for its turn to be written; what comes until then goes with it."""
        self._size = 0
        """Bytes of those in `_waiting`."""
        self._of_session = PeerFrames()
        self._arrived = trio.Event()
        self._idle = trio.Event()
        self._idle.set()
        self.fault: RemoteError | LocalError | None = None
        """Why nothing more is taken: what the peer sent, or our disk."""

    def put(self, received: Received) -> None:
        """Put a frame's records behind those that wait."""
        if self.fault is None and not self._joins(received):
            self._waiting.append(received)
            self._size += received.size
            self._arrived.set()
            if self._idle.is_set():
                self._idle = trio.Event()

    def _joins(self, received: Received) -> bool:
        if self._gathering is None or self._waiting:
            return False
        group, intake = self._gathering
        if intake.is_taken or intake.size + len(received.packed) >= BULK_MIN:
            return False
        group.append(received)
        intake.frames.append(received.packed)
        return True

    async def settled(self) -> None:
        """Return when nothing waits.

        Raises:
            RemoteError, LocalError: `fault`.
        """
        await self._idle.wait()
        if self.fault is not None:
            raise self.fault

    async def run(self, scope: trio.CancelScope) -> None:
        """Store what comes until cancelled; cancel `scope` if that fails."""
        while self.fault is None:
            try:
                await self._arrived.wait()
            finally:
                self._arrived = trio.Event()
                # Bounded: nothing more comes from a session that is being left.
                with trio.CancelScope(shield=True):
                    await self._store_all()
        scope.cancel()

    async def _store_all(self) -> None:
        while self._waiting and self._size < BULK_MIN and self.fault is None:
            # The usual way: a little at a time.
            group = self._group()
            intake = self._intake(group)
            self._gathering = group, intake
            is_stored = await self._store(intake)
            self._gathering = None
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
        # While one group is written the next stands ready, so that the disk never waits for us;
        # and the books lag behind the ledger by no more than that.
        under_way = trio.Semaphore(2)
        former_reported = trio.Event()
        former_reported.set()
        async with trio.open_nursery() as nursery:
            while True:
                await under_way.acquire()
                if not self._waiting or self.fault is not None:
                    break
                reported = trio.Event()
                nursery.start_soon(
                    self._store_group, self._group(), former_reported, reported, under_way
                )
                former_reported = reported

    def _group(self) -> list[Received]:
        """Take the next frames out of those that wait, as many as one transaction has."""
        group: list[Received] = []
        size = 0
        while self._waiting and (not group or size + self._waiting[0].size <= BULK_GROUP_MAX):
            group.append(self._waiting.popleft())
            size += group[-1].size
        self._size -= size
        return group

    def _intake(self, group: list[Received]) -> Intake:
        return Intake([each.packed for each in group], self._of_session)

    async def _store(self, intake: Intake) -> bool:
        try:
            await self._chains.take(intake)
        except LocalError as error:
            self.fault = self.fault or error
            return False
        return True

    def _report(self, group: list[Received], intake: Intake) -> None:
        """Tell the session what came of a group, unless one before it was at fault."""
        if self.fault is None:
            digest = intake.outcome()
            self._heed(digest, sum(each.size for each in group))
            if digest.fault is not None:
                self.fault = digest.fault.error()

    async def _store_group(
        self,
        group: list[Received],
        former_reported: trio.Event,
        reported: trio.Event,
        under_way: trio.Semaphore,
    ) -> None:
        intake = self._intake(group)
        is_stored = await self._store(intake)
        await former_reported.wait()
        if is_stored:
            self._report(group, intake)
        reported.set()
        if is_stored:
            await self._chains.catch_up(intake)
        under_way.release()


@dataclass(slots=True)
class SyncCounts:
    """Entries that came over all sessions, and how many of them were held already."""

    received: int = 0
    repeated: int = 0


class SyncNeighbour:
    """A session with a neighbour, the stream it runs on, and what was asked in it."""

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
        self.incoming = IncomingFrames(chains, self._stored)
        self.wakeup = Wakeup(chains.pace)
        """For the task that writes to the stream."""
        self.has_named_all = False
        """Whether the peer has named the heads of all it holds."""
        self.author = b""
        """The chain that the peer says is its own."""
        self.chains_asked = ChainsAsked()
        self.asked = PeerGaps()
        self.own = OwnAsked()
        self.heals_waiting: dict[bytes, bytes] = {}
        """Heals and seals that the peer sent of chains not held here, raw -> device."""
        self.proven: dict[bytes, float] = {}
        """When a proof against an author was given to the stream."""

    def wake_writer(self) -> None:
        """Let what the session has to say be written now."""
        self.wakeup.wake()

    ring = wake_writer  # another name for the same

    def _stored(self, digest: Digest, size: int) -> None:
        """Let the session go on from what came of some frames."""
        session = self.session
        session.consumed(size)
        for author, from_seq in digest.astray.items():
            if from_seq == self._chains.head_seq(author):
                # It does not link to our head: the peer holds another entry there.
                session.bisect(author, from_seq)
            else:
                session.stop(author)
        for author in digest.stopped:
            session.stop(author)
        self.counts.received += digest.appended + digest.repeated
        self.counts.repeated += digest.repeated
        if session.is_awaited:
            self.wake_writer()


# What is written to a neighbour: entries it wants, proofs it should know, copies it asked for.


async def write_all(link: SyncNeighbour, chains: Chains, gaps: GapFiller) -> bytes | None:
    """Write what a session has to say, whenever its writer is woken, until the session is over.

    Returns early with the author of a chain that is damaged here, None otherwise.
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
            session.send_entries(wanted.author, _signed(wanted, packed))
            runs += 1
            if runs % RUNS_BETWEEN_LOOKS == 0:
                await trio.lowlevel.checkpoint()
        _prove(link, chains)
        if ids := session.next_owed():
            session.send_copies(gaps.copies(ids))
        if piece := session.data_to_send():
            await link.stream.send_all(piece)
        elif not session.is_over:
            await link.wakeup.wait()
        else:
            return None


def _prove(link: SyncNeighbour, chains: Chains) -> None:
    """Send the proof of an author's lie, if there is one that the peer should know."""
    author = link.session.next_to_prove()
    if author is None:
        return
    link.proven[author] = trio.current_time()
    for evidence in chains.reader.evidence(author):
        proof = prove_evidence(evidence)
        if proof is not None:
            link.session.send_proof(proof_frames(proof))


def _signed(wanted: Wanted, packed: list[bytes]) -> list[bytes]:
    """Return what is wanted of a run, or nothing where its last signature is not good.

    A run that is cut off ends in a signature that nobody has checked, and that whoever brought
    it may have swapped for garbage: the peer would blame us.
    """
    count = wanted.to_seq - wanted.from_seq + 1
    if len(packed) <= count:
        return packed
    last, _ = read_record(packed[count - 1], 0)
    return packed[:count] if verify(wanted.author, last.entry.raw) else []
