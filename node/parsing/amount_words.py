"""Words for numbers and containers in English, German, Dutch, French and Spanish.

The tables are loaded from `amount_words.txt`. All words are case-folded as by `str.casefold`, so
"ß" appears as "ss". The words for units are in `unit_table`.
"""

from __future__ import annotations

from fractions import Fraction
from typing import Final

from passby.node.parsing import unit_table
from passby.node.parsing.word_table_loader import meanings_of, tables, words

_TABLES: Final = tables(__file__)

NUMBERS: Final = {word: Fraction(value) for word, value in meanings_of(_TABLES["numbers"]).items()}
ONES: Final = frozenset(word for word, value in NUMBERS.items() if value == 1)
PART_WORDS: Final = {
    word: Fraction(value) for word, value in meanings_of(_TABLES["part_words"]).items()
}
PARTS: Final = PART_WORDS | {
    "½": Fraction(1, 2),
    "⅓": Fraction(1, 3),
    "⅔": Fraction(2, 3),
    "¼": Fraction(1, 4),
    "¾": Fraction(3, 4),
    "⅛": Fraction(1, 8),
    "⅜": Fraction(3, 8),
    "⅝": Fraction(5, 8),
    "⅞": Fraction(7, 8),
}
AND: Final = words(_TABLES["and"])
JOINING: Final = words(_TABLES["joining"])
OF: Final = words(_TABLES["of"])
WITH: Final = words(_TABLES["with"])
UNITS: Final = unit_table.UNITS
ENGLISH_CONTAINERS: Final = words(_TABLES["english_containers"])
CONTAINERS: Final = ENGLISH_CONTAINERS | words(_TABLES["containers"])
PACKS: Final = words(_TABLES["packs"])
OTHER_MEASURES: Final = words(_TABLES["other_measures"])
