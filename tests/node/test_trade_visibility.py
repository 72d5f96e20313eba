"""Privacy notices for buyers in the API, web app and CLI, and what non-parties see of a trade."""

from __future__ import annotations

import html
import io
import re
from collections.abc import Iterator

import click
import httpcore
import msgspec
import pytest
from tests.node.older_seller import OLDER
from tests.node.web.browsers import Browser, page_text
from tests.node.web.every_state import listing_body, publish_listings, unconnected_nodes
from tests.node.web.reviewed import COMPLAINT, badly_reviewed
from tests.polling import wait_for_chain

from passby.node.cli import run
from passby.node.cli.framework import Session
from passby.node.lab.demo.local_cluster import LocalNode, wait_for
from passby.protocol.errors import ChangedError

pytestmark = [pytest.mark.e2e, pytest.mark.long]

NOTICE = (
    "Only the seller sees your name and the price you agree on. The seller could pass them on."
    " The item, the times and the outcome of your request are public."
)
PUBLIC = "Everyone will see that you bought this"


@pytest.fixture(scope="module")
def nodes(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[LocalNode]]:
    with unconnected_nodes(tmp_path_factory.mktemp("v"), "Anna", "Ben", "Dora") as started:
        started[0].stop()
        started[0].start("tests.node.older_seller")
        started[0].wait_until_up()
        for node in started[1:]:
            node.post("/v1/join", {"address": started[0].get("/v1/invite")["link"]})
        yield started


def test_the_preview_and_the_forms_say_who_can_see_the_trade(nodes: list[LocalNode]) -> None:
    seller, buyer, _ = nodes
    (offer,) = publish_listings(seller, listing_body("Pears"))
    buyer.wait_for_offer(offer)
    assert buyer.get(f"/v1/lots/{offer}")["trade_visibility"] == "private"
    with httpcore.ConnectionPool(uds=str(buyer.home.socket_path)) as pool:
        response = pool.request(
            "POST",
            "http://localhost/v1/trades",
            headers={"Content-Type": "application/json"},
            content=msgspec.json.encode({"lot": offer, "seen": None}),
        )
    preview = msgspec.json.decode(response.content)["error"]
    assert (response.status, preview["trade_visibility"]) == (412, "private")
    assert NOTICE in preview["visibility_notice"]

    browser = Browser(buyer)
    page = browser.read(f"/thing/{offer}")
    assert page.index(NOTICE) < page.index("Send request")
    assert "Everyone will see" not in page
    assert "from the timing" not in page

    buyer.post("/v1/bids", {"lot": offer, "total_minor": 10, "amount": 1})
    wait_for("the bid", lambda: seller.get("/v1/quotes")["bids"])
    seller.post("/v1/quotes", {"about": offer, "lot": offer, "total_minor": 20, "amount": 1})
    wait_for("the quote", lambda: buyer.get("/v1/quotes")["quotes"])
    assert f"{NOTICE} Accept" in browser.read(f"/thing/{offer}")
    (thread,) = buyer.get("/v1/threads")["threads"]
    assert f"{NOTICE} Accept" in browser.read(f"/messages/{thread['id']}")


def test_a_third_party_sees_the_sellers_steps_of_a_private_purchase_but_not_the_buyers(
    nodes: list[LocalNode], capsys: pytest.CaptureFixture[str]
) -> None:
    seller, buyer, bystander = nodes
    trade = badly_reviewed(seller, buyer)
    for party in (seller, buyer):
        wait_for_chain(party, bystander)
    seller_key, buyer_key = (node.get("/v1/id")["author"] for node in (seller, buyer))
    for browser in (Browser(seller), Browser(buyer), Browser(seller, "door")):
        # The activity page shows the buyer's own chain, which has no step of a private purchase.
        assert "Apples" not in browser.read(f"/person/{buyer_key}/said")
        activity = browser.read(f"/person/{seller_key}/said")
        for step in ("Reserved", "Handed over", "Received payment for"):
            assert f"{step} Apples" in activity
        assert "☆ Apples" in browser.read(f"/person/{seller_key}")
    assert "☆ Apples" not in Browser(buyer, "look").read(f"/person/{seller_key}")

    browser = Browser(bystander)
    assert "Apples" not in browser.read(f"/person/{buyer_key}/said")
    activity = browser.read(f"/person/{seller_key}/said")
    assert activity.count("Apples") == activity.count("Listed Apples") == 1
    wait_for("the review", lambda: COMPLAINT in browser.read(f"/person/{seller_key}"))
    assert "☆ Apples" not in browser.read(f"/person/{seller_key}")
    for suffix in ("", "/words", "/pickup"):
        assert "You aren’t part of this trade" in page_text(browser.get(f"/trade/{trade}{suffix}"))

    assert run(["neighbour", "show", "Ben", "--home", str(bystander.home.path)]) == 0
    assert "no finished sales or public purchases by Ben" in capsys.readouterr().out
    for party in (seller, buyer):
        audit = Browser(party).read("/audit", author=buyer_key[:12])
        assert audit.index("Private purchases") < audit.index("Requested Apples")
    assert "Requested Apples" not in Browser(buyer).read("/audit", purchases="15")
    assert "Records signed by Dora" in browser.read("/audit")
    assert "Apples" not in browser.read("/audit", author=buyer_key[:12])
    assert "Handed over Apples" in browser.read("/audit", author=seller_key[:12])
    assert 400 <= browser.get("/audit", author="no such device").status < 500
    assert Browser(bystander, "door").get("/audit").status == 403


