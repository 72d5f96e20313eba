"""The "Look for something" form, on real nodes."""

from __future__ import annotations

import pytest
from tests.node.web.browsers import Browser, words

pytestmark = pytest.mark.e2e


def test_on_my_way_is_explained_and_is_not_part_of_the_title(both: tuple[Browser, Browser]) -> None:
    _anna, bo = both
    preview = bo.get("/look?what=flour+on+my+way+to+work")
    assert "are matched along all your routes" in words(preview)
    assert "Add your commute" in words(preview)
    assert "Add your commute" not in bo.read("/look?what=flour")
    bo.post("/look", what="flour on my way to work", who="me")
    searches = bo.read("/things")
    assert "Flour" in searches
    assert "on my way" not in searches
