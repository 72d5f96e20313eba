"""Finds the offers that have been reported, without reading every offer."""

from __future__ import annotations

from collections.abc import Sequence

import trio

from passby.ledger.frame_ingest import AffectedRecords
from passby.node.storage import _derived
from passby.node.storage.chains import Chains
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType


class ReportedOfferIds:
    """The original ids of the offers that have a stored report, cached until more may arrive."""

    def __init__(self, chains: Chains) -> None:
        self._chains = chains
        self._ids: list[bytes] = []
        self._is_stale = True
        self._lock = trio.Lock()
        chains.maintain(
            _derived.Index(self._on_records, self._on_bulk, self._invalidate, self._invalidate)
        )

    async def ids(self) -> list[bytes]:
        """Return the ids. They include offers whose reports were retracted."""
        async with self._lock:
            if self._is_stale:
                # Reset the flag first, because a report can arrive during the scan.
                self._is_stale = False
                try:
                    self._ids = await self._chains.read(lambda reader: reader.flagged())
                except BaseException:
                    self._invalidate()
                    raise
            return self._ids

    def _invalidate(self, _cause: object = None) -> None:
        self._is_stale = True

    def _on_records(self, records: Sequence[Record]) -> None:
        if any(record.entry.body.type == EntryType.FLAG for record in records):
            self._invalidate()

    async def _on_bulk(self, _affected: AffectedRecords) -> None:
        self._invalidate()
