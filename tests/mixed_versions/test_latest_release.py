"""Nodes of the latest releases and of the working tree, as real daemons over TCP."""

from __future__ import annotations

from contextlib import ExitStack, contextmanager
from copy import copy
from operator import itemgetter
from pathlib import Path
from typing import Any

import pytest
from tests.mixed_versions.audit_ledger import AuditResult, audit_ledger
from tests.mixed_versions.old_release_node import OldReleaseNode
from tests.mixed_versions.releases import Release
from tests.mixed_versions.test_previous_release import EGGS
from tests.node.cli.neighbours import Neighbour
from tests.node.web.browsers import CELL
from tests.polling import until
from tests.shell import run_passby

from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.node.home.initialize import create_home
from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e


def post(node: Client, path: str, **body: Any) -> Any:
    return node.call("POST", path, body=body)


def wait_until_listed(node: Client, path: str, text: str) -> None:
    wait_for(f"{text} in {path}", lambda: text in str(node.call("GET", path)))


def publish(seller: Client, name: str) -> str:
    return post(seller, "/v1/lots", lots=[EGGS | {"name": name}])["results"][0]["id"]


def wait_for_state(nodes: tuple[Client, ...], path: str, state: str) -> None:
    wait_for(state, lambda: all(node.call("GET", path)["state"] == state for node in nodes))


def sell(seller: Client, buyer: Client, name: str) -> str:
    """Complete a sale, including chat, payment and the buyer's review. Return the trade's path."""
    path = agree_on_sale(seller, buyer, name)
    complete_sale(seller, buyer, name, path)
    return path


def agree_on_sale(seller: Client, buyer: Client, name: str) -> str:
    """Publish a listing, ask about it, order it and accept. Return the trade's path."""
    lot = publish(seller, name)
    wait_until_listed(buyer, "/v1/book", lot)
    post(buyer, "/v1/questions", lot=lot, text=f"Any {name} left?")
    wait_until_listed(seller, "/v1/threads", f"Any {name} left?")
    trade = post(buyer, "/v1/trades", lot=lot, amount=6)["id"]
    wait_until_listed(seller, "/v1/trades", trade)
    path = f"/v1/trades/{trade}"
    post(seller, f"{path}/accept")
    wait_for_state((seller, buyer), path, "CONFIRMED")
    return path


def complete_sale(seller: Client, buyer: Client, name: str, path: str) -> None:
    post(seller, f"{path}/say", text=f"The {name} are ready")
    wait_until_listed(buyer, path, f"The {name} are ready")
    post(seller, f"{path}/handover", code=buyer.call("GET", path)["code"])
    wait_for_state((seller, buyer), path, "IN_CUSTODY")
    post(buyer, f"{path}/receive")
    wait_for_state((seller, buyer), path, "DELIVERED")
    post(seller, f"{path}/paid")
    wait_for_state((seller, buyer), path, "SETTLED")
    post(buyer, f"{path}/rate", stars=5, text=f"Fresh {name}")
    wait_until_listed(seller, "/v1/reviews", f"Fresh {name}")


def borrow_with_return_date(lender: Client, borrower: Client) -> None:
    """Assert that an older lender gets a proposed return date as text, and does not apply it."""
    loan = EGGS | {"name": "egg boiler", "lent_s": 3600}
    lot = post(lender, "/v1/lots", lots=[loan])["results"][0]["id"]
    wait_until_listed(borrower, "/v1/book", lot)
    trade = post(borrower, "/v1/trades", lot=lot, return_by_ms=machine_clock() + 10**9)["id"]
    path = f"/v1/trades/{trade}"
    wait_until_listed(lender, "/v1/trades", trade)
    wait_until_listed(lender, path, "Suggested return date")
    post(lender, f"{path}/accept")
    for node in (lender, borrower):
        wait_until_listed(node, path, "CONFIRMED")
    assert "This isn’t agreed yet" in borrower.call("GET", path)["view"]["notes"][0]
    post(lender, f"{path}/handover", code=borrower.call("GET", path)["code"])
    wait_until_listed(borrower, path, "IN_CUSTODY")
    (leg,) = borrower.call("GET", path)["legs"]
    assert leg["back_by_ms"] == leg["handed_over_ms"] + 3_600_000


@pytest.mark.long
async def test_both_versions_trade_exchange_messages_and_audit_each_other(
    release_c55145d3: Release, tmp_path: Path
) -> None:
    ann = Neighbour(tmp_path / "ann", "Ann", "52.375,4.884")
    bo = OldReleaseNode(release_c55145d3, tmp_path / "bo", "Bo", "52.377,4.884")
    home = Home.open(ann.path)
    new, old = Client(home, ""), bo.client
    async with bo.running():
        try:
            assert ann.up()[0] == 0
            post(new, "/v1/join", address=old.call("GET", "/v1/invite")["link"])
            sell(new, old, "duck eggs")
            sell(old, new, "quail eggs")
            borrow_with_return_date(old, new)
            for node in (new, old):
                assert [peer["score"] for peer in node.call("GET", "/v1/peers")["peers"]] == [0]
        finally:
            ann.code("down")
    assert not bo.logged_problems()
    # Each ledger has both chains. A release need not read the database of a later one.
    clean = AuditResult(chains=2, trades=3, exit_code=0, findings=[])
    assert release_c55145d3.audit(bo.ledger, machine_clock()) == clean
    assert audit_ledger(bo.ledger, machine_clock()) == clean
    assert audit_ledger(home.database_path, machine_clock()) == clean


