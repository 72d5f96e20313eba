"""Prices in integer minor currency units, which every node computes identically for a given time.

A price is [minor, per_amount, currency]: `minor` minor units (cents) for every `per_amount` base
units. A price that changes over time replaces `minor` with knots (at_ms, minor). It is linear
between knots, and constant before the first and after the last. The total is rounded up once, on
the whole amount.
"""

from __future__ import annotations

from collections.abc import Mapping
from itertools import pairwise
from math import ceil
from typing import Any, Final

import msgspec

from passby.protocol.customary_units import CUSTOMARY_CODES, exact_amount
from passby.protocol.limits import AMOUNT_MAX

KNOTS_MAX: Final = 16
"""Maximum number of points in a price curve, enough for any sensible markdown schedule."""


class Price(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """A unit price: `minor` minor units of `currency` (ISO 4217) per `per_amount` base units.

    A price of 0 is a gift. If `knots` has (at_ms, minor) points, they replace `minor` with a price
    that changes over time.
    """

    minor: int
    per_amount: int
    currency: str
    knots: tuple[tuple[int, int], ...] = ()

    def __post_init__(self) -> None:
        """Raise ValueError for an invalid price, which msgspec reports as a validation error."""
        if not 0 <= self.minor <= AMOUNT_MAX or not 1 <= self.per_amount <= AMOUNT_MAX:
            raise ValueError("a price out of range")
        if len(self.currency) != 3 or not (self.currency.isascii() and self.currency.isupper()):
            raise ValueError("a currency is three capital letters")
        if not self.knots:
            return
        if len(self.knots) > KNOTS_MAX:
            raise ValueError(f"more than {KNOTS_MAX} knots")
        if any(
            not 0 <= at_ms <= AMOUNT_MAX or not 0 <= minor <= AMOUNT_MAX
            for at_ms, minor in self.knots
        ):
            raise ValueError("a knot out of range")
        if any(later[0] <= earlier[0] for earlier, later in pairwise(self.knots)):
            raise ValueError("knots must rise in time")

    def minor_at(self, at_ms: int) -> int:
        """Return the price at `at_ms` in minor units per `per_amount`.

        Between knots, the price is interpolated linearly and rounded down.
        """
        knots = self.knots
        if not knots:
            return self.minor
        if at_ms <= knots[0][0]:
            return knots[0][1]
        for (start_ms, start_price), (end_ms, end_price) in pairwise(knots):
            if at_ms < end_ms:
                return start_price + (end_price - start_price) * (at_ms - start_ms) // (
                    end_ms - start_ms
                )
        return knots[-1][1]

    def total_minor(self, amount: int, at_ms: int) -> int:
        """Return the total price of `amount` base units at `at_ms`, in minor units, rounded up."""
        return -(-amount * self.minor_at(at_ms) // self.per_amount)


class CustomaryPrice(Price, frozen=True):
    """A price per pound, gallon, foot or similar unit, with totals that are exact in that unit.

    `sold_in` is the unit's code. On the wire it is a key of the listing's payload and not an
    element of the price, so older nodes read a plain `Price`.
    """

    sold_in: str = "LBR"

    def total_minor(self, amount: int, at_ms: int) -> int:
        """Return the total price of the exact quantity that `amount` stands for, rounded up."""
        share = exact_amount(amount, self.sold_in) / exact_amount(self.per_amount, self.sold_in)
        return ceil(share * self.minor_at(at_ms))


def sold_in(price: Price) -> str | None:
    """Return the code of the US or imperial unit that `price` is in, or None if it is metric."""
    return price.sold_in if isinstance(price, CustomaryPrice) else None


def price_in_unit(price: Price, code: str | None) -> Price:
    """Return `price` as a price in the customary unit `code`, or as a plain one for other codes."""
    fields = price.minor, price.per_amount, price.currency, price.knots
    return CustomaryPrice(*fields, code) if code in CUSTOMARY_CODES else Price(*fields)


def price_from(terms: Mapping[str, Any]) -> Price:
    """Build a `Price` from its JSON form, in which knots and sold_in are optional."""
    knots = tuple((at_ms, minor) for at_ms, minor in terms.get("knots") or ())
    price = Price(terms["minor"], terms["per_amount"], terms["currency"], knots)
    return price_in_unit(price, terms["sold_in"]) if terms.get("sold_in") else price


# International bank account numbers (IBAN, ISO 13616).


def is_iban(text: str) -> bool:
    """Return whether `text` is an IBAN with valid check digits, in capitals and without spaces."""
    is_well_formed = text.isascii() and text.isalnum() and text.isupper() and 15 <= len(text) <= 34
    return is_well_formed and int("".join(str(int(c, 36)) for c in text[4:] + text[:4])) % 97 == 1
