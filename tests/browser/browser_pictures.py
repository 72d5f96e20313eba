"""Take the screenshots for the README and the web app tutorial.

An ordinary test run leaves the repository unchanged. To update the images in the manual:

    PICTURES=docs/images make browser T=tests/browser/browser_pictures.py
"""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import contextmanager
from importlib.resources import files
from io import BytesIO
from pathlib import Path
from typing import Any, Final

import pytest
from PIL import Image
from playwright.sync_api import Browser, Locator, Page, ViewportSize, expect
from tests.browser.street import TIMEOUT_MS, connected_nodes, open_web_ui
from tests.node.web.test_setup_wizard import passby
from tests.shell import run_passby

from passby.node.lab.demo.local_cluster import LocalNode, wait_for
from passby.node.lab.demo.trade_scenes import offer_with_photos

pytestmark = pytest.mark.long

RENDERED: Final = """document.fonts.status == "loaded"
    && [...document.images].every((image) => image.complete
        || !image.checkVisibility() || image.getBoundingClientRect().top > innerHeight)"""
LOOPBACK_ONLY: Final = ("--page", "127.0.0.1:0", "--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns")
PHONE: Final[ViewportSize] = {"width": 390, "height": 844}


@pytest.fixture
def images(tmp_path: Path) -> Path:
    return Path(os.environ.get("PICTURES", tmp_path))


def offer(home: LocalNode, lot: dict[str, Any]) -> str:
    (listed,) = home.post("/v1/lots", {"lots": [lot]})["results"]
    return str(listed["id"])


def capture(page: Page, path: Path, top: Locator | None = None) -> None:
    """Save the viewport as a 256-colour PNG, which keeps the repository small.

    The page is scrolled to the element `top`, or else to its start.
    """
    page.evaluate("document.activeElement.blur(); scrollTo(0, 0)")
    page.mouse.move(0, 0)
    if top is not None:
        top.evaluate("(element) => scrollTo(0, element.getBoundingClientRect().top - 16)")
    page.wait_for_function(RENDERED)
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth")
    if "PICTURES" not in os.environ:
        return  # Compression is slow, and an ordinary test run only checks the steps.
    screenshot = Image.open(BytesIO(page.screenshot(animations="disabled"))).convert("RGB")
    screenshot.quantize(method=Image.Quantize.MAXCOVERAGE, kmeans=1).save(path, optimize=True)


def test_home_and_listing_pages_are_captured_as_screenshots_for_the_readme(
    browser: Browser, tmp_path: Path, images: Path
) -> None:
    with connected_nodes(tmp_path, "Anna", "Bo") as (anna, bo):
        listings = offer_with_photos([bo], offer)
        wait_for("all", lambda: len(anna.get("/v1/book", own=0)["lots"]) == len(listings))
        with open_web_ui(browser, anna, viewport=PHONE) as page:
            expect(page.locator(".shelf h3").first).to_be_visible()
            capture(page, images / "home.png")
            page.goto(f"{page.url}thing/{listings[-1]}")
            capture(page, images / "listing.png")


@contextmanager
def setup_page(browser: Browser, data_dir: Path) -> Iterator[Page]:
    """Run `passby start` on a new data directory and yield its setup page."""
    with (
        passby(data_dir, "start", *LOOPBACK_ONLY) as start,
        browser.new_context(locale="en-GB", viewport=PHONE) as context,
    ):
        context.set_default_timeout(TIMEOUT_MS)
        page = context.new_page()
        try:
            assert start.stdout
            page.goto(re.findall(r"http://\S+", start.stdout.readline())[0])
            yield page
        finally:
            start.terminate()
            run_passby("--home", str(data_dir), "down")


def fill_in_setup(page: Page, name: str) -> None:
    click(page, "Get started")
    page.get_by_label("Your name").fill(name)
    page.get_by_label("Your area", exact=True).fill("Amsterdam")
    page.get_by_label("No, not now").check()


def click(page: Page, label: str) -> None:
    """Click the first link or button with this label."""
    page.get_by_role("link", name=label).or_(page.get_by_role("button", name=label)).first.click()
    page.wait_for_load_state()


