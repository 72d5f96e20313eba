"""The `garage` commands, which manage the user's vehicles and appliances, on real nodes."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.node.cli.neighbours import Capture, connected_pair
from tests.polling import until

pytestmark = pytest.mark.e2e


def test_a_garage_car_is_an_inventory_item_and_owners_are_notified_of_parts_that_fit(
    tmp_path: Path, capsys: Capture
) -> None:
    with connected_pair(tmp_path, "Jonas", "Mira") as (jonas, mira):
        jonas.run_json(capsys, "thing", "add", "DOT 5.1 brake fluid for Volvo V70")
        car = jonas.run_json(capsys, "garage", "add", "Volvo", "V70", "2012")
        measured = jonas.run_json(capsys, "thing", "measure", "Volvo", "143000", "km")
        assert measured["id"].startswith(car["id"])
        assert measured["events"][-1]["said"] == {"value": 143000, "unit": "km"}

        mira.run_json(capsys, "thing", "add", "Volvo", "V70")
        lot = jonas.run_json(capsys, "thing", "offer", "brake fluid", "5 euro")["id"]
        until(lambda: "which fits your Volvo V70." in mira.run_text(capsys, "news"))
        assert mira.run_json(capsys, "book", lot[:8])["fits"] == ["Volvo V70"]
        for words, fits in (
            (["Wischer passend für Golf 5, 8 euro"], ["Golf 5"]),
            (["wipers for Golf 5, 8 euro", "--fits", "VW Jetta"], ["VW Jetta"]),
            (["books for kids for 5 euro"], []),
        ):
            lot = jonas.run_json(capsys, "offer", *words)["id"]
            assert jonas.run_json(capsys, "book", lot[:8])["fits"] == fits

        assert "are off" in mira.run_text(capsys, "garage", "alerts", "off")
        assert mira.run_json(capsys, "garage", "alerts") == {"fits_alerts": False}
