"""What a ride publishes, if its person wants that: a wish along the way, and the room on it.

A wish is a request in each topic cell that the way passes, with a window of whole hours. Whoever
reads it learns those cells, some 250 km² each, and those hours, under the key of this device; no
points, no track, and not where in the first and the last cell the way begins and ends.

Room (seats, a boot) is offered from the cell where the way begins to the cell where it ends. They
are as small as the cells of other lots: whoever offers seats tells everybody that much.

The requests of one wish share no id: their author links them anyway, and takes back the others once
one is fulfilled. None tells a cell finer than the topic's, so that two ways through the same cells
in the same hours publish the same.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Sequence
from typing import Final

from msgspec.structs import replace

from passby.geo.cells import cell_at, cell_text
from passby.geo.product_kinds import drive_ms
from passby.geo.route_corridor import wishes
from passby.ledger.entry_drafts import Draft
from passby.node.clock import Clock
from passby.node.features.rides.ride import Ride
from passby.node.market.listing import Listing, ListingWindow, close, draft_of
from passby.node.storage.chains import Chains
from passby.protocol.errors import LocalError, RefusedError, UsageError

RIDE_BOARDING_S: Final = 15 * 60
"""How long somebody who offers room on a way waits for the passenger, unless told otherwise."""
log = logging.getLogger(__name__)


class RideListings:
    """Publishes what goes with a ride, and takes it off the market again.

    `told` gives the cell that a lot publishes for a cell.
    """

    def __init__(
        self,
        chains: Chains,
        home: int,
        clock: Clock,
        told: Callable[[int], int] = lambda cell: cell,
    ) -> None:
        self._chains = chains
        self._home = home
        self._clock = clock
        self._told = told

    def drafts(self, ride: Ride, wish: Listing | None, rooms: Sequence[Listing]) -> list[Draft]:
        """Return the entries that publish `wish` along a ride's way, and `rooms` on it."""
        found: list[Listing] = []
        way = ride.way()
        slack_ms = ride.slack_ms(way)
        if wish is not None:
            if wish.side != "request":
                raise UsageError("What is published along a way is a request.")
            for passed in wishes(way):
                window = ListingWindow(passed.from_ms, passed.until_ms + slack_ms)
                cell = cell_text(passed.cell)
                text = wish.text or "Somebody passes by: wanted once, wherever it is on the way."
                found.append(replace(wish, cell=cell, window=window, text=text))
        if rooms:
            ends = ride.track or ride.places
            if ride.is_moving or len(ends) < 2:
                raise UsageError("Room is offered to a place.", "Name it with --to.")
            begins_ms = int(way.at_ms[0])
            cells = cell_at(*ends[0][:2]), cell_at(*ends[-1][:2])
            # Others may wait along the way, so the offer lasts until its end.
            last_ms = begins_ms + max(slack_ms, RIDE_BOARDING_S * 1000) + drive_ms(*cells)
            start, goal = map(cell_text, cells)
            for room in rooms:
                if room.side != "offer":
                    raise UsageError("Room on a way is an offer.")
                window = ListingWindow(begins_ms, last_ms)
                found.append(replace(room, cell=start, carry_to=goal, window=window))
        now_ms = self._clock()
        return [draft_of(one, self._home, now_ms, self._told) for one in found]

    # A crash after this and before the ride is noted leaves lots that go with their window.
    async def publish(self, drafts: Sequence[Draft]) -> list[str]:
        """Append these entries, announce them, and return their ids.

        Raises:
            LocalError: nothing can be appended now; nothing was.
        """
        if not drafts:
            return []
        records = await self._chains.say(lambda _at_ms: drafts)
        return [record.entry.id.hex() for record in records]

    async def take_back(self, ride: Ride) -> int:
        """Take off the market what was published for a ride; return how many lots are gone.

        Those that were over before count too. An offer of which something is set aside for a trade
        stays, since that is agreed.
        """
        gone = 0
        for text in ride.listed:
            record = self._chains.reader.record(bytes.fromhex(text))
            if record is None:
                continue
            try:
                await close(self._chains, record)
            except RefusedError as error:
                stock = self._chains.reader.lot(record.entry.id)
                if stock is not None and stock.reserved:
                    log.info("ride %s: %s stays: %s", ride.id, text[:12], error)
                    continue
            gone += 1
        return gone

    async def forget(self, ride: Ride) -> None:
        """Take back what was published for a ride that is over; a failure is logged."""
        try:
            await self.take_back(ride)
        except LocalError as error:
            log.warning("what was published for ride %s stays on offer: %s", ride.id, error)
