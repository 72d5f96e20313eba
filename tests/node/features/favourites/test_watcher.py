"""Price drops, availability and device sync of favourites, for users who are often offline."""

import re
from contextlib import asynccontextmanager
from types import SimpleNamespace
from unittest.mock import patch

import pytest
import trio
from tests.node.strangers import (
    HOUR_MS,
    notification_texts,
    online_session,
    publish,
    publish_offer,
    simulated_test,
)
from tests.node.trade.devices import (
    CHAIR,
    back_up,
    linked_device,
    restore,
    sync_in_turns,
    take_step,
    trade_json,
)

from passby.node.features._favourites.price_drops import unit_price
from passby.node.features._favourites.watcher import Watcher
from passby.node.home._favourites import Favourites
from passby.node.market.listing import close
from passby.node.storage.trade_queries import offer_of
from passby.protocol._copies import FavouriteChange
from passby.protocol.price import Price


def save(node, lot, *, is_saved=True):
    record = node.chains.reader.record(lot)
    price = unit_price(offer_of(record), node.clock())
    change = FavouriteChange(lot, lot, record.entry.author, price, node.clock(), is_saved)
    node.part(Favourites).merge([change])


async def check(user):
    """Run a new price watcher once, and return the state of each favourite by its title."""
    watcher = Watcher(user.node, user.notices, user._folder / "favourite-prices.json")
    await watcher.check()
    current = map(watcher.current, user.node.part(Favourites).saved())
    return {each.offer.name: each.state for each in current}


async def edit(seller, lot, **changes):
    if "minor" in changes:
        changes["price"] = CHAIR["price"] | {"minor": changes.pop("minor")}
    await seller.node.own_offers.change(seller.node.own_offers.newest(lot), changes)


@pytest.mark.slow
@simulated_test
async def test_price_cuts_while_offline_cause_one_notification_that_a_restore_does_not_repeat(
    world, ann, ben
):
    lot = await publish_offer(ann, **CHAIR)
    async with online_session(ben) as node:
        save(node, lot)
    async with online_session(ann):
        await edit(ann, lot, minor=3500)
        await edit(ann, lot, minor=3000, name="Oak chair")
    async with online_session(ben):
        assert await check(ben) == {"Oak chair": "available"}
    (text,) = notification_texts(ben)
    assert text == "Price drop: your favourite “Oak chair” is now €30 (was €40)."
    backup = back_up(ben)
    del backup[0]["news.json"]
    restore(ben, backup)
    async with online_session(ben):
        assert await check(ben) == {"Oak chair": "available"}
        assert notification_texts(ben) == []


@pytest.mark.slow
@simulated_test
async def test_a_favourite_shows_whether_its_edited_listing_is_sold_reserved_paused_or_ended(
    world, ann, ben
):
    names, cy = ("Sold", "Reserved", "Removed", "Paused", "Expired"), world.add("Cy")
    lots = {name: await publish_offer(ann, **CHAIR | {"name": name}) for name in names}
    async with online_session(ben) as node:
        for lot in lots.values():
            save(node, lot)
    async with online_session(ann) as node:
        for lot in lots.values():
            await edit(ann, lot, minor=3000)
        await edit(ann, lots["Expired"], until_ms=node.clock() + 600_000)
        newest = SimpleNamespace(**{name: node.own_offers.newest(lots[name]) for name in names})
        await close(node.chains, node.chains.reader.record(newest.Removed))
        await node.own_offers.pause(newest.Paused, 0)
    async with online_session(ann) as seller, online_session(cy, 0) as buyer:
        sold = (await buyer.trading.trade_service.propose(newest.Sold, 1)).id
        reserved = (await buyer.trading.trade_service.propose(newest.Reserved, 1)).id
        await trio.sleep(30)
        await seller.trading.trade_service.accept(sold)
        await trio.sleep(30)
        await take_step(ann, sold, "handover", code=trade_json(cy, sold)["code"])
        await seller.trading.trade_service.accept(reserved)
    async with online_session(ben):
        assert await check(ben) == {
            "Sold": "sold",
            "Reserved": "reserved",
            "Removed": "ended",
            "Paused": "paused",
            "Expired": "ended",
        }
    assert notification_texts(ben) == []


@pytest.mark.slow
@simulated_test
async def test_favourites_sync_between_the_users_devices_but_not_to_the_seller(world, ann, ben):
    lot = await publish_offer(ann, **CHAIR)
    phone = await linked_device(world, ben)
    async with online_session(ben) as node:
        save(node, lot)
    await sync_in_turns(phone, ann, rounds=1)
    assert ann.node.part(Favourites).changes() == []
    async with online_session(phone) as node:
        assert await check(phone) == {"Chair": "available"}
        save(node, lot, is_saved=False)
    async with online_session(ben):
        assert await check(ben) == {}


@pytest.mark.slow
@simulated_test
async def test_a_favourite_in_a_nonstandard_currency_reaches_the_other_device(world, ann, ben):
    phone = await linked_device(world, ben)
    with patch("passby.node.market.listing._price", return_value=Price(4000, 1, "US$")):
        lot = await publish_offer(ann, **CHAIR)
    async with online_session(ben) as node:
        save(node, lot)
    for device in (phone, ben):
        async with online_session(device):
            assert await check(device) == {"Chair": "available"}


@asynccontextmanager
async def watching(user, lot):
    """Run a user's node and its price watcher, with `lot` as a favourite."""
    async with online_session(user, after_h=0) as node, trio.open_nursery() as nursery:
        nursery.start_soon(Watcher(node, user.notices, None).run)
        save(node, lot)
        await trio.sleep(10)
        yield node
        nursery.cancel_scope.cancel()


@simulated_test
async def test_a_falling_price_is_notified_as_it_reaches_the_halfway_point_and_the_floor(
    world, ann, ben
):
    async with online_session(ann) as node:
        start_ms = node.clock() + HOUR_MS // 4
        knots = [(start_ms, 4000), (start_ms + HOUR_MS // 2, 2000)]
        lot = await publish(node, **CHAIR | {"price": CHAIR["price"] | {"knots": knots}})
    async with watching(ben, lot) as node:
        for at_ms, price in ((start_ms + HOUR_MS // 4, 30), (start_ms + HOUR_MS // 2, 20)):
            await trio.sleep((at_ms - node.clock()) / 1000 + 2)
            (text,) = notification_texts(ben)
            assert re.search(rf"is now €({price}|{price - 1}\.9\d) ", text)


@pytest.mark.slow
@simulated_test
async def test_a_price_that_fell_during_a_reservation_is_notified_when_it_is_released(
    world, ann, ben
):
    cy = world.add("Cy")
    async with online_session(ann) as seller, online_session(cy, after_h=0) as buyer:
        start_ms = seller.clock() + 300_000
        knots = [(start_ms, 4000), (start_ms + 1000, 2000)]
        lot = await publish(seller, **CHAIR | {"price": CHAIR["price"] | {"knots": knots}})
        async with watching(ben, lot):
            trade = await buyer.trading.trade_service.propose(lot, None)
            await trio.sleep(30)
            await seller.trading.trade_service.accept(trade.id)
            await trio.sleep(400)
            assert notification_texts(ben) == []
            await seller.trading.trade_service.cancel(trade.id)
            await trio.sleep(30)
            assert notification_texts(ben) == [
                "Price drop: your favourite “Chair” is now €20 (was €40)."
            ]
