"""Which sellers are left out of recommendations."""

from __future__ import annotations

import pytest
from tests.node.street import Street
from tests.node.trust.test_reputation import lane, settled_trade

from passby.node.features.learning.poor_ratings import poorly_rated_sellers
from passby.node.trust.reputation import rate

__all__ = ["lane"]


@pytest.mark.slow
async def test_only_the_latest_rating_decides_whether_a_seller_counts_as_poorly_rated(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    buyer, trades = ben.participant, []
    for stars, expected in [(1, {buyer.chains.reader.person_of(ann.author)}), (3, set())]:
        trades.append(await settled_trade(ann, ben))
        await rate(buyer.chains, buyer.trading.trade_service.trade(trades[-1]), stars, None)
        assert poorly_rated_sellers(buyer) == expected
    assert not buyer.chains.reader.latest_proposals_by(ben.author, 1)


@pytest.mark.slow
@pytest.mark.usefixtures("public_trades")
async def test_a_one_star_rating_of_a_public_purchase_marks_the_seller_as_poorly_rated(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    buyer, trades = ben.participant, [await settled_trade(ann, ben), await settled_trade(ann, ben)]
    await rate(buyer.chains, buyer.trading.trade_service.trade(trades[-1]), 1, None)
    assert poorly_rated_sellers(buyer) == {buyer.chains.reader.person_of(ann.author)}
    (latest,) = buyer.chains.reader.latest_proposals_by(ben.author, 1)
    assert latest.entry.id == trades[-1]
