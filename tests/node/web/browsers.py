"""A simulated browser without JavaScript, and helpers for publishing and viewing listings."""

from __future__ import annotations

import html
import re
from typing import Any, Final
from urllib.parse import urlencode

from tests.node.web.http_client import PageResponse, http_request, open_sign_in_link

from passby.geo.cells import cell_at, cell_text
from passby.node.lab.demo.local_cluster import LocalNode, wait_for

CELL: Final = cell_text(cell_at(52.375, 4.884))


class Browser:
    """A browser that is signed in to a node."""

    def __init__(self, home: LocalNode, scope: str = "whole") -> None:
        self.home = home
        self._origin, self._cookie = open_sign_in_link(
            home.post("/v1/page", {"scope": scope})["link"]
        )

    def get(self, path: str, **query: str) -> PageResponse:
        """Open a page."""
        path = f"{path}?{urlencode(query)}" if query else path
        return http_request(self._origin, path, Cookie=self._cookie)

    def read(self, path: str, **query: str) -> str:
        """Return the visible text of a page."""
        return page_text(self.get(path, **query))

    def post(self, path: str, **fields: str) -> PageResponse:
        """Send a form."""
        return http_request(self._origin, path, fields, Cookie=self._cookie)

    def post_file(self, path: str, name: str, data: bytes, **fields: str) -> PageResponse:
        """Send a form with a file in its field `name`."""
        parts = [(f'"{field}"', value.encode()) for field, value in fields.items()]
        parts.append((f'"{name}"; filename="photo.jpg"', data))
        body = b"".join(
            f"--end\r\nContent-Disposition: form-data; name={head}\r\n\r\n".encode()
            + value
            + b"\r\n"
            for head, value in parts
        )
        kind = "multipart/form-data; boundary=end"
        whole = body + b"--end--\r\n"
        return http_request(self._origin, path, whole, Cookie=self._cookie, Content_Type=kind)


def page_text(answer: PageResponse) -> str:
    """Return a page without its markup."""
    plain = re.sub(r"<[^>]+>", " ", answer.page)
    return " ".join(html.unescape(plain).split())


def publish_listing(browser: Browser, **lot: Any) -> str:
    """Publish a listing and return its id."""
    price = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    whole = {"side": "offer", "unit": "H87", "amount": 1, "price": price, **lot}
    (result,) = browser.home.post("/v1/lots", {"lots": [whole]})["results"]
    found: str = result["id"]
    return found


def wait_for_listing(browser: Browser, lot: str) -> str:
    """Wait until a listing has reached the browser's node, and return its path."""
    wait_for("the lot", lambda: lot in browser.get("/near").page)
    return f"/thing/{lot}"
