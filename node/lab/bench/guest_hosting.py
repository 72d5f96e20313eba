"""Benchmark of a node that hosts many guests (`passby dev bench guests`).

The host is an established one that restarts, so its guests have signed up already.

There are 2,000 listings of 100 neighbours nearby, which all nodes have already indexed. Every
guest has an alert and a route, and has opened the app. Every tenth guest is *active*: it loads a
page every few seconds through the gateway, and listens for live updates.

Main output fields:

- `total_memory_mib`: the highest proportional set size (PSS) of all processes together, from the
  start of the host. PSS divides shared pages among the processes that use them.
- `memory_mib`: each guest's share of its process's PSS, at the end.
- `active_page_ms`: the active guests' page times. `idle_page_ms` is the time of the first page of
  guests who have been idle, while the active ones browse.
- `notified_s`: the time from publishing an offer until the guests have a notification about it.
- `seen_s`: the time from just before one guest publishes an offer until all other guests have it.
- `idle_cpu`: the fraction of a core that one guest's node uses while no entries are written.
- `operator_idle_cpu`: the same for the host's own node, to which all guests connect.
- `other`: the same fields for the release that `--compare` names, with at most 50 guests.
"""

from __future__ import annotations

import math
import statistics
import time
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

from passby.node.api.client import Client
from passby.node.features.guest_hosting.limits import folder_size, memory_of
from passby.node.lab.bench import _guest_activity, _guest_host
from passby.node.lab.bench.growth_nodes import Release
from passby.node.lab.bench.harness import LOT, Progress, as_ms, cpu_s
from passby.node.lab.demo.local_cluster import wait_for
from passby.protocol.errors import LocalError

UP_WITHIN_S: Final = 600.0
IDLE_S: Final = 30.0
REST_S: Final = 20.0
"""Seconds to wait for start-up traffic, such as identifying new peers, to die down."""
OFFERS: Final = 5
_ACTIVE_EVERY: Final = 10
_SETUP_THREADS: Final = 3
_OTHER_GUESTS_MAX: Final = 50
"""The limit of earlier releases."""


def run(
    progress: Callable[[str], None], count: int, *, _other_python: Path | None = None
) -> dict[str, Any]:
    """Benchmark a node that hosts `count` guest nodes, and return the results."""
    results = _measure(progress, Release.current(), count)
    if _other_python is not None:
        other = Release.of_executable(_other_python)
        results["other"] = _measure(progress, other, min(count, _OTHER_GUESTS_MAX))
    return results


def _measure(progress: Progress, release: Release, count: int) -> dict[str, Any]:
    progress(f"starting {count} guests ({release.name})")
    with _guest_host.running(release, count) as host:
        nodes = [guest.client for guest in host.guests]
        for node in nodes:
            wait_for("a guest", partial(_is_ready, node), UP_WITHIN_S)
        up_s = time.monotonic() - host.started_s
        progress("adding alerts and routes")
        with ThreadPoolExecutor(_SETUP_THREADS) as pool:
            list(pool.map(_guest_activity.settle_in, host.guests))
        progress("measuring idle guests")
        time.sleep(REST_S)
        sharing = Counter(guest.home.daemon_pid() or 0 for guest in host.guests)
        operator_cpu, *worker_cpu = _idle_cpu([host.pid, *sharing])
        progress("browsing")
        active, idle = host.guests[::_ACTIVE_EVERY], host.guests[1::_ACTIVE_EVERY]
        with _guest_activity.browsing(active) as active_s:
            idle_s = _guest_activity.first_pages_s(idle)
            notified_s = _guest_activity.notifications_s(host)
        progress("publishing offers")
        seen_s = [_propagation_s(nodes, number) for number in range(OFFERS)]
        sizes = sharing.values()
        return {
            "guests": count,
            "active_guests": len(active),
            "guest_processes": len(sharing),
            "up_s": round(up_s, 1),
            "total_memory_mib": round(host.peak_memory / 2**20),
            "memory_mib": _spread(memory_of(pid) / 2**20 / size for pid, size in sharing.items()),
            "operator_memory_mib": memory_of(host.pid) / 2**20,
            "disk_mib": _spread(folder_size(guest.home.path) / 2**20 for guest in host.guests),
            "idle_cpu": _spread(cpu / size for cpu, size in zip(worker_cpu, sizes, strict=True)),
            "operator_idle_cpu": operator_cpu,
            "active_page_ms": _spread(map(as_ms, active_s)),
            "idle_page_ms": _spread(map(as_ms, idle_s)),
            "notified_s": {kind: _spread(times) for kind, times in notified_s.items()},
            "seen_s": _spread(seen_s),
            "status_ms": _spread(as_ms(_status_s(node)) for node in nodes),
        }


def _spread(values: Iterable[float]) -> dict[str, float]:
    ordered = sorted(values)
    return {
        "p50": statistics.median(ordered),
        "p95": ordered[math.ceil(0.95 * len(ordered)) - 1],
        "worst": ordered[-1],
    }


def _is_ready(node: Client) -> bool:
    """Return whether a guest has its mailbox and all listings."""
    with suppress(LocalError):
        has_mailbox = node.call("GET", "/v1/mailbox")["uses"] is not None
        if has_mailbox and node.call("GET", "/v1/status")["lots_open"] >= _guest_host.LISTINGS:
            return True
    time.sleep(1)  # polling must not slow the start down
    return False


def _idle_cpu(pids: Sequence[int]) -> list[float]:
    """Return the fraction of a core that each process uses during the next `IDLE_S` seconds."""
    initial_cpu, started = [cpu_s(pid) for pid in pids], time.monotonic()
    time.sleep(IDLE_S)
    elapsed_s = time.monotonic() - started
    return [
        (cpu_s(pid) - initial_s) / elapsed_s
        for pid, initial_s in zip(pids, initial_cpu, strict=True)
    ]


def _propagation_s(nodes: list[Client], number: int) -> float:
    """Publish an offer on guest node `number`, and return the seconds until all guests have it."""
    lister, *others = nodes[number:] + nodes[:number]
    started = time.monotonic()
    lot = {**LOT, "name": f"Lantern {number}"}
    offer_id = lister.call("POST", "/v1/lots", body={"lots": [lot]})["results"][0]["id"]
    for node in others:
        wait_for("the offer", partial(_has_lot, node, offer_id))
    return time.monotonic() - started


def _has_lot(node: Client, lot: str) -> bool:
    try:
        node.call("GET", f"/v1/lots/{lot}")
    except LocalError:
        return False
    return True


def _status_s(node: Client) -> float:
    started = time.perf_counter()
    node.call("GET", "/v1/status")
    return time.perf_counter() - started
