"""Every browser can end its own session."""

from __future__ import annotations

import re

import pytest
from tests.node.web.browsers import Browser

pytestmark = pytest.mark.e2e


@pytest.mark.long
@pytest.mark.parametrize("scope", ["look", "door", "whole"])
def test_signing_out_ends_only_this_session(
    browser_pair: tuple[Browser, Browser], scope: str
) -> None:
    browser = Browser(browser_pair[0].home, scope)
    (challenge,) = re.findall(r'data-proof="(\S+) ', browser.get("/sign-out").page)
    assert browser.get(challenge).status == 200
    assert browser.post("/sign-out").location == "/"
    assert [browser.get(path).status for path in ("/", "/missed", challenge)] == [401] * 3
    assert browser_pair[0].get("/").status == 200
