"""Parse and format points in time and time ranges, and find the account's time zone.

Callers pass in the current time and the time zone, and `local_zone` returns the account's zone.
Durations of days, weeks or longer follow the wall clock: "in a week" is the same time of day even
if daylight saving time ends in between. Hours and minutes are exact.
"""

from __future__ import annotations

import os
import re
import struct
from datetime import UTC, datetime, time, tzinfo
from io import BytesIO
from pathlib import Path
from typing import TYPE_CHECKING, Final
from zoneinfo import ZoneInfo

from passby.node.parsing._time_zones import account as _account_zone
from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.node.parsing.limits import TYPED_MAX
from passby.node.parsing.numbers import shown
from passby.node.parsing.word_table_loader import lines_of, tables
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

if TYPE_CHECKING:
    from passby.protocol.payloads import Window

ZONE_FILE_MAX: Final = 1 << 16
"""Maximum size in bytes of a time zone file. The largest in the tz database are under 4 KiB."""

_TABLES: Final = tables(__file__)

__all__ = [
    "from_ms",
    "local_zone",
    "parse_moment",
    "parse_until",
    "parse_window",
    "show_hours",
    "show_moment",
    "show_span",
    "show_until",
    "show_window",
    "to_ms",
]

_END_OF_DAY: Final = time(23, 59, 59)
"""An end time at or after this time of day means the end of the day.

"24:00" is represented as the day's last millisecond.
"""
_TIME_HINT: Final = 'write it like "5 weeks", "2026-12-24", "2026-12-24T18:00" or "tomorrow 18:00"'
_RANGE_HINT: Final = (
    'write it like "18:00-20:00", "tomorrow 18:00-20:00" or "2026-11-23T18:00/PT2H"'
)


def local_zone() -> tzinfo:
    """Return the account's time zone: the setting `time_zone`, or else the machine's zone.

    Outside a node or a command, this is the machine's zone. Do not store the result, because the
    setting can change while the node runs.
    """
    return zone_named(_account_zone.current().name or "") or _system_zone()


def _system_zone() -> tzinfo:
    """Return the machine's time zone, or its current UTC offset if the zone cannot be loaded."""
    # /etc/localtime is a link into the tz database or a copy of one of its files: see localtime(5).
    name = os.environ.get("TZ") or "/etc/localtime"
    return zone_named(name) or datetime.now(UTC).astimezone().tzinfo or UTC


def zone_name(zone: tzinfo) -> str:
    """Return a zone's tz database name, such as "Europe/Amsterdam", or "" if it has none."""
    return getattr(zone, "key", None) or ""


# --- parsing -----------------------------------------------------------------------------


def parse_moment(text: str, now_ms: int, tz: tzinfo, *, month_first: bool | None = None) -> int:
    """Parse a past or future point in time and return it in Unix milliseconds.

    Accepts forms such as "5 weeks", "P5W", "2026-12-24" (the day's last millisecond),
    "2026-12-24T18:00", "24 December", "24/12/2026", "tomorrow at noon", "friday at seven", "next
    week" and "18:00" (the next occurrence), also in German, Dutch, French and Spanish. Times are in
    the zone `tz` unless the text includes a UTC offset.

    Raises:
        AmbiguousInput: the date is ambiguous, such as "12/11/2026" when `month_first` is None.
        UsageError: the text is not a time.
    """
    # Imported lazily: every command needs the time zone, but few parse a time.
    from passby.node.parsing.datetime_grammar import Now, read_moment

    try:
        at_ms = read_moment(_normalise(text), Now(now_ms, tz, month_first))
    except (OverflowError, ValueError):  # outside the range of `datetime`
        at_ms = None
    if at_ms is None or at_ms < 0:
        raise UsageError(_('"{text}" is not a valid date or time', text=shown(text)), _TIME_HINT)
    return at_ms


