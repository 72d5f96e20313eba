"""The trade page, the inbox and "My trades" on a phone: QR handover, new times and the chat."""

from __future__ import annotations

import base64
import io
import re
from collections.abc import Iterator
from datetime import date, timedelta
from pathlib import Path
from typing import Any, Final

import pytest
import zxingcpp
from PIL import Image
from playwright.sync_api import Browser, Page, expect
from tests.browser.axe import run_axe
from tests.browser.street import open_web_ui, reload
from tests.node.web.every_state import listing_body, publish_listings, take_step, unconnected_nodes

from passby.node.lab.demo.local_cluster import LocalNode

PHONE: Final = {"width": 390, "height": 844}
CAMERA: Final = """
window.BarcodeDetector = class {
  static async getSupportedFormats() { return ["qr_code"]; }
  async detect(video) {
    const frame = new OffscreenCanvas(video.videoWidth, video.videoHeight);
    frame.getContext("2d").drawImage(video, 0, 0);
    const png = new Uint8Array(await (await frame.convertToBlob()).arrayBuffer());
    return (await decode(btoa(Array.from(png, (byte) => String.fromCharCode(byte)).join(""))))
      .map((rawValue) => ({ rawValue }));
  }
};
navigator.mediaDevices.getUserMedia = async () => {
  if (window.isDenied) throw new DOMException("denied", "NotAllowedError");
  const view = Object.assign(document.createElement("canvas"), { width: 300, height: 300 });
  const pen = view.getContext("2d");
  setInterval(() => window.inView ? pen.drawImage(inView, 20, 20) : pen.fillRect(0, 0, 9, 9), 100);
  return window.stream = view.captureStream();
};
"""
"""Stands in for a camera and for BarcodeDetector, which Chromium lacks on Linux.

The video shows the image `inView`, and ZXing decodes its frames.
"""


@pytest.fixture(scope="module")
def street(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[LocalNode]]:
    """Yield two connected nodes, Anna's and Ben's, that phones can sign in to."""
    with unconnected_nodes(tmp_path_factory.mktemp("h"), "Anna", "Ben") as (anna, ben):
        ben.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
        yield [anna, ben]


@pytest.fixture(scope="module")
def phones(browser: Browser, street: list[LocalNode]) -> Iterator[tuple[Page, Page]]:
    street[0].post("/v1/settings", {"key": "place", "value": "Elderstraat 14"})
    with (
        open_web_ui(browser, street[0], viewport=PHONE) as anna,
        open_web_ui(browser, street[1], viewport=PHONE) as ben,
    ):
        yield anna, ben


def _trade(street: list[LocalNode], name: str, steps: str, **terms: Any) -> str:
    """Have Ben request an item of Anna's, take `steps`, and return the trade's ID."""
    anna, ben = street
    (offer,) = publish_listings(anna, listing_body(name, **terms))
    ben.wait_for_offer(offer)
    trade = str(ben.post("/v1/trades", {"lot": offer})["id"])
    anna.wait_for_trade(trade)
    for step in steps.split():
        take_step(anna, ben, trade, step)
    return trade


def _open(page: Page, path: str) -> None:
    page.goto("/".join(page.url.split("/")[:3]) + path)


def _assert_accessible(page: Page) -> None:
    assert page.evaluate("document.documentElement.scrollWidth") <= PHONE["width"]
    violations = run_axe(page).response["violations"]
    assert [(one["id"], one["nodes"][0]["html"][:200]) for one in violations] == []


def _decode(png: str) -> list[str]:
    picture = Image.open(io.BytesIO(base64.b64decode(png))).convert("L")
    return [code.text for code in zxingcpp.read_barcodes(picture)]


