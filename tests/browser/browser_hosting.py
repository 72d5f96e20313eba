"""A user turns on guest hosting in Settings, and a guest then requests an item over HTTPS.

Certificates come from Pebble, a test ACME server. The screens are 390 px wide.
"""

from __future__ import annotations

import base64
import hashlib
import io
import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import zxingcpp
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from PIL import Image
from playwright.sync_api import Browser, Page, expect, sync_playwright
from tests.browser.browser_settings import PHONE, check_page
from tests.browser.invited import offer
from tests.browser.street import TIMEOUT_MS, chromium, open_web_ui, reload
from tests.node.features.guest_hosting.acme_network import (
    DIRECTORY,
    DOMAIN,
    Pebble,
    pebble,
    ran_in_private_network,
)
from tests.node.web.browsers import CELL

from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, wait_for

ORIGIN = f"https://{DOMAIN}"
ABOUT = "passby is a free marketplace where neighbours buy, sell, lend and give things away."


@contextmanager
def _browser_that_trusts(authority: Pebble) -> Iterator[Browser]:
    """Start Chromium so that it accepts the certificates that Pebble issues, and no others."""
    key = x509.load_pem_x509_certificate(authority.intermediate.encode()).public_key()
    digest = hashlib.sha256(key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo))
    trust = f"--ignore-certificate-errors-spki-list={base64.b64encode(digest.digest()).decode()}"
    with sync_playwright() as playwright:
        browser = chromium(playwright, trust)
        yield browser
        browser.close()


@contextmanager
def _new_phone(browser: Browser) -> Iterator[Page]:
    with browser.new_context(**PHONE | {"locale": "en-GB"}) as context:
        context.set_default_timeout(TIMEOUT_MS)
        page = context.new_page()
        try:
            yield page
        except BaseException:
            print(page.url, page.locator("body").inner_text(), sep="\n")
            raise


def _turn_hosting_on(page: Page, home: str, authority: Pebble) -> None:
    page.goto(f"{home}/invite")
    expect(page.get_by_text("Phones can't open it.")).to_be_visible()
    expect(page.get_by_role("img", name="QR code for the invite")).to_be_hidden()
    check_page(page, "invite-without-hosting")

    page.goto(f"{home}/node")
    page.get_by_role("link", name="Guest hosting").click()
    check_page(page, "hosting-off")
    page.get_by_label("Domain name").fill("typo.example.org")
    page.get_by_label("Show a public board").check()
    page.get_by_text("Advanced", exact=True).click()
    page.get_by_label("ACME directory").fill(DIRECTORY)
    page.get_by_label("Root certificate file").fill(str(authority.ca_file))
    page.get_by_role("button", name="Turn on guest hosting").click()
    expect(page.get_by_text("Please agree to the certificate authority's terms.")).to_be_visible()
    expect(page.get_by_label("Show a public board")).to_be_checked()
    page.get_by_label("I agree to the certificate authority's terms").check()
    page.get_by_role("button", name="Turn on guest hosting").click()
    expect(page.get_by_text("There's no working DNS record for typo.example.org.")).to_be_visible()
    check_page(page, "hosting-failed")

    page.get_by_label("Domain name").fill(DOMAIN)
    page.get_by_role("button", name="Save changes").click()
    expect(page.get_by_role("heading", name="Guest hosting is on")).to_be_visible()
    expect(page.get_by_text("The certificate renews automatically.")).to_be_visible()
    check_page(page, "hosting-ready")


def _scan_invite(page: Page) -> str:
    page.get_by_role("link", name="Invite a neighbour").click()
    check_page(page, "invite")
    picture = page.get_by_role("img", name="QR code for the invite").screenshot()
    (code,) = zxingcpp.read_barcodes(Image.open(io.BytesIO(picture)))
    assert code.text in page.get_by_label("Or copy this message").input_value()
    return str(code.text)


