"""Monkey patches to py-libp2p, applied on import, for behaviour that no subclass can override.

The patches depend on the internals of one release, so importing this module fails with any version
other than `VERSION`. docs/design/libp2p-patches.md lists them and explains how to upgrade.
"""

from __future__ import annotations

import logging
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
from libp2p.pubsub.rpc_queue import RpcQueue

from passby.node.net_libp2p import limits
from passby.node.network.limits import STREAM_READ_MAX
from passby.protocol.errors import ConfigError
from passby.protocol.i18n import gettext as _

STREAM_WINDOW_MAX: Final = 4 * 1024 * 1024
"""Maximum yamux receive window of one stream, in bytes. libp2p's default limit is 16 MiB."""
GOSSIP_QUEUE_MAX: Final = 128
"""Maximum number of gossip RPCs queued for one peer. libp2p's 32 overflow silently in a burst."""

# Faster locks and socket reads, which avoid a scheduler round per operation.
#
# Acquiring a trio lock lets every other task run first, even if the lock is free. libp2p takes
# about twenty locks per frame, so in a busy process each frame waits twenty times for all other
# work. libp2p also reads a two-byte length prefix and its message with separate system calls.


class QuickLock:
    """A fair (FIFO) lock that is acquired without yielding to the scheduler when it is free.

    Unlike `trio.Lock`, it does not track its owner, which was a third of the cost of acquiring.
    """

    def __init__(self) -> None:
        self._is_locked = False
        self._waiters = trio.lowlevel.ParkingLot()

    async def acquire(self) -> None:
        """Acquire the lock, waiting only if another task holds it."""
        if self._is_locked:
            # `release` leaves the lock taken and hands it directly to the first waiter.
            await self._waiters.park()
        self._is_locked = True

    def acquire_nowait(self) -> None:
        """Acquire the lock if it is free, or raise `trio.WouldBlock`."""
        if self._is_locked:
            raise trio.WouldBlock
        self._is_locked = True

    def release(self) -> None:
        """Release the lock, handing it to the first waiting task if there is one."""
        assert self._is_locked, "released a lock that is not held"
        if not self._waiters.unpark():
            self._is_locked = False

    def locked(self) -> bool:
        return self._is_locked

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
    """A `trio.Semaphore` wrapper that does not yield when it can be acquired immediately.

    It has only the methods that libp2p uses.
    """

    def __init__(self, initial_value: int) -> None:
        self._semaphore = trio.Semaphore(initial_value)

    async def acquire(self) -> None:
        """Decrement the semaphore, waiting only if its value is zero."""
        try:
            self._semaphore.acquire_nowait()
        except trio.WouldBlock:
            await self._semaphore.acquire()

    def release(self) -> None:
        self._semaphore.release()


class QuickTrio(ModuleType):
    """A proxy for the `trio` module that gives libp2p a `QuickLock` in place of `trio.Lock`."""

    Lock = QuickLock

    def __getattr__(self, name: str) -> Any:
        """Forward all other attributes to the real `trio` module."""
        return getattr(trio, name)


class QuickerTrio(QuickTrio):
    """A `QuickTrio` proxy that also replaces `trio.Semaphore`, for libp2p's read-write lock."""

    Semaphore = QuickSemaphore


async def read_ahead(stream: Any, read: Any, n: int | None = None) -> bytes:
    """Read from a libp2p TCP stream through a read-ahead buffer, to save system calls.

    Args:
        stream: the TCP stream. The buffer, at most STREAM_READ_MAX bytes, is stored on it.
        read: the stream's original, unbuffered `read` function.
        n: the maximum number of bytes to return, or None for all available bytes.
    """
    if n == 0:
        return b""
    buffered: memoryview = stream.__dict__.get("_passby_ahead", _EMPTY)
    if not buffered:
        buffered = memoryview(await read(stream, STREAM_READ_MAX))
    data = bytes(buffered if n is None else buffered[:n])
    stream.__dict__["_passby_ahead"] = buffered[len(data) :] or _EMPTY
    return data


_EMPTY = memoryview(b"")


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


