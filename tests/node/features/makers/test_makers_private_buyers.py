"""A maker's refill offers and recalls after a private purchase."""

from __future__ import annotations

import pytest
from tests.node.features.items.test_history_exchange import FLUID
from tests.node.features.items.test_private_purchases import sell_new
from tests.node.features.refills.test_monitor import Owner, offer_refills
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import street
from tests.node.trade.recalled_goods import RECALL, offer_goods, plain_offer
from tests.node.web.conftest import browser_pair as browser_pair  # noqa: PLC0414 - a fixture
from tests.polling import until

from passby.node.features.items.standards.item_draft import ThingDraft
from passby.protocol.errors import RecalledError
from passby.protocol.item_event_payloads import Product


@pytest.mark.slow
async def test_a_private_buyer_subscribes_to_refills_and_orders_privately(autojump_clock):
    async with street(MemoryNetworkFactory()) as lane:
        volt, home = await lane.start_connected("volt", "jo")
        owner, head = Owner(home), home.participant.chains.head_seq(home.author)
        product = Product(name=FLUID.name, unit=FLUID.unit, maker=volt.author)
        await sell_new(volt, home, ThingDraft(product=product, amount=946))
        lot = await offer_refills(volt, days=30)
        await owner.subscribe()
        await owner.buy(volt, lot, 500)
        is_due, _ = await owner.status()
        assert not is_due
        assert home.participant.chains.head_seq(home.author) == head


@pytest.mark.e2e
def test_a_recall_reaches_a_private_buyer_and_blocks_a_request_for_the_resold_item(browser_pair):
    anna, bo = (browser.home for browser in browser_pair)
    goods = offer_goods(anna, bo, "private honey")
    trade = "/v1/trades/" + bo.post("/v1/trades", {"lot": goods.lot})["id"]
    until(lambda: anna.post(f"{trade}/accept", {}))
    code = until(lambda: bo.get(trade)["code"])
    until(lambda: anna.post(f"{trade}/handover", {"code": code}))
    item = f"/v1/things/{goods.item}"
    assert until(lambda: bo.get(item))["level"] == "maker"

    goods.recall()
    (recall,) = until(lambda: bo.get(item)["recalls"])
    assert (recall["text"], recall["is_makers_word"]) == (RECALL, True)
    resold = plain_offer(bo, anna, goods.name, thing=bo.post(f"{item}/publish")["entry"])
    assert until(lambda: anna.get(f"/v1/lots/{resold}/history"))["level"] == "maker"
    with pytest.raises(RecalledError):
        anna.post("/v1/trades", {"lot": resold})
