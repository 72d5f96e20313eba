"""A command's effect is visible to the very next command."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, cli_output, join, unconnected_pair, wait_for_listing
from tests.polling import until

from passby.node.api.client import Client
from passby.node.home.data_directory import Home

pytestmark = pytest.mark.e2e


def test_the_buyer_has_the_pickup_code_as_soon_as_the_sellers_accept_command_returns(
    tmp_path: Path, capsys: Capture
) -> None:
    with unconnected_pair(tmp_path, "Anna", "Bo") as (anna, bo):
        join(anna, bo)
        until(lambda: bo.run_json(capsys, "peers")["peers"][0]["name"] == "Anna")

        cli_output(anna, capsys, "sell ladder for 9 euro")
        wait_for_listing(bo, capsys, "ladder")
        bo.run_text(capsys, "buy", "ladder", "--yes")
        (trade,) = until(lambda: anna.run_json(capsys, "trade", "list")["trades"])
        taker = Client(Home.open(bo.path), "")
        anna.run_text(capsys, "accept")
        assert taker.call("GET", f"/v1/trades/{trade['id']}")["code"]
