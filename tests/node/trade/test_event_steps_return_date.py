"""A borrower suggests a return date with the request, and it applies once the lender agrees."""

import json
from unittest.mock import patch

import pytest
from tests.node.strangers import notification_texts, online_session, publish_offer, simulated_test
from tests.node.trade.devices import (
    CHAIR,
    linked_device,
    sync_in_turns,
    take_step,
    trade_json,
    trades_api,
)
from tests.node.trade.two_traders import two_traders

from passby.node.api.trades import ProposeBody
from passby.node.storage._intents import Intents
from passby.node.trade._event_steps import EventSteps
from passby.protocol.errors import Exit, LocalError, RefusedError, UsageError

DAY_MS = 86_400_000
WEEK_S = 7 * 86_400


@pytest.fixture
async def pair():
    async with two_traders() as traders:
        yield traders


async def _requested(pair, days):
    lot = await pair.listed(500, lent_s=WEEK_S)
    return_ms = pair.street.clock() + days * DAY_MS
    trade = await pair.ben.propose(lot, return_by_ms=return_ms)
    seen = await pair.anna.wait_for_trade(trade, lambda shown: shown["return_date"])
    assert seen["return_date"] == {"agreed_ms": None, "suggested_ms": return_ms, "by_you": False}
    assert "The fee for the whole loan is €5." in seen["view"]["notes"][0]
    assert seen["legs"][0]["handover_until_ms"] <= return_ms
    return trade, return_ms


async def _due_dates(pair, trade):
    for trader in (pair.anna, pair.ben):
        await trader.wait_for_state(trade, "CONFIRMED")
    await pair.hand_over(trade)
    return {trader.trades.trade(trade)["legs"][0]["back_by_ms"] for trader in pair[:2]}


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("days", [2, 10])
async def test_an_accepted_return_date_replaces_the_listed_loan_period(pair, days):
    trade, return_ms = await _requested(pair, days)
    await pair.anna.step(trade, "accept", return_by_ms=return_ms)
    await pair.ben.wait_for_trade(trade, lambda shown: shown["return_date"]["agreed_ms"])
    assert await _due_dates(pair, trade) == {return_ms}
    folded = pair.anna.household.trade(bytes.fromhex(trade))
    assert pair.anna.node.trading.agreements.extended_until_ms(folded) == return_ms
    with pytest.raises(RefusedError, match="before the pickup"):
        await pair.ben.step(trade, "return-date", until_ms=return_ms + DAY_MS)


@pytest.mark.slow
async def test_accepting_a_loan_without_the_suggested_return_date_keeps_the_listed_period(pair):
    trade, return_ms = await _requested(pair, 10)
    accepted = await pair.anna.step(trade, "accept")
    assert [prompt["value"] for prompt in accepted["view"]["prompts"] if prompt["awaited"]] == [
        return_ms
    ]
    (due_ms,) = await _due_dates(pair, trade)
    assert due_ms == pair.anna.trades.trade(trade)["legs"][0]["handed_over_ms"] + WEEK_S * 1000


@pytest.mark.slow
async def test_the_requested_return_date_is_kept_when_the_loan_is_accepted_at_a_new_price(pair):
    trade, return_ms = await _requested(pair, 10)
    lot = bytes.fromhex(pair.anna.trades.trade(trade)["legs"][0]["lot"])
    price = {"minor": 300, "per_amount": 1, "currency": "EUR"}
    await pair.anna.node.own_offers.change(lot, {"price": price})
    repriced = (await pair.anna.step(trade, "accept", return_by_ms=return_ms))["id"]
    assert repriced != trade
    assert await _due_dates(pair, repriced) == {return_ms}
    folded = pair.anna.household.trade(bytes.fromhex(repriced))
    assert pair.anna.node.trading.rescheduler.back_by_ms(folded, folded.legs[0]) == return_ms


async def test_a_loan_request_with_an_impossible_return_date_is_not_sent(pair):
    sale, loan = await pair.listed(500), await pair.listed(500, lent_s=WEEK_S)
    tomorrow = pair.street.clock() + DAY_MS
    with pytest.raises(RefusedError, match="borrowed item"):
        await pair.ben.propose(sale, return_by_ms=tomorrow)
    with pytest.raises(UsageError, match="within the next year"):
        await pair.ben.propose(loan, return_by_ms=tomorrow - 2 * DAY_MS)
    with pytest.raises(UsageError, match="before the pickup"):
        await pair.ben.propose(loan, return_by_ms=tomorrow, handover_until_ms=tomorrow + DAY_MS)
    assert pair.ben.open_trades() == []


@pytest.mark.slow
@simulated_test
async def test_a_lender_can_accept_the_return_date_from_a_second_device(world, ann, ben):
    phone = await linked_device(world, ann)
    lot = await publish_offer(ann, **CHAIR, lent_s=WEEK_S)
    async with online_session(ben):
        return_ms = ben.node.clock() + 10 * DAY_MS
        body = ProposeBody(lot.hex(), return_by_ms=return_ms)
        trade = bytes.fromhex((await trades_api(ben).propose(body))["id"])
    await sync_in_turns(ann, rounds=1)
    async with online_session(phone):
        assert "Suggested return date" in " ".join(notification_texts(phone))
        with pytest.raises(LocalError, match="once that device is online"):
            await take_step(phone, trade, "accept", return_by_ms=return_ms)
        assert trade_json(phone, trade)["return_date"]["agreed_ms"] is None

    async def run_forwarded(path, body):
        await take_step(ann, trade, path.rpartition("/")[2], **json.loads(body))
        return 200, b"{}"

    async with online_session(ann) as node:
        node.device_rpc.serve(run_forwarded)
    await sync_in_turns(ben, phone, rounds=1)
    for device in (ann, ben, phone):
        assert trade_json(device, trade)["return_date"]["agreed_ms"] == return_ms


@pytest.mark.slow
async def test_a_failed_acceptance_leaves_the_suggested_return_date_unagreed(pair):
    trade, return_ms = await _requested(pair, 10)
    lot = bytes.fromhex(pair.anna.trades.trade(trade)["legs"][0]["lot"])
    await pair.anna.node.own_offers.pause(lot)
    with pytest.raises(RefusedError):
        await pair.anna.step(trade, "accept", return_by_ms=return_ms)
    assert pair.anna.trades.trade(trade)["return_date"]["agreed_ms"] is None
    assert len(pair.anna.node.messenger.trade_events.of(bytes.fromhex(trade))) == 1


@pytest.mark.slow
async def test_an_acceptance_with_an_impossible_date_reserves_nothing(pair):
    trade, _return_ms = await _requested(pair, 10)
    with pytest.raises(UsageError, match="within the next year"):
        await pair.anna.step(trade, "accept", return_by_ms=1)
    assert pair.anna.trades.trade(trade)["state"] == "PROPOSED"


@pytest.mark.slow
async def test_the_return_date_of_an_interrupted_loan_request_is_sent_on_recovery(pair):
    lot, return_ms = await pair.listed(500, lent_s=WEEK_S), pair.street.clock() + DAY_MS
    disk_full = LocalError("The disk is full.", exit_code=Exit.IO)
    with patch.object(EventSteps, "take", side_effect=disk_full), pytest.raises(LocalError):
        await pair.ben.propose(lot, return_by_ms=return_ms)
    await pair.ben.node.part(Intents)._recover()
    (trade,) = pair.ben.node.trading.trade_service.open_trades()
    assert pair.ben.trades.trade(trade.id.hex())["return_date"]["suggested_ms"] == return_ms
