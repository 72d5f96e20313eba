"""A guest creates a recovery phrase in the browser, trades on a host, and moves to another."""

from __future__ import annotations

import base64
import json
import re
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, cast
from urllib.parse import urljoin

import pytest
from mnemonic import Mnemonic
from playwright.sync_api import Browser, Page, Request, expect
from tests.browser.street import TIMEOUT_MS, open_web_ui, publish_listing, reload
from tests.node.features.guest_hosting.conftest import Operator
from tests.node.web.browsers import CELL

from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

PHONE: Final[dict[str, Any]] = {
    "viewport": {"width": 390, "height": 844},
    "has_touch": True,
    "locale": "en-GB",
}
IS_KEPT: Final = "async () => (await (await caches.open('passby-copies')).keys()).length"
STORED: Final = """async () => {
    const kept = [JSON.stringify(localStorage), JSON.stringify(sessionStorage)];
    for (const { name } of await indexedDB.databases()) {
        const opening = indexedDB.open(name);
        await new Promise((done) => { opening.onsuccess = done; });
        for (const store of opening.result.objectStoreNames) {
            const all = opening.result.transaction(store).objectStore(store).getAll();
            await new Promise((done) => { all.onsuccess = done; });
            for (const { key, sealed } of all.result) {
                kept.push(new TextDecoder().decode(sealed));
                const read = () => kept.push("a key to read");
                await crypto.subtle.exportKey("raw", key).then(read, () => {});
            }
        }
    }
    return kept.join(" ");
}"""
"""JavaScript that dumps the browser's readable storage, except for the encrypted backups."""
THINGS: Final = {
    "Wim": "Wooden ladder",
    "Cem": "Garden chair",
    "Ola": "Rain barrel",
    "Lea": "Bread maker",
}
PHRASE_REMINDER: Final = "You haven't saved your recovery phrase yet."
VECTORS: Final = Path(__file__).parents[1] / "vectors"


@pytest.fixture(scope="module")
def hosts(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Operator, Operator]]:
    """Two connected nodes that host guests."""
    folder = tmp_path_factory.mktemp("g")
    here, there = Operator(folder / "ada"), Operator(folder / "eva")
    try:
        for each in (here, there):
            each.start()
        for each in (here, there):
            each.wait_until_up()
            each.wait_until_open()
        there.post("/v1/join", {"address": here.get("/v1/invite")["link"]})
        yield here, there
    finally:
        here.stop()
        there.stop()


@pytest.fixture(scope="module")
def bo(
    hosts: tuple[Operator, Operator], tmp_path_factory: pytest.TempPathFactory
) -> Iterator[LocalNode]:
    """Yield a neighbour who runs his own node."""
    found = LocalNode(
        tmp_path_factory.mktemp("b") / "bo", "Bo", CELL, *free_ports(1), machine_clock()
    )
    found.start()
    try:
        found.wait_until_up()
        found.post("/v1/join", {"address": hosts[0].get("/v1/invite")["link"]})
        yield found
    finally:
        found.stop()


@contextmanager
def phone(browser: Browser) -> Iterator[tuple[Page, list[Request]]]:
    """Yield a phone's page and a list of all the requests that it sends."""
    context = browser.new_context(**PHONE)
    context.set_default_timeout(TIMEOUT_MS)
    sent: list[Request] = []
    context.on("request", sent.append)
    page = context.new_page()
    faults: list[str] = []
    page.on("pageerror", lambda error: faults.append(str(error)))
    try:
        yield page, sent
    except BaseException:
        print(page.url, page.locator("main").all_inner_texts(), faults, sep="\n")
        raise
    finally:
        context.close()
    assert faults == []


def move_in(page: Page, link: str, *, saves_phrase: bool = False) -> list[str]:
    """Sign up without a passkey, and return the generated recovery phrase."""
    page.goto(link)
    page.get_by_role("button", name="Create account").click()
    expect(page.get_by_role("link", name="Inbox").first).to_be_visible()
    words = stored_phrase(page)
    if not saves_phrase:
        skip_sign_in_prompt(page)
        return words
    go(page, "/node/words?next=/")
    page.get_by_role("button", name="written them down").click()
    fields = page.locator("[data-number]").all()
    for field in fields:
        field.fill("paper")
    page.get_by_role("button", name="Confirm").click()
    expect(page.get_by_role("alert")).to_contain_text("Those words don't match")
    for field in fields:
        field.fill(words[int(field.get_attribute("data-number") or 0) - 1])
    page.get_by_role("button", name="Confirm").click()
    page.wait_for_url(urljoin(link, "/"))
    return words


