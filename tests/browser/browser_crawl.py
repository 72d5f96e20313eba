"""Each kind of page in a real browser: scripts run, and errors appear next to their input."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterator
from urllib.parse import urljoin, urlsplit

import pytest
from playwright.sync_api import Browser, expect
from tests.browser.street import open_web_ui
from tests.node.web.every_state import populate, unconnected_nodes
from tests.node.web.read_page import route

from passby.node.lab.demo.local_cluster import LocalNode


@pytest.fixture(scope="module")
def anna(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LocalNode]:
    folder = tmp_path_factory.mktemp("c")
    with unconnected_nodes(folder, "Anna", "Bo", "Cleo") as homes:
        populate(homes, folder)
        yield homes[0]


@pytest.mark.long
def test_no_script_fails_on_any_kind_of_page(browser: Browser, anna: LocalNode) -> None:
    opened: set[str] = set()
    with open_web_ui(browser, anna, locale="de-DE") as page:
        waiting = deque([page.url])
        while waiting:
            page.goto(waiting.popleft())
            expect(page.locator("main")).to_be_visible()
            links = page.locator("a[href]:not([download])")
            found = links.evaluate_all("all => all.map((one) => one.href)")
            for address in dict.fromkeys(urljoin(page.url, one).partition("#")[0] for one in found):
                kind = route("GET", address)
                leads_here = urlsplit(address).netloc == urlsplit(page.url).netloc
                if not leads_here or kind in {"", "/node/copy"} or kind in opened:
                    continue
                opened.add(kind)
                waiting.append(address)
    assert len(opened) > 20, opened


@pytest.mark.parametrize("has_scripts", [True, False])
def test_a_form_error_is_shown_next_to_the_input(
    browser: Browser, anna: LocalNode, *, has_scripts: bool
) -> None:
    (oil,) = [
        one["id"]
        for one in anna.get("/v1/things")["things"]
        if (one["product"] or {}).get("name") == "Motoröl"
    ]
    with open_web_ui(browser, anna, java_script_enabled=has_scripts) as page:
        page.goto(urljoin(page.url, f"/at-home/{oil}"))
        page.get_by_text("Edit item").click()
        page.get_by_label("Tags").fill("winter, car")
        page.get_by_label("Best before").fill("2020-01-31")
        page.get_by_role("button", name="Save").last.click()
        refusal = page.get_by_role("alert").filter(has_text="in the past")
        expect(refusal).to_be_in_viewport()
        expect(page.get_by_label("Tags")).to_have_value("winter, car")
        page.get_by_label("Best before").fill("")
        page.get_by_role("button", name="Save").last.click()
        expect(page.get_by_role("status").filter(has_text="Changes saved.")).to_be_visible()
