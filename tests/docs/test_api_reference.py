"""The generated route reference is up to date, and the hand-written API pages match the code."""

from __future__ import annotations

import re
import runpy
from unittest.mock import MagicMock

import pytest
from tests.node.api.page import EVENTS, ROOT, read_page, sections
from tests.node.api.schema_check import components, response_schema

from passby.node.api.error_json import ERROR_STATUSES
from passby.node.api.json_schema import REF_PREFIX
from passby.node.api.trades import TradesApi
from passby.protocol.errors import UsageError


def test_the_generated_reference_is_up_to_date() -> None:
    stale = runpy.run_path(str(ROOT / "scripts" / "api_reference.py"))["stale_pages"]()
    assert [page.name for page in stale] == [], "Run `python scripts/api_reference.py`."


def test_the_conventions_list_every_error_status() -> None:
    errors = dict(sections(read_page("README.md"), 2))["Errors"]
    assert set(map(int, re.findall(r"(?m)^\| (\d{3}) \|", errors))) == ERROR_STATUSES.keys()


def test_the_events_page_lists_every_event_with_its_fields() -> None:
    declared: dict[str, set[str]] = {}
    for member in response_schema("GET /v1/events")["anyOf"]:
        fields = components()[member["$ref"].removeprefix(REF_PREFIX)]["properties"]
        for kind in fields["kind"]["enum"]:
            declared.setdefault(kind, set()).update(fields.keys() - {"kind"})
    assert declared == EVENTS


async def test_the_trades_page_lists_every_step() -> None:
    steps = dict(sections(read_page("trades.md"), 2))["Trade steps"]
    with pytest.raises(UsageError) as caught:
        await TradesApi(MagicMock(), MagicMock(), MagicMock()).step("0e25c1be", "x", MagicMock())
    known = caught.value.hint.rpartition(": ")[2].rstrip(".").split(", ")
    assert {title.strip("`") for title, _ in sections(steps, 3)} == set(known)
