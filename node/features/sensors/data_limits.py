"""Limits, polling intervals and retention periods for sensor data."""

from __future__ import annotations

from typing import Final

FOUND_SENSORS_MAX: Final = 2_000
"""Maximum number of discovered sensors that are remembered. The oldest is evicted first."""
RAW_KEPT_S: Final = 7 * 24 * 3600
"""Retention of raw readings, in seconds. Fifty sensors reporting each minute take 15 MB."""
MINUTES_KEPT_S: Final = 2 * 24 * 3600
"""Retention of per-minute aggregates, in seconds. This is enough to chart yesterday."""
HOURS_KEPT_S: Final = 2 * 366 * 24 * 3600
"""Retention of hourly aggregates, in seconds, enough to compare this year with the last.

Daily aggregates are retained for ever.
"""
AHEAD_MAX_S: Final = 120
"""Maximum number of seconds by which a reading may be ahead of this machine's clock."""
RULES_LOOK_S: Final = 3600
"""Seconds between evaluations of all rules, which can fire just because time has passed."""
POSITIONS_EVERY_S: Final = 10
"""Minimum number of seconds between two stored positions of a sensor.

This is 300 metres on a motorway, which is less than the width of an offer's cell.
"""
POSITIONS_KEPT_S: Final = 28 * 24 * 3600
"""Retention of GPS positions, in seconds.

Four weeks are enough to reveal a weekly routine, and take at most 7 MB.
"""
SHOWN_THINGS_MAX: Final = 200
"""Maximum number of items published to Home Assistant. More would be hard to find there."""
