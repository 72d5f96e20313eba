"""A client of the IPFS Kademlia DHT. It sends requests, and neither serves nor stores records."""

from __future__ import annotations

import logging
import math
import random
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

import trio
from base58 import b58decode

from passby.node.features.discovery.public.connections import ServerConnections
from passby.node.features.discovery.public.dial_timeouts import DialTimeouts
from passby.node.features.discovery.public.servers import (
    SAVED_MAX,
    ServerTable,
    network_group,
    server_at,
)
from passby.node.net_libp2p import Libp2pNetwork
from passby.node.net_libp2p.addresses import peer_address
from passby.node.net_libp2p.kad_messages import (
    KAD_PROTOCOL,
    PeerEntry,
    Response,
    Rpc,
    encode_announcement,
    encode_query,
    parse_response,
    peer_text,
    public_address,
)
from passby.node.network.interface import DialError, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.protocol.codec import read_uvarint
from passby.protocol.errors import Code, LocalError, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.kademlia import ADDRESSES_PER_QUERY, CONCURRENCY, REPLICATION, Lookup, Server

LOOKUP_S: Final = 60
"""Seconds after which a lookup ends with the responses that it has."""
STRAGGLER_S: Final = 3
"""Seconds for which a lookup with a usable result still waits for slow servers."""
READ_WIDTH: Final = 8
"""Number of closest servers from which a record is read. It is stored on twenty."""
RESPONSE_MAX: Final = 4 * 1024 * 1024
"""Maximum declared size of a response in bytes, which is go-libp2p's message limit."""
RESPONSE_READ_MAX: Final = 256 * 1024
"""Maximum bytes read of one response: about 1,500 providers with two relay addresses each."""
RECORDS_MAX: Final = 3072
"""Maximum number of (provider, address) pairs from one lookup. A larger set is sampled."""
EARLY_RECORDS_MAX: Final = 16
"""Maximum number of records passed on before a lookup ends. A flood must be ranked as a whole."""
PEER_ADDRESSES_MAX: Final = 8
"""Maximum number of a peer's addresses taken from one response, in which old ones accumulate."""
SERVERS_PER_GROUP_MAX: Final = 3
"""Maximum number of server addresses in one network group that are taken from one response.

This limits the dials that a dishonest server can aim at a third party. kubo has the same limit.
"""
RESOLVED_MAX: Final = 8
"""Maximum number of the addresses behind one `/dnsaddr` that are tried."""

_ED25519_ID: Final = b"\x00\x24\x08\x01"
"""The start of every passby node's binary peer id."""
_DEFAULT_PORT: Final = "/tcp/4001"
"""The port on which kubo listens unless it is configured otherwise."""
_DECODED_PER_YIELD: Final = 128
_PREFIX_MAX: Final = 4

log = logging.getLogger("passby.net")


class Record(NamedTuple):
    """An unverified claim that a peer is at a public multiaddr. The address is "" if unknown."""

    peer: PeerId
    address: str


class OfflineError(DialError):
    """No DHT server responded."""

    def __init__(self, cause: str = "") -> None:
        summary = _("No discovery server could be reached.")
        super().__init__(f"{summary} {cause}".strip())


