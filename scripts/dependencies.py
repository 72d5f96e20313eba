"""Install groups of pinned packages from constraints.txt into the running interpreter.

    python scripts/dependencies.py GROUP... [--passby {editable,wheel}]

Dependencies are not resolved. libp2p requires packages that need a C compiler and that passby never
loads, and pip has no other way to leave them out. This script uses only the standard library.
"""

from __future__ import annotations

import argparse
import re
import subprocess
import sys
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parent.parent
CONSTRAINTS: Final = ROOT / "constraints.txt"
WAL_FAULT: Final = (
    "It uses the system's SQLite, which up to 3.51.2 can in rare cases\n"
    "damage a database: see sqlite.org/wal.html, on the WAL-reset bug."
)
"""The warning shown for an installation that does not bundle its own SQLite."""
OPTIONAL: Final = {
    "coincurve": "Peers with secp256k1 keys cannot connect. No passby node has such a key.",
    "pysqlite3": WAL_FAULT,
}
"""The consequence of omitting each package of the `optional` group."""


def groups(system: str = sys.platform) -> dict[str, dict[str, str]]:
    """Return each group's versions by normalised package name, for a value of `sys.platform`."""
    result: dict[str, dict[str, str]] = {}
    versions: dict[str, str] = {}
    for line in CONSTRAINTS.read_text(encoding="utf-8").splitlines():
        if heading := re.match(r"# \[(\w+)\]", line):
            versions = result[heading[1]] = {}
        elif pin := re.match(r"([\w.-]+)==(\S+)", line):
            versions[re.sub(r"[_.]", "-", pin[1].lower())] = pin[2]
    if system != "linux":
        del result["optional"]["pysqlite3"]
    return result


def pip(*args: str | Path) -> subprocess.CompletedProcess[str]:
    """Run this interpreter's pip and capture its output."""
    command = [sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check", "--no-input"]
    return subprocess.run(  # noqa: S603 - trusted arguments
        [*command, *args], capture_output=True, errors="replace", check=False
    )


def unavailable_pin(pip_errors: str) -> str | None:
    """Return the requirement for which the index has no file, or None after any other failure."""
    match = re.search(r"No matching distribution found for (\S+)", pip_errors)
    # pip gives the same message after its last retry when the index is unreachable.
    return None if match is None or "Retry(total=0" in pip_errors else match[1]


def _install(*args: str | Path, optional: bool = False) -> bool:
    """Run `pip install`, and return False if an optional package has no wheel. Exit on errors."""
    wheels_only = ["--only-binary", ":all:"] if optional else []
    result = pip("install", "--no-deps", "--no-build-isolation", *wheels_only, *args)
    if result.returncode and not (optional and unavailable_pin(result.stderr)):
        sys.exit(
            f"{result.stderr}install: pip failed. Check that it can reach a package index, and"
            ' see "Supported platforms" in docs/guides/install.md.'
        )
    return result.returncode == 0


def main() -> None:
    """Install the groups that are named on the command line, in order."""
    pins = groups()
    parser = argparse.ArgumentParser(description="Install pinned packages.")
    parser.add_argument("groups", nargs="+", choices=pins)
    parser.add_argument("--passby", choices=("editable", "wheel"), help="also install passby")
    args = parser.parse_args()
    for group in args.groups:
        if group != "optional":
            _install(*(f"{name}=={version}" for name, version in pins[group].items()))
            continue
        for name, version in pins[group].items():
            if not _install(f"{name}=={version}", optional=True):
                print(f"install: passby will run without {name}, which has no wheel here.")
                print("install:", *OPTIONAL[name].split())
    if args.passby:
        editable = ["--editable"] if args.passby == "editable" else []
        # The upper limit of requires-python concerns only packages that were left out above.
        _install("--ignore-requires-python", *editable, ROOT)


if __name__ == "__main__":
    main()
