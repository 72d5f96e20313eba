"""A guest signs up on a phone, loses the browser's data, and signs in again."""

import base64
import json
import re
from contextlib import suppress
from hashlib import sha256

import pytest
from mnemonic import Mnemonic
from playwright.sync_api import expect
from tests.browser.browser_guests import IS_KEPT, PHRASE_REMINDER, stored_phrase
from tests.browser.browser_settings import check_page
from tests.browser.invited import offer
from tests.browser.passkey_phone import DOMAIN, https_host, passkey_phone
from tests.browser.street import open_web_ui
from tests.mail_server import code_in

from passby.node.features._accounts.passkeys import stored_in
from passby.node.features.guest_hosting.node_transport import NodeTransport
from passby.node.lab.demo.local_cluster import wait_for
from passby.protocol.keys import SigningKey

ASSERT_FOR_HOST = """async ([rpId, challenge]) => (await navigator.credentials.get({publicKey: {
    rpId, challenge: new TextEncoder().encode(challenge), userVerification: "required",
}})).toJSON()"""
POST = """async ([url, body]) => {
    const request = {method: "POST", body: JSON.stringify(body), credentials: "include"};
    const response = await fetch(url, request).catch(() => null);
    return response && [response.status, await response.json()];
}"""


@pytest.fixture(scope="module")
def host(playwright, tmp_path_factory):
    with https_host(playwright, tmp_path_factory.mktemp("a")) as running:
        yield running


@pytest.fixture
def phone(host):
    with passkey_phone(host) as opened:
        yield opened
        print(opened.page.url, opened.page.locator("main").all_inner_texts())  # shown on failure


def sign_up_from_listing(phone, listing, name):
    """Three taps, one of them into the only field."""
    phone.open(f"/board/{listing}")
    phone.page.get_by_role("link", name="I'm interested").tap()
    phone.page.get_by_label("Your name").tap()
    phone.page.keyboard.type(name)
    check_page(phone.page, "sign-up")
    phone.page.get_by_role("button", name="Create account").tap()
    phone.page.wait_for_url(f"**/thing/{listing}")


def confirm_email(phone, address):
    phone.open("/account/email")
    phone.page.get_by_label("Email address").fill(address)
    phone.tap("Send code")
    phone.page.get_by_label("Confirmation code").fill(code_in(phone.host.mail.next_message()))
    phone.tap("Confirm address")
    expect(phone.page.get_by_text(f"{address} is confirmed.")).to_be_visible()
    phone.tap("Turn off notifications")  # so that the next email is a sign-in code
    expect(phone.page.get_by_text("Email notifications are off")).to_be_visible()


def by_passkey(phone):
    phone.tap("Sign in with a passkey")


def by_email(phone, address):
    phone.page.get_by_text("Get a code by email").click()
    phone.page.get_by_label("Email address").fill(address)
    phone.tap("Send code")
    field = phone.page.get_by_label("Code from the email")
    expect(field).to_be_visible()
    phone.page.reload()  # as a phone may while the mail app is open
    field.fill(code_in(phone.host.mail.next_message()))
    check_page(phone.page, "sign-in")
    phone.tap("Sign in")


def by_phrase(phone, words):
    phone.page.get_by_text("Use your recovery phrase").click()
    phone.page.get_by_label("Your recovery phrase").fill(" ".join(words))
    phone.tap("Sign in")


def by_approval(phone, cookies):
    phone.page.get_by_text("Use a device that's signed in").click()
    phone.tap("Show code")
    code = phone.page.locator("#approval-code:visible").inner_text()
    with passkey_phone(phone.host) as old:
        old.page.context.add_cookies(cookies)
        old.open("/")
        expect(old.page.get_by_text("New sign-in").first).to_be_visible()
        old.open("/node")
        old.page.get_by_role("link", name="Approve a sign-in").click()
        old.page.get_by_label("Code shown on your new device").fill(code.lower())
        old.tap("Continue")
        expect(old.page.get_by_text(re.compile("^Chrome, "))).to_be_visible()
        check_page(old.page, "approve")
        old.tap("Yes, it's my device")
        expect(old.page.get_by_text("Approved.")).to_be_visible()


