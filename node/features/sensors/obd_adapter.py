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
from passby.node.features.sensors.reading_types import SensorReading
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
_RESPONSE_OFFSET: Final = 0x40
_SERVICE_CURRENT_DATA: Final = 0x01
"""The OBD-II service that returns current data."""
_LENGTH: Final = re.compile(r"[0-9A-F]{3}")
_FRAME: Final = re.compile(r"([0-9A-F]):(.*)")
_STATUS_LINE: Final = re.compile(r"SEARCHING\.*|BUS INIT: ?(\.*OK)?|OK|STOPPED")
_ERROR_LINE: Final = re.compile(
    r"NO DATA|\?|UNABLE TO CONNECT|.*ERROR.*|BUS BUSY|BUFFER FULL|FB ERROR|LV RESET|ACT ALERT"
    r"|LP ALERT|ERR\d+|<RX ERROR"
)


class CarValue(NamedTuple):
    """An OBD-II parameter: its key in `CAR_QUANTITIES`, its length in bytes and its decoder."""

    key: str
    length: int
    read: Callable[[bytes], float]


def _unsigned(data: bytes) -> float:
    return int.from_bytes(data, "big")


CAR_VALUES: Final[dict[int, CarValue]] = {
    0x05: CarValue("coolant", 1, lambda data: data[0] - 40),
    0x0C: CarValue("revolutions", 2, lambda data: _unsigned(data) / 4),
    0x0D: CarValue("speed", 1, _unsigned),
    0x2F: CarValue("fuel", 1, lambda data: data[0] * 100 / 255),
    0x31: CarValue("since_reset", 2, _unsigned),
    0xA6: CarValue("odometer", 4, lambda data: _unsigned(data) / 10),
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
    frames, length, fault = bytearray(), 0, ""
    for line in re.split(r"[\r\n]+", text):
        # The first response may follow SEARCHING... on the same line.
        text_line = re.sub(r"^SEARCHING\.*", "", line.strip())
        compact = text_line.replace(" ", "")
        if not compact or compact == asked or _STATUS_LINE.fullmatch(text_line):
            continue
        if _ERROR_LINE.fullmatch(text_line):
            fault = fault or text_line
        elif _LENGTH.fullmatch(compact):
            length, frames = int(compact, 16), bytearray()
        elif (frame := _FRAME.fullmatch(compact)) is not None:
            frames += _parse_hex(frame[2])
            if length and len(frames) >= length:
                # Drop the padding of the last frame.
                messages.append(bytes(frames[:length]))
                length = 0
        elif message := _parse_hex(compact):
            messages.append(message)
    return ElmAnswer(tuple(messages), fault)


def _parse_hex(text: str) -> bytes:
    try:
        return bytes.fromhex(text)
    except ValueError:
        return b""


def known_values(messages: tuple[bytes, ...], asked: int) -> set[int]:
    """Decode the car's bitmap of supported PIDs, which covers the 32 PIDs after `asked`."""
    return {
        asked + 1 + bit
        for message in messages
        if message[:2] == bytes((_SERVICE_CURRENT_DATA + _RESPONSE_OFFSET, asked))
        and len(message) >= 6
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
    seen_pids: set[int] = set()
    for message in messages:
        if message[:1] != bytes((_SERVICE_CURRENT_DATA + _RESPONSE_OFFSET,)):
            continue
        offset = 1
        while offset < len(message) and (parameter := CAR_VALUES.get(message[offset])) is not None:
            data = message[offset + 1 : offset + 1 + parameter.length]
            if len(data) == parameter.length and message[offset] not in seen_pids:
                seen_pids.add(message[offset])
                spec = CAR_QUANTITIES[parameter.key]
                yield SensorReading(
                    sensor=f"{source}#{parameter.key}",
                    name=car_title(parameter.key),
                    quantity=spec.quantity,
                    value=round(parameter.read(data), 1),
                    unit=spec.unit,
                    at_ms=at_ms,
                )
            offset += 1 + parameter.length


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
        self._store_readings = take
        self._clock = clock
        self._buffer = bytearray()
        self.fault: str | None = _("not connected yet")
        """The reason why no readings arrive, or None while the car is responding."""

    async def run(self) -> None:
        """Poll the car until cancelled, retrying later if the adapter or the car is unreachable."""
        while True:
            try:
                async with await _connect(self._address) as stream:
                    await self._poll(stream)
            except (OSError, LocalError, trio.BrokenResourceError) as error:
                self.fault = (
                    getattr(error, "strerror", None) or str(error) or _("the connection was lost")
                )
            except trio.TooSlowError:
                self.fault = _("the adapter isn't responding")
            log.info("%s is away: %s", self._address.name, self.fault)
            await trio.sleep(CAR_AWAY_S)

    async def _poll(self, stream: trio.abc.Stream) -> None:
        """Set up the adapter, then poll all supported PIDs until the car stops responding."""
        await self._send_command(stream, SETTINGS[0])
        with trio.move_on_after(SETTLED_S):
            while await stream.receive_some():
                pass  # discard output left over from an earlier session
        self._buffer.clear()
        for setting in SETTINGS[1:]:
            await self._send_command(stream, setting)
        supported: set[int] = set()
        for bitmap_pid in KNOWN_FROM:
            response = await self._send_command(stream, f"01{bitmap_pid:02X}")
            supported |= known_values(response.messages, bitmap_pid)
            if bitmap_pid + 0x20 not in supported:
                if not supported:
                    self.fault = response.fault or _("the car isn't responding")
                    return
                break  # the car supports no higher PIDs
        pids = sorted(CAR_VALUES.keys() & supported)
        while True:
            readings: list[SensorReading] = []
            for pid in pids:
                response = await self._send_command(stream, f"01{pid:02X}")
                readings += readings_in(self._address.name, response.messages, self._clock())
            if not readings:
                self.fault = _("the car isn't responding")
                return
            await self._store_readings(readings)
            self.fault = None
            await trio.sleep(CAR_ASK_S)

    async def _send_command(self, stream: trio.abc.Stream, command: str) -> ElmAnswer:
        """Send a command to the adapter and return its parsed response.

        Raises:
            trio.TooSlowError: no complete response arrived within `CAR_ANSWER_S`.
            trio.BrokenResourceError: the connection ended or the response is too long.
        """
        with trio.fail_after(CAR_ANSWER_S):
            await stream.send_all(command.encode() + b"\r")
            while PROMPT not in self._buffer:
                data = await stream.receive_some()
                if not data or len(self._buffer) > CAR_ANSWER_MAX:
                    raise trio.BrokenResourceError
                self._buffer += data
        response, _, rest = bytes(self._buffer).partition(PROMPT)
        self._buffer[:] = rest
        return read_answer(response, command)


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

    fd = os.open(device, os.O_RDWR | os.O_NOCTTY | os.O_NONBLOCK)
    try:
        tty.setraw(fd, termios.TCSANOW)
        settings = termios.tcgetattr(fd)
        # Wired adapters use this baud rate. Bluetooth adapters accept any.
        settings[4] = settings[5] = termios.B38400
        termios.tcsetattr(fd, termios.TCSANOW, settings)
    except termios.error as error:
        os.close(fd)
        raise OSError(*error.args) from error
    return fd
