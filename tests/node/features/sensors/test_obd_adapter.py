"""Car data from the logs of OBD apps and from a live adapter."""

from __future__ import annotations

import os
from collections.abc import Sequence
from functools import partial
from pathlib import Path

import pytest
import trio
from tests.node.features.rides.test_ride_planner import Passer
from tests.node.features.sensors.car_shapes import ANSWERS, LOGS, START_MS, ZONE, Log
from tests.node.networks import eventually

from passby.node.features.items.inventory import Inventory
from passby.node.features.sensors.file_sources import FollowedFiles
from passby.node.features.sensors.home_assistant import HomeAssistantPublisher
from passby.node.features.sensors.mqtt_message_parser import MessageParser
from passby.node.features.sensors.obd_adapter import (
    AdapterAddress,
    CarAdapter,
    read_answer,
    readings_in,
)
from passby.node.features.sensors.obd_logs import log_titles
from passby.node.features.sensors.quantities import Doubt
from passby.node.features.sensors.reading_types import NoReading, PositionFix, SensorReading
from passby.node.features.sensors.registry import Sensors, SensorSettings
from passby.node.features.sensors.sources import SensorSources


def read_log(folder: Path, log: Log) -> list[tuple[object, ...] | None]:
    """Poll a log file until it is exhausted, and return its readings."""
    (folder / log.file).write_text("\n".join([*log.lines, ""]))
    files, found = FollowedFiles(folder, MessageParser(ZONE), ZONE), []
    while (file := files.read_on(START_MS)) is not None:
        for told in files.told(file, START_MS):
            match told:
                case PositionFix():
                    found.append((told.latitude, told.longitude, told.at_ms))
                case SensorReading():
                    key = told.sensor.removeprefix(f"{folder.name}#")
                    found.append((key, told.value, told.unit, told.at_ms))
                case NoReading():
                    _, _, key = told.sensor.partition("#")
                    found.append((key, None) if key else None)
    return found


@pytest.mark.parametrize("log", LOGS, ids=lambda log: log.why)
def test_each_car_log_gives_its_expected_readings(tmp_path: Path, log: Log) -> None:
    # Undated readings are dropped, because the file is read again at each start.
    assert read_log(tmp_path, log) == [
        one for one in log.says if one is None or one[-1] or len(one) < 3
    ]


@pytest.mark.parametrize(
    ("asked", "raw", "says", "fault"), [one[1:] for one in ANSWERS], ids=[one[0] for one in ANSWERS]
)
def test_adapter_responses_are_parsed_according_to_the_data_sheet(
    asked: str, raw: bytes, says: list[tuple[str, float]], fault: str
) -> None:
    answer = read_answer(raw, asked)
    found = readings_in("car", answer.messages, 1)
    assert [(one.sensor.removeprefix("car#"), one.value) for one in found] == says
    assert answer.fault == fault


class MockAdapter:
    """A fake adapter in a car that reports speed, fuel level and odometer."""

    def __init__(self) -> None:
        self.is_on = True
        self.echoes = True

    def answer(self, asked: str) -> bytes:
        says = {
            "ATZ": "\r\rELM327 v1.5",
            "0100": "SEARCHING...\r41 00 00 08 00 01",
            "0120": "41 20 00 02 00 01",
            "0140": "41 40 00 00 00 01",
            "0160": "41 60 00 00 00 01",
            "0180": "41 80 00 00 00 01",
            "01A0": "41 A0 04 00 00 00",
            "010D": "41 0D 32",
            "012F": "41 2F 80",
            "01A6": "41 A6 00 02 4B 49",
        }
        echo = f"{asked}\r" if self.echoes else ""
        self.echoes = self.echoes and asked != "ATE0"
        if asked.startswith("01") and not self.is_on:
            return f"{echo}NO DATA\r\r>".encode()
        return (
            f"{echo}{says.get(asked, 'OK' if asked.startswith('AT') else 'NO DATA')}\r\r>".encode()
        )

    async def serve(self, link: trio.abc.Stream) -> None:
        await link.send_all(b">")  # a prompt left over from an earlier client
        heard = b""
        while data := await link.receive_some():
            heard += data
            while b"\r" in heard:
                asked, _, heard = heard.partition(b"\r")
                await link.send_all(self.answer(asked.decode()))


