"""Building blocks of relay circuits: message framing, and a stream that acts as a connection."""

from __future__ import annotations

import math
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final, NamedTuple, TypeVar

import trio
from google.protobuf.message import DecodeError, Message
from libp2p.connection_types import ConnectionType
from libp2p.io.exceptions import IOException
from libp2p.network.connection.raw_connection import RawConnection
from libp2p.peer.id import ID
from libp2p.relay.circuit_v2.pb.circuit_pb2 import HopMessage, StopMessage
from multiaddr import Multiaddr

from passby.node.network.interface import PeerId, Stream
from passby.node.network.limits import STREAM_READ_MAX
from passby.protocol.codec import encode_uvarint, read_uvarint
from passby.protocol.errors import Code, RemoteError

RELAY_MESSAGE_MAX: Final = 4096
"""Maximum size in bytes of a relay message, which has only a peer id, a limit and addresses."""
RELAY_ID_MAX: Final = 64
"""Maximum size in bytes of a peer id in a relay message. An Ed25519 peer id has 38."""
_TIGHT_BYTES: Final = 64 * 2**20
"""Data limit below which ordinary use reaches the end of a circuit."""
_TIGHT_S: Final = 3600
"""Time limit in seconds below which ordinary use reaches the end of a circuit."""
_BULK_SHARE: Final = 0.75
"""Fraction of a circuit's data limit that large transfers may use, and that triggers a replacement.

The remainder carries small messages until the replacement is ready.
"""
_STREAMS_SHARE: Final = 0.9
"""Fraction of the data limit that migrating streams may use. Gossip and pings need the rest."""
_LARGE_WRITE_SHARE: Final = 1 / 16
"""Fraction of the data limit from which a write to an older peer is followed by a pause."""
_LARGE_WRITE_PAUSE_S: Final = 0.25
"""Seconds of that pause, which lets the peer read and respond before the relay cuts the circuit.

The peer discards whatever it has not read by then.
"""

HOP: Final = "/libp2p/circuit/relay/0.2.0/hop"
STOP: Final = "/libp2p/circuit/relay/0.2.0/stop"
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
            raise RemoteError(Code.MALFORMED, "invalid relay message") from error

    async def _receive_chunk(self) -> bytes:
        data = await self.stream.receive_some()
        if not data:
            raise RemoteError(Code.GONE, "the relay stream ended early", penalty=0)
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


def peer_in(message: HopMessage | StopMessage) -> PeerId | None:
    """Return the peer id in a relay message, or None if its length is invalid."""
    raw = message.peer.id
    if not 2 <= len(raw) <= RELAY_ID_MAX:
        return None
    return str(ID(raw).to_base58())


class CircuitLimit(NamedTuple):
    """The bytes in each direction, and the seconds, after which a relay ends a circuit."""

    data: float = math.inf
    duration_s: float = math.inf

    @classmethod
    def stated_in(cls, message: HopMessage | StopMessage) -> CircuitLimit:
        """Return the limit in a relay's message. An absent or zero field means no limit."""
        return cls(message.limit.data or math.inf, message.limit.duration or math.inf)

    @property
    def is_tight(self) -> bool:
        """Whether circuits end often, like those of a stock libp2p relay."""
        return self.data < _TIGHT_BYTES or self.duration_s < _TIGHT_S


class Circuit:
    """Adapts a relayed stream to a libp2p raw connection, and meters it against the relay's limit.

    Args:
        line: the stream through the relay.
        most: the relay's data limit, in bytes in each direction.
        duration_s: the relay's time limit.
    """

    def __init__(
        self, line: RelayStream, most: float = math.inf, duration_s: float = math.inf
    ) -> None:
        self._stream = line
        self.limit = CircuitLimit(most, duration_s)
        self._left = most
        """Bytes that may still be sent."""
        self._received = 0
        self._claimed = 0
        """Bytes that streams are about to write, and that `room` must not offer again."""
        self.senders: set[object] = set()
        """The migrating streams that are sending on this circuit, or waiting to."""
        self.used_up = trio.Event()
        """Set when either direction has no room left for large transfers."""
        self.superseded = trio.Event()
        """Set when a better connection to the same peer has opened."""
        self.has_migrating_streams = False
        """Whether the peer has used stream migration here, and so stays within the data limit."""

    def room(self, *, is_bulk: bool) -> float:
        """Return how many more bytes a stream may send. Zero or less means that it must wait."""
        if self.limit.data == math.inf:
            return math.inf
        reserve = self.limit.data * (1 - (_BULK_SHARE if is_bulk else _STREAMS_SHARE))
        return self._left - self._claimed - reserve

    @contextmanager
    def claim(self, size: int) -> Iterator[None]:
        """Deduct `size` bytes from `room` during the block, which writes them."""
        self._claimed += size
        try:
            yield
        finally:
            self._claimed -= size

    def _count(self, sent: int = 0, received: int = 0) -> None:
        self._left -= sent
        self._received += received
        has_sent_enough = self.room(is_bulk=True) + self._claimed <= 0
        if has_sent_enough or self._received >= self.limit.data * _BULK_SHARE:
            self.used_up.set()

    async def read(self, n: int | None = None) -> bytes:
        """Read up to `n` bytes from the circuit. Returns b"" at the end of the stream."""
        try:
            data = await self._stream.read(min(n or STREAM_READ_MAX, STREAM_READ_MAX))
        except RemoteError as error:
            raise IOException(str(error)) from error
        self._count(received=len(data))
        return data

    async def write(self, data: bytes) -> None:
        self._count(sent=len(data))
        try:
            await self._stream.stream.send_all(data)
        except RemoteError as error:
            raise IOException(str(error)) from error
        is_large = len(data) >= self.limit.data * _LARGE_WRITE_SHARE
        if is_large and not self.has_migrating_streams:
            await trio.sleep(_LARGE_WRITE_PAUSE_S)

    async def close(self) -> None:
        """Reset the stream in both directions, because a half-closed connection is useless."""
        await self._stream.stream.reset()

    def get_remote_address(self) -> tuple[str, int] | None:
        """Return None, because only the relay knows the remote peer's IP address."""
        return None


def circuit_under(muxer: Any) -> Circuit | None:
    """Return the circuit that carries a yamux connection, or None if the connection is direct."""
    transport = muxer.secured_conn.transport
    return transport if isinstance(transport, Circuit) else None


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
