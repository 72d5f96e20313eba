"""A refill in miles from the maker's offer to its cancellation, in the app and the CLI."""

from __future__ import annotations

import re
from typing import Any

import pytest
from tests.node.test_node_founding_story import Terminal
from tests.node.web.browsers import Browser, page_text
from tests.node.web.conftest import browser_pair  # noqa: F401 - a fixture

from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e


def test_a_refill_with_an_interval_in_miles_can_be_offered_subscribed_ordered_and_cancelled(
    browser_pair: tuple[Browser, Browser],  # noqa: F811
    capsys: pytest.CaptureFixture[str],
) -> None:
    maker, owner = browser_pair
    maker_cli, owner_cli = Terminal(maker.home, capsys), Terminal(owner.home, capsys)

    def refill() -> Any:
        return owner.home.get("/v1/refills")["refills"][0]

    def stock() -> list[int]:
        return [lot["remaining"] for lot in maker.home.get("/v1/book", own=1)["lots"]]

    # Errors name the missing step.
    offer = "maker refill screen wash for 4 pounds every 5,000 miles"
    assert "maker mint 20 PRODUCT" in maker_cli(offer, 2)
    assert "code on its label" in owner_cli("refill subscribe screen wash", 4)
    assert "Barcode or QR code" in owner.read("/at-home/add")

    # A blank batch stays blank.
    maker.post("/maker", name="Screen wash", count="20")
    (mint,) = maker.home.get("/v1/mints")["mints"]
    code = maker.home.get(f"/v1/mints/{mint['id']}/codes")["codes"][0]["code"]
    (item,) = owner.home.post("/v1/things", {"things": [{"code": code}]})["things"]
    assert "Serial number 1" in (page := owner.read(f"/at-home/{item['id']}"))
    assert "Batch Screen wash" not in page
    assert "batch" not in owner_cli("thing show screen wash")

    # The stock is shown, and defaults to the number of registered items.
    assert re.search(r'name="stock"[^>]* value="20"', maker.get(f"/maker/{mint['id']}").page)
    published = maker_cli(offer)
    assert "Public listing: 20 ×" in published
    assert "every 5000 miles" in published
    assert "Anyone who adds this product" in published
    assert stock() == [20]
    assert "for £4, every 5000 miles" in maker.read(f"/maker/{mint['id']}")
    maker_cli(f"{offer}, 7 in stock")
    assert stock() == [7]
    maker_cli(f"{offer} --stock 9")
    assert stock() == [9]

    # Subscribing takes the offer off the home page.
    wait_for("the offer", lambda: "Refills for Screen wash" in owner.read("/"))
    assert "/dismiss" in owner.get("/").page
    assert "Your subscription is private, and you confirm each order" in owner.read("/refills")
    path = f"/refills/{refill()['id']}"
    owner.post(f"{path}/subscribe")
    assert "offers refills" not in owner.read("/")

    # Distances are in miles, and a corrected unit is not a distance driven.
    assert "Current mileage in miles" in owner_cli("refill mileage", 2)
    assert 'value="mi" selected' in owner.get("/refills").page
    assert "reaches 47000 miles, in 5000 miles" in owner_cli("refill mileage 42000 --new Van")
    owner.post(f"{path}/mileage", mileage="42000", unit="km")
    assert "reaches 50047 km" in refill()["text"]
    assert "reaches 47000 miles" in owner_cli("refill mileage 42000 miles")
    assert "reaches 57000 miles" in owner_cli("refill mileage 52000 --correct")
    owner.post(f"{path}/mileage", mileage="62000", unit="mi", correct="yes")
    assert refill()["state"] == "subscribed"
    doubted = owner.post(f"{path}/mileage", mileage="6300", unit="mi")
    assert "6300 miles is less than the last reading" in doubted.page
    assert "This mileage is right" in doubted.page
    assert "reaches 67000 miles" in refill()["text"]
    owner.post(f"{path}/mileage", mileage="6300", unit="mi", confirmed="yes")
    assert "reaches 11300 miles" in refill()["text"]
    assert "reaches 67000 miles" in owner_cli("refill mileage 63000 --correct")
    assert "covered 5000 miles since the odometer showed 62000" in owner_cli("refill mileage 67000")
    owner_cli.until("news", "Time for a refill")

    # Cancelling mentions the open order, and does not bring the offer back to the home page.
    newest = maker.home.get("/v1/book", own=1)["lots"][0]["id"]
    wait_for(
        "the listing", lambda: [found["lot"]["id"] for found in refill()["sources"]] == [newest]
    )
    owner_cli("refill order --confirm 4GBP")
    trade = refill()["trade"]
    assert f"trade show {trade[:8]}" in owner_cli("refill cancel")
    assert "Refills for" not in (home := owner.read("/"))
    assert "offers refills" not in home
    owner.post(f"{path}/subscribe")
    owner.post(f"{path}/cancel")
    assert "Your order is still open" in page_text(owner.get("/refills", cancelled="", trade=trade))

    # An offer can be dismissed without subscribing.
    maker_cli("maker refill de-icer for 3 pounds every 8 weeks --all")
    wait_for("the offer", lambda: "every 8 weeks" in owner.read("/"))
    (dismiss,) = re.findall(r"/news/\w+/dismiss", owner.get("/").page)
    owner.post(dismiss)
    assert "every 8 weeks" not in owner.read("/")
    assert "de-icer" in owner.read("/refills")
