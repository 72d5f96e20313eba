"""Benchmark of entry throughput and latency in a mesh of real nodes (`passby dev bench mesh`).

By default, 30 nodes with four peers each run in a few processes on this machine. They use libp2p
over loopback and one ledger file each, and run everything that a daemon does except the API. Each
node writes entries at random times, and every entry must reach all other nodes. Latency runs from
just before an entry is written until the receiver has verified and stored it.

The baseline is py-libp2p's unmodified GossipSub with the same hosts, processes and topology. It
carries messages of the size of an entry, and neither validates them as entries nor stores them.
Where Node.js is installed, js-libp2p's GossipSub is a second baseline of the same shape.

The rate is increased until it is no longer sustained: a delivery is still missing `DRAIN_S` seconds
after the load ends, or the p99 latency exceeds `P99_MAX_MS`. Each load is also reported
relative to the time of a signature check, measured just before and after it (see `mesh_rates`).
"""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from passby.node.cpu_cores import usable_cores
from passby.node.lab.bench import mesh_js
from passby.node.lab.bench.harness import Progress, children, cpu_s, memory_mib, stolen_cpu_s
from passby.node.lab.bench.mesh_harness import mesh_edges, outcome
from passby.node.lab.bench.mesh_rates import (
    next_rate,
    ratios,
    signature_check_s,
    signature_limit_per_s,
)
from passby.protocol.errors import LocalError, UsageError

OURS_PER_S: Final = (15, 100)
"""The first rates for passby and js-libp2p. `mesh_rates.next_rate` chooses the later ones."""
STOCK_PER_S: Final = (3, 5, 8, 12, 15, 20, 30)
FEED_PER_S: Final = (4000, 8000, 10_000, 12_000)
FEED_SECONDS: Final = 4.0
FED_AUTHORS: Final = 100
SECONDS: Final = 10.0
SECONDS_ALONE: Final = 15.0
"""Default duration of the load in seconds when only one rate is tested (`--rate`)."""
DRAIN_S: Final = 5.0
IDLE_S: Final = 10.0
SETTLE_S: Final = 4.0
TRIES: Final = 3
"""Failed loads that end a search. One is not enough, as other processes may take over the CPU."""
REST_S: Final = 15.0
"""Seconds to wait after a failed load, so nodes can finish deferred signature checks."""
P99_MAX_MS: Final = 1500
_SEED: Final = 1
_CONVERGENCE_POLL_S: Final = 0.5
_PARTS: Final = ("passby", "forwarding", "py-libp2p", "js-libp2p")
_NODE_MODULES: Final = ("passby.node.lab.bench.mesh_nodes", "passby.node.bench.mesh_nodes")
"""The names that the worker module has had in releases of passby, newest first."""


@dataclass(frozen=True)
class _Worker:
    """A program that speaks the worker protocol of `mesh_harness`."""

    name: str
    command: tuple[str, ...]


_OURS: Final = _Worker("passby", (sys.executable, "-m", _NODE_MODULES[0]))
_STOCK: Final = _Worker("py-libp2p", (sys.executable, "-m", "passby.node.lab.bench.mesh_baseline"))


def run(
    progress: Progress,
    nodes: int = 30,
    processes: int = 6,
    seconds: float = SECONDS,
    other_python: Path | None = None,
    *,
    with_js: bool = True,
    _only: Sequence[str] = (),
) -> dict[str, Any]:
    """Find the highest entry rates that a passby mesh and a plain GossipSub mesh sustain.

    Returns all results. `seconds` is the duration of the load at each rate. `other_python` is the
    interpreter of another passby installation, whose results are returned under `other`. If
    `with_js` is true, `js` holds js-libp2p's results, or the reason why it was `skipped`.
    """
    parts = [part for part in _PARTS if not _only or any(text in part for text in _only)]
    if not parts:
        raise UsageError("--only matches no part of this benchmark.", ", ".join(_PARTS))
    other = _other_release(other_python) if other_python else None
    figures: dict[str, Any] = {
        "nodes": nodes,
        "processes": processes,
        "cores": usable_cores(),
        "load_before": round(os.getloadavg()[0], 2),
    }
    if "passby" in parts:
        figures |= _search_passby(_OURS, nodes, processes, seconds, progress)
    if other:
        figures["other"] = _search_passby(other, nodes, processes, seconds, progress)
    if "forwarding" in parts:
        figures["two_process_live"] = two_process_live(progress)
    if "py-libp2p" in parts:
        with _mesh(_STOCK, nodes, processes, progress) as mesh:
            time.sleep(SETTLE_S)
            tried = mesh.climb(STOCK_PER_S, seconds)
        figures["stock"] = _best_sustained(tried)
        figures["stock_tried"] = tried
    if with_js and "js-libp2p" in parts:
        figures |= _search_js(nodes, processes, seconds, progress)
    figures["load_after"] = round(os.getloadavg()[0], 2)
    return figures


