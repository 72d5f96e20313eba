"""Publishing and withdrawing a ride's listings: requests, seats and cargo space."""

from __future__ import annotations

from collections.abc import AsyncIterator

import msgspec
import pytest
from tests.node.bystanders import assert_hidden
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import MINUTE_MS, Household, Street, street

from passby.geo.book_lots import Side
from passby.geo.cells import cell_at, centre_of, resolution_of
from passby.node.clock import machine_clock
from passby.node.features.rides.ride import Ride
from passby.node.features.rides.ride_listings import RideListings
from passby.node.market.listing import Listing, read_listed
from passby.node.storage.trade_queries import offer_of
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.limits import TOPIC_RESOLUTION
from passby.protocol.payloads import Request, decode_payload
from passby.protocol.trade import TradeState

HOUR_MS = 60 * MINUTE_MS
GIFT = {"minor": 0, "per_amount": 1, "currency": "EUR"}
EGGS = read_listed(
    {
        "side": "request",
        "name": "Eggs",
        "category": "food/eggs",
        "unit": "H87",
        "amount": 6,
        "price": GIFT,
    }
)


def capacity_offer(category: str, unit: str, amount: int) -> Listing:
    lot = {"side": "offer", "name": "Room", "category": category, "unit": unit, "amount": amount}
    return read_listed({**lot, "price": GIFT})


SEATS = capacity_offer("carriage/seats", "IE", 2)
BOOT = capacity_offer("carriage/boot", "MLT", 200_000)


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def ride_listings(who: Household) -> RideListings:
    return RideListings(who.participant.chains, who.home, who.clock)


def ride_from(who: Household, **changes: object) -> Ride:
    latitude, longitude = centre_of(who.home)
    places = ((latitude, longitude), (latitude, longitude + 0.02))
    depart_ms = machine_clock() + HOUR_MS
    return Ride(**{"places": places, "depart_ms": depart_ms} | changes)  # type: ignore[arg-type]


async def publish(who: Household, ride: Ride, wish: Listing | None, *rooms: Listing) -> Ride:
    said = ride_listings(who).drafts(ride, wish, rooms)
    return msgspec.structs.replace(ride, listed=tuple(await ride_listings(who).publish(said)))


