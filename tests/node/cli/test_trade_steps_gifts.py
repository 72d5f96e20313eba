"""Describing a gift and confirming its collection on the command line."""

import pytest
from tests.node.cli.neighbours import cli_output, wait_for_listing
from tests.polling import until

pytestmark = pytest.mark.e2e


def test_receive_confirms_a_gift_that_the_giver_has_marked_as_collected(pair, capsys):
    anna, bo = pair
    cli_output(anna, capsys, "give lamp")
    wait_for_listing(bo, capsys, "lamp")
    trade = bo.run_json(capsys, "buy", "lamp", "--yes")["id"]

    def shown_to(person):
        return person.run_json(capsys, "trade", "show", trade)

    until(lambda: shown_to(anna)["can_mark_collected"] or anna.code("accept", trade) == 0)
    until(lambda: shown_to(anna)["can_mark_collected"])
    cli_output(anna, capsys, "trade collected lamp")
    until(lambda: shown_to(bo)["collected"] and shown_to(bo)["can_mark_collected"])

    assert "to hand over" not in cli_output(bo, capsys, "receive lamp")
    until(lambda: shown_to(anna)["fulfilled"])


@pytest.mark.parametrize(("option", "name"), [("--description", "vase"), ("--text", "kettle")])
def test_both_description_options_set_and_change_the_text_of_a_listing(pair, capsys, option, name):
    anna, _ = pair
    cli_output(anna, capsys, f"give {name} {option} Blue")
    assert "Blue" in cli_output(anna, capsys, f"listing show {name}")
    cli_output(anna, capsys, f"listing edit {name} {option} Green")
    assert "Green" in cli_output(anna, capsys, f"listing show {name}")
