"""A data directory on a read-only disk, tested in a mount namespace."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from tests.ledger.authors import Author

from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.node.home.config import Config
from passby.node.home.initialize import create_home

pytestmark = pytest.mark.e2e

STILL = 'mount --bind "$0" "$0" && mount -o remount,ro,bind "$0" && ! touch "$0/x" && "$@"'


def run_on_read_only_disk(folder: Path, *command: str) -> subprocess.CompletedProcess[str]:
    """Run a command with `folder` mounted read-only."""
    return subprocess.run(
        # `unshare` is looked up on PATH.
        ["unshare", "-rm", "sh", "-c", STILL, str(folder), *command],  # noqa: S607
        env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)},
        capture_output=True,
        text=True,
        check=False,
    )


def can_mount_read_only(folder: Path) -> bool:
    return bool(shutil.which("unshare")) and run_on_read_only_disk(folder, "true").returncode == 0


@pytest.mark.long
@pytest.mark.parametrize("closed", [True, False])
def test_audit_and_backup_work_on_a_read_only_disk(tmp_path: Path, *, closed: bool) -> None:
    if not can_mount_read_only(tmp_path):
        pytest.skip("no mount namespaces for this user")
    made = create_home(
        tmp_path / "made", Config(name="Anna", cell="881969c9b7fffff"), now_ms=1_700_000_000_000
    )
    store = SqliteStore(made[0].database_path)
    ada = Author("ada")
    ada.genesis()
    store.commit([admit(store.view(ada.records), ada.records, SignatureCheck.RUNS)], durable=True)
    if closed:
        store.close()
    still = tmp_path / "still"
    still.mkdir()
    shutil.copytree(made[0].path, still / "home")
    store.close()
    passby = [sys.executable, "-m", "passby.node.cli"]
    home = ["--home", str(still / "home")]
    audit = run_on_read_only_disk(still, *passby, "audit", *home)
    assert audit.returncode == 0, audit.stderr
    assert audit.stdout.startswith("1 entry in 1 chain")
    backup = run_on_read_only_disk(still, *passby, "backup", str(tmp_path / "backup"), *home)
    assert backup.returncode == 0, backup.stderr
    assert (tmp_path / "backup").exists()

    if closed:
        return
    # The entry is only in the write-ahead log, which SQLite cannot read in place without its index.
    # A command must either read a copy of the log or fail, but never ignore it.
    (still / "home" / "passby.db-shm").unlink()
    audit = run_on_read_only_disk(still, *passby, "audit", *home)
    assert audit.returncode == 0, audit.stderr
    assert audit.stdout.startswith("1 entry in 1 chain")
    backup = run_on_read_only_disk(still, *passby, "backup", str(tmp_path / "incomplete"), *home)
    assert backup.returncode == 74
    assert "newest entries" in backup.stderr
    assert not (tmp_path / "incomplete").exists()

    (still / "home" / "passby.db-wal").unlink()
    assert "1 entry" not in run_on_read_only_disk(still, *passby, "audit", *home).stdout
