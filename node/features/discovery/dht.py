"""A distributed hash table (DHT) for finding the nodes in a topic cell, starting from any node.

Lookups follow Kademlia, over streams of `/passby/table/1`. The distance between a node and a key is
their XOR. The K nodes closest to a key store its provider records, and a lookup finds them by
querying ever closer nodes. A key is a hash of the cell, the network and the day, so an attacker who
wants to control a cell's key must generate new peer ids every day. The hash does not hide the cell
from anyone who tries all cells.

    request    kind (0 find, 1 provide), key b32, the client's addresses (none if not diallable)
    response   addresses of providers, addresses of nodes closer to the key

As in `peer_exchange`, a peer's own address is accepted only if it has the IP address that the peer
is connected from, and LAN addresses are shared only with peers on that LAN.

py-libp2p's DHT (`kad_dht` in 0.8.1) is not used, for three reasons. Its protocol id is shared by
all networks, so this node would serve all of IPFS. It limits the records per key but not the number
of keys. And it dials any address that it is given, bypassing the connection gate.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, TypeVar

import trio

from passby.node import _wakeups
from passby.node._wakeups import subscriptions as _subscriptions
from passby.node.clock import Clock
from passby.node.network.dial_race import connect_first
from passby.node.network.interface import Network, PeerId, Stream, ip_of
from passby.node.network.known_peers import KnownPeers, place_in
from passby.node.network.limits import ASK_WITHIN_S
from passby.node.network.peer_exchange import may_share_address
from passby.node.network.rpc import ask, read_framed
from passby.node.network.subnets import Address, Subnet, ip_in, subnet_of
from passby.node.network.token_bucket import Buckets
from passby.protocol.codec import encode_uvarint
from passby.protocol.discovery_messages import (
    DAY_MS,
    DhtRequest,
    DhtResponse,
    TableKind,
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
"""Number of concurrent requests in one DHT lookup, as in the Kademlia paper."""
TABLE_ASKED_MAX: Final = 24
"""Number of requests after which a DHT lookup stops: log2 of a million, plus some failures.

The last batch of concurrent requests can exceed it.
"""
TABLE_PROVIDERS_MAX: Final = 16
"""Maximum number of provider records per DHT key: twice the peers that a node aims for."""
TABLE_SUBNET_MAX: Final = 4
"""Maximum number of providers per DHT key from one subnet, so that Sybil ids cannot fill it."""
TABLE_PLACE_MAX: Final = 8
"""Maximum number of providers per DHT key from one wider network, as given by `place_in`.

In IPv6 that spans many subnets, and neighbours with the same ISP share it.
"""
TABLE_ASKS_BURST: Final = 40
"""Burst size of the rate limit on DHT requests from one peer.

One refresh looks up two keys and then registers as a provider, each with several requests.
"""

TABLE_NEAREST: Final = 8
"""Kademlia's K: the number of closest nodes that store a record and that end a lookup.

Several are needed because some are offline at any time.
"""
TABLE_EVERY_S: Final = 2 * 3600
"""Seconds between DHT lookups for other nodes in this node's cell."""
TABLE_MISSED_MAX: Final = 4
"""Maximum number of lost peers to look up in one DHT refresh. Each takes several requests."""
TABLE_AGAIN_S: Final = 30
"""Maximum seconds from the first connection of a node without peers to its DHT refresh."""
TABLE_RECORD_S: Final = 5 * 3600
"""Lifetime of a provider record in seconds, which covers two renewal intervals."""
TABLE_CONTACTS_MAX: Final = 512
"""Maximum number of DHT nodes in the routing table, at 200 bytes each.

When it is full, the oldest contact in the most crowded network is evicted.
"""
TABLE_KEYS_MAX: Final = 1024
"""Maximum number of DHT keys for which this node stores provider records.

The oldest key whose providers are all in the most crowded network is evicted first.
"""
TABLE_ASKS_PER_HOUR: Final = 120
"""Rate limit on DHT requests from one peer. An honest peer sends a few per TABLE_EVERY_S."""
TABLE_PEERS_MAX: Final = 1024
"""Maximum number of peers that the DHT's rate limiter tracks. The oldest is forgotten."""

