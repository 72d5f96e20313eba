"""Selling car supplies to a passing driver in the CLI: pickup address, car models and alerts."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from typing import Any

import pytest
from tests.node.cli.neighbours import (
    Capture,
    Neighbour,
    Pair,
    cli_error_lines,
    cli_output,
    join,
    run_in_terminal,
)
from tests.polling import until

from passby.node.cli import run
from passby.node.cli.command_tree import documented
from passby.node.cli.framework import Session

pytestmark = [pytest.mark.e2e, pytest.mark.long]


@pytest.fixture(scope="module")
def pair(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pair]:
    folder = tmp_path_factory.mktemp("y")
    seller = Neighbour(folder / "m", "Maggie", "53.992,-1.541")
    driver = Neighbour(folder / "c", "Colin", "54.136,-1.524")
    try:
        assert seller.up()[0] == driver.up()[0] == 0
        join(seller, driver)
        yield seller, driver
    finally:
        seller.down()
        driver.down()


def get(node: Neighbour, path: str, **query: Any) -> Any:
    return Session(node.path, as_json=True).get(path, **query)


def own(node: Neighbour, name: str) -> Any:
    lots = until(lambda: get(node, "/v1/book", own=1, text=name)["lots"])
    return get(node, f"/v1/lots/{lots[0]['id']}")


def wait_for_unread(node: Neighbour, command: str) -> None:
    def commands() -> list[str]:
        return [n.get("command") or "" for n in get(node, "/v1/news")["notices"] if n["new"]]

    until(lambda: any(command in line for line in commands()))


def hint(node: Neighbour, capsys: Capture, command: str) -> list[str]:
    """Wait for a notification that suggests `command`, and return the suggested arguments."""
    wait_for_unread(node, f"passby {command} ")
    start = f"passby {documented(command)} "
    (line,) = (
        line for line in cli_output(node, capsys, "news").splitlines() if f"    {start}" in line
    )
    return shlex.split(line)[1:]


def test_accepting_a_pickup_asks_the_seller_for_an_address_that_the_driver_then_sees(
    pair: Pair, capsys: Capture
) -> None:
    seller, driver = pair
    cli_output(driver, capsys, "route add Ripon Leeds --days daily --at 8 --detour 30")
    assert driver.run_json(capsys, "route", "list")["routes"][0]["name"].startswith("Ripon → Leeds")
    cli_output(driver, capsys, "wish antifreeze")
    sell = "sell antifreeze, best before in 14 weeks --original-price 20GBP"
    run_in_terminal(seller, sell, "")
    lot = own(seller, "antifreeze")
    assert lot["until_ms"] == lot["best_before_ms"]
    until(lambda: driver.run_json(capsys, "route", "pickups")["pickups"])
    for line in ("wish list", "matches"):
        shown = cli_output(driver, capsys, line)
        assert "On your way" in shown
        assert "No match" not in shown

    cli_output(driver, capsys, "route add Ripon Leeds --days daily --at 9 --back 18:00 --detour 30")
    homeward = driver.run_json(capsys, "buy", "antifreeze", "on", "my", "way", "home", "--yes")
    assert (homeward["requested"], "-r" in homeward["passings"][0]["trip"]) == (True, True)
    cli_output(driver, capsys, f"route remove {homeward['passings'][0]['trip'].partition('-')[0]}")
    cli_output(driver, capsys, "route publish antifreeze")
    assert run(hint(seller, capsys, "ask")) == 0

    driver.run_json(capsys, "bid", lot["id"], "--price", "5 GBP")
    accept = hint(seller, capsys, "accept")
    assert run(accept) == 0
    assert "passby config set pickup_address" in capsys.readouterr().err
    # The accepted bid replaces the driver's higher-priced request, so there is nothing to confirm.
    until(
        lambda: any(
            trade["legs"][0]["total_minor"] == 500 for trade in get(driver, "/v1/trades")["trades"]
        )
    )

    cli_output(seller, capsys, "give ladder")
    ladder = own(seller, "ladder")["id"]
    until(lambda: get(driver, "/v1/book", text="ladder", radius_m=30_000)["lots"])
    trade = driver.run_json(capsys, "propose", ladder, "--most", "free")["id"]
    until(lambda: any(row["id"] == trade for row in get(seller, "/v1/trades")["trades"]))
    assert "Pickup address" in run_in_terminal(seller, f"accept {trade}", "4 Mill Lane")
    until(lambda: "4 Mill Lane" in cli_output(driver, capsys, f"trade show {trade}"))


@pytest.mark.parametrize(
    ("sentence", "reply"),
    [
        ("wiper blades for a Skoda Octavia", "8 pounds\ny"),
        ("floor mats meant for a Skoda Octavia", "8 pounds\ny"),
        ("roof bars for Skoda Octavia, 8 pounds", "y"),
    ],
)
def test_selling_a_car_part_publishes_the_car_model_that_it_fits(
    pair: Pair, sentence: str, reply: str
) -> None:
    run_in_terminal(pair[0], f"sell {sentence}", reply)
    lot = own(pair[0], sentence.split(maxsplit=1)[0])
    assert (lot["fits"], lot["currency"], lot["price"]["minor"]) == (["Skoda Octavia"], "GBP", 800)


def test_a_car_part_typed_without_a_verb_suggests_the_offer_command(
    pair: Pair, capsys: Capture
) -> None:
    hints = "\n".join(cli_error_lines(pair[0], capsys, "spark plugs meant for a Skoda Octavia"))
    assert "passby offer spark plugs" in hints


def test_adding_a_compatible_car_model_to_a_listing_notifies_an_owner_of_that_model(
    pair: Pair, capsys: Capture
) -> None:
    seller, driver = pair
    cli_output(driver, capsys, "garage add Volvo V70")
    cli_output(seller, capsys, "give jack --radius 30km")
    shown = seller.run_text(capsys, "edit", own(seller, "jack")["id"], "--fits", "Volvo V70")
    assert "fits Volvo V70" in shown
    until(lambda: any(n["kind"] == "fits" for n in get(driver, "/v1/news")["notices"]))
    assert "passby item garage alerts off" in cli_output(driver, capsys, "news")


def test_wish_add_and_wish_remove_create_and_delete_a_saved_search(
    pair: Pair, capsys: Capture
) -> None:
    driver = pair[1]
    search = driver.run_json(capsys, "wish", "add", "tent")
    assert search["lot"]["name"] == "tent"
    assert driver.run_json(capsys, "wish", "remove", "tent")["id"] == search["id"]
