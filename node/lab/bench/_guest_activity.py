"""What the guests of the guest benchmark do: browsing, and waiting for notifications."""

from __future__ import annotations

import http.client
import random
import threading
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from functools import partial
from http import HTTPStatus
from typing import Final

from passby.geo.cells import cell_at, cell_text
from passby.node.api.client import ANSWER_WITHIN_S
from passby.node.clock import machine_clock
from passby.node.lab.bench._guest_host import Guest, Host
from passby.node.lab.bench.harness import LOT
from passby.node.lab.bench.large_ledger_startup import CENTRE
from passby.node.lab.demo.local_cluster import wait_for
from passby.protocol.errors import LocalError

_PAGES: Final = ("/", "/near", "/near?q=ladder", "/things", "/messages")
_READING_S: Final = (2, 8)
"""The range of an active guest's pause between two pages."""
_BROWSING_S: Final = 30
_NOTIFIED_WITHIN_S: Final = 300
_WANTED: Final = {"alert": "Trombone", "route": "Brake fluid"}
"""The product for each kind of notification."""
_ROUTE_EAST_DEG: Final = 0.12
"""The route leads 8 km to the east, which is further than alerts reach."""


def settle_in(guest: Guest) -> None:
    """Give a guest two alerts and a daily route that starts in an hour, and open the app."""
    for name in _WANTED.values():
        guest.client.call("POST", "/v1/wishes", body={"lot": _lot(name, side="request")})
    latitude, longitude = CENTRE
    departure = time.localtime(time.time() + 3600)
    route = {
        "places": [
            {"name": "Home", "latitude": latitude, "longitude": longitude},
            {"name": "Work", "latitude": latitude, "longitude": longitude + _ROUTE_EAST_DEG},
        ],
        "weekdays": [*range(7)],
        "depart_minute": 60 * departure.tm_hour + departure.tm_min,
    }
    guest.client.call("POST", "/v1/routes", body=route)
    _page_s(guest, "/")


def _lot(name: str, **fields: object) -> dict[str, object]:
    return {key: LOT[key] for key in LOT if key != "category"} | {"name": name, **fields}


@contextmanager
def _response(guest: Guest, path: str) -> Iterator[http.client.HTTPResponse]:
    with closing(http.client.HTTPConnection(guest.gateway, timeout=ANSWER_WITHIN_S)) as connection:
        connection.request("GET", path, headers={"Cookie": guest.cookie})
        with connection.getresponse() as response:
            if response.status != HTTPStatus.OK:
                raise LocalError(f"{guest.home.path.name} got status {response.status} for {path}.")
            yield response


def _page_s(guest: Guest, path: str) -> float:
    started_s = time.perf_counter()
    with _response(guest, path) as response:
        response.read()
    return time.perf_counter() - started_s


@contextmanager
def browsing(guests: Sequence[Guest]) -> Iterator[list[float]]:
    """Let guests browse during the block, and yield the list that collects their page times."""
    times_s: list[float] = []
    stopped = threading.Event()

    def browse(guest: Guest) -> None:
        rng = random.Random(guest.home.path.name)  # noqa: S311  # a workload, not a secret
        with _response(guest, "/live"):
            while not stopped.wait(rng.uniform(*_READING_S)):
                times_s.append(_page_s(guest, rng.choice(_PAGES)))

    with ThreadPoolExecutor(len(guests)) as pool:
        results = pool.map(browse, guests)
        try:
            yield times_s
        finally:
            stopped.set()
        list(results)  # raises a browser's error


def first_pages_s(guests: Sequence[Guest]) -> list[float]:
    """Return the time of each guest's home page. The requests are spread over `_BROWSING_S`."""
    times_s = []
    for guest in guests:
        time.sleep(_BROWSING_S / len(guests))
        times_s.append(_page_s(guest, "/"))
    return times_s


def notifications_s(host: Host) -> dict[str, list[float]]:
    """Offer one wanted product nearby and one on the route. Return each guest's delay for both."""
    latitude, longitude = CENTRE
    delays_s = {}
    for kind, east_deg in (("alert", 0), ("route", _ROUTE_EAST_DEG)):
        lot = _lot(_WANTED[kind], cell=cell_text(cell_at(latitude, longitude + east_deg)))
        published_ms = machine_clock()
        offer = host.client.call("POST", "/v1/lots", body={"lots": [lot]})["results"][0]["id"]
        notified_ms = [
            wait_for(
                f"the {kind} notification", partial(_notified_ms, guest, offer), _NOTIFIED_WITHIN_S
            )
            for guest in host.guests
        ]
        delays_s[kind] = [(at_ms - published_ms) / 1000 for at_ms in notified_ms]
    return delays_s


def _notified_ms(guest: Guest, offer: str) -> int | None:
    notices = guest.client.call("GET", "/v1/news")["notices"]
    return next((notice["at_ms"] for notice in notices if notice.get("lot") == offer), None)
