"""A victim in a process of its own, an honest neighbour in another, and attackers here, over TCP.

What is attacked is what people run: `passby up` on a real home. The test looks at it from without,
by its API and by what the system says of its process.
"""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager
from hashlib import sha256
from pathlib import Path
from typing import Any, Final

import trio
from tests.node.networks import eventually
from tests.node.street import HOME

from passby.geo.cells import cell_text, topic_cell
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.node.net_libp2p import Libp2pNetwork
from passby.node.network.interface import PeerId
from passby.protocol.errors import LocalError
from passby.protocol.gossip_topics import topic_for

# isort: split
from libp2p.peer.id import ID

MIB: Final = 2**20
GROWTH_MAX: Final = 64 * MIB
TOPIC: Final = topic_for(topic_cell(HOME))
EGGS: Final[dict[str, Any]] = {
    "side": "offer",
    "name": "Six eggs",
    "category": "food/eggs",
    "unit": "H87",
    "amount": 6,
    "price": {"minor": 200, "per_amount": 6, "currency": "EUR"},
}


class Pair:
    """Ann, whom everybody attacks, and Ben, who trades with her meanwhile."""

    def __init__(self, ann: LocalNode, ben: LocalNode) -> None:
        self.ann = ann
        self.ben = ben
        self.peak = 0
        """What Ann's process takes at most, bytes, when nobody attacks."""

    @property
    def peer_id(self) -> PeerId:
        return self.ann.address.rpartition("/p2p/")[2]

    @property
    def port(self) -> int:
        return int(self.ann.address.split("/")[4])

    def trade(self) -> None:
        """Play a trade between the two from the offer to the receipt for the money."""
        ann, ben = self.ann, self.ben
        (listed,) = ann.post("/v1/lots", {"lots": [EGGS]})["results"]
        lot = listed["id"]
        trade = wait_for("the lot at Ben's", lambda: _proposed(ben, lot))
        path = f"/v1/trades/{trade}"
        wait_for("the propose at Ann's", lambda: _state(ann, path) == "PROPOSED")
        ann.post(f"{path}/accept")
        for node in (ann, ben):
            wait_for("the agreement", lambda node=node: _state(node, path) == "CONFIRMED")
        ann.post(f"{path}/handover", {"code": ben.get(path)["code"]})
        wait_for("the goods", lambda: _state(ben, path) == "IN_CUSTODY")
        ben.post(f"{path}/receive")
        wait_for("the receipt", lambda: _state(ann, path) == "DELIVERED")
        ann.post(f"{path}/paid")
        for node in (ann, ben):
            wait_for("the end", lambda node=node: _state(node, path) == "SETTLED")

    def peers(self) -> set[str]:
        """Return whom Ann is connected with."""
        return {peer["peer_id"] for peer in self.ann.get("/v1/peers")["peers"]}

    async def has_cut_off(self, *attackers: Libp2pNetwork) -> None:
        """Wait until Ann has ended the connection of each."""
        ids = {attacker.peer_id for attacker in attackers}
        with trio.fail_after(120):
            while ids & await trio.to_thread.run_sync(self.peers):  # noqa: ASYNC110  # by the API
                await trio.sleep(0.1)

    @asynccontextmanager
    async def withstands(self) -> AsyncIterator[None]:
        """Hold that a trade goes all the way while the block attacks, and another one after it.

        The process is the same, and it never took GROWTH_MAX more memory than it does at most
        when it plays a trade in peace.
        """
        pid = self.ann.pid
        assert pid is not None
        forget_peak(pid)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(trio.to_thread.run_sync, self.trade)
            yield
        await trio.to_thread.run_sync(self.trade)
        assert self.ann.pid == pid
        assert memory(pid, "VmHWM") - self.peak < GROWTH_MAX


def memory(pid: int, what: str = "VmRSS") -> int:
    """Return what the system says of a process' memory, bytes."""
    for line in Path(f"/proc/{pid}/status").read_text(encoding="ascii").splitlines():
        if line.startswith(f"{what}:"):
            return int(line.split()[1]) * 1024
    raise AssertionError(f"the system says nothing of {what}")


def forget_peak(pid: int) -> None:
    """Let the system reckon a process' highest memory from now on."""
    Path(f"/proc/{pid}/clear_refs").write_text("5", encoding="ascii")


def _state(node: LocalNode, path: str) -> str:
    try:
        return str(node.get(path)["state"])
    except LocalError:
        return ""


def _proposed(node: LocalNode, lot: str) -> str | None:
    try:
        return str(node.post("/v1/trades", {"lot": lot, "amount": 6})["id"])
    except LocalError:
        return None


@contextmanager
def pair(folder: Path) -> Iterator[Pair]:
    """Start both, joined by an invite; at the end each must leave as it was asked to."""
    now_ms = time.time_ns() // 1_000_000
    ann, ben = (
        LocalNode(folder / name, name, cell_text(HOME), port, now_ms)
        for name, port in zip(("ann", "ben"), free_ports(2), strict=True)
    )
    for each in (ann, ben):
        each.start()
    try:
        for each in (ann, ben):
            each.wait_until_up()
        ben.post("/v1/join", {"address": ann.get("/v1/invite")["link"]})
        wait_for("sync", lambda: ann.get("/v1/status")["chains"] == 2)
        both = Pair(ann, ben)
        both.trade()
        assert ann.pid is not None
        both.peak = memory(ann.pid, "VmHWM")
        yield both
    finally:
        codes = [ann.stop(), ben.stop()]
    assert codes == [0, 0]
    said = ann.home.log_path.read_text(encoding="utf-8", errors="replace").splitlines()
    assert not [line for line in said if "a bug" in line or "Traceback" in line]


def stranger(name: str, victim: PeerId | None = None) -> Libp2pNetwork:
    """Make a peer; with an id below the victim's, as who opens a sync stream must have."""
    for number in range(1000):
        network = Libp2pNetwork(
            sha256(f"{name} {number}".encode()).digest(), ["/ip4/127.0.0.1/tcp/0"]
        )
        if victim is None or network.peer_id < victim:
            return network
    raise AssertionError("no key found")


@asynccontextmanager
async def attacker(both: Pair, name: str, *, hears: bool = True) -> AsyncIterator[Libp2pNetwork]:
    """Connect a stranger to Ann, subscribed to her topic or not."""
    network = stranger(name, both.peer_id)
    async with network.run():
        if hears:
            await network.subscribe(TOPIC)
        # Not `connect`, and no address kept: it would be back as soon as it is cut off.
        await network._dial(both.ann.address)
        network._swarm.peerstore.clear_addrs(ID.from_base58(both.peer_id))
        await eventually(lambda: both.peer_id in network.peers())
        yield network
