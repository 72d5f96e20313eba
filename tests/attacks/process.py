"""A victim and an honest peer in separate processes, attacked from the test over TCP.

The victim is a real `passby up` with a real data directory. The test observes it from outside,
through its API and the operating system's process statistics.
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
    """Ann, the victim, and Ben, who trades with her during the attack."""

    def __init__(self, ann: LocalNode, ben: LocalNode) -> None:
        self.ann = ann
        self.ben = ben
        self.peak = 0
        """The peak memory of Ann's process before any attack, in bytes."""

    @property
    def peer_id(self) -> PeerId:
        return self.ann.address.rpartition("/p2p/")[2]

    @property
    def port(self) -> int:
        return int(self.ann.address.split("/")[4])

    def trade(self) -> None:
        """Run a trade between the two honest nodes, from the offer to the payment receipt."""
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
        """Return the ids of the victim's connected peers."""
        return {peer["peer_id"] for peer in self.ann.get("/v1/peers")["peers"]}

    async def has_cut_off(self, *attackers: Libp2pNetwork) -> None:
        """Wait until the victim has disconnected every attacker."""
        ids = {attacker.peer_id for attacker in attackers}
        with trio.fail_after(120):
            while ids & await trio.to_thread.run_sync(self.peers):  # noqa: ASYNC110  # via the API
                await trio.sleep(0.1)

    @asynccontextmanager
    async def withstands(self) -> AsyncIterator[None]:
        """Assert that one trade completes during the attack in the block, and another after it.

        The process must not restart, and its peak memory must stay within GROWTH_MAX of its peak
        during a trade without an attack.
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
    """Return a memory statistic of a process from /proc, in bytes."""
    for line in Path(f"/proc/{pid}/status").read_text(encoding="ascii").splitlines():
        if line.startswith(f"{what}:"):
            return int(line.split()[1]) * 1024
    raise AssertionError(f"the system says nothing of {what}")


def forget_peak(pid: int) -> None:
    """Reset the kernel's record of a process's peak memory."""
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
    """Start both nodes and join them by invite. Assert that both shut down cleanly at the end."""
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
    """Create a peer. Its id is lower than `victim`, if given, so that it may open sync streams."""
    for number in range(1000):
        network = Libp2pNetwork(
            sha256(f"{name} {number}".encode()).digest(), ["/ip4/127.0.0.1/tcp/0"]
        )
        if victim is None or network.peer_id < victim:
            return network
    raise AssertionError("no key found")


@asynccontextmanager
async def attacker(both: Pair, name: str, *, hears: bool = True) -> AsyncIterator[Libp2pNetwork]:
    """Yield an attacker connected to the victim. If `hears`, it also joins the gossip topic."""
    network = stranger(name, both.peer_id)
    async with network.run():
        if hears:
            await network.subscribe(TOPIC)
        # `connect` would store the address and redial as soon as the attacker is disconnected.
        await network._dial(both.ann.address)
        network._swarm.peerstore.clear_addrs(ID.from_base58(both.peer_id))
        await eventually(lambda: both.peer_id in network.peers())
        yield network
