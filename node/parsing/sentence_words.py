"""Word lists for parsing the descriptions of offers and requests, in five languages.

The entries are in `sentence_words.txt`, in the lower case that `str.casefold` produces. If a number
in an item's name is wrongly parsed as an amount, add an entry there and a case to
`tests/node/parsing/test_offer_sentence_numbers.py`.
"""

from __future__ import annotations

from typing import Final

from passby.node.parsing.word_table_loader import phrases, tables, words

_TABLES: Final = tables(__file__)


SAYS_LEND: Final = phrases(_TABLES["says_lend"])
LENT: Final = phrases(_TABLES["lent"])
SAYS_GIVE: Final = phrases(_TABLES["says_give"])
SAYS_OFFER: Final = phrases(_TABLES["says_offer"])
ATTRIBUTES: Final = words(_TABLES["attributes"])
HOLDERS: Final = words(_TABLES["holders"])

BULK_GOODS: Final = words(_TABLES["bulk_goods"])
IN_PIECES: Final = words(_TABLES["in_pieces"])
OPENING_WORDS: Final = words(_TABLES["opening_words"])

COLOURS: Final = words(_TABLES["colours"])
WORN: Final = words(_TABLES["worn"])
TITLES: Final = phrases(_TABLES["titles"])
PLURALS: Final = words(_TABLES["plurals"])
NO_PLURALS: Final = words(_TABLES["no_plurals"])
MONEY_THINGS: Final = phrases(_TABLES["gift_cards"]) | words(_TABLES["money_things"])
PLEDGES: Final = words(_TABLES["pledges"])
BEFORE: Final = words(_TABLES["before"])
FREE_ANYWHERE: Final = phrases(_TABLES["free_anywhere"])
NOT_FREE: Final = words(_TABLES["not_free"])
FREE_THINGS: Final = words(_TABLES["free_things"])


PERSONS: Final = words(_TABLES["persons"])
RIDES: Final = words(_TABLES["rides"])
TURNS: Final = words(_TABLES["turns"])
PLACE_AT: Final = phrases(_TABLES["place_at"])
NO_PLACES: Final = words(_TABLES["no_places"])
COLLECT: Final = words(_TABLES["collect"])
GONE: Final = phrases(_TABLES["gone"])
DONE: Final = words(_TABLES["done"])
RESERVED: Final = words(_TABLES["reserved"])
DENIED: Final = RESERVED | words(_TABLES["denied"])
LOOSE: Final = words(_TABLES["loose"])