def run_at(
    rate_per_s: float,
    progress: Progress,
    nodes: int = 30,
    processes: int = 6,
    other_python: Path | None = None,
    *,
    seconds: float = SECONDS_ALONE,
) -> dict[str, Any]:
    """Load the mesh once, at `rate_per_s` for `seconds`, and return the result.

    `other_python` is the interpreter of another passby installation, whose result for the same load
    is returned under `other`.
    """

    def measure(worker: _Worker) -> dict[str, Any]:
        with _mesh(worker, nodes, processes, progress) as mesh:
            at_rest = mesh.rest(IDLE_S / 2)
            return {**mesh.load(rate_per_s, seconds), **at_rest}

    other = _other_release(other_python) if other_python else None
    figures = {**measure(_OURS), "cores": usable_cores()}
    if other:
        figures["other"] = measure(other)
    return figures


def _search_passby(
    worker: _Worker, nodes: int, processes: int, seconds: float, progress: Progress
) -> dict[str, Any]:
    with _mesh(worker, nodes, processes, progress) as mesh:
        at_rest = mesh.rest(IDLE_S)
        tried = mesh.search(OURS_PER_S, seconds)
        best = _best_sustained(tried)
        return {
            **at_rest,
            "at_15_per_s": tried[0],
            "at_100_per_s": next(
                (load for load in tried if load["asked_per_s"] == OURS_PER_S[1]), None
            ),
            "ours": best,
            "ours_tried": tried,
            "memory_mib_busy": round(mesh.memory_mib() / nodes, 1),
            "signature_check_us": best["signature_check_us"],
            "share_of_limit": best["share_of_limit"] if holds(best) else 0.0,
        }


def _search_js(nodes: int, processes: int, seconds: float, progress: Progress) -> dict[str, Any]:
    try:
        command, versions = mesh_js.prepare(progress)
        with _mesh(_Worker("js-libp2p", command), nodes, processes, progress) as mesh:
            time.sleep(SETTLE_S)
            tried = mesh.search(OURS_PER_S, seconds)
    except LocalError as error:
        reason = f"{error.message} {error.hint}"
        progress(f"skipping js-libp2p. {reason}")
        return {"js": {"skipped": reason}}
    return {"js": _best_sustained(tried), "js_tried": tried, "js_versions": versions}


def _other_release(python: Path) -> _Worker:
    """Return the worker of the passby release that is installed for the interpreter `python`.

    Raises:
        UsageError: `python` cannot be run, or has no passby with a mesh benchmark.
    """
    # -E and -P keep PYTHONPATH and the working directory from supplying a different passby.
    interpreter = (str(python.absolute()), "-E", "-P")
    for module in _NODE_MODULES:
        with suppress(OSError, subprocess.CalledProcessError):
            probe = [*interpreter, "-c", f"import {module}"]
            subprocess.run(probe, check=True, capture_output=True)  # noqa: S603 - the user's choice
            return _Worker(str(python), (*interpreter, "-m", module))
    raise UsageError(
        f"Could not load passby's mesh benchmark with {python}.",
        "Pass the Python of another passby installation, such as OTHER/.venv/bin/python.",
    )


def two_process_live(progress: Progress) -> dict[str, Any]:
    """Measure how fast one node can forward incoming entries of many authors to a second node.

    Both nodes verify and store each entry. Returns the result at the highest sustained rate, or at
    the lowest rate if none was sustained. All attempts are listed under `tried`.
    """
    tried: list[dict[str, Any]] = []
    with _mesh(_OURS, 2, 2, progress, fed=FED_AUTHORS) as mesh:
        progress("making entries of a hundred authors")
        mesh.make(round(sum(FEED_PER_S) * FEED_SECONDS), FED_AUTHORS)
        for rate_per_s in FEED_PER_S:
            progress(f"{rate_per_s} entries a second from one node to another")
            tried.append(mesh.feed(rate_per_s, FEED_SECONDS))
            if not holds(tried[-1]):
                break
    return {**_best_sustained(tried), "authors": FED_AUTHORS, "tried": tried}


def holds(tried: dict[str, Any]) -> bool:
    """Return whether a load test sustained its rate: full delivery and p99 within `P99_MAX_MS`."""
    return bool(tried["delivery"] == 1.0 and tried["p99_ms"] <= P99_MAX_MS)


