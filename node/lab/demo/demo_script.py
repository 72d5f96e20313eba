"""The demo's script, and the watchdog that cleans up if the demo is killed.

The script starts with `founding_story`. A crash, the scenes from `trade_scenes` and
`inventory_scenes` and a forged proof follow with one line each, and the ledgers are audited at
the end.
"""

from __future__ import annotations

import subprocess
import time
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from datetime import UTC
from functools import partial
from importlib.resources import as_file, files
from pathlib import Path
from typing import Any, ClassVar, Final

from passby.geo.cells import cell_at, cell_text, ring
from passby.node.clock import machine_clock
from passby.node.features.imports.readers import BadRow, ReadOptions, read_file
from passby.node.features.imports.readers.api_payloads import lot_of
from passby.node.home.config import with_value
from passby.node.lab.demo import _steps
from passby.node.lab.demo.founding_story import (
    HALF_ML,  # noqa: F401 - a public name of this module
    QUART_ML,  # noqa: F401 - a public name of this module
    UTRECHT,
    Cast,
    FoundingStory,
    save_search,
    wait_for_notification,
)
from passby.node.lab.demo.inventory_scenes import fill_shelf, follow_bottle
from passby.node.lab.demo.local_cluster import LocalNode, Tell, free_ports, wait_for
from passby.node.lab.demo.trade_scenes import (
    NoShow,
    deliver,
    leave_half_done,
    offer_with_photos,
    pass_by,
    real_trip,
)
from passby.protocol.errors import LocalError

AMSTERDAM: Final = (52.375, 4.884)
"""Latitude and longitude of the Jordaan district, around which the demo's households live."""
NAMES: Final = ("Noor", "Milan", "Sanne", "Youssef", "Famke")
WEEK_MS: Final = 7 * 24 * 3600 * 1000
AUDITS_AT_ONCE: Final = 2
_SELLERS_ADDRESS: Final = "Noordermarkt, Amsterdam"


