"""The `thing` subcommands that record events, such as `open`, `use` and `mend`.

Their arguments are free text, from which the item, an amount, a date and a note are parsed.
`split`, `merge` and `undo` are also defined here.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Sequence
from contextlib import suppress
from fractions import Fraction
from typing import Final, TypedDict

import click

from passby.node.cli import formatting
from passby.node.cli.framework import Command, F, Session, command
from passby.node.cli.lots import close_if_sure
from passby.node.cli.option_parsers import amount_option, in_unit, measure_of
from passby.node.cli.resolve_names import NamedThing, is_named, thing_in, which
from passby.node.features.items.api import ItemsFeature
from passby.node.features.items.input_vocabulary import (
    ALL,
    BEFORE_HALF,
    BEFORE_TIMES,
    BETWEEN,
    EMPTY,
    HALF,
    LEFT,
    OF,
    THOUSANDTHS,
    YESTERDAY,
)
from passby.node.features.items.responses import ItemStateJson, ItemWithHistoryJson, UserEventKind
from passby.node.features.items.terminal_output import (
    event_words,
    history_lines,
    much_of,
    name_of,
    unit_of,
)
from passby.node.features.items.view_commands import show_found, show_thing, too_much_offered
from passby.node.parsing.numbers import meanings, parse_number
from passby.node.parsing.times import local_zone
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_PRICE_PREPOSITIONS: Final = frozenset({"for", "für", "voor", "pour", "por"})
"""The word "for" in five languages, which introduces a price."""
_AMOUNT_WORDS_MAX: Final = 5
"""Maximum number of words in an amount, as in "two and a half litres"."""


class EventFields(TypedDict, total=False):
    """The arguments of `ItemsFeature.happened` that describe an event, apart from its kind."""

    amount: int
    at_ms: int
    text: str
    what: str
    value: int
    unit: str


def _event_command(name: str, *examples: str) -> Callable[[F], Command]:
    """Return a decorator that defines a subcommand for recording an event on an item.

    The subcommand takes free text and a `--when` option. The decorated function receives the
    session, the words without the date, and a dict that holds `at_ms` if a date was given.
    """

    def decorator(function: F) -> Command:
        @functools.wraps(function)
        def run(session: Session, *, thing: tuple[str, ...], when: str | None) -> None:
            words, date_text = (thing, when) if when else _split_date(thing)
            function(session, words, {"at_ms": _parse_past_date(date_text)} if date_text else {})

        run = click.option(
            "--when",
            metavar="DAY",
            help='When it happened, such as "yesterday", 2026-03-14 or "march".',
        )(run)
        run = click.argument("thing", nargs=-1, metavar="THING [WHAT]")(run)
        return command(name, *examples)(run)

    return decorator


def _split_date(typed: Sequence[str]) -> tuple[list[str], str]:
    """Split a trailing date off words such as "new chain yesterday".

    Returns the remaining words and the date text, which is "" if there is no date.
    """
    words = " ".join(typed).split()
    normalised = [word.casefold().strip(",.") for word in words]
    for size in (1, 2):
        tail = normalised[-size:]
        is_time = tail[:1] and tail[0] in (YESTERDAY if size == 1 else BEFORE_TIMES)
        if is_time and len(words) > size:
            with suppress(UsageError):
                _parse_past_date(" ".join(tail))
                return words[:-size], " ".join(tail)
    return words, ""


def _parse_past_date(text: str) -> int:
    """Return the start of the day or period that `text` names, in Unix milliseconds.

    Raises:
        UsageError: the text is not a date, or the date is in the future.
    """
    from passby.node.parsing.reporting_periods import parse_period

    now_ms = formatting.now_ms()
    start_ms = parse_period(text, now_ms, local_zone()).from_ms
    if start_ms > now_ms:
        raise UsageError(_("“{text}” is in the future.", text=text), "Enter a date in the past.")
    return start_ms


def _record_event(session: Session, thing: str, kind: UserEventKind, fields: EventFields) -> None:
    """Record an event through the API and print the item's new state."""
    response = session.call(ItemsFeature.happened, thing, kind, **fields)
    session.out(response, lambda: _confirmation_lines(session, response))


