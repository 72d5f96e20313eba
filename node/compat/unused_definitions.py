"""Deprecated types, limits and functions that passby itself no longer uses."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, Protocol

from passby.geo.book_lots import BookLot, to_book_lot
from passby.protocol.payloads import Offer, Request

if TYPE_CHECKING:
    from passby.node.cli.framework import Session

NO_NAME: Final = frozenset({"to", "why", "how", "when", "if", "or", "whether"})
"""Words that cannot start an item's name."""
PUBLISHING: Final = frozenset({"offer", "give", "lend", "request"})
"""Commands that publish a listing."""
DAYS_SHOWN: Final = 6
"""Number of upcoming days that the trade page offered before it had a date picker."""
FEW_FOUND: Final = 8
"""Number of results below which the search page used to add the subtypes of a product."""
SUITED_NEAR: Final = 3
"""Maximum number of suggested offers shown above the other offers."""
WANTED_BESIDE: Final = 5
"""Maximum number of product types in demand that are listed next to the offer form."""
WANTED_SHOWN: Final = 12
"""Maximum number of product types in demand that are listed on their own page."""
SAVED_MEANS: Final = (
    "“Saved” is the original asking price for the same quantity, minus what you paid."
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


def will_do(session: Session, path: str, body: dict[str, Any]) -> str:
    """Return the preview of a POST request as one line, or "" if it has none."""
    from passby.node.cli.sentence_confirmation import preview_of

    preview = preview_of(session, path, body)
    if preview is None:
        return ""
    values = ", ".join(value for __, value in preview.fields if value)
    return f"{preview.question.removesuffix('?')}: {values}"


def without_code(text: str) -> tuple[str, list[str]]:
    """Return a sentence without its handover code, and the code. Deprecated: use `split_code`."""
    from passby.node.nlu.pickup_code import split_code

    split = split_code(text)
    return split.rest, list(split.code)
