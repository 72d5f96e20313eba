"""Rules that correct the tagger's slot labels where the surrounding words are decisive."""

from __future__ import annotations

import re
from itertools import pairwise
from typing import TYPE_CHECKING, Final

from passby.node.nlu import slot_values
from passby.node.parsing.amount_words import CONTAINERS
from passby.node.parsing.calendar_words import MONTHS
from passby.node.parsing.money_words import EACH
from passby.node.parsing.table_loader import words

if TYPE_CHECKING:
    from passby.node.nlu.tagger import Tagged


def relabelled(
    tagged: list[Tagged], text: str, *, is_edit: bool, is_published: bool
) -> list[Tagged]:
    """Return the labelled spans of a sentence after applying the correction rules.

    Args:
        tagged: the tagger's spans, in sentence order.
        text: the sentence.
        is_edit: the sentence edits an offer.
        is_published: the sentence publishes an offer or a request.
    """
    found = _with_units(_with_months(tagged, text), text)
    found = _with_price(_with_more(found, text), text) if is_edit else found
    if not is_published:
        found = _with_kept(_with_reason(found, text), text)
    else:
        found = _with_old(_with_helpers(_with_speaker(found, text), text))
        found = _with_each(_with_whole_name(_with_sizes(_with_list(found, text), text), text), text)
    leading = {"time": _RATHER, "amount": _THE} | ({} if is_published else {"thing": _REMAINING})
    return [_without(one, text, leading.get(one.label)) for one in _with_vessels(found, text)]


def _without(one: Tagged, text: str, leading: re.Pattern[str] | None) -> Tagged:
    """Return the span without its leading words, if they match the pattern `leading`."""
    found = leading.match(text, one.start, one.end) if leading else None
    return one._replace(start=found.end()) if found else one


_RATHER: Final = re.compile(r"(?i)(?:far|preferably|rather|ideally|lieber|am liebsten|liever) ")
"""Matches words at the start of a time that are not part of it.

"far" is the remainder of "so far".
"""
_THE: Final = re.compile(rf"(?i)the (?=(?:{'|'.join(sorted(CONTAINERS))})$)")
_REMAINING: Final = re.compile(r"(?i)(?:remaining|restlichen?|übrigen?|resterende) ")


def _as(tagged: list[Tagged], label: str, start: int, end: int) -> list[Tagged]:
    """Return the spans with one new span from `start` to `end`, trimming any that overlap."""
    before = [one._replace(end=min(one.end, start - 1)) for one in tagged if one.start < start - 1]
    behind = [one._replace(start=max(one.start, end + 1)) for one in tagged if one.end > end + 1]
    return [*before, tagged[0]._replace(label=label, start=start, end=end, sure=1), *behind]