def skip_sign_in_prompt(page: Page) -> None:
    """Answer "Not now" whenever a listing or request asks for a way to sign in again."""
    page.add_locator_handler(page.locator("dialog [data-skip]"), lambda button: button.click())


def stored_phrase(page: Page, device: str | None = None) -> Any:
    """Return the browser's copy of the recovery phrase as a list, or None."""
    return page.evaluate(
        """async (device) =>
            (await import("/static/kept.js")).keptWords(device ?? document.body.dataset.device)""",
        device,
    )


def begin_second_visit(page: Page) -> None:
    page.evaluate("sessionStorage.removeItem('passby-signed-up')")
    reload(page)


def go(page: Page, path: str) -> None:
    """Open another page of the same node."""
    page.goto(urljoin(page.url, path))


def offer(page: Page, thing: str) -> None:
    go(page, "/offer")
    page.get_by_label("Quick fill").fill(f"{thing}, free")
    publish_listing(page)
    expect(page.get_by_text(thing).first).to_be_visible()


def assert_unsent(words: list[str], sent: list[Request]) -> None:
    """Assert that no request contained the recovery phrase or the secret that it encodes."""
    entropy = bytes(Mnemonic("english").to_entropy(words))
    secrets = [entropy, sha256(b"passby root\x00" + entropy).digest()]
    forms = [form for one in secrets for form in (one, one.hex().encode(), base64.b64encode(one))]
    assert sent
    for request in sent:
        body = request.url.encode() + b" " + (request.post_data_buffer or b"")
        told = set(re.findall(rb"[a-z]+", body.lower()))
        assert len({word.encode() for word in words} & told) < 8, request.url
        assert not [form for form in forms if form in body], request.url


def test_the_browser_reproduces_the_protocols_test_vectors(
    browser: Browser, hosts: tuple[Operator, Operator]
) -> None:
    keys = json.loads((VECTORS / "keys.json").read_text())
    sealed = json.loads((VECTORS / "statements.json").read_text())["sets"][1]["statements"][0]
    with phone(browser) as (page, _):
        page.goto(f"http://{hosts[0].home.config().guests}/kept")
        found = page.evaluate(
            """async ([keys]) => {
                const { certificate, makeWords, rootOf, seal } = await import("/static/keys.js");
                const entropy = keys.entropy.match(/../g).map((two) => parseInt(two, 16));
                const words = (await makeWords(Uint8Array.from(entropy))).join(" ");
                const root = await rootOf(` ${words.toUpperCase()}\\n`);
                const id = "10".repeat(32);
                return {
                    words,
                    certificate: await certificate(root, keys.device_public, keys.at_ms),
                    seal: await seal(root, keys.device_public, 7, id, keys.at_ms),
                    other: await rootOf(words.replace("comic", "absurd")),
                };
            }""",
            [keys],
        )
    assert found["words"] == keys["words"]
    assert found["certificate"] == keys["certificate"]
    assert found["seal"] == sealed
    assert found["other"] is None


def test_a_guest_trades_in_the_browser_with_a_neighbour_on_another_node(
    browser: Browser, hosts: tuple[Operator, Operator], bo: LocalNode
) -> None:
    ada, _ = hosts
    with phone(browser) as (page, sent), open_web_ui(browser, bo) as bos:
        words = move_in(page, ada.command("add", "Marta", "--anyway")["link"])
        offer(page, "Rocking horse")
        trade = request_item(bos, "Rocking horse")
        accept_request(page, "The blue door")
        bo.wait_for_state(trade, "CONFIRMED")
        expect(bos.get_by_text("The blue door").first).to_be_visible()
        go(bos, f"/trade/{trade}/words")
        code = " ".join(bos.locator("#slip").inner_text().split())
        go(page, f"/trade/{trade}")
        page.locator("#code").fill(code)
        page.get_by_role("button", name="Confirm handover").click()
        bo.wait_for_state(trade, "IN_CUSTODY")
        go(bos, f"/trade/{trade}")
        bos.get_by_role("button", name="Everything is OK").click()
        bo.wait_for_state(trade, "SETTLED")

        offer(page, "Desk lamp")
        trade = request_item(bos, "Desk lamp")
        accept_request(page)
        bo.wait_for_state(trade, "CONFIRMED")
        assert_unsent(words, sent)


