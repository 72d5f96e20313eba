"""Response types of the predictions API."""

from typing import TypedDict

from passby.node.api.listing_types import LotJson


class WantedKind(TypedDict):
    """The local demand forecast for one product type.

    Attributes:
        kind, name: The product type's identifier and display name.
        week: The expected number of requests next week.
        low, high: The bounds of the 90% interval of `week`.
        people: The number of people who requested it in the last four weeks. Private buyers are
            counted only if they bought from you.
        weekday: The day with the most requests (Monday is 0), or null if no day stands out.
    """

    kind: str
    name: str
    week: float
    low: float
    high: float
    people: int
    weekday: int | None


class JudgedAnswer(TypedDict):
    """The scores of a model and its baselines on one prediction task.

    Attributes:
        question: The task: `demand`, `price` (whether goods sell at a given price), `advice`
            (recommendations) or `ways` (your next location).
        measure: The metric, such as `log loss`.
        results: The score of each method. The key `model` is the trained model, and the other keys
            are simple baselines.
        used: The name of the method that the node uses for this task.
        seen: The amount of data in the evaluation: days for `demand`, and test cases for the
            others.
    """

    question: str
    measure: str
    results: dict[str, float]
    used: str
    seen: int


class Learnt(TypedDict):
    """The demand forecasts, and an evaluation of each model against its baselines.

    Attributes:
        at_ms: When the node last trained its models, or null.
        deeds: The number of market events, such as offers and requests, in the training data.
        models: One evaluation per prediction task.
        wanted: The demand forecast for each product type.
        cells: The number of requests in each H3 cell during the last twelve weeks.
        looked_for: For each category, the number of searches that a typical neighbour made in the
            previous period of twelve weeks. It is empty unless at least five people have shared
            their counts.
    """

    at_ms: int | None
    deeds: int
    models: list[JudgedAnswer]
    wanted: list[WantedKind]
    cells: dict[str, int]
    looked_for: dict[str, float]


class UsualPrice(TypedDict):
    """A price suggestion, with the probabilities of selling.

    Attributes:
        usual_minor: The median price of such goods, in minor units.
        low_minor, high_minor: The ends of the typical price range.
        offers, people: The number of offers and of different sellers behind the suggestion.
        goes: The probability that the goods sell at the median price within `days`, or null.
        falling_minor: An alternative to a fixed price: one price per day, falling over time.
        falling_goes: The probability that the goods sell within `days` at those prices, or null.
    """

    usual_minor: int
    low_minor: int
    high_minor: int
    offers: int
    people: int
    goes: float | None
    falling_minor: list[int]
    falling_goes: float | None


class AboutKind(TypedDict):
    """The expected demand and the price suggestion for one product type.

    Attributes:
        kind: The product type that the node recognised from the name.
        currency, unit, per_amount: The currency of the prices, and the unit code and amount that
            each price is for.
        wanted: The forecast of local demand, or null.
        gift_goes: The probability that someone takes the goods today if they are free, or null.
        price: The price suggestion, or null.
    """

    kind: str
    currency: str
    unit: str
    per_amount: int
    wanted: WantedKind | None
    gift_goes: float | None
    price: UsualPrice | None


class Reasons(TypedDict):
    """The reasons why an offer is recommended.

    Attributes:
        because: The product types you own or have requested that led to the recommendation.
        is_habit: True if the only reason is that you have requested the same product type before.
    """

    because: list[str]
    is_habit: bool


class SuitedOffer(Reasons):
    """A recommended offer.

    Attributes:
        lot: The offer.
        chance: The estimated probability that you want it.
    """

    lot: LotJson
    chance: float


class Suited(TypedDict):
    """The open offers recommended to you.

    Attributes:
        offers: The recommendations, best first.
    """

    offers: list[SuitedOffer]


class NextPlace(TypedDict):
    """A place where you may be in an hour.

    Attributes:
        cell, near: The place's H3 cell and name.
        chance: The probability that you will be there.
        offers: The open offers nearest to the place.
    """

    cell: str
    near: str
    chance: float
    offers: list[LotJson]


class NextHour(TypedDict):
    """The places where you are likely to be in an hour.

    Attributes:
        places: The places, except your home.
    """

    places: list[NextPlace]