def assert_host_never_saw(phone, words):
    """Search every request and file for the phrase, its keys and the PRF output."""
    entropy = bytes(Mnemonic("english").to_entropy(words))
    (prf_output,) = phone.prf_outputs
    needles = [separator.join(words[:4]).encode() for separator in (" ", "+", "%20", '","')]
    for secret in (entropy, sha256(b"passby root\x00" + entropy).digest(), prf_output):
        needles += [secret, secret.hex().encode(), ",".join(map(str, secret)).encode()]
        needles += [base64.b64encode(secret[:30]), base64.urlsafe_b64encode(secret[:30])]
    contents = [sent.url.encode() + (sent.post_data_buffer or b"") for sent in phone.requests]
    assert any(b"wrapped_phrase" in content for content in contents)
    for path in filter(lambda path: path.is_file(), phone.host.home.path.rglob("*")):
        with suppress(FileNotFoundError):  # a temporary file
            contents.append(path.read_bytes())
    assert not [needle for needle in needles if any(needle in content for content in contents)]


def test_each_way_to_sign_in_opens_the_account_unchanged(host, phone):
    page, listing = phone.page, offer(host, "Wooden ladder")
    host.post(f"/v1/lots/{listing}/board")
    phone.add_authenticator()
    sign_up_from_listing(phone, listing, "Dana")
    words, dana = stored_phrase(page), NodeTransport(host.guests.home("Dana"))
    phone.tap("Send request")
    page.wait_for_url("**/trade/*")
    trade = page.url.rpartition("/")[2]
    host.wait_for_trade(trade)
    host.post(f"/v1/trades/{trade}/accept")
    host.post(f"/v1/trades/{trade}/say", {"text": "Ring twice"})
    wait_for("the chat", lambda: "Ring twice" in str(dana.get("/v1/threads")))
    wait_for("the pickup", lambda: dana.get(f"/v1/trades/{trade}")["state"] == "CONFIRMED")
    scammer = SigningKey(bytes(32)).public.hex()
    dana.post("/v1/blocked", {"who": scammer, "device": True})
    confirm_email(phone, "dana@example.org")

    def account():
        pickup = dana.get(f"/v1/trades/{trade}")
        return host.guests.names(), dana.get("/v1/blocked"), pickup["state"], pickup["code"]

    before, first_cookies = account(), page.context.cookies()
    assert scammer in str(before)
    for sign_in, *arguments in (
        (by_email, "Dana@example.org"),
        (by_phrase, words),
        (by_approval, first_cookies),
        (by_passkey,),
    ):
        phone.clear_site_data()
        phone.open(f"/trade/{trade}")
        sign_in(phone, *arguments)
        expect(page.get_by_text("Egelantiersgracht 12").first).to_be_visible()
        expect(page.get_by_text("Ring twice").first).to_be_visible()
        assert account() == before
    assert stored_phrase(page) == words
    assert json.dumps(dana.get("/v1/news")["notices"]).count("New sign-in") == 4
    assert_host_never_saw(phone, words)

    phone.open("/")
    expect(page.get_by_text(PHRASE_REMINDER)).to_have_count(0)
    host.post(f"/v1/trades/{trade}/handover", {"code": before[-1]})
    wait_for("the receipt", lambda: dana.post(f"/v1/trades/{trade}/receive"))
    expect(page.get_by_text(PHRASE_REMINDER)).to_be_visible()


def test_a_guest_without_prf_gets_back_in_and_is_reminded_at_the_second_visit(host, phone):
    phone.add_authenticator(has_prf=False)
    phone.sign_up("Luis")
    expect(phone.page.locator("[data-keys-loading]")).to_have_count(0)
    expect(phone.page.get_by_text(PHRASE_REMINDER)).to_be_hidden()
    with phone.page.context.new_page() as second_visit:
        second_visit.goto(host.origin)
        expect(second_visit.get_by_text(PHRASE_REMINDER)).to_be_visible()
    phone.clear_site_data()
    phone.open("/")
    phone.page.get_by_role("link", name="Sign in").click()
    by_passkey(phone)
    phone.expect_signed_in("Luis")
    expect(phone.page.get_by_text("New sign-in")).to_have_count(0)
    assert stored_phrase(phone.page) is None


