"""Pages list the forms that were accepted, so that a browser can delete their drafts."""

from __future__ import annotations

import re

import pytest
from tests.node.web.browsers import Browser
from tests.node.web.pages.test_new_listing import submit

pytestmark = pytest.mark.e2e


def accepted(browser: Browser) -> list[str]:
    return re.findall(r'data-accepted="([^"]*)"', browser.get("/").page)[0].split()


def test_pages_list_a_form_token_only_after_a_successful_submit_in_the_same_session(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, token = browser_pair[0], "0123456789abcdef"
    assert submit(anna, name="Kettle", once=token).status == 422
    assert accepted(anna) == []
    assert submit(anna, name="Kettle", price="3", once=token).status == 303
    assert accepted(anna) == [token]
    assert accepted(Browser(anna.home)) == []
