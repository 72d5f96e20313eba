"""A phone away from home uses its owner's node, which is behind NAT.

The test covers certificates from Pebble (a test ACME server), push notifications, and isolation
from another user's site under the same domain. The phone is 390 px wide.
"""

from __future__ import annotations

import base64
import hashlib
import io
import re
import shlex
import shutil
from pathlib import Path

import pytest
import zxingcpp
from cryptography import x509
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from PIL import Image
from playwright.sync_api import Page, Playwright, expect, sync_playwright
from tests.browser.browser_push import SUBSCRIBE
from tests.browser.browser_settings import PHONE, check_page
from tests.browser.invited import offer
from tests.browser.street import TIMEOUT_MS, chromium, open_web_ui
from tests.node.features.guest_hosting.tunnel.community import (
    PUBLIC,
    Community,
    community,
    ran_in_lab,
)
from tests.node.features.push.push_service import PushedBrowser, PushService, push_service
from tests.node.founding_story import departure

from passby.node.lab.demo.local_cluster import wait_for

SAVED_PAGES = """async () => (await (await caches.match("/offline/trades"))?.text()) ?? "" """
SIBLING_SCRIPT = """async ([victim, domain, name]) => {
  for (const tossed of [name, name.replace("__Host-", "")]) {
    document.cookie = `${tossed}=x; Domain=${domain}; Path=/; Secure`;
  }
  document.cookie = `consent={"at": "1 May"}; Domain=${domain}; Path=/`;
  await fetch(`${victim}/sign-out`, { method: "POST", mode: "no-cors", credentials: "include" })
    .catch(() => {});
  const page = await fetch(`${victim}/trades`, { credentials: "include" })
    .then((response) => response.text(), () => null);
  return { page, cookies: document.cookie };
}"""
OVERFLOW_COOKIES = """(domain) => {
  for (let n = 0; n < 400; n++) {
    document.cookie = `c${n}=${"x".repeat(1000)}; Domain=${domain}; Path=/; Secure`;
  }
}"""


def _set_up_at_home(playwright: Playwright, world: Community, folder: Path) -> str:
    """Enable remote access in a browser on the owner's computer. Return the QR code's link."""
    program = shutil.which("chromium-headless-shell") or shutil.which("chromium")
    launcher = folder / "chromium-at-home"
    command = shlex.join(world.house.machine.command(str(program)))
    launcher.write_text(f'#!/bin/sh\nexec {command} "$@"\n')
    launcher.chmod(0o700)
    expect.set_options(timeout=TIMEOUT_MS)
    with (
        playwright.chromium.launch(executable_path=launcher, args=["--disable-gpu"]) as browser,
        open_web_ui(browser, world.bo, **PHONE) as page,
    ):
        page.goto(f"{page.url}node/phone")
        check_page(page, "away-phone")
        page.get_by_role("link", name="Use away from home").click()
        expect(page.get_by_text("They could also impersonate your site")).to_be_visible()
        check_page(page, "away-form")
        page.get_by_label("I agree to the certificate authority's terms").check()
        page.get_by_role("button", name="Show QR code").click()
        code = page.get_by_role("img", name="QR code for signing in")
        expect(code).to_be_visible()
        page.goto(page.url)
        expect(page.get_by_role("heading", name="Connected through Ada")).to_be_visible()
        check_page(page, "away-ready")
        page.get_by_role("button", name="Turn off").click()
        page.get_by_label("I agree to the certificate authority's terms").check()
        page.get_by_role("button", name="Show QR code").click()
        expect(code).to_be_visible()
        page.goto(page.url)
        page.get_by_role("button", name="Show QR code").click()
        (scanned,) = zxingcpp.read_barcodes(Image.open(io.BytesIO(code.screenshot())))
        return str(scanned.text)


def _approve_cleo(page: Page, world: Community) -> None:
    world.request_tunnel(world.cleo)
    world.cleo.wait_for_tunnel("pending")
    page.goto(f"{page.url}node")
    page.get_by_role("link", name="Addresses for members Needs attention").click()
    check_page(page, "away-members")
    page.get_by_role("button", name="Approve").click()
    world.cleo.wait_for_tunnel("ready")
    page.get_by_role("button", name="Turn off").click()
    world.cleo.wait_for_tunnel("unavailable")
    page.get_by_role("button", name="Turn on").click()
    for member in (world.bo, world.cleo):
        member.wait_for_tunnel("ready")


