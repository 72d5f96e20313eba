"""An offer or a request as it was typed: a sentence, and options that win over its words."""

from __future__ import annotations

import re
import unicodedata
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar

import click

from passby.geo.limits import ANY_PRICE_MINOR
from passby.node.cli import formatting
from passby.node.cli.framework import clean
from passby.node.cli.option_parsers import (
    amount_option,
    ask_measure,
    in_unit,
    measure_of,
    moment_option,
    published_place,
    radius_option,
    span_option,
    typed_gtin,
)
from passby.node.cli.render_lots import named, price_of
from passby.node.cli.resolve import NamedThing, can_be_done, number_chosen, retyped
from passby.node.nlu.phrase_matcher import plain
from passby.node.parsing.ambiguity import AmbiguousInput, habits_of
from passby.node.parsing.lot_fields import FIELDS, terms_json
from passby.node.parsing.times import local_zone
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from passby.node.cli.framework import Session
    from passby.node.parsing.amounts import Measure, TypedAmount
    from passby.node.parsing.lot_fields import Kind
    from passby.node.parsing.offer_edits import TypedChange
    from passby.node.parsing.offer_sentence import Sentence

T = TypeVar("T")
ANY: Final = "any"
"""The price of whoever asks for something, whatever it costs."""


class TypedLot(NamedTuple):
    """What was typed.

    Attributes:
        lot: in the form of the local API.
        every_s: after how many seconds it comes again; None if it does not.
        notes: what was guessed or left out of the words, in sentences for people.
        is_lent: it comes back, whether it is offered or asked for.
    """

    lot: dict[str, Any]
    every_s: int | None
    notes: tuple[str, ...] = ()
    is_lent: bool = False


def lot_of(
    session: Session, side: str, price: str | None, given: dict[str, Any], **more: Any
) -> dict[str, Any]:
    """Return the lot that was typed, without when it comes again; see `read_lot`."""
    return read_lot(session, side, price, given, **more).lot


def read_lot(
    session: Session,
    side: str,
    price: str | None,
    given: dict[str, Any],
    *,
    otherwise: str | None = None,
    lend: bool | None = None,
) -> TypedLot:
    """Return the lot that was typed.

    Args:
        session: this call.
        side: `offer` or `request`.
        price: as --price has it; None has the words decide.
        given: the other options, and under `name` the words.
        otherwise: the price where nothing names one; None asks for it.
        lend: whether it is lent, where the command says so.
    """
    from passby.node.parsing.sentence_to_lot import loan_notes, name_for_all, said_besides

    words = given["name"]
    said = _sentence_of(session, price or otherwise, given, lend=lend)
    amount = said.amount
    if given["amount"]:
        amount = amount_option(session, given["amount"], given["measure"])
    name = name_for_all(said, amount)
    if price is None and said.price is not None:
        terms = terms_json(said.price.price(amount))
    else:
        text = price or otherwise or _asked_price(session, words)
        if given.get("per"):
            text = _("{text} per {per}", text=text, per=given["per"])
        terms = _read_terms(session, text, amount, given)
    category = given["category"] or ("carriage" if given.get("carry") else None)
    if category is not None:
        from passby.geo.categories import parse_category

        category = parse_category(category)
    lot: dict[str, Any] = {
        "side": side,
        "name": name,
        "category": category,
        "unit": amount.unit.value,
        "amount": amount.value,
        "price": terms,
        "text": _loan_text(side, said),
        **said_besides(
            side,
            said,
            partial(published_place, session),
            has_place=bool(given["place"]),
            has_way=bool(given.get("carry")),
        ),
        **typed_fields(session, given, amount),
        "cell_res": given.get("cell_res"),
    }
    if given.get("lowest"):
        lot["lowest"] = _read_terms(session, given["lowest"], amount, given, terms["currency"])
    every_s = said.every_s if side == "offer" else None
    return TypedLot(
        {key: value for key, value in lot.items() if value is not None},
        every_s,
        (*said.notes, *loan_notes(side, said)),
        said.is_lent,
    )


# --- words -------------------------------------------------------------------------------


def _sentence_of(
    session: Session, price: str | None, given: dict[str, Any], *, lend: bool | None
) -> Sentence:
    """Return what the words say; one that stands beside all that an offer needs is its name."""
    from passby.node.parsing.offer_sentence import Sentence

    words = given["name"]
    if isinstance(words, str):
        return Sentence(words)
    has_category = bool(given["category"] or given.get("carry"))
    if len(words) == 1 and has_category and price is not None:
        return Sentence(words[0])
    return read_words(session, words, given["measure"], lend=lend)