def parse_until(text: str, now_ms: int, tz: tzinfo, *, month_first: bool | None = None) -> int:
    """Parse a time like `parse_moment`, but raise `UsageError` unless it is in the future."""
    until_ms = parse_moment(text, now_ms, tz, month_first=month_first)
    if until_ms <= now_ms:
        raise UsageError(
            _(
                '"{text}" is in the past (it is now {now})',
                text=shown(text),
                now=show_moment(now_ms, tz),
            ),
            _("enter a time in the future; {soon}", soon=_TIME_HINT),
        )
    return until_ms


def parse_window(text: str, now_ms: int, tz: tzinfo, *, month_first: bool | None = None) -> Window:
    """Parse a time range such as "18:00-20:00", "fri 7pm-11pm", "this weekend" or "start/end".

    A range without a day means its next occurrence, and an end time before the start time falls on
    the following day. Today's weekday means today if the range has not ended yet.

    Raises:
        AmbiguousInput: a date is ambiguous, as in `parse_moment`.
        UsageError: the text is not a range, or the range ends before it starts or is already over.
    """
    from passby.node.parsing.datetime_grammar import Now, read_span

    try:
        span = read_span(_normalise(text), Now(now_ms, tz, month_first))
    except (OverflowError, ValueError):
        span = None
    if span is None or span.from_ms < 0 or span.until_ms < span.from_ms:
        raise UsageError(_('"{text}" is not a valid time range', text=shown(text)), _RANGE_HINT)
    if span.until_ms <= now_ms:
        raise UsageError(
            _(
                '"{text}" is in the past (it is now {now})',
                text=shown(text),
                now=show_moment(now_ms, tz),
            ),
            _("enter a time range in the future; {span}", span=_RANGE_HINT),
        )
    return _window(span.from_ms, span.until_ms)


def _normalise(text: str) -> str:
    """Normalise `text` for the time grammar: lower case and single spaces.

    Also removes a suffix such as "(in 5 weeks)", which `show_until` appends. Returns "" if the text
    is longer than `TYPED_MAX`.
    """
    if len(text) > TYPED_MAX:
        return ""
    from passby.node.parsing.day_phrases import normalise_day_phrases

    normalised = normalise_day_phrases(" ".join(text.casefold().split())).replace(
        "fin de semana", "finde"
    )
    return (
        normalised[: normalised.index(" (")]
        if normalised.endswith(")") and " (" in normalised
        else normalised
    )


# --- formatting --------------------------------------------------------------------------


def show_moment(at_ms: int, tz: tzinfo) -> str:
    """Format Unix milliseconds as local time in `tz`, such as "2026-12-24 18:00"."""
    try:
        return from_ms(at_ms, tz).strftime("%Y-%m-%d %H:%M")
    except UsageError:  # beyond the year 9999: a peer can send any number
        return f"{at_ms} ms"


def show_until(until_ms: int, tz: tzinfo, now_ms: int | None = None) -> str:
    """Format a deadline as "2026-12-24 18:00", or as "2026-12-24" if it is the end of a day.

    If `now_ms` is given, the remaining time is appended: "2026-12-24 (in 5 weeks)" or "2026-12-24
    (over)".
    """
    try:
        moment = from_ms(until_ms, tz)
    except UsageError:  # beyond the year 9999
        return f"{until_ms} ms"
    is_end_of_day = moment.time() >= _END_OF_DAY
    formatted = moment.strftime("%Y-%m-%d" if is_end_of_day else "%Y-%m-%d %H:%M")
    if now_ms is None:
        return formatted
    remaining = _("over" if until_ms <= now_ms else "in {time}", time=show_span(until_ms - now_ms))
    return f"{formatted} ({remaining})"