def test_the_seller_photographs_the_pickup_qr_code_to_hand_over_to_an_offline_buyer(
    browser: Browser, street: list[LocalNode], phones: tuple[Page, Page], tmp_path: Path
) -> None:
    ben, trade = phones[1], _trade(street, "Garden bench", "accept")
    _open(ben, f"/trade/{trade}")
    expect(ben.locator("[data-address]")).to_have_text("Elderstraat 14")
    expect(ben.locator("#slip li")).to_have_count(4)
    _assert_accessible(ben)
    ben.context.set_offline(True)
    words = ben.locator("#slip").inner_text().split()
    ben.locator("#pickup-code").screenshot(path=tmp_path / "code.jpg")
    photo = Image.effect_noise((4032, 3024), 8).convert("RGB")  # as from a phone's camera
    photo.paste(Image.open(tmp_path / "code.jpg").resize((1200, 1200)), (1400, 900))
    photo.save(tmp_path / "code.jpg", quality=90)
    ben.locator("h1").screenshot(path=tmp_path / "title.jpg")

    with browser.new_context(viewport={"width": 390, "height": 844}, locale="en-GB") as context:
        urls: list[str] = []
        context.on("request", lambda sent: urls.extend((sent.url, sent.headers.get("referer", ""))))
        anna = context.new_page()
        anna.goto(street[0].post("/v1/page", {"scope": "door"})["link"])
        _open(anna, f"/trade/{trade}")
        expect(anna.get_by_role("button", name="Scan QR code")).to_be_hidden()
        _assert_accessible(anna)
        anna.get_by_label("Take a photo of the QR code").set_input_files(tmp_path / "title.jpg")
        expect(anna.get_by_role("alert")).to_contain_text("couldn’t find the code")
        with anna.expect_request(lambda sent: sent.method == "POST") as upload:
            anna.get_by_label("Take a photo of the QR code").set_input_files(tmp_path / "code.jpg")
        expect(anna.get_by_text("You handed over the item")).to_be_visible()
        uploaded_bytes = int(upload.value.all_headers()["content-length"])
        assert uploaded_bytes < (tmp_path / "code.jpg").stat().st_size / 5
    street[1].wait_for_state(trade, "IN_CUSTODY")
    logs = [node.home.log_path.read_text() for node in street]
    assert not re.search(r"\W{1,3}".join(words[:2]), " ".join([*urls, *logs]), re.IGNORECASE)

    ben.context.set_offline(False)
    expect(ben.get_by_text("Is everything OK?")).to_be_visible()
    for stale in ("Elderstraat", "pickup code", "Change pickup time", "Cancel trade"):
        expect(ben.locator("main")).not_to_contain_text(stale)
    ben.get_by_label("4 stars").check(force=True)
    ben.get_by_label("Write a review").fill("Solid bench.")
    _assert_accessible(ben)
    expect(ben.get_by_text("will be published once the trade is complete")).to_be_visible()
    ben.get_by_role("button", name="Submit review").click()
    expect(ben.get_by_role("button", name="Submit review")).to_have_count(0)
    expect(ben.get_by_text("will be published once the trade is complete")).to_be_visible()
    for step in ("<receive", "paid"):
        take_step(street[0], street[1], trade, step)
    _open(phones[0], f"/trade/{trade}")
    expect(phones[0].locator("#review")).to_contain_text("Solid bench.")


