"""Saving a listing on a phone, and following it until it is sold."""

from playwright.sync_api import expect
from tests.browser.browser_terms import open_trade, people, publish_listing

__all__ = ["people"]


def test_a_favourite_listing_shows_its_price_drop_and_then_its_sale(people):
    anna, bo = people
    bo.open("/profile")
    bo.press("Favourites", "link")
    bo.expect_text("No favourites yet.")
    bo.check_page()
    bike = publish_listing(anna, bo, "Bike", 4000, amount=1)
    bo.open(f"/thing/{bike}")
    bo.press("Add to favourites")
    bo.expect_text("We’ll let you know if the price drops.")
    bo.check_page()
    bo.open("/")
    assert anna.node.run_command("listing", "edit", bike, "--price", "32EUR").returncode == 0
    bo.expect_text("Price drop: your favourite “Bike” is now €32 (was €40).")
    bo.check_page()
    bo.open("/favourites")
    row = bo.page.locator(".favourites li", has_text="Bike")
    expect(row).to_contain_text("€32 was €40")
    bo.check_page()
    open_trade(anna, bo, bike, "accept", "handover")
    bo.open("/favourites")
    expect(row).to_contain_text("Sold")
    bo.check_page()
    bo.press("Remove “Bike” from favourites")
    bo.expect_text("No favourites yet.")
