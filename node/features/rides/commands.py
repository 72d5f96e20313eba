"""The `passby ride` and `passby route frequent` commands, which find offers along routes."""

from __future__ import annotations

import shlex
import sys
from collections.abc import Iterator, Sequence
from datetime import datetime
from functools import partial
from pathlib import Path
from typing import Any, Final

import click

from passby.node.api import market_endpoints
from passby.node.api.message_types import BidFields
from passby.node.cli import formatting
from passby.node.cli.command_table import COMMANDS
from passby.node.cli.file_arguments import EXISTING_FILE
from passby.node.cli.framework import (
    TYPED,
    Session,
    clean,
    command,
    command_hooks,
    run_instead,
)
from passby.node.cli.listing_preview import listing_fields
from passby.node.cli.option_parsers import amount_option, limit_option
from passby.node.cli.render_lots import named, price_of, taking
from passby.node.cli.resolve_names import which
from passby.node.cli.sentence_confirmation import Preview, confirm
from passby.node.features.rides.api import RidesFeature
from passby.node.features.rides.responses import CommuteJson, RideJson, StoppedRideJson
from passby.node.features.rides.ride import RIDE_SPEED_MIN_KM_H, TRIPS_MAX
from passby.node.features.rides.ride_input import (
    moving_body,
    publishes,
    ride_body,
    spoken_ride,
    way_body,
)
from passby.node.features.rides.track_point_validation import TrackPoint
from passby.node.features.rides.tracks import moving, read_trips, ways
from passby.node.parsing import times as _times
from passby.node.parsing.journey_phrases import has_recurring_days
from passby.protocol.errors import Exit, LocalError, UsageError
from passby.protocol.i18n import gettext as _

VEHICLES: Final = ("foot", "bicycle", "car")
_POSITION_FORMATS: Final = "latitude,longitude,heading,speed or latitude,longitude,time"


