"""The app without signal: saved trades, the pickup image, the message queue and sign-out."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final
from urllib.parse import urljoin

import pytest
import zxingcpp
from PIL import Image
from playwright.sync_api import Browser, Page, expect
from tests.browser.axe import run_axe
from tests.browser.browser_live import offer
from tests.browser.mobile_network import LAN_NAME, MobileNetwork, mobile
from tests.browser.street import connected_nodes, reload
from tests.node.features.guest_hosting.conftest import Operator

from passby.node.lab.demo.local_cluster import LocalNode, wait_for
from passby.node.web.handover_code import qr_text

ADDRESS: Final = "Egelantiersgracht 12"
WAITING: Final = "Will send when you're back online"
SAVED: Final = """async () => {
    const copy = await caches.match("/offline/trades");
    return copy && navigator.serviceWorker.controller ? (await copy.json()).trades : null;
}"""


@pytest.fixture(scope="module")
def street(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[LocalNode]]:
    """Yield the connected nodes of a seller (Anna) and a buyer (Bo)."""
    with connected_nodes(tmp_path_factory.mktemp("o"), "Anna", "Bo") as both:
        both[0].post("/v1/settings", {"key": "place", "value": ADDRESS})
        yield both


def sign_in(page: Page, home: LocalNode, scope: str = "whole") -> str:
    """Sign a browser in, and return the ID of its session."""
    page.goto(home.post("/v1/page", {"scope": scope})["link"])
    return session_of(page)


def session_of(page: Page) -> str:
    return page.locator("meta[name=passby-session]").get_attribute("data-id") or ""


def go(page: Page, path: str) -> None:
    page.goto(urljoin(page.url, path))


def requested(seller: LocalNode, buyer: LocalNode, name: str) -> str:
    lot = offer(seller, name)
    buyer.wait_for_offer(lot)
    trade = str(buyer.post("/v1/trades", {"lot": lot})["id"])
    seller.wait_for_trade(trade)
    return trade


def agreed(seller: LocalNode, buyer: LocalNode, name: str) -> str:
    trade = requested(seller, buyer, name)
    seller.post(f"/v1/trades/{trade}/accept")
    wait_for("the address", lambda: buyer.get(f"/v1/trades/{trade}")["directions"])
    return trade


def saved(page: Page) -> dict[str, str]:
    """Return the saved pages by trade ID, once the service worker is ready to show them."""
    (pages,) = wait_for("the copy", lambda: (found := page.evaluate(SAVED)) is not None and [found])
    return dict(pages)


def wait_until_saved(page: Page, trade: str) -> None:
    wait_for("the saved trade", lambda: ADDRESS in saved(page).get(trade, ""))
    wait_for("the saved code", lambda: "code-words" in saved(page).get(trade, ""))


def chat(home: LocalNode, trade: str) -> list[str]:
    talk = home.get(f"/v1/trades/{trade}")["talk"]
    return [message["text"] for message in talk if message["kind"] == "say"]


def write(page: Page, text: str) -> None:
    page.locator("#say").fill(text)
    page.locator("#say").press("Enter")


def assert_accessible(page: Page) -> None:
    results = run_axe(page)
    assert results.violations_count == 0, results.generate_report()
    assert page.evaluate("document.documentElement.scrollWidth") <= 390


def scanned(picture: Path) -> str:
    with Image.open(picture) as image:
        (code,) = zxingcpp.read_barcodes(image.convert("L"))
    return str(code.text)


def write_as_the_signal_fails(page, network, trade, signal):
    """Send a message from a page whose connection fails just after its HTML has arrived."""
    go(page, f"/trade/{trade}")
    # A stalled request delays the page's load event, so wait for the outbox script instead.
    page.add_init_script(
        """document.addEventListener("load", ({ target }) => {
            window.hasOutbox ||= target.src?.includes("/outbox.js");
        }, true);"""
    )
    network.signal_after[f"/trade/{trade}?again"] = signal
    page.goto(f"{page.url}?again", wait_until="commit")
    assert network.signal == signal
    wait_for("the outbox script", lambda: page.evaluate("window.hasOutbox"))
    expect(page.get_by_role("link", name="Skip to content")).not_to_be_in_viewport()
    write(page, "In a tunnel")
    expect(page.locator(".outbox")).to_contain_text("In a tunnel")
    network.set_signal("good")
    expect(page.locator("#talk .me")).to_contain_text(["In a tunnel"])


def collect_offline(
    page: Page, network: MobileNetwork, seller: LocalNode, trade: str, folder: Path
) -> None:
    """Complete a handover from the saved page of a trade that the browser has never opened."""
    wait_until_saved(page, trade)
    network.set_signal("none")
    go(page, "/near")
    expect(page.get_by_role("heading", name="You're offline")).to_be_visible()
    assert_accessible(page)
    page.locator(f"a[href='/trade/{trade}']").click()
    expect(page.get_by_text(ADDRESS)).to_be_visible()
    expect(page.get_by_text(re.compile(r"^By \w+day, \d+ \w+"))).to_be_visible()
    # Only the service worker requests these pages, so its own requests have failed.
    assert {"/near", f"/trade/{trade}"} <= set(network.dropped)
    assert page.evaluate("getComputedStyle(document.body).fontFamily").startswith("Atkinson")
    assert_accessible(page)
    words = " ".join(line.split()[1] for line in page.locator(".code-words p").all_inner_texts())
    page.locator("svg.code").screenshot(path=folder / "screen.png")
    assert scanned(folder / "screen.png") == qr_text(trade, words)

    write(page, "I'm at the door")
    expect(page.get_by_text(WAITING)).to_be_visible()
    page.screenshot(path=folder / "offline.png", full_page=True)
    seller.wait_for_state(trade, "CONFIRMED")
    handed = seller.post(f"/v1/trades/{trade}/handover", {"code": words})
    assert handed["state"] == "IN_CUSTODY"
    assert chat(seller, trade) == []

    network.set_signal("good")
    expect(page.locator("#talk").get_by_text("I'm at the door")).to_be_visible()
    assert wait_for("the message", lambda: chat(seller, trade)) == ["I'm at the door"]
    wait_for("the finished trade to leave the cache", lambda: trade not in saved(page))


def assert_revocation_wipes(page: Page, revoke: Callable[[str], Any]) -> None:
    """Revoke the browser's session, and assert that its cached trades and outbox are erased."""
    assert saved(page)
    expect(page.get_by_text(WAITING)).to_be_visible()
    revoke(session_of(page))
    expect(page.get_by_role("heading", name="You've been signed out")).to_be_visible()
    assert page.locator("body :not(a[href='/sign-in'])").count() == 4
    assert page.title() == "You've been signed out · passby"
    wait_for("the cache to go", lambda: not page.evaluate("caches.has('passby-saved')"))
    assert page.evaluate("localStorage.length") == 0


