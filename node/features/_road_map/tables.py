"""Keeps a detour table for each upcoming trip between typed places.

A worker computes each table once per map. The tables are cached in files, so a restart needs no
worker. They reveal the user's routes, so a table is deleted soon after its route.
"""

from __future__ import annotations

import hashlib
import logging
import math
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec
import trio

from passby.geo._detour_table import DetourTable
from passby.node import _wakeups
from passby.node._wakeups import pipes
from passby.node.features._road_map import worker_process
from passby.node.features._road_map.messages import TableRequest
from passby.node.features.rides._detours import NoTable, is_typed
from passby.node.features.routes.schedule import SavedRoute, Waypoint
from passby.node.home import _road_map_files
from passby.node.home.atomic_files import files_in, replace_private
from passby.protocol.errors import LocalError

if TYPE_CHECKING:
    from passby.node.features.rides.ride import Ride
    from passby.node.features.rides.ride_planner import Rides

_FORMAT: Final = 1
"""Part of each file's name. Increase it when the tables' format or computation changes."""
_PIPES: Final = "guests/.pipes/road-map"
"""The folder in the host's data directory through which its guests' nodes learn of a new map."""
_WAIT_MAX_S: Final = 10
"""How long an API request waits for a new route's table, which usually takes about a second."""
_WORKER_MAX_S: Final = 900
_CHECKSUM_BYTES: Final = 32

log = logging.getLogger(__name__)


