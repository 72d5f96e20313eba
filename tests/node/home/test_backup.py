"""A backup restores the user's data files in addition to chains and keys."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest
from tests.shell import run_passby

from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.write_batch import ListedRow, NoteChanges
from passby.node.features.items.persistent_maps import PersistentMaps
from passby.node.home import backup
from passby.node.home.atomic_files import write_private
from passby.node.home.backup import Backup, ListedFile
from passby.node.home.config import Config, render
from passby.node.home.initialize import create_home
from passby.protocol.keys import root_from_words

NOW_MS = 1_700_000_000_000
KEPT = "stock_path rules_path garage_path policy_path"


@pytest.mark.parametrize("name", KEPT.split())
def test_a_user_data_file_is_restored_unchanged(tmp_path: Path, name: str) -> None:
    config = Config(name="Anna", cell="881969c9b7fffff")
    home, words = create_home(tmp_path / "home", config, now_ms=NOW_MS)
    root = root_from_words(words)
    write_private(getattr(home, name), b'{"as": "it was"}\n')
    sealed = Backup.of(home, (), NOW_MS).seal()
    again, _ = Backup.open(sealed, root).restore(tmp_path / "again", root, NOW_MS)
    found: Path = getattr(again, name)
    assert found.read_bytes() == b'{"as": "it was"}\n'
    assert found.stat().st_mode & 0o077 == 0


@pytest.mark.e2e
def test_a_backup_containing_its_recovery_phrase_restores_and_keeps_the_phrase(
    tmp_path: Path,
) -> None:
    """A guest's backups include the recovery phrase until the guest has written it down."""
    config = Config(name="Anna", cell="881969c9b7fffff")
    home, words = create_home(tmp_path / "home", config, now_ms=NOW_MS)
    file = tmp_path / "passby.backup"
    file.write_bytes(f"passby words 1\n{words}\n".encode() + Backup.of(home, (), NOW_MS).seal())
    done = run_passby("restore", str(file), "--home", str(tmp_path / "again"))
    assert done.returncode == 0, done.stderr
    assert (tmp_path / "again" / "unwritten").read_text().split() == words.split()


def test_a_backup_restores_the_mapping_from_imported_csv_rows_to_listings(tmp_path: Path) -> None:
    config = Config(name="Anna", cell="881969c9b7fffff")
    home, words = create_home(tmp_path / "home", config, now_ms=NOW_MS)
    root = root_from_words(words)
    rows = {("shop.csv", "eggs"): ListedRow(bytes(32), "a digest", 6, NOW_MS)}
    with closing(SqliteStore(home.database_path)) as store:
        store.note(NoteChanges(rows=rows))
    sealed = Backup.of(home, (), NOW_MS).seal()
    again, _ = Backup.open(sealed, root).restore(tmp_path / "again", root, NOW_MS)
    assert ListedFile(again.stock_path).read() == rows


def test_a_backup_with_an_unknown_setting_opens(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    config = Config(name="Anna", cell="881969c9b7fffff")
    home, words = create_home(tmp_path / "home", config, now_ms=NOW_MS)
    monkeypatch.setattr(backup, "render", lambda config: render(config) + 'colour = "red"\n')
    sealed = Backup.of(home, (), NOW_MS).seal()
    assert Backup.open(sealed, root_from_words(words)).config == config


async def test_a_backup_restores_a_manufacturers_serial_numbers_but_not_its_pending_mail(
    tmp_path: Path,
) -> None:
    home, words = create_home(
        tmp_path / "home", Config(name="Volt", cell="881969c9b7fffff"), now_ms=NOW_MS
    )
    root, kept = root_from_words(words), PersistentMaps(home.makers_path)
    kept.map("minted", str, 9).put(b"root", "A1")
    kept.map("mail", str, 9).put(b"id", "on its way")
    await kept.save()
    sealed = Backup.of(home, (), NOW_MS).seal()
    kept.close()
    again, _ = Backup.open(sealed, root).restore(tmp_path / "again", root, NOW_MS)
    kept = PersistentMaps(again.makers_path)
    assert list(kept.map("minted", str, 9).items()) == [(b"root", "A1")]
    assert not kept.map("mail", str, 9)
    kept.close()
