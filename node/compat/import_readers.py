"""Deprecated types with which import file readers returned parsed listings."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

import msgspec

from passby.geo.cells import parse_place
from passby.node.features.imports.readers import BadRow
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
    """The fields of one listing parsed from an import file.

    `last_ms` is the best-before time of an offer, or the time until which a request needs the item.
    The other fields match those of `LotDraft`, `Offer` and `Request`.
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
        """Validate the fields against the protocol's limits and return them as a `LotDraft`.

        Raises:
            UsageError: a field is out of range, or the whole listing is too large.
        """
        fields = self._asdict()
        last_ms, carry_to = fields.pop("last_ms"), fields.pop("carry_to")
        fields["carriage"] = None if carry_to is None else Carriage(carry_to)
        return draft_lot(**fields, best_before_ms=last_ms, needed_until_ms=last_ms)


class Rows(NamedTuple):
    """The parsed and the unparsable rows of a stock file. Replaced by `FileRows`."""

    rows: list[tuple[str, dict[str, Any]]]
    bad: list[BadRow]


class Shelf(msgspec.Struct, frozen=True, array_like=True):
    """The listing ID (hex), digest and quantity of a stock file's row. Replaced by `ListedRow`."""

    lot: str
    digest: str
    amount: int


def carry_to_of(text: str, cell_of: Callable[[str], int] | None = None) -> int | None:
    """Parse the destination of a transport listing into an H3 cell.

    Returns None if `text` is empty.

    Args:
        text: the destination as written in the file.
        cell_of: resolves a place name to a cell. Without it, only coordinates and cell IDs are
            accepted.

    Raises:
        UsageError: `text` does not identify a place.
    """
    if not text:
        return None
    with naming("carry_to"):
        return (cell_of or parse_place)(text)
