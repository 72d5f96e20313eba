"""Notifies the operator of problems that put their guests' accounts at risk."""

from __future__ import annotations

import shutil
from typing import TYPE_CHECKING, Final

import trio

from passby.node._community import Community
from passby.node.api.health import DISK_LOW_BYTES
from passby.node.notifications.notice_store import Notice, notice_id
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue

if TYPE_CHECKING:
    from passby.node.api.service import Service

_GRACE_S: Final = 600
"""Seconds for which a problem must last. A new guest's first backup takes a while."""
_DAY_MS: Final = 24 * 3_600_000
_REPEAT_MS: Final = {"guest backups": 30 * _DAY_MS, "disk": _DAY_MS}
"""Interval between reminders of each problem. Many communities choose to have only one server."""


class OperatorWarnings:
    """Keeps one notification for each lasting problem. The task that copies backups drives it."""

    def __init__(self, node: Service) -> None:
        self._node = node
        self._since_s: dict[str, float] = {}

    def deadlines_s(self) -> list[float]:
        """Return the trio times at which `update` must run again. They may have passed."""
        return [since_s + _GRACE_S for since_s in self._since_s.values()]

    def update(self) -> None:
        node, now_s = self._node, trio.current_time()
        with use_catalogue(node.spoken):
            problems = self._problems() if node.participant.part(Community).guests() else {}
        self._since_s = {name: self._since_s.get(name, now_s) for name in problems}
        now_ms = node.participant.clock()
        for name, repeat_ms in _REPEAT_MS.items():
            period = now_ms // repeat_ms
            previous, key = (notice_id("server", name, str(n)) for n in (period - 1, period))
            node.notices.delete(previous)
            if name not in problems:
                node.notices.retract(key, can_recur=True)
            elif now_s >= self._since_s[name] + _GRACE_S:
                text, link, command = problems[name], "/node#status", "passby doctor"
                node.notices.add(Notice(key, "hosting", text, now_ms, link=link, command=command))

    def _problems(self) -> dict[str, str]:
        is_safe, detail, __ = self._node.health.checks["guest backups"]()
        problems = {} if is_safe else {"guest backups": detail}
        if shutil.disk_usage(self._node.home).free < DISK_LOW_BYTES:
            problems["disk"] = _(
                "Storage is almost full. Free up some space, or your guests won't be able to trade."
            )
        return problems
