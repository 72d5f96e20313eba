"""API routes for vacation mode, which pauses all of the user's offers and restores them later.

The collection `away` stores the dates. They are not published, and peers see only that
the offers are paused.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

from msgspec import Meta

from passby.node.feature import NodeFeature, route
from passby.node.features.vacation_mode.responses import AbsenceJson, ChangedAbsence
from passby.protocol.limits import AT_MS_MAX

if TYPE_CHECKING:
    from passby.node.api.service import Service

_TimestampMs = Annotated[int, Meta(ge=0, le=AT_MS_MAX)]


class VacationModeFeature(NodeFeature):
    """Provides the vacation mode routes, and the task that starts and ends an absence."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.vacation_mode.absences import Absence

        self._absence = Absence(node.home / "away.json", node.participant, node.lots)
        self._service = node
        node.tasks["the days away"] = self._absence.run

    @route("GET /v1/away")
    async def show(self) -> AbsenceJson:
        """Return whether you are away, the dates, and the number of offers affected."""
        return self._absence.shown()

    @route("POST /v1/away")
    async def go(self, until_ms: _TimestampMs = 0, from_ms: _TimestampMs = 0) -> ChangedAbsence:
        """Start or plan an absence, which pauses all your offers.

        An offer that expires while you are away is extended afterwards to make up for the pause.

        Args:
            until_ms: When you return. By default, the absence lasts until you end it.
            from_ms: When you leave. By default, the absence starts now.
        """
        if refusal := self._service.refusal():
            raise refusal  # or the user would be away with every offer still on sale
        lots = await self._absence.go(from_ms, until_ms)
        return {**self._absence.shown(), "lots": lots}

    @route("POST /v1/away/back")
    async def back(self) -> ChangedAbsence:
        """End vacation mode and restore the paused offers, including those that expired."""
        lots = await self._absence.end()
        return {**self._absence.shown(), "lots": lots}
