"""The first screen, the Profile tab, reviews and Settings on a phone."""

from __future__ import annotations

import re
from contextlib import ExitStack
from pathlib import Path

import pytest
from playwright.sync_api import Browser, expect
from tests.browser.browser_settings import HERE, PHONE, check_page
from tests.browser.street import TIMEOUT_MS, open_web_ui
from tests.node.web.reviewed import COMPLAINT, badly_reviewed
from tests.node.web.test_setup_wizard import passby
from tests.shell import run_passby

from passby.node.lab.demo.local_cluster import LocalNode, wait_for


def test_the_welcome_screen_explains_passby_and_setup_defers_saving_the_recovery_phrase(
    browser: Browser, tmp_path: Path
) -> None:
    with ExitStack() as cleanup:
        cleanup.callback(run_passby, "--home", str(tmp_path / "new"), "down")
        start = cleanup.enter_context(passby(tmp_path / "new", "start", *HERE))
        cleanup.callback(start.terminate)
        assert start.stdout
        page = cleanup.enter_context(browser.new_context(**PHONE, locale="en-GB")).new_page()
        page.set_default_timeout(TIMEOUT_MS)
        page.goto(re.findall(r"http://\S+", start.stdout.readline())[0])
        expect(page.get_by_text("passby", exact=True)).to_be_in_viewport()
        expect(page.get_by_role("heading", name="Buy, sell, borrow")).to_be_in_viewport()
        expect(page.locator(".words")).to_be_hidden()
        check_page(page, "welcome")
        page.get_by_role("link", name="Get started").click()
        page.get_by_label("Your name").fill("Marta")
        page.get_by_label("Your area", exact=True).fill("Haarlem")
        page.get_by_label("No, not now").check()
        page.get_by_role("button", name="Create profile").click()

        page.get_by_role("link", name="Profile", exact=True).click()
        expect(page.get_by_text("No reviews yet")).to_be_visible()
        page.get_by_role("link", name="Save your recovery phrase").click()
        expect(page.locator(".words li")).to_have_count(24)
        check_page(page, "recovery-phrase")


def test_a_review_is_shown_on_the_profile_and_can_be_answered(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, bo = street
    anna.post(f"/v1/trades/{badly_reviewed(anna, bo)}/rate", {"stars": 1})
    wait_for("the lost trust", lambda: anna.get("/v1/reviews")["stars"] is None)
    with open_web_ui(browser, anna, **PHONE) as page:
        page.get_by_role("link", name="Profile", exact=True).click()
        for row in ("My listings", "My items", "Alerts", "My trades", "Money", "Holiday mode"):
            expect(page.get_by_role("link", name=row)).to_be_visible()
        expect(page.get_by_text(COMPLAINT)).to_be_visible()
        expect(page.get_by_text("Not counted in the rating")).to_be_visible()
        page.get_by_text("Reply", exact=True).click()
        page.get_by_label("Your reply").fill("Sorry, I’ll refund you.")
        check_page(page, "profile")
        page.get_by_role("button", name="Post reply").click()
        expect(page.get_by_text("Reply from Anna")).to_be_in_viewport()
    wait_for("the reply", lambda: bo.get("/v1/reviews", author="Anna")["reviews"][0]["reply"])
    with open_web_ui(browser, bo, **PHONE, color_scheme="dark") as page:
        for link in ("Profile", "Neighbours"):
            page.get_by_role("link", name=link, exact=True).click()
        check_page(page, "neighbours")
        page.get_by_role("link", name="Anna").click()
        expect(page.get_by_role("img", name="1 out of 5 stars")).to_be_visible()
        expect(page.get_by_text("Sorry, I’ll refund you.")).to_be_visible()
        check_page(page, "person")


@pytest.mark.long
def test_settings_save_quiet_hours_and_the_join_form_keeps_an_invalid_link_for_editing(
    browser: Browser, street: list[LocalNode]
) -> None:
    with open_web_ui(browser, street[0], **PHONE) as page:
        for link in ("Profile", "Settings"):
            page.get_by_role("link", name=link, exact=True).click()
        expect(page.get_by_role("heading", name="Account")).to_be_in_viewport()
        warning = page.get_by_role("heading", name="You don’t have a recent backup")
        expect(warning).to_be_visible()
        expect(warning).not_to_be_in_viewport()
        page.get_by_text("Quiet hours").click()
        page.get_by_label("Starts at").fill("22:00")
        page.get_by_label("Ends at").fill("07:00")
        page.locator("#quiet button").click()
        expect(page.get_by_text("Changes saved.")).to_be_in_viewport()
        expect(page.locator("#quiet summary")).to_contain_text("22:00-07:00")
        check_page(page, "settings")
        page.get_by_role("button", name="Turn off quiet hours").click()
        expect(page.locator("#quiet summary")).to_contain_text("Not set")

        for link in ("Profile", "Neighbours", "Join with a link"):
            page.get_by_role("link", name=link, exact=True).first.click()
        page.locator("#join").fill("passby://join/typo")
        page.keyboard.press("Enter")
        expect(page.get_by_role("alert")).to_be_visible()
        expect(page.locator("#join")).to_have_value("passby://join/typo")
        check_page(page, "join")
