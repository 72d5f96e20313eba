"""The JSON types of the routes for published listings, search results and photos."""

from collections.abc import Mapping, Sequence
from typing import Literal, NotRequired, TypedDict

from passby.node import _trade_visibility
from passby.node.api.common_types import Authored, Problem
from passby.node.parsing.listing_types import (
    ListingJson,
    PriceJson,
    SideName,
    SwapGoods,
    WindowJson,
)

WayJson = TypedDict("WayJson", {"from": str, "to": str, "window": WindowJson | None})
WayJson.__doc__ = """The journey of a listing for a ride or for the transport of goods.

    Attributes:
        from, to: The names of the towns where the journey starts and ends.
        window: The period in which the journey takes place.
    """


class PublishedTerms(TypedDict):
    """The fields of a published listing that come from its payload.

    Attributes:
        name: The name of the goods, or null if the payload was erased or has not arrived.
        text: A free-text description of the goods.
        category: A category path, such as `food/eggs`.
        unit: The unit code of the listing's amounts, such as `H87` for pieces or `GRM` for grams.
        price: The asking price of an offer, or the maximum price of a request.
        cell: The H3 cell of the listing's location.
        brand, gtin: The product's brand and barcode number (GTIN).
        condition: `new`, `used`, `refurbished` or `damaged`.
        grade: For an offer of a used item, `like_new`, `very_good`, `good` or `satisfactory`.
        window: The period in which the goods can be collected.
        radius_m: How far the author is willing to travel for the handover.
        carry_to: For a ride or transport, the H3 cell of the destination.
        best_before_ms: The best-before date of offered goods.
        needed_until_ms: For a request, the latest time at which the handover is still useful.
        margin_s: For a request, the minimum time between the handover and the best-before date.
        pay: The accepted payment methods.
        fits: The names of compatible products.
        swap: The goods that the seller would accept instead of money.
        pictures: References to the photos. The first 64 hex digits are the photo's hash, and the
            rest encode four placeholder colours.
        lent_s: The loan period, if the goods are lent instead of sold.
        deposit_minor: For a loan, the refundable deposit, in the price's currency.
        per_person, per_day: The most that one buyer can take in total, and in 24 hours.
        trusted_until_ms: Until this time, only people the seller has vouched for can buy.
    """

    name: str | None
    category: str
    unit: str
    price: PriceJson
    cell: str
    gtin: str | None
    brand: str | None
    condition: str | None
    grade: str | None
    window: WindowJson | None
    radius_m: int | None
    text: str | None
    carry_to: str | None
    best_before_ms: int | None
    pay: list[str]
    fits: list[str]
    swap: list[SwapGoods]
    lent_s: int | None
    deposit_minor: int | None
    per_person: int | None
    per_day: int | None
    trusted_until_ms: int | None
    pictures: list[str]
    needed_until_ms: int | None
    margin_s: int | None


class LotJson(PublishedTerms, Authored):
    """A published listing: an offer or a request.

    Attributes:
        id: The listing's permanent id, which is that of the entry that first published it.
        entry, at_ms: The id and time of the ledger entry with the current terms. The id differs
            from `id` once the listing has been edited.
        side: Whether the author offers or requests the goods.
        own: True if this device published the listing.
        other_device: True if another of your devices published the listing.
        amount: The amount wanted, or null for an offer.
        listed: The amount on offer when the offer was published or last edited. Null for a request.
        remaining, reserved: The amount still available, and the amount reserved for buyers.
        minimum, step: The smallest amount for one trade, and the increment above it.
        total_minor, currency: The current price of the whole remaining amount.
        until_ms: When the listing expires.
        distance_m: The distance from your home location.
        near: The name of the nearest place.
        fits_yours: The names of your products that the goods fit. See `POST /v1/garage`.
        warning: A short text if the item is recalled, has a history that fails verification, or
            also appears in another offer.
        way: The journey, if the listing is for a ride or for transport.
        thing: The id of the ledger entry with the offered item's history.
        may_reply_slowly: True unless the author has a record of answering requests within hours.
            Null in lists, and for your own listings.
        trade_visibility: Who can see a trade for this offer. With `private`, only the seller sees
            the buyer and the agreed price. With `public`, anyone can permanently see them, even if
            the seller declines. A swap is always public. Null for a request, or if the offer's text
            is missing.
        closes_request: True if buying the offer counts towards one of your requests, whose closing
            hints at the purchase. Null in lists, and for your own listings.
    """

    id: str
    entry: str
    side: SideName
    own: bool
    other_device: bool
    amount: int | None
    listed: int | None
    remaining: int
    reserved: int
    minimum: int
    step: int
    total_minor: int
    currency: str
    at_ms: int
    until_ms: int
    distance_m: int
    fits_yours: list[str]
    warning: str | None
    near: str
    way: WayJson | None
    thing: str | None
    may_reply_slowly: bool | None
    trade_visibility: _trade_visibility.Visibility | None
    closes_request: bool | None


