"""The pages that a seller and a passing driver see."""

from __future__ import annotations

import re
import time
from datetime import datetime

import pytest
from tests.node.web.browsers import Browser, page_text, publish_listing, wait_for_listing

from passby.node.cli.render_trades import _pickup_facts
from passby.node.lab.demo.local_cluster import wait_for
from passby.node.trade.pickup_time import deadline_for_pickup

pytestmark = pytest.mark.e2e

ADDRESS_FIELD = "Pickup address"


def euros(minor: int) -> dict[str, object]:
    return {"minor": minor, "per_amount": 1, "currency": "EUR"}


def test_a_seller_answers_a_wanted_listing_by_quoting_the_price_of_an_existing_offer(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    request = wait_for_listing(
        anna, publish_listing(bo, name="Ladder", side="request", price=euros(2000))
    )
    assert "I have one" in anna.read(request)
    offer = publish_listing(anna, name="Ladder", price=euros(1200))
    wait_for("the offer", lambda: "Send price: €12" in anna.read(request))
    assert "Bo can accept it straight away" in anna.read(request)
    (answer,) = re.findall(r'name="answer" value="([^"]+)"', anna.get(request).page)
    assert anna.post(f"{request}/send-price", answer=f"0{answer}").status == 422
    assert "We’ll let you know when Bo replies." in anna.read(
        anna.post(f"{request}/send-price", answer=answer).location
    )
    wait_for("the quote", lambda: "is offering it to you for €12" in bo.read(f"/thing/{offer}"))
    assert [lot["id"] for lot in anna.home.get("/v1/book", own=1)["lots"]] == [offer]


def test_accepting_a_bid_asks_for_the_address_and_both_see_the_pickup_time(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Kettle", price=euros(900))
    wait_for_listing(bo, lot)
    bo.home.post("/v1/bids", {"lot": lot, "total_minor": 700})
    wait_for("the bid", lambda: "Bo offered" in anna.read("/"))
    assert ADDRESS_FIELD in anna.read("/")
    assert ADDRESS_FIELD in anna.read(f"/thing/{lot}")
    (accept,) = re.findall(r'action="([^"]+/agree[^"]+)"', anna.get("/").page)
    assert anna.post(accept, place="").status == 303
    (quote,) = wait_for(
        "the quote", lambda: [q for q in bo.home.get("/v1/quotes")["quotes"] if q["lot"] == lot]
    )
    pickup_s = (int(time.time()) // 3600 + 48) * 3600
    body = {"quote": quote["id"], "handover_until_ms": deadline_for_pickup(pickup_s * 1000)}
    trade_id = bo.home.post("/v1/trades", body)["id"]
    trade = f"/trade/{trade_id}"
    wait_for("the prompt", lambda: "Bo needs your address to collect Kettle" in anna.read("/"))
    anna.post(f"{trade}/place", place="Elandsgracht 5, bell Anna")
    wait_for("directions", lambda: "Directions in" in bo.read(trade))
    assert "bell" not in bo.home.get(f"/v1/trades/{trade_id}")["directions"]["Apple Maps"]
    assert ADDRESS_FIELD not in anna.read("/")

    clock = f"{datetime.fromtimestamp(pickup_s).astimezone():%H:%M}"
    for party in browser_pair:
        assert re.search(rf"Pickup: \w+ at about {clock}", party.read(trade))
        ((label, text),) = _pickup_facts(party.home.get(f"/v1/trades/{trade_id}"))
        assert (label, clock in text) == ("pickup", True)


def test_a_pickup_address_entered_when_accepting_a_bid_is_saved_in_the_settings(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = publish_listing(bo, name="Toaster", price=euros(900))
    wait_for_listing(anna, lot)
    anna.home.post("/v1/bids", {"lot": lot, "total_minor": 700})
    (bid,) = wait_for(
        "the bid", lambda: [b for b in bo.home.get("/v1/quotes")["bids"] if b["about"] == lot]
    )
    bo.post(f"/thing/{lot}/agree", bid=bid["id"], place="Am Sande 5, Lüneburg")
    assert bo.home.home.config().place == "Am Sande 5, Lüneburg"


def test_a_profile_lists_distant_listings(browser_pair: tuple[Browser, Browser]) -> None:
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Canoe", lat=52.09, lon=5.12)
    profile = f"/person/{anna.home.get(f'/v1/lots/{lot}')['author']}"
    bo.post("/routes", **{"from": "Amsterdam", "to": "Utrecht", "at": "7:30", "day-0": "on"})
    wait_for("the listing", lambda: "Canoe" in bo.read(profile))
    assert "Canoe" in Browser(bo.home, "look").read(profile)
    assert "Canoe" not in bo.read("/near").partition("Further away")[0]
    assert "estimated from straight lines" in bo.read("/routes")


def test_a_listing_that_fits_the_users_car_links_to_the_garage_notification_setting(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    bo.post("/garage", name="Volvo V70")
    page = wait_for_listing(bo, publish_listing(anna, name="Wipers for Volvo V70"))
    wait_for("the notification", lambda: "turn these notifications off" in bo.read("/"))
    assert 'href="/things?view=items#garage"' in bo.get(page).page


def test_the_offer_form_asks_for_a_single_items_original_price_without_a_quantity(
    browser_pair: tuple[Browser, Browser],
) -> None:
    assert "What did it cost new?" in browser_pair[0].read(
        "/offer", what="Yeast, expires in 2 weeks"
    )


def test_a_commute_described_in_a_listing_form_is_never_published_in_the_title(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    route = "I commute from Rotterdam to Utrecht Monday to Friday, leaving at 8 and home by 6"
    what = f"Looking for cat food. {route}"
    preview = anna.read("/look", what=what)
    assert "is not part of the title and was not saved" in preview
    assert "Add your commute" in preview
    assert anna.post("/look", what=what).status == 303
    for path, text in [("/look", route), ("/offer", f"Sofa, 20 euro. {route}")]:
        refused = anna.post(path, what=text)
        assert (refused.status, "looks like your route" in page_text(refused)) == (422, True)
    names = [lot["name"] for lot in anna.home.get("/v1/book", own=1, side="request")["lots"]]
    assert "Cat food" in names
    assert not any("Rotterdam" in name for name in names)


def test_a_rejected_form_shows_its_error_even_if_no_field_can_be_highlighted(
    browser_pair: tuple[Browser, Browser],
) -> None:
    refused = browser_pair[0].post("/look", what="cat food, pickup at Xqzzyville")
    assert (refused.status, "Could not find a place called" in page_text(refused)) == (422, True)
    assert "check the highlighted fields" in page_text(
        browser_pair[0].post("/look", what="jam", until="xq")
    )
