"""Accessibility checks with axe-core."""

from axe_playwright_python.base import AxeResults
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Page


def run_axe(page: Page) -> AxeResults:
    """Wait until `page` is fully parsed, and return its accessibility results.

    Playwright's `click` on a link can return while the next page is still being parsed.
    """
    page.wait_for_load_state("domcontentloaded")
    return Axe().run(page)
