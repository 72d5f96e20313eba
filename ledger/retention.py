"""Retention: what of others' chains a node need not hold any longer.

History goes in whole blocks of 256 entries, the leaves under one node of the chain's tree, and
only behind a checkpoint that is kept: the root of the block stays, so that what is left of the
chain still comes to the root that the author signed and witnesses cosigned. A block is kept
whole for any entry in it that something may still depend on. What goes can be had again from
the author, who never prunes its own chain.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

import msgspec

from passby.ledger.checkpoint import SignedCheckpoint
from passby.ledger.device_status import stand_ins
from passby.ledger.merkle import BLOCK, block_of, block_root, root_at
from passby.ledger.reader_sqlite import SqliteReader
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import TRADE_TYPES, EntryType, trade_of
from passby.protocol.errors import DamagedError
from passby.protocol.keys import verify
from passby.protocol.limits import CREDIT_MAX
from passby.protocol.stock_accounting import LotStock, carries_stock
from passby.protocol.trade import OPEN_STATES, TradeState, fold

# Pruning as a store does it: which of the blocks asked for may go, held against the checkpoint.
#
# a block may go if the kept checkpoint covers it, every entry of it is here, and the tree over
# what is held, with the roots of what went before, has the root that the author signed the one
# before must end, if it is held, in an entry whose own signature is valid: what vouched for it
# was behind it, and a relay may have swapped the inner signatures for garbage. If it does not,
# the block stays


class Dropped(msgspec.Struct, frozen=True):
    """A block to drop: its last seq, root and records, and the lots that these moved.

    `under` is the checkpoint that covers it, `vouched` the seq of the entry before it, whose own
    signature was just verified, where that one is held.
    """

    last: int
    root: bytes
    records: tuple[Record, ...]
    lots: frozenset[int]
    under: SignedCheckpoint
    vouched: int | None


def to_drop(reader: SqliteReader, author: bytes, blocks: Iterable[int]) -> Iterator[Dropped]:
    """Yield those of `blocks`, by their last seqs, that may go; the caller drops each.

    Raises:
        DamagedError: the chain does not come to the root of its checkpoint.
    """
    head, signed = reader.head(author), reader.checkpoint(author)
    if head is None or signed is None or signed.head.size > head.seq:
        return
    rows = reader.tree(author)
    if root_at(rows, signed.head.size) != signed.head.root:
        raise _unlike()
    gone = set(reader.pruned(author).blocks)
    if gone and max(gone) > signed.head.size:
        return
    for last in sorted(set(blocks) - gone):
        if last % BLOCK or not BLOCK < last <= min(signed.head.size, head.seq - 1):
            continue
        records = tuple(reader.log(author, last + 1, BLOCK)[::-1])
        if [record.entry.seq for record in records] != list(range(last - BLOCK + 1, last + 1)):
            continue
        (root,) = block_root([record.entry.id for record in records])
        if [root] != list(rows(8, last // BLOCK - 1, last // BLOCK)):
            raise _unlike()
        vouched = None
        if last - BLOCK not in gone:
            before = reader.record_at(author, last - BLOCK)
            if before is None or not verify(author, before.entry.raw):
                continue
            vouched = last - BLOCK
        gone.add(last)
        stocked = (record.entry for record in records if record.entry.body.stock)
        lots = frozenset(entry.body.stock[0] for entry in stocked if carries_stock(entry))
        yield Dropped(last, root, records, lots, signed, vouched)


def _unlike() -> DamagedError:
    return DamagedError(
        "A chain is not what its checkpoint says; nothing of it was pruned.",
        "Run passby audit to see what is damaged.",
    )


_ALWAYS: Final = frozenset(
    {
        EntryType.GENESIS,
        EntryType.STATEMENT,
        EntryType.VOUCH,
        EntryType.MAILBOX,
        EntryType.NAME,
    }
)
"""Who the author is and how it is reached, and whom it or its root speaks for, holds whatever the
date."""


class Retention:
    """One look at a ledger, for what may go of each chain.

    Args:
        reader: the ledger; it must not change meanwhile.
        before_ms: what is dated, or lasts, until here or longer stays.
        now_ms: for the states of trades that a deadline moves.
    """

    def __init__(self, reader: SqliteReader, before_ms: int, now_ms: int) -> None:
        self._reader = reader
        self._before_ms = before_ms
        self._now_ms = now_ms
        self._stands_in = stand_ins(reader.sealed(), reader.person_of)
        self._over: dict[bytes, bool] = {}
        # What a late trade is about stays with it, however old the offer.
        self._named = {
            lot
            for propose_id in reader.trades(before_ms)
            if (propose := reader.record(propose_id)) is not None
            for lot in propose.entry.body.refs
        }

    def blocks(self, author: bytes, size: int) -> dict[int, int]:
        """Return what may go under a checkpoint of `size`: last seq of a block -> its bytes.

        Whether the checkpoint is to be believed, and whether anything may go of this author, is
        the caller's business. Raises DamagedError as `reader` does.
        """
        head = self._reader.head(author)
        if head is None or self._reader.evidence(author):
            return {}
        # The first block shows who the author is, that of the head what comes next.
        last = min(size, head.seq - 1) // BLOCK * BLOCK
        lots = self._reader.derived(author).lots
        needed = {BLOCK}
        found: dict[int, int] = {}
        for record in self._records(author, BLOCK + 1, last):
            entry = record.entry
            block = block_of(entry.seq)
            if entry.at_ms >= self._before_ms:
                # Dates never fall along a chain.
                needed.add(block)
                break
            found[block] = found.get(block, 0) + record.size
            if block not in needed and self._is_needed(entry, lots):
                needed.add(block)
        return {block: size for block, size in found.items() if block not in needed}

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
        if body.type in _ALWAYS or entry.id in self._named:
            return True
        if body.type == EntryType.REQUEST:
            return self._lasts(entry)
        if body.stock and carries_stock(entry) and self._is_open(entry, lots):
            return True
        if body.type in TRADE_TYPES:
            return not self._is_over(trade_of(entry))
        return False

    def _is_open(self, entry: Entry, lots: dict[int, LotStock]) -> bool:
        """Tell whether the entry's lot can go on, so that its stock is to be followed from it."""
        lot = lots.get(entry.body.stock[0])
        if lot is None or lot.closed:
            return False
        offer = self._reader.record_at(entry.author, lot.lot_seq)
        return offer is not None and self._lasts(offer.entry)

    def _lasts(self, entry: Entry) -> bool:
        until_ms = entry.body.facts[1]
        return isinstance(until_ms, int) and until_ms >= self._before_ms

    def _is_over(self, propose_id: bytes) -> bool:
        """Tell whether a trade has ended, in no dispute and by nobody's fault.

        Of a trade whose propose is not held nobody here can tell anything.
        """
        over = self._over.get(propose_id)
        if over is None:
            over = self._over[propose_id] = self._judge(propose_id)
        return over

    def _judge(self, propose_id: bytes) -> bool:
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
            # Many are paid in cash, and nobody writes it down.
            return all(entry.at_ms < self._before_ms for entry in entries.values())
        return trade.state not in OPEN_STATES
