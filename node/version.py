"""Determine the version of passby from git, the sdist or the installed package.

A commit tagged `v1.2.3` has version 1.2.3. Any other commit gets the last release, the commit time
in UTC and the commit id, as in `0.1.0+20261225182749.g5594911`. pip and dpkg sort these versions
correctly, and they need neither tags nor history, which a clone may lack. An installed package
reports the version that it was built from. An unpacked sdist has no git data, so its version comes
from PKG-INFO.
"""

from __future__ import annotations

import re
import subprocess
import time
from contextlib import suppress
from functools import cache
from importlib import metadata
from pathlib import Path
from typing import Final

RELEASE: Final = "0.1.0"
"""The latest released version. Update it in the commit that gets the release tag."""
_ARCHIVED: Final = "$Format:%ct %H %D$"
"""Placeholder that `git archive` replaces with the commit's details. See gitattributes(5)."""
_GIT_TIMEOUT_S: Final = 10


@cache
def own_version() -> str:
    """Return passby's version. The result is cached, so a later upgrade does not change it."""
    version = of_checkout(Path(__file__).resolve().parent.parent) or _of_commit(_ARCHIVED)
    version = version or _of_sdist()
    with suppress(metadata.PackageNotFoundError):
        return version or metadata.version("passby")
    return RELEASE


def of_checkout(folder: Path) -> str | None:
    """Return the version of the git checkout whose root is `folder`, or None if unknown."""
    if not (folder / ".git").exists():
        return None
    git_args = ["log", "-1", "--no-show-signature", "--decorate=short", "--format=%ct %H %D"]
    try:
        result = subprocess.run(  # noqa: S603 - fixed arguments
            ["git", "--git-dir", str(folder / ".git"), *git_args],  # noqa: S607 - git is found on PATH
            capture_output=True,
            check=True,
            stdin=subprocess.DEVNULL,
            timeout=_GIT_TIMEOUT_S,
        )
    except (OSError, subprocess.SubprocessError):
        return None
    return _of_commit(result.stdout.decode(errors="replace"))


def _of_sdist() -> str | None:
    """Return the version of the unpacked sdist that contains this file, if there is one."""
    # This file is ROOT/src/passby/node/version.py, or ROOT/node/version.py if links are preserved.
    for root in Path(__file__).resolve().parents[1:4]:
        if (root / "PKG-INFO").is_file():
            sdist = metadata.PathDistribution(root)
            if sdist.name == "passby":
                return sdist.version
    return None


def _of_commit(log_line: str) -> str | None:
    commit = re.match(r"(\d+) ([0-9a-f]{7})", log_line)
    if commit is None:
        return None
    if tag := re.search(r"tag: v(\d+\.\d+\.\d+)(,|$)", log_line):
        return tag[1]
    return f"{RELEASE}+{time.strftime('%Y%m%d%H%M%S', time.gmtime(int(commit[1])))}.g{commit[2]}"


def __getattr__(name: str) -> str:
    """Provide `VERSION` for the build backend, which can read attributes but not call functions."""
    if name != "VERSION":
        raise AttributeError(name)
    return own_version()
