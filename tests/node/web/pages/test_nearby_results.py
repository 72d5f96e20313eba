"""The search page finds compound words, and its map accounts for every result."""

from __future__ import annotations

import re

import pytest
from tests.node.web.browsers import Browser

from passby.geo.cells import centre_of, parse_cell

pytestmark = pytest.mark.e2e


@pytest.mark.long
def test_the_map_widens_to_fit_the_results_or_counts_those_outside(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    latitude, longitude = centre_of(parse_cell(bo.home.get("/v1/places")["places"][0]["cell"]))
    price = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    for name, south in (("Kinderstuhl aus Holz", 0), ("Gartenstuhl", 0.045), ("Rollstuhl", 0)):
        lot = {"side": "offer", "name": name, "unit": "H87", "amount": 1, "price": price}
        lot |= {"lat": latitude - south, "lon": longitude, "radius_m": 10_000}
        bo.home.wait_for_offer(anna.home.post("/v1/lots", {"lots": [lot]})["results"][0]["id"])
    for query in ("Stuhl", "chair"):
        path = f"/near?q={query}&view=map"
        assert "2 results" in bo.read(path)
        assert re.findall(r'<path class="c[1-5]"[^>]*/><text[^>]*>(\d+)<', bo.get(path).page) == [
            "1",
            "1",
        ]
        assert "outside this map" not in bo.read(path)
        assert "1 result is outside this map." in bo.read(f"{path}&res=8")