def _with_speaker(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Extend an amount that counts people to include the speaker: "my wife and i"."""
    for one in tagged:
        found = _AND_I.match(text, one.start)
        if one.label == "amount" and found and found.start(1) <= one.end < found.end():
            return _as(tagged, "amount", *found.span())
    return tagged


_AND_I: Final = re.compile(r"(?i).+?( (?:and|und|en|&) (?:i|me|myself|ich|mich|ik|mij))\b")


def _with_helpers(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Move helpers and their task into the item name, as in "2 people to dig"."""
    for one, joining, thing in zip(tagged, tagged[1:], tagged[2:], strict=False):
        found = _HELPERS.fullmatch(text, one.start, joining.end)
        if found and (one.label, thing.label) == ("amount", "thing"):
            return _as(tagged, "thing", found.start(1), thing.end)
    return tagged


_HELPERS: Final = re.compile(
    r"(?i)\w+ (people|persons|leute|personen|mensen) (?:to|for|who can|zum|für|die|om|voor)\b.*"
)


def _with_old(tagged: list[Tagged]) -> list[Tagged]:
    """Merge a former value with the remark that follows it, as in "was 120 new"."""
    for old, one in pairwise(tagged):
        if (old.label, one.label) == ("old", "why"):
            return _as(tagged, "why", old.start, one.end)
    return tagged


def _with_reason(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Split an event off the item name and label it as a reason: "paint dried up"."""
    for one in tagged:
        found = _HAPPENED.search(text, one.start) if one.label == "thing" else None
        if found and found.start() <= one.end:
            return _as(tagged, "why", *found.span(1))
    return tagged


_HAPPENED: Final = re.compile(
    r"(?i) ((?:\w{2,}[^e\W]ed|died|broke|fell|froze|tore|ran|went|got|has|have|is|are)"
    r"(?: (?:up|out|off|down|apart|away|over|bad|\w+ed))?)(?=(?:[,;.]| so| -) .*\b(?:it|them)\b)"
)


def _with_kept(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Find the item inside a reason such as "I need the saw myself", if no item is labelled."""
    found = _KEPT.search(text)
    if found is None or any(one.label == "thing" for one in tagged):
        return tagged
    is_reason = any(one.label == "why" and one.start < found.start(1) < one.end for one in tagged)
    return _as(tagged, "thing", *found.span(1)) if is_reason else tagged


_KEPT: Final = re.compile(
    r"(?i)\b(?:the|my|our|den|die|das|meinen?|de|het|mijn) (?!money|geld)(\w+(?: \w+)?) "
    r"(?:(?:for )?(?:myself|ourselves)|after all|selbst|selber|zelf)\b"
)


def _with_price(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Relabel a bare decimal number from time to price, as in "make it 3.50"."""
    return [
        one._replace(label="price")
        if one.label == "time" and re.fullmatch(r"\d+[.,]\d\d", text[one.start : one.end])
        else one
        for one in tagged
    ]


def _with_months(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Merge two time spans and the month name between them, as in "8 to jan 15"."""
    for at, (first, one, last) in enumerate(zip(tagged, tagged[1:], tagged[2:], strict=False)):
        if first.label == last.label == "time" and text[one.start : one.end].casefold() in MONTHS:
            return [*tagged[:at], first._replace(end=last.end), *tagged[at + 3 :]]
    return tagged


def _with_units(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Move a unit of weight or volume from the item name to the amount, as in "250gr"."""
    found = list(tagged)
    for at, (one, thing) in enumerate(pairwise(tagged)):
        unit, _, name = text[thing.start : thing.end].partition(" ")
        if (one.label, thing.label) == ("amount", "thing") and name:
            said = slot_values.amount(f"{text[one.start : one.end]} {unit}")
            if said and said.fields.get("unit") in ("g", "ml") and text[one.end - 1].isdecimal():
                found[at] = one._replace(end=thing.start + len(unit))
                found[at + 1] = thing._replace(start=thing.end - len(name))
    return found


def _with_sizes(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Move a number that describes a size into the item name, as in "3 person tent"."""
    for at, (one, thing) in enumerate(pairwise(tagged)):
        number = re.search(r"\d", text[one.start : one.end])
        if (one.label, thing.label) != ("amount", "thing") or number is None:
            continue
        start = one.start + number.start()
        is_one = _ONE.search(text[:start]) and not _COUNTED.search(text[start : one.end])
        is_long = _MINE.search(text[:start]) and _LENGTH.match(text, start)
        is_beside = text[one.end : thing.start] == " "
        if _SIZE.match(text, start) or (is_beside and (is_one or is_long)):
            return [*tagged[:at], thing._replace(start=start), *tagged[at + 2 :]]
    return tagged


_SIZE: Final = re.compile(
    r"(?i)\d+[ -](?:person|seater|inch|speed|volt|watt|personen|sitzer|zoll|gang|persoons|zits)"
    r"[ -](?!of\b)[^\W\d]"
)
_ONE: Final = re.compile(r"(?i)\b(?:an?|eine?n?|een) $")
_MINE: Final = re.compile(r"(?i)\b(?:my|our|meine?n?|unsere?n?|mijn) $")
_LENGTH: Final = re.compile(r"(?i)[\d.,]+ ?(?:c?m|met(?:er|re)|ft|foot) (?!of\b)")
_COUNTED: Final = re.compile(r"(?i)(?:kg|kilo|g|lb|pound|pack|bag|box|sack|bottle|jar|can)$")
"""Matches units that still make a number an amount after "a", as in "a 5 kg bag"."""


def _with_whole_name(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Add an unlabelled word between a number and an item to its name: "4 seat covers"."""
    for at, (much, one, thing) in enumerate(zip(tagged, tagged[1:], tagged[2:], strict=False)):
        is_between = (much.label, one.label, thing.label) == ("amount", "", "thing")
        word = text[one.start : one.end].casefold()
        if is_between and text[much.end - 1].isdecimal() and word.isalpha() and word not in _BEFORE:
            return [*tagged[: at + 1], thing._replace(start=one.start), *tagged[at + 3 :]]
    return tagged


_BEFORE: Final = slot_values.ARTICLES | words("""
    x mal times of von van de more extra spare free leftover weitere meiner meine unserer
""")
"""Words between a number and an item name that are not part of the name."""


def _with_each(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Label a word for "each" just before a price as its `per` slot, as in "je 25 Euro"."""
    for at, (idle, price) in enumerate(pairwise(tagged)):
        last = text[idle.start : idle.end].rpartition(" ")[2]
        if (idle.label, price.label) == ("", "price") and last.casefold() in EACH:
            each = idle._replace(label="per", start=idle.end - len(last))
            return [*tagged[:at], idle._replace(end=each.start), each, *tagged[at + 1 :]]
    return tagged


def _with_list(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Label a list after an item name and a colon as a remark, as in "3 games: A, B, C"."""
    for at, (thing, colon) in enumerate(pairwise(tagged)):
        if thing.label == "thing" and text[colon.start : colon.end] == ":":
            rest = tagged[at + 2 :]
            end = next((to for to, one in enumerate(rest) if one.label not in _LISTED), len(rest))
            listed = [one for one in rest[:end] if one.label]
            if listed[1:]:
                whole = listed[0]._replace(label="why", end=listed[-1].end, sure=1)
                behind = [one for one in rest if one.start >= whole.end]
                return [*tagged[: at + 2], whole, *behind]
    return tagged


_LISTED: Final = frozenset({"", "thing", "who", "why", "left"})


def _with_more(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Relabel an amount such as "12 more" as a relative change instead of a new total."""
    found = list(tagged)
    for at, (one, behind) in enumerate(pairwise(tagged)):
        if one.label == "amount" and (more := _MORE.match(text, one.end)):
            found[at] = one._replace(label="more", end=more.end())
            found[at + 1] = behind._replace(start=more.end())
    return [one for one in found if one.start < one.end]


_MORE: Final = re.compile(r"(?i) (?:more|extra|fewer|less|mehr|weitere|weniger|meer|minder)\b")


def _with_vessels(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Extend an item name by a container word that follows it, as in "watering can for 7"."""
    found = list(tagged)
    for at, (one, idle) in enumerate(pairwise(tagged)):
        vessel = _VESSEL.match(text, idle.start)
        if (one.label, idle.label) == ("thing", "") and vessel and vessel[0] in CONTAINERS:
            found[at] = found[at]._replace(end=vessel.end())
            found[at + 1] = idle._replace(start=vessel.end())
    return found


_VESSEL: Final = re.compile(r"[a-z]+(?=$|[,.]| [\d€$£]| (?:for|to|is|at|from)\b)")
