"""Commands say who can see a purchase before they send it."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import (
    Capture,
    Neighbour,
    Pair,
    cli_output,
    run_in_terminal,
    wait_for_listing,
)
from tests.polling import until

from passby.node.cli import run

pytestmark = [pytest.mark.e2e, pytest.mark.long]

NOTICE = "Only the seller sees your name and the price you agree on."
PUBLIC = "Everyone will see that you bought this"


def _notes(user: Neighbour, capsys: Capture, line: str) -> str:
    capsys.readouterr()
    code = run([*line.split(), "--home", str(user.path)])
    output = capsys.readouterr()
    assert code == 0, output.err
    assert NOTICE not in output.out
    return output.err


@pytest.mark.parametrize(
    ("item", "listing", "command"),
    [
        ("sofa", "offer sofa 60 euro", "buy sofa"),
        ("ladder", "lend ladder for 3 days", "borrow ladder"),
        ("kettle", "give kettle", "trade propose kettle"),
        ("guitar", "offer guitar 60 euro", "bid 40 guitar"),
        ("honey", "offer honey 5 euro", "buy honey --every 7"),
    ],
)
def test_the_privacy_notice_is_shown_once_before_the_confirmation_prompt(
    pair: Pair, capsys: Capture, item: str, listing: str, command: str
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, listing)
    wait_for_listing(bo, capsys, item)
    shown = run_in_terminal(bo, command, "y")
    assert shown.count(NOTICE) == 1
    assert shown.index(NOTICE) < shown.lower().index("[y/n]")


def test_scripts_get_the_privacy_notice_on_stderr_unless_they_request_json(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    for item in ("drill", "tent", "bicycle"):
        cli_output(anna, capsys, f"offer {item} 60 euro")
        wait_for_listing(bo, capsys, item)
    assert _notes(bo, capsys, "buy drill --yes --json") == ""
    cli_output(bo, capsys, "offer lamp 60 euro")
    swap = _notes(bo, capsys, "trade swap lamp for tent")
    assert PUBLIC in swap
    assert "because swaps are public" in swap
    assert NOTICE not in swap
    assert NOTICE in _notes(bo, capsys, "bid 41 bicycle")
    until(lambda: "41.00 EUR" in cli_output(anna, capsys, "quotes"))
    assert NOTICE not in _notes(anna, capsys, "counter bicycle 55")
    until(lambda: "55.00 EUR" in cli_output(bo, capsys, "quotes"))
    assert NOTICE in _notes(bo, capsys, "buy")


def test_proposing_a_swap_on_a_terminal_warns_that_the_trade_is_public(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "offer hammock 60 euro")
    cli_output(bo, capsys, "offer violin 60 euro")
    wait_for_listing(bo, capsys, "hammock")
    shown = run_in_terminal(bo, "trade propose hammock --give violin", "y")
    assert shown.count(PUBLIC) == 1
    assert NOTICE not in shown


def test_buying_an_item_after_posting_a_wanted_listing_warns_that_timing_can_reveal_the_buyer(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    timing = "can tell from the timing"
    for item in ("wheelbarrow", "toaster"):
        cli_output(anna, capsys, f"offer {item} 6 euro")
        wait_for_listing(bo, capsys, item)
        assert timing in _notes(bo, capsys, f"request {item} for 9 euro")
    assert timing in _notes(bo, capsys, "buy toaster --yes")
    # The node chooses the offer here, so the note comes from its preview.
    note = _notes(bo, capsys, "trade propose --for wheelbarrow")
    assert NOTICE in note
    assert timing in note


def test_going_away_warns_that_pauses_are_public(pair: Pair, capsys: Capture) -> None:
    anna, _ = pair
    cli_output(anna, capsys, "offer mirror 5 euro")
    assert "may guess that you're away" in _notes(anna, capsys, "away until sunday")
    assert "may guess" not in _notes(anna, capsys, "listing resume --all")
