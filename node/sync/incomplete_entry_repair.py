"""Requests what stored chains lack from peers: payloads, signatures and lost entries."""

from __future__ import annotations

import logging
import math
from collections.abc import Iterable, Sequence
from typing import Final, Protocol

import trio

from passby.ledger.corruption_recovery import recheck, repairs_from_copy
from passby.ledger.ingest import SignatureCheck
from passby.ledger.repair_sqlite import ChainRepair
from passby.ledger.sync import SyncSession
from passby.ledger.sync_events import Copied
from passby.node.network.interface import Stream
from passby.node.storage.batching import BatchPace
from passby.node.storage.callbacks import call_all
from passby.node.storage.chains import Chains
from passby.node.sync.source_peer_selection import ChainsAsked
from passby.protocol.entry import Record
from passby.protocol.errors import DamagedError, LocalError
from passby.protocol.keys import SIGNATURE_BYTES
from passby.protocol.limits import PAYLOADS_ASKED_MAX, PAYLOADS_PER_FRAME_MAX, RUN_MAX
from passby.protocol.sync_messages import EntryCopy

log = logging.getLogger(__name__)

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
# A gap in a chain is requested as an ordinary range of entries, so any peer can answer. A session
# allows one request per author, so an open subscription is cancelled first. `SourceChoice` renews
# it afterwards.
#
# Entries that were set aside after a damaged entry are stored again once a peer has returned that
# entry, whether or not the peer has the rest. No work is done while no chain changes.

_SIGNATURES_PER_ROUND: Final = int(SIGNATURES_CHECKED_PER_S * REFILL_EVERY_S)
_SIGNATURES_PER_BUSY_ROUND: Final = _SIGNATURES_PER_ROUND // 8
"""The limit while entries keep arriving, because they have to wait for the round to end."""
_BUSY_CHANGES: Final = 4
"""Number of commits between two rounds from which the lower limit applies."""
_BUSY_HOLD_S: Final = 10
"""Seconds for which the lower limit continues to apply, because entries arrive in bursts."""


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
        self.ranges_asked: dict[bytes, set[tuple[int, int]]] = {}
        """The gaps of each chain that this peer has been asked for."""


