"""A party is notified of the end of a trade if it has a follow-up action."""

from __future__ import annotations

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, street
from tests.node.trade.test_trade_service_after_acceptance import (
    handed_over_trade,
    lent_trade,
    return_loan,
)

from passby.node.clock import machine_clock
from passby.node.notifications.from_events import NotificationProducer
from passby.node.notifications.notice_store import NoticeStore
from passby.protocol.trade import TradeState


def notice_store_for(household: Household) -> NoticeStore:
    book = NoticeStore(None, machine_clock)
    NotificationProducer(household.participant, book)
    return book


def reminder_texts(book: NoticeStore) -> list[str]:
    return [one.text for one in book.latest() if one.kind == "reminder"]


@pytest.mark.slow
async def test_the_lender_is_notified_that_a_returned_item_can_be_relisted() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        anns, bens = notice_store_for(ann), notice_store_for(ben)
        await return_loan(ann, ben, await lent_trade(ann, ben))
        await eventually(lambda: bool(reminder_texts(anns)))
        assert reminder_texts(anns) == [
            "“Ladder” has been returned. You can relist it whenever you like."
        ]
        assert reminder_texts(bens) == []


@pytest.mark.slow
async def test_the_buyer_is_notified_when_the_trade_can_be_rated() -> None:
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        anns, bens = notice_store_for(ann), notice_store_for(ben)
        trade = await handed_over_trade(ann, ben, name="Kettle")
        await ben.participant.trading.trade_service.receive(trade, None)
        lane.pass_time(1000, ann, ben)
        await ann.participant.trading.trade_service.paid(trade, None)
        await ben.wait_for_trade(trade, TradeState.SETTLED)
        await eventually(lambda: bool(reminder_texts(bens)))
        assert reminder_texts(bens) == [
            "ann received your payment for “Kettle”. You can now leave a review."
        ]
        assert reminder_texts(anns) == []
