"""The registry of the user's sensors, which converts, validates and stores their readings.

The main methods of `Sensors` are:

    take              store a batch of readings from a source, durably
    take_positions    store GPS positions, from which `commute_learning.py` learns commutes
    listen            register a sensor and link it to an item
    now               return a sensor's current value, its age and any reason to doubt it
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path
from statistics import median_high
from typing import Final, NamedTuple, TypeVar

import msgspec
import trio

from passby.ledger.sensor_series_sqlite import (
    DAY_S,
    HOUR_S,
    MINUTE_S,
    KeptPosition,
    KeptReading,
    SeriesStore,
    Sum,
)
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.features.items.persistent_maps import StoreAccess
from passby.node.features.sensors.data_limits import (
    AHEAD_MAX_S,
    FOUND_SENSORS_MAX,
    HOURS_KEPT_S,
    MINUTES_KEPT_S,
    POSITIONS_EVERY_S,
    POSITIONS_KEPT_S,
    RAW_KEPT_S,
)
from passby.node.features.sensors.quantities import (
    QUANTITIES,
    Doubt,
    SensorState,
    after,
    check_reading,
    converted,
    quantity_of,
)
from passby.node.features.sensors.reading_types import (
    SENSOR_NAME_MAX,
    DiscoveredSensor,
    PositionFix,
    SensorReading,
)
from passby.node.features.sensors.signed_readings import read_signed
from passby.node.features.sensors.value_parsing import called
from passby.node.home.atomic_files import go_on_with_copy
from passby.node.home.corrupt_files import is_run_here, read_or_begin
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

SENSORS_MAX: Final = 1_000
"""Maximum number of registered sensors. A large, fully equipped house has two hundred."""
SERIES_BYTES_MAX: Final = 512 * 1024 * 1024
"""Maximum size of the sensor database, enforced hourly: ten years of a busy house.

Only a faulty sensor produces more, and its raw readings are deleted first.
"""
STALE_S: Final = 24 * 3600
"""Age in seconds after which a sensor value is stale and triggers no rule."""
STEADY_S: Final = 6 * 3600
"""Length in seconds of the window for the median filter on values that may jump.

Rules use the median, so that a single wrong reading does not trigger a purchase.
"""
STEADY_MAX: Final = 9
"""Maximum number of readings in the median filter. A refill takes effect after five."""
FIX_WITHIN_M: Final = 300
"""Largest accuracy radius, in metres, of a position that is stored for learning commutes."""

_PRUNE_EVERY_S: Final = 3600
_Named = TypeVar("_Named", SensorReading, DiscoveredSensor)


class SensorSettings(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """The stored settings of a registered sensor, given by the user or by its source.

    Attributes:
        title: the display name.
        quantity: a key of `QUANTITIES`.
        thing: the ID of the item that the sensor measures, or None.
        key: the device's public key. If it is set, readings not signed with it are rejected.
        own_id: a stable ID that survives renaming, or "" until the device has announced one.
    """

    title: str
    quantity: str
    thing: bytes | None = None
    key: bytes | None = None
    own_id: str = ""


class SensorStatus(NamedTuple):
    """A snapshot of a registered sensor with its current value.

    Attributes:
        value: the last accepted value in the quantity's unit, or None if there is none.
        at_ms: the time at which `value` was measured.
        doubt: why the latest reading was rejected, or None if it was accepted.
        is_stale: whether `value` is too old to count as current.
        steady: the median of recent values if the quantity may jump, otherwise `value`.
        steady_ms: the last time at which the sensor reported the `steady` value.
    """

    name: str
    number: int
    said: SensorSettings
    value: float | None
    at_ms: int
    doubt: Doubt | None
    is_stale: bool
    steady: float | None
    steady_ms: int = 0


def _decode_settings(raw: bytes) -> SensorSettings | None:
    """Decode a sensor's stored settings, or return None if they are corrupt."""
    try:
        return msgspec.msgpack.decode(raw, type=SensorSettings)
    except (msgspec.DecodeError, UnicodeDecodeError):
        return None


def _open_store(path: Path) -> SeriesStore:
    """Open the sensor database, and drop any sensors whose settings are corrupt.

    Only the running node drops them, and it does so in a copy of the file.
    """
    store = SeriesStore(path)
    corrupt = [number for number, raw in store.sensors().values() if _decode_settings(raw) is None]
    if corrupt and is_run_here(path):
        store.close()
        go_on_with_copy(path)
        store = SeriesStore(path)
        for number in corrupt:
            store.forget(number)
    return store


