"""`pause` and `resume` of all offers at once are the switch for days away."""

from __future__ import annotations

from typing import Any, Final

from passby.node.cli import show
from passby.node.cli.command import Session
from passby.node.features.away import AwaySwitch


def _go(session: Session, times: dict[str, int]) -> Any:
    if times.get("from_ms", 0) > show.now_ms() and session.call(AwaySwitch.show)["away"]:
        return []  # the switch is taken: each offer gets a pause for these later days
    paused = session.get("/v1/book", own=1, limit=1)["paused"]
    before = {(one["id"], one["paused_until_ms"]) for one in paused}
    after = session.call(AwaySwitch.go, **times)["lots"]
    return [one for one in after if (one["id"], one["paused_until_ms"]) not in before]


def _back(session: Session, _times: dict[str, int]) -> Any:
    # What is paused for another reason is left to the command, which resumes all.
    return [one for one in session.call(AwaySwitch.back)["lots"] if not one["paused"]]


BESIDE: Final = {"pause": _go, "resume": _back}
