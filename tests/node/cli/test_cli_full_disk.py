"""Status output and exit codes when the disk is full, tested in a mount namespace."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest
from tests.node.cli.test_cli_read_only_disk import can_mount_read_only

pytestmark = pytest.mark.e2e

SCRIPT = """
mount -t tmpfs -o size=64m tmpfs "$1" || exit 99
passby() { "$PYTHON" -m passby.node.cli "$@"; }
export PASSBY_HOME="$1/home"
passby init --name Anna --at 52.375,4.884 --listen /ip4/127.0.0.1/tcp/0 --no-mdns --yes >&2
passby up >&2 & up=$!
until passby status >"$2/status" 2>/dev/null; do kill -0 $up || exit 98; sleep 0.1; done
cat /dev/zero >"$1/fill" 2>/dev/null
passby config place add school 52.37,4.89 --json >&2; echo "place $?"
passby config set currency GBP >&2; echo "config $?"
rm "$1/fill"
passby config place add school 52.37,4.89 >&2; echo "place $?"
passby down >&2
wait $up; echo "up $?"
cat /dev/zero >"$1/fill" 2>/dev/null
passby up 2>"$2/up"; echo "up $?"
"""


@pytest.mark.long
def test_status_reports_a_full_disk_and_failed_writes_exit_with_the_documented_code(
    tmp_path: Path,
) -> None:
    if not can_mount_read_only(tmp_path):
        pytest.skip("no mount namespaces for this user")
    small, said = tmp_path / "small", tmp_path / "said"
    small.mkdir()
    said.mkdir()
    done = subprocess.run(
        # `unshare` is looked up on PATH.
        ["unshare", "-rm", "sh", "-c", SCRIPT, "sh", str(small), str(said)],  # noqa: S607
        env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path), "PYTHON": sys.executable},
        capture_output=True,
        text=True,
        check=False,
        timeout=240,
    )
    assert done.stdout.split("\n")[:-1] == ["place 74", "config 74", "place 0", "up 0", "up 74"], (
        done.stderr
    )
    assert "The disk is nearly full" in (said / "status").read_text()
    assert "state.db: No space left on device" in (said / "up").read_text()
