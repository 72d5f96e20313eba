"""Listings beyond the user's radius, on the home and search pages and in alerts."""

from __future__ import annotations

import pytest
from tests.node.web.browsers import Browser, publish_listing

from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e


@pytest.mark.long
def test_listings_beyond_the_radius_appear_under_further_away_and_match_wider_alerts(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    publish_listing(anna, name="Microwave", lat=52.317, lon=4.884)
    publish_listing(anna, name="Ladder", side="request", lat=52.317, lon=4.884)
    wait_for("the listings", lambda: "Ladder" in bo.read("/near"))
    for path, name in (
        ("/", "Microwave"),
        ("/near", "Microwave"),
        ("/near?q=microwave", "Microwave"),
        ("/near?only=wanted", "Ladder"),
    ):
        page = bo.read(path)
        assert name in page.partition("Further away These listings are more than about")[2]
        assert "Nothing is listed" not in page
        assert "No listings match" not in page
    assert "Microwave" not in bo.read("/near?within=2000")
    assert "no listings of this type" in bo.read("/near?only=lent")

    assert "Distance Within 3 km" in bo.read("/look")
    bo.post("/look", what="microwave", who="me")
    assert "No matches yet Within 3 km" in bo.read("/things?view=alerts")
    assert "Available now" in bo.read("/look?what=microwave&within=10000")
    bo.post("/look", what="microwave", who="me", within="10000")
    assert "Matches your alert" in bo.read("/things?view=alerts")
    bo.post("/look", what="microwave", who="all", within="10000")
    (request,) = bo.home.get("/v1/book?side=request&own=true")["lots"]
    assert request["radius_m"] == 10_000

    publish_listing(anna, name="Kettle")
    wait_for("the kettle", lambda: "Kettle" in bo.read("/"))
    nearby, _heading, further = bo.read("/").partition("Further away")
    assert ("Kettle" in nearby, "Kettle" in further, "Ladder" in further) == (True, False, True)
