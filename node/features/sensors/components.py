"""Creates the sensor and rule components and connects them to the node.

Also contains the notifications for rule drafts, and the learning of commutes from positions.
"""

from __future__ import annotations

from importlib.metadata import version
from typing import Final

import trio

from passby.node.api.service import Service
from passby.node.features.items.api import ItemsFeature
from passby.node.features.rides.api import RidesFeature
from passby.node.features.rides.ride_planner import Rides
from passby.node.features.rides.track_times import TrackPoint
from passby.node.features.rides.tracks import moving, ways
from passby.node.features.sensors.home_assistant import ShownThings
from passby.node.features.sensors.mqtt_topics import Topics
from passby.node.features.sensors.registry import Sensors
from passby.node.features.sensors.rule_drafts import RuleDraft, RuleDrafts
from passby.node.features.sensors.sources import SensorSources
from passby.node.home.data_directory import Home
from passby.node.notifications.notice_store import Notice, NoticeStore, notice_id, shortened
from passby.node.parsing.amounts import TypedAmount, show_amount
from passby.node.parsing.times import local_zone
from passby.node.participant import Participant
from passby.protocol.i18n import gettext as _
from passby.protocol.i18n import use_catalogue
from passby.protocol.units import Unit


def make_parts(service: Service) -> tuple[Sensors, SensorSources, RuleDrafts, LearntWays]:
    """Create the sensor registry, sources, rule engine and commute learner for a node.

    Their background tasks, callbacks and cleanup are registered with `service`.
    """
    node, home, config = service.participant, Home(service.home), service.config()
    things = service.feature(ItemsFeature).things
    sensors = Sensors(home.series_path, node.clock)
    name, zone = node.chains.author.hex()[:12], local_zone()
    sources = SensorSources(
        home.path / "sources.json",
        sensors,
        Topics(zone),
        node.clock,
        f"passby-{name}",
        zone,
        ShownThings(name, f"passby: {config.name}", version("passby"), things, sensors),
        service.spoken,
    )
    drafts = RuleDrafts(
        home.path / "drafts.json",
        node,
        things,
        sensors,
        lambda: node.rules.all().when,
        config.currency,
        lambda request: _is_answered(node, request),
        service.spoken,
    )
    ways = LearntWays(sensors, service.feature(RidesFeature).rides)
    language = service.spoken

    def tell(draft: RuleDraft) -> None:
        with use_catalogue(language):
            tell_draft(service.notices, draft, node.clock())

    drafts.on_draft(tell)
    service.at_end.append(sensors.close)
    for name, component in (
        *(("sensors", sensors), ("sources", sources), ("drafts", drafts), ("ways", ways)),
    ):
        service.tasks[f"the {name} of rules and readings"] = component.run
    return sensors, sources, drafts, ways


def _is_answered(node: Participant, request: bytes) -> bool:
    """Return whether one of the user's requests has led to a trade or to someone's message."""
    request_of = node.fulfilled_requests.request_of
    return any(request_of(trade.id) == request for trade in node.desk.trades()) or any(
        stored.message.about == request and stored.message.author != node.chains.author
        for stored in node.messenger.every()
    )


# User notifications for the drafts of inventory rules, and for actions taken without approval.


def tell_draft(book: NoticeStore, draft: RuleDraft, now_ms: int) -> None:
    """Add a user notification for a rule's draft, once per draft and state.

    The notification asks for approval or, if the rule acted on its own, explains how to undo that.
    """
    text = f"{draft.name}: {draft.reason} {_action_text(draft)}".rstrip()
    notification_id = notice_id("rule", draft.id, draft.state)
    book.add(
        Notice(notification_id, "rule", shortened(text), now_ms, lot=draft.entry, thing=draft.thing)
    )


