"""The service worker, and the pages that it shows while the node is unreachable."""

from __future__ import annotations

import re
import zlib
from html import unescape
from importlib.metadata import version
from itertools import islice
from typing import Final, TypedDict

import trio
from starlette.responses import JSONResponse, Response

from passby.node import _community
from passby.node.parsing import times as _times
from passby.node.web import _own_trade
from passby.node.web.http_base import FOLDER
from passby.node.web.pickup_details import PickupDetails, full_time, is_upcoming, pickup_details
from passby.node.web.request_context import Path, RequestContext
from passby.protocol.i18n import current_language

SAVED_TRADES_MAX: Final = 30
"""Maximum number of trades that a browser saves for offline use. The newest are saved."""

_WORKER_PARTS: Final = ("saved_trades.js", "offline_worker.js")
_STATIC_URL: Final = re.compile(r'(?:href|src)="(/static/[^"#]+)')
_FONTS: Final = ("/static/vendor/atkinson-latin.woff2", "/static/vendor/atkinson-latin-ext.woff2")
_DAY_MS: Final = 24 * 3600 * 1000


class _OfflineCopy(TypedDict):
    """Everything that a browser stores for offline use. See `static/saved_trades.js`.

    Attributes:
        version: changes whenever the pages may have changed.
        build: changes whenever the static files may have changed.
        proof: the challenge with which the service worker recognises this node.
        trades: the HTML page of each trade, by trade ID.
        fallback: the HTML page for any other URL.
        files: the URLs of the static files that the pages need.
    """

    version: str
    build: str
    proof: str
    trades: dict[str, str]
    fallback: str
    files: list[str]


async def service_worker(visit: RequestContext) -> Response:
    """Serve the service worker: offline pages, plus the scripts that features add."""
    parts = [(FOLDER / "static" / name).read_text(encoding="utf-8") for name in _WORKER_PARTS]
    parts += await visit.collect_slot("service-worker")
    if visit.is_hosted:
        # A new version in the URL makes the browser fetch its offline files again.
        build = f"{version('passby')}-{_links_version(visit)}"
        parts.append(f'importScripts("/static/host_gone.js?{build}");\n')
    return Response("\n".join(parts), 200, {"Cache-Control": "no-cache"}, "text/javascript")


def _recovery_links(visit: RequestContext) -> list[str]:
    return list(visit.node.participant.part(_community.Hosted).recovery_links())


def _links_version(visit: RequestContext) -> str:
    return str(zlib.crc32(" ".join(_recovery_links(visit)).encode()))


async def _offline_copy(visit: RequestContext) -> Response:
    """Return the pages to save, or status 204 if the version in the query's `have` is current.

    Unlike the trade page, this marks no messages as read.
    """
    current = ".".join(
        (
            visit.seen,
            visit.holder.id,
            current_language(),
            visit.theme,
            str(zlib.crc32(_times.zone_name(visit.zone).encode())),
            str(visit.now_ms // _DAY_MS),
            _links_version(visit),
        )
    )
    if visit.query.get("have") == current:
        return Response(status_code=204)
    trades = visit.node.trades.trades(state="open")["trades"]
    upcoming = (trade for trade in trades if is_upcoming(trade, visit.now_ms, visit.zone))
    updated = full_time(visit.now_ms, visit.zone)
    pickups: list[PickupDetails] = []
    pages: dict[str, str] = {}
    for trade in islice(upcoming, SAVED_TRADES_MAX):
        pickup = pickup_details(visit.node.trades.trade(trade["id"]), visit.now_ms, visit.zone)
        pickups.append(pickup)
        pages[pickup.id] = visit.piece("offline_trade", visit=visit, pickup=pickup, updated=updated)
        await trio.lowlevel.checkpoint()
    fallback = visit.piece(
        "offline", visit=visit, pickups=pickups, recovery_links=_recovery_links(visit)
    )
    files = {url for page in (fallback, *pages.values()) for url in _STATIC_URL.findall(page)}
    return JSONResponse(
        _OfflineCopy(
            version=current,
            build=visit.seen.rpartition("-")[0],  # an upgrade restarts the node
            proof=visit.proof,
            trades=pages,
            fallback=fallback,
            files=sorted({*map(unescape, files), *_FONTS}),
        )
    )


async def _pickup(visit: RequestContext) -> Response:
    """Render the details for the door on a page of their own, to save as an image or to print."""
    trade = await _own_trade.from_path(visit)
    if not is_upcoming(trade, visit.now_ms, visit.zone):
        return visit.redirect(f"/trade/{trade['id']}")
    return await visit.page(
        "pickup_page",
        pickup=pickup_details(trade, visit.now_ms, visit.zone),
        updated=full_time(visit.now_ms, visit.zone),
    )


PATHS: Final[list[Path]] = [
    ("GET", "/worker.js", service_worker),
    ("GET", "/offline/trades", _offline_copy),
    ("GET", "/trade/{id}/pickup", _pickup),
]
