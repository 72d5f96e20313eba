"""Parses the days, times and places of a route as users type them."""

from __future__ import annotations

import re
from typing import Final, NamedTuple

from passby.node.features.routes.wording import EVERY_DAY, WEEKEND, WORKDAYS
from passby.node.parsing.calendar_words import WEEKDAYS, WEEKENDS
from passby.node.parsing.clock_phrases import read_clock
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_TEXT_MAX: Final = 400
"""Maximum length of a route in words, in characters."""
_NOON_MINUTE: Final = 12 * 60
_DAY_SETS: Final = {
    **dict.fromkeys(("weekday", "weekdays", "workday", "workdays"), WORKDAYS),
    **dict.fromkeys(("werktag", "werktags", "wochentag", "wochentags"), WORKDAYS),
    **dict.fromkeys(("day", "daily", "everyday", "tag", "täglich"), EVERY_DAY),
    **dict.fromkeys(WEEKENDS, WEEKEND),
    **{name: (weekday,) for name, weekday in WEEKDAYS.items()},
}
_DAY: Final = "(?:{})".format("|".join(map(re.escape, sorted(_DAY_SETS, key=len, reverse=True))))
_RANGE: Final = r"\s*[-\u2013]\s*|\s+(?:to|through|until|bis)\s+"
_DAYS: Final = re.compile(
    rf"(?:\b(?:every|each|on|jeden|am|an)\s+)*\b{_DAY}\b"
    rf"(?:(?:{_RANGE}|\s*[,+&/]\s*|\s+(?:and|und)\s+|\s+){_DAY}\b)*",
    re.IGNORECASE,
)
_ABOUT: Final = r"(?:(?:at|about|around|um|gegen)\s+)"
_MINUTES: Final = r"\d{1,2}[:.]\d\d(?![\d.]|,\d)"
_SUFFIX: Final = r"\s*(?:[ap]\.?m\b\.?|uhr\b|o'clock\b)"
_HOUR: Final = r"\d{1,2}|one|two|three|four|five|six|seven|eight|nine|ten|eleven|twelve|noon"
_TIME: Final = rf"((?:{_MINUTES}|(?:{_HOUR})\b|\d{{1,2}}(?={_SUFFIX}))(?:{_SUFFIX})?)"
_AFTER_TIME_CUE: Final = re.compile(
    rf"\b(?:{_ABOUT}|(?:back(?: home)?|return(?:ing)?|zurück)\s+)(?=(\w+(?: \w+){{0,3}}))",
    re.IGNORECASE,
)
"""Matches a word such as "at". The group holds the up to four words that may be a time."""
_RETURN: Final = re.compile(
    rf"(?:\b(?:and|und)\s+)?\b(?:(?:com|driv|go|head|cycl|walk|leav|start)(?:e|ing)?\s+)?"
    rf"(?:back(?: home)?|(?<!from )(?<!to )home|return(?:ing)?|zurück|heim)\s+{_ABOUT}*{_TIME}",
    re.IGNORECASE,
)
_DEPARTURE: Final = re.compile(
    rf"(?:\b(?:leav(?:e|ing)\s+)?{_ABOUT}+|(?<!\S)(?=\d{{1,2}}(?::\d\d|{_SUFFIX}))){_TIME}",
    re.IGNORECASE,
)
_VEHICLES: Final = {
    "bicycle": r"by (?:bike|bicycle)|mit dem (?:fahr)?rad|^i (?:cycle|bike)",
    "foot": r"(?:on|by) foot|zu fuß|^i walk",
    "car": r"by car|mit dem auto|^i (?:drive|commute|go|travel)|^ich fahre",
}
_PURPOSE: Final = re.compile(
    r"\b(?:to|zur|zum|ins) (?:the |my )?(?:work|office|school|arbeit|büro|schule) (?:in|nach)\b",
    re.IGNORECASE,
)
"""Matches the start of "to work in Diemen", where only the town is the place."""
_MORNING: Final = re.compile(r"(?<=day) mornings?\b| morgens\b| in the morning\b", re.IGNORECASE)
_EVENING: Final = re.compile(
    r"\b(\d{1,2}(?:[:.]\d\d)?)(?: o'clock| uhr)?"
    r" (?:in the (?:afternoon|evening)|at night|nachmittags|abends)\b",
    re.IGNORECASE,
)
_SCHEDULE_WORD: Final = re.compile(r"\b(?:every|each|except|jeden?|außer|elke)\b.*", re.IGNORECASE)
"""Matches what remains in a place of a schedule that is not weekly: "every other Monday"."""
_PLACE_MARKER: Final = re.compile(
    r"(?:^|\s)(from|von|to|nach|zur|zum|via|über|->|→)(?=\s)", re.IGNORECASE
)


class RouteWords(NamedTuple):
    """The parts of a route in words. A part that was not given is None."""

    start: str | None
    destination: str | None
    via: tuple[str, ...]
    days: str | None
    departure: str | None
    return_time: str | None
    vehicle: str | None


