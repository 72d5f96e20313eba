"""What is changed inside py-libp2p itself, each change with its reason.

Only what no subclass can reach. The changes rest on how one version is written, so another
version is refused until somebody has looked (`VERSION`).
"""

from __future__ import annotations

import logging
import os
from collections.abc import Awaitable, Callable
from importlib.metadata import version
from types import ModuleType, TracebackType
from typing import Any, Final

import libp2p.io.trio as _tcp_stream
import libp2p.network.connection.swarm_connection as _connection
import libp2p.network.stream.net_stream as _net_stream
import libp2p.pubsub.gossipsub as _gossipsub
import libp2p.pubsub.pubsub as _pubsub
import libp2p.stream_muxer.rw_lock as _rw_lock
import libp2p.stream_muxer.yamux.yamux as _yamux
import libp2p.transport.tcp.tcp as _tcp
import trio
from libp2p.crypto.x25519 import create_new_key_pair
from libp2p.io.exceptions import ConnectionClosedError
from libp2p.pubsub.rpc_queue import RpcQueue
from libp2p.security.noise.io import MAX_PLAINTEXT_LENGTH
from libp2p.security.secure_session import SecureSession

from passby.node.net_libp2p import limits
from passby.node.network.limits import STREAM_READ_MAX
from passby.protocol.errors import ConfigError
from passby.protocol.i18n import gettext as _

STREAM_WINDOW_MAX: Final = 4 * 1024 * 1024
"""Unread bytes of one stream that a peer may be given credit for; yamux would grow to 16 MiB."""
GOSSIP_QUEUE_MAX: Final = 128
"""RPCs under way to one peer; py-libp2p's 32 overflow without a word in a burst."""

# Locks and reads of py-libp2p, without a round of the scheduler for each.
#
# trio's locks let every other task run before they are taken, free or not. libp2p takes some
# twenty for one frame; in a process that is busy each of them waits for all that the process has
# to do. And it reads two bytes of length, then the message, from a socket that has both.


class QuickLock:
    """A lock for tasks in the order in which they ask; one that is free is taken without a pause.

    Unlike trio's it does not know whose it is: a third of what taking it cost.
    """

    def __init__(self) -> None:
        self._is_taken = False
        self._waiting = trio.lowlevel.ParkingLot()

    async def acquire(self) -> None:
        """Take it, waiting while another task has it."""
        if self._is_taken:
            # Whoever releases it leaves it taken, for us.
            await self._waiting.park()
        self._is_taken = True

    def acquire_nowait(self) -> None:
        """Take it if it is free, or raise trio.WouldBlock."""
        if self._is_taken:
            raise trio.WouldBlock
        self._is_taken = True

    def release(self) -> None:
        """Let the next task have it."""
        assert self._is_taken, "a lock that nobody has is released"
        if not self._waiting.unpark():
            self._is_taken = False

    def locked(self) -> bool:
        return self._is_taken

    async def __aenter__(self) -> None:
        await self.acquire()

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        self.release()


class QuickSemaphore:
    """A semaphore as trio's, with the same exception; only what libp2p asks of it."""

    def __init__(self, initial_value: int) -> None:
        self._semaphore = trio.Semaphore(initial_value)

    async def acquire(self) -> None:
        """Take one, waiting while there is none."""
        try:
            self._semaphore.acquire_nowait()
        except trio.WouldBlock:
            await self._semaphore.acquire()

    def release(self) -> None:
        self._semaphore.release()


class QuickTrio(ModuleType):
    """Given to modules of libp2p in the place of `trio`."""

    Lock = QuickLock

    def __getattr__(self, name: str) -> Any:
        """Return trio's own, where there is nothing quicker."""
        return getattr(trio, name)


class QuickerTrio(QuickTrio):
    """The same for a module that uses semaphores as locks."""

    Semaphore = QuickSemaphore


async def read_ahead(stream: Any, read: Any, n: int | None = None) -> bytes:
    """Read from one of libp2p's TCP streams, with one system call for all that is there.

    Args:
        stream: the TCP stream; what is read ahead stays with it, at most STREAM_READ_MAX.
        read: its own way to read.
        n: at most so many bytes; None for as many as there are.
    """
    if n == 0:
        return b""
    ahead: memoryview = stream.__dict__.get("_passby_ahead", _NOTHING)
    if not ahead:
        ahead = memoryview(await read(stream, STREAM_READ_MAX))
    taken = bytes(ahead if n is None else ahead[:n])
    stream.__dict__["_passby_ahead"] = ahead[len(taken) :] or _NOTHING
    return taken


