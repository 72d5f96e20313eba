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
    at_terminal,
    awake,
    finds,
    join,
    joined,
    refused,
    told,
)
from tests.polling import until

from passby.node.cli import run
from passby.node.cli.trade_state_text import day

pytestmark = pytest.mark.e2e


def test_a_yes_or_no_message_for_a_pending_request_suggests_the_trade_step(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    told(anna, capsys, "sell bike for 80 euro")
    told(anna, capsys, "sell apples for 8 euro")
    told(bo, capsys, "sell bowl for 5 euro")
    finds(bo, capsys, "bike")
    finds(bo, capsys, "apples")
    told(bo, capsys, "bid 60 euro for the bike")
    told(bo, capsys, "swap my bowl for the apples")
    until(lambda: "60.00 EUR" in told(anna, capsys, "prices"))
    until(lambda: "apples" in told(anna, capsys, "trades"))
    question, *lines = refused(anna, capsys, "tell Bo no, the apples are for my mother")
    assert question == "passby: What do you want to do?"
    assert "cancel" in lines[0]
    assert "--reason=no, the apples are for my mother" in lines[0]
    assert " message send " in lines[1]
    _, *lines = refused(anna, capsys, "say Bo no, sorry")  # two requests are pending
    assert ["cancel" in line for line in lines] == [True, True, False]
    assert "Bo requested" in told(anna, capsys, "trade show apples")
    _, line, _ = refused(anna, capsys, "tell Bo no, 60 is too little, but 70 is fine")
    assert run(shlex.split(line, comments=True)[1:]) == 0
    assert "You quoted Bo 70.00 EUR" in capsys.readouterr().out
    at_terminal(anna, "tell Bo no, the apples are for my mother", "1\ny")
    until(lambda: "apples" not in told(bo, capsys, "trades"))
    # No request is pending now.
    assert "the gate" in told(anna, capsys, "tell Bo yes, I am at the gate")


def test_a_choice_between_listings_can_be_aborted(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    for price in ("40", "90"):
        told(anna, capsys, f"sell sofa for {price} euro")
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
    assert len(anna.says(capsys, "book", "--own", "sofa")["lots"]) == 2


def test_receiving_fewer_items_than_ordered_is_recorded_and_partly_refunded(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    told(anna, capsys, "sell 10 eggs, 50 cents each")
    finds(bo, capsys, "eggs")
    told(bo, capsys, "buy 4 eggs --yes")
    until(lambda: "eggs" in told(anna, capsys, "trades"))
    told(anna, capsys, "accept eggs")
    code = until(lambda: bo.says(capsys, "trade", "show", "eggs")["code"])
    until(lambda: anna.says(capsys, "trade", "show", "eggs")["legs"][0]["committed"])
    told(anna, capsys, f"handover eggs {code}")
    until(lambda: bo.says(capsys, "trade", "show", "eggs")["legs"][0]["handed_over"])
    for typed in ("I got only three eggs", "I only got 3 eggs from Anna, not 4"):
        question, line, *_ = refused(bo, capsys, typed)
        assert question == "passby: What do you want to do?"
        assert "--amount '3 pieces'" in line
    assert run(shlex.split(line, comments=True)[1:]) == 0
    assert bo.says(capsys, "trade", "show", "eggs")["legs"][0]["received_amount"] == 3
    until(lambda: anna.says(capsys, "trade", "show", "eggs")["legs"][0]["received"])
    told(anna, capsys, "receive eggs --money")
    said = told(anna, capsys, "I gave Bo 50 cents back for the missing egg")
    assert "I've refunded you 0.50 EUR for “eggs”. (missing egg)" in said


def test_a_chat_question_that_mentions_a_price_suggests_the_bid_command(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    told(anna, capsys, "sell desk for 80 euro")
    finds(bo, capsys, "desk")
    typed = "ask Anna if she would take 60 euros for the desk instead of 80"
    _, bid, only = refused(bo, capsys, typed)
    assert " ask " in only
    assert run(shlex.split(bid, comments=True)[1:]) == 0
    assert "You offered Anna 60.00 EUR for desk" in capsys.readouterr().out
    assert "is it dry" in told(bo, capsys, "ask desk is it dry")


def test_a_message_that_names_another_day_suggests_rescheduling(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for thing in ("potatoes", "firewood"):
        told(anna, capsys, f"sell {thing} for 4 euro")
        finds(bo, capsys, thing)
        told(bo, capsys, f"buy {thing} --yes")
        until(lambda thing=thing: thing in told(anna, capsys, "trades"))
        told(anna, capsys, f"accept {thing}")
        until(lambda thing=thing: bo.says(capsys, "trade", "show", thing)["can_ask_later"])
    when = (datetime.now(UTC) + timedelta(days=3)).date()
    typed = f"tell Anna {when} at 10:00 suits me for the firewood"
    question, later, only = refused(bo, capsys, typed)
    assert question == "passby: What do you want to do?"
    assert " message send " in only
    assert run(shlex.split(later.split(f"  suggest another day: {when}")[0])[1:]) == 0
    capsys.readouterr()
    asked = until(lambda: anna.says(capsys, "trade", "show", "firewood")["day_asked"])
    assert not asked["said"]
    assert anna.says(capsys, "trade", "show", "potatoes")["day_asked"] is None
    assert run(shlex.split(only, comments=True)[1:]) == 0
    assert f"{when} at 10:00 suits me" in capsys.readouterr().out
    assert "at the gate" in told(bo, capsys, "tell Anna I am at the gate at six today")


def test_free_text_commands_can_reschedule_hand_over_confirm_payment_and_rate_a_trade(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    told(anna, capsys, "sell 60 roof tiles, 1.50 each")
    finds(bo, capsys, "tiles")
    told(bo, capsys, "buy 25 roof tiles --yes")
    until(lambda: "roof tiles" in told(anna, capsys, "trades"))
    told(anna, capsys, "accept roof tiles")
    until(lambda: bo.says(capsys, "trade", "show", "tiles")["can_ask_later"])
    wanted, other = (datetime.now().astimezone() + timedelta(days=days) for days in (2, 4))
    told(bo, capsys, f"I'll fetch the tiles on {wanted:%A} instead of {other:%A}")
    asked = bo.says(capsys, "trade", "show", "tiles")["day_asked"]["until_ms"]
    assert day(asked) == f"{wanted:%Y-%m-%d}"
    _, handed, paid = refused(anna, capsys, "Bo took the 25 tiles and paid")
    trade = anna.says(capsys, "trade", "show", "tiles")["id"][:8]
    assert f"handover {trade}" in handed
    assert f"receive --money {trade}" in paid
    code = bo.says(capsys, "trade", "show", "tiles")["code"]
    told(anna, capsys, f"Bo has the tiles now, he says {code}")
    until(lambda: bo.says(capsys, "trade", "show", "tiles")["legs"][0]["handed_over"])
    told(anna, capsys, "Bo paid me 37.50 euro")
    told(bo, capsys, "receive tiles")
    told(bo, capsys, "lovely tiles, five stars for Anna")
    (rated,) = bo.says(capsys, "trade", "show", "tiles")["ratings"]
    assert rated["stars"] == 5
    assert "No pickup is pending" in " ".join(
        refused(anna, capsys, "Bo didn't turn up for the tiles")
    )
    assert anna.says(capsys, "trade", "show", "tiles")["legs"][0]["handed_over"]


def test_free_text_can_propose_a_swap_and_answer_a_request_to_borrow(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    told(anna, capsys, "swap yarn for books")
    finds(bo, capsys, "yarn")
    assert "isn't free" in refused(bo, capsys, "I'd like Anna's yarn")[0]
    told(bo, capsys, "sell lamp for 5 euro")
    assert "yarn from Anna in exchange for lamp" in told(
        bo, capsys, "I'll swap my lamp for Anna's yarn"
    )
    told(anna, capsys, "can anyone lend me a pressure washer?")
    until(lambda: "pressure washer" in told(bo, capsys, "book --wanted"))
    typed = "Anna can have my pressure washer until Sunday evening"
    question, lend, only = refused(bo, capsys, typed)
    assert question == "passby: What do you want to do?"
    assert " lend " in lend
    assert run(shlex.split(only, comments=True)[1:]) == 0
    until(lambda: "until Sunday evening" in told(anna, capsys, "messages"))
    told(anna, capsys, "yes please, I will take the pressure washer")
    until(lambda: "I will take" in told(bo, capsys, "messages"))


def test_a_sellers_reply_that_names_a_price_suggests_repricing_the_listing(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    told(anna, capsys, "sell wall paint for 12 euro")
    finds(bo, capsys, "wall paint")
    told(bo, capsys, "ask wall paint is it white")
    until(lambda: "is it white" in told(anna, capsys, "messages"))
    said = "I would let the wall paint go for 8 euros"
    question, change, *_, only = refused(anna, capsys, said)
    assert question == "passby: What do you want to do?"
    assert " message send " in only
    assert run(shlex.split(change, comments=True)[1:]) == 0
    assert "8.00 EUR" in told(anna, capsys, "book --own")


def test_a_reply_with_a_time_but_no_recipient_offers_to_message_the_latest_sender(
    tmp_path: Path, capsys: Capture
) -> None:
    with joined(tmp_path / "one", "Eva", "Finn") as (eva, finn):
        told(eva, capsys, "sell radishes for 2 euro")
        told(eva, capsys, "sell wheelbarrow for 25 euro")
        finds(finn, capsys, "radishes")
        told(finn, capsys, "buy radishes --yes")
        until(lambda: "radishes" in told(eva, capsys, "trades"))
        told(eva, capsys, "accept radishes")
        until(lambda: eva.says(capsys, "trade", "show", "radishes")["can_ask_later"])
        with awake(tmp_path / "other", "Gert", "Hanna") as (gert, _):
            join(eva, gert)
            finds(gert, capsys, "wheelbarrow")
            told(gert, capsys, "ask wheelbarrow can I come tomorrow at 18:00?")
            until(lambda: "can I come" in told(eva, capsys, "messages"))
            question, *lines = refused(eva, capsys, "tomorrow at 18:00 is fine")
    assert question == "passby: What do you want to do?"
    assert any("just send a message, wheelbarrow, Gert" in line for line in lines)
    assert any(" trade reschedule " in line and "radishes, Finn" in line for line in lines)


def test_list_or_all_after_a_listing_command_shows_the_users_own_listings(
    pair: Pair, capsys: Capture
) -> None:
    """For example, `offer list` and `sell all` do not publish an item called "list" or "all"."""
    anna, _ = pair
    told(anna, capsys, "sell garden bench for 30 euro")
    told(anna, capsys, "request a sledge")
    for typed in ("offer list", "sell all", "lend mine", "give show"):
        assert "garden bench" in told(anna, capsys, typed), typed
    for typed in ("request list", "need all"):
        assert "sledge" in told(anna, capsys, typed), typed
    wanted = anna.says(capsys, "book", "--own", "--wanted")["lots"]
    assert "sledge" in {lot["name"] for lot in wanted}
