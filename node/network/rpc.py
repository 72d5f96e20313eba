"""Helpers for talking to peers: bounded requests, rate limiters and multi-address dialling."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Hashable, Sequence
from typing import Final, Generic, TypeVar

import trio

from passby.node.network.interface import DialError, Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.protocol.codec import read_uvarint
from passby.protocol.errors import Code, LocalError, RemoteError
from passby.protocol.i18n import gettext as _

HEAD_START_S: Final = 0.25
"""Seconds for which one address is tried before the next is started too (RFC 8305, section 5)."""
RELAY_HEAD_START_S: Final = 1.5
"""Seconds to wait for direct addresses before falling back to a relayed one.

This is three round trips on a slow link. Direct is preferred because relaying costs the relay's
owner bandwidth.
"""

_LENGTH_BYTES = 4
"""Maximum size of a varint length prefix. Every message limit is below 2**28."""


async def ask(network: Network, peer: PeerId, protocol: str, request: bytes, most: int) -> bytes:
    """Send one request to a peer on a new stream, and return the response's payload.

    `request` must already have its length prefix. The response's prefix is removed.

    Raises:
        RemoteError: the peer disconnected, does not support the protocol, did not respond within
            ASK_WITHIN_S, or sent a response longer than `most` bytes.
    """
    with trio.move_on_after(ASK_WITHIN_S):
        stream = await network.open_stream(peer, protocol)
        try:
            await stream.send_all(request)
            return await read_framed(stream, most)
        finally:
            with trio.CancelScope(shield=True):
                await stream.reset()
    raise RemoteError(Code.GONE, f"no answer on {protocol}", penalty=0)


async def read_framed(stream: Stream, most: int) -> bytes:
    """Read one length-prefixed message from a stream and return its payload.

    Any bytes that were received after the message are discarded.

    Raises:
        RemoteError: the message is truncated or longer than `most` bytes, or its prefix is invalid.
    """
    data = bytearray(await _receive_chunk(stream))
    while len(data) < _LENGTH_BYTES and min(data) & 0x80:
        data += await _receive_chunk(stream)
    length, start = read_uvarint(bytes(data[:_LENGTH_BYTES]), 0, most)
    while len(data) < start + length:
        data += await _receive_chunk(stream)
    return bytes(data[start : start + length])


async def _receive_chunk(stream: Stream) -> bytes:
    chunk = await stream.receive_some()
    if not chunk:
        raise RemoteError(Code.MALFORMED, "a message that is cut off", penalty=0)
    return chunk


# Token bucket rate limiters.

K = TypeVar("K", bound=Hashable)


class Bucket:
    """A token bucket that refills at `rate_per_s`, holds up to `burst` tokens and starts full."""

    __slots__ = ("_at_s", "_burst", "_rate_per_s", "_tokens")

    def __init__(self, rate_per_s: float, burst: float, now_s: float) -> None:
        self._rate_per_s = rate_per_s
        self._burst = burst
        self._tokens = burst
        self._at_s = now_s

    def take(self, now_s: float, count: float = 1) -> bool:
        """Take `count` tokens and return True, or return False if there are not enough."""
        self._tokens = min(self._burst, self._tokens + (now_s - self._at_s) * self._rate_per_s)
        self._at_s = now_s
        if self._tokens < count:
            return False
        self._tokens -= count
        return True


class Buckets(Generic[K]):
    """A rate limiter with one token bucket per key, for at most `most` keys.

    At the limit, the oldest bucket is evicted, and its key starts again with a full one.
    """

    __slots__ = ("_burst", "_most", "_of", "_rate_per_s")

    def __init__(self, rate_per_s: float, burst: float, most: int) -> None:
        self._rate_per_s = rate_per_s
        self._burst = burst
        self._most = most
        self._of: OrderedDict[K, Bucket] = OrderedDict()

    def take(self, key: K, now_s: float, count: float = 1) -> bool:
        """Take `count` tokens from the key's bucket. Returns False if there are not enough."""
        bucket = self._of.get(key)
        if bucket is None:
            if len(self._of) >= self._most:
                self._of.popitem(last=False)
            bucket = self._of[key] = Bucket(self._rate_per_s, self._burst, now_s)
        return bucket.take(now_s, count)


# Dialling a peer's addresses concurrently, as in Happy Eyeballs.
#
# An invite lists a public address, a LAN address and perhaps a relay. From any one location most of
# them are unreachable, and trying each in turn would cost seconds. They are therefore probed
# concurrently (`Network.probe`), with a short head start for the better ones, and the node connects
# to the first address at which the peer proves its id.


async def connect_first(
    network: Network, addresses: Sequence[str], *, keep: bool = True
) -> tuple[PeerId, str]:
    """Connect to a peer at the first address that responds, and return (peer id, address).

    Args:
        network: the network on which to dial.
        addresses: one or more multiaddrs of the peer, best first.
        keep: whether to redial the peer when the connection is lost, as in `Network.connect`.

    Raises:
        LocalError: no address worked.
    """
    remaining = list(dict.fromkeys(addresses))
    if len(remaining) == 1 or any(
        peer_of(address) in network.connected_since() for address in remaining
    ):
        return await network.connect(remaining[0], keep=keep), remaining[0]
    while remaining:
        winner = await _first_to_answer(network, remaining)
        if winner is None:
            break
        try:
            return await network.connect(winner, keep=keep), winner
        except LocalError:
            remaining.remove(winner)
    raise DialError(
        _("The neighbour answers at none of {count} addresses.", count=len(set(addresses))),
        "See that the neighbour's node is up. If it is, its router lets nobody in: `passby doctor`"
        " there says what helps.",
    )


def peer_of(address: str) -> PeerId:
    """Return the last peer id in a multiaddr, which is the target of a relayed address."""
    return address.rpartition("/p2p/")[2]


async def _first_to_answer(network: Network, addresses: list[str]) -> str | None:
    """Probe the addresses concurrently, and return the first that succeeds, or None.

    Relayed addresses are not probed. The first of them is returned if no direct one responds in
    time.
    """
    winners: list[str] = []
    direct = [candidate for candidate in addresses if "/p2p-circuit" not in candidate]
    relayed = [candidate for candidate in addresses if "/p2p-circuit" in candidate]
    async with trio.open_nursery() as nursery:

        async def probe(address: str, failed: trio.Event) -> None:
            try:
                await network.probe(address)
            except LocalError:
                failed.set()
            else:
                winners.append(address)
                nursery.cancel_scope.cancel()

        failure_events = []
        for address in direct:
            failure_events.append(trio.Event())
            nursery.start_soon(probe, address, failure_events[-1])
            with trio.move_on_after(HEAD_START_S):
                await failure_events[-1].wait()
        if relayed:
            with trio.move_on_after(RELAY_HEAD_START_S):
                for failed in failure_events:
                    await failed.wait()
            winners.append(relayed[0])
            nursery.cancel_scope.cancel()
    return winners[0] if winners else None
