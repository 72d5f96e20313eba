"""Recounting a listing's stock uses the signed entries, not the cached total."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable

import pytest
from tests.node.web.browsers import Browser, publish_listing, wait_for_listing

from passby.ledger.store_types import id8
from passby.node.lab.demo.local_cluster import wait_for
from passby.protocol.entry import entry_id
from passby.protocol.keys import SIGNATURE_BYTES

pytestmark = pytest.mark.e2e


def _tamper(browser: Browser, change: Callable[[sqlite3.Connection], None]) -> Browser:
    """Change a node's ledger while it is stopped, and start it without self-repair."""
    browser.home.stop()
    ledger = sqlite3.connect(browser.home.home.database_path)
    with ledger:
        change(ledger)
    ledger.close()
    browser.home.start("tests.node.web.without_self_repair")
    browser.home.wait_until_up()
    return Browser(browser.home)


def _repair(browser: Browser) -> Browser:
    """Restart a node with self-repair, and wait until its first scan has ended."""
    node = browser.home
    node.stop()
    node.start()
    node.wait_until_up()
    wait_for("the scan", lambda: node.get("/v1/repairs/ledger")["scanned_ms"])
    return Browser(node)


def _falsify_cached_stock(ledger: sqlite3.Connection) -> None:
    """Falsify the listing's cached stock to 900 ml, leaving its signed entries intact."""
    assert ledger.execute("UPDATE lots SET remaining = 900 WHERE remaining = 746").rowcount == 1


def _forge_signed_stock(ledger: sqlite3.Connection) -> None:
    """Forge the signed entry and its index, so that the database looks consistent."""
    ((place, raw),) = ledger.execute("SELECT place, raw FROM entries WHERE instr(raw, x'CD02EA')")
    forged = raw.replace((746).to_bytes(2, "big"), (900).to_bytes(2, "big"))
    found = id8(entry_id(forged[SIGNATURE_BYTES:]))
    ledger.execute("UPDATE entries SET raw = ?, id8 = ? WHERE place = ?", (forged, found, place))


@pytest.mark.long
def test_a_recount_verifies_the_stock_and_detects_a_tampered_ledger(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    path = wait_for_listing(bo, publish_listing(anna, name="Brake fluid", unit="MLT", amount=946))
    trade = bo.post(f"{path}/ask", amount="200").location
    anna.home.wait_for_trade(trade.rpartition("/")[2])
    anna.post(f"{trade}/yes")
    wait_for("the amount", lambda: "746 ml left" in bo.read(path))
    assert "Reserved" not in bo.read(path)
    for browser in browser_pair:
        counted = browser.read(path, count="again")
        assert "Listed" in counted
        assert "200 ml Available 746 ml Verified just now from 2 signatures." in counted
    bo = _tamper(bo, _falsify_cached_stock)
    wait_for("the false sum", lambda: "900 ml left" in bo.read(path))
    counted = bo.read(path, count="again")
    assert "The quantity shown (900 ml) doesn’t match Anna’s signed records" in counted
    assert "Available 746 ml Verified just now" in counted
    bo = _repair(bo)
    wait_for("the repaired sum", lambda: "746 ml left" in bo.read(path))
    counted = bo.read(path, count="again")
    assert "The quantity shown" not in counted
    assert "Available 746 ml Verified just now" in counted
    bo = _tamper(bo, _forge_signed_stock)
    counted = bo.read(path, count="again")
    assert "the data on this device doesn’t match Anna’s signed records" in counted
    assert "Verified just now" not in counted
