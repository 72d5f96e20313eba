"""Creating an offer from a photo, with the real model downloaded from Hugging Face."""

from __future__ import annotations

import socket
import time
from pathlib import Path

import pytest
from playwright.sync_api import Browser, Page, expect
from tests.browser.street import connected_nodes, discard_draft, open_web_ui
from tests.node.features.photo_recognition.colour_model import photo
from tests.node.features.photo_recognition.test_photo_recognition import RED, put_model

from passby.node.features.photo_recognition.limits import LOOK_WITHIN_S
from passby.node.lab import demo
from passby.node.lab.demo.local_cluster import LocalNode

PHOTOS = Path(demo.__file__).parent / "photos"
NAMED_WITHIN_MS = (LOOK_WITHIN_S + 30) * 1000
"""Longer than the node's own timeout for recognising a photo."""


def wait_for_model(home: LocalNode) -> None:
    """Wait for the model download. The node times out by itself if the hub does not respond."""
    while (model := home.get("/v1/photo-model"))["state"] == "coming":
        time.sleep(0.5)
    assert model["state"] == "here", model["fault"]


def choose(page: Page, name: str) -> None:
    page.get_by_label("Add photos").set_input_files(PHOTOS / name)


def test_an_offer_is_created_from_a_photo_after_consenting_to_the_model_download(
    browser: Browser, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("HF_HUB_OFFLINE")
    with connected_nodes(tmp_path, "Anna") as (anna,), open_web_ui(browser, anna) as page:
        form, what = f"{page.url}offer", page.get_by_label("Quick fill")
        page.goto(form)
        choose(page, "pancakes.jpg")
        download = page.get_by_role("button", name="Yes, download it")
        download.click()
        expect(download).to_be_hidden()  # the node has answered the click
        wait_for_model(anna)
        expect(what).to_have_value("Pancakes", timeout=NAMED_WITHIN_MS)
        other = (
            page.get_by_role("group", name="Suggestions from your photo").get_by_role("button").last
        )
        other.click()
        # The preview is the last request, so none is in flight when the page is left.
        expect(page.locator("aside h3")).to_have_text(other.inner_text())

        page.goto(form)
        discard_draft(page)
        choose(page, "football.jpg")
        expect(page.locator("aside h3")).to_have_text("Football", timeout=NAMED_WITHIN_MS)
        expect(page.get_by_label("Category").locator(":checked")).to_contain_text("Sports")
        page.get_by_label("Give away").check()
        page.get_by_role("button", name="Publish").click()
        page.wait_for_url("**/thing/*")
        (lot,) = anna.get("/v1/book", own=1)["lots"]
        assert (lot["name"], lot["category"], len(lot["pictures"])) == ("Football", "sports", 1)


@pytest.mark.long
def test_an_item_is_recognised_even_if_the_browser_cannot_downscale_the_photo(
    browser: Browser, tmp_path: Path
) -> None:
    (tmp_path / "red.jpg").write_bytes(photo(RED))
    with connected_nodes(tmp_path, "Anna") as (anna,), open_web_ui(browser, anna) as page:
        put_model(anna.home.path)
        form = f"{page.url}at-home/add"
        for is_repeat in (False, True):
            page.goto(form)
            if is_repeat:
                discard_draft(page)
            page.locator("summary", has_text="Photos").first.click()
            page.get_by_label("Add photos").set_input_files(tmp_path / "red.jpg")
            expect(page.locator(".fine")).to_contain_text("Frying pan", timeout=NAMED_WITHIN_MS)
            expect(page.get_by_role("button", name="Frying pan", pressed=True)).to_be_visible()
            assert page.locator("[name=photo]").evaluate("field => field.files.length") == 1
            # Imitate a browser with anti-fingerprinting protection.
            page.add_init_script(
                "CanvasRenderingContext2D.prototype.getImageData ="
                " (x, y, wide, high) => new ImageData(wide, high)"
            )


@pytest.mark.long
def test_a_failed_model_download_is_reported_and_the_listing_form_stays_usable(
    browser: Browser, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("HF_HUB_OFFLINE")
    monkeypatch.setenv("no_proxy", "*")
    with socket.socket() as deaf:
        deaf.bind(("127.0.0.1", 0))
        monkeypatch.setenv("HF_ENDPOINT", f"http://127.0.0.1:{deaf.getsockname()[1]}")
        with connected_nodes(tmp_path, "Anna") as (anna,), open_web_ui(browser, anna) as page:
            page.goto(f"{page.url}offer")
            page.get_by_label("Quick fill").fill("Ball, 3 euro")
            expect(page.locator("aside h3")).to_have_text("Ball")
            choose(page, "football.jpg")
            page.get_by_role("button", name="Yes, download it").click()
            expect(page.get_by_text("Could not reach the model download server.")).to_be_visible()
            page.get_by_role("button", name="Publish").click()
            page.wait_for_url("**/thing/*")
            (lot,) = anna.get("/v1/book", own=1)["lots"]
            assert (lot["name"], lot["price"]["minor"], len(lot["pictures"])) == ("Ball", 300, 1)
