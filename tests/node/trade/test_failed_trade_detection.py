"""When a request fails, the waiting party gets one notification that explains why."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
import trio
from tests.ledger.authors import Author, hash_of
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import BRAKE_FLUID, Household, Street, street

from passby.ledger.ingest import SignatureCheck
from passby.node.market.listing import close
from passby.node.trade.failed_trade_detection import ENDINGS_KEPT_MAX, ENDINGS_SHOWN_MS
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.trade import TradeState

DAY_MS = 24 * 3_600_000
DRILL = BRAKE_FLUID | {
    "name": "Drill",
    "category": "tools",
    "unit": "H87",
    "amount": 1,
    "price": {"minor": 500, "per_amount": 1, "currency": "EUR"},
}


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


class Listener:
    """Collects a node's events about failed trades."""

    def __init__(self, household: Household) -> None:
        self._events = household.participant.events.listen()

    def pop_events(self) -> list[dict[str, Any]]:
        """Return the failed-trade events received since the last call."""
        found: list[dict[str, Any]] = []
        while True:
            try:
                event = self._events.receive_nowait()
            except trio.WouldBlock:
                return found
            if event["kind"] == "ended":
                found.append(event)

    async def next_event(self) -> tuple[str, str]:
        """Wait for a failed-trade event and return its reason and text."""
        found: list[dict[str, Any]] = []

        def has_event() -> bool:
            found.extend(self.pop_events())
            return bool(found)

        await eventually(has_event)
        (event,) = found
        return event["why"], event["text"]


async def ask(bo: Household, kim: Household, **changes: Any) -> tuple[bytes, bytes]:
    """Have Bo request one of Kim's items. Return the listing and the trade."""
    lot = await kim.list(**DRILL | changes)
    return lot, await ask_for(bo, kim, lot)


async def ask_for(bo: Household, kim: Household, lot: bytes) -> bytes:
    await eventually(lambda: bo.has_lot(lot))
    trade = (await bo.participant.trading.trade_service.propose(lot, 1)).id
    await kim.wait_for_trade(trade, TradeState.PROPOSED)
    return trade


def record_of(household: Household, lot: bytes) -> Record:
    record = household.participant.chains.reader.record(lot)
    assert record is not None
    return record


def status_messages(household: Household) -> list[str]:
    """Return the failed-trade messages that `passby status` shows."""
    return [ending.text for ending in household.participant.trading.failed_trades.lately()]


async def test_a_decline_notifies_the_buyer_once_and_not_the_seller(lane: Street) -> None:
    kim, bo = await lane.start_connected("kim", "bo")
    at_kims, at_bos = Listener(kim), Listener(bo)
    _, trade = await ask(bo, kim)
    await kim.participant.trading.trade_service.cancel(trade)
    said = "kim declined your request for “Drill”."
    assert await at_bos.next_event() == ("declined", said)
    assert status_messages(bo) == [said]
    bo.check_deadlines()
    # Once this later event arrives, the earlier trade has been processed.
    _, other = await ask(bo, kim, name="Saw")
    await kim.participant.trading.trade_service.cancel(other)
    assert await at_bos.next_event() == ("declined", "kim declined your request for “Saw”.")
    assert at_kims.pop_events() == []
    assert status_messages(kim) == []


@pytest.mark.slow
async def test_an_unanswered_request_is_reported_as_failed(lane: Street) -> None:
    kim, bo, cem = await lane.start_connected("kim", "bo", "cem")
    at_bos = Listener(bo)
    await ask(bo, kim)
    await kim.stop()
    lane.pass_time(7 * DAY_MS + 1000, bo)
    said = "Your request for “Drill” expired. No reply from kim arrived in time."
    assert await at_bos.next_event() == ("unanswered", said)
    # It is still shown the next day, even after a restart, and then disappears.
    await bo.restart(cem)
    again = Listener(bo)
    await eventually(lambda: status_messages(bo) == [said])
    assert again.pop_events() == []
    lane.pass_time(ENDINGS_SHOWN_MS, bo)
    assert status_messages(bo) == []


@pytest.mark.slow
async def test_a_waiting_buyer_is_notified_if_the_item_is_withdrawn_or_sold(
    lane: Street,
) -> None:
    kim, bo, cem = await lane.start_connected("kim", "bo", "cem")
    at_bos = Listener(bo)
    desk, _ = await ask(bo, kim, name="Desk")
    await close(kim.participant.chains, record_of(kim, desk))
    assert await at_bos.next_event() == ("gone", "“Desk” is no longer available.")
    drill, _ = await ask(bo, kim)
    cems = await ask_for(cem, kim, drill)
    await kim.participant.trading.trade_service.accept(cems)
    assert await at_bos.next_event() == ("gone", "“Drill” has gone to somebody else.")


@pytest.mark.slow
async def test_an_item_reserved_for_the_buyers_other_request_has_not_gone_to_somebody_else(
    lane: Street,
) -> None:
    kim, bo = await lane.start_connected("kim", "bo")
    at_bos = Listener(bo)
    drill, first = await ask(bo, kim)
    await ask_for(bo, kim, drill)
    await kim.participant.trading.trade_service.accept(first)
    assert await at_bos.next_event() == ("gone", "“Drill” is no longer available.")


