"""Moving the lexicon's read-only tables to other memory, such as a mapped file."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol

Move = Callable[[memoryview], memoryview]
"""Returns a view with the same contents, format and shape as its argument."""


class Relocatable(Protocol):
    def _relocate(self, move: Move) -> None: ...


def relocate(move: Move, *owners: Relocatable) -> None:
    """Replace each large table of `owners` with the result of `move`, always in the same order.

    Other threads may read the tables meanwhile.
    """
    for owner in owners:
        owner._relocate(move)  # noqa: SLF001 - private to this package
