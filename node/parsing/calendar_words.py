"""Words for dates and times of day in English, German, Dutch, French and Spanish.

The tables are loaded from `calendar_words.txt`. All words are case-folded as by `str.casefold`, so
"ß" appears as "ss".
"""

from __future__ import annotations

from typing import Final

from passby.node.parsing.word_table_loader import meanings_of, phrases, tables, words

_TABLES: Final = tables(__file__)


def _int_table(lines: str) -> dict[str, int]:
    return {word: int(number) for word, number in meanings_of(lines).items()}


def _int_pair_table(lines: str) -> dict[str, tuple[int, int]]:
    pairs = {word: value.split() for word, value in meanings_of(lines).items()}
    return {word: (int(first), int(second)) for word, (first, second) in pairs.items()}


WEEKDAYS: Final = _int_table(_TABLES["weekdays"])
EACH_WEEK: Final = words(_TABLES["each_week"])
EACH_DAY: Final = words(_TABLES["each_day"])
SHORT_WEEKDAYS: Final = words(_TABLES["short_weekdays"])
MONTHS: Final = _int_table(_TABLES["months"])
DAYS_ON: Final = _int_table(_TABLES["days_on"])
THIS: Final = words(_TABLES["this"])
NEXT: Final = words(_TABLES["next"])
WEEKENDS: Final = words(_TABLES["weekends"])
WEEKS: Final = words(_TABLES["weeks"])
MONTH: Final = words(_TABLES["month"])
HOLIDAYS: Final = _int_pair_table(_TABLES["holidays"])
HOURS: Final = _int_pair_table(_TABLES["hours"])
HOURS_TODAY: Final = meanings_of(_TABLES["hours_today"])
LENGTHS: Final = meanings_of(_TABLES["lengths"])

AT: Final = words(_TABLES["at"])
UNTIL: Final = phrases(_TABLES["until"])
FOR_SO_LONG: Final = words(_TABLES["for_so_long"])
OVER: Final = words(_TABLES["over"])
TO: Final = words(_TABLES["to"])
OR: Final = words(_TABLES["or"])
FROM: Final = words(_TABLES["from"])
AFTER: Final = words(_TABLES["after"])
EVERY: Final = words(_TABLES["every"])
OFTEN: Final = _int_table(_TABLES["often"])
OCLOCK: Final = words(_TABLES["oclock"])
BEFORE_HOURS: Final = words(_TABLES["before_hours"])
