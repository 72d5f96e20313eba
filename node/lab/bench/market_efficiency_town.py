"""Generates one day's people, offers and requests for the `market_efficiency` benchmark.

A town is drawn from a seed, using real products and real GPS trips. Offers and requests are
published within `ENTERED_WITHIN_MS` after `OPENS_MS`, and goods change hands later in the day.
About half of the people travel a recorded trip, shifted to this day, and collect goods along the
way. The others make a round trip from home.

`welfare_minor` is the only definition of a trade's value. The solver, the bidding nodes and the
first-come-first-served baseline are all scored with it.

The module also has the simulated network (`EventQueue`), the reputation record (`Memory`) and
helpers that draft trade entries.
"""

from __future__ import annotations

import csv
import heapq
import math
import random
from collections.abc import Callable, Sequence
from enum import Enum
from functools import lru_cache
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from passby.geo.cells import cell_at, distance_m
from passby.geo.route_corridor import (
    CIRCUITY,
    Fix,
    Meeting,
    Route,
    detours_m,
    meeting,
    place_on_sphere,
    recorded,
)
from passby.ledger.entry_drafts import Draft, ReserveStock, Resolve
from passby.node.lab.bench.route_matching import trips
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import UsageError
from passby.protocol.limits import CELL_RESOLUTION_MAX
from passby.protocol.payloads import Offer, Request, Terms, Window
from passby.protocol.price import Price
from passby.protocol.trade import Leg, Trade
from passby.protocol.trade_next_steps import Step, cancel_names, release_causes
from passby.protocol.units import Unit

PEOPLE: Final = 200
LOTS: Final = 120
DEMAND: Final = 1.5
"""Ratio of the total quantity requested to the total quantity offered."""
WORDS: Final = ("chocolate", "cheese", "miel", "jus", "chips", "tea", "confiture", "milk")
"""Category keywords. A product belongs to the first one that occurs in its name."""
PRODUCTS_EACH: Final = 5
LOT_PIECES: Final = (1, 6)
WISH_PIECES: Final = (1, 3)
BY_PRODUCT: Final = 0.25
"""Fraction of requests that name one specific product (GTIN) instead of a whole category."""
WORTH_MINOR: Final = 300
WORTH_SPREAD: Final = 0.7
"""Sigma of the log-normal distribution of buyers' valuations, with median `WORTH_MINOR`."""
ASKED_MINOR: Final = (0, 200)
WAY_MINOR_PER_KM: Final = 40
SPEED_KM_H: Final = 30.0
DETOUR_MAX_S: Final = 1_800
RADIUS_M: Final = 8_000
FADES_PER_DAY: Final = 0.5
"""Fraction of its value to the buyer that an item loses per day of delay."""
PUBLISHED: Final = 8
DAY_MS: Final = 86_400_000
HOUR_MS: Final = 3_600_000
MIDNIGHT_MS: Final = 1_750_003_200_000 - 8 * HOUR_MS
"""Start of the simulated day, in Unix milliseconds."""
OPENS_MS: Final = MIDNIGHT_MS + 5 * HOUR_MS
STARTS_MS: Final = MIDNIGHT_MS + 7 * HOUR_MS
"""Earliest time at which goods can be picked up, in Unix milliseconds."""
ENTERED_WITHIN_MS: Final = HOUR_MS // 2
OPEN_MS: Final = 8 * HOUR_MS
"""Length of each offer's pickup window, in milliseconds."""
_JITTER_M: Final = 500
_BOX: Final = ((39.95, 40.03), (116.27, 116.40))
"""Latitude and longitude ranges of the town. Trips that leave this box are not used."""
_DEGREE_M: Final = 111_195

Coordinates = tuple[float, float]


class Lot(NamedTuple):
    """A seller's offer, with its quantity, its times and the exact, unpublished location."""

    lister: int
    offer: Offer
    pieces: int
    until_ms: int
    entered_ms: int
    place: Coordinates


