"""A fast path for Noise encryption under yamux, which bypasses most of py-libp2p's layers.

libp2p passes each part of a message through five layers of calls. This code reads and decrypts
all available data at once, and writes directly to the socket when the socket has room.
"""

from __future__ import annotations

import os
from collections.abc import Awaitable, Callable
from typing import Any, Final

from libp2p.io.exceptions import ConnectionClosedError
from libp2p.security.noise.io import MAX_PLAINTEXT_LENGTH
from libp2p.security.secure_session import SecureSession

from passby.node.network.limits import STREAM_READ_MAX

_LENGTH_PREFIX_BYTES: Final = 2
"""Size in bytes of the length prefix of a Noise message."""


class SecureLine:
    """Replaces a libp2p `SecureSession` after the handshake, with faster reads and writes.

    Other attributes are forwarded to the session.

    Args:
        session: the Noise session that provides the keys and the connection.
        take_plain: called before libp2p reads a frame header, to consume plain data frames.
    """

    def __init__(self, session: SecureSession, take_plain: Callable[[], Awaitable[None]]) -> None:
        self._session = session
        self._noise: Any = session.conn
        self._raw: Any = self._noise.read_writer.read_write_closer
        self._take_plain = take_plain
        self._ciphertext = bytearray()
        """Received ciphertext that does not yet form a complete Noise message."""
        self.unread = bytearray(session._drain(None))
        """Decrypted bytes that have not been consumed. Readers delete the bytes that they use."""

    def __getattr__(self, name: str) -> Any:
        return getattr(self._session, name)

    @property
    def transport(self) -> Any:
        """The byte stream under the encryption, such as a TCP stream or a relay circuit."""
        return self._raw.stream

    async def read(self, size: int) -> bytes:
        """Return the next yamux frame header for libp2p to handle.

        The `take_plain` callback runs first and consumes ordinary data frames. Headers are the only
        data that libp2p's multiplexer reads through this method.
        """
        await self._take_plain()
        return await self.take(size)

    async def take(self, size: int) -> bytes:
        """Consume and return exactly `size` decrypted bytes.

        Raises:
            Exception: the connection closed, or decryption failed. libp2p raises many types.
        """
        await self.have(size)
        data = bytes(self.unread[:size])
        del self.unread[:size]
        return data

    async def have(self, size: int) -> None:
        """Read from the connection until `unread` contains at least `size` decrypted bytes."""
        while len(self.unread) < size:
            chunk = await self._raw.read(STREAM_READ_MAX)
            if not chunk:
                raise ConnectionClosedError("the peer closed the connection")
            self._ciphertext += chunk
            self._decrypt_messages()

    def _decrypt_messages(self) -> None:
        """Decrypt all complete Noise messages and append the plaintext to `unread`."""
        ciphertext, start = self._ciphertext, 0
        while len(ciphertext) >= start + _LENGTH_PREFIX_BYTES:
            end = (
                start
                + _LENGTH_PREFIX_BYTES
                + int.from_bytes(ciphertext[start : start + _LENGTH_PREFIX_BYTES], "big")
            )
            if len(ciphertext) < end:
                break
            self.unread += self._noise.decrypt(
                bytes(ciphertext[start + _LENGTH_PREFIX_BYTES : end])
            )
            start = end
        del ciphertext[:start]

    async def write(self, data: bytes) -> None:
        """Encrypt and send `data`, waiting until all of it is written."""
        await self.finish(self.write_now(data))

    def write_now(self, data: bytes) -> bytes:
        """Encrypt `data`, write as much as possible without blocking, and return the remainder.

        The caller must pass the remaining ciphertext to `finish` before writing anything else.
        """
        ciphertext = b"".join(
            [
                len(message).to_bytes(_LENGTH_PREFIX_BYTES, "big") + message
                for start in range(0, len(data), MAX_PLAINTEXT_LENGTH)
                for message in (self._noise.encrypt(data[start : start + MAX_PLAINTEXT_LENGTH]),)
            ]
        )
        # A relay circuit has no socket of its own.
        tcp = getattr(self._raw.stream, "stream", None)
        if tcp is None:
            return ciphertext
        try:
            return ciphertext[os.write(tcp.socket.fileno(), ciphertext) :]
        except OSError:
            # The socket is full or closed, so `finish` will wait or raise.
            return ciphertext

    async def finish(self, rest: bytes) -> None:
        """Write the remaining ciphertext that `write_now` returned.

        Raises:
            Exception: the connection closed. libp2p raises many types.
        """
        if rest:
            await self._raw.write(rest)
