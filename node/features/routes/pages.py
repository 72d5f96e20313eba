"""The web pages for routes and pickups, and their entries on the home page."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any, Final

from markupsafe import Markup
from starlette.responses import Response

from passby.geo.cells import cell_at, cell_text
from passby.node.api.admin_types import NamedPlace
from passby.node.features.rides.ride import RIDE_PLACES_MAX
from passby.node.features.routes import wording
from passby.node.features.routes.api import RoutesFeature
from passby.node.features.routes.pickup_view import PickupView, pickup_view
from passby.node.features.routes.responses import PickupJson, RouteJson
from passby.node.features.routes.schedule import DETOUR_DEFAULT_S, SavedRoute, Waypoint
from passby.node.features.routes.schedule_input import minute_from
from passby.node.features.routes.wording import EVERY_DAY, WORKDAYS, schedule_text, weekday_name
from passby.node.features.saved_searches.api import SavedSearchesFeature
from passby.node.home.named_places import TypedPlace
from passby.node.parsing.listing_types import ListingDraft
from passby.node.web import _place_picker, formatting
from passby.node.web._time_zones import saved_times as _saved_times
from passby.node.web.home_page_rows import HomeRow, HomeStep
from passby.node.web.http_base import SHOWN_NEAR, SHOWN_SOON
from passby.node.web.listing_form_preview import preview_form
from passby.node.web.map import MapView, route_map
from passby.node.web.recall_confirmation import acknowledged_in, confirms_recalls
from passby.node.web.request_context import Path, RequestContext, Slots
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

_NUMBER_DIGITS_MAX: Final = 15
_VIA_FIELDS: Final = ("via", *(f"via-{number}" for number in range(2, RIDE_PLACES_MAX - 1)))
_PLACE_FIELDS: Final = ("from", *_VIA_FIELDS, "to")


async def _routes_page(context: RequestContext) -> Response:
    feature = context.node.feature(RoutesFeature)
    pickups = (await feature.pickups(SHOWN_NEAR))["pickups"]
    searches = (await context.node.feature(SavedSearchesFeature).every(0))["wishes"]
    requests = (await context.node.lots.book(side="request", own=True, limit=SHOWN_NEAR))["lots"]
    routes = (await feature.every())["routes"]
    return await context.page(
        "routes",
        map=await _map(context, routes, _areas(pickups)),
        routes=[
            {
                **saved,
                "note": wording.detours_note(saved["detours"]),
                "schedule": schedule_text(
                    saved["weekdays"], saved["depart_minute"], saved["return_minute"]
                ),
            }
            for saved in routes
        ],
        pickups=[pickup_view(context, pickup) for pickup in pickups],
        wanted=[
            *dict.fromkeys(lot["name"] for lot in (*(one["lot"] for one in searches), *requests))
        ],
        form=await _form_view(context, {}),
        days=_day_choices(context, WORKDAYS),
        detour_minutes=DETOUR_DEFAULT_S // 60,
        done=context.query.get("done", ""),
        tools=await context.render_slot("routes"),
    )


async def _map(
    context: RequestContext, routes: Sequence[RouteJson], areas: Sequence[tuple[str, str]]
) -> MapView | None:
    roads = [context.node.feature(RoutesFeature).road_of(saved["id"]) for saved in routes]
    return await route_map(context, [saved["places"] for saved in routes], areas, _roads=roads)


def _areas(pickups: Sequence[PickupJson]) -> list[tuple[str, str]]:
    """Return the cell and the page of each pickup, for the map."""
    lots = [pickup["lot"] for pickup in pickups]
    return [(lot["cell"], f"/routes/pickups/{lot['id']}") for lot in lots]


def _stop(waypoint: Waypoint) -> NamedPlace:
    return {"name": waypoint.name, "latitude": waypoint.latitude, "longitude": waypoint.longitude}


def _stops_by_field(saved: SavedRoute) -> dict[str, Waypoint]:
    return {**dict(zip(_PLACE_FIELDS, saved.places[:-1], strict=False)), "to": saved.places[-1]}


def _find(context: RequestContext, known: Sequence[Waypoint], text: str) -> TypedPlace:
    """Resolve a place. One that has the name of a `known` stop keeps its coordinates."""
    for stop in known:
        if stop.label == text:
            at = stop.latitude, stop.longitude
            return TypedPlace(stop.name, at, cell_text(cell_at(*at)))
    return context.node.places.own.find(text)


async def _picks(
    context: RequestContext, stops: Mapping[str, Waypoint]
) -> dict[str, _place_picker.Pick]:
    """Read the submitted place pickers. `stops` has the saved stop of each field, if any."""
    picks = {}
    for field in _PLACE_FIELDS:
        if field in context.form:
            # Several places may have one name, so prefer the one that the same field was showing.
            known = [stops[name] for name in (field, *stops) if name in stops]
            home = context.node.places.own.held()[0] if field == "from" else None
            find = partial(_find, context, known)
            picks[field] = await _place_picker.read(context.form, field, find, home)
    return picks


async def _form_view(context: RequestContext, stops: Mapping[str, Waypoint]) -> dict[str, Any]:
    """Return the route form's place pickers as template variables, with one empty "Via" field."""
    fields = ("from", *_VIA_FIELDS[: max(1, len(stops) - 1)], "to")
    picks = {
        field: _place_picker.Pick(field, stops[field].label if field in stops else "")
        for field in fields
    } | await _picks(context, stops)
    return {
        "start": picks.pop("from"),
        "destination": picks.pop("to"),
        "via": list(picks.values()),
        "streets": await _place_picker.street_layer(context),
        "own_places": [place.name for place in context.node.places.own.held()],
    }