def _offered(nodes: list[LocalNode], name: str) -> str:
    (offer,) = publish_listings(nodes[0], listing_body(name))
    nodes[1].wait_for_offer(offer)
    return offer


def _turn_public(nodes: list[LocalNode], offer: str) -> None:
    nodes[0].post(f"/v1/lots/{offer}/edit", {"changes": {"text": OLDER}})
    wait_for("the edit", lambda: nodes[1].get(f"/v1/lots/{offer}")["trade_visibility"] == "public")


def _requests(buyer: LocalNode, offer: str) -> list[str]:
    trades = buyer.get("/v1/trades")["trades"]
    return [trade["id"] for trade in trades if trade["legs"][0]["first"] == offer]


def _hidden_fields(browser: Browser, path: str, action: str) -> dict[str, str]:
    page = browser.get(path).page
    form = page[page.index(f'{action}"') :].partition("</form>")[0]
    fields = re.findall(r'type="hidden" name="(\w+)" value="([^"]*)"', form)
    return {name: html.unescape(value) for name, value in fields if name != "seen"}


def test_the_api_refuses_a_public_purchase_only_if_the_caller_requires_privacy(
    nodes: list[LocalNode],
) -> None:
    buyer, offer = nodes[1], _offered(nodes, "Plums")
    _turn_public(nodes, offer)
    with pytest.raises(ChangedError, match=PUBLIC):
        buyer.post("/v1/trades", {"lot": offer, "only_private": True})
    assert _requests(buyer, offer) == []
    trade = buyer.post("/v1/trades", {"lot": offer})["id"]
    assert buyer.get(f"/v1/trades/{trade}")["buyer_privacy"] == "public"


def test_the_request_form_makes_a_public_purchase_only_after_showing_the_privacy_warning(
    nodes: list[LocalNode],
) -> None:
    buyer, offer = nodes[1], _offered(nodes, "Quinces")
    browser, path = Browser(buyer), f"/thing/{offer}"
    stale = _hidden_fields(browser, path, "/ask")
    _turn_public(nodes, offer)
    refused = browser.post(f"{path}/ask", **stale)
    assert (refused.status, PUBLIC in page_text(refused)) == (409, True)
    assert _requests(buyer, offer) == []
    browser.post(f"{path}/ask", **_hidden_fields(browser, path, "/ask"))
    assert len(_requests(buyer, offer)) == 1


def test_accepting_a_quote_makes_a_public_purchase_only_after_showing_the_privacy_warning(
    nodes: list[LocalNode],
) -> None:
    (seller, buyer, _), offer = nodes, _offered(nodes, "Cherries")
    _turn_public(nodes, offer)
    buyer.post("/v1/bids", {"lot": offer, "total_minor": 10, "amount": 1})
    (bid,) = wait_for("the bid", lambda: seller.get("/v1/price-offers", lot=offer)["offers"])
    seller.post(f"/v1/price-offers/{bid['id']}/counter", {"total_minor": 20})
    (quote,) = wait_for(
        "the quote",
        lambda: [
            one for one in buyer.get("/v1/price-offers", lot=offer)["offers"] if one["your_turn"]
        ],
    )
    browser, path, accept = Browser(buyer), f"/thing/{offer}", f"/price-offers/{quote['id']}/accept"
    assert PUBLIC in page_text(browser.post(accept, back=path))
    assert PUBLIC in page_text(browser.post(f"{path}/take", quote=quote["id"]))
    assert _requests(buyer, offer) == []
    browser.post(accept, **_hidden_fields(browser, path, accept))
    assert len(_requests(buyer, offer)) == 1


@pytest.mark.parametrize(("name", "agrees"), [("Melon", True), ("Onions", False)])
def test_buy_asks_again_if_the_purchase_becomes_public_during_the_confirmation_prompt(
    nodes: list[LocalNode],
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    name: str,
    *,
    agrees: bool,
) -> None:
    buyer, offer, questions = nodes[1], _offered(nodes, name), []

    def confirm(question: str, **_options: object) -> bool:
        questions.append(question)
        if len(questions) == 1:
            assert NOTICE in capsys.readouterr().err
            _turn_public(nodes, offer)
        elif not agrees:
            raise click.Abort
        return True

    monkeypatch.setattr(Session, "can_ask", True)
    monkeypatch.setattr(click, "confirm", confirm)
    run(["buy", offer, "--home", str(buyer.home.path)])
    assert capsys.readouterr().err.count(PUBLIC) == 1
    assert questions[1] == "Send this request anyway?"
    assert len(_requests(buyer, offer)) == agrees


def test_trade_propose_asks_for_confirmation_on_a_terminal_before_a_public_purchase(
    nodes: list[LocalNode], monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    (offer,) = publish_listings(nodes[0], listing_body("Leeks", text=OLDER))
    nodes[1].wait_for_offer(offer)
    command = ["trade", "propose", offer, "--home", str(nodes[1].home.path)]
    with monkeypatch.context() as patch:
        patch.setattr(Session, "can_ask", True)
        patch.setattr("sys.stdin", io.StringIO("n\n"))
        assert run(command) != 0
    assert PUBLIC in capsys.readouterr().err
    assert _requests(nodes[1], offer) == []
    assert run(command) == 0
    assert len(_requests(nodes[1], offer)) == 1
