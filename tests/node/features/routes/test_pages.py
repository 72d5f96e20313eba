"""The page that edits a route."""

from __future__ import annotations

import html
import re

import pytest
from tests.node.web.browsers import Browser
from tests.node.web.conftest import browser_pair as browser_pair  # noqa: PLC0414 - a fixture

pytestmark = pytest.mark.e2e


def test_the_edit_form_changes_only_what_the_user_changed(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna = browser_pair[0]
    places = [
        {"name": name, "latitude": 52.375, "longitude": 4.87 + index / 50}
        for index, name in enumerate(("home", 'The "<b>" bar', "School", "Work"))
    ]
    schedule = {"weekdays": [1, 3], "depart_minute": 450, "return_minute": 1020}
    details = {"vehicle": "bicycle", "duration_s": 1200, "limit_s": 180}
    saved = anna.home.post("/v1/routes", {"places": places, **schedule, **details})
    path = f"/routes/{saved['id']}/edit"
    assert path in anna.get("/routes").page
    inputs = re.findall(
        r'<input ([^>]*name="([^"]+)"[^>]* value="([^"]*)"[^>]*)>', anna.get(path).page
    )
    form = {
        name: html.unescape(value)
        for tag, name, value in inputs
        if "checked" in tag or not re.search("checkbox|radio|hidden", tag)
    }
    refused = anna.post(path, **form | {"to": ""})
    assert "Enter where you are going." in refused.page
    assert f'action="{path}"' in refused.page
    assert anna.post(path, **form | {"at": "08:15"}).status == 303
    assert anna.home.get("/v1/routes")["routes"] == [saved | {"depart_minute": 495}]


def test_places_with_the_same_name_keep_their_own_coordinates(
    browser_pair: tuple[Browser, Browser],
) -> None:
    anna = browser_pair[0]
    places = [
        {"name": "Amsterdam", "latitude": 52.375, "longitude": longitude}
        for longitude in (4.87, 4.89, 4.91)
    ]
    saved = anna.home.post("/v1/routes", {"places": places, "weekdays": [1], "depart_minute": 450})
    form = {**dict.fromkeys(("from", "via", "to"), "Amsterdam"), "day-1": "1", "at": "08:15"}
    assert anna.post(f"/routes/{saved['id']}/edit", **form).status == 303
    assert saved | {"depart_minute": 495} in anna.home.get("/v1/routes")["routes"]
