"""A gift can be marked as collected, and the ledger shows who signed what."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.trade.two_traders import Pair, two_traders

from passby.ledger.audit import marked
from passby.node.api.trade_types import TradeJson
from passby.protocol.errors import RefusedError


@pytest.fixture
async def pair() -> AsyncIterator[Pair]:
    async with two_traders() as traders:
        yield traders


def _after_agreement(trade: TradeJson) -> set[str]:
    return {
        entry["words"] for entry in trade["entries"] if entry["type"] in {"handover", "receipt"}
    }


@pytest.mark.slow
async def test_the_recipient_marks_a_gift_as_collected_without_a_code(pair: Pair) -> None:
    trade = await pair.agreed(await pair.listed(0))
    for __ in range(2):
        await pair.ben.step(trade, "collected")
    shown = await pair.anna.wait_for_trade(trade, lambda shown: shown["state"] == "SETTLED")
    assert _after_agreement(shown) == {
        "Anna's device recorded the pickup after Ben marked it as collected",
        "Anna confirmed that no payment is due",
        "Ben received the goods",
    }
    assert [line["event"] for line in shown["talk"]] == ["Marked as collected."]


@pytest.mark.slow
async def test_a_gift_settles_once_both_giver_and_recipient_mark_it_as_collected(
    pair: Pair,
) -> None:
    trade = await pair.agreed(await pair.listed(0))
    await pair.anna.step(trade, "collected")
    assert (await pair.ben.wait_for_trade(trade, lambda shown: shown["collected"]))["needs_reply"]
    collected = (await pair.ben.step(trade, "collected"))["collected"]
    assert collected is not None
    assert collected["words"] == "You’ve both marked this as collected."
    await pair.ben.wait_for_state(trade, "SETTLED")
    assert (await pair.anna.wait_for_state(trade, "SETTLED"))["collected"] is None


@pytest.mark.slow
async def test_a_gift_marked_collected_only_by_the_giver_is_neither_a_handover_nor_a_no_show(
    pair: Pair,
) -> None:
    anna, ben, street = pair
    lot = await pair.listed(0, amount=3)
    trade = await pair.agreed(lot, amount=1, handover_until_ms=ben.node.clock() + 300_000)
    await anna.step(trade, "collected")
    street.clock.ahead_ms += 301_000
    anna.node.trading.trade_service.recheck_all()
    for trader in (anna, ben):
        shown = await trader.wait_for_trade(trade, lambda shown: shown["legs"][0]["released"])
        assert _after_agreement(shown) == {"Anna marked it as collected, without a pickup code"}
        assert (shown["marks"], shown["status_note"]) == ([], "Marked as collected")
    stock = anna.node.chains.reader.lot(lot)
    assert stock is not None
    assert (stock.remaining, stock.reserved) == (2, 0)
    node = ben.node
    (finding,) = marked(
        node.trading.trade_service.trade(bytes.fromhex(trade)),
        node.chains.reader.record,
        node.clock(),
    )
    assert finding.author == anna.household.author
    assert "giver alone" in str(finding)


@pytest.mark.slow
async def test_a_sale_cannot_be_marked_as_collected(pair: Pair) -> None:
    trade = await pair.agreed(await pair.listed(500))
    for trader in (pair.anna, pair.ben):
        with pytest.raises(RefusedError, match="Only a free item"):
            await trader.step(trade, "collected")


@pytest.mark.slow
async def test_a_collected_gift_is_not_offered_again_after_its_listing_changed(pair: Pair) -> None:
    anna, ben, street = pair
    lot = await pair.listed(0, amount=3)
    trade = await pair.agreed(lot, amount=1, handover_until_ms=ben.node.clock() + 300_000)
    await anna.step(trade, "collected")
    await anna.node.own_offers.change(lot, {"name": "Stool"})
    street.clock.ahead_ms += 301_000
    anna.node.trading.trade_service.recheck_all()
    await anna.wait_for_trade(trade, lambda shown: shown["legs"][0]["released"])
    stocks = map(anna.node.chains.reader.lot, {lot, anna.node.own_offers.newest(lot)})
    left = sum(stock.remaining for stock in stocks if stock and not stock.closed)
    assert left == 2
