"""Where a new guest arrives who has come for one thing."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

import trio
from starlette.responses import Response

from passby.node.web.request_context import Path, RequestContext
from passby.protocol.errors import LocalError

ARRIVES_WITHIN_S: Final = 20
"""How long a new node is given to hear of an offer: its first sync takes a few seconds."""
_LOOK_EVERY_S: Final = 0.2


async def arriving(visit: RequestContext) -> Response:
    """Go to the offer once this node knows it; else to what there is."""
    with trio.move_on_after(ARRIVES_WITHIN_S):
        while thing := visit.query.get("thing"):
            with suppress(LocalError):
                return visit.go(f"/thing/{visit.node.lots.lot(thing)['id']}")
            await trio.sleep(_LOOK_EVERY_S)
    return visit.go("/near")


PATHS: Final[list[Path]] = [("GET", "/arriving", arriving)]
