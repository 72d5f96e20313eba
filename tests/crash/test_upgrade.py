"""A data directory opens without loss after its upgrade is killed at any step."""

from __future__ import annotations

import os
import shutil
from collections import namedtuple
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from tests.crash.kill import start

from passby.ledger.schema import VERSION
from passby.ledger.side_databases import version_of
from passby.ledger.store_sqlite import SqliteStore
from passby.node.home.corrupt_files import all_aside
from passby.node.storage.database_migration import Upgrade
from passby.protocol.errors import LocalError, RefusedError

OLD = Path(__file__).parents[1] / "ledger" / "schemas" / "9.db"
OF_OLD = 9


@pytest.fixture
def home() -> Iterator[Path]:
    # A killed process loses no completed write, so a RAM disk is as good as a real one, and faster.
    memory = "/dev/shm" if os.access("/dev/shm", os.W_OK) else None  # noqa: S108 - a folder of ours
    with TemporaryDirectory(dir=memory) as folder:
        (Path(folder) / "home").mkdir()
        shutil.copy(OLD, Path(folder) / "home" / "passby.db")
        yield Path(folder) / "home"


def entries(home: Path) -> list[bytes]:
    """Return the ledger's entries after migrating it to the current version."""
    store = SqliteStore(home / "passby.db")
    assert store.integrity() == []
    found = [one.entry.id for author, _ in store.heads() for one in store.log(author, None, 999)]
    store.close()
    return found


def left_by_kills(home: Path, *words: str) -> list[Path]:
    with start("upgrader", str(home), *words) as process:
        assert process.wait() == 0
    return sorted(home.parent.glob("home.*"))


@pytest.mark.long
@pytest.mark.e2e
def test_a_data_directory_opens_without_loss_after_its_upgrade_is_killed_at_any_step(
    home: Path,
) -> None:
    shutil.copytree(home, home.parent / "whole")
    held = entries(home.parent / "whole")
    assert held
    left = left_by_kills(home)
    assert len(left) > 10
    for one in left:
        Upgrade(one).run()
        assert version_of(one / "passby.db") == VERSION
        assert entries(one) == held
        # The pre-upgrade copy exists too, and no other files are left over.
        assert version_of(one / "before" / "passby.db") == OF_OLD
        assert {path.name for path in one.iterdir()} == {"passby.db", "state.db", "before"}


@pytest.mark.long
@pytest.mark.e2e
def test_a_data_directory_opens_without_loss_after_its_rollback_is_killed_at_any_step(
    home: Path,
) -> None:
    Upgrade(home).run()
    held = entries(home)
    for one in left_by_kills(home, "back"):
        Upgrade(one).run()
        assert entries(one) == held


def test_a_rollback_keeps_entries_written_since_the_upgrade(home: Path) -> None:
    from tests.ledger.authors import Author

    from passby.ledger.ingest import SignatureCheck, admit

    Upgrade(home).run()
    ann = Author("ann since")
    ann.genesis()
    ann.note()
    store = SqliteStore(home / "passby.db")
    store.commit([admit(store.view(ann.records), ann.records, SignatureCheck.EACH)], durable=True)
    store.close()
    os.utime(home / "before", (0, 0))  # so that Ann's timestamps are later than the upgrade
    assert Upgrade(home).said_since(ann.key.public) == len(ann.records)
    Upgrade(home).go_back(ann.key.public)
    assert version_of(home / "passby.db") == OF_OLD
    Upgrade(home).run()  # as the previous version does at startup
    assert {record.entry.id for record in ann.records} <= set(entries(home))


@pytest.mark.parametrize("since", [b"\xff" * 20, b"\x04what"])
def test_an_upgrade_sets_aside_an_unreadable_file_of_entries_saved_during_a_rollback(
    home: Path, since: bytes
) -> None:
    Upgrade(home).run()
    held = entries(home)
    (home / "since").write_bytes(since)
    Upgrade(home).run()
    assert entries(home) == held
    assert [one.path.read_bytes() for one in all_aside(home)] == [since]


def test_a_failed_upgrade_leaves_the_data_directory_unchanged(
    home: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = (home / "passby.db").read_bytes()
    usage = namedtuple("usage", "total used free")
    with monkeypatch.context() as patch:
        patch.setattr(shutil, "disk_usage", lambda _path: usage(10**9, 10**9 - 10**6, 10**6))
        with pytest.raises(LocalError, match=r"needs \d+ MB .* only 1 MB is available"):
            Upgrade(home).run()
    assert (home / "passby.db").read_bytes() == before

    def no_disk(*_: object) -> None:
        raise OSError(28, "No space left on device")

    with monkeypatch.context() as patch:
        patch.setattr(shutil, "copyfile", no_disk)
        with pytest.raises(LocalError, match="No space left"):
            Upgrade(home).run()
    assert version_of(home / "passby.db") == OF_OLD
    assert [path.name for path in home.iterdir()] == ["passby.db"]


async def test_an_expired_pre_upgrade_copy_is_deleted_and_rollback_is_then_refused(
    home: Path, autojump_clock: object
) -> None:
    upgrade = Upgrade(home)
    assert upgrade.run()
    assert not upgrade.run()
    os.utime(upgrade.before, (0, 0))
    await upgrade.forget_when_proven(list)
    assert upgrade.kept_until_ms() is None
    with pytest.raises(RefusedError, match="no pre-upgrade copy"):
        upgrade.go_back(b"")