class OfferTerms(TypedDict):
    """The fields of a `LotJson` that a user agrees to when they propose a trade."""

    id: str
    name: str | None
    text: str | None
    unit: str
    remaining: int
    price: PriceJson
    window: WindowJson | None
    lent_s: int | None
    deposit_minor: int | None
    cell: str
    carry_to: str | None
    at_ms: int


class OwnLotStatus(TypedDict):
    """The state of one of your listings, for example after you have edited or paused it.

    Attributes:
        id: The listing's permanent id.
        entry: The id of the ledger entry with the current terms.
        name, unit: The listing's name and unit code. Null if the payload was erased.
        remaining: The amount still available, or null for a request.
        reserved: The amount reserved for buyers.
        repeats_every_s: For a recurring offer, the interval at which it is published again.
        paused: True if the offer is paused.
        paused_from_ms: The start of a pause that is scheduled for later.
        paused_until_ms: When the pause ends. Null if it lasts until you resume the offer.
        comes_back: Only from `POST /v1/away`: true if the offer outlasts your absence.
    """

    id: str
    entry: str
    name: str | None
    unit: str | None
    remaining: int | None
    reserved: int
    repeats_every_s: int | None
    paused: bool
    paused_from_ms: int | None
    paused_until_ms: int | None
    comes_back: NotRequired[bool]


class PublishFields(TypedDict):
    """The body of `POST /v1/lots` as a client builds it. `LotsBody` documents the fields."""

    lots: Sequence[Mapping[str, object]]
    source: NotRequired[str | None]
    keys: NotRequired[Sequence[str]]
    follows: NotRequired[Sequence[str]]
    run: NotRequired[str]
    dry_run: NotRequired[bool]


class PublishResult(TypedDict, total=False):
    """What happened to one listing of a request to publish.

    Attributes:
        id: The listing's id.
        seq: The sequence number of the listing's entry in your chain.
        category: The inferred category, if you gave none. `other` if the name is not recognised.
        cell, place: The H3 cell that peers see, and the reason for it. Present only if the node
            made the location less precise.
        done: For an import, what the node did with the row, such as `listed`, `same` or `gone`.
        ended: For an import, true if the row ended an open listing.
        off: For an import, true if the row is unchanged but its listing is not on the market.
        error: The reason why the listing was skipped.
    """

    id: str
    seq: int
    category: str
    cell: str
    place: str
    done: str
    ended: bool
    off: bool
    error: Problem


class PublishResults(TypedDict):
    """The outcome of a request to publish listings.

    Attributes:
        results: One result per listing, in the order of the request.
    """

    results: list[PublishResult]


class ClosedLot(TypedDict):
    """A listing that you have taken off the market.

    Attributes:
        id: The listing's permanent id.
        closed: Always true.
        entry: The id of the ledger entry that closed the listing.
        name: The listing's name, or null if its payload was erased.
        side: Whether it was an offer or a request.
    """

    id: str
    closed: bool
    entry: str
    name: str | None
    side: SideName


class EndedListing(TypedDict):
    """One of your listings that is no longer on the market.

    Attributes:
        id: The listing's permanent id.
        why: `over` if it expired, `gone` if nothing is left, or `closed` if you closed it.
        lot: The listing's data. Send it to `POST /v1/lots` to publish it again.
    """

    id: str
    why: Literal["over", "gone", "closed"]
    lot: ListingJson


class EndedListings(TypedDict):
    """Your listings that have ended.

    Attributes:
        ended: The listings, newest first.
    """

    ended: list[EndedListing]


class RestingOffer(Authored):
    """A paused offer by someone in your web of trust.

    Attributes:
        id, name: The offer's id and name.
    """

    id: str
    name: str