def _confirmation_lines(session: Session, item: ItemWithHistoryJson) -> list[str]:
    # Events are listed in the order of recording, so the new one is last even if it is backdated.
    event_text = event_words(item["events"][-1], unit_of(item))
    short_id = formatting.short(item["id"])
    return [
        _("Recorded for {name}: {what}.", name=name_of(item), what=event_text),
        *formatting.facts(
            [
                ("left", much_of(item) if item["amount"] else _("nothing")),
                *too_much_offered(session, item),
                ("item history", session.line(f"item show {short_id}")),
                ("to undo", session.line(f"item undo {short_id}")),
            ]
        ),
    ]


def _with_text(words: Sequence[str], fields: EventFields) -> EventFields:
    """Return an event's fields, with any leftover words as `text`."""
    text = " ".join(words).strip(" ,;:")
    return {**fields, "text": text} if text else fields


# --- amounts -------------------------------------------------------------------------------


def half_first(words: Sequence[str]) -> tuple[bool, list[str]]:
    """Strip a leading "half of" or "in half". Return whether it was there, and the other words."""
    index = int(words[:1] != [] and words[0].casefold() in BEFORE_HALF)
    if len(words) == index or words[index].casefold().strip(",") not in HALF:
        return False, list(words)
    rest = words[index + 1 :]
    if rest[:1] and rest[0].casefold() in {"a", "an", "ein", "een", "un", "une"}:
        return False, list(words)  # "half a litre"
    return True, list(rest[1:] if rest[:1] and rest[0].casefold() in OF else rest)


def half_of(session: Session, thing: ItemStateJson) -> int:
    """Return half of an item's quantity, rounded down.

    Raises:
        UsageError: the quantity is less than 2.
    """
    if thing["amount"] < 2:
        raise UsageError(
            _("You only have one {name}.", name=name_of(thing)),
            session.line(f"item show {formatting.short(thing['id'])}"),
        )
    return thing["amount"] // 2


def split_leading_amount(session: Session, typed: Sequence[str]) -> tuple[str | None, list[str]]:
    """Split a leading amount off a phrase such as "200 ml of the oil".

    Returns the amount as text, or None if there is none, and the remaining words.
    """
    words = " ".join(typed).split()
    end = _amount_end(session, words)
    is_number = bool(words) and words[0][0].isdecimal()
    if not end or not (is_number or (words[end:] and words[end] in OF)):
        return None, words  # not an amount: "one-way ticket", "two-person tent"
    rest = words[end:]
    return " ".join(words[:end]), rest[1:] if rest[:1] and rest[0] in OF else rest


def _amount_end(session: Session, words: Sequence[str]) -> int:
    """Return the number of leading words that form an amount, or 0 if there is no amount."""
    from passby.node.parsing.amount_words import CONTAINERS
    from passby.node.parsing.amounts import AmbiguousMeasure, parse_amount

    limit = next((index for index, word in enumerate(words) if word in OF), len(words))
    for end in range(min(_AMOUNT_WORDS_MAX, limit), 0, -1):
        last = words[end - 1].casefold().rstrip(",;:")
        try:
            amount = parse_amount(" ".join(words[:end]).rstrip(",;:"), measure_of(session, None))
        except AmbiguousMeasure:
            return end
        except UsageError:
            continue
        # In "2 eggs", only "2" is the amount, because "eggs" names the item.
        if end == 1 or last in CONTAINERS or amount.unit.value != "H87":
            return end
    return 0


def _parse_item_and_amount(
    session: Session, typed: Sequence[str]
) -> tuple[NamedThing, int, list[str]]:
    """Parse words into the item that they name, an amount and the leftover words.

    The amount is in the item's unit, and is 0 if the words give none.

    Raises:
        UsageError: the amount exceeds the item's quantity.
    """
    is_half, words = half_first(" ".join(typed).split())
    amount_text = None
    if not is_half:
        amount_text, words = split_leading_amount(session, words)
    target = thing_in(session, "owned", words)
    rest = target.rest
    while rest and rest[0].casefold() in {"is", "it"}:
        rest = rest[1:]
    if amount_text is None and rest:
        if (word := rest[0].casefold().strip(",")) in ALL | EMPTY:
            item = session.call(ItemsFeature.get, target.id)
            # An empty battery still exists, but an empty bottle of oil is used up.
            still_exists = word in EMPTY and unit_of(item) == "H87"
            return target, 0 if still_exists else item["amount"], rest if still_exists else rest[1:]
        if end := _amount_end(session, rest):
            amount_text, rest = " ".join(rest[:end]).rstrip(",;:"), rest[end:]
        elif not is_half:
            is_half, rest = half_first(rest)
    if is_half:
        return target, half_of(session, session.call(ItemsFeature.get, target.id)), rest
    if amount_text is None:
        return target, 0, rest
    item = session.call(ItemsFeature.get, target.id)
    amount = in_unit(amount_option(session, amount_text, None), unit_of(item))
    if amount > item["amount"]:
        left = formatting.amount(item["amount"], unit_of(item))
        raise UsageError(
            _("You only have {left} of {name} left.", name=name_of(item), left=left),
            session.line(f"item show {formatting.short(target.id)}"),
        )
    return target, amount, rest