def test_a_buyer_with_their_own_node_collects_an_item_while_their_phone_is_offline(
    browser: Browser, street: list[LocalNode], tmp_path: Path
) -> None:
    anna, bo = street
    trade = requested(anna, bo, "Garden bench")
    with mobile(browser) as (page, network):
        sign_in(page, bo)
        assert trade not in saved(page)
        anna.post(f"/v1/trades/{trade}/accept")
        collect_offline(page, network, anna, trade, tmp_path)


def test_a_guest_collects_an_item_offline_and_is_then_signed_out(
    browser: Browser, street: list[LocalNode], tmp_path: Path
) -> None:
    anna, host = street[0], Operator(tmp_path / "ada")
    host.start()
    try:
        host.wait_until_up()
        host.wait_until_open()
        host.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
        signed_up, guest = host.take("Carla"), host.node("Carla")

        def accepted(name: str) -> str:
            lot = offer(anna, name)
            wait_for("the listing", lambda: lot in str(guest.call("GET", "/v1/book")))
            trade = str(guest.call("POST", "/v1/trades", body={"lot": lot})["id"])
            anna.wait_for_trade(trade)
            anna.post(f"/v1/trades/{trade}/accept")
            return trade

        with mobile(browser) as (page, network):
            name, _, token = signed_up.cookie.partition(";")[0].partition("=")
            page.context.add_cookies([{"name": name, "value": token, "url": signed_up.origin}])
            page.goto(signed_up.origin)
            collect_offline(page, network, anna, accepted("Rocking horse"), tmp_path)

            wait_until_saved(page, lamp := accepted("Desk lamp"))
            wait_for("the backup", lambda: page.evaluate("caches.has('passby-copies')"))
            write_as_the_signal_fails(page, network, lamp, "stalled")
            network.lose_responses_to = "/outbox"
            write(page, "Thanks!")
            assert_revocation_wipes(
                page, lambda session: guest.call("POST", f"/v1/passes/{session}/take-back")
            )
            # The encrypted backup may be the guest's only copy, so signing out keeps it.
            network.set_signal("none")
            reload(page)
            expect(page.get_by_role("button", name="Download backup")).to_be_visible()
            expect(page.get_by_text(ADDRESS)).to_have_count(0)
    finally:
        host.stop()