def split_route_words(text: str) -> RouteWords:
    """Split text such as "from home to Utrecht on weekdays at 7:30, back at 5" into its parts.

    Raises:
        UsageError: the text is too long, or has words that belong to no part.
    """
    if len(text) > _TEXT_MAX:
        raise UsageError(_("This route description is too long."))
    rest = _with_numeric_times(_MORNING.sub("", _PURPOSE.sub("to", " ".join(text.split()))))
    rest, vehicle = _EVENING.sub(_in_the_evening, rest), None

    def extract(pattern: re.Pattern[str], group: int) -> str | None:
        nonlocal rest
        # Take the last match, because the schedule follows the places: "Sun Valley on Mondays".
        matches = list(pattern.finditer(rest))
        if not matches:
            return None
        rest = f"{rest[: matches[-1].start()]} ; {rest[matches[-1].end() :]}"
        return matches[-1][group]

    for name, phrases in _VEHICLES.items():
        vehicle = name if extract(re.compile(rf"\b(?:{phrases})\b", re.I), 0) else vehicle
    return_time, departure = extract(_RETURN, 1), extract(_DEPARTURE, 1)
    days = extract(_DAYS, 0)
    first, *marked = _PLACE_MARKER.split(rest)
    start, destination, via = _place(first) or None, None, []
    for marker, place in zip(marked[::2], map(_place, marked[1::2]), strict=True):
        if marker.lower() in {"via", "über"}:
            via.append(place)
        elif marker.lower() not in {"from", "von"} and destination is None:
            destination = place
        elif marker.lower() in {"from", "von"} and start is None:
            start = place
        else:
            raise _not_understood(f"{marker} {place}" if destination else start or "")
    return RouteWords(start, destination, tuple(via), days, departure, return_time, vehicle)


def _in_the_evening(match: re.Match[str]) -> str:
    """Rewrite "6 in the evening" as "18:00". Text that is no time of day is left as it is."""
    clock = read_clock(match[1])
    return match[0] if clock is None else f"{clock.in_evening().at:%H:%M}"


def _with_numeric_times(text: str) -> str:
    """Rewrite spoken times in digits: "at quarter to eight" becomes "at 7:45"."""
    for cue in reversed(list(_AFTER_TIME_CUE.finditer(text))):
        words = cue[1].split()
        for length in range(len(words), 0, -1):
            phrase = " ".join(words[:length])
            if (clock := read_clock(phrase.casefold())) is None:
                continue
            if length > 2 or not phrase[0].isdecimal():  # "7 Uhr" and "5 pm" stay as they are
                digits = f"{clock.at.hour or 12}:{clock.at.minute:02}"
                text = text[: cue.end()] + digits + text[cue.end() + len(phrase) :]
            break
    return text


def _place(text: str) -> str:
    """Return the place between two markers. ";" stands where a part of the schedule was removed."""
    parts = [part.strip(" ,") for part in text.split(";")]
    place, *leftovers = [part for part in parts if part not in {"", ".", "and", "und"}] or [""]
    if leftovers:
        raise _not_understood(leftovers[0])
    if unknown := _SCHEDULE_WORD.search(place):
        raise _not_understood(unknown[0])
    return place


def _not_understood(words: str) -> UsageError:
    return UsageError(
        _("Could not understand “{words}” in this route.", words=words),
        _("Use flags instead: {flags}", flags="--from, --to, --days, --at, --back"),
    )


def weekdays_from(text: str) -> tuple[int, ...]:
    """Parse days such as "weekdays", "mon-fri" or "Tuesday and Thursday". Monday is 0.

    Raises:
        UsageError: the text is not a list of days.
    """
    lowered = " ".join(text.casefold().split())
    if len(lowered) > _TEXT_MAX or not _DAYS.fullmatch(lowered):
        raise UsageError(
            _("“{text}” is not a list of days.", text=text[:40]),
            _("Write it like this: weekdays, daily, mon-thu, tue,fri"),
        )
    days: set[int] = set()
    for match in re.finditer(rf"\b({_DAY})\b(?:(?:{_RANGE})({_DAY})\b)?", lowered):
        days.update(_DAY_SETS[match[1]])
        if match[2]:
            first, last = _DAY_SETS[match[1]][0], _DAY_SETS[match[2]][-1]
            days.update((first + step) % 7 for step in range((last - first) % 7 + 1))
    return tuple(sorted(days))


def minute_from(text: str, after: int | None = None) -> int:
    """Parse a time of day, and return it in minutes after midnight.

    Args:
        text: a time such as "7:30" or "5pm".
        after: the departure time, if this is the time of return. "5:30" then means 17:30 if that
            is later the same day and 5:30 is not.

    Raises:
        UsageError: the text is not a time of day.
    """
    lowered = text.strip().casefold()
    clock = read_clock("12:00" if lowered == "noon" else lowered[:_TEXT_MAX])
    if clock is None:
        raise UsageError(
            _("“{text}” is not a time of day.", text=text[:40]),
            _("Write it like this: 7:30, 17:15, 5pm"),
        )
    minute = clock.at.hour * 60 + clock.at.minute
    is_explicit = clock.is_half or clock.is_exact or lowered.startswith("0")
    if after is not None and not is_explicit and minute <= after < minute + _NOON_MINUTE:
        return minute + _NOON_MINUTE if minute < _NOON_MINUTE else minute
    return minute
