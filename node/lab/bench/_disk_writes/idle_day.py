"""Bytes written in a day by a node that has an offer and is connected to a peer.

A day at full resolution would take too long, so the figure is the sum of two parts:

- Jobs that run at least hourly: one hour in steps of `FINE_STEP_S`, times 24.
- Rarer jobs, such as training, pruning and backups: a whole day in steps of `COARSE_STEP_S`. Each
  hour contributes what it wrote beyond the median hour.
"""

from __future__ import annotations

import statistics
from collections.abc import Sequence
from typing import Final

from passby.node.lab.bench._disk_writes.virtual_time import running
from passby.node.lab.bench.harness import LOT
from passby.node.lab.demo.local_cluster import LocalNode
from passby.protocol.errors import LocalError

HOUR_S: Final = 3600
FINE_STEP_S: Final = 3
COARSE_STEP_S: Final = 300


def measure(node: LocalNode, peer: LocalNode) -> dict[str, int]:
    """Run two new nodes, and return the figures of the first."""
    with running(node, peer) as clock:
        node.post("/v1/join", {"address": peer.get("/v1/invite")["link"]})
        peer.wait_for_offer(node.post("/v1/lots", {"lots": [LOT]})["results"][0]["id"])

        def run_hour(step_s: int) -> int:
            written = clock.run_for(HOUR_S, step_s)
            if not node.get("/v1/status")["peers"]:
                raise LocalError("The idle node has lost its peer.")
            return written

        run_hour(COARSE_STEP_S)
        first_hour = clock.written_bytes()
        fine_hour = run_hour(FINE_STEP_S)
        coarse_hours = [run_hour(COARSE_STEP_S) for _ in range(24)]
    return {
        "first_hour": first_hour,
        "idle_hour": fine_hour,
        "idle_day": day_total(fine_hour, coarse_hours),
    }


def day_total(fine_hour: int, coarse_hours: Sequence[int]) -> int:
    median = statistics.median_low(coarse_hours)
    return sum(fine_hour + max(0, hour - median) for hour in coarse_hours)
