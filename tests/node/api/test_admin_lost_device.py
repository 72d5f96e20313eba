"""The listings of a lost device are taken over exactly once."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Street, street

from passby.geo.book_lots import Side
from passby.node.api.admin import LostDeviceApi
from passby.node.market.listing_edit_entries import first_id


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def test_two_concurrent_takeover_requests_relist_an_offer_only_once(lane: Street) -> None:
    old = await lane.open("old")
    ann = await lane.open("ann", of=old)
    await ann.join(old)
    lot = await old.list()
    await eventually(lambda: ann.has_lot(lot))
    await old.stop()
    await ann.revoke(old)
    node, lost = ann.participant, old.author
    unused: Any = None
    api = LostDeviceApi(node, unused)
    listed: list[Any] = []

    async def take_over() -> None:
        listed.extend((await api.take_over(lost.hex()))["lots"])

    async with trio.open_nursery() as nursery:
        nursery.start_soon(take_over)
        nursery.start_soon(take_over)
    assert len(listed) == len(node.market.own(Side.OFFER)) == 1


@pytest.mark.slow
async def test_concurrent_takeovers_by_two_devices_converge_to_one_listing_per_item(
    lane: Street,
) -> None:
    old = await lane.open("old")
    ann, eve = await lane.open("ann", of=old), await lane.open("eve", of=old)
    await ann.join(old)
    await eve.join(old)
    lots = [await old.list(name=name) for name in ("Saw", "Drill")]
    await eventually(lambda: all(one.has_lot(lot) for one in (ann, eve) for lot in lots))
    await old.stop()
    unused: Any = None
    for one in (ann, eve):
        node = one.participant
        assert {ann.author, eve.author, old.author} >= node.web_of_trust.own >= {old.author}
        await one.revoke(old)
        api = LostDeviceApi(node, unused)
        assert len((await api.take_over(old.author.hex()))["lots"]) == len(lots)

    def listed() -> list[bytes]:
        own = (lot for one in (ann, eve) for lot in one.participant.market.own(Side.OFFER))
        return [lot.id for lot in own if lot.remaining]

    assert len(listed()) == 2 * len(lots)
    await ann.join(eve)
    # One device withdraws each duplicate, so every item ends up listed once.
    chains = ann.participant.chains
    await eventually(lambda: sorted(first_id(chains, lot) for lot in listed()) == sorted(lots))
