"""Product types ("kinds"), and the single rule for whether two listings are for the same product.

A kind is derived from a listing's name. It is a string, so that the order book can intern it:

    tools/ladder    a product in the lexicon, under any of its names
    tools/          a whole category, as in a request for "tools"
    ~dowel jig      the core name of a product that is not in the lexicon (see `lexicon.core_name`)
    ~impeller (f4)  the same, with the model that it is or fits
    ~>...           a ride or a transport of goods (see `ride_matching`)

A listing's kind may be followed by the compounds that its name stands for, each after a tab:
"varnish for my boat" is `building/varnish` and "boat varnish". `base_kind` removes them.

An offer matches a request in any of these cases:

- Both are the same product, or the lexicon lists them as substitutes.
- The request is for a whole category that includes the offer.
- Neither name is in the lexicon, and the offer's core name is the requested one, apart from typos
  and extra words in front.
- One name is not in the lexicon, and is a compound that the other stands for.
- The request is in a script without spaces, such as Japanese, and the offer's title contains it.

The category that the author chose matters only where the name does not identify the product.
"""

from __future__ import annotations

from functools import cache, lru_cache
from typing import Final, NamedTuple
from zlib import crc32

from passby.geo.book_lots import BookLot, Side
from passby.geo.categories import SEPARATOR, ancestors, includes_category
from passby.geo.lexicon.classify import SURE, Lexicon, alike_things, is_listed
from passby.geo.lexicon.core_name import CoreName, is_named_by, is_named_by_compound
from passby.geo.lexicon.name_index import slug
from passby.geo.lexicon.unspaced_names import is_named_in
from passby.geo.ride_matching import is_taken_along, is_way, without_destination
from passby.protocol.text_folding import folded
from passby.protocol.unspaced_scripts import UNSPACED_CHARACTER, has_unspaced

ALIKE_REMEMBERED: Final = 16_384
"""Maximum number of kinds whose trigram signatures are cached.

Saved searches query the same names repeatedly.
"""

KIND_LETTERS_MAX: Final = 64
"""Maximum number of characters of an unrecognised name that are stored in its kind.

Further characters add no information.
"""


UNKNOWN: Final = "~"
"""Prefix of the kind (product type) of a name that is not in the lexicon."""
_COMPOUND: Final = "\t"
"""Precedes each compound in a kind. A kind's name has no whitespace other than spaces."""
_TRIGRAM_LENGTH: Final = 3
_CARRIAGE: Final = "carriage"
"""The category of cargo space offered on a route.

Such listings are named after the route or the vehicle, so the category determines their kind.
"""
_LETTER_BITS: Final = 64


def kind_of(side: Side, name: str, category: str, names: Lexicon) -> str:
    """Classify a listing's name and return its kind (product type).

    Args:
        side: the listing's side. Only a request can mean a whole category: an offer of "tools" is a
            box of tools.
        name: the name as the author wrote it.
        category: the category that the author chose.
        names: the product lexicon.
    """
    if includes_category(_CARRIAGE, category):
        return category + SEPARATOR if side == Side.REQUEST else category
    if side == Side.REQUEST and (whole_category := names.whole_category(name)) is not None:
        return whole_category + SEPARATOR
    meaning = names.meaning(name)
    if side == Side.REQUEST and meaning.likeness < SURE and is_name_of(name, category):
        return category + SEPARATOR
    if meaning.thing is not None:
        return meaning.thing
    core = names.core_name(name)
    text = " ".join(core.name) or name
    if core.model:
        text += f" ({' '.join(core.model)})"
    if has_unspaced(text):
        text = name  # the rules for core names rely on spaces and European word order
    # A leading ">" would turn the kind into that of a ride.
    return UNKNOWN + " ".join(folded(text).split()).lstrip("> ")[:KIND_LETTERS_MAX]


def listing_kind(side: Side, name: str, category: str, names: Lexicon) -> str:
    """Return `kind_of` a listing, followed by the compounds that its name may stand for."""
    kind = kind_of(side, name, category, names)
    is_transport = includes_category(_CARRIAGE, category) or is_way(without_destination(kind))
    if is_whole(kind) or is_transport:
        return kind
    if has_unspaced(name) and not has_unspaced(kind):
        # The kind comes from a Latin word such as a brand, so keep the rest of the title as well.
        return kind + _COMPOUND + " ".join(folded(name).split())[:KIND_LETTERS_MAX]
    compounds = (" ".join(folded(" ".join(words)).split()) for words in names.compounds(name))
    usable = (text for text in compounds if " " in text and len(text) <= KIND_LETTERS_MAX)
    return _COMPOUND.join((kind, *usable))


