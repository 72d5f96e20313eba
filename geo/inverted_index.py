"""An in-memory inverted index, from keys such as words to the values that have them."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, KeysView, Sequence
from typing import Generic, TypeVar

_V = TypeVar("_V", bound=Hashable)


class InvertedIndex(Generic[_V]):
    """Maps each key to the values that were added under it, in order of addition."""

    def __init__(self) -> None:
        # Most keys have a single value, for which a list takes a third of the memory of a set.
        self._values: dict[str, list[_V]] = {}

    def add(self, value: _V, keys: Iterable[str]) -> None:
        """Add `value` once under each of the distinct `keys`."""
        for key in set(keys):
            self._values.setdefault(key, []).append(value)

    def remove(self, value: _V, keys: Iterable[str]) -> None:
        """Undo an `add` with the same arguments."""
        for key in set(keys):
            values = self._values[key]
            values.remove(value)
            if not values:
                del self._values[key]

    def __contains__(self, key: str) -> bool:
        return key in self._values

    def keys(self) -> KeysView[str]:
        """Return a live view of the keys that have a value."""
        return self._values.keys()

    def get(self, key: str) -> Sequence[_V]:
        """Return the values under `key`, which may be none."""
        return self._values.get(key, ())

    def under_any(self, keys: Iterable[str]) -> set[_V]:
        """Return the values that are under at least one of `keys`."""
        return set[_V]().union(*map(self.get, keys))
