"""The interface between the ledger and the data that is derived from it.

The ledger changes in many ways, but an index needs to handle only the four in `Index`. All are
required, so no index can overlook a kind of change. Creating an index again rebuilds it.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import NamedTuple

from passby.ledger.frame_ingest import AffectedRecords
from passby.protocol.entry import Entry, Record


class Index(NamedTuple):
    """An index's handlers, which run after the commit.

    Attributes:
        add: records, or their payloads, were stored.
        add_bulk: the same for a bulk transfer, whose records must be read from the ledger.
        remove: entries were deleted, or their payloads erased.
        invalidate: anything about these authors may have changed. Their chains were evicted,
            pruned, repaired, frozen, revoked or cut back.
    """

    add: Callable[[Sequence[Record]], None]
    add_bulk: Callable[[AffectedRecords], Awaitable[None]]
    remove: Callable[[Sequence[Entry]], None]
    invalidate: Callable[[Sequence[bytes]], None]