def test_a_guests_browser_encrypts_the_recovery_phrase_and_keeps_an_unsent_listing_draft(
    browser: Browser, hosts: tuple[Operator, Operator]
) -> None:
    with phone(browser) as (page, _):
        words = move_in(page, hosts[0].command("add", "Uma", "--anyway")["link"])
        begin_second_visit(page)
        reminder = page.get_by_text(PHRASE_REMINDER)
        expect(reminder).to_be_visible()
        stored = page.evaluate(STORED)
        assert "a key to read" not in stored
        assert len({*words} & {*re.findall("[a-z]+", stored)}) < 3
        # Store the recovery phrase in an earlier version's format.
        device = page.locator("body").get_attribute("data-device")
        page.evaluate(
            "([key, words]) => { localStorage[key] = words }",
            [f"passby-words-{device}", " ".join(words)],
        )
        reload(page)
        expect(reminder).to_be_visible()
        assert page.evaluate("Object.keys(localStorage)") == ["passby-session"]
        go(page, "/node/words")
        expect(page.locator("form .words li")).to_have_text(words)

        go(page, "/offer")
        page.get_by_label("Quick fill").fill("Sledge, free")
        page.context.set_offline(True)
        page.get_by_role("button", name="Publish").click()
        expect(page.locator("dialog")).to_have_count(0)
        page.wait_for_url("chrome-error://**")
        page.context.set_offline(False)
        page.goto(f"http://{hosts[0].home.config().guests}/offer")
        expect(page.get_by_label("Quick fill")).to_have_value("Sledge, free")
        page.get_by_role("button", name="Publish").click()
        expect(page.get_by_text("Your listing is live.")).to_be_visible()
        go(page, "/offer")
        expect(page.get_by_label("Quick fill")).to_have_value("")


@pytest.mark.long
def test_every_browser_reminds_a_guest_until_the_recovery_phrase_is_confirmed(
    browser: Browser, hosts: tuple[Operator, Operator]
) -> None:
    """Imitate an iPhone's Home Screen app, which gets Safari's cookies but not its storage."""
    reminder = "You haven't saved your recovery phrase yet."
    with phone(browser) as (safari, _), phone(browser) as (app, sent):
        words = move_in(safari, hosts[0].command("add", "Ida", "--anyway")["link"])
        app.context.add_cookies(cast("Any", safari.context.cookies()))
        app.goto(safari.url)
        expect(app.get_by_text(reminder)).to_be_visible()
        app.get_by_role("link", name="Save it now").click()
        expect(app.get_by_text("open passby in the browser where you signed up")).to_be_visible()
        expect(app.get_by_text("The copy you wrote down")).to_have_count(0)

        app.locator("#typed").fill(Mnemonic("english").generate(256))
        app.get_by_role("button", name="Check my copy").click()
        expect(app.get_by_role("alert")).to_contain_text("Those words don't match")
        app.locator("#typed").fill(" ".join(words))
        app.get_by_role("button", name="Check my copy").click()
        app.wait_for_url("**/node")
        go(app, "/node/words")
        expect(app.get_by_text("The copy you wrote down is the only one.")).to_be_visible()
        assert_unsent(words, sent)

        # The first browser deletes its copy of the phrase only after the user confirms it there
        # too.
        go(safari, "/node/words")
        safari.get_by_role("button", name="written them down").click()
        for field in safari.locator("[data-number]").all():
            field.fill(words[int(field.get_attribute("data-number") or 0) - 1])
        safari.get_by_role("button", name="Confirm").click()
        safari.wait_for_url("**/node")
        go(safari, "/node/words")
        expect(safari.get_by_text("The copy you wrote down is the only one.")).to_be_visible()


@pytest.mark.long
def test_a_recovery_phrase_that_is_confirmed_triggers_no_reminder(
    browser: Browser, hosts: tuple[Operator, Operator]
) -> None:
    with phone(browser) as (page, _):
        link = hosts[0].command("add", "Jan", "--anyway")["link"]
        move_in(page, link, saves_phrase=True)
        begin_second_visit(page)
        expect(page.get_by_text(PHRASE_REMINDER)).to_have_count(0)
        go(page, "/node/words")
        expect(page.get_by_text("The copy you wrote down is the only one.")).to_be_visible()


