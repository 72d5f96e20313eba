"""Converts type annotations to JSON Schema (draft 2020-12), as used by OpenAPI 3.1.

msgspec describes the scalars. The containers are handled here, because msgspec supports only the
types that it can decode, which excludes a union of several TypedDicts, and because it does not read
field descriptions from docstrings.
"""

from __future__ import annotations

import dataclasses
import sys
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from inspect import isclass
from types import NoneType, UnionType
from typing import (
    Annotated,
    Any,
    Final,
    Literal,
    NamedTuple,
    NewType,
    NotRequired,
    Required,
    Union,
    get_args,
    get_origin,
    get_type_hints,
    is_typeddict,
)

import msgspec

from passby.node.api.docstrings import parse_docstring
from passby.node.parsing.json_value import Json, SchemaOf

REF_PREFIX: Final = "#/components/schemas/"
_SCALARS: Final = {
    NoneType: "null",
    bool: "boolean",
    int: "integer",
    float: "number",
    str: "string",
}
_NUMBER_KEYWORDS: Final = {
    "ge": "minimum",
    "gt": "exclusiveMinimum",
    "le": "maximum",
    "lt": "exclusiveMaximum",
    "multiple_of": "multipleOf",
}
_LENGTH_SUFFIXES: Final = {"string": "Length", "array": "Items", "object": "Properties"}


class Field(NamedTuple):
    """A member of a JSON object, or a parameter. A missing default is `msgspec.NODEFAULT`."""

    name: str
    annotation: Any
    is_required: bool
    description: str = ""
    default: Any = msgspec.NODEFAULT


def is_record(annotation: Any) -> bool:
    """Return whether a type is a TypedDict, `Struct` or dataclass."""
    return isclass(annotation) and (
        is_typeddict(annotation)
        or issubclass(annotation, msgspec.Struct)
        or dataclasses.is_dataclass(annotation)
    )


def fields_of(record: Any) -> list[Field]:
    """Return the JSON fields of a TypedDict, `Struct` or dataclass, including inherited ones."""
    try:
        hints = get_type_hints(record, include_extras=True)
    except NameError:  # a type is imported only under `TYPE_CHECKING`, which the tests report
        return [Field(name, Any, is_required=False) for name in record.__annotations__]
    if is_typeddict(record):
        return [_typed_dict_field(record, name, hint) for name, hint in hints.items()]
    descriptions: dict[str, str] = {}
    for base in reversed(record.__mro__):
        descriptions |= parse_docstring(base.__doc__).fields
    fields = []
    is_struct = issubclass(record, msgspec.Struct)
    declared: Iterable[Any] = (msgspec.structs.fields if is_struct else dataclasses.fields)(record)
    for field in declared:
        missing = msgspec.NODEFAULT if is_struct else dataclasses.MISSING
        fields.append(
            Field(
                field.encode_name if is_struct else field.name,
                hints[field.name],
                field.default is missing and field.default_factory is missing,
                descriptions.get(field.name, ""),
                msgspec.NODEFAULT if field.default is missing else field.default,
            )
        )
    if is_struct and (config := record.__struct_config__).tag_field:
        tag = Literal[config.tag]  # type: ignore[name-defined]  # built at run time
        fields.insert(
            0, Field(config.tag_field, tag, is_required=True, description="The record's type.")
        )
    return fields


def _typed_dict_field(record: Any, name: str, hint: Any) -> Field:
    # `__required_keys__` ignores `Required` and `NotRequired` in postponed annotations.
    is_required = name in record.__required_keys__
    if get_origin(hint) in (Required, NotRequired):
        is_required, hint = get_origin(hint) is Required, get_args(hint)[0]
    descriptions = (
        parse_docstring(owner.__doc__).fields.get(name) for owner in _declaring(record, name)
    )
    return Field(name, hint, is_required, next(filter(None, descriptions), ""))


