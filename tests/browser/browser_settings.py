"""Settings at 390 px: phone access, language, IBAN, theme, backup and restore."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final

import pytest
from playwright.sync_api import Browser, Error, Page, expect
from tests.browser.axe import run_axe
from tests.browser.street import TIMEOUT_MS, open_web_ui
from tests.node.web.every_state import listing_body, publish_listings
from tests.node.web.known_phrase_node import Person, running_node
from tests.node.web.test_setup_wizard import passby
from tests.shell import run_passby

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

PHONE: Final[dict[str, Any]] = {"viewport": {"width": 390, "height": 844}}
LIGHT, DARK = "rgb(251, 250, 247)", "rgb(22, 24, 27)"
HERE: Final = ("--page", "127.0.0.1:0", "--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns")


@contextmanager
def two(folder: Path, *module: str) -> Iterator[tuple[Person, LocalNode]]:
    """Run two connected nodes, Anna's and Bo's. Anna's has had only inbound connections.

    `module` optionally names the Python module that starts Anna's node.
    """
    with ExitStack() as ends:
        anna = ends.enter_context(running_node(folder, "Anna", *module))
        bo = ends.enter_context(running_node(folder, "Bo")).node
        bo.post("/v1/join", {"address": anna.node.get("/v1/invite")["link"]})
        wait_for("both", lambda: anna.node.get("/v1/status")["chains"] == 2)
        yield anna, bo


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Person, LocalNode]]:
    with two(tmp_path_factory.mktemp("s"), "tests.browser.phones_on_loopback") as both:
        yield both


def open_settings(page: Page) -> None:
    for link in ("Profile", "Settings"):
        page.get_by_role("link", name=link, exact=True).click()


@contextmanager
def settings(browser: Browser, home: LocalNode, **options: Any) -> Iterator[Page]:
    """Open Settings, and assert afterwards that the node has not restarted."""
    with open_web_ui(browser, home, **PHONE, **options) as page:
        open_settings(page)
        yield page
    assert "the node is restarting" not in home.home.log_path.read_text()


def check_page(page: Page, name: str) -> None:
    """Assert that the page is accessible and fits. If SHOTS is set, save a screenshot there."""
    found = run_axe(page).response["violations"]
    assert [(one["id"], one["nodes"][0]["html"]) for one in found] == []
    assert page.evaluate("document.documentElement.scrollWidth") <= PHONE["viewport"]["width"]
    if folder := os.environ.get("SHOTS"):
        page.screenshot(path=f"{folder}/{name}.png", full_page=True)


def test_one_tap_switches_pages_commands_and_notifications_to_german(
    browser: Browser, pair: tuple[Person, LocalNode]
) -> None:
    (anna, _), bo = pair
    with settings(browser, anna) as page:
        check_page(page, "node")
        page.get_by_role("button", name="Deutsch").click()
        expect(page.get_by_role("heading", name="Einstellungen", exact=True)).to_be_visible()
        expect(page.get_by_role("button", name="Deutsch", pressed=True)).to_be_visible()
        check_page(page, "german")
        assert "läuft schon" in run_passby("--home", str(anna.home.path), "status").stdout
        (ladder,) = publish_listings(anna, listing_body("Leiter"))
        bo.wait_for_offer(ladder)
        bo.post("/v1/trades", {"lot": ladder})
        told = wait_for("the notice", lambda: anna.get("/v1/news")["notices"])
        assert told[0]["text"].startswith("Bo hat")
        assert "angefragt" in told[0]["text"]
        page.get_by_role("button", name="English").click()
        expect(page.get_by_role("heading", name="Settings")).to_be_visible()


@pytest.mark.long
def test_a_sellers_new_iban_reaches_the_buyer_of_an_already_confirmed_trade(
    browser: Browser, pair: tuple[Person, LocalNode]
) -> None:
    (anna, _), bo = pair
    (vase,) = publish_listings(anna, listing_body("Vase"))
    bo.wait_for_offer(vase)
    trade = bo.post("/v1/trades", {"lot": vase})["id"]
    anna.wait_for_trade(trade)
    anna.post(f"/v1/trades/{trade}/accept")
    bo.wait_for_state(trade, "CONFIRMED")
    with settings(browser, anna) as page:
        page.get_by_text("Bank account").first.click()
        field, save = page.get_by_label("Your IBAN"), page.locator("#money button")
        field.fill("NL91 ABNA 0417 1643 01")
        save.click()
        expect(page.get_by_role("alert")).to_contain_text(
            "Check the IBAN against your bank card or statement."
        )
        expect(field).to_have_value("NL91 ABNA 0417 1643 01")
        check_page(page, "wrong-iban")
        field.fill("nl91\N{NO-BREAK SPACE}abna 0417 1643 00")
        save.click()
        expect(page.get_by_text("Changes saved.")).to_be_in_viewport()
        check_page(page, "iban")
        wait_for("the account", lambda: "NL91ABNA0417164300" in str(bo.get(f"/v1/trades/{trade}")))


@pytest.mark.long
@pytest.mark.parametrize(("device", "chosen"), [("light", "Dark"), ("dark", "Light")])
def test_the_chosen_theme_overrides_the_system_theme(
    browser: Browser, pair: tuple[Person, LocalNode], device: str, chosen: str
) -> None:
    paper = {"light": LIGHT, "dark": DARK}
    with settings(browser, pair[0].node, color_scheme=device) as page:
        for button, theme in ((chosen, chosen.lower()), ("System", device)):
            page.get_by_role("button", name=button, exact=True).click()
            expect(page.get_by_role("button", name=button, pressed=True)).to_be_in_viewport()
            expect(page.locator("body")).to_have_css("background-color", paper[theme])
            check_page(page, f"{theme}-on-{device}")


def test_phone_access_is_turned_on_and_off_again(
    browser: Browser, pair: tuple[Person, LocalNode]
) -> None:
    with settings(browser, pair[0].node) as page, browser.new_context(**PHONE) as other:
        page.get_by_role("link", name="Connect a phone").click()
        page.get_by_role("button", name="Turn on phone access").click()
        page.get_by_label("Device name").fill("Anna’s phone")
        check_page(page, "phone")
        page.get_by_role("button", name="Show QR code").click()
        phone = other.new_page()
        phone.goto(page.get_by_label("Or open this link on the phone").input_value())
        expect(phone.get_by_role("link", name="Inbox")).to_be_visible()
        page.get_by_role("link", name="Done").click()
        expect(page.get_by_role("heading", name="Anna’s phone")).to_be_visible()
        page.get_by_role("link", name="Connect a phone").click()
        page.get_by_role("button", name="Turn off phone access").click()
        expect(page.get_by_role("heading", name="Signed-in devices")).to_be_visible()
        with pytest.raises(Error, match=r"ECONN|socket hang up"):
            other.request.get(phone.url)  # a reload would show the service worker's offline page


def download_backup(page: Page, folder: Path) -> Path:
    """Download a backup from Settings, and check that the page updates without a reload."""
    missing = page.get_by_role("heading", name="You don’t have a recent backup")
    expect(missing).to_be_visible()
    with page.expect_download() as download:
        page.get_by_role("link", name="Back up now").click()
    download.value.save_as(folder / download.value.suggested_filename)
    expect(missing).to_be_hidden()
    expect(page.locator("summary", has_text="Backups")).to_contain_text("Last backup:")
    return folder / download.value.suggested_filename


def restore_backup(page: Page, file: Path, words: str) -> None:
    page.get_by_label("Backup file").set_input_files(file)
    page.get_by_label("Your recovery phrase").fill(words)
    page.get_by_role("button", name="Restore backup").click()


def finish_restore(page: Page, *names: str) -> None:
    """Finish the restore by replacing the old computer, without retyping the recovery phrase."""
    expect(page.get_by_role("heading", name="Welcome back, Anna")).to_be_visible()
    page.get_by_role("button", name="Move them to this device").click()
    for name in names:
        expect(page.get_by_role("heading", name=name)).to_be_visible()
    check_page(page, "lost")
    page.get_by_role("button", name="Remove old device").click()
    expect(page.get_by_text("Your old device has been removed.")).to_be_visible()
    check_page(page, "taken-over")


def offers_at(home: LocalNode) -> dict[str, str]:
    return {one["name"]: one["author"] for one in home.get("/v1/book", own=0)["lots"]}


def test_a_backup_restores_a_lost_node_on_a_new_computer(browser: Browser, tmp_path: Path) -> None:
    with two(tmp_path) as ((anna, words), bo), ExitStack() as ends:
        publish_listings(anna, listing_body("Old bike"))
        with settings(browser, anna) as page:
            file = download_backup(page, tmp_path)
        # This listing is not in the backup, so only a peer has it.
        bo.wait_for_offer(*publish_listings(anna, listing_body("Lamp")))
        lost = anna.get("/v1/id")["author"]
        anna.kill()

        ends.callback(run_passby, "--home", str(tmp_path / "new"), "down")
        start = ends.enter_context(passby(tmp_path / "new", "start", *HERE))
        ends.callback(start.terminate)
        assert start.stdout
        page = ends.enter_context(browser.new_context(**PHONE, locale="en-GB")).new_page()
        page.set_default_timeout(TIMEOUT_MS)
        page.goto(re.findall(r"http://\S+", start.stdout.readline())[0])
        page.get_by_role("link", name="Restore my account").click()
        check_page(page, "begin-restore")
        page.get_by_label("No, not now").check()
        numbered = [f"{at}. {word.title()}," for at, word in enumerate(words.split(), 1)]
        restore_backup(page, file, " ".join([*numbered[:6], "7. Tomatoe", *numbered[7:]]))
        expect(page.get_by_role("alert")).to_contain_text("Word 7 (“tomatoe”) isn’t a valid")
        restore_backup(page, file, "\n".join(numbered))
        finish_restore(page, "Old bike", "Lamp")
        wait_for("both", lambda: len(now := offers_at(bo)) == 2 and lost not in now.values())


@pytest.mark.long
def test_restoring_a_backup_in_settings_replaces_a_running_nodes_data_and_keeps_the_old_ledger(
    browser: Browser, tmp_path: Path
) -> None:
    with two(tmp_path) as ((anna, words), bo), open_web_ui(browser, anna, **PHONE) as page:
        anna.post("/v1/things", {"things": [{"product": {"name": "Drill"}, "amount": 1}]})
        open_settings(page)
        file = download_backup(page, tmp_path)
        anna.post(f"/v1/things/{anna.get('/v1/things')['things'][0]['id']}/forget")
        bo.wait_for_offer(*publish_listings(anna, listing_body("Lamp")))
        before = anna.get("/v1/id")["author"]
        page.get_by_role("link", name="Restore a backup").click()
        restore_backup(page, Path(__file__), words)
        expect(page.get_by_role("alert")).to_contain_text("This file isn’t a passby backup.")
        check_page(page, "restore")
        restore_backup(page, file, words)
        check_page(page, "restored")
        finish_restore(page, "Lamp")
        page.get_by_role("main").get_by_role("link", name="Home").click()
        for link in ("Profile", "My items"):
            page.get_by_role("link", name=link, exact=True).click()
        expect(page.get_by_text("Drill")).to_be_visible()
        wait_for("the lamp", lambda: offers_at(bo).get("Lamp", before) != before)
        assert len(list(anna.home.path.glob("replaced-*/passby.db"))) == 1
