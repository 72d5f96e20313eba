"""Pruning: once a day, old entries of others' chains are deleted that nobody needs any longer.

Only what a checkpoint covers is deleted, and only if as many witnesses have cosigned that as the
policy asks for; a policy that names none allows nothing. Where the checkpoint held does not cover
all that is old, a newer one, and cosignatures for it, are asked for first.

Nothing is deleted of the chains that this person writes or follows, nor of the parties of its open
trades; see `ledger.retention` for what is kept of the others. A crash is safe at any point: each
call drops whole blocks.
"""

from __future__ import annotations

import bisect
import logging
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping
from typing import TYPE_CHECKING, Any, Final

import msgspec
import trio

from passby.ledger.merkle import BLOCK
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.retention import Retention
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.store_types import Freed
from passby.ledger.witness_policy import Policy, satisfied, sifted
from passby.protocol.errors import DamagedError, LocalError, RefusedError, RemoteError, UsageError
from passby.protocol.limits import AT_MS_MAX
from passby.protocol.trade import OPEN_STATES, fold

if TYPE_CHECKING:
    from passby.node.storage.chains import Chains

PRUNE_EVERY_S: Final = 24 * 3600
"""From one pruning to the next: history grows old by the day."""
PRUNE_ASKS_MAX: Final = 1024
"""Chains for which one pruning asks for cosignatures, at a few questions each; the rest waits."""
PRUNE_CALL_S: Final = 20
"""How long one pruning by hand takes, about: somebody waits, and may call again."""
PRUNE_DAILY_S: Final = 7200
"""The same for the daily one: PRUNE_ASKS_MAX chains at WITNESS_PEER_RATE_PER_S take ten minutes."""
PRUNE_BLOCKS_MAX: Final = 8
"""Blocks of 256 entries that one transaction drops, some 20 ms: whoever has to write waits."""

DAY_MS: Final = 24 * 3600 * 1000
log = logging.getLogger(__name__)


class PruneChoice(msgspec.Struct, frozen=True):
    """What may be deleted of a chain: the last seq of each block, and the bytes that it frees."""

    author: bytes
    blocks: dict[int, int]


class PruneResult(msgspec.Struct, frozen=True):
    """What was deleted, by author; `is_all` says whether there was time for everything."""

    freed: dict[bytes, Freed]
    is_all: bool


class Pruner:
    """Prunes every day, and when a person asks for it.

    Args:
        chains: what is held.
        policy: gives whose cosignatures are enough.
        cover: gathers cosignatures for the first so many entries of an author's chain.
        is_kept: whether all of an author's chain stays.
        keep_ms: how far back everything stays, 0 for ever.
    """

    def __init__(
        self,
        chains: Chains,
        policy: Callable[[], Policy],
        cover: Callable[[bytes, int], Awaitable[bool]],
        is_kept: Callable[[bytes], bool],
        keep_ms: int = 0,
    ) -> None:
        self._chains = chains
        self._policy = policy
        self._cover = cover
        self._is_kept = is_kept
        self.keep_ms = keep_ms

    async def run(self) -> None:
        """Prune every day, until cancelled."""
        while True:
            await trio.sleep(PRUNE_EVERY_S)
            if not self.keep_ms:
                continue
            try:
                freed = (await self.prune(self.keep_ms, within_s=PRUNE_DAILY_S)).freed
            except RefusedError:
                continue
            except LocalError as error:
                log.warning("nothing more was pruned: %s %s", error.message, error.hint)
                continue
            if freed:
                entries = sum(one.entries for one in freed.values())
                log.info("%s entries of %s chains were pruned", entries, len(freed))

    async def prune(
        self, keep_ms: int, *, dry: bool = False, within_s: float = PRUNE_CALL_S
    ) -> PruneResult:
        """Delete what is older than `keep_ms`.

        Args:
            keep_ms: how far back everything stays, milliseconds.
            dry: only return what would be deleted.
            within_s: how long that may take, about: half of it goes into asking for cosignatures
                that are lacking.

        Raises:
            RefusedError: the policy names no witnesses.
        """
        policy, now_ms, until_s = (
            self._policy(),
            self._chains.now_ms(),
            trio.current_time() + within_s,
        )
        kept = {author for author in self._chains.heads if self._is_kept(author)}
        kept.add(self._chains.author)
        asked_all = True
        if policy.witnesses:
            due = await self._chains.read(
                lambda reader: list(_uncovered(reader, kept, now_ms - keep_ms))
            )
            with trio.move_on_after(within_s / 2) as asking:
                for author, seq in due:
                    await self._cover(author, seq)
            asked_all = not asking.cancelled_caught
        chosen = await self._chains.read(
            lambda reader: list(choose(reader, kept, policy, now_ms - keep_ms, now_ms))
        )
        if dry:
            return PruneResult({one.author: _freed(one) for one in chosen}, asked_all)
        freed: dict[bytes, Freed] = {}
        for author, blocks in ((one.author, blocks) for one in chosen for blocks in _parts(one)):
            if freed and trio.current_time() > until_s:
                return PruneResult(freed, is_all=False)
            # Between two of them others get to write.
            part = await self._chains.prune(author, blocks)
            if part.entries:
                freed[author] = _sum(freed.get(author, Freed()), part)
        return PruneResult(freed, asked_all)


