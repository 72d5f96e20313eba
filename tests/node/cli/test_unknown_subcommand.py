"""A mistyped subcommand is reported, and never runs as a sentence."""

from __future__ import annotations

import click
import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output, wait_for_listing
from tests.polling import until

from passby.node.cli.command_lookup import walk

pytestmark = pytest.mark.e2e

GROUPS = [" ".join(path) for path, command in walk() if isinstance(command, click.Group)]


@pytest.fixture
def chatting(pair: Pair, capsys: Capture) -> Pair:
    """Return two nodes with an open chat, in which stray free text would be sent as a reply."""
    anna, bo = pair
    if not anna.run_json(capsys, "listing", "list")["lots"]:
        cli_output(anna, capsys, "offer bike 40 euro")
        wait_for_listing(bo, capsys, "bike")
        cli_output(bo, capsys, "message ask bike is it still there?")
        until(lambda: "still there" in cli_output(anna, capsys, "notifications"))
    return pair


def test_every_group_rejects_an_unknown_subcommand(chatting: Pair, capsys: Capture) -> None:
    anna, _ = chatting
    before = cli_output(anna, capsys, "message list")
    wrong = {}
    for line in (f"{group} {word}" for group in GROUPS for word in ("run", "start", "xyzzy")):
        if line in {"message xyzzy", "alert xyzzy", "listing start"}:
            continue  # valid: send a message, save a search for "xyzzy", resume listings
        if line in {"node start", "item refill start"}:
            continue  # aliases of `up` and `item refill subscribe`
        if line == "item garage xyzzy":
            continue  # suggests `item add xyzzy`
        capsys.readouterr()
        code = anna.code(*line.split())
        shown = "".join(capsys.readouterr())
        if code != 2 or "No such command" not in shown:
            wrong[line] = shown
    assert not wrong, str(wrong)
    assert cli_output(anna, capsys, "message list") == before


@pytest.mark.parametrize(
    ("typed", "suggested"),
    [
        ("community run", "community on"),
        ("community start", "community on"),
        ("community start now", "community on"),
        ("community stop", "community off"),
        ("community witness enable", "community witness on"),
        ("message sned Bo hello", "message send"),
        ("message lst", "message list"),
        ("neighbour info Bo", "neighbour show"),
        ("trade pya", "trade pay"),
    ],
)
def test_the_likely_subcommand_is_suggested(
    chatting: Pair, capsys: Capture, typed: str, suggested: str
) -> None:
    message, hint, _ = cli_error_lines(chatting[0], capsys, typed)
    assert "No such command" in message
    assert f"Did you mean `passby {suggested}" in hint


def test_free_text_after_the_message_or_alert_command_group_runs_as_a_sentence(
    chatting: Pair, capsys: Capture
) -> None:
    anna, bo = chatting
    cli_output(anna, capsys, "message Bo see you at six")
    until(lambda: "see you at six" in cli_output(bo, capsys, "notifications"))
    cli_output(bo, capsys, "alert marbles")
    assert len(bo.run_json(capsys, "alert")["wishes"]) == 1
