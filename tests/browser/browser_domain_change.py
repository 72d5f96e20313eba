"""An operator changes the domain, and a guest finds her recovery phrase at the old one."""

import secrets
import socket
from contextlib import suppress
from pathlib import Path

import pytest
from playwright.sync_api import expect
from tests.browser.browser_hosting import _browser_that_trusts, _new_phone
from tests.browser.browser_settings import PHONE, check_page
from tests.browser.street import open_web_ui
from tests.node.features.guest_hosting.acme_network import (
    DIRECTORY,
    DOMAIN,
    pebble,
    ran_in_private_network,
)
from tests.node.features.guest_hosting.conftest import Operator

from passby.node.clock import machine_clock
from passby.node.features.guest_hosting.hosting_settings import HostingChoices, turn_hosting_on
from passby.node.home.guest_address import certificate_path
from passby.node.lab.demo.local_cluster import wait_for
from passby.protocol.keys import Certificate, root_from_words, root_words

NEW = DOMAIN.partition(".")[2]
"""The parent of the old domain, which then looks like a member's subdomain."""
SIGN_UP = """async ([url, device, certificate, words]) => {
  const body = JSON.stringify({ certificate, name: "Ina", place: "" });
  await fetch(url, { method: "POST", headers: { "Content-Type": "application/json" }, body });
  await (await import("/static/kept.js")).keepWords(device, words);
}"""
IS_SET_UP = """async () => Boolean(navigator.serviceWorker.controller)
  && (await (await import("/static/kept.js")).keptCopies()).length"""


def _sign_up(phone, link):
    phone.goto(link)
    url, phrase = f"{link}/device", root_words(secrets.token_bytes(32))
    device = phone.evaluate("async (url) => (await (await fetch(url)).json()).device", url)
    certificate = Certificate.issue(root_from_words(phrase), bytes.fromhex(device), machine_clock())
    phone.evaluate(SIGN_UP, [url, device, certificate.raw.hex(), phrase.split()])
    phone.goto(f"https://{DOMAIN}/")
    expect(phone.locator("body[data-name=Ina]")).to_be_attached()
    wait_for("the service worker and the backup", lambda: phone.evaluate(IS_SET_UP))
    return phrase


def _serial(authority):
    with (
        suppress(OSError),
        socket.create_connection((DOMAIN, 443)) as connection,
        authority.client_context().wrap_socket(connection, server_hostname=DOMAIN) as secure,
    ):
        return secure.getpeercert()["serialNumber"]
    return None


def _change_domain(page, ada):
    page.goto(f"{page.url.rstrip('/')}/hosting")
    page.get_by_label("Domain name").fill(NEW)
    page.get_by_label("Show a public board").check()
    page.get_by_role("button", name="Save changes").click()
    expect(page.get_by_text(f"1 guest won't be able to sign in at {NEW}.")).to_be_visible()
    check_page(page, "hosting-address-change")
    assert ada.home.config().guests_domain == DOMAIN
    page.get_by_role("button", name="Change address").click()
    expect(page.get_by_text(f"Former address: https://{DOMAIN}")).to_be_visible()
    assert (ada.home.config().guests_board, ada.home.config().guests_open) == (True, False)


def _fetch_phrase_and_sign_in(phone, phrase):
    phone.goto(f"http://{DOMAIN}/messages")
    expect(phone).to_have_url(f"https://{DOMAIN}/messages")
    expect(phone.locator("[data-account]")).to_contain_text("Ina")
    phone.evaluate("caches.delete('passby-copies')")
    assert phone.reload().from_service_worker
    phone.get_by_text("Show recovery phrase").click()
    expect(phone.locator(".words li")).to_have_text(phrase.split())
    expect(phone.get_by_text("This browser has no copy")).to_be_hidden()
    check_page(phone, "former-address")
    phone.context.grant_permissions(["clipboard-read", "clipboard-write"])
    phone.get_by_role("button", name="Copy recovery phrase").click()
    expect(phone.get_by_role("status")).to_have_text("Copied")
    assert phone.evaluate("navigator.clipboard.readText()") == phrase
    phone.get_by_role("link", name="Sign in at the new address").click()
    expect(phone).to_have_url(f"https://{NEW}/sign-in")
    phone.get_by_text("Use your recovery phrase").click()
    phone.get_by_label("Your recovery phrase").fill(phrase)
    phone.locator("#by-phrase button").click()
    expect(phone.locator("body[data-name=Ina]")).to_be_attached()


@pytest.mark.long
def test_the_old_domain_shows_the_new_address_and_the_browsers_phrase(request, tmp_path):
    if ran_in_private_network(request, tmp_path):
        return
    with Path("/etc/hosts").open("a") as hosts:  # the private network's own copy
        hosts.write(f"127.0.0.1 {NEW}\n")
    ada = Operator(tmp_path / "ada")
    with pebble(tmp_path) as authority, _browser_that_trusts(authority) as browser:
        choices = HostingChoices(DOMAIN, True, None, DIRECTORY, str(authority.ca_file), port=4490)
        turn_hosting_on(ada.home, choices)
        old_certificate = certificate_path(ada.home.path, ada.home.config())
        ada.start()
        request.addfinalizer(ada.stop)
        ada.wait_until_up()
        first = wait_for("HTTPS", lambda: _serial(authority))
        with open_web_ui(browser, ada, **PHONE) as page, _new_phone(browser) as phone:
            phrase = _sign_up(phone, ada.command("add", "Ina", "--anyway")["link"])
            _change_domain(page, ada)
            assert _serial(authority) == first
            _fetch_phrase_and_sign_in(phone, phrase)
        with _new_phone(browser) as other_phone:
            other_phone.goto(f"https://{DOMAIN}/")
            expect(other_phone.get_by_text("This browser has no copy")).to_be_visible()

        old_certificate.write_text("")
        assert ada.get("/v1/hosting")["former_addresses"][0]["certificate_valid"] is False
        ada.post("/v1/hosting/check", {})
        wait_for("a new certificate", lambda: _serial(authority) not in (None, first))