class Story:
    """The demo's nodes and their script.

    Args:
        folder: the directory in which to create the data directories.
        tell: the callback that receives a line of narration for each step.
        guard: the watchdog that stops the nodes if the demo is killed.
        data: a file of additional listings, or None.
        track: a file with a recorded trip for the route scene, or None for the built-in trip.

    Attributes:
        nodes: the five households in Amsterdam.
        cast: the nodes of the main story, which adds the user and a neighbour in Utrecht.
        result: the output of `dev demo --json`.
    """

    _households: ClassVar[tuple[str, ...]] = NAMES
    """The names of the households that get a node."""

    def __init__(
        self, folder: Path, tell: Tell, guard: DemoGuard, data: Path | None, track: Path | None
    ) -> None:
        self._trip = real_trip(track)
        self._narrate = tell
        self._guard = guard
        self._data = data
        self._folder = folder
        surrounding = ring(cell_at(*AMSTERDAM), 1)
        ports = free_ports(len(NAMES))
        # Order the six surrounding cells so that consecutive households are adjacent.
        cells = _ring_order(surrounding)[: len(NAMES)]
        self.nodes = [
            LocalNode(folder / name.lower(), name, cell_text(cell), port, machine_clock())
            for name, cell, port in zip(NAMES, cells, ports, strict=True)
            if name in self._households
        ]
        driver, next_door = (
            LocalNode(
                folder / name.lower(), name, cell_text(cell_at(*UTRECHT)), port, machine_clock()
            )
            for name, port in zip(("Robin", "Bo"), free_ports(2), strict=True)
        )
        noor, milan, *_others, famke = self.nodes
        self.cast = Cast(driver, next_door, seller=noor, car_owner=milan, maker=famke)
        self.all_nodes = [*self.nodes, driver, next_door]
        self._extra_nodes: list[LocalNode] = []
        self._posted: dict[str, float] = {}
        self.result: dict[str, Any] = {"nodes": len(self.all_nodes)}

    def play(self) -> None:
        """Start the nodes, play all scenes and finish with an audit."""
        self.start()
        self._play_main_story()
        self._narrate("Meanwhile, in Amsterdam:")
        self._play_short_scenes()
        self._narrate("Finally, anyone can check the records:")
        self._check_proof()
        self._audit("- Audit: ")

    def start(self) -> None:
        """Start the nodes and connect them."""
        self._narrate(
            f"Starting {len(self.all_nodes)} nodes on this computer.\n"
            f"The demo runs each “NAME$” command with --home {self._folder / 'NAME'}"
        )
        _configure(self.cast.seller, "place", _SELLERS_ADDRESS)
        for node in self.all_nodes:
            self._start(node)
        for node in self.all_nodes:
            node.wait_until_up()
        for node, next_node in zip(self.nodes, (*self.nodes[1:], self.nodes[0]), strict=True):
            _join(node, next_node)
        driver, next_door = self.cast.driver, self.cast.next_door
        _join(next_door, driver)
        # Bids and addresses need a direct connection, because no node here provides a mailbox.
        for node in self.nodes:
            driver.post("/v1/join", {"address": node.address})
        for node in self.nodes:
            wait_for(f"three synced peers on {node.name}'s node", partial(_is_synced, node, 3))
        self._narrate(f"You are {driver.name}, and live in Utrecht next door to {next_door.name}.")

    def leave_half_done(self) -> str:
        """Add offers with photos and pending trades, including a new match on the driver's route.

        Returns the text of the driver's notification about that match.
        """
        driver = self.cast.driver
        driver.post("/v1/news/seen")
        save_search(driver, "Frying pan", "H87", 1)
        frying_pan, *_others = offer_with_photos(self.nodes, self._publish)
        leave_half_done(self.nodes[0], self.nodes[1], self._publish)
        return wait_for_notification(driver, "route", frying_pan)

    def stop(self) -> list[int | None]:
        """Stop all nodes concurrently and return their exit codes."""
        nodes = [*self.all_nodes, *self._extra_nodes]
        with ThreadPoolExecutor(len(nodes)) as pool:
            return list(pool.map(LocalNode.stop, nodes))

    def start_beside(self, nodes: Iterable[LocalNode]) -> None:
        """Start extra nodes that take no part in the demo script but are stopped along with it."""
        for node in nodes:
            self._extra_nodes.append(node)
            self._start(node)

    def _start(self, node: LocalNode) -> None:
        node.start()
        self._watch([])

    def _watch(self, others: list[int]) -> None:
        """Register the PIDs of all running nodes, and the `others`, with the watchdog."""
        node_pids = (
            pid for node in (*self.all_nodes, *self._extra_nodes) if (pid := node.pid) is not None
        )
        self._guard.watch([*node_pids, *others])

    # --- Scenes ----------------------------------------------------------------------------------

    def _play_main_story(self) -> None:
        story = FoundingStory(self.cast, self._publish, self._narrate)
        self.result["trade"] = story.play()
        self.result["story"] = story.result

    def _play_short_scenes(self) -> None:
        def narrate(line: str) -> None:
            self._narrate(f"- {line}")

        noor, milan, sanne, youssef, famke = self.nodes
        publish, result = self._publish, self.result
        self._publish_listings()
        # Start the no-show scene first, so that its deadline passes during the other scenes.
        no_show = NoShow(milan, noor, sanne, publish, narrate)
        no_show.begin()
        acknowledged = self._kill_node()
        result["delivery"] = deliver(milan, youssef, noor, publish, narrate)
        self._start(famke)
        result["shelf"] = fill_shelf(sanne, milan, self._folder, self._watch, publish, narrate)
        result["no_show"] = no_show.finish()
        self._check_recovery(acknowledged)
        result["passing_by"] = pass_by(famke, sanne, self._trip, publish, narrate)
        result["bottle"] = follow_bottle(famke, noor, youssef, (milan, sanne), publish, narrate)

    def _publish_listings(self) -> None:
        reading = ReadOptions(now_ms=machine_clock(), tz=UTC, measure=None, currency="EUR")
        with as_file(files("passby.node.lab.data") / "neighbourhood.jsonld") as shipped:
            drafts = list(read_file(shipped, reading))
        if self._data is not None:
            drafts += read_file(self._data, reading)
        self._posted.clear()
        by_name = {node.name: node for node in self.nodes}
        for index, draft in enumerate(drafts):
            if isinstance(draft, BadRow):
                self._narrate(f"- Skipped line {draft.line} of the file: {draft.reason}")
                continue
            node = by_name.get(draft.who or "", self.nodes[index % len(self.nodes)])
            self._publish(node, lot_of(draft))
        self._measure_propagation()

    def _measure_propagation(self) -> None:
        """Wait until every node has received every listing, and record the propagation times."""
        wait_for(
            "every listing on every node",
            lambda: all(node.heard.keys() >= self._posted.keys() for node in self.nodes),
        )
        delays_ms = sorted(
            (node.heard[lot] - at_s) * 1000
            for lot, at_s in self._posted.items()
            for node in self.nodes
        )
        self.result["lots_posted"] = len(self._posted)
        self.result["lots_seen_everywhere"] = True
        self.result["propagation_ms"] = {
            "p50": round(delays_ms[len(delays_ms) // 2], 1),
            "p99": round(delays_ms[len(delays_ms) * 99 // 100], 1),
        }
        p50, p99 = self.result["propagation_ms"].values()
        self._narrate(
            f"- Gossip: {len(self._posted)} listings reach all {len(self.nodes)} households, "
            f"half within {p50:.0f} ms and 99% within {p99:.0f} ms."
        )

    def _publish(self, node: LocalNode, lot: dict[str, Any]) -> str:
        """Publish a listing, record the time for measuring propagation and return its ID."""
        started_s = time.monotonic()
        (result,) = node.post("/v1/lots", {"lots": [lot]})["results"]
        if "error" in result:
            raise LocalError(result["error"]["message"], result["error"]["hint"])
        lot_id = str(result["id"])
        node.acknowledged.append(lot_id)
        self._posted[lot_id] = started_s
        return lot_id

    def _kill_node(self) -> list[str]:
        """Kill a node just after it accepts a listing, and return the IDs of all its listings."""
        victim = self.nodes[4]
        self._publish(
            victim,
            {
                "side": "offer",
                "name": "Bicycle pump, hardly used",
                "category": "tools/bicycle",
                "unit": "H87",
                "amount": 1,
                "price": {"minor": 0, "per_amount": 1, "currency": "EUR"},
                "cell": victim.cell,
            },
        )
        victim.kill()
        return victim.acknowledged

    def _check_recovery(self, acknowledged: list[str]) -> None:
        victim = self.nodes[4]
        victim.wait_until_up()
        own_entries = victim.get("/v1/ledger/log", limit=1000)["entries"]
        lost = set(acknowledged) - {entry["id"] for entry in own_entries}
        wait_for("the same heads on every node", partial(_heads_agree, self.nodes))
        self.result["restart"] = {"caught_up": True, "acknowledged_lost": len(lost)}
        self._narrate(
            f"- Crash: {victim.name}'s node is killed just after publishing. It restarts and "
            f"catches up, having lost {len(lost)} of its {len(acknowledged)} listings."
        )

    def _check_proof(self) -> None:
        """Export the driver's trade, and verify both the file and a copy with one bit changed."""
        driver = self.cast.driver
        genuine, forged = self._folder / "trade.proof", self._folder / "forged.proof"
        export = driver.run_command("proof", self.result["trade"]["id"], "--out", str(genuine))
        if export.returncode:
            raise LocalError("Could not export the proof.", export.stderr.decode(errors="replace"))
        content = bytearray(genuine.read_bytes())
        content[len(content) // 2] ^= 1
        forged.write_bytes(content)
        verify = partial(driver.run_command, "audit", "--bundle")
        with ThreadPoolExecutor(AUDITS_AT_ONCE) as pool:
            genuine_exit, forged_exit = (
                process.returncode for process in pool.map(verify, (str(genuine), str(forged)))
            )
        self.result["proof"] = {"exit": genuine_exit, "forged_exit": forged_exit}
        self._narrate(
            f"- Proof: your trade, exported as a file of {len(content):,} bytes, "
            f"{'fails' if genuine_exit else 'passes'} an offline audit. "
            f"A copy with one bit changed {'fails' if forged_exit else 'passes'}."
        )

    def _audit(self, introduction: str) -> None:
        # The driver's neighbour stores no chains from Amsterdam, so his audit would be incomplete.
        nodes = [*self.nodes, self.cast.driver]
        wait_for("the same heads on every node", partial(_heads_agree, nodes))
        with ThreadPoolExecutor(AUDITS_AT_ONCE) as pool:
            reports = list(pool.map(LocalNode.audit, nodes))
        self.result["audit"] = {
            "exit": max(report["exit"] for report in reports),
            "chains": sum(report["chains"] for report in reports),
            "entries": sum(report["entries"] for report in reports),
        }
        lines = [f"{introduction}you and the people in Amsterdam each audit your own ledger:"]
        for node, report in zip(nodes, reports, strict=True):
            verdict = f"Exit code {report['exit']}" if report["exit"] else "No problems found"
            lines.append(_steps.command_line(node, "audit"))
            lines.append(f"{report['entries']:,} entries. {verdict}.")
        self._narrate("\n".join(lines))


def _join(node: LocalNode, inviter: LocalNode) -> None:
    node.post("/v1/join", {"address": inviter.get("/v1/invite")["link"]})
    # Set a bootstrap peer, so that the node reconnects after a restart.
    _configure(node, "bootstrap", inviter.address)


def _configure(node: LocalNode, setting: str, value: str) -> None:
    node.home.write_config(with_value(node.home.config_path.read_text(), setting, value))


def _heads_agree(nodes: list[LocalNode]) -> bool:
    """Return whether the nodes all store the same heads of each other's chains."""
    authors = {node.get("/v1/id")["author"] for node in nodes}
    heads = [
        {
            head["author"]: head["id"]
            for head in node.get("/v1/ledger/heads")["heads"]
            if head["author"] in authors
        }
        for node in nodes
    ]
    return all(node_heads.keys() == authors and node_heads == heads[0] for node_heads in heads)


def _is_synced(node: LocalNode, peers: int) -> bool:
    return sum(bool(peer["synced"]) for peer in node.get("/v1/peers")["peers"]) >= peers


def _ring_order(cells: tuple[int, ...]) -> list[int]:
    """Order the cells of an H3 ring so that each is adjacent to the next."""
    remaining = list(cells)
    circle = [remaining.pop(0)]
    while remaining:
        next_cell = next(cell for cell in remaining if cell in ring(circle[-1], 1))
        remaining.remove(next_cell)
        circle.append(next_cell)
    return circle


# --- Watchdog that stops the nodes however the demo ends -----------------------------------------
#
# After SIGKILL or a closed terminal, the demo cannot stop its nodes, which run in their own
# sessions. A shell therefore waits on a pipe from the demo, and cleans up when it reads end of
# file.

_WATCHDOG_SCRIPT: Final = """
while read -r line; do nodes=$line; done
for node in $nodes; do kill "$node"; done
left=100
for node in $nodes; do
    while [ $left -gt 0 ] && kill -0 "$node"; do left=$((left - 1)); sleep 0.2; done
done
for node in $nodes; do kill -9 "$node"; done
rm -rf "$1"
"""
"""The watchdog's shell script. Each input line replaces the list of PIDs to stop.

A node may take 10 s to shut down, so the script waits up to 20 s before sending SIGKILL.
"""


class DemoGuard:
    """A watchdog process that stops the nodes and removes `folder` if the demo dies."""

    def __init__(self, folder: Path) -> None:
        self._shell = subprocess.Popen(  # noqa: S603 - our own script and directory
            ["/bin/sh", "-c", _WATCHDOG_SCRIPT, "passby-demo-guard", str(folder)],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )

    def watch(self, pids: Iterable[int]) -> None:
        """Replace the list of processes that the watchdog stops if the demo dies."""
        if self._shell.stdin is not None:
            with suppress(BrokenPipeError):  # the demo can run without it
                self._shell.stdin.write((" ".join(map(str, pids)) + "\n").encode())
                self._shell.stdin.flush()

    def dismiss(self) -> None:
        """Terminate the watchdog without triggering its cleanup."""
        self._shell.kill()
        self._shell.wait()
        if self._shell.stdin is not None:
            self._shell.stdin.close()
