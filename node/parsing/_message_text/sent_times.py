"""Times in the sentences that passby writes to another party, who may be in another time zone.

The sender writes "2027-03-27 10:00 UTC-07:00", with "~" before an estimated time of day. Readers
replace that with the same instant in their own zone and format. An older node shows it unchanged.
"""

from __future__ import annotations

import re
from datetime import datetime, tzinfo
from typing import Final

from passby.node.parsing.display_formatting import clock, named_day
from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.node.parsing.times import local_zone
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_ESTIMATE_STEP_MS: Final = 5 * 60_000
"""Precision of an estimated time."""
_STAMP: Final = re.compile(r"\b(\d{4}-\d\d-\d\d) (~?)(\d\d:\d\d) UTC([+-]\d\d:\d\d)\b", re.ASCII)


def stamp(at_ms: int, zone: tzinfo, *, is_estimate: bool = False) -> str:
    """Format a time, to the minute, for a sentence that is sent to another party."""
    if is_estimate:
        at_ms = round(at_ms / _ESTIMATE_STEP_MS) * _ESTIMATE_STEP_MS
    try:
        at = from_ms(at_ms, zone)
    except UsageError:  # beyond the year 9999
        return _("later")
    offset = f"{at:%z}"
    return f"{at:%Y-%m-%d} {'~' if is_estimate else ''}{at:%H:%M} UTC{offset[:3]}:{offset[3:5]}"


def localised(text: str) -> str:
    """Return any text with each valid `stamp` in it replaced by the account's local time."""
    return _STAMP.sub(_local_text, text)


def _local_text(match: re.Match[str]) -> str:
    (day, is_estimate, time, offset), zone = match.groups(), local_zone()
    try:
        at = from_ms(to_ms(datetime.fromisoformat(f"{day}T{time}{offset}")), zone)
        if not is_estimate:
            return named_day(to_ms(at), zone)
        whole_day = named_day(to_ms(at.replace(hour=23, minute=59)), zone)
    except (ValueError, OverflowError, UsageError):
        return match[0]
    return _("{day} at about {time}", day=whole_day, time=clock(at))
