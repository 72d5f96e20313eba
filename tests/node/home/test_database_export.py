"""The inventory survives a device change and database damage."""

from __future__ import annotations

import sqlite3
from collections.abc import Sequence
from contextlib import closing
from pathlib import Path

import pytest
from tests.ledger.authors import NOW_MS
from tests.protocol.chains import Party

from passby.ledger.item_events_sqlite import (
    ItemHistoryStore,
    KeptLife,
    LifeChange,
    WholeLife,
    copy_lives,
    read_copied,
)
from passby.node.features.items.item_index import lives_aside, open_lives
from passby.node.home.backup import Backup
from passby.node.home.config import Config
from passby.node.home.database_export import copied_things
from passby.node.home.initialize import create_home
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import DamagedError, RemoteError
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import ItemEventKind, next_step, replay_item_events
from passby.protocol.keys import root_from_words

NO_NOTES = b"\x80"
SCHEMAS = Path(__file__).parents[2] / "ledger" / "schemas"


def write(path: Path, names: Sequence[str]) -> None:
    """Store items that each have an "opened" event."""
    changes = []
    for number, name in enumerate(names):
        salt = number.to_bytes(16, "big")
        first = next_step(None, 1, ItemEventKind.REGISTERED, Product(name=name), salt, amount=1)
        steps = [first, next_step(first.id, 2, ItemEventKind.OPENED, Detail(text="at last"), salt)]
        changes.append(
            LifeChange(life=replay_item_events(steps), steps=steps, notes=NO_NOTES, source=name)
        )
    with closing(ItemHistoryStore(path)) as store:
        store.write(changes)


def read(path: Path) -> list[tuple[str, int]]:
    """Return the name and event count of each item."""
    store, found = open_lives(path, lambda kept: kept)
    with closing(store):
        return [
            (one.life.product.name if one.life.product else "?", len(store.steps(one.number)))
            for one in found
        ]


@pytest.mark.slow
def test_items_are_restored_from_a_backup_taken_while_the_database_is_open(tmp_path: Path) -> None:
    home, words = create_home(
        tmp_path / "home", Config(name="Anna", cell="881969c9b7fffff"), now_ms=NOW_MS
    )
    root = root_from_words(words)
    write(home.things_path, ["bike", "drill"])
    with closing(ItemHistoryStore(home.things_path)):  # as a running node would
        backup = Backup.open(Backup.of(home, (), NOW_MS).seal(), root)
    again, _ = backup.restore(tmp_path / "again", root, NOW_MS)
    assert read(again.things_path) == [("bike", 2), ("drill", 2)]
    small, _ = backup.without_things().restore(tmp_path / "small", root, NOW_MS)
    assert not small.things_path.exists()


def test_restoring_a_backup_without_an_inventory_creates_no_inventory_database(
    tmp_path: Path,
) -> None:
    home, words = create_home(
        tmp_path / "home", Config(name="Anna", cell="881969c9b7fffff"), now_ms=NOW_MS
    )
    root = root_from_words(words)
    backup = Backup.open(Backup.of(home, (), NOW_MS).seal(), root)
    assert not home.things_path.exists()
    assert "things" not in dict(backup.files)
    again, _ = backup.restore(tmp_path / "again", root, NOW_MS)
    assert not again.things_path.exists()


def test_a_truncated_inventory_export_is_refused(tmp_path: Path) -> None:
    write(tmp_path / "things.db", ["bike"])
    copy = copied_things(tmp_path / "things.db")
    assert len(list(read_copied(copy))) == 1
    for at in range(1, len(copy), 7):
        with pytest.raises(RemoteError):
            list(read_copied(copy[:at]))


def test_a_file_that_is_not_a_database_is_set_aside(tmp_path: Path) -> None:
    path = tmp_path / "things.db"
    path.write_bytes(b"not what was written" * 500)
    assert read(path) == []
    (aside,) = lives_aside(path)
    assert aside.read_bytes().startswith(b"not what")
    write(path, ["bike"])
    assert read(path) == [("bike", 2)]


def test_undamaged_items_survive_damage_to_others(tmp_path: Path) -> None:
    path = tmp_path / "things.db"
    write(path, ["bike", "drill", "ladder"])
    with closing(sqlite3.connect(path)) as db:
        db.execute("UPDATE lives SET life = x'00' WHERE source = 'bike'")
        db.execute("UPDATE lives SET life = x'00' WHERE source = 'drill'")
        db.execute("UPDATE steps SET step = x'0102' WHERE life = 2 AND place = 1")
        db.commit()
    with closing(ItemHistoryStore(path)) as store, pytest.raises(DamagedError):
        list(store.every())
    # An item's state is rebuilt from its events. An item without events is lost.
    assert read(path) == [("bike", 2), ("ladder", 2)]
    assert len(lives_aside(path)) == 1


def test_an_inventory_database_with_the_first_schema_still_opens(tmp_path: Path) -> None:
    """The sample has a bike bought with its history, a drill without one, and a used bottle."""
    path = tmp_path / "things.db"
    path.write_bytes((SCHEMAS / "things.1.db").read_bytes())
    assert read(path) == [("bike", 3), ("Cordless drill", 1), ("brake fluid", 2)]
    assert not lives_aside(path)
    with closing(ItemHistoryStore(path)) as store:
        bike = store.whole(1)
    assert [step.event.kind for step in bike.steps][-1] is ItemEventKind.RECEIVED
    assert bike.shown


def test_an_export_can_be_limited_to_items_that_were_never_published(
    tmp_path: Path,
) -> None:
    """A pseudonymous travel device may get only items that no other node knows about."""
    path = tmp_path / "things.db"
    path.write_bytes((SCHEMAS / "things.1.db").read_bytes())
    found = [one.life.product for one in read_copied(copied_things(path, is_untold=True))]
    assert [one.name for one in found if one] == ["Cordless drill", "brake fluid"]


def test_a_repaired_inventory_database_is_used_if_a_crash_left_it_under_a_temporary_name(
    tmp_path: Path,
) -> None:
    path = tmp_path / "things.db"
    write(path.with_name("things.db.next"), ["bike"])
    assert read(path) == [("bike", 2)]


@pytest.mark.slow
def test_an_item_history_with_thousands_of_events_survives_export_and_import() -> None:
    salt = bytes(16)
    steps = [next_step(None, 1, ItemEventKind.REGISTERED, Product(name="bike"), salt, amount=1)]
    for _ in range(3000):
        said = Detail(text="Mended with care. " * 80)
        steps.append(next_step(steps[-1].id, 2, ItemEventKind.REPAIRED, said, salt))
    ann = Party("ann")
    for number in range(600):
        ann.write(EntryType.THING, facts=(steps[0].id, steps[number].id, 1))
    whole = WholeLife(steps, ann.chain, [bytes([number]) * 9 for number in range(255)] * 3)
    kept = KeptLife(1, replay_item_events(steps), NO_NOTES, "", b"")
    (again,) = read_copied(copy_lives([(kept, whole)]))
    assert (again.steps, again.shown, again.openings) == whole
    assert again.life == kept.life
