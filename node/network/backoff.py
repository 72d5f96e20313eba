"""Exponential backoff for work that is retried. Times are passed in, in seconds."""

from __future__ import annotations

import math
from collections.abc import Hashable
from typing import Generic, TypeVar

_Key = TypeVar("_Key", bound=Hashable)


class Backoff:
    """A pause that starts at `first_s` and grows by `factor` each time, up to `max_s`."""

    def __init__(self, first_s: float, max_s: float, factor: float = 2) -> None:
        self._first_s = first_s
        self._max_s = max_s
        self._factor = factor
        self.reset()

    def reset(self) -> None:
        """End the current pause, and make the next one the shortest."""
        self._next_s = self._first_s
        self.until_s = float("-inf")

    def extend(self, now_s: float) -> None:
        """Start the next pause."""
        self.until_s = now_s + self._next_s
        self._next_s = min(self._factor * self._next_s, self._max_s)

    def is_over(self, now_s: float) -> bool:
        return now_s >= self.until_s

    def take(self, now_s: float) -> bool:
        """Return whether an attempt is due, and start the next pause if it is."""
        is_due = self.is_over(now_s)
        if is_due:
            self.extend(now_s)
        return is_due


class Backoffs(Generic[_Key]):
    """One `Backoff` per key. Beyond `keys_max` keys, the least recently extended is forgotten."""

    def __init__(self, first_s: float, max_s: float, keys_max: int, factor: float = 2) -> None:
        self._settings = (first_s, max_s, factor)
        self._keys_max = keys_max
        self._backoffs: dict[_Key, Backoff] = {}

    def extend(self, key: _Key, now_s: float) -> None:
        """Start the next pause for `key`."""
        backoff = self._backoffs.pop(key, None) or Backoff(*self._settings)
        backoff.extend(now_s)
        self._backoffs[key] = backoff
        if len(self._backoffs) > self._keys_max:
            del self._backoffs[next(iter(self._backoffs))]

    def is_over(self, key: _Key, now_s: float) -> bool:
        return key not in self._backoffs or self._backoffs[key].is_over(now_s)

    def _next_end_s(self, now_s: float) -> float:
        """Return when the next of the current pauses ends, or infinity if there is none."""
        ends_s = (backoff.until_s for backoff in self._backoffs.values())
        return min((end_s for end_s in ends_s if end_s > now_s), default=math.inf)

    def reset(self, key: _Key) -> None:
        self._backoffs.pop(key, None)

    def clear(self) -> None:
        self._backoffs.clear()
