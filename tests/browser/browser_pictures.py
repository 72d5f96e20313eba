"""README's pictures.

To make them anew:

    PICTURES=docs make browser T=tests/browser/browser_pictures.py
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Any

from playwright.sync_api import Browser, expect
from tests.browser.street import browsing, neighbours

from passby.node.lab.demo.local_cluster import Household, wait_for
from passby.node.lab.demo.trade_scenes import leave_half_done, offer_with_photos

DRAWN = "document.fonts.ready && [...document.images].every((one) => one.complete)"


def offer(home: Household, lot: dict[str, Any]) -> str:
    (listed,) = home.post("/v1/lots", {"lots": [lot]})["results"]
    return str(listed["id"])


def test_a_home_and_a_thing_look_as_the_readme_shows_them(browser: Browser, tmp_path: Path) -> None:
    folder = Path(os.environ.get("PICTURES", tmp_path))
    with neighbours(tmp_path, "Anna", "Bo") as (anna, bo):
        leave_half_done(anna, bo, offer)
        *others, shown = offer_with_photos([bo], offer)
        wait_for("all", lambda: len(anna.get("/v1/book", own=0)["lots"]) == len(others) + 1)
        with browsing(browser, anna, viewport={"width": 1280, "height": 1000}) as page:
            expect(page.get_by_text("Wooden ladder").first).to_be_visible()
            page.wait_for_function(DRAWN)
            page.screenshot(path=folder / "home.png")
            page.set_viewport_size({"width": 390, "height": 996})
            page.goto(f"{page.url}thing/{shown}")
            expect(page.get_by_role("button", name="Ask for it")).to_be_visible()
            page.wait_for_function(DRAWN)
            page.screenshot(path=folder / "thing.png")
        for name in ("home.png", "thing.png"):
            assert (folder / name).stat().st_size > 20_000
