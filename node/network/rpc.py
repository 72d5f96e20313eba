"""Requests to peers: length-prefixed messages with a size limit."""

from __future__ import annotations

import trio

from passby.node.network.interface import Network, PeerId, Stream
from passby.node.network.limits import ASK_WITHIN_S
from passby.protocol.codec import read_uvarint
from passby.protocol.errors import Code, RemoteError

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


async def read_exactly(stream: Stream, size: int) -> bytes:
    """Return the next `size` bytes of a stream.

    Raises:
        RemoteError: the stream ended or was reset first.
    """
    data = b""
    while len(data) < size:
        chunk = await stream.receive_some(size - len(data))
        if not chunk:
            raise RemoteError(Code.GONE, "the stream ended in the middle of a message", penalty=0)
        data += chunk
    return data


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
        raise RemoteError(Code.MALFORMED, "truncated message", penalty=0)
    return chunk
