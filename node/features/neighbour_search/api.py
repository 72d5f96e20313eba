"""Reports the search for neighbours in the API, in `status` and in `doctor`."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from passby.node.feature import NodeFeature, route
from passby.node.features.discovery.api import DiscoveryFeature
from passby.node.features.neighbour_search import wording
from passby.node.home.data_directory import Home
from passby.node.network.backoff import Backoff
from passby.node.network.neighbour_search import Neighbour, NeighbourSearch, Situation
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Collection

    from passby.node.api.service import Service

_LAG_S: Final = 1.0
"""Seconds over which changes are gathered. Open pages lag behind by this much."""
_STALLED_CHECK_MAX_S: Final = 600
"""Maximum backoff in seconds between checks of a stalled sync from which nothing arrives."""
_STALLED_AFTER_MS: Final = 45_000
"""Milliseconds of syncing without any listing, after which the user is offered next steps."""


class NeighbourSearchFeature(NodeFeature):
    """Combines the node's connections, its listings and public discovery into one report."""

    def __init__(self, node: Service) -> None:
        from passby.node import _wakeups

        self._node = node.participant
        self._discovery = node.feature(DiscoveryFeature)
        self._can_discover = not Home(node.home).is_trip
        self._syncing_since_ms: int | None = None
        node.health.figures.append(lambda: {"neighbour_search": self._report()})
        node.health.checks["discovery"] = self._check_discovery
        node.tasks["the progress of the neighbour search"] = self._emit_changes
        self._wakeup = _wakeups.Wakeup()
        self._has_listings = False
        """Whether other people's listings had arrived at the latest check."""
        self._discovery._on_progress(self._wakeup.set)  # noqa: SLF001 - not part of the public interface
        self._node.market.on_removed(self._wakeup.set)
        changes = _wakeups.network_changes(self._node.network)
        for event in (
            changes.on_peers,
            changes.on_identified,
            self._node.replication.on_introduced,
            self._node.chains.on_heads,
            self._node.market.on_added,
        ):
            event(self._wake_if_without_listings)

    def _wake_if_without_listings(self, *_event_arguments: object) -> None:
        if not self._has_listings:
            self._wakeup.set()

    @route("GET /v1/neighbour-search")
    async def show(self) -> NeighbourSearch:
        """Return who is connected, whether they have listings, and the progress of discovery."""
        return self._report()

    def public_summary(self) -> tuple[Situation, str, bool]:
        """Return `situation`, `text` and `has_listings`, without any setting or anyone's name."""
        report = self._report()
        situation, has_listings = report["situation"], report["has_listings"]
        unnamed: list[Neighbour] = [{**peer, "name": None} for peer in report["neighbours"]]
        text = wording.situation_text(situation, unnamed, has_listings=has_listings)
        return situation, text, has_listings

    def _report(self) -> NeighbourSearch:
        progress = self._discovery.snapshot()
        neighbours = self._neighbours(progress["found"])
        own_count, others_count = self._count_listings()
        situation = self._situation(neighbours, has_listings=others_count > 0)
        return {
            "situation": situation,
            "text": wording.situation_text(situation, neighbours, has_listings=others_count > 0),
            "neighbours": neighbours,
            "has_listings": others_count > 0,
            "has_own_listings": own_count > 0,
            "can_discover": self._can_discover,
            "discovery": progress,
            "discovery_text": wording.discovery_text(progress),
            "found_text": wording.names_text([peer for peer in neighbours if peer["discovered"]]),
        }

    def _neighbours(self, discovered: Collection[str]) -> list[Neighbour]:
        node = self._node
        authors = {
            peer: node.peer_identities.of(peer) for peer in sorted(node.network.connected_since())
        }
        return [
            {
                "peer_id": peer,
                "author": None if author is None else author.hex(),
                "name": None if author is None else node.names.of(author),
                "discovered": peer in discovered,
            }
            for peer, author in authors.items()
            if author not in node.web_of_trust.own
        ]

    def _count_listings(self) -> tuple[int, int]:
        """Return the number of open listings by the user's devices, and by everyone else."""
        books = (self._node.market.offers, self._node.market.requests)
        devices = self._node.web_of_trust.own
        own = sum(len(book.slots_by(device)) for book in books for device in devices)
        return own, sum(map(len, books)) - own

    def _situation(self, neighbours: list[Neighbour], *, has_listings: bool) -> Situation:
        situation = self._momentary_situation(neighbours, has_listings=has_listings)
        if situation != "syncing":
            self._syncing_since_ms = None
            return situation
        now_ms = self._node.clock()
        if self._syncing_since_ms is None:
            self._syncing_since_ms = now_ms
            self._wakeup.set()  # a page that shows this sync must learn of its end
        return "stalled" if now_ms - self._syncing_since_ms >= _STALLED_AFTER_MS else "syncing"

    def _momentary_situation(self, neighbours: list[Neighbour], *, has_listings: bool) -> Situation:
        node = self._node
        if not neighbours:
            knows_others = any(author not in node.web_of_trust.own for author in node.chains.heads)
            return "disconnected" if knows_others else "alone"
        if has_listings:
            return "connected"
        synced = node.replication.synced_peers
        is_syncing = not node.market.is_whole or any(
            not synced.get(peer["peer_id"]) or node.replication.behind(peer["peer_id"])
            for peer in neighbours
        )
        return "syncing" if is_syncing else "connected"

    def _check_discovery(self) -> tuple[bool, str, str]:
        progress = self._discovery.snapshot()
        if progress["state"] != "offline":
            return True, wording.discovery_text(progress), ""
        detail = _("Public discovery is on but offline.")
        hint = _(
            "Check the internet connection, and that the firewall allows outgoing TCP (usually port"
            " 4001). If you chose the servers, check them: `passby config get discovery_servers`."
        )
        return False, " ".join(filter(None, (detail, progress["error"]))), hint

    async def _emit_changes(self) -> None:
        """Emit an event when discovery or a first sync changes state, until cancelled."""
        import trio

        previous, stalled = self._watched_state(), Backoff(_LAG_S, _STALLED_CHECK_MAX_S)
        while True:
            await trio.sleep(_LAG_S)
            if (current := self._watched_state()) != previous:
                previous = current
                self._node.events.emit({"kind": "neighbour-search"})
            # The end of a sync has no event, so it is checked for while the sync lasts.
            if (sync_state := current[-1]) != "syncing":
                stalled.extend(trio.current_time())
                if await self._wakeup.wait(stalled.until_s if sync_state else math.inf):
                    stalled.reset()

    def _watched_state(self) -> tuple[object, ...]:
        """Return the parts of the report that change without an event of their own."""
        progress = self._discovery.snapshot()
        # Once listings have arrived, the situation changes only with the connections.
        self._has_listings = self._count_listings()[1] > 0
        if self._has_listings:
            self._syncing_since_ms = None
            sync_state = None
        else:
            situation = self._situation(self._neighbours(()), has_listings=False)
            sync_state = situation if situation in ("syncing", "stalled") else None
        return wording.discovery_text(progress), tuple(progress["found"]), sync_state
