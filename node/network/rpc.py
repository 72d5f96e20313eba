"""One request and one answer on a stream: both ends of it, within bounds of bytes and time."""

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
"""How long each address of a peer is tried alone before the next one joins in (RFC 8305, 5)."""
RELAY_HEAD_START_S: Final = 1.5
"""How long direct addresses are tried before one through a relay: three round trips of a slow line.
What a relay carries costs its owner."""

_LENGTH_BYTES = 4
"""Of the longest length; every bound of ours is below 2**28."""


async def ask(network: Network, peer: PeerId, protocol: str, request: bytes, most: int) -> bytes:
    """Send `request`, which has its length before it, and return the answer without its length.

    Raises:
        RemoteError: the peer went away, does not speak the protocol, is silent for
            ASK_WITHIN_S, or says something longer than `most`.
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
    """Return the bytes that follow their length; what comes behind them is not read.

    Raises:
        RemoteError: cut off, or longer than `most`, or a length that is none.
    """
    data = bytearray(await _some(stream))
    while len(data) < _LENGTH_BYTES and min(data) & 0x80:
        data += await _some(stream)
    length, start = read_uvarint(bytes(data[:_LENGTH_BYTES]), 0, most)
    while len(data) < start + length:
        data += await _some(stream)
    return bytes(data[start : start + length])


async def _some(stream: Stream) -> bytes:
    piece = await stream.receive_some()
    if not piece:
        raise RemoteError(Code.MALFORMED, "a message that is cut off", penalty=0)
    return piece


# Token buckets: so much of something on average, and so much at once.

K = TypeVar("K", bound=Hashable)


class Bucket:
    """A token bucket: `rate_per_s` on average, `burst` at once."""

    __slots__ = ("_at_s", "_burst", "_rate_per_s", "_tokens")

    def __init__(self, rate_per_s: float, burst: float, now_s: float) -> None:
        self._rate_per_s = rate_per_s
        self._burst = burst
        self._tokens = burst
        self._at_s = now_s

    def take(self, now_s: float, count: float = 1) -> bool:
        """Take so many tokens if they are there."""
        self._tokens = min(self._burst, self._tokens + (now_s - self._at_s) * self._rate_per_s)
        self._at_s = now_s
        if self._tokens < count:
            return False
        self._tokens -= count
        return True


class Buckets(Generic[K]):
    """A bucket for each of `most` keys: the oldest goes first, and its owner starts afresh."""

    __slots__ = ("_burst", "_most", "_of", "_rate_per_s")

    def __init__(self, rate_per_s: float, burst: float, most: int) -> None:
        self._rate_per_s = rate_per_s
        self._burst = burst
        self._most = most
        self._of: OrderedDict[K, Bucket] = OrderedDict()

    def take(self, key: K, now_s: float, count: float = 1) -> bool:
        """Take so many tokens of the key's if they are there."""
        bucket = self._of.get(key)
        if bucket is None:
            if len(self._of) >= self._most:
                self._of.popitem(last=False)
            bucket = self._of[key] = Bucket(self._rate_per_s, self._burst, now_s)
        return bucket.take(now_s, count)


# Connecting to a peer that has several addresses: side by side, not one dead one after the other.
#
# An invite names the outside of a home, its inside and perhaps a relay; from any one place most of
# them are dead, and each would cost seconds. So at each the peer is asked to prove itself
# (`Network.probe`), with a small head start for the better ones, and is connected with where it did
# so first.


async def connect_first(
    network: Network, addresses: Sequence[str], *, keep: bool = True
) -> tuple[PeerId, str]:
    """Connect at the first address that answers; return the peer and that address.

    Args:
        network: dials.
        addresses: at least one multiaddr, the best first.
        keep: as for `Network.connect`.
    """
    left = list(dict.fromkeys(addresses))
    if len(left) == 1 or any(peer_of(one) in network.connected_since() for one in left):
        return await network.connect(left[0], keep=keep), left[0]
    while left:
        found = await _first_to_answer(network, left)
        if found is None:
            break
        try:
            return await network.connect(found, keep=keep), found
        except LocalError:
            left.remove(found)
    raise DialError(
        _("The neighbour answers at none of {count} addresses.", count=len(set(addresses))),
        "See that the neighbour's node is up. If it is, its router lets nobody in: `passby doctor`"
        " there says what helps.",
    )


def peer_of(address: str) -> PeerId:
    """Return whom a multiaddr leads to."""
    return address.rpartition("/p2p/")[2]


async def _first_to_answer(network: Network, addresses: list[str]) -> str | None:
    """Return the address where the peer first proved its id; None when all have failed.

    Nothing is asked of a relay here: it is the answer if no direct address was in time.
    """
    won: list[str] = []
    direct = [one for one in addresses if "/p2p-circuit" not in one]
    relayed = [one for one in addresses if "/p2p-circuit" in one]
    async with trio.open_nursery() as nursery:

        async def probe(address: str, failed: trio.Event) -> None:
            try:
                await network.probe(address)
            except LocalError:
                failed.set()
            else:
                won.append(address)
                nursery.cancel_scope.cancel()

        tried = []
        for address in direct:
            tried.append(trio.Event())
            nursery.start_soon(probe, address, tried[-1])
            with trio.move_on_after(HEAD_START_S):
                await tried[-1].wait()
        if relayed:
            with trio.move_on_after(RELAY_HEAD_START_S):
                for failed in tried:
                    await failed.wait()
            won.append(relayed[0])
            nursery.cancel_scope.cancel()
    return won[0] if won else None
