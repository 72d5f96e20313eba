"""What each session scope can see and do, on every page and form."""

from __future__ import annotations

import re
from http.client import HTTPConnection
from typing import Final

import pytest
from tests.node.web.browsers import Browser, page_text, publish_listing, wait_for_listing
from tests.node.web.http_client import http_request, open_sign_in_link

from passby.node.feature import features
from passby.node.home.browser_sessions import Scope
from passby.node.lab.demo.local_cluster import wait_for
from passby.node.web.pages import PATHS
from passby.node.web.session_scopes import may, rights

SEEN_BY: Final[dict[str, tuple[Scope, ...]]] = {
    "Ladder": ("look", "door", "whole"),
    "Ring twice.": ("door", "whole"),  # a message
    "77.77": ("door", "whole"),  # a price offer that a neighbour sent only to Anna
    "You’ve requested this item": ("door", "whole"),
    "192.0.2.77": ("whole",),  # an IP address that Anna has blocked
    "Grandma": ("whole",),  # the name of one of Anna's saved places
    "Diary": ("whole",),  # one of Anna's inventory items
    "Under the bed": ("whole",),  # a note on that item
    "Trombone": ("whole",),  # a private saved search
    "Secret office": ("whole",),  # the destination of Anna's route
    "min detour": ("whole",),  # a wanted item on that route
}
"""Texts that appear in Anna's web UI, each with the session scopes that may see it."""


@pytest.fixture(scope="module")
def ids(browser_pair: tuple[Browser, Browser]) -> dict[str, list[str]]:
    """Create the data listed in `SEEN_BY`, and return its ids by the URL prefix that takes them."""
    anna, bo = browser_pair
    lots = [
        publish_listing(bo, name="Ladder"),
        publish_listing(bo, name="Violin"),
        publish_listing(anna, name="Kite"),
    ]
    for lot in lots[:2]:
        wait_for_listing(anna, lot)
    wanted = publish_listing(anna, side="request", name="Violin")
    wait_for("the request", lambda: wanted in bo.get("/near").page)
    bo.home.post("/v1/quotes", {"about": wanted, "lot": lots[1], "total_minor": 7777, "amount": 1})
    trade = anna.home.post("/v1/trades", {"lot": lots[0]})["id"]
    bo.home.wait_for_trade(trade)
    bo.home.post(f"/v1/trades/{trade}/say", {"text": "Ring twice."})
    wait_for("the words", lambda: anna.home.get("/v1/threads")["unread"] == 2)
    anna.home.post("/v1/blocked", {"who": "192.0.2.77"})
    anna.home.post("/v1/places", {"name": "Grandma", "place": "52.376,4.886"})
    ends = [
        {"name": name, "latitude": 52.375, "longitude": longitude}
        for name, longitude in (("Home", 4.85), ("Secret office", 4.96))
    ]
    anna.home.post("/v1/routes", {"places": ends, "weekdays": [*range(7)], "depart_minute": 450})
    wait_for("the pickup on the home page", lambda: "amount=1" in anna.get("/").page)
    wish = {"side": "request", "name": "Trombone", "unit": "H87", "amount": 1}
    price = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    anna.home.post("/v1/wishes", {"lot": {**wish, "price": price}})
    thing = {"product": {"name": "Diary"}, "amount": 1, "notes": {"text": "Under the bed"}}
    (kept,) = anna.home.post("/v1/things", {"things": [thing]})["things"]
    return {
        "thing": lots,
        "trade": [trade],
        "messages": [one["id"] for one in anna.home.get("/v1/threads")["threads"]],
        "at-home": [kept["id"]],
        "person": [home.home.get("/v1/id")["author"] for home in browser_pair],
    }


def addresses(path: str, ids: dict[str, list[str]]) -> list[str]:
    """Return the URLs of a route, with existing ids filled in."""
    if "{" not in path:
        return [path]
    found = ids.get(path.split("/")[1], ["2026"])
    return [re.sub(r"\{\w+\}", one, path) for one in found]


