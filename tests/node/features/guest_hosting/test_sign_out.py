"""Signing out of a browser that two guests share."""

from __future__ import annotations

import pytest
from tests.node.features.guest_hosting.conftest import Operator

pytestmark = pytest.mark.e2e


@pytest.mark.long
def test_signing_out_ends_every_guest_session_in_that_browser(ada: Operator) -> None:
    first, second, elsewhere = (ada.take(name) for name in ("Carla", "Dirk", "Emma"))
    shared = second._replace(cookie=f"{first.cookie}; {second.cookie}")
    assert "signed out too" in shared.get("/sign-out").page
    assert first.get("/").status == 200

    response = shared.post("/sign-out")
    assert response.location == "/"
    assert response.cookie == first.cookie.partition("=")[0] + "="
    assert [browser.get("/").status for browser in (shared, first, second)] == [401] * 3
    assert elsewhere.get("/").status == 200
