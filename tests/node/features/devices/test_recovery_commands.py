"""A device is lost during a trade, and the restored device continues it from the CLI."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from tests.node.api.schema_check import check_response
from tests.node.cli.neighbours import Capture, Neighbour, join
from tests.polling import until
from tests.shell import run_passby

from passby.node.api.client import Client
from passby.node.home.data_directory import Home

pytestmark = [pytest.mark.e2e, pytest.mark.long]


class UninitialisedNode(Neighbour):
    """A `Neighbour` that skips `init`, so that a test can create or restore its data directory."""

    def __init__(self, path: Path) -> None:
        self.path = path


class Loss(NamedTuple):
    """The nodes, ids and recovery phrase file of the scenario in which a seller loses a device."""

    anna: Neighbour
    bo: Neighbour
    lost: str
    words: str
    drill: str
    trade: str


def run_json_in_subprocess(home: Neighbour, *words: str) -> Any:
    """Run a command in a subprocess and return its JSON output. Needs no `capsys`."""
    done = run_passby(*words, "--json", "--home", str(home.path))
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def back_up_and_restore(
    folder: Path, lost: Neighbour, neighbour: Neighbour
) -> tuple[Neighbour, str]:
    """Back up and stop a node. Return the restored node and the lost device's key."""
    again = UninitialisedNode(folder / "again")
    run_json_in_subprocess(lost, "backup", str(folder / "backup"))
    lost.down()
    from_backup = ["restore", str(folder / "backup"), "--words-file", str(folder / "words")]
    key: str = run_json_in_subprocess(again, *from_backup)["replaces"]
    assert again.up()[0] == 0
    join(neighbour, again)
    return again, key


def init_node(folder: Path, name: str) -> Neighbour:
    """Create a data directory, with its recovery phrase in the file `words` next to it."""
    listen = ["--listen", "/ip4/127.0.0.1/tcp/0", "--no-mdns", "--yes"]
    home = UninitialisedNode(folder / "first")
    made = run_json_in_subprocess(home, "init", "--at", "52.375,4.884", "--name", name, *listen)
    (folder / "words").write_text(made["words"])
    return home


def stop_nodes(*homes: Neighbour) -> None:
    for one in homes:
        if (one.path / "config.toml").exists():
            one.down()


@pytest.fixture(scope="module")
def loss(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Loss]:
    """Yield a scenario in which a seller agrees to a trade, loses her device and restores it."""
    folder = tmp_path_factory.mktemp("l")
    first = init_node(folder, "Anna")
    bo = Neighbour(folder / "b", "Bo", "52.377,4.884")
    try:
        for one in (first, bo):
            assert one.up()[0] == 0
        join(first, bo)
        tools = ["--category", "tools", "--price", "10EUR", "--amount", "3"]
        drill = run_json_in_subprocess(first, "offer", "Drill", *tools)["id"]
        until(lambda: bo.code("book", drill[:12]) == 0)
        trade = run_json_in_subprocess(bo, "propose", drill, "--amount", "1")["id"]
        until(lambda: first.code("accept", trade) == 0)
        until(lambda: run_json_in_subprocess(first, "trade", "show", trade)["state"] == "CONFIRMED")
        again, lost = back_up_and_restore(folder, first, bo)
        yield Loss(again, bo, lost, str(folder / "words"), drill, trade)
    finally:
        stop_nodes(first, UninitialisedNode(folder / "again"), bo)


def test_the_lost_devices_trades_and_listings_are_shown_as_the_users_own(
    loss: Loss, capsys: Capture
) -> None:
    anna, mark = loss.anna, loss.trade[:8]
    (trade,) = until(lambda: anna.run_json(capsys, "trade", "list")["trades"])
    assert (trade["id"], trade["role"], trade["state"]) == (loss.trade, "lister", "CONFIRMED")
    assert trade["other_device"] == loss.lost
    device = f"your other device {loss.lost[:8]}"
    for words in (["trade", "list"], ["trade", "show", mark], ["book", "--own"]):
        assert device in anna.run_text(capsys, *words)
    (lot,) = anna.run_json(capsys, "book", "--own")["lots"]
    assert (lot["id"], lot["own"], lot["other_device"]) == (loss.drill, False, True)


def test_trade_partners_can_still_exchange_messages_after_one_replaces_a_lost_device(
    loss: Loss, capsys: Capture
) -> None:
    anna, bo, mark = loss.anna, loss.bo, loss.trade[:8]
    until(lambda: anna.code("trade", "show", mark) == 0)
    anna.run_json(capsys, "say", mark, "my laptop is gone")
    until(lambda: "my laptop is gone" in bo.run_text(capsys, "trade", "show", mark))
    bo.run_json(capsys, "say", mark, "and the drill?")
    until(lambda: "and the drill?" in anna.run_text(capsys, "trade", "show", mark))


