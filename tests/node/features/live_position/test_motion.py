"""Heading and speed are taken from a fix, or derived from the fixes before it."""

from __future__ import annotations

import pytest

from passby.node.features.live_position.motion import POSITION_TTL_MS, Fix, MotionTracker

METRE = 1 / 111_195
"""One metre in degrees, at the equator."""


def after(*fixes: Fix) -> MotionTracker:
    tracker = MotionTracker()
    for fix in fixes:
        assert tracker.add(fix, fix.at_ms) == "accepted"
    return tracker


@pytest.mark.parametrize(
    ("north_m", "east_m", "heading_deg"), [(100, 0, 0), (0, 100, 90), (-60, -80, 233.1)]
)
@pytest.mark.parametrize("reported_km_h", [None, 0, -1])
def test_heading_and_speed_are_derived_from_two_gps_positions(
    north_m, east_m, heading_deg, reported_km_h
):
    second = Fix(north_m * METRE, east_m * METRE, 5_000, speed_km_h=reported_km_h)
    assert after(Fix(0, 0, 0), second).motion == pytest.approx((heading_deg, 72), abs=0.1)


def test_the_heading_is_right_across_the_date_line():
    tracker = after(Fix(0, 180 - 50 * METRE, 0), Fix(0, -180 + 50 * METRE, 5_000))
    assert tracker.motion == pytest.approx((90, 72), abs=0.1)


def test_heading_and_speed_reported_by_the_phone_override_the_derived_values():
    assert after(Fix(0, 0, 0), Fix(100 * METRE, 0, 5_000, 5, 45, 50)).motion == (45, 50)


def test_many_small_position_changes_add_up_to_a_walking_speed_and_heading():
    steps = (Fix(0, second * 1.4 * METRE, second * 1000, 10) for second in range(0, 60, 5))
    assert after(*steps).motion == pytest.approx((90, 5), abs=0.1)


def test_noise_and_impossible_jumps_are_not_movement():
    assert after(Fix(0, 0, 0, 60), Fix(100 * METRE, 0, 5_000, 60)).motion is None
    assert after(Fix(0, 0, 0), Fix(1, 0, 5_000)).motion is None
    assert after(Fix(0, 0, 0), Fix(1, 0, 0)).motion is None


def test_the_heading_is_kept_during_a_short_stop_and_cleared_after_a_long_one():
    driving = Fix(0, 0, 0, 5, 90, 50)
    assert after(driving, Fix(0, 0, 60_000, 5, None, 0)).motion == (90, 50)
    assert after(driving, Fix(0, 0, 60_000), Fix(0, 0, 95_000)).motion is None


def test_old_future_and_imprecise_gps_fixes_do_not_replace_the_last_position():
    now_ms = 2 * POSITION_TTL_MS
    assert MotionTracker().add(Fix(1, 1, now_ms - POSITION_TTL_MS - 1), now_ms) == "old"
    tracker = after(Fix(0, 0, now_ms))
    assert tracker.add(Fix(1, 1, now_ms - 1), now_ms) == "old"
    assert tracker.add(Fix(1, 1, now_ms + 3_600_000), now_ms) == "future"
    assert tracker.add(Fix(1, 1, now_ms, 5_000), now_ms) == "imprecise"
    assert tracker.fix == Fix(0, 0, now_ms)
