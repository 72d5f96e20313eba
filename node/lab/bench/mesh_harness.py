"""Workload, topology, delivery statistics and worker protocol of the mesh benchmarks."""

from __future__ import annotations

import json
import random
import sys
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from itertools import combinations
from typing import Any, Final, Protocol, TypeVar

import trio

from passby.geo.cells import topic_cell
from passby.ledger.entry_drafts import Change, Draft, OpenStock
from passby.protocol.entry import Entry
from passby.protocol.entry_types import EntryType
from passby.protocol.payloads import Note, Offer, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

HOME: Final = 0x881F_B466_25FF_FFF
"""The H3 cell of all mesh nodes. Sharing one cell makes every node store every chain."""
_TOPIC: Final = topic_cell(HOME)
_CYCLE_NODES_MIN: Final = 5
_OFFER_SHARE, _REQUEST_SHARE = 0.2, 0.1

SaidEntry = tuple[int, int, float]
"""An entry that was written: (author's node number, seq, Unix ms just before writing)."""
SeenHead = tuple[int, int, int, float]
"""A range of received entries: (author's number, first seq, last seq, Unix ms when stored)."""


class MeshAuthor:
    """Generates one author's random unsigned entries: offers, requests and stock adjustments."""

    def __init__(self, number: int, until_ms: int) -> None:
        self._rng = random.Random(number)  # noqa: S311 - reproducible workload
        self._until_ms = until_ms
        self._lot: tuple[int, bytes] | None = None
        self._remaining = 0

    def next(self) -> Draft:
        roll = self._rng.random()
        if self._lot is None or roll < _OFFER_SHARE:
            return self._offer()
        if roll < _OFFER_SHARE + _REQUEST_SHARE:
            return Draft(
                EntryType.REQUEST,
                facts=(_TOPIC, self._until_ms),
                payload=encode_payload(Note(text="Wanted: a bicycle pump for an afternoon")),
            )
        lot_seq, lot_id = self._lot
        self._remaining += self._rng.randrange(1, 100)
        return Draft(
            EntryType.ADJUST,
            refs=(lot_id,),
            payload=encode_payload(Note(text="Found some more under the tree.")),
            move=Change(lot_seq, self._remaining),
        )

    def said(self, draft: Draft, entry: Entry) -> None:
        """Record that the unsigned `draft` was appended to the ledger as `entry`.

        Later drafts can then adjust the stock of an offer. Other drafts may have been generated
        since `draft`.
        """
        if isinstance(draft.move, OpenStock):
            self._lot, self._remaining = (entry.seq, entry.id), draft.move.amount

    def _offer(self) -> Draft:
        offer = Offer(
            name="Apples from the garden, a basket",
            category="food/fruit",
            unit=Unit.GRAM,
            price=Price(150, 1000, "EUR"),
            cell=HOME,
            text="Boskoop, unsprayed, picked this morning",
        )
        return Draft(
            EntryType.OFFER,
            facts=(_TOPIC, self._until_ms),
            payload=encode_payload(offer),
            move=OpenStock(self._rng.randrange(500, 20_000)),
        )


def mesh_edges(nodes: int, seed: int) -> list[tuple[int, int]]:
    """Return the edges of a random mesh in which every node has four peers.

    The mesh consists of two edge-disjoint cycles through all nodes, or is a complete graph if there
    are fewer than five nodes. Each edge is (dialling node, target node).
    """
    if nodes < _CYCLE_NODES_MIN:
        return list(combinations(range(nodes), 2))
    rng = random.Random(seed)  # noqa: S311 - reproducible topology
    while True:
        edges: list[tuple[int, int]] = []
        for _ in range(2):
            order = rng.sample(range(nodes), nodes)
            edges += [
                (min(pair), max(pair)) for pair in zip(order, (*order[1:], order[0]), strict=True)
            ]
        if len(set(edges)) == len(edges):
            return edges


