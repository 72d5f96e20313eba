"""Converts the arguments of `passby ride` into the body of an API request.

The body describes the route, the user's capacity, and any offers or request to publish.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Sequence
from datetime import datetime
from typing import Any, Final, NamedTuple

from passby.node.cli import formatting
from passby.node.cli.framework import Session, command_hooks
from passby.node.cli.lot_input import lot_of, read_words, until_clear
from passby.node.cli.option_parsers import amount_option, place_option, span_option
from passby.node.features.rides.ride import WAY_FIXES_MAX
from passby.node.features.rides.tracks import next_way, read_trips, thinned
from passby.node.parsing.ambiguity import UNKNOWN
from passby.node.parsing.journey_phrases import has_recurring_days, offers_seats, take_seats
from passby.node.parsing.prices import show_money
from passby.node.parsing.sentence_money import take_price
from passby.node.parsing.sentence_parts import GAP
from passby.node.parsing.times import from_ms, local_zone, parse_moment
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_VEHICLE_PHRASE: Final = re.compile(
    r",? (?:(?P<car>by car|mit dem auto|met de auto|en voiture|en coche)"
    r"|(?P<bicycle>by (?:bike|bicycle)|mit dem (?:fahr)?rad)|(?P<foot>on foot|zu fuß))\b",
    re.IGNORECASE,
)


class NextDeparture(NamedTuple):
    """The next trip of a recurring journey, as returned by the `next_departure` command hook."""

    start: str | None
    destination: str | None
    via: tuple[str, ...]
    at: datetime


def publishes(given: dict[str, Any]) -> bool:
    """Return whether the words or options of `passby ride` offer or request anything in public."""
    has_option = any(given[key] for key in ("seats", "seat_price", "boot", "publish"))
    return has_option or offers_seats(" ".join(given["words"]))


def spoken_ride(session: Session, words: Sequence[str], given: dict[str, Any]) -> dict[str, Any]:
    """Parse a ride described in words, and merge it into the options of `passby ride`.

    The words can give the start, destination, time, number of seats and price. Explicit options in
    `given` take precedence. The ride has seats only if the words or options offer them. For
    recurring days, the ride is the next departure.
    """
    text = " ".join(words)
    is_recurring = has_recurring_days(text)
    if not is_recurring:
        text = until_clear(session, words, lambda typed, _: typed)
    text, seats = take_seats(text)
    options = {**given, "seats": given["seats"] or seats or (1 if given["seat_price"] else None)}
    if vehicle := _VEHICLE_PHRASE.search(text):
        text = _VEHICLE_PHRASE.sub("", text)
        options["vehicle"] = vehicle.lastgroup if given["vehicle"] == "car" else given["vehicle"]
    if is_recurring:
        priced = take_price(text, session.home.config().currency, None, UNKNOWN)
        trip = _next_departure(session, priced.text.replace(GAP, " "), given["when"])
        start, destination, price = trip.start, trip.destination, priced.price
        options |= {"via": given["via"] or trip.via, "when": trip.at.isoformat(timespec="seconds")}
    else:
        parsed = read_words(session, ["ride", *text.split()])
        start, destination, price = parsed.start, parsed.to, parsed.price
        if parsed.window is not None and not (given["when"] or given["window"]):
            departure = from_ms(parsed.window.from_ms, local_zone())
            options["when"] = departure.isoformat(timespec="seconds")
    options |= {"start": given["start"] or start or "home", "goal": given["goal"] or destination}
    if options["seats"] and price is not None and price.minor and not given["seat_price"]:
        options["seat_price"] = show_money(price.minor, price.currency)
    return options


def _next_departure(session: Session, text: str, time_option: str | None) -> NextDeparture:
    """Return the next trip of a recurring journey, and tell the user that only it is published."""
    hook = next(command_hooks("next_departure"), None)
    if hook is None:
        raise UsageError(_("Could not understand which days you travel on."))
    trip: NextDeparture = hook(session, text, time_option)
    session.note(
        _(
            "Public rides don't repeat. This one covers only the next departure: {time}.",
            time=formatting.hour(int(trip.at.timestamp() * 1000)),
        )
    )
    return trip


def ride_body(session: Session, given: dict[str, Any]) -> dict[str, Any]:
    """Build the API request fields for all `passby ride` options except the route itself."""
    capacity: dict[str, int] = {}
    for text in given["capacity"]:
        amount = amount_option(session, text, None)
        if amount.unit.value in capacity:
            raise UsageError(
                _("The capacity is specified twice in the same unit: {text!r}.", text=text),
                "Specify each unit only once.",
            )
        capacity[amount.unit.value] = amount.value
    body: dict[str, Any] = {
        "vehicle": given["vehicle"],
        "limit_s": given["detour"] * 60,
        "category": given["category"],
        "speed_km_h": given["speed"],
        "capacity": capacity,
    }
    if given["publish"]:
        body["wish"] = _published_request(session, given)
    elif given["amount"] or given["price"]:
        raise UsageError(
            "--amount and --price work only with --publish.",
            "Name the item you need, for example: --publish Eggs",
        )
    offers = _space_offers(session, given)
    return {**body, "rooms": offers} if offers else body


def _published_request(session: Session, options: dict[str, Any]) -> dict[str, Any]:
    return _build_listing(
        session,
        "request",
        options["price"],
        name=options["publish"],
        amount=options["amount"] or "1",
        category=options["category"],
    )


def _space_offers(session: Session, options: dict[str, Any]) -> list[dict[str, Any]]:
    """Build the offers of seats and boot space that the `passby ride` options describe."""
    offers = []
    if options["seats"]:
        offers.append(
            _build_listing(
                session,
                "offer",
                options["seat_price"],
                name=_seat_title(session, options["vehicle"], options["goal"]),
                amount=_("{seats} seats", seats=options["seats"]),
                category="carriage/seats",
            )
        )
    elif options["seat_price"]:
        raise UsageError(
            "You set a seat price but aren't offering any seats.",
            "Add the number of seats, for example: --offer-seats 2",
        )
    if options["boot"]:
        size = options["boot"].strip()
        size = f"{size} l" if size.isdecimal() else size
        offers.append(
            _build_listing(
                session,
                "offer",
                options["boot_price"],
                name=_("Room in the boot"),
                amount=size,
                step="1 l" if size.endswith("l") else None,
                category="carriage/boot",
            )
        )
    elif options["boot_price"]:
        raise UsageError(
            "You set a price for boot space but aren't offering any.",
            "Add the size of the boot, for example: --boot 200l",
        )
    return offers


def _seat_title(session: Session, vehicle: str, destination: str | None) -> str:
    """Return the title for a seat offer, naming the destination only if it is not on the map.

    Other users can derive towns and districts from the offer's H3 cells, and the names that the
    user has given to private places must not be published.
    """
    from passby.node.home.named_places import OwnPlaces, UnnamedPlaceError

    try:
        if destination is not None:
            OwnPlaces.of(session.home).find(destination)
    except UnnamedPlaceError:
        pass
    except UsageError:
        return _("Seat in a {vehicle} to {place}", vehicle=_(vehicle), place=destination)
    return _("Seat in a {vehicle}", vehicle=_(vehicle))


def _build_listing(
    session: Session, side: str, price: str | None, **options: str | None
) -> dict[str, Any]:
    """Build a listing from the given options, treating all other options as unset."""
    return lot_of(session, side, price or "free", defaultdict(lambda: None, options))


# --- the route -----------------------------------------------------------------------------


def way_body(session: Session, given: dict[str, Any]) -> dict[str, Any]:
    """Build the API request fields for the route given in the `passby ride` options.

    The route is a recorded track, a position with a heading, or waypoints with a departure time or
    window.
    """
    if given["track"] is not None:
        way = next_way(read_trips(given["track"]).values(), formatting.now_ms())
        return {"track": thinned(way, WAY_FIXES_MAX)}
    start, destination, when = given["start"], given["goal"], given["when"]
    if given["heading"] is not None:
        if destination is not None or given["via"]:
            raise UsageError(
                "--heading assumes a straight line, so it can't be combined with a"
                " destination or stops.",
                "Use either --to or --heading.",
            )
        if (start or when) is None:
            raise UsageError(
                "Your current position is missing.",
                "Add --from latitude,longitude when you use --heading.",
            )
        if given["speed"] is None:
            raise UsageError("--heading needs a speed.", "Add --speed in km/h.")
        return moving_body(_resolve_place(session, start or when), given["heading"], given["speed"])
    if start is None or destination is None:
        raise UsageError("A ride needs a start and a destination.", "Specify both --from and --to.")
    body: dict[str, Any] = {
        "places": [_resolve_place(session, place) for place in (start, *given["via"], destination)]
    }
    if given["window"] is None:
        return {**body, "depart_ms": _depart_ms(when)}
    if when is not None:
        raise UsageError(
            "A ride can have a departure time or a time window, but not both.",
            "Use either --at or --window.",
        )
    window = span_option(given["window"])
    depart_ms = max(window["from_ms"], formatting.now_ms())
    return {**body, "depart_ms": depart_ms, "until_ms": window["until_ms"]}


def moving_body(place: list[float], heading_deg: float, speed_km_h: float) -> dict[str, Any]:
    """Build the API request fields for a user who is at `place` now and moving straight on."""
    return {
        "places": [place],
        "heading_deg": heading_deg,
        "speed_km_h": speed_km_h,
        "depart_ms": formatting.now_ms(),
    }


def _depart_ms(when: str | None) -> int:
    now_ms = formatting.now_ms()
    return now_ms if when is None else parse_moment(when, now_ms, local_zone())


def _resolve_place(session: Session, text: str) -> list[float]:
    """Resolve a place to [latitude, longitude], unrounded since it never leaves this machine."""
    return list(place_option(session, text).at)
