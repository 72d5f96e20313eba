"""Renewing an anonymous travel device gives it unlinkable keys, and a crash loses no data."""

from __future__ import annotations

import os
import time
from hashlib import sha256
from pathlib import Path

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import HOME, street
from tests.private_state import stored_bytes

from passby.geo.cells import cell_text
from passby.node.cli import run
from passby.node.cli.daemon import renew_if_due
from passby.node.cli.framework import Session
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.node.home.initialize import create_home_for
from passby.node.home.travel_key_rotation import bindings, finish, renew
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.keys import Certificate, SigningKey

NOW_MS = 1_767_225_600_000
ROOT = SigningKey(b"r" * 32)


def create_trip_home(folder: Path, *, trip: bool = True, trip_hours: int = 0) -> Home:
    config = Config(name="traveller", cell=cell_text(HOME), mdns=False, trip_hours=trip_hours)
    return create_home_for(folder / "home", config, ROOT, now_ms=NOW_MS, trip=trip)


def secrets(home: Home) -> set[bytes]:
    """Return a data directory's key seeds and other identifying values."""
    seeds = {home.ledger_seed, home.transport_seed, home.box_seed}
    known = {SigningKey(seed).public for seed in seeds} | {home.certificate[:64]}
    return seeds | known | {home.certificate_salt, Certificate.parse(home.certificate).root}


def all_bytes(home: Home) -> bytes:
    return b"".join(path.read_bytes() for path in home.path.rglob("*") if path.is_file())


def test_the_renewed_directory_contains_no_trace_of_the_old_keys(tmp_path: Path) -> None:
    home = create_trip_home(tmp_path)
    (home.wishes_path).write_text("[]")
    (home.places_path).write_text("[]")
    (home.followed_path).write_text("[]")
    (home.talk_path).write_text("[]")
    before = secrets(home)
    former = renew(home, NOW_MS)
    fresh = Home.open(home.path)
    assert fresh.is_trip
    assert fresh.config() == Home.open(former).config()
    assert not secrets(fresh) & before
    held = all_bytes(fresh)
    assert not [one for one in before if one in held or one.hex().encode() in held]
    assert stored_bytes(fresh.wishes_path)
    assert stored_bytes(fresh.places_path)
    assert not stored_bytes(fresh.followed_path)
    assert not stored_bytes(fresh.talk_path)
    assert secrets(Home.open(former)) == before
    assert not (tmp_path / "home.next").exists()


def test_a_renewed_device_uses_the_users_root_key_only_if_that_key_is_supplied(
    tmp_path: Path,
) -> None:
    home = create_trip_home(tmp_path)
    renew(home, NOW_MS, ROOT)
    assert Certificate.parse(home.certificate).root == ROOT.public
    renew(home, NOW_MS)
    assert Certificate.parse(home.certificate).root != ROOT.public


def test_only_a_pseudonymous_travel_device_can_renew_its_keys(tmp_path: Path) -> None:
    with pytest.raises(RefusedError, match="not a trip device"):
        renew(create_trip_home(tmp_path, trip=False), NOW_MS)


def test_keys_cannot_be_renewed_while_the_node_is_running(tmp_path: Path) -> None:
    home = create_trip_home(tmp_path)
    with home.lock(), pytest.raises(LocalError, match="already running"):
        renew(home, NOW_MS)
    assert secrets(home)


@pytest.mark.parametrize("step", [1, 2])
def test_a_crash_at_either_rename_leaves_a_usable_data_directory(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: int
) -> None:
    home = create_trip_home(tmp_path)
    before = secrets(home)
    rename, done = Path.rename, 0

    def failing_rename(path: Path, target: Path) -> Path:
        nonlocal done
        done += 1
        if done == step:
            raise KeyboardInterrupt
        return rename(path, target)

    # Intercept only the directory renames, not those of atomic file writes.
    monkeypatch.setattr("passby.node.home.travel_key_rotation.Path.rename", failing_rename)
    with pytest.raises(KeyboardInterrupt):
        renew(home, NOW_MS)
    monkeypatch.undo()
    finish(home.path)
    assert (secrets(Home.open(home.path)) == before) is (step == 1)
    renew(Home.open(home.path), NOW_MS)
    assert not secrets(Home.open(home.path)) & before


@pytest.mark.slow
async def test_open_listings_and_trades_count_as_obligations_of_the_old_keys_until_they_expire(
    tmp_path: Path,
) -> None:
    home = create_trip_home(tmp_path)
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        ann, ben = await here.start_connected("ann", "ben")
        lot = await ann.list()
        await eventually(lambda: ben.has_lot(lot))
        await ben.participant.trading.trade_service.propose(lot, 473)
        now_ms = ann.clock()
        for who, bound in ((ann, (0, 1)), (ben, (1, 0))):
            home.key_paths[0].write_text(sha256(who.name.encode()).hexdigest() + "\n")
            home.database_path.unlink(missing_ok=True)
            home.database_path.symlink_to(tmp_path / f"{who.name}.db")
            assert bindings(home, now_ms) == bound
            assert bindings(home, now_ms + 366 * 24 * 3_600_000) == (0, 0)


def test_keys_older_than_the_configured_age_are_renewed_at_the_next_start(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    home = create_trip_home(tmp_path, trip_hours=24)
    before = secrets(home)
    session = Session(home.path, as_json=False)
    renew_if_due(session)
    assert secrets(home) == before
    yesterday = time.time() - 25 * 3600
    os.utime(home.key_paths[0], (yesterday, yesterday))
    monkeypatch.setenv("PASSBY_RESTARTED", "1")  # the automatic restart after an upgrade
    renew_if_due(session)
    assert secrets(home) == before
    renew_if_due(session)
    assert not secrets(home) & before
    assert "Created new keys" in capsys.readouterr().err
    assert run(["trip", "new", "--json", "--home", str(home.path)]) == 0
    assert Home.open(home.path).ledger_seed not in before
