"""One guest journey in the system's Firefox. `make firefox` runs it, but CI does not."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Final

import pytest
from PIL import Image
from tests.browser.marionette import Firefox, firefox
from tests.node.features.guest_hosting.conftest import Operator

from passby.node.lab.demo.local_cluster import wait_for

WORDS: Final = "[...document.querySelectorAll('form .words li')].map((word) => word.textContent)"


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Operator]:
    operator = Operator(tmp_path / "ada")
    operator.start()
    try:
        operator.wait_until_up()
        operator.wait_until_open()
        yield operator
    finally:
        operator.stop()


@pytest.fixture
def page(tmp_path: Path) -> Iterator[Firefox]:
    with firefox(tmp_path / "profile") as window:
        yield window


def shown(tag: str, text: str) -> str:
    """Return an XPath expression for a visible, enabled element that contains the text."""
    return f'//{tag}[contains(., "{text}")][not(@disabled or ancestor-or-self::*[@hidden])]'


def test_a_guest_signs_up_publishes_a_listing_and_saves_the_recovery_phrase(
    host: Operator, page: Firefox, tmp_path: Path
) -> None:
    origin = f"http://{host.home.config().guests}"
    page.open(host.command("add", "Fia", "--anyway")["link"])
    page.click(shown("button", "Create account"))
    page.find(shown("a", "Inbox"))

    page.open(f"{origin}/offer")
    Image.new("RGB", (2000, 1500), "teal").save(tmp_path / "sledge.jpg")
    page.type("//*[contains(@class, 'photos')]//input[@type='file']", str(tmp_path / "sledge.jpg"))
    page.find("//*[contains(@class, 'chosen')]//canvas")
    page.type(f"//*[@id={shown('label', 'Quick fill')}/@for]", "Sledge, free")
    page.click(shown("button", "Publish"))
    page.click(shown("button", "Not now"))
    # If the preview has not arrived yet, the node asks for a review first.
    live = shown("main", "Your listing is live.")
    page.find(f"{live} | {shown('main', 'Not published yet.')}")
    if "Not published yet." in page.evaluate("document.body.innerText"):
        page.click(shown("button", "Publish"))
    page.find(live)
    wait_for("the listing at the host", lambda: "sledge" in str(host.get("/v1/book")).lower())

    page.open(f"{origin}/node/words")
    page.find(shown("button", "written them down"))
    words = page.evaluate(WORDS)
    assert len(words) == 24
    page.click(shown("button", "written them down"))
    fields = "[...document.querySelectorAll('[data-number]')]"
    for number in page.evaluate(f"{fields}.map((field) => field.dataset.number)"):
        page.type(f"//*[@data-number='{number}']", words[int(number) - 1])
    page.click(shown("button", "Confirm"))
    page.find(shown("h2", "Backup and recovery"))
    page.open(f"{origin}/node/words")
    page.find(shown("p", "The copy you wrote down is the only one."))