def _action_text(draft: RuleDraft) -> str:
    lot = draft.lot
    if lot is None:
        return draft.link
    amount_text = show_amount(TypedAmount(lot["amount"], Unit(lot["unit"])))
    if not draft.alone:
        return {
            "ask": _("Ask your neighbours for {amount}?", amount=amount_text),
            "offer": _("Offer your neighbours {amount}?", amount=amount_text),
            "give": _("Give {amount} away?", amount=amount_text),
        }[draft.then]
    action_text = {
        "ask": _("Your neighbours were asked for {amount}.", amount=amount_text),
        "offer": _("{amount} of it is on offer now.", amount=amount_text),
        "give": _("{amount} of it is given away now.", amount=amount_text),
    }[draft.then]
    return f"{action_text} {_('`passby rule undo` or your home page takes that back.')}"


# Commutes learnt from the user's positions, so that offers along them are known before departure.
#
# Positions are grouped into trips, recurring trips become commutes, and `features.rides` treats
# those as upcoming routes. Positions never leave this node and are deleted after four weeks. A
# learnt commute is retained for longer.

WAYS_LOOK_S: Final = 3600
"""Seconds between attempts to learn commutes from new positions.

Once an hour is enough, because a commute takes weeks to emerge.
"""
WAY_KEPT_S: Final = 60 * 24 * 3600
"""Seconds after which a commute that is no longer travelled is dropped.

This is longer than a long holiday.
"""
WAY_POINTS_MAX: Final = 60_000
"""Maximum total number of points used to learn commutes: 200 for each of 300 trips."""

_FASTEST_KM_H: Final = 350
"""Speed above which a jump in position counts as a location error.

Phones sometimes derive their location from the wrong network.
"""


class LearntWays:
    """Learns the user's commutes from position sensors and passes them to the route planner."""

    def __init__(self, sensors: Sensors, rides: Rides) -> None:
        self._sensors = sensors
        self._rides = rides
        self._last_fingerprint: list[tuple[int, int]] = []
        self._forgotten = trio.Event()
        rides.on_forgotten(self._forget)

    def _forget(self) -> None:
        self._forgotten.set()

    async def run(self) -> None:
        """Learn commutes from new positions every `WAYS_LOOK_S` seconds, until cancelled."""
        while True:
            if self._forgotten.is_set():
                # Erase the positions too, or the deleted commutes would be learnt again.
                self._forgotten = trio.Event()
                await self._sensors.forget_positions()
            else:
                await self.learn()
            with trio.move_on_after(WAYS_LOOK_S):
                await self._forgotten.wait()

    async def learn(self) -> None:
        """Learn commutes from all stored positions, unless these are unchanged since last time."""
        tracks = await self._sensors.tracks()
        # Compare the counts too, since old positions can arrive late, as in a log copied after the
        # drive.
        fingerprint = [(len(track), track[-1][2]) for track in tracks if track]
        if fingerprint == self._last_fingerprint:
            return
        trips = await trio.to_thread.run_sync(_distinct_trips, tracks)
        self._rides.learn_more(trips, WAY_KEPT_S * 1000)
        self._last_fingerprint = fingerprint


def _distinct_trips(tracks: list[list[TrackPoint]]) -> list[list[TrackPoint]]:
    """Split tracks into trips, merging duplicates such as those of a phone and a car.

    Of two trips that overlap in time, the one with more points is kept.
    """
    trips: list[list[TrackPoint]] = []
    for trip in ways([_without_outliers(track) for track in tracks if track], WAY_POINTS_MAX):
        if not trips or trip[0][2] >= trips[-1][-1][2]:
            trips.append(trip)
        elif len(trip) > len(trips[-1]):
            trips[-1] = trip
    return trips


def _without_outliers(track: list[TrackPoint]) -> list[TrackPoint]:
    """Remove the points of a track that are impossibly far from both adjacent points."""

    def is_far(first: TrackPoint, second: TrackPoint) -> bool:
        course = moving(first, second)
        return course is not None and course[1] > _FASTEST_KM_H

    return [
        point
        for index, point in enumerate(track)
        if not (
            0 < index < len(track) - 1
            and is_far(track[index - 1], point)
            and is_far(point, track[index + 1])
        )
    ]
