"""Measure the time from photo to offer, and the memory retained. Downloads the model.

python -m tests.browser.photo_timing
"""

from __future__ import annotations

import tempfile
import time
from pathlib import Path

import psutil
from playwright.sync_api import sync_playwright
from tests.browser.browser_photos import choose, wait_for_model
from tests.browser.street import chromium, connected_nodes, open_web_ui

if __name__ == "__main__":
    with (
        tempfile.TemporaryDirectory() as folder,
        sync_playwright() as playwright,
        connected_nodes(Path(folder), "Anna") as (anna,),
        open_web_ui(chromium(playwright), anna) as page,
    ):
        anna.post("/v1/photo-model")
        wait_for_model(anna)
        form, node = f"{page.url}offer", psutil.Process(anna.pid)
        for name in ("football.jpg", "pancakes.jpg", "sunflower.jpg", "paintbrushes.jpg"):
            page.goto(form)
            before, began_s = node.memory_info().rss, time.monotonic()
            choose(page, name)
            page.locator("[data-sure]").wait_for()
            named_s = time.monotonic() - began_s
            page.get_by_label("Give away").check()
            page.get_by_role("button", name="Publish").click()
            page.wait_for_url("**/thing/*")
            up_s = time.monotonic() - began_s
            print(
                f"{name}: named after {named_s:.1f} s, up after {up_s:.1f} s;",
                f"node {before >> 20} -> {node.memory_info().rss >> 20} MiB,",
                f"{len(node.children())} programs left",
            )