@pytest.mark.e2e
@pytest.mark.parametrize("scope", ["look", "door", "whole"])
def test_each_session_scope_can_access_exactly_what_the_permissions_table_allows(
    browser_pair: tuple[Browser, Browser], ids: dict[str, list[str]], scope: Scope
) -> None:
    browser, read = Browser(browser_pair[0].home, scope), ""
    for method, path, _ in PATHS:
        for address in addresses(path, ids):
            if method == "GET" and path != "/node/copy":
                answer = browser.get(address)
                read += page_text(answer)
            elif scope != "whole" and path != "/sign-out":
                answer = browser.post(address)
            else:
                continue
            is_open = scope == "whole" or path in rights(scope, "opens")
            if method == "POST":
                is_open = may(scope, method, address)
            if path.startswith("/tiles/"):
                is_open = False  # until the owner agrees to load map tiles
            assert (answer.status != 403) == is_open, (method, address, answer.status)
            assert answer.status != 500, (method, address)
    assert {text for text in SEEN_BY if text in read} == {
        text for text, who in SEEN_BY.items() if scope in who
    }


@pytest.mark.e2e
def test_a_pickup_only_session_sees_the_list_of_trades(
    browser_pair: tuple[Browser, Browser], ids: dict[str, list[str]]
) -> None:
    assert ids["trade"][0] in Browser(browser_pair[0].home, "door").get("/trades").page


@pytest.mark.e2e
def test_a_session_gets_live_updates_only_for_its_scope(
    browser_pair: tuple[Browser, Browser],
) -> None:
    heard = {
        scope: ask_missed(Browser(browser_pair[0].home, scope))
        for scope in ("look", "door", "whole")
    }
    assert heard["look"] == {"neighbours", "offers"}
    assert heard["door"] == heard["look"] | {"messages", "news", "trades"}
    assert heard["whole"] == heard["door"] | {"things"}


def ask_missed(browser: Browser) -> set[str]:
    """Return the kinds of live update that a session receives."""
    return set(re.findall(r'"(\w+)"', browser.get("/missed").page)) - {"seen", "kinds"}


@pytest.mark.e2e
def test_the_event_stream_ends_when_its_session_is_revoked(
    browser_pair: tuple[Browser, Browser],
) -> None:
    home = browser_pair[0].home
    link = home.post("/v1/page", {"scope": "door", "name": "Lost phone"})["link"]
    origin, cookie = open_sign_in_link(link)
    assert http_request(origin, "/", Cookie=cookie).status == 200
    called = HTTPConnection(origin.removeprefix("http://"), timeout=60)
    called.request("GET", "/live", headers={"Cookie": cookie})
    stream = called.getresponse()
    assert stream.readline().startswith(b"retry")
    (lost,) = (one for one in home.get("/v1/passes")["passes"] if one["name"] == "Lost phone")
    home.post(f"/v1/passes/{lost['id']}/take-back")
    stream.read()  # returns once the stream is closed
    called.close()


@pytest.mark.slow
def test_the_permissions_table_names_only_existing_routes_and_feature_attributes() -> None:
    paths = {path for _, path, _ in PATHS}
    beside = {"/live", "/missed", "/pictures/{id}.jpg", "/houses/{key}.svg", "/streets/{keys}.svg"}
    assert rights("whole", "opens") <= paths | beside
    parts = {kind.__name__: kind for kind in features()}
    for part, ability in (name.split(".") for name in rights("whole", "asks")):
        assert part.islower() or hasattr(parts[part], ability)


def test_a_remote_session_can_trade_but_cannot_access_keys_devices_or_settings() -> None:
    for path in ("/offer", "/routes", "/thing/1/ask", "/trade/1/yes", "/messages/1", "/told"):
        assert may("away", "POST", path), path
    closed = (
        *("/node", "/hosting", "/street", "/join", "/maker", "/rules", "/sensors", "/repairs"),
        *("/discovery", "/map", "/people/seal", "/road/tokens"),
    )
    for method, path, _ in PATHS:
        if path.startswith(closed):
            assert not may("away", method, path), path
            assert not may("away", method, f"{path}\n"), "Starlette ignores a final newline"


@pytest.mark.e2e
def test_a_pickup_only_session_can_open_a_listing_from_an_on_your_way_notification(
    browser_pair: tuple[Browser, Browser], ids: dict[str, list[str]]
) -> None:
    home = browser_pair[0].home
    notices = wait_for(
        "the notification",
        lambda: [notice for notice in home.get("/v1/news")["notices"] if notice["kind"] == "route"],
    )
    phone = Browser(home, "door")
    target = phone.get(f"/news/{notices[0]['id']}").location
    assert target == f"/thing/{ids['thing'][1]}"
    assert phone.get(target).status == 200