@pytest.mark.slow
async def test_a_request_along_a_ride_is_matched_by_peers_until_it_is_withdrawn(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list(name="Eggs", category="food/eggs", unit="H87", amount=12, price=GIFT)
    ride = await publish(ben, ride_from(ben), EGGS)
    requests = ann.participant.market.requests
    ids = [bytes.fromhex(text) for text in ride.listed]
    await eventually(lambda: all(one in requests for one in ids))
    (match, *_) = ann.participant.market.matches(lot, 10)
    assert match.request.id in ids
    assert await ride_listings(ben).take_back(ride) == len(ids)
    await eventually(lambda: not any(one in requests for one in ids))
    assert await ride_listings(ben).take_back(ride) == len(ids)


async def test_a_request_published_along_a_ride_reveals_only_coarse_cells_and_whole_hours(
    lane: Street,
) -> None:
    (ben,) = await lane.start_connected("ben")
    ride = await publish(ben, ride_from(ben), EGGS)
    for text in ride.listed:
        record = ben.participant.chains.reader.record(bytes.fromhex(text))
        assert record is not None
        assert record.payload is not None
        said = decode_payload(record.payload, Request)
        assert resolution_of(said.cell) == TOPIC_RESOLUTION
        assert said.window is not None
        assert said.window.from_ms % HOUR_MS == said.window.until_ms % HOUR_MS == 0


async def test_two_routes_through_the_same_cells_and_hours_publish_identical_entries(
    lane: Street,
) -> None:
    (ben,) = await lane.start_connected("ben")
    latitude, longitude = centre_of(ben.home)
    depart_ms = (machine_clock() // HOUR_MS + 2) * HOUR_MS + 5 * MINUTE_MS
    said = [
        ride_listings(ben).drafts(
            Ride(
                places=((latitude + north, longitude), (latitude + north, longitude + 0.005)),
                depart_ms=depart_ms + later_ms,
            ),
            EGGS,
            (),
        )
        for north, later_ms in ((0.0, 0), (0.004, 20 * MINUTE_MS))
    ]
    assert [(one.facts, one.payload) for one in said[0]] == [
        (one.facts, one.payload) for one in said[1]
    ]


async def test_seats_and_cargo_space_are_two_listings_with_the_rides_route_and_time(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    ride = await publish(ben, ride_from(ben), None, SEATS, BOOT)
    seats, boot = (bytes.fromhex(text) for text in ride.listed)
    await eventually(lambda: ann.has_lot(seats) and ann.has_lot(boot))
    for lot in (seats, boot):
        record = ann.participant.chains.reader.record(lot)
        assert record is not None
        offer = offer_of(record)
        assert offer.carriage is not None
        assert offer.carriage.to == cell_at(*ride.places[-1])
        assert offer.cell == cell_at(*ride.places[0])
        assert offer.window is not None
        assert offer.window.from_ms == ride.depart_ms
    found = ann.participant.market.near(Side.OFFER, category="carriage", radius_m=5_000, limit=10)
    assert {lot.id for lot, _ in found} == {seats, boot}


@pytest.mark.slow
async def test_an_agreed_seat_survives_the_withdrawal_of_its_ride(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    ride = await publish(ben, ride_from(ben), None, SEATS, BOOT)
    seats, boot = (bytes.fromhex(text) for text in ride.listed)
    await eventually(lambda: ann.has_lot(seats))
    trade = await ann.participant.trading.trade_service.propose(seats, 1)
    await ben.wait_for_trade(trade.id, TradeState.PROPOSED)
    await ben.participant.trading.trade_service.accept(trade.id)
    await ann.wait_for_trade(trade.id, TradeState.CONFIRMED)
    assert await ride_listings(ben).take_back(ride) == 1
    await ben.wait_for_trade(trade.id, TradeState.CONFIRMED)
    stock = ben.participant.chains.reader.lot(boot)
    assert stock is not None
    assert stock.remaining == 0


@pytest.mark.slow
async def test_seats_and_cargo_space_are_reserved_together_or_not_at_all(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await ben.vouch(ann)  # a stranger can reserve only one listing at a time
    ride = await publish(ben, ride_from(ben), None, SEATS, BOOT)
    seats, boot = (bytes.fromhex(text) for text in ride.listed)
    await eventually(lambda: ann.has_lot(seats) and ann.has_lot(boot))
    desk = ann.participant.trading.trade_service
    both = await desk.propose(seats, 2, more=[(boot, 120_000)])
    await ben.wait_for_trade(both.id, TradeState.PROPOSED)
    await ben.participant.trading.trade_service.accept(both.id)
    done = await ann.wait_for_trade(both.id, TradeState.CONFIRMED)
    assert [leg.amount for leg in done.legs] == [2, 120_000]
    # No seat is left, so a proposal for a seat and cargo space gets neither.
    with pytest.raises(RefusedError):
        await desk.propose(boot, 1_000, more=[(seats, 1)])
    left = [ben.participant.chains.reader.lot(lot) for lot in (seats, boot)]
    assert [stock and stock.remaining for stock in left] == [0, 80_000]


async def test_invalid_ride_listings_are_refused(
    lane: Street,
) -> None:
    """Seats need a destination and must be offers. Goods wanted along the way must be requests."""
    (ben,) = await lane.start_connected("ben")
    moving = ride_from(ben, places=(centre_of(ben.home),), heading_deg=90.0)
    with pytest.raises(UsageError, match="needs a destination"):
        ride_listings(ben).drafts(moving, None, [SEATS])
    with pytest.raises(UsageError, match="must be listed as offers"):
        ride_listings(ben).drafts(ride_from(ben), None, [EGGS])
    with pytest.raises(UsageError, match="Only requests"):
        ride_listings(ben).drafts(ride_from(ben), SEATS, [])


async def test_a_bystander_does_not_learn_who_takes_a_seat(
    autojump_clock: object, lane: Street
) -> None:
    passenger, ben, cleo = await lane.start_connected("Annabel", "ben", "cleo")
    fare = {**GIFT, "minor": 180_001}
    paid_seats = read_listed({**msgspec.to_builtins(SEATS), "price": fare})
    (seats,) = map(bytes.fromhex, (await publish(ben, ride_from(ben), None, paid_seats)).listed)
    await eventually(lambda: passenger.has_lot(seats))
    trade = await passenger.participant.trading.trade_service.propose(seats, 2)
    await ben.wait_for_trade(trade.id, TradeState.PROPOSED)
    await ben.participant.trading.trade_service.accept(trade.id)
    await cleo.wait_for_trade(trade.id, TradeState.CONFIRMED)
    assert_hidden(cleo.participant, passenger.participant, trade.id, 360_002)