# --- events --------------------------------------------------------------------------------


@_event_command("open", "passby item open brake fluid", "passby item open jam --when yesterday")
def thing_open(session: Session, typed: Sequence[str], more: EventFields) -> None:
    """Mark an item as opened.

    This may shorten its shelf life.
    """
    target = thing_in(session, "owned", typed)
    _record_event(session, target.id, "opened", _with_text(target.rest, more))


@_event_command("use", "passby item use oil 200 ml", "passby item use oil all")
def thing_use(session: Session, typed: Sequence[str], more: EventFields) -> None:
    """Record how much of an item you have used.

    `all` means that nothing is left. You can also give the remaining amount: jam 2 left.
    """
    *name, last = " ".join(typed).split() or [""]
    is_gone = bool(name) and last.casefold() in ALL
    if is_gone and not is_named(session, "owned", name) and is_named(session, "offer", name):
        # "The rolls are all gone" is about an offer if the inventory has no such item.
        close_if_sure(session, which(session, "offer", name))
        return
    target, amount, rest = _parse_item_and_amount(session, typed)
    if amount and len(rest) == 1 and rest[0].casefold() in LEFT:
        available = session.call(ItemsFeature.get, target.id)["amount"]
        if amount == available:
            show_thing(session, target.id)  # Nothing was used, so there is no event.
            return
        amount, rest = available - amount, []
    _record_event(session, target.id, "used", _with_text(rest, {**more, "amount": amount}))


@_event_command("mend", "passby item repair bike new chain, by Farid")
def thing_mend(session: Session, typed: Sequence[str], more: EventFields) -> None:
    """Record a repair and who carried it out."""
    target = thing_in(session, "owned", typed)
    _record_event(session, target.id, "repaired", _with_text(target.rest, more))


@_event_command(
    "measure", "passby item measure battery charge 80 %", "passby item measure car 84000 km"
)
def thing_measure(session: Session, typed: Sequence[str], more: EventFields) -> None:
    """Record a measurement for an item.

    Give what you measured, the value and its unit, for example: charge 80 %.
    """
    target = thing_in(session, "owned", typed)
    _record_event(session, target.id, "measured", measured(target.rest) | more)


_SPACED_NUMBER: Final = re.compile(r"(?<!\S)\d{1,3}(?:\s\d{3})+(?!\d)")
"""Matches a number whose thousands are separated by spaces, such as "143 000"."""
_NUMBER_AND_UNIT: Final = re.compile(r"(\d[\d.,'’]*)([^\d.,'’].*)")
_DISTANCE_UNIT: Final = re.compile(r"km|kilomet\w+|mi|miles?|meilen?")


def measured(words: Sequence[str]) -> EventFields:
    """Parse a measurement such as "charge 80 %" into the event fields `what`, `value`, `unit`.

    Values must be integers, so a decimal is converted to a unit a thousand times smaller if there
    is one. If no integer results, the whole measurement is returned as `text`.

    Raises:
        AmbiguousInput: the comma could separate decimals or thousands, as in "1,500 kg".
    """
    if not words:
        raise UsageError("What did you measure?", "Example: charge 80 %")
    text = _SPACED_NUMBER.sub(lambda number: "".join(number[0].split()), " ".join(words))
    tokens = [part for word in text.split() for part in _split_number_and_unit(word)]
    index = next((index for index, word in enumerate(tokens) if word[0].isdecimal()), None)
    if index is None:
        return {"text": " ".join(tokens)}
    quantity_name, unit = " ".join(tokens[:index]), " ".join(tokens[index + 1 :])
    number, value = _reading(tokens[index], unit.casefold()), None
    if number is not None and number.denominator == 1:
        value = int(number)
    elif number is not None and unit.casefold() in THOUSANDTHS:
        value, unit = round(number * 1000), THOUSANDTHS[unit.casefold()]
    if value is None:
        return {"text": " ".join(tokens)}
    fields: EventFields = {"value": value}
    if quantity_name:
        fields["what"] = quantity_name
    if unit:
        fields["unit"] = unit
    return fields


