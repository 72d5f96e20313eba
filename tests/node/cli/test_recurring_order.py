"""`buy --every` saves a search that buys automatically."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output, wait_for_listing
from tests.polling import until

pytestmark = pytest.mark.e2e


def test_buy_every_week_creates_a_recurring_order_that_buys_the_matching_offer(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "offer 5 fruit crates for 12 euro each")
    cli_output(anna, capsys, "offer plum jam 2 euro")
    wait_for_listing(bo, capsys, "plum jam")
    wait_for_listing(bo, capsys, "fruit crates")
    for line in ("buy a fruit crate every week", "buy fruit crate --every week"):
        question, hint = cli_error_lines(bo, capsys, line)
        assert "fruit crates, 1 pc, for up to 12.00 EUR" in question
        assert "every 7 days" in question
        assert f"{line} --yes" in hint
    assert "every 14 days" in cli_error_lines(bo, capsys, "buy 2 fruit crates every 2 weeks")[0]
    assert "saturday" in cli_error_lines(bo, capsys, "buy fruit crate every saturday")[0]
    assert "1 to 366" in cli_error_lines(bo, capsys, "buy fruit crate --every 0")[0]
    assert not bo.run_json(capsys, "wish", "list")["wishes"]
    assert "every 7 days" in cli_output(bo, capsys, "buy fruit crate --every 7 --yes")
    (trade,) = until(lambda: anna.run_json(capsys, "trade", "list")["trades"])
    assert [(leg["name"], leg["total_minor"]) for leg in trade["legs"]] == [("fruit crates", 1200)]
    assert trade["respond_by_ms"] - trade["at_ms"] > 23 * 3600 * 1000


def test_the_word_weekly_in_a_listing_title_does_not_create_a_recurring_order(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    anna.run_json(capsys, "offer", "weekly planner", "--category", "other", "--price", "3EUR")
    wait_for_listing(bo, capsys, "planner")
    assert "propose" in cli_error_lines(bo, capsys, "buy weekly planner")[1]


@pytest.mark.parametrize(
    ("offer", "order", "amount", "total_minor"),
    [
        ("5 dozen eggs, 6 euro a dozen", "1 dozen eggs", 12, 600),
        ("10 kg of potatoes, 1.20 euro per kg", "2 kg potatoes", 2000, 240),
    ],
)
def test_a_recurring_order_without_a_price_buys_the_full_quantity_at_the_asking_price(
    pair: Pair, capsys: Capture, offer: str, order: str, amount: int, total_minor: int
) -> None:
    anna, bo = pair
    name = order.rpartition(" ")[2]
    cli_output(anna, capsys, f"offer {offer}")
    wait_for_listing(bo, capsys, name)
    assert "propose" not in cli_output(bo, capsys, f"buy {order} every week --yes")

    def legs() -> list[tuple[int, int]]:
        trades = anna.run_json(capsys, "trade", "list")["trades"]
        named = (leg for trade in trades for leg in trade["legs"] if leg["name"] == name)
        return [(leg["amount"], leg["total_minor"]) for leg in named]

    assert until(legs) == [(amount, total_minor)]
