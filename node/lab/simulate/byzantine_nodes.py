"""Malicious nodes for the simulator: forkers, withholders, replayers and spammers.

Each misbehaves in one specific way and otherwise speaks the real protocol.
"""

from __future__ import annotations

import random
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

import trio

from passby.geo.cells import topic_cell
from passby.ledger.ingest import SignatureCheck
from passby.ledger.store_sqlite import MemoryStore
from passby.node.lab.simulate.memory_network import MemoryNetwork, MemoryWorld
from passby.node.lab.simulate.node_cluster import EPOCH_MS, SimulatedCluster, SimulatedNode
from passby.node.network.interface import GossipVerdict, Judge, PeerId
from passby.node.storage.callbacks import RecentRecords
from passby.node.storage.writer_thread import InlineStorage
from passby.protocol.entry import Body, Record, encode_record, payload_hash, sign
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError
from passby.protocol.gossip_topics import topic_for
from passby.protocol.keys import SigningKey
from passby.protocol.limits import RUN_MAX
from passby.protocol.payloads import Offer, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

_RECORDED_MAX: Final = 1_000
_DAY_MS: Final = 24 * 3600 * 1000


class Forker:
    """An attacker that forks its chain by running two nodes with the same device key."""

    def __init__(self, village: SimulatedCluster, name: str, home: int) -> None:
        self.one = SimulatedNode(village, name, home=home)
        self.other = SimulatedNode(village, f"{name}-again", home=home)
        self.other.key = self.one.key
        self.has_forked = False

    async def fork(self, nursery: trio.Nursery, to: Sequence[SimulatedNode]) -> None:
        """Copy the chain to the second node, and append a different entry on each node.

        The second node then connects to the peers in `to`, which exposes them to its branch.
        """
        records = self.one.store.log(self.one.key.public, None, RUN_MAX)[::-1]
        await InlineStorage(self.other.store, self.one.key.public).admit(
            records, SignatureCheck.EACH
        )
        await self.other.start(nursery)
        with suppress(LocalError):
            entry_ids = [await self.other.offer("sold here"), await self.one.offer("sold there")]
            self.has_forked = entry_ids[0] != entry_ids[1]
        for neighbour in to:
            nursery.start_soon(self.other.seek, neighbour)


class Withholder(SimulatedNode):
    """An attacker that advertises other authors' latest entries but serves only its own chain."""

    def __post_init__(self) -> None:
        """Replace the store with one that withholds other authors' entries."""
        super().__post_init__()
        self.store = _WithholdingStore(self.key.public)

    async def start(self, nursery: trio.Nursery) -> None:
        """Start the node without its cache of recent records, which would bypass the store."""
        await super().start(nursery)
        self.participant.chains.recent = _EmptyRecent()

    def make_network(self) -> MemoryNetwork:
        """Return a network that receives gossip but never forwards it."""
        return _NonForwardingNetwork(self.village.world, self.name)


class _WithholdingStore(MemoryStore):
    """A store that serves only its owner's chain to peers."""

    def __init__(self, own: bytes) -> None:
        super().__init__()
        self._own = own

    def packed_run(self, author: bytes, from_seq: int, to_seq: int, max_bytes: int) -> list[bytes]:
        """Return packed entries of the owner's chain, and an empty list for any other author."""
        if author != self._own:
            return []
        return super().packed_run(author, from_seq, to_seq, max_bytes)


class _EmptyRecent(RecentRecords):
    """A cache of recent records that always stays empty."""

    def take(self, record: Record) -> None:
        """Discard the record."""


class _NonForwardingNetwork(MemoryNetwork):
    """An in-memory network node that processes gossip but never forwards it."""

    def on_gossip(self, judge: Judge) -> None:
        """Pass each gossip message to `judge`, but always report the verdict as IGNORE."""

        def judge_and_ignore(topic: str, data: bytes, sender: PeerId) -> GossipVerdict:
            judge(topic, data, sender)
            return GossipVerdict.IGNORE

        super().on_gossip(judge_and_ignore)


class GossipFlooder:
    """An attacker without a ledger that floods gossip with replayed or fabricated messages."""

    def __init__(
        self, world: MemoryWorld, name: str, home: int, per_s: float, dice: random.Random
    ) -> None:
        self.network = MemoryNetwork(world, name)
        self.network.on_gossip(self._record)
        self.home = home
        self._per_s = per_s
        self._rng = dice
        self._recorded: list[tuple[str, bytes]] = []
        self.sent = 0

    def _record(self, topic: str, data: bytes, sender: PeerId) -> GossipVerdict:
        del sender
        if len(self._recorded) < _RECORDED_MAX:
            self._recorded.append((topic, data))
        return GossipVerdict.ACCEPT

    async def run(
        self, topics: Sequence[int], to: Sequence[SimulatedNode], *, replay: bool
    ) -> None:
        """Subscribe to `topics`, connect to the peers in `to` and publish until cancelled.

        With `replay`, the node republishes messages that it has received. Otherwise it publishes
        offers signed with throwaway keys, and occasionally random bytes.
        """
        async with self.network.run():
            for cell in topics:
                await self.network.subscribe(topic_for(cell))
            for neighbour in to:
                with suppress(LocalError):
                    await self.network.connect(f"/memory/{neighbour.name}/p2p/{neighbour.name}")
            while True:
                await trio.sleep(self._rng.expovariate(self._per_s))
                topic, data = self._replayed_message() if replay else self._fabricated_message()
                if data:
                    await self.network.publish(topic, data)
                    self.sent += 1

    def _replayed_message(self) -> tuple[str, bytes]:
        return self._rng.choice(self._recorded) if self._recorded else ("", b"")

    def _fabricated_message(self) -> tuple[str, bytes]:
        topic = topic_for(topic_cell(self.home))
        if self._rng.random() < 0.05:
            return topic, self._rng.randbytes(200)
        now_ms = EPOCH_MS + round(trio.current_time() * 1000)
        return topic, b"".join(map(encode_record, stranger(self.home, now_ms, self._rng)))


def stranger(home: int, at_ms: int, dice: random.Random) -> list[Record]:
    """Return a genesis entry and an offer in the cell `home`, signed with a new throwaway key."""
    key = SigningKey(dice.randbytes(32))
    genesis = sign(key, Body(key.public, 1, None, at_ms, EntryType.GENESIS, facts=(bytes(32),)))
    payload = encode_payload(
        Offer(
            name="bargain", category="things", unit=Unit.PIECE, price=Price(1, 1, "EUR"), cell=home
        )
    )
    salt = dice.randbytes(16)
    body = Body(
        key.public,
        2,
        genesis.id,
        at_ms,
        EntryType.OFFER,
        stock=(2, 0, 0, 5, 5, 0),
        facts=(topic_cell(home), at_ms + _DAY_MS),
        payload_len=len(payload),
        payload_hash=payload_hash(salt, payload),
    )
    return [Record(genesis), Record(sign(key, body), salt, payload)]
