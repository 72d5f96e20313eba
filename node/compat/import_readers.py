"""How readers of files handed on what they had read of an entry."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from passby.geo.cells import parse_place
from passby.node.features.imports.readers.lot_draft import (
    LatLon,
    LotDraft,
    SideName,
    draft_lot,
    naming,
)
from passby.node.parsing.amounts import TypedAmount
from passby.protocol.payloads import Carriage, Condition, Swapped, Window
from passby.protocol.price import Price


class Parsed(NamedTuple):
    """What a reader has read of one entry.

    `last_ms` is the best-before of an offer, or until when a request needs the thing. The other
    fields are those of `LotDraft`, `Offer` and `Request`.
    """

    line: int
    side: SideName
    name: str
    category: str
    amount: TypedAmount
    price: Price
    until_ms: int
    minimum: int = 1
    step: int = 1
    gtin: str | None = None
    brand: str | None = None
    condition: Condition | None = None
    last_ms: int | None = None
    window: Window | None = None
    radius_m: int | None = None
    text: str | None = None
    pay: tuple[str, ...] = ()
    fits: tuple[str, ...] = ()
    swap: tuple[Swapped, ...] = ()
    lent_s: int | None = None
    per_person: int | None = None
    per_day: int | None = None
    carry_to: int | None = None
    at: LatLon | None = None
    place: str | None = None
    who: str | None = None
    photos: tuple[str, ...] = ()

    def draft(self) -> LotDraft:
        """Return the draft, after checking the bounds of the format.

        Raises:
            UsageError: a field out of bounds, or all of it too large.
        """
        said = self._asdict()
        last_ms, carry_to = said.pop("last_ms"), said.pop("carry_to")
        said["carriage"] = None if carry_to is None else Carriage(carry_to)
        return draft_lot(**said, best_before_ms=last_ms, needed_until_ms=last_ms)


def carry_to_of(text: str, cell_of: Callable[[str], int] | None = None) -> int | None:
    """Return the cell to which room on somebody's way goes; None for no text.

    Args:
        text: the place as it was written.
        cell_of: finds the cell of a place by its name; without it, only degrees and cells are read.

    Raises:
        UsageError: no place.
    """
    if not text:
        return None
    with naming("carry_to"):
        return (cell_of or parse_place)(text)
