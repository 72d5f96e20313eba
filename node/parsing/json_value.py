"""JSON type aliases and conversion for the local API's responses and for stored files."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import Meta

Json = dict[str, Any]
HexText = Annotated[str, Meta(pattern=r"^([0-9a-f]{2})*\Z")]
"""A byte string as lower-case hex, as `to_jsonable` writes it.

If a file in the data directory has any other value in such a field, the file is corrupt.
"""
Latitude = Annotated[float, Meta(ge=-90, le=90)]
Longitude = Annotated[float, Meta(ge=-180, le=180)]


class SchemaOf:
    """`Annotated` metadata that gives a value the OpenAPI schema of another type.

    Use it for a parameter that the route validates itself, as in
    `Annotated[dict[str, object], SchemaOf(Listing)]`. It has no effect on decoding.
    """

    def __init__(self, documented_type: object) -> None:
        self.documented_type = documented_type


def to_jsonable(value: Any) -> Any:
    """Return `value` with bytes converted to hex for JSON, recursing into lists and dicts."""
    match value:
        case bytes():
            return value.hex()
        case list():
            return [to_jsonable(member) for member in value]
        case dict():
            return {key: to_jsonable(member) for key, member in value.items()}
        case _:
            return value
