"""Guests on a real host: setup, isolation, and recovery from restarts and crashes."""

from __future__ import annotations

import os
import re
import shutil
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.features.guest_hosting.conftest import Operator
from tests.node.features.guest_hosting.guest_browser import call, move_in, recover_account
from tests.node.features.neighbour_search.closed_server import closed_server
from tests.node.test_node_strangers import online
from tests.node.web.browsers import CELL, Browser, wait_for_listing
from tests.node.web.http_client import http_request
from tests.node.web.pages.test_chat_photos import camera_photo
from tests.shell import run_passby

from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.e2e


@pytest.fixture(autouse=True)
def _leave(ada: Operator) -> Iterator[None]:
    """Remove each test's guests, so that later restarts have fewer nodes to start."""
    yield
    for name in ada.guests.names():
        ada.guests.leave(name)  # skips the withdrawal, which takes seconds
        ada.guests.wake()
        ada.command("remove", name)


def offered(node: Client, name: str, times: int = 1) -> str:
    """Create free listings as a guest and return the id of the first."""
    price = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    lot = {"side": "offer", "name": name, "amount": 1, "unit": "H87", "price": price}
    made = node.call("POST", "/v1/lots", body={"lots": [lot] * times})
    return str(made["results"][0]["id"])


def test_a_signup_link_creates_one_guest_whose_only_peer_is_the_operators_node(
    ada: Operator,
) -> None:
    link = ada.command("add", "Marta", "--anyway")["link"]
    near, _ = call(f"{link}/places?text=Haarlem")
    assert near["places"][0]["name"] == "Haarlem"
    other, _ = call(f"{link}/device", {"certificate": "00", "name": "Marta"})
    assert other["error"]["message"] == "This is not a valid certificate."
    marta = move_in(link, "Marta K.", "Haarlem")
    again, _ = call(f"{link}/device")
    assert again["error"]["message"] == "This link has expired or has already been used."
    wait_for("her pages", lambda: "Marta K." in marta.get("/node").page)

    node = ada.node("Marta")
    wait_for("her mailbox", lambda: node.call("GET", "/v1/mailbox")["uses"])
    (peer,) = node.call("GET", "/v1/peers")["peers"]
    assert peer["addresses"] == [ada.address.partition("/p2p/")[0]]
    assert all(one.startswith("/ip4/127.") for one in node.call("GET", "/v1/id")["addresses"])
    author = node.call("GET", "/v1/id")["author"]
    assert author in {one["author"] for one in ada.get("/v1/vouches")["given"]}
    assert ada.command("list")["state"] == "up"


def test_a_session_opens_only_its_own_guests_pages(ada: Operator) -> None:
    ben, eva = ada.take("Ben"), ada.take("Eva")
    assert "Ben" in ben.get("/node").page
    assert "Eva" in eva.get("/node").page
    # Eva's session token under the name of Ben's cookie.
    name = ben.cookie.partition("=")[0]
    value = eva.cookie.partition("=")[2].partition(";")[0]
    assert http_request(ben.origin, "/", Cookie=f"{name}={value}").status == 401
    assert http_request(ben.origin, "/").status == 401
    # A form without a valid token does not reach his node.
    assert http_request(ben.origin, f"/enter/{name.removeprefix('passby-')}-x", {}).status == 401
    # Two guests share a browser: the one who signed in last is shown.
    added_again = run_passby("--home", str(ada.home.path), "community", "host", "add", "Ben")
    assert "Ben is already a guest" in added_again.stderr
    way_back = added_again.stdout.strip().removeprefix(ben.origin)
    both = http_request(ben.origin, way_back, Cookie=eva.cookie)
    assert both.status == 303
    assert "Ben" in http_request(ben.origin, "/node", Cookie=f"{eva.cookie}; {ben.cookie}").page
    # Eva creates a sign-in link for another browser.
    (link,) = re.findall(
        r'value="(http[^"]+/enter/[^"]+)"', eva.post("/node/phone", name="Tablet").page
    )
    assert http_request(ben.origin, link.removeprefix(ben.origin)).status == 303
    assert "Tablet" in eva.get("/node").page


