"""What yamux reads and writes: noise messages in whatever pieces the socket gives and takes."""

from __future__ import annotations

import socket
from types import SimpleNamespace
from typing import Any

import pytest
import trio
from libp2p.io.exceptions import ConnectionClosedError
from libp2p.security.noise.io import MAX_PLAINTEXT_LENGTH

from passby.node.net_libp2p.noise_fast_path import SecureLine


class Raw:
    """Gives pieces, and keeps what is written."""

    def __init__(self, *pieces: bytes, tcp: socket.socket | None = None) -> None:
        self.pieces = list(pieces)
        self.written = b""
        self.stream = SimpleNamespace(stream=tcp and SimpleNamespace(socket=tcp))

    async def read(self, _n: int) -> bytes:
        await trio.lowlevel.checkpoint()
        return self.pieces.pop(0) if self.pieces else b""

    async def write(self, data: bytes) -> None:
        await trio.lowlevel.checkpoint()
        self.written += data


def _line(raw: Raw, left: bytes = b"") -> SecureLine:
    """Return a line whose seal is one letter, with what the handshake left unread."""
    noise = SimpleNamespace(
        read_writer=SimpleNamespace(read_write_closer=raw),
        encrypt=lambda data: b"~" + data,
        decrypt=lambda data: data.removeprefix(b"~"),
    )
    session: Any = SimpleNamespace(conn=noise, _drain=lambda _n: left, is_initiator=True)
    return SecureLine(session, trio.lowlevel.checkpoint)


async def test_messages_are_read_however_they_are_cut() -> None:
    sent = b"\0\x04~abc\0\x03~de"
    for at in range(len(sent)):
        line = _line(Raw(*filter(None, (sent[:at], sent[at:]))), left=b"!")
        assert await line.read(2) == b"!a"
        assert await line.take(4) == b"bcde"
        with pytest.raises(ConnectionClosedError):
            await line.take(1)


async def test_what_the_socket_does_not_take_at_once_is_written_behind_it() -> None:
    ours, theirs = socket.socketpair()
    with ours, theirs:
        ours.setblocking(False)
        raw = Raw(tcp=ours)
        line = _line(raw)
        data = bytes(range(256)) * 8192
        await line.write(data)
        theirs.setblocking(False)
        came = b""
        while len(came) < 2**22:
            try:
                came += theirs.recv(2**20)
            except BlockingIOError:
                break
        assert came
        assert raw.written
        whole = _line(Raw(came + raw.written))
        assert await whole.take(len(data)) == data
    assert await line.take(0) == b""


async def test_a_line_without_a_socket_of_its_own_writes_through_it() -> None:
    raw = Raw()
    await _line(raw).write(b"x" * (MAX_PLAINTEXT_LENGTH + 1))
    assert len(raw.written) == MAX_PLAINTEXT_LENGTH + 1 + 2 * 3