@command(
    "ride",
    "passby ride to the station friday at seven",
    "passby ride to Utrecht tomorrow at 7:15, 2 seats, 3 euro each",
    "passby ride --from home --to Haarlem --at 17:40",
    "passby ride --from home --to Haarlem --via Halfweg --by bicycle --detour 8",
    'passby ride --from home --to Haarlem --window "17:00-19:00" --capacity 20kg',
    "passby ride --from 52.37,4.88 --heading 90 --speed 40",
    "passby ride",
)
@click.argument("words", nargs=-1)
@click.option(
    "--from",
    "start",
    metavar="PLACE",
    help="Where you start: a town, a postcode, coordinates or home.",
)
@click.option(
    "--to", "goal", metavar="PLACE", help="Your destination, in the same format as --from."
)
@click.option(
    "--via",
    multiple=True,
    metavar="PLACE",
    help="A place on the way. Repeat for several, in travel order.",
)
@click.option(
    "--at",
    "when",
    metavar="TIME",
    help='The departure time, such as "17:40". Default: now. With --heading, your current'
    " location instead.",
)
@click.option("--window", metavar="SPAN", help='The departure window, such as "17:00-19:00".')
@click.option(
    "--heading",
    type=click.FloatRange(0, 360),
    metavar="DEGREES",
    help="Your direction of travel from --from, in degrees: 0 is north, 90 is east.",
)
@click.option(
    "--speed", type=float, metavar="KMH", help="Your speed. Default: a typical speed for --by."
)
@click.option(
    "--follow",
    is_flag=True,
    help=f"Read live positions from standard input, as {_POSITION_FORMATS}.",
)
@click.option(
    "--track",
    type=EXISTING_FILE,
    metavar="FILE",
    help="A recorded track: a CSV file with the columns lat, lon and time.",
)
@click.option(
    "--by",
    "--vehicle",
    "vehicle",
    type=click.Choice(VEHICLES),
    default="car",
    show_default=True,
    help="Your mode of transport.",
)
@click.option(
    "--capacity",
    multiple=True,
    metavar="AMOUNT",
    help="How much you can carry, such as 200l, 20kg or 2 pieces. Default: unlimited.",
)
@click.option(
    "--detour",
    type=click.IntRange(0, 120),
    default=5,
    show_default=True,
    metavar="MINUTES",
    help="The longest detour that you would make for a stop.",
)
@click.option("--category", metavar="PATH", help="Show only stops for this category.")
@click.option(
    "--likely",
    type=click.IntRange(0, 100),
    metavar="PERCENT",
    help="The minimum probability that a stop is within your detour limit.",
)
@click.option(
    "--publish",
    metavar="NAME",
    help="Publish a request for this item along your route. Use with --category, --amount and"
    " --price.",
)
@click.option("--amount", metavar="AMOUNT", help="The amount you want. Default: one piece.")
@click.option("--price", metavar="PRICE", help="Your maximum price. Default: free items only.")
@click.option(
    "--offer-seats", "seats", type=click.IntRange(1, 99), metavar="N", help="Offer this many seats."
)
@click.option("--seat-price", metavar="PRICE", help="The price per seat. Default: free.")
@click.option("--boot", metavar="LITRES", help="Offer boot space, such as 200l.")
@click.option(
    "--boot-price", metavar="PRICE", help="The price for all the boot space. Default: free."
)
@click.option(
    "--ask",
    metavar="LOT",
    help="Privately ask the seller of this offer for the exact pickup location and time.",
)
@click.option(
    "--drop", "--stop", "end", metavar="ID", help="Delete a ride and withdraw its listings."
)
@click.option("--yes", is_flag=True, help="Do not ask for confirmation.")
@limit_option(20)
def ride_command(session: Session, **given: Any) -> None:
    """Show what you can pick up or deliver along a journey.

    Without options, this lists your rides. A ride is private unless you offer seats in its
    description ("2 seats") or use --offer-seats, --boot or --publish. A private journey with
    recurring days ("every weekday") is saved as a route.
    """
    if (
        has_recurring_days(" ".join(given["words"]))
        and not publishes(given)
        and "route" in COMMANDS
    ):
        _save_as_route(session, given)
        return
    if given["words"]:
        given = spoken_ride(session, given["words"], given)
    if given["end"] is not None:
        ride = which(session, "ride", given["end"])
        dropped = session.call(RidesFeature.stop, ride)
        session.out(dropped, lambda: [_dropped_line(dropped)])
        return
    if given["ask"] is not None:
        _ask_exact_location(session, given)
        return
    query = {} if given["likely"] is None else {"likely": given["likely"]}
    if given["follow"]:
        _follow_positions(session, given, query)
        return
    if not any(given[key] for key in ("start", "goal", "track")) and given["heading"] is None:
        response = session.call(RidesFeature.every, given["limit"], **query)
        session.out(
            response,
            lambda: [*_ride_list_lines(session, response["rides"]), *_saved_route_lines(session)],
        )
        return
    body = {**ride_body(session, given), **way_body(session, given)}
    if body.keys() & {"rooms", "wish"} and session.can_ask and not given["yes"]:
        _confirm_offers(body, given)
    added = _add_ride(session, body, query)
    session.out(added, lambda: ride_lines(session, added))
    if given["goal"] and not added["published"]:
        typed = shlex.join(click.get_current_context().meta[TYPED])
        line = session.line(f"ride {typed} --offer-seats 1")
        session.note(_("Only you can see this ride. To offer a seat: {command}", command=line))


def _save_as_route(session: Session, given: dict[str, Any]) -> None:
    """Run `route add` with the words of `passby ride`, and with the options that the user set."""
    source_of = click.get_current_context().get_parameter_source
    options = {
        name: given[name]
        for name in ("words", "start", "via", "vehicle", "detour")
        if source_of(name) is not click.core.ParameterSource.DEFAULT
    }
    run_instead(
        session, ["route", "add"], destination=given["goal"], departure=given["when"], **options
    )


