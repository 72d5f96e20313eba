"""Amounts, places and times as people type them, read with the settings of this home."""

from __future__ import annotations

import re
import time
import unicodedata
from contextlib import suppress
from typing import TYPE_CHECKING, Final, NamedTuple, cast

import click

from passby.node.parsing.ids import SHOWN_DIGITS, is_surely_id
from passby.node.parsing.times import local_zone, parse_until, parse_window, zone_name
from passby.protocol.errors import LocalError, UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from passby.node.cli.framework import F, Session
    from passby.node.home.named_places import TypedPlace
    from passby.node.parsing.amounts import AmbiguousMeasure, Measure, TypedAmount
    from passby.node.parsing.prices import TypedPrice

measure_option = click.option(
    "--measure",
    type=click.Choice(["us", "imperial"]),
    help="Which quarts, pints and gallons you mean.",
)


def limit_option(default: int, most: int = 1000) -> Callable[[F], F]:
    """Return the option that says how many lines a list has at most."""
    return click.option(
        "--limit",
        type=click.IntRange(1, most),
        default=default,
        show_default=True,
        metavar="N",
        help="How many to show at most.",
    )


text_option = click.option(
    "--text", metavar="TEXT", help="A message to go with it. Only the other side reads it."
)


def measure_of(session: Session, told: str | None) -> Measure | None:
    """Return which quarts are meant: as typed now, else as in the settings."""
    return cast("Measure | None", told or session.home.config().measure)


def typed_gtin(text: str) -> str:
    """Return the product code in `text`."""
    from passby.node.parsing.gtin import product_gtin

    found = product_gtin(text)
    if found is None:
        raise UsageError(
            _("{text} is a shop's own number: elsewhere it is another product.", text=text),
            "Leave it out, or give the number that the maker has printed.",
        )
    return found


def amount_option(session: Session, text: str, told: str | None) -> TypedAmount:
    """Return the amount in `text`. Asks once which quart is meant, and keeps the answer."""
    from passby.node.parsing.amounts import AmbiguousMeasure, parse_amount

    try:
        return parse_amount(text, measure_of(session, told))
    except AmbiguousMeasure as error:
        return parse_amount(text, cast("Measure", ask_measure(session, error)))


def ask_measure(session: Session, error: AmbiguousMeasure) -> str:
    """Return which quarts the person means, and keep the answer."""
    if not session.can_ask:
        raise error
    click.echo(error.message)
    told: str = click.prompt("Which do you mean?", type=click.Choice(["us", "imperial"]))
    change(session, "measure", told)
    return told


def in_unit(amount: TypedAmount, unit: str) -> int:
    """Return how many base units `amount` has; it must be in `unit`."""
    from passby.node.parsing.amounts import show_amount
    from passby.protocol.units import SYMBOL, Unit

    if amount.unit.value != unit:
        symbol = SYMBOL[Unit(unit)] if unit in list(Unit) else unit
        raise UsageError(
            _(
                "{amount} is not counted in {symbol}.",
                amount=show_amount(amount),
                symbol=symbol,
            ),
            _("Give it in {symbol}.", symbol=symbol),
        )
    return amount.value


