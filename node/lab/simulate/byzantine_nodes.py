"""Nodes that break the rules, each in its own way; otherwise they speak the real protocol."""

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
from passby.node.lab.simulate.node_cluster import EPOCH_MS, Village, Villager
from passby.node.network.interface import GossipVerdict, Judge, PeerId
from passby.node.storage.callbacks import Recent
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

_HEARD_MAX: Final = 1_000
_DAY_MS: Final = 24 * 3600 * 1000


class Forker:
    """One key in two places; what it writes in one, it has not written in the other."""

    def __init__(self, village: Village, name: str, home: int) -> None:
        self.one = Villager(village, name, home=home)
        self.other = Villager(village, f"{name}-again", home=home)
        self.other.key = self.one.key
        self.has_forked = False

    async def fork(self, nursery: trio.Nursery, to: Sequence[Villager]) -> None:
        """Come up again elsewhere with the same chain, go on in both, then show the other."""
        held = self.one.store.log(self.one.key.public, None, RUN_MAX)[::-1]
        await InlineStorage(self.other.store, self.one.key.public).admit(held, SignatureCheck.EACH)
        await self.other.start(nursery)
        with suppress(LocalError):
            said = [await self.other.offer("sold here"), await self.one.offer("sold there")]
            self.has_forked = said[0] != said[1]
        for neighbour in to:
            nursery.start_soon(self.other.seek, neighbour)


class Withholder(Villager):
    """Names every head it hears of, and hands on nothing but its own chain."""

    def __post_init__(self) -> None:
        """Take a store that gives nothing."""
        super().__post_init__()
        self.store = _Closed(self.key.public)

    async def start(self, nursery: trio.Nursery) -> None:
        """Take part, with nothing at hand but what the store gives."""
        await super().start(nursery)
        self.participant.chains.recent = _Forgetful()

    def make_network(self) -> MemoryNetwork:
        """Return a network that hands on no gossip."""
        return _Silent(self.village.world, self.name)


class _Closed(MemoryStore):
    """A store of which only the own chain is read for others."""

    def __init__(self, own: bytes) -> None:
        super().__init__()
        self._own = own

    def packed_run(self, author: bytes, from_seq: int, to_seq: int, max_bytes: int) -> list[bytes]:
        """As `Reader.packed_run`, but for others' chains."""
        if author != self._own:
            return []
        return super().packed_run(author, from_seq, to_seq, max_bytes)


class _Forgetful(Recent):
    """Holds nothing."""

    def take(self, record: Record) -> None:
        """As `Recent.take`."""


class _Silent(MemoryNetwork):
    """Hears gossip, and says that it was nothing new."""

    def on_gossip(self, judge: Judge) -> None:
        """As `Network.on_gossip`; what is accepted goes no further."""

        def keep(topic: str, data: bytes, sender: PeerId) -> GossipVerdict:
            judge(topic, data, sender)
            return GossipVerdict.IGNORE

        super().on_gossip(keep)


class Loud:
    """A bare node that only gossips: what it heard, again and again, or what it makes up."""

    def __init__(
        self, world: MemoryWorld, name: str, home: int, per_s: float, dice: random.Random
    ) -> None:
        self.network = MemoryNetwork(world, name)
        self.network.on_gossip(self._hear)
        self.home = home
        self._per_s = per_s
        self._dice = dice
        self._heard: list[tuple[str, bytes]] = []
        self.sent = 0

    def _hear(self, topic: str, data: bytes, sender: PeerId) -> GossipVerdict:
        del sender
        if len(self._heard) < _HEARD_MAX:
            self._heard.append((topic, data))
        return GossipVerdict.ACCEPT

    async def run(self, topics: Sequence[int], to: Sequence[Villager], *, replay: bool) -> None:
        """Connect, then be loud until cancelled."""
        async with self.network.run():
            for cell in topics:
                await self.network.subscribe(topic_for(cell))
            for neighbour in to:
                with suppress(LocalError):
                    await self.network.connect(f"/memory/{neighbour.name}/p2p/{neighbour.name}")
            while True:
                await trio.sleep(self._dice.expovariate(self._per_s))
                topic, data = self._again() if replay else self._made_up()
                if data:
                    await self.network.publish(topic, data)
                    self.sent += 1

    def _again(self) -> tuple[str, bytes]:
        return self._dice.choice(self._heard) if self._heard else ("", b"")

    def _made_up(self) -> tuple[str, bytes]:
        topic = topic_for(topic_cell(self.home))
        if self._dice.random() < 0.05:
            return topic, self._dice.randbytes(200)
        now_ms = EPOCH_MS + round(trio.current_time() * 1000)
        return topic, b"".join(map(encode_record, stranger(self.home, now_ms, self._dice)))


def stranger(home: int, at_ms: int, dice: random.Random) -> list[Record]:
    """Return the chain of a key that was made up for it: a genesis and an offer."""
    key = SigningKey(dice.randbytes(32))
    first = sign(key, Body(key.public, 1, None, at_ms, EntryType.GENESIS, facts=(bytes(32),)))
    packed = encode_payload(
        Offer(
            name="bargain", category="things", unit=Unit.PIECE, price=Price(1, 1, "EUR"), cell=home
        )
    )
    salt = dice.randbytes(16)
    body = Body(
        key.public,
        2,
        first.id,
        at_ms,
        EntryType.OFFER,
        stock=(2, 0, 0, 5, 5, 0),
        facts=(topic_cell(home), at_ms + _DAY_MS),
        payload_len=len(packed),
        payload_hash=payload_hash(salt, packed),
    )
    return [Record(first), Record(sign(key, body), salt, packed)]
