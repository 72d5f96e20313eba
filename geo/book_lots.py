"""The order book's representation of a listing, with only the fields that matching needs.

Names, descriptions and payment methods stay in the ledger. They are fetched by ID for the few
listings that are displayed.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Final

import msgspec

from passby.geo.categories import peer_category
from passby.geo.cells import peer_cell
from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.payloads import Condition, Offer, Request, Window
from passby.protocol.price import Price
from passby.protocol.text_folding import folded
from passby.protocol.units import Unit

GTIN_DIGITS: Final = 14


class Side(IntEnum):
    """The side of the market that a listing is on: offer or request."""

    OFFER = 0
    REQUEST = 1


class BookLot(msgspec.Struct, frozen=True, kw_only=True):
    """An open offer or request, reduced to the fields that matching needs.

    Attributes:
        id: the 32-byte ID of the entry that created the listing.
        author: the 32-byte public key of the author's device.
        at_ms: the entry's timestamp.
        until_ms: the last moment at which the listing is open, from the entry's facts.
        remaining: the quantity still available or still wanted, in base units.
        minimum: the smallest quantity of one trade.
        step: a trade takes `minimum` plus a whole number of steps.
        price: the asking price of an offer, or the price limit of a request.
        gtin: the barcode number, padded to 14 digits so that all its forms compare equal.
        brand: the brand, normalised by `folded`.
        best_before_ms: the best-before time of an offer's goods.
        needed_until_ms: the latest handover time that a request accepts.
        margin_s: the shelf life that a request needs after the handover.
        kind: the product type inferred from the name (see `product_kinds`), or None if the name has
            not been classified yet.
        first: the ID of the listing's original version, or None if it has not been edited.
    """

    side: Side
    id: bytes
    author: bytes
    at_ms: int
    until_ms: int
    category: str
    unit: Unit
    remaining: int
    price: Price
    cell: int
    minimum: int = 1
    step: int = 1
    gtin: str | None = None
    brand: str | None = None
    condition: Condition | None = None
    window: Window | None = None
    radius_m: int | None = None
    best_before_ms: int | None = None
    needed_until_ms: int | None = None
    margin_s: int = 0
    kind: str | None = None
    first: bytes | None = None


def gtin14(gtin: str) -> str:
    """Return a GTIN (barcode number) of 8, 12, 13 or 14 digits, zero-padded to 14 digits."""
    return gtin.zfill(GTIN_DIGITS)


def to_book_lot(
    lot_id: bytes,
    author: bytes,
    at_ms: int,
    until_ms: int,
    remaining: int,
    said: Offer | Request,
    kind: str | None = None,
) -> BookLot:
    """Validate an offer or request payload (`said`) and convert it to a `BookLot`.

    The ID, the times and the remaining quantity come from the listing's ledger entries. `kind` is
    the product type of the listing's name, if the caller has classified it.

    Raises:
        RemoteError: a time, quantity, cell or category is invalid.
    """
    _check_ranges(at_ms, until_ms, remaining)
    if said.carriage is not None:
        peer_cell(said.carriage.to)
    offer = said if isinstance(said, Offer) else None
    request = said if isinstance(said, Request) else None
    return BookLot(
        side=Side.OFFER if offer else Side.REQUEST,
        id=lot_id,
        author=author,
        at_ms=at_ms,
        until_ms=until_ms,
        category=peer_category(said.category),
        unit=said.unit,
        remaining=min(remaining, request.amount) if request else remaining,
        price=said.price,
        cell=peer_cell(said.cell),
        minimum=said.minimum,
        step=offer.step if offer else 1,
        gtin=None if said.gtin is None else gtin14(said.gtin),
        brand=None if said.brand is None else folded(said.brand),
        condition=said.condition,
        window=said.window,
        radius_m=said.radius_m,
        best_before_ms=offer.best_before_ms if offer else None,
        needed_until_ms=request.needed_until_ms if request else None,
        margin_s=request.margin_s if request else 0,
        kind=kind,
        first=said.first,
    )


def _check_ranges(at_ms: int, until_ms: int, remaining: int) -> None:
    """Reject times and quantities too large for the order book's floating-point columns.

    A ledger entry can state values of up to 64 bits, but the columns are exact only below 2**53.
    """
    if not (0 <= at_ms <= AMOUNT_MAX and 0 <= until_ms <= AMOUNT_MAX):
        raise RemoteError(Code.BAD_FIELD, "timestamp out of range")
    if not 0 <= remaining <= AMOUNT_MAX:
        raise RemoteError(Code.BAD_FIELD, "an amount out of range")