def test_the_take_over_command_moves_a_lost_devices_listings_and_trades_to_the_new_one(
    loss: Loss, capsys: Capture
) -> None:
    anna, bo, old = loss.anna, loss.bo, loss.lost[:12]
    assert "--yes" in anna.run_failing(capsys, 2, "device", "take-over", old)
    take_over = ["device", "take-over", old, "--yes", "--words-file", loss.words]
    left = Client(Home.open(anna.path), "").call("GET", f"/v1/devices/{loss.lost}/left")
    done = anna.run_json(capsys, *take_over)
    assert [lot["id"] for lot in left["lots"]] == [loss.drill]
    assert ([one["id"] for one in left["trades"]], left["sealed"]) == ([loss.trade], False)
    check_response("POST /v1/devices/{id}/take-over", done)
    assert [(lot["id"], lot["amount"]) for lot in done["lots"]] == [(loss.drill, 2)]
    assert done["trades"] == [{"id": loss.trade, "asked": True, "why": None}]

    # Bo's node renews the trade automatically and cancels the one with the lost device.
    def renewed() -> Any:
        found = bo.run_json(capsys, "trade", "list")["trades"]
        is_renewed = len(found) == 1 and found[0]["id"] != loss.trade
        return is_renewed and found[0]["state"] == "CONFIRMED" and found[0]

    trade = until(renewed)
    assert trade["legs"][0]["total_minor"] == 1000
    assert bo.run_json(capsys, "trade", "show", loss.trade)["state"] == "CANCELLED"

    # There is one listing, and both nodes know it by its original id.
    (lot,) = anna.run_json(capsys, "book", "--own")["lots"]
    assert (lot["id"], lot["own"], lot["remaining"], lot["reserved"]) == (loss.drill, True, 2, 1)
    seen = until(
        lambda: bo.code("book", loss.drill) == 0 and bo.run_json(capsys, "book", loss.drill)
    )
    assert seen["entry"] == lot["entry"]

    code = until(lambda: bo.run_json(capsys, "trade", "show", trade["id"])["code"])
    anna.run_json(capsys, "handover", trade["id"], "--code", code)
    # Taking over is idempotent: nothing is listed or requested twice.
    again = anna.run_json(capsys, *take_over)
    assert (again["lots"], len(anna.run_json(capsys, "book", "--own")["lots"])) == ([], 1)
    assert anna.run_json(capsys, "audit")["findings"] == []


def test_a_buyers_replacement_device_renews_the_trade_and_reimports_no_duplicate_listings(
    tmp_path: Path, capsys: Capture
) -> None:
    anna, lost = Neighbour(tmp_path / "a", "Anna", "52.377,4.884"), init_node(tmp_path, "Bo")
    stock = tmp_path / "stock.csv"
    stock.write_text("name,category,amount,price\nRye bread,food/bread,4,3EUR\n")
    try:
        for one in (anna, lost):
            assert one.up()[0] == 0
        join(anna, lost)
        saw = anna.run_json(capsys, "offer", "Saw", "--category", "tools", "--price", "5EUR")["id"]
        until(lambda: lost.code("book", saw) == 0)
        old = lost.run_json(capsys, "propose", saw)["id"]
        until(lambda: anna.code("accept", old) == 0)
        until(lambda: lost.run_json(capsys, "trade", "show", old)["state"] == "CONFIRMED")
        lost.run_json(capsys, "import", str(stock))
        (bread,) = lost.run_json(capsys, "book", "--own")["lots"]

        bo, key = back_up_and_restore(tmp_path, lost, anna)
        until(lambda: bo.run_json(capsys, "book", "--own")["lots"])
        assert f"passby device take-over {key[:12]}" in bo.run_failing(
            capsys, 4, "import", str(stock)
        )
        take_over = ["device", "take-over", key[:12], "--yes"]
        done = bo.run_json(capsys, *take_over, "--words-file", str(tmp_path / "words"))
        assert done["trades"] == [{"id": old, "asked": True, "why": None}]

        # The only saw was reserved for the lost device. Anna's node moves the reservation
        # automatically.
        def renewed() -> Any:
            found = anna.run_json(capsys, "trade", "list")["trades"]
            return [one["id"] for one in found if one["state"] == "CONFIRMED"] not in ([], [old])

        until(renewed)
        assert anna.run_json(capsys, "trade", "show", old)["state"] == "CANCELLED"
        bo.run_json(capsys, "import", str(stock))
        (again,) = bo.run_json(capsys, "book", "--own")["lots"]
        assert (again["id"], again["remaining"], again["own"]) == (bread["id"], 4, True)
        assert anna.run_json(capsys, "audit")["findings"] == []
    finally:
        stop_nodes(anna, lost, UninitialisedNode(tmp_path / "again"))


