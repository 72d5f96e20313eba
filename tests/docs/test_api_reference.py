"""The generated route reference is up to date, and the hand-written API pages match the code."""

from __future__ import annotations

import re
import runpy

from tests.node.api.page import EVENTS, ROOT, read_page, sections
from tests.node.api.schema_check import components, operations, response_schema

from passby.node.api.error_json import ERROR_STATUSES
from passby.node.api.json_schema import REF_PREFIX


def test_the_generated_api_reference_is_up_to_date() -> None:
    stale = runpy.run_path(str(ROOT / "scripts" / "api_reference.py"))["stale_pages"]()
    assert [page.name for page in stale] == [], "Run `python scripts/api_reference.py`."


def test_the_api_overview_lists_every_http_error_status() -> None:
    errors = dict(sections(read_page("README.md"), 2))["Errors"]
    assert set(map(int, re.findall(r"(?m)^\| (\d{3}) \|", errors))) == ERROR_STATUSES.keys()


def test_the_events_page_lists_every_event_with_its_fields() -> None:
    declared: dict[str, set[str]] = {}
    for member in response_schema("GET /v1/events")["anyOf"]:
        fields = components()[member["$ref"].removeprefix(REF_PREFIX)]["properties"]
        for kind in fields["kind"]["enum"]:
            declared.setdefault(kind, set()).update(fields.keys() - {"kind"})
    assert declared == EVENTS


def test_the_reference_describes_every_trade_step() -> None:
    operation = operations()["POST /v1/trades/{id}/{step}"]
    (step,) = (
        parameter for parameter in operation["parameters"] if parameter.get("name") == "step"
    )
    headings = re.findall(r"(?m)^- (`[\w`, -]+`):", operation["description"])
    described = re.findall(r"[\w-]+", " ".join(headings))
    assert sorted(described) == sorted(step["schema"]["enum"])
