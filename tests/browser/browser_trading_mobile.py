"""Everyday trading tasks of two neighbours, on phones that are 390 px wide."""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import suppress
from datetime import date, timedelta
from pathlib import Path
from typing import Final, NamedTuple

import pytest
import zxingcpp
from PIL import Image
from playwright.sync_api import Browser, Page, expect
from tests.browser.axe import run_axe
from tests.browser.street import connected_nodes, open_web_ui, publish_listing, reload

from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import LocalNode, wait_for
from passby.protocol.errors import LocalError

PHONE: Final = {"width": 390, "height": 844}
CLIPBOARD: Final = ["clipboard-read", "clipboard-write"]
IBAN: Final = "NL91ABNA0417164300"
OVER: Final = "document.documentElement.scrollWidth - document.documentElement.clientWidth"


class Phone(NamedTuple):
    """A node and the phone that is signed in to it."""

    home: LocalNode
    page: Page

    def tap(self, *names: str) -> None:
        """Tap the elements with these labels, in order."""
        for name in names:
            found = self.page.get_by_role("link", name=name).or_(
                self.page.get_by_role("button", name=name)
            )
            found.or_(self.page.locator("summary", has_text=name)).first.click()
            self.page.wait_for_load_state()

    def write(self, label: str, text: str) -> None:
        self.page.get_by_role("textbox", name=label).or_(
            self.page.get_by_role("searchbox", name=label)
        ).first.fill(text)

    def sees(self, *texts: str) -> None:
        for text in texts:
            expect(
                self.page.locator("main").get_by_text(text).locator("visible=true").first
            ).to_be_visible()

    def lacks(self, text: str) -> None:
        expect(self.page.locator("main")).not_to_contain_text(text)

    def begin(self, *names: str) -> None:
        """Open the home page, as the app icon would, and tap the given labels."""
        self.page.goto("/".join(self.page.url.split("/")[:3]))
        self.tap(*names)

    def assert_accessible(self) -> None:
        assert self.page.evaluate(OVER) == 0
        faults = run_axe(self.page).response["violations"]
        assert [(one["id"], one["nodes"][0]["html"][:200]) for one in faults] == []


@pytest.fixture(scope="module")
def both(browser: Browser, tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Phone]]:
    """Yield the phones of two connected users. Only the first, Anna, has set a bank account."""
    with connected_nodes(tmp_path_factory.mktemp("j"), "Anna", "Bo") as (anna, bo):
        anna.stop()
        anna.home.write_config(with_value(anna.home.config_path.read_text(), "pay_to", IBAN))
        anna.start()
        anna.wait_until_up()
        _meet(anna, bo)
        with (
            open_web_ui(browser, anna, viewport=PHONE, permissions=CLIPBOARD) as hers,
            open_web_ui(browser, bo, viewport=PHONE, permissions=CLIPBOARD) as his,
        ):
            yield [Phone(anna, hers), Phone(bo, his)]


@pytest.fixture(autouse=True)
def finish_open_trades(both: list[Phone]) -> Iterator[None]:
    """Finish the trades that a test left open, since the home page shows one task at a time."""
    yield
    wait_for("the end", lambda: not sum(_end_trades(one.home) for one in both))


def _end_trades(home: LocalNode) -> int:
    """Take the step that ends each open trade; return how many there were."""
    trades = home.get("/v1/trades", state="open")["trades"]
    for one in trades:
        step = "cancel" if one["may_leave"] else "receive" if one["role"] == "taker" else "paid"
        with suppress(LocalError):  # it is the other party's turn
            home.post(f"/v1/trades/{one['id']}/{step}")
    return len(trades)


def _meet(anna: LocalNode, bo: LocalNode) -> None:
    bo.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})


def _publish_offer(giver: Phone, words: str) -> str:
    """Publish an offer and return its id."""
    giver.begin()
    giver.page.get_by_role("navigation").get_by_role("link", name="Add").click()
    giver.write("Quick fill", words)
    publish_listing(giver.page)
    return giver.page.url.partition("?")[0].rpartition("/")[2]


