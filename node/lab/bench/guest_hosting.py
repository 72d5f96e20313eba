"""Benchmark of a node that hosts many guests (`passby dev bench guests`).

Main output fields:

- `memory_mib`: each guest's proportional set size (PSS), which divides shared pages among the
  processes that use them.
- `seen_s`: the time from just before one guest publishes an offer until all other guests have it.
- `idle_cpu`: the fraction of a core that one guest's node uses while no entries are written.
- `operator_idle_cpu`: the same for the host's own node, to which all guests connect.
"""

from __future__ import annotations

import secrets
import statistics
import time
from collections.abc import Callable, Sequence
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.features.guest_hosting.guest_store import Guests, guest_config
from passby.node.features.guest_hosting.limits import memory_of
from passby.node.home.config import Config, with_value
from passby.node.lab.bench.harness import CELL, LOT, as_ms, cpu_s
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.errors import LocalError
from passby.protocol.keys import Certificate, SigningKey

UP_WITHIN_S: Final = 600.0
IDLE_S: Final = 30.0
REST_S: Final = 20.0
"""Seconds to wait for start-up traffic, such as identifying new peers, to die down."""
OFFERS: Final = 5


def run(progress: Callable[[str], None], count: int) -> dict[str, Any]:
    """Benchmark a node that hosts `count` guest nodes, and return the results."""
    with TemporaryDirectory(prefix="passby-bench-") as folder:
        port, gateway_port = free_ports(2)
        operator = LocalNode(Path(folder) / "ada", "Ada", CELL, port, machine_clock())
        text = operator.home.config_path.read_text("utf-8")
        operator.home.write_config(with_value(text, "guests", f"127.0.0.1:{gateway_port}"))
        guests = Guests(operator.home.path)
        names = [f"Guest {number}" for number in range(1, count + 1)]
        for name in names:
            _register_guest(guests, name)
        progress(f"{count} guests come")
        started = time.monotonic()
        operator.start()
        try:
            operator.wait_until_up()
            nodes = [Client(guests.home(name), "") for name in names]
            for node in nodes:
                wait_for("a guest", partial(_has_mailbox, node), UP_WITHIN_S)
            up_s = time.monotonic() - started
            progress("what they take at rest")
            time.sleep(REST_S)
            pids = [guests.home(name).daemon_pid() or 0 for name in names]
            idle = _idle_cpu([operator.pid or 0, *pids])
            memory = sorted(memory_of(pid) / 2**20 for pid in pids)
            progress("an offer of one")
            propagation_times = [_propagation_s(nodes, number) for number in range(OFFERS)]
            status_times = sorted(_status_s(node) for node in nodes)
            return {
                "guests": count,
                "up_s": round(up_s, 1),
                "memory_mib": {"p50": statistics.median(memory), "worst": memory[-1]},
                "operator_memory_mib": memory_of(operator.pid or 0) / 2**20,
                "idle_cpu": {"p50": statistics.median(idle[1:]), "worst": max(idle[1:])},
                "operator_idle_cpu": idle[0],
                "seen_s": {
                    "p50": statistics.median(propagation_times),
                    "worst": max(propagation_times),
                },
                "status_ms": {
                    "p50": as_ms(statistics.median(status_times)),
                    "worst": as_ms(status_times[-1]),
                },
            }
        finally:
            operator.stop()


def _register_guest(guests: Guests, name: str) -> None:
    now_ms = machine_clock()
    guest = guests.invited_by(guests.invite(name, now_ms), now_ms)
    assert guest is not None
    root = SigningKey(secrets.token_bytes(32))
    config = guest_config(Config(name=name, cell=CELL), "")
    guests.move_in(guest, Certificate.issue(root, guest.device(), now_ms), config, now_ms)


def _has_mailbox(node: Client) -> bool:
    try:
        return node.call("GET", "/v1/mailbox")["uses"] is not None
    except LocalError:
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
