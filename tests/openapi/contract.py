"""Compare the JSON fields in the OpenAPI document with those of an earlier release.

Records are compared by structure, so their classes may be renamed, split or merged. To take a
snapshot, run this in a checkout of the release:

    python scripts/api_reference.py --json | python -m tests.openapi.contract > COMMIT.json
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from typing import Any, Final

Schema = dict[str, Any]
Contract = dict[str, Schema]
"""Schemas by name: `ROUTE query`, `ROUTE request TYPE`, `ROUTE response TYPE`, or a record's."""

_ERROR: Final = "error response"


def _structure(schema: Schema | bool) -> Schema:
    """Return a schema without its descriptions, defaults and limits."""
    if isinstance(schema, bool):
        return {}
    result = {key: schema[key] for key in ("type", "enum", "required") if key in schema}
    if "$ref" in schema:
        result["$ref"] = schema["$ref"].rpartition("/")[2]
    if "anyOf" in schema:
        result["anyOf"] = [_structure(variant) for variant in schema["anyOf"]]
    members = dict(schema.get("properties", {}))
    members |= {f"[{index}]": item for index, item in enumerate(schema.get("prefixItems", ()))}
    for key, name in (("items", "[]"), ("additionalProperties", "*")):
        if schema.get(key):
            members[name] = schema[key]
    if members:
        result["members"] = {name: _structure(member) for name, member in members.items()}
    return result


def contract_of(document: Schema) -> Contract:
    """Return the structure of the requests, responses and records in an OpenAPI document."""
    components = document["components"]
    schemas = dict(components["schemas"])
    for response in components["responses"].values():
        schemas[_ERROR] = response["content"]["application/json"]["schema"]
    for path, operations in document["paths"].items():
        for method, operation in operations.items():
            route = f"{method.upper()} {path}"
            query = [field for field in operation["parameters"] if field.get("in") == "query"]
            schemas[f"{route} query"] = {
                "properties": {field["name"]: field["schema"] for field in query}
            }
            # A route that takes no body must not start to require fields.
            no_body = {"content": {"application/json": {"schema": {"type": "object"}}}}
            messages = {"response": operation["responses"]["200"]}
            if method == "post":
                messages["request"] = operation.get("requestBody", no_body)
            for part, message in messages.items():
                for media_type, content in message["content"].items():
                    schema = content.get("x-record-schema", content["schema"])
                    schemas[f"{route} {part} {media_type}"] = schema
    return {name: _structure(schema) for name, schema in schemas.items()}


def _variants(schema: Schema, contract: Contract) -> list[Schema]:
    options = schema.get("anyOf", [schema])
    return [contract[option["$ref"]] if "$ref" in option else option for option in options]


class _Comparison:
    """Compares the schemas of two contracts, either as requests or as responses."""

    def __init__(self, old: Contract, new: Contract, *, is_request: bool) -> None:
        self._old, self._new, self._is_request = old, new, is_request
        self._results: dict[tuple[int, int], list[str]] = {}

    def breaks(self, old: Schema, new: Schema) -> Iterator[str]:
        """Describe each incompatible change, starting with its path within the schema."""
        before, after = _variants(old, self._old), _variants(new, self._new)
        old_types, new_types = (
            {variant.get("type", "any") for variant in variants} for variants in (before, after)
        )
        if self._is_request:
            is_compatible = old_types <= new_types or "any" in new_types
        else:
            is_compatible = new_types <= old_types or "any" in old_types
        if not is_compatible:
            yield f" was {' or '.join(sorted(old_types))}, is {' or '.join(sorted(new_types))}"
            return
        for variant in before:
            candidates = [other for other in after if other.get("type") == variant.get("type")]
            if candidates:
                yield from min((self._cached(variant, other) for other in candidates), key=len)
            elif "members" in variant and not self._is_request:
                yield f" is never an {variant['type']}"

    def _cached(self, old: Schema, new: Schema) -> list[str]:
        key = id(old), id(new)
        if key not in self._results:
            self._results[key] = []  # ends the recursion in a record that contains itself
            self._results[key] = list(self._variant_breaks(old, new))
        return self._results[key]

    def _variant_breaks(self, old: Schema, new: Schema) -> Iterator[str]:
        if "enum" in new:
            if self._is_request and "enum" not in old:
                yield " accepts only some values"
            lost = (value for value in old.get("enum", ()) if value not in new["enum"])
            yield from (f" lacks the value {value!r}" for value in lost)
        was_required, is_required = (set(schema.get("required", ())) for schema in (old, new))
        members = new.get("members", {})
        for name, member in old.get("members", {}).items():
            if name not in members:
                yield f".{name} is missing"
                continue
            if not self._is_request and name in was_required - is_required:
                yield f".{name} has become optional"
            yield from (f".{name}{text}" for text in self.breaks(member, members[name]))
        if self._is_request:
            yield from (f".{name} has become required" for name in is_required - was_required)


def breaking_changes(old: Contract, new: Contract) -> list[str]:
    """Describe each change that could break a client of the old API. Additions are allowed."""
    requests, responses = (_Comparison(old, new, is_request=flag) for flag in (True, False))
    changes = set()
    for name, schema in old.items():
        if " " not in name:
            continue  # a record is compared wherever a route uses it
        if name not in new:
            changes.add(f"{name} is missing")
            continue
        comparison = responses if "response" in name.split() else requests
        changes |= {f"{name}: ${text}" for text in comparison.breaks(schema, new[name])}
    return sorted(changes)


if __name__ == "__main__":
    lines = (
        f"{json.dumps(name)}: {json.dumps(schema, separators=(',', ':'))}"
        for name, schema in sorted(contract_of(json.load(sys.stdin)).items())
    )
    print("{", ",\n".join(lines), "}", sep="\n")
