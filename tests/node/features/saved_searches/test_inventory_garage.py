"""The garage lists the inventory's vehicles and appliances. An old `garage.json` is migrated."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import NoReturn

import pytest
import trio
from tests.node.features.saved_searches.virtual_homes import add_things, homes, restart

from passby.ledger.item_events_sqlite import ItemHistoryStore
from passby.node.home.backup import Backup
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.node.home.initialize import create_home
from passby.node.lab.simulate.random_trading import EPOCH_MS, VirtualHome
from passby.protocol.errors import LocalError
from passby.protocol.keys import root_from_words

SAMPLE = Path(__file__).with_name("data") / "garage.json"
"""A `garage.json` in the format of release 0.1.0."""
ENTRIES = {"7b1c90aa": "Volvo V70 2012", "03fe5d21": "Miele S5", "c4d2e817": "Škoda Octavia"}


async def garage(home: VirtualHome) -> dict[str, str]:
    return {
        entry["id"]: entry["name"] for entry in (await home.ask("GET", "/v1/garage", {}))["things"]
    }


async def inventory(home: VirtualHome) -> list[str]:
    items = (await home.ask("GET", "/v1/things", {}))["things"]
    return sorted(item["product"]["name"] for item in items)


@pytest.mark.slow
async def test_migration_keeps_ids_merges_duplicates_and_can_be_repeated(
    autojump_clock: object, tmp_path: Path, nursery: trio.Nursery
) -> None:
    (ann,) = homes(tmp_path, nursery, "Ann")
    await ann.start()
    car, *_ = await add_things(
        ann, {"name": "Volvo V70"}, {"name": "oil for Skoda Octavia"}, {"name": "Miele S5 bags"}
    )
    author = Home.open(tmp_path / "Ann").ledger_key().public
    head = ann.store.head(author)
    assert head is not None
    expected = ["Miele S5", "Miele S5 bags", "Volvo V70", "oil for Skoda Octavia", "Škoda Octavia"]
    for _ in range(2):  # the second round is the state after a crash before the file is deleted
        shutil.copy(SAMPLE, tmp_path / "Ann")
        await restart(ann)
        assert await garage(ann) == ENTRIES
        assert await inventory(ann) == expected
        assert not (tmp_path / "Ann" / "garage.json").exists()
    assert ann.store.head(author) == head  # nothing was published
    found = await ann.ask("GET", "/v1/which", {"for": "owned", "words": "7b1c90aa"})
    assert [match["id"] for match in found["found"]] == [car]
    await ann.ask("POST", "/v1/garage/03fe/drop", {})
    await ann.ask("POST", "/v1/garage/7b1c/drop", {})
    await restart(ann)
    assert list(await garage(ann)) == ["c4d2e817"]
    assert await inventory(ann) == expected[1:]  # the car was in the inventory before
    await ann.stop()


async def test_a_failed_migration_keeps_the_file_and_is_retried(
    autojump_clock: object, tmp_path: Path, nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch
) -> None:
    def disk_full(*_args: object) -> NoReturn:
        raise LocalError("No space left on device.")

    (ann,) = homes(tmp_path, nursery, "Ann")
    shutil.copy(SAMPLE, tmp_path / "Ann")
    with monkeypatch.context() as patch:
        patch.setattr(ItemHistoryStore, "write", disk_full)
        await ann.start()
    assert (tmp_path / "Ann" / "garage.json").read_bytes() == SAMPLE.read_bytes()
    await restart(ann)
    assert await garage(ann) == ENTRIES
    await ann.stop()


async def test_only_vehicles_and_appliances_are_in_the_garage(
    autojump_clock: object, tmp_path: Path, nursery: trio.Nursery
) -> None:
    (ann,) = homes(tmp_path, nursery, "Ann")
    await ann.start()
    equipment = ["Volvo V70", "Miele S5", "Dacia Sandero 2019", "iPhone 12", "Ford Focus"]
    others = ["brake fluid for Volvo V70", "Volvo V70 roof rack", "Volvo coolant", "Castrol 5W30"]
    others += ["Miele S5 bags", "umbrella", "drill"]
    ids = await add_things(
        ann,
        *({"name": name} for name in equipment + others),
        {"name": "Zorblax ZX200", "unit": "MLT"},
        {"name": "washing machine", "brand": "Bosch", "model": "WAE24"},
    )
    assert list((await garage(ann)).values()) == [*equipment, "Bosch WAE24 washing machine"]
    await ann.ask("POST", f"/v1/things/{ids[0]}/happened", {"kind": "handed_on"})
    await ann.ask("POST", f"/v1/things/{ids[1]}/forget", {})
    assert list((await garage(ann)).values())[:3] == equipment[2:]
    await ann.stop()


async def test_removing_a_vehicle_from_the_garage_keeps_it_in_the_inventory(
    autojump_clock: object, tmp_path: Path, nursery: trio.Nursery
) -> None:
    (ann,) = homes(tmp_path, nursery, "Ann")
    await ann.start()
    car = await ann.ask("POST", "/v1/garage", {"name": "Volvo V70"})
    reading = {"kind": "measured", "value": 143000, "unit": "km"}
    await ann.ask("POST", f"/v1/things/{car['id']}/happened", reading)
    await ann.ask("POST", f"/v1/garage/{car['id']}/drop", {})
    assert (await garage(ann), await inventory(ann)) == ({}, ["Volvo V70"])
    assert await ann.ask("POST", "/v1/garage", {"name": "Volvo V70"}) == car
    await ann.stop()


@pytest.mark.slow
async def test_a_backup_of_an_older_release_restores_the_garage(
    autojump_clock: object, tmp_path: Path, nursery: trio.Nursery
) -> None:
    config = Config(name="Ann", cell="881969c9b7fffff")
    old_home, phrase = create_home(tmp_path / "old", config, now_ms=EPOCH_MS)
    shutil.copy(SAMPLE, old_home.garage_path)
    sealed, root = Backup.of(old_home, (), EPOCH_MS).seal(), root_from_words(phrase)
    (ann,) = homes(tmp_path, nursery, "Ann")
    shutil.rmtree(tmp_path / "Ann")
    Backup.open(sealed, root).restore(tmp_path / "Ann", root, EPOCH_MS)
    await ann.start()
    assert await garage(ann) == ENTRIES
    assert await inventory(ann) == sorted(ENTRIES.values())
    await ann.stop()


async def test_a_leading_phrase_like_i_drive_a_is_stripped_from_a_vehicles_name(
    autojump_clock: object, tmp_path: Path, nursery: trio.Nursery
) -> None:
    (ann,) = homes(tmp_path, nursery, "Ann")
    await ann.start()
    await ann.ask("POST", "/v1/garage", {"name": "I drive a Toyota Yaris 2014"})
    assert await inventory(ann) == ["Toyota Yaris 2014"]
    await add_things(ann, {"name": "We've got a Volvo V70"})
    assert list((await garage(ann)).values()) == ["Toyota Yaris 2014", "Volvo V70"]
    nursery.cancel_scope.cancel()