def _browse_board(owner: Page, phone: Page, listing_url: str) -> None:
    phone.goto(f"http://{DOMAIN}")
    expect(phone).to_have_url(f"{ORIGIN}/board")
    expect(phone.get_by_text("No public listings at the moment.")).to_be_visible()
    owner.goto(listing_url)
    owner.get_by_text("Public board", exact=True).click()
    owner.get_by_role("button", name="Show on public board").click()
    expect(owner.get_by_role("link", name=f"{ORIGIN}/board")).to_be_visible()
    check_page(owner, "board-consent")
    reload(phone)
    expect(phone.get_by_text(ABOUT)).to_be_visible()
    expect(phone.locator(".shelf li")).to_have_count(1)
    check_page(phone, "board")
    phone.get_by_role("link", name="Wooden ladder").click()
    phone.wait_for_load_state()
    assert not re.search("Ada|Egelantiersgracht|walk", phone.content())
    check_page(phone, "board-listing")
    public_url = phone.url
    phone.get_by_role("link", name="I'm interested").click()
    expect(phone.get_by_text("Want to join? Ask Ada for an invite.")).to_be_visible()
    check_page(phone, "board-request")
    owner.get_by_role("button", name="Remove from public board").click()
    owner.get_by_role("button", name="Share listing").click()
    phone.goto(public_url)
    expect(
        phone.get_by_role("heading", name="This listing is no longer available.")
    ).to_be_visible()
    phone.goto(owner.get_by_label("Anyone with this link").input_value())
    expect(phone).to_have_url(re.compile(f"^{ORIGIN}/see/"))
    expect(phone.get_by_role("heading", name="Wooden ladder")).to_be_visible()


def _sign_up_and_request(phone: Page, link: str) -> None:
    phone.goto(link)
    expect(phone.get_by_text(ABOUT)).to_be_in_viewport()
    check_page(phone, "invitation")
    phone.get_by_role("button", name="Wooden ladder").click()
    expect(phone.get_by_text(ABOUT)).to_be_in_viewport()
    phone.get_by_label("Your name").fill("Cleo")
    phone.get_by_text("Later", exact=True).click()
    check_page(phone, "guest-sign-up")
    phone.get_by_role("button", name="Create account").click()
    phone.locator("form[action$='/ask'] button.main").first.click()
    phone.get_by_role("button", name="Not now").click()
    expect(phone).to_have_url(re.compile(f"^{ORIGIN}/trade/"))


def test_enabling_hosting_in_settings_lets_a_guest_request_an_item_over_https(
    request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    if ran_in_private_network(request, tmp_path):
        return
    ada = LocalNode(tmp_path / "ada", "Ada", CELL, 4411, machine_clock())
    ada.home.change_setting("place", "Egelantiersgracht 12")
    ada.start()
    try:
        ada.wait_until_up()
        ladder = offer(ada, "Wooden ladder")
        offer(ada, "Private piano")
        with (
            pebble(tmp_path) as authority,
            _browser_that_trusts(authority) as browser,
            open_web_ui(browser, ada, **PHONE) as page,
            _new_phone(browser) as phone,
        ):
            home = page.url.rstrip("/")
            _turn_hosting_on(page, home, authority)
            link = _scan_invite(page)
            assert link.startswith(f"{ORIGIN}/hello/")
            _browse_board(page, phone, f"{home}/thing/{ladder}")
            _sign_up_and_request(phone, link)
            wait_for("Cleo's request", lambda: "Cleo" in str(ada.get("/v1/trades")["trades"]))

            phone.goto(f"{ORIGIN}/hosting")
            expect(phone.get_by_text("Only your host can do that.")).to_be_visible()

            page.goto(f"{home}/hosting")
            page.get_by_text("Cleo", exact=True).click()
            page.get_by_role("button", name="Create sign-in link").click()
            check_page(page, "hosting-sign-in")
            phone.context.clear_cookies()
            phone.goto(page.get_by_role("textbox").input_value())
            expect(phone.locator("body[data-name=Cleo]")).to_be_attached()
            page.goto(f"{home}/hosting")
            page.get_by_text("Cleo", exact=True).click()
            page.get_by_label("I understand that Cleo").check()
            page.get_by_label("Erase their data").check()
            check_page(page, "hosting-remove")
            page.get_by_role("button", name="Remove guest").click()
            expect(page.get_by_text("Their data was erased here.")).to_be_visible()
            assert not list(ada.home.path.glob("guests/.left/*"))
            expect(page.get_by_text("1 guest")).to_have_count(0)
            assert ada.get("/v1/hosting")["guests"] == []
            page.get_by_role("button", name="Check again").click()
            expect(page.get_by_role("heading", name="Guest hosting is on")).to_be_visible()
            page.get_by_role("button", name="Turn off guest hosting").click()
            expect(page.get_by_role("heading", name="Guest hosting is off.")).to_be_visible()
    finally:
        ada.stop()
        print(ada.home.log_path.read_text()[-4000:])