def read_words(
    session: Session,
    words: Sequence[str],
    measure: str | None = None,
    *,
    name: str = "",
    lend: bool | None = None,
) -> Sentence:
    """Return what a sentence says. A terminal is asked where words mean two things.

    Args:
        session: this call.
        words: the sentence.
        measure: which quarts are meant, if that was said.
        name: what it is about, where the words say only what is new.
        lend: whether it is lent, where the command says so.

    Raises:
        UsageError: it does not say what it is, or means two things and nobody can be asked.
    """
    from passby.node.parsing.offer_sentence import read_sentence

    config = session.home.config()
    habits = habits_of(config.language, config.currency)

    def read(text: str, size: Measure | None) -> Sentence:
        now_ms, zone = formatting.now_ms(), local_zone()
        return read_sentence(text, now_ms, zone, config.currency, size, habits, lend=lend)

    return until_clear(session, words, read, measure, about=f'"{name}" ' if name else "")


def until_clear(
    session: Session,
    words: Sequence[str],
    read: Callable[[str, Measure | None], T],
    measure: str | None = None,
    *,
    about: str = "",
) -> T:
    """Return what `read` makes of typed words. A terminal is asked where they mean two things.

    Args:
        session: this call.
        words: as they were typed.
        read: takes the text, and which quarts are meant.
        measure: which quarts are meant, if that was said.
        about: stands before the words in the text.

    Raises:
        UsageError: they cannot be read, or mean two things and nobody can be asked.
    """
    from passby.node.parsing.am_pm import with_clear_hour
    from passby.node.parsing.amounts import AmbiguousMeasure
    from passby.node.parsing.sentence_to_lot import with_hour

    text = about + with_hour(" ".join(words))
    while True:
        try:
            return read(with_clear_hour(text), measure_of(session, measure))
        except AmbiguousMeasure as error:
            measure = ask_measure(session, error)
        except AmbiguousInput as error:
            answers = [error.answered(text, reading) for reading in error.readings]
            if not session.can_ask:
                lines = [
                    retyped(session, words, answer.removeprefix(about).split())
                    for answer in answers
                ]
                raise UsageError(error.message, "\n".join(lines)) from None
            click.echo(f"{error.message}.")
            for number, reading in enumerate(error.readings, 1):
                click.echo(f"  {number}  {reading}")
            chosen = number_chosen(len(answers))
            text = answers[chosen - 1]


def _asked_price(session: Session, words: Sequence[str]) -> str:
    question = _("What does it cost?")
    if session.can_ask:
        answer: str = click.prompt(question)
        return answer.strip()
    priced = retyped(session, words, [*words, "for", "5", "euro"])
    raise UsageError(question, f"{priced}\n{session.line('give ' + ' '.join(words))}")


def _loan_text(side: str, said: Sentence) -> str | None:
    """Return how long somebody wants to borrow a thing: a request has no other place for it."""
    if side == "offer" or not said.is_lent:
        return None
    if said.lent_s is None:
        return _("to borrow")
    if said.until_ms is not None and said.window and said.window.until_ms == said.until_ms:
        return _("to borrow until {day}", day=formatting.hour(said.until_ms))
    return _("to borrow for {span}", span=formatting.span(said.lent_s))


def _read_terms(
    session: Session,
    text: str,
    amount: TypedAmount,
    given: dict[str, Any],
    currency: str | None = None,
) -> dict[str, Any]:
    from passby.node.parsing.prices import parse_terms

    currency = currency or session.home.config().currency
    if text == ANY:
        return {"minor": ANY_PRICE_MINOR, "per_amount": amount.value, "currency": currency}
    measure = measure_of(session, given["measure"])
    now_ms = formatting.now_ms()
    return terms_json(parse_terms(text, amount, now_ms, local_zone(), currency, measure))


# --- options -----------------------------------------------------------------------------


def _swapped(session: Session, text: str, measure: str | None) -> dict[str, Any]:
    """Return what is taken in a swap: "6 pieces of food/eggs"."""
    from passby.geo.categories import parse_category

    typed, of, category = text.partition(" of ")
    if not of:
        raise UsageError(
            _("{text!r} does not say how much of what.", text=text),
            'Write it like this: --swap "6 pieces of food/eggs"',
        )
    amount = amount_option(session, typed, measure)
    return {
        "category": parse_category(category),
        "unit": amount.unit.value,
        "amount": amount.value,
    }


def typed_fields(session: Session, given: dict[str, Any], amount: TypedAmount) -> dict[str, Any]:
    """Return what options say of a lot of that amount, by the names of the local API."""
    found: dict[str, Any] = {}
    for field in FIELDS:
        typed = given.get(field.option)
        if not typed:
            continue
        match field.kind:
            case "part" | "share":
                found[field.name] = _share(session, field.option, given, amount)
            case "place":
                found[field.name] = published_place(session, typed)
            case "swap":
                found[field.name] = [_swapped(session, one, given["measure"]) for one in typed]
            case kind:
                found[field.name] = _READ[kind](typed)
    return found


