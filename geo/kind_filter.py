"""Which lots of a book are of a kind, in arrays: `kinds.is_same`, of many lots at once."""

from __future__ import annotations

from collections.abc import Callable, Iterable

import numpy as np
from numpy.typing import NDArray

from passby.geo.book_columns import Numbers, Rows, Slots
from passby.geo.book_index import EVERYTHING, gtin_of, kind_label, kind_of_label, subtree_label
from passby.geo.book_lots import BookLot, Side
from passby.geo.categories import SEPARATOR, ancestors, takes_in
from passby.geo.lexicon.classify import is_listed
from passby.geo.product_kinds import (
    AskedCategory,
    is_of,
    is_spelt_alike,
    is_unknown,
    is_whole,
    letters_of,
    serving_as,
    wholes_over,
)

Mask = NDArray[np.bool_]


def labels_for(lot: BookLot, *, has_unnamed: bool) -> list[str]:
    """Return the labels under which lots stand that may be of the kind of `lot`, of the other side.

    Args:
        lot: an offer or a request.
        has_unnamed: whether there are lots whose names nobody has looked at.
    """
    is_asked = lot.side == Side.REQUEST
    labels: list[str] = []
    if lot.kind is not None and is_asked:
        # What lies in a category stands under many labels; what is near is sooner looked through.
        same = [EVERYTHING] if is_whole(lot.kind) else map(kind_label, serving_as(lot.kind))
        labels = [*same]
    elif lot.kind is not None:
        labels = [*map(kind_label, (*serving_as(lot.kind), *wholes_over(lot.kind, lot.category)))]
    if lot.kind is None or has_unnamed:
        labels += [subtree_label(lot.category)] if is_asked else ancestors(lot.category)
    return [*dict.fromkeys(labels)]


def are_labels_enough(lot: BookLot, *, has_unnamed: bool) -> bool:
    """Tell whether all lots under `labels_for` are of the kind of `lot`."""
    if lot.kind is None:
        return True
    return not (has_unnamed or is_unknown(lot.kind) or is_whole(lot.kind))


def same_kind(rows: Rows, lot: BookLot, categories: Numbers[str], kinds: Numbers[str]) -> Mask:
    """Tell of each of `rows`, of the other side, whether it is of the kind of `lot`.

    Args:
        rows: `REST` of the lots.
        lot: an offer or a request.
        categories: what the numbers of their categories stand for.
        kinds: likewise, of their kinds.
    """
    is_asked = lot.side == Side.REQUEST

    def in_category(wide_or_narrow: str) -> Mask:
        def is_in(category: str) -> bool:
            return takes_in(
                *((wide_or_narrow, category) if is_asked else (category, wide_or_narrow))
            )

        return _among(rows["category"], categories, is_in)

    if lot.kind is None:
        return in_category(lot.category)
    unknown: Mask = rows["letters"][:, 0] > 0
    serving = [number for kind in serving_as(lot.kind) if (number := kinds.find(kind))]
    same: Mask = np.isin(rows["kind"], serving)
    if is_unknown(lot.kind):
        same |= _alike(rows, lot.kind, kinds)
    if not is_asked:
        wholes = map(kinds.find, wholes_over(lot.kind, lot.category))
        same |= np.isin(rows["kind"], [number for number in wholes if number])
    elif is_whole(lot.kind):
        wide = lot.kind.removesuffix(SEPARATOR)
        if is_listed(wide):
            known = np.where(unknown, 0, rows["kind"])
            same |= _among(known, kinds, lambda kind: takes_in(wide, kind))
            same |= unknown & in_category(wide)
        else:
            same |= in_category(wide)
    unnamed = rows["kind"] == 0
    if unnamed.any():
        same[unnamed] = in_category(lot.category)[unnamed]
    return same


def in_category(
    rows: Rows, asked: AskedCategory, categories: Numbers[str], kinds: Numbers[str]
) -> Mask:
    """Tell of each of `rows` whether `asked` takes it; arguments as in `same_kind`."""
    chosen = _among(rows["category"], categories, lambda word: takes_in(asked.category, word))
    # Of what has an unknown name, its category alone says where it lies.
    known = np.where(rows["letters"][:, 0] > 0, 0, rows["kind"])
    wide = asked.kind.removesuffix(SEPARATOR) if is_whole(asked.kind) else ""
    # Most kinds lie elsewhere, and that is soon told.
    may_be = (lambda kind: kind.startswith(wide)) if wide else serving_as(asked.kind).__contains__
    return chosen | _among(
        known, kinds, lambda kind: may_be(kind) and is_of(kind, kind, asked.kind)
    )


def _among(numbers: NDArray[np.uint32], words: Numbers[str], suits: Callable[[str], bool]) -> Mask:
    """Tell of each number whether its word suits; 0 has none."""
    # By a table of all numbers: to sort thousands of rows would take ten times as long.
    there = np.zeros(int(numbers.max(initial=0)) + 1, np.bool_)
    there[numbers] = True
    at = np.flatnonzero(there)
    there[at] = [word is not None and suits(word) for word in map(words.word, at.tolist())]
    return there[numbers]


def _alike(rows: Rows, kind: str, kinds: Numbers[str]) -> Mask:
    """Tell of each of `rows` whether its unknown name is written like `kind`."""
    own, letters = np.array(letters_of(kind), np.uint64), rows["letters"]
    shared = np.bitwise_count(letters & own).sum(axis=1)
    fewest = np.minimum(np.bitwise_count(letters).sum(axis=1), np.bitwise_count(own).sum())
    likely = np.where((2 * shared >= fewest) & (letters[:, 0] > 0), rows["kind"], 0)
    return _among(likely, kinds, lambda other: is_spelt_alike(other, kind))


def categories_under(label: str, side: Side, categories: Numbers[str]) -> list[int]:
    """Return the numbers of the categories whose lots stand under `label`."""
    if side == Side.REQUEST:
        return [number] if (number := categories.find(label)) else []
    return [number for word, number in categories.items() if (word + "/").startswith(label)]


def rows_under(
    labels: Iterable[str], side: Side, rest: Rows, categories: Numbers[str], kinds: Numbers[str]
) -> Slots:
    """Return the slots under any of `labels` by a pass over all rows, some 10 ms a million."""
    category, found = rest["category"], np.zeros(len(rest), np.bool_)
    for label in labels:
        if label == EVERYTHING:
            found |= True
        elif (gtin := gtin_of(label)) is not None:
            found |= rest["gtin"] == gtin
        elif (kind := kind_of_label(label)) is None:
            found |= np.isin(category, categories_under(label, side, categories))
        elif is_unknown(kind):
            found |= rest["letters"][:, 0] > 0
        elif number := kinds.find(kind):
            found |= rest["kind"] == number
    return np.flatnonzero(found & (category > 0)).astype(np.uint32)
