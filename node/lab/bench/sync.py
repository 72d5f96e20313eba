"""Benchmark of sync between two real daemons (`passby dev bench sync`).

Both daemons run on this machine and connect over libp2p on loopback. Both follow `AUTHORS` authors.
The sender stores `ENTRIES` entries by these authors, and the receiver none. The timing covers the
whole path from one store to the other: reading, sending, decoding, verifying, validating and
committing. The baseline, run in alternation, is a bulk ingest of the same records from memory.

The benchmark also measures how quickly a third node's new offers arrive during the sync, how sync
resumes after either side is killed, and how many bytes two peers need to find their differences
when they reconnect.
"""

from __future__ import annotations

import random
import shutil
import statistics
import tempfile
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final

from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.sync import SyncSession
from passby.ledger.sync_events import INSTANCE_BYTES, CanFetch, HeadChanges, Received, ResumeState
from passby.ledger.validation_verdicts import Head
from passby.node.lab.bench.harness import (
    CELL,
    LOT,
    Progress,
    children,
    cpu_s,
    follow,
    peak_memory_mib,
)
from passby.node.lab.bench.ledger import workload
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.node.network.limits import STREAM_READ_MAX
from passby.node.storage.limits import WRITE_GROUP_RECORDS_MAX
from passby.protocol.entry import Body, Record, encode_record, read_records, sign
from passby.protocol.errors import LocalError
from passby.protocol.keys import SigningKey
from passby.protocol.limits import RUN_MAX, SEQ_MAX
from passby.protocol.sync_messages import FrameKind, FrameReader, places

ENTRIES: Final = 100_000
AUTHORS: Final = 200
ROUNDS: Final = 3
LOOK_EVERY_S: Final = 0.04
PROBE_EVERY_S: Final = 0.05
DONE_WITHIN_S: Final = 180.0
CUT_AT: Final = 0.4


def run(progress: Progress, entries: int = ENTRIES, rounds: int = ROUNDS) -> dict[str, Any]:
    """Run all sync benchmarks and return their results by name.

    `of_local_ratio` is the sync rate divided by the local ingest rate, so higher is better.
    `repeated_entries` counts entries that were transferred although the receiver already had them.
    """
    progress("what has changed since two neighbours met")
    reconciled = reconciliation_figures()
    progress(f"making {entries} entries")
    records = workload(entries, run=RUN_MAX, authors=AUTHORS)
    figures: dict[str, Any] = {
        "entries": entries,
        "authors": AUTHORS,
        "record_bytes_mean": round(statistics.fmean(record.size for record in records)),
        "reconcile": reconciled,
    }
    with tempfile.TemporaryDirectory(prefix="passby-bench-") as name:
        cluster = _SyncCluster(Path(name), records, progress)
        try:
            figures |= _rates(cluster, progress, rounds)
            figures["news_ms"] = _offer_latencies_during_sync(cluster, progress)
            figures["resume"] = {
                side: _resume(cluster, side, progress) for side in ("receiver", "sender")
            }
        finally:
            cluster.stop()
    return figures


