"""Rules that correct the tagger's slot labels where the surrounding words are decisive."""

from __future__ import annotations

import re
from itertools import pairwise
from typing import TYPE_CHECKING, Final

from passby.node.nlu import slot_values
from passby.node.nlu.measured_amounts import measured_amounts
from passby.node.nlu.model_numbers import model_numbers
from passby.node.parsing.amount_words import CONTAINERS
from passby.node.parsing.calendar_words import MONTHS
from passby.node.parsing.money_words import CURRENCIES, EACH
from passby.node.parsing.word_table_loader import words

if TYPE_CHECKING:
    from passby.node.nlu.tagger import Tagged


def relabelled(
    tagged: list[Tagged], text: str, *, is_edit: bool, is_published: bool
) -> list[Tagged]:
    """Correct the slot tagger's labels with fixed rules, and return the new spans.

    Args:
        tagged: the tagger's spans, in sentence order.
        text: the sentence.
        is_edit: the sentence edits an offer.
        is_published: the sentence publishes an offer or a request.
    """
    spans = _with_units(_with_months(tagged, text), text)
    spans = spans if is_edit else _with_model_numbers(spans, text)
    spans = _with_price(_with_more(spans, text), text) if is_edit else spans
    if not is_published:
        spans = _with_item_from_reason(_with_reason(spans, text), text)
    else:
        spans = _with_helpers(_with_speaker(spans, text), text)
        spans = _with_each(_with_whole_name(_with_sizes(_with_list(spans, text), text), text), text)
    leading = {"time": _TIME_PREFIX, "amount": _THE} | (
        {} if is_published else {"thing": _REMAINING}
    )
    return [_without(span, text, leading.get(span.label)) for span in _with_containers(spans, text)]


def _without(span: Tagged, text: str, leading: re.Pattern[str] | None) -> Tagged:
    """Return the span without its leading words, if they match the pattern `leading`."""
    match = leading.match(text, span.start, span.end) if leading else None
    return span._replace(start=match.end()) if match else span


_TIME_PREFIX: Final = re.compile(
    r"(?i)(?:far|preferably|rather|ideally|lieber|am liebsten|liever) "
)
"""Matches words at the start of a time that are not part of it.

"far" is the remainder of "so far".
"""
_THE: Final = re.compile(rf"(?i)the (?=(?:{'|'.join(sorted(CONTAINERS))})$)")
_REMAINING: Final = re.compile(r"(?i)(?:remaining|restlichen?|übrigen?|resterende) ")


def _with_span(tagged: list[Tagged], label: str, start: int, end: int) -> list[Tagged]:
    """Return the spans with one new span from `start` to `end`, trimming any that overlap."""
    before = [
        span._replace(end=min(span.end, start - 1)) for span in tagged if span.start < start - 1
    ]
    after = [span._replace(start=max(span.start, end + 1)) for span in tagged if span.end > end + 1]
    return [*before, tagged[0]._replace(label=label, start=start, end=end, sure=1), *after]


