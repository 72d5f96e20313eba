"""A table that nodes share: who is in a cell, found by anybody who knows any one node.

Kademlia's lookup over streams of `/passby/table/1`. Nodes and keys are points; the distance of two
is their XOR; a record is kept by the K nodes nearest to its key, which are found by asking ever
nearer ones. A key is a hash of the cell, the network and the day: who would sit on a cell's key
has to make new ids each day. It hides the cell from nobody who tries all cells.

    asker     kind, 0 find or 1 provide; key b32; its own addresses, none for who cannot be dialled
    answerer  addresses of providers, [those of] nodes nearer to the key

As in `peer_exchange`, an address counts only with the IP that its owner is connected from, and one
on a home network is told only to peers there.

py-libp2p's own table (`kad_dht` of 0.8.1) is not used. Its protocol has one name for everybody, so
that this node would serve all of IPFS. It bounds the records of a key, but not the keys. And it
dials what it is told, past the gate.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, TypeVar

import trio

from passby.node.clock import Clock
from passby.node.network.interface import Network, PeerId, Stream, ip_of
from passby.node.network.known_peers import KnownPeers, place_in
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.peer_exchange import may_hear
from passby.node.network.rpc import Buckets, ask, connect_first, read_framed
from passby.node.network.subnets import Address, Subnet, ip_in, subnet_of
from passby.protocol.codec import encode_uvarint
from passby.protocol.discovery_messages import (
    DAY_MS,
    TableAsked,
    TableKind,
    TableTold,
    cell_key,
    encode_table_asked,
    encode_table_told,
    parse_table_asked,
    parse_table_told,
    peer_in,
    peer_key,
    table_distance,
)
from passby.protocol.errors import LocalError, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import EXCHANGE_MAX, TABLE_ANSWER_MAX

TABLE_AT_ONCE: Final = 3
"""Questions of one search that are open at once, as Kademlia's authors have it."""
TABLE_ASKED_MAX: Final = 24
"""Questions of one search: log2 of a million nodes, and a few in vain."""
TABLE_PROVIDERS_MAX: Final = 16
"""Records of one key: twice the neighbours that a node looks for."""
TABLE_SUBNET_MAX: Final = 4
"""Records of one key from one subnet: who makes up ids does not fill it."""
TABLE_PLACE_MAX: Final = 8
"""And from one place, as IPv6 has wider ones: neighbours with one provider share it."""
TABLE_ASKS_BURST: Final = 40
"""At once: one look searches for two keys, then provides, which are some questions each."""

TABLE_NEAREST: Final = 8
"""Nodes that keep a record, and that a search ends with: some are down at any time."""
TABLE_EVERY_S: Final = 2 * 3600
"""Between two searches for others of the own cell."""
TABLE_MISSED_MAX: Final = 4
"""Lost neighbours that one look searches for, each with some questions."""
TABLE_AGAIN_S: Final = 30
"""Until a node that has no neighbour yet looks again whether there is one to ask."""
TABLE_RECORD_S: Final = 5 * 3600
"""A record is kept for so long: one that is renewed in time twice."""
TABLE_CONTACTS_MAX: Final = 512
"""Nodes of the table that are known of, 200 bytes each; the oldest of the fullest subnet goes."""
TABLE_KEYS_MAX: Final = 1024
"""Keys with records kept here; the oldest of those only from the fullest subnet goes first."""
TABLE_ASKS_PER_HOUR: Final = 120
"""Questions answered for one peer; an honest one asks a few each TABLE_EVERY_S."""
TABLE_PEERS_MAX: Final = 1024
"""Peers whose questions are counted; the oldest goes first, and starts afresh."""

TABLE_PROTOCOL: Final = "/passby/table/1"
log = logging.getLogger("passby.net")
K = TypeVar("K")


def nearest(peers: Iterable[PeerId], key: bytes, most: int) -> list[PeerId]:
    """Return the `most` peers nearest to a key, the nearest first."""
    return sorted(peers, key=lambda peer: table_distance(peer, key))[:most]


def _most_crowded(places: Mapping[K, Sequence[str | None]]) -> K:
    """Return the oldest of those that lie only where most do: a crowd pushes out its own."""
    crowd = Counter(place for each in places.values() for place in set(each))
    return max(places, key=lambda one: min(crowd[place] for place in places[one]))


def _subnet_in(addresses: Iterable[str]) -> Subnet | None:
    """Return the subnet of the first address that has an IP."""
    return next((subnet_of(found) for text in addresses if (found := ip_in(text))), None)


@dataclass(slots=True)
class _TableRecord:
    addresses: tuple[str, ...]
    until_s: float


@dataclass(slots=True)
class Lookup:
    """What a search has come to.

    Attributes:
        providers: peer -> addresses of those that provide the key.
        answered: nodes that answered, the nearest first.
        asked: how many were asked.
    """

    providers: dict[PeerId, tuple[str, ...]] = field(default_factory=dict)
    answered: list[PeerId] = field(default_factory=list)
    asked: int = 0


