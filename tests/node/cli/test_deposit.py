"""A loan's deposit is shown before borrowing, at the handover and at the return."""

from __future__ import annotations

import pytest
from tests.node.cli.neighbours import Capture, Pair, cli_error_lines, cli_output, wait_for_listing
from tests.polling import until

from passby.node.cli.deposit import deposit_of


@pytest.mark.parametrize(
    ("text", "deposit"),
    [
        ("Deposit: 20.00 EUR", "20.00 EUR"),
        ("Mit Koffer. Kaution: 1.500,00 €", "1.500,00 €"),
        ("£30 deposit please", "£30"),
        ("no deposit, 5 euro if late", ""),
        ("Caution: 230 volts", ""),
        ("", ""),
    ],
)
def test_the_deposit_is_found_in_the_description(text: str, deposit: str) -> None:
    assert deposit_of({"text": text, "lent_s": 60}) == deposit
    assert not deposit_of({"text": text, "lent_s": None})


@pytest.mark.e2e
def test_a_loans_deposit_is_shown_from_the_request_to_the_return(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "lend tile cutter free, 20 euro deposit")
    wait_for_listing(bo, capsys, "tile cutter")
    assert "Deposit: 20.00 EUR" in cli_error_lines(bo, capsys, "borrow tile cutter")[0]
    cli_output(anna, capsys, "listing edit cutter --deposit 25EUR")
    until(lambda: "25.00 EUR deposit" in cli_output(bo, capsys, "search cutter"))
    blind = bo.run_json(capsys, "borrow", "tile cutter", "--yes")
    assert [deposit["state"] for deposit in blind["deposits"]] == ["not_agreed"]
    cli_output(bo, capsys, f"cancel {blind['id']}")
    _, message, hint = cli_error_lines(
        bo, capsys, f"trade propose {blind['legs'][0]['lot']} --deposit 20EUR"
    )
    assert "requires a deposit of 25.00 EUR" in message
    asked = cli_output(bo, capsys, hint[hint.index("trade propose") :])
    assert "25.00 EUR" in asked
    until(lambda: anna.run_json(capsys, "trade", "show", blind["id"])["state"] == "CANCELLED")
    until(lambda: anna.code("accept", "tile cutter") == 0)
    code = until(lambda: bo.run_json(capsys, "trade", "show", "cutter")["code"])
    until(lambda: anna.run_json(capsys, "trade", "show", "cutter")["legs"][0]["committed"])
    trade = anna.run_json(capsys, "trade", "show", "cutter")["id"]
    assert "25.00 EUR deposit at pickup" in cli_output(anna, capsys, f"handover {trade} {code}")
    assert "You have Bo’s" in cli_output(anna, capsys, f"trade deposit {trade} --paid")
    until(lambda: bo.code("receive", trade) == 0)
    *deposit, last = cli_output(anna, capsys, f"return {trade}").splitlines()
    assert "25.00 EUR deposit" in deposit[0]
    cli_output(bo, capsys, f"return {trade} {last.rpartition(': ')[2]}")
    until(lambda: "still has to pay back" in cli_output(bo, capsys, f"trade show {trade}"))
    assert "You got your" in cli_output(bo, capsys, f"trade deposit {trade} --returned")


@pytest.mark.e2e
def test_a_problem_with_a_trade_can_be_settled_with_the_commands_that_the_cli_suggests(
    pair: Pair, capsys: Capture
) -> None:
    anna, bo = pair
    cli_output(anna, capsys, "offer rocking chair 50 euro or best offer")
    wait_for_listing(bo, capsys, "rocking chair")
    request = bo.run_json(capsys, "buy", "rocking chair", "--yes")["id"]
    until(lambda: anna.code("trade", "counter", request, "40") == 0)
    trade = until(lambda: bo.run_json(capsys, "trade", "show", request)["replaced_by"])["id"]
    code = until(lambda: bo.run_json(capsys, "trade", "show", trade)["code"])
    assert "Anna accepted at" in cli_output(bo, capsys, f"trade show {request}").splitlines()[0]
    until(lambda: anna.code("handover", trade, "--code", code) == 0)
    until(lambda: bo.run_json(capsys, "trade", "show", trade)["can_report_issue"])
    cli_output(anna, capsys, f"receive {trade} --money")
    cli_output(bo, capsys, f"trade issue {trade} --problem damaged --discount 7.50")
    until(lambda: anna.run_json(capsys, "trade", "show", trade)["issue"])
    shown = cli_output(anna, capsys, f"trade show {trade}")
    for command in ("trade issue", "trade refund"):
        shown = cli_output(anna, capsys, shown[shown.index(command) :].splitlines()[0])
    assert anna.run_json(capsys, "trade", "show", trade)["legs"][0]["refunded_minor"] == 750
