"""A former price ("was 80 euro") never overrides a stated asking price or the word "free"."""

from __future__ import annotations

from datetime import UTC

import pytest
from tests.node.cli.neighbours import Neighbour, cli_output
from tests.node.features.routes.test_commands import daemon as daemon  # noqa: PLC0414 - a fixture

from passby.node.api.client import Client
from passby.node.home.data_directory import Home
from passby.node.parsing.offer_sentence import read_offer

NOW_MS = 1_798_286_400_000
FORMER = [
    "was 80 euro",
    "was about €80",
    "cost me 80 euro",
    "cost 80 euro new",
    "80 euro new",
    "paid 80 euro last year",
    "bought for 80",
    "originally 80 euro",
    "worth 80 euro",
    "Neupreis 80 Euro",
    "NP 80€",
    "war 80 Euro",
    "hat mal 80 Euro gekostet",
    "für 80 Euro gekauft",
]
ASKING = {
    "free": 0,
    "now free": 0,
    "zu verschenken": 0,
    "giving it away": 0,
    "20 euro": 2000,
    "now 20": 2000,
    "jetzt nur 20 Euro": 2000,
    "20 euro including delivery": 2000,
}


def _price(text: str) -> int | None:
    price = read_offer(text, NOW_MS, UTC, "EUR").price
    return None if price is None else price.minor


@pytest.mark.parametrize("former", FORMER)
@pytest.mark.parametrize("layout", ["lamp, {}, {}", "lamp ({}), {}"])
def test_the_asking_price_is_parsed_and_a_former_price_stays_in_the_title(
    former: str, layout: str
) -> None:
    texts = {asking: layout.format(former, asking) for asking in ASKING}
    assert {asking: _price(text) for asking, text in texts.items()} == ASKING
    assert former in read_offer(texts["20 euro"], NOW_MS, UTC, "EUR").name


@pytest.mark.parametrize(
    ("text", "minor"),
    [
        ("lamp, 20 euro, cost 80 euro", 2000),
        ("free lamp, cost 80 euro", 0),
        ("verschenke Lampe, hat 80 Euro gekostet", 0),
        ("lamp was 80 euro now 20 euro", 2000),
        ("lamp, used to be 80 euro, now 20 euro", 2000),
        ("lamp, reduced from 80 euro to 20 euro", 2000),
        ("milk, expires in 3 days, cost 2 euro, now 1 euro", 100),
        # These have no other asking price.
        ("lamp, cost 20 euro", 2000),
        ("lamp, 20 euro new, delivery 5 euro", 2000),
        ("lamp, cost 20 euro, deposit 5 euro", 2000),
        ("lessons, cost 20 euro, first lesson free", 2000),
        ("lamp, 20 euro, now or never", 2000),
        ("bike, cost 50 euro, lock 5 euro extra", 5000),
        ("lamp, 20 euro new, bulb 2 euro", 2000),
        ("jam, cost 3 euro, 2 for 5 euro", 300),
        ("drill, 5 euro now or 8 euro tomorrow", 500),
    ],
)
def test_the_asking_price_is_found_wherever_the_former_price_stands(text: str, minor: int) -> None:
    assert _price(text) == minor


@pytest.mark.e2e
def test_the_preview_api_and_the_cli_both_use_the_asking_price_and_not_the_former_price(
    daemon: Neighbour, capsys: pytest.CaptureFixture[str]
) -> None:
    client = Client(Home(daemon.path), "")
    for verb, text, minor in (
        ("offer", "lamp, was 80 euro, free", 0),
        ("sell", "chair, 80 euro new, free", 0),
        ("sell", "free desk, was 80 euro", 0),
        ("verkaufe", "Regal, Neupreis 80 Euro, zu verschenken", 0),
        ("give", "sofa, cost 80 euro, free", 0),
        ("offer", "kettle, paid 80 euro, 20 euro", 2000),
        ("sell", "ladder, was 80 euro, now 20 euro", 2000),
    ):
        preview = client.call("POST", "/v1/understand", body={"words": text})
        assert preview["lot"]["price"]["minor"] == minor, text
        cli_output(daemon, capsys, f"{verb} {text}")
        (lot,) = daemon.run_json(capsys, "book", "--own")["lots"]
        assert lot["price"]["minor"] == minor, text
        daemon.run_json(capsys, "close", lot["id"])
