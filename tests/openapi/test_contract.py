"""The comparison of JSON fields that `tests/test_public_interface.py` relies on."""

from __future__ import annotations

import pytest
from tests.openapi.contract import Schema, breaking_changes, contract_of

TEXT, NUMBER = {"type": "string"}, {"type": "integer"}
NULLABLE_TEXT = {"anyOf": [TEXT, {"type": "null"}]}


def record(*required: str, **fields: Schema) -> Schema:
    return {"type": "object", "properties": fields, "required": list(required)}


def choice(*values: str) -> Schema:
    return {"type": "string", "enum": list(values)}


def array(item: Schema) -> Schema:
    return {"type": "array", "items": item}


def reference(name: str) -> Schema:
    return {"$ref": f"#/components/schemas/{name}"}


def echo_api(schema: Schema, **records: Schema) -> dict[str, Schema]:
    """Return the contract of one route, whose request and response have the same schema."""
    message = {"content": {"application/json": {"schema": schema}}}
    operation = {"parameters": [], "requestBody": message, "responses": {"200": message}}
    components = {"schemas": records, "responses": {}}
    return contract_of({"paths": {"/echo": {"post": operation}}, "components": components})


@pytest.mark.parametrize(
    ("old", "new", "in_request", "in_response"),
    [
        (record(a=TEXT), record(a=TEXT, b=TEXT), None, None),
        (choice("x"), choice("x", "y"), None, None),
        (record(a=TEXT), record(b=TEXT), "$.a is missing", "$.a is missing"),
        (array(record(a=TEXT)), array(record()), "$.[].a is missing", "$.[].a is missing"),
        (TEXT, NUMBER, "$ was string, is integer", "$ was string, is integer"),
        (TEXT, NULLABLE_TEXT, None, "$ was string, is null or string"),
        (NULLABLE_TEXT, TEXT, "$ was null or string, is string", None),
        (record("a", a=TEXT), record(a=TEXT), None, "$.a has become optional"),
        (record(), record("a", a=TEXT), "$.a has become required", None),
        (choice("x", "y"), choice("x"), "$ lacks the value 'y'", "$ lacks the value 'y'"),
        (TEXT, choice("x"), "$ accepts only some values", None),
        (
            {"anyOf": [record(kind=choice("x"), a=TEXT), record(kind=choice("y"), a=TEXT)]},
            {"anyOf": [record(kind=choice("y")), record(kind=choice("x"), a=TEXT)]},
            "$.a is missing",
            "$.a is missing",
        ),
    ],
)
def test_only_changes_that_can_break_a_client_are_reported(
    old: Schema, new: Schema, in_request: str | None, in_response: str | None
) -> None:
    assert breaking_changes(echo_api(old), echo_api(new)) == [
        f"POST /echo {part} application/json: {text}"
        for part, text in (("request", in_request), ("response", in_response))
        if text
    ]


def test_a_recursive_record_may_be_renamed_but_must_keep_its_fields() -> None:
    old = echo_api(reference("Old"), Old=record(name=TEXT, parent=reference("Old")))
    renamed = echo_api(reference("New"), New=record(name=TEXT, parent=reference("New")))
    reduced = echo_api(reference("New"), New=record(parent=reference("New")))
    assert breaking_changes(old, renamed) == []
    assert "POST /echo response application/json: $.name is missing" in breaking_changes(
        old, reduced
    )
