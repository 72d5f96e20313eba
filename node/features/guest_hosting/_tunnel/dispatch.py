"""Accepts the gateway's HTTPS connections, and routes each by its TLS server name (SNI)."""

from __future__ import annotations

import socket
import ssl
import sys
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

import trio

from passby.node.features.guest_hosting._tunnel import handover
from passby.node.features.guest_hosting._tunnel.pool import Pool
from passby.node.web._connections import Endpoints, HttpsServer

_UNROUTED_MAX: Final = 256
"""Maximum number of connections that await their ClientHello or the node. Each is an open file."""
_ROUTE_WITHIN_S: Final = 10


def server_name(head: bytes) -> str | None:
    """Return the name in a ClientHello, "" if it has none or is invalid, or None if incomplete."""
    names: list[str] = []
    context, incoming = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.MemoryBIO()
    context.sni_callback = lambda _connection, name, _context: names.append(name or "")
    incoming.write(head)
    # `ssl` fails to decode a non-ASCII name before it calls the callback, and prints a traceback.
    hook, sys.unraisablehook = sys.unraisablehook, lambda _error: None
    try:
        context.wrap_bio(incoming, ssl.MemoryBIO(), server_side=True).do_handshake()
    except ssl.SSLWantReadError:
        if not names:
            return None
    except ssl.SSLError:  # also for a valid ClientHello, since the context has no certificate
        pass
    finally:
        sys.unraisablehook = hook
    return names[0].lower() if names else ""


class Dispatcher:
    """Serves guests with `server`, and hands connections for subdomains to the operator's node.

    A subdomain is never served here, even if its member is offline, because the browser would warn
    about the wrong certificate instead of showing its offline pages. `former` has the TLS context
    of each former domain, which may be a subdomain or a parent of the current one.
    """

    def __init__(
        self,
        home: Path,
        domain: str,
        server: HttpsServer,
        former: Mapping[str, ssl.SSLContext] | None = None,
    ) -> None:
        self._home, self._server, self._former = home, server, former or {}
        self._domains = {domain, *self._former}
        self._suffixes = tuple(f".{name}" for name in self._domains)
        self._unrouted = Pool(_UNROUTED_MAX, _ROUTE_WITHIN_S)

    async def serve(self, sockets: Sequence[socket.socket], stopped: trio.Event) -> None:
        """Accept connections until `stopped` is set, and let requests in progress finish."""
        await self._server.accept(self._route, sockets, stopped.wait)

    async def _route(self, client: trio.SocketStream) -> None:
        with suppress(OSError, trio.BrokenResourceError):
            endpoints = Endpoints(client.socket.getpeername()[:2], client.socket.getsockname()[:2])
            with self._unrouted.admit(endpoints.client[0]) as slot:
                head = b""
                while (name := server_name(head) if head else None) is None:
                    room = handover.HELLO_MAX - len(head)
                    if not room or not (data := await client.receive_some(room)):
                        return
                    head += data
                if name.endswith(self._suffixes) and name not in self._domains:
                    await handover.send(self._home, client, name, head)
                    return
            if not slot.scope.cancelled_caught:
                await self._server.serve(client, endpoints, head, self._former.get(name))
