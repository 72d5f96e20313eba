"""The rows of the home page."""

from __future__ import annotations

import re
import time

import pytest
from tests.node.web.browsers import Browser, publish_listing, wait_for_listing

from passby.node.lab.demo.local_cluster import wait_for

pytestmark = [pytest.mark.e2e, pytest.mark.long]

HOUR_MS = 3_600_000


def test_a_new_alert_match_stays_at_the_top_of_the_home_page_until_it_is_opened(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    bo.post("/look", what="a trumpet", who="me")
    path = wait_for_listing(bo, publish_listing(anna, name="Trumpet"))
    button = r'<a class="main" href="(/news/\w+)">View listing'
    (link,) = wait_for("the match", lambda: re.findall(button, bo.get("/").page))
    assert bo.get(link).location == path
    home = bo.read("/")
    assert home.index("Updates") < home.index("Match for your alert: Trumpet")
    assert "Delete alert" not in home


@pytest.mark.parametrize(
    ("name", "best_before_hours", "can_extend"),
    [("Lasagne", None, False), ("Milk", 48, False), ("Rice", 9000, True), ("Chair", None, True)],
)
def test_extending_a_listing_is_offered_only_if_the_goods_are_not_about_to_spoil(
    browser_pair: tuple[Browser, Browser],
    name: str,
    best_before_hours: int | None,
    *,
    can_extend: bool,
) -> None:
    anna, now_ms = browser_pair[0], time.time_ns() // 1_000_000
    best_before_ms = best_before_hours and now_ms + best_before_hours * HOUR_MS
    lot = publish_listing(
        anna, name=name, until_ms=now_ms + 5 * HOUR_MS, best_before_ms=best_before_ms
    )
    for path in ("/", "/things", f"/thing/{lot}"):
        page = anna.get(path).page
        assert name in page
        assert (f"{lot}/longer" in page) is can_extend, path


def test_a_message_notification_uses_the_listings_new_title_after_an_edit(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, bo = browser_pair
    lot = publish_listing(anna, name="Bicylce")
    chat = bo.post(
        f"{wait_for_listing(bo, lot)}/question", question="Which size?"
    ).location.partition("#")[0]
    wait_for("the question", lambda: "Which size?" in anna.read("/messages"))
    anna.home.post(f"/v1/lots/{lot}/edit", {"changes": {"name": "Bicycle"}})
    bo.post(chat, text="And the colour?")
    (text,) = wait_for(
        "the notification",
        lambda: [
            notice["text"]
            for notice in anna.home.get("/v1/news")["notices"]
            if "colour" in notice["text"]
        ],
    )
    assert "“Bicycle”" in text