def outcome(
    nodes: int,
    start_ms: float,
    seconds: float,
    made: Iterable[SaidEntry],
    arrived: Mapping[int, Sequence[SeenHead]],
    cpu_s: float,
) -> dict[str, Any]:
    """Return the achieved rate, delivery ratio, latency and CPU cost of one load test.

    If nothing was delivered, the result has only `entries_per_s` and `delivery`, both zero.

    Args:
        nodes: the number of nodes. Each entry should reach all nodes except its author's.
        start_ms: the start of the load, in Unix milliseconds.
        seconds: the planned duration. The actual duration is used if entries were written late.
        made: the entries that were written.
        arrived: the ranges of entries that each node received, by node number.
        cpu_s: the CPU seconds that all processes used until the end of the drain period.
    """
    written_ms = {(author, seq): at_ms for author, seq, at_ms in made}
    late_s = (max(written_ms.values(), default=start_ms) - start_ms) / 1000
    latencies_ms: list[float] = []
    for ranges in arrived.values():
        first_ms: dict[tuple[int, int], float] = {}
        for author, from_seq, to_seq, at_ms in ranges:
            for seq in range(from_seq, to_seq + 1):
                if (author, seq) in written_ms:
                    first_ms.setdefault((author, seq), at_ms)
        latencies_ms += [at_ms - written_ms[key] for key, at_ms in first_ms.items()]
    latencies_ms.sort()
    expected = len(written_ms) * (nodes - 1)
    if not latencies_ms:
        return {"entries_per_s": 0.0, "delivery": 0.0}
    return {
        "entries_per_s": round(len(written_ms) / max(seconds, late_s), 1),
        "delivery": len(latencies_ms) / expected,
        "p50_ms": round(latencies_ms[len(latencies_ms) // 2]),
        "p99_ms": round(latencies_ms[int(len(latencies_ms) * 0.99)]),
        "cpu_us_per_delivery": round(1e6 * cpu_s / len(latencies_ms)),
    }


# --- Worker protocol, shared by passby nodes and baseline nodes ----------------------------------
#
# A worker process reads one line of JSON that says which nodes to start, and replies with their
# addresses. It then reads commands from stdin, one line of JSON each, and replies to each with one
# line. It exits when stdin is closed.


class MeshMember(Protocol):
    """The interface that `serve` needs from a passby node or a baseline GossipSub node."""

    number: int
    made: list[SaidEntry]
    arrived: list[SeenHead]

    @property
    def address(self) -> str:
        """The multiaddr on which the node listens."""

    async def live(self, *, task_status: trio.TaskStatus[None]) -> None:
        """Run the node until cancelled, reporting to `task_status` once it has started."""

    async def join(self, address: str) -> None:
        """Connect to the node at `address`."""

    async def load(self, start_s: float, per_s: float, seconds: float) -> None:
        """Publish `per_s` entries a second from Unix time `start_s`, randomly over `seconds`."""


N = TypeVar("N", bound=MeshMember)


async def _unknown_command(_nodes: object, command: str, _args: dict[str, Any]) -> Any:
    raise AssertionError(command)


async def serve(
    nodes: Sequence[N],
    do_more: Callable[[Sequence[N], str, dict[str, Any]], Awaitable[Any]] = _unknown_command,
) -> None:
    """Start the nodes and execute JSON commands from stdin until it is closed.

    Args:
        nodes: the nodes of this worker process.
        do_more: the handler for commands other than "join", "load" and "take".
    """
    async with trio.open_nursery() as nursery:
        for node in nodes:
            await nursery.start(node.live)
        _reply({node.number: node.address for node in nodes})
        while line := await trio.to_thread.run_sync(sys.stdin.readline):
            command = json.loads(line)
            _reply(await _execute(nodes, do_more, command.pop("do"), command))
        nursery.cancel_scope.cancel()


async def _execute(
    nodes: Sequence[N],
    fallback: Callable[[Sequence[N], str, dict[str, Any]], Awaitable[Any]],
    command: str,
    args: dict[str, Any],
) -> Any:
    match command:
        case "join":
            by_number = {node.number: node for node in nodes}
            for number, address in args["dial"]:
                await by_number[number].join(address)
        case "load":
            async with trio.open_nursery() as nursery:
                for node in nodes:
                    nursery.start_soon(node.load, args["start_s"], args["per_s"], args["seconds"])
        case "take":
            return {node.number: (node.made, node.arrived) for node in nodes}
        case _:
            return await fallback(nodes, command, args)
    return None


def _reply(value: Any) -> None:
    sys.stdout.write(json.dumps(value) + "\n")
    sys.stdout.flush()
