"""Serves HTTP on listening sockets, and HTTPS on connections that were accepted elsewhere.

This uses Hypercorn's per-connection server. Its `serve` accepts only listening sockets, and ends if
any connection raises an exception, which a malformed request can cause.
"""

from __future__ import annotations

import logging
import socket
import ssl
from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any, Final, NamedTuple, cast

import trio
from hypercorn.app_wrappers import ASGIWrapper
from hypercorn.config import Config
from hypercorn.trio.tcp_server import TCPServer
from hypercorn.trio.worker_context import WorkerContext
from hypercorn.typing import ASGIFramework
from starlette.types import ASGIApp

log = logging.getLogger(__name__)
_HANDSHAKE_S: Final = 10
"""Seconds after which a client that has not completed the TLS handshake is disconnected."""
_HEADERS_MAX: Final = 1024 * 1024
"""Maximum size of a request's headers. A sibling site can fill a browser with 720 kB of cookies."""
_LOG_EVERY_S: Final = 60
"""Minimum interval between log entries about failed connections, which anyone can cause."""


class Endpoints(NamedTuple):
    """The (IP address, port) of both ends of a connection, in the form of a socket."""

    client: tuple[str, int]
    server: tuple[str, int]
    family: socket.AddressFamily = socket.AF_INET
    """Always IPv4, which tells Hypercorn that an address is a pair."""

    def getpeername(self) -> tuple[str, int]:
        return self.client

    def getsockname(self) -> tuple[str, int]:
        return self.server


class _Transport(trio.abc.Stream):
    """A stream whose first bytes have already been read, with the `socket` that Hypercorn needs."""

    def __init__(self, stream: trio.abc.Stream, head: bytes, endpoints: Endpoints) -> None:
        self._stream, self._head, self.socket = stream, head, endpoints

    async def receive_some(self, max_bytes: int | None = None) -> bytes | bytearray:
        if not self._head:
            return await self._stream.receive_some(max_bytes)
        data = self._head[:max_bytes]
        self._head = self._head[len(data) :]
        return data

    async def send_all(self, data: bytes | bytearray | memoryview) -> None:
        await self._stream.send_all(data)

    async def wait_send_all_might_not_block(self) -> None:
        await self._stream.wait_send_all_might_not_block()

    async def aclose(self) -> None:
        await self._stream.aclose()


class _Server:
    """Passes the requests of each connection to `app`. A failure ends only its own connection."""

    def __init__(self, app: ASGIApp, config: Config) -> None:
        self._app = ASGIWrapper(cast("ASGIFramework", app))
        self._config, self._worker = config, WorkerContext(None)
        self._quiet_until_s = float("-inf")

    async def run(self, stream: Any) -> None:
        """Serve one connection, which is a `SocketStream` or an `SSLStream`."""
        try:
            await TCPServer(self._app, self._config, self._worker, {}, stream).run()
        except* (trio.BrokenResourceError, trio.ClosedResourceError):
            pass
        except* Exception as errors:  # noqa: BLE001 - Hypercorn lets its parsers' errors escape
            if trio.current_time() >= self._quiet_until_s:
                self._quiet_until_s = trio.current_time() + _LOG_EVERY_S
                log.warning("closed an HTTP connection after an error: %.300r", errors)

    async def accept(
        self,
        handler: Callable[[trio.SocketStream], Awaitable[None]],
        sockets: Sequence[socket.socket],
        stop: Callable[[], Awaitable[object]],
    ) -> None:
        """Run `handler` for each connection until `stop` returns, and close the sockets.

        Requests in progress then have the configuration's `graceful_timeout` to finish.
        """
        listeners = [trio.SocketListener(trio.socket.from_stdlib_socket(sock)) for sock in sockets]
        async with trio.open_nursery() as connections:
            async with trio.open_nursery() as accepting:
                await accepting.start(
                    partial(trio.serve_listeners, handler, listeners, handler_nursery=connections)
                )
                await stop()
                accepting.cancel_scope.cancel()
            await self._worker.terminated.set()  # closes the idle connections
            connections.cancel_scope.deadline = trio.current_time() + self._config.graceful_timeout


class HttpsServer(_Server):
    """Serves a site that may have siblings under its domain, with the TLS context `tls`."""

    def __init__(self, app: ASGIApp, config: Config, tls: ssl.SSLContext) -> None:
        config.ssl_handshake_timeout = _HANDSHAKE_S
        config.h11_max_incomplete_size = _HEADERS_MAX
        super().__init__(app, config)
        self._tls = tls

    async def serve(
        self,
        stream: trio.abc.Stream,
        endpoints: Endpoints,
        head: bytes = b"",
        tls: ssl.SSLContext | None = None,
    ) -> None:
        """Serve a connection until it ends, and close it.

        `head` is what was read from it, and `tls` replaces the site's own context.
        """
        try:
            await self.run(_secured(_Transport(stream, head, endpoints), tls or self._tls))
        finally:
            await trio.aclose_forcefully(stream)


async def serve(
    app: ASGIApp,
    config: Config,
    sockets: Sequence[socket.socket],
    stop: Callable[[], Awaitable[object]],
) -> None:
    """Serve `app` until `stop` returns, over HTTPS if `config` has a context. Closes `sockets`."""
    server, tls = _Server(app, config), config.create_ssl_context()

    async def handle(stream: trio.SocketStream) -> None:
        await server.run(stream if tls is None else _secured(stream, tls))

    await server.accept(handle, sockets, stop)


def _secured(stream: trio.abc.Stream, tls: ssl.SSLContext) -> trio.abc.Stream:
    return trio.SSLStream(stream, tls, server_side=True, https_compatible=True)
