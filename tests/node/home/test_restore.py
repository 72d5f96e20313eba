"""Replacing a data directory with a restored backup is safe against power failure."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from itertools import count
from pathlib import Path
from typing import Any, Final

import pytest
from tests.private_state import stored_json

from passby.node.home.backup import Backup
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.node.home.initialize import create_home
from passby.node.home.restore import prepare, take_prepared
from passby.node.web.backup_upload import open_uploaded_backup, typed_words
from passby.protocol.errors import DamagedError, UsageError
from passby.protocol.keys import Certificate, SigningKey, root_from_words

CELL: Final = "881969c9b7fffff"
WORDS: Final = "abandon " * 23 + "art"


class PowerCutError(BaseException):
    """Simulates a power failure, after which no cleanup runs."""


@pytest.fixture
def anna(tmp_path: Path) -> tuple[Backup, SigningKey]:
    config = Config(name="Anna", cell=CELL, language="de", page="127.0.0.1:1")
    home, words = create_home(tmp_path / "anna", config, now_ms=0)
    home.places_path.write_text("[]")
    return Backup.of(home, (), 0), root_from_words(words)


def in_use(folder: Path) -> Home:
    home, _ = create_home(folder, Config(name="Bo", cell=CELL, page="127.0.0.1:2"), now_ms=0)
    home.wishes_path.write_text("Bo's")
    home.renew_witness_seed()
    return home


@pytest.mark.slow
def test_a_restore_interrupted_at_any_rename_can_resume_and_preserves_the_old_data(
    tmp_path: Path, anna: tuple[Backup, SigningKey], monkeypatch: pytest.MonkeyPatch
) -> None:
    left = [0]

    def with_power_cut(move: Any) -> Any:
        def move_or_fail(*paths: Path) -> Any:
            left[0] -= 1
            if left[0] == 0:
                raise PowerCutError
            return move(*paths)

        return move_or_fail

    for name in ("rename", "replace"):
        monkeypatch.setattr(Path, name, with_power_cut(getattr(Path, name)))
    for moves in count(1):
        home = in_use(tmp_path / str(moves))
        before = home.ledger_seed
        key = prepare(home, *anna, 0, "").ledger_key().public
        left[0] = moves
        with suppress(PowerCutError):
            take_prepared(home)
        was_cut, left[0] = left[0] == 0, 0
        take_prepared(Home.open(home.path))
        now = home.config()
        assert (now.name, now.language, now.page) == ("Anna", "de", "127.0.0.1:2")
        assert home.ledger_key().public == key == Certificate.parse(home.certificate).device
        assert stored_json(home.places_path) == []
        assert (home.wishes_path.exists(), home.witness_seed) == (False, None)
        (aside,) = map(Home.open, home.path.glob("replaced-*"))
        assert (aside.config().name, aside.ledger_seed) == ("Bo", before)
        assert aside.wishes_path.read_text() == "Bo's"
        assert not (home.path / "restoring").exists()
        if not was_cut:
            break
    assert moves > 10


def test_a_failed_restore_keeps_the_existing_data_and_does_not_block_a_later_restore(
    tmp_path: Path, anna: tuple[Backup, SigningKey]
) -> None:
    backup, root = anna
    damaged, home = replace(backup, chains=(b"no entries",)), in_use(tmp_path / "bo")
    with pytest.raises(DamagedError):
        prepare(home, damaged, root, 0, "")
    take_prepared(home)
    assert home.config().name == "Bo"
    with pytest.raises(DamagedError):
        damaged.restore(tmp_path / "new", root, 0)
    assert backup.restore(tmp_path / "new", root, 0)[0].config().name == "Anna"


def test_a_restore_keeps_this_devices_photos_encryption_keys_and_machine_settings(
    tmp_path: Path, anna: tuple[Backup, SigningKey]
) -> None:
    backup, root = anna
    home, _ = backup.restore(tmp_path / "second", root, 0, WORDS)
    home.pictures_path.mkdir()
    for name in ("a.small.own", "b.small"):
        (home.pictures_path / name).write_text(name)
    box = home.box_seed
    config = Config(
        name="Anna", cell=CELL, notify_command="ring", metrics="127.0.0.1:3", public_discovery=True
    )
    prepare(home, replace(backup, config=config), root, 0, WORDS)
    take_prepared(home)
    assert list(home.path.rglob("unwritten")) == [home.unwritten_path]
    assert [photo.name for photo in home.pictures_path.iterdir()] == ["a.small.own"]
    assert list(home.former_box_seeds) == [box, *backup.boxes]
    assert (home.config().notify_command, home.config().metrics) == (None, "off")
    assert not home.config().public_discovery


async def test_notify_command_is_dropped_from_an_uploaded_backup_that_includes_its_own_phrase(
    tmp_path: Path,
) -> None:
    """Anyone could have made such a backup, so its shell command cannot be trusted."""
    config = Config(name="Eve", cell=CELL, notify_command="ring")
    home, words = create_home(tmp_path / "eve", config, now_ms=0)
    sealed = Backup.of(home, (), 0).seal()
    brought = await open_uploaded_backup(
        f"passby words 1\n{words}\n".encode() + sealed, {"words": "forgot"}
    )
    assert (brought.backup.config.notify_command, brought.unwritten) == (None, words)
    brought = await open_uploaded_backup(sealed, {"words": words})
    assert (brought.backup.config.notify_command, brought.unwritten) == ("ring", "")
    assert (await open_uploaded_backup(sealed, {"words": words}, kept=words)).unwritten == words


def test_a_numbered_and_capitalised_recovery_phrase_is_accepted() -> None:
    numbered = (f"{at}. {word.title()}," for at, word in enumerate(WORDS.split(), 1))
    assert typed_words("\r\n".join(numbered)) == WORDS
    with pytest.raises(UsageError, match="You entered 23 words"):
        typed_words(WORDS.removesuffix("art"))
    with pytest.raises(UsageError, match=r"Word 24 \(“arts”\) isn’t a valid"):
        typed_words(WORDS + "s")


@pytest.mark.slow
def test_restores_within_one_second_each_preserve_the_data_that_they_replace(
    tmp_path: Path, anna: tuple[Backup, SigningKey], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("time.strftime", lambda form: form.partition("%")[0] + "2026")
    home, seeds = in_use(tmp_path / "bo"), set()
    for _ in range(3):
        seeds.add(home.ledger_seed)
        prepare(home, *anna, 0, "")
        take_prepared(home)
    assert {Home.open(one).ledger_seed for one in home.path.glob("replaced-*")} == seeds
