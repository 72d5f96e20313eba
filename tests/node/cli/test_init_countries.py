"""Households in four countries list, find and buy in their own currency and units."""

from __future__ import annotations

import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

import pytest
from tests.node.cli.neighbours import Capture, Neighbour, join
from tests.polling import until

pytestmark = pytest.mark.e2e


class Sale(NamedTuple):
    """What the seller and the buyer type, and what the buyer must see."""

    place: str
    name: str
    amount: str
    price: str
    best_before: str
    wanted: str
    listed: str
    distance: str
    total: tuple[int, str]
    shown: tuple[str, ...]


SALES = {
    "Portland": Sale(
        "45.5152,-122.6784", "hay", "100 lb", "$2 per lb", "3/4/2099", "10 lb",
        r"100 lb +2\.00 USD per lb", r"\d\.\d mi", (2000, "USD"), ("10 lb", "20.00 USD"),
    ),
    "Leeds": Sale(
        "53.7997,-1.5492", "milk", "7 pints", "85p per pint", "4/3/2099", "3 pints",
        r"7 pt +0\.85 GBP per pt", r"\d\.\d mi|\d+ yd", (255, "GBP"), ("3 pt", "2.55 GBP"),
    ),
    "Mumbai": Sale(
        "19.0760,72.8777", "saffron", "2 kg", "Rs 2,50,000 per kg", "4/3/2099", "600 g",
        r"2 kg +2,50,000\.00 INR per kg", r"\d\.\d km", (15_000_000, "INR"),
        ("600 g", "1,50,000.00 INR"),
    ),
    "Tokyo": Sale(
        "35.6895,139.6917", "rice", "30 kg", "¥1,500 per kg", "2099/3/4", "5 kg",
        r"30 kg +1,500 JPY per kg", r"\d\.\d km", (7500, "JPY"), ("5 kg", "7,500 JPY"),
    ),
}  # fmt: skip
_MARCH_4_2099_MS = 4_076_308_800_000
"""Noon in UTC."""
_DAY_MS = 86_400_000


@pytest.mark.long
@pytest.mark.parametrize("city", SALES)
def test_a_household_lists_finds_and_buys_in_its_own_currency_and_units(
    city: str, tmp_path: Path, capsys: Capture
) -> None:
    sale = SALES[city]
    latitude, longitude = map(float, sale.place.split(","))
    seller = Neighbour(tmp_path / "s", "Sam", sale.place)
    buyer = Neighbour(tmp_path / "b", "Bea", f"{latitude + 0.014},{longitude}")
    try:
        with ThreadPoolExecutor() as pool:
            assert [code for code, _, _ in pool.map(Neighbour.up, (seller, buyer))] == [0, 0]
        join(seller, buyer)
        sentence = (
            f"sell {sale.amount} of {sale.name}, {sale.price}, best before {sale.best_before}"
        )
        offer = seller.run_json(capsys, *sentence.split())
        assert abs(offer["lot"]["best_before_ms"] - _MARCH_4_2099_MS) < 2 * _DAY_MS

        until(lambda: buyer.run_json(capsys, "find", sale.name)["lots"])
        found = buyer.run_text(capsys, "find", sale.name)
        assert re.search(sale.listed, found), found
        assert re.search(sale.distance, found), found

        trade = buyer.run_json(capsys, *f"buy {sale.wanted} of {sale.name} --yes".split())["id"][:8]
        until(lambda: seller.run_json(capsys, "trade", "list")["trades"])
        seller.run_json(capsys, "accept", trade)
        until(lambda: seller.run_json(capsys, "trade", "show", trade)["legs"][0]["committed"])
        code = until(lambda: buyer.run_json(capsys, "trade", "show", trade)["code"])
        seller.run_json(capsys, "handover", trade, "--code", code)
        until(lambda: buyer.run_json(capsys, "trade", "show", trade)["legs"][0]["handed_over"])
        buyer.run_json(capsys, "receive", trade)
        until(lambda: seller.run_json(capsys, "trade", "show", trade)["legs"][0]["received"])
        assert seller.run_json(capsys, "receive", trade, "--money")["state"] == "SETTLED"

        for household in (seller, buyer):
            (leg,) = household.run_json(capsys, "trade", "show", trade)["legs"]
            assert (leg["total_minor"], leg["currency"]) == sale.total
            shown = household.run_text(capsys, "trade", "show", trade)
            assert all(text in shown for text in sale.shown), shown
    finally:
        seller.down()
        buyer.down()