TABLE_PROTOCOL: Final = "/passby/table/1"
log = logging.getLogger("passby.net")
K = TypeVar("K")


def nearest(peers: Iterable[PeerId], key: bytes, most: int) -> list[PeerId]:
    """Return up to `most` peers that are closest to a DHT key, closest first."""
    return sorted(peers, key=lambda peer: table_distance(peer, key))[:most]


def _most_crowded(networks_by_key: Mapping[K, Sequence[str | None]]) -> K:
    """Choose the contact or DHT key to evict: the oldest seen only in the most crowded networks.

    A flood from one IP network therefore evicts only its own contacts or provider records.
    """
    counts = Counter(network for networks in networks_by_key.values() for network in set(networks))
    return max(
        networks_by_key, key=lambda key: min(counts[network] for network in networks_by_key[key])
    )


def _subnet_in(addresses: Iterable[str]) -> Subnet | None:
    """Return the subnet of the first multiaddr that contains an IP address, or None."""
    return next((subnet_of(ip) for address in addresses if (ip := ip_in(address))), None)


@dataclass(slots=True)
class _ProviderRecord:
    addresses: tuple[str, ...]
    until_s: float


@dataclass(slots=True)
class Lookup:
    """The progress and result of a DHT lookup.

    Attributes:
        providers: the addresses of each peer that provides the key.
        answered: the nodes that responded, closest first once the lookup has finished.
        asked: the number of nodes that were queried.
    """

    providers: dict[PeerId, tuple[str, ...]] = field(default_factory=dict)
    answered: list[PeerId] = field(default_factory=list)
    asked: int = 0


