"""What a flood of false provider records costs two homes that look for each other.

    python -m tests.routers.flood --records 1000 --runs 3
    python -m tests.routers.flood --records 0

Plants the records under the cell's key on each of five kubo servers. Half of them name a host that
never responds, each in a /16 of its own. The others name a circuit through one of the real relays,
as the homes' own records do. Each run then starts two new homes behind NAT, together or with a
head start for one. The clock starts with the second home. Prints a line of JSON for each run, and
a summary. Needs Linux and root.
"""

from __future__ import annotations

import argparse
import json
import re
import sys
import tempfile
import time
from hashlib import sha256
from pathlib import Path
from statistics import median
from typing import Any

import trio
from tests.routers.kubo import PORT, Kubo, kubo_network
from tests.routers.lab import Lab, Node, lab
from tests.routers.strangers import new_home

from passby.geo.cells import cell_at, topic_cell
from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.home.data_directory import Home
from passby.node.net_libp2p import Libp2pNetwork
from passby.node.net_libp2p.kad_messages import KAD_PROTOCOL, encode_announcement
from passby.node.participant import NETWORK_ID
from passby.protocol.errors import PassbyError
from passby.protocol.rendezvous import announcement_keys

_CELL = topic_cell(cell_at(52.375, 4.884))
_METRICS = "127.0.0.1:4482"
_PATIENCE_S = 2400
_PLANTED_AT_ONCE = 8
_FAILURES_MAX = 50


async def _plant(server: str, count: int, relays: list[str]) -> None:
    """Announce from `count` identities. kubo does not limit the rate of loopback connections."""
    pending = list(range(count))

    async def announce(number: int) -> None:
        network = Libp2pNetwork(sha256(b"false %d" % number).digest(), [])
        half, is_circuit = divmod(number, 2)
        address = f"/ip4/{20 + half // 250}.{half % 250}.0.9/tcp/4411"
        if is_circuit:
            address = f"{relays[half % len(relays)]}/p2p-circuit"
        async with network.run():
            await network.connect_server(f"/ip4/127.0.0.1/tcp/{PORT}/p2p/{server}")
            for key in announcement_keys(NETWORK_ID, _CELL, machine_clock()):
                stream = await network.open_stream(server, KAD_PROTOCOL)
                await stream.send_all(encode_announcement(key, network.peer_id, [address]))
                await stream.close()
                await stream.receive_some()

    async def work() -> None:
        failures = 0
        while pending:
            number = pending.pop()
            try:
                await announce(number)
            except PassbyError:  # an overloaded machine makes a few attempts fail
                if (failures := failures + 1) > _FAILURES_MAX:
                    raise
                pending.append(number)

    async with trio.open_nursery() as nursery:
        for _worker in range(_PLANTED_AT_ONCE):
            nursery.start_soon(work)


def _plant_everywhere(servers: list[Kubo], count: int) -> None:
    relays = [server.address for server in servers[1:]]
    command = (sys.executable, "-m", "tests.routers.flood", "--records", str(count), "--plant")
    planters = [server.inside.start(*command, server.peer_id, *relays) for server in servers]
    assert [planter.wait() for planter in planters] == [0] * len(servers)


def _progress(node: Node) -> Any:
    return Client(Home(node.path), "").call("GET", "/v1/discovery")


def _dials(node: Node) -> int:
    """Return the number of finished dials to supposed neighbours, not to DHT servers."""
    fetch = (
        f"import urllib.request as r; print(r.urlopen('http://{_METRICS}/metrics').read().decode())"
    )
    metrics = node.inside.run("env", "no_proxy=*", sys.executable, "-c", fetch)
    return round(
        sum(map(float, re.findall(r"^passby_dials_total\S* (\S+)", metrics, re.MULTILINE)))
    )


def _peak_memory_mib(node: Node) -> float:
    status = Path(f"/proc/{Home(node.path).daemon_pid()}/status").read_text()
    return round(int(re.findall(r"VmHWM:\s*(\d+)", status)[0]) / 1024, 1)


def _run(net: Lab, folder: Path, server: Kubo, head_start_s: int, watch_s: int) -> dict[str, Any]:
    homes = [new_home(net.house(), folder / name, name, server) for name in ("Anna", "Bo")]
    for node in homes:
        node.run_json("config", "set", "metrics", _METRICS)
    anna, bo = homes
    anna.up()
    time.sleep(head_start_s)
    started_s = time.monotonic()
    bo.up()
    while not any(_progress(node)["found"] for node in homes):
        assert time.monotonic() - started_s < _PATIENCE_S, (anna.log(), bo.log())
        time.sleep(0.25)
    found_s = time.monotonic() - started_s
    time.sleep(max(0, watch_s - found_s))
    result = {
        "found_s": round(found_s, 1),
        "candidates": _progress(bo)["candidates"],
        "dials": _dials(bo),
        "watched_s": round(time.monotonic() - started_s),
        "peak_mib": max(map(_peak_memory_mib, homes)),
    }
    for node in homes:
        node.run_json("down")
    return result


def main() -> None:
    """Publish false DHT provider records, then time how long new nodes take to meet."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    parser.add_argument("--records", type=int, default=1000)
    parser.add_argument("--runs", type=int, default=3, help="runs for each head start")
    parser.add_argument("--head-start", type=int, nargs="+", default=[0, 30], help="in seconds")
    parser.add_argument("--watch", type=int, default=60, help="seconds until dials are counted")
    parser.add_argument("--plant", nargs="+", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.plant:
        trio.run(_plant, options.plant[0], options.records, options.plant[1:])
        return
    with tempfile.TemporaryDirectory(prefix="pb-") as name, lab(folder := Path(name)) as net:
        net.internet.run("ip", "route", "add", "blackhole", "default")
        servers = kubo_network(net, folder)
        _plant_everywhere(servers, options.records)
        for head_start_s in options.head_start:
            results = []
            for number in range(options.runs):
                (homes := folder / f"{head_start_s}-{number}").mkdir()
                results.append(_run(net, homes, servers[0], head_start_s, options.watch))
                print(json.dumps(results[-1]), flush=True)
            summary: dict[str, Any] = {"records": options.records, "head_start_s": head_start_s}
            for figure in ("found_s", "dials", "peak_mib"):
                values = [result[figure] for result in results]
                summary[figure] = {"median": round(median(values), 1), "max": max(values)}
            print(json.dumps(summary), flush=True)


if __name__ == "__main__":
    main()
