"""Benchmark of the web app's response times and page sizes (`passby dev bench pages`).

A daemon stores `LOTS` open offers from `LISTERS` sellers. The output fields are:

- `first_byte_ms`: the time from requesting each page until its response begins. The baseline,
  `reference_ms`, is a static image from the same server.
- `elements`: the number of HTML elements on each page.
- `first_visit_bytes`: the size of the home page with its scripts, styles and fonts, excluding
  pictures.
- `shows_ms`: the time from a peer publishing an offer until the server-sent event that makes an
  open page refresh. The refresh itself is not included.
"""

from __future__ import annotations

import http.client
import re
import statistics
import time
from collections.abc import Callable
from importlib.resources import files
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from passby.geo.cells import cell_at, cell_text
from passby.geo.lexicon.name_index import read_lines
from passby.node.clock import machine_clock
from passby.node.lab.bench.harness import as_ms
from passby.node.lab.bench.large_ledger_startup import CENTRE, bulk_ingest, listed_records
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

LOTS: Final = 10_000
LISTERS: Final = 300
VISITS: Final = 20
OFFERS: Final = 100
UP_WITHIN_S: Final = 300.0
_PAGE_PATHS: Final = ("/", "/near", "/near?q=ladder", "/things", "/messages")
_BASELINE_PATH: Final = "/static/art/mark.svg"
_ASSET_LINKS: Final = re.compile(r'(?:src|href)="(/static/[^"#]+)')
_FONTS: Final = re.compile(r"url\((vendor/[^)]*latin\.woff2)\)")


def run(progress: Callable[[str], None]) -> dict[str, Any]:
    """Start two daemons in a temporary directory, run the benchmark and return its results."""
    with TemporaryDirectory(prefix="passby-bench-") as folder:
        cell, now_ms = cell_text(cell_at(*CENTRE)), machine_clock()
        ada, ben = (
            LocalNode(Path(folder) / name, name, cell, port, now_ms)
            for name, port in zip(("ada", "ben"), free_ports(2), strict=True)
        )
        progress(f"{LOTS:,} offers of {LISTERS} neighbours")
        products = [(None, name) for name in everyday_names()]
        bulk_ingest(ada.home.database_path, listed_records(LOTS, now_ms, products, LOTS // LISTERS))
        for node in (ada, ben):
            node.start()
        try:
            for node in (ada, ben):
                node.wait_until_up()
            wait_for("all offers", lambda: ada.get("/v1/status")["lots_open"] >= LOTS, UP_WITHIN_S)
            ben.post("/v1/join", {"address": ada.get("/v1/invite")["link"]})
            browser = Browser(ada)
            progress("screens")
            figures = _page_figures(browser)
            progress("offers of a neighbour")
            return figures | {"shows_ms": _live_event_latency(browser, ben)}
        finally:
            for node in (ada, ben):
                node.stop()


def everyday_names() -> list[str]:
    """Return the first English name of each product in the built-in lexicon that has one."""
    resources = files("passby.geo.lexicon").joinpath("things").iterdir()
    lines = (
        line
        for resource in resources
        for line in read_lines(resource.read_text(encoding="utf-8"), "any")
    )
    return [line.ways[0][0] for line in lines if line.ways[0]]


class Browser:
    """A minimal HTTP client that signs in to a node's web app and reuses one connection."""

    def __init__(self, node: LocalNode) -> None:
        link = node.post("/v1/page")["link"]
        self.host, _, path = link.removeprefix("http://").partition("/")
        sign_in = self._request(http.client.HTTPConnection(self.host), f"/{path}", {})
        self._headers = {"Cookie": (sign_in.getheader("set-cookie") or "").partition(";")[0]}
        self._connection = http.client.HTTPConnection(self.host)

    def _request(
        self, connection: http.client.HTTPConnection, path: str, headers: dict[str, str]
    ) -> http.client.HTTPResponse:
        connection.request("GET", path, headers=headers)
        return connection.getresponse()

    def get(self, path: str) -> tuple[float, bytes]:
        """Fetch `path`, and return the seconds until the response headers arrived and the body."""
        started = time.perf_counter()
        response = self._request(self._connection, path, self._headers)
        waited_s = time.perf_counter() - started
        return waited_s, response.read()

    def live(self) -> http.client.HTTPResponse:
        """Open the `/live` stream of server-sent change events, on a new connection."""
        return self._request(http.client.HTTPConnection(self.host), "/live", self._headers)


def _page_figures(browser: Browser) -> dict[str, Any]:
    figures: dict[str, Any] = {"first_byte_ms": {}, "elements": {}}
    for path in (*_PAGE_PATHS, _BASELINE_PATH):
        times, page = [], b""
        for _ in range(VISITS):
            waited_s, page = browser.get(path)
            times.append(waited_s)
        latency = {"p50": as_ms(statistics.median(times)), "worst": as_ms(max(times))}
        if path == _BASELINE_PATH:
            figures["reference_ms"] = latency
        else:
            figures["first_byte_ms"][path] = latency
            figures["elements"][path] = len(re.findall(rb"<[a-z]", page))
    home_page = browser.get("/")[1]
    assets = {path for path in _ASSET_LINKS.findall(home_page.decode()) if "/art/" not in path}
    style = browser.get("/static/style.css")[1].decode()
    assets |= {f"/static/{name}" for name in _FONTS.findall(style)}
    figures["first_visit_bytes"] = len(home_page) + sum(
        len(browser.get(asset)[1]) for asset in assets
    )
    return figures


def _live_event_latency(browser: Browser, neighbour: LocalNode) -> dict[str, float]:
    """Return the p50 and p95 delay from a peer publishing an offer to the live event, in ms."""
    stream = browser.live()
    times = []
    for number in range(OFFERS):
        lot = {
            "side": "offer",
            "name": f"Lantern {number}",
            "unit": "H87",
            "amount": 1,
            "price": {"minor": 100, "per_amount": 1, "currency": "EUR"},
        }
        started = time.perf_counter()
        neighbour.post("/v1/lots", {"lots": [lot]})
        while stream.readline().strip() != b"data: offers":
            pass
        times.append(time.perf_counter() - started)
        time.sleep(1)  # the server merges equal events within 0.5 s
    return {
        "p50": as_ms(statistics.median(times)),
        "p95": as_ms(statistics.quantiles(times, n=20)[18]),
    }
