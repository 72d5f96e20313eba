"""How good a match is, in points out of a thousand, and why.

Hard rules have already said that the two fit; this says which of several to show first.
Everything is integer arithmetic on whole metres, seconds and minor units, so that two nodes
with the same view and the same trust arrive at the same points. Each part falls off as
half / (half + x): never quite to nothing, and the same for everyone at the same x.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Final, NamedTuple, assert_never

from passby.geo.limits import ANY_PRICE_MINOR
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural


class ScorePart(StrEnum):
    """What the points are given for."""

    SURPLUS = "surplus"
    DISTANCE = "distance"
    EXPIRY = "expiry"
    TRUST = "trust"
    FRESHNESS = "freshness"


WEIGHTS: Final[dict[ScorePart, int]] = {
    ScorePart.SURPLUS: 300,
    ScorePart.DISTANCE: 250,
    ScorePart.EXPIRY: 200,
    ScorePart.TRUST: 150,
    ScorePart.FRESHNESS: 100,
}
"""The most points of each part; a thousand together."""
DISTANCE_HALF_M: Final = 1_000
"""At this distance half the points for it are left."""
PRICE_HALF_MINOR: Final = 2_000
"""At this price half the points for it are left to who has named no limit: twenty euros."""
EXPIRY_HALF_S: Final = 14 * 24 * 3600
"""With this long to go half the points for using goods before they spoil are left."""
FRESHNESS_HALF_S: Final = 24 * 3600
"""At this age half the points for being new are left."""
TRUST_SCALE: Final = 1_000
"""Trust comes as a number from 0 to 1 and counts in thousandths."""

_PARTS: Final = tuple(ScorePart)
_DAY_S: Final = 24 * 3600


class Features(NamedTuple):
    """What a match is judged by.

    Attributes:
        total_minor, limit_minor: what it costs, and the most that would be paid.
        distance_m: between the two cells.
        left_s: until best-before, None where there is none.
        trust: in the other side's author, 0 to `TRUST_SCALE`.
        age_s: of the other side's lot.
    """

    total_minor: int
    limit_minor: int
    distance_m: int
    left_s: int | None
    trust: int
    age_s: int


class ScoreReason(NamedTuple):
    """One part of a score: what was seen, what it could give, what it gave, and in words."""

    part: ScorePart
    value: int
    weight: int
    points: int
    words: str


def trust_in_thousandths(trust: float) -> int:
    """Return `trust` as `Features` has it; what lies outside 0 to 1 is brought inside."""
    return int(min(max(trust, 0.0), 1.0) * TRUST_SCALE)


def points_of(part: ScorePart, features: Features) -> int:
    """Return the points that `features` earn for `part`, 0 to its weight."""
    weight = WEIGHTS[part]
    match part:
        case ScorePart.SURPLUS:
            limit = features.limit_minor
            if limit >= ANY_PRICE_MINOR:  # no limit was named: less is still better
                return weight * PRICE_HALF_MINOR // (PRICE_HALF_MINOR + features.total_minor)
            return weight * (limit - features.total_minor) // limit if limit else 0
        case ScorePart.DISTANCE:
            return weight * DISTANCE_HALF_M // (DISTANCE_HALF_M + features.distance_m)
        case ScorePart.EXPIRY:
            left_s = features.left_s
            return 0 if left_s is None else weight * EXPIRY_HALF_S // (EXPIRY_HALF_S + left_s)
        case ScorePart.TRUST:
            return weight * features.trust // TRUST_SCALE
        case ScorePart.FRESHNESS:
            return weight * FRESHNESS_HALF_S // (FRESHNESS_HALF_S + features.age_s)
        case _:
            assert_never(part)


def score(features: Features) -> int:
    """Return the points of all parts together, 0 to 1000."""
    return sum([points_of(part, features) for part in _PARTS])


def explain(features: Features) -> list[ScoreReason]:
    """Return a reason for each part, in their order; their points add up to the score."""
    reasons = []
    for part in ScorePart:
        value, words = _told(part, features)
        reasons.append(ScoreReason(part, value, WEIGHTS[part], points_of(part, features), words))
    return reasons


def _told(part: ScorePart, features: Features) -> tuple[int, str]:
    """Return the value of `part` (minor units, metres, seconds or thousandths) and its words."""
    match part:
        case ScorePart.SURPLUS:
            surplus = features.limit_minor - features.total_minor
            return surplus, _told_surplus(features)
        case ScorePart.DISTANCE:
            return features.distance_m, _told_distance(features.distance_m)
        case ScorePart.EXPIRY:
            left_s = features.left_s
            if left_s is None:
                return 0, _("does not spoil")
            return left_s, _("best before {span} from now", span=_span(left_s))
        case ScorePart.TRUST:
            trust = features.trust
            if trust == 0:
                return 0, _("nobody you trust has traded with them")
            return trust, _("trusted {percent} %", percent=trust * 100 // TRUST_SCALE)
        case ScorePart.FRESHNESS:
            return features.age_s, _("listed {span} ago", span=_span(features.age_s))
        case _:
            assert_never(part)


def _told_surplus(features: Features) -> str:
    if features.total_minor == 0:
        return _("free of charge")
    if features.limit_minor >= ANY_PRICE_MINOR:
        return _("no limit was named")
    percent = 100 * (features.limit_minor - features.total_minor) // features.limit_minor
    return _("{percent} % below the limit" if percent else "just within the limit", percent=percent)


def _told_distance(distance_m: int) -> str:
    if distance_m == 0:
        return _("in the same cell")
    if distance_m < 1000:
        return _("{distance} away", distance=f"{distance_m} m")
    return _("{distance} away", distance=f"{distance_m // 1000}.{distance_m % 1000 // 100} km")


def _span(seconds: int) -> str:
    if seconds >= _DAY_S:
        return gettext_plural(seconds // _DAY_S, "{number} day", "{number} days")
    if seconds >= 3600:
        return gettext_plural(seconds // 3600, "{number} hour", "{number} hours")
    if seconds >= 60:
        return gettext_plural(seconds // 60, "{number} minute", "{number} minutes")
    return _("less than a minute")
