"""Polls a car's OBD-II values through an ELM327 adapter on a serial port or over TCP."""

from __future__ import annotations

import logging
import os
import re
from collections.abc import Awaitable, Callable, Iterator, Sequence
from typing import Final, NamedTuple

import msgspec
import trio

from passby.node.clock import Clock
from passby.node.features.sensors.obd_logs import CAR_QUANTITIES, car_title
from passby.node.features.sensors.value_parsing import SensorReading
from passby.protocol.errors import LocalError
from passby.protocol.i18n import gettext as _

CAR_ASK_S: Final = 10
"""Seconds between polls of a car's OBD-II values."""
CAR_AWAY_S: Final = 60
"""Seconds to wait before retrying a car that does not respond.

Polling keeps the car's electronics awake, which drains its battery.
"""
CAR_ANSWER_S: Final = 10
"""Timeout for one adapter response, in seconds. Protocol detection takes the longest."""
CAR_ANSWER_MAX: Final = 4096
"""Maximum size of one adapter response in bytes, enough for a dozen control units."""

# The ELM327 protocol and OBD-II responses (ELM327 data sheet; SAE J1979).
#
#     010D          requests the speed, terminated by a carriage return
#     41 0D 32      the response: the service number plus 0x40, the PID, the value
#     >             the prompt: the adapter is ready for the next command
#
# A response may be preceded by an echo of the command and by SEARCHING..., and may contain zero
# bytes, which are ignored. A long response is split into frames, preceded by its length in hex:
#
#     00A           ten bytes
#     0: 41 0D 32 0C 1A F8
#     1: 05 7B 2F 80
#
# Several control units may respond, each on its own line.

PROMPT: Final = b">"
SETTINGS: Final = ("ATZ", "ATE0", "ATL0", "ATH0", "ATSP0")
"""ELM327 setup commands: reset, no echo, no line feeds, no headers, detect the protocol."""
_ANSWER: Final = 0x40
_CURRENT: Final = 0x01
"""The OBD-II service that returns current data."""
_LENGTH: Final = re.compile(r"[0-9A-F]{3}")
_PART: Final = re.compile(r"([0-9A-F]):(.*)")
_MEANS_NOTHING: Final = re.compile(r"SEARCHING\.*|BUS INIT: ?(\.*OK)?|OK|STOPPED")
_FAULTS: Final = re.compile(
    r"NO DATA|\?|UNABLE TO CONNECT|.*ERROR.*|BUS BUSY|BUFFER FULL|FB ERROR|LV RESET|ACT ALERT"
    r"|LP ALERT|ERR\d+|<RX ERROR"
)


class CarValue(NamedTuple):
    """An OBD-II parameter: its key in `CAR_QUANTITIES`, its length in bytes and its decoder."""

    key: str
    length: int
    read: Callable[[bytes], float]


def _whole(data: bytes) -> float:
    return int.from_bytes(data, "big")


CAR_VALUES: Final[dict[int, CarValue]] = {
    0x05: CarValue("coolant", 1, lambda data: data[0] - 40),
    0x0C: CarValue("revolutions", 2, lambda data: _whole(data) / 4),
    0x0D: CarValue("speed", 1, _whole),
    0x2F: CarValue("fuel", 1, lambda data: data[0] * 100 / 255),
    0x31: CarValue("since_reset", 2, _whole),
    0xA6: CarValue("odometer", 4, lambda data: _whole(data) / 10),
}
KNOWN_FROM: Final = tuple(range(0x00, 0xA1, 0x20))
"""The OBD-II PIDs that each return a bitmap of which of the next 32 PIDs a car supports."""


class ElmAnswer(NamedTuple):
    """A parsed ELM327 response: the car's messages, and any error from the adapter.

    `fault` is "" if there was no error.
    """

    messages: tuple[bytes, ...]
    fault: str


