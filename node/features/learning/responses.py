"""Response types of the predictions API (see docs/reference/api/predictions.md)."""

from __future__ import annotations

from typing import TypedDict

from passby.node.parsing.json_value import Json


class WantedKind(TypedDict):
    """The local demand forecast for one product type.

    `week` is the expected number of requests next week, and `low` and `high` bound its 90%
    interval. `people` counts the requesters of the last four weeks. `weekday` is the peak day
    (Monday is 0), or None if no day stands out.
    """

    kind: str
    name: str
    week: float
    low: float
    high: float
    people: int
    weekday: int | None


class JudgedAnswer(TypedDict):
    """The scores of a model and its baselines on one prediction task, and which one is used."""

    question: str
    measure: str
    results: dict[str, float]
    used: str
    seen: int


class Learnt(TypedDict):
    """The training report: demand forecasts, and each model's evaluation against its baselines."""

    at_ms: int | None
    deeds: int
    models: list[JudgedAnswer]
    wanted: list[WantedKind]
    cells: dict[str, int]
    looked_for: dict[str, float]


class UsualPrice(TypedDict):
    """A price suggestion: the typical price and range, and the probabilities of selling.

    `goes` is the probability of selling at the typical price. `falling_goes` is the probability
    with the day-by-day prices in `falling_minor`.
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
    """The expected demand and the price suggestion for one product type."""

    kind: str
    currency: str
    unit: str
    per_amount: int
    wanted: WantedKind | None
    gift_goes: float | None
    price: UsualPrice | None


class Reasons(TypedDict):
    """The reasons why an offer is recommended to the user.

    `because` names the user's own product types that led to it. `is_habit` is true if the only
    reason is that the user has acquired this product type before.
    """

    because: list[str]
    is_habit: bool


class SuitedOffer(Reasons):
    """A recommended offer, with the probability that the user wants it and the reasons."""

    lot: Json
    chance: float


class Suited(TypedDict):
    """The open offers recommended to the user, best first."""

    offers: list[SuitedOffer]


class NextPlace(TypedDict):
    """A place where the user may be in an hour, with its probability and the offers near it."""

    cell: str
    near: str
    chance: float
    offers: list[Json]


class NextHour(TypedDict):
    """The places where the user is likely to be in an hour."""

    places: list[NextPlace]