def _reading(digits: str, unit: str) -> Fraction | None:
    """Return the value of a number with separators, or None if it is best stored as typed."""
    values = {value for value in meanings(digits) if value is not None}
    if len(values) <= 1:
        return next(iter(values), None)
    if _DISTANCE_UNIT.fullmatch(unit):
        return max(values)  # no odometer has three decimals
    return parse_number(digits) if unit in THOUSANDTHS else None


def _split_number_and_unit(word: str) -> list[str]:
    """Split a word such as "80%" or "12.4V" into number and unit. Other words stay whole."""
    parts = _NUMBER_AND_UNIT.fullmatch(word)
    return [parts[1], parts[2]] if parts else [word]


@_event_command("put", "passby item put new battery in car", "passby item put car new battery")
def thing_put(session: Session, typed: Sequence[str], more: EventFields) -> None:
    """Record that a part was installed."""
    _record_part_change(session, typed, "part_in", more)


@_event_command(
    "take", "passby item take old battery out of car", "passby item take car old battery"
)
def thing_take(session: Session, typed: Sequence[str], more: EventFields) -> None:
    """Record that a part was removed."""
    _record_part_change(session, typed, "part_out", more)


def _record_part_change(
    session: Session, typed: Sequence[str], kind: UserEventKind, more: EventFields
) -> None:
    """Record that a component was fitted to or removed from an item.

    The typed words name both, as in "battery in car" or "car battery".
    """
    part, item_words = _split_at_connector(typed)
    if item_words:
        item_id = which(session, "owned", item_words)
    else:
        target = thing_in(session, "owned", typed)
        item_id, part = target.id, target.rest
    if not part:
        raise UsageError("Which part?", session.line("item put new battery in car"))
    _record_event(session, item_id, kind, {**more, "what": " ".join(part)})


