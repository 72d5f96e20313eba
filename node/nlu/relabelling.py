"""Labels that the words around them decide more surely than the network does."""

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
    """Return the labels of a sentence, with those put right that its words decide.

    Args:
        tagged: as the network has them, in the order of the words.
        text: the sentence.
        is_edit: it changes an offer.
        is_published: it offers something, or asks all for it.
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
    """Return labelled words without a first one that is no part of their value."""
    found = leading.match(text, one.start, one.end) if leading else None
    return one._replace(start=found.end()) if found else one


_RATHER: Final = re.compile(r"(?i)(?:far|preferably|rather|ideally|lieber|am liebsten|liever) ")
"""Words before a time that are no part of it; "far" is what "so far" leaves."""
_THE: Final = re.compile(rf"(?i)the (?=(?:{'|'.join(sorted(CONTAINERS))})$)")
_REMAINING: Final = re.compile(r"(?i)(?:remaining|restlichen?|übrigen?|resterende) ")


def _as(tagged: list[Tagged], label: str, start: int, end: int) -> list[Tagged]:
    """Return the labels with one for the words from `start` to `end`, whatever these had."""
    before = [one._replace(end=min(one.end, start - 1)) for one in tagged if one.start < start - 1]
    behind = [one._replace(start=max(one.start, end + 1)) for one in tagged if one.end > end + 1]
    return [*before, tagged[0]._replace(label=label, start=start, end=end, sure=1), *behind]


def _with_speaker(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Return the labels with the speaker among the people who are counted: "my wife and i"."""
    for one in tagged:
        found = _AND_I.match(text, one.start)
        if one.label == "amount" and found and found.start(1) <= one.end < found.end():
            return _as(tagged, "amount", *found.span())
    return tagged


_AND_I: Final = re.compile(r"(?i).+?( (?:and|und|en|&) (?:i|me|myself|ich|mich|ik|mij))\b")


def _with_helpers(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Return the labels with people who are to do something as what is counted: "2 men to dig"."""
    for one, joining, thing in zip(tagged, tagged[1:], tagged[2:], strict=False):
        found = _HELPERS.fullmatch(text, one.start, joining.end)
        if found and (one.label, thing.label) == ("amount", "thing"):
            return _as(tagged, "thing", found.start(1), thing.end)
    return tagged


_HELPERS: Final = re.compile(
    r"(?i)\w+ (people|persons|leute|personen|mensen) (?:to|for|who can|zum|für|die|om|voor)\b.*"
)


def _with_old(tagged: list[Tagged]) -> list[Tagged]:
    """Return the labels with a former price in the words that go on from it: "was 120 new"."""
    for old, one in pairwise(tagged):
        if (old.label, one.label) == ("old", "why"):
            return _as(tagged, "why", old.start, one.end)
    return tagged


def _with_reason(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Return the labels with what has happened to a thing apart from its name: "paint dried up"."""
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
    """Return the labels with the thing that a reason keeps at home: "I need the saw myself"."""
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
    """Return the labels with a number that no word makes an hour as a price: "make it 3.50"."""
    return [
        one._replace(label="price")
        if one.label == "time" and re.fullmatch(r"\d+[.,]\d\d", text[one.start : one.end])
        else one
        for one in tagged
    ]


def _with_months(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Return the labels with a month between two parts of a time as a third: "8 to jan 15"."""
    for at, (first, one, last) in enumerate(zip(tagged, tagged[1:], tagged[2:], strict=False)):
        if first.label == last.label == "time" and text[one.start : one.end].casefold() in MONTHS:
            return [*tagged[:at], first._replace(end=last.end), *tagged[at + 3 :]]
    return tagged


def _with_units(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Return the labels with a weight or a volume whole, and none of it in a name: "250gr"."""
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
    """Return the labels with a number that tells a size as part of the name: "3 person tent"."""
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
"""Behind "a" these still say how much there is: "a 5 kg bag"."""


def _with_whole_name(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Return the labels with a word between a number and a name as part of it: "4 seat covers"."""
    for at, (much, one, thing) in enumerate(zip(tagged, tagged[1:], tagged[2:], strict=False)):
        is_between = (much.label, one.label, thing.label) == ("amount", "", "thing")
        word = text[one.start : one.end].casefold()
        if is_between and text[much.end - 1].isdecimal() and word.isalpha() and word not in _BEFORE:
            return [*tagged[: at + 1], thing._replace(start=one.start), *tagged[at + 3 :]]
    return tagged


_BEFORE: Final = slot_values.ARTICLES | words("""
    x mal times of von van de more extra spare free leftover weitere meiner meine unserer
""")
"""What stands there and says nothing of the thing."""


def _with_each(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Return the labels with "each" before a price as what it is for: "je 25 Euro"."""
    for at, (idle, price) in enumerate(pairwise(tagged)):
        last = text[idle.start : idle.end].rpartition(" ")[2]
        if (idle.label, price.label) == ("", "price") and last.casefold() in EACH:
            each = idle._replace(label="per", start=idle.end - len(last))
            return [*tagged[:at], idle._replace(end=each.start), each, *tagged[at + 1 :]]
    return tagged


def _with_list(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Return the labels with all that is listed behind a name as said of it: "3 games: A, B, C"."""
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
    """Return the labels with "12 more" as what comes to an amount, and not as all of it."""
    found = list(tagged)
    for at, (one, behind) in enumerate(pairwise(tagged)):
        if one.label == "amount" and (more := _MORE.match(text, one.end)):
            found[at] = one._replace(label="more", end=more.end())
            found[at + 1] = behind._replace(start=more.end())
    return [one for one in found if one.start < one.end]


_MORE: Final = re.compile(r"(?i) (?:more|extra|fewer|less|mehr|weitere|weniger|meer|minder)\b")


def _with_vessels(tagged: list[Tagged], text: str) -> list[Tagged]:
    """Return the labels with a vessel as the end of the name before it: "watering can for 7"."""
    found = list(tagged)
    for at, (one, idle) in enumerate(pairwise(tagged)):
        vessel = _VESSEL.match(text, idle.start)
        if (one.label, idle.label) == ("thing", "") and vessel and vessel[0] in CONTAINERS:
            found[at] = found[at]._replace(end=vessel.end())
            found[at + 1] = idle._replace(start=vessel.end())
    return found


_VESSEL: Final = re.compile(r"[a-z]+(?=$|[,.]| [\d€$£]| (?:for|to|is|at|from)\b)")
