"""Refill subscriptions in the CLI, on real nodes: a maker, a buyer and a second-hand owner."""

from __future__ import annotations

import csv
import shlex
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from tests.node.bystanders import assert_records_hidden
from tests.node.cli.neighbours import (
    Capture,
    Neighbour,
    cli_error_lines,
    connected_pair,
    join,
    run_in_terminal,
)
from tests.polling import until
from tests.private_state import stored_bytes

from passby.ledger.reader_sqlite import SqliteReader
from passby.node.home.backup import Backup
from passby.node.home.data_directory import Home
from passby.node.trust.own_device_identity import Identity

pytestmark = pytest.mark.e2e

Trio = tuple[Neighbour, Neighbour, Neighbour]


@pytest.fixture
def people(tmp_path: Path) -> Iterator[Trio]:
    with connected_pair(tmp_path, "Ferit", "Mira") as (ferit, mira):
        jonas = Neighbour(tmp_path / "j", "Jonas", "52.376,4.884")
        try:
            assert jonas.up()[0] == 0
            join(mira, jonas)
            yield ferit, mira, jonas
        finally:
            jonas.down()


def hand_over(capsys: Capture, seller: Neighbour, buyer: Neighbour, trade: str) -> None:
    until(lambda: seller.code("accept", trade) == 0)
    for party in (seller, buyer):
        until(lambda: party.run_json(capsys, "trade", "show", trade)["state"] == "CONFIRMED")  # noqa: B023
    seller.run_json(
        capsys, "handover", trade, buyer.run_json(capsys, "trade", "show", trade)["code"]
    )


def assert_hidden(bystander: Neighbour, buyer: Neighbour, name: str, trade: str) -> None:
    theirs, home = Home.open(bystander.path), Home.open(buyer.path)
    identity = Identity(
        home.ledger_key(),
        name,
        home.certificate,
        home.certificate_salt,
        b"",
        box_seed=home.box_seed,
    )
    with (
        closing(SqliteReader.open(theirs.database_path)) as reader,
        closing(SqliteReader.open(home.database_path)) as buyer_reader,
    ):
        assert_records_hidden(reader, buyer_reader, identity, bytes.fromhex(trade))
    seen = bystander.get(f"/v1/trades/{trade}")
    (leg,) = seen["legs"]
    assert (seen["taker_name"], leg["total_minor"]) == ("Private buyer", None)


def test_a_second_hand_owner_can_subscribe_to_refills_order_them_and_cancel(
    people: Trio, capsys: Capture, tmp_path: Path
) -> None:
    ferit, mira, jonas = people

    def run(who: Neighbour, line: str) -> Any:
        return who.run_json(capsys, *shlex.split(line))

    def refill() -> Any:
        return next(iter(run(jonas, "refill")["refills"]), None)

    def notifications() -> list[str]:
        news = run(jonas, "news")["notices"]
        return [notice["text"] for notice in news if notice["kind"] in ("refill", "maker")]

    codes = tmp_path / "codes.csv"
    run(ferit, f"maker mint 10 bottles of 500 ml brake fluid --out {codes}")
    with codes.open(newline="") as file:
        mira.run_json(capsys, "thing", "add", next(csv.DictReader(file))["code"])
    lot = run(mira, "thing offer brake fluid for 4 euro")["id"]
    until(lambda: run(jonas, "find brake fluid")["lots"])
    hand_over(capsys, mira, jonas, run(jonas, f"buy {lot} --yes")["id"])
    until(lambda: run(jonas, "thing list")["things"])
    run(jonas, "thing add Volvo V70")
    run(jonas, "thing measure Volvo 128,000 km")

    assert "price and an interval" in ferit.run_failing(capsys, 2, "maker", "refill", "brake fluid")
    run(ferit, "maker notice offer 'Refill subscription: brake fluid for 12 euro every 15000 km'")
    until(notifications)
    assert "To cancel" in run_in_terminal(jonas, "refill subscribe", "")
    assert "reaches 143000 km" in refill()["text"]
    assert run(mira, "refill list")["refills"] == []
    run(ferit, "maker refill brake fluid --price 9.90 --every '20000 km'")
    until(lambda: refill()["price_minor"] == 990 and refill()["sources"])
    run(mira, "offer 400 ml brake fluid for 3 euro")
    until(lambda: len(refill()["sources"]) == 2)

    run(jonas, "refill mileage 143000 km")
    until(lambda: len(notifications()) == 2)
    jonas.down()
    assert jonas.up()[0] == 0
    until(lambda: len(refill()["sources"]) == 2)
    assert sorted(notifications()) == [
        "Ferit offers refills: brake fluid, 500 ml for €12, every 15000 km.",
        (
            "Time for a refill: brake fluid. Your Volvo V70 has covered 15000 km "
            "since the odometer showed 128000 km. "
            "Mira has 400 ml spare for €3. Ferit sells 500 ml for €9.90."
        ),
    ]
    assert "3.00 EUR from Mira" in jonas.run_failing(capsys, 2, "refill", "order")
    assert (
        "Only the seller sees your name"
        in cli_error_lines(jonas, capsys, "refill order --confirm 1EUR")[0]
    )
    assert jonas.code("refill", "order", "--maker", "--confirm", "9EUR") != 0
    assert refill()["state"] == "due"

    hint = next(line for line in jonas.run_text(capsys, "refill").splitlines() if "--maker" in line)
    trade = run(jonas, hint.replace("passby ", "", 1))["id"]
    assert refill()["trade"] == trade
    hand_over(capsys, ferit, jonas, trade)
    until(lambda: "reaches 158000 km" in refill()["text"])
    until(lambda: run(mira, f"trade show {trade}")["legs"][0]["handed_amount"])
    assert_hidden(mira, jonas, "Jonas", trade)

    backup = Backup.of(Home.open(jonas.path), (), 0)
    assert dict(backup.files)["refills.json"] == stored_bytes(jonas.path / "refills.json")
    run(jonas, "refill cancel brake fluid")
    assert refill()["state"] == "offered"
    run(ferit, "maker refill --stop brake fluid")
    until(lambda: refill() is None)
    assert run(ferit, "book --own")["lots"] == []
