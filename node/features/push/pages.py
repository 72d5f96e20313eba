"""Telling a browser that something waits, while no page is open there; see `static/told.js`."""

from __future__ import annotations

from importlib.metadata import version
from pathlib import Path as FilePath
from typing import Final

import msgspec
from markupsafe import Markup
from starlette.responses import JSONResponse, Response

from passby.node.features.push.api import PushFeature
from passby.node.features.push.subscriptions import BrowserKeys, PushAddress, something_waits
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.protocol.i18n import current_language

_WORKER: Final = FilePath(__file__).parent / "static" / "worker.js"


async def key(visit: RequestContext) -> Response:
    """Say by which key browsers know this node, and whether this one is told."""
    found = await visit.node.feature(PushFeature).show()
    is_told = visit.holder.id in found["told"]
    return JSONResponse({"key": found["key"], "told": is_told}, headers=_NO_STORE)


async def tell(visit: RequestContext) -> Response:
    """Tell this browser from now on."""
    endpoint, *keys = (visit.form.get(name, "") for name in ("endpoint", "p256dh", "auth"))
    address = PushAddress(endpoint, BrowserKeys(*keys))
    await visit.node.feature(PushFeature).tell(visit.holder.id, address, current_language())
    return visit.go("/")


async def hush(visit: RequestContext) -> Response:
    """Tell this browser no more."""
    await visit.node.feature(PushFeature).tell(visit.holder.id)
    return visit.go("/")


async def worker(visit: RequestContext) -> Response:
    """Return the script that shows the notice, with its words in the language of the browser.

    A guest's also answers for a host that is gone.
    """
    words = msgspec.json.encode(something_waits()).decode()
    script = f"const WORDS = {words};\n{_WORKER.read_text(encoding='utf-8')}"
    if visit.is_hosted:
        # Another version has the browser fetch anew what is to be there without the host.
        script += f'importScripts("/static/host_gone.js?{version("passby")}");\n'
    return Response(script, headers={"Cache-Control": "no-cache"}, media_type="text/javascript")


async def _card(visit: RequestContext) -> Markup:
    """Return the question whether this browser is to be told."""
    return visit.piece("told")


_NO_STORE: Final = {"Cache-Control": "no-store"}
PATHS: Final[list[Path]] = [
    ("GET", "/told", key),
    ("POST", "/told", tell),
    ("POST", "/told/no-more", hush),
    ("GET", "/worker.js", worker),
]
SLOTS: Final[Slots] = {"home_end": _card}
