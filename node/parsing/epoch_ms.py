"""Convert between Unix milliseconds and timezone-aware datetimes."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta, tzinfo
from typing import Final

from passby.protocol.errors import UsageError

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MS: Final = timedelta(milliseconds=1)


def to_ms(moment: datetime) -> int:
    """Convert a timezone-aware datetime to Unix milliseconds, rounding down."""
    return (moment - _EPOCH) // _MS


def from_ms(at_ms: int, tz: tzinfo) -> datetime:
    """Convert Unix milliseconds to a datetime in the time zone `tz`.

    Raises:
        UsageError: the time is beyond the year 9999.
    """
    try:
        return (_EPOCH + at_ms * _MS).astimezone(tz)
    except OverflowError:
        raise UsageError(
            "the date is after the year 9999", 'use a format like "2026-12-24"'
        ) from None