def take_step(node, trade, step, **body):
    """POST a trade action such as `accept` to a node, retrying until it succeeds."""
    return until(lambda: post(node, f"/v1/trades/{trade}/{step}", **body))


def wait_until_all_show(nodes, trade, read, expected):
    until(lambda: all(read(node.call("GET", f"/v1/trades/{trade}")) == expected for node in nodes))


def discount_and_extend(lender, borrower, agent):
    """Lend a ladder for 40 EUR, extend it and take 10 EUR off. `agent` answers for the lender."""
    price = {"minor": 4000, "per_amount": 1, "currency": "EUR"}
    ladder = EGGS | {"name": "Ladder", "amount": 1, "price": price, "lent_s": 86_400}
    lot = post(lender, "/v1/lots", lots=[ladder])["results"][0]["id"]
    wait_until_listed(borrower, "/v1/book", lot)
    trade, nodes = post(borrower, "/v1/trades", lot=lot)["id"], (lender, borrower, agent)
    take_step(lender, trade, "accept")
    wait_until_all_show(nodes, trade, itemgetter("state"), "CONFIRMED")
    take_step(lender, trade, "handover", code=borrower.call("GET", f"/v1/trades/{trade}")["code"])
    wait_until_all_show(nodes, trade, itemgetter("state"), "IN_CUSTODY")
    until_ms = machine_clock() + 30 * 86_400_000
    take_step(borrower, trade, "later", until_ms=until_ms)
    take_step(borrower, trade, "issue", problem="damaged", remedy="discount", amount_minor=1000)
    wait_until_all_show(
        nodes, trade, lambda shown: bool(shown["day_asked"] and shown["issue"]), expected=True
    )
    take_step(agent, trade, "later")
    take_step(agent, trade, "accept-issue")
    wait_until_all_show(nodes, trade, lambda shown: shown["legs"][0]["back_by_ms"], until_ms)
    wait_until_all_show(
        nodes, trade, lambda shown: [debt["minor"] for debt in shown["debts"]], [3000]
    )
    take_step(lender, trade, "paid")
    take_step(agent, trade, "refund", amount_minor=500, text="Sorry")
    wait_until_all_show(nodes, trade, lambda shown: shown["legs"][0]["refunded_minor"], 500)


@pytest.fixture(params=["latest_release", pytest.param("release_c55145d3", marks=pytest.mark.long)])
def release(request):
    return request.getfixturevalue(request.param)


async def test_both_versions_agree_on_a_discount_and_a_loan_extension(release, tmp_path):
    bo = OldReleaseNode(release, tmp_path / "bo", "Bo", "52.377,4.884")
    async with bo.running():
        with two_devices(tmp_path) as (laptop, phone):
            old = bo.client
            post(laptop, "/v1/join", address=old.call("GET", "/v1/invite")["link"])
            discount_and_extend(old, laptop, old)
            discount_and_extend(laptop, old, laptop)
            discount_and_extend(laptop, old, phone)
            assert {peer["score"] for peer in old.call("GET", "/v1/peers")["peers"]} == {0}
            assert old.call("GET", "/v1/quotes")["bids"] == []
    assert not bo.logged_problems()


@contextmanager
def two_devices(folder):
    """Run two connected devices of Ann, and yield their clients."""
    config = Config(name="Ann", cell=CELL, mdns=False, page="off", listen=("/ip4/127.0.0.1/tcp/0",))
    with ExitStack() as stack:
        clients = []
        for name in ("laptop", "phone"):
            home, _ = create_home(folder / name, config, now_ms=machine_clock(), entropy=bytes(32))
            stack.callback(run_passby, "down", "--home", str(home.path))
            assert run_passby("up", "--detach", "--home", str(home.path)).returncode == 0
            clients.append(Client(home, ""))
        post(clients[1], "/v1/join", address=clients[0].call("GET", "/v1/id")["addresses"][0])
        yield clients


@pytest.mark.long
async def test_c55145d3_shows_an_item_graded_like_new_as_used_and_can_order_it(
    release_c55145d3, tmp_path
):
    ann = Neighbour(tmp_path / "ann", "Ann", "52.375,4.884")
    bo = OldReleaseNode(release_c55145d3, tmp_path / "bo", "Bo", "52.377,4.884")
    new, old = Client(Home.open(ann.path), ""), bo.client
    async with bo.running():
        try:
            assert ann.up()[0] == 0
            post(new, "/v1/join", address=old.call("GET", "/v1/invite")["link"])
            tent = EGGS | {"name": "Tent", "grade": "like_new"}
            lot = post(new, "/v1/lots", lots=[tent])["results"][0]["id"]
            wait_until_listed(old, "/v1/book", "Tent")
            assert old.call("GET", f"/v1/lots/{lot}")["condition"] == "used"
            trade = post(old, "/v1/trades", lot=lot, amount=6)["id"]
            take_step(new, trade, "accept")
            wait_until_all_show((new, old), trade, itemgetter("state"), "CONFIRMED")
        finally:
            ann.code("down")
    assert not bo.logged_problems()


