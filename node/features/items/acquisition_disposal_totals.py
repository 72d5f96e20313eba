"""Totals, by weight and count, of the items that were acquired, kept or disposed of.

Totals can cover one item, a whole household or one maker's products. Over all time, a household's
totals balance:

    came + made = kept + lost + handed_on + used + recycled + wasted

An item that is split or merged is counted only once. The weight of a portion is its share of the
original weight in the item's description. Each total can be broken down into its entries.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from enum import StrEnum
from fractions import Fraction
from itertools import groupby
from typing import Final, NamedTuple

import msgspec

from passby.node.api.limits import API_LIST_MAX
from passby.node.features.items.inventory import Inventory, OwnThing
from passby.node.features.items.responses import (
    FigureEntryJson,
    ItemAccountJson,
    ItemFigureJson,
    ItemTotalsJson,
)
from passby.node.features.items.standards.gs1_barcodes import minted_product
from passby.node.parsing.times import from_ms, local_zone
from passby.protocol.entry import Record
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import (
    ONWARD,
    ItemEventKind,
    ItemState,
    LifeStep,
    replay_item_events,
)
from passby.protocol.text_folding import folded
from passby.protocol.units import Unit


class Fate(StrEnum):
    """A category in the statistics on what happened to items, such as repaired or recycled.

    `KEPT` and `LOST` are states at the end of a year or at present. The others are events.
    """

    MADE = "made"
    CAME = "came"
    KEPT = "kept"
    MENDED = "mended"
    HANDED_ON = "handed_on"
    USED = "used"
    RECYCLED = "recycled"
    WASTED = "wasted"
    LOST = "lost"


STANDING: Final = frozenset({Fate.KEPT, Fate.LOST})
"""The categories that are states, at the end of a year or at present, rather than dated events."""
_FATE_BY_EVENT: Final = {
    ItemEventKind.MADE: Fate.MADE,
    ItemEventKind.REGISTERED: Fate.CAME,
    ItemEventKind.USED: Fate.USED,
    ItemEventKind.RECYCLED: Fate.RECYCLED,
    ItemEventKind.WASTED: Fate.WASTED,
    ItemEventKind.HANDED_ON: Fate.HANDED_ON,
    ItemEventKind.REPAIRED: Fate.MENDED,
    ItemEventKind.PART_IN: Fate.MENDED,
}


class AccountEntry(NamedTuple):
    """One item's contribution to a lifecycle total, such as the items recycled in a year.

    Attributes:
        fate: the category of the total.
        year: the year of the total, or None for the item's present state.
        thing: the item's id.
        name: the item's name, or "" if its description is withheld.
        at_ms: the time of the event. For a state, the time of the last event before it.
        amount: the quantity, in `unit`.
        grams: the weight of that quantity, or None if unknown.
    """

    fate: Fate
    year: int | None
    thing: bytes
    name: str
    at_ms: int
    amount: int
    unit: Unit
    grams: Fraction | None


class AccountFigure(msgspec.Struct):
    """The total for one category, such as recycled, over all items.

    Attributes:
        grams: the total weight of the items whose weight is known.
        pieces: the number of pieces. An item not counted in pieces, such as a bottle of oil, is
            one.
        unweighed: how many of `pieces` have no known weight.
        things: the number of items. A box of 380 screws is one item.
        unweighed_things: how many of `things` have no known weight.
    """

    grams: int = 0
    pieces: int = 0
    unweighed: int = 0
    things: int = 0
    unweighed_things: int = 0


AccountYear = dict[Fate, AccountFigure]


def entries_of(
    thing: bytes,
    steps: Sequence[LifeStep],
    year_of: Callable[[int], int],
    now_ms: int,
    *,
    is_whole: bool = False,
) -> Iterator[AccountEntry]:
    """Yield one item's contributions to the lifecycle totals, in the order of its history.

    Args:
        thing: the item's id.
        steps: the item's complete history. See `protocol.item_events`.
        year_of: returns the calendar year of a time in Unix milliseconds.
        now_ms: the current time, up to which the item counts as kept or lost.
        is_whole: also count the item's time with previous owners. Otherwise counting starts at the
            event by which it was last received or split off.
    """
    transfer_indexes = (index for index, step in enumerate(steps) if step.event.kind in ONWARD)
    start = 0 if is_whole else max(transfer_indexes, default=0)
    initial_state = replay_item_events(steps[:start]) if start else None
    make_entry = _EntryFactory(
        thing, replay_item_events(steps[start:], initial_state).product, steps[0].event.amount
    )
    life = initial_state
    for index, step in enumerate(steps[start:], start):
        if life is not None and index > start:
            yield from _year_end_entries(
                life, steps[index - 1], step.event.at_ms, year_of, make_entry
            )
        life = replay_item_events((step,), life)
        kind, amount = step.event.kind, step.event.amount
        fate = _FATE_BY_EVENT.get(kind)
        if kind is ItemEventKind.RECEIVED:
            fate = Fate.CAME if index == start else Fate.HANDED_ON
        amount = life.amount if fate is Fate.MENDED else amount
        if fate is not None and amount:
            yield make_entry(fate, year_of(step.event.at_ms), step.event.at_ms, amount)
    if life is not None and life.amount:
        yield from _year_end_entries(life, steps[-1], now_ms, year_of, make_entry)
        fate = Fate.LOST if life.is_lost else Fate.KEPT
        yield make_entry(fate, year_of(now_ms), steps[-1].event.at_ms, life.amount)
        yield make_entry(fate, None, steps[-1].event.at_ms, life.amount)


class _EntryFactory(NamedTuple):
    thing: bytes
    product: Product | None
    whole: int

    def __call__(self, fate: Fate, year: int | None, at_ms: int, amount: int) -> AccountEntry:
        product, grams = self.product, None
        unit = Unit.PIECE if product is None else product.unit
        if product is not None and product.grams is not None:
            grams = Fraction(product.grams * amount, self.whole)
        elif unit is Unit.GRAM:
            grams = Fraction(amount)
        name = "" if product is None else product.name
        return AccountEntry(fate, year, self.thing, name, at_ms, amount, unit, grams)


def _year_end_entries(
    life: ItemState,
    last: LifeStep,
    until_ms: int,
    year_of: Callable[[int], int],
    make_entry: _EntryFactory,
) -> Iterator[AccountEntry]:
    """Count an item as kept or lost at each year end between the event `last` and `until_ms`.

    Yields one `AccountEntry` per year end.
    """
    if life.amount:
        fate = Fate.LOST if life.is_lost else Fate.KEPT
        for year in range(year_of(last.event.at_ms), year_of(until_ms)):
            yield make_entry(fate, year, last.event.at_ms, life.amount)


def account(entries: Iterable[AccountEntry]) -> dict[int | None, AccountYear]:
    """Sum the items' contributions into totals by year and category, such as recycled.

    The key None holds the all-time totals of events, and the items that are kept or lost at
    present. An item that was repaired several times counts once per total.

    Args:
        entries: the contributions to sum. Those of one item must be adjacent.
    """
    years: dict[int | None, AccountYear] = {None: {fate: AccountFigure() for fate in Fate}}
    for __, item_entries in groupby(entries, lambda entry: entry.thing):
        groups: dict[tuple[int | None, Fate], list[AccountEntry]] = {}
        for entry in item_entries:
            groups.setdefault((entry.year, entry.fate), []).append(entry)
            if entry.fate not in STANDING:
                groups.setdefault((None, entry.fate), []).append(entry)
        for (year, fate), group in groups.items():
            figures = years.setdefault(year, {category: AccountFigure() for category in Fate})
            _add_to_figure(figures[fate], group)
    return years


def _add_to_figure(figure: AccountFigure, entries: Sequence[AccountEntry]) -> None:
    """Add one item's contributions to `figure`, the total for one year and category."""
    if entries[0].fate is Fate.MENDED:
        entries = [max(entries, key=lambda entry: entry.amount)]
    pieces = sum(entry.amount for entry in entries) if entries[0].unit is Unit.PIECE else 1
    grams = [entry.grams for entry in entries if entry.grams is not None]
    figure.pieces += pieces
    figure.unweighed += 0 if grams else pieces
    # Each manufactured piece has its own serial number, so it counts as a separate item.
    item_count = pieces if entries[0].fate is Fate.MADE else 1
    figure.things += item_count
    figure.unweighed_things += 0 if grams else item_count
    figure.grams += round(sum(grams, Fraction(0)))


