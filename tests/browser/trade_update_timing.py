"""Measure how soon a page shows what the other side of a trade has done.

    python -m tests.browser.trade_update_timing --tries 100

Two nodes trade, and both have the trade page open. Each try measures one step: how long it takes on
the acting node, and how long until the other side's page shows it. The scenarios are one tab, two
visible tabs, and a page whose script loads only after the step.
"""

from __future__ import annotations

import argparse
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from playwright.sync_api import Browser, Page, Route, sync_playwright
from tests.browser.street import chromium, connected_nodes, open_web_ui

from passby.node.lab.demo.local_cluster import LocalNode

WITHIN_S: Final = 3.0
WAYS: Final = ("one tab", "a second tab", "a page that still loads")
CODE: Final = "#pickup-code"
TOOK: Final = "button:has-text('Everything is OK')"
PAID: Final = ".stars"
RATED: Final = "p:has-text('’s review')"


class Try(NamedTuple):
    """The duration of a step, and the time until the other page showed it, in seconds."""

    step: str
    own_s: float
    shown_s: float


class Side:
    """One party, with the trade page open in each tab."""

    def __init__(self, home: LocalNode, page: Page, way: str) -> None:
        self.home = home
        self._origin = page.url.rstrip("/")
        self._loads = way == WAYS[2]
        self._tabs = [page, page.context.new_page()] if way == WAYS[1] else [page]

    def open(self, trade: str) -> None:
        """Show a trade in all tabs."""
        for tab in self._tabs:
            tab.goto(f"{self._origin}/trade/{trade}")

    def sees(self, step: str, take: Callable[[], object], shows: str) -> Try:
        """Call `take`, and measure the time until the selector `shows` matches in every tab."""
        for tab in self._tabs:
            assert not tab.locator(shows).count(), f"{shows} is there before {step}"
        with self._held_script():
            began_s = time.monotonic()
            take()
            own_s = time.monotonic() - began_s
        for tab in self._tabs:
            tab.locator(shows).first.wait_for()
        return Try(step, own_s, time.monotonic() - began_s)

    @contextmanager
    def _held_script(self) -> Iterator[None]:
        """Delay the live-update script of a loading page until the block ends."""
        if not self._loads:
            yield
            return
        (tab,) = self._tabs
        held: list[Route] = []
        tab.route("**/live.js?*", held.append)
        tab.reload(wait_until="commit")
        tab.locator(".steps").wait_for()
        yield
        for script in held:
            script.continue_()
        tab.unroute("**/live.js?*")


def trade_steps(anna: Side, bo: Side, lot: str) -> Iterator[Try]:
    """Run a trade to its end, yielding each step that the other side should see."""
    trade = bo.home.post("/v1/trades", {"lot": lot, "amount": 1})["id"]
    path = f"/v1/trades/{trade}"
    anna.home.wait_for_trade(trade)
    for side in (anna, bo):
        side.open(trade)
    yield bo.sees("accept", lambda: anna.home.post(f"{path}/accept"), CODE)
    code = {"code": bo.home.get(path)["code"]}
    yield bo.sees("handover", lambda: anna.home.post(f"{path}/handover", code), TOOK)
    bo.home.post(f"{path}/receive")
    yield bo.sees("paid", lambda: anna.home.post(f"{path}/paid"), PAID)
    yield anna.sees("rate", lambda: bo.home.post(f"{path}/rate", {"stars": 5}), RATED)


def measure(browser: Browser, homes: list[LocalNode], way: str, tries: int) -> int:
    """Measure `tries` steps in one scenario, and return the result of `report`."""
    anna_home, bo_home = homes
    price = {"minor": 100, "per_amount": 1, "currency": "EUR"}
    eggs = {"side": "offer", "name": "Eggs", "unit": "H87", "amount": tries, "price": price}
    lot = anna_home.post("/v1/lots", {"lots": [eggs]})["results"][0]["id"]
    bo_home.wait_for_offer(lot)
    found: list[Try] = []
    with open_web_ui(browser, anna_home) as anna_page, open_web_ui(browser, bo_home) as bo_page:
        anna, bo = Side(anna_home, anna_page, way), Side(bo_home, bo_page, way)
        while len(found) < tries:
            found += trade_steps(anna, bo, lot)
        return report(way, found[:tries])


def report(way: str, tries: list[Try]) -> int:
    """Print the timings, and return how many steps took longer than `WITHIN_S` to appear."""
    late = [one for one in tries if one.shown_s > WITHIN_S]
    own, shown = sorted(one.own_s for one in tries), sorted(one.shown_s for one in tries)
    print(
        f"{way}: {len(tries) - len(late)} of {len(tries)} within {WITHIN_S:g} s;"
        f" shown after {median(shown):.2f} s at the median, {shown[-1]:.2f} s at most;"
        f" the step itself took {median(own):.2f} s, {own[-1]:.2f} s at most",
        flush=True,
    )
    for one in late:
        print(f"  {one.step}: shown after {one.shown_s:.2f} s, of which itself {one.own_s:.2f} s")
    return len(late)


def main() -> int:
    """Run the benchmark. Return exit code 1 if a page was too slow to show a trade step."""
    asked = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    asked.add_argument("--tries", type=int, default=100, help="of each way")
    asked.add_argument("--way", choices=WAYS, action="append", help="only this one")
    said = asked.parse_args()
    late = 0
    with (
        TemporaryDirectory() as folder,
        sync_playwright() as playwright,
        connected_nodes(Path(folder), "Anna", "Bo") as homes,
    ):
        browser = chromium(playwright)
        for way in said.way or WAYS:
            late += measure(browser, homes, way, said.tries)
        browser.close()
    return 1 if late else 0


if __name__ == "__main__":
    sys.exit(main())
