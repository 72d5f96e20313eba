"""Away: one switch that pauses all that is on offer, and brings it back afterwards.

`away.json` of the home says from when until when. No neighbour learns that: they see offers pause.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

from msgspec import Meta

from passby.node.feature import NodeFeature, route
from passby.protocol.limits import AT_MS_MAX

if TYPE_CHECKING:
    from passby.node.api.service import Service
    from passby.node.parsing.json_value import Json

_Moment = Annotated[int, Meta(ge=0, le=AT_MS_MAX)]


class VacationModeFeature(NodeFeature):
    """Whether the person is away."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.vacation_mode.absences import Absence

        self._absence = Absence(node.home / "away.json", node.participant, node.lots)
        node.tasks["the days away"] = self._absence.run

    @route("GET /v1/away")
    async def show(self) -> Json:
        """Return from when until when the person is away, and how many offers wait for them."""
        return self._absence.shown()

    @route("POST /v1/away")
    async def go(self, until_ms: _Moment = 0, from_ms: _Moment = 0) -> Json:
        """Pause all offers from then, or now, until then; 0: until the person says so."""
        lots = await self._absence.go(from_ms, until_ms)
        return self._absence.shown() | {"lots": lots}

    @route("POST /v1/away/back")
    async def back(self) -> Json:
        """Offer again what was paused for the days away, also what has run out meanwhile."""
        lots = await self._absence.end()
        return self._absence.shown() | {"lots": lots}
