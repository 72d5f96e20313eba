"""Counts the entries of a stranger's chain that must not displace their open listings.

Only a consecutive tail proves that a listing is still open, so the entries after a listing cannot
be dropped. Instead, they do not count towards the allowance, up to a limit.
"""

from __future__ import annotations

from typing import Final

from passby.ledger.limits import UNVOUCHED_ENTRIES
from passby.ledger.open_lots import cell_until
from passby.ledger.reader_sqlite import SqliteReader
from passby.protocol.entry import Record
from passby.protocol.entry_types import PLACED_TYPES, TRADE_TYPES, EntryType

HISTORY_MAX: Final = 448
"""Maximum number of entries that do not count: about 200 edits, or 60 trades."""
_HISTORY_TYPES: Final = TRADE_TYPES | {EntryType.ADJUST, EntryType.CLOSE, EntryType.RATING}


def count_history(reader: SqliteReader, author: bytes, now_ms: int) -> int:
    """Return the number of ended listings, stock changes and trade steps in a stored tail."""
    skipped_to = reader.skipped_to(author)
    newest = reader.log(author, None, HISTORY_MAX + UNVOUCHED_ENTRIES)
    tail = [record for record in newest if record.entry.seq > skipped_to]
    stocks = reader.lots_at((author, record.entry.seq) for record in tail)

    def is_history(record: Record) -> bool:
        if record.entry.body.type not in PLACED_TYPES:
            return record.entry.body.type in _HISTORY_TYPES
        stock = stocks.get((author, record.entry.seq))
        return cell_until(record)[1] < now_ms or (stock is not None and not stock.remaining)

    return min(sum(map(is_history, tail)), HISTORY_MAX)
