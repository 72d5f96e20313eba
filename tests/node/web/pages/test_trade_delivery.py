"""Sender, carrier and recipient of a delivery all see the same custody diagram."""

from __future__ import annotations

import re
import time
from pathlib import Path

import pytest
from tests.node.web.browsers import CELL, Browser, publish_listing, wait_for_listing

from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for

pytestmark = pytest.mark.e2e


def _picture(browser: Browser, trade: str) -> str:
    """Return the HTML of the trade page's diagram of who has the item, with its caption."""
    (drawn,) = re.findall(r'id="hands-says">(.*?</ol>)', browser.get(trade).page, re.DOTALL)
    return str(drawn)


def _hand_over(giver: Browser, receiver: Browser, trade: str) -> None:
    """Read the pickup code on the page of `receiver`, and submit it as `giver`."""
    wait_for("the words", lambda: "your pickup code" in receiver.read(trade))
    words = re.findall(r"<b>(\w+)</b>", receiver.get(f"{trade}/words").page)
    assert giver.post(f"{trade}/hand-over", code=" ".join(words)).status == 303


def test_sender_carrier_and_recipient_see_the_same_diagram_at_each_handover(
    browser_pair: tuple[Browser, Browser], tmp_path: Path
) -> None:
    anna, bo = browser_pair
    home = LocalNode(tmp_path / "c", "Cleo", CELL, *free_ports(1), time.time_ns() // 1_000_000)
    try:
        home.start()
        home.wait_until_up()
        home.post("/v1/join", {"address": anna.home.get("/v1/invite")["link"]})
        cleo = Browser(home)
        paint = publish_listing(anna, name="Wall paint")
        room = publish_listing(cleo, name="Room on my bike", category="carriage", carry_to=CELL)
        for one in (bo, cleo):
            wait_for_listing(one, paint)
        wait_for_listing(bo, room)
        asked = bo.home.post("/v1/trades", {"lot": paint, "carriers": [{"lot": room}]})["id"]
        trade, everybody = f"/trade/{asked}", (anna, cleo, bo)
        for one in (anna, cleo):
            one.home.wait_for_trade(asked)
        assert "Bo asked you to deliver “Wall paint”" in cleo.read(trade)
        for one in (anna, cleo):
            assert one.post(f"{trade}/yes", place="Elderstraat 14").status == 303

        def all_see(says: str) -> None:
            for one in everybody:
                wait_for(says, lambda one=one: says in one.read(trade))  # type: ignore[misc]
            assert len({_picture(one, trade) for one in everybody}) == 1

        all_see("Anna has the item and will hand it to Cleo.")
        wait_for("the door", lambda: "Pick up from Anna: Elderstraat 14" in cleo.read(trade))
        _hand_over(anna, cleo, trade)
        all_see("Cleo has the item and will hand it to Bo.")
        _hand_over(cleo, bo, trade)
        all_see("Bo has the item.")
    finally:
        home.stop()