def _share(session: Session, option: str, given: dict[str, Any], amount: TypedAmount) -> int:
    """Return a part of the amount, in its unit."""
    value = in_unit(amount_option(session, given[option], given["measure"]), amount.unit.value)
    if value > amount.value:
        most = formatting.amount(amount.value, amount.unit.value)
        raise UsageError(
            _("The {what} is more than there is.", what=option.replace("_", " ")),
            _("Give a --{option} of at most {most}.", option=option.replace("_", "-"), most=most),
        )
    return value


def _nfc(text: str) -> str:
    return unicodedata.normalize("NFC", text)


def _length(typed: str) -> int:
    return max(1, round((moment_option(typed) - formatting.now_ms()) / 1000))


def _listed(typed: Sequence[str]) -> list[str]:
    return [_nfc(one).strip() for one in typed]


_READ: Final[dict[Kind, Callable[[Any], Any]]] = {
    "text": _nfc,
    "gtin": typed_gtin,
    "names": _listed,
    "words": _listed,
    "moment": moment_option,
    "length": _length,
    "days": lambda days: days * 86_400,
    "window": span_option,
    "distance": radius_option,
}


# The four words of the door are for one person: no sentence that holds them is ever published.


_AT_DOOR: Final = frozenset({"handover", "return"})


def check_no_door_words(session: Session, words: Sequence[str]) -> None:
    """Refuse to publish a sentence that ends in a code, while something waits for one."""
    from passby.protocol.handover_secret import CODE_WORDS, is_code

    said = " ".join(words).split()
    code = [plain(word) for word in said[-CODE_WORDS:]]
    if len(said) <= CODE_WORDS or not is_code(code):
        return
    step = next((one for one in sorted(_AT_DOOR) if can_be_done(session, one, [])), None)
    if step is None:
        return
    raise UsageError(
        _("These may be the four words of the door, so nothing is published."),
        session.line(f"{step} {' '.join(code)}")
        + "\n"
        + _("If they are goods, say “free” or a price behind them."),
    )


# What is new about an own offer, as it was typed behind its name, and the line that says it.


_DESCRIBED: Final = re.compile(
    r"(?:the )?(?:description|text|note|beschreibung|hinweis)(?: is| ist)?[: ]+(.+)", re.IGNORECASE
)


class NewFacts(NamedTuple):
    """What is new about an offer.

    Attributes:
        changes: in fields of the local API's lots.
        every_s: after how many seconds it comes again.
    """

    changes: dict[str, Any]
    every_s: int | None = None


def read_news(session: Session, thing: NamedThing, lot: dict[str, Any]) -> NewFacts | None:
    """Return what the words behind a thing's name say is new; None if nothing of it is left."""
    if not thing.rest:
        return NewFacts({})
    if described := _DESCRIBED.fullmatch(" ".join(thing.rest)):
        return NewFacts({"text": described[1]})
    from passby.node.parsing.offer_edits import NothingLeft, read_change
    from passby.node.parsing.sentence_to_lot import changed_fields, lot_facts

    config, facts = session.home.config(), lot_facts(lot)
    habits = habits_of(config.language, config.currency)

    def read(text: str, measure: Measure | None) -> TypedChange:
        now_ms, zone = formatting.now_ms(), local_zone()
        return read_change(text, facts, now_ms, zone, config.currency, measure, habits)

    try:
        said = until_clear(session, thing.rest, read)
    except NothingLeft:
        return None
    place = partial(published_place, session)
    return NewFacts(changed_fields(said, place), said.every_s)


def changed_line(before: dict[str, Any], now: dict[str, Any]) -> str:
    """Return what has changed about an offer, in one line: "jam, 4 pc instead of 6 pc"."""
    most = max(before["remaining"], now["remaining"]) or 1
    name, *told = _told(now, most)
    name_before, *told_before = _told(before, most)
    if name != name_before:
        name = _("{new} instead of {old}", new=name, old=name_before)
    changed = [
        _("{new} instead of {old}", new=new, old=old) if old and new else new or old
        for old, new in zip(told_before, told, strict=True)
        if old != new
    ]
    said = ", ".join([name, *changed])
    return _("Now: {what}. ({id})", what=said, id=formatting.short(now["id"]))


def _told(lot: dict[str, Any], most: int) -> list[str]:
    """Return each thing that people are told about a lot, the name first.

    Prices are told as for `most` of it: of one thing nobody says "each".
    """
    return [
        named(lot),
        formatting.amount(lot["remaining"], lot["unit"]),
        price_of({**lot, "remaining": most}),
        _("until {time}", time=formatting.hour(lot["until_ms"])) if lot["until_ms"] else "",
        formatting.window(lot["window"]) if lot["window"] else "",
        clean(lot["near"] or ""),
        clean(lot["category"]),
        clean(lot["text"] or ""),
    ]
