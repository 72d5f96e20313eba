"""What a lot is, as its name says: the one rule by which things are the same.

A kind is one text, so that the book can number it:

    tools/ladder    a thing of the list of names, whatever it was called
    tools/          a whole category, as somebody asks for who writes "tools"
    ~dowel jig      a name that the list does not know
    ~>...           a ride or carriage, see `destinations`

An offer is what a request asks for if both are the same thing, or things that serve as one another
by the list; if it lies in the category that is asked for as a whole, or if both names are unknown
and written alike. The category that somebody chose says something only where the name does not.
"""

from __future__ import annotations

from functools import cache, lru_cache
from typing import Final, NamedTuple
from zlib import crc32

from passby.geo.book_lots import BookLot, Side
from passby.geo.categories import SEPARATOR, ancestors, takes_in
from passby.geo.cells import distance_m, spread_m
from passby.geo.lexicon.classify import SAME, SURE, ThingNames, alike_things, is_listed
from passby.geo.lexicon.name_index import slug
from passby.geo.lexicon.stemming import edits
from passby.geo.limits import DEFAULT_RADIUS_M
from passby.protocol.payloads import Offer, Request
from passby.protocol.text_folding import folded
from passby.protocol.units import Unit

ALIKE_REMEMBERED: Final = 16_384
"""Such names of which the letters are kept at hand, as those of wishes are asked for again."""

KIND_LETTERS_MAX: Final = 64
"""Letters kept of a name that the list of names does not know: more say nothing new."""

# Rides and carriage: who takes somebody, or something, to where they want to go.
#
# Such a lot is told by its ends and its time, and not by what it is called. Its kind (see
# `kinds`) says them; the window of an offer lasts until the driver has arrived:
#
#     ~>o seat 881969c9b7fffff 88196953a7fffff 1798221600000 1798224000000    seats there
#     ~>r room 881969c9b7fffff 88196953a7fffff    a request to bring something there, at any time
#     ~>                                          a ride that says no destination: it fits none

WAY: Final = "~>"
"""Begins the kind of a lot that goes somewhere."""
_RIDES: Final = frozenset(
    {"rides/lift", "rides/carpool", "rides/seat-in-the-car", "rides/ride-to-another-city"}
)
"""Things of the list of names that say nothing without a destination."""
_DETOUR_SHARE: Final = 0.1
"""Of the driver's way, that he goes further for somebody; besides DEFAULT_RADIUS_M."""
_METRES_PER_MS: Final = 0.011
"""Along the straight line, 40 km/h: much slower in a town, and twice as fast on a motorway."""
_WAIT_MS: Final = 15 * 60_000
"""How much sooner or later than planned suits both."""
_ONWARD_SHARE: Final = 0.5
"""Of a passenger's way, by which the driver has to come nearer to where he goes himself."""


def way_kind(said: Offer | Request) -> str | None:
    """Return the kind of a lot that has a destination, None for any other."""
    if said.carriage is None:
        return None
    side = "o" if isinstance(said, Offer) else "r"
    what = "seat" if said.unit is Unit.SEAT else "room"
    when = f" {said.window.from_ms} {said.window.until_ms}" if said.window else ""
    return f"{WAY}{side} {what} {said.cell:x} {said.carriage.to:x}{when}"


def without_destination(kind: str) -> str:
    """Return the kind of a lot without a destination: one that fits nothing, if it is a ride."""
    return WAY if kind in _RIDES else kind


def is_way(kind: str) -> bool:
    """Tell whether a kind is of a lot that goes somewhere."""
    return kind.startswith(WAY)


