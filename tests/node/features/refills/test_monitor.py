"""Refill subscriptions on simulated nodes in virtual time: intervals, distant makers, privacy."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from typing import Any

import pytest
import trio
from tests.node.networks import MemoryNetworkFactory
from tests.node.street import AWAY, Household, Street, street
from trio.testing import MockClock

from passby.node.features.items.inventory import OwnThing
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.features.refills.gauges import Gauges
from passby.node.features.refills.monitor import RECHECK_S, RefillMonitor
from passby.node.features.refills.subscription import DAY_MS, Subscription
from passby.node.features.refills.subscriptions import Subscriptions
from passby.node.features.sensors.registry import SensorSettings, SensorStatus
from passby.node.lab.simulate.memory_network import MemoryNetwork
from passby.node.lab.simulate.memory_stream import MemoryStream
from passby.node.notifications.notice_store import NoticeStore
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import ItemEventKind
from passby.protocol.maker_notice import MakerNotice, NoticeKind, RefillInterval, RefillTerms
from passby.protocol.trade import TradeState
from passby.protocol.units import Unit

NAME = "Brake fluid DOT 4"


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


class Owner:
    """A household that runs the refill components."""

    def __init__(self, home: Household) -> None:
        self.home, node = home, home.participant
        node.market.meanings.prepare()  # virtual time would race ahead of a loading thread
        self.sensors: list[SensorStatus] = []
        self.forecast: tuple[float, float, float] | None = None
        gauges = Gauges(
            home.things, node.market.meanings, lambda: self.sensors, lambda _id: self.forecast
        )
        self.subscriptions = Subscriptions(None, node, home.things, home.makers, gauges)
        self.notifications = NoticeStore(None, home.clock)
        self.monitor = RefillMonitor(
            node, self.subscriptions, self.notifications, 5000, lambda _lot: False
        )
        self._next_check_done = trio.Event()
        check = self.monitor._check

        async def observed_check() -> None:
            done, self._next_check_done = self._next_check_done, trio.Event()
            await check()
            done.set()

        self.monitor._check = observed_check
        home.street.nursery.start_soon(self.monitor.run)

    async def add(self, name: str, amount: int = 1, **fields: Any) -> OwnThing:
        draft = ThingDraft(product=Product(name=name, **fields), amount=amount)
        return (await self.home.things.add([draft]))[0]

    async def add_bottle(self, maker: Household) -> OwnThing:
        return await self.add(NAME, 500, unit=Unit.MILLILITRE, content=500, maker=maker.author)

    async def measure(self, vehicle: OwnThing, value: int, unit: str = "km") -> None:
        reading = Detail(value=value, unit=unit)
        await self.home.things.record_event(vehicle, ItemEventKind.MEASURED, reading)

    def sense(self, item: OwnThing, quantity: str, value: float, *, is_stale: bool = False) -> None:
        settings = SensorSettings(title="Sensor", quantity=quantity, thing=item.id)
        at_ms = self.home.clock() + 1000
        self.sensors = [SensorStatus("s", 1, settings, value, at_ms, None, is_stale, value)]

    async def subscribe(self, vehicle: OwnThing | None = None) -> Subscription:
        await self.texts()
        (offer,) = await self.subscriptions.offers()
        return await self.subscriptions.subscribe(offer.draft.id, vehicle)

    async def texts(self) -> list[str]:
        """Wait for the next refill check, and return all notification texts, oldest first."""
        done = self._next_check_done
        await trio.sleep(RECHECK_S + 20)
        await done.wait()  # virtual time races ahead while a check searches in a worker thread
        return [notice.text for notice in reversed(self.notifications.latest())]

    async def status(self) -> tuple[bool, str]:
        await self.monitor.catch_up()
        (subscription,) = self.subscriptions.every()
        return (await self.monitor.status(subscription)).progress

    async def buy(self, seller: Household, lot: bytes, amount: int) -> None:
        trade = (await self.home.participant.trading.trade_service.propose(lot, amount)).id
        await wait_until(lambda: seller.trade(trade))
        await seller.participant.trading.trade_service.accept(trade)
        for party in (self.home, seller):
            await party.wait_for_trade(trade, TradeState.CONFIRMED)
        assert self.subscriptions.open_order(self.subscriptions.every()[0]) is not None
        await seller.participant.trading.trade_service.handover(trade, self.home.code(trade), None)
        await self.home.wait_for_trade(trade, TradeState.IN_CUSTODY)
        await self.monitor.catch_up()


async def wait_until(holds: Callable[[], object]) -> None:
    with trio.fail_after(600):
        while not holds():  # noqa: ASYNC110  # no single event covers a whole network
            await trio.sleep(1)


async def offer_refills(maker: Household, **interval: int) -> bytes:
    until_ms = maker.clock() + 1000 * DAY_MS
    price = {"minor": 990, "per_amount": 500, "currency": "EUR"}
    lot = await maker.list(amount=5000, step=500, price=price, until_ms=until_ms)
    terms = RefillTerms(
        name=NAME,
        amount=500,
        unit=Unit.MILLILITRE,
        price_minor=990,
        currency="EUR",
        interval=RefillInterval(**interval),
        lot=lot,
    )
    notice = MakerNotice(kind=NoticeKind.PART, maker="Volt", text="Refills", refill=terms)
    await maker.makers.notify(notice, until_ms)
    return lot


async def subscriber(lane: Street, **interval: int) -> tuple[Household, Owner, OwnThing, bytes]:
    volt, home = await lane.start_connected("volt", "jo")
    owner = Owner(home)
    bottle = await owner.add_bottle(volt)
    return volt, owner, bottle, await offer_refills(volt, **interval)


@pytest.mark.slow
async def test_a_refill_subscription_is_not_revealed_to_a_distant_maker_until_the_user_orders(
    lane: Street, autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    sent: dict[str, list[tuple[str, bytes]]] = {}
    send_all, publish = MemoryStream.send_all, MemoryNetwork.publish

    async def record_stream(stream: MemoryStream, data: bytes) -> None:
        if stream.partner is not None:
            sent.setdefault(stream.partner.peer, []).append((stream.protocol, data))
        await send_all(stream, data)

    async def record_gossip(network: MemoryNetwork, topic: str, data: bytes) -> None:
        sent.setdefault(network.peer_id, []).append((topic, data))
        await publish(network, topic, data)

    monkeypatch.setattr(MemoryStream, "send_all", record_stream)
    monkeypatch.setattr(MemoryNetwork, "publish", record_gossip)
    volt = await lane.open("volt", home=AWAY)
    ann, home, bystander = [await lane.open(name) for name in ("ann", "jo", "bystander")]
    await ann.join(volt)
    await home.join(ann)
    await bystander.join(ann)
    await trio.sleep(60)
    sent.clear()
    owner, head = Owner(home), home.participant.chains.head_seq(home.author)
    bottle, car = await owner.add_bottle(volt), await owner.add("Volvo V70")
    await owner.measure(car, 128_000)
    lot = await offer_refills(volt, km=15_000)
    subscription = await owner.subscribe()
    await owner.measure(car, 143_000)
    assert await owner.texts() == [
        "Volt offers refills: Brake fluid DOT 4, 500 ml for €9.90, every 15000 km.",
        (
            "Time for a refill: Brake fluid DOT 4. "
            "Your Volvo V70 has covered 15000 km since the odometer showed 128000 km."
        ),
    ]

    # The owner's messages have the same protocols and sizes as those of a node without items.
    own, other = sent[home.network.peer_id], sent[bystander.network.peer_id]
    assert {(protocol, len(data)) for protocol, data in own} == {
        (protocol, len(data)) for protocol, data in other
    }
    traffic = b"".join(data for _, data in own)
    for secret in (volt.author, lot, bottle.id, car.id, b"Volvo", b"Brake"):
        assert secret not in traffic
    assert home.participant.chains.head_seq(home.author) == head
    assert home.author not in volt.participant.chains.heads
    assert volt.makers.counting.total(volt.makers.own()[0].id).homes == 0

    await owner.subscriptions.fetch_maker(subscription)
    assert volt.author in b"".join(data for _, data in own)
    await owner.buy(volt, lot, 500)
    assert await owner.status() == (
        False,
        "Next refill when your Volvo V70 reaches 158000 km, in 15000 km.",
    )


async def test_fetching_an_unreachable_makers_offer_says_that_the_maker_is_outside_the_area(
    lane: Street, autojump_clock: MockClock
) -> None:
    volt = await lane.open("volt", home=AWAY)
    ann, ben, home = [await lane.open(name) for name in ("ann", "ben", "jo")]
    for first, second in ((ann, volt), (ben, ann), (home, ben)):
        await first.join(second)
    owner = Owner(home)
    await owner.add_bottle(volt)
    await offer_refills(volt, days=30)
    subscription = await owner.subscribe()
    with pytest.raises(RefusedError, match="Volt is outside your area"):
        await owner.subscriptions.fetch_maker(subscription)
    await home.join(volt)
    await owner.subscriptions.fetch_maker(subscription)


@pytest.mark.slow
async def test_a_time_based_refill_notifies_once_and_lists_a_neighbours_offer_before_the_makers(
    lane: Street,
    autojump_clock: MockClock,
) -> None:
    volt, owner, _, _ = await subscriber(lane, days=10)
    mia = await lane.open("mia")
    await mia.join(owner.home, volt)
    await mia.list(name="Brake fluid DOT 5.1")
    await mia.list(amount=50)
    spare = await mia.list(name="Bremsflüssigkeit DOT 4", amount=473)
    await owner.subscribe()
    lane.pass_time(9 * DAY_MS, volt, owner.home, mia)
    assert len(await owner.texts()) == 1
    lane.pass_time(DAY_MS, volt, owner.home, mia)
    assert (await owner.texts())[1:] == [
        (
            "Time for a refill: Brake fluid DOT 4. 10 days have passed. "
            "mia has 473 ml spare for €2. Volt sells 500 ml for €9.90."
        )
    ]
    await owner.buy(mia, spare, 473)
    assert await owner.status() == (False, "Next refill in 10 days.")
    lane.pass_time(10 * DAY_MS, volt, owner.home, mia)
    assert (await owner.texts())[2].endswith("passed. Volt sells 500 ml for €9.90.")


async def test_a_level_based_refill_is_due_when_stock_is_low_or_forecast_to_run_out(
    lane: Street, autojump_clock: MockClock
) -> None:
    volt, owner, bottle, lot = await subscriber(lane, percent=20)
    await owner.subscribe()
    await owner.home.things.record_event(bottle, ItemEventKind.USED, amount=350)
    assert await owner.status() == (False, "30% left.")
    owner.forecast = (1, 2, 4)
    assert (await owner.status())[0]
    owner.forecast = None
    await owner.home.things.record_event(bottle, ItemEventKind.USED, amount=50)
    assert await owner.status() == (True, "20% left.")
    await owner.buy(volt, lot, 500)
    lane.pass_time(2 * DAY_MS, volt, owner.home)
    assert await owner.status() == (False, "120% left.")
    owner.sense(bottle, "level", 10)
    assert await owner.status() == (True, "10% left.")
    owner.sense(bottle, "level", 10, is_stale=True)
    assert not (await owner.status())[0]


async def test_a_refill_offer_is_shown_for_a_used_up_item_but_not_if_the_maker_is_muted(
    lane: Street,
    autojump_clock: MockClock,
) -> None:
    volt, owner, bottle, _ = await subscriber(lane, percent=20)
    await owner.home.things.record_event(bottle, ItemEventKind.USED, amount=500)
    assert len(await owner.texts()) == 1
    await owner.home.makers.mute(volt.author, silent=True)
    assert await owner.subscriptions.offers() == []


async def test_an_item_of_unknown_type_is_listed_as_a_vehicle_only_alongside_a_known_vehicle(
    lane: Street, autojump_clock: MockClock
) -> None:
    _, owner, _, _ = await subscriber(lane, km=1000)
    gauges, saab = owner.subscriptions.gauges, await owner.add("Saab 900")
    assert await gauges.vehicles() == []
    assert gauges.equipment_named("saab") == saab
    assert gauges.equipment_named("") is gauges.equipment_named("Volvo") is None
    volvo = await owner.add("V70", brand="Volvo")
    assert await gauges.vehicles() == [volvo, saab]
    await owner.home.things.record_event(volvo, ItemEventKind.LOST)
    assert await gauges.vehicles() == []


async def test_a_mileage_subscription_requires_choosing_among_several_vehicles_and_tracks_that_one(
    lane: Street, autojump_clock: MockClock
) -> None:
    _, owner, _, _ = await subscriber(lane, km=1000)
    for name in ("Volvo V70 roof rack", "VW Golf 2009"):
        await owner.add(name)
    tesla = await owner.add("Tesla Model 3")
    await owner.measure(tesla, 1000, "miles")
    with pytest.raises(UsageError, match="Which vehicle"):
        await owner.subscribe()
    assert (await owner.subscribe(tesla)).since_km == 1609
    await owner.measure(tesla, 1500)  # a correction moves the start back
    assert "reaches 2500 km" in (await owner.status())[1]
    owner.sense(tesla, "distance", 2500.2)
    assert await owner.status() == (
        True,
        "Your Tesla Model 3 has covered 1000 km since the odometer showed 1500 km.",
    )


@pytest.mark.slow
async def test_a_refill_is_notified_again_when_due_after_a_mistyped_mileage_triggered_it_early(
    lane: Street, autojump_clock: MockClock
) -> None:
    _, owner, _, _ = await subscriber(lane, km=8047, miles=5000)
    car = await owner.add("Volvo V70")
    await owner.measure(car, 42_002, "miles")
    await owner.subscribe()
    await owner.measure(car, 74_000, "miles")
    assert len(await owner.texts()) == 2
    await owner.notifications.take()
    await owner.measure(car, 47_001, "miles")
    assert len(await owner.texts()) == 1
    await owner.measure(car, 47_002, "miles")
    assert "covered 5000 miles" in (await owner.texts())[1]
