"""Reads the name, amount, price and times of a listing from the user's words.

The grammar in `offer_sentence` is exact, but knows only fixed forms. The tagger copes with any
wording, but may take part of a name for a value, as in "Sunday Times". So a value that the grammar
finds stands, and the tagger adds one only where the grammar has none.
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Final, NamedTuple

from passby.node.nlu.listing_title import is_framing, split_title, without_opening
from passby.node.nlu.listing_values import parts_of
from passby.node.nlu.parse_result import ReadSentence
from passby.node.nlu.parser import labelled_values, read
from passby.node.parsing.amount_words import CONTAINERS, UNITS
from passby.node.parsing.calendar_words import NEXT
from passby.node.parsing.money_words import FOR
from passby.node.parsing.offer_sentence import (
    ListingParts,
    check_price_scope,
    inferred_amount,
    read_parts,
)
from passby.node.parsing.prices import UnclearCurrency
from passby.node.parsing.quantity_phrase import tidy_name
from passby.node.parsing.sentence_parts import GAP, cut, words_in
from passby.node.parsing.sentence_words import COLOURS, DENIED, DONE, PERSONS
from passby.protocol.errors import UsageError
from passby.protocol.units import Unit

if TYPE_CHECKING:
    from passby.node.nlu.parser import KnownHere, Labelled
    from passby.node.parsing.datetime_grammar import Now
    from passby.node.parsing.sentence_times import Times

_TIME_FIELDS: Final = ("at", "from", "until", "every", "lasts")


class Core(NamedTuple):
    """The parts of a listing, the remarks for its description, and the typed words of each value."""

    parts: ListingParts
    remarks: tuple[str, ...]
    words: dict[str, str]


def read_core(text: str, intent: str, now: Now, known: KnownHere, *, lend: bool | None) -> Core:
    """Parse a description from which the side terms have been cut.

    Args:
        text: the description.
        intent: the tagger's name for the kind of listing, such as "sell" or "borrow".
        now: the reference time.
        known: the home's currency and conventions.
        lend: whether the listing is a loan, or None to infer that from the text.

    Raises:
        UsageError: the text has no name, or a value is invalid or ambiguous.
    """
    if intent == "ride" and isinstance(ride := read(text, now, known, do=intent), ReadSentence):
        return _ride_request(ride, now)
    labelled = labelled_values(text, intent, now, known)
    for doubt in labelled.doubts:
        if not NEXT.isdisjoint(" ".join(doubt.words).casefold().split()) and '"' not in text:
            raise UsageError(doubt.question)  # the grammar would guess which "next friday" it is
    parts = _by_grammar(without_opening(text, labelled.spans), labelled, now, known, lend=lend)
    parts = _with_tagged_values(parts, labelled.reading, text, now)
    name, remarks = split_title(parts.stated.name, parts.open_name, text, labelled.spans)
    open_name = name if parts.open_name == parts.stated.name else parts.open_name
    parts = parts._replace(stated=parts.stated._replace(name=name), open_name=open_name)
    return Core(parts, remarks, labelled.reading.words)


def _by_grammar(
    text: str, labelled: Labelled, now: Now, known: KnownHere, *, lend: bool | None
) -> ListingParts:
    """Run the grammar, with the conventions that the sentence's language implies."""
    habits = known.habits
    if (
        habits.mark is None
        and re.search(r"\d[.,]\d{3}\b", text)
        and "price" in labelled.reading.values
    ):
        habits = habits._replace(mark="." if re.search(r"\d,\d{3}\b", text) else ",")
    try:
        return read_parts(text, now, known.currency, known.measure, habits, lend=lend)
    except UnclearCurrency as error:
        if error.code != "USD":
            raise
        # Outside the countries that have their own dollar, "$" means the US dollar.
        return read_parts(text, now, error.code, known.measure, habits, lend=lend)


def _ride_request(reading: ReadSentence, now: Now) -> Core:
    """Return a request for a lift, which is named after its destination."""
    place = reading.values.get("place")
    name = f"ride to {place}" if place else "ride"
    values = {key: value for key, value in reading.values.items() if key != "thing"}
    seats = {"unit": "seat"} if "amount" in values else {}
    parts = parts_of(reading._replace(values=values | seats), now, lend=False)
    parts = parts._replace(stated=parts.stated._replace(name=name), open_name=name)
    return Core(parts, reading.because, reading.words)


