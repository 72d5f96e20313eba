"""Several items in one trade, between strangers who are never online together."""

from datetime import UTC

import pytest
from tests.node.strangers import (
    audit_findings,
    notification_texts,
    online_session,
    publish_offer,
    simulated_test,
)
from tests.node.trade.devices import CHAIR, sync_in_turns, take_step, trade_json

from passby.node.market.listing import close
from passby.node.trade._model import bundle
from passby.node.web.trade_view import trade_view
from passby.protocol.errors import RefusedError

TITLE = "“Chair + 2 × Jam” (€46 in total)"
JAM = CHAIR | {"name": "Jam", "amount": 5, "price": CHAIR["price"] | {"minor": 300}}


async def request_both(ann, ben):
    chair, jam = await publish_offer(ann, **CHAIR), await publish_offer(ann, **JAM)
    async with online_session(ben) as node:
        return (await node.trading.trade_service.propose(chair, 1, more=[(jam, 2)])).id, jam


@pytest.mark.slow
@simulated_test
async def test_a_multi_item_purchase_uses_one_private_request_and_one_pickup_code(world, ann, ben):
    trade, jam = await request_both(ann, ben)
    async with online_session(ann) as node:
        assert notification_texts(ann) == [f"Ben requested {TITLE}."]
        assert node.chains.private_trades.is_private(node.chains.reader.record(trade).entry)
        await node.own_offers.change(jam, {"text": "Plum"})
        await take_step(ann, trade, "accept")
    async with online_session(ben):
        assert f"Ann accepted your request. {TITLE} is reserved for you." in notification_texts(ben)
        code = trade_json(ben, trade)["code"]
    async with online_session(ann):
        await take_step(ann, trade, "handover", code=code)
        assert sum(debt["minor"] for debt in trade_json(ann, trade)["debts"]) == 4600
        await take_step(ann, trade, "paid")
    async with online_session(ben):
        await take_step(ben, trade, "receive")
    async with online_session(ann) as node:
        assert trade_json(ann, trade)["view"]["status"] == "completed"
        assert not audit_findings(node)


@pytest.mark.slow
@simulated_test
async def test_closing_one_listing_of_a_bundle_ends_the_request_and_names_the_unavailable_item(
    world, ann, ben
):
    trade, jam = await request_both(ann, ben)
    async with online_session(ann) as node:
        await close(node.chains, node.chains.reader.record(jam))
    await sync_in_turns(ann, rounds=1)
    async with online_session(ben):
        view = trade_json(ben, trade)["view"]
        assert view["stage"] == "ended"
        assert view["explanation"].endswith("“Jam” is no longer available.")
        assert notification_texts(ben) == [
            f"“Jam” is no longer available. It’s part of your request for {TITLE}."
        ]


def test_a_bundle_title_shortens_long_names_but_omits_no_item_or_quantity():
    items = [bundle.Item(letter * 120, 12, "H87", 100, "EUR") for letter in "ABCDE"]
    title = bundle.title_of([*items, bundle.Item("Flour", 500, "GRM", 0, "GBP")])
    assert title.count("12 × ") == 5
    assert title.endswith("E… + 500 g Flour” (€5 in total)")
    assert len(title) < 200


@pytest.mark.slow
@simulated_test
async def test_each_seller_in_a_bundle_sees_their_own_items_and_limits_strangers_to_one_item(
    world, ann, ben
):
    cem = world.add("Cem")
    chair, jam = await publish_offer(ann, **CHAIR), await publish_offer(ann, **JAM)
    lamp = await publish_offer(cem, **CHAIR | {"name": "Lamp"})
    async with online_session(ben) as node:
        trade = (await node.trading.trade_service.propose(chair, 1, more=[(jam, 2), (lamp, 1)])).id
    async with online_session(ann) as node:
        assert notification_texts(ann) == [f"Ben requested {TITLE}."]
        view = trade_view(trade_json(ann, trade), node.clock(), UTC)
        assert (view.name, view.terms) == ("Chair + 2 × Jam", "2 items · €46 in total")
        with pytest.raises(RefusedError, match="one reservation at a time"):
            await take_step(ann, trade, "accept")
    async with online_session(cem) as node:
        assert trade_view(trade_json(cem, trade), node.clock(), UTC).name == "Lamp"
        await take_step(cem, trade, "accept")
