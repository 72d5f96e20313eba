"""Free-text commands for editing offers, going away, moving house and sending reminders."""

from __future__ import annotations

import shlex
from datetime import UTC, datetime, timedelta

import pytest
from tests.node.cli.neighbours import (
    Capture,
    Pair,
    cli_error_lines,
    cli_output,
    join,
    run_in_terminal,
    wait_for_listing,
)
from tests.polling import until

from passby.node.cli import run

pytestmark = pytest.mark.e2e


def test_a_free_text_edit_changes_an_offer_and_keeps_its_title(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    cli_output(anna, capsys, "sell Kinderfiets for 60 euro")
    cli_output(anna, capsys, "sell 6 jars of jam for 2 euro each")
    cli_output(anna, capsys, "sell 3 desk lamps for 8 euro each")
    for typed, said in (
        ("edit Kinderfiets 40 euro", "Kinderfiets, 40.00 EUR instead of 60.00 EUR."),
        ("edit Kinderfiets to 41 euro", "Kinderfiets, 41.00 EUR instead of 40.00 EUR."),
        ("the Kinderfiets is 42 now", "Kinderfiets, 42.00 EUR instead of 41.00 EUR."),
        ("change the price of the Kinderfiets to 43", "Kinderfiets, 43.00 EUR instead of"),
        ("reduce the Kinderfiets to 5 euro", "Kinderfiets, 5.00 EUR instead of 43.00 EUR."),
        ("das Kinderfiets kostet jetzt 6 Euro", "Kinderfiets, 6.00 EUR instead of 5.00 EUR."),
        ("edit Kinderfiets call it Kinderfiets 20 Zoll", "Kinderfiets 20 Zoll instead of"),
        ("edit Kinderfiets 20 Zoll 7 euro", "Kinderfiets 20 Zoll, 7.00 EUR instead of 6.00 EUR."),
        ("edit jam only 4 jars left, and one week longer", "jam, 4 pc instead of 6 pc, until"),
        ("nur noch 3 Gläser jam da", "jam, 3 pc instead of 4 pc."),
        ("sold one desk lamp", "desk lamps, 2 pc instead of 3 pc."),
        ("one of the two desk lamps went to a colleague", "desk lamps, 1 pc instead of 2 pc."),
    ):
        assert said in cli_output(anna, capsys, typed), typed
    assert "call it" in cli_error_lines(anna, capsys, "edit Kinderfiets green")[1]
    assert cli_error_lines(anna, capsys, "tell bo the bike is 40 now")[0].startswith(
        "passby: No messages from"
    )
    assert "Kinderfiets" in cli_output(anna, capsys, "show my offers")
    question, command = cli_error_lines(anna, capsys, "the desk lamp is sold")
    assert "Close the listing" in question
    assert run(shlex.split(command)[1:]) == 0
    cli_output(anna, capsys, "delete jam")
    cli_output(anna, capsys, "delete Kinderfiets")


def test_listings_with_the_same_title_are_distinguished_by_their_details(
    pair: Pair, capsys: Capture
) -> None:
    anna, _ = pair
    for until_when in ("friday", "saturday"):
        cli_output(anna, capsys, f"sell chair for 10 euro until {until_when}")
    question, *lines = cli_error_lines(anna, capsys, "edit the chair 12 euro")
    assert question.startswith("passby: Which chair? “chair” (10.00 EUR, until ")
    first, second = (shlex.split(line, comments=True) for line in lines)
    assert first != second
    capsys.readouterr()
    assert run(second[1:]) == 0
    assert "12.00 EUR instead of 10.00 EUR" in capsys.readouterr().out
    (line,) = (
        line for line in cli_error_lines(anna, capsys, "sold the chair")[1:] if "10.00" in line
    )
    assert run(shlex.split(line, comments=True)[1:]) == 0
    cli_output(anna, capsys, "delete chair")


def test_offers_are_paused_while_the_user_is_away(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    cli_output(anna, capsys, "lend ladder for 3 days")
    cli_output(anna, capsys, "sell bench for 5 euro")
    paused = cli_output(anna, capsys, "pause ladder for 3 days")
    assert paused.startswith("Paused until")
    assert "bench" not in paused
    one, other = (datetime.now(UTC) + timedelta(days=days) for days in (16, 18))
    for typed in (
        "pause for two weeks",
        f"holiday until {one:%B %d}",
        f"Urlaub bis {other:%d.%m.}",
    ):
        assert cli_output(anna, capsys, typed).count("Paused until") == 2, typed
    assert cli_output(anna, capsys, "I am back").count("Now") == 2
    away = cli_output(anna, capsys, "I am away next week")
    assert away.count("Paused from") == 2
    assert "bench" in cli_output(anna, capsys, "mine"), "until then all is on offer"
    cli_output(anna, capsys, "pause ladder for 1 hour")
    assert len(anna.run_json(capsys, "mine")["paused_ahead"]) == 2, "a short pause ends no holiday"
    cli_output(anna, capsys, "resume everything")
    cli_output(anna, capsys, "delete bench")
    cli_output(anna, capsys, "delete ladder")


def test_changing_the_users_name_or_location_takes_effect_immediately(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    assert cli_output(anna, capsys, "call me Bobby") == "Your name is now Bobby.\n"
    assert anna.run_json(capsys, "status")["name"] == "Bobby"
    cli_output(bo, capsys, "lend tent for 3 days")
    cli_output(bo, capsys, "pause tent for 2 weeks")
    assert "Zandvoort" in cli_output(bo, capsys, "move house to Zandvoort")
    cli_output(bo, capsys, "resume tent")
    (tent,) = until(
        lambda: [one for one in bo.run_json(capsys, "mine")["lots"] if one["distance_m"] < 1000]
    )
    assert tent["name"] == "tent"
    cli_output(bo, capsys, "close tent")
    bo.run_json(capsys, "config", "set", "place", "Kerkstraat 1")
    assert run(["move", "to", "52.377,4.884", "--home", str(bo.path)]) == 0
    assert "pickup address is still Kerkstraat 1" in capsys.readouterr().err
    cli_output(anna, capsys, "name Anna")
    join(anna, bo)  # the restarted nodes listen on new random ports


def test_reminders_are_sent_and_a_no_show_report_does_not_cancel_the_trade(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell olive oil for 5 euro")
    wait_for_listing(bo, capsys, "olive oil")
    cli_output(bo, capsys, "buy olive oil --yes")
    assert "Is it still available?" in cli_output(bo, capsys, "remind olive oil")
    until(lambda: "olive" in cli_output(anna, capsys, "trades"))
    cli_output(anna, capsys, "yes")
    until(lambda: anna.run_json(capsys, "trade", "show")["legs"][0]["committed"])
    # After a restart, a fully reserved listing is no longer in the node's order book.
    assert cli_output(anna, capsys, "call me Annie") == "Your name is now Annie.\n"
    cli_output(anna, capsys, "call me Anna")
    join(anna, bo)
    cli_output(anna, capsys, "later olive oil tomorrow, I am ill today")
    until(lambda: "instead? I am ill today" in cli_output(bo, capsys, "messages olive oil"))
    assert "neither side is blamed" in cli_output(anna, capsys, "cancel olive oil, nobody came")
    trade = anna.run_json(capsys, "trade", "show")
    assert trade["state"] == "CONFIRMED"
    assert not trade["called_off"]
    assert "To Bo: Hi Bo, when are you coming" in run_in_terminal(anna, "remind bo", "y")
    cli_output(anna, capsys, "cancel olive oil, I need it myself")
    assert anna.run_json(capsys, "trade", "show", "olive")["called_off"]


def test_a_sentence_without_a_command_name_runs_the_intended_command(
    pair: Pair, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bo = pair
    assert "passby://join/" in cli_output(anna, capsys, "invite a neighbour")
    assert "blocked Bo" in cli_output(anna, capsys, "hide Bo")
    assert "unblocked Bo" in cli_output(anna, capsys, "show Bo again")
    assert "Alert" in cli_output(anna, capsys, "watch Fahrradanhänger")
    for typed in ("what did I earn this year", "how much did I save in 2026", "totals dieses Jahr"):
        assert cli_output(anna, capsys, typed).startswith("From 20"), typed
    monkeypatch.chdir(bo.path.parent)
    assert "index.html" in cli_output(bo, capsys, "export all my things")
    assert " to passby-" in cli_output(bo, capsys, "backup my things")
    _, command = cli_error_lines(bo, capsys, "leave")
    assert command == f"  passby node leave --yes --home {bo.path}"