def read_answer(raw: bytes, asked: str) -> ElmAnswer:
    """Parse an ELM327 adapter's response, reassembling multi-frame messages.

    Args:
        raw: all bytes up to the prompt.
        asked: the command that was sent, which the adapter may echo.
    """
    text = raw.replace(b"\0", b"").decode("ascii", "replace").upper()
    messages: list[bytes] = []
    parts, length, fault = bytearray(), 0, ""
    for line in re.split(r"[\r\n]+", text):
        # The first response may follow SEARCHING... on the same line.
        told = re.sub(r"^SEARCHING\.*", "", line.strip())
        joined = told.replace(" ", "")
        if not joined or joined == asked or _MEANS_NOTHING.fullmatch(told):
            continue
        if _FAULTS.fullmatch(told):
            fault = fault or told
        elif _LENGTH.fullmatch(joined):
            length, parts = int(joined, 16), bytearray()
        elif (part := _PART.fullmatch(joined)) is not None:
            parts += _bytes_in(part[2])
            if length and len(parts) >= length:
                # Drop the padding of the last frame.
                messages.append(bytes(parts[:length]))
                length = 0
        elif found := _bytes_in(joined):
            messages.append(found)
    return ElmAnswer(tuple(messages), fault)


def _bytes_in(text: str) -> bytes:
    try:
        return bytes.fromhex(text)
    except ValueError:
        return b""


