"""Benchmark of ingesting, appending and auditing ledger entries (`passby dev bench ledger`).

Each operation is compared with a baseline on the same machine. The two run alternately, so that a
temporary slowdown affects both. For rates, the result is the median ratio of the pairs of runs.

Ingest starts from wire bytes. It covers decoding, the checks of canonical form, payload hash,
shape, signature, hash link and stock, and the commit with all derived data. As in a node, large
batches of signatures are verified on several cores. The baseline only verifies the same signatures
with libsodium, on one core. `parallel_ingest` repeats the comparison with two processes on each
side.

Append writes the node's own entries durably. The baseline inserts the same bytes into an SQLite
table without indexes or constraints, with the same fsync settings.

Audit is the chain replay of `passby audit --all` without `--signatures`, with one worker process
per core. Worker start-up is not timed, because a real audit starts workers only for a large ledger.
The replay checks each entry's canonical encoding, limits, type, payload hash, hash link and stock,
verifies one signature per stored run of entries, and compares the store's derived data with the
result. The baseline verifies every signature in one process. Trades are not audited, because the
generated chains have no counterparties.
"""

from __future__ import annotations

import json
import os
import random
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path
from typing import Any, Final

import trio
from nacl.bindings import crypto_sign_open

from passby.ledger.audit import AuthorScope, audit
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.schema import plain_table
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.write_batch import View
from passby.node.features.audit.parallel_replay import audit_processes
from passby.node.home.rollback_guard import NAME as GUARD_NAME
from passby.node.home.rollback_guard import begin
from passby.node.lab.bench import parallel_ingest
from passby.node.lab.bench.harness import Progress, p99
from passby.node.storage.writer_tasks import parallel_map
from passby.node.storage.writer_thread import SWITCH_INTERVAL_S, open_storage
from passby.protocol.entry import (
    SALT_BYTES,
    Body,
    Record,
    encode_record,
    payload_hash,
    read_records,
    sign,
)
from passby.protocol.entry_types import EntryType
from passby.protocol.keys import SigningKey
from passby.protocol.limits import RUN_MAX
from passby.protocol.payloads import Note, Offer, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

PAIRS: Final = 9
ENTRIES: Final = 7680
BULK_ENTRIES: Final = 20_000
AUTHORS: Final = 10
GROUP: Final = 256
BULK_GROUP: Final = 5000
APPENDS: Final = 3000
START_MS: Final = 1_700_000_000_000
UNTIL_MS: Final = 2_000_000_000_000
CELL: Final = 0x851F_B467_FFFF_FFF


