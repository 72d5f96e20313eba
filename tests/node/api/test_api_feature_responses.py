"""The response types that features declare match the API reference."""

from __future__ import annotations

from collections.abc import Callable
from importlib import import_module
from importlib.util import find_spec
from typing import Any, get_args, get_origin, get_type_hints, is_typeddict

from tests.node.api.page import ROUTES, Shape, resolved

from passby.node.feature import features, route_of


def documented_fields(shape: Shape) -> object:
    """Return the field names of a shape, expanding every record except `Lot`."""
    if isinstance(shape, list):
        inner = documented_fields(shape[0])
        return None if inner is None else [inner]
    shape = None if shape == "Lot" else resolved(shape)
    if not isinstance(shape, dict):
        return None
    return {name: documented_fields(field.shape) for name, field in shape.items()}


def declared_fields(annotation: Any) -> object:
    """Return the field names of a type in the same form, or None for a plain value."""
    if is_typeddict(annotation):
        return {name: declared_fields(hint) for name, hint in get_type_hints(annotation).items()}
    inner = next(filter(None, map(declared_fields, get_args(annotation))), None)
    return [inner] if inner and get_origin(annotation) is list else inner


def response_type(handler: Callable[..., Any]) -> Any:
    """Return a handler's return type if its feature declares it in responses.py, or else None."""
    module = f"{handler.__module__.rpartition('.')[0]}.responses"
    if find_spec(module) is None:
        return None
    declared = vars(import_module(module))
    return declared.get(handler.__annotations__["return"])


def test_the_reference_lists_the_response_fields_that_features_declare() -> None:
    checked = 0
    for feature in features():
        for handler in vars(feature).values():
            if hasattr(handler, "route") and (declared := declared_fields(response_type(handler))):
                name = " ".join(route_of(handler))
                assert declared == documented_fields(ROUTES[name].answer), name
                checked += 1
    assert checked >= 8