def _split_at_connector(typed: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the words before and after a connector such as "in", "out of" or "and".

    Without a connector, the first list has all the words and the second is empty.
    """
    words = " ".join(typed).split()
    positions = [index for index, word in enumerate(words) if word.casefold() in BETWEEN]
    if not positions or positions[0] == 0 or positions[-1] == len(words) - 1:
        return words, []
    return words[: positions[0]], words[positions[-1] + 1 :]


@_event_command("lose", "passby item lose umbrella")
def thing_lose(session: Session, typed: Sequence[str], more: EventFields) -> None:
    """Mark an item as lost or stolen."""
    target = thing_in(session, "owned", typed)
    _record_event(session, target.id, "lost", _with_text(target.rest, more))


@_event_command("find", "passby item find umbrella")
def thing_find(session: Session, typed: Sequence[str], more: EventFields) -> None:
    """Mark a lost item as found.

    If the item is not marked as lost, this looks it up and shows its location.
    """
    if not any(item["is_lost"] for item in session.call(ItemsFeature.every)["things"]):
        show_found(session, typed)
        return
    target = thing_in(session, "missing", typed)
    if not session.call(ItemsFeature.get, target.id)["is_lost"]:
        show_thing(session, target.id)
        return
    _record_event(session, target.id, "found", _with_text(target.rest, more))


@_event_command("recycle", "passby item recycle old radio at the recycling yard")
def thing_recycle(session: Session, typed: Sequence[str], more: EventFields) -> None:
    """Record that an item was recycled.

    This applies to the whole quantity unless you give an amount.
    """
    target, amount, rest = _parse_item_and_amount(session, typed)
    _record_event(session, target.id, "recycled", _with_text(rest, {**more, "amount": amount}))


@_event_command(
    "throw-away", "passby item throw-away milk 200 ml", "passby item throw-away old radio"
)
def thing_throw_away(session: Session, typed: Sequence[str], more: EventFields) -> None:
    """Record that an item broke or was thrown away.

    This applies to the whole quantity unless you give an amount.
    """
    target, amount, rest = _parse_item_and_amount(session, typed)
    _record_event(session, target.id, "wasted", _with_text(rest, {**more, "amount": amount}))


@_event_command("sold", "passby item sold bike 40 euro", "passby item sold 2 chairs for 15 euro")
def thing_sold(session: Session, typed: Sequence[str], more: EventFields) -> None:
    """Record that you sold or gave away an item outside passby.

    This applies to the whole quantity unless you give an amount. You can also type:
    passby item gave lamp to my sister
    """
    words, price = _split_price(" ".join(typed).split())
    target, amount, rest = _parse_item_and_amount(session, words)
    _record_event(
        session, target.id, "handed_on", _with_text([*rest, *price], {**more, "amount": amount})
    )


def _split_price(words: list[str]) -> tuple[list[str], list[str]]:
    """Split the words where a price begins, so that its number is not read as an amount.

    The second list is empty if there is no price.
    """
    from passby.node.parsing.prices import parse_price

    for index in range(1, len(words)):
        is_for = words[index - 1].casefold() in _PRICE_PREPOSITIONS
        if words[index][0].isalpha():
            continue
        for size in (2, 1):
            price_text = " ".join(words[index : index + size]).rstrip(",;:")
            if price_text.isdecimal() and not is_for:
                continue  # a bare number is an amount: "sold eggs 6"
            with suppress(UsageError):
                parse_price(price_text, "EUR")
                return words[: index - is_for], words[index - is_for :]
    return words, []


# --- undo, split and merge -----------------------------------------------------------------


@command("undo", "passby item undo bike")
@click.argument("thing", nargs=-1)
def thing_undo(session: Session, *, thing: tuple[str, ...]) -> None:
    """Undo the last event you recorded, unless others have seen it."""
    response = session.call(ItemsFeature.take_back, which(session, "owned", thing))
    session.out(response, lambda: [name_of(response), *history_lines(response)])


@command("split", "passby item split oil 200 ml")
@click.argument("thing", nargs=-1, required=True, metavar="THING AMOUNT")
def thing_split(session: Session, *, thing: tuple[str, ...]) -> None:
    """Split off part of an item as a new item with the same history."""
    target, amount, __ = _parse_item_and_amount(session, thing)
    if not amount:
        raise UsageError("What quantity?", session.line("item split oil 200 ml"))
    new_item = session.call(ItemsFeature.split, target.id, amount)
    session.out(
        new_item,
        lambda: [
            _(
                "Split {much} of {name} into a separate item.",
                much=much_of(new_item),
                name=name_of(new_item),
            ),
            *formatting.facts(
                [("item history", session.line(f"item show {formatting.short(new_item['id'])}"))]
            ),
        ],
    )


@command("merge", "passby item merge new oil into old oil", "passby item merge 7b1c20fa 0e25c1be")
@click.argument("things", nargs=-1, required=True, metavar="THING into THING")
def thing_merge(session: Session, *, things: tuple[str, ...]) -> None:
    """Merge an item into another item of the same type."""
    source_words, target_words = _split_at_connector(things)
    if not target_words and len(source_words) == 2:  # two names of one word each
        source_words, target_words = source_words[:1], source_words[1:]
    if not target_words:
        raise UsageError(
            "Which two items do you want to merge?",
            session.line("item merge new oil into old oil"),
        )
    source_id, target_id = (
        which(session, "owned", source_words),
        which(session, "owned", target_words),
    )
    response = session.call(ItemsFeature.merge, target_id, source_id)
    session.out(
        response,
        lambda: [_("{name}: now {much}.", name=name_of(response), much=much_of(response))],
    )


EVENTS: Final = (
    thing_open,
    thing_use,
    thing_mend,
    thing_measure,
    thing_put,
    thing_take,
    thing_lose,
    thing_find,
    thing_recycle,
    thing_throw_away,
    thing_sold,
    thing_split,
    thing_merge,
    thing_undo,
)
"""The event subcommands, in the order in which the help lists them."""