# The lifecycle totals as the HTTP API reports them. See `ItemsFeature.account`.

_Histories = Iterator[tuple[OwnThing, list[LifeStep]]]


async def thing_account(
    things: Inventory,
    mints: Iterable[Record],
    now_ms: int,
    year: int | None,
    thing: str | None,
    maker: str | None,
    figure: str | None,
) -> ItemAccountJson:
    """Return totals of the items that the user made, acquired, repaired and so on, as JSON.

    `mints` are the ledger records in which the user, as a maker, registered batches of serial
    numbers. See `ItemsFeature.account` for `year`, `thing`, `maker` and `figure`.
    """
    if figure is not None and figure not in set(Fate):
        raise UsageError(
            _("Unknown statistic: {name}.", name=figure[:20]),
            _("Valid values: {names}", names=", ".join(Fate)),
        )
    if thing is not None:
        selected = [things.find(thing)]
    else:
        selected = [
            item
            for item in things.every()
            if maker is None or _is_from_maker(item.life.product, maker)
        ]
    zone = local_zone()

    def year_of(at_ms: int) -> int:
        return from_ms(at_ms, zone).year

    minted = list(_mint_entries(mints, year_of, maker))

    def entries(histories: _Histories) -> Iterator[AccountEntry]:
        yield from minted
        for item, steps in histories:
            for entry in entries_of(item.id, steps, year_of, now_ms, is_whole=thing is not None):
                # The user's own products are already counted as made by their mint entry.
                if thing is not None or entry.fate is not Fate.MADE:
                    yield entry

    def count(histories: _Histories) -> tuple[dict[int | None, AccountYear], list[AccountEntry]]:
        figure_entries: list[AccountEntry] = []

        def collect_entries() -> Iterator[AccountEntry]:
            for entry in entries(histories):
                if entry.fate == figure and _counts_for_year(entry, year):
                    figure_entries.append(entry)
                yield entry

        return account(collect_entries()), figure_entries

    years, figure_entries = await things.over_lives(selected, count)
    reported_years = sorted(key for key in years if key is not None and year in {None, key})
    result: ItemAccountJson = {
        "years": [{"year": key, **_figures_json(years[key])} for key in reported_years],
        "all": _figures_json(years[None]),
    }
    if figure is not None:
        figure_entries.sort(key=lambda entry: -entry.at_ms)
        result["entries"] = [_entry_json(entry) for entry in figure_entries[:API_LIST_MAX]]
    return result


