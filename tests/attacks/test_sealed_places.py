"""Peers try to learn a listing's exact location, which its seller sent to one traveller."""

from __future__ import annotations

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import MINUTE_MS, Household, street

from passby.geo.cells import centre_of
from passby.node.features.rides.ride import Ride
from passby.node.features.rides.ride_planner import Rides
from passby.node.lab.simulate.memory_network import MemoryNetwork
from passby.node.lab.simulate.memory_stream import MemoryStream
from passby.node.trade.price_negotiation import MeetingPlace
from passby.protocol.codec import encode, read_uvarint
from passby.protocol.direct_messages import MICRODEGREES, MessageKind, Status, compose, open_message
from passby.protocol.entry import Record
from passby.protocol.errors import RemoteError, UsageError

GIFT = {"minor": 0, "per_amount": 1, "currency": "EUR"}


def record(who: Household, entry: bytes) -> Record:
    found = who.participant.chains.reader.record(entry)
    assert found is not None
    return found


def _opens(data: bytes, eve: Household) -> bool:
    try:
        length, begins = read_uvarint(data, 0, 2**20)
        framed = data[begins : begins + length]
        return open_message(framed, eve.participant.identity.box) is not None
    except RemoteError:
        return False


async def test_only_the_traveller_who_asked_can_read_a_listings_exact_location(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    sent: list[bytes] = []
    send_all, publish = MemoryStream.send_all, MemoryNetwork.publish

    async def listening(stream: MemoryStream, data: bytes) -> None:
        sent.append(bytes(data))
        await send_all(stream, data)

    async def recording_publish(network: MemoryNetwork, topic: str, data: bytes) -> None:
        sent.append(bytes(data))
        await publish(network, topic, data)

    monkeypatch.setattr(MemoryStream, "send_all", listening)
    monkeypatch.setattr(MemoryNetwork, "publish", recording_publish)
    async with street(MemoryNetworkFactory()) as here:
        ann, ben, eve = await here.start_connected("ann", "ben", "eve")
        lot = await ann.list(name="Eggs", category="food/eggs", unit="H87", amount=6, price=GIFT)
        await eventually(lambda: ben.has_lot(lot) and eve.has_lot(lot))
        latitude, longitude = centre_of(ann.home)
        rides = Rides(None, ben.participant.market, ben.author, ben.clock)
        rides.know_places(ben.participant.trading.quotes.places)
        past = ((latitude, longitude - 0.02), (latitude, longitude + 0.02))
        ride = rides.add(Ride(places=past, depart_ms=ben.clock() + MINUTE_MS))
        (before,) = rides.stops(ride, 10)
        assert not before.exact

        ben.participant.trading.quotes.bid(record(ben, lot), None, None, None, "where exactly?")
        await eventually(lambda: len(ann.participant.trading.quotes.bids()) == 1)
        (bid,) = ann.participant.trading.quotes.bids()
        place = (round(latitude + 0.001234, 6), round(longitude + 0.000567, 6))
        own, until_ms = record(ann, lot), ann.clock() + 10 * MINUTE_MS
        quote = ann.participant.trading.quotes.quote(
            own, own, 6, 0, until_ms, None, to=bid.author, at=place
        )
        await eventually(
            lambda: ben.participant.trading.quotes.places() == {lot: MeetingPlace(place, None)}
        )
        (stop,) = rides.stops(ride, 10)
        assert stop.exact
        assert stop.meeting.detour_s != before.meeting.detour_s
        assert eve.participant.trading.quotes.places() == {}

        for degrees in place:
            told = encode(round(degrees * MICRODEGREES))
            assert told in quote.raw
            assert not any(told in data for data in sent)
        assert all(not _opens(data, eve) for data in sent)
        # Eve refuses a quote that was signed for Ben, even if Ben forwards it.
        assert eve.participant.messenger._accept_message(quote) is Status.REFUSED


async def test_a_buyers_node_refuses_an_unsolicited_quote_with_a_pickup_location() -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, ben = await here.start_connected("ann", "ben")
        lot = await ann.list()
        await eventually(lambda: ben.has_lot(lot))
        own = record(ann, lot)
        quote = ann.participant.trading.quotes.quote(
            own, own, 473, 200, ann.clock() + MINUTE_MS, None, to=ben.author, at=(52.0, 4.0)
        )
        key = ann.participant.identity.key
        unasked = compose(
            key, ben.author, ann.clock(), bytes(16), MessageKind.QUOTE, lot, quote.body
        )
        assert ben.participant.messenger._accept_message(unasked) is Status.REFUSED
        assert ben.participant.trading.quotes.places() == {}


async def test_a_seller_cannot_send_a_quote_with_invalid_coordinates() -> None:
    async with street(MemoryNetworkFactory()) as here:
        ann, ben = await here.start_connected("ann", "ben")
        lot = await ann.list()
        own = record(ann, lot)
        with pytest.raises(UsageError, match="latitude"):
            ann.participant.trading.quotes.quote(
                own, own, 473, 200, ann.clock() + MINUTE_MS, None, to=ben.author, at=(91.0, 4.0)
            )
