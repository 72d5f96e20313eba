"""Building blocks of relay circuits: message framing, and a stream that acts as a connection."""

from __future__ import annotations

import math
from typing import Final, TypeVar

import trio
from google.protobuf.message import DecodeError, Message
from libp2p.connection_types import ConnectionType
from libp2p.io.exceptions import IOException
from libp2p.network.connection.raw_connection import RawConnection
from libp2p.peer.id import ID
from multiaddr import Multiaddr

from passby.node.network.interface import PeerId, Stream
from passby.node.network.limits import STREAM_READ_MAX
from passby.protocol.codec import encode_uvarint, read_uvarint
from passby.protocol.errors import Code, RemoteError

RELAY_MESSAGE_MAX: Final = 4096
"""Maximum size in bytes of a relay message, which has only a peer id, a limit and addresses."""

CIRCUIT: Final = "/p2p-circuit/p2p/"
M = TypeVar("M", bound=Message)


class RelayStream:
    """A stream that carries length-prefixed protobuf messages first, and raw bytes afterwards."""

    def __init__(self, stream: Stream) -> None:
        self.stream = stream
        self._left = b""

    async def message(self, kind: type[M]) -> M:
        """Read the next length-prefixed message and parse it as the protobuf class `kind`.

        Raises:
            RemoteError: the message is malformed or too long, or the stream has ended.
        """
        while not self._left or (len(self._left) < 3 and min(self._left) & 0x80):
            self._left += await self._receive_chunk()
        size, start = read_uvarint(self._left[:4], 0, RELAY_MESSAGE_MAX)
        while len(self._left) < start + size:
            self._left += await self._receive_chunk()
        payload, self._left = self._left[start : start + size], self._left[start + size :]
        try:
            return kind.FromString(payload)
        except DecodeError as error:
            raise RemoteError(Code.MALFORMED, "no message of a relay's") from error

    async def _receive_chunk(self) -> bytes:
        data = await self.stream.receive_some()
        if not data:
            raise RemoteError(Code.GONE, "the relay's stream is cut off", penalty=0)
        return data

    async def send(self, message: Message) -> None:
        """Send a protobuf message with a varint length prefix."""
        packed = message.SerializeToString()
        await self.stream.send_all(encode_uvarint(len(packed)) + packed)

    async def read(self, most: int) -> bytes:
        """Read up to `most` raw bytes, buffered bytes first. Returns b"" at end of stream."""
        if self._left:
            data, self._left = self._left[:most], self._left[most:]
            return data
        return await self.stream.receive_some(most)


class Circuit:
    """Adapts a relayed stream to the interface that libp2p expects of a raw connection.

    Args:
        line: the stream through the relay.
        most: the number of bytes, summed over both directions, after which `used_up` is set.
    """

    def __init__(self, line: RelayStream, most: float = math.inf) -> None:
        self._stream = line
        self._left = most
        self.used_up = trio.Event()
        """Set when the circuit has carried `most` bytes and is close to the relay's data limit."""

    def _count(self, size: int) -> None:
        self._left -= size
        if self._left <= 0:
            self.used_up.set()

    async def read(self, n: int | None = None) -> bytes:
        """Read up to `n` bytes from the circuit. Returns b"" at the end of the stream."""
        try:
            data = await self._stream.read(min(n or STREAM_READ_MAX, STREAM_READ_MAX))
        except RemoteError as error:
            raise IOException(str(error)) from error
        self._count(len(data))
        return data

    async def write(self, data: bytes) -> None:
        self._count(len(data))
        try:
            await self._stream.stream.send_all(data)
        except RemoteError as error:
            raise IOException(str(error)) from error

    async def close(self) -> None:
        """Reset the stream in both directions, because a half-closed connection is useless."""
        await self._stream.stream.reset()

    def get_remote_address(self) -> tuple[str, int] | None:
        """Return None, because only the relay knows the remote peer's IP address."""
        return None


def as_connection(
    circuit: Circuit, relay: PeerId, target: ID | None
) -> tuple[RawConnection, ID | None, Multiaddr]:
    """Wrap a circuit as a libp2p raw connection, ready for the Noise and yamux handshakes.

    `target` is the dialled peer, or None for an inbound circuit. Returns the raw connection,
    `target` and the multiaddr to record for the connection.
    """
    # Omit the relay's IP address, so that its subnet is not penalised for the peer's violations.
    address = Multiaddr(f"/p2p/{relay}/p2p-circuit")
    raw = RawConnection(
        circuit,
        initiator=target is not None,
        connection_type=ConnectionType.RELAYED,
        addresses=[address],
    )
    return raw, target, address


def relay_in(end: str) -> PeerId | None:
    """Return the relay's peer id from a connection's remote multiaddr, or None if it is direct."""
    relay_address, separator, _ = end.partition("/p2p-circuit")
    return relay_address.rpartition("/p2p/")[2] if separator else None


def split_circuit(address: str) -> tuple[str, str] | None:
    """Split a relayed multiaddr into (relay address, target peer id), or return None if direct."""
    relay, separator, peer = address.partition(CIRCUIT)
    return (relay, peer) if separator and "/p2p/" in relay else None
