"""One browser and two nodes, shared by the browser tests.

`make test` also loads this file, although it runs no test here. Packages that only `make browser`
installs are therefore imported inside the fixtures.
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
    """Anna's and Bo's connected nodes, created per file so that file order does not matter."""
    from tests.browser.street import connected_nodes

    with connected_nodes(tmp_path_factory.mktemp("b"), "Anna", "Bo") as both:
        yield both
