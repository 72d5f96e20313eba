"""Reads the name, amount, price and times of a listing from the user's words.

The grammar in `offer_sentence` is exact but knows only fixed forms. The tagger copes with any
wording but may take part of a name for a value, as in "Sunday Times". So a value that the grammar
finds stands, and the tagger adds one only where the grammar has none. The tagger also separates
the name from the words around it, such as "I'm getting rid of my" and "hardly used".
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from passby.node.nlu.listing_values import parts_of, values_of
from passby.node.nlu.parse_result import Question, ReadSentence
from passby.node.nlu.parser import is_filler, read
from passby.node.nlu.tagger import TOKEN, Tagged, network
from passby.node.nlu.tokenizer import words_of
from passby.node.parsing.calendar_words import NEXT
from passby.node.parsing.leftovers import NEGATIONS, LeftoverError
from passby.node.parsing.offer_sentence import ListingParts, read_parts
from passby.node.parsing.sentence_money import says_free
from passby.node.parsing.sentence_parts import words_in
from passby.node.parsing.sentence_words import DENIED, DONE, PERSONS
from passby.protocol.errors import UsageError

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from passby.node.nlu.parser import KnownHere
    from passby.node.parsing.datetime_grammar import Now


class Core(NamedTuple):
    """The parts of a listing, and the same values as a `ReadSentence` with the remarks."""

    parts: ListingParts
    reading: ReadSentence


_FIELD_GROUPS: Final = {
    "price": ("price", "currency"),
    "per": ("per",),
    "amount": ("amount",),
    "at_most": ("at_most",),
    "time": ("at", "from", "until", "every", "lasts"),
}
_FLAGS: Final = {
    "price": "--price",
    "per": "--per",
    "amount": "--amount",
    "at_most": "--per-person",
    "time": "--window",
}


def read_core(text: str, intent: str, now: Now, known: KnownHere, *, lend: bool | None) -> Core:
    """Parse a description from which the side terms have been cut.

    Args:
        text: the description.
        intent: the tagger's name for the kind of listing, such as "sell" or "borrow".
        now: the reference time.
        known: the home's currency and conventions.
        lend: whether the listing is a loan, or None to infer that from the text.

    Raises:
        UsageError: the text has no name, or a value is invalid, ambiguous or unaccounted for.
    """
    spans = network().labelled(text)[1] if TOKEN.search(text) else []
    reading = read(text, now, known, do=intent)
    if isinstance(reading, Question) and _is_about_which_week(reading, text):
        raise UsageError(reading.question)
    is_tagged = isinstance(reading, ReadSentence) and not re.search('["“„«]', text)
    try:
        parts = read_parts(
            _without_opening(text, spans), now, known.currency, known.measure, known.habits, lend=lend
        )
    except UsageError:
        if isinstance(reading, Question) or not is_tagged or "price" not in reading.values:
            raise
        return Core(parts_of(reading, now, lend=lend), reading)
    values = values_of(parts, now)
    if isinstance(reading, Question) or not is_tagged:
        return _by_grammar(parts, values, intent, text, spans)
    missed = [group for group in _only_in(reading.values, values) if _is_value(group, reading, parts, text)]
    try:
        tagged = parts_of(reading, now, lend=parts.lend)
    except UsageError:
        tagged = parts
    differing = set(_differences(values_of(tagged, now), values))
    if differing <= set(missed) and not _has_grammar_only_terms(parts):
        if missed:
            return Core(tagged, reading)
        stated = parts.stated._replace(name=tagged.stated.name, place=None)
        if parts.has_amount and not getattr(stated.amount, "words", ""):
            stated = stated._replace(amount=_with_container(tagged, parts))
        return Core(parts._replace(stated=stated, open_name=tagged.open_name), reading)
    for group in missed:
        words = next(reading.words[key] for key in _FIELD_GROUPS[group] if key in reading.words)
        if words in parts.open_name:
            raise LeftoverError(words, _FLAGS[group])
    return _by_grammar(parts, values, intent, text, spans)


def _with_container(tagged: ListingParts, parsed: ListingParts) -> Any:
    """Return the grammar's amount, or the tagger's if that also names the container."""
    return tagged.stated.amount if getattr(tagged.stated.amount, "words", "") else parsed.stated.amount


def _is_about_which_week(question: Question, text: str) -> bool:
    """Return whether the question is about "next friday", which the grammar would guess."""
    asked = " ".join(question.words).casefold().split()
    return not question.is_left and not NEXT.isdisjoint(asked) and '"' not in text


def _has_grammar_only_terms(parts: ListingParts) -> bool:
    stated = parts.stated
    is_falling = stated.price is not None and bool(stated.price.knots)
    return is_falling or bool(stated.trusted_until_ms or stated.container or parts.times.other_days)


def _without_opening(text: str, spans: list[Tagged]) -> str:
    """Remove the filler words before the first value, unless they may change its meaning."""
    if len(spans) < 2 or spans[0].label:
        return text
    opening = words_of(text[: spans[0].end])
    is_plain = all(is_filler(word) and word.low not in NEGATIONS for word in opening)
    is_free = says_free(text) and not says_free(text[spans[1].start :])
    is_name = opening and all(word.text[0].isupper() for word in opening) and not opening[1:]
    if not opening or not is_plain or (is_name and spans[1].label == "thing"):
        return text
    if spans[1].label not in ("thing", "amount"):
        return text  # the last word may be the "for" of a price, or the "to" of a ride
    return ("free, " if is_free else "") + text[spans[1].start :]


def _only_in(tagged: dict[str, Any], parsed: dict[str, Any]) -> Iterator[str]:
    for group, keys in _FIELD_GROUPS.items():
        if not tagged.keys().isdisjoint(keys) and parsed.keys().isdisjoint(keys):
            yield group


def _differences(tagged: dict[str, Any], parsed: dict[str, Any]) -> Iterator[str]:
    for group in _FIELD_GROUPS:
        if _comparable(group, tagged) != _comparable(group, parsed):
            yield group


def _comparable(group: str, values: dict[str, Any]) -> object:
    amount = (values.get("amount", 1), values.get("unit", "piece") if "amount" in values else "piece")
    if group == "amount":
        return amount
    if group == "per":
        per = (values.get("per", "all"), values.get("per_unit", "piece"))
        return None if "price" not in values or per[0] == "all" or per == amount else per
    return tuple(values.get(key) for key in _FIELD_GROUPS[group])


def _is_value(group: str, reading: ReadSentence, parts: ListingParts, text: str) -> bool:
    """Return whether words that only the tagger takes for a value are one, and not part of a name."""
    words = next((reading.words[key] for key in _FIELD_GROUPS[group] if key in reading.words), "")
    match = re.search(rf"(?<!\w){re.escape(words)}(?!\w)", text)
    if not words or match is None:
        return False
    before, after = text[: match.start()], text[match.end() :]
    previous = {word.low for word in words_in(before)[-2:] if not word.is_last or before[-2:] != ", "}
    name = reading.words.get("thing", "\n")
    if group == "price":
        return parts.stated.per_person is None
    if group == "at_most":
        return not PERSONS.isdisjoint(word.low for word in words_in(text)) or "max" in text
    if group == "time":
        is_attribute = after.startswith(f" {name}") and not reading.values.keys() & {"every", "until"}
        is_denied = not DENIED.isdisjoint({*previous, *words.casefold().split()})
        return not (is_attribute or is_denied or DONE & previous)
    if group == "amount":
        is_in_name = parts.open_name.startswith(words) or before.endswith(f"{name} ")
        return reading.values.get("unit", "piece") in ("piece", "seat") and not is_in_name
    return True


_REMARK_LABELS: Final = frozenset({"why", "left", "old", ""})


def _by_grammar(
    parts: ListingParts, values: dict[str, Any], intent: str, text: str, spans: list[Tagged]
) -> Core:
    """Return the grammar's result, with the clauses that the tagger calls remarks as such."""
    name, *clauses = parts.stated.name.split(", ")
    remarks = [
        clause
        for clause in clauses
        if clause in parts.open_name and _is_labelled(clause, _REMARK_LABELS, text, spans)
    ]

    def without_remarks(title: str) -> str:
        return ", ".join(clause for clause in title.split(", ") if clause not in remarks)

    name = without_remarks(parts.stated.name)
    parts = parts._replace(
        stated=parts.stated._replace(name=name), open_name=without_remarks(parts.open_name)
    )
    return Core(parts, ReadSentence(intent, values | {"thing": name}, {}, because=tuple(remarks)))


def _is_labelled(clause: str, labels: Collection[str], text: str, spans: list[Tagged]) -> bool:
    start = text.rfind(clause)
    inside = [span for span in spans if span.start < start + len(clause) and span.end > start]
    return start > 0 and bool(inside) and all(span.label in labels for span in inside)
