"""Accessibility checks with axe-core."""

from axe_playwright_python.base import AxeResults
from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Page


def run_axe(page: Page) -> AxeResults:
    """Check `page` once it is fully parsed. A click on a link returns earlier than that."""
    page.wait_for_load_state("domcontentloaded")
    return Axe().run(page)
