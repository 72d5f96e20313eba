"""Price negotiation, deposits, complaints and gifts collected without a code, on phones."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest
from playwright.sync_api import Browser, Page, expect
from tests.browser.axe import run_axe
from tests.browser.street import open_web_ui
from tests.node.web.every_state import listing_body, publish_listings, take_step

from passby.node.lab.demo.local_cluster import LocalNode

PHONE = {"viewport": {"width": 390, "height": 844}}


class Person(NamedTuple):
    """A node and the browser that is signed in to it."""

    node: LocalNode
    page: Page

    def open(self, path: str) -> None:
        self.page.goto("/".join(self.page.url.split("/")[:3]) + path)

    def press(self, name: str, role: str = "button") -> None:
        self.page.get_by_role(role, name=name).first.click()  # type: ignore[arg-type]
        self.page.wait_for_load_state()

    def name_price(self, fold: str, price: str, button: str) -> None:
        details = self.page.locator("details", has=self.page.get_by_text(fold, exact=True))
        details.locator("summary").click()
        details.locator("[name=price]").fill(price)
        self.press(button)

    def publish(self, reader: Person) -> str:
        """Publish the listing in the form, wait until `reader` has it, and return its id."""
        self.press("Publish")
        expect(self.page).to_have_url(re.compile("/thing/"))
        listing: str = re.findall("/thing/([0-9a-f]+)", self.page.url)[0]
        reader.node.wait_for_offer(listing)
        return listing

    def expect_text(self, text: str) -> None:
        expect(self.page.locator("main")).to_contain_text(text)

    def check_page(self) -> None:
        """Check that the page is accessible and fits the screen."""
        violations = run_axe(self.page).response["violations"]
        assert [(rule["id"], rule["nodes"][0]["html"]) for rule in violations] == []
        assert self.page.evaluate("document.documentElement.scrollWidth <= innerWidth")

    @property
    def trade(self) -> str:
        """The id of the trade whose page is open."""
        expect(self.page).to_have_url(re.compile("/trade/"))
        return re.findall("/trade/([0-9a-f]+)", self.page.url)[0]


@pytest.fixture(scope="module")
def people(browser: Browser, street: list[LocalNode]) -> Iterator[tuple[Person, Person]]:
    anna, bo = street
    with open_web_ui(browser, anna, **PHONE) as annas, open_web_ui(browser, bo, **PHONE) as bos:
        yield Person(anna, annas), Person(bo, bos)


def publish_listing(anna: Person, bo: Person, name: str, minor: int, **fields: Any) -> str:
    price = {"minor": minor, "per_amount": 1, "currency": "EUR"}
    (listing,) = publish_listings(anna.node, listing_body(name, price=price, **fields))
    bo.node.wait_for_offer(listing)
    return listing


def open_trade(anna: Person, bo: Person, listing: str, *steps: str) -> str:
    """Have Bo request a listing, take `steps` through the API, and open the trade on both sides."""
    trade = str(bo.node.post("/v1/trades", {"lot": listing})["id"])
    anna.node.wait_for_trade(trade)
    for step in steps:
        take_step(anna.node, bo.node, trade, step)
    for person in (anna, bo):
        person.open(f"/trade/{trade}")
    return trade


def test_accepting_the_sellers_counter_offer_sets_the_trade_price_but_not_the_listing_price(
    people: tuple[Person, Person],
) -> None:
    anna, bo = people
    anna.open("/offer?what=2 bikes, 45 euro each or best offer")
    listing = anna.publish(bo)
    bo.open(f"/thing/{listing}")
    bo.page.get_by_text("Make an offer", exact=True).click()
    bo.page.get_by_label("Quantity").fill("1")
    bo.page.get_by_label("Your total offer").fill("45")
    bo.press("Send offer")
    bo.expect_text("Your offer must be less than €45.")
    bo.page.get_by_label("Your total offer").fill("35")
    bo.check_page()
    bo.press("Send offer")
    bo.expect_text("You offered €35")
    anna.expect_text("Bo offered €35")
    anna.check_page()
    anna.name_price("Make a counter-offer", "40", "Send counter-offer")
    bo.expect_text("Counter-offer from Anna: €40")
    bo.press("Accept €40")
    bo.expect_text("Anna accepted at €40")
    assert anna.node.get(f"/v1/trades/{bo.trade}")["legs"][0]["total_minor"] == 4000
    assert bo.node.get(f"/v1/lots/{listing}")["price"]["minor"] == 4500


@pytest.mark.long
def test_the_page_of_a_request_accepted_at_a_new_price_leads_to_the_replacement_trade(
    people: tuple[Person, Person],
) -> None:
    anna, bo = people
    request = open_trade(anna, bo, publish_listing(anna, bo, "Desk", 4500))
    bo.name_price("Make an offer", "40", "Send offer")
    anna.expect_text("Bo offered €40")
    anna.press("Accept €40")
    anna.expect_text("You accepted at €40")
    bo.expect_text("Anna accepted at €40")  # shown without a reload
    bo.open(f"/trade/{request}")
    live = bo.trade
    assert live != request
    expect(bo.page.locator("main")).not_to_contain_text(re.compile("cancelled|called off", re.I))
    notices = [notice for notice in bo.node.get("/v1/news")["notices"] if "Desk" in notice["text"]]
    assert [(notice["trade"], notice["text"].split(".")[0]) for notice in notices] == [
        (live, "Anna accepted at €40")
    ]
    assert not [n for n in anna.node.get("/v1/news")["notices"] if "withdrew" in n["text"]]
    for path in ("/messages", "/trades"):
        bo.open(path)
        expect(bo.page.locator(f'a[href*="{request}"]')).to_have_count(0)


def test_a_deposit_is_displayed_and_can_be_agreed_paid_and_refunded(
    people: tuple[Person, Person],
) -> None:
    anna, bo = people
    anna.open("/offer?what=Lend drill for 2 days, free, 20 euro deposit")
    expect(anna.page.get_by_label("Deposit in")).to_have_value("20.00")
    listing = anna.publish(bo)
    bo.open(f"/thing/{listing}")
    bo.expect_text("€20 deposit")
    bo.press("Ask to borrow")
    trade = bo.trade
    take_step(anna.node, bo.node, trade, "accept")
    anna.open(f"/trade/{trade}")
    bo.expect_text("Pay Anna a €20 deposit at pickup.")
    anna.press("I’ve received the deposit")
    bo.expect_text("Anna has your €20 deposit.")
    for step in ("handover", "<return"):
        take_step(anna.node, bo.node, trade, step)
    anna.expect_text("Pay the €20 deposit back to Bo.")
    anna.check_page()
    anna.press("I’ve paid the deposit back")
    bo.expect_text("Anna marked your €20 deposit as paid back.")
    bo.press("I’ve got my deposit back")
    anna.expect_text("Bo got the €20 deposit back.")


def test_a_buyers_complaint_is_declined_then_disputed_and_settled_with_a_discount(
    people: tuple[Person, Person],
) -> None:
    anna, bo = people
    trade = open_trade(
        anna, bo, publish_listing(anna, bo, "Eggs", 50, amount=6), "accept", "handover"
    )
    bo.press("I have an issue", "link")
    bo.page.get_by_label("Less than agreed").check()
    bo.page.get_by_label("How much did you receive?").fill("4")
    bo.page.get_by_label("Ask for a discount").check()
    bo.page.get_by_label("Describe the issue").fill("Two were <b>broken</b>")
    bo.check_page()
    bo.press("Send to Anna")
    anna.expect_text("Bo is asking for €1 off.")
    anna.expect_text("Two were <b>broken</b>")
    anna.check_page()
    anna.press("Decline")
    bo.press("Open a dispute")
    anna.expect_text("Bo opened a dispute.")
    anna.press("Accept €1 off")
    bo.expect_text("The new price is €2.")
    anna.press("I’ve received €2")
    expect(anna.page.get_by_role("button", name="I’ve received")).to_have_count(0)
    shown = anna.node.get(f"/v1/trades/{trade}")
    assert (shown["state"], shown["legs"][0]["paid_minor"]) == ("SETTLED", 200)


@pytest.mark.long
def test_a_damaged_item_is_returned_and_refunded(people: tuple[Person, Person]) -> None:
    anna, bo = people
    trade = open_trade(
        anna, bo, publish_listing(anna, bo, "Lamp", 1500), "accept", "handover", "paid"
    )
    bo.press("I have an issue", "link")
    bo.page.get_by_label("Damaged").check()
    bo.page.get_by_label("Return the item").check()
    bo.press("Send to Anna")
    anna.press("Accept return")
    words = anna.page.locator("#slip li")
    expect(words).to_have_count(4)
    bo.page.locator("#code").fill(" ".join(words.all_inner_texts()))
    bo.page.locator("#code").press("Enter")
    bo.expect_text("Anna owes you a refund of €15.")
    anna.press("I’ve refunded €15")
    expect(bo.page.locator("#issue")).not_to_contain_text("owes you")
    assert bo.node.get(f"/v1/trades/{trade}")["debts"] == []


@pytest.mark.long
def test_a_gift_left_on_the_doorstep_can_be_marked_as_collected(
    people: tuple[Person, Person],
) -> None:
    anna, bo = people
    trade = open_trade(anna, bo, publish_listing(anna, bo, "Box of clothes", 0), "accept")
    anna.press("Mark as collected")
    anna.expect_text("You marked this as collected. Bo hasn’t confirmed it.")
    bo.expect_text("Anna marked this as collected.")
    bo.check_page()
    assert not bo.node.get(f"/v1/trades/{trade}")["legs"][0]["handed_over"]
    bo.press("Yes, I’ve collected it")
    expect(anna.page.locator("#review")).to_be_visible()
    assert anna.node.get(f"/v1/trades/{trade}")["state"] == "SETTLED"


@pytest.mark.long
def test_buyer_and_seller_can_agree_on_a_new_price_between_acceptance_and_handover(people):
    anna, bo = people
    trade = open_trade(anna, bo, publish_listing(anna, bo, "Dresser", 4000), "accept")
    bo.page.locator("#step-price summary").click()
    bo.page.get_by_label("New total price").fill("35")
    bo.press("Suggest another price")
    anna.expect_text("Bo suggested a new price: €35")
    anna.check_page()
    anna.press("Accept €35")
    bo.expect_text("The price was changed from €40 to €35.")
    take_step(anna.node, bo.node, trade, "handover")
    anna.expect_text("Bo owes you €35")
