"""Finding matches for all of a user's own offers and requests in one call."""

from __future__ import annotations

from typing import Any

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.geo.book_lots import BookLot, Side
from passby.node.clock import machine_clock, virtual_clock
from passby.node.market import market as market_module


@pytest.mark.slow
async def test_matching_all_own_listings_skips_offers_that_no_request_could_match(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        ladder = {"name": "Ladder", "category": "tools"}
        for _ in range(45):
            await ann.list(name="Honey", category="food")
        fluid, own_request = await ann.list(), await ann.list(side="request", **ladder)
        request, offer = await ben.list(side="request"), await ben.list(**ladder)
        market = ann.participant.market
        await eventually(lambda: request in market.requests and ann.has_lot(offer))
        own = market.own(Side.OFFER, Side.REQUEST)
        expected = market_module.best_matches([market.matches_of(lot, 9) for lot in own], 9)
        searched, search = [], market_module.matches_in_steps

        def record(book: Any, lot: BookLot, *rest: Any, **options: Any) -> Any:
            searched.append(lot.id)
            return search(book, lot, *rest, **options)

        monkeypatch.setattr(market_module, "matches_in_steps", record)
        pairs = [(match.offer.id, match.request.id) for match in market.matches(None, 9)]
        assert pairs == [(match.offer.id, match.request.id) for match in expected]
        assert set(pairs) == {(fluid, request), (offer, own_request)}
        assert searched == [own_request, fluid]


async def test_a_listing_that_expires_before_an_older_one_leaves_on_time(
    autojump_clock,
) -> None:
    async with street(MemoryNetworkFactory()) as lane:
        lane.clock = virtual_clock(machine_clock())
        (ann,) = await lane.start_connected("ann")
        market, clock = ann.participant.market, ann.participant.clock
        lasting = await ann.list(until_ms=clock() + 9 * 3_600_000)
        await trio.sleep(600)
        brief = await ann.list(until_ms=clock() + 3_600_000)
        await trio.sleep(3599)
        assert brief in market.offers
        await trio.sleep(2)
        assert brief not in market.offers
        assert lasting in market.offers