def agreed(page: Page, bos: Page, bo: LocalNode, thing: str) -> None:
    """Have a guest offer an item and accept Bo's request for it."""
    offer(page, thing)
    trade = request_item(bos, thing)
    accept_request(page, "The blue door")
    bo.wait_for_state(trade, "CONFIRMED")


@pytest.mark.long
def test_every_guest_continues_an_open_trade_on_a_new_host_when_the_old_one_is_gone(
    browser: Browser, hosts: tuple[Operator, Operator], bo: LocalNode, tmp_path: Path
) -> None:
    """Four guests recover their accounts in different ways.

    Wim has only his recovery phrase, Cem has only a backup, Ola has a second phone, and Lea has not
    written her phrase down yet.
    """
    eva = hosts[1]
    gone = Operator(tmp_path / "ivy")
    gone.start()
    saved, words = tmp_path / "copy.backup", dict[str, str]()
    with ExitStack() as open_ones:
        gone.wait_until_up()
        gone.wait_until_open()
        open_ones.callback(gone.stop)
        gone.post("/v1/join", {"address": eva.get("/v1/invite")["link"]})
        bos = open_ones.enter_context(open_web_ui(browser, bo))
        later, sent = open_ones.enter_context(phone(browser))
        second, _ = open_ones.enter_context(phone(browser))
        for name, thing in THINGS.items():
            link = gone.command("add", name, "--anyway")["link"]
            with phone(browser) if name != "Lea" else nullcontext((later, sent)) as (page, _):
                words[name] = " ".join(move_in(page, link, saves_phrase=name in {"Wim", "Ola"}))
                agreed(page, bos, bo, thing)
                if name == "Cem":
                    # Without the script, the backup would lack the recovery phrase.
                    page.context.route("**/guest.js", lambda route: route.abort())
                    go(page, "/node/leave")
                    expect(page.get_by_text("Download a copy too")).to_be_visible()
                    expect(page.get_by_text("Download backup")).to_be_hidden()
                    page.context.unroute("**/guest.js")
                    go(page, "/node/leave")
                    with page.expect_download() as download:
                        page.get_by_text("Download backup").click()
                    download.value.save_as(saved)
                if name == "Ola":
                    go(page, "/node/phone")
                    page.get_by_role("button", name="Show QR code").click()
                    second.goto(page.get_by_label("Or open this link on the phone").input_value())
                    expect(second.get_by_role("link", name="Inbox").first).to_be_visible()
        for page in (second, later):
            reload(page)
            # `wait_for_function` would treat any promise as true, whatever it resolves to.
            wait_for("the copy in the browser", lambda page=page: page.evaluate(IS_KEPT))
        devices = {name: gone.node(name).call("GET", "/v1/id")["author"] for name in words}
        for name, device in devices.items():
            (last,) = gone.node(name).call("GET", "/v1/ledger/log", query={"limit": 1})["entries"]
            wait_for(name, lambda last=last, device=device: is_chain_head(eva, device, last["id"]))
        gone.stop()
        shutil.rmtree(gone.home.path)

        for name in words:
            copy = saved if name == "Cem" else None
            page = {"Lea": later, "Ola": second}.get(name)
            if page is not None:  # the browser's saved data is available without the host
                go(page, "/")
                copy = tmp_path / f"{name}.backup"
                with page.expect_download() as download:
                    page.locator("#copies button").click()
                download.value.save_as(copy)
            with phone(browser) if page is None else nullcontext((page, sent)) as (new, _):
                new.goto(eva.command("add", name, "--anyway")["link"])
                new.get_by_text("Move my account here").click()
                if name in {"Wim", "Ola"}:
                    new.get_by_label("Your recovery phrase", exact=True).fill(words[name])
                if copy is not None:
                    new.get_by_label("Backup file", exact=True).set_input_files(copy)
                new.get_by_role("button", name="Restore my account").click()
                expect(new.get_by_role("link", name="Inbox").first).to_be_visible()
                expect(new.locator("[data-keys-loading]")).to_have_count(0)
                unwritten = new.get_by_text("You haven't saved your recovery phrase yet.")
                expect(unwritten).to_be_visible(visible=name in {"Lea", "Cem"})
            again = eva.node(name).call("GET", "/v1/id")["author"]
            wait_for("the seal", lambda device=devices[name]: is_revoked(bo, device))
            wait_for("the open trade", lambda again=again: has_agreed(bo, again))
        assert_unsent(words["Lea"].split(), sent)