_NOTHING = memoryview(b"")


VERSION = "0.8.1"

_installed = version("libp2p")
if _installed != VERSION:
    raise ConfigError(
        _(
            "libp2p {installed} is installed, and passby's guards are written for {version}",
            installed=_installed,
            version=VERSION,
        ),
        _("install the pinned version: pip install libp2p=={version}", version=VERSION),
    )


def _send_logs_to_the_standard_tree() -> None:
    """Let libp2p's warnings go where the application sends all logs, and nowhere else.

    On import it cuts its logger off from the root and leaves it without a handler, so that
    Python's last resort prints each warning to stderr.
    """
    logger = logging.getLogger("libp2p")
    logger.setLevel(logging.WARNING)
    logger.propagate = True
    logger.addHandler(logging.NullHandler())
    # Every connection ends in an IncompleteReadError that these report as a warning, and every
    # refused dial in an error; what matters reaches our own log as an event.
    for noisy in (
        "libp2p.stream_muxer.yamux.yamux",
        "libp2p.network.swarm",
        "libp2p.transport.tcp.tcp",
        "libp2p.host.basic_host",
        "libp2p.protocol_muxer",
    ):
        logging.getLogger(noisy).setLevel(logging.CRITICAL)
    # It calls logging.debug(), which gives a root logger without handlers one on stderr.
    _connection.logging = logging.getLogger("libp2p.network.connection.swarm_connection")


def _listen_alone(sock: Any) -> None:
    """Reuse the address after a restart, but never share the port.

    libp2p sets SO_REUSEPORT for hole punching. Two daemons then listen on one port without a
    word, and the kernel deals each of them half of the connections.
    """
    sock.setsockopt(_tcp.stdlib_socket.SOL_SOCKET, _tcp.stdlib_socket.SO_REUSEADDR, 1)


_verify_record = _pubsub.maybe_consume_signed_record


def verify_record_once(message: Any, host: Any, peer_id: Any) -> bool:
    """Skip the four signature checks for a record byte-identical to the peer's last good one.

    Other nodes attach it to every RPC, and checking it was most of the cost of a message.
    """
    if not message.HasField("senderRecord"):
        return True
    verified = host.__dict__.setdefault("_passby_verified_records", {})
    if verified.get(peer_id) == message.senderRecord:
        return True
    if not _verify_record(message, host, peer_id):
        return False
    while len(verified) >= limits.CONNECTIONS_MAX:
        del verified[next(iter(verified))]
    verified[peer_id] = message.senderRecord
    return True


_read_socket = _tcp_stream.TrioTCPStream.read


async def _read(stream: Any, n: int | None = None) -> bytes:
    return await read_ahead(stream, _read_socket, n)


async def _grant_by_halves(stream: Any, *, bytes_read: int = 0) -> None:
    """Give a peer new credit when half of it is used up.

    libp2p sends a frame of credit for each read, and pubsub reads the length of each RPC byte by
    byte: three frames of credit for one with a message.
    """
    del bytes_read
    async with stream.window_lock:
        unread = len(stream.conn.stream_buffers.get(stream.stream_id, b""))
        used = stream.target_recv_window - (stream.recv_window + unread)
        if used < stream.target_recv_window // 2:
            return
        stream.recv_window += used
        granted = used + stream._apply_autotune_epoch(unread)
    # Cancelled here, a read would lose what it has taken.
    with trio.CancelScope(shield=True):
        await stream.send_window_update(granted, skip_lock=True)


class _BoundedQueue(RpcQueue):  # type: ignore[misc]  # libp2p's classes are untyped here
    """A queue that holds a burst, of RPCs that a neighbour with our own cap accepts."""

    def __init__(self) -> None:
        super().__init__(max_size=GOSSIP_QUEUE_MAX, max_message_size=limits.GOSSIP_RPC_MAX - 16)


