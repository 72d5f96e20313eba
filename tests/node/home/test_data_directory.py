"""The data directory: permissions, atomic creation, and the daemon lock."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path

import platformdirs
import pytest

from passby.node.home.config import Config
from passby.node.home.data_directory import SOCKET_PATH_MAX, Home, default_path
from passby.node.home.initialize import create_home
from passby.protocol.errors import ConfigError, DamagedError, Exit, LocalError, RefusedError
from passby.protocol.keys import Certificate, root_from_words

CONFIG = Config(name="Anna", cell="881969c9b7fffff")
NOW_MS = 1_700_000_000_000


@pytest.fixture
def home(tmp_path: Path) -> Home:
    return create_home(tmp_path / "home", CONFIG, now_ms=NOW_MS)[0]


def mode(path: Path) -> int:
    return path.stat().st_mode & 0o777


def test_a_new_data_directory_is_private_regardless_of_the_umask(tmp_path: Path) -> None:
    before = os.umask(0)
    try:
        home, _ = create_home(tmp_path / "home", CONFIG, now_ms=NOW_MS)
    finally:
        os.umask(before)
    assert mode(home.path) == mode(home.path / "keys") == 0o700
    assert {mode(path) for path in home.key_paths} == {0o600}
    assert mode(home.config_path) == 0o600
    assert Home.open(home.path).path == home.path


def test_the_recovery_phrase_gives_the_root_key_that_certifies_the_device(tmp_path: Path) -> None:
    home, words = create_home(tmp_path / "home", CONFIG, now_ms=NOW_MS, entropy=bytes(32))
    certificate = Certificate.parse(home.certificate)
    assert len(words.split()) == 24
    assert certificate.root == root_from_words(words).public
    assert certificate.device == home.ledger_key().public
    assert certificate.at_ms == NOW_MS
    assert len(home.certificate_salt) == 16


def test_the_recovery_phrase_is_not_stored_in_the_data_directory(tmp_path: Path) -> None:
    home, words = create_home(tmp_path / "home", CONFIG, now_ms=NOW_MS)
    held = b"\n".join(path.read_bytes() for path in home.path.rglob("*") if path.is_file())
    assert words.encode() not in held
    root_seed = root_from_words(words)._secret[:32]
    assert root_seed not in held
    assert root_seed.hex().encode() not in held


def test_two_data_directories_share_no_key(tmp_path: Path) -> None:
    homes = [create_home(tmp_path / name, CONFIG, now_ms=NOW_MS)[0] for name in "ab"]
    seeds = {seed for home in homes for seed in (home.ledger_seed, home.transport_seed)}
    assert len(seeds) == 4


def test_the_configuration_round_trips(home: Home) -> None:
    assert home.config() == CONFIG


@pytest.mark.parametrize(
    ("name", "open_mode", "mend"),
    [
        (".", 0o755, "chmod 700 "),
        ("keys", 0o750, "chmod 700 "),
        ("keys/ledger.key", 0o644, "chmod 600 "),
        ("keys/transport.key", 0o640, "chmod 600 "),
    ],
)
def test_loose_permissions_are_refused_with_a_chmod_hint(
    home: Home, name: str, open_mode: int, mend: str
) -> None:
    path = home.path / name
    path.chmod(open_mode)
    with pytest.raises(ConfigError) as caught:
        Home.open(home.path)
    assert str(path) in caught.value.message
    assert caught.value.hint == f"{mend}{path}"
    assert caught.value.exit_code == Exit.BAD_CONFIG


def test_a_missing_data_directory_suggests_init(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="no passby data directory") as caught:
        Home.open(tmp_path / "nowhere")
    assert "passby init" in caught.value.hint


def test_an_existing_data_directory_is_not_overwritten(home: Home) -> None:
    before = home.ledger_seed
    with pytest.raises(RefusedError, match="already"):
        create_home(home.path, CONFIG, now_ms=NOW_MS)
    assert home.ledger_seed == before


def test_init_refuses_a_directory_with_unrelated_files_and_leaves_it_unchanged(
    tmp_path: Path,
) -> None:
    (tmp_path / "thesis.txt").write_text("years of work")
    with pytest.raises(RefusedError, match=r"thesis\.txt"):
        create_home(tmp_path, CONFIG, now_ms=NOW_MS)
    assert [path.name for path in tmp_path.iterdir()] == ["thesis.txt"]


def test_an_empty_directory_is_used_and_made_private(tmp_path: Path) -> None:
    folder = tmp_path / "made-before"
    folder.mkdir(mode=0o755)
    create_home(folder, CONFIG, now_ms=NOW_MS)
    assert mode(folder) == 0o700


def test_an_interrupted_init_can_be_repeated(home: Home) -> None:
    before = home.ledger_seed
    home.config_path.unlink()
    with pytest.raises(ConfigError, match="no passby data directory"):
        Home.open(home.path)
    again, _ = create_home(home.path, CONFIG, now_ms=NOW_MS)
    assert again.ledger_seed != before


def test_a_directory_that_cannot_be_created_gives_a_readable_error(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(LocalError, match="Could not write"):
        create_home(tmp_path / "file" / "home", CONFIG, now_ms=NOW_MS)


@pytest.mark.parametrize("content", ["", "zz" * 32, "ab" * 31, "ab" * 33, "é"])
def test_a_damaged_key_file_is_reported(home: Home, content: str) -> None:
    home.key_paths[0].write_text(content, encoding="utf-8")
    with pytest.raises(DamagedError, match=r"ledger\.key"):
        home.ledger_key()


def test_a_truncated_certificate_is_reported(home: Home) -> None:
    (home.path / "certificate").write_bytes(b"short")
    with pytest.raises(DamagedError, match="certificate"):
        _ = home.certificate


def test_the_socket_is_in_the_data_directory_if_the_path_is_short_enough() -> None:
    assert Home(Path("/home/anna/p")).socket_path == Path("/home/anna/p/passby.sock")


def test_a_long_data_directory_path_gets_a_short_socket_path_independent_of_the_environment(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    deep = tmp_path / ("long" * 40)
    home, _ = create_home(deep, CONFIG, now_ms=NOW_MS)
    path = home.prepare_socket()
    try:
        assert len(os.fsencode(path)) <= SOCKET_PATH_MAX
        assert mode(path.parent) == 0o700
        monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
        monkeypatch.setenv("TMPDIR", str(tmp_path))
        assert Home.open(deep).socket_path == path
        assert Home(tmp_path / ("long" * 41)).socket_path != path
    finally:
        path.parent.rmdir()


def test_an_unsafe_socket_directory_is_refused(tmp_path: Path) -> None:
    home, _ = create_home(tmp_path / ("long" * 40), CONFIG, now_ms=NOW_MS)
    folder = home.socket_path.parent
    assert home.reachable_socket() == home.socket_path
    mine = tmp_path / "private"
    mine.mkdir(mode=0o700)
    folder.symlink_to(mine)
    try:
        for ask in (home.prepare_socket, home.reachable_socket):
            with pytest.raises(ConfigError, match="is a symbolic link"):
                ask()
    finally:
        folder.unlink()
    folder.mkdir()
    folder.chmod(0o755)
    try:
        for ask in (home.prepare_socket, home.reachable_socket):
            with pytest.raises(ConfigError, match="accessible to other users"):
                ask()
    finally:
        folder.rmdir()


def test_a_stale_socket_is_removed(home: Home) -> None:
    home.socket_path.write_text("")
    assert not home.prepare_socket().exists()


def test_a_second_lock_fails_and_names_the_holders_pid(home: Home) -> None:
    with home.lock():
        assert home.daemon_pid() == os.getpid()
        with pytest.raises(LocalError, match=f"process {os.getpid()}"), home.lock():
            pass
    assert home.daemon_pid() is None
    with home.lock():
        pass


def test_checking_for_a_daemon_does_not_stop_one_from_starting(home: Home) -> None:
    with home.lock():
        pass
    looking = (
        "import sys; from pathlib import Path\n"
        "from passby.node.home.data_directory import Home\n"
        "print('go', flush=True)\nwhile True: Home(Path(sys.argv[1])).daemon_pid()"
    )
    with subprocess.Popen(
        [sys.executable, "-c", looking, str(home.path)], stdout=subprocess.PIPE
    ) as busy:
        assert busy.stdout is not None
        busy.stdout.readline()
        for _ in range(50):
            with home.lock():
                pass
        busy.kill()


def test_a_killed_daemon_releases_the_lock(home: Home) -> None:
    holding = (
        "import sys, signal; from pathlib import Path\n"
        "from passby.node.home.data_directory import Home\n"
        "with Home(Path(sys.argv[1])).lock(): print('held', flush=True); signal.pause()"
    )
    with subprocess.Popen(
        [sys.executable, "-c", holding, str(home.path)], stdout=subprocess.PIPE
    ) as daemon:
        assert daemon.stdout is not None
        assert daemon.stdout.readline() == b"held\n"
        assert home.daemon_pid() == daemon.pid
        daemon.send_signal(signal.SIGKILL)
    assert home.daemon_pid() is None
    with home.lock():
        assert home.daemon_pid() == os.getpid()


def test_passby_home_overrides_the_default_path(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    assert default_path().name == "passby"
    monkeypatch.setenv("PASSBY_HOME", str(tmp_path / "elsewhere"))
    assert default_path() == tmp_path / "elsewhere"


@pytest.mark.parametrize("told", [None, "", "data", "/data"])
def test_the_default_path_is_in_the_users_data_directory(
    told: str | None, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("PASSBY_HOME", raising=False)
    if told is None:
        monkeypatch.delenv("XDG_DATA_HOME", raising=False)
    else:
        monkeypatch.setenv("XDG_DATA_HOME", told)
    assert default_path() == platformdirs.user_data_path("passby", appauthor=False)


def test_rewriting_the_config_keeps_it_private_and_leaves_no_temporary_file(home: Home) -> None:
    home.write_config("name = 'Bo'\ncell = '881969c9b7fffff'\n")
    assert home.config().name == "Bo"
    assert mode(home.config_path) == 0o600
    assert not list(home.path.glob(".config*"))
