"""Chats, trade pages and notifications describe a request or a price in the same way."""

from datetime import date, timedelta

import pytest
from tests.node.web.browsers import publish_listing, wait_for_listing
from tests.node.web.pages.test_messages_deletion import chats

from passby.node.lab.demo.local_cluster import wait_for

pytestmark = [pytest.mark.e2e, pytest.mark.long]
PRICE = {"minor": 3000, "per_amount": 1, "currency": "EUR"}


def wait_for_text(person, path, text):
    wait_for(text, lambda: text in person.read(path))


def test_the_prompt_to_accept_a_request_in_a_chat_shows_the_requested_pickup_day(browser_pair):
    anna, bo = browser_pair
    day = str(date.today() + timedelta(days=3))  # noqa: DTZ011 - the picker uses local dates
    path = bo.post(
        f"{wait_for_listing(bo, publish_listing(anna, name='Drill'))}/ask", day=day
    ).location
    wait_for_text(anna, path, "Requested pickup: ")
    when = anna.read(path).partition("Requested pickup: ")[2][:9]
    card = f"Accept Bo’s request? Requested pickup: {when}"
    assert card in anna.read("/messages", q="Drill")


def test_a_buyer_who_asked_about_a_listing_is_notified_when_its_price_drops(browser_pair):
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Bookcase", price=PRICE)
    assert bo.post(f"{wait_for_listing(bo, lot)}/question", question="How tall?").status == 303
    assert anna.home.run_command("listing", "edit", lot, "--price", "24EUR").returncode == 0
    wait_for_text(bo, "/notifications", "Price drop: “Bookcase” is now €24 (was €30).")


def test_an_accepted_price_offer_is_labelled_as_accepted_on_every_page(browser_pair):
    anna, bo = browser_pair
    listing = wait_for_listing(bo, publish_listing(anna, name="Mirror", price=PRICE))
    assert bo.post(f"{listing}/ask", price="20").status == 303
    wait_for_text(anna, "/notifications", "Bo offered €20 for “Mirror”.")
    (offer,) = anna.home.get("/v1/price-offers")["offers"]
    assert anna.post(f"/price-offers/{offer['id']}/accept").status == 303
    for path in ("/notifications", listing, "/messages"):
        wait_for_text(bo, path, "Anna accepted at €20")
    assert "sent you an offer" not in bo.read(f"/messages/{chats(bo)['Mirror']}")


def test_a_request_for_a_reserved_item_cannot_be_rescheduled(browser_pair):
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Sledge")
    bo.home.wait_for_offer(lot)
    first, second = (f"/trade/{bo.home.post('/v1/trades', {'lot': lot})['id']}" for _ in range(2))
    wait_for_text(anna, first, "Accept Bo’s request?")
    assert "Change pickup time" in bo.read(second)
    assert anna.post(f"{first}/yes", allow_second_reservation="1").status == 303
    wait_for_text(bo, second, "is no longer available")
    assert "somebody else" not in bo.read(second)  # it is reserved for Bo himself
    assert "Change pickup time" not in bo.read(second)
    assert "Cancel request" in bo.read(second)
    assert "Change pickup time" in bo.read(first)


def test_a_refused_second_request_does_not_call_the_own_reservation_someone_elses(browser_pair):
    anna, bo = browser_pair
    listing = wait_for_listing(bo, publish_listing(anna, name="Ladder"))
    trade = bo.post(f"{listing}/ask").location
    wait_for_text(anna, trade, "Accept Bo’s request?")
    assert anna.post(f"{trade}/yes").status == 303
    wait_for_text(bo, "/notifications", "is reserved for you")
    refused = bo.post(f"{listing}/ask", day="never")
    assert "Currently unavailable" in refused.page
    assert "someone else" not in refused.page