class LedgerAuthor:
    """Generates a synthetic, valid chain of signed entries for benchmarks.

    The chain is a random mix of offers, reservations, releases, stock adjustments, requests and
    cancellations.

    Args:
        number: the index of this author among those generated.
        dice: the random number generator for the key and the entries.
        start_ms: the time at which the chain starts. Entries are one second apart.
        until_ms: the expiry time of all listings and reservations.
    """

    def __init__(
        self,
        number: int,
        dice: random.Random,
        start_ms: int = START_MS,
        until_ms: int = UNTIL_MS,
    ) -> None:
        self.key = SigningKey(dice.randbytes(32))
        self._start_ms = start_ms
        self._until_ms = until_ms
        self._rng = dice
        self._number = number
        self._last: Record | None = None
        # `_lot` is the current offer: [ID, seq, seq of the last stock change, remaining, reserved].
        # `_open` lists its open reservations: (reserve record, proposal ID, amount).
        self._lot: list[Any] = []
        self._open: list[tuple[Record, bytes, int]] = []

    @property
    def public(self) -> bytes:
        """The author's public key."""
        return self.key.public

    def next(self) -> Record:
        """Sign and return the chain's next record: the genesis entry first, then random entries."""
        if self._last is None:
            return self._append_entry(EntryType.GENESIS, facts=(self._rng.randbytes(32),))
        roll = self._rng.random()
        if not self._lot or roll < 0.15:
            return self._offer()
        if roll < 0.45 and self._lot[3] >= 4:
            return self._reserve()
        if roll < 0.65 and self._open:
            return self._release()
        if roll < 0.8:
            return self._adjust()
        if roll < 0.9:
            return self._append_entry(
                EntryType.REQUEST,
                facts=(CELL, self._until_ms),
                payload=encode_payload(Note(text="Wanted: a bicycle pump for an afternoon")),
            )
        return self._append_entry(
            EntryType.CANCEL,
            refs=(self._rng.randbytes(32), self._rng.randbytes(32)),
            facts=(1,),
            payload=encode_payload(Note(text="Something came up, sorry.")),
        )

    def _offer(self) -> Record:
        seq = self._next_seq()
        payload = Offer(
            name=f"Apples from the garden, basket {seq}",
            category="food.fruit",
            unit=Unit.GRAM,
            price=Price(150, 1000, "EUR"),
            cell=CELL,
            text="Boskoop, unsprayed, picked this morning",
        )
        amount = self._rng.randrange(500, 20_000)
        record = self._append_entry(
            EntryType.OFFER,
            stock=(seq, 0, 0, amount, amount, 0),
            facts=(CELL, self._until_ms),
            payload=encode_payload(payload),
        )
        self._lot = [record.entry.id, seq, seq, amount, 0]
        self._open = []
        return record

    def _reserve(self) -> Record:
        amount = self._rng.randrange(1, self._lot[3] // 2)
        propose = self._rng.randbytes(32)
        record = self._append_entry(
            EntryType.RESERVE,
            refs=(propose, self._lot[0]),
            stock=self._update_stock(0, amount, -amount, amount),
            facts=(self._until_ms, self._rng.randbytes(32)),
        )
        self._open.append((record, propose, amount))
        return record

    def _release(self) -> Record:
        reserve, propose, amount = self._open.pop(self._rng.randrange(len(self._open)))
        return self._append_entry(
            EntryType.RELEASE,
            refs=(propose, reserve.entry.id),
            stock=self._update_stock(reserve.entry.seq, amount, amount, -amount),
            facts=(2,),
            payload=encode_payload(Note(text="Not confirmed in time.")),
        )

    def _adjust(self) -> Record:
        amount = self._rng.randrange(1, 100)
        return self._append_entry(
            EntryType.ADJUST,
            refs=(self._lot[0],),
            stock=self._update_stock(0, amount, amount, 0),
            payload=encode_payload(Note(text="Found some more under the tree.")),
        )

    def _update_stock(
        self, reserve_seq: int, amount: int, remaining_delta: int, reserved_delta: int
    ) -> tuple[int, ...]:
        lot = self._lot
        previous, lot[2] = lot[2], self._next_seq()
        lot[3] += remaining_delta
        lot[4] += reserved_delta
        return (lot[1], previous, reserve_seq, amount, lot[3], lot[4])

    def _next_seq(self) -> int:
        return self._last.entry.seq + 1 if self._last is not None else 1

    def _append_entry(
        self,
        type_: EntryType,
        refs: tuple[bytes, ...] = (),
        stock: tuple[int, ...] = (),
        facts: tuple[int | bytes, ...] = (),
        payload: bytes | None = None,
    ) -> Record:
        salt = self._rng.randbytes(SALT_BYTES) if payload is not None else None
        seq = self._next_seq()
        body = Body(
            self.key.public,
            seq,
            self._last.entry.id if self._last is not None else None,
            self._start_ms + 1000 * seq,
            type_,
            refs,
            stock,
            facts,
            len(payload) if payload is not None else 0,
            payload_hash(salt, payload) if salt is not None and payload is not None else None,
        )
        self._last = Record(sign(self.key, body), salt, payload)
        return self._last


def listers(count: int, seed: int) -> list[LedgerAuthor]:
    """Return `count` synthetic authors, whose keys are determined by `seed`."""
    rng = random.Random(seed)  # noqa: S311 - reproducible workload
    return [LedgerAuthor(number, rng) for number in range(count)]


def workload(count: int, run: int, seed: int = 1, authors: int = AUTHORS) -> list[Record]:
    """Return `count` signed records from `authors` synthetic chains.

    The authors take turns, each contributing `run` consecutive entries.
    """
    writers = listers(authors, seed)
    records: list[Record] = []
    while len(records) < count:
        lister = writers[len(records) // run % authors]
        records += [lister.next() for _ in range(run)]
    return records[:count]


def run(progress: Progress) -> dict[str, Any]:
    """Run all ledger benchmarks and return their results by name.

    Most ratios are passby's rate divided by the baseline's, so higher is better. `append_p99_ratio`
    is a ratio of times, so lower is better.
    """
    figures: dict[str, Any] = {}
    progress("making entries")
    mixed = workload(ENTRIES, run=1)
    sizes = [len(record.entry.raw) for record in mixed]
    figures["entry_bytes_mean"] = round(statistics.fmean(sizes))
    figures["record_bytes_mean"] = round(statistics.fmean(record.size for record in mixed))
    figures["stock_share"] = round(sum(bool(r.entry.body.stock) for r in mixed) / len(mixed), 2)
    progress("each signature verified")
    figures |= _ingest_rates("verify_each", mixed, GROUP, SignatureCheck.EACH)
    progress(f"one signature for {RUN_MAX}")
    figures |= _ingest_rates("bulk", workload(ENTRIES, run=RUN_MAX), GROUP, SignatureCheck.RUNS)
    progress("transactions of 5000")
    figures |= _ingest_rates(
        "bulk_5000", workload(BULK_ENTRIES, run=RUN_MAX), BULK_GROUP, SignatureCheck.RUNS
    )
    progress("two processes, each signature verified")
    figures |= parallel_ingest.figures(mixed, GROUP, PAIRS)
    progress("audit")
    figures |= _audit_figures(workload(BULK_ENTRIES, run=RUN_MAX))
    progress("own entries, synced")
    figures |= _append_figures()
    return figures


def _ingest_rates(
    name: str, records: Sequence[Record], group: int, check: SignatureCheck
) -> dict[str, Any]:
    """Measure ingesting `records` in transactions of `group` entries.

    Returns the fields `<name>_ratio`, `<name>_per_s` and `<name>_reference_per_s`.
    """
    frames = [
        b"".join(encode_record(record) for record in records[start : start + group])
        for start in range(0, len(records), group)
    ]
    signed = [
        [(record.entry.raw, record.entry.author) for record in records[start : start + group]]
        for start in range(0, len(records), group)
    ]
    ratios, rates, baseline_rates = [], [], []
    for _ in range(PAIRS):
        with _folder() as folder:
            store = SqliteStore(folder / "ledger.db")
            baseline_s = ingest_s = 0.0
            # Alternate per frame, so that other load on the machine affects both sides equally.
            for frame, signatures in zip(frames, signed, strict=True):
                baseline_s += _time_signatures(signatures)
                ingest_s += _time_ingest(store, frame, group, check)
            if store.counts().entries != len(records):
                raise AssertionError("not every entry was appended")
            # Closing checkpoints the write-ahead log, which is part of the cost.
            started = time.perf_counter()
            store.close()
            ingest_s += time.perf_counter() - started
        ratios.append(baseline_s / ingest_s)
        rates.append(len(records) / ingest_s)
        baseline_rates.append(len(records) / baseline_s)
    return {
        f"{name}_ratio": round(statistics.median(ratios), 3),
        f"{name}_per_s": round(statistics.median(rates)),
        f"{name}_reference_per_s": round(statistics.median(baseline_rates)),
    }


def _time_signatures(signed: Sequence[tuple[bytes, bytes]]) -> float:
    started = time.perf_counter()
    for raw, author in signed:
        crypto_sign_open(raw, author)
    return time.perf_counter() - started


def _time_ingest(store: SqliteStore, frame: bytes, group: int, check: SignatureCheck) -> float:
    started = time.perf_counter()
    records = read_records(frame, group)
    batch = admit(store.view(records), records, check, parallel_map)
    store.commit([batch], durable=False)
    return time.perf_counter() - started


def _audit_figures(records: Sequence[Record]) -> dict[str, Any]:
    """Measure the rate of auditing `records`, against verifying each of their signatures."""
    chains: dict[bytes, list[bytes]] = {}
    for record in records:
        chains.setdefault(record.entry.author, []).append(record.entry.raw)
    with _folder() as folder:
        store = SqliteStore(folder / "ledger.db")
        for start in range(0, len(records), BULK_GROUP):
            group = records[start : start + BULK_GROUP]
            store.commit([admit(store.view(group), group, SignatureCheck.RUNS)], durable=False)
        store.close()
        ratios, rates, baseline_rates = [], [], []
        with (
            closing(SqliteReader.open(folder / "ledger.db")) as reader,
            audit_processes(reader.path, os.cpu_count() or 1) as processes,
        ):
            for _ in range(PAIRS):
                baseline_s = sum(
                    _time_signatures([(raw, author) for raw in chain])
                    for author, chain in chains.items()
                )
                started = time.perf_counter()
                replayed = processes.replay(reader, signatures=False)
                reports = [
                    audit(reader, START_MS, AuthorScope(author), replayed=replayed)
                    for author in sorted(chains)
                ]
                audited_s = time.perf_counter() - started
                reader.end_snapshot()
                if any(report.findings for report in reports) or len(records) != sum(
                    report.verified for report in reports
                ):
                    raise AssertionError("not every entry was verified")
                ratios.append(baseline_s / audited_s)
                rates.append(len(records) / audited_s)
                baseline_rates.append(len(records) / baseline_s)
    return {
        "audit_ratio": round(statistics.median(ratios), 2),
        "audit_per_s": round(statistics.median(rates)),
        "audit_reference_per_s": round(statistics.median(baseline_rates)),
    }


def _append_figures() -> dict[str, Any]:
    """Measure the latency of durable appends, against plain fsynced inserts of the same bytes."""
    records = workload(APPENDS, run=APPENDS)
    append_times, baseline_times = [], []
    with _folder() as folder:
        plain_insert = plain_table(folder / "plain.db")

        async def appends() -> None:
            author = records[0].entry.author
            begin(folder / GUARD_NAME)
            async with open_storage(folder / "ledger.db", author) as storage:
                for record in records:
                    started = time.perf_counter()
                    await storage.append(author, partial(_prepared_records, record))
                    append_times.append(time.perf_counter() - started)
                    started = time.perf_counter()
                    plain_insert(record.entry.raw)
                    baseline_times.append(time.perf_counter() - started)

        # Use the same thread switch interval as the daemon.
        previous_interval = sys.getswitchinterval()
        sys.setswitchinterval(SWITCH_INTERVAL_S)
        try:
            trio.run(appends)
        finally:
            sys.setswitchinterval(previous_interval)
    return {
        "append_p99_ratio": round(p99(append_times) / p99(baseline_times), 2),
        "append_p50_ms": round(statistics.median(append_times) * 1e3, 3),
        "append_p99_ms": round(p99(append_times) * 1e3, 3),
        "append_reference_p50_ms": round(statistics.median(baseline_times) * 1e3, 3),
        "append_reference_p99_ms": round(p99(baseline_times) * 1e3, 3),
    }


def _prepared_records(record: Record, _: View) -> list[Record]:
    return [record]


@contextmanager
def _folder() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="passby-bench-") as name:
        yield Path(name)


def main() -> None:
    """Run the benchmark, printing progress to stderr and the results as JSON to stdout."""
    figures = run(lambda line: print(line, file=sys.stderr))  # noqa: T201 - command output
    print(json.dumps(figures, indent=2))  # noqa: T201 - command output


if __name__ == "__main__":
    main()