def _open_from_search(taker: Phone, lot: str) -> None:
    """Open a listing from the search results."""
    taker.home.wait_for_offer(lot)
    taker.begin("Search")
    taker.page.locator(f'a[href="/thing/{lot}"]').first.click()


def _request_listing(giver: Phone, taker: Phone) -> str:
    """Request the open listing, and return the trade once it has reached the seller."""
    taker.page.locator("#ask .act .main").click()
    taker.sees("to accept or decline")
    trade = taker.page.url.rpartition("/")[2]
    giver.home.wait_for_trade(trade)
    return trade


def _words(shower: Phone) -> str:
    """Return the first four letters of each word of the handover code that a phone shows."""
    words = shower.page.locator("#slip").inner_text()
    return " ".join(word[:4] for word in words.split())


def _handed_over(giver: Phone, taker: Phone) -> str:
    """Request, accept and hand over the open listing. Both phones end on the trade page."""
    trade = _request_listing(giver, taker)
    giver.begin("Accept")
    giver.write("four-word code", _words(taker))
    giver.tap("Confirm handover")
    taker.tap("Everything is OK")
    return trade


def _sold(giver: Phone, taker: Phone, words: str) -> str:
    _open_from_search(taker, _publish_offer(giver, words))
    return _handed_over(giver, taker)


def test_a_listing_is_edited_sold_paid_by_transfer_and_rated(
    both: list[Phone], tmp_path: Path
) -> None:
    anna, bo = both
    lot = _publish_offer(anna, "Garden bench for 30 euro")
    anna.tap("Edit listing")
    anna.write("Price in €", "18")
    anna.tap("Save changes")
    anna.sees("Changes saved.")
    bo.home.wait_for_offer(lot)
    wait_for("the price", lambda: bo.home.get(f"/v1/lots/{lot}")["total_minor"] == 1800)
    _open_from_search(bo, lot)
    bo.lacks("book")
    trade = _handed_over(anna, bo)
    bo.sees("You owe Anna €18", "You can also pay in cash")
    anna.sees("Bo owes you €18")
    expect(bo.page.locator(".code")).to_be_hidden()
    bo.assert_accessible()
    for label, value in (("IBAN", IBAN), ("Amount to pay", "18.00")):
        bo.tap(f"Copy {label}")
        expect(bo.page.get_by_role("button", name=f"Copied {label}")).to_be_visible()
        assert bo.page.evaluate("navigator.clipboard.readText()") == value
    link = f"payto://iban/{IBAN}?amount=EUR:18.00&receiver-name=Anna&message=passby%20{trade[:12]}"
    expect(bo.page.get_by_role("link", name="Open banking app")).to_have_attribute("href", link)
    with bo.page.expect_download() as saved:
        bo.tap("Save QR code")
    saved.value.save_as(tmp_path / "code.png")
    with Image.open(tmp_path / "code.png") as picture:
        (code,) = zxingcpp.read_barcodes(picture.convert("L"))
    assert code.text.split("\n")[5:8] == ["Anna", IBAN, "EUR18.00"]
    bo.tap("Mark as paid")
    bo.sees("Waiting for Anna to confirm your payment.")
    anna.sees("Bo marked €18 as paid")
    anna.tap("Confirm payment")
    bo.sees("Your savings", "€12", "was €30", "Your year so far")
    bo.page.get_by_label("5 stars").check(force=True)
    bo.tap("Submit review")
    bo.sees("Your review")
    anna.sees("Bo’s review")
    bo.assert_accessible()


@pytest.mark.long
def test_a_pickup_can_be_rescheduled_to_another_day_and_time(both: list[Phone]) -> None:
    anna, bo = both
    _open_from_search(bo, _publish_offer(anna, "Rocking chair, free"))
    trade = _request_listing(anna, bo)
    anna.begin("Accept")
    bo.home.wait_for_state(trade, "CONFIRMED")
    bo.tap("Change pickup time")
    sunday = date.today() + timedelta(days=13 - date.today().weekday())  # noqa: DTZ011
    bo.page.get_by_label("Date").fill(sunday.isoformat())
    bo.page.get_by_label("Time", exact=True).fill("11:00")
    bo.tap("Suggest this time")
    expect(anna.page.locator("#talk")).to_contain_text(
        re.compile(r"Bo suggested a new time: Sunday \d+ \w+ at 11:00")
    )
    anna.tap("Accept")
    for one in both:
        expect(one.page.locator("[data-when]")).to_contain_text(" at 11:00")
        expect(one.page.locator("main")).not_to_contain_text(re.compile(r"\d{4}-\d\d"))


