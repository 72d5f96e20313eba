"""The forms that accept a price show and send everything that the trade needs."""

from __future__ import annotations

import re
from datetime import datetime, timedelta

import pytest
from tests.node.web.browsers import Browser, publish_listing, wait_for_listing

from passby.node._trade_visibility import notice
from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e

PRICE = {"minor": 900, "per_amount": 1, "currency": "EUR"}


def test_a_quoted_loan_is_accepted_with_the_deposit_that_was_shown(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    request = publish_listing(bo, name="Tent", side="request", price=PRICE)
    wait_for_listing(anna, request)
    lot = publish_listing(
        anna, name="Tent", price=PRICE, lent_s=86_400, deposit_minor=2000, text="Green"
    )
    path = wait_for_listing(bo, lot)
    anna.home.post("/v1/quotes", {"about": request, "lot": lot, "total_minor": 700})
    (quote,) = wait_for("the quote", lambda: bo.home.get("/v1/quotes")["quotes"])
    (thread,) = bo.home.get("/v1/threads")["threads"]
    shown = re.escape(notice("private", closes_request=True))
    for page in (path, f"/messages/{thread['id']}"):
        assert re.search(rf"€20 deposit .{{0,20}}{shown} Accept offer", bo.read(page))
        assert 'name="deposit" value="2000"' in bo.get(page).page
    assert "Deposit: 20" not in bo.read(path) + anna.read(path) + anna.read(f"{path}/edit")
    trade = bo.post(f"{path}/take", quote=quote["id"], deposit="2000").location
    assert bo.home.get(trade.replace("/trade/", "/v1/trades/"))["legs"][0]["deposit_minor"] == 2000


def test_a_lenders_counter_offer_also_agrees_to_the_requested_return_date(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    path = wait_for_listing(
        bo, publish_listing(anna, name="Trailer", price=PRICE, amount=1, lent_s=86_400)
    )
    day = datetime.now().astimezone().date() + timedelta(days=3)
    assert "counts as late in your reputation, even if Anna agreed" in bo.read(path)
    page = bo.post(f"{path}/ask", return_day=str(day)).location
    wait_for("the date", lambda: "until the requested return date" in anna.read(page))
    trade, field = page.removeprefix("/trade/"), r'name="return_by_ms" value="(\d+)"'
    return_ms = re.findall(field, anna.get(page).page)[-1]
    anna.post("/price-offers", trade=trade, price="27", return_by_ms=return_ms)
    wait_for("the price", lambda: "Counter-offer from Anna: €27" in bo.read(page))
    assert "Agreed return date" in bo.read(page)


def test_the_price_of_a_paused_single_item_is_shown_without_the_word_each(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, __ = browser_pair
    lot = publish_listing(anna, name="Microwave", price=PRICE, amount=1)
    anna.home.post(f"/v1/lots/{lot}/pause", {})
    page = anna.read(f"/thing/{lot}")
    assert "€9" in page
    assert "€9 each" not in page


def test_accepting_an_offer_saves_the_pickup_address(browser_pair: tuple[Browser, Browser]) -> None:
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Toaster", price=PRICE)
    path = wait_for_listing(bo, lot)
    bo.post("/price-offers", lot=lot, price="7")
    wait_for("the offer", lambda: "upcoming pickups. Accept €7" in anna.read(path))
    (action,) = re.findall(r'action="(/price-offers/\w+/accept)"', anna.get(path).page)
    assert anna.post(action, place="Dam 1", back=path).status == 303
    settings = {row["key"]: row["value"] for row in anna.home.get("/v1/settings")["settings"]}
    assert settings["place"] == "Dam 1"
