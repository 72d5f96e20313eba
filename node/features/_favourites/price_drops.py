"""Decides whether a favourite's price has dropped enough to notify the user.

A price counts only if it is below the lowest that the user knows, so a seller gains nothing by
raising and lowering it. A price that falls on a schedule changes all the time. It is reported
twice: halfway to its lowest point, and at that point.
"""

from __future__ import annotations

from bisect import bisect_left
from fractions import Fraction
from typing import Final

import msgspec

from passby.protocol._copies import UnitPrice
from passby.protocol.payloads import Offer
from passby.protocol.price import Price, sold_in

_LOOK_AHEAD_MS: Final = 7 * 24 * 3_600_000
"""How far ahead a schedule is searched. The length of a `range` must fit in 32 bits."""


class PriceWatch(msgspec.Struct, frozen=True):
    """What this device knows about the price of one favourite.

    Attributes:
        lot, saved_ms: the listing's original ID, and when the user saved it.
        version: the ID of the latest version that was on offer.
        schedule: the price of that version, or None before the first check.
        start: the price from which the halfway point of a schedule is measured.
        lowest: the lowest price that the user has seen or been notified of.
    """

    lot: bytes
    saved_ms: int
    version: bytes
    schedule: Price | None
    start: UnitPrice
    lowest: UnitPrice


def unit_price(offer: Offer, at_ms: int) -> UnitPrice:
    price = offer.price
    return UnitPrice(
        price.minor_at(at_ms),
        price.per_amount,
        price.currency,
        offer.unit,
        sold_in(price),
        is_loan=bool(offer.lent_s),
    )


def is_cheaper(price: UnitPrice, before: UnitPrice) -> bool:
    return _is_comparable(price, before) and _per_unit(price) < _per_unit(before)


def observe(
    watch: PriceWatch, version: bytes, offer: Offer, now_ms: int
) -> tuple[PriceWatch, bool]:
    """Return `watch` updated for the current offer, and whether to notify the user of its price."""
    now, previous, schedule = unit_price(offer, now_ms), watch.schedule, offer.price
    watch = msgspec.structs.replace(watch, version=version, schedule=stored_form(schedule))
    restarted = msgspec.structs.replace(watch, start=now, lowest=now)
    if not _is_comparable(now, watch.lowest):
        return restarted, False
    if not is_cheaper(now, watch.lowest):
        return watch, False
    if previous is not None and _per_unit(now) < _scheduled(previous, now_ms):
        return restarted, True  # the seller has cut the price
    upcoming = (_scheduled(schedule, at_ms) for at_ms, _minor in schedule.knots if at_ms > now_ms)
    floor = min([_per_unit(now), *upcoming])
    halfway = (_per_unit(watch.start) + floor) / 2
    if _per_unit(now) == floor or _per_unit(now) <= halfway < _per_unit(watch.lowest):
        return msgspec.structs.replace(watch, lowest=now), True
    return watch, False


def next_check_ms(watch: PriceWatch, offer: Offer, now_ms: int) -> int | None:
    """Return when the offer's schedule can next cause a notification, or None if it has ended.

    `watch` is the result of `observe` at `now_ms`.
    """
    knot_ms = next((at_ms for at_ms, _minor in offer.price.knots if at_ms > now_ms), None)
    if knot_ms is None:
        return None
    # Up to the next knot the price moves in one direction, so a drop that is due stays due.
    times_ms = range(now_ms + 1, min(knot_ms, now_ms + _LOOK_AHEAD_MS))
    return times_ms.start + bisect_left(
        times_ms, 1, key=lambda at_ms: observe(watch, watch.version, offer, at_ms)[1]
    )


def _is_comparable(price: UnitPrice, other: UnitPrice) -> bool:
    return (price.currency, price.unit, price.is_loan) == (
        other.currency,
        other.unit,
        other.is_loan,
    )


def _per_unit(price: UnitPrice) -> Fraction:
    return Fraction(price.minor, price.per_amount)


def _scheduled(price: Price, at_ms: int) -> Fraction:
    return Fraction(price.minor_at(at_ms), price.per_amount)


def stored_form(price: Price) -> Price:
    """Drop the customary unit, which the stored form of a `Price` cannot hold."""
    return Price(price.minor, price.per_amount, price.currency, price.knots)
