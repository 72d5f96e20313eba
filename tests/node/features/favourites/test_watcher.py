"""Price drops, availability and device sync of favourites, for users who are often offline."""

from types import SimpleNamespace
from unittest.mock import patch

import trio
from tests.node.strangers import listed, notices, story, visit
from tests.node.trade.devices import CHAIR, back_up, in_turns, linked_device, restore, shown, step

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


@story
async def test_price_cuts_while_offline_cause_one_notification_that_a_restore_does_not_repeat(
    world, ann, ben
):
    lot = await listed(ann, **CHAIR)
    async with visit(ben) as node:
        save(node, lot)
    async with visit(ann):
        await edit(ann, lot, minor=3500)
        await edit(ann, lot, minor=3000, name="Oak chair")
    async with visit(ben):
        assert await check(ben) == {"Oak chair": "available"}
    (text,) = notices(ben)
    assert text == "Price drop: your favourite “Oak chair” is now €30 (was €40)."
    backup = back_up(ben)
    del backup[0]["news.json"]
    restore(ben, backup)
    async with visit(ben):
        assert await check(ben) == {"Oak chair": "available"}
        assert notices(ben) == []


@story
async def test_a_favourite_shows_whether_its_edited_listing_is_sold_reserved_paused_or_ended(
    world, ann, ben
):
    names, cy = ("Sold", "Reserved", "Removed", "Paused", "Expired"), world.add("Cy")
    lots = {name: await listed(ann, **CHAIR | {"name": name}) for name in names}
    async with visit(ben) as node:
        for lot in lots.values():
            save(node, lot)
    async with visit(ann) as node:
        for lot in lots.values():
            await edit(ann, lot, minor=3000)
        await edit(ann, lots["Expired"], until_ms=node.clock() + 600_000)
        newest = SimpleNamespace(**{name: node.own_offers.newest(lots[name]) for name in names})
        await close(node.chains, node.chains.reader.record(newest.Removed))
        await node.own_offers.pause(newest.Paused, 0)
    async with visit(ann) as seller, visit(cy, 0) as buyer:
        sold = (await buyer.trading.trade_service.propose(newest.Sold, 1)).id
        reserved = (await buyer.trading.trade_service.propose(newest.Reserved, 1)).id
        await trio.sleep(30)
        await seller.trading.trade_service.accept(sold)
        await trio.sleep(30)
        await step(ann, sold, "handover", code=shown(cy, sold)["code"])
        await seller.trading.trade_service.accept(reserved)
    async with visit(ben):
        assert await check(ben) == {
            "Sold": "sold",
            "Reserved": "reserved",
            "Removed": "ended",
            "Paused": "paused",
            "Expired": "ended",
        }
    assert notices(ben) == []


@story
async def test_favourites_sync_between_the_users_devices_but_not_to_the_seller(world, ann, ben):
    lot = await listed(ann, **CHAIR)
    phone = await linked_device(world, ben)
    async with visit(ben) as node:
        save(node, lot)
    await in_turns(phone, ann, rounds=1)
    assert ann.node.part(Favourites).changes() == []
    async with visit(phone) as node:
        assert await check(phone) == {"Chair": "available"}
        save(node, lot, is_saved=False)
    async with visit(ben):
        assert await check(ben) == {}


@story
async def test_a_favourite_in_a_nonstandard_currency_reaches_the_other_device(world, ann, ben):
    phone = await linked_device(world, ben)
    with patch("passby.node.market.listing._price", return_value=Price(4000, 1, "US$")):
        lot = await listed(ann, **CHAIR)
    async with visit(ben) as node:
        save(node, lot)
    for device in (phone, ben):
        async with visit(device):
            assert await check(device) == {"Chair": "available"}