class GapNeighbour(Protocol):
    """The parts of a peer's sync session that `GapFiller` uses."""

    session: SyncSession
    stream: Stream
    asked: PeerGaps
    chains_asked: ChainsAsked
    has_named_all: bool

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
        self._last_round_count = self._change_count
        self._busy_until_s = -math.inf
        self._pending_ask: tuple[GapNeighbour, float] | None = None
        """The peer with the outstanding ASK and the trio time of the request, or None."""
        self._woken = trio.Event()
        self._must_reset_sessions = False
        chains.on_heads(self._on_heads)
        chains.on_repaired(self._on_repaired)

    def _on_repaired(self, repair: ChainRepair) -> None:
        # Peers send some things only once per session, such as proofs and revocations. Their open
        # requests may also continue from a head that no longer exists.
        self._must_reset_sessions |= repair.needs_resync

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
            and not any(self._has_gap_to_ask(link) for link in links)
        ):
            self._woken = trio.Event()
            await self._woken.wait()

    async def look(self, links: Sequence[GapNeighbour]) -> None:
        """Run one round: verify some signatures, and ask one peer for some incomplete entries."""
        if self._must_reset_sessions:
            self._must_reset_sessions = False
            for link in links:
                await link.stream.reset()
            links = []
        for link in links:
            self._ask_for_gaps(link)
        if self._verified_at_count != self._change_count:
            change_count = self._change_count
            if change_count - self._last_round_count >= _BUSY_CHANGES:
                self._busy_until_s = trio.current_time() + _BUSY_HOLD_S
            self._last_round_count = change_count
            is_busy = trio.current_time() < self._busy_until_s
            limit = _SIGNATURES_PER_BUSY_ROUND if is_busy else _SIGNATURES_PER_ROUND
            await self._restore_set_aside()
            result = await self._chains.call(lambda store: recheck(store, limit))
            # Entries with a bad signature now count as incomplete, which calls for a new scan.
            self._change_count += result.garbled > 0
            if result.done:
                self._verified_at_count = change_count + (result.garbled > 0)
        self._ask_next_peer(links)

    def _next_gap(self, link: GapNeighbour, author: bytes) -> tuple[int, int] | None:
        """Return a range of lost entries that this peer has not been asked for, or None.

        It is the end of a gap, because only the entry after a gap can confirm what belongs in it.
        """
        asked = link.asked.ranges_asked.get(author, ())
        if len(asked) >= REFUSED_COPIES_MAX:
            return None
        ranges = (
            (max(start, end - RUN_MAX + 1), end) for start, end in self._chains.gaps.get(author, ())
        )
        return next((wanted for wanted in ranges if wanted not in asked), None)

    def _has_gap_to_ask(self, link: GapNeighbour) -> bool:
        return any(self._next_gap(link, author) for author in self._chains.gaps)

    def _ask_for_gaps(self, link: GapNeighbour) -> None:
        for author in self._chains.gaps if link.has_named_all else ():
            if not link.session.is_asking(author):
                self.ask_for_gap(link, author)
            elif self._next_gap(link, author) and not self._is_asking_for_gap(link, author):
                link.chains_asked.let_go.add(author)
                link.session.stop(author)
                link.wake_writer()

    def _is_asking_for_gap(self, link: GapNeighbour, author: bytes) -> bool:
        return link.session.asked_to(author) < self._chains.head_seq(author)

    def ask_for_gap(self, link: GapNeighbour, author: bytes) -> None:
        """Request lost entries of a chain, if it has any. Call this when a request has ended."""
        session, wanted = link.session, self._next_gap(link, author)
        if wanted is not None and session.can_ask and not session.is_asking(author):
            link.asked.ranges_asked.setdefault(author, set()).add(wanted)
            link.chains_asked.let_go.add(author)
            session.want(author, *wanted)
            link.wake_writer()

    async def _restore_set_aside(self) -> None:
        """Restore entries quarantined after ledger damage, once peers have filled the gap."""
        records = await self._chains.call(lambda store: store.restorable_records(RUN_MAX))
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
            incomplete = self._chains.reader.incomplete_entries(progress.place, PAYLOADS_ASKED_MAX)
        except DamagedError as error:
            # The reader has reported the damage, and the repair starts a new scan.
            log.warning("%s", error)
            incomplete = []
        progress.place = incomplete[-1].place if len(incomplete) == PAYLOADS_ASKED_MAX else 0
        return [entry.id for entry in incomplete if entry.id not in progress.had_not]

    async def heard(self, link: GapNeighbour, links: Sequence[GapNeighbour], event: Copied) -> None:
        """Store the missing payload or signature that a peer sent for one entry.

        After the last response to a request, asks for more.
        """
        progress, stored = link.asked, self._chains.reader.record(event.copy.id)
        if stored is not None:
            entry, full_record = repairs_from_copy(stored, event.copy.signature, event.copy.carried)
            if entry is not None:
                resigned = entry
                await self._chains.call(lambda store: store.sign_again(resigned))
                call_all(self._chains.on_heads, [resigned.author])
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

    def copies(self, ids: Sequence[bytes]) -> list[EntryCopy]:
        """Return the stored signature and payload of each entry that a peer has asked for.

        An entry that is not stored gets an empty `EntryCopy`.
        """
        return [self._copy(entry_id) for entry_id in ids]

    def _copy(self, entry_id: bytes) -> EntryCopy:
        try:
            stored = self._chains.reader.record(entry_id)
        except DamagedError as error:
            log.warning("%s", error)
            stored = None
        if stored is None:
            return EntryCopy(entry_id)
        carried = stored.salt + stored.payload if stored.salt and stored.payload else b""
        return EntryCopy(entry_id, stored.entry.raw[:SIGNATURE_BYTES], carried)


async def repair_incomplete_entries(
    refill: GapFiller, links: Iterable[GapNeighbour], pace: BatchPace
) -> None:
    """Repair incomplete entries in the background, until cancelled.

    A round runs every `REFILL_EVERY_S` while there is work, or every `REFILL_LATEST_S` while the
    node is overloaded.

    Args:
        refill: performs each round.
        links: a live view of the current sessions.
        pace: reports whether the node is overloaded.
    """
    last_round_s = trio.current_time()
    while True:
        await refill.until_due(links)
        await trio.sleep(REFILL_EVERY_S)
        if pace.is_behind and trio.current_time() < last_round_s + REFILL_LATEST_S:
            continue
        last_round_s = trio.current_time()
        try:
            await refill.look(list(links))
        except LocalError as error:
            log.warning("missing parts of entries cannot be stored: %s", error)