def base_kind(kind: str) -> str:
    """Return a listing's kind without its compounds, as `kind_of` returns it."""
    return kind if is_way(kind) else kind.partition(_COMPOUND)[0]


def is_matched_by_spelling(kind: str) -> bool:
    """Return whether a kind can match names that are not in the lexicon."""
    return is_unknown(kind) or _COMPOUND in kind


def _compounds_of(kind: str) -> list[list[str]]:
    return [text.split() for text in kind.split(_COMPOUND)[1:] if " " in text]


@lru_cache(maxsize=ALIKE_REMEMBERED)
def _core_name_of(kind: str) -> CoreName:
    """Decode the kind of a name that is not in the lexicon. Other kinds have no core name."""
    if not is_unknown(kind):
        return CoreName(())
    name, _, model = name_of(kind).partition(" (")
    return CoreName(tuple(name.split()), tuple(model.removesuffix(")").split()))


def is_name_of(name: str, category: str) -> bool:
    """Return whether `name`, once normalised, equals the last segment of `category`."""
    return slug(folded(name)) == folded(category.rpartition(SEPARATOR)[2])


@cache
def _substitute_groups() -> dict[str, frozenset[str]]:
    substitutes: dict[str, frozenset[str]] = {}
    for things in alike_things():
        group = frozenset(things)
        for thing in group:
            substitutes[thing] = substitutes[thing] | group if thing in substitutes else group
    return substitutes


def serving_as(kind: str) -> frozenset[str]:
    """Return the product type `kind` and the types that can substitute for it.

    For example, a cordless drill serves as a drill.
    """
    kind = base_kind(kind)
    return _substitute_groups().get(kind, frozenset()) | {kind}


def is_unknown(kind: str) -> bool:
    """Return whether a product type is not from the lexicon, which is also true of rides."""
    return kind.startswith(UNKNOWN)


def is_whole(kind: str) -> bool:
    """Return whether a kind (product type) denotes a whole category, as "tools/" does."""
    return kind.endswith(SEPARATOR) and not is_matched_by_spelling(kind)


def wholes_over(kind: str, category: str) -> list[str]:
    """Return the whole-category kinds, such as "tools/", that include a listing.

    Membership of a lexicon category follows from the listing's `kind`. The `category` that its
    author chose counts only for categories outside the lexicon, and for names that are not in the
    lexicon. The list is empty for a ride or a transport of goods.
    """
    if is_way(kind):
        return []  # a request without a destination matches no ride
    by_category = [
        ancestor for ancestor in ancestors(category) if is_unknown(kind) or not is_listed(ancestor)
    ]
    by_name = [] if is_unknown(kind) else ancestors(base_kind(kind))[:-1]
    return [ancestor + SEPARATOR for ancestor in (*by_category, *by_name)]


def is_same(offer: BookLot, request: BookLot) -> bool:
    """Return whether an offer is the product that a request asks for, by their product types.

    If either product type has not been determined yet, the offer must instead be in the request's
    category.
    """
    if offer.kind is None or request.kind is None:
        return includes_category(request.category, offer.category)
    return is_of(offer.kind, offer.category, request.kind)


def is_of(kind: str, category: str, asked: str) -> bool:
    """Return whether a listing's product type and category match the requested type `asked`."""
    if is_whole(asked):
        asked_category = asked.removesuffix(SEPARATOR)
        is_candidate = includes_category(asked_category, category) or includes_category(
            asked_category, base_kind(kind)
        )  # cheap pre-check
        return is_candidate and asked in wholes_over(kind, category)
    if is_unknown(kind) or is_unknown(asked):
        return is_matched_by_spelling(kind) and is_matched_by_spelling(asked) and alike(kind, asked)
    return base_kind(kind) in serving_as(asked)


