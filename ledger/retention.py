"""Decide which parts of other authors' chains a node may prune.

History is pruned in whole blocks of 256 entries, the leaves under one node of the chain's Merkle
tree, and only where a stored checkpoint covers it. The root of each pruned block is kept, so the
rest of the chain still hashes to the root that the author signed and witnesses cosigned. A block is
kept whole if any entry in it may still be needed. Pruned entries can be fetched again from the
author, who never prunes their own chain.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

import msgspec

from passby.ledger.checkpoint import SignedCheckpoint
from passby.ledger.device_chain_status import stand_ins
from passby.ledger.merkle import BLOCK, block_of, block_root, root_at
from passby.ledger.reader_sqlite import SqliteReader
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import TRADE_TYPES, EntryType, trade_of
from passby.protocol.errors import DamagedError
from passby.protocol.keys import verify
from passby.protocol.limits import CREDIT_MAX
from passby.protocol.stock_accounting import LotStock, carries_stock
from passby.protocol.trade import OPEN_STATES, TradeState, fold

# The store's safety checks on the blocks that it is asked to prune. A block may be pruned if:
#
# - The stored checkpoint covers it, and all of its entries are stored.
# - The stored entries and the roots of previously pruned blocks hash to the root that the author
#   signed.
# - The preceding block, if still stored, ends in an entry whose own signature is valid. The later
#   signature that authenticated that entry will be gone, and a relaying peer may have garbled the
#   signatures inside a run.


class PrunableBlock(msgspec.Struct, frozen=True):
    """A block that may be pruned, with the data that the store needs to delete it.

    Attributes:
        last: the seq of the block's last entry.
        root: the block's Merkle root.
        records: the records in the block.
        lots: the seqs of the offers whose stock those records change.
        under: the checkpoint that covers the block.
        vouched: the seq of the preceding entry, whose signature was just verified, or None if that
            entry was already pruned.
    """

    last: int
    root: bytes
    records: tuple[Record, ...]
    lots: frozenset[int]
    under: SignedCheckpoint
    vouched: int | None


def to_drop(reader: SqliteReader, author: bytes, blocks: Iterable[int]) -> Iterator[PrunableBlock]:
    """Yield those of `blocks` (given by last seq) that are safe to prune.

    The caller must delete each block that is yielded.

    Raises:
        DamagedError: the chain does not hash to the root of its checkpoint.
    """
    head, signed = reader.head(author), reader.checkpoint(author)
    if head is None or signed is None or signed.head.size > head.seq:
        return
    rows = reader.tree(author)
    if root_at(rows, signed.head.size) != signed.head.root:
        raise _checkpoint_mismatch()
    pruned_blocks = set(reader.pruned(author).blocks)
    if pruned_blocks and max(pruned_blocks) > signed.head.size:
        return
    for last in sorted(set(blocks) - pruned_blocks):
        if last % BLOCK or not BLOCK < last <= min(signed.head.size, head.seq - 1):
            continue
        records = tuple(reader.log(author, last + 1, BLOCK)[::-1])
        if [record.entry.seq for record in records] != list(range(last - BLOCK + 1, last + 1)):
            continue
        (root,) = block_root([record.entry.id for record in records])
        if [root] != list(rows(8, last // BLOCK - 1, last // BLOCK)):
            raise _checkpoint_mismatch()
        vouched = None
        if last - BLOCK not in pruned_blocks:
            preceding = reader.record_at(author, last - BLOCK)
            if preceding is None or not verify(author, preceding.entry.raw):
                continue
            vouched = last - BLOCK
        pruned_blocks.add(last)
        stock_entries = (record.entry for record in records if record.entry.body.stock)
        lots = frozenset(entry.body.stock[0] for entry in stock_entries if carries_stock(entry))
        yield PrunableBlock(last, root, records, lots, signed, vouched)


def _checkpoint_mismatch() -> DamagedError:
    return DamagedError(
        "A chain does not match its checkpoint, so it was not pruned.",
        "Run `passby audit` to see what is damaged.",
    )


_NEVER_PRUNED: Final = frozenset(
    {
        EntryType.GENESIS,
        EntryType.STATEMENT,
        EntryType.VOUCH,
        EntryType.MAILBOX,
        EntryType.NAME,
    }
)
"""Entry types that are never pruned, because they do not expire.