def _with_speaker(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Extend a span that counts people over the speaker: the "and i" of "my wife and i"."""
    for span in tagged:
        match = _AND_I.match(text, span.start)
        if span.label == "amount" and match and match.start(1) <= span.end < match.end():
            return _with_span(tagged, "amount", *match.span())
    return tagged


_AND_I: Final = re.compile(r"(?i).+?( (?:and|und|en|&) (?:i|me|myself|ich|mich|ik|mij))\b")


def _with_helpers(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Label a request for helpers, such as "2 people to dig", entirely as the item name."""
    for amount, joining, thing in zip(tagged, tagged[1:], tagged[2:], strict=False):
        match = _HELPERS.fullmatch(text, amount.start, joining.end)
        if match and (amount.label, thing.label) == ("amount", "thing"):
            return _with_span(tagged, "thing", match.start(1), thing.end)
    return tagged


_HELPERS: Final = re.compile(
    r"(?i)\w+ (people|persons|leute|personen|mensen) (?:to|for|who can|zum|für|die|om|voor)\b.*"
)


def _with_reason(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Split an event off the item name and label it as the reason for the action.

    In "paint dried up", the item is "paint" and the reason is "dried up".
    """
    for span in tagged:
        match = _HAPPENED.search(text, span.start) if span.label == "thing" else None
        if match and match.start() <= span.end:
            return _with_span(tagged, "why", *match.span(1))
    return tagged


_HAPPENED: Final = re.compile(
    r"(?i) ((?:\w{2,}[^e\W]ed|died|broke|fell|froze|tore|ran|went|got|has|have|is|are)"
    r"(?: (?:up|out|off|down|apart|away|over|bad|\w+ed))?)(?=(?:[,;.]| so| -) .*\b(?:it|them)\b)"
)


def _with_item_from_reason(tagged: list[Tagged], text: str) -> list[Tagged]:
    """If no span is labelled as the item, look for one inside the reason that the user gave.

    For example, the reason "I need the saw myself" names the saw.
    """
    match = _NEEDED_MYSELF.search(text)
    if match is None or any(span.label == "thing" for span in tagged):
        return tagged
    is_reason = any(
        span.label == "why" and span.start < match.start(1) < span.end for span in tagged
    )
    return _with_span(tagged, "thing", *match.span(1)) if is_reason else tagged


_NEEDED_MYSELF: Final = re.compile(
    r"(?i)\b(?:the|my|our|den|die|das|meinen?|de|het|mijn) (?!money|geld)(\w+(?: \w+)?) "
    r"(?:(?:for )?(?:myself|ourselves)|after all|selbst|selber|zelf)\b"
)


def _with_price(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Relabel a bare decimal number from time to price, as in "make it 3.50"."""
    return [
        span._replace(label="price")
        if span.label == "time" and re.fullmatch(r"\d+[.,]\d\d", text[span.start : span.end])
        else span
        for span in tagged
    ]


def _with_months(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Merge two time spans and the month name between them into one span.

    This keeps a date range such as "8 to jan 15" together.
    """
    for index, (first, middle, last) in enumerate(
        zip(tagged, tagged[1:], tagged[2:], strict=False)
    ):
        if (
            first.label == last.label == "time"
            and text[middle.start : middle.end].casefold() in MONTHS
        ):
            return [*tagged[:index], first._replace(end=last.end), *tagged[index + 3 :]]
    return tagged


def _with_units(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Label all of a weight, volume or length as the amount, if the tagger found a part of it."""
    for start, end, has_of in measured_amounts(text):
        labels = {span.label for span in tagged if span.start < end and span.end > start}
        has_amount = any(span.label == "amount" for span in tagged)
        is_partial = "amount" in labels and len(labels) > 1
        is_partial |= sum(start <= span.start < end for span in tagged) > 1 and labels == {"amount"}
        is_no_price = (
            "price" in labels and text[start:end].rpartition(" ")[2].casefold() not in CURRENCIES
        )
        is_missed = (has_of or is_no_price) and not has_amount and labels <= {"", "thing", "price"}
        if is_missed or (is_partial and (has_of or labels.isdisjoint(("price", "per")))):
            tagged = _with_span(tagged, "amount", start, end)
            if has_of:
                tagged = _with_span(
                    tagged, "", end + 1, end + 1 + len(text[end:].split(maxsplit=1)[0])
                )
    return tagged


def _with_model_numbers(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Move a grade or model number into the item name that follows it: "DOT 4 brake fluid"."""
    for start, end in model_numbers(text):
        labels = {span.label for span in tagged if span.start < end and span.end > start}
        following = next((span for span in tagged if span.end > end), None)
        if following and following.label == "thing" and labels.isdisjoint(("price", "text", "why")):
            first = next(span for span in tagged if span.end > start)
            name_start = min(start, first.start) if first.label == "thing" else start
            tagged = _with_span(tagged, "thing", name_start, following.end)
    return tagged


def _with_sizes(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Move a number that describes a size into the item name, as in "3 person tent"."""
    for index, (amount, thing) in enumerate(pairwise(tagged)):
        number = re.search(r"\d", text[amount.start : amount.end])
        if (amount.label, thing.label) != ("amount", "thing") or number is None:
            continue
        start = amount.start + number.start()
        is_single = _INDEFINITE_ARTICLE.search(text[:start]) and not _COUNTED.search(
            text[start : amount.end]
        )
        is_length = _POSSESSIVE.search(text[:start]) and _LENGTH.match(text, start)
        is_adjacent = text[amount.end : thing.start] == " "
        if _SIZE.match(text, start) or (is_adjacent and (is_single or is_length)):
            return [*tagged[:index], thing._replace(start=start), *tagged[index + 2 :]]
    return tagged


_SIZE: Final = re.compile(
    r"(?i)\d+[ -](?:person|seater|inch|speed|volt|watt|personen|sitzer|zoll|gang|persoons|zits)"
    r"[ -](?!of\b)[^\W\d]"
)
_INDEFINITE_ARTICLE: Final = re.compile(r"(?i)\b(?:an?|eine?n?|een) $")
_POSSESSIVE: Final = re.compile(r"(?i)\b(?:my|our|meine?n?|unsere?n?|mijn) $")
_LENGTH: Final = re.compile(r"(?i)[\d.,]+ ?(?:c?m|met(?:er|re)|ft|foot) (?!of\b)")
_COUNTED: Final = re.compile(r"(?i)(?:kg|kilo|g|lb|pound|pack|bag|box|sack|bottle|jar|can)$")
"""Matches units that still make a number an amount after "a", as in "a 5 kg bag"."""


def _with_whole_name(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Add an unlabelled word between a number and an item to the item's name.

    For example, the item in "4 seat covers" becomes "seat covers" instead of "covers".
    """
    for index, (amount, middle, thing) in enumerate(
        zip(tagged, tagged[1:], tagged[2:], strict=False)
    ):
        is_between = (amount.label, middle.label, thing.label) == ("amount", "", "thing")
        word = text[middle.start : middle.end].casefold()
        if (
            is_between
            and text[amount.end - 1].isdecimal()
            and word.isalpha()
            and word not in _NOT_IN_NAME
        ):
            return [*tagged[: index + 1], thing._replace(start=middle.start), *tagged[index + 3 :]]
    return tagged


_NOT_IN_NAME: Final = slot_values.ARTICLES | words("""
    x mal times of von van de more extra spare free leftover weitere meiner meine unserer
""")
"""Words between a number and an item name that are not part of the name."""


def _with_each(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Label a word for "each" before a price, such as German "je" in "je 25 Euro", as `per`.

    The `per` slot holds the quantity that the price covers.
    """
    for index, (unlabelled, price) in enumerate(pairwise(tagged)):
        last = text[unlabelled.start : unlabelled.end].rpartition(" ")[2]
        if (unlabelled.label, price.label) == ("", "price") and last.casefold() in EACH:
            each = unlabelled._replace(label="per", start=unlabelled.end - len(last))
            return [
                *tagged[:index],
                unlabelled._replace(end=each.start),
                each,
                *tagged[index + 1 :],
            ]
    return tagged


def _with_list(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Label a list after an item name and a colon as a remark, as in "3 games: A, B, C"."""
    for index, (thing, colon) in enumerate(pairwise(tagged)):
        if thing.label == "thing" and text[colon.start : colon.end] == ":":
            rest = tagged[index + 2 :]
            end = next(
                (offset for offset, span in enumerate(rest) if span.label not in _LISTED), len(rest)
            )
            listed = [span for span in rest[:end] if span.label]
            if listed[1:]:
                remark = listed[0]._replace(label="why", end=listed[-1].end, sure=1)
                after = [span for span in rest if span.start >= remark.end]
                return [*tagged[: index + 2], remark, *after]
    return tagged


_LISTED: Final = frozenset({"", "thing", "who", "why", "left"})


def _with_more(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Relabel an amount such as "12 more" as a relative change instead of a new total."""
    spans = list(tagged)
    for index, (amount, following) in enumerate(pairwise(tagged)):
        if amount.label == "amount" and (more := _MORE.match(text, amount.end)):
            spans[index] = amount._replace(label="more", end=more.end())
            spans[index + 1] = following._replace(start=more.end())
    return [span for span in spans if span.start < span.end]


_MORE: Final = re.compile(r"(?i) (?:more|extra|fewer|less|mehr|weitere|weniger|meer|minder)\b")


def _with_containers(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Extend an item name by a container word that follows it.

    For example, the item in "watering can for 7" becomes "watering can" instead of "watering".
    """
    spans = list(tagged)
    for index, (thing, unlabelled) in enumerate(pairwise(tagged)):
        container = _CONTAINER_WORD.match(text, unlabelled.start)
        if (
            (thing.label, unlabelled.label) == ("thing", "")
            and container
            and container[0] in CONTAINERS
        ):
            spans[index] = spans[index]._replace(end=container.end())
            spans[index + 1] = unlabelled._replace(start=container.end())
    return spans


_CONTAINER_WORD: Final = re.compile(r"[a-z]+(?=$|[,.]| [\d€$£]| (?:for|to|is|at|from)\b)")