class KadClient:
    """Joins the DHT, announces this node and looks up others. Calls may run concurrently."""

    def __init__(
        self,
        network: Libp2pNetwork,
        table: ServerTable,
        connections: ServerConnections,
        rng: random.Random,
    ) -> None:
        self._network = network
        self._table = table
        self._connections = connections
        self._rng = rng

    async def join(self, background: trio.Nursery) -> None:
        """Return as soon as one bootstrap node or remembered server has responded.

        The requests to the other bootstrap nodes continue in `background`, so that the remembered
        servers are never the only view of the network. So do those to remembered servers, until
        READ_WIDTH servers have responded, because a server that has just restarted knows no others.

        Raises:
            OfflineError: none responded.
        """
        own_id, limiter = b58decode(self._network.peer_id), trio.CapacityLimiter(CONCURRENCY)
        remembered = self._table.known()[:SAVED_MAX]
        attempts = len(self._table.bootstrap) + len(remembered)
        report, outcomes = trio.open_memory_channel[str | None](attempts)

        async def try_servers(servers: Iterable[Server]) -> str | None:
            cause = ""
            for server in servers:
                try:
                    await self._query(server, Rpc.FIND_NODE, own_id, DialTimeouts())
                except LocalError as error:
                    cause = error.message
                except RemoteError:
                    cause = _("{peer} is not an IPFS DHT server.", peer=server.peer)
                else:
                    return None
            return cause

        async def try_bootstrap(address: str) -> None:
            try:
                report.send_nowait(await try_servers(await self._resolve(address)))
            except LocalError as error:
                report.send_nowait(error.message)

        async def try_remembered(server: Server) -> None:
            async with limiter:
                has_enough = len(self._table.responsive()) >= READ_WIDTH
                has_joined = has_enough or await try_servers([server]) is None
                report.send_nowait(None if has_joined else "")

        for address in self._table.bootstrap:
            background.start_soon(try_bootstrap, address)
        for server in remembered:
            background.start_soon(try_remembered, server)
        causes: list[str] = []
        while len(causes) < attempts and (cause := await outcomes.receive()) is not None:
            causes.append(cause)
        if len(causes) == attempts:
            raise OfflineError(next(filter(None, causes), ""))

    async def _resolve(self, address: str) -> list[Server]:
        """Return the servers behind a bootstrap address. Raises `LocalError` if it is invalid."""
        resolved = (await self._network.resolve(address))[:RESOLVED_MAX]
        return [server_at(f"{target}/p2p/{peer}") for peer, target in map(peer_address, resolved)]

    async def announce(
        self, key: bytes, addresses: Sequence[str], on_findable: Callable[[], None] = lambda: None
    ) -> int:
        """Store this node's provider record under `key`. Returns how many servers accepted it.

        The nearest servers get the record as soon as they are known, because others read from
        those. `on_findable` is called once they have it, which may be well before this returns.

        Raises:
            OfflineError: no server responded.
        """
        request = encode_announcement(key, self._network.peer_id, addresses)
        accepted: list[Server] = []
        nearest: set[PeerId] = set()
        is_findable = False

        async def store(server: Server) -> None:
            # The specification echoes the request on success. kubo just closes the stream, and
            # resets it on failure.
            with suppress(LocalError, RemoteError):
                async with self._connections.using(server.peer):
                    await self._connections.connect(server)
                    await self._exchange(server.peer, request)
                accepted.append(server)

        async def store_batch(servers: list[Server]) -> None:
            nonlocal is_findable
            async with trio.open_nursery() as batch:
                for server in servers:
                    batch.start_soon(store, server)
            if accepted and not is_findable:
                is_findable = True
                on_findable()

        def store_on_nearest(lookup: Lookup) -> None:
            if not nearest and len(confirmed := lookup.confirmed()) >= READ_WIDTH:
                nearest.update(server.peer for server in confirmed)
                nursery.start_soon(store_batch, confirmed)

        async with trio.open_nursery() as nursery:
            closest: list[Server] = []
            with suppress(OfflineError):  # a nursery would wrap it in a group
                closest = await self._lookup(
                    Rpc.FIND_NODE, key, REPLICATION, on_progress=store_on_nearest
                )
            if rest := [server for server in closest if server.peer not in nearest]:
                await store_batch(rest)
        if not closest:
            raise OfflineError
        return len(accepted)

    async def find_providers(
        self, key: bytes, on_early: Callable[[list[Record]], None] = lambda _records: None
    ) -> list[Record]:
        """Return the records of the other providers of `key`, in random order.

        `on_early` is called after each response, with the dialable records so far. Its list is
        empty if the response added none, or if there are more than EARLY_RECORDS_MAX.

        Raises:
            OfflineError: no server responded.
        """
        return await self._collect(
            Rpc.GET_PROVIDERS, key, lambda response: response.providers, on_early
        )

    async def find_peer(self, peer: PeerId) -> list[Record]:
        """Return up to PEER_ADDRESSES_MAX addresses that the servers near a peer's id have for it.

        Raises:
            OfflineError: no server responded.
        """
        try:
            key = b58decode(peer)
        except ValueError:  # from a damaged list of past peers
            return []

        def select(response: Response) -> list[PeerEntry]:
            return [entry for entry in response.closer if entry.peer == key][:1]

        records = await self._collect(Rpc.FIND_NODE, key, select)
        return [record for record in records if record.address][:PEER_ADDRESSES_MAX]

    async def _collect(
        self,
        rpc: Rpc,
        key: bytes,
        select: Callable[[Response], list[PeerEntry]],
        on_early: Callable[[list[Record]], None] = lambda _records: None,
    ) -> list[Record]:
        own_id = b58decode(self._network.peer_id)
        pairs: set[tuple[bytes, bytes]] = set()

        def collect(response: Response) -> None:
            nonlocal pairs
            known = len(pairs)
            for peer, addresses in select(response):
                if peer.startswith(_ED25519_ID) and peer != own_id:
                    some = self._rng.sample(addresses, min(len(addresses), PEER_ADDRESSES_MAX))
                    pairs.update((peer, address) for address in some or [b""])
            is_early = known < len(pairs) <= EARLY_RECORDS_MAX
            early = [_record(*pair) for pair in sorted(pairs)] if is_early else []
            self._rng.shuffle(early)
            on_early([record for record in early if record.address])
            if len(pairs) > RECORDS_MAX:
                # Sample instead of truncating, or the first server could crowd out the others.
                pairs = set(self._rng.sample(sorted(pairs), RECORDS_MAX))

        await self._lookup(rpc, key, READ_WIDTH, collect)
        records: set[Record] = set()
        for count, (peer, address) in enumerate(pairs):
            records.add(_record(peer, address))
            if count % _DECODED_PER_YIELD == 0:
                await trio.lowlevel.checkpoint()
        located = {record.peer for record in records if record.address}
        useful = sorted(
            record for record in records if record.address or record.peer not in located
        )
        self._rng.shuffle(useful)
        return useful

    async def _lookup(
        self,
        rpc: Rpc,
        key: bytes,
        width: int,
        on_response: Callable[[Response], None] = lambda _response: None,
        on_progress: Callable[[Lookup], None] = lambda _lookup: None,
    ) -> list[Server]:
        """Run a lookup, and return the closest servers that responded."""
        lookup = Lookup(key, self._table.seeds(), width)
        report, outcomes = trio.open_memory_channel[None](CONCURRENCY)
        failed: list[Server] = []
        timeouts = DialTimeouts()

        async def query(server: Server) -> None:
            try:
                response = await self._query(server, rpc, key, timeouts)
            except (LocalError, RemoteError) as error:
                log.debug("DHT request failed: %s", error, extra={"peer": server.peer})
                lookup.failed(server.peer)
                failed.append(server)
            else:
                lookup.responded(server.peer, self._servers_in(response, key))
                on_response(response)
            on_progress(lookup)
            await report.send(None)

        with trio.move_on_after(LOOKUP_S):
            async with trio.open_nursery() as nursery:
                while not lookup.is_finished:
                    for server in lookup.start_queries():
                        nursery.start_soon(query, server)
                    with trio.move_on_after(STRAGGLER_S if lookup.is_settled else math.inf) as wait:
                        await outcomes.receive()
                    if wait.cancelled_caught:
                        failed.extend(lookup.awaited())
                        break
                nursery.cancel_scope.cancel()
        closest = lookup.closest()
        if not closest:
            self._table.lost_contact()
            raise OfflineError
        for server in failed:
            self._table.failed(server, trio.current_time())
        return closest

    def _servers_in(self, response: Response, key: bytes) -> list[Server]:
        """Return the closer servers that have a direct public address that is worth dialling."""
        servers = []
        groups: Counter[str] = Counter()
        # A response to FIND_NODE also names its target, which must be left to the dial limits.
        for entry in [entry for entry in response.closer if entry.peer != key][:REPLICATION]:
            peer = peer_text(entry.peer)
            addresses = []
            for address in self._best_addresses(peer, entry.addresses):
                groups[group := network_group(address)] += 1
                if groups[group] <= SERVERS_PER_GROUP_MAX:
                    addresses.append(address)
            if addresses and peer != self._network.peer_id:
                servers.append(Server(peer, tuple(addresses)))
        return servers

    def _best_addresses(self, peer: PeerId, packed: Iterable[bytes]) -> list[str]:
        """Choose up to two of a server's direct public addresses, one per IP version if possible.

        Servers often list former addresses too, and ports that a NAT once gave them.
        """
        now_s = trio.current_time()
        usable = [
            address
            for address in filter(None, map(public_address, packed))
            if not address.endswith("/p2p-circuit")
            and not self._table.is_backing_off(peer, address, now_s)
        ]
        self._rng.shuffle(usable)
        usable.sort(key=lambda address: not address.endswith(_DEFAULT_PORT))
        ip4 = [address for address in usable if address.startswith("/ip4/")]
        ip6 = [address for address in usable if address.startswith("/ip6/")]
        return [*ip4[:1], *ip6[:1], *ip4[1:], *ip6[1:]][:ADDRESSES_PER_QUERY]

    async def _query(
        self, server: Server, rpc: Rpc, key: bytes, timeouts: DialTimeouts
    ) -> Response:
        """Send one request to a server, and record it as responsive if the response is valid."""
        async with self._connections.using(server.peer):
            dialled = await self._connections.connect(server, timeouts.dial)
            sent_s = trio.current_time()
            payload = await self._exchange(server.peer, encode_query(rpc, key))
        response = parse_response(payload, rpc)
        timeouts.responded(trio.current_time() - sent_s)
        self._table.responded(server, dialled)
        return response

    async def _exchange(self, peer: PeerId, request: bytes) -> bytes:
        """Send a request on a new stream. Returns b"" if the stream ends without a response."""
        with trio.move_on_after(ASK_WITHIN_S):
            stream = await self._network.open_stream(peer, KAD_PROTOCOL)
            try:
                await stream.send_all(request)
                await stream.close()
                return await _read_response(stream)
            finally:
                with trio.CancelScope(shield=True):
                    await stream.reset()
        raise RemoteError(Code.GONE, f"no response on {KAD_PROTOCOL}", penalty=0)


def _record(peer: bytes, address: bytes) -> Record:
    return Record(peer_text(peer), public_address(address) or "")


async def _read_response(stream: Stream) -> bytes:
    """Read a length-prefixed message, but no more than its first RESPONSE_READ_MAX bytes."""
    data = bytearray()
    while chunk := await stream.receive_some():
        data += chunk
        if len(data) < _PREFIX_MAX and min(data) & 0x80:
            continue
        size, start = read_uvarint(bytes(data[:_PREFIX_MAX]), 0, RESPONSE_MAX)
        end = start + min(size, RESPONSE_READ_MAX)
        if len(data) >= end:
            return bytes(data[start:end])
    if data:
        raise RemoteError(Code.MALFORMED, "a truncated DHT message", penalty=0)
    return b""
