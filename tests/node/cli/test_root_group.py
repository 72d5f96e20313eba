"""Unknown help topics and internal commands are errors, and the radius setting accepts units."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output, wait_for_listing
from tests.polling import until

pytestmark = pytest.mark.e2e


def test_an_unknown_help_topic_is_an_error_and_is_not_sent_as_a_chat_message(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "sell chair for 5 euro")
    wait_for_listing(bo, capsys, "chair")
    cli_output(bo, capsys, "message ask chair Could you send a photo?")
    until(lambda: "photo" in cli_output(anna, capsys, "message list"))
    for topic in ("photo", "photo upload"):
        assert f"Unknown help topic '{topic}'" in cli_error_lines(anna, capsys, f"help {topic}")[0]
    assert "Usage" in cli_output(anna, capsys, "help sell")
    assert "Unknown command" in cli_error_lines(anna, capsys, "_restart")[0]


def test_the_radius_setting_accepts_a_unit(pair: Pair, capsys: Capture) -> None:
    assert pair[0].run_json(capsys, "config", "set", "radius_m", "10km") == {"radius_m": 10_000}
    assert "not a valid value" in cli_error_lines(pair[0], capsys, "config set radius_m far")[0]
