"""API route that exports all of the user's data in a form that is readable without passby."""

from __future__ import annotations

from typing import TYPE_CHECKING

from passby.node.feature import NodeFeature, route

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from starlette.responses import Response

    from passby.node.api.service import Service


class DataExportFeature(NodeFeature):
    """Provides the user's data for `passby export everything`."""

    def __init__(self, node: Service) -> None:
        self._node = node

    @route("GET /v1/everything")
    async def everything(self) -> Response:
        """Stream all of the user's data, except secrets, as JSON lines of `{kind, record}`."""
        import msgspec
        from starlette.responses import StreamingResponse

        from passby.node.features.data_export.records import ExportRecords

        async def lines() -> AsyncIterator[bytes]:
            async for kind, record in ExportRecords(self._node).records():
                yield msgspec.json.encode({"kind": kind, "record": record}) + b"\n"

        return StreamingResponse(lines(), media_type="application/x-ndjson")
