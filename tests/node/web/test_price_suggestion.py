"""Every form that can publish a suggested price shows it first."""

from __future__ import annotations

import html
import re

import pytest
from tests.node.features.items.test_pages import add_item
from tests.node.web.browsers import Browser, page_text

from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e


def start_price(seller: Browser, location: str) -> int:
    lot_id = location.partition("?")[0].rpartition("/")[2]
    return int(seller.home.get(f"/v1/lots/{lot_id}")["price"]["minor"])


def test_the_offer_form_publishes_only_the_price_that_it_showed(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    form = {"what": "1 l olive oil, cost 24 euro new", "best_before": "5 weeks"}
    for shown in ("", "9.00-1.00EUR"):
        page = anna.post("/offer", **form, shown_price=shown)
        assert (page.status, "Suggested price: €12 " in page_text(page)) == (422, True)
    published = anna.post("/offer", **form, shown_price="12.00-4.80EUR")
    assert start_price(anna, published.location) == 1200
    assert start_price(anna, anna.post("/offer", **form, price="3 euro").location) == 300
    assert start_price(anna, anna.post("/offer", **form, way="give").location) == 0
    unknown = anna.read("/offer", what="Yeast, expires in 2 weeks", original_price="no idea")
    assert "token price" in unknown


def test_the_price_suggested_for_half_a_bag_is_based_on_half_the_bags_original_price(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    what = "half a 10 kg bag of puppy food, expires in 5 weeks"
    assert "What did 10 kg cost new?" in anna.read("/offer", what=what)
    for page in (
        anna.read("/offer", what=f"{what}, cost 44 euro a bag"),
        anna.read("/offer", what=what, original_price="44 euro"),
    ):
        assert "Suggested price: €11 " in page
        assert "€44 for the whole 10 kg, which is €22 for 5 kg" in page


def test_offering_part_of_an_item_shows_the_new_suggested_price_before_publishing(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    item = add_item(anna, "1 litre of coolant, expires in 5 weeks, cost 20 euro")
    assert "Suggested price: €10 " in anna.read(item)
    page = anna.post(f"{item}/offer", way="sell", much="half", shown_price="10.00-4.00EUR")
    assert (page.status, "Suggested price: €5 " in page_text(page)) == (200, True)
    published = anna.post(f"{item}/offer", way="sell", much="half", shown_price="5.00-2.00EUR")
    assert start_price(anna, published.location) == 500


def test_approving_an_offer_drafted_by_a_rule_requires_the_suggested_price_that_was_shown(
    browser_pair: tuple[Browser, Browser],
) -> None:
    _, bo = browser_pair
    add_item(bo, "1 litre of varnish, expires in 5 weeks, cost 20 euro")
    bo.post("/rules/ready/spoils", on="yes")
    wait_for("the proposal", lambda: "Suggested price: 10.00 EUR" in bo.read("/"))
    (path,) = re.findall(r'action="([^"]+/agree[^"]*)"', bo.get("/").page)
    assert bo.post(path.partition("?")[0]).status >= 400
    assert start_price(bo, bo.post(html.unescape(path)).location) == 1000


def test_an_offer_whose_text_contains_a_price_is_never_published_as_free(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    default = {"way": "give", "guess": "give"}
    published = anna.post("/offer", what="Wiper blades, new, 8 euro", **default)
    assert start_price(anna, published.location) == 800
    published = anna.post("/offer", what="Wiper blades new 8 euro", **default)
    assert start_price(anna, published.location) == 800
    refused = anna.post("/offer", what="Wiper blades, 8 euro", way="give", guess="sell")
    assert (refused.status, "You’ve included a price." in page_text(refused)) == (422, True)


def test_the_suggested_price_uses_the_original_price_prorated_to_the_amount_offered(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    details = "expires in 5 weeks, was 28 euros new"
    opened = f"Opened bag of dry cat food, 2 kg left out of 4 kg, {details}"
    assert "€28 for the whole 4 kg, which is €14 for 2 kg" in anna.read("/offer", what=opened)
    for what in (opened, f"4 kg of cat food, {details}"):
        page = anna.read("/offer", what=what, amount="1 kg")
        assert "€28 for the whole 4 kg, which is €7 for 1 kg" in page
