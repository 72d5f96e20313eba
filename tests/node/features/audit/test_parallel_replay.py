"""A multi-process audit gives the same result as a single-process one."""

from __future__ import annotations

import multiprocessing
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path

import pytest
from tests.ledger.authors import NOW_MS, Author

from passby.ledger.audit import audit
from passby.ledger.audit_chain import Severity
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_sqlite import SqliteStore
from passby.node.features.audit.parallel_replay import audit_processes
from passby.protocol.entry import Record

pytestmark = pytest.mark.slow


def store_records(store: SqliteStore, records: Sequence[Record]) -> None:
    store.commit([admit(store.view(records), records, SignatureCheck.RUNS)], durable=False)


def test_parallel_and_serial_audits_agree_while_a_node_writes(tmp_path: Path) -> None:
    authors = [Author(f"author {number}") for number in range(8)]
    for author in authors:
        author.genesis()
        author.propose(author.offer(5))
    path = tmp_path / "ledger.db"
    with closing(SqliteStore(path)) as store, closing(SqliteReader.open(path)) as reader:
        for author in authors:
            store_records(store, author.records)
        store_records(store, [authors[3].fork(2).note()])
        alone = audit(reader, NOW_MS)
        assert {Severity.PROVEN} <= {finding.severity for finding in alone.findings}
        with audit_processes(path, 2) as processes:
            replayed = processes.replay(reader, signatures=False)
            store_records(store, [authors[0].note()])
            assert audit(reader, NOW_MS, replayed=replayed) == alone
            reader.let_go()
            assert audit(reader, NOW_MS).verified == alone.verified + 1

            # The audit itself verifies whatever a worker process fails to report.
            replayed = processes.replay(reader, signatures=True)
            for process in multiprocessing.active_children():
                process.kill()
            each = audit(reader, NOW_MS, signatures=True, replayed=replayed)
            assert each == audit(reader, NOW_MS, signatures=True)
            assert each.signatures > alone.signatures
