"""The pages that a browser saves for offline use."""

from __future__ import annotations

import json
import re
from typing import Any
from urllib.request import Request, urlopen

import pytest
from tests.node.web.browsers import Browser, publish_listing
from tests.node.web.http_client import open_sign_in_link

from passby.node.api.terms_snapshot import seen_in_lot
from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import wait_for

pytestmark = [pytest.mark.e2e, pytest.mark.long]


def _copy(browser: Browser) -> Any:
    return json.loads(browser.get("/offline/trades").page)


def test_a_loans_page_is_available_offline_from_acceptance_until_the_return(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = (browser.home for browser in browser_pair)
    lender, borrower = browser_pair[0], Browser(bo, "door")
    anna.post("/v1/settings", {"key": "place", "value": "<b>Elm Street 1</b>"})
    lot = publish_listing(lender, name="Drill", lent_s=3 * 24 * 3600, deposit_minor=2000)
    bo.wait_for_offer(lot)
    seen = seen_in_lot(bo.get(f"/v1/lots/{lot}"), 1, machine_clock())
    trade = bo.post("/v1/trades", {"lot": lot, "seen": seen})["id"]
    anna.wait_for_trade(trade)
    assert _copy(borrower)["trades"] == {}

    anna.post(f"/v1/trades/{trade}/accept")
    anna.post(f"/v1/trades/{trade}/say", {"text": "Ring twice."})
    wait_for("the message", lambda: "Ring twice." in _copy(borrower)["trades"].get(trade, ""))
    wait_for("the address", lambda: "&lt;b&gt;Elm Street 1" in _copy(borrower)["trades"][trade])
    assert bo.get("/v1/threads")["unread"], "saving a chat must not mark it as read"
    bo.wait_for_state(trade, "CONFIRMED")
    page, code = _copy(borrower)["trades"][trade], bo.get(f"/v1/trades/{trade}")["code"]
    assert re.findall(r">\d\. (\w+)<", page) == code.split()
    assert re.search("Deposit.*€20", page, re.DOTALL)
    assert re.search(r"today|tomorrow", page) is None
    assert "Save code" in _copy(lender)["trades"][trade]

    anna.post(f"/v1/trades/{trade}/handover", {"code": code})
    bo.wait_for_state(trade, "IN_CUSTODY")
    bo.post(f"/v1/trades/{trade}/receive")
    code = wait_for("the return code", lambda: anna.get(f"/v1/trades/{trade}")["return_code"])
    assert re.findall(r">\d\. (\w+)<", _copy(lender)["trades"][trade]) == code.split()
    assert re.search("Return time.*Return address", _copy(borrower)["trades"][trade], re.DOTALL)

    bo.post(f"/v1/trades/{trade}/return", {"code": code})
    assert _copy(borrower)["trades"] == {}
    assert borrower.get(f"/trade/{trade}/pickup").location == f"/trade/{trade}"


def test_the_offline_trades_route_returns_204_until_its_content_changes(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna = browser_pair[0]
    wait_for(
        "a quiet moment",
        lambda: anna.get("/offline/trades", have=_copy(anna)["version"]).status == 204,
    )
    version = _copy(anna)["version"]
    publish_listing(anna, name="Kite")
    wait_for("a new version", lambda: anna.get("/offline/trades", have=version).status == 200)


def test_private_pages_are_sent_with_no_store_but_offline_assets_are_cacheable(
    browser_pair: tuple[Browser, Browser],
) -> None:
    origin, cookie = open_sign_in_link(browser_pair[0].home.post("/v1/page")["link"])

    def cache_control(path: str) -> list[str]:
        with urlopen(Request(origin + path, headers={"Cookie": cookie})) as response:  # noqa: S310
            return list(response.headers.get_all("Cache-Control"))

    for path in ("/", "/messages", "/things", "/node", "/offline/trades"):
        assert cache_control(path) == ["no-store"]
    files = _copy(browser_pair[0])["files"]
    assert any(path.startswith("/static/style.css?v=") for path in files)
    assert all(cache_control(path) != ["no-store"] for path in files)