class _LiveSensor:
    """The in-memory state of a registered sensor."""

    __slots__ = ("came_ms", "doubt", "known", "number", "recent", "said")

    def __init__(
        self, number: int, said: SensorSettings, known: SensorState, doubt: Doubt | None
    ) -> None:
        self.number = number
        self.said = said
        self.known = known
        self.doubt = doubt
        self.came_ms = known.at_ms
        """The latest timestamp that the sensor has reported.

        A different value with the same timestamp counts as the next reading of that instant.
        """
        self.recent: deque[tuple[int, float]] = deque(maxlen=STEADY_MAX)
        """Recent accepted (time, value) pairs for the median filter, if the quantity may jump."""

    def state(self) -> tuple[SensorState, Doubt | None, list[tuple[int, float]], int]:
        """Return a snapshot of the fields that readings change, for `put_back`."""
        return self.known, self.doubt, list(self.recent), self.came_ms

    def put_back(
        self, state: tuple[SensorState, Doubt | None, list[tuple[int, float]], int]
    ) -> None:
        """Roll back to a snapshot after readings failed to be stored. They will be redelivered."""
        self.known, self.doubt, recent, self.came_ms = state
        self.recent = deque(recent, maxlen=STEADY_MAX)

    def note(self, at_ms: int, value: float) -> None:
        """Add an accepted value to the median filter's window, if the quantity may jump."""
        if QUANTITIES[self.said.quantity].rate is None:
            while self.recent and self.recent[0][0] <= at_ms - STEADY_S * 1000:
                self.recent.popleft()
            self.recent.append((at_ms, value))


