"""Makes `pause` and `resume` of all offers turn vacation mode on and off."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from passby.node.api import market_endpoints as api
from passby.node.cli import formatting
from passby.node.cli.framework import Session
from passby.node.features.vacation_mode.api import VacationModeFeature
from passby.node.manifest import CommandHook


def _start_vacation(session: Session, times: dict[str, int]) -> Any:
    if (
        times.get("from_ms", 0) > formatting.now_ms()
        and session.call(VacationModeFeature.show)["away"]
    ):
        return []  # already away, so the command pauses each offer for the later dates
    paused = api.search(session, own=True, limit=1)["paused"]
    already_paused = {(lot["id"], lot["paused_until_ms"]) for lot in paused}
    affected = session.call(VacationModeFeature.go, **times)["lots"]
    return [lot for lot in affected if (lot["id"], lot["paused_until_ms"]) not in already_paused]


def _end_vacation(session: Session, _times: dict[str, int]) -> Any:
    # Offers paused for another reason are left to the command, which resumes all of them.
    return [lot for lot in session.call(VacationModeFeature.back)["lots"] if not lot["paused"]]


HOOKS: Final[dict[CommandHook, Callable[..., Any]]] = {
    "pause": _start_vacation,
    "resume": _end_vacation,
}
