"""Gives a node three unreachable peers and a wrong clock, and prints its diagnostics as JSON.

Run this only in an empty network namespace, because it adds a firewall rule.
"""

from __future__ import annotations

import json
import runpy
import subprocess
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from passby.geo.cells import cell_at, cell_text
from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, wait_for

ABSENT_PEER = "12D3KooWLFsdTGLCrqZ5432iEXVRgYEaUMnk8Cs4bzDzo4v6szAc"
ADDRESSES = {
    "refused": "/ip4/127.0.0.1/tcp/5001",
    "timeout": "/ip4/127.0.0.1/tcp/5002",
    "dns": "/dns4/no-such-host.invalid/tcp/4411",
}
_FIREWALL = """
table inet test {
    chain input {
        type filter hook input priority 0
        tcp dport 5002 drop
    }
}
"""


def _passby(node: LocalNode, *arguments: str) -> str:
    command = [sys.executable, "-m", "passby.node.cli", "--home", str(node.home.path), *arguments]
    result = subprocess.run(command, capture_output=True, text=True, check=False)
    return result.stdout + result.stderr


def _run(folder: Path) -> dict[str, object]:
    subprocess.run(["nft", "-f", "-"], input=_FIREWALL, text=True, check=True)  # noqa: S607
    cell = cell_text(cell_at(52.375, 4.884))
    ann = LocalNode(folder / "ann", "Ann", cell, 4411, machine_clock())
    ben = LocalNode(folder / "ben", "Ben", cell, 4412, machine_clock())
    _passby(ann, "config", "set", "metrics", "127.0.0.1:4482")
    ann.start("tests.node.daemon.broken_setups", "fast-clock")
    ben.start()
    try:
        ann.wait_until_up()
        ben.wait_until_up()
        with ThreadPoolExecutor() as pool:
            joins = {
                cause: pool.submit(_passby, ann, "join", f"{address}/p2p/{ABSENT_PEER}")
                for cause, address in ADDRESSES.items()
            }
            invite = ben.get("/v1/invite")["link"]
            ann.post("/v1/join", {"address": ben.address})
        wait_for("the clock warning", lambda: "clock_fault" in ann.home.log_path.read_text())
        wait_for("Ben's version", lambda: ann.get("/v1/peers")["peers"][0]["version"])
        report: dict[str, object] = {
            "ben": ben.address.rpartition("/")[2],
            "joins": {cause: join.result() for cause, join in joins.items()},
            "peers": _passby(ann, "peers"),
            "by_name": _passby(ann, "logs", "--peer", "ben"),
        }
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            "http://127.0.0.1:4482/metrics"
        ) as response:
            report["metrics"] = response.read().decode()
        ben.stop()
        wait_for("the disconnect", lambda: not ann.get("/v1/peers")["peers"])
        report["invite_join"] = _passby(ann, "join", invite)
    finally:
        ann.stop()
        ben.stop()
    return {**report, "log": _passby(ann, "logs", "--json", "--lines", "0")}


if __name__ == "__main__":
    if sys.argv[1] == "fast-clock":  # run the CLI with a clock that is ten minutes ahead
        del sys.argv[1]
        real_time_ns = time.time_ns
        time.time_ns = lambda: real_time_ns() + 600 * 10**9
        runpy.run_module("passby.node.cli", run_name="__main__")
    else:
        json.dump(_run(Path(sys.argv[1])), sys.stdout)
