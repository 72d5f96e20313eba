"""How much of an offer a request takes, when the two may use different units.

1. In the same unit, quantities are compared directly. A gram counts as a millilitre, as for
   water, and a seat counts as a piece.
2. If one side counts pieces and the other measures, a piece is one portion: the offer's minimum
   quantity, or its whole stock if it has no minimum. A request for a measured quantity of goods
   that are sold by the piece gets the minimum number of pieces.
3. Metres and millimetres are converted. An offer in metres gives whole metres only.
4. Other pairs of units, such as minutes and grams, are incompatible.

Apart from lengths, listings with different units are compared only if their names refer to the
same product.
"""

from __future__ import annotations

from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from passby.geo.book_columns import UNITS, Rows
from passby.geo.book_lots import BookLot, Side
from passby.protocol.units import LENGTH_UNITS, MM_PER_METRE, Unit

_DIMENSION: Final[dict[Unit, int]] = {
    Unit.PIECE: 0,
    Unit.SEAT: 0,
    Unit.GRAM: 1,
    Unit.MILLILITRE: 1,
    Unit.MINUTE: 2,
    Unit.METRE: 3,
    Unit.MILLIMETRE: 3,
}
"""The dimension of each unit. Dimension 0 is a count, and the others are measurements.

Quantities in the same dimension can be compared directly.
"""
_DIMENSIONS: Final = np.array([_DIMENSION[unit] for unit in UNITS])


class Taken(NamedTuple):
    """The quantity that a request takes from an offer, in the units of both sides.

    Attributes:
        amount: the quantity taken, in the offer's unit.
        served: how much of the request this satisfies, in the request's unit.
    """

    amount: int
    served: int


NOTHING: Final = Taken(0, 0)
Amounts = NDArray[np.float64]


def can_compare(offer: BookLot, request: BookLot) -> bool:
    """Return whether the units of an offer and a request are compatible.

    Lengths always are. Other different units are compatible only if both names have been
    classified, and the units either have the same dimension or one of them is a count.
    """
    if offer.unit == request.unit or _is_mixed_length(offer, request):
        return True
    scales = _DIMENSION[offer.unit], _DIMENSION[request.unit]
    return _both_classified(offer, request) and (scales[0] == scales[1] or 0 in scales)


def _is_mixed_length(offer: BookLot, request: BookLot) -> bool:
    return offer.unit != request.unit and {offer.unit, request.unit} == LENGTH_UNITS


def _both_classified(offer: BookLot, request: BookLot) -> bool:
    return offer.kind is not None and request.kind is not None


def is_by_number(offer: BookLot, request: BookLot) -> bool:
    """Return whether an offer's and a request's quantities can be compared as plain numbers.

    They cannot if both product types are known and the units have different dimensions, such as
    pieces and grams. One piece then counts as one portion of the measured goods. Nor can they if
    one is in metres and the other in millimetres.
    """
    if _is_mixed_length(offer, request):
        return False
    return _DIMENSION[offer.unit] == _DIMENSION[request.unit] or not _both_classified(
        offer, request
    )


def taken(offer: BookLot, request: BookLot) -> Taken:
    """Return the largest quantity that suits both listings, or `NOTHING` if there is none.

    A valid quantity is the offer's minimum plus a whole number of steps, up to its remaining stock.
    If one side counts pieces and the other measures, the portion rule in the module docstring
    applies. The units must be compatible (see `can_compare`).
    """
    if _is_mixed_length(offer, request):
        return _taken_length(offer, request)
    minimum, served = offer.minimum, 0
    by_number = is_by_number(offer, request)
    if by_number:
        upper_bound = min(offer.remaining, request.remaining)
    elif _DIMENSION[offer.unit] == 0:
        upper_bound, served = min(minimum, offer.remaining), request.remaining
    elif minimum == 1:
        upper_bound, served = offer.remaining, request.remaining
    else:
        upper_bound = min(minimum * request.remaining, offer.remaining)
    if upper_bound < minimum or request.remaining == 0:
        return NOTHING
    amount = upper_bound - (upper_bound - minimum) % offer.step
    if by_number:
        served = amount
    elif not served:
        served = amount // minimum
    return Taken(amount, served) if served >= request.minimum else NOTHING


def _taken_length(offer: BookLot, request: BookLot) -> Taken:
    """Compute `taken` for one listing in metres and one in millimetres."""
    is_offer_in_metres = offer.unit is Unit.METRE
    if is_offer_in_metres:
        # Round down, unless that would be less than the request accepts.
        wanted = max(request.remaining // MM_PER_METRE, -(-request.minimum // MM_PER_METRE))
    else:
        wanted = request.remaining * MM_PER_METRE
    upper_bound = min(offer.remaining, wanted)
    if upper_bound < offer.minimum:
        return NOTHING
    amount = upper_bound - (upper_bound - offer.minimum) % offer.step
    length = amount * MM_PER_METRE if is_offer_in_metres else amount // MM_PER_METRE
    served = min(length, request.remaining)
    return Taken(amount, served) if served >= request.minimum else NOTHING


def comparable(lot: BookLot) -> NDArray[np.bool_]:
    """Return a mask, indexed by unit number, of the units that are compatible with that of `lot`.

    Assumes that the names of the listings have been classified.
    """
    scale = _DIMENSION[lot.unit]
    compatible: NDArray[np.bool_] = (scale == _DIMENSIONS) | (_DIMENSIONS == 0) | (scale == 0)
    return compatible


def in_portions(units: NDArray[np.uint8], lot: BookLot) -> NDArray[np.intp]:
    """Return the indices of the unit numbers in `units` whose dimension differs from that of `lot`.

    For compatible units, this means that one side counts pieces and the other measures.
    """
    return np.flatnonzero(_DIMENSIONS[units] != _DIMENSION[lot.unit])


def taken_in_portions(rows: Rows, lot: BookLot) -> tuple[Amounts, Amounts]:
    """Compute `taken` for many listings at once, where one side counts and the other measures.

    Args:
        rows: the `MATCHED` rows of listings on the opposite side from `lot`.
        lot: the listing to compare the rows with.

    Returns:
        Arrays of the quantities taken and the quantities served, with 0 where no quantity suits
        both sides.
    """
    is_request = lot.side == Side.REQUEST
    own = {
        "remaining": np.float64(lot.remaining),
        "minimum": np.float64(lot.minimum),
        "step": np.float64(lot.step),
    }
    offered, requested = (rows, own) if is_request else (own, rows)
    minimum, stock, wanted = offered["minimum"], offered["remaining"], requested["remaining"]
    if (_DIMENSION[lot.unit] == 0) == is_request:
        is_whole = minimum == 1
        upper_bound = np.where(is_whole, stock, np.minimum(minimum * wanted, stock))
    else:
        is_whole = True
        upper_bound = np.minimum(minimum, stock)
    amount = minimum + np.floor((upper_bound - minimum) / offered["step"]) * offered["step"]
    served = np.where(is_whole, wanted, np.floor(amount / minimum))
    unsuitable = (upper_bound < minimum) | (wanted == 0) | (served < requested["minimum"])
    return np.where(unsuitable, 0, amount), np.where(unsuitable, 0, served)
