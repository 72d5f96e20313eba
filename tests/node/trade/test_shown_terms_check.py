"""Comparing the terms shown to the user with those to be signed, per field and end to end."""

from __future__ import annotations

import random
from collections.abc import AsyncIterator
from datetime import datetime
from typing import Any, Final

import msgspec
import pytest
import trio
import trio.testing
from tests.node.delivery import CARGO_SPACE
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import MINUTE_MS, Household, Street, street

from passby.geo.cells import cell_at, cell_text
from passby.node.api.messages import MessagesApi
from passby.node.api.terms_snapshot import seen_in_trade
from passby.node.api.trades import StepBody, TradesApi
from passby.node.api.witnesses import WitnessesApi
from passby.node.market.listing import ListingWindow
from passby.node.parsing.times import local_zone
from passby.node.storage.trade_queries import offer_of, terms_in
from passby.node.trade.accept_lowered_price import LoweredPriceError
from passby.node.trade.shown_terms_check import DisplayedTerms, as_seen, check_seen, seen_of
from passby.protocol.errors import ChangedError, RefusedError
from passby.protocol.trade import Trade, TradeState

PLACES: Final = [cell_text(cell_at(*at)) for at in ((52.375, 4.884), (52.36, 4.91))]
SHOWN: Final = {
    "lot": "0e25c1be77",
    "name": "Jam",
    "amount": 3,
    "unit": "H87",
    "total_minor": 600,
    "currency": "EUR",
    "window": {"from_ms": 2_000, "until_ms": 3_000},
    "lent_s": 600,
    "cell": "881969c9b7fffff",
    "carry_to": None,
}


def displayed_terms(**changes: Any) -> DisplayedTerms:
    return msgspec.convert(SHOWN | changes, DisplayedTerms)


@pytest.mark.parametrize(
    "now",
    [
        {},
        {"total_minor": 599},
        {"total_minor": 0, "currency": "EUR"},
        {"window": {"from_ms": 1_000, "until_ms": 4_000}},
        {"window": None},
        {"lent_s": 601},
    ],
)
def test_terms_equal_to_or_better_than_those_shown_to_the_user_are_accepted(
    now: dict[str, Any],
) -> None:
    check_seen([displayed_terms()], [displayed_terms(**now)])


@pytest.mark.parametrize(
    ("now", "said"),
    [
        ({"total_minor": 601}, "The price of “Jam” has changed from 6.00 EUR to 6.01 EUR."),
        ({"currency": "GBP"}, "The price of “Jam” has changed from 6.00 EUR to 6.00 GBP."),
        ({"amount": 4}, "The amount of “Jam” has changed from 3 pc to 4 pc."),
        ({"amount": 2}, "The amount of “Jam” has changed from 3 pc to 2 pc."),
        ({"unit": "GRM"}, "The amount of “Jam” has changed from 3 pc to 3 g."),
        ({"window": {"from_ms": 2_001, "until_ms": 3_000}}, "The pickup time for"),
        ({"window": {"from_ms": 2_000, "until_ms": 2_999}}, "The pickup time for"),
        ({"lent_s": 599}, "“Jam” can now only be borrowed for 9 minutes."),
        ({"lent_s": None}, "“Jam” is no longer offered as a loan."),
        ({"cell": "881969516bfffff"}, "m and is now in"),
        ({"carry_to": "881969516bfffff"}, "The destination of"),
        ({"name": "Mustard"}, "“Jam” has been renamed to “Mustard”."),
        ({"lot": "77aa01bc"}, "This now refers to a different listing: Jam."),
    ],
)
def test_worse_terms_are_refused_with_an_explanation(now: dict[str, Any], said: str) -> None:
    with pytest.raises(ChangedError, match="Jam") as refused:
        check_seen([displayed_terms()], [displayed_terms(**now)])
    assert said in refused.value.message
    assert refused.value.now == [SHOWN | now]
    # The check passes once the new terms are confirmed, or if no terms were shown.
    check_seen(msgspec.convert(refused.value.now, list[DisplayedTerms]), [displayed_terms(**now)])
    left = {name: value for name, value in SHOWN.items() if name not in now}
    check_seen([msgspec.convert(left, DisplayedTerms)], [displayed_terms(**now)])
    check_seen([], [displayed_terms(**now)])


