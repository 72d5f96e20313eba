"""Moments and spans of time as people write them, and back.

The time and the zone are passed in; `local_zone` gives the machine's. Days, weeks and longer follow
the wall clock: "in a week" is the same hour of the day, even if summer time ends in between. Hours
and minutes are exact.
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

from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.node.parsing.limits import TYPED_MAX
from passby.node.parsing.numbers import shown
from passby.node.parsing.table_loader import lines_of, tables
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural

if TYPE_CHECKING:
    from passby.protocol.payloads import Window

ZONE_FILE_MAX: Final = 1 << 16
"""Bytes of a file with a time zone: the longest of the zone database have under 4 KiB."""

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

_LAST: Final = time(23, 59, 59)
"""From this second on, the whole day counts: 24:00 is its last millisecond."""
_SOON: Final = 'write it like "5 weeks", "2026-12-24", "2026-12-24T18:00" or "tomorrow 18:00"'
_SPAN: Final = 'write it like "18:00-20:00", "tomorrow 18:00-20:00" or "2026-11-23T18:00/PT2H"'


def local_zone() -> tzinfo:
    """Return the machine's time zone, or its present offset if the zone has no known name."""
    # Imported here, since most commands show no time.

    # A link into the zone database, or a copy of one of its files: localtime(5).
    name = os.environ.get("TZ") or "/etc/localtime"
    return zone_named(name) or datetime.now(UTC).astimezone().tzinfo or UTC


def zone_name(zone: tzinfo) -> str:
    """Return a zone's name in the zone database, as "Europe/Amsterdam"; "" if it has none."""
    return getattr(zone, "key", None) or ""


# --- reading -----------------------------------------------------------------------------


def parse_moment(text: str, now_ms: int, tz: tzinfo, *, month_first: bool | None = None) -> int:
    """Return the Unix milliseconds of the moment in `text`, past or to come.

    Understands "5 weeks", "P5W", "2026-12-24" (its last millisecond), "2026-12-24T18:00", "24
    December", "24/12/2026", "tomorrow at noon", "friday at seven", "next week", "18:00" (the next
    one), and the same in German, Dutch, French and Spanish. Wall clocks are in `tz` unless the text
    names an offset.

    Raises:
        TwoReadings: 12/11/2026 without `month_first`, where nothing else decides.
    """
    # Imported here, since every command needs the zone, and few read a time.
    from passby.node.parsing.datetime_grammar import Now, read_moment

    try:
        found = read_moment(_plain(text), Now(now_ms, tz, month_first))
    except (OverflowError, ValueError):  # beyond the calendar
        found = None
    if found is None or found < 0:
        raise UsageError(_('"{text}" is not a time', text=shown(text)), _SOON)
    return found


def parse_until(text: str, now_ms: int, tz: tzinfo, *, month_first: bool | None = None) -> int:
    """Return the Unix milliseconds of a moment to come; as `parse_moment`."""
    until_ms = parse_moment(text, now_ms, tz, month_first=month_first)
    if until_ms <= now_ms:
        raise UsageError(
            _('"{text}" is over: it is {now} now', text=shown(text), now=show_moment(now_ms, tz)),
            _("give a time to come; {soon}", soon=_SOON),
        )
    return until_ms


def parse_window(text: str, now_ms: int, tz: tzinfo, *, month_first: bool | None = None) -> Window:
    """Return the span in `text`: "18:00-20:00" (the next), "fri 7pm-11pm", "this weekend", "A/B".

    An end that is earlier on the clock than the start is on the day after. A weekday is today where
    its hours are still to come.

    Raises:
        TwoReadings: as `parse_moment`.
        UsageError: no such span, one that ends before it starts, or one that is over.
    """
    from passby.node.parsing.datetime_grammar import Now, read_span

    try:
        found = read_span(_plain(text), Now(now_ms, tz, month_first))
    except (OverflowError, ValueError):
        found = None
    if found is None or found.from_ms < 0 or found.until_ms < found.from_ms:
        raise UsageError(_('"{text}" is not a span of time', text=shown(text)), _SPAN)
    if found.until_ms <= now_ms:
        raise UsageError(
            _('"{text}" is over: it is {now} now', text=shown(text), now=show_moment(now_ms, tz)),
            _("give a span to come; {span}", span=_SPAN),
        )
    return _window(found.from_ms, found.until_ms)


def _plain(text: str) -> str:
    """Return `text` in lower case with single blanks, without the "(in 5 weeks)" of `show_until`.

    Nothing is left of what is too long for a time.
    """
    if len(text) > TYPED_MAX:
        return ""
    from passby.node.parsing.day_phrases import apart

    plain = apart(" ".join(text.casefold().split())).replace("fin de semana", "finde")
    return plain[: plain.index(" (")] if plain.endswith(")") and " (" in plain else plain


