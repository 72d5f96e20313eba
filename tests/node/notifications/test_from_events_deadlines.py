"""An otherwise idle node reminds the user of deadlines, and saves its notifications."""

from __future__ import annotations

from unittest.mock import patch

import pytest
import trio
from tests.node.strangers import (
    HOUR_MS,
    notification_texts,
    online_session,
    publish,
    simulated_test,
)

from passby.node.notifications import from_events
from passby.node.notifications.from_events import ANSWER_DUE_MS, OFFER_ENDS_MS
from passby.node.notifications.notice_store import Notice, NoticeStore


async def notified_at(user, at_ms):
    """Return the texts of the notifications that are added within two seconds of `at_ms`."""
    await trio.sleep((at_ms - user.node.clock()) / 1000 - 2)
    earlier = notification_texts(user)
    await trio.sleep(4)
    return [text for text in notification_texts(user) if text not in earlier]


@pytest.mark.slow
@simulated_test
async def test_the_seller_is_reminded_two_days_before_a_listing_expires(world, ann, ben):
    async with online_session(ann) as node:
        until_ms = node.clock() + 2 * OFFER_ENDS_MS + HOUR_MS
        await publish(node, until_ms=until_ms)
    async with online_session(ann, after_h=48.8):
        (text,) = await notified_at(ann, until_ms - OFFER_ENDS_MS)
    assert "unless you extend it" in text


@pytest.mark.slow
@simulated_test
async def test_the_seller_is_reminded_before_a_request_expires(world, ann, ben):
    async with online_session(ann) as seller, online_session(ben, after_h=0) as buyer:
        lot = await publish(seller)
        await trio.sleep(30)
        trade = await buyer.trading.trade_service.propose(lot, None)
        await trio.sleep(30)
    due_ms = trade.respond_by_ms - ANSWER_DUE_MS
    async with online_session(ann, after_h=(due_ms - seller.clock()) / HOUR_MS - 0.2):
        (text,) = await notified_at(ann, due_ms)
    assert "is waiting for your reply" in text


@simulated_test
async def test_a_change_of_the_notifications_is_saved_without_any_other_event(world, ann, ben):
    with patch.object(from_events, "NEWS_LOOK_S", 60):
        async with online_session(ann) as node:
            await trio.sleep(600)
            ann.notices.add(Notice("01", "reminder", "Hello", node.clock()))
            await trio.sleep(62)
            assert NoticeStore(ann._folder / "news.json", node.clock).knows("01")
