"""The machine ID in the rollback guard on a Mac, imitated with a stand-in for ioreg.

The rollback guard is a file that detects a ledger that was copied or restored from an old state.
"""

from __future__ import annotations

import hashlib
import platform
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import cast

import pytest

from passby.ledger.validation_verdicts import Head
from passby.node.home import rollback_guard
from passby.node.home.rollback_guard import MovedError, RollbackGuard, machine_id, written_to

ENTRY_ID = bytes(32)


@pytest.fixture
def guard(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(rollback_guard, "_system_id", lambda: "")
    monkeypatch.setattr(platform, "node", lambda: "Anns-MacBook.local")
    set_hardware_id(tmp_path, "0A1B2C3D-0000-4000-8000-00000000CAFE")
    return tmp_path / "head.guard"


def set_hardware_id(folder: Path, uuid: str) -> None:
    (folder / "ioreg").write_text(f'#!/bin/sh\necho \'  "IOPlatformUUID" = "{uuid}"\'\n')
    (folder / "ioreg").chmod(0o755)


def head() -> Head:
    return cast("Head", SimpleNamespace(seq=7, id=ENTRY_ID))


def write(path: Path, machine: str) -> None:
    with closing(RollbackGuard(path, machine, system="")) as guard:
        guard.renew(head())


def check(path: Path) -> None:
    with closing(RollbackGuard(path, machine_id(), system="")) as guard:
        guard.check(head(), lambda _seq: ENTRY_ID)


def id_by_host_name(name: str) -> str:
    """Return the machine ID that earlier versions computed on a Mac."""
    return hashlib.sha256(b"passby machine\x00" + name.encode()).hexdigest()[:16]


def test_a_guard_with_a_legacy_machine_id_is_migrated_and_survives_a_host_name_change(
    guard: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write(guard, id_by_host_name("Anns-MacBook.local"))
    check(guard)
    monkeypatch.setattr(platform, "node", lambda: "anns-macbook.lan")
    check(guard)
    assert written_to(guard) == 7


def test_a_data_directory_copied_from_another_mac_is_refused(guard: Path) -> None:
    write(guard, id_by_host_name("Bens-MacBook.local"))
    with pytest.raises(MovedError):
        check(guard)
    write(guard, machine_id())
    set_hardware_id(guard.parent, "0A1B2C3D-0000-4000-8000-00000000BEEF")
    with pytest.raises(MovedError):
        check(guard)
