"""Sensor sources, sensor settings and rule drafts survive a device change."""

from __future__ import annotations

from pathlib import Path

import msgspec
import pytest
from tests.ledger.authors import NOW_MS
from tests.private_state import stored_json

from passby.node.features.sensors.reading_types import SensorReading
from passby.node.features.sensors.registry import Sensors, SensorSettings
from passby.node.home.backup import Backup
from passby.node.home.config import Config
from passby.node.home.database_export import write_sensors
from passby.node.home.initialize import create_home
from passby.protocol.errors import RemoteError
from passby.protocol.keys import root_from_words

SHELF = SensorSettings(title="Shelf", quantity="level", thing=bytes(32), key=b"k" * 32)


async def test_sensors_are_restored_from_a_backup_taken_while_they_are_in_use(
    tmp_path: Path,
) -> None:
    home, words = create_home(
        tmp_path / "home", Config(name="Anna", cell="881969c9b7fffff"), now_ms=NOW_MS
    )
    root = root_from_words(words)
    home.sources_path.write_text("[]")
    home.drafts_path.write_text("{}")
    sensors = Sensors(home.series_path, lambda: NOW_MS)
    await sensors.listen("s", SensorSettings(title="Door", quantity="temperature"))
    await sensors.listen("s", SHELF)
    backup = Backup.open(Backup.of(home, (), NOW_MS).seal(), root)
    sensors.close()
    again, _ = backup.restore(tmp_path / "again", root, NOW_MS)
    assert (stored_json(again.sources_path), stored_json(again.drafts_path)) == ([], {})
    sensors = Sensors(again.series_path, lambda: NOW_MS)
    (found,) = sensors.every()
    assert (found.name, found.said, found.value) == ("s", SHELF, None)
    await sensors.take([SensorReading(sensor="s", value=1, unit="%", at_ms=NOW_MS)])
    sensors.close()


async def test_restoring_sensors_rejects_a_malformed_export_and_skips_invalid_settings(
    tmp_path: Path,
) -> None:
    path = tmp_path / "series.db"
    with pytest.raises(RemoteError):
        write_sensors(path, b"no sensors")
    assert not path.exists()
    later = msgspec.msgpack.encode(SensorSettings(title="Later", quantity="unheard of"))
    said = {"a": b"\xff", "b": later, "c": msgspec.msgpack.encode(SHELF)}
    write_sensors(path, msgspec.msgpack.encode(said))
    sensors = Sensors(path, lambda: NOW_MS)
    assert [one.name for one in sensors.every()] == ["c"]
    sensors.close()
