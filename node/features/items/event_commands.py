"""The `thing` subcommands that record events, such as `open`, `use` and `mend`.

Their arguments are free text, from which the item, an amount, a date and a note are parsed.
`split`, `merge` and `undo` are also defined here.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.framework import Command, F, Session, command
from passby.node.cli.options import amount_option, in_unit, measure_of
from passby.node.cli.resolve import NamedThing, thing_in, which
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
from passby.node.features.items.terminal_output import (
    event_words,
    history_lines,
    much_of,
    name_of,
    unit_of,
)
from passby.node.features.items.view_commands import show_found, show_thing, too_much_offered
from passby.node.parsing.times import local_zone
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_FOR: Final = frozenset({"for", "für", "voor", "pour", "por"})
"""The word "for" in five languages, which introduces a price."""
_AMOUNT_WORDS: Final = 5
"""Maximum number of words in an amount, as in "two and a half litres"."""


def _event(name: str, *examples: str) -> Callable[[F], Command]:
    """Return a decorator that defines an event subcommand with free text and a `--when` option.

    The decorated function receives the session, the words without the date, and a dict that holds
    `at_ms` if a date was given.
    """

    def make(function: F) -> Command:
        @functools.wraps(function)
        def run(session: Session, *, thing: tuple[str, ...], when: str | None) -> None:
            words, said = (thing, when) if when else _dated(thing)
            function(session, words, {"at_ms": _past(said)} if said else {})

        run = click.option("--when", metavar="DAY", help='"yesterday", 2026-03-14, "march".')(run)
        run = click.argument("thing", nargs=-1, metavar="THING [WHAT]")(run)
        return command(name, *examples)(run)

    return make


def _dated(typed: Sequence[str]) -> tuple[list[str], str]:
    """Split a trailing date off words such as "new chain yesterday".

    Returns the remaining words and the date text, which is "" if there is no date.
    """
    words = " ".join(typed).split()
    plain = [word.casefold().strip(",.") for word in words]
    for size in (1, 2):
        end = plain[-size:]
        is_time = end[:1] and end[0] in (YESTERDAY if size == 1 else BEFORE_TIMES)
        if is_time and len(words) > size:
            with suppress(UsageError):
                _past(" ".join(end))
                return words[:-size], " ".join(end)
    return words, ""


def _past(text: str) -> int:
    """Return the start of the day or period that `text` names, in Unix milliseconds.

    Raises:
        UsageError: the text is not a date, or the date is in the future.
    """
    from passby.node.parsing.periods import parse_period

    now_ms = formatting.now_ms()
    begin = parse_period(text, now_ms, local_zone()).from_ms
    if begin > now_ms:
        raise UsageError(_("“{text}” is still to come.", text=text), "Say when it was.")
    return begin


def _write(session: Session, thing: str, body: dict[str, Any]) -> None:
    """Record an event through the API and print the item's new state."""
    answer = session.post(f"/v1/things/{thing}/happened", body)
    session.out(answer, lambda: _done(session, answer))


def _done(session: Session, thing: dict[str, Any]) -> list[str]:
    # Events are listed in the order of recording, so the new one is last even if it is backdated.
    what = event_words(thing["events"][-1], unit_of(thing))
    short = formatting.short(thing["id"])
    return [
        _("Noted for {name}: {what}.", name=name_of(thing), what=what),
        *formatting.facts(
            [
                ("left", much_of(thing) if thing["amount"] else _("nothing")),
                *too_much_offered(session, thing),
                ("its history", session.line(f"thing show {short}")),
                ("a mistake?", session.line(f"thing undo {short}")),
            ]
        ),
    ]


def _said(words: Sequence[str], **more: Any) -> dict[str, Any]:
    """Return the keyword arguments as a request body, with any leftover words as `text`."""
    text = " ".join(words).strip(" ,;:")
    return {**more, **({"text": text} if text else {})}


# --- amounts -------------------------------------------------------------------------------


def half_first(words: Sequence[str]) -> tuple[bool, list[str]]:
    """Strip a leading "half of" or "in half". Return whether it was there, and the other words."""
    at = int(words[:1] != [] and words[0].casefold() in BEFORE_HALF)
    if len(words) == at or words[at].casefold().strip(",") not in HALF:
        return False, list(words)
    rest = words[at + 1 :]
    if rest[:1] and rest[0].casefold() in {"a", "an", "ein", "een", "un", "une"}:
        return False, list(words)  # "half a litre"
    return True, list(rest[1:] if rest[:1] and rest[0].casefold() in OF else rest)