class _SyncCluster:
    """The benchmark's daemons: a sender with all entries, a replaceable receiver and a third node.

    The third node, `teller`, publishes new offers during the sync.
    """

    def __init__(self, folder: Path, records: Sequence[Record], progress: Progress) -> None:
        self._folder = folder
        self._node_count = 0
        self._now_ms = time.time_ns() // 1_000_000
        self.entries = len(records)
        self.frames = [
            b"".join(map(encode_record, records[start : start + WRITE_GROUP_RECORDS_MAX]))
            for start in range(0, len(records), WRITE_GROUP_RECORDS_MAX)
        ]
        self._authors = {record.entry.author for record in records}
        progress("starting the nodes")
        self.sender = self._new_node("sender")
        self.ingest(self.sender.home.database_path)
        self._follow(self.sender)
        self.teller = self._new_node("teller")
        self.receiver = self.teller
        for household in (self.sender, self.teller):
            household.start()
            household.wait_until_up()

    def _new_node(self, name: str) -> LocalNode:
        self._node_count += 1
        (port,) = free_ports(1)
        return LocalNode(
            self._folder / f"{name}-{self._node_count}", name, CELL, port, self._now_ms
        )

    def _follow(self, node: LocalNode) -> None:
        follow(node, sorted(self._authors), self._now_ms)

    def ingest(self, path: Path) -> float:
        """Ingest all records into the ledger at `path`, and return the elapsed seconds."""
        started_s = time.perf_counter()
        store = SqliteStore(path)
        for frame in self.frames:
            records = read_records(frame, WRITE_GROUP_RECORDS_MAX)
            store.commit([admit(store.view(records), records, SignatureCheck.RUNS)], durable=False)
        store.close()
        return time.perf_counter() - started_s

    def local_s(self) -> float:
        """Return the seconds that ingesting all records into a temporary ledger takes."""
        folder = self._folder / "local"
        folder.mkdir()
        try:
            return self.ingest(folder / "ledger.db")
        finally:
            shutil.rmtree(folder)

    def new_receiver(self) -> LocalNode:
        """Replace the receiver with a new, empty node that follows all the authors."""
        if self.receiver is not self.teller:
            self.receiver.stop()
            shutil.rmtree(self.receiver.home.path)
        self.receiver = self._new_node("receiver")
        self._follow(self.receiver)
        self.receiver.start()
        self.receiver.wait_until_up()
        return self.receiver

    def held(self, reader: SqliteReader) -> int:
        """Return how many of the benchmark's records are in the ledger that `reader` reads."""
        return sum(head.seq for author, head in reader.heads() if author in self._authors)

    def wait_until(self, count: int) -> float:
        """Wait until the receiver has `count` records, and return the `perf_counter` time."""
        reader = SqliteReader.open(self.receiver.home.database_path)
        try:
            deadline_s = time.perf_counter() + DONE_WITHIN_S
            while self.held(reader) < count:
                if time.perf_counter() > deadline_s:
                    raise LocalError(f"Sync does not end: {self.held(reader)} of {count} came.")
                time.sleep(LOOK_EVERY_S)
            return time.perf_counter()
        finally:
            reader.close()

    def stop(self) -> None:
        """Stop all daemons."""
        for household in {self.sender, self.teller, self.receiver}:
            household.stop()


def _rates(cluster: _SyncCluster, progress: Progress, rounds: int) -> dict[str, Any]:
    sync_s, local_s, latencies_ms = [], [], []
    memory: dict[str, float] = {}
    spent_s: dict[str, float] = {}
    for number in range(rounds):
        progress(f"local ingest and sync, round {number + 1} of {rounds}")
        local_s.append(cluster.local_s())
        receiver = cluster.new_receiver()
        initial_cpu_s = {
            f"{side}_daemon": sum(map(cpu_s, _processes(node)["daemon"]))
            for side, node in (("receiver", receiver), ("sender", cluster.sender))
        }
        with _probe_status(receiver) as probed:
            started_s = time.perf_counter()
            receiver.post("/v1/join", {"address": cluster.sender.address})
            sync_s.append(cluster.wait_until(cluster.entries) - started_s)
        latencies_ms += probed
        for side, node in (("receiver", receiver), ("sender", cluster.sender)):
            for part, pids in _processes(node).items():
                key = f"{side}_{part}"
                with suppress(OSError):
                    memory[key] = max(memory.get(key, 0.0), *map(peak_memory_mib, pids), 0.0)
                    spent_s[key] = sum(map(cpu_s, pids)) - initial_cpu_s.get(key, 0.0)
    of_local = [local / synced for local, synced in zip(local_s, sync_s, strict=True)]
    latencies_ms.sort()
    return {
        "entries_per_s": round(cluster.entries / statistics.median(sync_s)),
        "local_per_s": round(cluster.entries / statistics.median(local_s)),
        "of_local_ratio": round(statistics.median(of_local), 3),
        "memory_mib": {part: round(mib) for part, mib in memory.items()},
        "cpu_s": {part: round(spent, 2) for part, spent in spent_s.items()},
        "status_p50_ms": round(statistics.median(latencies_ms), 1),
        "status_p99_ms": round(latencies_ms[int(len(latencies_ms) * 0.99)], 1),
        "status_max_ms": round(latencies_ms[-1], 1),
        "status_asked": len(latencies_ms),
    }


