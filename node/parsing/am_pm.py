"""Resolve or reject an hour that could be a.m. or p.m., as in "thursday at 9".

This applies to the hours 6 to 9 when they appear next to a day, without minutes or a part of the
day.
"""

from __future__ import annotations

import re
from typing import Final

from passby.node.parsing.ambiguity import AmbiguousInput
from passby.node.parsing.amount_words import NUMBERS
from passby.node.parsing.calendar_words import DAYS_ON, EACH_WEEK, HOURS, MONTHS, OCLOCK, WEEKDAYS
from passby.node.parsing.money_words import CURRENCIES

_DAY: Final = "|".join(
    [*WEEKDAYS, *EACH_WEEK, *MONTHS, *(day for day, on in DAYS_ON.items() if on)]
)
_DISAMBIGUATING_SUFFIX: Final = "|".join(map(re.escape, [*OCLOCK, *CURRENCIES]))
_BARE_HOUR: Final = re.compile(
    rf"(?i)(\b(?:{_DAY}),? )?\b(?P<at>at|um|om|a las) (?P<hour>[6-9]|six|seven|eight|nine"
    r"|sechs|sieben|acht|neun|zes|zeven|negen)\b(?: o'?clock)?+"
    # The hour must not be followed by minutes, an end time, a currency or a part of the day, and a
    # day must come directly before or after it.
    rf"(?![:.,]?\d| ?(?:-|to|till|until|bis|tot|or)? ?\d| [ap]\.?m\b| thirty| fifteen"
    rf"|(?: ?(?:{_DISAMBIGUATING_SUFFIX})|(?: \S+){{0,2}} (?:{'|'.join(HOURS)}))(?!\w))"
    rf"(?(1)|(?= (?:on |op )?(?:{_DAY})\b))"
)
_FOR: Final = r"\b(?:to|for|zu[mr]?|ins|naar)(?: the| an?| de| het)?"
_MORNING: Final = re.compile(
    rf"(?i)(?:{_FOR} (?:breakfast|school|dentist|frühstück|schule|zahnarzt|ontbijt|tandarts)"
    r"|\b(?:bread rolls|croissants|brötchen|broodjes))\b"
)
_EVENING: Final = re.compile(
    rf"(?i){_FOR} (?:dinner|concert|cinema|theat(?:re|er)|abendessen|konzert|kino|bioscoop)\b"
)
_HOURS_PER_HALF_DAY: Final = 12
_AMBIGUOUS_FROM_HOUR: Final = 8
"""Earliest bare hour that is reported as ambiguous.

`datetime_grammar` interprets earlier hours as p.m., that is, after work.
"""


def with_half_of_day(text: str, sentence: str) -> str:
    """Rewrite an ambiguous hour in `text` in 24-hour form, using context words in `sentence`.

    For example, "friday at 8" becomes "friday at 20:00" if the sentence contains "for dinner". The
    text is returned unchanged if the sentence suggests neither morning nor evening, or both.
    """
    match, is_evening = _BARE_HOUR.search(text), bool(_EVENING.search(sentence))
    if match is None or is_evening == bool(_MORNING.search(sentence)):
        return text
    return text[: match.start("at")] + _am_and_pm(match)[is_evening] + text[match.end() :]


def with_clear_hour(text: str) -> str:
    """Return `text` with an a.m./p.m. ambiguity resolved from its context words, if possible.

    Raises:
        AmbiguousInput: the hour is 8 or 9, which would be parsed as a.m., and the context does not
            show whether morning or evening is meant.
    """
    text = with_half_of_day(text, text)
    match = _BARE_HOUR.search(text)
    if match and _hour(match) >= _AMBIGUOUS_FROM_HOUR:
        raise AmbiguousInput(text[match.start("at") : match.end()], _am_and_pm(match))
    return text


def _hour(match: re.Match[str]) -> int:
    return int(NUMBERS.get(match["hour"].casefold()) or match["hour"])


def _am_and_pm(match: re.Match[str]) -> tuple[str, str]:
    return (
        f"{match['at']} {_hour(match):02}:00",
        f"{match['at']} {_hour(match) + _HOURS_PER_HALF_DAY}:00",
    )
