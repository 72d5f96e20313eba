"""If a chat message looks like an answer to a request, the CLI suggests the trade command."""

from __future__ import annotations

import os
import pty
import shlex
import subprocess
import sys
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from tests.node.cli.neighbours import (
    Capture,
    Pair,
    cli_error_lines,
    cli_output,
    connected_pair,
    join,
    run_in_terminal,
    unconnected_pair,
    wait_for_listing,
)
from tests.polling import until

from passby.node.cli import run
from passby.node.cli.trade_state_text import day

pytestmark = [pytest.mark.e2e, pytest.mark.long]


def test_a_yes_or_no_message_for_a_pending_request_suggests_the_trade_step(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell bike for 80 euro")
    cli_output(anna, capsys, "sell apples for 8 euro")
    cli_output(bo, capsys, "sell bowl for 5 euro")
    wait_for_listing(bo, capsys, "bike")
    wait_for_listing(bo, capsys, "apples")
    cli_output(bo, capsys, "bid 60 euro for the bike")
    cli_output(bo, capsys, "swap my bowl for the apples")
    until(lambda: "60.00 EUR" in cli_output(anna, capsys, "prices"))
    until(lambda: "apples" in cli_output(anna, capsys, "trades"))
    question, *lines = cli_error_lines(anna, capsys, "tell Bo no, the apples are for my mother")
    assert question == "passby: What do you want to do?"
    assert "cancel" in lines[0]
    assert "--reason=no, the apples are for my mother" in lines[0]
    assert " message send " in lines[1]
    _, *lines = cli_error_lines(anna, capsys, "say Bo no, sorry")  # two requests are pending
    assert ["cancel" in line for line in lines] == [True, True, False]
    assert "Bo requested" in cli_output(anna, capsys, "trade show apples")
    _, line, _ = cli_error_lines(anna, capsys, "tell Bo no, 60 is too little, but 70 is fine")
    assert run(shlex.split(line, comments=True)[1:]) == 0
    assert "You quoted Bo 70.00 EUR" in capsys.readouterr().out
    run_in_terminal(anna, "tell Bo no, the apples are for my mother", "1\ny")
    until(lambda: "apples" not in cli_output(bo, capsys, "trades"))
    # No request is pending now.
    assert "the gate" in cli_output(anna, capsys, "tell Bo yes, I am at the gate")


def test_a_choice_between_listings_can_be_aborted(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    for price in ("40", "90"):
        cli_output(anna, capsys, f"sell sofa for {price} euro")
    for answer in ("", "n"):
        ours, theirs = pty.openpty()
        command = [sys.executable, "-m", "passby.node.cli", "close", "sofa", "--home"]
        os.write(ours, f"{answer}\n".encode())
        done = subprocess.run(
            [*command, str(anna.path)], stdin=theirs, stdout=theirs, stderr=theirs, check=False
        )
        os.close(theirs)
        os.close(ours)
        assert done.returncode == 130, answer
    assert len(anna.run_json(capsys, "book", "--own", "sofa")["lots"]) == 2


def test_receiving_fewer_items_than_ordered_is_recorded_and_partly_refunded(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell 10 eggs, 50 cents each")
    wait_for_listing(bo, capsys, "eggs")
    cli_output(bo, capsys, "buy 4 eggs --yes")
    until(lambda: "eggs" in cli_output(anna, capsys, "trades"))
    cli_output(anna, capsys, "accept eggs")
    code = until(lambda: bo.run_json(capsys, "trade", "show", "eggs")["code"])
    until(lambda: anna.run_json(capsys, "trade", "show", "eggs")["legs"][0]["committed"])
    cli_output(anna, capsys, f"handover eggs {code}")
    until(lambda: bo.run_json(capsys, "trade", "show", "eggs")["legs"][0]["handed_over"])
    for typed in ("I got only three eggs", "I only got 3 eggs from Anna, not 4"):
        question, line, *_ = cli_error_lines(bo, capsys, typed)
        assert question == "passby: What do you want to do?"
        assert "--amount '3 pieces'" in line
    assert run(shlex.split(line, comments=True)[1:]) == 0
    assert bo.run_json(capsys, "trade", "show", "eggs")["legs"][0]["received_amount"] == 3
    until(lambda: anna.run_json(capsys, "trade", "show", "eggs")["legs"][0]["received"])
    cli_output(anna, capsys, "receive eggs --money")
    said = cli_output(anna, capsys, "I gave Bo 50 cents back for the missing egg")
    assert "I've refunded you 0.50 EUR for “eggs”. (missing egg)" in said


def test_a_chat_question_that_mentions_a_price_suggests_the_bid_command(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell desk for 80 euro")
    wait_for_listing(bo, capsys, "desk")
    typed = "ask Anna if she would take 60 euros for the desk instead of 80"
    _, bid, only = cli_error_lines(bo, capsys, typed)
    assert " ask " in only
    assert run(shlex.split(bid, comments=True)[1:]) == 0
    assert "You offered Anna 60.00 EUR for desk" in capsys.readouterr().out
    assert "is it dry" in cli_output(bo, capsys, "ask desk is it dry")


def test_a_message_that_names_another_day_suggests_rescheduling(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for thing in ("potatoes", "firewood"):
        cli_output(anna, capsys, f"sell {thing} for 4 euro")
        wait_for_listing(bo, capsys, thing)
        cli_output(bo, capsys, f"buy {thing} --yes")
        until(lambda thing=thing: thing in cli_output(anna, capsys, "trades"))
        cli_output(anna, capsys, f"accept {thing}")
        until(lambda thing=thing: bo.run_json(capsys, "trade", "show", thing)["can_ask_later"])
    when = (datetime.now(UTC) + timedelta(days=3)).date()
    typed = f"tell Anna {when} at 10:00 suits me for the firewood"
    question, later, only = cli_error_lines(bo, capsys, typed)
    assert question == "passby: What do you want to do?"
    assert " message send " in only
    assert run(shlex.split(later.split(f"  suggest another day: {when}")[0])[1:]) == 0
    capsys.readouterr()
    asked = until(lambda: anna.run_json(capsys, "trade", "show", "firewood")["day_asked"])
    assert not asked["said"]
    assert anna.run_json(capsys, "trade", "show", "potatoes")["day_asked"] is None
    assert run(shlex.split(only, comments=True)[1:]) == 0
    assert f"{when} at 10:00 suits me" in capsys.readouterr().out
    assert "at the gate" in cli_output(bo, capsys, "tell Anna I am at the gate at six today")


def test_free_text_commands_can_reschedule_hand_over_confirm_payment_and_rate_a_trade(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell 60 roof tiles, 1.50 each")
    wait_for_listing(bo, capsys, "tiles")
    cli_output(bo, capsys, "buy 25 roof tiles --yes")
    until(lambda: "roof tiles" in cli_output(anna, capsys, "trades"))
    cli_output(anna, capsys, "accept roof tiles")
    until(lambda: bo.run_json(capsys, "trade", "show", "tiles")["can_ask_later"])
    wanted, other = (datetime.now().astimezone() + timedelta(days=days) for days in (2, 4))
    cli_output(bo, capsys, f"I'll fetch the tiles on {wanted:%A} instead of {other:%A}")
    asked = bo.run_json(capsys, "trade", "show", "tiles")["day_asked"]["until_ms"]
    assert day(asked) == f"{wanted:%Y-%m-%d}"
    _, handed, paid = cli_error_lines(anna, capsys, "Bo took the 25 tiles and paid")
    trade = anna.run_json(capsys, "trade", "show", "tiles")["id"][:8]
    assert f"handover {trade}" in handed
    assert f"receive --money {trade}" in paid
    code = bo.run_json(capsys, "trade", "show", "tiles")["code"]
    cli_output(anna, capsys, f"Bo has the tiles now, he says {code}")
    until(lambda: bo.run_json(capsys, "trade", "show", "tiles")["legs"][0]["handed_over"])
    cli_output(anna, capsys, "Bo paid me 37.50 euro")
    cli_output(bo, capsys, "receive tiles")
    cli_output(bo, capsys, "lovely tiles, five stars for Anna")
    (rated,) = bo.run_json(capsys, "trade", "show", "tiles")["ratings"]
    assert rated["stars"] == 5
    assert "No pickup is pending" in " ".join(
        cli_error_lines(anna, capsys, "Bo didn't turn up for the tiles")
    )
    assert anna.run_json(capsys, "trade", "show", "tiles")["legs"][0]["handed_over"]


def test_free_text_can_propose_a_swap_and_answer_a_request_to_borrow(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "swap yarn for books")
    wait_for_listing(bo, capsys, "yarn")
    assert "isn't free" in cli_error_lines(bo, capsys, "I'd like Anna's yarn")[0]
    cli_output(bo, capsys, "sell lamp for 5 euro")
    assert "yarn from Anna in exchange for lamp" in cli_output(
        bo, capsys, "I'll swap my lamp for Anna's yarn"
    )
    cli_output(anna, capsys, "can anyone lend me a pressure washer?")
    until(lambda: "pressure washer" in cli_output(bo, capsys, "book --wanted"))
    typed = "Anna can have my pressure washer until Sunday evening"
    question, lend, only = cli_error_lines(bo, capsys, typed)
    assert question == "passby: What do you want to do?"
    assert " lend " in lend
    assert run(shlex.split(only, comments=True)[1:]) == 0
    until(lambda: "until Sunday evening" in cli_output(anna, capsys, "messages"))
    cli_output(anna, capsys, "yes please, I will take the pressure washer")
    until(lambda: "I will take" in cli_output(bo, capsys, "messages"))


def test_a_sellers_reply_that_names_a_price_suggests_repricing_the_listing(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell wall paint for 12 euro")
    wait_for_listing(bo, capsys, "wall paint")
    cli_output(bo, capsys, "ask wall paint is it white")
    until(lambda: "is it white" in cli_output(anna, capsys, "messages"))
    said = "I would let the wall paint go for 8 euros"
    question, change, *_, only = cli_error_lines(anna, capsys, said)
    assert question == "passby: What do you want to do?"
    assert " message send " in only
    assert run(shlex.split(change, comments=True)[1:]) == 0
    assert "8.00 EUR" in cli_output(anna, capsys, "book --own")


def test_a_reply_with_a_time_but_no_recipient_offers_to_message_the_latest_sender(
    tmp_path: Path, capsys: Capture
) -> None:
    with connected_pair(tmp_path / "one", "Eva", "Finn") as (eva, finn):
        cli_output(eva, capsys, "sell radishes for 2 euro")
        cli_output(eva, capsys, "sell wheelbarrow for 25 euro")
        wait_for_listing(finn, capsys, "radishes")
        cli_output(finn, capsys, "buy radishes --yes")
        until(lambda: "radishes" in cli_output(eva, capsys, "trades"))
        cli_output(eva, capsys, "accept radishes")
        until(lambda: eva.run_json(capsys, "trade", "show", "radishes")["can_ask_later"])
        with unconnected_pair(tmp_path / "other", "Gert", "Hanna") as (gert, _):
            join(eva, gert)
            wait_for_listing(gert, capsys, "wheelbarrow")
            cli_output(gert, capsys, "ask wheelbarrow can I come tomorrow at 18:00?")
            until(lambda: "can I come" in cli_output(eva, capsys, "messages"))
            question, *lines = cli_error_lines(eva, capsys, "tomorrow at 18:00 is fine")
    assert question == "passby: What do you want to do?"
    assert any("just send a message, wheelbarrow, Gert" in line for line in lines)
    assert any(" trade reschedule " in line and "radishes, Finn" in line for line in lines)


def test_list_or_all_after_a_listing_command_shows_the_users_own_listings(
    pair: Pair, capsys: Capture
) -> None:
    """For example, `offer list` and `sell all` do not publish an item called "list" or "all"."""
    anna, _ = pair
    cli_output(anna, capsys, "sell garden bench for 30 euro")
    cli_output(anna, capsys, "request a sledge")
    for typed in ("offer list", "sell all", "lend mine", "give show"):
        assert "garden bench" in cli_output(anna, capsys, typed), typed
    for typed in ("request list", "need all"):
        assert "sledge" in cli_output(anna, capsys, typed), typed
    wanted = anna.run_json(capsys, "book", "--own", "--wanted")["lots"]
    assert "sledge" in {lot["name"] for lot in wanted}
