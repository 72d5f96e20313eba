"""Writes to user-supplied paths are atomic and never replace another user's file."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from passby.node.home.atomic_files import atomic_output, place_to_write
from passby.node.home.backup import MAGIC, write_backup
from passby.protocol.errors import LocalError, RefusedError

NOBODY = 65_534
"""The conventional UID of the user `nobody`."""


def write(path: Path, data: bytes = b"new") -> None:
    with atomic_output(path) as file:
        file.write(data)


def test_a_file_appears_only_when_it_is_complete(tmp_path: Path) -> None:
    path = tmp_path / "out"
    write(path, b"old")

    def fail() -> None:
        with atomic_output(path) as file:
            file.write(b"half")
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt):
        fail()
    assert path.read_bytes() == b"old"
    write(path)
    assert path.read_bytes() == b"new"
    assert list(tmp_path.iterdir()) == [path]


def test_a_symlink_is_kept_and_its_target_is_written(tmp_path: Path) -> None:
    (tmp_path / "there").mkdir()
    link = tmp_path / "link"
    link.symlink_to("there/file")
    for data in (b"first", b"second"):
        write(link, data)
        assert link.is_symlink()
        assert (tmp_path / "there/file").read_bytes() == data


def test_a_named_pipe_is_kept_and_its_reader_gets_the_data(tmp_path: Path) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    reader = os.open(pipe, os.O_RDONLY | os.O_NONBLOCK)
    write_backup(pipe, MAGIC + b"sealed")
    assert os.read(reader, 100) == MAGIC + b"sealed"
    os.close(reader)
    assert pipe.is_fifo()


def test_a_device_file_is_not_replaced(tmp_path: Path) -> None:
    null = tmp_path / "null"
    null.symlink_to(os.devnull)
    write(null)
    write_backup(null, MAGIC)
    assert null.is_char_device()
    assert null.is_symlink()


@pytest.mark.slow
def test_a_backup_syncs_its_directory_after_the_rename(tmp_path: Path) -> None:
    # fsync(2): syncing a file "does not necessarily ensure that the entry in the directory
    # containing the file has also reached disk".
    code = (
        "import sys\n"
        "from pathlib import Path\n"
        "from passby.node.home.backup import MAGIC, write_backup\n"
        "told = ('os.rename', 'open')\n"
        "sys.addaudithook(lambda event, args: event in told and print(event, args))\n"
        "write_backup(Path(sys.argv[1]), MAGIC)"
    )
    done = subprocess.run(
        [sys.executable, "-c", code, tmp_path / "out"], capture_output=True, check=True, text=True
    )
    *_, renamed, opened = done.stdout.splitlines()
    assert renamed.startswith("os.rename")
    assert opened.startswith(f"open ({str(tmp_path)!r}")


def test_dev_stdout_is_a_valid_target() -> None:
    code = (
        "from pathlib import Path\n"
        "from passby.node.home.atomic_files import whole_file\n"
        "with whole_file(Path('/dev/stdout')) as file: file.write(b'said')"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, check=True)
    assert done.stdout == b"said"


def test_a_directory_is_refused(tmp_path: Path) -> None:
    with pytest.raises(IsADirectoryError):
        write(tmp_path)
    with pytest.raises(LocalError, match="directory"):
        write_backup(tmp_path, MAGIC)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root makes files of another user")
@pytest.mark.parametrize("kind", ["file", "link"])
@pytest.mark.system
def test_another_users_file_is_not_replaced(tmp_path: Path, kind: str) -> None:
    path = tmp_path / "theirs"
    if kind == "file":
        path.write_bytes(MAGIC)
    else:
        path.symlink_to("elsewhere")
    os.chown(path, NOBODY, NOBODY, follow_symlinks=False)
    for attempt in (lambda: write(path), lambda: write_backup(path, MAGIC)):
        with pytest.raises(RefusedError, match="another user"):
            attempt()
    with pytest.raises(RefusedError):
        place_to_write(path)
    assert path.lstat().st_uid == NOBODY
    assert not (tmp_path / "elsewhere").exists()
