"""A driver requests an offer for the time they pass it, on complete nodes with virtual time."""

from __future__ import annotations

import pytest
import trio
from msgspec.structs import replace
from tests.node.bystanders import assert_hidden
from tests.node.features.routes.travellers import (
    FLUID,
    HOUR_MS,
    OFF_ROUTE,
    monday,
    price,
    simulated_test,
)

from passby.node._trade_visibility import PreviewError
from passby.node.market import listing
from passby.protocol.errors import LocalError
from passby.protocol.payloads import Offer

FALLING = price(800, (monday(12), 800), (monday(20), 0))


@pytest.fixture
def older_seller(monkeypatch):
    """Publish offers like an older node, which does not support pricing at the pickup time."""
    encode = listing._encode_checked
    monkeypatch.setattr(
        listing,
        "_encode_checked",
        lambda lot: encode(replace(lot, priced_at_pickup=False) if isinstance(lot, Offer) else lot),
    )


async def offered(driver, seller, **changes):
    await driver.add_route()
    await driver.search()
    lot = await seller.publish(**changes)
    await trio.sleep(5)
    return lot


async def trades(home):
    return (await home.get("/v1/trades"))["trades"]


@pytest.mark.slow
@simulated_test
async def test_requesting_a_fixed_price_pickup_twice_proposes_only_one_trade(driver, seller):
    lot = await offered(driver, seller)
    pickup = await driver.post(f"/v1/pickups/{lot}/request")
    assert (await driver.post(f"/v1/pickups/{lot}/request"))["trade"] == pickup["trade"]
    await trio.sleep(5)
    ((leg,),) = [trade["legs"] for trade in await trades(seller)]
    assert leg["total_minor"] == 800
    assert leg["handover_until_ms"] == monday(23, 59)
    for party in (driver, seller):
        assert [trade["pickup_ms"] for trade in await trades(party)] == [monday(17, 40)]
    (asked,) = await seller.notices("ask")
    assert "Monday 1 March at about 17:40" in asked["text"]
    assert "[" not in asked["text"]


@pytest.mark.slow
@simulated_test
async def test_the_pickup_time_is_kept_when_the_seller_lowers_the_price(driver, seller):
    lot = await offered(driver, seller)
    first = (await driver.post(f"/v1/pickups/{lot}/request"))["trade"]
    await trio.sleep(5)
    await seller.post("/v1/price-offers", trade=first, total_minor=500)
    await trio.sleep(120)
    for party in (driver, seller):
        new, _ = await trades(party)
        assert (new["legs"][0]["total_minor"], new["pickup_ms"]) == (500, monday(17, 40))


@pytest.mark.slow
@pytest.mark.parametrize("restart", [False, True])
@pytest.mark.usefixtures("older_seller")
@simulated_test
async def test_the_trade_is_confirmed_automatically_when_the_seller_accepts_the_drivers_bid(
    driver, seller, restart
):
    lot = await offered(driver, seller, price=FALLING)
    pickup = await driver.post(f"/v1/pickups/{lot}/request")
    assert (pickup["requested"], pickup["trade"]) == (True, None)
    await trio.sleep(5)
    (bid,) = await seller.notices("price")
    assert "€2.36" in bid["text"]
    assert "17:40" in bid["text"]
    if restart:
        await driver.restart()
    await seller.post("/v1/quotes", about=lot, lot=lot, total_minor=236, amount=473)
    await trio.sleep(120)
    (trade,) = await trades(driver)
    assert (trade["state"], trade["legs"][0]["total_minor"]) == ("CONFIRMED", 236)
    assert trade["legs"][0]["handover_until_ms"] == monday(23, 59)
    assert trade["pickup_ms"] == monday(17, 40)
    assert [notice["kind"] for notice in await driver.notices("price", "yes")] == ["yes"]


@pytest.mark.slow
@pytest.mark.usefixtures("older_seller")
@simulated_test
async def test_a_sellers_counter_offer_notifies_the_driver_and_is_not_accepted_automatically(
    driver, seller
):
    lot = await offered(driver, seller, price=FALLING)
    await driver.post(f"/v1/pickups/{lot}/request")
    await trio.sleep(5)
    await seller.post("/v1/quotes", about=lot, lot=lot, total_minor=237, amount=473)
    await trio.sleep(60)
    assert await trades(driver) == []
    assert len(await driver.notices("price")) == 1


@pytest.mark.slow
@simulated_test
async def test_a_driver_can_request_a_pickup_on_a_later_trip_instead_of_the_next_one(
    driver, seller
):
    lot = await offered(driver, seller)
    passings = (await driver.get(f"/v1/pickups/{lot}"))["passings"]
    assert [passing["passing_ms"] // HOUR_MS for passing in passings[:3]] == [
        at_ms // HOUR_MS for at_ms in (monday(17, 40), monday(7, 55, 1), monday(17, 40, 1))
    ]
    chosen = await driver.post(f"/v1/pickups/{lot}/request", trip=passings[2]["trip"])
    assert chosen["passings"] == [passings[2]]


