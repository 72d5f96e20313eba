"""Several items from one seller in one pickup, on phones."""

import re

import pytest
from playwright.sync_api import expect
from tests.browser.browser_terms import PHONE, Person, publish_listing
from tests.browser.street import connected_nodes, open_web_ui
from tests.node.web.every_state import take_step

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def people(browser, tmp_path_factory):
    with (
        connected_nodes(tmp_path_factory.mktemp("n"), "Anna", "Bo", "Cleo") as (anna, bo, cleo),
        open_web_ui(browser, cleo, **PHONE) as cleos,
        open_web_ui(browser, bo, **PHONE) as bos,
    ):
        cleo.post("/v1/settings", {"key": "place", "value": "1 Canal Street"})
        yield Person(cleo, cleos), Person(bo, bos), anna


def test_both_parties_see_every_item_and_the_total_until_the_trade_is_complete(people):
    cleo, bo, _ = people
    book = publish_listing(cleo, bo, "Dune", 400, amount=1)
    publish_listing(cleo, bo, "Plum jam", 300, amount=5)
    publish_listing(cleo, bo, "Ladder", 0, amount=1, lent_s=86_400)
    bo.open(f"/thing/{book}")
    bo.check_page()
    bo.press("Add more items from Cleo", "link")
    expect(bo.page.get_by_role("checkbox", name="Dune")).to_be_checked()
    expect(bo.page.get_by_role("checkbox", name="Ladder")).to_have_count(0)
    bo.page.get_by_role("checkbox", name="Plum jam").check()
    bo.page.get_by_label("Quantity of “Plum jam”").select_option(label="2 pieces · €6")
    bo.check_page()
    bo.press("Review request")
    table = re.compile(r"Dune\s*€4\s*2 × Plum jam\s*€6\s*Total\s*€10")
    expect(bo.page.get_by_role("table")).to_contain_text(table)
    bo.page.get_by_label("Add a message").fill("Saturday?")
    bo.check_page()
    bo.press("Send request · €10")
    trade = bo.trade
    cleo.node.wait_for_trade(trade)
    for person, paths in ((cleo, "/ /notifications /trades /messages"), (bo, "/trades /messages")):
        for path in paths.split():
            person.open(path)
            person.expect_text("Dune + 2 × Plum jam")
            person.expect_text("€10 in total")
            person.check_page()
        expect(person.page.locator(".conversations li")).to_have_count(1)
    for person in (cleo, bo):
        person.open(f"/trade/{trade}")
        expect(person.page.get_by_role("table")).to_contain_text(table)
        person.check_page()
    cleo.press("Accept")
    bo.expect_text("Show Cleo your pickup code")
    bo.expect_text("1 Canal Street")
    bo.check_page()
    bo.open(f"/trade/{trade}/pickup")
    for line in ("Dune · €4", "2 × Plum jam · €6", "€10"):
        bo.expect_text(line)
    bo.open(f"/trade/{trade}")
    take_step(cleo.node, bo.node, trade, "handover")
    bo.press("Everything is OK")
    cleo.expect_text("Bo owes you €10")
    cleo.press("Confirm payment")
    for person in (cleo, bo):
        expect(person.page.locator(".title")).to_contain_text("Completed")


def test_a_buyer_of_several_items_sees_which_one_went_to_someone_else_and_requests_the_rest(people):
    cleo, bo, anna = people
    lots = [publish_listing(cleo, bo, name, 500, amount=1) for name in ("Vase", "Mirror", "Rug")]
    bo.open(f"/person/{cleo.node.get('/v1/id')['author']}")
    bo.check_page()
    bo.press("Request several items", "link")
    bo.press("Review request")
    bo.expect_text("Choose at least one item.")
    for name in ("Vase", "Mirror", "Rug"):
        bo.page.get_by_role("checkbox", name=name).check()
    bo.press("Review request")
    bo.press("Send request · €15")
    first = bo.trade
    anna.wait_for_offer(lots[1])
    take_step(cleo.node, anna, anna.post("/v1/trades", {"lot": lots[1]})["id"], "accept")
    cleo.node.wait_for_trade(first)
    cleo.open(f"/trade/{first}")
    for person in (cleo, bo):
        person.expect_text("“Mirror” has gone to somebody else.")
        person.expect_text("can only be accepted as a whole")
        person.check_page()
    bo.press("Request the available items", "link")
    bo.expect_text("“Mirror” is no longer available.")
    bo.check_page()
    bo.press("Review request")
    bo.expect_text("This replaces your earlier request.")
    bo.press("Send request · €10")
    assert bo.trade != first
    assert {leg["name"] for leg in bo.node.get(f"/v1/trades/{bo.trade}")["legs"]} == {"Vase", "Rug"}
    expect(cleo.page.locator(".title")).to_contain_text("Cancelled")
