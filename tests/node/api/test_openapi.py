"""The OpenAPI document gives every route typed and described parameters and responses."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Final

import pytest
from tests.node.api.schema_check import Schema, components, operations

from passby.node.api.openapi import openapi_document
from passby.node.api.openapi_tags import TAGS

FREE_FORM: Final = {
    "GET /v1/openapi.json response",  # defined by the OpenAPI specification
    # The content of a ledger entry depends on its type, which may be unknown to this version.
    *(
        f"{record}.{field}"
        for record in ("Entry", "EntryWithBytes", "ExportedEntry")
        for field in ("details", "facts", "payload")
    ),
    "ExportLine.record",  # features add their own kinds of record to the data export
    "ExportedDocument.document",  # EPCIS and product passports have their own specifications
    "POST /v1/things/documents document",
}
"""Fields and responses that hold arbitrary JSON. Annotate them with `object`, not `Any`."""


def places() -> Iterator[tuple[str, Schema]]:
    """Yield the name and schema of each parameter, body field, response and record field."""
    for name, schema in components().items():
        yield from ((f"{name}.{key}", field) for key, field in schema["properties"].items())
    for route, operation in operations().items():
        for parameter in operation["parameters"]:
            if "$ref" not in parameter:
                yield f"{route} {parameter['name']}", parameter["schema"] | parameter
        for content in operation.get("requestBody", {}).get("content", {}).values():
            fields = content["schema"].get("properties", {})
            yield from ((f"{route} {key}", field) for key, field in fields.items())
        for content in operation["responses"]["200"]["content"].values():
            schema = content.get("x-record-schema", content["schema"])
            yield f"{route} response", schema | {"description": "Described by its record."}


def is_untyped(schema: Any) -> bool:
    """Return whether a schema, or one nested in it, allows any JSON value."""
    if schema is True or not {"type", "$ref", "anyOf"} & schema.keys():
        return True
    nested = [*schema.get("anyOf", ()), *schema.get("prefixItems", ())]
    nested += [schema[key] for key in ("items", "additionalProperties") if key in schema]
    is_bare = schema.get("type") in ("array", "object") and not nested
    return is_bare or any(map(is_untyped, nested))


@pytest.mark.slow
def test_no_parameter_or_response_is_untyped() -> None:
    untyped = {name for name, schema in places() if is_untyped(schema)}
    assert not untyped - FREE_FORM, "\n".join(sorted(untyped - FREE_FORM))
    assert not FREE_FORM - untyped


def test_every_route_field_and_parameter_is_described() -> None:
    missing = [route for route, operation in operations().items() if not operation["summary"]]
    missing += [
        name
        for name, schema in places()
        if not schema.get("description") and schema.get("name") != "id"
    ]
    assert not missing, "\n".join(missing)


def test_operation_ids_are_unique() -> None:
    ids = [operation["operationId"] for operation in operations().values()]
    assert len(ids) == len(set(ids))


def test_every_tag_has_routes() -> None:
    assert {tag.name for tag in TAGS} <= {tag["name"] for tag in openapi_document()["tags"]}


def test_only_post_routes_take_an_idempotency_key() -> None:
    key = {"$ref": "#/components/parameters/IdempotencyKey"}
    for route, operation in operations().items():
        assert (key in operation["parameters"]) == route.startswith("POST"), route
        assert ("422" in operation["responses"]) == route.startswith("POST"), route
