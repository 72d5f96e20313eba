"""Finds weights, volumes and lengths in a sentence by the unit table, where the tagger may not."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Final, NamedTuple, get_args

from passby.node.nlu import slot_values
from passby.node.nlu.tokenizer import words_of
from passby.node.parsing.amount_words import OF
from passby.node.parsing.amounts import Measure, TypedAmount, parse_amount
from passby.node.parsing.money_words import CURRENCIES
from passby.node.parsing.unit_table import base_unit_of
from passby.protocol.errors import UsageError
from passby.protocol.units import LENGTH_UNITS, Unit

_WORDS_MAX: Final = 5
"""Maximum number of words in an amount, as in "1 lb and 4 oz"."""
_MEASURED_UNITS: Final = frozenset({Unit.GRAM, Unit.MILLILITRE, *LENGTH_UNITS})
_ALSO_OTHER_WORDS: Final = frozenset({"stone", "foot", "yard", "inch", "in", "pt", "ons", "t"})
"""Units that often mean something else after a number: "2 stone planters", "3 in total"."""
_STAND_IN: Final = "2 kg"


class MeasuredSpan(NamedTuple):
    """The position of an amount. `has_of` is true if "of" follows it, as in "2 lb of nails"."""

    start: int
    end: int
    has_of: bool


def measured_amounts(text: str) -> Iterator[MeasuredSpan]:
    """Yield the longest phrases that start with a digit and are a weight, volume or length."""
    words = words_of(text)
    first = 0
    while first < len(words):
        is_number = words[first].text[0].isnumeric()
        lasts = range(min(first + _WORDS_MAX, len(words)) - 1, first - 1, -1) if is_number else ()
        for last in lasts:
            start, end = words[first].start, words[last].end
            has_of = last + 1 < len(words) and words[last + 1].low in OF
            is_doubtful = words[last].low in _ALSO_OTHER_WORDS and last - first < 2 and not has_of
            is_one_phrase = not any(word.mark for word in words[first:last])
            if is_one_phrase and not is_doubtful and _is_measured(text[start:end]):
                yield MeasuredSpan(start, end, has_of)
                first = last
                break
        first += 1


def _is_measured(phrase: str) -> bool:
    parsed = slot_values.amount(phrase)
    return parsed is not None and base_unit_of(parsed.fields.get("unit", "")) in _MEASURED_UNITS


def with_familiar_amounts(text: str) -> tuple[str, list[int]]:
    """Replace amounts such as "1 lb 4 oz", which the tagger was not trained on, with "2 kg".

    Returns the new text, and for each position in it (including its end) the position in `text`.
    """
    familiar, positions, copied = "", list[int](), 0
    for start, end, has_of in measured_amounts(text):
        *numbers, unit = text[start:end].casefold().split()
        parsed = slot_values.amount(text[start:end])
        name = parsed.fields["unit"] if parsed else ""
        is_known = name in ("g", "ml", "m") and len(numbers) < 2 and text[start].isdecimal()
        is_size_or_money = base_unit_of(name) in LENGTH_UNITS or unit in CURRENCIES
        if is_known or (is_size_or_money and not has_of):
            continue
        familiar += text[copied:start] + _STAND_IN
        positions += [*range(copied, start + 1), *[end] * (len(_STAND_IN) - 1)]
        copied = end
    return familiar + text[copied:], [*positions, *range(copied, len(text) + 1)]


def is_size_in(name: str, amount: TypedAmount) -> bool:
    """Return whether a listing's name has `amount` as a size, as "6 ft ladder" has 6 ft."""
    for start, end, __ in measured_amounts(name):
        for measure in get_args(Measure):
            with suppress(UsageError):
                if parse_amount(name[start:end], measure) == amount:
                    return True
    return False
