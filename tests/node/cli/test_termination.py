"""SIGTERM and SIGHUP run a command's cleanup, and still end the process."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest
from tests.polling import until

pytestmark = [pytest.mark.e2e, pytest.mark.long]

_EXPORT = Path(__file__).parents[1] / "features" / "audit" / "export_sample.ndjson"
_COPIES = 2000
"""Makes the export so long that the audit is still loading it when the signal arrives."""


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP])
def test_a_terminated_audit_removes_its_temporary_ledger(tmp_path: Path, number: int) -> None:
    export, scratch = tmp_path / "export.ndjson", tmp_path / "tmp"
    export.write_bytes(_EXPORT.read_bytes() * _COPIES)
    scratch.mkdir()
    with subprocess.Popen(
        [sys.executable, "-m", "passby", "audit", str(export)],
        env=os.environ | {"TMPDIR": str(scratch)},
        stderr=subprocess.PIPE,
    ) as audit:
        until(lambda: list(scratch.glob("*/*.db")))
        audit.send_signal(number)
        _, errors = audit.communicate()
    assert (audit.returncode, errors) == (-number, b"")
    assert list(scratch.iterdir()) == []


@pytest.mark.parametrize(
    ("body", "expected"),
    [
        ("try: term()\n    finally: term(); print('cleaned', flush=True)", (-15, b"cleaned\n")),
        ("signal.raise_signal(signal.SIGHUP); print('alive')", (0, b"alive\n")),
        ("import trio\n    async def main(): term()\n    trio.run(main)", (-15, b"")),
    ],
    ids=["second signal", "nohup", "inside trio"],
)
def test_the_termination_handler_copes_with_a_second_signal_with_nohup_and_with_trio(
    body: str, expected: tuple[int, bytes]
) -> None:
    code = (
        "import signal\n"
        "from passby.node.cli.termination import unwind_on_termination\n"
        "signal.signal(signal.SIGHUP, signal.SIG_IGN)\n"
        "def term(): signal.raise_signal(signal.SIGTERM)\n"
        f"with unwind_on_termination():\n    {body}"
    )
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, check=False)
    assert (result.returncode, result.stdout, result.stderr) == (*expected, b"")