@pytest.mark.slow
@simulated_test
async def test_a_pickup_request_is_refused_if_the_offer_has_changed_or_is_off_the_route(
    driver, seller
):
    lot = await offered(driver, seller)
    far = await seller.publish(**OFF_ROUTE)
    await seller.post(f"/v1/lots/{lot}/edit", changes={"price": price(900)})
    await trio.sleep(5)
    for seen in ({"max_total_minor": 800}, {"entry": lot}):
        with pytest.raises(LocalError, match="has changed"):
            await driver.post(f"/v1/pickups/{lot}/request", **seen)
    with pytest.raises(LocalError, match="not on your way"):
        await driver.post(f"/v1/pickups/{far}/request")
    assert await trades(driver) == []


@pytest.mark.slow
@simulated_test
async def test_a_pickup_request_is_refused_if_less_is_available_than_the_driver_saw(driver, seller):
    lot = await offered(driver, seller, amount=300)
    with pytest.raises(LocalError, match="has changed"):
        await driver.post(f"/v1/pickups/{lot}/request", amount=473)
    assert (await driver.post(f"/v1/pickups/{lot}/request", amount=300))["trade"]


@pytest.mark.slow
@pytest.mark.parametrize(("amount", "is_cancelled"), [(473, True), (300, False)])
@pytest.mark.usefixtures("older_seller")
@simulated_test
async def test_an_accepted_bid_starts_no_trade_after_a_cancelled_or_different_direct_request(
    driver, seller, amount, is_cancelled
):
    lot = await offered(driver, seller, price=FALLING, amount=2000)
    await driver.post(f"/v1/pickups/{lot}/request")
    direct = await driver.post("/v1/trades", lot=lot, amount=amount)
    if is_cancelled:
        await driver.post(f"/v1/trades/{direct['id']}/cancel")
    await trio.sleep(5)
    await seller.post("/v1/quotes", about=lot, lot=lot, total_minor=236, amount=473)
    await trio.sleep(60)
    assert [trade["id"] for trade in await trades(driver)] == [direct["id"]]


@pytest.mark.slow
@pytest.mark.usefixtures("older_seller")
@simulated_test
async def test_an_accepted_bid_replaces_a_more_expensive_request_for_the_same_amount(
    driver, seller
):
    lot = await offered(driver, seller, price=FALLING, amount=2000)
    await driver.post(f"/v1/pickups/{lot}/request")
    direct = await driver.post("/v1/trades", lot=lot, amount=473)
    await trio.sleep(5)
    await seller.post("/v1/quotes", about=lot, lot=lot, total_minor=236, amount=473)
    await trio.sleep(60)
    new, old = await trades(driver)
    assert (old["id"], old["state"]) == (direct["id"], "CANCELLED")
    assert old["replaced_by"]["id"] == new["id"]
    assert (new["state"], new["legs"][0]["total_minor"]) == ("CONFIRMED", 236)


@pytest.mark.slow
@pytest.mark.parametrize("is_late", [False, True])
@simulated_test
async def test_the_pickup_address_gets_its_own_notification_only_if_sent_after_acceptance(
    driver, seller, is_late
):
    lot, node = await offered(driver, seller), seller.service.participant
    node.trading.contact_details.come_to(None if is_late else "Dorpsstraat 3")
    trade = (await driver.post(f"/v1/pickups/{lot}/request"))["trade"]
    await trio.sleep(5)
    await seller.post(f"/v1/trades/{trade}/accept")
    await trio.sleep(60)
    node.trading.contact_details.come_to("Dorpsstraat 3")
    node.trading.trade_service.recheck_all()
    await trio.sleep(60)
    assert (await driver.get(f"/v1/trades/{trade}"))["directions"]
    commands = [notice["command"] for notice in await driver.notices("message")]
    assert commands == [f"passby trade show {trade[:8]}"] * is_late


@pytest.mark.slow
@simulated_test
async def test_a_request_for_an_offer_with_a_falling_price_uses_the_price_at_pickup_time(
    driver, seller
):
    lot = await offered(driver, seller, price=FALLING)
    seller.service.participant.trading.rules.accepts = lambda _trade: True
    trade = (await driver.post(f"/v1/pickups/{lot}/request"))["trade"]
    await trio.sleep(120)
    (asked,) = await seller.notices("ask")
    assert "The price at pickup is €2.36." in asked["text"]
    assert [trade["state"] for trade in await trades(seller)] == ["PROPOSED"]
    await seller.post(f"/v1/trades/{trade}/accept")
    await trio.sleep(5)
    (trade,) = await trades(driver)
    assert (trade["state"], trade["legs"][0]["total_minor"]) == ("CONFIRMED", 236)