class TakerWish(NamedTuple):
    """A buyer's request. `request.price` is what one unit is worth to them if received at once."""

    taker: int
    request: Request
    until_ms: int
    entered_ms: int


class Person(NamedTuple):
    """A resident's home location and route for the day. `way` is None for someone at home."""

    home: Coordinates
    way: Route | None


class Trip(NamedTuple):
    """A buyer's trip to collect an offer: its cost in minor currency units and its time."""

    way_minor: int
    at_ms: int


class Town(NamedTuple):
    """The complete description of a simulated town, of which each node sees only a part."""

    seed: int
    people: list[Person]
    lots: list[Lot]
    wishes: list[TakerWish]


def welfare_minor(wish: TakerWish, asked_minor: int, trip: Trip, pieces: int) -> int:
    """Return the combined gain of buyer and seller from a trade, in minor currency units.

    This is the buyer's valuation of the pieces at pickup time, minus the seller's price
    (`asked_minor` per piece) and the cost of the trip.
    """
    return pieces * (worth_minor(wish, trip.at_ms) - asked_minor) - trip.way_minor


def worth_minor(wish: TakerWish, at_ms: int) -> int:
    """Return the buyer's valuation of one piece received at `at_ms`, in minor currency units."""
    late_ms = max(at_ms - STARTS_MS, 0)
    lost_minor = round(wish.request.price.minor * FADES_PER_DAY * late_ms / DAY_MS)
    return wish.request.price.minor - lost_minor


def build(seed: int, data: Path) -> Town:
    """Generate the town for `seed` from the products and GPS trips in the directory `data`."""
    rng = random.Random(seed)  # noqa: S311  # a workload, not a secret
    usable = _usable_trips(data)
    products = _sample_products(data, rng)
    people = [_random_person(rng, usable) for _ in range(PEOPLE)]
    lots = [_random_lot(rng, people, products) for _ in range(LOTS)]
    supply = sum(lot.pieces for lot in lots)
    wishes: list[TakerWish] = []
    while (wanted := sum(wish.request.amount for wish in wishes)) < DEMAND * supply:
        wishes.append(_random_wish(rng, people, lots, math.ceil(DEMAND * supply) - wanted))
    return Town(seed, people, lots, wishes)


def true_trip(town: Town, wish: TakerWish, lot: Lot, now_ms: int = OPENS_MS) -> Trip | None:
    """Return the buyer's trip to an offer's exact location.

    Returns None if the buyer cannot arrive within the pickup window.
    """
    person, window = town.people[wish.taker], _window(lot, now_ms)
    if window is None:
        return None
    if person.way is None:
        return _from_home(distance_m(_finest_cell(person.home), _finest_cell(lot.place)), window)
    extra_m, left_at = detours_m(person.way, place_on_sphere(*lot.place), window, SPEED_KM_H)
    if extra_m[0] == math.inf:
        return None
    return Trip(_travel_cost_minor(float(extra_m[0])), int(person.way.at_ms[left_at[0]]))


def guessed_trip(town: Town, wish: TakerWish, lot: Lot, now_ms: int = OPENS_MS) -> Trip | None:
    """Return the trip to an offer as the buyer's node estimates it from the offer's H3 cell.

    Returns None if the buyer cannot arrive in time or the offer is too far away.
    """
    person, window = town.people[wish.taker], _window(lot, now_ms)
    if window is None:
        return None
    if person.way is None:
        direct_m = distance_m(_finest_cell(person.home), lot.offer.cell)
        return _from_home(direct_m, window) if direct_m <= RADIUS_M else None
    stop = _cached_meeting(town.seed, wish.taker, person.way, lot.offer.cell, window)
    if stop is None:
        return None
    return Trip(_travel_cost_minor(stop.detour_s * SPEED_KM_H / 3.6), stop.passing_ms)


