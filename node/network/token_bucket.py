"""Token bucket rate limiters."""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Hashable
from typing import Generic, TypeVar

K = TypeVar("K", bound=Hashable)


class Bucket:
    """A token bucket that refills at `rate_per_s`, holds up to `burst` tokens and starts full."""

    __slots__ = ("_at_s", "_burst", "_rate_per_s", "_tokens")

    def __init__(self, rate_per_s: float, burst: float, now_s: float) -> None:
        self._rate_per_s = rate_per_s
        self._burst = burst
        self._tokens = burst
        self._at_s = now_s

    def take(self, now_s: float, count: float = 1) -> bool:
        """Take `count` tokens and return True, or return False if there are not enough."""
        self._tokens = min(self._burst, self._tokens + (now_s - self._at_s) * self._rate_per_s)
        self._at_s = now_s
        if self._tokens < count:
            return False
        self._tokens -= count
        return True

    def _ready_s(self) -> float:
        """Return the time from which one token can be taken, rounded up."""
        if self._tokens >= 1:
            return self._at_s
        return self._at_s + (1 - self._tokens) / self._rate_per_s + 0.001


class Buckets(Generic[K]):
    """A rate limiter with one token bucket per key, for at most `most` keys.

    At the limit, the oldest bucket is evicted, and its key starts again with a full one.
    """

    __slots__ = ("_burst", "_max_keys", "_of", "_rate_per_s")

    def __init__(self, rate_per_s: float, burst: float, most: int) -> None:
        self._rate_per_s = rate_per_s
        self._burst = burst
        self._max_keys = most
        self._of: OrderedDict[K, Bucket] = OrderedDict()

    def take(self, key: K, now_s: float, count: float = 1) -> bool:
        """Take `count` tokens from the key's bucket. Returns False if there are not enough."""
        bucket = self._of.get(key)
        if bucket is None:
            if len(self._of) >= self._max_keys:
                self._of.popitem(last=False)
            bucket = self._of[key] = Bucket(self._rate_per_s, self._burst, now_s)
        return bucket.take(now_s, count)

    def _ready_s(self, key: K) -> float:
        """Return the time from which one token can be taken for `key`."""
        bucket = self._of.get(key)
        return float("-inf") if bucket is None else bucket._ready_s()  # noqa: SLF001 - same module
