"""Unix milliseconds and the clock on the wall."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta, tzinfo
from typing import Final

from passby.protocol.errors import UsageError

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_MS: Final = timedelta(milliseconds=1)


def to_ms(moment: datetime) -> int:
    """Return the Unix milliseconds of a moment with a time zone, rounded down."""
    return (moment - _EPOCH) // _MS


def from_ms(at_ms: int, tz: tzinfo) -> datetime:
    """Return `at_ms` on the wall clock of `tz`.

    Raises:
        UsageError: beyond the year 9999.
    """
    try:
        return (_EPOCH + at_ms * _MS).astimezone(tz)
    except OverflowError:
        raise UsageError("a time beyond the year 9999", 'write it like "2026-12-24"') from None
