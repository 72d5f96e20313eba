"""What is answered of what was learnt."""

from __future__ import annotations

from typing import TypedDict

from passby.node.parsing.json_value import Json


class WantedKind(TypedDict):
    """How much a kind is asked for here: times a week, between what, by how many people."""

    kind: str
    name: str
    week: float
    low: float
    high: float
    people: int
    weekday: int | None


class JudgedAnswer(TypedDict):
    """How a model did beside the simplest guesses, and which of them is used."""

    question: str
    measure: str
    results: dict[str, float]
    used: str
    seen: int


class Learnt(TypedDict):
    """What was learnt, and how each model did beside the simplest guesses."""

    at_ms: int | None
    deeds: int
    models: list[JudgedAnswer]
    wanted: list[WantedKind]
    cells: dict[str, int]
    looked_for: dict[str, float]


class UsualPrice(TypedDict):
    """What one costs, and the chance that it goes at that price, or at a falling one."""

    usual_minor: int
    low_minor: int
    high_minor: int
    offers: int
    people: int
    goes: float | None
    falling_minor: list[int]
    falling_goes: float | None


class AboutKind(TypedDict):
    """What is known of a kind of thing."""

    kind: str
    currency: str
    unit: str
    per_amount: int
    wanted: WantedKind | None
    gift_goes: float | None
    price: UsualPrice | None


class Reasons(TypedDict):
    """What of the person's own speaks for an offer."""

    because: list[str]
    is_habit: bool


class SuitedOffer(Reasons):
    """An offer that may suit, and why."""

    lot: Json
    chance: float


class Suited(TypedDict):
    """Open offers that the person may want."""

    offers: list[SuitedOffer]


class NextPlace(TypedDict):
    """Where the person may be in an hour, and what is on offer there."""

    cell: str
    near: str
    chance: float
    offers: list[Json]


class NextHour(TypedDict):
    """Where the person may be in an hour."""

    places: list[NextPlace]