def is_chain_head(home: LocalNode, device: str, entry: str) -> bool:
    """Return whether `entry` is the latest entry that a node stores of a device's chain."""
    return entry in str(home.get("/v1/ledger/log", author=device, limit=1))


def has_agreed(home: LocalNode, device: str) -> bool:
    """Return whether a node has an agreed, unfinished trade with a device."""
    trades = home.get("/v1/trades")["trades"]
    return any(one["state"] == "CONFIRMED" and device in json.dumps(one) for one in trades)


def request_item(page: Page, thing: str) -> str:
    """Find an item, request it, and return the trade."""
    page.get_by_role("link", name="Search").first.click()
    link = page.get_by_role("link", name=thing)
    wait_for(thing, lambda: reload(page) and link.count())
    link.first.click()
    page.get_by_role("button", name="Send request").click()
    expect(page.get_by_text("to accept or decline")).to_be_visible()
    return page.url.rpartition("/")[2]


def accept_request(page: Page, place: str = "") -> None:
    go(page, "/")
    yes = page.get_by_role("button", name="Accept")
    expect(yes).to_be_visible()
    if place:
        page.get_by_label("Pickup address").fill(place)
    yes.click()


def is_revoked(home: LocalNode, device: str) -> bool:
    """Return whether a node treats a device as revoked."""
    return home.get("/v1/ledger/log", author=device, limit=1)["sealed_at"] is not None


@pytest.mark.long
def test_a_device_revocation_that_the_host_withholds_takes_effect_through_another_neighbour(
    browser: Browser, hosts: tuple[Operator, Operator], bo: LocalNode
) -> None:
    ada, eva = hosts
    with phone(browser) as (page, sent), open_web_ui(browser, bo) as bos:
        words = move_in(page, ada.command("add", "Kim", "--anyway")["link"], saves_phrase=True)
        offer(page, "Kettle")
        device = ada.node("Kim").call("GET", "/v1/id")["author"]
        wait_for("Kim’s things", lambda: "Kettle" in json.dumps(bo.get("/v1/book", own=0)))
        page.route("**/node/devices/seal", lambda route: route.abort())
        go(page, "/node/leave")
        page.get_by_label("Your recovery phrase").fill(" ".join(words))
        page.get_by_role("button", name="Remove access").click()
        shown = page.get_by_label("Link", exact=True)
        expect(shown).to_have_value(re.compile("^passby://seal/.+"))
        link = shown.input_value()
        assert not is_revoked(ada, device)

        go(bos, "/people")
        bos.get_by_text("Block a neighbour’s old device").click()
        bos.get_by_label(re.compile("Paste the link")).fill(link)
        bos.get_by_role("button", name="Block device").click()
        expect(bos.get_by_text("This device has been removed")).to_be_visible()
        expect(bos.get_by_text("Listed Kettle")).to_be_visible()
        for each in (ada, eva):
            wait_for("the seal", lambda each=each: is_revoked(each, device))
        go(page, "/")
        expect(page.get_by_text("You've moved your account")).to_be_visible()
        page.evaluate("navigator.serviceWorker.ready.then(() => true)")
        page.context.set_offline(True)
        reload(page)
        expect(page.get_by_text("reach your passby server")).to_be_visible()
        page.context.set_offline(False)
        expect(page.get_by_text("You've moved your account")).to_be_visible()
        assert_unsent(words, sent)


@pytest.mark.long
def test_a_guest_is_warned_of_an_imprecise_postcode_before_the_account_is_created(
    browser: Browser, hosts: tuple[Operator, Operator]
) -> None:
    with phone(browser) as (page, sent):
        page.goto(hosts[0].command("add", "Yorick", "--anyway")["link"])
        expect(page.get_by_label("Your name")).to_be_visible()
        # Set the text without an input event, like a user who submits before the lookup.
        page.get_by_label("Your postcode or town").evaluate("field => field.value = 'YO23 1NA'")
        page.get_by_role("button", name="Create account").click()
        expect(page.get_by_text("large postcode district").last).to_be_visible()
        page.locator("svg.map circle:has(+ text:text-is('York'))").click()
        expect(page.locator("[data-title]")).to_have_text("York")
        page.get_by_role("button", name="Create account").click()
        expect(page.get_by_role("link", name="Inbox").first).to_be_visible()
        go(page, "/node")
        expect(page.locator("[data-title]")).to_contain_text("York")
        assert_unsent(stored_phrase(page), sent)
