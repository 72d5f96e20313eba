"""Revealing a private buyer's identity in the web app and the CLI, with real daemons."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any, cast

import pytest
from tests.node.cli.neighbours import Capture, Neighbour
from tests.node.cli.test_cli_two_devices import MACHINE, Three, three
from tests.node.web.browsers import Browser, page_text
from tests.node.web.every_state import listing_body, publish_listings, take_step, unconnected_nodes
from tests.polling import until
from tests.shell import run_passby

from passby.node.api.client import Client
from passby.node.home.data_directory import Home
from passby.node.lab.demo.local_cluster import LocalNode, wait_for

__all__ = ["three"]
pytestmark = [pytest.mark.e2e, pytest.mark.long]

WARNING = "would show everyone that you are the buyer"


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[list[LocalNode]]:
    with unconnected_nodes(tmp_path, "Anna", "Ben", "Dora") as started:
        for node in started[1:]:
            node.post("/v1/join", {"address": started[0].get("/v1/invite")["link"]})
        yield started


def _settled(seller: LocalNode, buyer: LocalNode, name: str) -> str:
    (offer,) = publish_listings(seller, listing_body(name))
    buyer.wait_for_offer(offer)
    trade: str = buyer.post("/v1/trades", {"lot": offer})["id"]
    for step in ("accept", "handover", "<receive", "paid"):
        take_step(seller, buyer, trade, step)
    buyer.wait_for_state(trade, "SETTLED")
    return trade


def test_a_review_reveals_a_private_buyer_only_if_the_reviewer_opts_in(
    nodes: list[LocalNode],
) -> None:
    seller, buyer, bystander = nodes
    sellers, buyers, others = map(Browser, nodes)
    seller_key, buyer_key = (node.get("/v1/id")["author"] for node in (seller, buyer))
    trade = _settled(seller, buyer, "Apples")
    form = buyers.get(f"/trade/{trade}")
    assert "Show my name" in page_text(form)
    assert 'name="reveal_buyer" value="1" aria' in form.page
    assert buyers.post(f"/trade/{trade}/rate", stars="2", text="Bruised").status == 303

    wait_for("the review", lambda: "Bruised" in others.read(f"/person/{seller_key}"))
    chain = bystander.get("/v1/reviews", author="Anna")["reviews"][0]["author"]
    profile = others.get(f"/person/{seller_key}")
    assert "Private buyer" in page_text(profile)
    assert "the buyer’s name isn’t shown" in page_text(profile)
    assert chain[:16] not in profile.page
    assert buyer_key[:16] not in profile.page
    for browser in (others, sellers, Browser(bystander, "look")):
        assert "Private buyer" not in browser.read("/people")
    for suffix in ("", "/said"):
        assert "not to a person" in others.read(f"/person/{chain}{suffix}")
        assert "Apples" not in others.read(f"/person/{buyer_key}{suffix}")
    shown = run_passby("--home", str(bystander.home.path), "neighbour", "show", "Anna")
    assert "1 sale to a private buyer." in shown.stdout
    assert "supplied other in" not in shown.stdout
    proof = ["ledger", "proof", trade, "--reveal", "--out", str(bystander.home.path / "no.proof")]
    assert "Ask one of them" in run_passby("--home", str(bystander.home.path), *proof).stderr

    rate = ["--home", str(seller.home.path), "trade", "rate", trade, "1", "--show-name"]
    refused = run_passby(*rate)
    assert (refused.returncode, "bought this from you" in refused.stderr) == (2, True)
    complaint = {"stars": "1", "text": "Rude", "reveal_buyer": "1"}
    question = sellers.post(f"/trade/{trade}/rate", **complaint)
    assert "Everyone will see that Ben bought this from you" in page_text(question)
    assert seller.get(f"/v1/trades/{trade}")["buyer_privacy"] == "private"
    assert sellers.post(f"/trade/{trade}/rate", **complaint, reveal_confirmed="1").status == 303
    wait_for("the complaint", lambda: "Rude" in others.read(f"/person/{buyer_key}"))
    assert "Private buyer" not in others.read(f"/person/{seller_key}")

    second = _settled(seller, buyer, "Pears")
    assert buyers.post(f"/trade/{second}/rate", stars="5", reveal_buyer="1").status == 303
    wait_for(
        "the named review",
        lambda: (
            [review["name"] for review in bystander.get("/v1/reviews", author="Anna")["reviews"]]
            == ["Ben", "Ben"]
        ),
    )
    assert "Show the buyer’s name" not in sellers.read(f"/trade/{second}")


class _Poster:
    """The part of `LocalNode` that a `Browser` needs."""

    def __init__(self, neighbour: Neighbour) -> None:
        self._client = Client(Home.open(neighbour.path), "")

    def post(self, path: str, body: Any) -> Any:
        return self._client.call("POST", path, body=body)


def test_a_replacement_device_warns_before_signing_steps_that_reveal_the_buyer(
    three: Three, capsys: Capture, tmp_path: Path
) -> None:
    laptop, phone, ben = three
    offer = ben.run_json(capsys, *MACHINE)["id"]
    until(lambda: laptop.code("book", offer) == 0)
    trade = laptop.run_json(capsys, "propose", offer)["id"]
    path = f"/v1/trades/{trade}"
    until(lambda: ben.code("accept", trade) == 0)
    code = until(lambda: laptop.get(path)["code"])
    until(lambda: ben.code("handover", trade, "--code", code) == 0)
    until(lambda: phone.code("trade", "show", trade) == 0 and phone.get(path)["role"] == "taker")
    lost = laptop.get("/v1/id")["author"]
    laptop.down()
    phone.run_json(capsys, "device", "seal", lost, "--words-file", str(tmp_path / "phone.words"))
    until(lambda: phone.get(path)["buyer_privacy"] == "no_trade_key")
    until(lambda: phone.get(path)["legs"][0]["handed_over"])

    assert WARNING in phone.run_failing(capsys, 4, "receive", trade, "--yes")
    assert WARNING in phone.run_failing(capsys, 4, "trade", "rate", trade, "5")
    browser = Browser(cast("LocalNode", _Poster(phone)))
    assert WARNING in page_text(browser.post(f"/trade/{trade}/received"))
    assert WARNING in page_text(browser.post(f"/trade/{trade}/rate", stars="5"))
    assert not phone.get(path)["legs"][0]["received"]
    assert phone.get(path)["kept_rating"] is None

    assert browser.post(f"/trade/{trade}/received", reveal_confirmed="1").status == 303
    phone.run_json(capsys, "trade", "rate", trade, "5", "--show-name")
    until(lambda: ben.get(path)["legs"][0]["received"])
    ben.run_json(capsys, "receive", trade, "--money")
    until(lambda: ben.get("/v1/reviews")["total"] == 1)
    assert not ben.get("/v1/reviews")["reviews"][0]["name_hidden"]

    ben.run_json(capsys, "trade", "rate", trade, "4")
    until(lambda: phone.get("/v1/reviews")["total"] == 1)
    reply = ["neighbour", "reviews", "--reply", trade, "Thanks"]
    assert WARNING in phone.run_failing(capsys, 4, *reply)
    assert WARNING in page_text(browser.post("/profile/reply", trade=trade, text="Thanks"))
    assert phone.run_json(capsys, *reply, "--show-name")["reply"]["text"] == "Thanks"
