"""Filtering of order book rows by product type: the vectorised form of `product_kinds.is_same`."""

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
    """Return the index labels to search for listings that may match the product type of `lot`.

    Args:
        lot: the offer or request to find counterparts for.
        has_unnamed: whether the searched book has listings with unclassified names. These can only
            be found by category.
    """
    is_asked = lot.side == Side.REQUEST
    labels: list[str] = []
    if lot.kind is not None and is_asked:
        # A whole category spans many labels, so scanning all nearby listings is faster.
        same = [EVERYTHING] if is_whole(lot.kind) else map(kind_label, serving_as(lot.kind))
        labels = [*same]
    elif lot.kind is not None:
        labels = [*map(kind_label, (*serving_as(lot.kind), *wholes_over(lot.kind, lot.category)))]
    if lot.kind is None or has_unnamed:
        labels += [subtree_label(lot.category)] if is_asked else ancestors(lot.category)
    return [*dict.fromkeys(labels)]


def are_labels_enough(lot: BookLot, *, has_unnamed: bool) -> bool:
    """Return whether every listing under the labels from `labels_for` matches the type of `lot`.

    If not, the caller must also filter the candidates with `same_kind`. `has_unnamed` says whether
    the searched book has listings with unclassified names.
    """
    if lot.kind is None:
        return True
    return not (has_unnamed or is_unknown(lot.kind) or is_whole(lot.kind))


def same_kind(rows: Rows, lot: BookLot, categories: Numbers[str], kinds: Numbers[str]) -> Mask:
    """Return a mask of the `rows` whose product type matches that of the listing `lot`.

    Args:
        rows: the `REST` rows of listings on the opposite side from `lot`.
        lot: an offer or a request.
        categories: the interning table for the category numbers in `rows`.
        kinds: the interning table for the kind numbers in `rows`.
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
    """Return a mask of the `rows` that belong to the category filter `asked`.

    This is the vectorised form of `AskedCategory.takes`. The other arguments are as in `same_kind`.
    """
    chosen = _among(rows["category"], categories, lambda word: takes_in(asked.category, word))
    # A listing whose name is not in the lexicon is matched by its category alone.
    known = np.where(rows["letters"][:, 0] > 0, 0, rows["kind"])
    wide = asked.kind.removesuffix(SEPARATOR) if is_whole(asked.kind) else ""
    # A cheap pre-check that rules out most kinds.
    may_be = (lambda kind: kind.startswith(wide)) if wide else serving_as(asked.kind).__contains__
    return chosen | _among(
        known, kinds, lambda kind: may_be(kind) and is_of(kind, kind, asked.kind)
    )


def _among(numbers: NDArray[np.uint32], words: Numbers[str], suits: Callable[[str], bool]) -> Mask:
    """Return a mask of the `numbers` whose interned value satisfies `suits`. 0 never matches."""
    # Deduplicate with a lookup table, because sorting thousands of rows takes ten times as long.
    there = np.zeros(int(numbers.max(initial=0)) + 1, np.bool_)
    there[numbers] = True
    at = np.flatnonzero(there)
    there[at] = [word is not None and suits(word) for word in map(words.word, at.tolist())]
    return there[numbers]


def _alike(rows: Rows, kind: str, kinds: Numbers[str]) -> Mask:
    """Return a mask of the `rows` whose name is not in the lexicon and is spelt like `kind`."""
    own, letters = np.array(letters_of(kind), np.uint64), rows["letters"]
    shared = np.bitwise_count(letters & own).sum(axis=1)
    fewest = np.minimum(np.bitwise_count(letters).sum(axis=1), np.bitwise_count(own).sum())
    likely = np.where((2 * shared >= fewest) & (letters[:, 0] > 0), rows["kind"], 0)
    return _among(likely, kinds, lambda other: is_spelt_alike(other, kind))


def categories_under(label: str, side: Side, categories: Numbers[str]) -> list[int]:
    """Return the interned numbers of the categories whose listings are indexed under `label`."""
    if side == Side.REQUEST:
        return [number] if (number := categories.find(label)) else []
    return [number for word, number in categories.items() if (word + "/").startswith(label)]


def rows_under(
    labels: Iterable[str], side: Side, rest: Rows, categories: Numbers[str], kinds: Numbers[str]
) -> Slots:
    """Return the slots of the listings that have any of the index `labels`, by a full scan.

    The scan takes about 10 ms per million rows.
    """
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
