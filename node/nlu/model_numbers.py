"""Finds grades and model numbers in product names, such as "DOT 5.1", "5W-30" or "type 2"."""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from passby.node.nlu import slot_values
from passby.node.nlu.time_slots import tells_time
from passby.node.nlu.tokenizer import words_of
from passby.node.parsing.money_words import CURRENCIES
from passby.node.parsing.word_table_loader import words

if TYPE_CHECKING:
    from collections.abc import Iterator

_LABELS: Final = words("""
    type size grade class model mark mk gen series cat dot sae iso din no nr number
    typ größe gr klasse modell serie nummer maat taille talla
""")
"""Words after which a number identifies a product, in upper or lower case."""
_NO_PREFIXES: Final = words("""
    x asap fs wtb wts wtt ono obo max min ca ok new free need only for and to neu nur
""")
"""Words that are often typed in capitals or joined to a number, but belong to no product name."""
_CANDIDATE: Final = re.compile(
    r"(?<![\w.,'-])(?:(?P<prefix>[^\W\d_]+)(?P<gap>\.? |-|)\d+(?:\.\d+)?"
    r"|\d+(?:\.\d+)?(?P<suffix>[^\W\d_]{1,2}(?:-?\d+)?))(?= [^\W\d_])"
)
_ACRONYM_MAX: Final = 4
"""Maximum number of letters in a prefix such as "DOT" or the "M" of "M8"."""


def model_numbers(text: str) -> Iterator[tuple[int, int]]:
    """Yield the start and end index of each grade or model number that precedes a word."""
    for match in _CANDIDATE.finditer(text):
        if _is_model(match, text):
            yield match.span()


def without_model_numbers(text: str) -> str:
    """Return `text` without the grades and model numbers that `model_numbers` finds."""
    for start, end in reversed(list(model_numbers(text))):
        text = text[:start] + text[end + 1 :]
    return text


def _is_model(match: re.Match[str], text: str) -> bool:
    letters = match["prefix"] or match["suffix"]
    lowered, following = letters.casefold(), words_of(text[match.end() :])[0]
    if lowered in _NO_PREFIXES or {lowered, following.low} & CURRENCIES.keys():
        return False
    if match["suffix"]:  # "5W-30" or "18V", but not "5kg", "5pm" or "2nd"
        is_graded = letters[-1].isdecimal() and not re.match(r"[hux]\d", lowered)
        is_rated = letters.isupper() and slot_values.amount(match[0]) is None
        return is_graded or (is_rated and not tells_time(words_of(letters)[0]))
    if not match["gap"]:
        return len(letters) <= _ACRONYM_MAX
    is_acronym = letters.isupper() and 1 < len(letters) <= _ACRONYM_MAX and not text.isupper()
    return is_acronym or (lowered in _LABELS and (lowered != "no" or "." in match["gap"]))
