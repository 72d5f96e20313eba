"""One browser, and two neighbours, for all tests here.

`make test` looks into this folder too, and runs nothing in it. So what only `make browser`
installs is imported by the fixtures.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from playwright.sync_api import Browser, Playwright

    from passby.node.lab.demo.local_cluster import LocalNode


@pytest.fixture(scope="session")
def playwright() -> Iterator[Playwright]:
    from playwright.sync_api import sync_playwright

    with sync_playwright() as started:
        yield started


@pytest.fixture(scope="session")
def browser(playwright: Playwright) -> Iterator[Browser]:
    from tests.browser.street import chromium

    with chromium(playwright) as started:
        yield started


@pytest.fixture(scope="module")
def full_browser(playwright: Playwright) -> Iterator[Browser]:
    """A slower browser that can show notifications."""
    from tests.browser.street import chromium

    with chromium(playwright, notifications=True) as started:
        yield started


@pytest.fixture(scope="module")
def street(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[LocalNode]]:
    """Anna and Bo, who know each other; anew for each file, so that their order changes nothing."""
    from tests.browser.street import neighbours

    with neighbours(tmp_path_factory.mktemp("b"), "Anna", "Bo") as both:
        yield both
