"""Words for currencies and prices in English, German, Dutch, French and Spanish.

The tables are loaded from `money_words.txt`. All words are case-folded as by `str.casefold`.
"""

from __future__ import annotations

from typing import Final

from passby.node.parsing.word_table_loader import meanings_of, phrases, tables, words

_TABLES: Final = tables(__file__)

CURRENCIES: Final = {
    word: tuple(codes.split()) for word, codes in meanings_of(_TABLES["currencies"]).items()
}

CENTS: Final = {word: tuple(codes.split()) for word, codes in meanings_of(_TABLES["cents"]).items()}

SCALES: Final = {word: int(factor) for word, factor in meanings_of(_TABLES["scales"]).items()}

GIFTS: Final = phrases(_TABLES["gifts"])
EACH: Final = phrases(_TABLES["each"])
WHOLE: Final = phrases(_TABLES["whole"])
UNSURE: Final = words(_TABLES["unsure"])
FOR: Final = words(_TABLES["for"])
PER: Final = words(_TABLES["per"])
ONLY: Final = words(_TABLES["only"])
