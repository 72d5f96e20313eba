"""How long two new nodes take to meet in a simulated DHT of 1,500 servers, many of them dead.

    python -m tests.node.features.discovery.public.first_contact
    python -m tests.node.features.discovery.public.first_contact --extra-rtt-ms 500
    python -m tests.node.features.discovery.public.first_contact --dead 0.6 --next-cell

Runs the real discovery code on virtual time, without sockets. A seed fixes the cell, the dead
servers and the round-trip times. Prints a line of JSON for each seed, and a summary. The model is
described in docs/reference/benchmarks.md.
"""

from __future__ import annotations

import argparse
import json
import random
from functools import cache
from statistics import median

import trio
import trio.testing
from base58 import b58decode
from tests.node.features.discovery.public.simulated_dht import (
    SimulatedDht,
    SimulatedHome,
    closest,
    key_of,
)

from passby.geo.cells import cell_at, ring, topic_cell

_RTTS_S = (0.03, 0.03, 0.1, 0.15, 0.3)
_TYPICAL_RTT_S = 0.1
"""The round-trip time to the bootstrap node, and to a relay."""
_DIAL_RTTS = 7
_REQUEST_RTTS = 4
_LOAD_WINDOW_S = 300
_PATIENCE_S = 900


class _HomeBehindNat(SimulatedHome):
    """A node that has an address only after a relay reservation, and is dialled via the relay."""

    rtt_s = _TYPICAL_RTT_S
    _is_reserved = False
    _pending_dials = peak_dials = 0

    async def run(self) -> None:
        await trio.sleep(2 * _REQUEST_RTTS * self.rtt_s)  # identify, then reserve
        self._is_reserved = True
        self.move(self.address.split("/")[2])
        await trio.sleep_forever()

    def addresses(self) -> list[str]:
        return super().addresses() if self._is_reserved else []

    async def connect(self, address: str, *, keep: bool) -> str:
        await trio.sleep(2 * _DIAL_RTTS * self.rtt_s)  # the relay, then the peer
        return await super().connect(address, keep=keep)

    async def connect_server(self, address: str) -> str:
        self._pending_dials += 1
        self.peak_dials = max(self.peak_dials, self._pending_dials)
        try:
            return await super().connect_server(address)
        finally:
            self._pending_dials -= 1


def _network(rng: random.Random, size: int, dead: float, extra_rtt_s: float) -> SimulatedDht:
    dht = SimulatedDht(size)
    for server in dht.servers:
        is_bootstrap = server is dht.servers[0]
        rtt_s = extra_rtt_s + (_TYPICAL_RTT_S if is_bootstrap else rng.choice(_RTTS_S))
        server.is_up = is_bootstrap or rng.random() >= dead
        server.dial_s, server.request_s = _DIAL_RTTS * rtt_s, _REQUEST_RTTS * rtt_s
        server.routing_table = cache(server.routing_table)
    return dht


async def _measure(seed: int, options: argparse.Namespace) -> dict[str, float]:
    rng, extra_rtt_s = random.Random(seed), options.extra_rtt_ms / 1000
    dht = _network(rng, options.servers, options.dead, extra_rtt_s)
    cell = topic_cell(cell_at(rng.uniform(40, 55), rng.uniform(0, 20)))
    other_cell = rng.choice(sorted({*ring(cell, 1)} - {cell})) if options.next_cell else cell
    ann = _HomeBehindNat(dht, f"ann {seed}", "90.1.0.2", cell=cell)
    ben = _HomeBehindNat(dht, f"ben {seed}", "90.2.0.2", cell=other_cell)
    ann.rtt_s = ben.rtt_s = _TYPICAL_RTT_S + extra_rtt_s
    key, provider = key_of(ann.topic), b58decode(ann.peer_id)
    nearest = closest([server for server in dht.servers if server.is_up], key)
    result: dict[str, float] = {"met_s": _PATIENCE_S, "stored_s": _PATIENCE_S}

    def copies() -> int:
        return sum(provider in server.providers[key] for server in nearest)

    async with ann.running(), ben.running():
        for second in range(1, _PATIENCE_S):
            await trio.sleep_until(second)
            if copies():
                result["stored_s"] = min(result["stored_s"], second)
            if ann.neighbours:
                result["met_s"] = min(result["met_s"], second)
            if second == _LOAD_WINDOW_S:
                result["copies"] = copies()
                result["requests"] = len(ann.requests)
                result["server_dials"] = len(ann.server_dials)
                result["peak_dials"] = ann.peak_dials
            if ann.neighbours and second >= _LOAD_WINDOW_S:
                break
    return result


def main() -> None:
    """Measure one scenario with each seed."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.add_argument("--seeds", type=int, default=10, help="run the seeds from 0 to SEEDS - 1")
    parser.add_argument("--servers", type=int, default=1500)
    parser.add_argument("--dead", type=float, default=0.35, help="share of dead servers")
    parser.add_argument("--extra-rtt-ms", type=int, default=0, help="added to every round trip")
    parser.add_argument("--next-cell", action="store_true", help="put the homes in adjacent cells")
    options = parser.parse_args()
    # trio randomises its scheduling order. Seed it through the private names that Hypothesis uses.
    trio._core._run._ALLOW_DETERMINISTIC_SCHEDULING = True
    results = []
    for seed in range(options.seeds):
        trio._core._run._r.seed(seed)
        clock = trio.testing.MockClock(autojump_threshold=0)
        results.append(trio.run(_measure, seed, options, clock=clock))
        print(json.dumps({"seed": seed, **results[-1]}), flush=True)
    columns = {figure: [result[figure] for result in results] for figure in results[0]}
    summary = {
        figure: {"min": min(values), "median": median(values), "max": max(values)}
        for figure, values in columns.items()
    }
    print(json.dumps(summary))


if __name__ == "__main__":
    main()
