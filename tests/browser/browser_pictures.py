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
from playwright.sync_api import Browser, Page, expect
from tests.browser.street import PATIENCE_MS, browsing, neighbours
from tests.node.web.test_setup_wizard import passby
from tests.shell import run_passby

from passby.node.lab.demo.local_cluster import LocalNode, wait_for
from passby.node.lab.demo.trade_scenes import leave_half_done, offer_with_photos

RENDERED: Final = """document.fonts.status == "loaded"
    && [...document.images].every((image) => image.complete
        || !image.checkVisibility() || image.getBoundingClientRect().top > innerHeight)"""
LOOPBACK_ONLY: Final = ("--page", "127.0.0.1:0", "--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns")
TUTORIAL_WIDTH_PX: Final = 1100


@pytest.fixture
def images(tmp_path: Path) -> Path:
    return Path(os.environ.get("PICTURES", tmp_path))


def offer(home: LocalNode, lot: dict[str, Any]) -> str:
    (listed,) = home.post("/v1/lots", {"lots": [lot]})["results"]
    return str(listed["id"])


def test_readme_screenshots(browser: Browser, tmp_path: Path, images: Path) -> None:
    with neighbours(tmp_path, "Anna", "Bo") as (anna, bo):
        leave_half_done(anna, bo, offer)
        *others, shown = offer_with_photos([bo], offer)
        wait_for("all", lambda: len(anna.get("/v1/book", own=0)["lots"]) == len(others) + 1)
        with browsing(browser, anna, viewport={"width": 1280, "height": 755}) as page:
            expect(page.get_by_text("Wooden ladder").first).to_be_visible()
            page.wait_for_function(RENDERED)
            page.screenshot(path=images / "home.png")
            page.set_viewport_size({"width": 390, "height": 750})
            page.goto(f"{page.url}thing/{shown}")
            expect(page.get_by_role("button", name="Send request")).to_be_visible()
            page.wait_for_function(RENDERED)
            page.screenshot(path=images / "listing.png")
        for name in ("home.png", "listing.png"):
            assert (images / name).stat().st_size > 20_000


@contextmanager
def setup_page(browser: Browser, data_dir: Path) -> Iterator[Page]:
    """Run `passby start` on a new data directory and yield its setup page."""
    with (
        passby(data_dir, "start", *LOOPBACK_ONLY) as start,
        browser.new_context(locale="en-GB") as context,
    ):
        context.set_default_timeout(PATIENCE_MS)
        page = context.new_page()
        try:
            assert start.stdout
            page.goto(re.findall(r"http://\S+", start.stdout.readline())[0])
            yield page
        finally:
            start.terminate()
            run_passby("--home", str(data_dir), "down")


def fill_in_setup(page: Page, name: str) -> None:
    page.get_by_label("Your name").fill(name)
    page.get_by_label("Your area", exact=True).fill("Amsterdam")
    page.get_by_label("No, not now").check()
    page.get_by_text("Save your recovery phrase now").click()
    page.get_by_text("I’ve written them down").click()


def click(page: Page, label: str) -> None:
    """Click the first link or button with this label."""
    page.get_by_role("link", name=label).or_(page.get_by_role("button", name=label)).first.click()


def capture(page: Page, path: Path, height_px: int) -> None:
    """Save the top of the page as a 256-colour PNG, which keeps the repository small."""
    page.set_viewport_size({"width": TUTORIAL_WIDTH_PX, "height": height_px})
    page.evaluate("scrollTo(0, 0)")
    page.wait_for_function(RENDERED)
    if "PICTURES" not in os.environ:
        return  # Compression is slow, and an ordinary test run only checks the steps.
    screenshot = Image.open(BytesIO(page.screenshot(animations="disabled"))).convert("RGB")
    screenshot.quantize(method=Image.Quantize.MAXCOVERAGE, kmeans=1).save(path, optimize=True)


def test_tutorial_screenshots(browser: Browser, tmp_path: Path, images: Path) -> None:
    """Follow docs/tutorial/web-app.md step by step, using the labels that it quotes."""
    photo = (files("passby.node.lab.demo") / "photos" / "frying-pan.jpg").read_bytes()
    with setup_page(browser, tmp_path / "anna") as anna, setup_page(browser, tmp_path / "bo") as bo:
        fill_in_setup(anna, "Anna")
        capture(anna, images / "setup.png", 1690)
        click(anna, "Create profile")

        click(anna, "Invite a neighbour")
        invite = anna.get_by_label("Or copy it, with what it is").input_value()
        capture(anna, images / "invite.png", 940)

        fill_in_setup(bo, "Bo")
        bo.get_by_text("I have an invite link").click()
        bo.get_by_label("Invite link", exact=True).fill(invite)
        click(bo, "Create profile")
        expect(anna.get_by_text("Bo is there.")).to_be_visible()

        click(anna, "Add")
        anna.get_by_label("Add photos").set_input_files(
            {"name": "pan.jpg", "mimeType": "image/jpeg", "buffer": photo}
        )
        anna.get_by_label("Quick fill").fill("Cast-iron frying pan for 12 euro")
        expect(anna.locator("aside h3")).to_have_text("Cast-iron frying pan")
        expect(anna.locator("aside canvas")).to_be_visible()
        capture(anna, images / "offer.png", 1360)
        click(anna, "Publish")
        expect(anna.get_by_text("Your listing is live.")).to_be_visible()

        click(bo, "Search")
        # The list updates live, so this waits until the offer has reached Bo's node.
        expect(bo.get_by_role("link", name="Cast-iron frying pan").first).to_be_visible()
        bo.get_by_label("What are you looking for?").fill("frying pan")
        bo.get_by_role("button", name="Search", exact=True).click()
        expect(bo.get_by_role("heading", name="1 result")).to_be_visible()
        capture(bo, images / "search.png", 700)
        click(bo, "Cast-iron frying pan")
        expect(bo.get_by_role("button", name="Send request")).to_be_visible()
        capture(bo, images / "request.png", 812)
        click(anna, "Home")
        click(bo, "Send request")

        anna.get_by_label("Pickup address").fill("12 Elm Street, top bell")
        anna.get_by_label("Pickup address").blur()
        capture(anna, images / "accept.png", 750)
        click(anna, "Accept")

        expect(bo.get_by_text("12 Elm Street, top bell").first).to_be_visible()
        bo.set_viewport_size({"width": TUTORIAL_WIDTH_PX, "height": 830})
        expect(bo.locator("#slip")).to_contain_text(re.compile(r"\w+ \w+ \w+ \w+"))
        code = bo.locator("#slip").inner_text().split()
        capture(bo, images / "handover-code.png", 830)

        anna.get_by_role("textbox", name="four words").fill(" ".join(word[:4] for word in code))
        capture(anna, images / "handover.png", 750)
        click(anna, "Confirm handover")

        click(bo, "Everything is OK")
        click(bo, "Mark as paid")
        expect(anna.get_by_role("button", name="Confirm payment")).to_be_visible()
        expect(anna.get_by_text("marked this as paid").first).to_be_visible()
        capture(anna, images / "payment.png", 600)
        click(anna, "Confirm payment")
        expect(bo.get_by_text("How did it go with Anna?")).to_be_visible()
        expect(bo.get_by_role("button", name="Submit review")).to_be_visible()