@pytest.mark.long
def test_a_push_message_makes_the_app_cache_an_accepted_trade_for_use_on_a_stalled_connection(
    full_browser: Browser, street: list[LocalNode]
) -> None:
    anna, bo = street
    with mobile(full_browser, permissions=["notifications"]) as (page, network):
        sign_in(page, bo)
        saved(page)
        go(page, "/static/manifest.json")  # the app is closed
        trade = agreed(anna, bo, "Kite")
        assert trade not in saved(page)
        registrations: list[dict[str, Any]] = []
        tools = page.context.new_cdp_session(page)
        tools.on(
            "ServiceWorker.workerRegistrationUpdated",
            lambda event: registrations.extend(event["registrations"]),
        )
        tools.send("ServiceWorker.enable")
        origin = page.evaluate("origin")
        # Playwright delivers events only while it is being called.
        wait_for("the worker", lambda: page.title() is not None and registrations)
        push = {"origin": origin, "registrationId": registrations[-1]["registrationId"], "data": ""}
        tools.send("ServiceWorker.deliverPushMessage", push)
        wait_until_saved(page, trade)

        network.set_signal("stalled")
        go(page, f"/trade/{trade}")
        expect(page.get_by_text("Your code works without a connection.")).to_be_visible()


def test_messages_are_sent_once_across_reloads_tabs_lost_responses_and_a_restart(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, bo = street
    trade = agreed(anna, bo, "Bread maker")
    texts = ["Running late", "<b>5 minutes</b>", "Running late"]
    with mobile(browser) as (page, network):
        sign_in(page, bo)
        go(page, f"/trade/{trade}")
        wait_until_saved(page, trade)
        network.set_signal("none")
        write(page, texts[0])
        expect(page.get_by_text(WAITING)).to_be_visible()
        expect(page.get_by_text("This page may be out of date.")).to_be_visible()
        assert_accessible(page)
        reload(page)
        write(page, texts[1])
        other = page.context.new_page()
        other.goto(page.url)
        write(other, texts[2])
        for tab in (page, other):
            expect(tab.locator(".outbox [data-text]")).to_have_text(texts)

        network.lose_responses_to = "/outbox"
        network.set_signal("good")
        wait_for("a retry", lambda: len(network.lost) > 1)
        assert network.lost[0] == "HTTP/1.1 200"
        assert chat(bo, trade) == texts[:1]
        # Both tabs return to the live page. A page whose HTML is cut off cannot recover by itself.
        for tab in (page, other):
            expect(tab.locator("#talk .me")).to_contain_text(texts[:1])
            tab.wait_for_load_state()
        network.set_signal("none")
        bo.stop()
        bo.start()
        bo.wait_until_up()
        bo.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
        network.lose_responses_to = ""
        network.set_signal("good")
        for tab in (page, other):
            expect(tab.locator("#talk .me")).to_contain_text(texts)
            expect(tab.locator(".outbox")).to_have_count(0)
        assert chat(bo, trade) == texts
        wait_for("the messages", lambda: sorted(chat(anna, trade)) == sorted(texts))

        # A refused message stays visible, and does not hold up the next one.
        write(other, " ")
        write(other, "Here now")
        expect(other.get_by_text("Not sent. The message is empty.")).to_be_visible()
        expect(other.locator("#talk").get_by_text("Here now")).to_be_visible()
        other.locator(".outbox").get_by_role("button", name="Delete").click()
        expect(page.locator(".outbox")).to_have_count(0)


@pytest.mark.long
@pytest.mark.parametrize("host", ["127.0.0.1", LAN_NAME])
def test_a_page_works_if_the_signal_is_lost_just_after_its_html_has_arrived(browser, street, host):
    anna, bo = street
    trade = agreed(anna, bo, f"Toaster at {host}")
    with mobile(browser) as (page, network):
        page.goto(bo.post("/v1/page")["link"].replace("127.0.0.1", host))
        page.wait_for_url(lambda url: "/enter/" not in url)
        write_as_the_signal_fails(page, network, trade, "none")


@pytest.mark.long
def test_pickup_image_with_non_latin_text_and_message_queue_both_work_over_plain_http(
    browser: Browser, street: list[LocalNode], tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    anna, bo = street
    address = (
        "شارع النيل ١٢، القاهرة 東京都千代田区丸の内一丁目九番一号東京駅八重洲中央口前の青い扉"
    )
    anna.post("/v1/settings", {"key": "place", "value": address})
    request.addfinalizer(lambda: anna.post("/v1/settings", {"key": "place", "value": ADDRESS}))
    trade = agreed(anna, bo, "Велосипед")
    with mobile(browser) as (page, network):
        page.add_init_script(
            """globalThis.drawn = [];
            const { fillText } = CanvasRenderingContext2D.prototype;
            CanvasRenderingContext2D.prototype.fillText = function (text, ...at) {
                drawn.push([text, this.direction, this.measureText(text).width]);
                fillText.call(this, text, ...at);
            };"""
        )
        page.goto(bo.post("/v1/page")["link"].replace("127.0.0.1", LAN_NAME))
        page.wait_for_url(lambda url: "/enter/" not in url)
        assert page.evaluate("[isSecureContext, 'serviceWorker' in navigator]") == [False, False]
        go(page, f"/trade/{trade}")
        expect(page.get_by_text("Save the details before you go.")).to_be_visible()
        with page.expect_download() as download:
            page.get_by_role("link", name="Save as image").click()
        download.value.save_as(picture := tmp_path / download.value.suggested_filename)
        assert scanned(picture) == qr_text(trade, bo.get(f"/v1/trades/{trade}")["code"])
        lines = page.evaluate("drawn")
        letters = re.sub(r"[\s\u2066-\u2069]", "", "".join(text for text, *_ in lines))
        assert "Велосипед" in letters
        assert "".join(address.split()) in letters
        assert {direction for text, direction, _ in lines if "شارع" in text} == {"rtl"}
        with Image.open(picture) as image:
            assert max(width for *_, width in lines) < image.width

        network.set_signal("none")
        write(page, "On my way")
        expect(page.get_by_text(WAITING)).to_be_visible()
        address = page.url
        page.goto("about:blank")
        network.set_signal("good")
        page.goto(f"{address}/pickup")
        assert wait_for("the message", lambda: chat(anna, trade)) == ["On my way"]
        assert_accessible(page)


def test_revoking_a_session_clears_every_tab_and_the_back_button_reveals_nothing(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, bo = street
    trade = agreed(anna, bo, "Tent")
    with mobile(browser) as (page, network):
        sign_in(page, bo)
        other = page.context.new_page()
        other.goto(urljoin(page.url, f"/trade/{trade}"))
        other.goto(urljoin(page.url, "/messages"))
        go(page, f"/trade/{trade}")
        wait_until_saved(page, trade)
        network.set_signal("none")
        write(page, "Never sent")

        def revoke(session: str) -> None:
            bo.post(f"/v1/passes/{session}/take-back")
            network.set_signal("good")

        assert_revocation_wipes(page, revoke)
        assert_accessible(page)
        expect(other.get_by_role("heading", name="You've been signed out")).to_be_visible()
        other.go_back()
        expect(other.get_by_role("heading", name="You're not signed in")).to_be_visible()
        sign_in(page, bo)
        go(page, f"/trade/{trade}")
        write(page, "Sent")
        assert wait_for("the message", lambda: chat(bo, trade)) == ["Sent"]


@pytest.mark.long
def test_signing_out_drops_the_saved_trades_but_a_link_from_another_site_does_not(
    browser: Browser, street: list[LocalNode]
) -> None:
    anna, bo = street
    trade = agreed(anna, bo, "Sledge")
    with mobile(browser) as (page, _):
        session = sign_in(page, bo)
        wait_until_saved(page, trade)
        start = page.url
        page.goto(f"{start.replace('127.0.0.1', LAN_NAME)}static/manifest.json")
        with page.expect_response(start) as linked:
            page.evaluate("(url) => { location = url; }", start)
        assert linked.value.status == 200
        page.wait_for_url(start)
        wait_until_saved(page, trade)

        go(page, "/sign-out")
        assert_accessible(page)
        page.get_by_role("button", name="Sign out").click()
        expect(page.get_by_role("heading", name="You're not signed in")).to_be_visible()
        wait_for("the cache to go", lambda: not page.evaluate("caches.has('passby-saved')"))
        assert session not in str(bo.get("/v1/passes")["passes"])


@pytest.mark.long
def test_the_install_app_button_appears_if_the_browser_supports_it_until_the_user_declines(
    browser: Browser, street: list[LocalNode]
) -> None:
    # Browsers offer no installation in private windows, so the test fires the browser's event.
    offer_to_install = """() => dispatchEvent(Object.assign(new Event("beforeinstallprompt"), {
        prompt: async () => { globalThis.prompted = true; },
        userChoice: Promise.resolve({ outcome: "accepted" }),
    }))"""
    with mobile(browser) as (page, _):
        sign_in(page, street[1])
        install = page.get_by_role("button", name="Install the app")
        expect(install).to_have_count(0)
        page.evaluate(offer_to_install)
        assert_accessible(page)
        install.click()
        assert page.evaluate("prompted")
        page.evaluate(offer_to_install)
        page.get_by_role("button", name="No thanks").click()
        reload(page)
        page.evaluate(offer_to_install)
        expect(install).to_have_count(0)