_send_logs_to_the_standard_tree()
_tcp._set_reuse_flags = _listen_alone
_pubsub.maybe_consume_signed_record = verify_record_once
_gossipsub.maybe_consume_signed_record = verify_record_once
_pubsub.RpcQueue = _BoundedQueue
for _module in (_tcp_stream, _net_stream, _yamux):
    _module.trio = QuickTrio("trio")
_rw_lock.trio = QuickerTrio("trio")
_tcp_stream.TrioTCPStream.read = _read
_yamux.YamuxStream._auto_tune_and_send_window_update = _grant_by_halves
# Credit for one stream: it grows to 16 MiB for a peer whose data nobody reads.
_yamux.MAX_WINDOW_SIZE = STREAM_WINDOW_MAX


# What yamux writes to and reads from: noise messages, past most of py-libp2p's layers.
#
# libp2p takes five calls through as many layers for each part of a message. Here all that the
# socket has is read and opened in one go, and what is written goes to the socket at once where it
# has room.

_LENGTH: Final = 2
"""Bytes before each noise message that say how long it is."""


class SecureLine:
    """In the place of a `SecureSession` whose handshake is over; all else is asked of that.

    Args:
        session: whose keys and connection these are.
        take_plain: called before a header is read; takes out the frames that libp2p need not see.
    """

    def __init__(self, session: SecureSession, take_plain: Callable[[], Awaitable[None]]) -> None:
        self._session = session
        self._noise: Any = session.conn
        self._raw: Any = self._noise.read_writer.read_write_closer
        self._take_plain = take_plain
        self._sealed = bytearray()
        """What has come of the next message."""
        self.unread = bytearray(session._drain(None))
        """What was opened; whoever reads it takes it out."""

    def __getattr__(self, name: str) -> Any:
        return getattr(self._session, name)

    async def read(self, size: int) -> bytes:
        """Return the header of a frame, the only thing that libp2p's muxer reads here by itself."""
        await self._take_plain()
        return await self.take(size)

    async def take(self, size: int) -> bytes:
        """Return the next `size` bytes.

        Raises:
            Exception: libp2p's, of many kinds: the peer has gone, or sent what is not sealed.
        """
        await self.have(size)
        data = bytes(self.unread[:size])
        del self.unread[:size]
        return data

    async def have(self, size: int) -> None:
        """Return once `size` bytes are in `unread`."""
        while len(self.unread) < size:
            came = await self._raw.read(STREAM_READ_MAX)
            if not came:
                raise ConnectionClosedError("the peer has hung up")
            self._sealed += came
            self._open()

    def _open(self) -> None:
        """Open all messages that are whole."""
        sealed, start = self._sealed, 0
        while len(sealed) >= start + _LENGTH:
            end = start + _LENGTH + int.from_bytes(sealed[start : start + _LENGTH], "big")
            if len(sealed) < end:
                break
            self.unread += self._noise.decrypt(bytes(sealed[start + _LENGTH : end]))
            start = end
        del sealed[:start]

    async def write(self, data: bytes) -> None:
        """Write `data`, as in `write_now` and `finish`."""
        await self.finish(self.write_now(data))

    def write_now(self, data: bytes) -> bytes:
        """Seal `data` and write what the socket takes; return the rest, for `finish`.

        Nothing else may be written before that.
        """
        sealed = b"".join(
            [
                len(piece).to_bytes(_LENGTH, "big") + piece
                for start in range(0, len(data), MAX_PLAINTEXT_LENGTH)
                for piece in (self._noise.encrypt(data[start : start + MAX_PLAINTEXT_LENGTH]),)
            ]
        )
        # A circuit through a relay has no socket of its own.
        tcp = getattr(self._raw.stream, "stream", None)
        if tcp is None:
            return sealed
        try:
            return sealed[os.write(tcp.socket.fileno(), sealed) :]
        except OSError:
            # It is full, or closed: `finish` waits, or says so.
            return sealed

    async def finish(self, rest: bytes) -> None:
        """Write what `write_now` left.

        Raises:
            Exception: libp2p's, of many kinds: the peer has gone.
        """
        if rest:
            await self._raw.write(rest)


# What encrypts connections, made ready before a process is forked.


def load_ciphers() -> None:
    """Have the library of ciphers read its tables: 5 MB, at its first key."""
    create_new_key_pair()
