"""Trade steps typed as free text: rescheduling, accepting, bidding and reminding."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.node.cli.neighbours import (
    Capture,
    Pair,
    cli_error_lines,
    cli_output,
    connected_pair,
    wait_for_listing,
)
from tests.polling import until

from passby.node.cli import run

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    with connected_pair(tmp_path_factory.mktemp("p"), "Eva", "Ida") as both:
        yield both


def test_asking_for_another_day_does_not_cancel_the_trade(pair: Pair, capsys: Capture) -> None:
    eva, ida = pair
    cli_output(eva, capsys, "lend pressure washer for 3 days")
    wait_for_listing(ida, capsys, "pressure washer")
    cli_output(ida, capsys, "buy pressure washer --yes")
    until(lambda: "pressure washer" in cli_output(eva, capsys, "trades"))
    assert ": pressure washer to Ida" in cli_output(eva, capsys, "answer ida yes")
    until(lambda: ida.run_json(capsys, "trade", "show")["legs"][0]["committed"])
    said = cli_output(ida, capsys, "cancel the pressure washer, I am ill, can we do another day")
    assert "Can we arrange another day for “pressure washer”? I am ill" in said
    assert "The trade is still on" in said
    for typed in (
        "move the pressure washer to sunday",
        "come for the pressure washer friday at 6 instead",
        "cancel the pressure washer, can we do saturday",
    ):
        assert "you proposed" in cli_output(ida, capsys, typed), typed
    assert not ida.run_json(capsys, "trade", "show")["called_off"]
    assert "Sent to Eva" in cli_output(ida, capsys, "remind eva to bring back the pressure washer")
    assert "already" in cli_error_lines(ida, capsys, "remind eva about the pressure washer")[0]


def test_a_bid_is_sent_and_the_resulting_quote_is_accepted(pair: Pair, capsys: Capture) -> None:
    eva, ida = pair
    for thing in ("bicycle", "lawn mower"):
        cli_output(eva, capsys, f"sell {thing} for 100 euro")
        wait_for_listing(ida, capsys, thing)
    assert "You offered Eva 30.00 EUR" in cli_output(
        ida, capsys, "offer 30 euro for the lawn mower"
    )
    cli_output(ida, capsys, "take the bicycle for 60 euro")
    for thing, typed in (("bicycle", "take the bicycle for 70 euro"), ("lawn mower", "buy")):
        until(lambda thing=thing: thing in cli_output(eva, capsys, "prices"))
        cli_output(eva, capsys, f"quote {thing} 70 euro")
        until(
            lambda thing=thing: f"quotes 70.00 EUR for {thing}" in cli_output(ida, capsys, "prices")
        )
        assert "from Eva for 70.00 EUR" in cli_output(ida, capsys, typed)
        until(lambda thing=thing: thing not in cli_output(ida, capsys, "prices"))


def test_a_sentence_acts_on_a_trade_only_if_the_trade_is_unambiguous(
    pair: Pair, capsys: Capture
) -> None:
    eva, ida = pair
    for thing in ("walnuts", "tent"):
        cli_output(eva, capsys, f"give {thing}")
        wait_for_listing(ida, capsys, thing)
        cli_output(ida, capsys, f"buy {thing} --yes")
        until(lambda thing=thing: thing in cli_output(eva, capsys, "trades"))
        cli_output(eva, capsys, f"accept {thing}")
        until(lambda t=thing: ida.run_json(capsys, "trade", "show", t)["legs"][0]["committed"])
    for typed in ("can we meet at 7 pm instead", "I have a waffle iron, 3 days"):
        assert cli_error_lines(eva, capsys, typed)[0].endswith("?"), typed
    question, line = cli_error_lines(ida, capsys, "Sorry, I can't take the tent after all")
    assert "Cancel your agreed trade with Eva for tent" in question
    assert line.startswith("  passby trade cancel ")
    cli_output(eva, capsys, "give bookshelf")
    wait_for_listing(ida, capsys, "bookshelf")
    cli_output(ida, capsys, "buy bookshelf --yes")
    until(lambda: "bookshelf" in cli_output(eva, capsys, "trades"))
    said = cli_output(eva, capsys, "yes, but can you fetch it tomorrow at 7 pm")
    assert "bookshelf to Ida" in said
    for thing in ("walnuts", "tent"):
        assert not eva.run_json(capsys, "trade", "show", thing)["asked_later"]


def test_an_uncertain_cancellation_sentence_prints_the_command_instead_of_running_it(
    pair: Pair, capsys: Capture
) -> None:
    eva, ida = pair
    cli_output(eva, capsys, "sell mirror for 5 euro")
    wait_for_listing(ida, capsys, "mirror")
    cli_output(ida, capsys, "buy mirror --yes")
    question, line = cli_error_lines(ida, capsys, "I changed my mind about the mirror")
    assert question == "passby: Withdraw your request to Eva for mirror?"
    assert line.startswith("  passby trade cancel ")
    capsys.readouterr()
    assert run(shlex.split(line)[1:]) == 0


def test_a_price_for_a_differently_named_item_does_not_edit_an_existing_offer(
    pair: Pair, capsys: Capture
) -> None:
    eva, _ = pair
    cli_output(eva, capsys, "sell old microwave for 9 euro")
    assert "instead of 9.00 EUR" in cli_output(eva, capsys, "microwave 8 euro")
    (before,) = eva.run_json(capsys, "mine", "microwave")["lots"]
    assert before["price"]["minor"] == 800
    capsys.readouterr()
    run(["old printer, 5 euro", "--home", str(eva.path)])  # it may ask whether to sell or buy
    shown = capsys.readouterr()
    (after,) = eva.run_json(capsys, "mine", "microwave")["lots"]
    assert (after["id"], after["price"]) == (before["id"], before["price"])
    assert "old printer" in shown.out + shown.err
    assert "change" not in shown.err


def test_resume_unpauses_all_listings_and_export_writes_to_the_data_directory(
    pair: Pair, capsys: Capture, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    eva, _ = pair
    for thing in ("lamp", "kettle"):
        cli_output(eva, capsys, f"sell {thing} for 5 euro")
    for typed in ("resume", "come back"):
        cli_output(eva, capsys, "pause for two weeks")
        back = cli_output(eva, capsys, typed)
        assert "lamp" in back
        assert "kettle" in back
    monkeypatch.chdir(tmp_path)
    assert str(eva.path) in cli_output(eva, capsys, "export everything")
    assert "in the current folder" in cli_error_lines(eva, capsys, "export everything .")[0]
    assert not list(tmp_path.iterdir())
