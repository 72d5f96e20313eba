"""A cancellation, a sale to someone else and a block are shown on every relevant phone screen."""

import pytest
from playwright.sync_api import expect
from tests.browser.browser_terms import PHONE, Person, open_trade, publish_listing
from tests.browser.street import connected_nodes, open_web_ui
from tests.node.web.every_state import take_step
from tests.polling import until


@pytest.fixture(scope="module")
def people(browser, tmp_path_factory):
    with (
        connected_nodes(tmp_path_factory.mktemp("n"), "Anna", "Bo", "Cleo") as (anna, bo, third),
        open_web_ui(browser, anna, **PHONE) as annas,
        open_web_ui(browser, bo, **PHONE) as bos,
    ):
        anna.post("/v1/settings", {"key": "place", "value": "1 Canal Street"})
        yield Person(anna, annas), Person(bo, bos), third


def follow_bad_news(person, item, news, status):
    """Assert that the home page and notifications show `news`, and the inbox and trade `status`."""
    person.expect_text(news)
    person.open("/messages")
    expect(person.page.locator(".places .count")).to_be_visible()
    row = person.page.locator(".conversations li.new", has_text=item)
    expect(row).to_contain_text(status)
    expect(row).not_to_contain_text("Address shared")
    person.check_page()
    person.press("Notifications", "link")
    person.expect_text(news)
    person.check_page()
    person.press(news, "link")
    expect(person.page.locator(".title")).to_contain_text(status)
    expect(person.page.locator("main")).not_to_contain_text("Waiting for")


def test_a_cancellation_and_its_reason_reach_the_buyer(people):
    anna, bo, _ = people
    open_trade(anna, bo, publish_listing(anna, bo, "Lamp", 500), "accept")
    bo.expect_text("1 Canal Street")
    bo.open("/")
    anna.page.locator("#cancel summary").click()
    anna.page.get_by_label("Reason (optional)").fill("Changed my mind")
    anna.check_page()
    anna.press("Yes, cancel")
    anna.expect_text("Your reason: Changed my mind")
    follow_bad_news(bo, "Lamp", "Anna cancelled the pickup", "Cancelled")
    bo.expect_text("Reason from Anna: Changed my mind")


@pytest.mark.long
def test_a_sale_to_someone_else_reaches_the_waiting_buyer(people):
    anna, bo, third = people
    listing = publish_listing(anna, bo, "Desk", 500)
    open_trade(anna, bo, listing)
    bo.open("/")
    third.wait_for_offer(listing)
    take_step(anna.node, third, third.post("/v1/trades", {"lot": listing})["id"], "accept")
    until(lambda: "somebody else" in str(bo.node.get("/v1/news")["notices"]))
    follow_bad_news(bo, "Desk", "has gone to somebody else", "Not available")
    expect(bo.page.locator("#make-offer")).to_have_count(0)


@pytest.mark.long
def test_a_request_is_hidden_from_the_sellers_pages_once_the_buyer_is_blocked(people):
    anna, _, third = people
    listing = publish_listing(anna, Person(third, None), "Vase", 500)
    trade = third.post("/v1/trades", {"lot": listing})["id"]
    anna.open("/")
    anna.expect_text("requested “Vase”")
    assert (
        anna.node.run_command("neighbour", "block", third.get("/v1/id")["author"]).returncode == 0
    )
    assert anna.node.get(f"/v1/trades/{trade}")["state"] == "PROPOSED"
    for path in ("/", "/trades", "/messages", "/notifications"):
        anna.open(path)
        expect(anna.page.locator("main")).not_to_contain_text("Vase")
    assert b"Vase" not in anna.node.run_command("notifications").stdout
