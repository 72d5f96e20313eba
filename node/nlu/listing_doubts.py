"""Compares the grammar's result with the tagger's labels, and asks where the two disagree.

A value that the tagger is sure of, and that is still part of the title, was either missed by the
grammar or belongs to the name. Only the user can tell which.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final

from passby.node.nlu.listing_gaps import is_time_of_listing
from passby.node.nlu.tagger import network
from passby.node.parsing.amount_words import OF
from passby.node.parsing.leftovers import LeftoverError
from passby.node.parsing.listing_terms import priced_items
from passby.node.parsing.money_words import FOR
from passby.node.parsing.quantity_phrase import is_plural
from passby.node.parsing.sentence_money import says_free
from passby.node.parsing.sentence_parts import words_in
from passby.node.parsing.sentence_words import ATTRIBUTES, OPENING_WORDS
from passby.node.parsing.unit_table import is_unit

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.nlu.parser import Labelled
    from passby.node.nlu.tagger import Tagged
    from passby.node.parsing.datetime_grammar import Now
    from passby.node.parsing.offer_sentence import ListingParts

_SURE: Final = 0.6
"""The confidence from which the tagger's label counts against the grammar."""
_COUNT_DIGITS_MAX: Final = 3
"""A longer number is more likely a year or a model number."""
_BEFORE_COUNT: Final = (OPENING_WORDS | {"-", "–"}) - OF - FOR - {"and", "to", "than", "at"}


def separate_items(text: str, now: Now) -> list[str]:
    """Split "toaster 8 euro, kettle 6 euro" into descriptions, or return [] for a single item.

    The grammar takes any number for a price, as in "Roomba 692, bought 2025, 95 euro". So a list
    with a bare number is split only if the tagger also finds a name for each item.
    """
    items = priced_items(text, now)
    if all(item in text for item in items):
        return items
    names = [span for span in network().labelled(text)[1] if span.label == "thing"]
    return items if len(names) >= len(items) else []


def check_title(parts: ListingParts, remarks: Sequence[str], text: str, labelled: Labelled) -> None:
    """Raise `LeftoverError` if the title still has a time, a quantity or a second price.

    A listing without an amount must not have a count in its `remarks` either.
    """
    title, price = parts.open_name, parts.stated.price
    for clause in () if parts.has_amount else (*title.split(", "), *remarks):
        if count := _count_in(clause):
            raise LeftoverError(count, "--amount")
    if price and price.minor and title.casefold().endswith(" free") and says_free(title):
        raise LeftoverError(title[-4:], "--price")
    for span in labelled.spans:
        words = text[span.start : span.end]
        if span.sure < _SURE and span.label == "time":
            continue
        if span.label == "time" and _has_edge_of(title, words):
            if is_time_of_listing(words, labelled.reading, text):
                raise LeftoverError(words, "--window")
        elif span.label == "amount" and not parts.has_amount and _is_quantity(span, title, text):
            raise LeftoverError(words, "--amount")


def _count_in(clause: str) -> str:
    """Return the first number in a clause that seems to count a plural noun, or "".

    The number in "table with 4 chairs", "iPhone 13 cases" or "6 months old" counts something else.
    """
    words = words_in(clause)
    for index, word in enumerate(words[:-1]):
        before, after = words[index - 1] if index else None, words[index + 1 :]
        if not word.text.isdecimal() or len(word.text) > _COUNT_DIGITS_MAX or word.is_last:
            continue
        opens_phrase = before is None or before.is_last or before.low in _BEFORE_COUNT
        is_attribute = after[0].low in ATTRIBUTES and not is_plural(after[1:][-1:])
        if opens_phrase and is_plural(after) and not is_attribute and not is_unit(after[0].low):
            return f"{word.text} {after[0].text}"
    return ""


def _has_edge_of(title: str, phrase: str) -> bool:
    """Return whether a clause of `title` ends with `phrase`, or with the first words of it."""
    words = phrase.split()
    starts = tuple(f" {' '.join(words[: size + 1])}" for size in range(len(words)))
    return any(f" {clause}".endswith(starts) for clause in title.split(", "))


def _is_quantity(span: Tagged, title: str, text: str) -> bool:
    """Return whether a number in the title stands where a size or a model number does not."""
    words, following = text[span.start : span.end], text[span.end :].split()[:1]
    name, *others = title.split(", ")
    if not words.isdecimal():  # "soup, 3 litres left"
        # The grammar has judged a measure that starts a clause, as in "25 kg bag of salt".
        is_judged = re.search(rf"(?:^|: ){re.escape(words)}", text) is not None
        return not is_judged and any(part.startswith(f"{words} ") for part in (name, *others))
    return name.endswith(f" {words}") and not FOR.isdisjoint(following)  # "buns 3 for 4 euro"
