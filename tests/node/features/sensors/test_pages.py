"""The sensor and rule pages without JavaScript, on real nodes with readings from a file."""

from __future__ import annotations

import json
import re
import time
from pathlib import Path

import pytest
from tests.node.features.items.test_pages import add_item
from tests.node.web.browsers import Browser, page_text

from passby.node.lab.demo.local_cluster import wait_for

pytestmark = pytest.mark.e2e


def append_readings(file: Path, *readings: tuple[str, str, float, float]) -> None:
    """Append readings to a file, each as (name, unit, value, hours ago)."""
    now_s = time.time()
    with file.open("a") as lines:
        for name, unit, value, hours in readings:
            said = {"n": name, "u": unit, "v": value, "t": now_s - hours * 3600}
            lines.write(json.dumps([said]) + "\n")


def test_low_stock_suggests_a_wanted_listing_that_is_published_when_the_user_approves(
    browser_pair: tuple[Browser, Browser], tmp_path: Path
) -> None:
    anna, bo = browser_pair
    oil = add_item(anna, "1 litre of chain oil")
    file = tmp_path / "shelf.json"
    append_readings(file, ("oil-shelf", "%", 0.9, 50), ("oil-shelf", "%", 0.8, 2))
    assert anna.post("/sensors/sources", address=f"file:{file}").status == 303
    asked = wait_for(
        "the sensor", lambda: _page_if_contains(anna, "/sensors", "“oil-shelf” reports")
    )
    assert "“oil-shelf” reports a level of 80 %. Which item is it for?" in asked
    # The item with a similar name is preselected.
    page = anna.get("/sensors").page
    (thing,) = re.findall(r'<option value="(\w+)" selected>', page)
    assert oil.endswith(thing)
    heard = anna.post("/sensors", sensor="shelf.json#oil-shelf", thing=thing, quantity="level")
    assert heard.location == f"{oil}#measured"
    switch = '/rules/ready/low">'
    assert 'aria-checked="true"' not in anna.get("/rules").page
    assert anna.post("/rules/ready/low", on="yes").location == "/rules#low"
    assert 'aria-checked="true"' in anna.get("/rules").page.partition(switch)[2][:200]
    # A single low reading does not trigger a request.
    append_readings(file, *(("oil-shelf", "%", 0.18, hours) for hours in (0.02, 0.01, 0)))
    home = wait_for(
        "the proposal", lambda: _page_if_contains(anna, "/", "post a wanted listing for 900 ml?")
    )
    assert "Your turn" in home
    shown = anna.read(oil)
    assert "180 ml 18 %" in shown
    assert re.search(r"Recent readings|today: 18 %", shown)
    (yes,) = set(re.findall(r'action="(/rules/proposals/\w+/agree)"', anna.get("/").page))
    for _ in range(2):
        done = anna.post(yes, once="1")
        assert done.location.endswith("?done=asked")
    assert "Your wanted listing is live." in anna.read(done.location)
    request = done.location.partition("?")[0]
    wait_for("the request", lambda: bo.get(request).status == 200)  # HTTP OK
    assert "post a wanted listing" not in anna.read("/")


def test_the_item_page_explains_an_ignored_reading_and_keeps_the_last_valid_value(
    browser_pair: tuple[Browser, Browser], tmp_path: Path
) -> None:
    anna, _ = browser_pair
    tank = add_item(anna, "100 litres of rain water")
    file = tmp_path / "tank.json"
    append_readings(file, ("rain", "%", 0.7, 1))
    anna.post("/sensors/sources", address=f"file:{file}")
    wait_for("the sensor", lambda: _page_if_contains(anna, "/sensors", "“rain” reports"))
    thing = tank.rpartition("/")[2]
    anna.post("/sensors", sensor="tank.json#rain", thing=thing, quantity="level")
    append_readings(file, ("rain", "%", 0.6, 0))
    wait_for("its value", lambda: _page_if_contains(anna, tank, "60 l 60 %"))
    append_readings(file, ("rain", "km", 3, 0))
    page = wait_for(
        "the doubt", lambda: _page_if_contains(anna, tank, "The latest reading was ignored.")
    )
    assert "The reading is in the wrong kind of unit." in page
    assert "60 l 60 %" in page
    (number,) = [
        one["id"] for one in anna.home.get("/v1/sensors")["sensors"] if one["thing"] == thing
    ]
    assert "Lowest and highest readings" in anna.get("/sensors", see=number).page
    assert anna.post(f"/sensors/{number}/forget").location == "/sensors?done=forgotten"
    assert "60 l" not in anna.read(tank)


def test_a_wanted_listing_that_a_rule_posts_automatically_is_notified_and_can_be_undone(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    flour = add_item(anna, "1 kg of flour")
    said = "when the flour is under 200 g, ask for more, without asking"
    assert anna.post("/rules", words=said).location == "/rules?done=added#own"
    anna.post(f"{flour}/left", left="0")
    home = wait_for(
        "the deed", lambda: _page_if_contains(anna, "/", "Flour: wanted listing posted")
    )
    assert "Undo" in home
    (notice,) = [one for one in anna.home.get("/v1/news")["notices"] if "Flour" in one["text"]]
    assert (notice["kind"], "passby item rule undo" in notice["text"]) == ("rule", True)
    (undo,) = set(re.findall(r'action="(/rules/proposals/\w+/undo)"', anna.get("/").page))
    assert anna.post(undo).location == "/"
    assert "Flour" not in str(anna.home.get("/v1/book", own=1, side="request")["lots"])
    assert "Undo" not in anna.read("/")


def test_a_minimum_stock_can_be_set_and_triggers_a_prompt(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    glue = add_item(anna, "500 ml of glue")
    for wrong in ("some", "3 jars"):
        assert anna.post(f"{glue}/least", least=wrong).status == 422  # Unprocessable Content
    assert anna.post(f"{glue}/least", least="250 ml").location == f"{glue}?done=noted"
    assert "at least 250 ml" in anna.read(glue)
    anna.post(f"{glue}/left", left="125")
    page = wait_for(
        "the proposal", lambda: _page_if_contains(anna, "/rules", "Glue: post a wanted listing")
    )
    assert "Your minimum stock is 250 ml." in page


def test_an_unparseable_rule_is_refused_and_its_text_is_kept_in_the_form(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna, _ = browser_pair
    odd = "<b>be nice</b>"
    answer = anna.post("/rules", words=odd)
    assert (answer.status, odd in answer.page, odd in page_text(answer)) == (422, False, True)
    anna.post("/rules", words="when a <i>thing</i> is under 3 pieces, remind me")
    assert "<i>thing" not in anna.get("/rules").page
    (gone,) = re.findall(
        r'action="(/rules/\w+/remove)"><button class="button" aria-label="[^"]*thing',
        anna.get("/rules").page,
    )
    assert anna.post(gone).location == "/rules?done=removed#own"
    assert "under 3 pieces" not in anna.read("/rules")
    for path in ("/rules", "/sensors"):
        assert Browser(anna.home, "door").get(path).status == 403  # Forbidden


def _page_if_contains(browser: Browser, path: str, text: str) -> str:
    """Return a page's text if it contains `text`, or an empty string."""
    page = browser.read(path)
    return page if text in page else ""