def _configure_libp2p_logging() -> None:
    """Route libp2p's warnings through the root logger, and silence its noisy modules.

    On import, libp2p detaches its logger from the root and gives it no handler, so Python's
    last-resort handler would print each warning to stderr.
    """
    logger = logging.getLogger("libp2p")
    logger.setLevel(logging.WARNING)
    logger.propagate = True
    logger.addHandler(logging.NullHandler())
    # These log a warning for every closed connection and an error for every refused dial. passby
    # logs the relevant events itself.
    for logger_name in (
        "libp2p.stream_muxer.yamux.yamux",
        "libp2p.network.swarm",
        "libp2p.transport.tcp.tcp",
        "libp2p.host.basic_host",
        "libp2p.protocol_muxer",
    ):
        logging.getLogger(logger_name).setLevel(logging.CRITICAL)
    # That module calls logging.debug(), which adds a stderr handler to an unconfigured root logger.
    _connection.logging = logging.getLogger("libp2p.network.connection.swarm_connection")


def _set_reuse_address_only(sock: Any) -> None:
    """Set SO_REUSEADDR, for quick restarts, but not SO_REUSEPORT.

    libp2p sets SO_REUSEPORT for hole punching. Two daemons could then silently listen on one port,
    and the kernel would give each of them half of the connections.
    """
    sock.setsockopt(_tcp.stdlib_socket.SOL_SOCKET, _tcp.stdlib_socket.SO_REUSEADDR, 1)


_verify_record = _pubsub.maybe_consume_signed_record


def verify_record_once(message: Any, host: Any, peer_id: Any) -> bool:
    """Return whether the signed peer record in a gossip RPC is valid or absent.

    A record that is byte-identical to the peer's last valid one is not verified again. Other nodes
    attach their record to every RPC, and its four signature checks were most of a message's cost.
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


async def _send_batched_window_update(stream: Any, *, bytes_read: int = 0) -> None:
    """Send a yamux window update only once half of the receive window has been consumed.

    libp2p sends an update for each read. Pubsub reads each RPC's length prefix byte by byte, so one
    message would cause three updates.
    """
    del bytes_read
    async with stream.window_lock:
        unread = len(stream.conn.stream_buffers.get(stream.stream_id, b""))
        used = stream.target_recv_window - (stream.recv_window + unread)
        if used < stream.target_recv_window // 2:
            return
        stream.recv_window += used
        granted = used + stream._apply_autotune_epoch(unread)
    # Cancellation here would lose the data that the calling read has already consumed.
    with trio.CancelScope(shield=True):
        await stream.send_window_update(granted, skip_lock=True)


_close_connection = _connection.SwarmConn.close


async def _close_and_always_notify(connection: Any) -> None:
    """Close a connection, and report the disconnect even if closing is cancelled.

    libp2p reports it last, and never closes a connection twice. After a timeout, the peer would
    count as connected forever and never be redialled.
    """
    if connection.is_closed:
        return
    try:
        await _close_connection(connection)
    except trio.Cancelled:
        connection.swarm.remove_conn(connection)
        with trio.CancelScope(shield=True), trio.move_on_after(1):
            await connection._notify_disconnected()
        raise


class _BoundedQueue(RpcQueue):  # type: ignore[misc]  # libp2p's classes are untyped here
    """An outbound RPC queue that fits a burst and keeps each RPC within passby's size limit."""

    def __init__(self) -> None:
        super().__init__(max_size=GOSSIP_QUEUE_MAX, max_message_size=limits.GOSSIP_RPC_MAX - 16)


_configure_libp2p_logging()
_tcp._set_reuse_flags = _set_reuse_address_only
_pubsub.maybe_consume_signed_record = verify_record_once
_gossipsub.maybe_consume_signed_record = verify_record_once
_connection.SwarmConn.close = _close_and_always_notify
_pubsub.RpcQueue = _BoundedQueue
for _module in (_tcp_stream, _net_stream, _yamux):
    _module.trio = QuickTrio("trio")
_rw_lock.trio = QuickerTrio("trio")
_tcp_stream.TrioTCPStream.read = _read
_yamux.YamuxStream._auto_tune_and_send_window_update = _send_batched_window_update
# The window would otherwise grow to 16 MiB per stream, even if nothing reads the data.
_yamux.MAX_WINDOW_SIZE = STREAM_WINDOW_MAX


# Preloading before a fork.


def load_ciphers() -> None:
    """Initialise the cryptography library, which loads 5 MB of tables for its first key.

    Call this before forking worker processes.
    """
    create_new_key_pair()
