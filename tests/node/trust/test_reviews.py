"""Reviews of unsettled trades, and replies to reviews."""

from __future__ import annotations

import pytest
from tests.node.networks import eventually
from tests.node.street import Household, Street
from tests.node.trust.test_reputation import lane, settled_trade

from passby.node.api.people import PeopleApi
from passby.node.storage._trade_signing import append_step
from passby.node.trust.reputation import rate, rating_draft
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.trade import TradeState

__all__ = ["lane"]


async def _rate_regardless_of_state(rater: Household, trade: bytes, stars: int) -> None:
    node = rater.participant
    folded = node.trading.trade_service.trade(trade)
    draft = rating_draft(node.chains, folded, stars, "Rotten")
    await append_step(node.chains, folded, lambda _at_ms: [draft])


@pytest.mark.slow
async def test_a_review_is_listed_after_the_handover_and_counts_once_the_trade_is_settled(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    people, lot = PeopleApi(ann.participant), await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = (await ben.participant.trading.trade_service.propose(lot, None)).id
    await _rate_regardless_of_state(ben, trade, 1)
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    assert people.reviews()["total"] == 0

    def statuses() -> list[str]:
        return [review["status"] for review in people.reviews()["reviews"]]

    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await ben.participant.trading.trade_service.receive(trade, 100)
    await ann.wait_for_trade(trade, TradeState.DISPUTED)
    await eventually(lambda: statuses() == ["unsettled"])
    known = people.reputation(ann.author.hex())
    assert (known["stars"], known["reviews"], known["counted_reviews"]) == (None, 1, 0)

    await ann.participant.trading.trade_service.paid(trade, None)
    await eventually(lambda: people.reviews()["stars"] == 1)
    assert statuses() == ["counted"]


@pytest.mark.slow
async def test_replying_to_a_review_requires_leaving_a_review_first_and_changes_no_rating(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    anns, bens = PeopleApi(ann.participant), PeopleApi(ben.participant)
    trade = await settled_trade(ann, ben)
    await rate(
        ben.participant.chains, ben.participant.trading.trade_service.trade(trade), 2, "Leaks"
    )
    await eventually(lambda: anns.reviews()["total"] == 1)
    assert anns.reviews()["reviews"][0]["your_turn"] == "rate"
    with pytest.raises(RefusedError, match="your own review"):
        await anns.reply(trade.hex(), "Sorry")

    await rate(
        ann.participant.chains, ann.participant.trading.trade_service.trade(trade), 4, "Punctual"
    )
    with pytest.raises(UsageError):
        await anns.reply(trade.hex(), " ")
    with pytest.raises(RefusedError, match="find that review"):
        await anns.reply("0" * 64, "Sorry")
    assert (await anns.reply(trade.hex()[:8], "Sorry"))["your_turn"] is None
    with pytest.raises(RefusedError, match="already replied"):
        await anns.reply(trade.hex(), "Not sorry")

    await eventually(lambda: any(review["reply"] for review in bens.reviews("ann")["reviews"]))
    (review,) = bens.reviews("ann")["reviews"]
    assert (review["text"], review["reply"]["text"]) == ("Leaks", "Sorry")
    await eventually(lambda: bens.reviews()["total"] == 1)
    assert [(own["stars"], own["text"]) for own in bens.reviews()["reviews"]] == [(4, "Punctual")]


@pytest.mark.slow
async def test_reviews_are_paged_newest_first(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    people = PeopleApi(ben.participant)
    for stars in (3, 4, 5):
        trade = ben.participant.trading.trade_service.trade(await settled_trade(ann, ben))
        await rate(ben.participant.chains, trade, stars, None)
    await eventually(lambda: people.reviews("ann")["total"] == 3)
    pages = [people.reviews("ann", limit=2, offset=offset)["reviews"] for offset in (0, 2, 4)]
    assert [[review["stars"] for review in page] for page in pages] == [[5, 4], [3], []]