def is_taken_along(one: str, other: str) -> bool:
    """Tell whether of two kinds, in any order, one offers the way that the other asks for."""
    ends = {kind[len(WAY)]: kind.split(" ")[1:] for kind in (one, other) if len(kind) > len(WAY)}
    if ends.keys() != {"o", "r"} or ends["o"][0] != ends["r"][0]:
        return False
    start, goal = (int(cell, 16) for cell in ends["o"][1:3])
    wanted_start, wanted_goal = (int(cell, 16) for cell in ends["r"][1:3])
    if not lies_along(start, goal, wanted_start, wanted_goal):
        return False
    offered, asked = ([int(at_ms) for at_ms in ends[side][3:]] for side in "or")
    if not (offered and asked):
        return True
    # Who sets out between seven and eight passes the next town between half past and half past.
    later_ms = drive_ms(start, wanted_start)
    last_ms = max(offered[0], offered[1] - drive_ms(start, goal))
    passes_ms = offered[0] + later_ms - _WAIT_MS, last_ms + later_ms + _WAIT_MS
    return passes_ms[0] <= asked[1] and asked[0] <= passes_ms[1]


def drive_ms(start: int, goal: int) -> int:
    """Return about how long it takes to drive from one cell to another."""
    return round(distance_m(start, goal) / _METRES_PER_MS)


def lies_along(start: int, goal: int, wanted_start: int, wanted_goal: int) -> bool:
    """Tell whether somebody who drives from `start` to `goal` can take another one's way along.

    All four are cells. The whole detour may be as long as somebody would go for anything else, and
    a tenth of the own way; coarse cells add their width. It never leads back.
    """
    own_m, shared_m = distance_m(start, goal), distance_m(wanted_start, wanted_goal)
    driven_m = distance_m(start, wanted_start) + shared_m + distance_m(wanted_goal, goal)
    spread = sum(map(spread_m, (start, goal, wanted_start, wanted_goal)))
    onward_m = distance_m(wanted_start, goal) - distance_m(wanted_goal, goal)
    return (
        driven_m - own_m <= DEFAULT_RADIUS_M + _DETOUR_SHARE * own_m + spread
        and onward_m + spread >= _ONWARD_SHARE * shared_m
    )


UNKNOWN: Final = "~"
"""Begins the kind of a name that the list does not know."""
_TOLD_BY: Final = 3
_CARRIAGE: Final = "carriage"
"""Room on somebody's way is called after the way or the car, so its category says what it is."""
_LETTER_BITS: Final = 64


def kind_of(side: Side, name: str, category: str, names: ThingNames) -> str:
    """Return the kind of what is called `name`.

    Args:
        side: only a request can ask for a whole category; "tools" on offer are a box of tools.
        name: as its lister wrote it.
        category: the one it was put in.
        names: the list of names.
    """
    if takes_in(_CARRIAGE, category):
        return category + SEPARATOR if side == Side.REQUEST else category
    if side == Side.REQUEST and (whole := names.whole_category(name)) is not None:
        return whole + SEPARATOR
    meaning = names.meaning(name)
    if side == Side.REQUEST and meaning.likeness < SURE and is_name_of(name, category):
        return category + SEPARATOR
    if meaning.thing is not None:
        return meaning.thing
    return UNKNOWN + " ".join(folded(name).split())[:KIND_LETTERS_MAX]


def is_name_of(name: str, category: str) -> bool:
    """Tell whether `name` is what a category of somebody's own is called, by its last part."""
    return slug(folded(name)) == folded(category.rpartition(SEPARATOR)[2])


@cache
def _groups() -> dict[str, frozenset[str]]:
    found: dict[str, frozenset[str]] = {}
    for things in alike_things():
        group = frozenset(things)
        found |= {thing: found.get(thing, frozenset()) | group for thing in group}
    return found


def serving_as(kind: str) -> frozenset[str]:
    """Return the kinds that serve who asks for `kind`: a cordless drill is a drill as well."""
    return _groups().get(kind, frozenset()) | {kind}


def is_unknown(kind: str) -> bool:
    """Tell whether a kind is a name that the list does not know."""
    return kind.startswith(UNKNOWN)


def is_whole(kind: str) -> bool:
    """Tell whether a kind is a whole category."""
    return kind.endswith(SEPARATOR) and not is_unknown(kind)


