"""Compare the fields and types of JSON values, ignoring the values themselves."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator
from typing import Any, Final

_ID: Final = re.compile(r"[0-9a-f]{16,}|12D3Koo\w+")
"""Object keys that differ between runs."""
_TYPE_NAMES: Final = {
    dict: "object",
    list: "array",
    str: "string",
    int: "integer",
    float: "number",
    bool: "boolean",
    type(None): "null",
}


def _types_by_path(values: list[Any], *, by_kind: bool) -> dict[str, set[str]]:
    types: dict[str, set[str]] = defaultdict(set)

    def visit(path: str, value: Any) -> None:
        types[path].add(_TYPE_NAMES[type(value)])
        if isinstance(value, dict):
            for key, member in value.items():
                visit(f"{path}.{'*' if _ID.fullmatch(key) else key}", member)
        elif isinstance(value, list):
            for element in value:
                visit(f"{path}[]", element)

    for value in values:
        has_kind = by_kind and isinstance(value, dict) and "kind" in value
        visit(f"$({value['kind']})" if has_kind else "$", value)
    return types


def count_fields(values: list[Any]) -> int:
    """Return the number of distinct paths that `lost_fields` checks in these old values."""
    return len(_types_by_path(values, by_kind=len(values) > 1))


def lost_fields(old_values: list[Any], new_values: list[Any]) -> Iterator[str]:
    """Describe each field of the old values that the new ones lack, or have with another type.

    The elements of an array count together, so an array that has become empty is reported. Records
    in a stream are grouped by their `kind`. The fields inside a reported field are left out.
    """
    by_kind = len(old_values) > 1
    old, new = (_types_by_path(values, by_kind=by_kind) for values in (old_values, new_values))
    reported: list[str] = []
    for path, types in old.items():
        if any(path.startswith((f"{parent}.", f"{parent}[")) for parent in reported):
            continue
        if path not in new:
            reported.append(path)
            yield f"{path} is missing"
        elif new[path] != types:
            if not new[path] & types & {"object", "array"}:
                reported.append(path)
            yield f"{path} was {' or '.join(sorted(types))}, is {' or '.join(sorted(new[path]))}"
