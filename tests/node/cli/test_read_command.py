"""`passby dev read` previews the API request for a free-text command without executing it."""

from __future__ import annotations

import shlex
from pathlib import Path

import pytest
from tests.node.cli.neighbours import Pair
from tests.node.cli.read_property import check_all, corpus, is_same, run_and_record

from passby.node.cli.listing_preview import listing_arguments

pytestmark = pytest.mark.e2e


def test_dev_read_reports_the_same_listing_that_a_peer_receives_when_the_sentence_runs(
    tmp_path: Path,
) -> None:
    with_context = [
        "would anybody like my old curtains",
        "BNWT Zara wool coat size M €40",
        "sell a toaster for 8 euro and give away some old magazines",
        "I need a ladder and a drill",
    ]
    outcomes = check_all(tmp_path, [*corpus()[::25], *with_context])
    assert outcomes["listing received"] >= 35
    assert outcomes["other request"] >= 3
    assert outcomes["asked"] >= 3


@pytest.mark.parametrize(
    "sentence",
    [
        "sell 12 eggs, 2 euro for 6, max 6 a person, every saturday 10-12",
        "sell 100 lb of hay, 2 USD per lb, until 3 January 2099",
        "sell Bo's old 5 in 1 printer, hardly used, 20 euro ono",
        "sell mats for Ford Focus 8 euro, best before 15 March 2099",
        "lend wok for 2 days, 3 euro, 10 euro deposit",
        "give 3 loaves of bread",
        "request 2 kg of flour, max 3 euro",
        "request ladder",
    ],
)
def test_the_command_printed_by_dev_read_publishes_the_same_listing_as_the_sentence(
    pair: Pair, sentence: str
) -> None:
    anna = pair[0]
    line = shlex.split(run_and_record(anna, "read", *sentence.split())[1].splitlines()[-1])
    by_options, by_sentence = (
        run_and_record(anna, *line[1:]),
        run_and_record(anna, *sentence.split()),
    )
    assert by_options[0] == by_sentence[0] == 0, by_options[1]
    bodies = [[body for _, body, _ in changes] for _, _, changes in (by_options, by_sentence)]
    assert is_same(*bodies), bodies


def test_the_command_suggested_for_an_unparsed_word_works_when_pasted(pair: Pair) -> None:
    anna = pair[0]
    code, output, changes = run_and_record(anna, *["sell", "firewood", "6", "euro,", "biweekly"])
    assert (code, changes) == (2, [])
    assert "“biweekly”" in output
    assert "--every" in output
    code, _, [(_, body, _)] = run_and_record(anna, *shlex.split(output.splitlines()[-1])[1:])
    assert (code, body["lots"][0]["name"], body["lots"][0]["text"]) == (
        0,
        "firewood",
        "biweekly",
    )


def test_dev_read_does_not_execute_sentences_that_rename_stop_or_leave_the_node(pair: Pair) -> None:
    for sentence in ("call me Annie", "stop", "I want to leave"):
        code, output, changes = run_and_record(pair[0], "read", *sentence.split())
        assert (code, changes) == (0, []), output
    assert '"Anna"' in run_and_record(pair[0], "status", "--json")[1]


def test_a_listing_converted_back_to_command_line_options_publishes_the_same_listing(
    pair: Pair,
) -> None:
    line = (
        "offer 5 kg pears 2 euro per kg --minimum 1kg --step 500g --brand Acme --condition used"
        " --radius 2km --per-day 2kg --pay cash"
    )
    lot = run_and_record(pair[0], *line.split())[2][0][1]["lots"][0]
    assert is_same(run_and_record(pair[0], *listing_arguments(lot))[2][0][1]["lots"][0], lot)


def test_the_read_command_previews_every_price_that_a_bulk_edit_would_change(pair: Pair) -> None:
    anna = pair[0]
    for name in ("anvil", "bellows"):
        assert anna.code("offer", "--title", name, "--price", "10EUR") == 0
    output = run_and_record(anna, "read", "make", "everything", "10%", "cheaper")[1]
    assert all(word in output for word in ("anvil", "bellows", "9.00"))


def test_an_empty_sentence_is_a_usage_error(pair: Pair) -> None:
    assert run_and_record(pair[0], "read", "")[0] == 2
