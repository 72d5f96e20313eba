"""With optional features disabled, nodes still trade and no page links to a missing one."""

from __future__ import annotations

import pytest
from tests.node.web.browsers import Browser, publish_listing
from tests.node.web.pages.test_trade import _agreed, _handed_over
from tests.node.web.read_page import Page, route

from passby.node.web.pages import PATHS
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.e2e

STARTED_BY = ("tests.node.web.without_features",)
CORE = {(method, path) for method, path, screen in PATHS if ".features." not in screen.__module__}


def _pages(browser: Browser) -> int:
    """Crawl one page per route, assert that its forms use only core routes, and count routes."""
    waiting, opened = ["/"], set()
    while waiting:
        address = waiting.pop()
        kind = route("GET", address)
        if kind in opened or address.startswith(("/static/", "/pictures/", "/houses/")):
            continue
        opened.add(kind)
        answer = browser.get(address)
        if answer.location:
            waiting.append(answer.location)
            continue
        assert answer.status == 200, address
        page = Page(address, answer.page)
        waiting += page.links
        assert {("POST", route("POST", form.action)) for form in page.forms} <= CORE, address
    return len(opened)


@pytest.mark.long
def test_without_any_feature_nodes_trade_and_show_their_pages(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    with pytest.raises(LocalError):
        anna.home.get("/v1/things")
    trade = _agreed(anna, bo, publish_listing(anna, name="Rocking horse"))
    _handed_over(anna, bo, trade)
    bo.home.wait_for_state(trade.rpartition("/")[2], "SETTLED")
    assert min(_pages(anna), _pages(bo)) > 12
