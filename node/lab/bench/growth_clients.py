"""The growth benchmark's browser, and the relay that times the API requests of CLI commands."""

from __future__ import annotations

import http.client
import select
import socket
import socketserver
import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from html.parser import HTMLParser
from pathlib import Path
from typing import Final, NamedTuple
from urllib.parse import urlencode, urlsplit

from passby.node.api.client import ANSWER_WITHIN_S, READ_BYTES

_POLL_S: Final = 0.05


class ApiRequest(NamedTuple):
    """A request's method and path, and the seconds from connecting until the response ended."""

    route: str
    took_s: float


@contextmanager
def timing_relay(socket_path: Path) -> Iterator[list[ApiRequest]]:
    """Relay all connections to a daemon's Unix socket, and yield the list that records them.

    The relay takes the socket's place, so it works with the unmodified CLI of any release. A
    request is recorded before the client sees its connection close.
    """
    daemon_path = socket_path.rename(socket_path.with_name("daemon.sock"))
    requests: list[ApiRequest] = []

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            started_s = time.monotonic()
            with socket.socket(socket.AF_UNIX) as daemon:
                daemon.connect(str(daemon_path))
                head = _relay(self.request, daemon)
            route = head.partition(b" HTTP/")[0].partition(b"?")[0].decode(errors="replace")
            requests.append(ApiRequest(route, time.monotonic() - started_s))

    with socketserver.ThreadingUnixStreamServer(str(socket_path), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(_POLL_S,), daemon=True).start()
        try:
            yield requests
        finally:
            server.shutdown()
            daemon_path.replace(socket_path)


def _relay(client: socket.socket, daemon: socket.socket) -> bytes:
    """Copy data both ways until either side closes, and return the client's first chunk."""
    head = b""
    with suppress(ConnectionError):
        while True:
            for source in select.select([client, daemon], [], [])[0]:
                if not (chunk := source.recv(READ_BYTES)):
                    return head
                head = head or chunk
                (daemon if source is client else client).sendall(chunk)
    return head


class Page(NamedTuple):
    """The HTTP status and the body of a response."""

    status: int
    text: str

    def form(self, action: str) -> dict[str, str] | None:
        """Return the initial values of the form that submits to `action`, or None."""
        parser = _FormParser()
        parser.feed(self.text)
        return parser.forms.get(action)


class _FormParser(HTMLParser):
    """Collects the values that a browser would submit for each form, by the path it submits to."""

    def __init__(self) -> None:
        super().__init__()
        self.forms: dict[str, dict[str, str]] = {}
        self._fields: dict[str, str] = {}
        self._select = ""
        self._textarea = ""

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        attributes = {key: value or "" for key, value in attrs}
        name, value, kind = (attributes.get(key, "") for key in ("name", "value", "type"))
        match tag:
            case "form":
                self._fields = self.forms[attributes.get("action", "")] = {}
            case "button" if "formaction" in attributes:
                self.forms[attributes["formaction"]] = self._fields
            case "input" if name and kind != "file":
                if kind not in {"checkbox", "radio"} or "checked" in attributes:
                    self._fields[name] = value
            case "select":
                self._select = name
            case "option" if "selected" in attributes or self._select not in self._fields:
                self._fields[self._select] = value
            case "textarea":
                self._textarea, self._fields[name] = name, ""
            case _:
                pass

    def handle_data(self, data: str) -> None:
        if self._textarea:
            self._fields[self._textarea] += data

    def handle_endtag(self, tag: str) -> None:
        self._textarea = ""
        if tag == "form":
            self._fields = {}


class FormBrowser:
    """Signs in to the web app with `link`, loads pages and submits forms. Ignores redirects."""

    def __init__(self, link: str) -> None:
        url = urlsplit(link)
        self._host = url.netloc
        self._cookie = ""
        self.request(url.path)

    def request(self, path: str, fields: Mapping[str, str] | None = None) -> Page:
        """GET `path`, or POST `fields` to it, and read the whole response."""
        headers = {"Cookie": self._cookie}
        with closing(http.client.HTTPConnection(self._host, timeout=ANSWER_WITHIN_S)) as connection:
            if fields is None:
                connection.request("GET", path, headers=headers)
            else:
                headers["Origin"] = f"http://{self._host}"
                headers["Content-Type"] = "application/x-www-form-urlencoded"
                connection.request("POST", path, urlencode(fields), headers)
            response = connection.getresponse()
            if not self._cookie:
                self._cookie = response.getheader("Set-Cookie", "").partition(";")[0]
            return Page(response.status, response.read().decode(errors="replace"))