def test_the_new_device_confirms_payment_for_goods_the_lost_one_handed_over(
    tmp_path: Path, capsys: Capture
) -> None:
    lost, bo = init_node(tmp_path, "Anna"), Neighbour(tmp_path / "b", "Bo", "52.377,4.884")
    try:
        for one in (lost, bo):
            assert one.up()[0] == 0
        join(lost, bo)
        saw = lost.run_json(capsys, "offer", "Saw", "--category", "tools", "--price", "5EUR")["id"]
        until(lambda: bo.code("book", saw) == 0)
        trade = bo.run_json(capsys, "propose", saw)["id"]
        until(lambda: lost.code("accept", trade) == 0)
        code = until(lambda: bo.run_json(capsys, "trade", "show", trade)["code"])
        until(lambda: lost.run_json(capsys, "trade", "show", trade)["legs"][0]["committed"])
        lost.run_json(capsys, "handover", trade, "--code", code)
        until(lambda: bo.run_json(capsys, "trade", "show", trade)["legs"][0]["handed_over"])
        bo.run_json(capsys, "receive", trade)

        anna, key = back_up_and_restore(tmp_path, lost, bo)
        until(lambda: anna.code("trade", "show", trade) == 0)
        until(lambda: anna.run_json(capsys, "trade", "show", trade)["legs"][0]["received"])
        take_over = ["device", "take-over", key[:12], "--yes"]
        anna.run_json(capsys, *take_over, "--words-file", str(tmp_path / "words"))
        (step,) = anna.run_json(capsys, "trade", "show", trade)["your_turn"]
        assert step["command"] == f"passby receive {trade[:8]} --money"
        assert anna.run_json(capsys, "receive", trade, "--money")["state"] == "SETTLED"
        until(lambda: bo.run_json(capsys, "trade", "show", trade)["state"] == "SETTLED")
        for one in (anna, bo):
            assert one.run_json(capsys, "audit")["findings"] == []
    finally:
        stop_nodes(lost, bo, UninitialisedNode(tmp_path / "again"))


def test_an_item_lent_by_a_lost_device_is_returned_to_its_replacement(tmp_path: Path) -> None:
    first, bo = init_node(tmp_path, "Anna"), Neighbour(tmp_path / "b", "Bo", "52.377,4.884")
    try:
        for one in (first, bo):
            assert one.up()[0] == 0
        join(first, bo)
        lent = ["--category", "tools", "--price", "0", "--lend", "2d"]
        ladder = run_json_in_subprocess(first, "offer", "Ladder", *lent)["id"]
        until(lambda: bo.code("book", ladder[:12]) == 0)
        trade = run_json_in_subprocess(bo, "propose", ladder)["id"]
        until(lambda: first.code("accept", trade) == 0)
        code = until(lambda: run_json_in_subprocess(bo, "trade", "show", trade)["code"])
        until(lambda: first.code("handover", trade, "--code", code) == 0)
        until(lambda: bo.code("receive", trade) == 0)
        anna, lost = back_up_and_restore(tmp_path, first, bo)
        words = ["--words-file", str(tmp_path / "words")]
        run_json_in_subprocess(anna, "device", "take-over", lost[:12], "--yes", *words)
        (out,) = until(lambda: run_json_in_subprocess(anna, "trade", "list")["trades"])
        assert out["id"] == trade
        run_json_in_subprocess(bo, "return", trade, "--code", out["return_code"])
        back = until(lambda: run_json_in_subprocess(anna, "trade", "show", trade)["your_turn"])
        assert back[0]["command"] == f"passby putback {trade[:8]}"
        run_json_in_subprocess(anna, "putback", trade)
        (lot,) = run_json_in_subprocess(anna, "book", "--own")["lots"]
        assert (lot["id"], lot["own"], lot["remaining"]) == (ladder, True, 1)
        assert run_json_in_subprocess(anna, "trade", "list")["trades"] == []
    finally:
        stop_nodes(first, UninitialisedNode(tmp_path / "again"), bo)
