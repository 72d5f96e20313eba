"""Types and docstrings convert to JSON Schema, and the tests' validator rejects violations."""

from __future__ import annotations

from typing import Annotated, Any, Literal, NotRequired, TypedDict

import msgspec
import pytest
from tests.node.api.schema_check import mismatches
from tests.node.api.test_openapi import is_untyped

from passby.node.api.docstrings import parse_docstring
from passby.node.api.json_schema import REF_PREFIX, SchemaBuilder
from passby.node.parsing.json_value import HexText, SchemaOf


class _Base(TypedDict):
    """A base class.

    Attributes:
        low, high: the bounds,
            or None.
    """

    low: int
    high: NotRequired[int | None]


class _TreeJson(_Base):
    """A tree."""

    children: list[_TreeJson]


class _Body(msgspec.Struct, forbid_unknown_fields=True):
    for_: str = msgspec.field(name="for")
    count: Annotated[int, msgspec.Meta(ge=1)] = 3


def test_a_typed_dict_inherits_fields_with_their_descriptions() -> None:
    builder = SchemaBuilder()
    reference = builder.schema(_TreeJson)
    description = {"description": "The bounds, or null."}
    assert builder.components() == {
        "Tree": {
            "description": "A tree.",
            "type": "object",
            "properties": {
                "low": {"type": "integer"} | description,
                "high": {"anyOf": [{"type": "integer"}, {"type": "null"}]} | description,
                "children": {"type": "array", "items": reference},
            },
            "required": ["low", "children"],
        }
    }
    assert reference == {"$ref": f"{REF_PREFIX}Tree"}


def test_a_struct_schema_has_the_json_field_names_defaults_and_constraints() -> None:
    builder = SchemaBuilder()
    builder.schema(_Body)
    assert builder.components()["Body"] == {
        "type": "object",
        "properties": {
            "for": {"type": "string"},
            "count": {"type": "integer", "minimum": 1, "default": 3},
        },
        "required": ["for"],
        "additionalProperties": False,
    }


def test_schemas_of_classes_with_the_same_name_get_a_module_prefix() -> None:
    builder = SchemaBuilder()
    modules = ("passby.node.api.admin", "passby.node.features.saved_searches.api")
    references = [
        builder.schema(msgspec.defstruct("Place", [], module=module)) for module in modules
    ]
    assert list(builder.components()) == ["AdminPlace", "SavedSearchesPlace"]
    assert references[0] == {"$ref": f"{REF_PREFIX}AdminPlace"}


@pytest.mark.parametrize(
    ("annotation", "valid", "invalid"),
    [
        (int, 1, True),
        (float, 1, "1"),
        (Literal["a", 1, None], None, "b"),
        (HexText, "0a", "0"),
        (tuple[int, str], [1, "a"], ["a", 1]),
        (tuple[float, float], [1, 2], [1]),
        (dict[str, list[int]], {"a": [1]}, {"a": [None]}),
        (Annotated[list[int], msgspec.Meta(max_length=1)], [1], [1, 2]),
        (Annotated[str, SchemaOf(Literal["a"])], "a", "b"),
    ],
)
def test_a_schema_accepts_only_values_of_its_type(
    annotation: Any, valid: Any, invalid: Any
) -> None:
    schema = SchemaBuilder().schema(annotation)
    assert not is_untyped(schema)
    assert not list(mismatches(schema, valid, ""))
    assert list(mismatches(schema, invalid, ""))


@pytest.mark.parametrize("annotation", [Any, object, dict, list, list[dict[str, Any]] | None])
def test_is_untyped_detects_a_schema_that_allows_arbitrary_json(annotation: Any) -> None:
    assert is_untyped(SchemaBuilder().schema(annotation))


def test_the_schema_check_reports_missing_and_undeclared_fields() -> None:
    schema = {"type": "object", "properties": {"a": {"type": "integer"}}, "required": ["a"]}
    assert list(mismatches(schema, {"b": 1}, "")) == [".a: missing", ".b: not in the schema"]


def test_parse_docstring_keeps_text_that_follows_a_raises_section() -> None:
    parsed = parse_docstring("Do it.\n\nFirst.\n\nRaises:\n    UsageError: too long.\n\nSecond.")
    assert (parsed.summary, parsed.details) == ("Do it.", "First.\n\nSecond.")
    assert parsed.raises == [("UsageError", "Too long.")]
