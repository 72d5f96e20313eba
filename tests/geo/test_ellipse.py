"""Estimating the detour and arrival time for a stop on a car trip from straight-line distances."""

from __future__ import annotations

import pytest

from passby.geo._ellipse import Ellipses
from passby.geo.cells import cell_at
from passby.protocol.payloads import Window

KM = 1 / 111.195
"""Degrees per kilometre at the equator."""
SPEED_KM_H = 78
"""One straight kilometre per minute."""
START, END, ASIDE = (0, 0), (0, 8 * KM), (3 * KM, 4 * KM)


def test_a_detour_is_the_route_via_the_stop_minus_the_direct_route():
    stop = Ellipses([START, END], 0, SPEED_KM_H, 121).meeting_at(ASIDE, None)
    assert (stop.detour_s, stop.is_estimate) == (120, True)
    assert stop.passing_ms == pytest.approx(300_000, abs=100)
    assert Ellipses([START, END], 0, SPEED_KM_H, 119).meeting_at(ASIDE, None) is None


def test_a_cell_at_the_detour_limit_is_reachable_with_a_probability_between_zero_and_one():
    ellipses = Ellipses([START, END], 0, SPEED_KM_H, 120)
    assert ellipses.reach_m() == pytest.approx(3_000, abs=1)
    assert 0 < ellipses.meeting(cell_at(*ASIDE), None).likelihood < 1
    assert ellipses.meeting(cell_at(4.1 * KM, 4 * KM), None) is None


def test_the_time_window_of_a_stop_selects_the_outbound_or_return_leg_of_a_round_trip():
    ellipses = Ellipses([START, END, START], 0, SPEED_KM_H, 121)
    later = ellipses.meeting_at(ASIDE, Window(400_000, 10**7))
    assert later.passing_ms == pytest.approx(780_000, abs=100)
    assert ellipses.meeting_at(ASIDE, Window(400_000, 700_000)) is None
