"""Condition grades on the command line."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output

pytestmark = pytest.mark.e2e


def test_a_listings_condition_grade_can_be_published_searched_for_and_edited(
    pair: Pair, capsys: Capture
) -> None:
    anna, _ = pair

    def is_found(options: str) -> bool:
        return "Tent" in cli_output(anna, capsys, f"search --own {options}")

    cli_output(anna, capsys, "offer --title Tent --price 40EUR --condition like-new")
    (lot,) = anna.run_json(capsys, "search", "--own", "--condition", "like-new")["lots"]
    assert (lot["condition"], lot["grade"]) == ("used", "like_new")
    assert "like-new" in cli_output(anna, capsys, f"listing show {lot['id']}")
    assert is_found("--condition used")
    assert is_found("--condition new --condition like-new")
    assert not is_found("--condition good")
    assert not is_found("--condition like-new --only free")

    for condition, other in (("good", "like-new"), ("used", "good"), ("new", "used")):
        cli_output(anna, capsys, f"listing edit {lot['id']} --condition {condition}")
        assert is_found(f"--condition {condition}")
        assert not is_found(f"--condition {other}")


def test_a_wanted_listing_cannot_have_a_condition_grade(pair: Pair, capsys: Capture) -> None:
    error = cli_error_lines(pair[0], capsys, "request --title Kayak --condition good")
    assert "Only an offer of a used item can have a grade." in error[0]