# --- showing -----------------------------------------------------------------------------


def show_moment(at_ms: int, tz: tzinfo) -> str:
    """Return `at_ms` on the wall clock of `tz`: "2026-12-24 18:00"."""
    try:
        return from_ms(at_ms, tz).strftime("%Y-%m-%d %H:%M")
    except UsageError:  # beyond the year 9999: a neighbour may write any number
        return f"{at_ms} ms"


def show_until(until_ms: int, tz: tzinfo, now_ms: int | None = None) -> str:
    """Return the end of a span: "2026-12-24", where the whole day counts, or with the hour.

    With `now_ms` it says how far that is: "2026-12-24 (in 5 weeks)", "... (over)".
    """
    try:
        moment = from_ms(until_ms, tz)
    except UsageError:  # as above
        return f"{until_ms} ms"
    last = moment.time() >= _LAST
    shown_until = moment.strftime("%Y-%m-%d" if last else "%Y-%m-%d %H:%M")
    if now_ms is None:
        return shown_until
    left = _("over" if until_ms <= now_ms else "in {time}", time=show_span(until_ms - now_ms))
    return f"{shown_until} ({left})"


def show_span(span_ms: int) -> str:
    """Return a length of time as people say it, rounded down: "5 weeks", "under a minute"."""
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
    """Return "2026-11-23 18:00-20:00", both days where they differ, or only days that count whole.

    `parse_window` reads it back.
    """
    return show_hours(from_ms(window.from_ms, tz), from_ms(window.until_ms, tz))


def show_hours(start: datetime, end: datetime) -> str:
    """Return a span as `show_window` does, from two moments on one wall clock."""
    is_last = end.time() >= _LAST
    until = "24:00" if is_last else f"{end:%H:%M}"
    if is_last and start.time() == time():
        return f"{start:%Y-%m-%d}" + (f" - {end:%Y-%m-%d}" if start.date() != end.date() else "")
    if start.date() == end.date():
        return f"{start:%Y-%m-%d %H:%M}-{until}"
    return f"{start:%Y-%m-%d %H:%M} - {end:%Y-%m-%d} {until}"


def _window(from_ms: int, until_ms: int) -> Window:
    # Imported here, since it loads msgpack and ciphers, and few commands read a span.
    from passby.protocol.payloads import Window

    return Window(from_ms, until_ms)


# Time zones that a machine names in other ways than by a place.


_FOLDER: Final = "zoneinfo/"
_PLACES: Final = lines_of(_TABLES["places"])


def zone_named(name: str) -> tzinfo | None:
    """Return the zone of a TZ variable: a place, a rule, or a file, as POSIX and tzset(3) have it.

    Quotes are dropped, which a container's settings leave around a name. None for a name that is
    not there.
    """
    name = name.strip().strip("\"'").lstrip(":")
    if not name:
        return None
    if Path(name).is_absolute():
        return _in_file(Path(name))
    try:
        return ZoneInfo(_PLACES.get(name, name))
    except (OSError, ValueError, LookupError):
        return _by_rule(name)


def _in_file(path: Path) -> tzinfo | None:
    """Return the zone that a file holds; one of the zone database keeps its name."""
    _, _, name = str(path.resolve()).partition(_FOLDER)
    try:
        if name:
            return ZoneInfo(name)
    except (OSError, ValueError, LookupError):
        pass  # another database than ours: the file itself says it
    try:
        if not path.is_file() or path.stat().st_size > ZONE_FILE_MAX:
            return None
        return ZoneInfo.from_file(BytesIO(path.read_bytes()))
    except (OSError, ValueError, LookupError, struct.error):
        return None


def _by_rule(rule: str) -> tzinfo | None:
    """Return the zone of "CET-1CEST,M3.5.0,M10.5.0/3", as POSIX writes them.

    A file of the zone database (RFC 8536) ends with such a rule, so one is made that has no more.
    """
    if not re.fullmatch(r"[\w<>+,./:-]{3,100}", rule, re.ASCII):
        return None
    # Six counts: only one type of local time is there, with a name of four bytes.
    header = struct.pack(">4sc15x6l", b"TZif", b"2", 0, 0, 0, 0, 1, 4)
    body = header + struct.pack(">lbb4s", 0, 0, 0, b"UTC\0")
    try:
        return ZoneInfo.from_file(BytesIO(body * 2 + f"\n{rule}\n".encode()))
    except (ValueError, LookupError):
        return None