def test_a_swap_is_refused_if_the_item_given_got_cheaper_or_the_number_of_items_changed() -> None:
    check_seen(
        [displayed_terms(), displayed_terms()],
        [displayed_terms(), displayed_terms(total_minor=700)],
        given=1,
    )
    with pytest.raises(ChangedError, match="to 5"):
        check_seen(
            [displayed_terms(), displayed_terms()],
            [displayed_terms(), displayed_terms(total_minor=500)],
            given=1,
        )
    with pytest.raises(ChangedError, match="items in this trade have changed"):
        check_seen([displayed_terms()], [displayed_terms(), displayed_terms()])


# --- with real offers --------------------------------------------------------------------


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


def total(who: Household, trade: bytes) -> int:
    terms = terms_in(who.participant.chains, who.participant.trading.trade_service.trade(trade))
    assert terms is not None
    return sum(lot.total_minor for lot in terms.lots)


async def test_a_scheduled_price_never_costs_more_than_was_shown(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    now_ms = ann.clock()
    for first, last, is_dearer in ((900, 100, False), (100, 900, True)):
        knots = [[now_ms, first], [now_ms + 100 * MINUTE_MS, last]]
        price = {"minor": max(first, last), "per_amount": 1, "currency": "EUR", "knots": knots}
        lot = await ann.list(unit="H87", amount=1, price=price, name=f"Cake {first}")
        await eventually(lambda lot=lot: ben.has_lot(lot))  # type: ignore[misc]
        offer = ben.participant.market.offers.get(lot)
        assert offer is not None
        shown = offer.price.total_minor(1, ben.clock())
        lane.pass_time(10 * MINUTE_MS, ann, ben)
        check = as_seen([DisplayedTerms(total_minor=shown)])
        if is_dearer:
            with pytest.raises(ChangedError, match="The price of"):
                await ben.participant.trading.trade_service.propose(lot, 1, check=check)
        else:
            trade = await ben.participant.trading.trade_service.propose(lot, 1, check=check)
            assert total(ben, trade.id) < shown


async def test_a_repeated_accept_succeeds_only_if_it_sends_the_terms_that_were_agreed(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = (await ben.participant.trading.trade_service.propose(lot, None)).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    node = ann.participant
    trades = TradesApi(node, MessagesApi(node), WitnessesApi(node))
    asked = msgspec.convert(seen_in_trade(trades.trade(trade.hex())), list[DisplayedTerms])
    for _ in range(2):  # the second comes from a stale page
        assert (await trades.step(trade.hex(), "accept", StepBody(seen=asked)))["id"] == trade.hex()
    for other in (
        DisplayedTerms(total_minor=399),
        DisplayedTerms(amount=945),
        DisplayedTerms(lot="77aa01bc"),
    ):
        with pytest.raises(ChangedError):
            await trades.step(trade.hex(), "accept", StepBody(seen=[other]))


@pytest.mark.slow
async def test_the_shown_price_of_a_bundle_with_delivery_is_checked_per_item_or_as_a_total(
    lane: Street,
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    goods = await ann.list()
    more = await ann.list(name="Funnel", unit="MLT", amount=500)
    room = await cem.list(**CARGO_SPACE)
    await eventually(lambda: all(map(ben.has_lot, (goods, more, room))))
    shown = [
        DisplayedTerms(total_minor=400),
        DisplayedTerms(total_minor=212),
        DisplayedTerms(total_minor=318),
    ]
    for number, lot in enumerate(("Brake fluid DOT 4", "Funnel")):
        less = [*shown]
        less[number] = DisplayedTerms(total_minor=1)
        with pytest.raises(ChangedError, match=f"The price of “{lot}” has changed"):
            await ben.participant.trading.trade_service.propose(
                goods, None, more=[(more, None)], carriers=[(room, 1_500)], check=as_seen(less)
            )
    # A bare sum is compared with the total. A caller who saw nothing gets the current terms.
    for seen_before, told in (
        ([DisplayedTerms(total_minor=929)], "changed from 9.29 EUR to 9.30 EUR"),
        (None, "yet"),
    ):
        with pytest.raises(ChangedError, match=told) as refused:
            await ben.participant.trading.trade_service.propose(
                goods,
                None,
                more=[(more, None)],
                carriers=[(room, 1_500)],
                check=as_seen(seen_before),
            )
        assert [one["total_minor"] for one in refused.value.now] == [400, 212, 318]
    assert ben.participant.trading.trade_service.trades() == []
    trade = await ben.participant.trading.trade_service.propose(
        goods,
        None,
        more=[(more, None)],
        carriers=[(room, 1_500)],
        check=as_seen([DisplayedTerms(total_minor=930)]),
    )
    assert total(ben, trade.id) == 400 + 212 + 318


CHANGES: Final[dict[str, dict[str, Any]]] = {
    "price": {"price": {"minor": 2000, "per_amount": 1, "currency": "EUR"}},
    "amount": {"amount": 3},
    "place": {"cell": PLACES[1]},
    "name": {"name": "Coffee"},
}


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("value", CHANGES)
async def test_a_waitlisted_request_is_not_auto_accepted_if_the_offers_terms_have_changed(
    lane: Street, value: str
) -> None:
    """Raising only the stock leaves the terms as they were, so that request is accepted."""
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    await ann.vouch(ben, cem)
    price = {"minor": 1200, "per_amount": 1, "currency": "EUR"}
    lot = await ann.list(name="Tea", unit="H87", amount=2, price=price, cell=PLACES[0])
    await eventually(lambda: ben.has_lot(lot) and cem.has_lot(lot))
    first = await cem.participant.trading.trade_service.propose(lot, 1)
    await ann.wait_for_trade(first.id, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(first.id)
    await cem.wait_for_trade(first.id, TradeState.CONFIRMED)
    asked = await ben.participant.trading.trade_service.propose(lot, 2, backup=True)
    waits = await ann.wait_for_trade(asked.id, TradeState.PROPOSED)
    ann.participant.trading.waiting_list.add(waits)
    await ann.participant.own_offers.change(lot, CHANGES[value])
    await cem.participant.trading.trade_service.cancel(first.id)
    await ann.wait_for_trade(first.id, TradeState.CANCELLED)
    if value == "amount":  # same offer, which now has enough stock
        await ben.wait_for_trade(asked.id, TradeState.CONFIRMED)
    else:
        await trio.testing.wait_all_tasks_blocked(0.05)
        assert ann.participant.trading.trade_service.trade(asked.id).state is TradeState.PROPOSED
    assert total(ben, asked.id) == 2400


# --- randomised --------------------------------------------------------------------------


class EditRace:
    """A randomised race: the buyer Ben requests offers while the seller Ann edits them.

    Attributes:
        refused: the number of requests refused because the terms had changed.
        agreed: the number of accepted trades that were checked.
    """

    def __init__(self, ann: Household, ben: Household, seed: int) -> None:
        self.ann, self.ben = ann, ben
        self.chance = random.Random(seed)
        self.refused = self.agreed = 0

    async def change(self, lot: bytes) -> int:
        """Randomly edit an offer or leave it unchanged. Return the resulting price per piece."""
        offers, choose = self.ann.participant.own_offers, self.chance.choice
        price = {"minor": choose((900, 1200, 2000)), "per_amount": 1, "currency": "EUR"}
        changes: list[dict[str, Any]] = [
            {},
            {"price": price},
            {"amount": choose((1, 2, 5))},
            {"cell": choose(PLACES)},
            {"price": price, "cell": choose(PLACES), "name": choose(("Vase", "Vases"))},
        ]
        if change := choose(changes):
            await offers.change(lot, change)
        record = self.ann.participant.chains.reader.record(offers.newest(lot))
        assert record is not None
        return offer_of(record).price.minor

    def view_terms(self, lot: bytes) -> DisplayedTerms:
        """Return the terms that Ben sees for the whole remaining stock."""
        node = self.ben.participant
        record, stock = node.chains.reader.record(lot), node.chains.reader.lot(lot)
        assert record is not None
        assert stock is not None
        offer = offer_of(record)
        total_minor = offer.price.total_minor(stock.remaining, self.ben.clock())
        return seen_of(lot, offer, stock.remaining, total_minor)

    async def trade(self, number: int) -> None:
        """Run one offer through view, edit, request, edit and accept."""
        ann, ben, choose = self.ann, self.ben, self.chance.choice
        price = {"minor": 1200, "per_amount": 1, "currency": "EUR"}
        lot = await ann.list(name=f"Vase {number}", unit="H87", amount=2, price=price)
        await eventually(lambda: ben.has_lot(lot))
        shown = self.view_terms(lot)
        await self.change(lot)
        # Otherwise his node may or may not have synced; both are valid.
        if choose((True, True, False)):
            newest = ann.participant.own_offers.newest(lot)
            left = ann.remaining(newest)
            await eventually(lambda: ben.has_lot(newest) and ben.remaining(newest) == left)
        while True:
            newest = ben.participant.own_offers.newest(lot)
            try:
                trade = await ben.participant.trading.trade_service.propose(
                    newest, None, check=as_seen([shown])
                )
                break
            except ChangedError as changed:
                self.refused += 1
                (shown,) = msgspec.convert(changed.now, list[DisplayedTerms])
            except RefusedError:  # the old version is closed and the new one has not synced yet
                await trio.sleep(0.01)
        await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
        now_minor = await self.change(lot)
        try:
            await ann.participant.trading.trade_service.accept(trade.id)
        except LoweredPriceError:
            if self.is_the_same(trade):  # otherwise Ben must accept the change himself
                instead = ann.participant.trading.lowered_price_acceptor.instead_of
                await eventually(lambda: instead(trade) is not None)
        except RefusedError:  # not enough stock
            pass
        self.assert_not_overcharged(shown, now_minor)

    def is_the_same(self, trade: Trade) -> bool:
        """Return whether only the price of the offer has changed since it was requested."""
        (leg,) = trade.legs
        found = []
        for lot in (leg.lot, self.ann.participant.own_offers.newest(leg.lot)):
            record = self.ann.participant.chains.reader.record(lot)
            assert record is not None
            found.append(seen_of(lot, offer_of(record), leg.amount, 0))
        return found[0] == found[1]

    def assert_not_overcharged(self, shown: DisplayedTerms, now_minor: int) -> None:
        """Assert that the buyer owes no more than the price he saw or the current price."""
        node = self.ann.participant
        for trade in node.trading.trade_service.trades():
            (leg,) = trade.legs
            record, terms = node.chains.reader.record(leg.lot), terms_in(node.chains, trade)
            assert record is not None
            assert terms is not None
            offer, total = offer_of(record), terms.lots[0].total_minor
            if (offer.first or leg.lot).hex() == shown.lot and leg.reserve:
                self.agreed += 1
                check_seen([shown], [seen_of(leg.lot, offer, leg.amount, total)])
                assert total <= now_minor * leg.amount


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("seed", range(2))
async def test_a_buyer_never_owes_more_than_was_shown_despite_random_edits(
    lane: Street, seed: int
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await ann.vouch(ben)
    haste = EditRace(ann, ben, seed)
    for number in range(15):
        await haste.trade(number)
    assert haste.refused
    assert haste.agreed


def test_the_changed_terms_error_shows_a_new_pickup_time_as_a_readable_date() -> None:
    noon_ms = round(datetime(2027, 3, 2, 12, tzinfo=local_zone()).timestamp() * 1000)
    now = DisplayedTerms(until_ms=noon_ms, window=ListingWindow(noon_ms, noon_ms + 3_600_000))
    with pytest.raises(ChangedError) as error:
        check_seen([DisplayedTerms(until_ms=None, window=None)], [now])
    assert "Tuesday 2 March at 12:00 – Tuesday 2 March at 13:00." in error.value.message
    assert error.value.message.endswith("proposed: Tuesday 2 March at 12:00.")