def test_a_guest_cannot_use_operator_features(ada: Operator) -> None:
    kim = ada.take("Kim")
    assert "passby://join/" in kim.get("/invite").page  # the operator's address, without a vouch
    assert kim.get("/invite/code.svg").status == 403
    assert kim.post("/sensors/sources", address="file:/etc/passwd").status == 403
    assert kim.post("/join", address="/ip4/192.0.2.1/tcp/4411").status == 403
    assert http_request(kim.origin, "/", Cookie=kim.cookie, Host="192.0.2.1:80").status == 403
    lot = offered(ada.node("Kim"), "Lamp")
    refused = kim.post(f"/thing/{lot}/share").page
    assert "Ask your host to set up a web address." in refused
    assert "passby config" not in refused
    foreign = http_request(
        kim.origin, "/node/again", {}, Cookie=kim.cookie, Origin="https://other.example"
    )
    assert foreign.status == 403
    with closed_server() as server:
        node = ada.node("Kim")
        node.call("POST", "/v1/settings", body={"key": "discovery_servers", "value": server})
        assert kim.post("/discovery", public_discovery="yes").status >= 400
        kim.post("/node", public_discovery="true")
        assert node.call("GET", "/v1/discovery")["state"] == "off"
    for path in ("/", "/near", "/node"):
        assert "public discovery" not in kim.get(path).page.lower()


def test_a_killed_guest_node_restarts_without_affecting_the_others(ada: Operator) -> None:
    ada.take("Lea")
    ada.take("Tom")
    lea, tom = (ada.wait_for_guest(name) for name in ("Lea", "Tom"))
    os.kill(lea, signal.SIGKILL)
    assert ada.wait_for_guest("Lea", other_than=lea)
    assert ada.wait_for_guest("Tom") == tom
    left = ada.command("remove", "Lea")["left"]
    assert left.startswith(str(ada.guests.path))
    assert "Lea" not in ada.guests.names()


def test_a_trade_with_an_outside_peer_survives_a_host_restart(ada: Operator) -> None:
    nia, node = ada.take("Nia"), ada.node("Nia")
    wait_for("her mailbox", lambda: node.call("GET", "/v1/mailbox")["uses"])
    with pytest.raises(LocalError, match="at most 200 active listings"):
        offered(node, "Rocking horse", times=201)
    lot = offered(node, "Rocking horse")

    bo = LocalNode(ada.home.path.parent / "bo", "Bo", CELL, *free_ports(1), machine_clock())
    bo.start()
    try:
        bo.wait_until_up()
        bo.post("/v1/join", {"address": ada.get("/v1/invite")["link"]})
        browser = Browser(bo)
        trade = browser.post(f"{wait_for_listing(browser, lot)}/ask").location
        wait_for("the question", lambda: nia.get(trade).status == 200)
        assert nia.post(f"{trade}/yes", place="The blue door").status == 303

        ada.stop()  # as for an upgrade
        assert ada.guests.launcher() is None
        ada.start()
        ada.wait_until_up()
        bo.wait_for_state(trade.rpartition("/")[2], "CONFIRMED")
        launcher = wait_for("the host", ada.guests.launcher)
        ada.wait_for_guest("Nia")
        os.kill(launcher, signal.SIGKILL)
        wait_for("another host", lambda: ada.guests.launcher() not in {None, launcher})

        words = re.findall(r"<b>(\w+)</b>", browser.get(f"{trade}/words").page)
        hand_over = {"code": " ".join(words)}
        wait_for("her pages", lambda: nia.get(trade).status == 200)
        assert nia.post(f"{trade}/hand-over", **hand_over).status == 303
        wait_for("the thing", lambda: "Is everything OK?" in browser.read(trade))
        assert browser.post(f"{trade}/received").status == 303
        bo.wait_for_state(trade.rpartition("/")[2], "SETTLED")
    finally:
        bo.stop()


@pytest.mark.long
def test_a_guest_exchanges_chat_photos_with_a_neighbour(ada: Operator) -> None:
    pia, node = ada.take("Pia"), ada.node("Pia")
    wait_for("her mailbox", lambda: node.call("GET", "/v1/mailbox")["uses"])
    lot = offered(node, "Doll's house")
    cy = LocalNode(ada.home.path.parent / "cy", "Cy", CELL, *free_ports(1), machine_clock())
    with online(cy):
        cy.post("/v1/join", {"address": ada.get("/v1/invite")["link"]})
        cy.wait_for_offer(lot)
        photo = cy.client.call("POST", "/v1/chat-photos", body=camera_photo())["photo"]
        thread = cy.post("/v1/questions", {"lot": lot, "text": "", "photo": photo})["id"]
        wait_for("his photo", lambda: pia.get(f"/messages/photos/{photo}.jpg").status == 200)
        (chat,) = node.call("GET", "/v1/threads")["threads"]
        form = b'--end\r\nContent-Disposition: form-data; name="photo"; filename="a.jpg"\r\n\r\n'
        form += camera_photo() + b"\r\n--end--\r\n"
        headers = {"Content-Type": "multipart/form-data; boundary=end", "Cookie": pia.cookie}
        assert http_request(pia.origin, f"/messages/{chat['id']}", form, **headers).status == 303
        browser = Browser(cy)
        wait_for("her photo", lambda: "Photo from Pia" in browser.get(f"/messages/{thread}").page)