def _confirm_offers(body: dict[str, Any], given: dict[str, Any]) -> None:
    """Show the offers and the request that a ride would publish, and ask for confirmation."""
    fields = [field for lot in body.get("rooms", ()) for field in listing_fields(lot)]
    if given["goal"] and "depart_ms" in body:
        departure = formatting.hour(body["depart_ms"])
        if "until_ms" in body:
            departure = formatting.window(
                {"from_ms": body["depart_ms"], "until_ms": body["until_ms"]}
            )
        route = (_("route"), clean(f"{given['start']} → {given['goal']}"))
        fields = [route, (_("departure"), departure), *fields]
    if "wish" in body:
        fields += listing_fields(body["wish"])
    confirm(Preview(_("Publish this ride?"), fields))


def _saved_route_lines(session: Session) -> list[str]:
    return [line for hook in command_hooks("saved_routes") for line in hook(session)]


def _add_ride(session: Session, body: dict[str, Any], query: dict[str, int]) -> RideJson:
    response: RideJson = session.client.call("POST", "/v1/rides", query=query, body=body)
    return response


def _ride_list_lines(session: Session, rides: list[RideJson]) -> list[str]:
    if not rides:
        line = session.line("ride --from home --to 52.31,4.94 --at 17:40")
        return [_("You have no planned rides. To plan one: {line}", line=line)]
    return [line for ride in rides for line in ride_lines(session, ride)]


def _dropped_line(dropped: StoppedRideJson) -> str:
    line = _("Deleted ride {id}.", id=dropped["id"])
    if not dropped["published"]:
        return line
    reserved = dropped["published"] - dropped["taken_back"]
    line += _(" Withdrew {taken_back} of its listings", taken_back=dropped["taken_back"])
    return line + (_("; kept {left} with a reservation.", left=reserved) if reserved else ".")


def _ask_exact_location(session: Session, options: dict[str, Any]) -> None:
    """Ask the seller of a listing for its exact location, in a private bid at full price.

    The seller can respond with a price quote that includes the location.
    """
    question = _("I'll be passing by. Where exactly is it, and when could I pick it up?")
    body: BidFields = {"lot": which(session, "take", options["ask"]), "text": question}
    if options["amount"]:
        body["amount"] = amount_option(session, options["amount"], None).value
    bid = market_endpoints.send_bid(session, body)
    line = _(
        "Sent a private message. If the seller replies with a quote, `passby ride` will use"
        " the exact location."
    )
    session.out(bid, lambda: [line])


# --- live positions ------------------------------------------------------------------------


def _follow_positions(session: Session, options: dict[str, Any], query: dict[str, int]) -> None:
    """Read positions from stdin until EOF, and print each offer once when it comes in reach.

    A line is either latitude,longitude,heading,speed (in degrees and km/h) or
    latitude,longitude,time. In the second form, heading and speed are computed from two lines.
    Unparsable lines and positions at which the user is standing still are skipped.
    """
    if options["publish"] or options["seats"] or options["boot"]:
        raise UsageError(
            "You can't publish a route that follows your live position.",
            "Remove either --follow or the options that publish the ride.",
        )
    body, shown_ids = ride_body(session, options), set[str]()
    last: TrackPoint | None = None
    for number, line in enumerate(sys.stdin, 1):
        try:
            place, course, last = _parse_position(line, last)
        except (ValueError, IndexError, OverflowError):
            session.note(
                _(
                    "line {number} is not a valid position: {position}",
                    number=number,
                    position=_POSITION_FORMATS,
                )
            )
            continue
        if course is None or course[1] < RIDE_SPEED_MIN_KM_H:
            continue
        try:
            ride = _add_ride(session, {**body, **moving_body(place, *course)}, query)
        except LocalError as error:
            if error.exit_code is not Exit.USAGE:
                raise
            session.note(
                _(
                    "line {number}: {message} {hint}",
                    number=number,
                    message=error.message,
                    hint=error.hint,
                ).rstrip()
            )
            continue
        new_stops = [stop for stop in ride["stops"] if stop["lot"]["id"] not in shown_ids]
        shown_ids.update(stop["lot"]["id"] for stop in new_stops)
        if new_stops:
            update: RideJson = {**ride, "stops": new_stops}
            session.out(update, partial(ride_lines, session, update))


