"""Benchmark of two processes ingesting entries into one ledger.

Each process takes half of the authors. It decodes their entries, verifies every signature, hash
link and stock change, and commits. The processes share the ledger file, so each waits while the
other commits, and the file must contain all entries at the end.

In the baseline, the same two processes concurrently verify the same signatures with libsodium and
do nothing else.
"""

from __future__ import annotations

import multiprocessing
import statistics
import tempfile
import time
from collections.abc import Sequence
from multiprocessing.connection import Connection
from pathlib import Path
from typing import Any, Final

from nacl.bindings import crypto_sign_open

from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.node.storage.writer_tasks import parallel_map
from passby.protocol.entry import Record, encode_record, read_records

PROCESSES: Final = 2


def figures(records: Sequence[Record], group: int, pairs: int) -> dict[str, Any]:
    """Return the two-process ingest rate, the baseline rate and their ratio.

    Args:
        records: the entries of several authors, each chain starting at its first entry.
        group: the number of entries per transaction.
        pairs: how many times to alternate between baseline and ingest. Medians are reported.
    """
    authors = list(dict.fromkeys(record.entry.author for record in records))
    halves = [
        [record for record in records if record.entry.author in authors[part::PROCESSES]]
        for part in range(PROCESSES)
    ]
    context = multiprocessing.get_context("spawn")
    pipes = [context.Pipe() for _ in halves]
    workers = [
        context.Process(
            target=_worker_main, args=(child_end, _frames(half, group), group), daemon=True
        )
        for (_, child_end), half in zip(pipes, halves, strict=True)
    ]
    for worker in workers:
        worker.start()
    ends = [parent_end for parent_end, _ in pipes]
    try:
        for end in ends:
            end.recv()
        ratios, ingest_s, baseline_s = [], [], []
        for _ in range(pairs):
            with tempfile.TemporaryDirectory(prefix="passby-bench-") as folder:
                path = Path(folder) / "ledger.db"
                SqliteStore(path).close()
                baseline_s.append(_timed(ends, None))
                ingest_s.append(_timed(ends, path))
                store = SqliteStore(path)
                stored = store.counts().entries
                store.close()
            if stored != len(records):
                raise AssertionError("not every entry was appended")
            ratios.append(baseline_s[-1] / ingest_s[-1])
    finally:
        for end, worker in zip(ends, workers, strict=True):
            end.close()
            worker.join()
    return {
        "two_process_ratio": round(statistics.median(ratios), 3),
        "two_process_per_s": round(len(records) / statistics.median(ingest_s)),
        "two_process_reference_per_s": round(len(records) / statistics.median(baseline_s)),
    }


def _frames(records: Sequence[Record], group: int) -> list[bytes]:
    return [
        b"".join(map(encode_record, records[start : start + group]))
        for start in range(0, len(records), group)
    ]


def _timed(ends: Sequence[Connection[Any, Any]], path: Path | None) -> float:
    """Send `path` to all workers, and return the seconds until the last one has finished."""
    started_s = time.perf_counter()
    for end in ends:
        end.send(path)
    for end in ends:
        end.recv()
    return time.perf_counter() - started_s


def _worker_main(end: Connection[Any, Any], frames: Sequence[bytes], group: int) -> None:
    """Run a worker: for each ledger path received, ingest `frames` into that ledger.

    If None is received instead, only verify the signatures (the baseline). Returns when the pipe
    closes.
    """
    signed = [
        (record.entry.raw, record.entry.author)
        for frame in frames
        for record in read_records(frame, group)
    ]
    end.send(None)
    while True:
        try:
            path = end.recv()
        except EOFError:
            return
        if path is None:
            for raw, author in signed:
                crypto_sign_open(raw, author)
        else:
            store = SqliteStore(path)
            for frame in frames:
                records = read_records(frame, group)
                batch = admit(store.view(records), records, SignatureCheck.EACH, parallel_map)
                store.commit([batch], durable=False)
            store.close()
        end.send(None)
