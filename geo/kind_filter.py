"""Filtering of order book rows by product type: the vectorised form of `product_kinds.is_same`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable

import numpy as np
from numpy.typing import NDArray

from passby.geo import _arrays
from passby.geo.book_columns import InternTable, Rows, Slots
from passby.geo.book_index import EVERYTHING, gtin_of, kind_label, kind_of_label, subtree_label
from passby.geo.book_lots import BookLot, Side
from passby.geo.categories import SEPARATOR, ancestors, includes_category
from passby.geo.lexicon.classify import is_listed
from passby.geo.product_kinds import (
    UNKNOWN,
    CategoryFilter,
    base_kind,
    is_matched_by_spelling,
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
    is_request = lot.side == Side.REQUEST
    labels: list[str] = []
    if lot.kind is not None and is_request:
        # A whole category spans many labels, so scanning all nearby listings is faster.
        kind_labels = [EVERYTHING] if is_whole(lot.kind) else map(kind_label, serving_as(lot.kind))
        labels = [*kind_labels]
    elif lot.kind is not None:
        labels = [*map(kind_label, (*serving_as(lot.kind), *wholes_over(lot.kind, lot.category)))]
    if lot.kind is not None and is_matched_by_spelling(lot.kind):
        labels.append(kind_label(UNKNOWN))
    if lot.kind is None or has_unnamed:
        labels += [subtree_label(lot.category)] if is_request else ancestors(lot.category)
    return [*dict.fromkeys(labels)]


def are_labels_enough(lot: BookLot, *, has_unnamed: bool) -> bool:
    """Return whether an index lookup for `lot` finds only listings of a matching product type.

    The lookup uses the labels from `labels_for`. If the result is False, the caller must also
    filter the candidates with `same_kind`. `has_unnamed` is whether the searched order book has
    listings whose product type has not been determined yet.
    """
    if lot.kind is None:
        return True
    return not (has_unnamed or is_matched_by_spelling(lot.kind) or is_whole(lot.kind))


def same_kind(
    rows: Rows, lot: BookLot, categories: InternTable[str], kinds: InternTable[str]
) -> Mask:
    """Return a mask of the `rows` whose product type matches that of the listing `lot`.

    Args:
        rows: the `REST` rows of listings on the opposite side from `lot`.
        lot: an offer or a request.
        categories: the interning table for the category numbers in `rows`.
        kinds: the interning table for the kind numbers in `rows`.
    """
    is_request = lot.side == Side.REQUEST

    def in_category(own_category: str) -> Mask:
        def is_in(category: str) -> bool:
            return includes_category(
                *((own_category, category) if is_request else (category, own_category))
            )

        return _where_value(rows["category"], categories, is_in)

    if lot.kind is None:
        return in_category(lot.category)
    unknown = _are_unknown(rows)
    matching = _with_base_kind(rows, serving_as(lot.kind), kinds)
    if is_matched_by_spelling(lot.kind):
        matching |= _similarly_spelt(rows, lot.kind, kinds, is_request=is_request)
    if not is_request:
        wholes = map(kinds.find, wholes_over(lot.kind, lot.category))
        matching |= _arrays.is_among(rows["kind"], wholes)
    elif is_whole(lot.kind):
        whole_category = lot.kind.removesuffix(SEPARATOR)
        if is_listed(whole_category):
            known_kinds = np.where(unknown, 0, rows["kind"])
            matching |= _where_value(
                known_kinds, kinds, lambda kind: includes_category(whole_category, base_kind(kind))
            )
            matching |= unknown & in_category(whole_category)
        else:
            matching |= in_category(whole_category)
    unclassified = rows["kind"] == 0
    if unclassified.any():
        matching[unclassified] = in_category(lot.category)[unclassified]
    return matching


def in_category(
    rows: Rows, asked: CategoryFilter, categories: InternTable[str], kinds: InternTable[str]
) -> Mask:
    """Return a mask of the `rows` that belong to the category filter `asked`.

    This is the vectorised form of `CategoryFilter.takes`. The other arguments are as in
    `same_kind`.
    """
    by_category = _where_value(
        rows["category"], categories, lambda category: includes_category(asked.category, category)
    )
    # A listing whose name is not in the lexicon is matched by its category alone.
    known_kinds = np.where(_are_unknown(rows), 0, rows["kind"])
    whole_category = asked.kind.removesuffix(SEPARATOR) if is_whole(asked.kind) else ""
    # A cheap pre-check that rules out most kinds.
    is_candidate = (
        (lambda kind: kind.startswith(whole_category))
        if whole_category
        else serving_as(asked.kind).__contains__
    )

    def is_taken(kind: str) -> bool:
        kind = base_kind(kind)
        return is_candidate(kind) and is_of(kind, kind, asked.kind)

    return by_category | _where_value(known_kinds, kinds, is_taken)


def _are_unknown(rows: Rows) -> Mask:
    """Return a mask of the `rows` whose name is not in the lexicon (see `letters_of`)."""
    unknown: Mask = rows["letters"][:, 0] & 1 > 0
    return unknown


def _with_base_kind(rows: Rows, wanted: Collection[str], kinds: InternTable[str]) -> Mask:
    """Return a mask of the `rows` whose kind is in `wanted`, whatever a product's compounds."""
    matching: Mask = _arrays.is_among(rows["kind"], map(kinds.find, wanted))
    with_compound = rows["letters"][:, 0] & 3 == 2
    if with_compound.any():
        matching[with_compound] = _where_value(
            rows["kind"][with_compound], kinds, lambda kind: base_kind(kind) in wanted
        )
    return matching


