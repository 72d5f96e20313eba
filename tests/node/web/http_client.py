"""Helpers that send HTTP requests to the web UI, with browser-like or custom headers."""

from __future__ import annotations

import re
from http.client import HTTPConnection
from typing import Final, NamedTuple
from urllib.parse import urlencode, urlsplit

FORM: Final = {"Content-Type": "application/x-www-form-urlencoded"}


class PageResponse(NamedTuple):
    """A response: its status, body, redirect target and cookie."""

    status: int
    page: str
    location: str
    cookie: str


def http_request(
    origin: str, path: str, form: dict[str, str] | bytes | None = None, **headers: str
) -> PageResponse:
    """GET a page or POST a same-origin form. `headers` override the defaults."""
    sent = {"Accept-Language": "en"}
    if form is not None:
        sent |= FORM | {"Origin": origin}
    sent |= {name.replace("_", "-"): value for name, value in headers.items()}
    connection = HTTPConnection(urlsplit(origin).netloc, timeout=60)
    try:
        body = urlencode(form) if isinstance(form, dict) else form
        connection.request("GET" if form is None else "POST", path, body, sent)
        got = connection.getresponse()
        cookies = (got.headers.get_all("Set-Cookie") or [""])[-1]
        page = got.read().decode("utf-8", "replace")
        return PageResponse(
            got.status, page, got.getheader("Location", ""), cookies.partition(";")[0]
        )
    finally:
        connection.close()


def open_sign_in_link(link: str) -> tuple[str, str]:
    """Open a sign-in link, and return the origin and the session cookie."""
    origin, _, key = link.partition("/enter/")
    answer = http_request(origin, f"/enter/{key}")
    assert (answer.status, answer.location) == (303, "/")
    return origin, answer.cookie


def live_region_urls(answer: PageResponse) -> set[str]:
    """Return the URLs from which a page refreshes its live regions."""
    return set(re.findall(r'hx-get="([^"]+)" hx-select', answer.page)) - {"/state"}