They state the author's identity and mailbox, its vouches and its root key's statements.
"""


class Retention:
    """Finds the blocks of each chain that are old enough to prune and no longer needed.

    Args:
        reader: the ledger. It must not change while this object is in use.
        before_ms: the cutoff in Unix milliseconds. Entries dated or expiring at or after it are
            kept.
        now_ms: the current time, for trade states that depend on deadlines.
    """

    def __init__(self, reader: SqliteReader, before_ms: int, now_ms: int) -> None:
        self._reader = reader
        self._before_ms = before_ms
        self._now_ms = now_ms
        self._stands_in = stand_ins(reader.sealed(), reader.person_of)
        self._is_over_cache: dict[bytes, bool] = {}
        # Keep the offers that recent trades refer to, however old those offers are.
        self._recently_traded_lots = {
            lot
            for propose_id in reader.trades(before_ms)
            if (propose := reader.record(propose_id)) is not None
            for lot in propose.entry.body.refs
        }

    def blocks(self, author: bytes, size: int) -> dict[int, int]:
        """Return the prunable blocks within the first `size` entries, as last seq -> bytes.

        The result is empty if there is a misbehaviour proof against the author. The caller decides
        whether to trust the checkpoint of that size, and whether this author's chain may be pruned
        at all. Raises DamagedError if the ledger is corrupt.
        """
        head = self._reader.head(author)
        if head is None or self._reader.evidence(author) or self._reader.skipped_to(author):
            return {}
        # Always keep the first block (the author's identity) and the block with the head.
        last_seq = min(size, head.seq - 1) // BLOCK * BLOCK
        lots = self._reader.derived(author).lots
        needed = {BLOCK}
        block_sizes: dict[int, int] = {}
        for record in self._records(author, BLOCK + 1, last_seq):
            entry = record.entry
            block = block_of(entry.seq)
            if entry.at_ms >= self._before_ms:
                # Timestamps never decrease along a chain, so all later entries are recent too.
                needed.add(block)
                break
            block_sizes[block] = block_sizes.get(block, 0) + record.size
            if block not in needed and self._is_needed(entry, lots):
                needed.add(block)
        return {block: size for block, size in block_sizes.items() if block not in needed}

    def _records(self, author: bytes, seq: int, last: int) -> Iterator[Record]:
        pruned = self._reader.pruned(author).blocks
        while seq <= last:
            if block_of(seq) in pruned:
                seq = block_of(seq) + 1
                continue
            run = self._reader.run(author, seq, last, CREDIT_MAX)
            if not run:
                return
            yield from (record for record in run if record.entry.seq <= last)
            seq += len(run)

    def _is_needed(self, entry: Entry, lots: dict[int, LotStock]) -> bool:
        body = entry.body
        if body.type in _NEVER_PRUNED or entry.id in self._recently_traded_lots:
            return True
        if body.type == EntryType.REQUEST:
            return self._outlasts_cutoff(entry)
        if body.stock and carries_stock(entry) and self._is_open(entry, lots):
            return True
        if body.type in TRADE_TYPES:
            return not self._is_over(trade_of(entry))
        return False

    def _is_open(self, entry: Entry, lots: dict[int, LotStock]) -> bool:
        """Return whether the entry's offer is still open, so that its stock history is needed."""
        lot = lots.get(entry.body.stock[0])
        if lot is None or lot.closed:
            return False
        offer = self._reader.record_at(entry.author, lot.lot_seq)
        return offer is not None and self._outlasts_cutoff(offer.entry)

    def _outlasts_cutoff(self, entry: Entry) -> bool:
        until_ms = entry.body.facts[1]
        return isinstance(until_ms, int) and until_ms >= self._before_ms

    def _is_over(self, propose_id: bytes) -> bool:
        """Return whether a trade has ended without a dispute or a breach.

        A delivered but unsettled trade counts as ended once all its entries are older than the
        cutoff. A trade whose propose entry is not stored cannot be evaluated, and counts as ended.
        """
        is_over = self._is_over_cache.get(propose_id)
        if is_over is None:
            is_over = self._is_over_cache[propose_id] = self._evaluate_is_over(propose_id)
        return is_over

    def _evaluate_is_over(self, propose_id: bytes) -> bool:
        entries = {record.entry.id: record.entry for record in self._reader.trade(propose_id)}
        propose = entries.get(propose_id)
        if propose is None:
            return True
        for lot in propose.body.refs:
            offer = self._reader.record(lot)
            if offer is not None:
                entries[lot] = offer.entry
        trade = fold(propose, entries.values(), self._now_ms, self._stands_in)
        if trade.faults or trade.unshown or trade.state is TradeState.DISPUTED:
            return False
        if trade.state is TradeState.DELIVERED:
            # Many trades are paid in cash and never get a receipt for the payment.
            return all(entry.at_ms < self._before_ms for entry in entries.values())
        return trade.state not in OPEN_STATES