_MEETING_CACHE: Final[dict[tuple[int, int, int, Window], Meeting | None]] = {}


def _cached_meeting(seed: int, taker: int, way: Route, cell: int, window: Window) -> Meeting | None:
    """Return the pickup plan from `meeting`, cached because all runs on a town repeat the calls."""
    key = (seed, taker, cell, window)
    if key not in _MEETING_CACHE:
        _MEETING_CACHE[key] = meeting(way, cell, window, DETOUR_MAX_S, SPEED_KM_H)
    return _MEETING_CACHE[key]


def _window(lot: Lot, now_ms: int) -> Window | None:
    """Return the remaining part of an offer's pickup window, or None if it has passed."""
    window = lot.offer.window
    assert window is not None
    if now_ms > window.until_ms:
        return None
    return Window(max(window.from_ms, now_ms), window.until_ms)


def _from_home(direct_m: int, window: Window) -> Trip:
    return Trip(_travel_cost_minor(2 * direct_m * CIRCUITY), max(window.from_ms, STARTS_MS))


def _travel_cost_minor(metres: float) -> int:
    return round(metres * WAY_MINOR_PER_KM / 1000)


def _finest_cell(place: Coordinates) -> int:
    return cell_at(*place, CELL_RESOLUTION_MAX)


# --- Random generation ---------------------------------------------------------------------------


@lru_cache(maxsize=2)
def _usable_trips(data: Path) -> list[list[Fix]]:
    (south, north), (west, east) = _BOX
    usable = []
    for fixes in trips(data):
        if not all(south < fix[0] < north and west < fix[1] < east for fix in fixes):
            continue
        shift_ms = MIDNIGHT_MS - (fixes[0][2] - MIDNIGHT_MS) // DAY_MS * DAY_MS - MIDNIGHT_MS
        shifted = [(fix[0], fix[1], fix[2] + shift_ms) for fix in fixes]
        if shifted[0][2] >= STARTS_MS:
            usable.append(shifted)
    return usable


def _sample_products(data: Path, rng: random.Random) -> list[tuple[str, str, str]]:
    """Return (GTIN, name, category) for `PRODUCTS_EACH` random products of each category."""
    path = data / "products.csv"
    by_category: dict[str, list[tuple[str, str, str]]] = {word: [] for word in WORDS}
    try:
        with path.open(encoding="utf-8", newline="") as lines:
            for row in csv.DictReader(lines):
                name_words = row["name"].lower().replace(",", " ").split()
                for word in WORDS:
                    if word in name_words:
                        by_category[word].append((row["gtin"], row["name"][:80], f"food/{word}"))
                        break
    except OSError as error:
        raise UsageError(f"{path} cannot be read.", "Name its folder with --data.") from error
    return [product for word in WORDS for product in rng.sample(by_category[word], PRODUCTS_EACH)]


def _random_person(rng: random.Random, usable: Sequence[list[Fix]]) -> Person:
    latitude, longitude, _ = rng.choice(rng.choice(usable))
    jitter_deg = _JITTER_M / _DEGREE_M
    home = (
        rng.gauss(latitude, jitter_deg),
        rng.gauss(longitude, jitter_deg / math.cos(math.radians(latitude))),
    )
    return Person(home, recorded(rng.choice(usable)) if rng.random() < 0.5 else None)


def _random_lot(
    rng: random.Random, people: Sequence[Person], products: Sequence[tuple[str, str, str]]
) -> Lot:
    lister = rng.randrange(len(people))
    gtin, name, category = rng.choice(products)
    place = people[lister].home
    from_ms = STARTS_MS + rng.randrange(8 * HOUR_MS)
    offer = Offer(
        name=name,
        category=category,
        unit=Unit.PIECE,
        price=Price(rng.randint(*ASKED_MINOR), 1, "EUR"),
        cell=cell_at(*place, PUBLISHED),
        gtin=gtin,
        window=Window(from_ms, from_ms + OPEN_MS),
    )
    return Lot(lister, offer, rng.randint(*LOT_PIECES), from_ms + OPEN_MS, _entered_ms(rng), place)