@pytest.mark.parametrize("line", ["serial", "network"])
async def test_speed_fuel_and_odometer_are_read_from_an_obd_adapter_over_serial_and_tcp(
    line: str,
) -> None:
    adapter, heard = MockAdapter(), list[SensorReading]()

    async def take(readings: Sequence[SensorReading]) -> None:
        heard.extend(readings)

    async with trio.open_nursery() as nursery:
        if line == "network":
            serve = partial(trio.serve_tcp, adapter.serve, 0, host="127.0.0.1")
            (listener,) = await nursery.start(serve)
            address = AdapterAddress(host="127.0.0.1", port=listener.socket.getsockname()[1])
        else:
            ours, theirs = os.openpty()
            address = AdapterAddress(device=os.ttyname(theirs))
            nursery.start_soon(adapter.serve, trio.lowlevel.FdStream(ours))
        car = CarAdapter(address, take, lambda: START_MS)
        nursery.start_soon(car.run)
        await eventually(lambda: len(heard) >= 3)
        assert car.fault is None
        nursery.cancel_scope.cancel()
    names = {one.sensor.removeprefix(f"{address.name}#"): one.value for one in heard}
    assert names == {"speed": 50, "fuel": 50.2, "odometer": 15034.5}


async def test_a_car_that_is_off_gives_no_readings_and_the_reason_is_reported() -> None:
    adapter = MockAdapter()
    adapter.is_on = False

    async def take(_readings: Sequence[SensorReading]) -> None:
        raise AssertionError

    async with trio.open_nursery() as nursery:
        serve = partial(trio.serve_tcp, adapter.serve, 0, host="127.0.0.1")
        (listener,) = await nursery.start(serve)
        port = listener.socket.getsockname()[1]
        car = CarAdapter(AdapterAddress(host="127.0.0.1", port=port), take, lambda: START_MS)
        nursery.start_soon(car.run)
        await eventually(lambda: car.fault == "NO DATA")
        nursery.cancel_scope.cancel()


@pytest.mark.slow
async def test_a_folder_of_drive_logs_is_read_in_sequence(tmp_path: Path) -> None:
    clock, folder = (lambda: START_MS + 3_600_000), tmp_path / "torqueLogs"
    (folder / "first").mkdir(parents=True)
    titles = "GPS Time, Device Time, Longitude, Latitude,Odometer(km)"
    first, second = folder / "first" / "trackLog.csv", folder / "second.csv"
    first.write_text(f"{titles}\n-,21-Nov-2026 19:17:41.000,4.9,52.4,15034\n")
    sensors = Sensors(None, clock)
    name = "torqueLogs#odometer"
    await sensors.listen(name, SensorSettings(title="Car", quantity="distance"))
    await sensors.listen("torqueLogs", SensorSettings(title="Car", quantity="position"))
    things = Inventory(None, Passer().participant.chains)
    shown = HomeAssistantPublisher("car", "Car", "1", things, sensors)
    sources = SensorSources(None, sensors, MessageParser(ZONE), clock, "car", ZONE, shown)
    async with trio.open_nursery() as nursery:
        sources.add(f"file:{folder}")
        nursery.start_soon(sources.run)
        await eventually(lambda: sensors.now(name).value == 15034)
        second.write_text(f"{titles}\n-,21-Nov-2026 19:27:41.000,4.91,52.41,15041\n")
        await eventually(lambda: sensors.now(name).value == 15041)
        with second.open("a") as log:
            log.write("-,21-Nov-2026 19:20:00.000,-,-,15036\n")  # out of order
            log.write("-,21-Nov-2026 19:27:51.000,-,-,99999\n")  # an impossible jump
        await eventually(lambda: sensors.now(name).doubt is Doubt.JUMP)
        assert sensors.now(name).value == 15041
        nursery.cancel_scope.cancel()
    assert [[point[:2] for point in track] for track in await sensors.tracks()] == [
        [(52.4, 4.9), (52.41, 4.91)]
    ]


def test_a_json_line_is_not_taken_for_a_log_header() -> None:
    assert log_titles('{"fuel level": 3, "speed": 5}') is None
    assert log_titles("18,2") is None
    assert log_titles("time,lat,lon") is not None


def values(files: FollowedFiles) -> list[float]:
    """Return the values that were added since the last poll."""
    file = files.read_on(START_MS)
    told = files.told(file, START_MS) if file is not None else ()
    return [one.value for one in told if isinstance(one, SensorReading)]


async def test_a_named_pipe_is_read_line_by_line(tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "scale")
    files = FollowedFiles(tmp_path / "scale", MessageParser(ZONE), ZONE)
    assert files.read_on(START_MS) is None
    with (tmp_path / "scale").open("w", buffering=1) as scale:
        scale.write('{"weight": 12}\n{"wei')
        scale.flush()
        assert values(files) == [12]
        scale.write('ght": 13}\n')
        assert values(files) == [13]
    files.close()
