"""A loopback TCP relay to a node's API socket, for tools that cannot use a Unix socket."""

from __future__ import annotations

import select
import socket
import socketserver
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from passby.node.lab.demo.local_cluster import wait_for

_EVENTS_IDLE_S: Final = 0.2
"""Seconds of silence after which the relay ends an event stream, which would never end itself."""


def _copy(client: socket.socket, node: socket.socket) -> None:
    timeout_s = None
    while readable := select.select([client, node], [], [], timeout_s)[0]:
        for source in readable:
            if not (data := source.recv(1 << 16)):
                return
            (node if source is client else client).sendall(data)
            if data.startswith(b"HTTP/1.1 200") and b"content-type: text/event-stream" in data:
                timeout_s = _EVENTS_IDLE_S
    client.sendall(b"0\r\n\r\n")  # the last chunk


@contextmanager
def relay(socket_path: Path, within_s: float = 0) -> Iterator[str]:
    """Relay connections to the socket, waiting up to `within_s` for it, and yield the base URL."""

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            self.request.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            with suppress(OSError), socket.socket(socket.AF_UNIX) as node:
                wait_for("the node", lambda: node.connect_ex(str(socket_path)) == 0, within_s)
                _copy(self.request, node)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