def _mint_entries(
    mints: Iterable[Record], year_of: Callable[[int], int], maker: str | None
) -> Iterator[AccountEntry]:
    """Yield a contribution to the "made" total for each batch of items that a maker registered.

    Its amount is the size of the batch. Skips batches whose description has been erased and, if
    `maker` is given, those of other makers.
    """
    for record in mints:
        if not record.payload:
            continue  # The description has been erased.
        mint, at_ms, product = record.entry.id, record.entry.at_ms, minted_product(record)
        if maker is not None and not _is_from_maker(product, maker):
            continue
        amount = record.entry.body.facts[1]
        assert isinstance(amount, int), "a mint says how many there are"
        grams = None if product.grams is None else Fraction(product.grams * amount)
        yield AccountEntry(
            Fate.MADE,
            year_of(at_ms),
            mint,
            product.name,
            at_ms,
            amount,
            Unit.PIECE,
            grams,
        )


def _is_from_maker(product: Product | None, maker: str) -> bool:
    """Return whether `maker` is a product's brand name or the hex key of its maker."""
    if product is None:
        return False
    key = "" if product.maker is None else product.maker.hex()
    return folded(maker) in {folded(product.brand or ""), key}


def _counts_for_year(entry: AccountEntry, year: int | None) -> bool:
    """Return whether an item's contribution counts in `year`, or in all-time totals if None."""
    return entry.year == year or (year is None and entry.fate not in STANDING)


def _figures_json(totals: AccountYear) -> ItemTotalsJson:
    return {
        "made": _figure_json(totals[Fate.MADE]),
        "came": _figure_json(totals[Fate.CAME]),
        "kept": _figure_json(totals[Fate.KEPT]),
        "mended": _figure_json(totals[Fate.MENDED]),
        "handed_on": _figure_json(totals[Fate.HANDED_ON]),
        "used": _figure_json(totals[Fate.USED]),
        "recycled": _figure_json(totals[Fate.RECYCLED]),
        "wasted": _figure_json(totals[Fate.WASTED]),
        "lost": _figure_json(totals[Fate.LOST]),
    }


def _figure_json(figure: AccountFigure) -> ItemFigureJson:
    return {
        "grams": figure.grams,
        "pieces": figure.pieces,
        "unweighed": figure.unweighed,
        "things": figure.things,
        "unweighed_things": figure.unweighed_things,
    }


def _entry_json(entry: AccountEntry) -> FigureEntryJson:
    return {
        "thing": entry.thing.hex(),
        "name": entry.name,
        "at_ms": entry.at_ms,
        "amount": entry.amount,
        "unit": entry.unit.value,
        "grams": None if entry.grams is None else round(entry.grams),
    }
