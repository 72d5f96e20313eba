"""Ride matching: the start, the destination and the time must all fit."""

from __future__ import annotations

import pytest

from passby.geo.cells import cell_at
from passby.geo.product_kinds import alike
from passby.geo.ride_matching import is_taken_along, lies_along, way_kind, without_destination
from passby.protocol.payloads import Carriage, Offer, Request, Window
from passby.protocol.price import Price
from passby.protocol.units import Unit

HAARLEM = cell_at(52.381, 4.637)
STATION = cell_at(52.388, 4.638)
AMSTERDAM = cell_at(52.374, 4.89)
UTRECHT = cell_at(52.09, 5.122)
LEIDEN = cell_at(52.158, 4.494)
SEVEN_MS = 1_798_178_400_000
HOUR_MS = 3_600_000


def ride(
    side: type[Offer] | type[Request],
    start: int,
    goal: int | None,
    when: tuple[float, float] | None = None,
    unit: Unit = Unit.SEAT,
) -> str:
    window = when and Window(*(SEVEN_MS + round(hours * HOUR_MS) for hours in when))
    shared = {"name": "Ride", "category": "rides", "unit": unit, "price": Price(0, 1, "EUR")}
    amount = {"amount": 1} if side is Request else {}
    carriage = None if goal is None else Carriage(goal)
    said = side(**shared, **amount, cell=start, window=window, carriage=carriage)
    return way_kind(said) or without_destination("rides/lift")


@pytest.mark.parametrize(
    ("start", "goal", "fits"),
    [
        (HAARLEM, UTRECHT, True),
        (HAARLEM, AMSTERDAM, True),
        (AMSTERDAM, UTRECHT, True),
        (HAARLEM, STATION, False),
        (UTRECHT, HAARLEM, False),
        (AMSTERDAM, HAARLEM, False),
        (HAARLEM, LEIDEN, False),
    ],
)
def test_a_ride_request_along_the_drivers_route_matches(start: int, goal: int, fits: bool) -> None:
    assert lies_along(HAARLEM, UTRECHT, start, goal) is fits


def test_a_passenger_who_starts_near_the_driver_and_has_the_same_destination_matches() -> None:
    next_door = cell_at(52.379, 4.645)
    assert lies_along(HAARLEM, STATION, next_door, STATION)


@pytest.mark.parametrize(
    ("when", "fits"),
    [((0, 0.5), True), ((-2, -1), False), ((2, 3), False), (None, True)],
)
def test_a_ride_matches_only_if_the_driver_passes_the_pickup_point_in_the_requested_window(
    when: tuple[float, float] | None, fits: bool
) -> None:
    drive = ride(Offer, HAARLEM, UTRECHT, (0, 1.4))
    assert is_taken_along(drive, ride(Request, HAARLEM, UTRECHT, when)) is fits
    # Amsterdam is passed nearly half an hour later.
    assert not is_taken_along(drive, ride(Request, AMSTERDAM, UTRECHT, (-0.5, 0)))


def test_a_ride_offer_without_a_destination_matches_no_request() -> None:
    nowhere = ride(Offer, HAARLEM, None)
    for other in (ride(Request, HAARLEM, None), ride(Request, HAARLEM, UTRECHT), "rides/lift"):
        assert not alike(nowhere, other)
        assert not alike(other, nowhere)


def test_rides_match_seats_to_seats_and_cargo_to_cargo_but_never_two_requests() -> None:
    seat, sofa = (ride(Request, HAARLEM, UTRECHT, unit=unit) for unit in (Unit.SEAT, Unit.PIECE))
    assert alike(ride(Offer, HAARLEM, UTRECHT), seat)
    assert not alike(ride(Offer, HAARLEM, UTRECHT), sofa)
    assert alike(ride(Offer, HAARLEM, UTRECHT, unit=Unit.MILLILITRE), sofa)
    assert not alike(seat, seat)