class CategoryFilter(NamedTuple):
    """A category used on its own as a criterion, as in a search filter, a rule or a swap."""

    category: str
    kind: str
    """The product that the category is named after ("food/eggs"), or else the whole category."""

    def takes(self, category: str, kind: str | None) -> bool:
        """Return whether a listing passes this category filter, by category or product type."""
        return includes_category(self.category, category) or (
            kind is not None and is_of(kind, category, self.kind)
        )

    def names(self, thing: str | None) -> bool:
        """Return whether the lexicon product `thing` is or falls under this filter's product type.

        Unlike `takes`, this ignores substitutes and the category that the author chose.
        """
        return thing is not None and (thing == self.kind or self.kind in wholes_over(thing, thing))


Letters = tuple[int, int]
"""A 128-bit signature of the trigrams in a name that is not in the lexicon, as two 64-bit words.

Similar names share at least half of their set bits.
"""


@lru_cache(maxsize=ALIKE_REMEMBERED)
def letters_of(kind: str | None) -> Letters:
    """Return a trigram signature for fuzzy matching of a product type not in the lexicon.

    The lowest bit is set for such a type. A product in the lexicon has the signature of its
    compound with the lowest bit clear and the next one set, or (0, 0) if it has no compound.
    """
    if kind is None or not is_matched_by_spelling(kind):
        return 0, 0
    if is_way(kind):
        return 1, 0
    bits = 1
    name = " ".join(_core_name_of(kind).name) if is_unknown(kind) else kind.split(_COMPOUND)[1]
    for gram in _grams(name, _unspaced_title(kind)):
        bits |= 1 << crc32(gram.encode()) % (2 * _LETTER_BITS)
    if not is_unknown(kind):
        bits = bits & ~1 | 2
    return bits & 2**_LETTER_BITS - 1, bits >> _LETTER_BITS


def _grams(name: str, unspaced_title: str) -> set[str]:
    """Return the trigrams of `name`, but single characters for scripts without spaces."""
    if not unspaced_title:
        return triples(name)
    rest = " ".join(UNSPACED_CHARACTER.sub(" ", name).split())
    return {*UNSPACED_CHARACTER.findall(unspaced_title), *triples(rest)}


def _unspaced_title(kind: str) -> str:
    """Return the title that a kind has if it is in a script without spaces, or else ""."""
    return next(filter(has_unspaced, kind.removeprefix(UNKNOWN).split(_COMPOUND)), "")


def name_of(kind: str) -> str:
    """Return a product type's readable name: its last path segment, or the unrecognised name."""
    kind = base_kind(kind)
    if is_unknown(kind):
        return kind.removeprefix(UNKNOWN)
    return kind.removesuffix(SEPARATOR).rpartition(SEPARATOR)[2].replace("-", " ")


def triples(name: str) -> set[str]:
    """Return the trigrams of `name`, each with its letters sorted.

    Letter order is ignored because the most common typo swaps two adjacent letters.
    """
    padded = f" {name} "
    return {
        "".join(sorted(padded[start : start + _TRIGRAM_LENGTH]))
        for start in range(len(padded) - _TRIGRAM_LENGTH + 1)
    }


def alike(one: str, other: str) -> bool:
    """Return whether the offered kind `one` matches the requested kind `other` by spelling."""
    first, second = letters_of(one), letters_of(other)
    shared = sum((a & b).bit_count() for a, b in zip(first, second, strict=True))
    fewest = min(sum(map(int.bit_count, letters)) for letters in (first, second))
    return 2 * shared >= fewest and is_spelt_alike(one, other)


def is_spelt_alike(one: str, other: str) -> bool:
    """Return whether the offered kind `one` has the core name of the requested kind `other`.

    This is the test that `Lexicon.same` applies to unrecognised names, without classifying them
    again. Callers first check that the trigram signatures overlap by half. Rides are compared by
    route and time instead.
    """
    if is_way(one) or is_way(other):
        return is_way(one) and is_way(other) and is_taken_along(one, other)
    if has_unspaced(other) and is_named_in(_unspaced_title(one), _unspaced_title(other)):
        return True
    offered, asked = _core_name_of(one), _core_name_of(other)
    return (
        base_kind(one) == base_kind(other)
        or is_named_by(offered, asked)
        or is_named_by_compound(offered, _compounds_of(one), asked, _compounds_of(other))
    )