def half_of(session: Session, thing: dict[str, Any]) -> int:
    """Return half of an item's quantity, rounded down.

    Raises:
        UsageError: the quantity is less than 2.
    """
    if thing["amount"] < 2:
        raise UsageError(
            _("There is only one {name}.", name=name_of(thing)),
            session.line(f"thing show {formatting.short(thing['id'])}"),
        )
    return int(thing["amount"] // 2)


def much_first(session: Session, typed: Sequence[str]) -> tuple[str | None, list[str]]:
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

    most = next((at for at, word in enumerate(words) if word in OF), len(words))
    for end in range(min(_AMOUNT_WORDS, most), 0, -1):
        last = words[end - 1].casefold().rstrip(",;:")
        try:
            found = parse_amount(" ".join(words[:end]).rstrip(",;:"), measure_of(session, None))
        except AmbiguousMeasure:
            return end
        except UsageError:
            continue
        # In "2 eggs", only "2" is the amount, because "eggs" names the item.
        if end == 1 or last in CONTAINERS or found.unit.value != "H87":
            return end
    return 0


def _taken(session: Session, typed: Sequence[str]) -> tuple[NamedThing, int, list[str]]:
    """Parse words into the item that they name, an amount and the leftover words.

    The amount is in the item's unit, and is 0 if the words give none.

    Raises:
        UsageError: the amount exceeds the item's quantity.
    """
    is_half, words = half_first(" ".join(typed).split())
    much = None
    if not is_half:
        much, words = much_first(session, words)
    named = thing_in(session, "owned", words)
    rest = named.rest
    while rest and rest[0].casefold() in {"is", "it"}:
        rest = rest[1:]
    if much is None and rest:
        if (word := rest[0].casefold().strip(",")) in ALL | EMPTY:
            thing = session.get(f"/v1/things/{named.id}")
            # An empty battery still exists, but an empty bottle of oil is used up.
            stays = word in EMPTY and unit_of(thing) == "H87"
            return named, 0 if stays else thing["amount"], rest if stays else rest[1:]
        if end := _amount_end(session, rest):
            much, rest = " ".join(rest[:end]).rstrip(",;:"), rest[end:]
        elif not is_half:
            is_half, rest = half_first(rest)
    if is_half:
        return named, half_of(session, session.get(f"/v1/things/{named.id}")), rest
    if much is None:
        return named, 0, rest
    thing = session.get(f"/v1/things/{named.id}")
    amount = in_unit(amount_option(session, much, None), unit_of(thing))
    if amount > thing["amount"]:
        left = formatting.amount(thing["amount"], unit_of(thing))
        raise UsageError(
            _("Of {name} only {left} is left.", name=name_of(thing), left=left),
            session.line(f"thing show {formatting.short(named.id)}"),
        )
    return named, amount, rest


# --- events --------------------------------------------------------------------------------


@_event("open", "passby thing open brake fluid", "passby thing open jam --when yesterday")
def thing_open(session: Session, typed: Sequence[str], more: dict[str, Any]) -> None:
    """Note that you have opened something.

    It may keep less long from then on.
    """
    named = thing_in(session, "owned", typed)
    _write(session, named.id, _said(named.rest, kind="opened", **more))


@_event("use", "passby thing use oil 200 ml", "passby thing use oil all")
def thing_use(session: Session, typed: Sequence[str], more: dict[str, Any]) -> None:
    """Note how much of something you have used.

    `all` means that nothing is left. You can also say how much is left: jam 2 left.
    """
    named, amount, rest = _taken(session, typed)
    if amount and len(rest) == 1 and rest[0].casefold() in LEFT:
        there = session.get(f"/v1/things/{named.id}")["amount"]
        if amount == there:
            show_thing(session, named.id)  # Nothing was used, so there is no event.
            return
        amount, rest = there - amount, []
    _write(session, named.id, _said(rest, kind="used", amount=amount, **more))


@_event("mend", "passby thing mend bike new chain, by Farid")
def thing_mend(session: Session, typed: Sequence[str], more: dict[str, Any]) -> None:
    """Note what was repaired, and who did it."""
    named = thing_in(session, "owned", typed)
    _write(session, named.id, _said(named.rest, kind="repaired", **more))


@_event("measure", "passby thing measure battery charge 80 %", "passby thing measure car 84000 km")
def thing_measure(session: Session, typed: Sequence[str], more: dict[str, Any]) -> None:
    """Note what you have measured.

    Say what it is, the number and its unit: charge 80 %.
    """
    named = thing_in(session, "owned", typed)
    _write(session, named.id, {"kind": "measured", **measured(named.rest), **more})


def measured(words: Sequence[str]) -> dict[str, Any]:
    """Parse a measurement such as "charge 80 %" into the event fields `what`, `value`, `unit`.

    Values must be integers, so a decimal is converted to a unit a thousand times smaller if there
    is one. If no integer results, the whole measurement is returned as `text`.
    """
    if not words:
        raise UsageError("What have you measured?", "Say it like this: charge 80 %")
    said = [part for word in words for part in _apart(word)]
    at = next((at for at, word in enumerate(said) if word[0].isdecimal()), None)
    if at is None:
        return {"text": " ".join(said)}
    what, unit = " ".join(said[:at]), " ".join(said[at + 1 :])
    number, value = said[at].replace(",", "."), None
    if number.isdecimal():
        value = int(number)
    elif unit.casefold() in THOUSANDTHS and number.replace(".", "", 1).isdecimal():
        value, unit = round(float(number) * 1000), THOUSANDTHS[unit.casefold()]
    if value is None:
        return {"text": " ".join(said)}
    return {"value": value, **({"what": what} if what else {}), **({"unit": unit} if unit else {})}


def _apart(word: str) -> list[str]:
    """Split a word such as "80%" or "12.4V" into number and unit. Other words stay whole."""
    end = next(
        (at for at, letter in enumerate(word) if not (letter.isdecimal() or letter in ".,")), 0
    )
    return [word[:end], word[end:]] if end and word[0].isdecimal() else [word]


@_event("put", "passby thing put new battery in car", "passby thing put car new battery")
def thing_put(session: Session, typed: Sequence[str], more: dict[str, Any]) -> None:
    """Note that a part was put in."""
    _part(session, typed, {"kind": "part_in", **more})


@_event("take", "passby thing take old battery out of car", "passby thing take car old battery")
def thing_take(session: Session, typed: Sequence[str], more: dict[str, Any]) -> None:
    """Note that a part was taken out."""
    _part(session, typed, {"kind": "part_out", **more})


def _part(session: Session, typed: Sequence[str], body: dict[str, Any]) -> None:
    """Record that a part was fitted or removed, given "battery in car" or "car battery"."""
    part, whole = _two(typed)
    if whole:
        thing = which(session, "owned", whole)
    else:
        named = thing_in(session, "owned", typed)
        thing, part = named.id, named.rest
    if not part:
        raise UsageError("Which part?", session.line("thing put new battery in car"))
    _write(session, thing, {**body, "what": " ".join(part)})


def _two(typed: Sequence[str]) -> tuple[list[str], list[str]]:
    """Return the words before and after a connector such as "in", "out of" or "and".

    Without a connector, the first list has all the words and the second is empty.
    """
    words = " ".join(typed).split()
    places = [at for at, word in enumerate(words) if word.casefold() in BETWEEN]
    if not places or places[0] == 0 or places[-1] == len(words) - 1:
        return words, []
    return words[: places[0]], words[places[-1] + 1 :]


@_event("lose", "passby thing lose umbrella")
def thing_lose(session: Session, typed: Sequence[str], more: dict[str, Any]) -> None:
    """Note that something is lost or stolen."""
    named = thing_in(session, "owned", typed)
    _write(session, named.id, _said(named.rest, kind="lost", **more))


@_event("find", "passby thing find umbrella")
def thing_find(session: Session, typed: Sequence[str], more: dict[str, Any]) -> None:
    """Note that something lost is here again.

    What is not lost is looked for, and shown with where it lies.
    """
    if not any(one["is_lost"] for one in session.get("/v1/things")["things"]):
        show_found(session, typed)
        return
    named = thing_in(session, "missing", typed)
    if not session.get(f"/v1/things/{named.id}")["is_lost"]:
        show_thing(session, named.id)
        return
    _write(session, named.id, _said(named.rest, kind="found", **more))


@_event("recycle", "passby thing recycle old radio at the recycling yard")
def thing_recycle(session: Session, typed: Sequence[str], more: dict[str, Any]) -> None:
    """Note that something was recycled.

    All of it, unless you say how much.
    """
    named, amount, rest = _taken(session, typed)
    _write(session, named.id, _said(rest, kind="recycled", amount=amount, **more))


@_event("throw-away", "passby thing throw-away milk 200 ml", "passby thing throw-away old radio")
def thing_throw_away(session: Session, typed: Sequence[str], more: dict[str, Any]) -> None:
    """Note that something is broken or went to waste.

    All of it, unless you say how much.
    """
    named, amount, rest = _taken(session, typed)
    _write(session, named.id, _said(rest, kind="wasted", amount=amount, **more))


@_event("sold", "passby thing sold bike 40 euro", "passby thing sold 2 chairs for 15 euro")
def thing_sold(session: Session, typed: Sequence[str], more: dict[str, Any]) -> None:
    """Note what you sold or gave away without passby.

    All of it, unless you say how much. You can also say: passby thing gave lamp to my sister
    """
    words, price = _before_price(" ".join(typed).split())
    named, amount, rest = _taken(session, words)
    _write(session, named.id, _said([*rest, *price], kind="handed_on", amount=amount, **more))


def _before_price(words: list[str]) -> tuple[list[str], list[str]]:
    """Split the words where a price begins, so that its number is not read as an amount.

    The second list is empty if there is no price.
    """
    from passby.node.parsing.prices import parse_price

    for at in range(1, len(words)):
        is_for = words[at - 1].casefold() in _FOR
        if words[at][0].isalpha():
            continue
        for size in (2, 1):
            said = " ".join(words[at : at + size]).rstrip(",;:")
            if said.isdecimal() and not is_for:
                continue  # a bare number is an amount: "sold eggs 6"
            with suppress(UsageError):
                parse_price(said, "EUR")
                return words[: at - is_for], words[at - is_for :]
    return words, []


# --- undo, split and merge -----------------------------------------------------------------


@command("undo", "passby thing undo bike")
@click.argument("thing", nargs=-1)
def thing_undo(session: Session, *, thing: tuple[str, ...]) -> None:
    """Take back what you noted last, unless others have seen it."""
    answer = session.post(f"/v1/things/{which(session, 'owned', thing)}/take-back")
    session.out(answer, lambda: [name_of(answer), *history_lines(answer)])


@command("split", "passby thing split oil 200 ml")
@click.argument("thing", nargs=-1, required=True, metavar="THING AMOUNT")
def thing_split(session: Session, *, thing: tuple[str, ...]) -> None:
    """Put part of something by itself. It keeps its history."""
    named, amount, __ = _taken(session, thing)
    if not amount:
        raise UsageError("How much of it?", session.line("thing split oil 200 ml"))
    new = session.post(f"/v1/things/{named.id}/split", {"amount": amount})
    session.out(
        new,
        lambda: [
            _("{much} of {name} is a thing of its own now.", much=much_of(new), name=name_of(new)),
            *formatting.facts(
                [("its history", session.line(f"thing show {formatting.short(new['id'])}"))]
            ),
        ],
    )


@command("merge", "passby thing merge new oil into old oil", "passby thing merge 7b1c20fa 0e25c1be")
@click.argument("things", nargs=-1, required=True, metavar="THING into THING")
def thing_merge(session: Session, *, things: tuple[str, ...]) -> None:
    """Put all of one thing to another of the same kind."""
    one, other = _two(things)
    if not other and len(one) == 2:  # two names of one word each
        one, other = one[:1], one[1:]
    if not other:
        raise UsageError("Which two?", session.line("thing merge new oil into old oil"))
    gone, into = which(session, "owned", one), which(session, "owned", other)
    answer = session.post(f"/v1/things/{into}/merge", {"other": gone})
    session.out(
        answer,
        lambda: [_("{name}: {much} now.", name=name_of(answer), much=much_of(answer))],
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
