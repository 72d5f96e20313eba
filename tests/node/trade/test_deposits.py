"""A deposit binds only a borrower who was shown it, and is tracked until it is paid back."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
from tests.node.trade.two_traders import Pair, Trader, two_traders

from passby.protocol.errors import ChangedError, RefusedError, UsageError


@pytest.fixture
async def pair() -> AsyncIterator[Pair]:
    async with two_traders() as traders:
        yield traders


async def _sees_deposit(trader: Trader, trade: str, state: str, *, confirmed: bool) -> list[str]:
    """Wait for a state of the deposit, and return the steps that `trader` can take."""
    shown = await trader.sees(
        trade,
        lambda shown: (
            [(deposit["state"], deposit["confirmed"]) for deposit in shown["deposits"]]
            == [(state, confirmed)]
        ),
    )
    return shown["deposits"][0]["steps"]


async def test_a_deposit_is_tracked_from_the_request_until_it_is_paid_back(pair: Pair) -> None:
    anna, ben, __ = pair
    lot = await pair.listed(0, lent_s=86_400, deposit_minor=2000)
    trade = await pair.agreed(lot, seen=[{"deposit_minor": 2000}])
    assert anna.trades.trade(trade)["legs"][0]["deposit_minor"] == 2000
    assert not ben.trades.trade(trade)["can_mark_collected"]
    with pytest.raises(RefusedError, match="after the item is returned"):
        await anna.step(trade, "deposit-returned")
    await ben.step(trade, "deposit-paid")
    assert await _sees_deposit(anna, trade, "paid", confirmed=False) == ["deposit-paid"]
    await anna.step(trade, "deposit-paid")
    assert await _sees_deposit(ben, trade, "paid", confirmed=True) == []
    await pair.give_back(await pair.hand_over(trade))
    await anna.step(trade, "putback")
    for trader in (anna, ben):
        assert await _sees_deposit(trader, trade, "to_return", confirmed=True)
        assert trader.open_trades() == [trade]
    await anna.step(trade, "deposit-returned")
    assert await _sees_deposit(ben, trade, "returned", confirmed=False) == ["deposit-returned"]
    await ben.step(trade, "deposit-returned")
    assert await _sees_deposit(anna, trade, "returned", confirmed=True) == []
    assert anna.open_trades() == ben.open_trades() == []


async def test_a_request_fails_unless_the_deposit_was_shown(pair: Pair) -> None:
    lot = await pair.listed(500, lent_s=86_400, deposit_minor=2000)
    unshown: list[list[dict[str, Any]]] = [
        [],
        [{"total_minor": 500}],
        [{"deposit_minor": None}],
        [{"deposit_minor": 1999}],
    ]
    for seen in unshown:
        with pytest.raises(ChangedError, match=r"deposit of 20\.00 EUR") as error:
            await pair.ben.propose(lot, seen=seen)
        assert error.value.now[0]["deposit_minor"] == 2000
    assert pair.ben.open_trades() == []


async def test_an_accepted_offer_also_needs_the_deposit_to_be_shown(pair: Pair) -> None:
    anna, ben, __ = pair
    lot = await pair.listed(500, lent_s=86_400, deposit_minor=2000)
    await ben.offers.make(300, lot=lot.hex())
    await anna.offers.accept((await anna.sees_offer("pending", 300))["id"])
    offer = await ben.sees_offer("accepted", 300)
    with pytest.raises(ChangedError, match="deposit"):
        await ben.offers.accept(offer["id"])
    trade = (await ben.offers.accept(offer["id"], offer["deposit_minor"]))["trade"] or ""
    assert (await anna.sees_state(trade, "CONFIRMED"))["legs"][0]["deposit_minor"] == 2000


async def test_a_proposal_without_the_deposit_waits_for_the_lender_and_owes_none(
    pair: Pair,
) -> None:
    anna, ben, __ = pair
    anna.node.desk.on_asked(lambda _trade: True)
    lot = await pair.listed(0, amount=2, lent_s=86_400, deposit_minor=2000)
    trade = (await ben.node.desk.propose(lot, 1)).id.hex()  # the payload of an older node
    await anna.household.vouch(ben.household)
    await anna.sees_state(
        await ben.propose(lot, amount=1, seen=[{"deposit_minor": 2000}]), "CONFIRMED"
    )
    assert await _sees_deposit(anna, trade, "not_agreed", confirmed=False) == []
    assert anna.trades.trade(trade)["state"] == "PROPOSED"
    assert (await anna.step(trade, "accept"))["legs"][0]["deposit_minor"] is None
    with pytest.raises(RefusedError, match="No deposit"):
        await anna.step(trade, "deposit-paid")


async def test_only_a_loan_has_a_deposit(pair: Pair) -> None:
    with pytest.raises(UsageError, match="lend"):
        await pair.listed(500, deposit_minor=2000)