def _where_value(
    numbers: NDArray[np.uint32], words: InternTable[str], suits: Callable[[str], bool]
) -> Mask:
    """Return a mask of the `numbers` whose interned value satisfies `suits`. 0 never matches."""
    # Deduplicate with a lookup table, because sorting thousands of rows takes ten times as long.
    lookup = np.zeros(int(numbers.max(initial=0)) + 1, np.bool_)
    lookup[numbers] = True
    present = np.flatnonzero(lookup)
    lookup[present] = [
        word is not None and suits(word) for word in map(words.word, present.tolist())
    ]
    return lookup[numbers]


def _similarly_spelt(rows: Rows, kind: str, kinds: InternTable[str], *, is_request: bool) -> Mask:
    """Return a mask of the `rows` whose name or compound is spelt like `kind`.

    This is the vectorised form of `product_kinds.alike`. `is_request` is whether `kind` is the
    requested one, so that the `rows` are offers.
    """
    own_letters, letters = np.array(letters_of(kind), np.uint64), rows["letters"]
    shared = np.bitwise_count(letters & own_letters).sum(axis=1)
    fewest = np.minimum(np.bitwise_count(letters).sum(axis=1), np.bitwise_count(own_letters).sum())
    candidate_kinds = np.where((2 * shared >= fewest) & (letters[:, 0] > 0), rows["kind"], 0)
    if is_request:
        return _where_value(candidate_kinds, kinds, lambda offered: is_spelt_alike(offered, kind))
    return _where_value(candidate_kinds, kinds, lambda asked: is_spelt_alike(kind, asked))


def categories_under(label: str, side: Side, categories: InternTable[str]) -> list[int]:
    """Return the interned numbers of the categories whose listings are indexed under `label`."""
    if side == Side.REQUEST:
        return [number] if (number := categories.find(label)) else []
    return [number for category, number in categories.items() if (category + "/").startswith(label)]


def rows_under(
    labels: Iterable[str],
    side: Side,
    rest: Rows,
    categories: InternTable[str],
    kinds: InternTable[str],
) -> Slots:
    """Return the slots of the listings that have any of the index `labels`, by a full scan.

    The scan takes about 10 ms per million rows.
    """
    category, matching = rest["category"], np.zeros(len(rest), np.bool_)
    # A query can have hundreds of labels, so each column is scanned once for all of them.
    gtins: list[int] = []
    category_numbers: list[int] = []
    known_kinds: set[str] = set()
    for label in labels:
        if label == EVERYTHING:
            matching |= True
        elif (gtin := gtin_of(label)) is not None:
            gtins.append(gtin)
        elif (kind := kind_of_label(label)) is None:
            category_numbers += categories_under(label, side, categories)
        elif is_unknown(kind):
            matching |= rest["letters"][:, 0] > 0
        else:
            known_kinds.add(kind)
    if gtins:
        matching |= np.isin(rest["gtin"], gtins)
    if category_numbers:
        matching |= np.isin(category, category_numbers)
    if known_kinds:
        matching |= _with_base_kind(rest, known_kinds, kinds)
    return np.flatnonzero(matching & (category > 0)).astype(np.uint32)