def _best_sustained(tried: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """Return the fastest load test that sustained its rate, or the first one if none did."""
    return max(filter(holds, tried), key=lambda load: load["asked_per_s"], default=tried[0])


class _Mesh:
    """Controls the worker processes of a mesh."""

    def __init__(self, worker: _Worker, nodes: int, processes: int, progress: Progress) -> None:
        self._nodes = nodes
        self._progress = progress
        self._name = worker.name
        self._folder = Path(tempfile.mkdtemp(prefix="passby-bench-"))
        self._node_numbers = [list(range(nodes))[offset::processes] for offset in range(processes)]
        self._children = [
            subprocess.Popen(  # noqa: S603  # one of the benchmark's workers
                worker.command,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                text=True,
            )
            for _ in self._node_numbers
        ]

    def join(self, fed: int) -> None:
        """Start the nodes and connect them to their peers.

        Args:
            fed: the number of additional synthetic authors that have no node and that all nodes
                follow.
        """
        self._progress(f"starting {self._nodes} nodes ({self._name})")
        for child, share in zip(self._children, self._node_numbers, strict=True):
            folder = str(self._folder)
            self._send(child, nodes=self._nodes, numbers=share, folder=folder, fed=fed)
        addresses: dict[str, str] = {}
        for child in self._children:
            addresses |= self._receive(child)
        edges = mesh_edges(self._nodes, _SEED)
        for child, share in zip(self._children, self._node_numbers, strict=True):
            dial = [
                (dialler, addresses[str(target)]) for dialler, target in edges if dialler in share
            ]
            self._send(child, do="join", dial=dial)
        for child in self._children:
            self._receive(child)

    def rest(self, seconds: float) -> dict[str, Any]:
        """Measure the CPU and memory use per node while the mesh is idle for `seconds`."""
        time.sleep(SETTLE_S)
        self._progress("an idle mesh")
        initial_cpu_s = self.cpu_s()
        time.sleep(seconds)
        return {
            "idle_cpu": round((self.cpu_s() - initial_cpu_s) / seconds / self._nodes, 4),
            "memory_mib_per_node": round(self.memory_mib() / self._nodes, 1),
        }

    def climb(self, rates_per_s: Sequence[float], seconds: float) -> list[dict[str, Any]]:
        """Load the mesh at each rate until one fails `TRIES` times, and return all results."""
        tried: list[dict[str, Any]] = []
        for rate_per_s in rates_per_s:
            for attempt in range(TRIES):
                time.sleep(REST_S if attempt else 0)
                tried.append(self.load(rate_per_s, seconds))
                if holds(tried[-1]):
                    break
            else:
                break
        return tried

    def search(self, first_per_s: Sequence[float], seconds: float) -> list[dict[str, Any]]:
        """Load the mesh at the rates that `next_rate` chooses, and return all results."""
        limit_per_s = signature_limit_per_s(self._nodes, usable_cores(), signature_check_s())
        tried: list[dict[str, Any]] = []
        attempts: list[tuple[float, bool]] = []
        while rate_per_s := next_rate(attempts, first_per_s, limit_per_s, TRIES):
            if tried and not holds(tried[-1]):
                time.sleep(REST_S)
            tried.append(self.load(rate_per_s, seconds))
            attempts.append((rate_per_s, holds(tried[-1])))
        return tried

    def load(self, rate_per_s: float, seconds: float) -> dict[str, Any]:
        self._progress(f"{rate_per_s} entries a second in all ({self._name})")
        check_before_s = signature_check_s()
        start_s, initial_cpu_s, stolen_s = time.time() + 0.5, self.cpu_s(), stolen_cpu_s()
        per_s = rate_per_s / self._nodes
        self._broadcast(do="load", start_s=start_s, per_s=per_s, seconds=seconds)
        stolen_s = stolen_cpu_s() - stolen_s
        result = self._collect_result(rate_per_s, start_s, seconds, initial_cpu_s)
        check_s = (check_before_s + signature_check_s()) / 2
        return {
            **result,
            "stolen_cpu_s": round(stolen_s, 2),
            **ratios(result, self._nodes, usable_cores(), check_s),
        }

    def load_and_settle(self, rate_per_s: float, seconds: float, wait_s: float) -> dict[str, Any]:
        """Load passby nodes, and then wait up to `wait_s` until all have the same entries."""
        self._progress(f"{rate_per_s} entries a second for {seconds:g} s ({self._name})")
        start_s, initial_cpu_s = time.time() + 0.5, self.cpu_s()
        end_s = start_s + seconds
        self._broadcast(do="load", start_s=start_s, per_s=rate_per_s / self._nodes, seconds=seconds)
        while not (has_converged := self._has_converged()) and time.time() < end_s + wait_s:
            time.sleep(_CONVERGENCE_POLL_S)
        converged_s = round(max(0, time.time() - end_s), 1) if has_converged else None
        return {
            **self._collect_result(rate_per_s, start_s, seconds, initial_cpu_s, drain_s=0),
            "converged_s": converged_s,
            # The workers of earlier releases lack this command.
            **(self._local_figures() if self._name == _OURS.name else {}),
        }

    def _has_converged(self) -> bool:
        heads = [node for worker in self._broadcast(do="heads") for node in worker.values()]
        return all(node == heads[0] for node in heads)

    def _local_figures(self) -> dict[str, Any]:
        nodes = [node for worker in self._broadcast(do="local") for node in worker]
        appends_ms = sorted(ms for node in nodes for ms in node["appends_ms"]) or [0]
        return {
            "append_p50_ms": round(appends_ms[len(appends_ms) // 2]),
            "append_p99_ms": round(appends_ms[int(len(appends_ms) * 0.99)]),
            "repeated": sum(node["repeated"] for node in nodes),
        }

    def feed(self, rate_per_s: float, seconds: float) -> dict[str, Any]:
        """Feed prepared entries into the first node, and measure their delivery to the others."""
        start_s, initial_cpu_s = time.time() + 0.5, self.cpu_s()
        first = self._children[0]
        self._send(first, do="feed", start_s=start_s, per_s=rate_per_s, seconds=seconds)
        self._receive(first)
        return self._collect_result(rate_per_s, start_s, seconds, initial_cpu_s)

    def make(self, count: int, authors: int) -> None:
        """Have the first worker generate `count` entries from `authors` authors for `feed`."""
        self._send(self._children[0], do="make", count=count, authors=authors)
        self._receive(self._children[0])

    def _collect_result(
        self,
        rate_per_s: float,
        start_s: float,
        seconds: float,
        initial_cpu_s: float,
        drain_s: float = DRAIN_S,
    ) -> dict[str, Any]:
        time.sleep(drain_s)
        cpu_s = self.cpu_s() - initial_cpu_s
        written, arrived = [], {}
        for response in self._broadcast(do="take"):
            for number, (node_written, node_arrived) in response.items():
                written += node_written
                arrived[int(number)] = node_arrived
        return {
            "asked_per_s": rate_per_s,
            **outcome(self._nodes, start_s * 1000, seconds, written, arrived, cpu_s),
        }

    def cpu_s(self) -> float:
        """Return the CPU seconds used so far by the workers and their bulk ingest subprocesses."""
        return sum(map(cpu_s, self._pids()))

    def memory_mib(self) -> float:
        """Return the total resident memory of the workers and their subprocesses, in MiB."""
        return sum(map(memory_mib, self._pids()))

    def _pids(self) -> list[int]:
        return [pid for child in self._children for pid in (child.pid, *children(child.pid))]

    def stop(self) -> None:
        """Stop all worker processes and delete their data."""
        for child in self._children:
            assert child.stdin is not None
            with suppress(OSError):
                child.stdin.close()
        for child in self._children:
            try:
                child.wait(10)
            except subprocess.TimeoutExpired:
                child.kill()
                child.wait()
            assert child.stdout is not None
            child.stdout.close()
        shutil.rmtree(self._folder, ignore_errors=True)

    def _broadcast(self, **command: Any) -> list[Any]:
        for child in self._children:
            self._send(child, **command)
        return [self._receive(child) for child in self._children]

    def _send(self, child: subprocess.Popen[str], **command: Any) -> None:
        assert child.stdin is not None
        try:
            child.stdin.write(json.dumps(command) + "\n")
            child.stdin.flush()
        except OSError as error:
            raise LocalError("A process of the mesh ended early.", str(error)) from error

    def _receive(self, child: subprocess.Popen[str]) -> Any:
        assert child.stdout is not None
        line = child.stdout.readline()
        if not line:
            raise LocalError("A process of the mesh ended early.", "what it printed says why")
        return json.loads(line)


@contextmanager
def _mesh(
    worker: _Worker, nodes: int, processes: int, progress: Progress, fed: int = 0
) -> Iterator[_Mesh]:
    mesh = _Mesh(worker, nodes, processes, progress)
    try:
        mesh.join(fed)
        yield mesh
    finally:
        mesh.stop()
