"""Soak test that sends a million entries through a node that prunes (`passby dev bench soak`).

Two daemons connect over libp2p on loopback. In each round, the feeder receives more entries of many
authors, all with old timestamps, and serves them. It also acts as a witness. The node under test
vouches for the authors without following them and trusts that witness, so it accepts every entry
and can prune old ones after each round.

The test records the values that must not grow over time: the node's memory, its open files and its
ledger size. The feeder restarts for each round, so that connections are opened and closed as well.
"""

from __future__ import annotations

import random
import statistics
import tempfile
import time
from pathlib import Path
from typing import Any, Final

from passby.ledger.checkpoint import sign_checkpoint
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.merkle import root_at
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_sqlite import SqliteStore
from passby.node.home.atomic_files import write_private
from passby.node.lab.bench.harness import CELL, Progress, children, follow, memory_mib, open_files
from passby.node.lab.bench.ledger import LedgerAuthor
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.entry import Record
from passby.protocol.limits import RUN_MAX

ENTRIES: Final = 1_000_000
AUTHORS: Final = 100
ROUNDS: Final = 10
AGE_MS: Final = 60 * 86_400_000
LASTS_MS: Final = 10 * 86_400_000
KEEP_DAYS: Final = 1
ROUND_WITHIN_S: Final = 600.0

_PRUNE_REQUEST: Final = {"keep_days": KEEP_DAYS, "dry_run": False}


def run(progress: Progress, entries: int = ENTRIES, rounds: int = ROUNDS) -> dict[str, Any]:
    """Run the soak test and return its results, including one set per round in `by_round`.

    `memory_mib` is the resident memory of the daemon and its subprocesses after each round.
    `memory_growth_mib` is its median in the last third of the rounds minus its median in the middle
    third.
    """
    with tempfile.TemporaryDirectory(prefix="passby-bench-") as name:
        soak = _Soak(Path(name))
        try:
            soak.start()
            started_s = time.perf_counter()
            by_round = []
            for number in range(1, rounds + 1):
                progress(f"round {number} of {rounds}")
                by_round.append(soak.round(entries // rounds))
            took_s = time.perf_counter() - started_s
            report = soak.node.audit()
        finally:
            soak.stop()
    third = max(rounds // 3, 1)
    memory = [result["memory_mib"] for result in by_round]
    earlier_mib = statistics.median(memory[-2 * third : -third] or memory[:1])
    return {
        "entries": entries,
        "authors": AUTHORS,
        "took_s": round(took_s),
        "pruned": sum(result["pruned"] for result in by_round),
        "memory_growth_mib": round(statistics.median(memory[-third:]) - earlier_mib, 1),
        "open_files": [result["open_files"] for result in by_round],
        "memory_mib": memory,
        "ledger_mib": [result["ledger_mib"] for result in by_round],
        "status_ms": [result["status_ms"] for result in by_round],
        "audit": {
            key: report[key] for key in ("exit", "entries", "verified", "trusted", "missing")
        },
        "by_round": by_round,
    }


class _Soak:
    def __init__(self, folder: Path) -> None:
        now_ms = time.time_ns() // 1_000_000
        rng = random.Random(1)  # noqa: S311 - reproducible workload
        self._listers = [
            LedgerAuthor(number, rng, now_ms - AGE_MS, now_ms - AGE_MS + LASTS_MS)
            for number in range(AUTHORS)
        ]
        self._lengths = {author.public: 0 for author in self._listers}
        ports = free_ports(2)
        self.feeder = LocalNode(folder / "feeder", "feeder", CELL, ports[0], now_ms)
        self.node = LocalNode(folder / "node", "node", CELL, ports[1], now_ms)
        follow(self.feeder, self._lengths, now_ms)

    def start(self) -> None:
        """Start the node under test, and make it vouch for all authors.

        It also trusts the feeder, the daemon that serves it the entries, as a witness.
        """
        for household in (self.feeder, self.node):
            household.start()
            household.wait_until_up()
        vkey = self.feeder.post("/v1/witness", {"on": True})["vkey"]
        policy = f"witness feeder {vkey}\nquorum feeder\n"
        write_private(self.node.home.policy_path, policy.encode())
        for author in self._lengths:
            self.node.post("/v1/vouches", {"author": author.hex(), "stands": True})
        self.feeder.stop()

    def round(self, count: int) -> dict[str, Any]:
        """Add entries to the feeder daemon, and have the tested node sync and prune them.

        `count` is the number of entries, rounded down to a multiple of `AUTHORS`. Returns the
        round's timings, the number of pruned entries and the tested node's resource usage.
        """
        self._grow(count)
        self.feeder.start()
        self.feeder.wait_until_up()
        started_s = time.perf_counter()
        self.node.post("/v1/join", {"address": self.feeder.address})
        reader = SqliteReader.open(self.node.home.database_path)
        try:
            wait_for("the round's entries", lambda: self._has_all(reader), ROUND_WITHIN_S)
        finally:
            reader.close()
        synced_s = time.perf_counter() - started_s
        pruned, more = 0, True
        while more:  # each call is time-limited
            response = self.node.post("/v1/ledger/prune", _PRUNE_REQUEST)
            pruned, more = (
                pruned + response["entries"],
                response["more"] and response["entries"] > 0,
            )
        pruned_s = time.perf_counter() - started_s - synced_s
        self.feeder.stop()
        status_started_s = time.perf_counter()
        self.node.get("/v1/status")
        database = self.node.home.database_path
        files = [database, *database.parent.glob(f"{database.name}-*")]
        return {
            "synced_s": round(synced_s, 1),
            "pruned_s": round(pruned_s, 1),
            "pruned": pruned,
            "status_ms": round((time.perf_counter() - status_started_s) * 1000, 1),
            "memory_mib": round(sum(map(memory_mib, self._pids())), 1),
            "open_files": sum(map(open_files, self._pids())),
            "ledger_mib": round(sum(file.stat().st_size for file in files) / 2**20, 1),
        }

    def _grow(self, count: int) -> None:
        """Append `count // AUTHORS` entries and a checkpoint to each chain in the feeder's ledger.

        The total is therefore `count` rounded down to a multiple of `AUTHORS`. `count` must be at
        least `AUTHORS`, and the feeder daemon must be stopped.
        """
        store = SqliteStore(self.feeder.home.database_path)
        try:
            for lister in self._listers:
                records = [lister.next() for _ in range(count // AUTHORS)]
                for start in range(0, len(records), RUN_MAX):
                    batch = records[start : start + RUN_MAX]
                    store.commit(
                        [admit(store.view(batch), batch, SignatureCheck.RUNS)], durable=False
                    )
                self._lengths[lister.public] += len(records)
                self._checkpoint(store, lister, records[-1])
        finally:
            store.close()

    def _checkpoint(self, store: SqliteStore, lister: LedgerAuthor, last: Record) -> None:
        root = root_at(store.tree(lister.public), last.entry.seq)
        store.keep_checkpoint(sign_checkpoint(lister.key, last.entry.seq, root))

    def _has_all(self, reader: SqliteReader) -> bool:
        heads = {author: head.seq for author, head in reader.heads()}
        return all(heads.get(author) == length for author, length in self._lengths.items())

    def _pids(self) -> list[int]:
        pid = self.node.pid
        return [pid, *children(pid)] if pid else []

    def stop(self) -> None:
        """Stop both daemons."""
        for household in (self.feeder, self.node):
            household.stop()