def _random_wish(
    rng: random.Random, people: Sequence[Person], lots: Sequence[Lot], max_amount: int
) -> TakerWish:
    template = rng.choice(lots).offer
    taker = rng.randrange(len(people))
    request = Request(
        name=template.category,
        category=template.category,
        unit=Unit.PIECE,
        amount=min(rng.randint(*WISH_PIECES), max_amount),
        price=Price(round(WORTH_MINOR * math.exp(rng.gauss(0, WORTH_SPREAD))), 1, "EUR"),
        cell=cell_at(*people[taker].home, PUBLISHED),
        gtin=template.gtin if rng.random() < BY_PRODUCT else None,
        radius_m=RADIUS_M,
    )
    return TakerWish(taker, request, MIDNIGHT_MS + DAY_MS, _entered_ms(rng))


def _entered_ms(rng: random.Random) -> int:
    return OPENS_MS + rng.randrange(ENTERED_WITHIN_MS)


# --- Simulated network, behaviour and reputation -------------------------------------------------

DELAY_MS: Final = (50, 2_000)
"""Minimum and maximum one-way message delay, in milliseconds."""
LOSS: Final = 0.05
"""Probability that a message is lost."""
SYNC_MS: Final = (30_000, 90_000)
"""Minimum and maximum milliseconds until sync delivers an entry whose gossip was lost."""
OVERSTATED: Final = 3
"""Factor by which dishonest buyers inflate their valuations."""


class Behaviour(Enum):
    """Whether a simulated person is honest, and if not, how they cheat."""

    HONEST = "honest"
    OVERSTATES = "overstates"
    """Bids with an inflated valuation, but completes the trade."""
    VANISHES = "vanishes"
    """Overbids and proposes a trade, but never confirms. As a seller, ignores all bids."""
    STAYS_AWAY = "stays away"
    """Overbids and agrees to trades, but never comes to a handover, as buyer or as seller."""


class EventQueue:
    """A discrete-event scheduler that also simulates message delay and loss.

    Events run in order of virtual time, and simultaneous events in the order they were scheduled.
    """

    def __init__(self, dice: random.Random) -> None:
        self.now_ms = OPENS_MS
        self._rng = dice
        self._heap: list[tuple[int, int, Callable[[], None]]] = []
        self._count = 0

    def at(self, at_ms: int, act: Callable[[], None]) -> None:
        """Schedule `act` for the virtual time `at_ms`, or for now if that time has passed."""
        self._count += 1
        heapq.heappush(self._heap, (max(at_ms, self.now_ms), self._count, act))

    def send(self, arrive: Callable[[], None]) -> None:
        """Simulate a direct message: call `arrive` after a random delay, unless it is lost."""
        if self._rng.random() >= LOSS:
            self.at(self.now_ms + self._rng.randint(*DELAY_MS), arrive)

    def gossip(self, arrive: Callable[[], None]) -> None:
        """Simulate gossip: call `arrive` after a short delay, or a sync interval if it is lost."""
        late = self._rng.random() < LOSS
        self.at(self.now_ms + self._rng.randint(*(SYNC_MS if late else DELAY_MS)), arrive)

    def run(self, until_ms: int) -> None:
        """Run all events scheduled up to and including `until_ms`, advancing the virtual clock."""
        while self._heap and self._heap[0][0] <= until_ms:
            self.now_ms, _, act = heapq.heappop(self._heap)
            act()