def moment_option(text: str) -> int:
    """Return a moment in the future, Unix milliseconds."""
    return parse_until(text, time.time_ns() // 1_000_000, local_zone())


def span_option(text: str) -> dict[str, int]:
    """Return a span of time in the form of the local API."""
    window = parse_window(text, time.time_ns() // 1_000_000, local_zone())
    return {"from_ms": window.from_ms, "until_ms": window.until_ms}


def exact_place(text: str) -> list[float]:
    """Return latitude and longitude as exactly as typed, or the centre of a cell."""
    from passby.geo.cells import centre_of, parse_place

    cell = parse_place(text)
    try:
        latitude, longitude = (float(part) for part in text.replace(",", " ").split())
    except ValueError:
        return list(centre_of(cell))
    return [latitude, longitude]


def radius_option(text: str) -> int:
    """Return metres: "2km", "800 m", "800"."""
    from passby.node.parsing.amounts import parse_amount
    from passby.protocol.units import Unit

    if text.strip().isdecimal():
        return int(text)
    return in_unit(parse_amount(text), Unit.METRE.value)


# Places as people type them: what was understood, and what others learn of it.


def place_option(session: Session, text: str) -> TypedPlace:
    """Return the place in `text`: an own name, a town, a postcode, degrees or a cell.

    On a terminal it asks which place is meant, and keeps the answer for "school" and the like.
    """
    from passby.node.home.named_places import OwnPlaces, UnnamedPlaceError

    places = OwnPlaces.of(session.home)
    name = ""
    while True:
        try:
            found = places.find(text)
        except UsageError as error:
            if not session.can_ask:
                raise
            click.echo(f"{error.message} {session.addressed(error.hint)}")
            if isinstance(error, UnnamedPlaceError):
                name = error.name
            text = click.prompt(_("Town, postcode or degrees"))
            continue
        if name:
            places.add(name, text)
        if found.note:
            session.note(session.addressed(found.note))
        return found


def about_here() -> tuple[float, float] | None:
    """Return the town that the machine's time zone is named after; None if there is none."""
    from passby.node.home.named_places import around_zone

    return around_zone(zone_name(local_zone()))


def published_place(session: Session, text: str) -> str:
    """Return the cell of a typed place, and tell the person what others learn of it."""
    found = place_option(session, text)
    session.note(
        _("Place: {place}. Others see only an area of 0.7 km² around it.", place=found.name)
    )
    return found.cell


def home_cell(cell: str) -> str:
    """Return the cell by which a home is known, from a typed one that may be finer."""
    from passby.node.home.named_places import home_cell as known_cell

    return known_cell(cell)


def change(session: Session, key: str, value: str) -> None:
    """Change one setting in config.toml, and leave the rest of the file as it is."""
    from passby.node.home.config import read_settings, with_value

    home = session.home
    text = read_settings(home.config_path)
    typed = unicodedata.normalize("NFC", value)
    match key:
        case "currency":
            typed = typed.upper()
        case "measure" | "log_level":
            typed = typed.lower()
        case "cell" if not re.fullmatch("[0-9a-f]{15}", typed):
            typed = home_cell(published_place(session, typed))
        case _:
            pass
    home.write_config(with_value(text, key, typed))


# A price that stands in a line beside other words: `buy sofa for 45 euro`, `pay anna 40`.


_AT: Final = frozenset({"at", "for", "für", "fuer", "um", "voor", "pour", "por", "à"})


class WithPrice(NamedTuple):
    """What a line says beside its price, and the price; None where it names none."""

    rest: tuple[str, ...]
    price: TypedPrice | None
    text: str = ""


def price_in(session: Session, words: Sequence[str], *, bare: bool = False) -> WithPrice:
    """Return the price that a line names: with a currency, behind “for”, or `bare` at its end."""
    if not any(letter.isdecimal() for letter in "".join(words)):
        return WithPrice(tuple(words), None)
    from passby.node.parsing.prices import parse_price

    said, currency = tuple(words), session.home.config().currency
    behind = {at for at in range(1, len(said)) if said[at - 1].casefold() in _AT}
    for at in sorted(range(len(said)), key=lambda at: at not in behind):
        is_behind = at in behind
        for end in range(len(said), at, -1):
            text = " ".join(said[at:end])
            is_number = text.replace(" ", "").isdecimal()
            may_be_bare = bare and end == len(said) and len(text) < SHOWN_DIGITS
            if text[0].isalpha() or (is_number and not (is_behind or may_be_bare)):
                continue
            if any(map(is_surely_id, said[at:end])):
                continue
            with suppress(UsageError):
                price = parse_price(text, currency)
                rest = (*said[: at - is_behind], *said[end:])
                return WithPrice(rest, price, text)
    return WithPrice(said, None)


# What somebody wants of a thing, as a line says it: how much, at what price, and of what.


class TypedDeal(NamedTuple):
    """What a line asks for; the amount and the price are None where it names none."""

    words: tuple[str, ...]
    amount: TypedAmount | None = None
    price: TypedPrice | None = None


def deal_in(session: Session, words: Sequence[str]) -> TypedDeal:
    """Return what `2 jars of jam for 3 euro` says."""
    rest, price, _ = price_in(session, words)
    return TypedDeal(*_with_amount(session, rest), price)


def _with_amount(
    session: Session, words: tuple[str, ...]
) -> tuple[tuple[str, ...], TypedAmount | None]:
    from passby.node.parsing.quantity_phrase import take_amount

    ids = tuple(filter(is_surely_id, words))
    text = " ".join(word for word in words if word not in ids)
    if len(words) < 2 or not text:
        return words, None
    try:
        much = take_amount(text, measure_of(session, None), None)
    except LocalError:  # a quart of nobody knows which size: --amount asks
        return words, None
    rest = (*much.text.split(), *ids)
    return (rest, much.amount) if rest else (words, None)