def wholes_over(kind: str, category: str) -> list[str]:
    """Return the whole categories that a lot of this kind, put in this category, lies in.

    In a category of the list lies what is called so. In any other lies what was put there, and so
    it is with names that the list does not know.
    """
    if is_way(kind):
        return []  # who names no destination finds no ride
    chosen = [above for above in ancestors(category) if is_unknown(kind) or not is_listed(above)]
    named = [] if is_unknown(kind) else ancestors(kind)[:-1]
    return [above + SEPARATOR for above in (*chosen, *named)]


def is_same(offer: BookLot, request: BookLot) -> bool:
    """Tell whether an offer is what a request asks for, by their kinds.

    A lot whose name was not looked at has none; then its category decides.
    """
    if offer.kind is None or request.kind is None:
        return takes_in(request.category, offer.category)
    return is_of(offer.kind, offer.category, request.kind)


def is_of(kind: str, category: str, asked: str) -> bool:
    """Tell whether a lot of this kind, put in this category, is what the kind `asked` names."""
    if is_whole(asked):
        wide = asked.removesuffix(SEPARATOR)
        is_near = takes_in(wide, category) or takes_in(wide, kind)  # mostly not, and soon told
        return is_near and asked in wholes_over(kind, category)
    if is_unknown(kind) and is_unknown(asked):
        return alike(kind, asked)
    return kind in serving_as(asked)


class AskedCategory(NamedTuple):
    """What is meant by who writes a category and no name, as in a filter, a rule or a swap."""

    category: str
    kind: str
    """The thing that it is called after, as in "food/eggs", or the whole of it."""

    def takes(self, category: str, kind: str | None) -> bool:
        """Tell whether a lot is meant: its lister has put it there, or its name says so."""
        return takes_in(self.category, category) or (
            kind is not None and is_of(kind, category, self.kind)
        )

    def names(self, thing: str | None) -> bool:
        """Tell whether a thing is the very one meant, or lies in the category meant as a whole."""
        return thing is not None and (thing == self.kind or self.kind in wholes_over(thing, thing))


Letters = tuple[int, int]
"""128 bits: which triples of letters an unknown kind has. Two that are alike share half of them."""


@lru_cache(maxsize=ALIKE_REMEMBERED)
def letters_of(kind: str | None) -> Letters:
    """Return the letters of an unknown kind, of which the first bit is always set; 0 of others."""
    if kind is None or not is_unknown(kind):
        return 0, 0
    if is_way(kind):
        return 1, 0
    bits = 1
    for triple in triples(name_of(kind)):
        bits |= 1 << crc32(triple.encode()) % (2 * _LETTER_BITS)
    return bits & 2**_LETTER_BITS - 1, bits >> _LETTER_BITS


def name_of(kind: str) -> str:
    """Return what a kind is called: the name of the thing, or the unknown name itself."""
    if is_unknown(kind):
        return kind.removeprefix(UNKNOWN)
    return kind.removesuffix(SEPARATOR).rpartition(SEPARATOR)[2].replace("-", " ")


def triples(name: str) -> set[str]:
    """Return the groups of three letters; the commonest slip swaps two, so their order is lost."""
    spaced = f" {name} "
    return {"".join(sorted(spaced[at : at + _TOLD_BY])) for at in range(len(spaced) - _TOLD_BY + 1)}


def alike(one: str, other: str) -> bool:
    """Tell whether two unknown kinds are written so much alike that the same is meant."""
    first, second = letters_of(one), letters_of(other)
    shared = sum((a & b).bit_count() for a, b in zip(first, second, strict=True))
    fewest = min(sum(map(int.bit_count, letters)) for letters in (first, second))
    return 2 * shared >= fewest and is_spelt_alike(one, other)


def is_spelt_alike(one: str, other: str) -> bool:
    """Tell it of two unknown kinds that share half of their letters.

    It is what `ThingNames.same` says of two names that it does not know, without reading them
    again.
    """
    if is_way(one) or is_way(other):
        return is_way(one) and is_way(other) and is_taken_along(one, other)
    size = max(len(one), len(other)) - len(UNKNOWN)
    most = (1 - SAME) * size
    return abs(len(one) - len(other)) <= most and edits(one, other) <= most
