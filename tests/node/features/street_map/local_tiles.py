"""A tile server on loopback, so that no test contacts the default one."""

from __future__ import annotations

import io
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Final

from PIL import Image, ImageDraw


def _png() -> bytes:
    image, file = Image.new("RGB", (256, 256), "#f2efe9"), io.BytesIO()
    for street in ((0, 90, 256, 90), (170, 0, 170, 256)):
        ImageDraw.Draw(image).line(street, "#c9c2b6", 8)
    image.save(file, "PNG")
    return file.getvalue()


PNG: Final = _png()


class LocalTiles(ThreadingHTTPServer):
    """Records each request as (path, headers), and responds as its attributes say."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.template = f"http://127.0.0.1:{self.server_port}/{{z}}/{{x}}/{{y}}.png"
        self.requests: list[tuple[str, dict[str, str]]] = []
        self.status, self.body = 200, PNG
        self.headers: dict[str, str] = {}
        self.before_response: Callable[[], object] = lambda: None

    @property
    def paths(self) -> list[str]:
        return [path for path, _ in self.requests]


class _Handler(BaseHTTPRequestHandler):
    server: LocalTiles

    def do_GET(self) -> None:
        server = self.server
        server.requests.append((self.path, dict(self.headers)))
        server.before_response()
        body = b"" if server.status == 304 else server.body
        self.send_response(server.status)
        for name, value in {"Content-Length": str(len(body)), **server.headers}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def local_tiles() -> Iterator[LocalTiles]:
    with LocalTiles() as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()
