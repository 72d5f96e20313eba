"""Running nodes, and browsers that are signed in to their web UI."""

from __future__ import annotations

import shutil
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final

from playwright.sync_api import (
    Browser,
    BrowserContext,
    ConsoleMessage,
    Page,
    Playwright,
    Response,
    expect,
)

from passby.geo.cells import cell_at, cell_text
from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

TIMEOUT_MS: Final = 60_000
"""A generous timeout for a busy machine. No browser test measures time."""
PLACES: Final = {"Anna": (52.375, 4.884), "Bo": (52.3761, 4.8862), "Cleo": (52.3755, 4.885)}


def chromium(playwright: Playwright, *arguments: str, notifications: bool = False) -> Browser:
    """Start the system's Chromium.

    Its headless shell is preferred, because it draws no windows, but it has no `notifications`.
    """
    shell = () if notifications else ("chromium-headless-shell",)
    names = (*shell, "chromium", "chromium-browser", "google-chrome")
    program = next(filter(None, map(shutil.which, names)), None)
    assert program, "Chromium is missing; `make test-deps` installs it"
    expect.set_options(timeout=TIMEOUT_MS)
    # An emulated GPU and V8's optimising compilers cost more than they save on short-lived pages.
    speed_flags = ("--disable-gpu", "--js-flags=--max-opt=1")
    return playwright.chromium.launch(executable_path=program, args=[*speed_flags, *arguments])


@contextmanager
def connected_nodes(folder: Path, *names: str) -> Iterator[list[LocalNode]]:
    """Run connected nodes for the duration of the block."""
    now_ms = time.time_ns() // 1_000_000
    with ExitStack() as ends:
        made = []
        for name, port in zip(names, free_ports(len(names)), strict=True):
            cell = cell_text(cell_at(*PLACES[name]))
            each = LocalNode(folder / name.lower(), name, cell, port, now_ms)
            # Use a fixed port, so that open pages keep working after a restart.
            (pages,) = free_ports(1)
            config = each.home.config_path
            config.write_text(with_value(config.read_text(), "page", f"127.0.0.1:{pages}"))
            each.start()
            ends.callback(each.stop)
            made.append(each)
        for each in made:
            each.wait_until_up()
        for each in made[1:]:
            each.post("/v1/join", {"address": made[0].get("/v1/invite")["link"]})
        wait_for("all", lambda: made[0].get("/v1/status")["chains"] == len(made))
        yield made


@contextmanager
def open_web_ui(browser: Browser, home: LocalNode, **options: Any) -> Iterator[Page]:
    """Open a node's web UI, as `passby node open` does.

    On exit, assert that the page had no script errors and made no non-local requests.
    """
    context: BrowserContext = browser.new_context(**{"locale": "en-GB", **options})
    context.set_default_timeout(TIMEOUT_MS)
    asked: list[str] = []
    context.on("request", lambda request: asked.append(request.url))
    faults: list[str] = []
    page = context.new_page()
    page.on("pageerror", lambda error: faults.append(str(error)))
    page.on(
        "console",
        lambda line: faults.append(_describe_message(line)) if _is_page_error(line) else None,
    )
    try:
        page.goto(home.post("/v1/page")["link"])
        yield page
    except BaseException:
        # On failure, print the page's text, because the browser is closed afterwards.
        print(page.url, page.locator("main").inner_text(), sep="\n")
        raise
    finally:
        context.close()
    local = ("http://127.0.0.1:", "data:", "blob:")
    assert [url for url in asked if not url.startswith(local)] == []
    assert faults == [], faults


def publish_listing(page: Page) -> None:
    """Publish the listing form. If its preview has timed out, the node asks for a review first."""
    button = page.get_by_role("button", name="Publish")
    live, review = page.get_by_text("Your listing is live."), page.get_by_text("Not published yet.")
    button.click()
    expect(live.or_(review)).to_be_visible()
    if not live.is_visible():
        button.click()
    expect(live).to_be_visible()


def discard_draft(page: Page) -> None:
    """Discard the draft that the open form has restored, and wait for the empty form."""
    with page.expect_navigation():
        page.get_by_role("button", name="Discard draft").click()


def _describe_message(line: ConsoleMessage) -> str:
    return f"{line.text} {line.location['url']}"


def _is_page_error(line: ConsoleMessage) -> bool:
    """Return whether a console message indicates a bug in the page.

    An unreachable node, a removed listing and a rejected form do not count.
    """
    # Chromium logs this if a page is left or closed while it fetches the service worker. The next
    # page registers the worker again.
    if line.text == "An unknown error occurred when fetching the script.":
        return False
    usual = ("net::ERR_", "Failed to fetch", "status of 410", "status of 422")
    return line.type == "error" and not any(text in line.text for text in usual)


def reload(page: Page) -> Response | None:
    """Reload a page once it has loaded. Chromium refuses to while it is swapping documents."""
    page.wait_for_load_state()
    return page.reload()