def _with_tagged_values(
    parts: ListingParts, reading: ReadSentence, text: str, now: Now
) -> ListingParts:
    """Add the values that the tagger found in what the grammar left over for the name."""
    try:
        tagged = parts_of(reading, now, lend=parts.lend)
    except UsageError:
        return parts
    stated, name = parts.stated, parts.open_name
    if name != stated.name and tagged.stated.name not in name:
        return parts  # the user has put the name in quotes

    def take(*fields: str) -> bool:
        """Cut the words of the fields out of the name, and return whether they were there."""
        nonlocal name
        phrases = {reading.words[field] for field in fields if field in reading.words}
        matches = [match for phrase in phrases if (match := _find(phrase, name))]
        for match in sorted(matches, key=lambda match: -match.start()):
            name = cut(name, *match.span())
        return bool(matches)

    price = tagged.stated.price
    is_price = stated.per_person is None and not _may_be_in_name(reading, text)
    if price and stated.price is None and is_price and take("price"):
        take("per")
        stated = stated._replace(
            price=price if "per" in reading.values else price._replace(per=None)
        )
    elif price and stated.price and stated.price.per is None and take("per"):
        stated = stated._replace(price=stated.price._replace(per=price.per))
    has_amount = parts.has_amount
    if not has_amount and _is_count(reading, tagged, name) and take("amount"):
        stated, has_amount = stated._replace(amount=tagged.stated.amount), True
    is_limit = "max" in text.casefold() or not PERSONS.isdisjoint(w.low for w in words_in(text))
    if stated.per_person is None and tagged.stated.per_person and is_limit and take("at_most"):
        stated = stated._replace(per_person=tagged.stated.per_person)
    times = parts.times
    if (
        _has_more_times(tagged.times, times)
        and _is_time(reading, text)
        and _take_time(reading, name)
    ):
        name, times = _take_time(reading, name), tagged.times
    if name == parts.open_name:
        return parts
    if not has_amount:
        stated = stated._replace(amount=inferred_amount(stated.price, stated.per_person))
    name = tidy_name(name)
    if not name:
        return parts
    price_words = reading.words.get("price", "")
    if (
        stated.price
        and stated.price.per is None
        and re.search(rf"(?i)\b(?:{'|'.join(FOR)}) {re.escape(price_words)}", text)
    ):
        stated = stated._replace(price=stated.price._replace(per="all"))
    if price_words:
        check_price_scope(stated, price_words, has_amount=has_amount)
    full_name = name if parts.open_name == parts.stated.name else parts.stated.name
    return parts._replace(
        stated=stated._replace(name=full_name), times=times, has_amount=has_amount, open_name=name
    )


def _may_be_in_name(reading: ReadSentence, text: str) -> bool:
    """Return whether the tagger's price is a bare number right after the name, as in "eggs 30"."""
    number = reading.words.get("price", "")
    is_bare = number.isdecimal() and "per" not in reading.values
    return is_bare and f"{reading.words.get('thing')} {number}" in text


def _find(phrase: str, text: str) -> re.Match[str] | None:
    matches = list(re.finditer(rf"(?<![\w./-]){re.escape(phrase)}(?![\w/%-]|\.\d)", text))
    return matches[-1] if matches else None


def _is_count(reading: ReadSentence, tagged: ListingParts, name: str) -> bool:
    """Return whether the tagger's amount is one, and not a size or a part of the name.

    The grammar has already judged a number that starts the name, or that directly follows it.
    """
    words = reading.words.get("amount", "")
    match = _find(words, name) if tagged.has_amount and words else None
    if match is None:
        return False
    if reading.values.get("per_unit") == reading.values.get("unit", ""):
        return True  # "2 euro a kilo, I have 30 kg"
    before, after = name[: match.start()].rpartition(", ")[2], name[match.end() :].partition(",")[0]
    if match.start() == 0 or tagged.stated.amount.unit is not Unit.PIECE or not is_framing(before):
        return False
    if after.startswith(f" {reading.words.get('thing')}"):
        return not before.casefold().endswith(("of ", "de "))  # unlike "set of 4 tyres"
    counted = words.split()[1:]
    return is_framing(after) and all(
        word.casefold() in CONTAINERS | UNITS.keys() for word in counted
    )


def _has_more_times(tagged: Times, parsed: Times) -> bool:
    return any((tagged.span, tagged.until_ms, tagged.every_s, tagged.lent_s)) and tagged != parsed


def _time_words(reading: ReadSentence) -> str:
    return next((reading.words[field] for field in _TIME_FIELDS if field in reading.words), "")


def _take_time(reading: ReadSentence, name: str) -> str:
    """Return `name` without what it has of the tagger's time, or "" if it has none of it.

    The grammar may have read the other part, as in "tomorrow between 3 and 5".
    """
    words = _time_words(reading).split()
    for size in range(len(words), 0, -1):
        for start in range(len(words) - size + 1):
            phrase = " ".join(words[start : start + size]).strip(",")
            if (size > 1 or len(words) == 1 or len(phrase) > 3) and (match := _find(phrase, name)):
                return cut(name, *match.span())
    return ""


def _is_time(reading: ReadSentence, text: str) -> bool:
    """Return whether the tagger's time is that of the listing.

    It is not in "Sunday Times", "iPhone, midnight", "baked today" and "not on Sundays".
    """
    words = _time_words(reading)
    match = _find(words, text)
    if match is None:
        return False
    before, after = text[: match.start()], text[match.end() :]
    previous = {word.low for word in words_in(re.split(r"[,;]", before)[-1])[-2:]}
    name = reading.words.get("thing", GAP)
    is_deadline = not reading.values.keys().isdisjoint(("every", "until"))
    is_attribute = after.startswith(f" {name}") and not (is_deadline and before)
    is_colour = words.casefold() in COLOURS
    is_denied = not DENIED.isdisjoint({*previous, *words.casefold().split()})
    return not (is_attribute or is_colour or is_denied or DONE & previous)