class SearchFilters(TypedDict, total=False):
    """The parameters of `GET /v1/book` that a client reuses for several search texts."""

    side: str
    category: str | None
    gtin: str | None
    own: bool | None
    radius_m: int | None
    limit: int
    sort: Literal["relevance", "newest", "price", "price_desc", "distance"] | None
    min_price_minor: int | None
    max_price_minor: int | None
    deal: Literal["free", "sale", "loan"] | None
    currency: str | None
    condition: str | None


class SearchResults(TypedDict):
    """The listings that a search has found.

    Attributes:
        lots: One page of open listings.
        paused: Your paused offers. Present only in a search for your own offers.
        paused_ahead: Your offers with a pause scheduled for later. Present with `paused`.
        resting: Up to 20 matching paused offers. Present if the search found no open offer.
        corrected: The search text without its typos. Present if `lots` are the results for it.
    """

    lots: list[LotJson]
    paused: NotRequired[list[OwnLotStatus]]
    paused_ahead: NotRequired[list[OwnLotStatus]]
    resting: NotRequired[list[RestingOffer]]
    corrected: NotRequired[str]


class CellCount(TypedDict):
    """The number of listings in one map cell.

    Attributes:
        cell: The H3 cell.
        lots: The number of open listings.
        rough: How many of them may be outside the cell, because their area is larger than it.
    """

    cell: str
    lots: int
    rough: int


class CellCounts(TypedDict):
    """Other people's listings around your home, counted by map cell.

    Attributes:
        home: The H3 cell of your home location.
        resolution: The H3 resolution of `cells`.
        cells: The cells that have listings.
    """

    home: str
    resolution: int
    cells: list[CellCount]


class MatchReason(TypedDict):
    """One criterion's contribution to the score of a match.

    Attributes:
        part: `surplus` (a low price), `distance`, `expiry` (a near best-before date), `trust` or
            `freshness` (a recent listing).
        points: The points that the criterion adds to the score.
        words: An explanation for the user.
    """

    part: str
    points: int
    words: str


class MatchJson(TypedDict):
    """A request, and an offer that can supply it.

    Attributes:
        request, offer: The two listings.
        amount: How much of the requested amount the offer can supply.
        total_minor, currency: The price of `amount`.
        score: How well the offer suits the request, from 0 to 1000.
        distance_m: The distance between the offer and the request.
        reasons: The breakdown of `score`.
        suggested: Only from `GET /v1/matches`: the amount to take from this offer. Goods are
            divided between competing requests so as to maximise the total supplied.
    """

    request: LotJson
    offer: LotJson
    amount: int
    total_minor: int
    currency: str
    score: int
    distance_m: int
    reasons: list[MatchReason]
    suggested: NotRequired[int]


class StoredSearch(TypedDict):
    """The stored fields of a saved search.

    Attributes:
        id, saved_ms: The search's id and creation time.
        lot: The goods that you are looking for, as a request. It is not published.
        buys_every_days: The days between automatic purchases, 0 for a single purchase, or null if
            the search only notifies you.
    """

    id: str
    saved_ms: int
    lot: ListingJson
    buys_every_days: int | None


class SavedSearch(StoredSearch):
    """A private search that your node checks against new offers.

    Attributes:
        matches: The offers that match now.
    """

    matches: list[MatchJson]


class Matches(TypedDict):
    """The matches of your listings.

    Attributes:
        matches: The matches, best first.
        wishes: Your saved searches that have matches. Present only if you omit `lot`.
    """

    matches: list[MatchJson]
    wishes: NotRequired[list[SavedSearch]]


class SwapJson(TypedDict):
    """Two offers whose sellers each accept the other's goods in exchange.

    Attributes:
        own, other: Your offer and the other person's.
        gives, gets: The amounts that you would give and receive.
        distance_m: The distance to the other offer.
    """

    own: LotJson
    other: LotJson
    gives: int
    gets: int
    distance_m: int


class Swaps(TypedDict):
    """The possible swaps for your offers.

    Attributes:
        swaps: The swaps, nearest first.
    """

    swaps: list[SwapJson]


class UploadedPicture(TypedDict):
    """A stored photo.

    Attributes:
        picture: The reference to put in a listing's `pictures`.
    """

    picture: str
