"""Tests that a mesh of daemons loses no entries under churn (`passby dev bench mesh --churn`).

Each node is a real daemon with its own data directory and four peers. Every `ROUND_S` seconds, a
tenth of the nodes are killed without warning or frozen with SIGSTOP. Killed nodes restart from
their data directories. Frozen nodes resume after `FROZEN_S` seconds, by which time their peers have
disconnected. Meanwhile, offers are published on random running nodes.

At the end, all nodes are brought back. Their ledgers must converge to the same heads and contain
every entry that a node acknowledged.
"""

from __future__ import annotations

import os
import random
import shutil
import signal
import tempfile
import threading
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from passby.ledger.reader_sqlite import SqliteReader
from passby.node.lab.bench.harness import CELL, LOT, Progress, follow
from passby.node.lab.bench.mesh_harness import mesh_edges
from passby.node.lab.demo.local_cluster import LocalNode, free_ports
from passby.protocol.errors import LocalError

ROUND_S: Final = 10.0
FROZEN_S: Final = 22.0
DOWN_S: Final = 3.0
CONVERGED_WITHIN_S: Final = 120.0
_SEED: Final = 1
_START_BATCH: Final = 6
_PUBLISH_INTERVAL_S: Final = 0.5


def run(progress: Progress, nodes: int = 30, seconds: float = 300.0) -> dict[str, Any]:
    """Run a mesh under churn for `seconds`, and return the loss and convergence results.

    `all_up_s` is the time from the end of the churn until the last daemon is up again, and
    `converged_s` the time from then until all nodes have the same latest entry of each chain.
    """
    folder = Path(tempfile.mkdtemp(prefix="passby-bench-"))
    mesh = _ChurnedMesh(folder, nodes, progress)
    try:
        mesh.start()
        mesh.churn(seconds)
        return mesh.settle()
    finally:
        mesh.stop()
        shutil.rmtree(folder, ignore_errors=True)


