"""API route that exports all of the user's data in a form that is readable without passby."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, TypedDict

from passby.node.feature import NodeFeature, route

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from starlette.responses import Response

    from passby.node.api.service import Service


class ExportLine(TypedDict):
    """One line of a data export.

    Attributes:
        kind: The type of record, such as `trades`, `offers`, `requests`, `messages`, `people` or
            `settings`. Features add further kinds.
        record: The exported object, whose fields depend on `kind`.
    """

    kind: str
    record: Mapping[str, object]


class DataExportFeature(NodeFeature):
    """Provides the user's data for `passby listing export everything`."""

    def __init__(self, node: Service) -> None:
        self._node = node

    @route("GET /v1/everything", media_type="application/x-ndjson", record_type=ExportLine)
    async def everything(self) -> Response:
        """Export your trades, listings, messages, contacts and settings as newline-delimited JSON.

        The export contains no secrets.
        """
        import msgspec
        from starlette.responses import StreamingResponse

        from passby.node.features.data_export.records import ExportRecords

        async def lines() -> AsyncIterator[bytes]:
            async for kind, record in ExportRecords(self._node).records():
                yield msgspec.json.encode(ExportLine(kind=kind, record=record)) + b"\n"

        return StreamingResponse(lines(), media_type="application/x-ndjson")
