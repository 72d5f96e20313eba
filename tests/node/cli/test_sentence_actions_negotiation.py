"""Sentences for agreeing on a price, rescheduling, refunds and pickup codes."""

from __future__ import annotations

from collections.abc import Iterator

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

pytestmark = [pytest.mark.e2e, pytest.mark.long]


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    with connected_pair(tmp_path_factory.mktemp("p"), "Ida", "Tom") as both:
        yield both


def test_a_buyer_can_order_at_the_bid_price_after_the_seller_accepts_the_bid(
    pair: Pair, capsys: Capture
) -> None:
    ida, tom = pair
    cli_output(ida, capsys, "sell Rasenmäher for 40 euro")
    wait_for_listing(tom, capsys, "lawn mower")
    assert "You offered Ida 29.00 EUR" in cli_output(tom, capsys, "say ida 29 euro")
    assert "You offered Ida 30.00 EUR" in cli_output(
        tom, capsys, "offer 30 euro for the lawn mower"
    )
    assert "You offered Ida 31.00 EUR" in cli_output(tom, capsys, "bid 31 euro for the lawn mower")
    until(lambda: "31.00 EUR" in cli_output(ida, capsys, "prices"))
    assert "You accepted Tom's offer of 31.00 EUR" in cli_output(
        ida, capsys, "accept the lawn mower"
    )
    until(lambda: "31.00 EUR" in cli_output(tom, capsys, "prices"))
    assert "from Ida for 31.00 EUR" in cli_output(tom, capsys, "take the lawn mower for 31 euro")


def test_a_search_or_remark_that_mentions_a_price_does_not_send_a_bid(
    pair: Pair, capsys: Capture
) -> None:
    ida, tom = pair
    cli_output(ida, capsys, "sell flower pots for 12 euro")
    wait_for_listing(tom, capsys, "flower pots")
    cli_output(tom, capsys, "offer 9 euro for the flower pots")
    until(lambda: "9.00 EUR" in cli_output(ida, capsys, "quotes"))
    cli_output(ida, capsys, "quote flower pots 10 euro")
    until(lambda: "10.00 EUR" in cli_output(tom, capsys, "quotes"))
    for typed in ("anything under 5 euro?", "never mind the 9 euro offer"):
        run([*typed.split(), "--home", str(tom.path)])
        assert "You offer" not in capsys.readouterr().out, typed


def test_a_trade_can_be_rescheduled_refunded_and_returned_with_free_text_commands(
    pair: Pair, capsys: Capture
) -> None:
    ida, tom = pair
    cli_output(ida, capsys, "sell Schlitten for 12 euro")
    wait_for_listing(tom, capsys, "sled")
    cli_output(tom, capsys, "buy the sled --yes")
    until(lambda: "Schlitten" in cli_output(ida, capsys, "trades"))
    cli_output(ida, capsys, "accept the sled")
    code = until(lambda: tom.run_json(capsys, "trade", "show", "sled")["code"])
    until(lambda: ida.run_json(capsys, "trade", "show", "sled")["legs"][0]["committed"])
    assert (
        "Ida has not handed over “Schlitten” yet"
        in cli_error_lines(tom, capsys, "receive the sled")[0]
    )
    cli_output(tom, capsys, "later sled tomorrow 18:00")
    until(lambda: ida.run_json(capsys, "trade", "show", "sled")["asked_later"])
    assert "agreed by everyone" in cli_output(ida, capsys, "later sled tomorrow")
    until(lambda: "Ida agreed to the new date" in str(tom.run_json(capsys, "news")))
    assert "Handed over" in cli_output(ida, capsys, f"handover the sled to tom {code}")
    until(lambda: tom.run_json(capsys, "trade", "show", "sled")["legs"][0]["handed_over"])
    cli_output(tom, capsys, "receive the sled")
    until(lambda: ida.run_json(capsys, "trade", "show", "sled")["legs"][0]["received"])
    assert "haven't received a payment" in cli_error_lines(ida, capsys, "refund")[0]
    cli_output(ida, capsys, "paid the sled")
    assert "at most 12.00 EUR" in cli_error_lines(ida, capsys, "refund tom 13 euro")[0]
    assert "refunded you 10.00 EUR" in cli_output(ida, capsys, "refund tom 10 euro")
    until(lambda: "refunded you 10.00 EUR" in cli_output(tom, capsys, "messages sled"))
    back = cli_output(ida, capsys, "return the sled").rpartition(": ")[2]
    until(lambda: tom.run_json(capsys, "trade", "show", "sled")["legs"][0]["paid"])
    assert "Returned: Schlitten to Ida" in cli_output(tom, capsys, f"return the sled {back}")
    until(lambda: "Returned: Schlitten from Tom" in cli_output(ida, capsys, "trade show sled"))


def test_resume_shows_the_original_price_of_the_paused_listings_to_choose_from(
    pair: Pair, capsys: Capture
) -> None:
    ida, _ = pair
    cli_output(ida, capsys, "sell piano for 90 euro")
    cli_output(ida, capsys, "sell drill for 20 euro")
    cli_output(ida, capsys, "pause piano")
    cli_output(ida, capsys, "pause drill for 2 weeks")
    shown = "\n".join(cli_error_lines(ida, capsys, "resume"))
    assert "piano, 90.00 EUR" in shown
    assert "0 pc" not in shown


def test_a_passenger_is_told_to_give_the_pickup_code_when_getting_in(
    pair: Pair, capsys: Capture
) -> None:
    ida, tom = pair
    cli_output(ida, capsys, "offer ride to Haarlem tomorrow at 9 am for 3 euro")
    wait_for_listing(tom, capsys, "ride to Haarlem")
    cli_output(tom, capsys, "buy ride to Haarlem --yes")
    until(lambda: "Haarlem" in cli_output(ida, capsys, "trades"))
    cli_output(ida, capsys, "accept the ride")
    shown = until(
        lambda: "your pickup code" in (line := cli_output(tom, capsys, "trade show ride")) and line
    )
    assert "when you get in" in shown
