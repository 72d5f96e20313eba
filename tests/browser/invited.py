"""A new user opens an invitation in a phone's browser and asks a question about a listing.

To time it: python -m tests.browser.invited
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from playwright.sync_api import Browser, Page, expect, sync_playwright
from tests.browser.street import TIMEOUT_MS, chromium
from tests.node.features.guest_hosting.conftest import Operator
from tests.node.web.self_signed_certificate import write_certificate

from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import LocalNode, wait_for

PHONE: Final[dict[str, Any]] = {"viewport": {"width": 390, "height": 844}, "has_touch": True}
QUESTION: Final = "Does it reach the gutter?"


@contextmanager
def host(folder: Path) -> Iterator[Operator]:
    """Yield Ada's node, which hosts guests over HTTPS."""
    ada = Operator(folder / "ada")
    files = {"certificate": folder / "chain.pem", "certificate_key": folder / "key.pem"}
    write_certificate(files["certificate"], files["certificate_key"], "localhost")
    for key, path in files.items():
        ada.home.write_config(with_value(ada.home.config_path.read_text(), key, str(path)))
    ada.start()
    try:
        ada.wait_until_up()
        ada.wait_until_open()
        yield ada
    finally:
        ada.stop()


def offer(home: LocalNode, name: str, minor: int = 0, **more: Any) -> str:
    """Publish an offer and return its id."""
    price = {"minor": minor, "per_amount": 1, "currency": "EUR"}
    lot = {"side": "offer", "name": name, "unit": "H87", "amount": 1, "price": price, **more}
    return str(home.post("/v1/lots", {"lots": [lot]})["results"][0]["id"])


@contextmanager
def new_phone(browser: Browser) -> Iterator[tuple[Page, list[str]]]:
    """Yield a page in a fresh browser context, and a list of the clicks made in it."""
    context = browser.new_context(**PHONE, locale="en-GB", ignore_https_errors=True)
    context.set_default_timeout(TIMEOUT_MS)
    clicks: list[str] = []
    context.expose_function("clicked", clicks.append)
    context.add_init_script("addEventListener('pointerdown', (one) => clicked(one.target.tagName))")
    page = context.new_page()
    try:
        yield page, clicks
    except BaseException:
        print(page.url, page.locator("main").inner_text(), sep="\n")
        raise
    finally:
        context.close()


def ask_first_question(page: Page, link: str, ada: LocalNode, thing: str) -> None:
    """Open an invitation and ask about a listing. Return once Ada has the question."""
    page.goto(link)
    page.get_by_role("button", name=thing).click()
    page.get_by_label("Your name").click()
    page.keyboard.type("Cleo")
    page.get_by_role("button", name="Create account").click()
    page.get_by_label("Message Ada").click()
    page.keyboard.type(QUESTION)
    page.get_by_role("button", name="Send message").click()
    expect(page.get_by_text(QUESTION).last).to_be_visible()
    wait_for("the question", lambda: QUESTION in str(ada.get("/v1/threads")))


def main() -> None:
    """Print the elapsed seconds and the clicks, excluding a person's reading and typing time."""
    with TemporaryDirectory() as folder, host(Path(folder)) as ada, sync_playwright() as started:
        offer(ada, "Wooden ladder")
        link = ada.get("/v1/invitation")["page"]
        with new_phone(chromium(started)) as (page, clicks):
            began = time.monotonic()
            ask_first_question(page, link, ada, "Wooden ladder")
            print(f"{time.monotonic() - began:.1f} s, {len(clicks)} clicks")


if __name__ == "__main__":
    main()
