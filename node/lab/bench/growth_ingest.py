"""Ingests a file of encoded records into a ledger: `python -P growth_ingest.py RECORDS DATABASE`.

The growth benchmark runs this script with the interpreter of each release that it measures, so that
every release gets a ledger in its own format. It may import only names that all of them have.
"""

from __future__ import annotations

import sys
from contextlib import closing
from pathlib import Path
from typing import Final

from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.protocol.entry import Record, read_record

_RECORDS_PER_COMMIT: Final = 5_000


def _ingest(encoded: bytes, database: Path) -> None:
    offset = 0
    with closing(SqliteStore(database)) as store:
        while offset < len(encoded):
            group: list[Record] = []
            while offset < len(encoded) and len(group) < _RECORDS_PER_COMMIT:
                record, offset = read_record(encoded, offset)
                group.append(record)
            # The benchmark has just signed these records, so their signatures need no check.
            store.commit([admit(store.view(group), group, SignatureCheck.DONE)], durable=False)


if __name__ == "__main__":
    _ingest(Path(sys.argv[1]).read_bytes(), Path(sys.argv[2]))