class Memory:
    """A reputation record of completed and broken trades, as the public ledgers would show it.

    A person distrusts anyone who has let them down. Everybody else compares two counts: how many
    people the suspect has let down, and with how many the suspect has completed a trade. After a
    no-show both parties blame each other, so a few complaints prove nothing, but a majority is
    taken as evidence.
    """

    def __init__(self) -> None:
        self._complainants: dict[int, set[int]] = {}
        self._good_partners: dict[int, set[int]] = {}
        self._silent: set[tuple[int, int]] = set()

    def broke(self, who: int, by: int) -> None:
        """Record publicly that person `who` missed a trade step that `by` was waiting for."""
        self._complainants.setdefault(who, set()).add(by)

    def kept(self, one: int, other: int) -> None:
        """Record that two people completed a handover with each other."""
        self._good_partners.setdefault(one, set()).add(other)
        self._good_partners.setdefault(other, set()).add(one)

    def did_not_answer(self, who: int, by: int) -> None:
        """Record that buyer `who` ignored a trade invitation from `by`. Only `by` knows this."""
        self._silent.add((who, by))

    def is_doubted(self, who: int, by: int) -> bool:
        """Return whether person `by` distrusts person `who` and refuses to trade with them."""
        broken, kept = self._complainants.get(who, set()), self._good_partners.get(who, set())
        return by in broken or (who, by) in self._silent or len(broken) > len(kept)


# --- Entries for the steps of a two-party trade --------------------------------------------------

CONFIRMS_MS: Final = 2 * 60_000
"""Milliseconds that a seller allows for the buyer's confirm entry after reserving.

The deadline is short because other buyers are waiting and nodes confirm automatically.
"""
_SECRET: Final = bytes(32)


def draft_of(trade: Trade, step: Step, now_ms: int) -> Draft:
    """Return the unsigned ledger entry for a step of a two-party trade, like the trade service."""
    leg = trade.legs[0]
    match step.type:
        case EntryType.RESERVE:
            confirm_by_ms = min(now_ms + CONFIRMS_MS, leg.handover_until_ms)
            facts = (confirm_by_ms, _SECRET)
            move = ReserveStock(_seq(leg), leg.amount)
            return Draft(EntryType.RESERVE, (trade.id, leg.lot), facts, move=move)
        case EntryType.CONFIRM:
            assert leg.reserve is not None
            confirm_refs = (trade.id, leg.reserve.id)
            return Draft(EntryType.CONFIRM, confirm_refs, (trade.commit_by_ms or 0, _SECRET))
        case EntryType.COMMIT:
            assert trade.confirm is not None
            assert leg.reserve is not None
            return Draft(EntryType.COMMIT, (trade.id, trade.confirm.id, leg.reserve.id))
        case EntryType.CANCEL:
            return Draft(EntryType.CANCEL, (trade.id, *cancel_names(trade)), (1,))
        case EntryType.RELEASE:
            reserve = leg.reserve or leg.reserves[0]
            refs = (trade.id, reserve.id, *release_causes(trade, leg))
            release_move = Resolve(_seq(leg), reserve.seq, leg.amount, 0)
            return Draft(EntryType.RELEASE, refs, (2,), move=release_move)
        case _:
            raise AssertionError(f"an automatic {step.type.name} that no node takes")


def let_down(trade: Trade, party: bytes) -> bool:
    """Return whether a failed two-party trade was waiting for the counterparty of `party`.

    Once the trade is committed, this is true for both parties, because the ledger entries do not
    show who missed the handover.
    """
    leg = trade.legs[0]
    if leg.commit is not None:
        return True
    return (trade.confirm is None and leg.reserve is not None) is (party != trade.taker)


def with_bid(terms: Terms, bid_minor: int) -> Terms:
    """Return the `terms` of a single-offer trade with `bid_minor` added to the total price."""
    (lot,) = terms.lots
    paid = msgspec.structs.replace(lot, total_minor=lot.total_minor + bid_minor)
    return msgspec.structs.replace(terms, lots=(paid,))


def _seq(leg: Leg) -> int:
    assert leg.offer is not None
    return leg.offer.seq
