"""Types and bounds that nothing takes any more."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Protocol

Substitutes = Mapping[str, frozenset[str]]
"""For a product asked for, those that its asker takes as well; GTINs of fourteen digits."""
NO_SUBSTITUTES: Final[Substitutes] = {}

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
