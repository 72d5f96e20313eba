"""A car asked live, by an ELM327 adapter on a serial line or in a network."""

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
"""How often a car is asked what it measures."""
CAR_AWAY_S: Final = 60
"""How long a car is left alone that does not answer: asking keeps its battery awake."""
CAR_ANSWER_S: Final = 10
"""How long an answer may take; finding out how a car speaks takes the longest."""
CAR_ANSWER_MAX: Final = 4096
"""Bytes of an answer: what a dozen control units say at once."""

# What an ELM327 adapter answers, and what a car says by it (ELM327 data sheet; SAE J1979).
#
#     010D          asks for the speed; ends with a carriage return
#     41 0D 32      the answer: 40 more than what was asked, the number of the value, the value
#     >             the adapter waits
#
# Before an answer there may be an echo of what was asked and SEARCHING...; zero bytes come in
# between and mean nothing. A long answer comes in parts, after its length in hexadecimal digits:
#
#     00A           ten bytes
#     0: 41 0D 32 0C 1A F8
#     1: 05 7B 2F 80
#
# Several control units may answer, each with a line of its own.

PROMPT: Final = b">"
SETTINGS: Final = ("ATZ", "ATE0", "ATL0", "ATH0", "ATSP0")
"""Begin anew; no echo, no line feeds, no headers; find out how the car speaks."""
_ANSWER: Final = 0x40
_CURRENT: Final = 0x01
"""The service that tells what is measured now."""
_LENGTH: Final = re.compile(r"[0-9A-F]{3}")
_PART: Final = re.compile(r"([0-9A-F]):(.*)")
_MEANS_NOTHING: Final = re.compile(r"SEARCHING\.*|BUS INIT: ?(\.*OK)?|OK|STOPPED")
_FAULTS: Final = re.compile(
    r"NO DATA|\?|UNABLE TO CONNECT|.*ERROR.*|BUS BUSY|BUFFER FULL|FB ERROR|LV RESET|ACT ALERT"
    r"|LP ALERT|ERR\d+|<RX ERROR"
)


class CarValue(NamedTuple):
    """A value that a car may know: how many bytes it has, and what they mean."""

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
"""Each of these tells which of the next 32 values a car knows, as bits."""


class ElmAnswer(NamedTuple):
    """What came before the prompt: messages of the car, and what the adapter says in their place.

    `fault` is "" if nothing went wrong.
    """

    messages: tuple[bytes, ...]
    fault: str


def read_answer(raw: bytes, asked: str) -> ElmAnswer:
    """Return what an adapter has answered.

    Args:
        raw: all bytes up to the prompt.
        asked: what it was asked, which it may repeat.
    """
    text = raw.replace(b"\0", b"").decode("ascii", "replace").upper()
    messages: list[bytes] = []
    parts, length, fault = bytearray(), 0, ""
    for line in re.split(r"[\r\n]+", text):
        # The first answer may stand behind what was searched for.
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
                # The last part is filled up, and that says nothing.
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
    """Return the numbers of the values that a car knows, of the 32 behind `asked`."""
    return {
        asked + 1 + bit
        for message in messages
        if message[:2] == bytes((_CURRENT + _ANSWER, asked)) and len(message) >= 6
        for bit in range(32)
        if message[2 + bit // 8] >> (7 - bit % 8) & 1
    }


def readings_in(source: str, messages: tuple[bytes, ...], at_ms: int) -> Iterator[SensorReading]:
    """Yield what a car has measured; of several control units the first counts.

    Args:
        source: what the sensors are called: `source`#speed.
        messages: the car's; one may hold several values.
        at_ms: when they came.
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
"""On which adapters with Wi-Fi answer."""
SETTLED_S: Final = 0.3
"""An adapter that has begun anew and is silent for so long waits for its next command."""
log = logging.getLogger(__name__)


class AdapterAddress(msgspec.Struct, frozen=True, kw_only=True):
    """Where an adapter is: a serial device, or a host with its port."""

    device: str = ""
    host: str = ""
    port: int = ADAPTER_PORT

    @property
    def name(self) -> str:
        """What its sensors belong to."""
        return f"elm327/{self.host or self.device.rpartition('/')[2]}"


class CarAdapter:
    """Asks a car for as long as `run` runs.

    Args:
        take: stores what the car says.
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
        """Why nothing comes; None while the car answers."""

    async def run(self) -> None:
        """Ask until cancelled; an adapter or a car that is away is tried again later."""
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
        """Ask for all that the car knows, until it falls silent."""
        await self._ask(link, SETTINGS[0])
        with trio.move_on_after(SETTLED_S):
            while await link.receive_some():
                pass  # what it had still to say to whoever asked before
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
                break  # it knows none beyond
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
        """Return what the adapter answers.

        Raises:
            trio.TooSlowError: nothing, within CAR_ANSWER_S.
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
    """Return a line to the adapter.

    Raises:
        OSError: there is none.
        trio.TooSlowError: it does not answer.
    """
    if address.host:
        with trio.fail_after(CAR_ANSWER_S):
            return await trio.open_tcp_stream(address.host, address.port)
    return trio.lowlevel.FdStream(await trio.to_thread.run_sync(_open_serial, address.device))


def _open_serial(device: str) -> int:
    """Return a serial line that takes bytes as they are.

    Raises:
        OSError: there is none.
    """
    import termios
    import tty

    line = os.open(device, os.O_RDWR | os.O_NOCTTY | os.O_NONBLOCK)
    try:
        tty.setraw(line, termios.TCSANOW)
        settings = termios.tcgetattr(line)
        # Adapters on a wire speak so fast; one by Bluetooth takes any speed.
        settings[4] = settings[5] = termios.B38400
        termios.tcsetattr(line, termios.TCSANOW, settings)
    except termios.error as error:
        os.close(line)
        raise OSError(*error.args) from error
    return line
