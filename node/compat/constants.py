"""Types, bounds and functions that nothing takes any more."""

from __future__ import annotations

from typing import Final, Protocol

from passby.geo.book_lots import BookLot, in_book
from passby.protocol.payloads import Offer, Request

SUITED_NEAR: Final = 3
"""Offers that may suit, above all others."""
WANTED_BESIDE: Final = 5
"""Kinds that are named beside the form."""
WANTED_SHOWN: Final = 12
"""Kinds that are wanted, on their own page."""
SAVED_MEANS: Final = (
    "Saved is how much less you paid than was first asked for as much of the same thing."
)


class Lasts(Protocol):
    """In how many days something is used up: at the earliest, most likely, at the latest."""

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
    """Return what a book holds of an offer."""
    return in_book(lot_id, author, at_ms, until_ms, remaining, offer, kind)


def wanted(
    lot_id: bytes, author: bytes, at_ms: int, until_ms: int, remaining: int, request: Request,
    kind: str | None = None,
) -> BookLot:  # fmt: skip
    """Return what a book holds of a request."""
    return in_book(lot_id, author, at_ms, until_ms, remaining, request, kind)