@pytest.mark.long
def test_a_question_about_a_listing_is_asked_and_answered(both: list[Phone]) -> None:
    anna, bo = both
    _open_from_search(bo, _publish_offer(anna, "Curtains for 8 euro"))
    bo.write("Message Anna", "Which colour are they?")
    bo.tap("Send message")
    anna.begin("Inbox")
    anna.sees("Which colour are they?")
    anna.page.set_viewport_size({"width": 1280, "height": 900})
    reload(anna.page)
    bubble = anna.page.locator("#talk li:not(.day)").first
    expect(bubble).to_contain_text("Which colour are they?")
    assert bubble.evaluate("one => one.offsetHeight") < 80
    anna.assert_accessible()
    anna.page.set_viewport_size(PHONE)
    anna.tap("Curtains")
    anna.write("Message Bo", "Dark green.")
    anna.tap("Send")
    bo.sees("Dark green.")
    bo.assert_accessible()


@pytest.mark.long
def test_a_seller_cannot_accept_a_request_from_a_buyer_who_has_reached_the_per_person_limit(
    both: list[Phone],
) -> None:
    anna, bo = both
    lot = _publish_offer(anna, "5 kg tomatoes, free, a kilo a person")
    _open_from_search(bo, lot)
    bo.sees("Max. 1 kg per person")
    _handed_over(anna, bo)
    anna.begin("Profile", "My listings")
    anna.sees("4 kg left")
    _open_from_search(bo, lot)
    _request_listing(anna, bo)
    anna.begin()
    anna.sees("Decline")
    anna.lacks("Accept")


def test_a_loan_is_returned_and_relisted(both: list[Phone]) -> None:
    anna, bo = both
    lot = _publish_offer(anna, "I lend my ladder for 3 days")
    _open_from_search(bo, lot)
    _handed_over(anna, bo)
    bo.sees("Returning the item?")
    anna.sees("Getting the item back?")
    bo.write("four-word code", _words(anna))
    bo.tap("Confirm return")
    anna.tap("Relist item")
    anna.sees("The item has been returned.")
    _open_from_search(bo, lot)
    bo.sees("Ask to borrow")


@pytest.mark.long
def test_a_request_shows_the_buyers_message_and_trade_record(both: list[Phone]) -> None:
    anna, bo = both
    _open_from_search(bo, _publish_offer(anna, "Plum jam, free"))
    bo.write("Add a message", "I will bring the jar back.")
    _request_listing(anna, bo)
    anna.begin()
    anna.sees("Bo: “I will bring the jar back.”", "Please reply by")
    record = anna.page.locator(".turn .who .soft").inner_text()
    # The number of trades depends on which tests ran before this one.
    summary = re.fullmatch(
        r"Bo (?:has completed (\d+) trades? and has no reviews|has no public trades) yet\.",
        record,
    )
    assert summary, record
    anna.assert_accessible()
    anna.page.get_by_role("link", name="Bo", exact=True).click()
    expect(anna.page.locator(".profile-head")).to_contain_text(re.compile(r"Bo\s*No reviews yet"))
    trades = summary[1]
    expect(anna.page.locator(".profile-facts li")).to_contain_text(
        [f"{trades} completed trade", "with you"] if trades else ["Trusted by you"]
    )


@pytest.mark.long
def test_editing_a_listings_title_updates_its_category_and_keeps_its_price(
    both: list[Phone],
) -> None:
    anna, bo = both
    lot = _publish_offer(anna, "Tbale for 20 euro")
    anna.tap("Edit listing")
    anna.assert_accessible()
    anna.write("Title", "Oak table")
    anna.write("Description", "Seats six.")
    anna.tap("Save changes")
    bo.home.wait_for_offer(lot)
    now = wait_for("it", lambda: (one := bo.home.get(f"/v1/lots/{lot}"))["text"] and one)
    assert (now["name"], now["total_minor"]) == ("Oak table", 2000)
    assert now["category"].startswith("furniture")