async def _picker_fragment(context: RequestContext, stops: Mapping[str, Waypoint]) -> Response:
    pick = (await _picks(context, stops)).get(context.form["picker"], _place_picker.Pick("to"))
    streets = await _place_picker.street_layer(context)
    return await _place_picker.fragment(pick, is_area=False, streets=streets)


async def _route_fields(context: RequestContext, stops: Mapping[str, Waypoint]) -> dict[str, Any]:
    """Parse the route form. `stops` is as in `_picks`."""
    form, picks = context.form, await _picks(context, stops)
    _place_picker.require_settled(picks.values())
    weekdays = [day for day in EVERY_DAY if f"day-{day}" in form]
    if not weekdays:
        raise UsageError(_("Choose at least one day."))
    chosen = {field: pick.place for field, pick in picks.items() if pick.place}
    if "to" not in chosen:
        raise UsageError(_("Enter where you are going."))
    places = [
        {"name": place.name, "latitude": place.at[0], "longitude": place.at[1]}
        for place in ({"from": context.node.places.own.held()[0]} | chosen).values()
    ]
    departure, back = minute_from(form.get("at", "")), form.get("back", "").strip()
    duration, detour = _number(form, "duration"), _number(form, "detour")
    return {
        "places": places,
        "weekdays": weekdays,
        "depart_minute": departure,
        "return_minute": minute_from(back) if back else None,
        "vehicle": form.get("vehicle", "car"),
        "duration_s": None if duration is None else duration * 60,
        "limit_s": DETOUR_DEFAULT_S if detour is None else detour * 60,
    }


async def _add_route(context: RequestContext) -> Response:
    if "picker" in context.form:
        return await _picker_fragment(context, {})
    await context.do(context.node.feature(RoutesFeature).add, **await _route_fields(context, {}))
    return context.redirect("/routes?done=route")


async def _edit_page(context: RequestContext) -> Response:
    saved = context.node.feature(RoutesFeature).find(context.part("id"))
    times = {"at": saved.depart_minute, "back": saved.return_minute}
    return await context.page(
        "route_edit",
        map=await route_map(
            context, [[_stop(place) | {"name": place.label} for place in saved.places]]
        ),
        route_id=saved.id,
        values={
            "vehicle": str(saved.vehicle),
            "duration": saved.duration_s // 60 if saved.duration_s else "",
            "detour": saved.limit_s // 60,
            **{name: f"{at // 60:02}:{at % 60:02}" for name, at in times.items() if at is not None},
        },
        form=await _form_view(context, _stops_by_field(saved)),
        days=_day_choices(context, saved.weekdays),
    )


def _day_choices(context: RequestContext, chosen: Sequence[int]) -> list[tuple[int, str, bool]]:
    if context.refused:
        chosen = [day for day in EVERY_DAY if f"day-{day}" in context.typed]
    return [(day, weekday_name(day), day in chosen) for day in EVERY_DAY]


async def _edit_route(context: RequestContext) -> Response:
    feature = context.node.feature(RoutesFeature)
    saved = feature.find(context.part("id"))
    if "picker" in context.form:
        return await _picker_fragment(context, _stops_by_field(saved))
    fields = await _route_fields(context, _stops_by_field(saved))
    start, *via, destination = fields.pop("places")
    await context.do(
        feature.edit, saved.id, start=start, via=via, destination=destination, **fields
    )
    return context.redirect("/routes?done=route")


def _number(fields: Mapping[str, str], name: str) -> int | None:
    text = fields.get(name, "").strip()
    if not text:
        return None
    if not (text.isascii() and text.isdigit() and len(text) <= _NUMBER_DIGITS_MAX):
        raise UsageError(_("“{text}” is not a whole number.", text=text[:20]))
    return int(text)


async def _remove_route(context: RequestContext) -> Response:
    await context.do(context.node.feature(RoutesFeature).remove, context.part("id"))
    return context.redirect("/routes")


async def _wanted_lot(context: RequestContext, typed: Mapping[str, str]) -> ListingDraft:
    preview = await preview_form(context, {"what": typed.get("what", "")}, "request")
    if preview.lot is None or preview.faults:
        fault = next(iter(preview.faults.values()), None)
        raise UsageError(fault["message"] if fault else _("Enter what you need."))
    return preview.lot


