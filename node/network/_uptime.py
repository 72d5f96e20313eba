"""Decides whether this node is likely to be online when its neighbours return."""

from __future__ import annotations

from typing import Final

import trio

from passby.node.clock import Clock

_ALWAYS_ON_S: Final = 12 * 3600
"""Seconds without a break after which a node counts as always on. Longer than a working day."""
_SUSPENDED_S: Final = 300
"""Drift between the wall clock and the monotonic clock that indicates a suspended machine."""


class Uptime:
    """Measures how long the node has run without being stopped or suspended."""

    def __init__(self, clock: Clock) -> None:
        self.is_community_node = False
        """Whether the operator has turned on the community services."""
        self.is_open = False
        """Whether anyone may join that community."""
        self._clock = clock
        self._since_s = trio.current_time()
        self._offset_s = clock() / 1000 - self._since_s

    def is_always_on(self) -> bool:
        now_s = trio.current_time()
        previous_s, self._offset_s = self._offset_s, self._clock() / 1000 - now_s
        if abs(self._offset_s - previous_s) > _SUSPENDED_S:
            self._since_s = now_s
        return self.is_community_node or now_s - self._since_s >= _ALWAYS_ON_S