class DetourTables:
    """Supplies `rides` with the tables from the map of the data directory `home`.

    Attributes:
        has_failed: whether the worker could not use the installed map.
    """

    def __init__(self, home: Path, rides: Rides) -> None:
        self._home, self._rides = home, rides
        self._folder = home / _road_map_files.FOLDER / "tables"
        self._is_guest = _road_map_files.owner_of(home) != home
        self._map = _road_map_files.installed(home)
        self._tables: dict[TableRequest, DetourTable | NoTable] = {}
        self._update_needed, self._updated = _wakeups.Wakeup(), trio.Event()
        self.has_failed = False
        rides.detours.table_of = self._table_of
        rides.detours.wait_for_tables = self.wait
        rides.detours.on_refreshed = self._update_needed.set

    def current_map(self) -> _road_map_files.MapInfo | None:
        """Return the installed map. If it has changed, discard the old one's tables."""
        installed = _road_map_files.installed(self._home)
        if installed != self._map:
            self._map, self._tables, self.has_failed = installed, {}, False
            self._update_needed.set()
            pipes.notify_pipes(self._home / _PIPES)
            self._announce()
        return installed

    async def wait(self) -> None:
        """Wait until no table is pending, or for `_WAIT_MAX_S`."""
        self.current_map()
        with trio.move_on_after(_WAIT_MAX_S):
            while self._pending():
                self._update_needed.set()
                await self._updated.wait()

    async def run(self) -> None:
        """Compute the missing tables and delete the unused ones, until cancelled."""
        self._rides.refresh()  # without the trips, every table would seem unused
        pipes.notify_pipes(self._home / _PIPES)  # the host may have crashed right after an import
        async with trio.open_nursery() as nursery:
            if self._is_guest:
                pipe = _road_map_files.owner_of(self._home) / _PIPES / self._home.name
                nursery.start_soon(pipes.watch_pipe, pipe, self._update_needed.set)
            await self._keep_updated()

    async def _keep_updated(self) -> None:
        while True:
            installed = self.current_map()
            if installed and (pending := self._pending()):
                await self._compute(installed, pending)
            self._delete_unused()
            self._updated.set()
            self._updated = trio.Event()
            await self._update_needed.wait()

    def _table_of(self, ride: Ride) -> DetourTable | NoTable:
        if self._map is None:
            return "estimate"
        request = _request_for(ride)
        if request not in self._tables:
            self._tables[request] = self._load(request)
        if self._tables[request] == "pending":
            self._update_needed.set()
        return self._tables[request]

    def _needed(self) -> set[TableRequest]:
        trips = self._rides.upcoming() if self._map else ()
        return {_request_for(trip) for trip in trips if is_typed(trip)}

    def _pending(self) -> list[TableRequest]:
        return [request for request in self._needed() if self._tables.get(request) == "pending"]

    async def _compute(self, info: _road_map_files.MapInfo, requests: list[TableRequest]) -> None:
        folder = _road_map_files.folder_of(self._home, info.id)
        results: list[DetourTable | None] | None = None
        try:
            # A thread, unlike `trio.run_process`, also works on the simulator's virtual clock.
            output = await trio.to_thread.run_sync(
                _run_worker, folder, requests, abandon_on_cancel=True
            )
            results = msgspec.msgpack.decode(output, type=list[DetourTable | None])
        except (OSError, ValueError, subprocess.SubprocessError, LocalError) as error:
            details = (getattr(error, "stderr", None) or b"").decode(errors="replace")[-300:]
            log.warning("Could not compute detours on the road map: %s %s", error, details)
        if self.current_map() != info:
            return
        self.has_failed = results is None
        if results is None:
            self._tables.update(dict.fromkeys(requests, "estimate"))
        for request, table in zip(requests, results or (), strict=False):
            self._tables[request] = table or "off_map"
            self._save(request, table)
        self._announce()

    def _announce(self) -> None:
        self._rides.invalidate("")
        for callback in self._rides.on_trips:
            callback()

    def _path(self, request: TableRequest) -> Path:
        key = msgspec.msgpack.encode((_FORMAT, self._map and self._map.id, request))
        return self._folder / hashlib.sha256(key).hexdigest()[:32]

    def _load(self, request: TableRequest) -> DetourTable | NoTable:
        with suppress(OSError, ValueError):
            stored = self._path(request).read_bytes()
            checksum, data = stored[:_CHECKSUM_BYTES], stored[_CHECKSUM_BYTES:]
            if checksum == hashlib.sha256(data).digest():
                table: DetourTable | None = msgspec.msgpack.decode(data, type=DetourTable | None)
                return table or "off_map"
        return "pending"

    def _save(self, request: TableRequest, table: DetourTable | None) -> None:
        data = msgspec.msgpack.encode(table)
        with suppress(OSError):  # on a full disk, the next start computes it again
            for folder in (self._folder.parent, self._folder):
                folder.mkdir(0o700, exist_ok=True)
            replace_private(self._path(request), hashlib.sha256(data).digest() + data)

    def _delete_unused(self) -> None:
        needed = self._needed()
        self._tables = {key: table for key, table in self._tables.items() if key in needed}
        for path in {*files_in(self._folder)} - {*map(self._path, needed)}:
            with suppress(OSError):
                path.unlink()


def _run_worker(folder: Path, requests: list[TableRequest]) -> bytes:
    return subprocess.run(  # noqa: S603 - our own module
        worker_process.command("tables", str(folder)),
        input=msgspec.msgpack.encode(requests),
        capture_output=True,
        check=True,
        timeout=_WORKER_MAX_S,
        env=worker_process.environment(),
    ).stdout


def _request_for(ride: Ride) -> TableRequest:
    """Describe a trip's table. A speed that is not a default one stands for a given duration."""
    places = tuple(Waypoint("place", *place) for place in ride.places)
    untimed = SavedRoute(places=places, weekdays=(0,), depart_minute=0, vehicle=ride.vehicle)
    speed_km_h = ride.speed_km_h
    # The return trip adds up the same legs in another order, so its length differs by rounding.
    if speed_km_h is None or speed_km_h <= 0 or math.isclose(speed_km_h, untimed.speed_km_h()):
        duration_s = None
    else:
        duration_s = round(3.6 * untimed.length_m() / speed_km_h)
    return TableRequest(ride.places, ride.vehicle, ride.limit_s, ride.speed(), duration_s)
