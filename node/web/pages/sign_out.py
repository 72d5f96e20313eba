"""Signing out the current browser."""

from __future__ import annotations

from typing import Final

from starlette.responses import Response

from passby.node.web.request_context import Path, RequestContext


async def _confirm(visit: RequestContext) -> Response:
    return await visit.page("sign_out")


async def _sign_out(visit: RequestContext) -> Response:
    """Revoke this browser's session. The page that follows deletes what the browser has stored."""
    visit.node.passes.revoke(visit.holder.id)
    return visit.redirect("/")


PATHS: Final[list[Path]] = [("GET", "/sign-out", _confirm), ("POST", "/sign-out", _sign_out)]
