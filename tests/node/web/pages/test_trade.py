"""The trade page without JavaScript, on two real nodes."""

from __future__ import annotations

import re

import pytest
from tests.node.web.browsers import Browser, publish_listing, wait_for_listing
from tests.polling import wait_for_chain

from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e


def _asked(anna: Browser, bo: Browser, lot: str, **form: str) -> str:
    """Have Bo request Anna's listing, and return the trade's path once it has reached her."""
    path = bo.post(f"{wait_for_listing(bo, lot)}/ask", **form).location
    anna.home.wait_for_trade(path.rpartition("/")[2])
    return path


def _agreed(anna: Browser, bo: Browser, lot: str, **form: str) -> str:
    path = _asked(anna, bo, lot, **form)
    assert anna.post(f"{path}/yes").status == 303
    for one in (anna, bo):
        one.home.wait_for_state(path.rpartition("/")[2], "CONFIRMED")
    return path


def _handed_over(anna: Browser, bo: Browser, trade: str) -> None:
    """Hand over with Bo's pickup code, and have him confirm receipt."""
    words = re.findall(r"<b>(\w+)</b>", bo.get(f"{trade}/words").page)
    assert anna.post(f"{trade}/hand-over", code=" ".join(words)).status == 303
    wait_for("the thing", lambda: "Is everything OK?" in bo.read(trade))
    assert bo.post(f"{trade}/received").status == 303


