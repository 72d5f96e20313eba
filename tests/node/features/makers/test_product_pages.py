"""Registering products in the web app."""

from __future__ import annotations

import pytest
from tests.node.web.browsers import Browser
from tests.node.web.conftest import browser_pair  # noqa: F401 - a fixture

pytestmark = pytest.mark.e2e


def test_a_product_with_an_in_store_barcode_is_registered_with_a_batch_instead_of_a_gtin(
    browser_pair: tuple[Browser, Browser],  # noqa: F811
) -> None:
    maker, _ = browser_pair
    maker.post("/maker", name="Plum jam", gtin="2012345678903", count="2")
    (mint,) = maker.home.get("/v1/mints")["mints"]
    assert "gtin" not in mint["product"]
    assert mint["product"]["batch"] == "Plum jam"
