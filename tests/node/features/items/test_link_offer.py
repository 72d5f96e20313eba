"""Selling an inventory item with a plain offer, and listing warranties."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.node.cli.neighbours import (
    Capture,
    cli_error_lines,
    cli_output,
    connected_pair,
    wait_for_listing,
)
from tests.polling import until

from passby.node.cli import run

pytestmark = pytest.mark.e2e


def test_an_offer_made_with_sell_has_no_item_history_until_the_user_links_the_item(
    tmp_path: Path, capsys: Capture
) -> None:
    with connected_pair(tmp_path, "Anna", "Bo") as (anna, bo):
        assert "under warranty" in cli_output(anna, capsys, "warranties")
        cli_output(anna, capsys, "thing add air purifier, bought yesterday, 3 years warranty")
        cli_output(anna, capsys, "thing add kettle, bought 2020-01-05, 2 years warranty")
        running = cli_output(anna, capsys, "warranties")
        assert "air purifier" in running
        assert "kettle" not in running
        assert "2022-01-0" in cli_output(anna, capsys, "thing list")

        capsys.readouterr()
        assert run(["sell", "air", "purifier", "90", "euro", "--home", str(anna.path)]) == 0
        assert "passby item link" in capsys.readouterr().err
        wait_for_listing(bo, capsys, "air purifier")
        assert bo.run_json(capsys, "book")["lots"][0]["thing"] is None
        assert (
            "is already listed"
            in cli_error_lines(anna, capsys, "thing offer air purifier 90 euro")[0]
        )
        cli_output(anna, capsys, "thing link air purifier")
        until(lambda: [bool(lot["thing"]) for lot in bo.run_json(capsys, "book")["lots"]] == [True])
        assert (
            "is already listed"
            in cli_error_lines(anna, capsys, "thing offer air purifier 90 euro")[0]
        )
