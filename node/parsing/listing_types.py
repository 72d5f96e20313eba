"""The JSON forms of a listing that is not published yet, and of its price and time window."""

from typing import Literal, NotRequired, TypedDict

SideName = Literal["offer", "request"]


class PriceJson(TypedDict):
    """A price for an amount of goods. 4.00 EUR per 946 ml has `minor` 400 and `per_amount` 946.

    Attributes:
        minor: The price in the currency's minor unit, such as cents. 0 makes the goods a gift.
            In a request, 1,000,000,000 or more means that there is no price limit.
        per_amount: The amount that `minor` pays for, in the listing's unit.
        currency: An ISO 4217 currency code, such as `EUR`.
        knots: For a price that changes over time, `[at_ms, minor]` pairs in order of time. The
            price changes linearly from one pair to the next.
        sold_in: The code of the US or imperial unit in which totals are exact, such as `LBR` for
            pounds. The node may round an order so that no stray grams remain in stock.
    """

    minor: int
    per_amount: int
    currency: str
    knots: NotRequired[list[list[int]]]
    sold_in: NotRequired[str]


class WindowJson(TypedDict):
    """A period of time.

    Attributes:
        from_ms, until_ms: The start and end of the period, in Unix milliseconds.
    """

    from_ms: int
    until_ms: int


class SwapGoods(TypedDict):
    """Goods that a seller accepts in exchange for an offer.

    Attributes:
        category: The category of the goods.
        unit, amount: The quantity, as a unit code and a whole number.
    """

    category: str
    unit: str
    amount: int


class _OptionalFields(TypedDict, total=False):
    """The fields that every form of a listing may omit.

    Attributes:
        category: A category path, such as `food/eggs`. By default, it is inferred from the name.
        minimum: The smallest amount for one trade. The default is `step`.
        step: The increment above `minimum`. With a minimum of 6 and a step of 2, a buyer can take
            6, 8, 10 and so on.
        per_person: The most that one buyer can take from the offer, across all their trades.
        per_day: The most that one buyer can take from the offer in 24 hours.
        text: A free-text description of the goods.
        brand, gtin: The product's brand and barcode number (GTIN).
        condition: `new`, `used`, `refurbished` or `damaged`.
        grade: For an offer of a used item, `like_new`, `very_good`, `good` or `satisfactory`.
        pay: The payment methods that you accept, such as `["cash"]`.
        fits: The names of up to 16 compatible products, such as the car models for a spare part.
        pictures: Up to four photos, as references that `POST /v1/pictures` has returned.
        thing: Attaches the history of an inventory item to the offer. The value is the `entry`
            that `POST /v1/things/{id}/publish` returns.
        until_ms: When the listing expires. The default is 30 days from now, or the best-before
            time if the price curve ends then.
        window: The period in which the goods can be collected.
        best_before_ms: The best-before date of offered goods.
        needed_until_ms: For a request, the latest time at which the handover is still useful.
        margin_s: For a request, the minimum time between the handover and the best-before date.
        cell, lat, lon: The location, as an H3 cell or as a latitude and longitude. The default is
            your home location.
        cell_res: The H3 resolution at which the location is published. Lower is less precise.
        radius_m: How far you are willing to travel for the handover.
        swap: Up to eight kinds of goods that you would accept instead of money.
        lent_s: The loan period, if the goods are lent instead of sold.
        deposit_minor: For a loan, the refundable deposit, in the price's currency.
        carry_to: For seats or cargo space on a journey, the H3 cell of the destination.
        trusted_until_ms: Until this time, only people you have vouched for can take the offer.
        lowest: The lowest price that you would accept from a bidder. It is never published.
        exported: For a row of a file that passby exported, the id of the original offer.
    """

    category: str
    minimum: int | None
    step: int
    per_person: int | None
    per_day: int | None
    text: str | None
    brand: str | None
    gtin: str | None
    condition: str | None
    grade: str | None
    pay: list[str]
    fits: list[str]
    pictures: list[str]
    thing: str | None
    until_ms: int | None
    window: WindowJson | None
    best_before_ms: int | None
    needed_until_ms: int | None
    margin_s: int
    cell: str | None
    lat: float | None
    lon: float | None
    cell_res: int | None
    radius_m: int | None
    swap: list[SwapGoods]
    lent_s: int | None
    deposit_minor: int | None
    carry_to: str | None
    trusted_until_ms: int | None
    lowest: PriceJson | None
    exported: str | None


class UnpricedListing(_OptionalFields):
    """The fields of a listing other than its price.

    Attributes:
        side: `offer` if you have the goods, or `request` if you want them.
        name: The name of the goods.
        unit, amount: The quantity, as a unit code and a whole number. The codes are `H87`
            (pieces), `GRM`, `MLT`, `MTR`, `MMT`, `MIN` (minutes) and `IE` (seats).
    """

    side: SideName
    name: str
    unit: str
    amount: int


class ListingJson(UnpricedListing):
    """An offer or a request, in the form in which you send it to the node.

    Attributes:
        price: The asking price of an offer, or the maximum price of a request.
    """

    price: PriceJson


class ListingDraft(UnpricedListing):
    """A listing that was parsed from text. It can be published once it has a price.

    Attributes:
        price: Absent if the text of an offer gives no price. Without a price in the text, a loan
            is free and a request accepts any price.
    """

    price: NotRequired[PriceJson]


class ListingChanges(_OptionalFields, total=False):
    """The fields of a listing to change. A null value removes the field.

    Attributes:
        name: The name of the goods.
        unit, amount: The quantity that is available or wanted.
        price: The asking price of an offer, or the maximum price of a request.
    """

    name: str
    unit: str
    amount: int
    price: PriceJson
