"""Totals of acquired and disposed items, in kilograms and pieces."""

from __future__ import annotations

from hypothesis import given
from hypothesis import strategies as st

from passby.node.features.items.acquisition_disposal_totals import (
    AccountEntry,
    AccountFigure,
    Fate,
    account,
    entries_of,
)
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import ItemEventKind, LifeStep, next_step
from passby.protocol.units import Unit

FLUID = Product(name="Brake fluid", unit=Unit.MILLILITRE, grams=1000)
BIKE = Product(name="Bike", grams=15_000)
YEAR_MS = 1000
SALT = bytes(16)
LEAVING = {Fate.USED, Fate.RECYCLED, Fate.WASTED, Fate.HANDED_ON}


def history_of(
    product: Product, amount: int, *later: tuple[int, ItemEventKind, int]
) -> list[LifeStep]:
    """Return an item history that starts in year 1, followed by events in given years."""
    steps = [next_step(None, YEAR_MS, ItemEventKind.REGISTERED, product, SALT, amount=amount)]
    for year, kind, much in later:
        at_ms = year * YEAR_MS
        steps.append(next_step(steps[-1].id, at_ms, kind, Detail(), SALT, amount=much))
    return steps


def entries(*lives: list[LifeStep], now: int = 3, is_whole: bool = False) -> list[AccountEntry]:
    return [
        entry
        for number, steps in enumerate(lives)
        for entry in entries_of(
            bytes([number]), steps, lambda ms: ms // YEAR_MS, now * YEAR_MS, is_whole=is_whole
        )
    ]


def test_a_partial_amount_has_a_proportional_weight() -> None:
    found = account(
        entries(
            history_of(FLUID, 1000, (2, ItemEventKind.USED, 250), (3, ItemEventKind.WASTED, 50))
        )
    )
    assert {year: figures[Fate.KEPT].grams for year, figures in found.items()} == {
        1: 1000,
        2: 750,
        3: 700,
        None: 700,
    }
    assert found[2][Fate.USED] == AccountFigure(grams=250, pieces=1, things=1)
    assert found[None][Fate.WASTED].grams == 50


def test_items_without_a_weight_are_counted_in_pieces() -> None:
    cups = history_of(Product(name="Cups"), 6, (1, ItemEventKind.RECYCLED, 2))
    found = account(entries(cups, history_of(BIKE, 1)))[None]
    assert found[Fate.KEPT] == AccountFigure(15_000, 5, 4, things=2, unweighed_things=1)
    assert found[Fate.RECYCLED] == AccountFigure(0, 2, 2, things=1, unweighed_things=1)


def test_an_item_repaired_twice_in_a_year_counts_once() -> None:
    bike = history_of(BIKE, 1, (2, ItemEventKind.REPAIRED, 0), (2, ItemEventKind.PART_IN, 0))
    found = account(entries(bike))
    assert found[2][Fate.MENDED] == AccountFigure(grams=15_000, pieces=1, things=1)
    assert sum(entry.fate is Fate.MENDED for entry in entries(bike)) == 2


def test_a_received_item_counts_from_the_date_of_receipt() -> None:
    bike = history_of(BIKE, 1, (1, ItemEventKind.REPAIRED, 0), (2, ItemEventKind.RECEIVED, 1))
    found = account(entries(bike))
    assert sorted(year for year in found if year) == [2, 3]
    assert found[None][Fate.CAME].pieces == 1
    assert not found[None][Fate.MENDED].pieces
    whole = account(entries(bike, is_whole=True))[None]
    assert (whole[Fate.MENDED].pieces, whole[Fate.HANDED_ON].pieces) == (1, 1)


def test_a_lost_item_is_not_in_use_until_it_is_found() -> None:
    found = account(
        entries(history_of(BIKE, 1, (2, ItemEventKind.LOST, 0), (3, ItemEventKind.FOUND, 0)))
    )
    kept = {year: (f[Fate.KEPT].pieces, f[Fate.LOST].pieces) for year, f in found.items()}
    assert kept == {1: (1, 0), 2: (0, 1), 3: (1, 0), None: (1, 0)}


@given(
    st.lists(
        st.tuples(
            st.sampled_from(
                [
                    ItemEventKind.USED,
                    ItemEventKind.RECYCLED,
                    ItemEventKind.WASTED,
                    ItemEventKind.HANDED_ON,
                ]
            ),
            st.integers(1, 20),
        ),
        max_size=5,
    ),
    st.integers(1, 99),
)
def test_kept_and_disposed_amounts_add_up_to_the_acquired_amount_and_weight(
    gone: list[tuple[ItemEventKind, int]], off: int
) -> None:
    """Totals must also add up if the item was split into two parts with a shared history."""
    steps = history_of(FLUID, 200, *((2, kind, much) for kind, much in gone))
    refs = {"prev": steps[-1].id, "at_ms": 2 * YEAR_MS, "said": Detail(), "salt": SALT}
    left = next_step(kind=ItemEventKind.SPLIT, amount=off, **refs)
    new = next_step(kind=ItemEventKind.SPLIT_OFF, amount=off, **refs)
    found = [
        entry
        for entry in entries([*steps, left], [*steps, new])
        if entry.fate in LEAVING or (entry.fate is Fate.KEPT and entry.year is None)
    ]
    assert sum(entry.amount for entry in found) == 200
    assert sum(entry.grams or 0 for entry in found) == 1000