def known_values(messages: tuple[bytes, ...], asked: int) -> set[int]:
    """Decode the car's bitmap of supported PIDs, which covers the 32 PIDs after `asked`."""
    return {
        asked + 1 + bit
        for message in messages
        if message[:2] == bytes((_CURRENT + _ANSWER, asked)) and len(message) >= 6
        for bit in range(32)
        if message[2 + bit // 8] >> (7 - bit % 8) & 1
    }


def readings_in(source: str, messages: tuple[bytes, ...], at_ms: int) -> Iterator[SensorReading]:
    """Decode OBD-II messages into readings. If several control units respond, the first wins.

    Args:
        source: the prefix of the sensor names, as in `source`#speed.
        messages: the car's messages, each of which may hold several values.
        at_ms: the time at which they were received, in Unix milliseconds.
    """
    seen: set[int] = set()
    for message in messages:
        if message[:1] != bytes((_CURRENT + _ANSWER,)):
            continue
        at = 1
        while at < len(message) and (value := CAR_VALUES.get(message[at])) is not None:
            data = message[at + 1 : at + 1 + value.length]
            if len(data) == value.length and message[at] not in seen:
                seen.add(message[at])
                known = CAR_QUANTITIES[value.key]
                yield SensorReading(
                    sensor=f"{source}#{value.key}",
                    name=car_title(value.key),
                    quantity=known.quantity,
                    value=round(value.read(data), 1),
                    unit=known.unit,
                    at_ms=at_ms,
                )
            at += 1 + value.length


ADAPTER_PORT: Final = 35_000
"""Default TCP port of Wi-Fi ELM327 adapters."""
SETTLED_S: Final = 0.3
"""Seconds for which leftover output is discarded after resetting an adapter."""
log = logging.getLogger(__name__)


class AdapterAddress(msgspec.Struct, frozen=True, kw_only=True):
    """The address of an ELM327 adapter: either a serial device, or a host and port."""

    device: str = ""
    host: str = ""
    port: int = ADAPTER_PORT

    @property
    def name(self) -> str:
        """The prefix of the names of this adapter's sensors, such as "elm327/rfcomm0"."""
        return f"elm327/{self.host or self.device.rpartition('/')[2]}"


class CarAdapter:
    """Polls a car through an ELM327 adapter while `run` is running.

    Args:
        address: the adapter to connect to.
        take: the handler that stores the readings.
        clock: the source of the readings' timestamps.
    """

    def __init__(
        self,
        address: AdapterAddress,
        take: Callable[[Sequence[SensorReading]], Awaitable[None]],
        clock: Clock,
    ) -> None:
        self._address = address
        self._take = take
        self._clock = clock
        self._heard = bytearray()
        self.fault: str | None = _("not connected yet")
        """The reason why no readings arrive, or None while the car is responding."""

    async def run(self) -> None:
        """Poll the car until cancelled, retrying later if the adapter or the car is unreachable."""
        while True:
            try:
                async with await _connect(self._address) as link:
                    await self._ask_on(link)
            except (OSError, LocalError, trio.BrokenResourceError) as error:
                self.fault = (
                    getattr(error, "strerror", None) or str(error) or _("the connection has ended")
                )
            except trio.TooSlowError:
                self.fault = _("the adapter does not answer")
            log.info("%s is away: %s", self._address.name, self.fault)
            await trio.sleep(CAR_AWAY_S)

    async def _ask_on(self, link: trio.abc.Stream) -> None:
        """Set up the adapter, then poll all supported PIDs until the car stops responding."""
        await self._ask(link, SETTINGS[0])
        with trio.move_on_after(SETTLED_S):
            while await link.receive_some():
                pass  # discard output left over from an earlier session
        self._heard.clear()
        for setting in SETTINGS[1:]:
            await self._ask(link, setting)
        known: set[int] = set()
        for first in KNOWN_FROM:
            answer = await self._ask(link, f"01{first:02X}")
            known |= known_values(answer.messages, first)
            if first + 0x20 not in known:
                if not known:
                    self.fault = answer.fault or _("the car does not answer")
                    return
                break  # the car supports no higher PIDs
        wanted = sorted(CAR_VALUES.keys() & known)
        while True:
            readings: list[SensorReading] = []
            for number in wanted:
                answer = await self._ask(link, f"01{number:02X}")
                readings += readings_in(self._address.name, answer.messages, self._clock())
            if not readings:
                self.fault = _("the car does not answer")
                return
            await self._take(readings)
            self.fault = None
            await trio.sleep(CAR_ASK_S)

    async def _ask(self, link: trio.abc.Stream, asked: str) -> ElmAnswer:
        """Send a command to the adapter and return its parsed response.

        Raises:
            trio.TooSlowError: no complete response arrived within `CAR_ANSWER_S`.
            trio.BrokenResourceError: the connection ended or the response is too long.
        """
        with trio.fail_after(CAR_ANSWER_S):
            await link.send_all(asked.encode() + b"\r")
            while PROMPT not in self._heard:
                data = await link.receive_some()
                if not data or len(self._heard) > CAR_ANSWER_MAX:
                    raise trio.BrokenResourceError
                self._heard += data
        answer, _, rest = bytes(self._heard).partition(PROMPT)
        self._heard[:] = rest
        return read_answer(answer, asked)


async def _connect(address: AdapterAddress) -> trio.abc.Stream:
    """Open a TCP or serial stream to an ELM327 adapter.

    Raises:
        OSError: the adapter is unreachable.
        trio.TooSlowError: the TCP connection timed out.
    """
    if address.host:
        with trio.fail_after(CAR_ANSWER_S):
            return await trio.open_tcp_stream(address.host, address.port)
    return trio.lowlevel.FdStream(await trio.to_thread.run_sync(_open_serial, address.device))


def _open_serial(device: str) -> int:
    """Open a serial device in raw, non-blocking mode and return its file descriptor.

    Raises:
        OSError: the device cannot be opened or configured.
    """
    import termios
    import tty

    line = os.open(device, os.O_RDWR | os.O_NOCTTY | os.O_NONBLOCK)
    try:
        tty.setraw(line, termios.TCSANOW)
        settings = termios.tcgetattr(line)
        # Wired adapters use this baud rate. Bluetooth adapters accept any.
        settings[4] = settings[5] = termios.B38400
        termios.tcsetattr(line, termios.TCSANOW, settings)
    except termios.error as error:
        os.close(line)
        raise OSError(*error.args) from error
    return line
