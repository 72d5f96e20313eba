"""Migration of a sensor database from before sensors had device ids."""

from __future__ import annotations

import shutil
from contextlib import closing
from pathlib import Path

from passby.node.features.sensors.reading_types import SensorReading
from passby.node.features.sensors.registry import Sensors, SensorSettings

FORMER = Path(__file__).parents[3] / "ledger" / "schemas" / "series.1.db"
NOW_MS = 1_800_000_000_000
JAR = "zigbee2mqtt/jar#level"


async def test_a_migrated_sensor_keeps_its_item_and_readings_and_acquires_a_device_id(
    tmp_path: Path,
) -> None:
    path = Path(shutil.copy(FORMER, tmp_path / "series.db"))
    with closing(Sensors(path, lambda: NOW_MS)) as sensors:
        assert sensors.now(JAR).value == 80
        await sensors.take([SensorReading(sensor=JAR, value=79, at_ms=NOW_MS, own_id="01")])
    with closing(Sensors(path, lambda: NOW_MS + 60_000)) as sensors:
        renamed = SensorReading(sensor="pantry", value=78, at_ms=NOW_MS + 60_000, own_id="01")
        await sensors.take([renamed])
        (jar,) = sensors.every()
        said = SensorSettings(title="Jar", quantity="level", thing=bytes(range(32)), own_id="01")
        assert (jar.said, jar.value) == (said, 78)
        series = await sensors.series(JAR, NOW_MS - 3_600_000, NOW_MS + 3_600_000)
        assert max(one.high for one in series) == 80
