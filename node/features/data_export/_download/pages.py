"""The page that offers the export, and the download itself."""

from __future__ import annotations

import os
from datetime import datetime
from typing import IO, Final

import trio
from starlette.responses import Response
from starlette.types import Receive, Scope, Send

from passby.node.feature import NodeFeature
from passby.node.web.request_context import Path, RequestContext
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _

_CHUNK_BYTES: Final = 256 * 1024
_STALLED_AFTER_S: Final = 120
"""Seconds that a browser may take for one chunk, so that a dead one cannot block the next try."""


class _Exports(NodeFeature):
    """Allows one export at a time, because each takes as much disk space as the user's photos."""

    is_busy = False


class _Download(Response):
    def __init__(self, file: IO[bytes], name: str, exports: _Exports) -> None:
        headers = {
            "Content-Disposition": f'attachment; filename="{name}.zip"',
            "Content-Length": str(os.fstat(file.fileno()).st_size),
            "Cache-Control": "no-store",
        }
        super().__init__(headers=headers, media_type="application/zip")
        self._file, self._exports = file, exports

    async def __call__(self, _scope: Scope, _receive: Receive, send: Send) -> None:
        try:
            with self._file, trio.move_on_after(_STALLED_AFTER_S) as timeout:
                start = {"type": "http.response.start", "status": 200, "headers": self.raw_headers}
                await send(start)
                while chunk := await trio.to_thread.run_sync(self._file.read, _CHUNK_BYTES):
                    timeout.deadline = trio.current_time() + _STALLED_AFTER_S
                    await send({"type": "http.response.body", "body": chunk, "more_body": True})
                await send({"type": "http.response.body", "body": b""})
        finally:
            self._exports.is_busy = False


async def _show(context: RequestContext) -> Response:
    return await context.page("account_export")


async def _download(context: RequestContext) -> Response:
    from passby.node.features.data_export._download.zipped import build  # imports the CLI

    exports = context.node.feature(_Exports)
    if exports.is_busy:
        raise RefusedError(_("Your data is already being downloaded."), _("Please try again."))
    name = f"passby-{datetime.fromtimestamp(context.now_ms / 1000, context.zone):%Y-%m-%d}"
    exports.is_busy = True
    try:
        return _Download(await build(context.node, name, context.zone), name, exports)
    except BaseException:
        exports.is_busy = False
        raise


PATHS: Final[list[Path]] = [
    ("GET", "/account/export", _show),
    ("GET", "/account/export.zip", _download),
]
