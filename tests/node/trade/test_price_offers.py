"""Offers and counter-offers end in a trade at the agreed price, and leave the listing as it is."""

from __future__ import annotations

from collections.abc import AsyncIterator
from datetime import UTC

import pytest
from tests.node.trade.two_traders import Pair, two_traders

from passby.node.api.messages import QuoteBody
from passby.node.web.trade_view import trade_view
from passby.protocol.errors import LocalError, RefusedError, UsageError


@pytest.fixture
async def pair() -> AsyncIterator[Pair]:
    async with two_traders() as traders:
        yield traders


async def _replacement(pair: Pair, request: str, price: str) -> str:
    """Check that both sides link `request` to a live trade at `price`, and return its id."""
    live = ""
    for trader, who in ((pair.ben, "Anna"), (pair.anna, "You")):
        old = await trader.wait_for_trade(request, lambda shown: shown["replaced_by"])
        assert old["replaced_by"] is not None
        live = old["replaced_by"]["id"]
        new = await trader.wait_for_state(live, "CONFIRMED")
        assert new["replaces"] == request
        assert new["legs"][0]["handover_until_ms"] == old["legs"][0]["handover_until_ms"]
        for words in (new["price_note"], trader.trades.trade(request)["status_note"]):
            assert str(words).startswith(f"{who} accepted at")
            assert str(words).endswith(price)
        assert [thread["trade"] for thread in trader.threads.all()["threads"]] == [live]
        assert trader.node.trading.failed_trades.lately() == []
        assert trader.offers.offers()["offers"] == []
    return live


@pytest.mark.slow
async def test_a_counter_offer_becomes_the_signed_price(pair: Pair, monkeypatch) -> None:
    monkeypatch.setattr("passby.node.api._delivery_wait._WAIT_S", 0)  # return before Anna answers
    anna, ben, __ = pair
    lot = await pair.listed(4500, amount=2)
    with pytest.raises(UsageError, match="less than"):
        await ben.offers.make(4500, lot=lot.hex(), amount=1)
    await ben.offers.make(3500, lot=lot.hex(), amount=1)
    offer = await anna.wait_for_price_offer("pending", 3500)
    with pytest.raises(UsageError, match="more than"):
        await anna.offers.counter(offer["id"], 3500)
    await anna.offers.counter(offer["id"], 4000)
    with pytest.raises(RefusedError, match="answered"):
        await anna.offers.accept(offer["id"])
    counter = await ben.wait_for_price_offer("countered", 4000)
    trade = (await ben.offers.accept(counter["id"]))["trade"]
    assert trade is not None
    pending = ben.trades.trade(trade)
    assert (pending["state"], pending["price_note"]) == ("PROPOSED", "You accepted at €40")
    assert (
        trade_view(pending, ben.node.clock(), UTC).waits
        == "This trade will be confirmed as soon as Anna is online."
    )
    with pytest.raises(RefusedError, match="answered"):
        await ben.offers.accept(counter["id"])
    for trader in (anna, ben):
        assert (await trader.wait_for_state(trade, "CONFIRMED"))["legs"][0]["total_minor"] == 4000
        assert trader.offers.offers()["offers"] == []
        assert (listing := trader.node.market.offers.get(lot))
        assert listing.price.minor == 4500


async def test_either_side_can_decline_and_the_buyer_can_offer_again(pair: Pair) -> None:
    anna, ben, __ = pair
    lot = await pair.listed(4500)
    await ben.offers.make(2000, lot=lot.hex())
    await anna.offers.decline((await anna.wait_for_price_offer("pending", 2000))["id"])
    assert not (await ben.wait_for_price_offer("declined", 2000))["your_turn"]
    await ben.offers.make(3000, lot=lot.hex())
    await anna.offers.counter((await anna.wait_for_price_offer("pending", 3000))["id"], 4200)
    await ben.offers.decline((await ben.wait_for_price_offer("countered", 4200))["id"])
    await anna.wait_for_price_offer("declined", 4200)
    assert ben.messages.quotes()["quotes"] == []