def _declaring(record: Any, name: str) -> Iterator[Any]:
    """Yield a TypedDict, and then the classes from which it may have inherited the field `name`.

    Before Python 3.12, a TypedDict does not record its bases. However, it shares the annotation
    object with the base that declared the field, and a postponed one names the base's module.
    Most response types do not postpone their annotations, because each would take about 1 kB.
    """
    yield record
    if hasattr(record, "__orig_bases__"):
        for base in record.__orig_bases__:
            if is_typeddict(base) and name in base.__annotations__:
                yield from _declaring(base, name)
        return
    annotation = record.__annotations__[name]
    module = sys.modules[getattr(annotation, "__forward_module__", None) or record.__module__]
    candidates = filter(is_typeddict, list(vars(module).values()))
    # Unrelated classes can share an annotation such as `str`. A base shares all of its own, and the
    # nearest base has the most.
    for other in sorted(candidates, key=lambda other: -len(other.__annotations__)):
        fields = other.__annotations__
        if name in fields and all(record.__annotations__.get(key) is fields[key] for key in fields):
            if other.__module__ != module.__name__ and len(fields) < len(record.__annotations__):
                yield from _declaring(other, name)
            else:
                yield other


class SchemaBuilder:
    """Builds the schemas of one document, in which each record class is a named component."""

    def __init__(self) -> None:
        self._records: dict[type, Json] = {}
        self._references: list[tuple[type, Json]] = []

    def schema(self, annotation: Any) -> Json:
        """Return a type's schema. Its references are incomplete until `components` is called.

        `Any` and `object` both give the empty schema, which allows any JSON value.
        """
        origin, arguments = get_origin(annotation), get_args(annotation)
        if origin is Annotated:
            return self._annotated(arguments[0], arguments[1:])
        if isinstance(annotation, NewType):
            return self.schema(annotation.__supertype__)
        if origin in (Union, UnionType):
            return self._union(arguments)
        if origin is Literal:
            return _enumeration(arguments)
        if is_record(annotation):
            return self._reference(annotation)
        if origin is tuple and arguments[-1:] != (...,):
            items = [self.schema(argument) for argument in arguments]
            is_uniform = all(item == items[0] for item in items) and "$ref" not in repr(items)
            members = {"items": items[0]} if items and is_uniform else {"prefixItems": items}
            return {"type": "array", **members, "minItems": len(items), "maxItems": len(items)}
        if isclass(origin) and issubclass(origin, Mapping):
            return {"type": "object", "additionalProperties": self.schema(arguments[1]) or True}
        if isclass(origin) and issubclass(origin, Iterable):
            return {"type": "array", "items": self.schema(arguments[0])}
        return _scalar(annotation)

    def field_schema(self, field: Field) -> Json:
        """Return the schema of a field, with its description and default value."""
        schema = self.schema(field.annotation)
        if field.description:
            schema["description"] = field.description
        # An empty default only means "not given", and need not satisfy the field's constraints.
        if isinstance(field.default, bool | int | float | str) and field.default != "":
            schema["default"] = msgspec.to_builtins(field.default)
        return schema

    def object_schema(self, fields: Collection[Field], *, is_closed: bool) -> Json:
        """Return the schema of an object. If `is_closed`, it allows no other fields."""
        schema: Json = {
            "type": "object",
            "properties": {field.name: self.field_schema(field) for field in fields},
        }
        if required := [field.name for field in fields if field.is_required]:
            schema["required"] = required
        if is_closed:
            schema["additionalProperties"] = False
        return schema

    def components(self) -> dict[str, Json]:
        """Name the records, complete all references to them, and return their schemas by name."""
        names = _unique_names(self._records)
        for record, reference in self._references:
            reference["$ref"] = REF_PREFIX + names[record]
        return {
            names[record]: self._records[record] for record in sorted(names, key=names.__getitem__)
        }

    def _reference(self, record: type) -> Json:
        if record not in self._records:
            schema = self._records[record] = {}  # registered first, for recursive types
            if description := parse_docstring(record.__doc__).text:
                schema["description"] = description
            config = getattr(record, "__struct_config__", None)
            is_closed = bool(config and config.forbid_unknown_fields)
            schema |= self.object_schema(fields_of(record), is_closed=is_closed)
        reference = {"$ref": f"{record.__module__}.{record.__qualname__}"}
        self._references.append((record, reference))
        return reference

    def _union(self, members: Iterable[Any]) -> Json:
        schemas = [self.schema(member) for member in members if member is not msgspec.UnsetType]
        if len(schemas) == 1:
            return schemas[0]
        if {} in schemas:
            return {}
        return {"anyOf": [part for schema in schemas for part in schema.get("anyOf", [schema])]}

    def _annotated(self, annotation: Any, metadata: Iterable[Any]) -> Json:
        for item in metadata:
            if isinstance(item, SchemaOf):
                annotation = item.documented_type
        schema = self.schema(annotation)
        for item in metadata:
            if isinstance(item, msgspec.Meta):
                schema |= _constraints(item, schema.get("type", ""))
        return schema