def _parse_position(
    line: str, last: TrackPoint | None
) -> tuple[list[float], tuple[float, float] | None, TrackPoint | None]:
    """Parse one line of `--follow` input into (position, course, reference point).

    The course is (heading, speed), or None if it is not known yet. Pass the reference point as
    `last` when parsing the next line.

    Raises:
        ValueError, IndexError, OverflowError: `line` is not a valid position.
    """
    parts = line.split(",")
    latitude, longitude, rest = float(parts[0]), float(parts[1]), parts[2:]
    if len(rest) == 2:
        heading, speed = (float(part) for part in rest)
        return [latitude, longitude], (heading, speed), last
    at = datetime.fromisoformat(",".join(rest).strip())
    at_ms = int(at.replace(tzinfo=at.tzinfo or _times.local_zone()).timestamp() * 1000)
    point = (latitude, longitude, at_ms)
    if last is None:
        return [latitude, longitude], None, point
    course = moving(last, point)
    return [latitude, longitude], course, point if course else last


# --- output ---


def ride_lines(session: Session, ride: RideJson) -> list[str]:
    """Format a route, its published listings and the offers along it as terminal lines."""
    title = click.style(_("Ride {id}", id=ride["id"]), bold=True)
    detour = _("detours up to {limit_s} min", limit_s=ride["limit_s"] // 60)
    ends = (
        formatting.way({"from": ride["from"], "to": ride["to"], "window": None})
        if ride["to"]
        else ""
    )
    lines = [
        _(
            "{title}{ends}, by {vehicle}, {window}, {detour}",
            title=title,
            ends=clean(ends),
            vehicle=_(ride["vehicle"]),
            window=formatting.window({"from_ms": ride["from_ms"], "until_ms": ride["until_ms"]}),
            detour=detour,
        )
    ]
    lines += _published_lines(ride)
    if not ride["stops"]:
        return [*lines, _("  No offers along your route yet. Check again later.")]
    rows = [
        [
            formatting.short(stop["lot"]["id"]),
            named(stop["lot"]),
            formatting.amount(stop["amount"], stop["lot"]["unit"]),
            price_of(stop["lot"]),
            formatting.who(stop["lot"].get("author_name"), stop["lot"]["author"]),
            _("{minutes} min", minutes=-(-stop["detour_s"] // 60)),
            formatting.hour(stop["passing_ms"]),
            _("exact") if stop["exact"] else f"{stop['likelihood']:.0%}",
        ]
        for stop in ride["stops"]
    ]
    headers = ["id", "what", ">amount", "price", "by", ">detour", _("passing time"), ">likely"]
    lines += formatting.table(headers, rows, squeeze=1)
    estimated = [stop.get("estimated", True) for stop in ride["stops"]]
    if any(estimated):
        lines.append(_("These detours are estimates."))
    if not all(estimated):
        lines.append(_("Roads and detours: © OpenStreetMap contributors"))
    first = ride["stops"][0]
    amount = formatting.amount(first["amount"], first["lot"]["unit"])
    amount_flag = f' --amount "{amount}"' if first["amount"] < first["lot"]["remaining"] else ""
    return [
        *lines,
        _(
            "  To request one: {taking}",
            taking=taking(session, first["lot"], amount_flag, first["amount"]),
        ),
    ]


def _published_lines(ride: RideJson) -> list[str]:
    """Format the terminal lines that show a route's public listings and their signing key."""
    requests = [lot for lot in ride["published"] if lot["side"] == "request"]
    offers = [lot for lot in ride["published"] if lot["side"] == "offer"]
    key = _("this trip device's key") if ride["as_trip"] else _("your device's key")
    lines = []
    if windows := [request["window"] for request in requests if request["window"]]:
        span = formatting.window(
            {"from_ms": windows[0]["from_ms"], "until_ms": windows[-1]["until_ms"]}
        )
        areas = formatting.count(len(requests), "area")
        lines.append(
            _(
                "  Public, signed with {key}: you pass through {areas} of about 250 km²,"
                " {span}. Exact positions stay private.",
                key=key,
                areas=areas,
                span=span,
            )
        )
    lines += [
        _(
            "  Public, signed with {key}: {name}, {id}, leaving from a 0.7 km² area in or"
            " near {place}",
            key=key,
            name=clean(offer["name"]),
            id=formatting.short(offer["id"]),
            place=offer["near"] or offer["cell"],
        )
        for offer in offers
    ]
    return lines


# --- commutes ---

POINTS_MAX: Final = 60_000
"""Maximum total number of track points sent to the node, so that they fit in one request."""
_TRACK_PATH: Final = click.Path(path_type=Path, exists=True)
_DAYS: Final = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")


@command(
    "commute",
    "passby route frequent --learn tracks.csv",
    "passby route frequent --learn *.gpx",
    "passby route frequent from home to Utrecht every weekday at 8",
    "passby route frequent",
)
@click.argument("further", nargs=-1, type=_TRACK_PATH, metavar="[FILE]...")
@click.option(
    "--learn",
    "track",
    type=_TRACK_PATH,
    multiple=True,
    metavar="FILE",
    help="Import recorded trips from GPX, GeoJSON, OwnTracks, Google Timeline or CSV files,"
    " optionally gzipped.",
)
@click.option("--forget", is_flag=True, help="Delete all learnt journeys.")
def commute_command(
    session: Session, *, track: tuple[Path, ...], further: tuple[Path, ...], forget: bool
) -> None:
    """Show the journeys that you make regularly.

    Your node looks for offers along them, as if you had entered each one as a ride. They stay
    private. --learn accepts several files or a folder, and adds to the journeys already learnt.

    A journey that you describe in words is saved as a route. See `passby route`.
    """
    if track or further or forget:
        trips = ways(_read_trip_files(session, (*track, *further)), POINTS_MAX)[-TRIPS_MAX:]
        response = session.call(RidesFeature.learn, trips, more=not forget)
        if (track or further) and not trips:
            session.note(_("Found no trip: the positions of each track stay in one place."))
        elif trips and not response["commutes"]:
            session.note(
                _(
                    "Read {count}, but found no route that you took at least 3 times.",
                    count=formatting.count(len(trips), "trip"),
                )
            )
    else:
        response = session.call(RidesFeature.commutes)
    session.out(
        response,
        lambda: [*_saved_route_lines(session), *_commute_lines(session, response["commutes"])],
    )


def _read_trip_files(session: Session, paths: Sequence[Path]) -> Iterator[list[TrackPoint]]:
    """Yield the trips recorded in the given files and folders.

    An unreadable file is skipped with a warning. If all files are unreadable, the first
    `UsageError` is raised.
    """
    files = [
        file
        for path in paths
        for file in (sorted(path.glob("[!.]*.*")) if path.is_dir() else [path])
    ]
    if paths and not files:
        raise UsageError(_("{path} is empty.", path=paths[0]))
    errors: list[UsageError] = []
    for file in files:
        try:
            yield from read_trips(file).values()
        except UsageError as error:
            errors.append(error)
    if errors and len(errors) == len(files):
        raise errors[0]
    for failure in errors:
        session.note(clean(failure.message))


def _town_name(point: list[float]) -> str:
    from passby.geo.places.reverse_geocode import nearest_place

    town = nearest_place((point[0], point[1]))
    return town.name if town else f"{point[0]:.3f},{point[1]:.3f}"


def _commute_lines(session: Session, commutes: list[CommuteJson]) -> list[str]:
    if not commutes:
        line = session.line("route frequent --learn tracks.csv")
        return [
            _(
                "To learn routes from your GPS tracks: {line}",
                line=line,
            )
        ]
    rows = [
        [
            f"{commute['minute'] // 60:02}:{commute['minute'] % 60:02}",
            " ".join(_DAYS[day] for day in commute["weekdays"]),
            str(commute["trips"]),
            _town_name(commute["from"]),
            _town_name(commute["to"]),
        ]
        for commute in commutes
    ]
    return formatting.table(["at", "on", ">trips", "from", "to"], rows)