class _ChurnedMesh:
    """A mesh of daemons that tracks which are killed or suspended, and the accepted entries."""

    def __init__(self, folder: Path, nodes: int, progress: Progress) -> None:
        self._progress = progress
        self._rng = random.Random(_SEED)  # noqa: S311 - reproducible faults
        now_ms = time.time_ns() // 1_000_000
        self._nodes = [
            LocalNode(folder / f"node-{number}", f"node {number}", CELL, port, now_ms)
            for number, port in enumerate(free_ports(nodes))
        ]
        self._dials = mesh_edges(nodes, _SEED)
        authors = [node.home.ledger_key().public for node in self._nodes]
        for node, own in zip(self._nodes, authors, strict=True):
            follow(node, [author for author in authors if author != own], now_ms)
        self._down: dict[int, float] = {}
        self._frozen: dict[int, float] = {}
        self._starting: dict[int, threading.Thread] = {}
        self._failed: list[LocalError] = []
        self._acknowledged: list[bytes] = []
        self.counts = {"killed": 0, "frozen": 0, "refused": 0}

    def start(self) -> None:
        """Start all daemons, a few at a time, and connect each to its peers."""
        numbers = range(len(self._nodes))
        for start in range(0, len(self._nodes), _START_BATCH):
            self._progress(f"starting node {start + 1} of {len(self._nodes)} and the next")
            batch = numbers[start : start + _START_BATCH]
            for number in batch:
                self._nodes[number].start()
            for number in batch:
                self._nodes[number].wait_until_up()
        for number in numbers:
            self._dial(number)

    def _dial(self, number: int) -> None:
        for dialler, target in self._dials:
            if dialler == number:
                # If the peer is down, the connection is dialled again once it is back.
                with suppress(LocalError):
                    self._nodes[dialler].post("/v1/join", {"address": self._nodes[target].address})

    def churn(self, seconds: float) -> None:
        """Kill and suspend random nodes for `seconds`, while publishing offers on the others."""
        until_s = time.monotonic() + seconds
        round_s = time.monotonic()
        while time.monotonic() < until_s:
            if time.monotonic() >= round_s:
                round_s += ROUND_S
                self._progress(
                    f"{until_s - time.monotonic():.0f} s to go, {len(self._acknowledged)} said"
                )
                self._inject_faults()
            self._revive_due(time.monotonic())
            self._publish_offer()
            time.sleep(_PUBLISH_INTERVAL_S)

    def _inject_faults(self) -> None:
        running = self._running()
        victims = self._rng.sample(running, min(len(running), max(1, len(self._nodes) // 10)))
        for number in victims:
            node, now_s = self._nodes[number], time.monotonic()
            if self._rng.random() < 1 / 2:
                node.kill()
                self._down[number] = now_s + DOWN_S
                self.counts["killed"] += 1
            elif node.pid is not None:
                _signal(node, signal.SIGSTOP)
                self._frozen[number] = now_s + FROZEN_S
                self.counts["frozen"] += 1

    def _revive_due(self, now_s: float) -> None:
        for number in _pop_due(self._frozen, now_s):
            _signal(self._nodes[number], signal.SIGCONT)
        for number in _pop_due(self._down, now_s):
            # Use a thread, because dialling a frozen peer is slow and must not delay the next
            # fault.
            self._starting[number] = threading.Thread(target=self._restart, args=(number,))
            self._starting[number].start()

    def _restart(self, number: int) -> None:
        node = self._nodes[number]
        try:
            node.start()
            node.wait_until_up()
        except LocalError as error:
            self._failed.append(error)
        self._dial(number)
        self._starting.pop(number, None)

    def _running(self) -> list[int]:
        unavailable = {**self._down, **self._frozen, **self._starting}
        return [number for number in range(len(self._nodes)) if number not in unavailable]

    def _publish_offer(self) -> None:
        running = self._running()
        if not running:
            return
        node = self._nodes[self._rng.choice(running)]
        try:
            (listed,) = node.post("/v1/lots", {"lots": [LOT]})["results"]
        except LocalError:
            # A restarted node may refuse to append until it has heard from its peers.
            self.counts["refused"] += 1
        else:
            self._acknowledged.append(bytes.fromhex(listed["id"]))

    def settle(self) -> dict[str, Any]:
        """Bring all nodes back, wait for their ledgers to converge and return the results.

        Stops waiting after `CONVERGED_WITHIN_S` seconds, in which case `converged` is false.

        Raises:
            LocalError: a killed node failed to restart.
        """
        self._progress("waiting until all hold the same")
        ended_s = time.monotonic()
        self._revive_due(float("inf"))
        for thread in list(self._starting.values()):
            thread.join()
        if self._failed:
            raise self._failed[0]
        up_s = time.monotonic()
        diverged = self._heads_differ()
        while diverged and time.monotonic() < up_s + CONVERGED_WITHIN_S:
            time.sleep(0.2)
            diverged = self._heads_differ()
        converged_s = time.monotonic() - up_s
        return {
            "nodes": len(self._nodes),
            **self.counts,
            "acknowledged": len(self._acknowledged),
            "lost": self._lost(),
            "converged": not diverged,
            "all_up_s": round(up_s - ended_s, 1),
            "converged_s": round(converged_s, 1),
        }

    def _heads_differ(self) -> bool:
        return any(heads != self._heads(self._nodes[0]) for heads in map(self._heads, self._nodes))

    def _heads(self, node: LocalNode) -> dict[bytes, bytes]:
        reader = SqliteReader.open(node.home.database_path)
        try:
            return {author: head.id for author, head in reader.heads()}
        finally:
            reader.close()

    def _lost(self) -> int:
        """Return the number of acknowledged entries that are missing, summed over all nodes."""
        lost = 0
        for node in self._nodes:
            reader = SqliteReader.open(node.home.database_path)
            lost += sum(reader.record(entry_id) is None for entry_id in self._acknowledged)
            reader.close()
        return lost

    def stop(self) -> None:
        """Kill all daemons, including suspended ones."""
        for node in self._nodes:
            _signal(node, signal.SIGCONT)
            node.kill()


def _pop_due(until_s: dict[int, float], now_s: float) -> Sequence[int]:
    """Remove from `until_s` the nodes whose time has been reached, and return their numbers."""
    due = [number for number, at_s in until_s.items() if at_s <= now_s]
    for number in due:
        del until_s[number]
    return due


def _signal(node: LocalNode, signal_number: signal.Signals) -> None:
    if node.pid is not None:
        with suppress(ProcessLookupError):
            os.kill(node.pid, signal_number)
