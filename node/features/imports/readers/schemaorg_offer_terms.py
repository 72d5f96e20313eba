"""Parsing of a schema.org offer's terms: its price, availability, and sale or rental.

https://schema.org/ItemAvailability       whether the product is available now
https://schema.org/BusinessFunction       sale (the default), rental, purchase or repair
https://schema.org/PriceTypeEnumeration   distinguishes list prices from the actual price
https://schema.org/priceSpecification     prices with a period, unit and minimum quantity
https://schema.org/AggregateOffer         a range from the lowest to the highest price
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from fractions import Fraction
from typing import Any, Final, NamedTuple

from passby.node.features.imports.readers.jsonld_graph import (
    kinds,
    many,
    maybe_object,
    number_in,
    object_in,
    one,
    plain_number,
    term,
    text_in,
)
from passby.node.features.imports.readers.lot_draft import ReadOptions, SideName, naming, span_s_of
from passby.node.parsing.amounts import TypedAmount, amount_in
from passby.node.parsing.numbers import shown
from passby.node.parsing.prices import TypedPrice, parse_price
from passby.node.parsing.times import parse_moment, parse_until
from passby.protocol.errors import UsageError

_UNAVAILABLE: Final = {
    "soldout": "it is sold out",
    "outofstock": "it is out of stock",
    "discontinued": "it is no longer sold",
    "reserved": "it is reserved for somebody",
    "backorder": "it is on back order",
    "preorder": "it is not available yet",
}
"""Maps the availability values that rule out a pickup now to an explanation for the user."""
_LIST_PRICES: Final = frozenset(
    {"listprice", "srp", "msrp", "strikethroughprice", "regularprice", "invoiceprice",
     "minimumadvertisedprice"}
)  # fmt: skip
_CHARGES: Final = frozenset({"deliverychargespecification", "paymentchargespecification"})
"""Types of price specification that are delivery or payment fees, not the product's price."""
_SECONDS: Final = {
    "sec": 1, "min": 60, "hur": 3600, "day": 86_400, "wee": 604_800, "mon": 2_629_800,
    "ann": 31_557_600, "hour": 3600, "week": 604_800, "month": 2_629_800, "year": 31_557_600,
}  # fmt: skip
"""Seconds per time unit, by UNECE Recommendation 20 code or English name.

As in that standard, a month is a twelfth of a year of 365.25 days.
"""


_DAY_MS: Final = 86_400_000
_CURRENCY_CODE: Final = re.compile("[A-Z]{3}")
_ISO_DATE: Final = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}")


class OfferDeal(NamedTuple):
    """Whether a schema.org entry is an offer or a request, and whether it is a rental."""

    side: SideName
    is_lent: bool


class AskedPrice(NamedTuple):
    """The price of a schema.org offer.

    `lent_s` is the rental period in seconds that the price covers, or None for a sale. `until` is
    the price's `validThrough` value as written, or "".
    """

    price: TypedPrice
    lent_s: int | None = None
    until: str = ""


def gone(terms: Mapping[str, Any]) -> str | None:
    """Return why an offer's `availability` makes it unavailable now, or None if it does not."""
    return why_gone(terms.get("availability"))


def why_gone(availability: Any) -> str | None:
    """Return why an availability such as "SoldOut" rules out a sale now, or None otherwise."""
    return _UNAVAILABLE.get(term(availability))


def deal_of(terms: Mapping[str, Any], item: Mapping[str, Any]) -> OfferDeal:
    """Classify a schema.org Offer or Demand as a sale, a rental or a request to buy.

    Raises:
        UsageError: it is a request to rent, or it offers work such as a repair but its item is not
            a schema.org Service.
    """
    types, function = kinds(terms), term(terms.get("businessFunction")) or "sell"
    is_demand = "demand" in types
    if "offerforlease" in types:
        function = "leaseout"
    match function:
        case "leaseout" | "lease" | "rent" if is_demand:
            raise UsageError(
                "requests to borrow an item can't be imported",
                "post the request manually: passby request",
            )
        case "leaseout" | "lease" | "rent":
            return OfferDeal("offer", is_lent=True)
        case "buy":
            return OfferDeal("request", is_lent=False)
        case "repair" | "maintain" | "dispose" | "constructioninstallation" if (
            "service" not in kinds(item)
        ):
            raise UsageError(
                f'its businessFunction is "{function}", not a sale',
                "describe the service in itemOffered, with @type Service",
            )
        case _:
            return OfferDeal("request" if is_demand else "offer", is_lent=False)


