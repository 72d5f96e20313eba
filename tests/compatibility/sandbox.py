"""Run a program against one version of passby, in its own user, network and PID namespace."""

from __future__ import annotations

import re
import subprocess
import sys
from pathlib import Path
from typing import Final

_RUN_WITHIN_S: Final = 3600
_ISOLATED: Final = (
    *("unshare", "--map-root-user", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"),
    # The shell stays as PID 1 and reaps detached nodes. Without PATH, passby finds no systemctl.
    *("sh", "-c"),
    'ip link set lo up && mount --bind . "$0" && cd "$0" && PATH=/nonexistent "$@"; exit $?',
)


def read_lines(path: Path) -> list[str]:
    """Return the lines of a file without comments, with indented lines joined to the one before."""
    text = re.sub(r"\n +", " ", path.read_text("utf-8"))
    return [line for line in text.splitlines() if line and not line.startswith("#")]


def run_isolated(
    sources: Path, work: Path, program: Path, *args: Path | str, mounted_at: Path | None = None
) -> Path:
    """Run a Python program, and return the file that has its output. Exit if the program fails.

    Args:
        sources: the PYTHONPATH of the version to use.
        work: the working directory, which is created if needed.
        program: the file to run.
        args: its arguments.
        mounted_at: an existing directory. The program sees `work` under this path.
    """
    (work / "home").mkdir(mode=0o700, parents=True, exist_ok=True)
    environment = {
        "PATH": "/usr/sbin:/usr/bin:/sbin:/bin",
        "PYTHONPATH": str(sources),
        "LANG": "C.UTF-8",
        "TZ": "UTC",
        "HF_HUB_OFFLINE": "1",
        **dict.fromkeys(("HOME", "XDG_RUNTIME_DIR", "TMPDIR"), str(work / "home")),
    }
    log = work / f"{program.stem}.log"
    with log.open("wb") as output:
        result = subprocess.run(
            [*_ISOLATED, mounted_at or work, sys.executable, "-P", program, *args],
            cwd=work,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            timeout=_RUN_WITHIN_S,
            check=False,
        )
    if result.returncode:
        sys.exit(f"{program.name} failed:\n" + "\n".join(log.read_text("utf-8").splitlines()[-20:]))
    return log
