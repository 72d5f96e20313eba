"""Keeps the planner's live trip in step with the reported positions.

Replacing the trip starts a search for wanted offers, so most fixes only update the position.
"""

from __future__ import annotations

from typing import Final

import trio

from passby.node import _wakeups
from passby.node.clock import Clock
from passby.node.features.live_position.motion import (
    POSITION_TTL_MS,
    Fix,
    Motion,
    MotionTracker,
    Verdict,
    distance_m,
)
from passby.node.features.rides.ride import Ride
from passby.node.features.rides.ride_planner import Rides

_REPLAN_EVERY_MS: Final = 30_000
"""Age of the trip at which a newer fix replaces it, even on a straight road."""
_REPLAN_TURN_DEG: Final = 30
"""Change of heading that replaces the trip earlier."""
_REPLAN_JUMP_M: Final = 1_500
"""Distance from the start of the trip that replaces it earlier: 30 seconds at 180 km/h."""
_PAUSE_S: Final = 5
"""Minimum seconds between two updates from background fixes, which limits the rate of searches."""
_NEARBY_S: Final = 15 * 60
"""Longest round trip by car to an offer that counts as nearby. This reaches about 3 km."""


class LiveTrip:
    """The user's current position, and the trip that is predicted from it."""

    def __init__(self, rides: Rides, clock: Clock) -> None:
        self._rides = rides
        self._clock = clock
        self._tracker = MotionTracker()
        self._planned: tuple[Fix, Motion | None] | None = None
        """The position and motion from which the current trip was predicted."""
        self._foreground_ms: int | None = None
        self._reported = _wakeups.Wakeup()

    def position(self) -> tuple[Fix, Motion | None] | None:
        """Return the current position and motion, or None if there is none or it has expired."""
        self._tracker.expire(self._clock())
        return None if self._tracker.fix is None else (self._tracker.fix, self._tracker.motion)

    def report(self, fix: Fix, *, is_background: bool = False) -> Verdict:
        """Record a fix.

        Args:
            fix: the reported position.
            is_background: whether an app sent it unattended. Such fixes arrive in bursts, so only
                the newest is used, at the next check. They yield a trip only while the user moves,
                because a phone that lies at home is not on its way anywhere.
        """
        verdict = self._tracker.add(fix, self._clock())
        if verdict == "accepted":
            self._reported.set()
            if not is_background:
                self._foreground_ms = self._clock()
                self._update_trip()
        return verdict

    def clear(self) -> None:
        """Forget the position and the live trip."""
        self._tracker.forget()
        self._planned = self._foreground_ms = None
        self._rides.end_live()

    async def run(self) -> None:
        """Apply background fixes and expire the position, until cancelled."""
        while True:
            now_ms = self._clock()
            if self._update_trip():
                await trio.sleep(_PAUSE_S)
            await self._reported.wait_until(self._clock, self._next_expiry_ms(now_ms))

    def _next_expiry_ms(self, now_ms: int) -> int | None:
        """Return when the position expires, or when it stops counting as attended."""
        if (fix := self._tracker.fix) is None:
            return None if self._planned is None else now_ms  # `position` has just expired it
        since_ms = fix.at_ms
        if self._foreground_ms is not None and now_ms - self._foreground_ms <= POSITION_TTL_MS:
            since_ms = min(since_ms, self._foreground_ms)
        return since_ms + POSITION_TTL_MS

    def _update_trip(self) -> bool:
        """Replace or end the live trip if necessary. Returns whether there is a position."""
        position, foreground_ms = self.position(), self._foreground_ms
        is_attended = foreground_ms is not None and self._clock() - foreground_ms <= POSITION_TTL_MS
        if position is None or (position[1] is None and not is_attended):
            if self._planned is not None:
                self._planned = None
                self._rides.end_live()
        elif self._planned is None or _differs(self._planned, position):
            self._planned = position
            self._rides.set_live(_trip_from(*position))
        return position is not None


def _differs(planned: tuple[Fix, Motion | None], current: tuple[Fix, Motion | None]) -> bool:
    (old_fix, old_motion), (fix, motion) = planned, current
    if fix.at_ms - old_fix.at_ms >= _REPLAN_EVERY_MS:
        return True
    if distance_m(old_fix[:2], fix[:2]) >= _REPLAN_JUMP_M:
        return True
    if old_motion is None or motion is None:
        return old_motion != motion
    turn_deg = (motion.heading_deg - old_motion.heading_deg + 180) % 360 - 180
    return abs(turn_deg) >= _REPLAN_TURN_DEG


def _trip_from(fix: Fix, motion: Motion | None) -> Ride:
    if motion is None:
        # A trip of one point, to which every offer is a detour there and back.
        return Ride(track=(fix[:3],), until_ms=fix.at_ms + POSITION_TTL_MS, limit_s=_NEARBY_S)
    return Ride(
        places=(fix[:2],),
        heading_deg=motion.heading_deg,
        speed_km_h=motion.speed_km_h,
        depart_ms=fix.at_ms,
    )
