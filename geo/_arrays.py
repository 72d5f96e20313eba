"""Set operations on arrays that do not load `numpy.ma`, which takes 1 MiB."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

T = TypeVar("T", bound=np.generic)


def unique(values: NDArray[T]) -> NDArray[T]:
    """Like `np.unique` for a vector of integers."""
    ordered = np.sort(values)
    is_first = np.ones(len(ordered), bool)
    is_first[1:] = ordered[1:] != ordered[:-1]
    return ordered[is_first]


def is_among(numbers: NDArray[np.integer], wanted: Iterable[int | None]) -> NDArray[np.bool_]:
    """Like `np.isin` for the small numbers of a word table. Ignores 0 and None in `wanted`."""
    return np.isin(numbers, np.fromiter(filter(None, wanted), np.int64), kind="table")