class Sensors:
    """The registry of registered and discovered sensors, and the store of their readings.

    Args:
        path: the database file for the readings, or None to store them in memory.
        clock: the source of the current time.
    """

    def __init__(self, path: Path | None, clock: Clock) -> None:
        self._store = (
            SeriesStore(path) if path is None else read_or_begin(path, lambda: _open_store(path))
        )
        self._with_store = StoreAccess(path).do
        self._clock = clock
        self._registered: dict[str, _LiveSensor] = {}
        for name, (number, raw) in self._store.sensors().items():
            settings = _decode_settings(raw)
            if settings is not None and settings.quantity in QUANTITIES:  # else from a newer passby
                self._registered[name] = self._load_sensor(number, settings)
        self._names_by_id = {
            state.said.own_id: name for name, state in self._registered.items() if state.said.own_id
        }
        """Sensor names by stable ID. A sensor keeps the name under which it was first registered.
        """
        self._discovered: OrderedDict[str, DiscoveredSensor] = OrderedDict()
        self._last_unregistered: dict[str, SensorReading] = {}
        """The last reading of each unregistered sensor, which is stored if the user registers it.
        """
        self.on_value = Callbacks[Callable[[SensorStatus], None]]()
        """Callbacks for each registered sensor that has a new reading, accepted or rejected."""

    def _load_sensor(self, number: int, settings: SensorSettings) -> _LiveSensor:
        latest = self._store.last(number, 100)
        # A stuck sensor still reports the last known value, however long it has been stuck.
        accepted = next((row for row in latest if row.doubt in (None, Doubt.FROZEN)), None)
        known = SensorState() if accepted is None else SensorState(accepted.at_ms, accepted.value)
        since_ms = known.at_ms
        if known.value is not None and QUANTITIES[settings.quantity].is_alive:
            since_ms = self._store.same_since(number, known.value)
        signed = next((row for row in latest if row.proof), None)
        counter = None
        if signed is not None and signed.proof:
            counter = read_signed("", signed.proof, 0).counter
        known = known._replace(since_ms=since_ms, counter=counter)
        doubt = Doubt(latest[0].doubt) if latest and latest[0].doubt else None
        state = _LiveSensor(number, settings, known, doubt)
        for row in reversed(latest):
            if row.doubt is None:
                state.note(row.at_ms, row.value)
        return state

    def close(self) -> None:
        self._store.close()

    def now_ms(self) -> int:
        """Return the current time against which readings are checked, in Unix milliseconds."""
        return self._clock()

    # --- input from sources ------------------------------------------------------------------

    def _with_registered_name(self, report: _Named) -> _Named:
        """Rename a reading or discovered sensor to the name registered for its stable ID.

        A renamed device thus stays the same sensor. A different device that takes over a registered
        name gets its stable ID appended, so the two are not confused.
        """
        if not report.own_id:
            return report
        name, state = self._names_by_id.get(report.own_id), self._registered.get(report.sensor)
        if name is None and state is not None and state.said.own_id:
            name = f"{report.sensor[: SENSOR_NAME_MAX - len(report.own_id) - 1]} {report.own_id}"
        if name is None or name == report.sensor:
            return report
        self._discovered.pop(
            report.sensor, None
        )  # its values may have arrived before its stable ID
        self._last_unregistered.pop(report.sensor, None)
        return msgspec.structs.replace(report, sensor=name)

    def find(self, sensors: Iterable[DiscoveredSensor]) -> None:
        """Record sensors seen in a data source, such as a broker, for the user to register."""
        for discovered in map(self._with_registered_name, sensors):
            previous = self._discovered.get(discovered.sensor)
            if previous is not None and discovered.value is None:
                # A repeated announcement carries no value, so keep the last one.
                discovered = msgspec.structs.replace(discovered, value=previous.value)  # noqa: PLW2901
            self._discovered[discovered.sensor] = discovered
            self._discovered.move_to_end(discovered.sensor)
            if len(self._discovered) > FOUND_SENSORS_MAX:
                self._last_unregistered.pop(self._discovered.popitem(last=False)[0], None)

    async def take(self, readings: Sequence[SensorReading]) -> None:
        """Validate and store readings, then call `on_value`. Stored readings are durable on return.

        A reading from an unregistered sensor only marks that sensor as discovered. An implausible
        reading is stored with the reason for rejecting it. These readings are not stored: an
        undated one if the sensor already has a value, a repeated signed one, and one older than
        `RAW_KEPT_S`.

        Raises:
            LocalError: writing to disk failed. No reading was stored.
        """
        await self._learn_ids(readings)
        now_ms, rows, updated = self._clock(), list[KeptReading](), dict[str, _LiveSensor]()
        snapshots = {}
        for reading in map(self._with_registered_name, readings):
            state = self._registered.get(reading.sensor)
            if state is None:
                self._record_unregistered(reading)
            elif reading.at_ms is None and state.known.value is not None:
                continue  # its age is unknown, so the known value may be newer
            else:
                if reading.sensor not in updated:
                    updated[reading.sensor], snapshots[reading.sensor] = state, state.state()
                if (row := self._validate_reading(state, reading, now_ms)) is not None:
                    rows.append(row)
        if rows:
            try:
                await self._with_store(lambda: self._store.add(rows))
            except LocalError:
                for name, state in updated.items():
                    state.put_back(snapshots[name])
                raise
        for name, state in updated.items():
            status = self._snapshot(name, state)
            for callback in self.on_value:
                callback(status)

    async def _learn_ids(self, readings: Sequence[SensorReading]) -> None:
        """Store the stable ID of each sensor that was registered before it announced one."""
        for reading in readings:
            state = self._registered.get(reading.sensor) if reading.own_id else None
            if (
                state is not None
                and not state.said.own_id
                and reading.own_id not in self._names_by_id
            ):
                await self._save_settings(
                    reading.sensor, msgspec.structs.replace(state.said, own_id=reading.own_id)
                )

    async def take_positions(self, fixes: Sequence[PositionFix]) -> None:
        """Store the GPS positions of registered sensors, for learning commutes.

        Positions that are undated, too old, in the future or too inaccurate are skipped. Each fix
        is also passed to `take` as a "position" reading whose value is its accuracy.

        Raises:
            LocalError: writing to disk failed.
        """
        now_ms, step_ms = self._clock(), POSITIONS_EVERY_S * 1000
        rows: list[KeptPosition] = []
        for fix in fixes:
            state = self._registered.get(fix.sensor)
            has_valid_time = fix.at_ms is not None and (
                now_ms - POSITIONS_KEPT_S * 1000 < fix.at_ms <= now_ms + AHEAD_MAX_S * 1000
            )
            if state is not None and has_valid_time and (fix.accuracy_m or 0) <= FIX_WITHIN_M:
                assert fix.at_ms is not None
                at_ms = fix.at_ms - fix.at_ms % step_ms
                rows.append(KeptPosition(state.number, at_ms, fix.latitude, fix.longitude))
        if rows:
            await self._with_store(lambda: self._store.add_positions(rows))
        accuracy_readings = [
            SensorReading(
                sensor=fix.sensor, quantity="position", value=fix.accuracy_m or 0, at_ms=fix.at_ms
            )
            for fix in fixes
        ]
        await self.take(accuracy_readings)

    async def tracks(self) -> list[list[tuple[float, float, int]]]:
        """Return each position sensor's track as (latitude, longitude, Unix ms), oldest first."""
        numbers = [
            state.number for state in self._registered.values() if state.said.quantity == "position"
        ]
        stored_tracks = await self._with_store(
            lambda: [self._store.positions(number) for number in numbers]
        )
        return [
            [(position.latitude, position.longitude, position.at_ms) for position in track]
            for track in stored_tracks
        ]

    async def forget_positions(self) -> None:
        """Erase the stored GPS positions of all sensors."""
        before_ms = self._clock() + AHEAD_MAX_S * 1000 + 1
        await self._with_store(lambda: self._store.let_go_positions(before_ms))

    def _record_unregistered(self, reading: SensorReading) -> None:
        existing = self._discovered.get(reading.sensor)
        if existing is not None:
            # Update in place, so that frequent readings do not make a sensor look new.
            self._discovered[reading.sensor] = msgspec.structs.replace(
                existing, value=reading.value
            )
        else:
            quantity = reading.quantity or quantity_of(reading.unit)
            discovered = DiscoveredSensor(
                sensor=reading.sensor,
                name=reading.name or called(reading.sensor),
                quantity=quantity if quantity in QUANTITIES else "",
                unit=reading.unit,
                value=reading.value,
                own_id=reading.own_id,
            )
            self.find((discovered,))
        self._last_unregistered[reading.sensor] = reading

    def _validate_reading(
        self, state: _LiveSensor, reading: SensorReading, now_ms: int
    ) -> KeptReading | None:
        """Validate a reading, update the sensor's state, and return the row to store.

        Returns None for a repeated signed reading, and for a reading too old to store. Repeats
        occur because a broker redelivers unacknowledged messages, for example after the node stops.
        """
        quantity = state.said.quantity
        if state.known.at_ms > now_ms + AHEAD_MAX_S * 1000:
            # This machine's clock was wrong earlier. Reset, or every new reading would look older
            # than the last.
            state.known = SensorState(counter=state.known.counter)
            state.recent.clear()
            state.came_ms = 0
        value = converted(reading.value, reading.unit, quantity)
        # A value of unknown age may be years old, so date it as stale: shown, but never current.
        at_ms = reading.at_ms if reading.at_ms is not None else now_ms - STALE_S * 1000 - 1
        if reading.counter is not None and reading.counter == state.known.counter:
            state.doubt = None if state.doubt is Doubt.REPLAY else state.doubt
            return None
        if state.came_ms <= at_ms <= state.known.at_ms and value != state.known.value:
            at_ms = state.known.at_ms + 1
        state.came_ms = max(state.came_ms, min(reading.at_ms or 0, now_ms))
        if at_ms < now_ms - RAW_KEPT_S * 1000:
            # Show it if nothing newer is known, but do not store it. It would be pruned soon, and
            # then be counted again whenever a file or broker repeats it.
            if state.known.value is None and value is not None:
                state.known = after(state.known, value, at_ms, reading.counter, None)
            return None
        doubt = check_reading(state.known, quantity, value, at_ms, reading.counter, now_ms)
        if state.said.key is not None and reading.signed_by != state.said.key:
            doubt = Doubt.UNSIGNED
        stored_value = reading.value if value is None else value
        if doubt is None and at_ms > state.known.at_ms:
            state.note(at_ms, stored_value)
        state.known = after(state.known, stored_value, at_ms, reading.counter, doubt)
        state.doubt = doubt
        return KeptReading(state.number, at_ms, stored_value, doubt, reading.proof or None)

    # --- registration ------------------------------------------------------------------------

    def found(self) -> Iterator[DiscoveredSensor]:
        """Yield the discovered sensors that are not registered, newest first."""
        newest_first = reversed(self._discovered.values())
        return (
            sensor
            for sensor in newest_first
            if sensor.sensor not in self._registered and sensor.own_id not in self._names_by_id
        )

    async def listen(self, sensor: str, said: SensorSettings) -> SensorStatus:
        """Register a sensor or update its settings, and return its current state.

        The last reading seen before registration is stored at once. Changing the quantity erases
        the sensor's earlier readings.

        Raises:
            UsageError: the quantity is unknown.
            RefusedError: `SENSORS_MAX` sensors are already registered.
        """
        if said.quantity not in QUANTITIES:
            raise UsageError(
                _("Unknown measurement type: {name}.", name=said.quantity or "?"),
                _("Supported types: {all}.", all=", ".join(QUANTITIES)),
            )
        state = self._registered.get(sensor)
        if state is None and len(self._registered) >= SENSORS_MAX:
            raise RefusedError(_("You can add at most {most} sensors.", most=SENSORS_MAX))
        previous = self._discovered.get(sensor) if state is None else state.said
        if previous is not None and self._names_by_id.get(previous.own_id, sensor) == sensor:
            said = msgspec.structs.replace(said, own_id=previous.own_id)
        if state is not None and state.said.quantity != said.quantity:
            await self.forget(sensor)
        state = await self._save_settings(sensor, said)
        if (last_reading := self._last_unregistered.pop(sensor, None)) is not None:
            await self.take([last_reading])
            state.recent.clear()  # shown for now, but excluded from later medians
        return self._snapshot(sensor, state)

    async def _save_settings(self, sensor: str, settings: SensorSettings) -> _LiveSensor:
        encoded = msgspec.msgpack.encode(settings)
        number = await self._with_store(lambda: self._store.save_sensor(sensor, encoded))
        state = self._registered.setdefault(
            sensor, _LiveSensor(number, settings, SensorState(), None)
        )
        state.said = settings
        if settings.own_id:
            self._names_by_id[settings.own_id] = sensor
        return state

    async def forget(self, sensor: str) -> None:
        """Unregister a sensor and erase its stored readings."""
        state = self._of(sensor)
        await self._with_store(lambda: self._store.forget(state.number))
        del self._registered[sensor]
        self._names_by_id.pop(state.said.own_id, None)

    # --- queries -------------------------------------------------------------------------------

    def every(self) -> Iterator[SensorStatus]:
        return (self._snapshot(name, state) for name, state in list(self._registered.items()))

    def now(self, sensor: str) -> SensorStatus:
        return self._snapshot(sensor, self._of(sensor))

    async def series(self, sensor: str, from_ms: int, to_ms: int) -> list[Sum]:
        """Return a sensor's readings between two times, aggregated by minute, hour or day.

        The bucket size is chosen from the length of the period to give a few hundred buckets.
        """
        state, length_s = self._of(sensor), (to_ms - from_ms) // 1000
        bucket_s = (
            MINUTE_S if length_s <= 6 * HOUR_S else HOUR_S if length_s <= 21 * DAY_S else DAY_S
        )
        times = from_ms // 1000, to_ms // 1000
        return await self._with_store(lambda: self._store.sums(state.number, bucket_s, *times))

    async def proof(self, sensor: str) -> bytes | None:
        """Return the signed bytes of a sensor's newest accepted signed reading.

        Returns None if there is none among its last 100 readings.
        """
        state = self._of(sensor)
        latest = await self._with_store(lambda: self._store.last(state.number, 100))
        return next((row.proof for row in latest if row.proof and row.doubt is None), None)

    async def run(self) -> None:
        """Prune old readings and positions and enforce the size limit hourly, until cancelled."""
        while True:
            now_ms = self._clock()
            retention = {0: RAW_KEPT_S, MINUTE_S: MINUTES_KEPT_S, HOUR_S: HOURS_KEPT_S}
            cutoffs = {span: now_ms - retention_s * 1000 for span, retention_s in retention.items()}
            await self._with_store(partial(self._store.let_go, cutoffs))
            await self._with_store(partial(self._store.shrink, SERIES_BYTES_MAX))
            position_cutoff_ms = now_ms - POSITIONS_KEPT_S * 1000
            await self._with_store(partial(self._store.let_go_positions, position_cutoff_ms))
            await trio.sleep(_PRUNE_EVERY_S)

    def _of(self, sensor: str) -> _LiveSensor:
        state = self._registered.get(sensor)
        if state is None:
            raise RefusedError(
                _("Sensor {name} not found.", name=sensor),
                "Run `passby item sensor list` to see your sensors.",
            )
        return state

    def _snapshot(self, name: str, state: _LiveSensor) -> SensorStatus:
        known = state.known
        # A value dated far in the future stems from a time when this machine's clock was wrong.
        is_stale = not -AHEAD_MAX_S * 1000 <= self._clock() - known.at_ms <= STALE_S * 1000
        # Use a value that was really reported, and the higher of two, so that a single wrong
        # reading does not trigger a purchase.
        steady = median_high(value for _, value in state.recent) if state.recent else known.value
        steady_ms = max(
            (at_ms for at_ms, value in state.recent if value == steady), default=known.at_ms
        )
        latest = known.value, known.at_ms, state.doubt
        return SensorStatus(name, state.number, state.said, *latest, is_stale, steady, steady_ms)