def _offer_latencies_during_sync(cluster: _SyncCluster, progress: Progress) -> list[int]:
    """Return the milliseconds that a third node's offers take to arrive during a bulk sync."""
    progress("news of a third node amid the bulk")
    receiver = cluster.new_receiver()
    receiver.post("/v1/join", {"address": cluster.teller.address})
    time.sleep(1)
    receiver.post("/v1/join", {"address": cluster.sender.address})
    took_ms: list[int] = []
    for eighths in range(1, 8, 2):
        cluster.wait_until(cluster.entries * eighths // 8)
        took_ms.append(round(_offer_latency_ms(cluster)))
    cluster.wait_until(cluster.entries)
    return took_ms


@contextmanager
def _probe_status(node: LocalNode) -> Iterator[list[float]]:
    """Poll the node's status during the block, and yield the list of latencies in milliseconds."""
    latencies_ms: list[float] = []
    finished = threading.Event()

    def poll_status() -> None:
        while not finished.wait(PROBE_EVERY_S):
            started_s = time.perf_counter()
            node.get("/v1/status")
            latencies_ms.append((time.perf_counter() - started_s) * 1000)

    thread = threading.Thread(target=poll_status, daemon=True)
    thread.start()
    try:
        yield latencies_ms
    finally:
        finished.set()
        thread.join()


def _offer_latency_ms(cluster: _SyncCluster) -> float:
    """Publish an offer on the third node, and return the milliseconds until the receiver has it."""
    started_s = time.monotonic()
    (listed,) = cluster.teller.post("/v1/lots", {"lots": [LOT]})["results"]
    lot_id = listed["id"]
    arrival_times = cluster.receiver.heard
    wait_for("the neighbour's news", lambda: arrival_times.get(lot_id))
    return max(0.0, arrival_times[lot_id] - started_s) * 1000


def _resume(cluster: _SyncCluster, side: str, progress: Progress) -> dict[str, Any]:
    """Kill and restart one side during a sync, and return the receiver's entry counts.

    The counts are the entries stored at the kill, received since the receiver last started, and
    received although already stored.
    """
    progress(f"killing the {side} in the middle")
    receiver = cluster.new_receiver()
    receiver.post("/v1/join", {"address": cluster.sender.address})
    cluster.wait_until(round(cluster.entries * CUT_AT))
    victim = receiver if side == "receiver" else cluster.sender
    victim.kill()
    reader = SqliteReader.open(receiver.home.database_path)
    stored = cluster.held(reader)
    reader.close()
    victim.start()
    victim.wait_until_up()
    if side == "receiver":
        receiver.post("/v1/join", {"address": cluster.sender.address})
    cluster.wait_until(cluster.entries)
    # The daemon updates its counters shortly after the entries are committed.
    time.sleep(1)
    counters = receiver.get("/v1/status")["sync"]
    return {
        "held_at_the_cut": stored,
        "received_since_start": counters["entries_received"],
        "repeated_entries": counters["entries_repeated"],
    }


def _processes(node: LocalNode) -> dict[str, list[int]]:
    """Return the PIDs of a daemon and its subprocesses, or empty lists without /proc."""
    pid = node.home.daemon_pid()
    if pid is None or not Path(f"/proc/{pid}").exists():
        return {"daemon": [], "helper": []}
    return {"daemon": [pid], "helper": children(pid)}


# --- Cost of finding changes when two peers reconnect --------------------------------------------
#
# Two sync sessions are connected in memory, and the bytes between them are counted. Both sides
# store SHARED chains. When they reconnect, CHANGED of the chains are longer on one side.

SHARED: Final = 10_000
CHANGED: Final = 100
_NETWORK: Final = bytes(32)


class _Replica:
    """An in-memory sync peer that stores only each chain's head and the new entries to serve."""

    def __init__(self, dice: random.Random, heads: dict[bytes, Head]) -> None:
        self.heads = dict(heads)
        self.entries: dict[bytes, bytes] = {}
        self._changes = HeadChanges(dice.randbytes(INSTANCE_BYTES), self.heads)
        self._resume_state: ResumeState | None = None
        self._session = self._meet()
        self.knows: set[bytes] = set()
        """Authors for which the other peer has announced new entries in the current session."""

    def _meet(self) -> SyncSession:
        return SyncSession(
            _NETWORK, self.heads, lambda _: SEQ_MAX, changes=self._changes, heard=self._resume_state
        )

    def meet_again(self) -> None:
        """Start a new sync session that resumes from the state of the previous one."""
        self._resume_state = self._session.heard()
        self._session = self._meet()
        self.knows.clear()

    def take(self, author: bytes, head: Head) -> None:
        """Store a new head (latest entry) of the chain of `author`, and notify the sync session."""
        self.heads[author] = head
        self._changes.note(author)
        self._session.local_changed(author)

    def said(self) -> bytes:
        """Serve all pending requests for entries, and return the sync session's output bytes."""
        output = bytearray()
        while True:
            while (wanted := self._session.next_wanted()) is not None:
                self._session.send_entries(wanted.author, [self.entries[wanted.author]])
            chunk = self._session.data_to_send()
            if not chunk:
                return bytes(output)
            output += chunk

    def hear(self, data: bytes) -> None:
        """Feed incoming bytes to the sync session, fetching and storing any announced entries."""
        for start in range(0, len(data), STREAM_READ_MAX):
            self._session.receive_data(data[start : start + STREAM_READ_MAX])
            while (event := self._session.next_event()) is not None:
                if isinstance(event, CanFetch):
                    self.knows.add(event.author)
                    self._session.follow(event.author, event.from_seq)
                elif isinstance(event, Received):
                    for place in places(event.packed, event.count):
                        # A short ID is enough, because sync compares heads by ID prefix.
                        self.take(place.author, Head(place.seq, place.short_id(event.packed), 0))
                    self._session.consumed(event.size)


def _frame_sizes(data: bytes) -> Iterator[tuple[int, int]]:
    """Yield the kind and the encoded size in bytes of each frame in `data`."""
    reader = FrameReader()
    for start in range(0, len(data), STREAM_READ_MAX):
        reader.feed(data[start : start + STREAM_READ_MAX])
        while (frame := reader.take()) is not None:
            length = len(frame[1]) + 1
            yield frame[0], length + (length.bit_length() + 6) // 7


def reconciliation_figures() -> dict[str, Any]:
    """Return the cost for two reconnecting peers to find out which chains have changed.

    `bytes` counts the traffic in both directions except the entries themselves, and `round_trips`
    the exchanges until all changes are known.
    """
    rng = random.Random(1)  # noqa: S311 - reproducible workload
    keys = [SigningKey(rng.randbytes(32)) for _ in range(CHANGED)]
    shared = {key.public: Head(1, rng.randbytes(32), 0) for key in keys}
    shared |= {rng.randbytes(32): Head(1, rng.randbytes(32), 0) for _ in range(SHARED - CHANGED)}
    left, right = _Replica(rng, shared), _Replica(rng, shared)
    first_contact_bytes, _, _ = _exchange(left, right)
    left.meet_again()
    right.meet_again()
    for key in keys:
        entry = sign(key, Body(key.public, 2, shared[key.public].id, 0, 200))
        left.entries[key.public] = encode_record(Record(entry))
        left.take(key.public, Head(2, entry.id, 0))
    overhead_bytes, half_trips, fetched = _exchange(left, right)
    if fetched != CHANGED:
        raise AssertionError("not every change was fetched")
    return {
        "shared": SHARED,
        "changed": CHANGED,
        "bytes": overhead_bytes,
        "round_trips": half_trips / 2,
        "first_contact_bytes": first_contact_bytes,
    }


def _exchange(left: _Replica, right: _Replica) -> tuple[int, int, int]:
    """Exchange data between two replicas until neither has anything to send.

    Returns the total size of all frames except ENTRIES, the number of half round trips until
    `right` knows of every change, and the number of changed chains that it fetched.
    """
    overhead_bytes = half_trips = known_at = 0
    initial_seqs = {author: head.seq for author, head in right.heads.items()}
    while True:
        outputs = left.said(), right.said()
        if not any(outputs):
            fetched = sum(head.seq > initial_seqs[author] for author, head in right.heads.items())
            return overhead_bytes, known_at, fetched
        half_trips += 1
        for data in outputs:
            overhead_bytes += sum(
                size for kind, size in _frame_sizes(data) if kind != FrameKind.ENTRIES
            )
        known_count = len(right.knows)
        right.hear(outputs[0])
        left.hear(outputs[1])
        if len(right.knows) > known_count:
            known_at = half_trips