@pytest.mark.long
def test_a_borrower_scans_the_return_code_with_the_camera(
    browser: Browser, street: list[LocalNode], phones: tuple[Page, Page]
) -> None:
    anna, trade = phones[0], _trade(street, "Ladder", "accept handover <receive", lent_s=86_400)
    _open(anna, f"/trade/{trade}")
    code = anna.locator("[data-kind=return] svg").screenshot()
    with open_web_ui(browser, street[1], viewport=PHONE) as ben:
        ben.expose_function("decode", _decode)
        ben.add_init_script(CAMERA)
        _open(ben, f"/trade/{trade}")
        ben.evaluate("window.isDenied = true")
        ben.get_by_role("button", name="Scan QR code").click()
        expect(ben.get_by_text("can’t access your camera")).to_be_visible()
        ben.get_by_role("button", name="Close").click()
        expect(ben.get_by_text("Take a photo of the QR code", exact=True)).to_be_visible()

        reload(ben)
        ben.get_by_role("button", name="Scan QR code").click()
        ben.wait_for_function("() => window.stream?.active")
        ben.get_by_role("button", name="Close").click()
        ben.wait_for_function("() => !stream.active")

        ben.get_by_role("button", name="Scan QR code").click()
        street[0].post(f"/v1/trades/{trade}/say", {"text": "I'm at the gate."})
        expect(ben.locator("#talk")).to_contain_text("at the gate")
        _assert_accessible(ben)
        ben.evaluate(
            "async (png) => { inView = await createImageBitmap(new Blob([new Uint8Array(png)])); }",
            list(code),
        )
        expect(ben.get_by_text("The item has been returned.")).to_be_visible()
    expect(anna.locator("#pickup-code")).to_have_count(0)


@pytest.mark.long
def test_suggesting_another_pickup_day_keeps_the_time_that_the_other_party_suggested(
    street: list[LocalNode], phones: tuple[Page, Page]
) -> None:
    (anna, ben), trade = phones, _trade(street, "Rocking chair", "accept")
    first, second = (date.today() + timedelta(days) for days in (3, 4))  # noqa: DTZ011
    for page in phones:
        _open(page, f"/trade/{trade}")
    ben.get_by_text("Change pickup time").click()
    ben.get_by_label("Date").fill(first.isoformat())
    ben.get_by_label("Time", exact=True).fill("18:00")
    street[0].post(f"/v1/trades/{trade}/say", {"text": "When suits you?"})
    expect(ben.locator("#talk")).to_contain_text("When suits you?")
    ben.get_by_role("button", name="Suggest this time").click()
    expect(ben.get_by_text(f"You suggested {first:%A} at 18:00.")).to_be_visible()

    anna.get_by_role("link", name="Suggest another time").click()
    expect(anna.get_by_label("Time", exact=True)).to_have_value("18:00")
    _assert_accessible(anna)
    anna.get_by_label("Date").fill(second.isoformat())
    anna.get_by_role("button", name="Suggest this time").click()
    ben.get_by_role("button", name="Accept", exact=True).click()
    for page in phones:
        expect(page.locator("[data-when]")).to_have_text(f"Pickup: {second:%A} at 18:00")


def test_a_request_without_a_message_is_in_the_inbox_and_in_my_trades(
    browser: Browser, street: list[LocalNode], phones: tuple[Page, Page]
) -> None:
    anna, trade = phones[0], _trade(street, "Toaster", "")
    _open(anna, "/messages")
    request = anna.get_by_role("link", name="Ben Toaster")
    expect(request).to_be_visible()
    _assert_accessible(anna)
    request.click()
    anna.get_by_role("button", name="Decline").click()
    anna.get_by_label("Message Ben").fill("Sorry, it broke.")
    anna.get_by_role("button", name="Send").click()
    expect(anna.locator("#talk .me .stamp")).to_contain_text(re.compile(r"\d\d:\d\d"))

    _open(anna, "/messages")
    anna.get_by_role("link", name="My trades").click()
    anna.get_by_role("link", name="Finished").click()
    expect(anna.locator("#trades li").first).to_contain_text(
        re.compile("Toaster.*Declined", re.DOTALL)
    )
    _assert_accessible(anna)

    street[1].wait_for_state(trade, "DECLINED")
    with open_web_ui(browser, street[1], viewport=PHONE, locale="de", color_scheme="dark") as ben:
        _open(ben, "/messages")
        ben.get_by_role("link", name="Anna Toaster").click()
        expect(ben.locator("#talk .day").last).to_have_text("Heute")
        expect(ben.locator("#talk .system").last).to_contain_text("Anna hat die Anfrage abgelehnt")
        _assert_accessible(ben)
