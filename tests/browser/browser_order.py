"""Total and per-unit prices, minimum orders and the return date of a loan, on a phone."""

from __future__ import annotations

from datetime import date, timedelta

import pytest
from playwright.sync_api import expect
from tests.browser.browser_terms import Person, people  # noqa: F401 - a fixture
from tests.node.web.every_state import take_step

from passby.node.lab.demo.local_cluster import wait_for

TODAY = date.today()  # noqa: DTZ011 - the pickers use local dates


@pytest.mark.long
def test_a_set_of_chairs_can_only_be_requested_whole_until_the_seller_allows_splitting(
    people: tuple[Person, Person],  # noqa: F811
) -> None:
    anna, bo = people
    anna.open("/offer")
    anna.page.get_by_label("Quick fill").fill("4 dining chairs, 40 euro for the set")
    expect(anna.page.locator("#preview")).to_contain_text("Only as one lot: 4 pieces for €40")
    expect(anna.page.get_by_label("Only as one lot")).to_be_checked()
    anna.check_page()
    listing = anna.publish(bo)
    bo.open(f"/thing/{listing}")
    bo.expect_text("Only as one lot: 4 pieces for €40")
    expect(bo.page.get_by_label("Quantity")).to_have_count(0)
    expect(bo.page.get_by_role("button", name="Send request · €40")).to_be_visible()
    bo.check_page()

    anna.open(f"/thing/{listing}/edit")
    anna.page.get_by_label("Allow splitting").check()
    expect(anna.page.locator("#order-note")).to_have_text("Minimum order: 1 piece for €10")
    anna.check_page()
    anna.press("Save changes")
    wait_for("the edit", lambda: bo.node.get(f"/v1/lots/{listing}")["minimum"] == 1)
    bo.open(f"/thing/{listing}")
    bo.page.get_by_label("Quantity").fill("1")
    bo.press("Send request · €10")
    bo.expect_text("1 of 4 · €10")
    anna.node.wait_for_trade(bo.trade)
    anna.open(f"/trade/{bo.trade}")
    anna.expect_text("1 of 4 · €10")
    anna.check_page()


@pytest.mark.long
def test_a_typed_price_is_treated_as_the_total_until_per_kg_is_selected(
    people: tuple[Person, Person],  # noqa: F811
) -> None:
    page = people[0].page
    people[0].open("/offer")
    page.get_by_label("Quick fill").fill("5 kg dog food, paid 30 euro, expires in five weeks")
    expect(page.locator("#suggestion")).to_be_visible()
    expect(page.get_by_label("For everything")).to_be_checked()
    page.get_by_label("Price in €", exact=True).fill("15")
    expect(page.locator("#publish")).to_have_text("Publish for €15 in total")
    page.get_by_label("Per kg").check()
    expect(page.locator("#publish")).to_have_text("Publish for €75 in total")
    expect(page.locator("#preview")).to_contain_text("Minimum order: 100 g for €1.50")
    page.get_by_label("Minimum order").fill("2")
    expect(page.locator("#preview")).to_contain_text("Minimum order: 2 kg for €30")
    people[0].check_page()


def test_a_borrower_proposes_a_return_date_in_the_request_and_later_agrees_an_extension(
    people: tuple[Person, Person],  # noqa: F811
) -> None:
    anna, bo = people
    anna.open("/offer?what=lend pressure washer for 5 euro&place=Dam 1")
    bo.open(f"/thing/{anna.publish(bo)}")
    message, button = (bo.page.locator(name).bounding_box() for name in ("#note", "#ask .act"))
    assert message
    assert button
    assert button["y"] > message["y"]
    assert bo.page.locator("#late-hint").is_hidden()
    bo.page.get_by_label("Return date").fill(str(TODAY + timedelta(days=9)))
    bo.expect_text("it counts as late in your reputation")
    bo.check_page()
    bo.press("Ask to borrow")
    bo.expect_text("This isn’t agreed yet.")
    trade = bo.trade
    anna.node.wait_for_trade(trade)
    anna.open(f"/trade/{trade}")
    anna.expect_text("Bo suggested a return by")
    anna.expect_text("The fee for the whole loan is €5.")
    anna.check_page()
    anna.press("Accept")
    bo.expect_text("Agreed return date")
    expect(bo.page.locator("#pickup-code")).to_be_visible()
    bo.open(f"/trade/{trade}")
    bo.check_page()
    code, tabs = (bo.page.locator(name).bounding_box() for name in ("#pickup-code svg", ".places"))
    assert code
    assert tabs
    assert code["y"] + code["height"] <= tabs["y"]

    take_step(anna.node, bo.node, trade, "handover")
    expect(bo.page.locator("#title")).to_contain_text("9 days")
    bo.open(f"/trade/{trade}?ask=day")
    bo.page.get_by_label("Date", exact=True).fill(str(TODAY + timedelta(days=11)))
    bo.press("Suggest this time")
    anna.expect_text("Bo suggested a new time")
    anna.press("Accept")
    expect(bo.page.locator("#title")).to_contain_text("11 days")
