"""Parses the API reference in docs/reference/api, so that tests can compare it with the code.

A route is a heading such as "## `GET /v1/peers`". Its section has the labels "Query parameters:",
"Request body:" and "Response:", each followed by a link to a record or by a list of fields:

    - `name`: A required field.
    - `lat`, `lon` (both optional): Fields that share a description.
    - `lots` (list of [Lot](records.md#lot), optional): A list of records.
    - `peers` (list): A list of objects.
      - `peer_id`: A field of each of these objects.

"Response: the same as `GET /v1/peers`" and "Response: an empty object" are also understood. Any
other text after a label describes content that is not JSON.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from textwrap import dedent
from typing import Any, Final, NamedTuple, TypeAlias

ROOT: Final = Path(__file__).resolve().parents[3]
REFERENCE: Final = ROOT / "docs" / "reference" / "api"

Shape: TypeAlias = "dict[str, Field] | list[Shape] | str | None"
"""An object, a list, the name of a record, or a plain value."""

_FIELD: Final = re.compile(r"(?P<names>`\w+`(?:,\s+`\w+`)*)(?:\s+\((?P<notes>.+?)\))?:\s+\S")
_RECORD_LINK: Final = re.compile(r"\[([A-Z]\w+)\]\((?:records\.md)?#\w+\)")


class Field(NamedTuple):
    """A member of an object, and whether it may be missing."""

    optional: bool
    shape: Shape


class Route(NamedTuple):
    """The documented query parameters, request body and response of a route."""

    query: frozenset[str]
    body: Shape
    answer: Shape


def read_page(name: str) -> str:
    return (REFERENCE / name).read_text(encoding="utf-8")


def sections(text: str, level: int) -> Iterator[tuple[str, str]]:
    """Yield the title and text of each section at a heading level, including its subsections."""
    pattern = rf"^#{{{level}}} ([^\n]+)\n(.*?)(?=^#{{1,{level}}} |\Z)"
    yield from re.findall(pattern, text, re.MULTILINE | re.DOTALL)


def spans(text: str) -> list[str]:
    """Return the contents of the code spans in a text."""
    return re.findall(r"`([^`]+)`", text)


def read_fields(text: str) -> dict[str, Field]:
    """Parse every list item in a text as a field. Each field must have a description."""
    fields: dict[str, Field] = {}
    for item in re.findall(r"^- (.*(?:\n  .*)*)", text, re.MULTILINE):
        own, marker, nested = item.partition("\n  - ")
        match = _FIELD.match(" ".join(own.split()))
        assert match, f"not a field with a description: {own!r}"
        notes = match["notes"] or ""
        shape: Shape = None
        if record := _RECORD_LINK.search(notes):
            shape = record[1]
        elif nested:
            shape = read_fields(dedent(marker + nested))
        if notes.startswith("list"):
            shape = [shape]
        for name in spans(match["names"]):
            assert name not in fields, f"{name} is documented twice"
            fields[name] = Field(notes.endswith("optional"), shape)
    return fields


def _labelled(section: str, label: str) -> str:
    """Return the list that follows a label, or else the rest of the label's paragraph."""
    match = re.search(rf"^{label}:\s+(.+(?:\n.+)*)", section, re.MULTILINE)
    return match[1] if match else ""


def _read_shape(text: str) -> Shape:
    if text.startswith(("- ", "an empty object")):
        return read_fields(text)
    record = _RECORD_LINK.match(text)
    return record[1] if record else None


def read_routes() -> dict[str, Route]:
    routes: dict[str, Route] = {}
    # A host serves the guest setup routes on its web port, not on the API's socket.
    for path in sorted(set(REFERENCE.glob("*.md")) - {REFERENCE / "guest-setup.md"}):
        for title, section in sections(read_page(path.name), 2):
            if not title.startswith(("`GET /", "`POST /")):
                continue
            name = title.strip("`")
            assert name not in routes, f"{name} is documented twice"
            response = _labelled(section, "Response")
            assert response, f"{name} has no documented response"
            is_shared = response.startswith("the same as")
            routes[name] = Route(
                frozenset(read_fields(_labelled(section, "Query parameters"))),
                _read_shape(_labelled(section, "Request body")) or {},
                routes[spans(response)[0]].answer if is_shared else _read_shape(response),
            )
    return routes


def read_records() -> dict[str, dict[str, Field]]:
    return {name: read_fields(text) for name, text in sections(read_page("records.md"), 2)}


def read_events() -> dict[str, Shape]:
    return {
        kind: read_fields(text)
        for title, text in sections(read_page("events.md"), 3)
        for kind in spans(title)
    }


def read_trade_steps() -> dict[str, list[str]]:
    """Return the names of the body fields that each step of a trade takes."""
    steps = dict(sections(read_page("trades.md"), 2))["Trade steps"]
    return {
        title.strip("`"): spans(_labelled(text, "Fields")) for title, text in sections(steps, 3)
    }


ROUTES: Final = read_routes()
RECORDS: Final = read_records()
EVENTS: Final = read_events()


def resolved(shape: Shape) -> Shape:
    return RECORDS[shape] if isinstance(shape, str) else shape


def every_field(shape: Shape, at: str) -> Iterator[str]:
    """Yield the path of each field in a shape, without descending into named records."""
    if isinstance(shape, list):
        yield from every_field(shape[0], at)
    elif isinstance(shape, dict):
        for name, field in shape.items():
            yield f"{at}.{name}"
            yield from every_field(field.shape, f"{at}.{name}")


class Seen:
    """Checks responses against the reference and records the fields that they contained."""

    def __init__(self) -> None:
        self.fields: set[str] = set()
        self.routes: set[str] = set()

    def check(self, shape: Shape, value: Any, at: str) -> None:
        """Assert that `value` has every required field of `shape` and no undocumented one."""
        if shape is None or value is None:
            return
        if isinstance(shape, str):
            self.check(RECORDS[shape], value, shape)
        elif isinstance(shape, list):
            assert isinstance(value, list), at
            for member in value:
                self.check(shape[0], member, at)
        else:
            assert value.keys() <= shape.keys(), at
            assert {name for name, field in shape.items() if not field.optional} <= value.keys(), at
            for name, member in value.items():
                self.fields.add(f"{at}.{name}")
                self.check(shape[name].shape, member, f"{at}.{name}")