def test_a_members_subdomain_gets_neither_a_session_nor_the_wrapped_phrase(host, phone):
    page, member = phone.page, host.origin.replace(DOMAIN, f"member.{DOMAIN}")
    phone.add_authenticator()
    phone.sign_up("Walt")
    first, second = (
        page.evaluate(POST, ["/sign-in/challenge", {}])[1]["challenge"] for _ in range(2)
    )
    page.route(f"{member}/", lambda route: route.fulfill(content_type="text/html", body="Hello"))
    page.goto(member)
    assert [cookie for cookie in page.context.cookies() if cookie["domain"] != DOMAIN] == []
    phished = {"challenge": first, "credential": page.evaluate(ASSERT_FOR_HOST, [DOMAIN, first])}
    assert page.evaluate(POST, [f"{host.origin}/sign-in/passkey", phished]) is None

    # The member's server can send it with the host's own Origin header, as this page does.
    phone.open("/sign-in")
    status, body = page.evaluate(POST, ["/sign-in/passkey", phished])
    assert (status, list(body)) == (409, ["error"])
    assert "This passkey doesn't open" in body["error"]["message"]
    genuine = {"challenge": second, "credential": page.evaluate(ASSERT_FOR_HOST, [DOMAIN, second])}
    assert page.evaluate(POST, ["/sign-in/passkey", genuine])[1]["wrapped_phrase"]
    assert page.evaluate(POST, ["/sign-in/passkey", genuine])[0] == 409


def test_a_guest_adds_a_passkey_before_the_first_listing_and_can_remove_it(phone):
    page = phone.page
    phone.sign_up("Rex")
    phone.add_authenticator()
    phone.open("/offer?what=Sledge, free")
    phone.tap("Publish")
    expect(page.get_by_role("button", name="Add a passkey")).to_be_visible()
    check_page(page, "sign-in-prompt")
    phone.tap("Add a passkey")
    expect(page.get_by_text("Your listing is live.")).to_be_visible()

    phone.open("/account/sign-in")
    phone.tap("Add a passkey")
    expect(page.get_by_text("already has a passkey")).to_be_visible()
    page.get_by_text(re.compile("^Chrome, ")).click()
    expect(page.get_by_text("This is your only way to sign in again.")).to_be_visible()
    check_page(page, "passkeys")
    phone.tap("Remove passkey")
    expect(page.get_by_text("Choose a way back in first.")).to_be_visible()
    phone.open("/sign-in")
    by_passkey(phone)
    expect(page.get_by_text("This passkey doesn't open an account here.")).to_be_visible()


@pytest.mark.long
def test_a_passkey_stores_the_phrase_at_sign_in_if_it_could_not_at_creation(host, phone):
    phone.add_authenticator()
    phone.page.add_init_script("""
        const create = navigator.credentials?.create.bind(navigator.credentials);
        if (create) navigator.credentials.create =
            ({publicKey}) => create({publicKey: {...publicKey, extensions: {prf: {}}}});""")
    phone.sign_up("Ines")
    words, home = stored_phrase(phone.page), host.guests.home("Ines")
    assert not stored_in(home.path).read()[0].wrapped_phrase
    for forget in (phone.page.context.clear_cookies, phone.clear_site_data):
        forget()
        phone.open("/sign-in?next=//elsewhere.test/")
        by_passkey(phone)
        phone.expect_signed_in("Ines")
    assert stored_phrase(phone.page) == words

    phone.open("/sign-out")
    expect(phone.page.locator("[data-keys-loading]")).to_have_count(0)
    phone.tap("Sign out")
    expect(phone.page.locator("body[data-name]")).to_have_count(0)
    assert stored_phrase(phone.page, home.ledger_key().public.hex()) is None


@pytest.mark.long
def test_sign_up_waits_for_a_busy_host_and_survives_a_lost_response(host, phone):
    def lose_response(route):
        phone.page.evaluate(POST, [route.request.url + "?", route.request.post_data_json])
        phone.page.context.clear_cookies()
        route.abort()

    busy = {"error": {"message": "Busy", "hint": ""}}
    outcomes = [lambda route: route.fulfill(status=429, json=busy), lose_response]
    phone.page.route(
        re.compile("/device$"),
        lambda route: outcomes.pop(0)(route) if route.request.post_data else route.continue_(),
    )
    phone.page.goto(host.command("add", "Noor", "--anyway")["link"])
    phone.tap("Create account")
    expect(phone.page.get_by_text("The server is busy")).to_be_visible()
    phone.expect_signed_in("Noor")


@pytest.mark.long
def test_the_recovery_page_and_a_pasted_link_sign_in_without_moving_the_account(host, phone):
    phone.sign_up("Omar")
    words, names = stored_phrase(phone.page), host.guests.names()
    phone.clear_site_data()
    phone.open("/recover")
    phone.page.get_by_label("Your recovery phrase").fill(" ".join(words))
    phone.tap("Restore my account")
    phone.expect_signed_in("Omar")
    phone.clear_site_data()
    phone.open("/messages")
    phone.page.get_by_text("I have a sign-in link").click()
    link = host.command("add", "Omar", "--anyway")["link"]
    phone.page.get_by_label("Paste your sign-in link").fill(f"Here you are: {link}.")
    phone.tap("Open link")
    phone.expect_signed_in("Omar")
    assert host.guests.names() == names


