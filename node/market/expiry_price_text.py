"""The API form of a price suggestion, and its description for the user."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from datetime import tzinfo
from typing import Any, NotRequired, TypeAlias, TypedDict, assert_never

from passby.node.market.expiry_price import Basis, Goods, Suggestion, price_label
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.display_formatting import moment, show_amount, show_money
from passby.node.parsing.listing_types import PriceJson
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import gettext_plural
from passby.protocol.units import Unit

_FormatMoney = Callable[[int, str], str]


SuggestedTerms: TypeAlias = PriceJson


class SuggestedPrice(TypedDict):
    """A price that is suggested from a best-before date.

    Attributes:
        price: The price of the whole amount, in the form that `POST /v1/lots` accepts.
        label: The first and last amount of the price, such as `6.00-2.40EUR`.
        basis: What the price is derived from.
        reference_minor: The local, original or token price of the whole amount.
        samples: The number of local offers behind `reference_minor`, or 0.
        days_left: The number of days until the best-before date.
        reason: The basis in one sentence, for the user.
        original_minor, original_amount: What the whole container cost new, and its size if the
            goods are a share of it.
    """

    price: SuggestedTerms
    label: str
    basis: Basis
    reference_minor: int
    samples: int
    days_left: int
    reason: str
    original_minor: NotRequired[int]
    original_amount: NotRequired[int]


def suggestion_json(suggestion: Suggestion, goods: Goods) -> SuggestedPrice:
    """Convert a suggestion for `goods` to its API form."""
    price = suggestion.price
    terms: SuggestedTerms = {
        "minor": price.minor,
        "per_amount": price.per_amount,
        "currency": price.currency,
    }
    if price.knots:
        terms["knots"] = [list(knot) for knot in price.knots]
    result: SuggestedPrice = {
        "price": terms,
        "label": price_label(terms),
        "basis": suggestion.basis,
        "reference_minor": suggestion.reference_minor,
        "samples": suggestion.samples,
        "days_left": suggestion.days_left,
        "reason": "",
    }
    if goods.original_amount and goods.original_amount != goods.amount:
        result["original_amount"] = goods.original_amount
        if goods.original_minor:
            result["original_minor"] = goods.original_minor
    result["reason"] = describe_basis(result, goods.unit)
    return result


def describe_basis(suggested: SuggestedPrice, unit: Unit, money: _FormatMoney = show_money) -> str:
    """Return one translated sentence that explains a suggested price."""
    terms = suggested["price"]
    values = {
        "price": money(suggested["reference_minor"], terms["currency"]),
        "amount": show_amount(TypedAmount(terms["per_amount"], unit)),
        "left": gettext_plural(suggested["days_left"], "1 day left", "{number} days left"),
    }
    match suggested["basis"]:
        case "trades":
            return _(
                "Based on {count} local listings that found a buyer, typically at {price} for "
                "{amount}, with {left}.",
                count=suggested["samples"],
                **values,
            )
        case "original" if "original_amount" in suggested:
            return _(
                "Based on the original price of {whole_price} for the whole {whole}, which is "
                "{price} for {amount}, with {left}.",
                whole_price=money(suggested["original_minor"], terms["currency"]),
                whole=show_amount(TypedAmount(suggested["original_amount"], unit)),
                **values,
            )
        case "original":
            return _("Based on the original price of {price} for {amount}, with {left}.", **values)
        case "offers":
            return _(
                "Based on {count} local listings, typically at {price} for {amount}, with {left}.",
                count=suggested["samples"],
                **values,
            )
        case "token":
            return _(
                "This is only a token price, because the original price is unknown and there are "
                "too few local listings to compare."
            )
        case unknown:
            assert_never(unknown)


def describe_curve(terms: Mapping[str, Any], zone: tzinfo) -> str:
    """Format a price in the API's form as "12.00 EUR, falling to 4.80 EUR by 2027-01-30"."""
    first = show_money(terms["minor"], terms["currency"])
    if not terms.get("knots"):
        return first
    end_ms, last_minor = terms["knots"][-1]
    values = {"first": first, "day": moment(end_ms, zone, is_deadline=True)}
    if not last_minor:
        return _("{first}, falling until it is free on {day}", **values)
    last = show_money(last_minor, terms["currency"])
    return _("{first}, falling to {last} by {day}", last=last, **values)
