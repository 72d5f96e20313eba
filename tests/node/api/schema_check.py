"""Checks the API's responses against its OpenAPI document.

The check is stricter than JSON Schema: a record must not have a field that its schema lacks.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any, Final

from passby.node.api.json_schema import REF_PREFIX
from passby.node.api.openapi import openapi_document

Schema = dict[str, Any]

_TYPES: Final[dict[str, tuple[type, ...]]] = {
    "null": (type(None),),
    "boolean": (bool,),
    "integer": (int,),
    "number": (int, float),
    "string": (str,),
    "array": (list,),
    "object": (dict,),
}
_CONSTRAINTS: Final[dict[str, Any]] = {
    "enum": lambda value, members: value in members,
    "minimum": lambda value, limit: value >= limit,
    "maximum": lambda value, limit: value <= limit,
    "exclusiveMinimum": lambda value, limit: value > limit,
    "exclusiveMaximum": lambda value, limit: value < limit,
    "pattern": lambda value, pattern: re.search(pattern, value),
    **dict.fromkeys(("minLength", "minItems"), lambda value, limit: len(value) >= limit),
    **dict.fromkeys(("maxLength", "maxItems"), lambda value, limit: len(value) <= limit),
}


def operations() -> dict[str, Schema]:
    """Return the document's operations, by names such as "GET /v1/peers"."""
    return {
        f"{method.upper()} {path}": operation
        for path, methods in openapi_document()["paths"].items()
        for method, operation in methods.items()
    }


def components() -> dict[str, Schema]:
    schemas: dict[str, Schema] = openapi_document()["components"]["schemas"]
    return schemas


def response_schema(route: str) -> Schema:
    """Return the schema of a route's response, or of each record if the response is a stream."""
    (content,) = operations()[route]["responses"]["200"]["content"].values()
    schema: Schema = content.get("x-record-schema", content["schema"])
    return schema


def mismatches(schema: Schema, value: Any, at: str) -> Iterator[str]:
    """Yield a description of each way in which `value` violates `schema`."""
    if "$ref" in schema:
        name = schema["$ref"].removeprefix(REF_PREFIX)
        yield from mismatches(components()[name], value, f"{at}<{name}>")
    elif "anyOf" in schema:
        members = [
            member for member in schema["anyOf"] if value is None or member != {"type": "null"}
        ]
        yield from min((list(mismatches(member, value, at)) for member in members), key=len)
    elif "type" in schema and type(value) not in _TYPES[schema["type"]]:
        yield f"{at}: expected {schema['type']}, got {type(value).__name__}"
    else:
        for keyword, is_met in _CONSTRAINTS.items():
            if keyword in schema and not is_met(value, schema[keyword]):
                yield f"{at}: {value!r:.60} violates {keyword} {schema[keyword]!r:.80}"
        if schema.get("type") == "array":
            items = schema.get("prefixItems") or [schema.get("items", {})] * len(value)
            for item_schema, item in zip(items, value, strict=False):
                yield from mismatches(item_schema, item, f"{at}[]")
        elif schema.get("type") == "object":
            yield from _field_mismatches(schema, value, at)


def _field_mismatches(schema: Schema, value: dict[str, Any], at: str) -> Iterator[str]:
    for name in schema.get("required", ()):
        if name not in value:
            yield f"{at}.{name}: missing"
    for name, member in value.items():
        field = schema.get("properties", {}).get(name, schema.get("additionalProperties", False))
        if field is False:
            yield f"{at}.{name}: not in the schema"
        elif field is not True:
            yield from mismatches(field, member, f"{at}.{name}")


def check_response(route: str, response: Any) -> None:
    """Assert that a decoded response matches the schema of a route such as "GET /v1/peers"."""
    assert sorted(set(mismatches(response_schema(route), response, route))) == []


class ResponseChecker:
    """Collects the mismatches of many responses, so that a long test reports them all at once."""

    def __init__(self) -> None:
        self.routes: set[str] = set()
        self.mismatches: set[str] = set()

    def check(self, route: str, response: Any) -> None:
        self.routes.add(route)
        self.mismatches.update(mismatches(response_schema(route), response, route))
