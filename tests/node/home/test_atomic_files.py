"""Small private files in the data directory."""

from __future__ import annotations

import stat
from pathlib import Path

import pytest

from passby.node.home.atomic_files import PRIVATE_FILE_MAX, PrivateFile
from passby.node.home.corrupt_files import all_aside, set_aside
from passby.protocol.errors import ConfigError, LocalError

Names = tuple[str, ...]


def names_file(path: Path | None) -> PrivateFile[Names]:
    return PrivateFile(path, tuple[str, ...], ())


def test_a_written_value_is_read_back(tmp_path: Path) -> None:
    names_file(tmp_path / "names.json").write(("ann", "bo"))
    assert names_file(tmp_path / "names.json").read() == ("ann", "bo")


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_a_json_file_with_a_bom_or_in_utf_16_is_read(tmp_path: Path, encoding: str) -> None:
    path = tmp_path / "names.json"
    path.write_text('[\r\n"Änne"]', encoding)
    assert names_file(path).read() == ("Änne",)


def test_only_the_owner_can_read_the_file(tmp_path: Path) -> None:
    names_file(tmp_path / "names.json").write(("ann",))
    assert stat.S_IMODE((tmp_path / "names.json").stat().st_mode) == 0o600


def test_a_missing_file_gives_the_default(tmp_path: Path) -> None:
    assert names_file(tmp_path / "names.json").read() == ()
    assert not (tmp_path / "names.json").exists()


def test_without_a_path_the_value_is_stored_in_memory() -> None:
    held = names_file(None)
    held.write(("ann",))
    assert held.read() == ("ann",)


@pytest.mark.parametrize(
    "content", [b"", b"{", b'{"a": 1}', b"[1]", b"\xff", b" " * (PRIVATE_FILE_MAX + 1)]
)
def test_an_invalid_file_is_reported_with_its_path_and_a_fix(
    tmp_path: Path, content: bytes
) -> None:
    path = tmp_path / "names.json"
    path.write_bytes(content)
    with pytest.raises(ConfigError, match=r"names\.json") as caught:
        names_file(path).read()
    assert str(path) in caught.value.hint


def test_a_failed_write_keeps_the_previous_value(tmp_path: Path) -> None:
    folder = tmp_path / "home"
    folder.mkdir()
    held = names_file(folder / "names.json")
    held.write(("ann",))
    (folder / "names.json").unlink()
    folder.rmdir()
    with pytest.raises(LocalError, match="Could not write"):
        held.write(("bo",))
    assert held.read() == ("ann",)


@pytest.mark.parametrize("name", ["news.json", "keys/old", "guests/.invited/Eva.json"])
def test_a_file_set_aside_as_damaged_is_listed_whichever_subdirectory_it_is_in(
    tmp_path: Path, name: str
) -> None:
    (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
    (tmp_path / name).write_text("?")
    set_aside(tmp_path / name)
    assert [one.name for one in all_aside(tmp_path)] == [name]