def current_price(
    terms: Mapping[str, Any], deal: OfferDeal, lend: str, reading: ReadOptions
) -> AskedPrice:
    """Return the price that currently applies to a purchase of one unit of an offer.

    Args:
        terms: the Offer or Demand object.
        deal: whether it is a sale, a rental or a request.
        lend: the rental period from the `lend` property, such as "1 day", or "" if there is none.
        reading: the current time and the default currency.

    Raises:
        UsageError: the price is missing, invalid or only a range, or a rental has no period.
    """
    spec = _current_specification(terms, reading)
    offer_price = text_in(terms.get("price"))
    from_spec = bool(spec) and (not offer_price or _overrides_offer_price(spec, terms))
    price = _price_text(spec, deal) if from_spec else offer_price or _price_text(terms, deal)
    if not price:
        raise UsageError("no value given", 'add a price, or "price": 0 if it is free')
    currency = text_in(terms.get("priceCurrency")).upper()
    if from_spec:
        currency = text_in(spec.get("priceCurrency")).upper() or currency
    price = plain_number(price)
    if currency and not _CURRENCY_CODE.fullmatch(currency):  # a symbol or a name, not an ISO code
        price, currency = f"{price} {currency.lower()}", ""
    parsed_price = parse_price(price, currency or reading.currency, mark=".")
    lent_s = _lent_s(terms, spec, lend, reading) if deal.is_lent else said_lent_s(lend, reading)
    per = _priced_amount(spec) if from_spec and not deal.is_lent else None
    return AskedPrice(
        parsed_price if per is None else parsed_price._replace(per=per),
        lent_s,
        text_in(spec.get("validThrough")) if from_spec else "",
    )


def _price_text(terms: Mapping[str, Any], deal: OfferDeal) -> str:
    """Return the price text of an offer or price specification, or "" if it has none.

    Raises:
        UsageError: an offer has only a price range.
    """
    price = text_in(terms.get("price"))
    low = text_in(terms.get("lowPrice")) or text_in(terms.get("minPrice"))
    high = text_in(terms.get("highPrice")) or text_in(terms.get("maxPrice"))
    if price or not (low or high):
        return price
    if deal.side == "request":  # the most that the buyer will pay
        return high or low
    if low and high and plain_number(low) != plain_number(high):
        if number_in(low) != number_in(high):
            raise UsageError(
                f"it is from {shown(low)} to {shown(high)}",
                "use a separate Offer for each price",
            )
    elif not (low and high) and text_in(terms.get("offerCount")) != "1":
        raise UsageError(
            f"it only says {f'from {shown(low)}' if low else f'up to {shown(high)}'}",
            "use a separate Offer for each price",
        )
    return low or high


def _current_specification(terms: Mapping[str, Any], reading: ReadOptions) -> Mapping[str, Any]:
    """Return the price specification for buying one unit now, or `{}` if there is none."""
    candidates = [
        spec
        for spec in many(terms.get("priceSpecification"))
        if spec is not None and not _is_inapplicable(object_in(spec, "priceSpecification"), reading)
    ]
    return min(candidates, key=_rank, default={})


def _is_inapplicable(spec: Mapping[str, Any], reading: ReadOptions) -> bool:
    """Return whether a price specification is a fee, for members only, or not valid now."""
    if kinds(spec) & _CHARGES or spec.get("validForMemberTier") is not None:
        return True
    starts, ends = text_in(spec.get("validFrom")), text_in(spec.get("validThrough"))
    with naming("priceSpecification"):
        return bool(
            (starts and begins_ms(starts, reading) > reading.now_ms)
            or (ends and parse_moment(ends, reading.now_ms, reading.tz) <= reading.now_ms)
        )


def begins_ms(text: str, reading: ReadOptions) -> int:
    """Parse a start time as Unix milliseconds. A plain date means the start of that day."""
    at_ms = parse_moment(text, reading.now_ms, reading.tz)
    return at_ms - _DAY_MS + 1 if _ISO_DATE.fullmatch(text) else at_ms