async def _add_alert(context: RequestContext) -> Response:
    lot = await _wanted_lot(context, context.form)
    await context.do(context.node.feature(SavedSearchesFeature).save, lot=lot)
    return context.redirect("/routes?done=alert")


async def _publish_page(context: RequestContext) -> Response:
    feature, route_id = context.node.feature(RoutesFeature), context.part("id")
    saved = feature.find(route_id)
    directions = {"out": saved.places, "back": saved.places[::-1]}
    trips = [
        {
            "direction": direction,
            "name": f"{places[0].label} → {places[-1].label}",
            "when": formatting.moment(
                feature.next_trip(saved, direction).depart_ms, context.now_ms, context.zone
            ),
        }
        for direction, places in directions.items()
        if direction == "out" or saved.return_minute is not None
    ]
    searches = (await context.node.feature(SavedSearchesFeature).every(0))["wishes"]
    return await context.page(
        "route_publish",
        route_id=saved.id,
        trips=trips,
        what=searches[-1]["lot"]["name"] if searches else "",
    )


async def _publish(context: RequestContext) -> Response:
    await context.do(
        context.node.feature(RoutesFeature).publish,
        context.part("id"),
        lot=await _wanted_lot(context, context.form),
        direction=context.form.get("direction", "next"),
    )
    return context.redirect("/routes?done=published")


async def _pickup_page(context: RequestContext) -> Response:
    feature = context.node.feature(RoutesFeature)
    pickup = await feature.pickup(context.part("id"))
    view = pickup_view(context, pickup)
    routes = (await feature.every())["routes"]
    area = (pickup["lot"]["cell"], view.card.path)
    return await context.page("pickup", pickup=view, map=await _map(context, routes, [area]))


@confirms_recalls(lambda context: f"/routes/pickups/{context.part('id')}")
async def _request_pickup(context: RequestContext) -> Response:
    pickup = await context.do(
        context.node.feature(RoutesFeature).request,
        context.part("id"),
        trip=context.query.get("trip", ""),
        entry=context.query.get("entry", ""),
        max_total_minor=_number(context.query, "total"),
        amount=_number(context.query, "amount"),
        acknowledged_recalls=acknowledged_in(context),
    )
    trade = pickup["trade"]
    return context.redirect(
        f"/trade/{trade}" if trade else f"/routes/pickups/{pickup['lot']['id']}"
    )


def _pickup_row(pickup: PickupView) -> HomeRow:
    best = pickup.passings[0]
    step = HomeStep(best.request_path, _("Request for {price}", price=best.price), is_main=True)
    return HomeRow(
        _("Requested") if pickup.is_requested else _("On your way"),
        pickup.card.name,
        " · ".join(filter(None, (pickup.warning, pickup.amount, best.summary))),
        pickup.path,
        pickup.card.picture,
        _("Details"),
        steps=() if pickup.is_requested or pickup.warning else (step,),
        is_open=not pickup.is_requested,
        small_print="" if pickup.is_requested else pickup.visibility_notice,
    )


async def _home_rows(context: RequestContext) -> list[HomeRow]:
    pickups = await context.node.feature(RoutesFeature).known_pickups(SHOWN_SOON)
    return [_pickup_row(pickup_view(context, pickup)) for pickup in pickups if not pickup["trade"]]


async def _routes_link(context: RequestContext) -> Markup:
    if not context.is_owner:
        return Markup("")
    routes = (await context.node.feature(RoutesFeature).every())["routes"]
    return context.piece("routes_link", names=[saved["name"] for saved in routes])


async def _saved_times_slot(visit: RequestContext) -> list[_saved_times.SavedTime]:
    return [
        _saved_times.SavedTime(
            saved["name"],
            f"/routes/{saved['id']}/edit",
            schedule_text(saved["weekdays"], saved["depart_minute"], saved["return_minute"]),
        )
        for saved in (await visit.node.feature(RoutesFeature).every())["routes"]
    ]


PATHS: Final[list[Path]] = [
    ("GET", "/routes", _routes_page),
    ("POST", "/routes", _add_route),
    ("POST", "/routes/alert", _add_alert),
    ("GET", "/routes/pickups/{id}", _pickup_page),
    ("POST", "/routes/pickups/{id}/request", _request_pickup),
    ("GET", "/routes/{id}/edit", _edit_page),
    ("POST", "/routes/{id}/edit", _edit_route),
    ("POST", "/routes/{id}/remove", _remove_route),
    ("GET", "/routes/{id}/publish", _publish_page),
    ("POST", "/routes/{id}/publish", _publish),
]
SLOTS: Final[Slots] = {
    "saved-times": _saved_times_slot,
    "home": _home_rows,
    "home_links": _routes_link,
    "look-on-the-way": _routes_link,
    "near-end": _routes_link,
    "things": _routes_link,
}
