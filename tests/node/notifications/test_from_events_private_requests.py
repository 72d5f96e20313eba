"""A seller is notified of a private purchase request only from a verified, unblocked buyer."""

from __future__ import annotations

import pytest
from tests.node.strangers import (
    notification_texts,
    online_session,
    publish_offer,
    requested_trade,
    simulated_test,
)

from passby.node.network.blocklist import Block


@pytest.mark.slow
@simulated_test
async def test_the_notification_of_a_new_buyers_request_includes_their_name_and_message(
    world, ann, ben
):
    lot = await publish_offer(ann)
    async with online_session(ben) as node:
        await node.trading.trade_service.propose(lot, None, text="Tonight?")
    async with online_session(ann):
        assert notification_texts(ann) == [
            "Ben requested “Brake fluid DOT 4” (946 ml). Total: €4. Tonight?"
        ]


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("ending", ["none", "withdrawn", "expired"])
@pytest.mark.parametrize("buyer", ["blocked", "unproven"])
@simulated_test
async def test_a_request_from_a_blocked_or_unverified_buyer_causes_no_notification(
    world, ann, ben, buyer, ending, monkeypatch
):
    if buyer == "blocked":
        block = Block("person", ben.root.public.hex(), 1)
        world.on_start(lambda who: who is ann and ann.node.blocked_authors.blocked.add(block))
    else:
        world.on_start(
            lambda who: (
                who is ann
                and monkeypatch.setattr(ann.node.chains.private_trades, "_lookup", lambda _: None)
            )
        )
    trade = await requested_trade(ann, ben)
    if ending == "withdrawn":
        async with online_session(ben) as node:
            await node.trading.trade_service.cancel(trade)
    async with online_session(ann, after_h=8 * 24 if ending == "expired" else 1) as node:
        state = node.trading.trade_service.trade(trade).state
        assert state == {"none": "PROPOSED", "withdrawn": "CANCELLED", "expired": "LAPSED"}[ending]
    assert notification_texts(ann) == []
