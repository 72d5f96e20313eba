"""The best-before date picker of an item."""

from __future__ import annotations

import pytest
from tests.node.features.items.test_pages import add_item
from tests.node.web.browsers import Browser, page_text


@pytest.mark.long
@pytest.mark.e2e
def test_the_best_before_picker_shows_the_saved_date_and_resaving_it_records_no_change(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    path = add_item(anna, "honey", good="2091-03-04")
    page = anna.get(path)
    assert 'type="date" name="good" value="2091-03-04"' in page.page
    assert "Best before 4 March 2091" in page_text(page)
    for unchanged in ("2091-03-04", "4 March 2091"):
        assert anna.post(f"{path}/note", name="Honey", good=unchanged).status == 303
    assert "Details changed" not in anna.read(path)

    assert "can't be in the past" in page_text(
        anna.post(f"{path}/note", name="Honey", good="2020-01-31")
    )
    anna.post(f"{path}/note", name="Honey", good="2091-04-03")
    assert "Best before 3 April 2091" in anna.read(path)
