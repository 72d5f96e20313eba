"""The score of a match, out of 1000 points, and its explanation.

The hard rules in `match` decide whether two listings match. The score decides which match is shown
first. It uses integer arithmetic on whole metres, seconds and minor units, so two nodes with the
same listings and trust values compute the same score.

Distance, time and price without a limit count by the curve half / (half + x). It decays towards
zero without a cut-off, and gives the same points for the same x in every search.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Final, NamedTuple, assert_never

from passby.geo.limits import ANY_PRICE_MINOR
from passby.protocol.i18n import current_formats, gettext_plural
from passby.protocol.i18n import gettext as _


class ScorePart(StrEnum):
    """A component of a match's score."""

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
"""The maximum points for each score component. They add up to 1000."""
DISTANCE_HALF_M: Final = 1_000
"""Distance in metres at which a match earns half of the points for distance."""
PRICE_HALF_MINOR: Final = 2_000
"""Price at which a match earns half of the price points if the request has no limit: 20 euros."""
EXPIRY_HALF_S: Final = 14 * 24 * 3600
"""Remaining shelf life at which a match earns half of the points for using up perishable goods."""
FRESHNESS_HALF_S: Final = 24 * 3600
"""Age of a listing at which a match earns half of the points for freshness."""
TRUST_SCALE: Final = 1_000
"""Fixed-point scale of trust: a value from 0 to 1 is scored in thousandths."""

_PARTS: Final = tuple(ScorePart)
_DAY_S: Final = 24 * 3600


class Features(NamedTuple):
    """The inputs from which a match's score is computed.

    Attributes:
        total_minor: the total price, in minor units.
        limit_minor: the most that the requester would pay, in minor units.
        distance_m: the distance between the two listings' cells.
        left_s: the time until the offer's best-before date, or None if it has none.
        trust: the trust in the other side's author, from 0 to `TRUST_SCALE`.
        age_s: the age of the other side's listing.
    """

    total_minor: int
    limit_minor: int
    distance_m: int
    left_s: int | None
    trust: int
    age_s: int


class ScoreReason(NamedTuple):
    """The explanation of one component of a match's score.

    Attributes:
        part: the component.
        value: the measured input, in minor units, metres, seconds or thousandths of trust.
        weight: the maximum points for this component.
        points: the points earned.
        words: a translated description for the user.
    """

    part: ScorePart
    value: int
    weight: int
    points: int
    words: str


def trust_in_thousandths(trust: float) -> int:
    """Clamp `trust` to the range 0 to 1, and convert it to whole thousandths."""
    return int(min(max(trust, 0.0), 1.0) * TRUST_SCALE)


def points_of(part: ScorePart, features: Features) -> int:
    """Return the points that a match earns for one score component, from 0 to its weight."""
    weight = WEIGHTS[part]
    match part:
        case ScorePart.SURPLUS:
            limit = features.limit_minor
            if limit >= ANY_PRICE_MINOR:  # without a price limit, cheaper still scores higher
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
    """Return a match's total score, from 0 to 1000."""
    return sum([points_of(part, features) for part in _PARTS])


def explain(features: Features) -> list[ScoreReason]:
    """Return one explanation per score component. Their points add up to the total score."""
    reasons = []
    for part in ScorePart:
        value, words = _describe_part(part, features)
        reasons.append(ScoreReason(part, value, WEIGHTS[part], points_of(part, features), words))
    return reasons


def _describe_part(part: ScorePart, features: Features) -> tuple[int, str]:
    """Return a score component's input value (see `ScoreReason`) and a translated description."""
    match part:
        case ScorePart.SURPLUS:
            surplus = features.limit_minor - features.total_minor
            return surplus, _describe_surplus(features)
        case ScorePart.DISTANCE:
            return features.distance_m, _describe_distance(features.distance_m)
        case ScorePart.EXPIRY:
            left_s = features.left_s
            if left_s is None:
                return 0, _("no expiry date")
            return left_s, _("expires in {span}", span=_format_duration(left_s))
        case ScorePart.TRUST:
            trust = features.trust
            if trust == 0:
                return 0, _("nobody you trust has traded with them")
            return trust, _("trust score {percent}%", percent=trust * 100 // TRUST_SCALE)
        case ScorePart.FRESHNESS:
            return features.age_s, _("listed {span} ago", span=_format_duration(features.age_s))
        case _:
            assert_never(part)


def _describe_surplus(features: Features) -> str:
    if features.total_minor == 0:
        return _("free of charge")
    if features.limit_minor >= ANY_PRICE_MINOR:
        return _("no maximum price")
    percent = 100 * (features.limit_minor - features.total_minor) // features.limit_minor
    return _(
        "{percent}% below the maximum price" if percent else "just within the maximum price",
        percent=percent,
    )


def _describe_distance(distance_m: int) -> str:
    if distance_m == 0:
        return _("in the same area")
    if formats := current_formats():
        return _("{distance} away", distance=formats.distance(distance_m))
    if distance_m < 1000:
        return _("{distance} away", distance=f"{distance_m} m")
    return _("{distance} away", distance=f"{distance_m // 1000}.{distance_m % 1000 // 100} km")


def _format_duration(seconds: int) -> str:
    if seconds >= _DAY_S:
        return gettext_plural(seconds // _DAY_S, "{number} day", "{number} days")
    if seconds >= 3600:
        return gettext_plural(seconds // 3600, "{number} hour", "{number} hours")
    if seconds >= 60:
        return gettext_plural(seconds // 60, "{number} minute", "{number} minutes")
    return _("less than a minute")
