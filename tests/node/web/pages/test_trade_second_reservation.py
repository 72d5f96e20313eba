"""A stranger gets a second reservation only if the seller accepts it by hand."""

import io

import pytest
from tests.node.web.browsers import publish_listing
from tests.node.web.read_page import Page

from passby.node.cli import run
from passby.node.cli.framework import Session
from passby.node.lab.demo.local_cluster import wait_for
from passby.protocol.errors import LocalError

pytestmark = [pytest.mark.e2e, pytest.mark.long]
NOTE = "Bo already has a reservation with you"


def request(anna, bo, name):
    lot = publish_listing(anna, name=name)
    bo.home.wait_for_offer(lot)
    trade = bo.home.post("/v1/trades", {"lot": lot})["id"]
    wait_for("the request", lambda: "Accept Bo’s request?" in anna.read(f"/trade/{trade}"))
    return trade


@pytest.fixture(scope="module")
def strangers(browser_pair):
    anna, bo = browser_pair
    bo_key = bo.home.get("/v1/id")["author"]
    anna.home.post("/v1/vouches", {"author": bo_key, "stands": False})  # undo the invite's vouch
    assert anna.post(f"/trade/{request(anna, bo, 'Chairs')}/yes").status == 303
    return browser_pair


@pytest.mark.parametrize("is_queued", [False, True])
def test_the_trade_page_warns_of_a_strangers_second_reservation_and_lets_the_seller_accept(
    strangers, is_queued
):
    anna, bo = strangers
    trade = request(anna, bo, f"Apples {is_queued}")
    with pytest.raises(LocalError, match="one reservation at a time"):
        anna.home.post(f"/v1/trades/{trade}/accept")
    if is_queued:
        anna.home.post(f"/v1/trades/{trade}/queue")
    path = f"/trade/{trade}"
    assert NOTE in anna.read(path)
    assert "Add to waiting list" not in anna.read(path)
    assert "as soon as the item is available" not in anna.read(path)
    page = anna.get(path).page
    form = next(form for form in Page(path, page).forms if "allow_second" in str(form.fields))
    assert f'formaction="{path}/yes"' in page
    assert anna.post(f"{path}/yes", **{f.name: f.value for f in form.fields}).status == 303
    bo.home.wait_for_state(trade, "CONFIRMED")


def test_the_cli_accepts_a_strangers_second_reservation_only_after_a_terminal_prompt(
    strangers, capsys, monkeypatch
):
    anna, bo = strangers
    trade = request(anna, bo, "Pears")
    command = ["trade", "accept", trade, "--home", str(anna.home.home.path)]
    assert run(command) != 0
    assert "one reservation at a time" in capsys.readouterr().err
    monkeypatch.setattr(Session, "can_ask", True)
    monkeypatch.setattr("sys.stdin", io.StringIO("y\n\n"))
    assert run(command) == 0
    assert "already has a reservation with you" in capsys.readouterr().out
    bo.home.wait_for_state(trade, "CONFIRMED")