class Dht:
    """This node's part of the table, and its searches in it.

    Args:
        network: carries the questions; its handler is set at once.
        known: remembers whom a search has found.
        network_id: 32 bytes that all nodes of one network share.
        cell: the own topic cell.
        own: gives the addresses at which this node may be found; none to search only.
        clock: for the day.
    """

    def __init__(
        self,
        network: Network,
        known: KnownPeers,
        network_id: bytes,
        cell: int,
        own: Callable[[], Sequence[str]],
        clock: Clock,
    ) -> None:
        self._network = network
        self._known = known
        self._network_id = network_id
        self._cell = cell
        self._own = own
        self._clock = clock
        self.missed: Callable[[], Sequence[PeerId]] = tuple
        """Gives lost neighbours to search for, too."""
        self._contacts: dict[PeerId, tuple[str, ...]] = {}
        """Nodes of the table, the latest at the end."""
        self._records: dict[bytes, dict[PeerId, _TableRecord]] = {}
        self._asks = Buckets[PeerId](TABLE_ASKS_PER_HOUR / 3600, TABLE_ASKS_BURST, TABLE_PEERS_MAX)
        network.handle(TABLE_PROTOCOL, self._serve)

    def __len__(self) -> int:
        """Return how many records are kept here."""
        return sum(map(len, self._records.values()))

    # --- answering ---------------------------------------------------------------------

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            asked = parse_table_asked(await read_framed(stream, EXCHANGE_MAX))
            asker = stream.peer
            seen = ip_of(self._network, asker)
            own = tuple(text for text in asked.own if seen is not None and ip_in(text) == seen)
            own = tuple(text for text in own if peer_in(text) == asker)
            answer = TableTold((), ())
            if self._asks.take(asker, trio.current_time()):
                self._meet(asker, own)
                if asked.kind is TableKind.PROVIDE and own:
                    self._keep(asked.key, asker, own)
                answer = self._answer(asker, asked.key, seen)
            packed = encode_table_told(answer)
            await stream.send_all(encode_uvarint(len(packed)) + packed)

    def _meet(self, peer: PeerId, addresses: tuple[str, ...]) -> None:
        if not addresses:
            return
        self._contacts.pop(peer, None)
        while len(self._contacts) >= TABLE_CONTACTS_MAX:
            del self._contacts[
                _most_crowded({one: [place_in(at)] for one, at in self._contacts.items()})
            ]
        self._contacts[peer] = addresses

    def _keep(self, key: bytes, peer: PeerId, addresses: tuple[str, ...]) -> None:
        """Keep a record, within bounds for each key, and of it for each subnet and place."""
        now_s = trio.current_time()
        held = self._records.pop(key, {})
        held = {one: record for one, record in held.items() if record.until_s > now_s}
        held.pop(peer, None)
        near = [record.addresses for record in held.values()]
        if (
            len(held) < TABLE_PROVIDERS_MAX
            and sum(_subnet_in(one) == _subnet_in(addresses) for one in near) < TABLE_SUBNET_MAX
            and sum(place_in(one) == place_in(addresses) for one in near) < TABLE_PLACE_MAX
        ):
            held[peer] = _TableRecord(addresses, now_s + TABLE_RECORD_S)
        while len(self._records) >= TABLE_KEYS_MAX:
            del self._records[
                _most_crowded(
                    {
                        one: [place_in(record.addresses) for record in by.values()]
                        for one, by in self._records.items()
                    }
                )
            ]
        if held:
            self._records[key] = held

    def _answer(self, asker: PeerId, key: bytes, seen: Address | None) -> TableTold:
        now_s = trio.current_time()
        providers = [
            text
            for peer, record in self._records.get(key, {}).items()
            if peer != asker and record.until_s > now_s
            for text in record.addresses
            if may_hear(seen, text)
        ]
        nodes = [
            text
            for peer in nearest(self._contacts.keys() - {asker}, key, TABLE_NEAREST)
            for text in self._contacts[peer]
            if may_hear(seen, text)
        ]
        return TableTold(tuple(providers), tuple(nodes))

    # --- searching ---------------------------------------------------------------------

    async def run(self) -> None:
        """Search for others of the own cell, and be found by them, until cancelled."""
        while True:
            alone = not self._network.peers()
            if not alone:
                await self.look()
            await trio.sleep(TABLE_AGAIN_S if alone else TABLE_EVERY_S)

    async def look(self) -> int:
        """Search once, then provide; return how many others of the cell were found."""
        now_ms = self._clock()
        found: dict[PeerId, tuple[str, ...]] = {}
        # Around midnight others' clocks, and records, may be of the day before.
        for at_ms in dict.fromkeys((now_ms // DAY_MS, (now_ms - TABLE_RECORD_S * 1000) // DAY_MS)):
            key = cell_key(self._network_id, self._cell, at_ms * DAY_MS)
            found |= (await self.find(key)).providers
        for peer, addresses in found.items():
            self._known.tell(peer, addresses, "table")
        await self.provide(cell_key(self._network_id, self._cell, now_ms))
        await self.provide(peer_key(self._network_id, self._network.peer_id, now_ms))
        for peer in tuple(self.missed())[:TABLE_MISSED_MAX]:
            await self._meet_again(peer, now_ms)
        return len(found)

    async def _meet_again(self, peer: PeerId, now_ms: int) -> None:
        """Search for one peer, and connect with it where it proves itself."""
        search = await self.find(peer_key(self._network_id, peer, now_ms))
        if addresses := search.providers.get(peer):
            try:
                await connect_first(self._network, addresses, keep=False)
            except LocalError as error:
                log.debug("%s is not where the table says: %s", peer, error)

    async def provide(self, key: bytes) -> int:
        """Have the nodes nearest to a key keep that this one provides it; return how many do."""
        if not self._own():
            return 0
        search = await self.find(key)
        kept = 0
        for peer in search.answered[:TABLE_NEAREST]:
            kept += await self._ask(peer, TableKind.PROVIDE, key, Lookup()) is not None
        return kept

    async def find(self, key: bytes) -> Lookup:
        """Ask ever nearer nodes who provides a key, TABLE_ASKED_MAX at most."""
        search = Lookup()
        for peer, found in self._network.peers().items():
            # Where a neighbour was dialled is known; callers may have told their address.
            if found.outbound:
                self._meet(peer, tuple(f"{end}/p2p/{peer}" for end in found.addresses[:1]))
        here = self._network.peers().keys()
        asked: set[PeerId] = {self._network.peer_id}
        hearsay: dict[PeerId, tuple[str, ...]] = dict.fromkeys(here, ()) | self._contacts
        while search.asked < TABLE_ASKED_MAX:
            failed = asked - set(search.answered)
            close = nearest(hearsay.keys() - failed, key, TABLE_NEAREST)
            batch = [peer for peer in close if peer not in asked][:TABLE_AT_ONCE]
            if not batch:
                break
            asked.update(batch)
            search.asked += len(batch)
            async with trio.open_nursery() as nursery:
                for peer in batch:
                    nursery.start_soon(self._ask_into, peer, key, search, hearsay)
        search.answered = nearest(search.answered, key, len(search.answered))
        return search

    async def _ask_into(
        self, peer: PeerId, key: bytes, search: Lookup, hearsay: dict[PeerId, tuple[str, ...]]
    ) -> None:
        nodes = await self._ask(peer, TableKind.FIND, key, search, hearsay.get(peer, ()))
        if nodes is not None:
            search.answered.append(peer)
            for node, addresses in nodes.items():
                hearsay.setdefault(node, addresses)

    async def _ask(
        self,
        peer: PeerId,
        kind: TableKind,
        key: bytes,
        search: Lookup,
        addresses: tuple[str, ...] = (),
    ) -> dict[PeerId, tuple[str, ...]] | None:
        """Ask one node, and hang up if it was dialled for that; None if it does not answer."""
        addresses = addresses or self._contacts.get(peer, ())
        was_connected = peer in self._network.peers()
        try:
            if not was_connected:
                await self._dial(peer, addresses)
            packed = encode_table_asked(TableAsked(kind, key, tuple(self._own())))
            framed = encode_uvarint(len(packed)) + packed
            answer = await ask(self._network, peer, TABLE_PROTOCOL, framed, TABLE_ANSWER_MAX)
            told = parse_table_told(answer)
            seen = ip_of(self._network, peer)
        except (LocalError, RemoteError) as error:
            log.debug("%s does not answer a question of the table: %s", peer, error)
            self._contacts.pop(peer, None)
            if isinstance(error, RemoteError) and error.penalty:
                self._network.penalise(peer, error.penalty)
            return None
        finally:
            if not was_connected:
                with trio.CancelScope(shield=True):
                    await self._network.disconnect(peer, forget=False)
        if addresses:
            self._meet(peer, addresses)
        search.providers |= self._by_peer(told.providers, seen)
        return self._by_peer(told.nodes, seen)

    async def _dial(self, peer: PeerId, addresses: Sequence[str]) -> None:
        if not addresses:
            raise LocalError(_("No address of {peer} is known.", peer=peer))
        await connect_first(self._network, addresses, keep=False)

    def _by_peer(self, texts: Sequence[str], seen: Address | None) -> dict[PeerId, tuple[str, ...]]:
        found: dict[PeerId, tuple[str, ...]] = {}
        for text in texts:
            peer = peer_in(text)
            if peer not in (None, self._network.peer_id) and may_hear(seen, text):
                found[str(peer)] = (*found.get(str(peer), ()), text)
        return found
