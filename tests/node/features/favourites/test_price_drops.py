"""Which price changes count as a drop."""

import pytest
from msgspec.structs import replace

from passby.node.features._favourites.price_drops import PriceWatch, observe, unit_price
from passby.protocol.payloads import Offer
from passby.protocol.price import Price
from passby.protocol.units import Unit

FALLING = Price(4000, 1, "EUR", ((0, 4000), (100, 1000)))


def euros(minor, per_amount=1):
    return Price(minor, per_amount, "EUR")


def offer(price):
    return Offer(name="Bike", category="other", unit=Unit.PIECE, price=price, cell=0)


def notified(saved, checks):
    """Replay (time, offer) observations of a favourite, and return the prices reported as drops."""
    price = unit_price(saved, 0)
    watch, prices = PriceWatch(b"", 0, b"", saved.price, price, price), []
    for at_ms, current in checks:
        watch, is_drop = observe(watch, b"", current, at_ms)
        prices += [watch.lowest.minor] * is_drop
    return prices


@pytest.mark.parametrize(
    ("prices", "expected"),
    [
        ([euros(4000)], []),
        ([euros(3900), euros(3900), euros(3000), euros(0)], [3900, 3000, 0]),
        ([euros(5000), euros(4500)], []),
        ([euros(3000), euros(4000), euros(3000), euros(2900)], [3000, 2900]),
        ([euros(8000, 2), euros(7000, 2), euros(3600)], [7000]),
        ([Price(3000, 1, "GBP"), Price(2000, 1, "GBP")], [2000]),
    ],
)
def test_each_new_lowest_price_is_reported_once(prices, expected):
    assert notified(offer(euros(4000)), enumerate(map(offer, prices))) == expected


def test_changing_a_sale_to_a_cheaper_loan_is_not_reported_as_a_price_drop():
    assert notified(offer(euros(4000)), [(1, replace(offer(euros(500)), lent_s=3600))]) == []


@pytest.mark.parametrize(
    ("times", "expected"),
    [(range(200), [2500, 1000]), ([10, 80, 90], [1600]), ([500, 501], [1000])],
)
def test_a_scheduled_price_decline_is_reported_halfway_and_at_its_final_price(times, expected):
    assert notified(offer(FALLING), [(at_ms, offer(FALLING)) for at_ms in times]) == expected


def test_a_price_cut_below_the_scheduled_decline_is_reported_immediately():
    cut = offer(Price(3500, 1, "EUR", ((10, 3500), (100, 1000))))
    assert notified(offer(FALLING), [(9, offer(FALLING)), (10, cut), (11, cut)]) == [3500]