def test_the_web_app_tutorial_can_be_followed_and_its_screenshots_are_captured(
    browser: Browser, tmp_path: Path, images: Path
) -> None:
    """Follow docs/tutorial/web-app.md step by step, using the labels that it quotes."""
    photo = (files("passby.node.lab.demo") / "photos" / "frying-pan.jpg").read_bytes()
    with setup_page(browser, tmp_path / "anna") as anna, setup_page(browser, tmp_path / "bo") as bo:
        capture(anna, images / "welcome.png")
        fill_in_setup(anna, "Anna")
        capture(anna, images / "setup.png", anna.locator("#setup"))
        click(anna, "Create profile")

        click(anna, "Invite a neighbour")
        invite = anna.get_by_label("Or copy this message").input_value()
        capture(anna, images / "invite.png", anna.locator("h1"))

        fill_in_setup(bo, "Bo")
        bo.get_by_text("I have an invite link").click()
        bo.get_by_label("Invite link", exact=True).fill(invite)
        click(bo, "Create profile")
        expect(anna.get_by_text("connected to Bo")).to_be_visible()

        anna.get_by_role("link", name="Add", exact=True).click()
        anna.wait_for_load_state()
        anna.get_by_label("Add photos").set_input_files(
            {"name": "pan.jpg", "mimeType": "image/jpeg", "buffer": photo}
        )
        anna.get_by_label("Quick fill").fill("Cast-iron frying pan for 12 euro")
        expect(anna.get_by_label("Title")).to_have_value("Cast-iron frying pan")
        expect(anna.locator("aside canvas")).to_be_visible()
        capture(anna, images / "add.png")
        click(anna, "Publish")
        expect(anna.get_by_text("Your listing is live.")).to_be_visible()

        click(bo, "Search")
        # The list updates live, so this waits until the listing has reached Bo's node.
        expect(bo.get_by_role("link", name="Cast-iron frying pan").first).to_be_visible()
        bo.get_by_label("What are you looking for?").fill("frying pan")
        bo.get_by_role("button", name="Search", exact=True).click()
        expect(bo.get_by_role("heading", name="1 result")).to_be_visible()
        capture(bo, images / "search.png")
        click(bo, "Cast-iron frying pan")
        expect(bo.get_by_role("button", name="Send request")).to_be_visible()
        capture(bo, images / "request.png")
        # A trial click checks that no element covers the button.
        bo.get_by_role("button", name="Send request").click(trial=True)

        bo.get_by_text("Make an offer", exact=True).click()
        bo.get_by_label("Your offer").fill("8")
        click(bo, "Send offer")
        expect(anna.get_by_role("button", name="Accept €8")).to_be_visible()
        capture(anna, images / "price-offer.png", anna.locator("h1"))
        click(anna, "Decline")
        expect(bo.get_by_text("Make another offer")).to_be_visible()

        click(anna, "Home")
        click(bo, "Send request")
        anna.get_by_label("Pickup address").fill("12 Elm Street")
        capture(anna, images / "accept.png")
        click(anna, "Accept")

        expect(bo.locator("[data-address]")).to_have_text("12 Elm Street")
        expect(bo.locator("#slip li")).to_have_count(4)
        expect(bo.get_by_text("Save as image")).to_be_visible()
        capture(bo, images / "handover-code.png", bo.locator("#door"))
        capture(anna, images / "handover.png", anna.locator("#title"))
        anna.get_by_label("Take a photo of the QR code").set_input_files(
            {"name": "code.png", "mimeType": "image/png", "buffer": bo.screenshot()}
        )

        click(bo, "I have an issue")
        bo.get_by_label("Damaged").check()
        bo.get_by_label("Ask for a discount").check()
        capture(bo, images / "issue.png")
        bo.go_back()
        click(bo, "Everything is OK")

        click(bo, "Mark as paid")
        expect(anna.get_by_text("marked this as paid").first).to_be_visible()
        capture(anna, images / "payment.png")
        click(anna, "Confirm payment")

        expect(bo.get_by_text("You’ve marked this as paid.")).to_have_count(0)
        bo.get_by_label("5 stars").check(force=True)
        bo.get_by_label("Write a review").fill("Great pan, and an easy pickup.")
        click(bo, "Submit review")
        expect(anna.locator("#review")).to_contain_text("Great pan")
        anna.get_by_role("link", name="Profile", exact=True).click()
        expect(anna.get_by_text("Great pan")).to_be_visible()
        capture(anna, images / "profile.png")
