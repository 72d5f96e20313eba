"""The barcode field in an item's details."""

from __future__ import annotations

import pytest
from tests.node.features.items.test_pages import add_item
from tests.node.web.browsers import Browser, page_text


@pytest.mark.long
@pytest.mark.e2e
def test_a_typed_barcode_is_checked_and_normalised(browser_pair: tuple[Browser, Browser]) -> None:
    anna, _ = browser_pair
    path = add_item(anna, "pencil")
    for typed, reason in (
        ("abc", "is not a valid barcode number"),
        ("4006381333932", "its check digit should be 1"),
        ("2012345678903", "a shop's internal barcode"),
    ):
        assert reason in page_text(anna.post(f"{path}/note", name="Pencil", gtin=typed))
    assert anna.post(f"{path}/note", name="Pencil", gtin="4 006381 333931").status == 303
    assert 'value="4006381333931"' in anna.get(path).page
