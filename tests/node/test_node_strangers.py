"""Trades on real daemons, between people whose nodes do not run at the same time."""

from __future__ import annotations

import re
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta

import pytest
from PIL import Image
from tests.node.founding_story import ADDRESS, departure
from tests.node.test_node_founding_story import Terminal
from tests.node.web.browsers import Browser

from passby.geo.cells import cell_at, cell_text
from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.e2e

HOMES = {"Hub": (52.120, 5.079), "Sam": (52.118, 5.075), "Dana": (52.381, 4.637)}


@contextmanager
def online(node):
    node.start()
    try:
        node.wait_until_up()
        yield
    finally:
        exit_code = node.stop()
    assert exit_code == 0


def terminals(tmp_path, capsys, ports):
    for (name, at), port in zip(HOMES.items(), ports, strict=False):
        cell = cell_text(cell_at(*at))
        yield Terminal(LocalNode(tmp_path / name, name, cell, port, machine_clock()), capsys)


def test_users_who_are_never_online_together_trade_through_a_community_node(tmp_path, capsys):
    ports = free_ports(len(HOMES))
    hub, sam, dana = terminals(tmp_path, capsys, ports)
    Image.effect_noise((320, 240), 60).save(tmp_path / "bottle.png")
    expiry = (datetime.now(UTC) + timedelta(days=5)).date()

    def hub_has(step):
        def entries():
            with suppress(LocalError):  # the proposal has not arrived
                return hub.node.get(f"/v1/trades/{trade}")["entries"]

        wait_for(step, lambda: step in str(entries()))

    with online(hub.node):
        link = hub.node.post("/v1/street/link", {"addresses": [f"127.0.0.1:{ports[0]}"]})["link"]
        with online(sam.node):
            sam(f"join {link}")
            sam(f"config set place '{ADDRESS}'")
            price = f"--price '60EUR falling to 0 by {expiry}'"
            sam(f"sell 'brake fluid' {price} --photo {tmp_path}/bottle.png --yes")
            (lot,) = sam.node.get("/v1/book", own=1)["lots"]
            (stored_photo,) = sam.node.home.pictures_path.rglob("*.large*")
            original = stored_photo.read_bytes()[32:].decode(
                errors="replace"
            )  # the file starts with a hash
            held = hub.node.home.pictures_path
            wait_for("both sizes of the photo", lambda: len(list(held.glob("held-*/*"))) == 2)

        with online(dana.node):
            dana(f"join {link}")
            dana(f"route add --from home --to Utrecht --days daily --at {departure()}")
            dana("alert add brake fluid")
            dana.until("route pickups", "Sam")
            browser = Browser(dana.node)
            page = browser.get(f"/thing/{lot['id']}").page
            assert "A reply may take a day or more." in page
            photo = re.search(r"/pictures/\w+\.jpg", page)[0]
            wait_for("the photo", lambda: browser.get(photo).page == original)
            dana(f"message ask {lot['id']} 'Is it still sealed?'")
            dana("route request brake fluid --yes")
            (request,) = dana.node.get("/v1/trades")["trades"]
            trade = request["id"]
            assert request["legs"][0]["total_minor"] < lot["total_minor"] - 50
            dana.until("message list brake fluid", "(Stored for Sam): Is it still sealed?")
            assert "Stored for Sam. You can go offline." in browser.read(f"/trade/{trade}")
            hub_has("'propose'")

        with online(sam.node):
            sam.node.wait_for_trade(trade)
            wait_for("the question", lambda: "still sealed" in str(sam.node.get("/v1/threads")))
            sam(f"accept {trade}")
            sam(f"message send {trade} 'Opened last week.'")
            sam.until(f"trade show {trade}", "(Stored for Dana): Opened last week.")
            browser = Browser(sam.node)
            stored = "Stored for Dana. You can go offline."
            wait_for("the address", lambda: stored in browser.read(f"/trade/{trade}"))
            hub_has("'reserve'")

        with online(dana.node):
            for text in (ADDRESS, "Opened last week.", "your pickup code"):
                dana.until(f"trade show {trade}", text)
            dana.until("message list brake fluid", "(Delivered): Is it still sealed?")
            code = dana.node.get(f"/v1/trades/{trade}")["code"]
            assert "Show Sam your pickup code" in Browser(dana.node).read(f"/trade/{trade}")
            hub_has("'confirm'")

        with online(sam.node):
            sam.node.wait_for_state(trade, "CONFIRMED")
            sam(f"handover {trade} {code}")
            hub.node.wait_for_state(trade, "IN_CUSTODY")
            usage = hub.node.get("/v1/street")
            assert {person["name"] for person in usage["people"]} == {"Sam", "Dana"}
            assert usage["disk_bytes"] >= sum(file.stat().st_size for file in held.glob("held-*/*"))
    report = hub.node.audit()
    assert (report["exit"], report["findings"]) == (0, [])


@pytest.mark.long
def test_a_cancellation_is_shown_as_unsent_until_the_seller_comes_online(tmp_path, capsys):
    seller, buyer = terminals(tmp_path, capsys, free_ports(2))
    with online(buyer.node):
        with online(seller.node):
            buyer(f"join {seller.node.get('/v1/invite')['link']}")
            seller("sell kettle --price 5EUR --yes")
            wait_for("the offer", lambda: buyer.node.get("/v1/book")["lots"])
            buyer("buy kettle --yes")
            path = f"/v1/trades/{buyer.node.get('/v1/trades')['trades'][0]['id']}"
        assert "Only on this device" in buyer("trade cancel kettle --yes")
    with online(buyer.node):
        page = path.replace("/v1/trades", "/trade")
        assert "Only on this device" in Browser(buyer.node).read(page)
        with online(seller.node):
            wait_for("the step to be sent", lambda: buyer.node.get(path)["delivery"] is None)
