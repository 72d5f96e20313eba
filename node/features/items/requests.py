"""Request bodies of the item API."""

from __future__ import annotations

from typing import Annotated, Any

from msgspec import Meta, Struct

from passby.protocol.limits import AT_MS_MAX

AtMs = Annotated[int, Meta(ge=0, le=AT_MS_MAX)]


class NewThing(Struct, forbid_unknown_fields=True):
    """A thing to be written down: a `Product`, how much of it, and the owner's notes."""

    product: dict[str, Any] = {}
    code: str | None = None
    """The code of a minted thing, which says what it is."""
    amount: Annotated[int, Meta(ge=1)] | None = None
    """None: as much as the code says, or one."""
    at_ms: AtMs | None = None
    notes: dict[str, Any] = {}