def show_span(span_ms: int) -> str:
    """Format a duration approximately, rounding down: "5 weeks", "3 hours", "under a minute"."""
    minutes = span_ms // 60_000
    if minutes >= 2 * 10_080:
        return gettext_plural(minutes // 10_080, "{number} week", "{number} weeks")
    if minutes >= 2 * 1440:
        return gettext_plural(minutes // 1440, "{number} day", "{number} days")
    if minutes >= 2 * 60:
        return gettext_plural(minutes // 60, "{number} hour", "{number} hours")
    if minutes < 1:
        return _("under a minute")
    return gettext_plural(minutes, "{number} minute", "{number} minutes")


def show_window(window: Window, tz: tzinfo) -> str:
    """Format a time range in `tz`, such as "2026-11-23 18:00-20:00".

    The end date is included if it differs from the start date, and a range of whole days has no
    times. `parse_window` can parse the result.
    """
    return show_hours(from_ms(window.from_ms, tz), from_ms(window.until_ms, tz))


def show_hours(start: datetime, end: datetime) -> str:
    """Format the range between two datetimes of the same time zone, like `show_window`."""
    is_end_of_day = end.time() >= _END_OF_DAY
    until = "24:00" if is_end_of_day else f"{end:%H:%M}"
    if is_end_of_day and start.time() == time():
        return f"{start:%Y-%m-%d}" + (f" - {end:%Y-%m-%d}" if start.date() != end.date() else "")
    if start.date() == end.date():
        return f"{start:%Y-%m-%d %H:%M}-{until}"
    return f"{start:%Y-%m-%d %H:%M} - {end:%Y-%m-%d} {until}"


def _window(from_ms: int, until_ms: int) -> Window:
    # Imported lazily: it loads msgpack and the ciphers, and few commands parse a time range.
    from passby.protocol.payloads import Window

    return Window(from_ms, until_ms)


# Loading a time zone from a TZ value, which can be a file or a POSIX rule as well as a name.


_ZONEINFO_DIR: Final = "zoneinfo/"
_ZONE_ALIASES: Final = lines_of(_TABLES["places"])


def zone_named(name: str) -> tzinfo | None:
    """Load the time zone for a value of the TZ variable, or return None if it is invalid.

    As in POSIX and tzset(3), the value can be a zone name, a rule or a file path. Surrounding
    quotes, which container settings often leave in place, are removed.
    """
    name = name.strip().strip("\"'").lstrip(":")
    if not name:
        return None
    if Path(name).is_absolute():
        return _zone_from_file(Path(name))
    try:
        return ZoneInfo(_ZONE_ALIASES.get(name, name))
    except (OSError, ValueError, LookupError):
        return _zone_from_posix_rule(name)


def _zone_from_file(path: Path) -> tzinfo | None:
    """Load a time zone from a TZif file, or return None if that fails.

    A file inside the tz database is loaded by name, so that the zone keeps its name.
    """
    _, _, name = str(path.resolve()).partition(_ZONEINFO_DIR)
    try:
        if name:
            return ZoneInfo(name)
    except (OSError, ValueError, LookupError):
        pass  # not in our tz database, so read the file itself
    try:
        if not path.is_file() or path.stat().st_size > ZONE_FILE_MAX:
            return None
        return ZoneInfo.from_file(BytesIO(path.read_bytes()))
    except (OSError, ValueError, LookupError, struct.error):
        return None


def _zone_from_posix_rule(rule: str) -> tzinfo | None:
    """Build a time zone from a POSIX rule such as "CET-1CEST,M3.5.0,M10.5.0/3", or return None.

    `zoneinfo` accepts such a rule as the footer of a TZif file (RFC 8536), so the rule is wrapped
    in a minimal file.
    """
    if not re.fullmatch(r"[\w<>+,./:-]{3,100}", rule, re.ASCII):
        return None
    # The header's six counts declare only one local time type and four bytes for its name.
    header = struct.pack(">4sc15x6l", b"TZif", b"2", 0, 0, 0, 0, 1, 4)
    body = header + struct.pack(">lbb4s", 0, 0, 0, b"UTC\0")
    try:
        return ZoneInfo.from_file(BytesIO(body * 2 + f"\n{rule}\n".encode()))
    except (ValueError, LookupError):
        return None