@pytest.mark.long
def test_a_request_keeps_its_pickup_time_while_the_guest_adds_an_email_address(host, phone):
    page, listing = phone.page, offer(host, "Garden hose")
    phone.open(f"/thing/{listing}")
    page.locator(f"a[href='/come?thing={listing}']").click()
    page.get_by_label("Your name").fill("Pia")
    phone.tap("Create account")
    page.get_by_label("Pickup time").fill("18:00")
    phone.tap("Send request")
    page.get_by_role("link", name="Add an email address").click()
    page.get_by_label("Email address").fill("pia@example.org")
    phone.tap("Send code")
    page.get_by_label("Confirmation code").fill(code_in(host.mail.next_message()))
    phone.tap("Confirm address")
    expect(page.get_by_text("This hasn't been sent yet.")).to_be_visible()
    expect(page.get_by_label("Pickup time")).to_have_value("18:00")


@pytest.mark.long
def test_a_browser_that_is_signed_out_from_elsewhere_drops_a_passkeys_phrase(host, phone):
    phone.add_authenticator()
    phone.sign_up("Quin")
    phone.clear_site_data()
    phone.open("/sign-in")
    by_passkey(phone)
    phone.expect_signed_in("Quin")
    quin = NodeTransport(host.guests.home("Quin"))
    device, sessions = quin.get("/v1/id")["author"], quin.get("/v1/passes")["passes"]
    phone.open("/sign-in?again=1&next=/account/delete")
    by_passkey(phone)
    expect(phone.page.get_by_role("button", name="Delete my account")).to_be_visible()
    renewed = quin.get("/v1/passes")["passes"]
    assert [each["id"] for each in renewed] == [each["id"] for each in sessions]
    assert renewed[-1]["given_ms"] > sessions[-1]["given_ms"]
    assert stored_phrase(phone.page)
    quin.post(f"/v1/passes/{renewed[-1]['id']}/take-back")
    phone.open("/")
    wait_for("the deletion", lambda: stored_phrase(phone.page, device) is None)


@pytest.mark.long
def test_every_signed_out_page_offers_to_sign_in(host, phone):
    listing = offer(host, "Rake")
    host.post(f"/v1/lots/{listing}/board")
    shared = host.post(f"/v1/lots/{listing}/share")["link"].removeprefix(host.origin)
    gone = (f"/board/{'0' * 64}", f"{shared[:-12]}{'0' * 12}", f"/see/{'0' * 8}/{'0' * 12}")
    for path in ("/board", f"/board/{listing}", shared, "/come", "/begin/x", "/enter/x", *gone):
        phone.open(path)
        expect(phone.page.locator("a[href^='/sign-in'], #by-passkey")).to_be_visible()


@pytest.mark.long
def test_signing_out_of_a_friends_computer_can_leave_nothing_behind(phone):
    page = phone.page
    phone.sign_up("Sam")
    device, words = page.locator("body").get_attribute("data-device"), stored_phrase(page)
    wait_for("the backup", lambda: page.evaluate(IS_KEPT))
    phone.open("/sign-out")
    box = page.get_by_label("This isn't my device.")
    box.click()  # Playwright dismisses the warning about the unsaved phrase
    expect(box).not_to_be_checked()
    page.once("dialog", lambda warning: warning.accept())
    box.check()
    phone.tap("Sign out")
    by_phrase(phone, ["gorila", *words[1:]])
    expect(page.get_by_text("Check the spelling of: gorila")).to_be_visible()
    assert (stored_phrase(page, device), page.evaluate(IS_KEPT)) == (None, 0)


@pytest.mark.long
def test_an_operator_in_another_zone_is_told_that_times_are_in_utc(host):
    with open_web_ui(host.browser, host, timezone_id="America/Los_Angeles") as page:
        notice = page.get_by_text("Times are shown in UTC")
        expect(notice).to_be_visible()
        page.get_by_role("link", name="Change", exact=True).click()
        page.get_by_role("button", name="Los Angeles").click()
        page.wait_for_url("**/changed*")
        expect(notice).to_have_count(0)