def prune_alone(
    store: SqliteStore,
    kept: Collection[bytes],
    policy: Policy,
    before_ms: int,
    now_ms: int,
    *,
    dry: bool,
) -> dict[bytes, Freed]:
    """Do what `Pruner.prune` does, on a store that nobody else has open."""
    chosen = list(choose(store, kept, policy, before_ms, now_ms))
    if dry:
        return {one.author: _freed(one) for one in chosen}
    freed = {one.author: store.prune(one.author, one.blocks) for one in chosen}
    return {author: one for author, one in freed.items() if one.entries}


def choose(
    reader: SqliteReader, kept: Collection[bytes], policy: Policy, before_ms: int, now_ms: int
) -> Iterator[PruneChoice]:
    """Yield what may go of each chain but those of `kept`.

    Raises:
        RefusedError: the policy names no witnesses.
        DamagedError: the ledger as a whole is not what was written.
    """
    if not policy.witnesses:
        raise RefusedError(
            "Nothing may be pruned: no witnesses vouch for what would be deleted.",
            "Name witnesses that you trust in policy.txt; `passby policy show` says where it is.",
        )
    retention = Retention(reader, before_ms, now_ms)
    for author, _ in list(reader.heads()):
        if author in kept:
            continue
        try:
            signed = reader.checkpoint(author)
            if signed is None:
                continue
            quorum = satisfied(sifted(signed, policy.witnesses.values()), policy, now_ms // 1000)
            if not quorum.reached or not quorum.counted:
                continue
            blocks = retention.blocks(author, signed.head.size)
        except (DamagedError, RemoteError) as error:
            log.warning("chain %s is not pruned: %s", author.hex()[:12], error)
            continue
        if blocks:
            yield PruneChoice(author, blocks)


def _uncovered(
    reader: SqliteReader, kept: Collection[bytes], before_ms: int
) -> Iterator[tuple[bytes, int]]:
    """Yield chains with old blocks above their checkpoint, and the last seq of the last of them."""
    found = 0
    for author, head in list(reader.heads()):
        signed = reader.checkpoint(author)
        size = signed.head.size if signed is not None else 0
        # The first block stays, and that of the head.
        first, last = max(size // BLOCK, 1), (head.seq - 1) // BLOCK
        if author in kept or first >= last:
            continue

        def at_ms(block: int, author: bytes = author) -> int:
            held = reader.record_at(author, block * BLOCK)
            return held.entry.at_ms if held is not None else AT_MS_MAX

        # Dates never fall along a chain.
        old = bisect.bisect_left(range(first + 1, last + 1), before_ms, key=at_ms)
        if old:
            yield author, (first + old) * BLOCK
            found += 1
            if found == PRUNE_ASKS_MAX:
                return


def bound(reader: SqliteReader, own: Collection[bytes], now_ms: int) -> set[bytes]:
    """Return the parties of open trades that one of `own` is a party of."""
    found: set[bytes] = set()
    for propose_id in reader.trades(0):
        entries = {record.entry.id: record.entry for record in reader.trade(propose_id)}
        propose = entries.get(propose_id)
        if propose is None:
            continue
        offers = (reader.record(lot) for lot in propose.body.refs)
        entries |= {offer.entry.id: offer.entry for offer in offers if offer is not None}
        parties = {entry.author for entry in entries.values()}
        if parties.isdisjoint(own):
            continue
        if fold(propose, entries.values(), now_ms).state in OPEN_STATES:
            found |= parties
    return found


def checked_keep_ms(keep_ms: int) -> int:
    """Return how far back everything is to stay."""
    if keep_ms <= 0:
        raise UsageError(
            "All history is kept here: retention_days is 0.",
            "Say how old entries must be to be pruned: --older-than 365d",
        )
    return keep_ms


def plain_freed(
    freed: Mapping[bytes, Freed],
    name_of: Callable[[bytes], str | None],
    *,
    dry: bool,
    is_all: bool = True,
) -> dict[str, Any]:
    """Return what was freed, or would be, as JSON has it."""
    return {
        "dry_run": dry,
        "more": not is_all,
        "entries": sum(one.entries for one in freed.values()),
        "bytes": sum(one.bytes for one in freed.values()),
        "chains": [
            {
                "author": author.hex(),
                "name": name_of(author),
                "entries": one.entries,
                "bytes": one.bytes,
            }
            for author, one in sorted(freed.items(), key=lambda item: -item[1].bytes)
        ],
    }


def _freed(one: PruneChoice) -> Freed:
    return Freed(len(one.blocks) * BLOCK, sum(one.blocks.values()))


def _sum(one: Freed, other: Freed) -> Freed:
    return Freed(one.entries + other.entries, one.bytes + other.bytes)


def _parts(one: PruneChoice) -> Iterator[list[int]]:
    blocks = sorted(one.blocks)
    for start in range(0, len(blocks), PRUNE_BLOCKS_MAX):
        yield blocks[start : start + PRUNE_BLOCKS_MAX]
