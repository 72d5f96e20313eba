"""Deprecated types, limits and functions that passby itself no longer uses."""

from __future__ import annotations

from typing import Final, Protocol

from passby.geo.book_lots import BookLot, to_book_lot
from passby.protocol.payloads import Offer, Request

SUITED_NEAR: Final = 3
"""Maximum number of suggested offers shown above the other offers."""
WANTED_BESIDE: Final = 5
"""Maximum number of product types in demand that are listed next to the offer form."""
WANTED_SHOWN: Final = 12
"""Maximum number of product types in demand that are listed on their own page."""
SAVED_MEANS: Final = (
    "Saved is how much less you paid than was first asked for as much of the same thing."
)


class Lasts(Protocol):
    """An estimate of the days until a supply runs out: earliest, most likely and latest."""

    @property
    def early(self) -> float: ...
    @property
    def likely(self) -> float: ...
    @property
    def late(self) -> float: ...


def offered(
    lot_id: bytes, author: bytes, at_ms: int, until_ms: int, remaining: int, offer: Offer,
    kind: str | None = None,
) -> BookLot:  # fmt: skip
    """Return the order book record for an offer. Deprecated in favour of `to_book_lot`."""
    return to_book_lot(lot_id, author, at_ms, until_ms, remaining, offer, kind)


def wanted(
    lot_id: bytes, author: bytes, at_ms: int, until_ms: int, remaining: int, request: Request,
    kind: str | None = None,
) -> BookLot:  # fmt: skip
    """Return the order book record for a request. Deprecated in favour of `to_book_lot`."""
    return to_book_lot(lot_id, author, at_ms, until_ms, remaining, request, kind)


def leaves_open(words: str) -> bool:
    """Return whether text is ambiguous in any context, as with "biweekly" or "or"."""
    from passby.node.nlu.clarification import has_two_meanings

    conjunctions = {"or", "oder", "of", "ou", "o"}
    return has_two_meanings(words) or not conjunctions.isdisjoint(words.casefold().split())
