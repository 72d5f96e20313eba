"""Accessibility checks with axe-core."""

import json

from axe_playwright_python.base import AXE_SCRIPT, AxeResults
from playwright.sync_api import Page

# For speed, omit the elements that pass and return the result as one string.
_RUN = "axe.run({ reporter: 'no-passes' }).then(JSON.stringify)"


def run_axe(page: Page) -> AxeResults:
    """Wait until `page` is fully parsed, and return its accessibility violations.

    Playwright's `click` on a link can return while the next page is still being parsed.
    """
    page.wait_for_load_state("domcontentloaded")
    if not page.evaluate("'axe' in window"):
        page.evaluate(AXE_SCRIPT)
    return AxeResults(json.loads(page.evaluate(_RUN)))