def _rank(spec: Mapping[str, Any]) -> tuple[bool, int]:
    """Return the sort key of a price specification. The smallest key is preferred.

    Single-unit prices come before bulk prices. Within each group, sale prices come first and list
    prices last.
    """
    min_quantity = text_in(
        maybe_object(spec.get("eligibleQuantity"), "eligibleQuantity").get("minValue")
    )
    price_type = term(spec.get("priceType"))
    rank = 0 if price_type == "saleprice" else 2 if price_type in _LIST_PRICES else 1
    return min_quantity not in ("", "0", "1"), rank


def _overrides_offer_price(spec: Mapping[str, Any], terms: Mapping[str, Any]) -> bool:
    """Return whether a schema.org price specification overrides the offer's `price` property.

    A discounted (sale) price does. An ordinary price does if the offer's own price is the list
    price. A bulk price never does.
    """
    is_bulk, rank = _rank(spec)
    offer_price = _comparable_price(terms)
    list_prices = {
        _comparable_price(other_spec)
        for other_spec in many(terms.get("priceSpecification"))
        if isinstance(other_spec, Mapping) and term(other_spec.get("priceType")) in _LIST_PRICES
    }
    return not is_bulk and (rank == 0 or (rank == 1 and offer_price in list_prices))


def _comparable_price(terms: Mapping[str, Any]) -> str:
    """Return an object's `price` without trailing decimal zeros, for comparison."""
    price = plain_number(text_in(terms.get("price")))
    return price.rstrip("0").rstrip(".") if "." in price else price


def _priced_amount(spec: Mapping[str, Any]) -> TypedAmount | None:
    """Return the quantity that a price refers to, or None for one piece or the whole amount."""
    reference = maybe_object(spec.get("referenceQuantity"), "referenceQuantity")
    if reference.get("valueReference") is not None:
        # The price is for the whole package. Its content is given only for comparing unit prices.
        return None
    per = measured(reference, ("value",))
    unit = text_in(spec.get("unitCode")) or text_in(reference.get("unitCode"))
    return amount_in(Fraction(1), code_in(unit)) if per is None and unit else per


def _lent_s(
    terms: Mapping[str, Any], spec: Mapping[str, Any], lend: str, reading: ReadOptions
) -> int | None:
    """Return the rental period in seconds that an offer's price covers.

    Raises:
        UsageError: neither `lend` nor the offer specifies a period.
    """
    durations = (
        spec.get("referenceQuantity"),
        {"value": "1", "unitCode": spec.get("unitCode")},
        spec.get("billingDuration"),
        terms.get("eligibleDuration"),
    )
    for duration in () if lend else durations:
        value = one(duration)
        if isinstance(value, Mapping):
            unit = text_in(value.get("unitCode")) or text_in(value.get("unitText"))
            unit_s = _SECONDS.get(term(unit).removesuffix("s") if unit else "")
            length = next(filter(None, (text_in(value.get(key)) for key in _DURATION_KEYS)), "1")
            if unit_s is not None:
                return max(1, int(number_in(length) * unit_s))
        elif text_in(value):
            lend = text_in(value)
            break
    if not lend:
        raise UsageError("the loan period is missing", 'add "eligibleDuration", such as 1 DAY')
    return said_lent_s(lend, reading)


def said_lent_s(lend: str, reading: ReadOptions) -> int | None:
    """Convert a rental period such as "1 day" to seconds. Returns None for "", meaning a sale."""
    return span_s_of(
        lend, lambda text: parse_until(text, reading.now_ms, reading.tz), reading.now_ms
    )


_DURATION_KEYS: Final = ("value", "maxValue", "minValue")


def measured(quantity: Mapping[str, Any], keys: tuple[str, ...]) -> TypedAmount | None:
    """Return the amount in the first of `keys` that a QuantitativeValue has, or None.

    The unit comes from `unitCode` or `unitText`, and defaults to pieces.
    """
    for key in keys:
        text = text_in(quantity.get(key))
        if text:
            unit = text_in(quantity.get("unitCode")) or text_in(quantity.get("unitText")) or "H87"
            return amount_in(number_in(text), code_in(unit))
    return None


def code_in(unit: str) -> str:
    """Return a unit code without any URL or namespace prefix before it."""
    return re.split(r"[/#:]", unit)[-1]
