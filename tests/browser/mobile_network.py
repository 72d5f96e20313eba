"""A phone's connection, as an HTTP proxy that a test can cut, stall or make lose responses.

Playwright's offline mode does not reliably apply to a service worker's own requests. Everything
that a browser context sends, including those requests, passes through its proxy.
"""

from __future__ import annotations

import re
import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from socketserver import StreamRequestHandler, ThreadingTCPServer
from threading import Thread
from typing import Any, Final, Literal, cast

from playwright.sync_api import Browser, Page
from tests.browser.street import TIMEOUT_MS

LAN_NAME: Final = "node.test"
"""A host name that the proxy maps to loopback. Browsers treat its pages as plain HTTP on a LAN."""
_REQUEST_LINE: Final = re.compile(rb"(\w+) http://(127\.0\.0\.1|node\.test):(\d+)(\S*) HTTP/1\.1")


class MobileNetwork(ThreadingTCPServer):
    """Forwards requests to ports on loopback, and to nothing else.

    Attributes:
        dropped: the paths of the requests that were not forwarded.
        lose_responses_to: a path whose requests reach the node, but whose responses are lost.
        signal_after: maps a path to the signal that applies once that path has been requested.
        lost: the status lines of the lost responses.
    """

    daemon_threads = True
    request_queue_size = 64

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Relay)
        self.signal: Literal["good", "none", "stalled"] = "good"
        self.dropped: list[str] = []
        self.lose_responses_to = ""
        self.signal_after: dict[str, Literal["none", "stalled"]] = {}
        self.lost: list[str] = []
        self.connections: set[socket.socket] = set()

    def set_signal(self, signal: Literal["good", "none", "stalled"]) -> None:
        """Change the signal, and break all open connections."""
        self.signal = signal
        for connection in list(self.connections):
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)


class _Relay(StreamRequestHandler):
    def handle(self) -> None:
        network = cast("MobileNetwork", self.server)
        request = _REQUEST_LINE.match(self.rfile.readline())
        if request is None:
            return
        network.connections.add(self.connection)
        with suppress(OSError):
            self._relay(network, *request.groups())
        network.connections.discard(self.connection)

    def _relay(
        self, network: MobileNetwork, method: bytes, host: bytes, port: bytes, path: bytes
    ) -> None:
        head = b""
        while (line := self.rfile.readline()).strip():
            if not line.lower().startswith((b"connection:", b"proxy-connection:")):
                head += line.replace(host, b"127.0.0.1")
        length = re.search(rb"(?i)content-length: (\d+)", head)
        body = self.rfile.read(int(length[1])) if length else b""
        if network.signal != "good":
            network.dropped.append(path.decode())
            if network.signal == "stalled":
                self.rfile.read()
            return
        if signal := network.signal_after.pop(path.decode(), None):
            network.signal = signal
        with socket.create_connection(("127.0.0.1", int(port))) as node:
            node.sendall(
                b"%s %s HTTP/1.1\r\n%sConnection: close\r\n\r\n%s" % (method, path, head, body)
            )
            if path.decode() == network.lose_responses_to:
                network.lost.append(node.recv(65536).split(b"\r\n")[0].decode().strip())
                return
            while chunk := node.recv(65536):
                self.wfile.write(chunk)


@contextmanager
def mobile(browser: Browser, **options: Any) -> Iterator[tuple[Page, MobileNetwork]]:
    """Yield a page of a new phone, and the phone's connection. Fails on any script error."""
    with MobileNetwork() as network:
        Thread(target=network.serve_forever, args=(0.05,)).start()
        context = browser.new_context(
            **{"locale": "en-GB", "viewport": {"width": 390, "height": 844}, **options},
            proxy={
                "server": f"http://127.0.0.1:{network.server_address[1]}",
                "bypass": "<-loopback>",
            },
        )
        context.set_default_timeout(TIMEOUT_MS)
        errors: list[str] = []
        context.on("weberror", lambda error: errors.append(f"{error.error} {error.error.stack}"))
        page = context.new_page()
        try:
            yield page, network
        except BaseException:
            print(page.url, page.locator("body").inner_text(), errors, sep="\n")
            raise
        finally:
            context.close()
            network.set_signal("none")
            network.shutdown()
    assert errors == []