def _scalar(annotation: Any) -> Json:
    if annotation in (Any, object):
        return {}
    if json_type := _SCALARS.get(NoneType if annotation is None else annotation):
        return {"type": json_type}
    (schema,), components = msgspec.json.schema_components([annotation])
    if components:  # an enum, which is described in place like a `Literal`
        return _enumeration([member.value for member in annotation])
    return schema


def _enumeration(members: Iterable[Any]) -> Json:
    by_type: dict[str, list[Any]] = {}
    for value in msgspec.to_builtins(list(members)):
        by_type.setdefault(_SCALARS[type(value)], []).append(value)
    schemas: list[Json] = [
        {"type": json_type} if json_type == "null" else {"type": json_type, "enum": values}
        for json_type, values in by_type.items()
    ]
    return schemas[0] if len(schemas) == 1 else {"anyOf": schemas}


def _constraints(meta: msgspec.Meta, json_type: str) -> Json:
    keywords = {keyword: getattr(meta, name) for name, keyword in _NUMBER_KEYWORDS.items()}
    if suffix := _LENGTH_SUFFIXES.get(json_type):
        keywords |= {f"min{suffix}": meta.min_length, f"max{suffix}": meta.max_length}
    if meta.pattern:
        # JSON Schema uses ECMAScript patterns, which spell the anchors differently.
        keywords["pattern"] = meta.pattern.replace(r"\A", "^").replace(r"\Z", "$")
    keywords["description"] = meta.description
    return {keyword: value for keyword, value in keywords.items() if value is not None}


def _unique_names(records: Collection[type]) -> dict[type, str]:
    """Name each class without a leading `_` or trailing `Json`, and qualify names that collide."""

    def candidates(record: type) -> list[str]:
        name = record.__name__.lstrip("_").removesuffix("Json")
        *packages, module = record.__module__.split(".")
        feature = packages[-1] if "features" in packages else ""
        module = module.removesuffix("_json").removesuffix("_responses")
        return [
            name,
            pascal_case(feature or module) + name,
            pascal_case(f"{feature}_{module}") + name,
            pascal_case(f"{record.__module__}.{record.__qualname__}"),
        ]

    remaining = {record: candidates(record) for record in records}
    while True:
        counts = Counter(names[0] for names in remaining.values())
        colliding = [names for names in remaining.values() if counts[names[0]] > 1]
        if not colliding:
            return {record: names[0] for record, names in remaining.items()}
        for names in colliding:
            assert len(names) > 1, f"two types are named {names[0]}"
            del names[0]


def pascal_case(name: str) -> str:
    """Convert a name such as `saved_searches` to `SavedSearches`."""
    return "".join(word[:1].upper() + word[1:] for word in name.replace(".", "_").split("_"))
