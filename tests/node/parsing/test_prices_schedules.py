"""Price schedules: typed text becomes (time, price) knots that every node interpolates."""

from __future__ import annotations

from datetime import UTC

import pytest

from passby.node.cli import formatting
from passby.node.market.listing import draft_of, read_listed
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.prices import parse_terms
from passby.protocol.errors import UsageError
from passby.protocol.payloads import Offer, decode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

NOW_MS = 1_800_000_000_000
DAY_MS = 86_400_000
EGGS = TypedAmount(6, Unit.PIECE)


def terms(text: str, amount: TypedAmount = EGGS) -> Price:
    return parse_terms(text, amount, NOW_MS, UTC, "EUR")


def test_a_price_falling_to_zero_is_halved_at_half_time() -> None:
    price = terms("4EUR falling to 0 by 2 days")
    assert price.knots == ((NOW_MS, 400), (NOW_MS + 2 * DAY_MS, 0))
    assert price.minor_at(NOW_MS + DAY_MS) == 200
    assert price.minor_at(NOW_MS + 9 * DAY_MS) == 0


@pytest.mark.parametrize(
    "text", ["4 Euro, fällt bis 2 Tage auf 1 Euro", "4 Euro fallend auf 1 Euro bis 2 Tage"]
)
def test_a_falling_price_is_parsed_in_german(text: str) -> None:
    assert terms(text) == terms("4 euro falling to 1 euro by 2 days")


def test_a_schedule_can_start_later_and_have_several_steps() -> None:
    price = terms("4 EUR falling from 1 day to 2EUR by 2 days, then free by 4 days")
    assert price.knots == (
        (NOW_MS + DAY_MS, 400),
        (NOW_MS + 2 * DAY_MS, 200),
        (NOW_MS + 4 * DAY_MS, 0),
    )
    assert price.minor_at(NOW_MS) == 400


def test_a_schedule_uses_the_unit_of_its_first_price() -> None:
    price = terms("4EUR per l falling to 1EUR by 1 day", TypedAmount(500, Unit.MILLILITRE))
    assert (price.per_amount, price.total_minor(500, NOW_MS)) == (1000, 200)


def test_a_fixed_price_has_no_price_schedule() -> None:
    assert terms("4EUR each") == Price(400, 1, "EUR")


@pytest.mark.parametrize(
    "text",
    [
        "4EUR falling to 0",
        "4EUR falling to 0 by yesterday",
        "4EUR falling to 2EUR by 2 days, then 0 by 1 day",
        "4EUR falling to 2USD by 2 days",
        "4EUR each falling to 2EUR per l by 2 days",
        "4EUR falling to 2EUR by 1 day" + "".join(f", then 1EUR by {n} days" for n in range(2, 20)),
    ],
)
def test_an_invalid_schedule_is_rejected_with_a_hint(text: str) -> None:
    with pytest.raises(UsageError) as refused:
        terms(text)
    assert refused.value.hint


def test_the_schedule_is_in_the_signed_payload() -> None:
    knots = [[NOW_MS, 400], [NOW_MS + DAY_MS, 0]]
    listed = read_listed(
        {
            "side": "offer",
            "name": "Eggs",
            "category": "food/eggs",
            "unit": "H87",
            "amount": 6,
            "price": {"minor": 400, "per_amount": 1, "currency": "EUR", "knots": knots},
        }
    )
    payload = draft_of(listed, 0x881969531BFFFFF, NOW_MS).payload
    assert payload is not None
    assert [list(knot) for knot in decode_payload(payload, Offer).price.knots] == knots


def test_knots_whose_times_do_not_increase_are_rejected() -> None:
    price = {"minor": 4, "per_amount": 1, "currency": "EUR", "knots": [[9, 1], [9, 0]]}
    lot = {"side": "offer", "name": "A", "category": "a", "unit": "H87", "amount": 1}
    with pytest.raises(UsageError):
        draft_of(read_listed({**lot, "price": price}), 0x881969531BFFFFF, NOW_MS)


def test_the_current_and_the_final_price_are_shown(monkeypatch: pytest.MonkeyPatch) -> None:
    now_ms = formatting.now_ms()
    knots = [[now_ms - DAY_MS, 400], [now_ms + DAY_MS, 0]]
    monkeypatch.setattr(formatting, "now_ms", lambda: now_ms)
    shown = formatting.price(
        {"minor": 400, "per_amount": 1, "currency": "EUR", "knots": knots}, "H87"
    )
    assert shown.startswith("2.00 EUR each, free in ")