@pytest.mark.slow
@pytest.mark.parametrize(("lowest", "state"), [(236, "CONFIRMED"), (237, "PROPOSED")])
@simulated_test
async def test_the_sellers_minimum_price_is_compared_with_the_price_at_pickup_time(
    driver, seller, lowest, state
):
    lot = await offered(driver, seller, price=FALLING)
    seller.service.participant.trading.lowest_prices.keep(bytes.fromhex(lot), lowest, 473)
    await driver.post(f"/v1/pickups/{lot}/request")
    await trio.sleep(120)
    assert [trade["state"] for trade in await trades(driver)] == [state]


@pytest.mark.slow
@simulated_test
async def test_a_request_priced_at_a_time_after_the_pickup_deadline_is_refused(driver, seller):
    lot = await offered(driver, seller, price=FALLING)
    times = {"priced_at_ms": monday(20), "handover_until_ms": monday(14)}
    with pytest.raises(LocalError, match="after the pickup deadline"):
        await driver.post("/v1/trades", lot=lot, **times)


@pytest.mark.long
@pytest.mark.slow
@simulated_test
async def test_a_request_cannot_be_accepted_hours_after_the_driver_has_passed(driver, seller):
    lot = await offered(driver, seller)
    trade = (await driver.post(f"/v1/pickups/{lot}/request"))["trade"]
    await trio.sleep(10.5 * 3600)
    with pytest.raises(LocalError, match="already passed"):
        await seller.post(f"/v1/trades/{trade}/accept")


@pytest.mark.slow
@pytest.mark.parametrize("is_older", [False, True])
@simulated_test
async def test_the_purchase_preview_says_whether_the_purchase_will_be_public_or_private(
    driver, seller, monkeypatch, is_older
):
    encode = listing._encode_checked
    with monkeypatch.context() as patch:
        if is_older:
            patch.setattr(
                listing, "_encode_checked", lambda lot: encode(replace(lot, private_buyers=0))
            )
        lot = await seller.publish()
    await driver.publish(side="request", price=price(2000))
    await trio.sleep(5)
    assert (await driver.get(f"/v1/lots/{lot}"))["closes_request"]
    with pytest.raises(PreviewError) as preview:
        await driver.post("/v1/trades", lot=lot, seen=None)
    notice = preview.value.notice
    assert preview.value.visibility == ("public" if is_older else "private")
    assert ("Everyone will see that you bought this" in notice) == is_older
    assert ("older version" in notice) == is_older
    assert ("from the timing" in notice) != is_older
    assert await trades(driver) == []


@pytest.mark.slow
@pytest.mark.parametrize("way", ["fixed price", "falling price", "published request"])
@simulated_test
async def test_a_third_party_cannot_identify_the_buyer_of_a_pickup_along_a_route(
    driver, seller, stranger, way
):
    minor = 800_001
    route = await driver.add_route()
    await driver.search(2 * minor)
    if way == "published request":
        request = {**FLUID, "side": "request", "price": price(2 * minor)}
        await driver.post(f"/v1/routes/{route}/publish", lot=request, direction="back")
    knots = [(monday(12), minor), (monday(20), 0)] if way == "falling price" else []
    lot = await seller.publish(price=price(minor, *knots))
    await stranger.add_route()
    await trio.sleep(10)
    trade = (await driver.post(f"/v1/pickups/{lot}/request"))["trade"]
    await trio.sleep(5)
    await seller.post(f"/v1/trades/{trade}/accept")
    await trio.sleep(60)
    agreed = await driver.get(f"/v1/trades/{trade}")
    await seller.post(f"/v1/trades/{trade}/handover", code=agreed["code"])
    await seller.post(f"/v1/trades/{trade}/paid")
    await trio.sleep(5)
    await driver.post(f"/v1/trades/{trade}/receive")
    await trio.sleep(60)
    assert (await stranger.get(f"/v1/trades/{trade}"))["state"] == "SETTLED"
    hidden = agreed["legs"][0]["total_minor"], agreed["pickup_ms"]
    nodes = stranger.service.participant, driver.service.participant
    assert_hidden(*nodes, bytes.fromhex(trade), *hidden)


@pytest.mark.slow
@simulated_test
async def test_a_pickup_request_is_refused_if_the_offer_stops_allowing_private_purchases(
    driver, seller, monkeypatch
):
    lot, node = await offered(driver, seller), driver.service.participant
    recalls = node.trading.trade_service.recalls
    look_up = recalls.look_up

    async def replace_offer(lots):
        monkeypatch.setattr(recalls, "look_up", look_up)
        encode = listing._encode_checked
        monkeypatch.setattr(
            listing, "_encode_checked", lambda lot: encode(replace(lot, private_buyers=0))
        )
        await seller.post(f"/v1/lots/{lot}/edit", changes={"text": "Unopened"})
        await trio.sleep(5)

    monkeypatch.setattr(recalls, "look_up", replace_offer)
    with pytest.raises(LocalError, match="Everyone will see"):
        await driver.post(f"/v1/pickups/{lot}/request")
    assert await trades(driver) == []
