"""The demo's script, and the watchdog that cleans up if the demo is killed.

In the main plot, one household offers a quart of brake fluid, a neighbour buys half of it, and a
third node is killed and recovers. Scenes from `trade_scenes` and `inventory_scenes` are played in
between, and every node is audited at the end.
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
from typing import Any, Final

from passby.geo.cells import cell_at, cell_text, ring
from passby.node.clock import machine_clock
from passby.node.features.imports.readers import BadRow, ReadOptions, read_file
from passby.node.features.imports.readers.api_payloads import lot_of
from passby.node.home.config import with_value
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
QUART_ML: Final = 946
HALF_ML: Final = 473
AUDITS_AT_ONCE: Final = 2


class Story:
    """The demo's five nodes and their script. `result` collects the output of `demo --json`.

    Args:
        folder: the directory in which to create the data directories.
        tell: the callback that receives a line of narration for each step.
        guard: the watchdog that stops the nodes if the demo is killed.
        data: a file of additional listings, or None.
        track: a file with a recorded trip for the route scene, or None for the built-in trip.
    """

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
        ]
        self._extra_nodes: list[LocalNode] = []
        self._posted: dict[str, float] = {}
        self.result: dict[str, Any] = {"nodes": len(self.nodes)}

    def play(self) -> None:
        """Start the nodes, play all scenes and finish with an audit of every node."""
        self._connect_nodes()
        self._publish_listings()
        noor, milan, sanne, youssef, famke = self.nodes
        # Start the no-show scene first, so that its deadline passes during the other scenes.
        no_show = NoShow(milan, noor, sanne, self._publish, self._narrate)
        no_show.begin()
        offer, request = self._list_brake_fluid()
        trade = self._agree(offer, request)
        acknowledged = self._kill_node()
        self._hand_over(trade)
        self.result["delivery"] = deliver(milan, youssef, noor, self._publish, self._narrate)
        self._restart_node(acknowledged)
        self.result["passing_by"] = pass_by(famke, sanne, self._trip, self._publish, self._narrate)
        self.result["bottle"] = follow_bottle(
            famke, noor, youssef, (milan, sanne), self._publish, self._narrate
        )
        self.result["shelf"] = fill_shelf(
            sanne, milan, self._folder, self._watch, self._publish, self._narrate
        )
        self.result["no_show"] = no_show.finish()
        self._check_remaining_stock(offer, trade)
        self._audit()

    def leave_half_done(self) -> None:
        """Add offers with photos, and pending trades for the user to answer on the first node."""
        offer_with_photos(self.nodes[1:], self._publish)
        leave_half_done(self.nodes[0], self.nodes[1], self._publish)

    def stop(self) -> list[int | None]:
        """Stop all nodes concurrently and return their exit codes."""
        nodes = [*self.nodes, *self._extra_nodes]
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
            pid for node in (*self.nodes, *self._extra_nodes) if (pid := node.pid) is not None
        )
        self._guard.watch([*node_pids, *others])

    # --- Scenes ----------------------------------------------------------------------------------

    def _connect_nodes(self) -> None:
        for node in self.nodes:
            self._start(node)
        for node in self.nodes:
            node.wait_until_up()
            self._narrate(f"{node.name}'s node is running, in map cell {node.cell}.")
        for node, next_node in zip(self.nodes, (*self.nodes[1:], self.nodes[0]), strict=True):
            node.post("/v1/join", {"address": next_node.get("/v1/invite")["link"]})
            # Set a bootstrap peer, so that the node reconnects after a restart.
            config = node.home.config_path.read_text()
            node.home.write_config(with_value(config, "bootstrap", next_node.address))
        for node in self.nodes:
            wait_for(
                f"{node.name} in step with two neighbours",
                partial(_is_synced, node, 2),
            )
        self._narrate("The five nodes are connected in a ring: each was invited by the next.")

    def _publish_listings(self) -> None:
        reading = ReadOptions(now_ms=machine_clock(), tz=UTC, measure=None, currency="EUR")
        with as_file(files("passby.node.lab.data") / "neighbourhood.jsonld") as shipped:
            drafts = list(read_file(shipped, reading))
        if self._data is not None:
            drafts += read_file(self._data, reading)
        by_name = {node.name: node for node in self.nodes}
        for index, draft in enumerate(drafts):
            if isinstance(draft, BadRow):
                self._narrate(f"Line {draft.line} of the file is left out: {draft.reason}")
                continue
            node = by_name.get(draft.who or "", self.nodes[index % len(self.nodes)])
            self._publish(node, lot_of(draft))
        self._narrate(f"Five households have listed {len(self._posted)} offers and requests.")
        self._measure_propagation()

    def _measure_propagation(self) -> None:
        """Wait until every node has received every listing, and record the propagation times."""
        wait_for(
            "every lot at every node",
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
            f"Every node has seen all of them: half within {p50:.0f} ms, 99 % within {p99:.0f} ms."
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

    def _list_brake_fluid(self) -> tuple[str, str]:
        seller, buyer = self.nodes[0], self.nodes[2]
        now_ms = machine_clock()
        fluid = {"category": "fluids/brake-fluid", "unit": "MLT", "cell": seller.cell}
        offer = self._publish(
            seller,
            {
                **fluid,
                "side": "offer",
                "name": "Brake fluid DOT 4, one quart, opened in spring",
                "amount": QUART_ML,
                "price": {"minor": 800, "per_amount": QUART_ML, "currency": "EUR"},
                "best_before_ms": now_ms + 5 * WEEK_MS,
                "pay": ["cash"],
            },
        )
        self._narrate(
            f"{seller.name} offers a quart ({QUART_ML} ml) of brake fluid, good for five weeks."
        )
        request = self._publish(
            buyer,
            {
                **fluid,
                "side": "request",
                "cell": buyer.cell,
                "name": "Brake fluid DOT 4, half a quart",
                "amount": HALF_ML,
                "price": {"minor": 500, "per_amount": HALF_ML, "currency": "EUR"},
            },
        )
        self._narrate(
            f"{buyer.name}, who lives two map cells away, asks for half of it ({HALF_ML} ml)."
        )
        for node in (seller, buyer):
            match = wait_for(
                f"the match at {node.name}'s node",
                partial(_find_match, node, offer, request),
            )
            self._narrate(
                f"{node.name}'s node finds the match: {match['amount']} ml for "
                f"{match['total_minor'] / 100:.2f} {match['currency']}, "
                f"{match['distance_m']} m away."
            )
        return offer, request

    def _agree(self, offer: str, request: str) -> str:
        seller, buyer = self.nodes[0], self.nodes[2]
        trade = str(buyer.post("/v1/trades", {"lot": offer, "request": request})["id"])
        self._narrate(f"{buyer.name} proposes a trade.")
        seller.wait_for_trade(trade)
        seller.post(f"/v1/trades/{trade}/accept")
        self._narrate(f"{seller.name} accepts, and {HALF_ML} ml are set aside.")
        for node in (seller, buyer):
            node.wait_for_state(trade, "CONFIRMED")
        self._narrate("Both nodes confirm the trade by themselves.")
        return trade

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
        self._narrate(
            f"{victim.name}'s node is killed as by a power cut, just after it has listed a lot."
        )
        return victim.acknowledged

    def _hand_over(self, trade: str) -> None:
        seller, buyer = self.nodes[0], self.nodes[2]
        code = buyer.get(f"/v1/trades/{trade}")["code"]
        self._narrate(
            f"At the door, {buyer.name} tells {seller.name} the four words for the goods: {code}"
        )
        seller.post(f"/v1/trades/{trade}/handover", {"code": code})
        buyer.wait_for_state(trade, "IN_CUSTODY")
        buyer.post(f"/v1/trades/{trade}/receive")
        seller.wait_for_state(trade, "DELIVERED")
        seller.post(f"/v1/trades/{trade}/paid")
        for node in (seller, buyer):
            node.wait_for_state(trade, "SETTLED")
        self._narrate("Handed over, received and paid: the trade is settled on both nodes.")

    def _restart_node(self, acknowledged: list[str]) -> None:
        victim = self.nodes[4]
        self._start(victim)
        victim.wait_until_up()
        own_entries = victim.get("/v1/ledger/log", limit=1000)["entries"]
        lost = set(acknowledged) - {entry["id"] for entry in own_entries}
        wait_for("the same heads at every node", self._heads_agree)
        self.result["restart"] = {"caught_up": True, "acknowledged_lost": len(lost)}
        self._narrate(
            f"{victim.name}'s node runs again; of the {len(acknowledged)} lots that it had "
            f"listed, {len(lost) or 'none'} are lost."
        )

    def _heads_agree(self) -> bool:
        heads = [
            {head["author"]: head["id"] for head in node.get("/v1/ledger/heads")["heads"]}
            for node in self.nodes
        ]
        return all(
            len(node_heads) == len(self.nodes) and node_heads == heads[0] for node_heads in heads
        )

    def _check_remaining_stock(self, offer: str, trade: str) -> None:
        remaining: set[int] = set()
        for node in self.nodes:
            listing = next(
                lot
                for lot in node.get("/v1/book", category="fluids", limit=1000)["lots"]
                if lot["id"] == offer
            )
            remaining.add(listing["remaining"])
        if len(remaining) != 1:
            raise LocalError(f"The nodes differ about what is left: {sorted(remaining)} ml.")
        trade_details = self.nodes[2].get(f"/v1/trades/{trade}")
        left_ml = remaining.pop()
        self.result["trade"] = {
            "id": trade,
            "state": trade_details["state"],
            "lot_ml": QUART_ML,
            "taken_ml": trade_details["legs"][0]["amount"],
            "remaining_ml": left_ml,
        }
        self._narrate(
            f"{left_ml} ml of the brake fluid stay on offer; all five nodes say the same."
        )

    def _audit(self) -> None:
        with ThreadPoolExecutor(AUDITS_AT_ONCE) as pool:
            reports = list(pool.map(LocalNode.audit, self.nodes))
        self.result["audit"] = {
            "exit": max(report["exit"] for report in reports),
            "chains": sum(report["chains"] for report in reports),
            "entries": sum(report["entries"] for report in reports),
        }
        audited = self.result["audit"]
        verdict = "nothing is wrong" if audited["exit"] == 0 else f"exit {audited['exit']}"
        self._narrate(
            f"Every node checks all that it holds: {audited['chains']} chains with "
            f"{audited['entries']} entries, {verdict}."
        )


def _is_synced(node: LocalNode, peers: int) -> bool:
    return sum(bool(peer["synced"]) for peer in node.get("/v1/peers")["peers"]) >= peers


def _find_match(node: LocalNode, offer: str, request: str) -> dict[str, Any] | None:
    for match in node.get("/v1/matches", limit=100)["matches"]:
        if match["offer"]["id"] == offer and match["request"]["id"] == request:
            result: dict[str, Any] = match
            return result
    return None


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
