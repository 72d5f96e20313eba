"""Values as JSON has them, for the answers of the local API."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import Meta

Json = dict[str, Any]
HexText = Annotated[str, Meta(pattern=r"^([0-9a-f]{2})*\Z")]
"""Bytes as `plain` writes them. A file of the home that holds anything else is damaged."""
Latitude = Annotated[float, Meta(ge=-90, le=90)]
Longitude = Annotated[float, Meta(ge=-180, le=180)]


def plain(value: Any) -> Any:
    """Return `value` as JSON can hold it: bytes become hex."""
    match value:
        case bytes():
            return value.hex()
        case list():
            return [plain(member) for member in value]
        case dict():
            return {key: plain(member) for key, member in value.items()}
        case _:
            return value
