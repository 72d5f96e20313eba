"""A user's trade totals and outstanding payments, on real nodes."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.node.features.finances.totals import TotalsApi
from passby.protocol.trade import TradeState

DAY_MS = 24 * 3_600_000
FREE = {"minor": 0, "per_amount": 1, "currency": "EUR"}
JAM: dict[str, Any] = {
    "name": "Plum jam",
    "category": "food/jam",
    "unit": "H87",
    "amount": 3,
    "price": FREE,
}
DRILL: dict[str, Any] = {
    "name": "Drill",
    "category": "tools/drill",
    "unit": "H87",
    "amount": 1,
    "price": {"minor": 500, "per_amount": 1, "currency": "EUR"},
    "lent_s": 3600,
}


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def agreed(
    lister: Household, taker: Household, lot: bytes, amount: int | None = None, **how: Any
) -> bytes:
    await eventually(lambda: taker.has_lot(lot))
    trade = (await taker.participant.trading.trade_service.propose(lot, amount, **how)).id
    await lister.wait_for_trade(trade, TradeState.PROPOSED)
    await lister.participant.trading.trade_service.accept(trade)
    for household in (lister, taker):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    return trade


async def hand_over(lister: Household, taker: Household, trade: bytes) -> None:
    """Hand over the goods of a trade and have the buyer confirm receipt."""
    await lister.participant.trading.trade_service.handover(trade, taker.code(trade), None)
    await eventually(
        lambda: taker.participant.trading.trade_service.trade(trade).legs[0].handover is not None
    )
    await taker.participant.trading.trade_service.receive(trade, None)
    await eventually(
        lambda: (
            lister.participant.trading.trade_service.trade(trade).legs[0].goods_receipt is not None
        )
    )


async def paid(lister: Household, taker: Household, trade: bytes, minor: int | None = None) -> None:
    await lister.participant.trading.trade_service.paid(trade, minor)
    await eventually(
        lambda: (
            taker.participant.trading.trade_service.trade(trade).legs[0].money_receipt is not None
        )
    )


async def sums(
    household: Household, from_ms: int = 0, until_ms: int | None = None
) -> dict[str, Any]:
    """Return the non-zero totals, with money as {currency: minor}."""
    return nonzero_totals(
        (await TotalsApi(household.participant).totals(from_ms, until_ms))["sums"]
    )


def nonzero_totals(found: dict[str, Any]) -> dict[str, Any]:
    money = {
        kind: {one["currency"]: one["minor"] for one in found[kind]}
        for kind in ("earned", "spent", "saved")
    }
    counts = {kind: count for kind, count in found["counts"].items() if kind not in money}
    shown = {**money, **counts, "uncompared": found["uncompared"]}
    return {kind: value for kind, value in shown.items() if value}


async def owed(household: Household) -> list[tuple[bool, int, bool, str]]:
    found = await TotalsApi(household.participant).owed()
    return [
        (debt["to_you"], debt["minor"], debt["due"], " ".join(debt["command"].split()[:2]))
        for debt in found["debts"]
    ]


@pytest.mark.slow
async def test_a_payment_is_outstanding_until_the_seller_confirms_it_and_then_enters_the_totals(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await agreed(ann, ben, await ann.list(), 473)
    assert await owed(ann) == [(True, 200, False, "passby handover")]
    await hand_over(ann, ben, trade)
    assert await sums(ann) == await sums(ben) == {}
    assert await owed(ann) == [(True, 200, True, "passby receive")]
    assert await owed(ben) == [(False, 200, True, "passby trade")]
    await paid(ann, ben, trade)
    assert await owed(ann) == await owed(ben) == []
    assert await sums(ann) == {"earned": {"EUR": 200}}
    # He paid the asking price.
    assert await sums(ben) == {"spent": {"EUR": 200}, "saved": {"EUR": 0}}
    paid_ms = ann.participant.trading.trade_service.trade(trade).legs[0].money_receipt
    assert paid_ms is not None
    assert await sums(ann, paid_ms.at_ms + 1) == await sums(ann, 0, paid_ms.at_ms) == {}
    found = await TotalsApi(ann.participant).totals(0, None)
    (person,), (kind,), (deal,) = found["people"], found["kinds"], found["deals"]
    assert (person["author_name"], nonzero_totals(person["sums"])) == (
        "ben",
        {"earned": {"EUR": 200}},
    )
    assert (kind["category"], nonzero_totals(kind["sums"])) == (
        "fluids/brake-fluid",
        {"earned": {"EUR": 200}},
    )
    assert (deal["kind"], deal["amount"], deal["minor"]) == ("earned", 473, 200)


async def test_savings_are_the_original_asking_price_minus_the_amount_paid(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    cheaper = {"price": {"minor": 300, "per_amount": 946, "currency": "EUR"}}
    newer = await ann.participant.own_offers.change(lot, cheaper)
    trade = await agreed(ann, ben, ann.participant.own_offers.newest(newer))
    await hand_over(ann, ben, trade)
    await paid(ann, ben, trade)
    assert await sums(ben) == {"spent": {"EUR": 300}, "saved": {"EUR": 100}}


@pytest.mark.slow
async def test_underpaying_the_agreed_price_is_not_a_saving(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await agreed(ann, ben, await ann.list())
    await hand_over(ann, ben, trade)
    await paid(ann, ben, trade, 150)
    assert await sums(ben) == {"spent": {"EUR": 150}, "saved": {"EUR": 0}}
    assert await sums(ann) == {"earned": {"EUR": 150}}


@pytest.mark.slow
async def test_gifts_and_loans_with_a_fee_have_their_own_totals(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    gift = await agreed(ann, ben, await ann.list(**JAM), 2)
    await hand_over(ann, ben, gift)
    loan = await agreed(ann, ben, await ann.list(**DRILL))
    await hand_over(ann, ben, loan)
    assert await sums(ann) == {"gave": 1, "lent": 1}
    # The gift never had an asking price, so no saving can be computed for it.
    assert await sums(ben) == {"got": 1, "borrowed": 1, "uncompared": 2}
    code = ann.participant.trading.trade_service.return_code(
        ann.participant.trading.trade_service.trade(loan)
    )
    assert code is not None
    await ben.participant.trading.trade_service.give_back(loan, code)
    await ann.wait_for_trade(loan, TradeState.RETURNED)
    assert await owed(ann) == [(True, 500, True, "passby receive")]
    await paid(ann, ben, loan)
    assert await owed(ann) == []
    assert await sums(ann) == {"gave": 1, "lent": 1, "earned": {"EUR": 500}}


@pytest.mark.slow
async def test_a_swap_counts_once_on_each_side_and_not_as_a_gift(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    eggs = {"category": "food/eggs", "unit": "H87", "amount": 6}
    jam = await ann.list(**JAM | {"amount": 1, "swap": [eggs]})
    basket = await ben.list(**JAM | {"name": "Eggs", "category": "food/eggs", "amount": 6})
    await eventually(lambda: ann.has_lot(basket))
    trade = await agreed(ann, ben, jam, given=[(basket, 6)])
    await ben.participant.trading.trade_service.handover(trade, ann.code(trade), None)
    await eventually(
        lambda: ann.participant.trading.trade_service.trade(trade).legs[1].handover is not None
    )
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await eventually(
        lambda: ben.participant.trading.trade_service.trade(trade).legs[0].handover is not None
    )
    assert await sums(ann) == {}
    await ben.participant.trading.trade_service.receive(trade, None)
    for one in (ann, ben):
        await one.wait_for_trade(trade, TradeState.SETTLED)
        assert await sums(one) == {"swapped": 1}


@pytest.mark.slow
async def test_cancelled_and_disputed_trades_are_not_counted(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    off = await agreed(ann, ben, lot, 100)
    await ben.participant.trading.trade_service.cancel(off)
    await ann.wait_for_trade(off, TradeState.CANCELLED)
    disputed = await agreed(ann, ben, lot, 473)
    await ann.participant.trading.trade_service.handover(disputed, ben.code(disputed), None)
    await ben.wait_for_trade(disputed, TradeState.IN_CUSTODY)
    await ben.participant.trading.trade_service.receive(disputed, 400)
    await ann.wait_for_trade(disputed, TradeState.DISPUTED)
    assert await owed(ann) == await owed(ben) == []
    assert await sums(ann) == await sums(ben) == {}


@pytest.mark.slow
async def test_totals_cover_all_devices_and_keep_currencies_separate(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    phone = await lane.open("ann's phone", of=ann)
    await phone.join(ann, ben)
    await eventually(lambda: phone.author in ann.participant.web_of_trust.own)
    first = await agreed(ann, ben, await ann.list())
    dollars = {"minor": 700, "per_amount": 946, "currency": "USD"}
    second = await agreed(phone, ben, await phone.list(price=dollars))
    for lister, trade in ((ann, first), (phone, second)):
        await hand_over(lister, ben, trade)
        await paid(lister, ben, trade)
    both = {"earned": {"EUR": 400, "USD": 700}}
    for device in (ann, phone):
        api = TotalsApi(device.participant)
        await eventually(lambda device=device: _is_paid(device, first) and _is_paid(device, second))
        assert nonzero_totals((await api.totals(0, None))["sums"]) == both
    found = await TotalsApi(ben.participant).totals(0, None)
    assert nonzero_totals(found["sums"])["spent"] == both["earned"]
    # Two devices count as one person.
    assert len(found["people"]) == 1


def _is_paid(household: Household, trade: bytes) -> bool:
    found = household.trade(trade)
    return found is not None and found.legs[0].money_receipt is not None


@pytest.mark.slow
async def test_a_private_purchase_counts_in_the_totals_of_only_its_buyer_and_seller(
    lane: Street,
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    trade = await agreed(ann, ben, await ann.list())
    await hand_over(ann, ben, trade)
    await paid(ann, ben, trade)
    assert (await cem.wait_for_trade(trade, TradeState.SETTLED)).taker != ben.author
    assert await sums(ann) == {"earned": {"EUR": 400}}
    assert await sums(ben) == {"spent": {"EUR": 400}, "saved": {"EUR": 0}}
    assert await sums(cem) == {}
    assert await owed(ann) == await owed(ben) == await owed(cem) == []
    (customer,) = (await TotalsApi(ann.participant).totals(0, None))["people"]
    assert customer["author"] == ben.author.hex()