class Dht:
    """This node's DHT server and client, which stores provider records and runs lookups.

    Args:
        network: the transport. The DHT's stream handler is registered on it immediately.
        known: the address book in which discovered peers are recorded.
        network_id: the 32-byte id that all nodes of one network share.
        cell: this node's topic cell.
        own: returns the addresses to advertise. With none, the node only performs lookups.
        clock: the wall clock, which determines the day in the keys.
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
        self._known_peers = known
        self._network_id = network_id
        self._cell = cell
        self._own = own
        self._clock = clock
        self.missed: Callable[[], Sequence[PeerId]] = tuple
        """Callback that returns the lost peers that each refresh should also look up."""
        self._contacts: dict[PeerId, tuple[str, ...]] = {}
        """The routing table: addresses of known DHT nodes, most recently seen last."""
        self._records: dict[bytes, dict[PeerId, _ProviderRecord]] = {}
        self._rate_limiter = Buckets[PeerId](
            TABLE_ASKS_PER_HOUR / 3600, TABLE_ASKS_BURST, TABLE_PEERS_MAX
        )
        network.handle(TABLE_PROTOCOL, self._serve)

    def __len__(self) -> int:
        """Return the number of provider records that this node stores."""
        return sum(map(len, self._records.values()))

    # --- server ------------------------------------------------------------------------

    async def _serve(self, stream: Stream) -> None:
        with trio.move_on_after(ASK_WITHIN_S):
            request = parse_table_asked(await read_framed(stream, EXCHANGE_MAX))
            client = stream.peer
            client_ip = ip_of(self._network, client)
            client_addresses = tuple(
                address
                for address in request.own
                if client_ip is not None and ip_in(address) == client_ip
            )
            client_addresses = tuple(
                address for address in client_addresses if peer_in(address) == client
            )
            response = DhtResponse((), ())
            if self._rate_limiter.take(client, trio.current_time()):
                self._meet(client, client_addresses)
                if request.kind is TableKind.PROVIDE and client_addresses:
                    self._store_provider(request.key, client, client_addresses)
                response = self._build_response(client, request.key, client_ip)
            packed = encode_table_told(response)
            await stream.send_all(encode_uvarint(len(packed)) + packed)

    def _meet(self, peer: PeerId, addresses: tuple[str, ...]) -> None:
        if not addresses:
            return
        self._contacts.pop(peer, None)
        while len(self._contacts) >= TABLE_CONTACTS_MAX:
            del self._contacts[
                _most_crowded(
                    {
                        contact: [place_in(contact_addresses)]
                        for contact, contact_addresses in self._contacts.items()
                    }
                )
            ]
        self._contacts[peer] = addresses

    def _store_provider(self, key: bytes, peer: PeerId, addresses: tuple[str, ...]) -> None:
        """Store a provider record, within the limits per key, subnet and wider network."""
        now_s = trio.current_time()
        providers = self._records.pop(key, {})
        providers = {
            provider: record for provider, record in providers.items() if record.until_s > now_s
        }
        providers.pop(peer, None)
        provider_addresses = [record.addresses for record in providers.values()]
        if (
            len(providers) < TABLE_PROVIDERS_MAX
            and sum(_subnet_in(other) == _subnet_in(addresses) for other in provider_addresses)
            < TABLE_SUBNET_MAX
            and sum(place_in(other) == place_in(addresses) for other in provider_addresses)
            < TABLE_PLACE_MAX
        ):
            providers[peer] = _ProviderRecord(addresses, now_s + TABLE_RECORD_S)
        while len(self._records) >= TABLE_KEYS_MAX:
            del self._records[
                _most_crowded(
                    {
                        stored_key: [place_in(record.addresses) for record in records.values()]
                        for stored_key, records in self._records.items()
                    }
                )
            ]
        if providers:
            self._records[key] = providers

    def _build_response(self, client: PeerId, key: bytes, client_ip: Address | None) -> DhtResponse:
        now_s = trio.current_time()
        providers = [
            address
            for peer, record in self._records.get(key, {}).items()
            if peer != client and record.until_s > now_s
            for address in record.addresses
            if may_share_address(client_ip, address)
        ]
        nodes = [
            address
            for peer in nearest(self._contacts.keys() - {client}, key, TABLE_NEAREST)
            for address in self._contacts[peer]
            if may_share_address(client_ip, address)
        ]
        return DhtResponse(tuple(providers), tuple(nodes))

    # --- client ------------------------------------------------------------------------

    async def run(self) -> None:
        """Periodically look up nodes in our H3 cell and advertise this node, until cancelled."""
        wakeup, on_peers = _wakeups.Wakeup(), _wakeups.network_changes(self._network).on_peers
        with _subscriptions.subscribed(wakeup.set, [on_peers]):
            while True:
                alone_since_s = trio.current_time()
                while not self._network.peers():
                    await wakeup.wait()
                    # Peers that connect at about the same time take part in the first lookup.
                    await trio.sleep((alone_since_s - trio.current_time()) % TABLE_AGAIN_S)
                await self.refresh()
                await trio.sleep(TABLE_EVERY_S)

    async def refresh(self) -> int:
        """Look up the nodes in our H3 cell, advertise this node and search for lost peers, once.

        Returns the number of other nodes found in the cell.
        """
        now_ms = self._clock()
        providers = await self.nodes_in(self._cell)
        for peer, addresses in providers.items():
            self._known_peers.add_reported(peer, addresses, "table")
        await self.provide(cell_key(self._network_id, self._cell, now_ms))
        await self.provide(peer_key(self._network_id, self._network.peer_id, now_ms))
        for peer in tuple(self.missed())[:TABLE_MISSED_MAX]:
            await self._reconnect(peer, now_ms)
        return len(providers)

    async def nodes_in(self, cell: int) -> dict[PeerId, tuple[str, ...]]:
        """Look up the addresses of the nodes that advertise the topic cell `cell`."""
        now_ms = self._clock()
        providers: dict[PeerId, tuple[str, ...]] = {}
        # After midnight, records and other nodes' clocks may still use the previous day's key.
        for day in dict.fromkeys((now_ms // DAY_MS, (now_ms - TABLE_RECORD_S * 1000) // DAY_MS)):
            providers |= (await self.find(cell_key(self._network_id, cell, day * DAY_MS))).providers
        return providers

    async def _reconnect(self, peer: PeerId, now_ms: int) -> None:
        """Look up a lost peer and connect to it. The handshake verifies its identity."""
        lookup = await self.find(peer_key(self._network_id, peer, now_ms))
        if addresses := lookup.providers.get(peer):
            try:
                await connect_first(self._network, addresses, keep=False)
            except LocalError as error:
                log.debug("could not reach %s at its DHT address: %s", peer, error)

    async def provide(self, key: bytes) -> int:
        """Register this node as a provider of `key` with the closest nodes.

        Returns the number of nodes that responded to the registration. If this node has no address
        to advertise, nothing is sent and the result is 0.
        """
        if not self._own():
            return 0
        lookup = await self.find(key)
        registered = 0
        for peer in lookup.answered[:TABLE_NEAREST]:
            registered += await self._query(peer, TableKind.PROVIDE, key, Lookup()) is not None
        return registered

    async def find(self, key: bytes) -> Lookup:
        """Look up the providers of `key` by querying ever closer nodes.

        Stops when the TABLE_NEAREST closest nodes that have not failed have all responded, or once
        TABLE_ASKED_MAX is reached.
        """
        lookup = Lookup()
        for peer, connection in self._network.peers().items():
            # We know where outbound peers listen. Inbound peers may have sent their addresses.
            if connection.outbound:
                self._meet(
                    peer, tuple(f"{address}/p2p/{peer}" for address in connection.addresses[:1])
                )
        connected = self._network.peers().keys()
        queried: set[PeerId] = {self._network.peer_id}
        candidates: dict[PeerId, tuple[str, ...]] = dict.fromkeys(connected, ()) | self._contacts
        while lookup.asked < TABLE_ASKED_MAX:
            failed = queried - set(lookup.answered)
            closest = nearest(candidates.keys() - failed, key, TABLE_NEAREST)
            batch = [peer for peer in closest if peer not in queried][:TABLE_AT_ONCE]
            if not batch:
                break
            queried.update(batch)
            lookup.asked += len(batch)
            async with trio.open_nursery() as nursery:
                for peer in batch:
                    nursery.start_soon(self._query_into, peer, key, lookup, candidates)
        lookup.answered = nearest(lookup.answered, key, len(lookup.answered))
        return lookup

    async def _query_into(
        self, peer: PeerId, key: bytes, lookup: Lookup, candidates: dict[PeerId, tuple[str, ...]]
    ) -> None:
        nodes = await self._query(peer, TableKind.FIND, key, lookup, candidates.get(peer, ()))
        if nodes is not None:
            lookup.answered.append(peer)
            for node, addresses in nodes.items():
                candidates.setdefault(node, addresses)

    async def _query(
        self,
        peer: PeerId,
        kind: TableKind,
        key: bytes,
        lookup: Lookup,
        addresses: tuple[str, ...] = (),
    ) -> dict[PeerId, tuple[str, ...]] | None:
        """Send one DHT request and return the closer nodes in the response, or None on failure.

        Adds the providers to `lookup`. A connection that was opened for this request is closed
        again.
        """
        addresses = addresses or self._contacts.get(peer, ())
        was_connected = peer in self._network.peers()
        try:
            if not was_connected:
                await self._dial(peer, addresses)
            packed = encode_table_asked(DhtRequest(kind, key, tuple(self._own())))
            framed = encode_uvarint(len(packed)) + packed
            data = await ask(self._network, peer, TABLE_PROTOCOL, framed, TABLE_ANSWER_MAX)
            response = parse_table_told(data)
            peer_ip = ip_of(self._network, peer)
        except (LocalError, RemoteError) as error:
            log.debug("DHT query to %s failed: %s", peer, error)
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
        lookup.providers |= self._group_by_peer(response.providers, peer_ip)
        return self._group_by_peer(response.nodes, peer_ip)

    async def _dial(self, peer: PeerId, addresses: Sequence[str]) -> None:
        if not addresses:
            raise LocalError(_("No known address for {peer}.", peer=peer))
        await connect_first(self._network, addresses, keep=False)

    def _group_by_peer(
        self, addresses: Sequence[str], peer_ip: Address | None
    ) -> dict[PeerId, tuple[str, ...]]:
        by_peer: dict[PeerId, tuple[str, ...]] = {}
        for address in addresses:
            peer = peer_in(address)
            if peer not in (None, self._network.peer_id) and may_share_address(peer_ip, address):
                by_peer[str(peer)] = (*by_peer.get(str(peer), ()), address)
        return by_peer

    # Deprecated alias.
    look = refresh
