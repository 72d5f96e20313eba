"""Recognise currency signs, names and codes, and find the currencies that they can mean.

There are two sources. `money_words.txt` has everyday words such as "quid" and "bucks", and says
which currency a word usually means. `currency_words.txt` is generated from CLDR and has the signs
and names of every currency in use. Many of those are also ordinary words or units ("sol", "L",
"KM"), so they count only if they name the home's currency, or where a price is expected.
"""

from __future__ import annotations

import unicodedata
from functools import cache
from typing import Final

from passby.node.parsing.money_words import CENTS, CURRENCIES, UNSURE
from passby.node.parsing.numbers import ascii_digits
from passby.node.parsing.word_table_loader import lines_of, phrases, tables

_FOREIGN_NAME_MIN: Final = 3
"""Fewest letters in a foreign currency's name. Shorter signs collide with units such as "km"."""
_CODES_THAT_ARE_WORDS: Final = frozenset(
    {"all", "amd", "bam", "bob", "cad", "cop", "cup", "dop", "gel", "mad", "mop", "pen", "php"}
    | {"ron", "rub", "sar", "sos", "top", "try", "yer"}
)


def word_key(word: str) -> str:
    """Normalise a currency word for lookup: lower case, ASCII width, no final full stop."""
    visible = "".join(char for char in ascii_digits(word) if unicodedata.category(char) != "Cf")
    return " ".join(visible.casefold().split()).removesuffix(".")


@cache
def _cldr_codes() -> dict[str, tuple[str, ...]]:
    codes: dict[str, tuple[str, ...]] = {}
    for code, words in lines_of(tables(__file__)["words"]).items():
        for word in phrases(words):
            codes[word] = (*codes.get(word, ()), code)
    return codes


def currencies_named(word: str, currency: str | None = None) -> tuple[str, ...]:
    """Return the ISO 4217 codes that a sign, name or code can mean where a price is expected.

    `currency` is the home's currency. If the word can mean it, it is the only result. Otherwise
    several results mean that the user must be asked, and none that the word is not a currency.
    Words for minor units, such as "pence", are not included.
    """
    key = word_key(word)
    usual = CURRENCIES.get(key, ())
    if currency and currency in usual:
        return (currency,)
    in_cldr = _cldr_codes().get(key, ())
    if key.upper() in in_cldr:
        return (key.upper(),)
    if currency and currency in in_cldr:
        return (currency,)
    return usual or (in_cldr if _has_sign(key) or len(key) >= _FOREIGN_NAME_MIN else ())


def is_currency_word(word: str, currency: str | None = None) -> bool:
    """Return whether a word in running text is a currency sign, name or code, or a minor unit.

    Words that have another common meaning, such as "real", "won", "p" and "R", count only if they
    name `currency`, the home's currency. "Pound" always counts, although it is also a weight.
    """
    key = word_key(word)
    codes = currencies_named(word, currency) + CENTS.get(key, ())
    if not codes:
        return False
    if currency in codes or _has_sign(key) or word.removesuffix(".") == "Rs":
        return True
    if key.upper() in codes:
        return key not in _CODES_THAT_ARE_WORDS or (word == "CAD")
    if key in CURRENCIES or key in CENTS:
        return key not in UNSURE
    return " " in key  # a full name, such as "Thai baht"


def _has_sign(word: str) -> bool:
    return any(unicodedata.category(char) == "Sc" for char in word)
