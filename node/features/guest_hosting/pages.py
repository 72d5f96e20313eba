"""The landing page for a guest who arrives from a link to a specific offer."""

from __future__ import annotations

from contextlib import suppress
from typing import Final

import trio
from starlette.responses import Response

from passby.node.web.request_context import Path, RequestContext
from passby.protocol.errors import LocalError

ARRIVES_WITHIN_S: Final = 20
"""Seconds to wait for a new node to receive an offer. Its first sync takes a few seconds."""
_POLL_INTERVAL_S: Final = 0.2


async def arriving(visit: RequestContext) -> Response:
    """Redirect to the offer in the `thing` query parameter as soon as this node has synced it.

    Redirects to the nearby listings instead if no offer is named or the wait times out.
    """
    with trio.move_on_after(ARRIVES_WITHIN_S):
        while offer_id := visit.query.get("thing"):
            with suppress(LocalError):
                return visit.redirect(f"/thing/{visit.node.lots.lot(offer_id)['id']}")
            await trio.sleep(_POLL_INTERVAL_S)
    return visit.redirect("/near")


PATHS: Final[list[Path]] = [("GET", "/arriving", arriving)]