def swap(seller: Client, buyer: Client, name: str) -> str:
    """Complete an even swap, which is always a public trade. Return the trade's path."""
    lot, given = publish(seller, name), publish(buyer, f"jam for {name}")
    wait_until_listed(buyer, "/v1/book", lot)
    trade = post(buyer, "/v1/trades", lot=lot, amount=6, given=[{"lot": given}], even=True)["id"]
    path, nodes = f"/v1/trades/{trade}", (seller, buyer)
    take_step(seller, trade, "accept")
    wait_for_state(nodes, path, "CONFIRMED")
    for giver, recipient in ((buyer, seller), (seller, buyer)):
        code = until(lambda recipient=recipient: recipient.call("GET", path)["code"])
        take_step(giver, trade, "handover", code=code)
    take_step(buyer, trade, "receive")
    wait_for_state(nodes, path, "SETTLED")
    return path


@contextmanager
def running(neighbour):
    """Run a daemon of the working tree, and yield its client."""
    try:
        assert neighbour.up()[0] == 0
        yield Client(Home.open(neighbour.path), "")
    finally:
        neighbour.down()


def assert_no_penalties(*nodes):
    for node in nodes:
        assert {peer["score"] for peer in node.call("GET", "/v1/peers")["peers"]} == {0}


async def test_private_and_public_trades_with_the_latest_release_work_in_both_directions(
    latest_release, tmp_path
):
    ann, cleo = (Neighbour(tmp_path / name, name, "52.375,4.884") for name in ("Ann", "Cleo"))
    bo, dan = (
        OldReleaseNode(latest_release, tmp_path / name, name, "52.377,4.884")
        for name in ("Bo", "Dan")
    )
    async with bo.running(), dan.running():
        with running(ann) as new, running(cleo) as new_bystander:
            old, bystanders = bo.client, (new_bystander, dan.client)
            for node in (new, *bystanders):
                post(node, "/v1/join", address=old.call("GET", "/v1/invite")["link"])
            for seller, buyer, name in ((new, old, "Bo"), (old, new, "Ann")):
                private = sell(seller, buyer, f"eggs for {name}")
                public = swap(seller, buyer, f"honey for {name}")
                assert seller.call("GET", private)["taker_name"] == name
                for node in bystanders:
                    for path, shown in ((private, "Private buyer"), (public, name)):
                        wait_until_listed(node, path, "'state': 'SETTLED'")
                        wait_until_listed(node, path, f"'taker_name': '{shown}'")
                    assert not node.call("GET", private)["legs"][0]["total_minor"]
            assert_no_penalties(new, old, *bystanders)
    assert not bo.logged_problems()
    assert not dan.logged_problems()
    # A release need not read the database of a later one.
    for ledger in (bo.ledger, dan.ledger):
        assert latest_release.audit(ledger, machine_clock())[1:] == (4, 0, [])
    for ledger in (bo.ledger, *(Home.open(node.path).database_path for node in (ann, cleo))):
        assert audit_ledger(ledger, machine_clock())[1:] == (4, 0, [])


async def test_a_node_of_the_latest_release_keeps_its_data_and_open_trades_when_it_is_upgraded(
    latest_release, tmp_path
):
    ann = Neighbour(tmp_path / "ann", "Ann", "52.375,4.884")
    bo = OldReleaseNode(latest_release, tmp_path / "bo", "Bo", "52.377,4.884")
    upgraded = copy(ann)
    upgraded.path = bo.home.path
    with running(ann) as partner:
        async with bo.running():
            old = bo.client
            post(old, "/v1/join", address=partner.call("GET", "/v1/invite")["link"])
            bought = agree_on_sale(partner, old, "duck eggs")
            sold = agree_on_sale(old, partner, "quail eggs")
            post(old, "/v1/places", name="Piano teacher", place="52.37,4.88")
            post(old, "/v1/wishes", lot=EGGS | {"side": "request", "name": "Goose eggs"})
            texts = {
                "/v1/id": old.call("GET", "/v1/id")["author"],
                "/v1/places": "Piano teacher",
                "/v1/wishes": "Goose eggs",
                bought: old.call("GET", bought)["code"],
                sold: "'taker_name': 'Ann'",
            }
            chats = [f"/v1/threads/{t['id']}" for t in old.call("GET", "/v1/threads")["threads"]]
        with running(upgraded) as new:
            for path, text in texts.items():
                assert text in str(new.call("GET", path))
            messages = str([new.call("GET", path) for path in chats])
            assert "Any duck eggs left?" in messages
            assert "Any quail eggs left?" in messages
            complete_sale(partner, new, "duck eggs", bought)
            complete_sale(new, partner, "quail eggs", sold)
            assert_no_penalties(new, partner)
    assert audit_ledger(bo.ledger, machine_clock())[1:] == (2, 0, [])