@pytest.mark.slow
@pytest.mark.parametrize("answer", ["accept", "quote", "counter"])
async def test_agreeing_on_a_new_price_replaces_the_pending_request_with_a_new_trade(
    pair: Pair, answer: str
) -> None:
    anna, ben, __ = pair
    lot = await pair.listed(4500)
    request = await ben.propose(lot, handover_until_ms=ben.node.clock() + 86_400_000)
    await anna.wait_for_state(request, "PROPOSED")
    await ben.offers.make(3500, trade=request)
    offer = await anna.wait_for_price_offer("pending", 3500)
    assert (offer["trade"], anna.trades.trade(request)["needs_reply"]) == (request, True)
    if answer == "accept":
        await anna.offers.accept(offer["id"])
    elif answer == "quote":  # as `passby accept BID` does
        await anna.messages.quote(QuoteBody(lot.hex(), lot.hex(), 3500))
    else:
        await anna.offers.counter(offer["id"], 4000)
        await ben.offers.accept((await ben.wait_for_price_offer("countered", 4000))["id"])
    await _replacement(pair, request, "40" if answer == "counter" else "35")


@pytest.mark.slow
async def test_after_a_price_cut_the_request_links_to_its_replacement_trade(pair: Pair) -> None:
    anna, ben, __ = pair
    lot = await pair.listed(4500)
    request = await ben.propose(lot)
    await anna.wait_for_state(request, "PROPOSED")
    price = {"minor": 4000, "per_amount": 1, "currency": "EUR"}
    await anna.node.own_offers.change(lot, {"price": price})
    await anna.step(request, "accept")
    await _replacement(pair, request, "40")


async def test_a_seller_who_offered_a_lower_price_can_no_longer_accept_the_original_request(
    pair: Pair,
) -> None:
    anna, ben, __ = pair
    request = await ben.propose(await pair.listed(4500))
    await anna.wait_for_state(request, "PROPOSED")
    await ben.household.stop()
    await anna.offers.make(4000, trade=request)
    with pytest.raises(LocalError, match="new price"):
        await anna.step(request, "accept")
    assert not anna.trades.trade(request)["legs"][0]["reserved"]


@pytest.mark.slow
async def test_a_sellers_higher_price_replaces_a_request_only_once_the_buyer_accepts_it(
    pair: Pair,
) -> None:
    anna, ben, __ = pair
    request = await ben.propose(await pair.listed(4500))
    await anna.wait_for_state(request, "PROPOSED")
    await anna.offers.make(5000, trade=request)
    counter = await ben.wait_for_price_offer("countered", 5000)
    assert ben.open_trades() == [request]
    await ben.offers.accept(counter["id"])
    await _replacement(pair, request, "50")


async def test_a_cancelled_request_is_not_shown_as_replaced_by_an_identical_request(
    pair: Pair,
) -> None:
    lot = await pair.listed(4500, amount=2)
    first, __ = [await pair.ben.propose(lot, amount=1) for __ in range(2)]
    assert (await pair.ben.step(first, "cancel"))["replaced_by"] is None


async def test_a_price_offer_for_an_edited_listing_tells_the_buyer_which_other_terms_changed(
    pair: Pair,
) -> None:
    anna, ben, __ = pair
    lot = await pair.listed(4500, lent_s=7 * 86_400)
    request = await ben.propose(lot)
    await anna.wait_for_state(request, "PROPOSED")
    await anna.node.own_offers.change(lot, {"lent_s": 2 * 86_400, "deposit_minor": 900})
    await anna.offers.make(4000, trade=request)
    assert (await ben.wait_for_price_offer("accepted", 4000))["changes"] == [
        "“Chair” requires a deposit of 9.00 EUR.",
        "“Chair” can now only be borrowed for 2 days.",
    ]
    assert ben.open_trades() == [request]


@pytest.mark.slow
async def test_two_identical_requests_each_get_their_own_replacement_trade_at_a_lower_price(
    pair: Pair,
) -> None:
    anna, ben, __ = pair
    lot = await pair.listed(4500, amount=2)
    requests = [await ben.propose(lot, amount=1) for __ in range(2)]
    replacements = set()
    for request in requests:
        await anna.wait_for_state(request, "PROPOSED")
        await anna.offers.make(4000, trade=request)
        replacement = (await ben.wait_for_state(request, "CANCELLED"))["replaced_by"]
        assert replacement is not None
        replacements.add(replacement["id"])
    totals = [ben.trades.trade(trade)["legs"][0]["total_minor"] for trade in replacements]
    assert totals == [4000, 4000]
