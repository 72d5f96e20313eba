"""A right-to-left name or title never changes places with the text that follows it."""

from __future__ import annotations

from pathlib import Path

import pytest
from playwright.sync_api import Browser
from tests.browser.street import PLACES, connected_nodes, open_web_ui

NAME, TITLE = "נועה", "دراجة حمراء"

_FOLLOWERS = """(phrase) => {
  // For each occurrence with more text on its line: is the next character drawn to its right?
  const results = [];
  const walker = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (walker.nextNode()) {
    const node = walker.currentNode, start = node.data.indexOf(phrase);
    const end = start + phrase.length, gap = node.data.slice(end).search(/[\\p{L}\\p{N}]/u);
    if (start < 0 || gap < 0) continue;
    const [name, next] = [[start, end], [end + gap, end + gap + 1]].map(([from, to]) => {
      const range = new Range();
      range.setStart(node, from);
      range.setEnd(node, to);
      return range.getBoundingClientRect();
    });
    const isOneLine = name.width && Math.abs(name.top - next.top) < 8;
    if (isOneLine) results.push([node.data, next.left > name.left]);
  }
  return results;
}"""


@pytest.mark.long
def test_text_that_follows_a_right_to_left_name_is_rendered_after_the_name(
    browser: Browser, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(PLACES, NAME, (52.383, 4.884))
    with connected_nodes(tmp_path, NAME, "Bo") as (noa, bo):
        price = {"minor": 500, "per_amount": 1, "currency": "EUR"}
        lot = {"side": "offer", "name": TITLE, "unit": "H87", "amount": 2, "price": price}
        (listed,) = noa.post("/v1/lots", {"lots": [lot]})["results"]
        bo.wait_for_offer(listed["id"])
        trade = bo.post("/v1/trades", {"lot": listed["id"], "amount": 1, "text": "5 pm?"})["id"]
        noa.wait_for_trade(trade)
        seen = []
        for home in (noa, bo):
            with open_web_ui(browser, home, viewport={"width": 390, "height": 844}) as page:
                start = page.url
                for path in ("", "near", f"thing/{listed['id']}", f"trade/{trade}", "messages"):
                    page.goto(start + path)
                    seen += page.evaluate(_FOLLOWERS, NAME) + page.evaluate(_FOLLOWERS, TITLE)
                    assert not {"\ufdd0", "\ufdd1"} & set(page.content())
                page.goto(f"{start}near?q={TITLE}")
                assert page.locator("main input[name=q]").first.input_value() == TITLE
    assert any("minutes" in text for text, _ in seen)
    assert [text for text, is_after in seen if not is_after] == []