def _receive_push(phone: Page, world: Community, service: PushService) -> str:
    """Subscribe to push, list an item on the user's route, and return the notification's path."""
    receiver = PushedBrowser(service, "phone")
    keys = receiver.address.keys
    address = {
        "endpoint": receiver.address.endpoint,
        "keys": {"p256dh": keys.p256dh, "auth": keys.auth},
    }
    phone.add_init_script(f"({SUBSCRIBE})({address!r})")
    phone.reload()
    phone.get_by_role("button", name="Turn on notifications").click()
    expect(phone.get_by_text("Notifications are on for this device.")).to_be_visible()
    route = ("--to", "52.33,4.93", "--days", "daily", "--at", departure())
    for command in (("route", "add", *route), ("alert", "add", "brake fluid")):
        assert world.bo.run_command(*command).returncode == 0
    offer(world.ada, "Brake fluid", 600)
    paths = wait_for(
        "the push", lambda: [path for p in service.came if (path := receiver.read(p).get("path"))]
    )
    return str(paths[0])


def _visit_sibling(phone: Page, world: Community) -> None:
    """Attack the phone's session with a script on another user's subdomain.

    The script runs without that site's Content Security Policy.
    """
    victim, sibling = f"https://{world.bo.host}", f"https://{world.cleo.host}"
    (cookie,) = phone.context.cookies()
    wait_for("the token's copy", lambda: phone.evaluate("localStorage.getItem('passby-token')"))
    phone.goto("about:blank")
    with phone.context.new_page() as page:
        response = page.goto(f"{sibling}/trades")
        assert response is not None
        assert (response.status, "cookie" in response.request.all_headers()) == (401, False)
        form = f'<form method="post" action="{victim}/sign-out"><button>Go</button></form>'
        page.route("**/hostile", lambda route: route.fulfill(content_type="text/html", body=form))
        page.goto(f"{sibling}/hostile")
        domain = world.bo.host.partition(".")[2]
        stolen = page.evaluate(SIBLING_SCRIPT, [victim, domain, cookie["name"]])
        assert stolen["page"] is None
        assert "consent" in stolen["cookies"]
        assert cookie["value"] not in stolen["cookies"]
        with page.expect_response("**/sign-out") as submitted:
            page.get_by_role("button").click()
        assert submitted.value.status == 403
        assert cookie["value"] in {each["value"] for each in phone.context.cookies(victim)}

        page.goto(f"{sibling}/hostile")
        page.evaluate(OVERFLOW_COOKIES, domain)
        wait_for("the eviction", lambda: cookie not in phone.context.cookies(victim))
    phone.goto(f"{victim}/trades")
    expect(phone.get_by_role("heading", name="My trades")).to_be_visible()
    phone.context.clear_cookies(domain=f".{domain}")


@pytest.mark.long
def test_a_phone_away_from_home_requests_an_item_and_shows_the_pickup_code_offline(
    request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    if ran_in_lab(request, tmp_path):
        return
    with (
        community(tmp_path) as world,
        push_service(PUBLIC) as service,
        sync_playwright() as playwright,
    ):
        ada, bo, origin = world.ada, world.bo, f"https://{world.bo.host}"
        bo.post("/v1/settings", {"key": "push_services", "value": service.origin})
        link = _set_up_at_home(playwright, world, tmp_path)
        assert link.startswith(f"{origin}/enter/")

        key = x509.load_pem_x509_certificate(world.authority.intermediate.encode()).public_key()
        digest = hashlib.sha256(key.public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo))
        trust = (
            f"--ignore-certificate-errors-spki-list={base64.b64encode(digest.digest()).decode()}"
        )
        with chromium(playwright, trust, notifications=True) as browser:
            with open_web_ui(browser, ada, **PHONE) as operator:
                _approve_cleo(operator, world)
            context = browser.new_context(**PHONE, locale="en-GB", permissions=["notifications"])
            context.set_default_timeout(TIMEOUT_MS)
            phone = context.new_page()
            phone.goto(link)
            expect(phone).to_have_url(f"{origin}/")
            path = _receive_push(phone, world, service)
            _visit_sibling(phone, world)

            phone.goto(origin + path)
            check_page(phone, "away-pickup")
            phone.get_by_role("button", name="Request for").first.click()
            expect(phone).to_have_url(re.compile(f"^{origin}/trade/"))
            wait_for("the request", lambda: ada.get("/v1/trades")["trades"])
            assert ada.run_command("accept", "bo").returncode == 0
            slip = phone.locator("#slip")
            expect(slip).to_contain_text(re.compile(r"\w+ \w+ \w+ \w+"))
            words = slip.inner_text().split()
            wait_for("the saved code", lambda: all(w in phone.evaluate(SAVED_PAGES) for w in words))

            ada.stop()
            phone.reload()
            expect(phone.locator("meta[name=passby-session][data-saved]")).to_be_attached()
            for word in words:
                expect(phone.locator("main")).to_contain_text(word)
            check_page(phone, "away-offline")