@pytest.mark.parametrize("neighbours_keep", ["the chain", "a copy"])
def test_a_guest_recovers_on_another_host_with_only_the_recovery_phrase(
    ada: Operator, tmp_path: Path, neighbours_keep: str
) -> None:
    eva = Operator(tmp_path / "eva")
    bo = LocalNode(tmp_path / "bo", "Bo", CELL, *free_ports(1), machine_clock())
    for each in (eva, bo):
        each.start()
    try:
        for each in (eva, bo):
            each.wait_until_up()
            each.post("/v1/join", {"address": ada.get("/v1/invite")["link"]})
        eva.wait_until_open()
        whom = "vouched" if neighbours_keep == "a copy" else "nobody"
        ada.post("/v1/mailbox/serve", {"whom": whom})
        ina = eva.take("Ina")
        lot = offered(eva.node("Ina"), "Rocking horse")
        browser = Browser(bo)
        trade = browser.post(f"{wait_for_listing(browser, lot)}/ask").location
        wait_for("the question", lambda: ina.get(trade).status == 200)
        assert ina.post(f"{trade}/yes", place="The blue door").status == 303
        bo.wait_for_state(trade.rpartition("/")[2], "CONFIRMED")
        device = eva.node("Ina").call("GET", "/v1/id")["author"]
        last = eva.node("Ina").call("GET", "/v1/ledger/log", query={"limit": 1})["entries"][0]
        wait_for(
            "all at Ada’s", lambda: last["id"] in str(ada.get("/v1/ledger/log", author=device))
        )
        if neighbours_keep == "a copy":
            kept = ada.home.backups_path / last["author"]
            wait_for("the copy", kept.exists)
        eva.stop()
        shutil.rmtree(eva.home.path)

        again = recover_account(ada.command("add", "Ina", "--anyway")["link"], ina.words)
        new = ada.node("Ina").call("GET", "/v1/id")["author"]
        # A backup also restores the keys to earlier messages.
        assert bool(ada.guests.home("Ina").former_box_seeds) == (neighbours_keep == "a copy")

        def agreed_anew() -> str | None:
            open_ones = bo.get("/v1/trades", state="open")["trades"]
            own = (one for one in open_ones if one["state"] == "CONFIRMED" and new in str(one))
            return next((str(one["id"]) for one in own), None)

        trade = f"/trade/{wait_for('the same with her new node', agreed_anew)}"
        code = " ".join(re.findall(r"<b>(\w+)</b>", browser.get(f"{trade}/words").page))
        wait_for("her page of it", lambda: again.get(trade).status == 200)
        assert again.post(f"{trade}/hand-over", code=code).status == 303
        wait_for("the thing", lambda: "Is everything OK?" in browser.read(trade))
    finally:
        eva.stop()
        bo.stop()


def test_guests_stay_up_while_the_operators_node_restarts(ada: Operator) -> None:
    ada.take("Pia")
    pia = ada.wait_for_guest("Pia")
    up_s = ada.get("/v1/status")["uptime_s"]
    ada.post("/v1/restart")
    wait_for("the operator's node", lambda: ada.is_younger_than(up_s))
    assert ada.wait_for_guest("Pia") == pia


def test_the_session_cookie_is_secure_behind_an_https_link(ada: Operator) -> None:
    before, here = ada.guests.launcher(), f"http://{ada.home.config().guests}"
    assert ada.command("on", "--link", "https://elm.example")["link"] == "https://elm.example"
    wait_for("another host", lambda: ada.guests.launcher() not in {None, before})
    link = ada.command("add", "Ria", "--anyway")["link"]
    assert link.startswith("https://elm.example/begin/")
    # A reverse proxy forwards the Host header that the browser sent.
    path = link.removeprefix("https://elm.example")
    wait_for("the first page", lambda: ada.is_answered(here))
    assert http_request(here, path, Host="elm.example").status == 200
    assert http_request(here, path, Host="elm.example:80").status == 403
    ria = move_in(here + path, "Ria", Host="elm.example", Origin="https://elm.example")
    assert ria.is_secure

    ada.wait_for_guest("Ria")
    node = ada.node("Ria")
    lot = offered(node, "Rocking horse")
    shared = node.call("POST", f"/v1/lots/{lot}/share", body={"on": True})["link"]
    seen_by_all = shared.removeprefix("https://elm.example")
    assert http_request(here, seen_by_all, Host="elm.example").status == 200
    wait_for("the horse", lambda: lot in str(ada.get("/v1/book", own=0)))
    ada.post("/v1/taken-down", {"lot": lot, "why": "It tips over."})
    assert http_request(here, seen_by_all, Host="elm.example").status == 404
    assert http_request(here, f"{seen_by_all}/ask", Host="elm.example").status == 404
    assert ada.command("off")["on"] is False
    wait_for("the end of the host", lambda: ada.guests.launcher() is None)