def test_the_first_acceptance_shares_the_pickup_address_and_time(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Rocking horse")
    trade = _asked(anna, bo, lot, when="tomorrow at 18:00")
    for page in ("/", trade):
        assert "Free · Pickup: tomorrow at 18:00" in anna.read(page)
        assert 'name="place"' in anna.get(page).page
    (now,) = re.findall(r'aria-current="step">(\w+)', bo.get(trade).page)
    assert now == "Requested"
    anna.post(f"{trade}/yes", place="Elderstraat 14, second bell")
    wait_for("the door", lambda: "Pickup address: Elderstraat 14, second bell" in bo.read(trade))
    assert "Pickup: tomorrow at 18:00" in bo.read(trade)
    assert "Your address: Elderstraat 14" in anna.read(trade)
    other = _asked(anna, bo, publish_listing(anna, name="Sledge"))
    for page in ("/", other):
        assert re.search(r'name="place"[^>]* value="Elderstraat 14', anna.get(page).page)


def test_accepting_without_an_address_prompts_for_one_until_it_is_shared(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    anna.home.post("/v1/settings", {"key": "place", "value": ""})
    trade = _agreed(anna, bo, publish_listing(anna, name="Spinning top"))
    assert "once it arrives from Anna" in bo.read(trade)
    assert "Share address" in anna.read(trade)
    for page in ("/", trade):
        assert "Your turn" in bo.read(page)
        assert "Show Anna your pickup code" in bo.read(page)
    assert "You wait" not in bo.read("/")
    assert anna.post(f"{trade}/place", place="Elderstraat 14, second bell").status == 303
    wait_for("the door", lambda: "Pickup address: Elderstraat 14, second bell" in bo.read(trade))
    assert "Share address" not in anna.read(trade)
    _handed_over(anna, bo, trade)
    bo.home.wait_for_state(trade.rpartition("/")[2], "SETTLED")
    assert "Pickup address:" not in bo.read(trade)


def test_a_loan_is_returned_paid_and_rated(browser_pair: tuple[Browser, Browser]) -> None:
    anna, bo = browser_pair
    price = {"minor": 300, "per_amount": 1, "currency": "EUR"}
    lot = publish_listing(anna, name="Jigsaw", lent_s=86_400, price=price)
    trade = _agreed(anna, bo, lot)
    _handed_over(anna, bo, trade)
    assert "Jigsaw On loan" in anna.read("/things")
    assert f"/things/{lot}/again" not in anna.get("/things").page
    wait_for("the money", lambda: "Bo owes you €3" in anna.read(trade))
    assert "You owe Anna €3" in bo.read("/")
    assert "Returning the item?" in bo.read(trade)
    words = re.findall(r"<b>(\w+)</b>", anna.get(f"{trade}/return-words").page)
    assert bo.post(f"{trade}/bring-back", code=" ".join(words)).status == 303
    wait_for("the return", lambda: "Ready to list it again?" in anna.read("/"))
    assert anna.post(f"{trade}/put-back").status == 303
    assert anna.home.get(f"/v1/lots/{lot}")["remaining"] == 1
    assert "Bo owes you €3" in anna.read("/")
    assert anna.post(f"{trade}/paid").status == 303
    assert "For Bo: Jigsaw" not in anna.read("/")
    assert "The item has been returned." in anna.read(trade)
    wait_for_chain(anna.home, bo.home)  # or Bo's review would wait for the payment
    for one, other in ((anna, "Bo"), (bo, "Anna")):
        wait_for("the stars", lambda one=one, other=other: f"with {other}?" in one.read(trade))  # type: ignore[misc]
        assert one.post(f"{trade}/rate", stars="5", text="Any time.").status == 303
        assert "Your review 5 stars Any time." in one.read(trade)
    wait_for("her stars in the list", lambda: "★ Rating 5 (1)" in bo.read("/near", q="Jigsaw"))
    assert "★ Rating 5 (1)" in bo.read("/")


def test_a_short_delivery_is_settled_when_the_seller_confirms_a_reduced_payment(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    price = {"minor": 100, "per_amount": 1, "currency": "EUR"}
    trade = _agreed(
        anna, bo, publish_listing(anna, name="Wine glasses", amount=3, price=price), amount="3"
    )
    words = re.findall(r"<b>(\w+)</b>", bo.get(f"{trade}/words").page)
    assert anna.post(f"{trade}/hand-over", code=" ".join(words)).status == 303
    wait_for("the thing", lambda: "Is everything OK?" in bo.read(trade))
    assert bo.post(f"{trade}/received", amount="two").status == 422
    assert bo.post(f"{trade}/received", amount="2").status == 303
    assert "You received only 2 of 3" in bo.read(trade)
    for page in (trade, "/"):
        wait_for("the count", lambda page=page: "Bo received only 2 of 3" in anna.read(page))  # type: ignore[misc]
    assert re.findall(r'name="amount_minor" value="(\d+)"', anna.get(trade).page) == ["200", "300"]
    assert anna.post(f"{trade}/paid", amount_minor="200").status == 303
    bo.home.wait_for_state(trade.rpartition("/")[2], "SETTLED")
    assert "Bo received only 2 of 3" not in anna.read("/") + anna.read(trade)


def test_an_overdue_loan_prompts_the_borrower_to_return_the_item(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    trade = _agreed(anna, bo, publish_listing(anna, name="Pasta machine", lent_s=1))
    _handed_over(anna, bo, trade)
    for one in browser_pair:
        wait_for("its time", lambda one=one: "overdue since" in one.read("/"))  # type: ignore[misc]
    assert "Returning the item? Scan Anna’s return code" in bo.read("/")


def test_the_pickup_time_can_be_changed_before_acceptance(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    trade = _asked(anna, bo, publish_listing(anna, name="Birdhouse"))
    (link,) = re.findall(rf'href="({trade}\?ask=day)#day"', anna.get("/").page)
    page = anna.get(link).page
    assert '<details id="day" open>' in page
    day = re.findall(r'name="date" required min="[-\d]+" max="([-\d]+)"', page)[0]
    assert anna.post(f"{trade}/another-day", date=day, time="18:00").status == 303
    wait_for("the day", lambda: "Suggest another time" in bo.read(trade))
    assert "at 18:00" in bo.read("/")
    assert f'action="{trade}/another-day"' in bo.get("/messages", q="Birdhouse").page
    assert bo.post(f"{trade}/another-day").status == 303
    assert "Suggest another time" not in bo.read(trade)
    wait_for("the yes", lambda: anna.home.get(f"/v1/trades/{trade[7:]}")["put_off_until_ms"])
    anna.post(f"{trade}/yes")
    bo.home.wait_for_state(trade[7:], "CONFIRMED")


def test_a_wanted_listing_is_answered_with_an_offer_that_can_be_accepted(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    asked = bo.post("/look", what="a tin opener", who="all").location
    request = asked.partition("?")[0].rpartition("/")[2]
    wait_for_listing(anna, request)
    assert anna.post("/offer", what="tin opener, 2 euro", answers=request).status == 303
    said = "Anna sent you an offer: Tin opener · €2"
    wait_for("the answer", lambda: said in bo.read("/messages").replace("\xa0", " "))
    (thread,) = re.findall(
        r'href="(/messages/\w+)">Anna <span class="about">Tin opener', bo.get("/messages").page
    )
    page = bo.get(thread).page
    ((take, quote),) = re.findall(r'action="(/thing/\w+/take)".*name="quote" value="(\w+)"', page)
    assert bo.post(take, quote=quote).location.startswith("/trade/")


def test_the_trade_page_shows_earlier_messages_and_marks_them_read(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lots = [publish_listing(anna, name=name) for name in ("Red kite", "Blue kite")]
    for lot in lots:
        bo.post(f"{wait_for_listing(bo, lot)}/question", question="Does it fly?")

    def asked_about() -> set[str]:
        return {one["name"] for one in anna.home.get("/v1/threads")["threads"] if one["unread"]}

    wait_for("both", lambda: asked_about() >= {"Red kite", "Blue kite"})
    assert "Bo Red kite , unread Does it fly?" in anna.read("/messages")
    unread = anna.home.get("/v1/threads")["unread"]
    trade = _asked(anna, bo, lots[0])
    assert "Does it fly?" in anna.read(trade)
    assert anna.home.get("/v1/threads")["unread"] == unread - 1


def test_a_request_for_a_reserved_item_shows_a_waiting_list_button_instead_of_accept(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Weather vane")
    first, second = _asked(anna, bo, lot), bo.home.post("/v1/trades", {"lot": lot})["id"]
    anna.home.wait_for_trade(second)
    assert f"{second}/yes" in anna.get(f"/trade/{second}").page
    assert anna.post(f"{first}/yes").status == 303
    bo.home.wait_for_state(first[7:], "CONFIRMED")
    for one in anna.home.get("/v1/trades", state="open")["trades"]:
        # The home page shows one task at a time.
        if one["state"] == "PROPOSED" and one["id"] != second:
            anna.home.post(f"/v1/trades/{one['id']}/cancel")
    for path in ("/", f"/trade/{second}"):
        page = anna.read(path)
        assert "Accept Suggest" not in page
        assert "Add to waiting list" in page
    assert anna.post(f"/trade/{second}/in-line").status == 303
    assert "Add to waiting list" not in anna.read(f"/trade/{second}")
    assert bo.post(f"{first}/no").status == 303
    bo.home.wait_for_state(second, "CONFIRMED")


@pytest.mark.parametrize(
    ("step", "why"), [("pause", "This listing is paused."), ("end", "The listing was removed")]
)
def test_a_request_for_a_paused_or_removed_listing_cannot_be_accepted(browser_pair, step, why):
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Bird cage")
    trade = _asked(anna, bo, lot)
    assert anna.post(f"/thing/{lot}/{step}").status == 303
    wait_for("the explanation", lambda: why in anna.read(trade))
    assert "Accept" not in anna.read(trade).replace("Accepted", "")
    refused = anna.post(f"{trade}/yes")
    assert refused.status == 409
    assert f"{trade}/yes" not in refused.page
    assert anna.post(f"{trade}/no").status == 303


def test_a_pickup_only_session_can_mark_a_payment_but_cannot_accept_a_request(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    price = {"minor": 1850, "per_amount": 1, "currency": "EUR"}
    trade = _asked(anna, bo, publish_listing(anna, name="Cuckoo clock", price=price))
    hers, his = Browser(anna.home, "door"), Browser(bo.home, "door")
    for path in ("/", trade, "/messages"):
        assert "/yes" not in hers.get(path).page
    assert "This phone can only be used for pickups." in hers.read(trade)
    assert his.post(f"{trade}/pay").status == 409
    anna.post(f"{trade}/yes")
    for one in browser_pair:
        one.home.wait_for_state(trade[7:], "CONFIRMED")
    assert "Payment: €18.50" in his.read(trade)
    _handed_over(anna, bo, trade)
    assert "You owe Anna €18.50" in his.read(trade)
    assert anna.post(f"{trade}/pay").status == 409
    assert his.post(f"{trade}/pay").status == 303
    assert "You owe Anna €18.50" not in bo.read("/") + bo.read("/money")
    wait_for("his word", lambda: "Bo marked €18.50 as paid" in anna.read("/money"))
    assert anna.home.get(f"/v1/trades/{trade[7:]}")["state"] != "SETTLED"
    assert anna.post(f"{trade}/paid").status == 303
    assert "Cuckoo clock €18.50 from Bo" in anna.read("/money")


def test_the_form_sets_a_per_person_limit_and_a_loan_period_in_the_right_units(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    form = {"what": "plums", "amount": "10 kg", "way": "sell", "price": "2 euro per kg"}
    assert "same unit as the quantity (10 kg)" in anna.post("/offer", **form, share="3").page
    path = anna.post("/offer", **form, share="2.5 kg").location.partition("?")[0]
    lot = path.rpartition("/")[2]
    assert 'max="2.5" step="0.001" value="1"' in bo.get(wait_for_listing(bo, lot)).page
    for typed in ("2.501", "", "1e3"):
        assert bo.post(f"{path}/ask", thousands=typed).status == 422
    assert "1.5 kg · €3" in anna.read(_asked(anna, bo, lot, thousands="1.5"))

    assert anna.post("/offer", what="sander", way="lend", days="0").status == 422
    path = anna.post("/offer", what="sander", way="lend", days="3").location.partition("?")[0]
    assert "Free to borrow" in anna.read(path)
    assert "Loan period: 3 days" in anna.read(path, **{"as": "stranger"})


def test_holiday_mode_survives_a_crash(browser_pair: tuple[Browser, Browser]) -> None:
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Deck chair")
    wait_for_listing(bo, lot)
    for typed in ("", "soonish", "yesterday", "99999999 weeks"):
        assert anna.post("/away", when=typed).status == 422
    assert anna.post("/away", when="next week").status == 303
    assert "Holiday mode is scheduled from" in anna.read("/things")
    assert anna.post("/away", when="zehn Tage").status == 303
    wait_for("the pause", lambda: lot not in bo.get("/near").page)
    anna.home.kill()
    anna.home.start()
    anna.home.wait_until_up()
    anna = Browser(anna.home)
    assert "Holiday mode is on until" in anna.read("/")
    assert "still live" not in anna.read("/away")
    publish_listing(anna, name="Parasol")
    assert "still live" in anna.read("/away")
    assert anna.post("/away/back").status == 303
    assert anna.home.get(f"/v1/lots/{lot}")["remaining"] == 1


def test_a_blocked_neighbours_messages_in_an_open_trade_can_be_read(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = Browser(browser_pair[0].home), browser_pair[1]
    trade = _agreed(anna, bo, publish_listing(anna, name="Gnome"))
    bo.post(f"{trade}/say", text="How ugly!")
    wait_for("his words", lambda: "How ugly!" in anna.read("/messages"))
    assert anna.post(f"/person/{bo.home.get('/v1/id')['author']}/hide").status == 303
    assert "How ugly!" in anna.read("/messages")
    anna.get(trade)
    assert "How ugly!" not in anna.read("/") + anna.read("/messages")