def test_holiday_mode_hides_listings_from_neighbours_until_it_is_turned_off(
    both: list[Phone],
) -> None:
    anna, bo = both
    lots = {_publish_offer(anna, words) for words in ("Tent for 40 euro", "Sledge for 5 euro")}

    def near() -> set[str]:
        return {one["id"] for one in bo.home.get("/v1/book", own=0)["lots"]}

    wait_for("both", lambda: lots <= near())
    anna.begin("Profile", "Holiday mode")
    anna.assert_accessible()
    back = date.today() + timedelta(days=10)  # noqa: DTZ011  # the node has the same clock
    anna.page.get_by_label("Last day away").fill(back.isoformat())
    anna.tap("Turn on holiday mode")
    anna.sees(f"Holiday mode is on until {back.day} {back:%B}")
    wait_for("nothing", lambda: not near())
    anna.begin()
    anna.sees("Holiday mode is on")
    anna.assert_accessible()
    anna.tap("Manage", "Turn off holiday mode")
    anna.sees("Holiday mode is off.")
    wait_for("both again", lambda: lots <= near())


@pytest.mark.long
def test_the_money_page_shows_debts_in_both_directions(both: list[Phone]) -> None:
    anna, bo = both
    _sold(anna, bo, "Bread tin for 4 euro")
    bo.sees("You owe Anna €4")
    _sold(bo, anna, "Road atlas for 2.50 euro")
    anna.sees("You owe Bo €2.50", "Pay in cash")
    anna.begin("Profile", "Money")
    anna.sees("You owe €2.50 and you’re owed €4", "Bread tin", "Road atlas")
    anna.assert_accessible()
    anna.tap("You owe Bo", "Mark as paid")
    bo.begin("Profile", "Money", "Anna marked €2.50 as paid", "Confirm payment")
    bo.tap("View payments", "You owe Anna", "I paid in cash")
    anna.tap("View payments", "Bo marked €4 as paid")
    anna.sees("Bo marked this as paid in cash")
    anna.tap("Confirm payment", "View payments")
    anna.sees("You’re all settled up")


def test_the_money_page_shows_this_months_earnings(both: list[Phone]) -> None:
    anna, bo = both
    before = sum(one["minor"] for one in anna.home.get("/v1/totals")["sums"]["earned"]) // 100
    _sold(anna, bo, "Garden hose for 7 euro")
    anna.tap("Confirm payment")
    anna.sees("How did it go with Bo?")
    anna.begin("Profile", "Money")
    month = anna.page.get_by_role("region", name="This month")
    expect(month).to_contain_text(re.compile(rf"earned\s*€{before + 7}(?![.,])"))
    anna.sees(f"€{before + 7} earned", "Garden hose", "€7 from Bo")
    anna.assert_accessible()


@pytest.mark.long
def test_blocking_a_rude_neighbour_declines_their_request(both: list[Phone]) -> None:
    anna, bo = both
    _open_from_search(bo, _publish_offer(anna, "Toaster for 6 euro"))
    trade = _request_listing(anna, bo)
    bo.write("Message Anna", "Hurry up with that junk.")
    bo.tap("Send")
    anna.begin("Inbox")
    anna.sees("Hurry up with that junk.")
    anna.tap("Toaster", "View profile", "Block or stop trusting", "Block Bo")
    anna.sees("Blocked")
    anna.lacks("People you trust")
    anna.assert_accessible()
    anna.begin()
    anna.lacks("Toaster")
    anna.tap("Inbox")
    anna.lacks("junk")
    assert anna.home.get(f"/v1/trades/{trade}")["state"] == "DECLINED"
    anna.begin("Profile", "Neighbours", "Blocked", "Unblock")
    anna.lacks("Blocked")
    _meet(anna.home, bo.home)
    bo.home.wait_for_state(trade, "DECLINED")
