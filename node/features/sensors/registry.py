"""The sensors of this home: what they say is converted, doubted or believed, kept, and told on.

take(readings)    as a source brings them, many at once; on disk when it returns
take_positions    the same of where something was, which teaches ways (`parts.py`)
assign            which thing a sensor belongs to
now               the value that counts, with its age and with why it is doubted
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
from passby.node.features.sensors.quantities import (
    QUANTITIES,
    Doubt,
    Known,
    after,
    converted,
    doubt_of,
    quantity_of,
)
from passby.node.features.sensors.value_parsing import (
    AHEAD_MAX_S,
    FOUND_SENSORS_MAX,
    HOURS_KEPT_S,
    MINUTES_KEPT_S,
    POSITIONS_EVERY_S,
    POSITIONS_KEPT_S,
    RAW_KEPT_S,
    SENSOR_NAME_MAX,
    FoundSensor,
    PositionFix,
    SensorReading,
    called,
    read_signed,
)
from passby.node.home.atomic_files import go_on_with_copy
from passby.node.home.corrupt_files import is_run_here, read_or_begin
from passby.protocol.errors import LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _

SENSORS_MAX: Final = 1_000
"""Sensors that are listened to: a large house with everything in it has two hundred."""
SERIES_BYTES_MAX: Final = 512 * 1024 * 1024
"""What all of it may take on the disk, looked at each hour: ten years of a busy house. More comes
from a sensor that is broken, and its single readings go first."""
STALE_S: Final = 24 * 3600
"""A value older than that says nothing about now, and drafts nothing."""
STEADY_S: Final = 6 * 3600
"""Of levels that jump the middle value of so long counts: one wrong reading buys nothing."""
STEADY_MAX: Final = 9
"""Of so many values at most: what is filled up is believed after five."""
FIX_WITHIN_M: Final = 300
"""A position that is known less exactly says nothing about a way."""

_TIDY_EVERY_S: Final = 3600
_Named = TypeVar("_Named", SensorReading, FoundSensor)


class SensorSaid(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """What the person has said of a sensor, or its source.

    Attributes:
        title: what people call it.
        quantity: a key of QUANTITIES.
        thing: the id of the thing that it measures; None for none.
        key: of the device that signs; once it has signed, it must go on doing so.
        own_id: by which its device knows it; "" until it has announced one.
    """

    title: str
    quantity: str
    thing: bytes | None = None
    key: bytes | None = None
    own_id: str = ""


class SensorNow(NamedTuple):
    """A sensor with the value that counts.

    Attributes:
        value: in the unit of its quantity; None if it has said nothing that is believed.
        at_ms: when that was measured.
        doubt: why its latest reading is not believed; None if it is.
        is_stale: the value is too old to say anything about now.
        steady: the middle one of the last values where they may jump; else the value.
        steady_ms: when it said that the last time.
    """

    name: str
    number: int
    said: SensorSaid
    value: float | None
    at_ms: int
    doubt: Doubt | None
    is_stale: bool
    steady: float | None
    steady_ms: int = 0


def _read_said(raw: bytes) -> SensorSaid | None:
    """Read what is kept of a sensor; None if it is damaged."""
    try:
        return msgspec.msgpack.decode(raw, type=SensorSaid)
    except (msgspec.DecodeError, UnicodeDecodeError):
        return None


def _opened(path: Path) -> SeriesStore:
    """Open the file of series; a node that runs goes on without sensors that are damaged in it."""
    store = SeriesStore(path)
    wrong = [number for number, raw in store.sensors().values() if _read_said(raw) is None]
    if wrong and is_run_here(path):
        store.close()
        go_on_with_copy(path)
        store = SeriesStore(path)
        for number in wrong:
            store.forget(number)
    return store


class _Held:
    """A sensor as it is in memory."""

    __slots__ = ("came_ms", "doubt", "known", "number", "recent", "said")

    def __init__(self, number: int, said: SensorSaid, known: Known, doubt: Doubt | None) -> None:
        self.number = number
        self.said = said
        self.known = known
        self.doubt = doubt
        self.came_ms = known.at_ms
        """How its last reading was dated: one with the same date is the next of that moment."""
        self.recent: deque[tuple[int, float]] = deque(maxlen=STEADY_MAX)
        """When it said what, as far as it is believed and its values may jump."""

    def state(self) -> tuple[Known, Doubt | None, list[tuple[int, float]], int]:
        """Return what a reading changes, for `put_back`."""
        return self.known, self.doubt, list(self.recent), self.came_ms

    def put_back(self, state: tuple[Known, Doubt | None, list[tuple[int, float]], int]) -> None:
        """Be as before readings that could not be kept: they will come again."""
        self.known, self.doubt, recent, self.came_ms = state
        self.recent = deque(recent, maxlen=STEADY_MAX)

    def note(self, at_ms: int, value: float) -> None:
        """Remember a value that is believed."""
        if QUANTITIES[self.said.quantity].rate is None:
            while self.recent and self.recent[0][0] <= at_ms - STEADY_S * 1000:
                self.recent.popleft()
            self.recent.append((at_ms, value))


class Sensors:
    """All sensors that this home listens to.

    Args:
        path: the file of their series; None keeps them in memory.
    """

    def __init__(self, path: Path | None, clock: Clock) -> None:
        self._store = (
            SeriesStore(path) if path is None else read_or_begin(path, lambda: _opened(path))
        )
        self._use = StoreAccess(path).do
        self._clock = clock
        self._held: dict[str, _Held] = {}
        for name, (number, raw) in self._store.sensors().items():
            said = _read_said(raw)
            if said is not None and said.quantity in QUANTITIES:  # or a later passby has kept it
                self._held[name] = self._remembered(number, said)
        self._names = {one.said.own_id: name for name, one in self._held.items() if one.said.own_id}
        """By their own ids: a sensor keeps the name under which it was first listened to."""
        self._found: OrderedDict[str, FoundSensor] = OrderedDict()
        self._heard: dict[str, SensorReading] = {}
        """What those have said last: it counts once the person listens to one."""
        self.on_value = Callbacks[Callable[[SensorNow], None]]()
        """Called with each sensor that has said something new, believed or not."""

    def _remembered(self, number: int, said: SensorSaid) -> _Held:
        last = self._store.last(number, 100)
        # A sensor that is stuck says the last value that is known, however long it has done so.
        believed = next((one for one in last if one.doubt in (None, Doubt.FROZEN)), None)
        known = Known() if believed is None else Known(believed.at_ms, believed.value)
        since_ms = known.at_ms
        if known.value is not None and QUANTITIES[said.quantity].is_alive:
            since_ms = self._store.same_since(number, known.value)
        signed = next((one for one in last if one.proof), None)
        counter = None
        if signed is not None and signed.proof:
            counter = read_signed("", signed.proof, 0).counter
        known = known._replace(since_ms=since_ms, counter=counter)
        doubt = Doubt(last[0].doubt) if last and last[0].doubt else None
        held = _Held(number, said, known, doubt)
        for one in reversed(last):
            if one.doubt is None:
                held.note(one.at_ms, one.value)
        return held

    def close(self) -> None:
        self._store.close()

    def now_ms(self) -> int:
        """Return the time by which readings are judged, Unix milliseconds."""
        return self._clock()

    # --- what sources bring ------------------------------------------------------------------

    def _named(self, told: _Named) -> _Named:
        """Return what a source tells under the name that its sensor has here.

        A device that was renamed is still the same, and another that gets its name is not.
        """
        if not told.own_id:
            return told
        name, held = self._names.get(told.own_id), self._held.get(told.sensor)
        if name is None and held is not None and held.said.own_id:
            name = f"{told.sensor[: SENSOR_NAME_MAX - len(told.own_id) - 1]} {told.own_id}"
        if name is None or name == told.sensor:
            return told
        self._found.pop(told.sensor, None)  # its values may have come before it said who it is
        self._heard.pop(told.sensor, None)
        return msgspec.structs.replace(told, sensor=name)

    def find(self, sensors: Iterable[FoundSensor]) -> None:
        """Remember sensors that a source tells of, to offer them to the person."""
        for one in map(self._named, sensors):
            before = self._found.get(one.sensor)
            if before is not None and one.value is None:
                one = msgspec.structs.replace(one, value=before.value)  # noqa: PLW2901  # announced again
            self._found[one.sensor] = one
            self._found.move_to_end(one.sensor)
            if len(self._found) > FOUND_SENSORS_MAX:
                self._heard.pop(self._found.popitem(last=False)[0], None)

    async def take(self, readings: Sequence[SensorReading]) -> None:
        """Keep readings; they are on disk when this returns.

        Those of sensors that nobody has asked for are only remembered as found.

        Raises:
            LocalError: the disk; nothing is kept then.
        """
        await self._learn_ids(readings)
        now_ms, kept, heard = self._clock(), list[KeptReading](), dict[str, _Held]()
        before = {}
        for reading in map(self._named, readings):
            held = self._held.get(reading.sensor)
            if held is None:
                self._notice(reading)
            elif reading.at_ms is None and held.known.value is not None:
                continue  # of unknown age, and something newer may be known
            else:
                if reading.sensor not in heard:
                    heard[reading.sensor], before[reading.sensor] = held, held.state()
                if (judged := self._judge(held, reading, now_ms)) is not None:
                    kept.append(judged)
        if kept:
            try:
                await self._use(lambda: self._store.add(kept))
            except LocalError:
                for name, held in heard.items():
                    held.put_back(before[name])
                raise
        for name, held in heard.items():
            now = self._now(name, held)
            for tell in self.on_value:
                tell(now)

    async def _learn_ids(self, readings: Sequence[SensorReading]) -> None:
        """Keep the own id of each sensor that was listened to before it announced one."""
        for one in readings:
            held = self._held.get(one.sensor) if one.own_id else None
            if held is not None and not held.said.own_id and one.own_id not in self._names:
                await self._say(one.sensor, msgspec.structs.replace(held.said, own_id=one.own_id))

    async def take_positions(self, fixes: Sequence[PositionFix]) -> None:
        """Keep where something was, of sensors that the person listens to.

        One whose time nobody knows, or that is not exact, says nothing about a way.

        Raises:
            LocalError: the disk; nothing is kept then.
        """
        now_ms, step_ms = self._clock(), POSITIONS_EVERY_S * 1000
        kept: list[KeptPosition] = []
        for fix in fixes:
            held = self._held.get(fix.sensor)
            is_dated = fix.at_ms is not None and (
                now_ms - POSITIONS_KEPT_S * 1000 < fix.at_ms <= now_ms + AHEAD_MAX_S * 1000
            )
            if held is not None and is_dated and (fix.accuracy_m or 0) <= FIX_WITHIN_M:
                assert fix.at_ms is not None
                at_ms = fix.at_ms - fix.at_ms % step_ms
                kept.append(KeptPosition(held.number, at_ms, fix.latitude, fix.longitude))
        if kept:
            await self._use(lambda: self._store.add_positions(kept))
        exact = [
            SensorReading(
                sensor=fix.sensor, quantity="position", value=fix.accuracy_m or 0, at_ms=fix.at_ms
            )
            for fix in fixes
        ]
        await self.take(exact)

    async def tracks(self) -> list[list[tuple[float, float, int]]]:
        """Return where each sensor was: latitude, longitude and Unix milliseconds, oldest first."""
        numbers = [held.number for held in self._held.values() if held.said.quantity == "position"]
        found = await self._use(lambda: [self._store.positions(number) for number in numbers])
        return [[(one.latitude, one.longitude, one.at_ms) for one in track] for track in found]

    async def forget_positions(self) -> None:
        """Erase where all sensors were."""
        before_ms = self._clock() + AHEAD_MAX_S * 1000 + 1
        await self._use(lambda: self._store.let_go_positions(before_ms))

    def _notice(self, reading: SensorReading) -> None:
        known = self._found.get(reading.sensor)
        if known is not None:
            # In its place: whoever speaks most is no news.
            self._found[reading.sensor] = msgspec.structs.replace(known, value=reading.value)
        else:
            quantity = reading.quantity or quantity_of(reading.unit)
            found = FoundSensor(
                sensor=reading.sensor,
                name=reading.name or called(reading.sensor),
                quantity=quantity if quantity in QUANTITIES else "",
                unit=reading.unit,
                value=reading.value,
                own_id=reading.own_id,
            )
            self.find((found,))
        self._heard[reading.sensor] = reading

    def _judge(self, held: _Held, reading: SensorReading, now_ms: int) -> KeptReading | None:
        """Return a reading as it is kept; None for one that is known already.

        A broker sends again what it was not told to be stored, as after a stop of the node.
        """
        quantity = held.said.quantity
        if held.known.at_ms > now_ms + AHEAD_MAX_S * 1000:
            # This machine's clock was wrong: by what is dated so, all that comes would be old.
            held.known = Known(counter=held.known.counter)
            held.recent.clear()
            held.came_ms = 0
        value = converted(reading.value, reading.unit, quantity)
        # A value of unknown age may be years old: it is shown, and never says anything about now.
        at_ms = reading.at_ms if reading.at_ms is not None else now_ms - STALE_S * 1000 - 1
        if reading.counter is not None and reading.counter == held.known.counter:
            held.doubt = None if held.doubt is Doubt.REPLAY else held.doubt
            return None
        if held.came_ms <= at_ms <= held.known.at_ms and value != held.known.value:
            at_ms = held.known.at_ms + 1
        held.came_ms = max(held.came_ms, min(reading.at_ms or 0, now_ms))
        if at_ms < now_ms - RAW_KEPT_S * 1000:
            # It is shown, if nothing newer is known. Kept it would be let go soon, and then count
            # once more whenever a file or a broker tells it again.
            if held.known.value is None and value is not None:
                held.known = after(held.known, value, at_ms, reading.counter, None)
            return None
        doubt = doubt_of(held.known, quantity, value, at_ms, reading.counter, now_ms)
        if held.said.key is not None and reading.signed_by != held.said.key:
            doubt = Doubt.UNSIGNED
        said = reading.value if value is None else value
        if doubt is None and at_ms > held.known.at_ms:
            held.note(at_ms, said)
        held.known = after(held.known, said, at_ms, reading.counter, doubt)
        held.doubt = doubt
        return KeptReading(held.number, at_ms, said, doubt, reading.proof or None)

    # --- what the person says ----------------------------------------------------------------

    def found(self) -> Iterator[FoundSensor]:
        """Yield the sensors that were heard of and are not listened to, the newest first."""
        every = reversed(self._found.values())
        return (
            one for one in every if one.sensor not in self._held and one.own_id not in self._names
        )

    async def listen(self, sensor: str, said: SensorSaid) -> SensorNow:
        """Listen to a sensor from now on, or change what is said of it.

        What it said last counts already. Where it measures something else than was thought, what
        it said before is erased.
        """
        if said.quantity not in QUANTITIES:
            raise UsageError(
                _("Nothing is known that is called {name}.", name=said.quantity or "?"),
                _("What can be measured: {all}.", all=", ".join(QUANTITIES)),
            )
        held = self._held.get(sensor)
        if held is None and len(self._held) >= SENSORS_MAX:
            raise RefusedError(_("A home has at most {most} sensors.", most=SENSORS_MAX))
        before = self._found.get(sensor) if held is None else held.said
        if before is not None and self._names.get(before.own_id, sensor) == sensor:
            said = msgspec.structs.replace(said, own_id=before.own_id)
        if held is not None and held.said.quantity != said.quantity:
            await self.forget(sensor)
        held = await self._say(sensor, said)
        if (last := self._heard.pop(sensor, None)) is not None:
            await self.take([last])
            held.recent.clear()  # shown until the next comes, which is not weighed against it
        return self._now(sensor, held)

    async def _say(self, sensor: str, said: SensorSaid) -> _Held:
        packed = msgspec.msgpack.encode(said)
        number = await self._use(lambda: self._store.say(sensor, packed))
        held = self._held.setdefault(sensor, _Held(number, said, Known(), None))
        held.said = said
        if said.own_id:
            self._names[said.own_id] = sensor
        return held

    async def forget(self, sensor: str) -> None:
        """Listen to a sensor no longer, and erase what it said."""
        held = self._of(sensor)
        await self._use(lambda: self._store.forget(held.number))
        del self._held[sensor]
        self._names.pop(held.said.own_id, None)

    # --- reading -------------------------------------------------------------------------------

    def every(self) -> Iterator[SensorNow]:
        return (self._now(name, held) for name, held in list(self._held.items()))

    def now(self, sensor: str) -> SensorNow:
        return self._now(sensor, self._of(sensor))

    async def series(self, sensor: str, from_ms: int, to_ms: int) -> list[Sum]:
        """Return what a sensor said between two times: some hundred sums, each of a time."""
        held, length_s = self._of(sensor), (to_ms - from_ms) // 1000
        span = MINUTE_S if length_s <= 6 * HOUR_S else HOUR_S if length_s <= 21 * DAY_S else DAY_S
        times = from_ms // 1000, to_ms // 1000
        return await self._use(lambda: self._store.sums(held.number, span, *times))

    async def proof(self, sensor: str) -> bytes | None:
        """Return the newest reading as its device has signed it; None if it signs nothing."""
        held = self._of(sensor)
        last = await self._use(lambda: self._store.last(held.number, 100))
        return next((one.proof for one in last if one.proof and one.doubt is None), None)

    async def run(self) -> None:
        """Let go of what is old, until cancelled."""
        while True:
            now_ms = self._clock()
            kept = {0: RAW_KEPT_S, MINUTE_S: MINUTES_KEPT_S, HOUR_S: HOURS_KEPT_S}
            before = {span: now_ms - kept_s * 1000 for span, kept_s in kept.items()}
            await self._use(partial(self._store.let_go, before))
            await self._use(partial(self._store.shrink, SERIES_BYTES_MAX))
            gone_ms = now_ms - POSITIONS_KEPT_S * 1000
            await self._use(partial(self._store.let_go_positions, gone_ms))
            await trio.sleep(_TIDY_EVERY_S)

    def _of(self, sensor: str) -> _Held:
        held = self._held.get(sensor)
        if held is None:
            raise RefusedError(
                _("There is no sensor {name}.", name=sensor), "`passby sensor list` shows them."
            )
        return held

    def _now(self, name: str, held: _Held) -> SensorNow:
        known = held.known
        # Dated far ahead it is from a time when this machine's clock was wrong.
        is_stale = not -AHEAD_MAX_S * 1000 <= self._clock() - known.at_ms <= STALE_S * 1000
        # One that it has said, and of two the higher: one wrong reading buys nothing.
        steady = median_high(value for _, value in held.recent) if held.recent else known.value
        said_ms = max((at for at, value in held.recent if value == steady), default=known.at_ms)
        latest = known.value, known.at_ms, held.doubt
        return SensorNow(name, held.number, held.said, *latest, is_stale, steady, said_ms)