@pytest.mark.slow
async def test_a_buyer_is_told_an_item_is_unavailable_while_paused_but_not_after_an_edit(
    lane: Street,
) -> None:
    kim, bo = await lane.start_connected("kim", "bo")
    at_bos = Listener(bo)
    offers = kim.participant.own_offers
    changed, _ = await ask(bo, kim, name="Lamp")
    cheaper = await offers.change(changed, {"price": DRILL["price"] | {"minor": 400}})
    paused, trade = await ask(bo, kim)
    await offers.pause(paused)
    assert await at_bos.next_event() == ("gone", "“Drill” is temporarily unavailable.")
    await offers.resume(paused)
    await eventually(lambda: status_messages(bo) == [])
    await kim.participant.trading.trade_service.accept(trade)
    await bo.wait_for_trade(trade, TradeState.CONFIRMED)
    assert at_bos.pop_events() == []
    await close(kim.participant.chains, record_of(kim, cheaper))
    assert await at_bos.next_event() == ("gone", "“Lamp” is no longer available.")


@pytest.mark.slow
async def test_the_seller_is_notified_when_the_buyer_withdraws(lane: Street) -> None:
    kim, bo = await lane.start_connected("kim", "bo")
    at_kims, at_bos = Listener(kim), Listener(bo)
    lot, trade = await ask(bo, kim)
    await bo.participant.trading.trade_service.cancel(trade)
    assert await at_kims.next_event() == ("withdrawn", "bo withdrew their request for “Drill”.")
    trade = await ask_for(bo, kim, lot)
    await kim.participant.trading.trade_service.accept(trade)
    for household in (kim, bo):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    await bo.participant.trading.trade_service.cancel(trade)
    assert await at_kims.next_event() == ("called-off", "bo cancelled the pickup of “Drill”.")
    assert at_bos.pop_events() == []


@pytest.mark.slow
async def test_the_other_party_is_notified_of_a_cancelled_or_unconfirmed_reservation(
    lane: Street, monkeypatch
) -> None:
    monkeypatch.setattr("passby.node.sync._progress._DISCOVERY_S", 0)
    kim, bo, cem = await lane.start_connected("kim", "bo", "cem")
    lot, trade = await ask(bo, kim)
    await bo.stop()
    await kim.participant.trading.trade_service.accept(trade)
    await kim.participant.trading.trade_service.cancel(trade)
    await bo.start()
    at_bos = Listener(bo)
    await bo.join(kim)
    assert await at_bos.next_event() == (
        "withdrawn",
        "kim cancelled your reservation of “Drill”.",
    )
    at_kims = Listener(kim)
    trade = await ask_for(bo, kim, lot)
    await bo.stop()
    await kim.participant.trading.trade_service.accept(trade)
    lane.pass_time(14 * DAY_MS + 1000, kim, cem)
    words = "No confirmation from bo arrived in time, so “Drill” is available again."
    assert await at_kims.next_event() == ("unanswered", words)
    await bo.start()
    await bo.join(kim)
    await eventually(lambda: any("request it again" in text for text in status_messages(bo)))


@pytest.mark.slow
async def test_repeated_requests_and_withdrawals_do_not_hide_other_failed_trades(
    lane: Street,
) -> None:
    kim, bo = await lane.start_connected("kim", "bo")
    lot, trade = await ask(bo, kim)
    await bo.participant.trading.trade_service.cancel(trade)
    said = "bo withdrew their request for “Drill”."
    await eventually(lambda: status_messages(kim) == [said])
    fickle, now_ms = Author("fickle"), kim.clock()
    fickle.genesis()
    for _ in range(ENDINGS_KEPT_MAX + 10):
        asked = fickle.append_entry(
            EntryType.PROPOSE,
            refs=(lot,),
            facts=(hash_of("terms"), now_ms + DAY_MS, 1, 0, now_ms + DAY_MS),
            at_ms=now_ms,
        )
        fickle.append_entry(EntryType.CANCEL, refs=(asked.entry.id,), facts=(1,), at_ms=now_ms)
    await kim.participant.chains.admit(fickle.records, SignatureCheck.RUNS)
    endings = kim.participant.trading.failed_trades._ended
    await eventually(lambda: len(endings) == ENDINGS_KEPT_MAX)
    assert trade in endings
    assert said in status_messages(kim)


@pytest.mark.slow
async def test_an_item_reserved_for_the_buyer_is_not_reported_to_them_as_unavailable(
    lane: Street,
) -> None:
    kim, bo = await lane.start_connected("kim", "bo")
    at_bos = Listener(bo)
    _, trade = await ask(bo, kim)
    async with bo.participant.chains.moving_stock:
        await kim.participant.trading.trade_service.accept(trade)
        await bo.wait_for_trade(trade, TradeState.RESERVED)
        moved = bo.participant.trading.failed_trades._moved
        moved.set()
        # Wait for one more check after that.
        await eventually(lambda: bo.participant.trading.failed_trades._moved is not moved)
        assert at_bos.pop_events() == []
    await bo.wait_for_trade(trade, TradeState.CONFIRMED)
