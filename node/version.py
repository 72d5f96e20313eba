"""Which version of passby this is.

A commit with the tag `v1.2.3` is 1.2.3. Any other is the last release, the time of the commit in
UTC and its id, as in `0.1.0+20261225182749.g5594911`: pip and dpkg put these in the right order,
and it needs neither tags nor history, which a clone may lack. An installed package says what it
was built from. An unpacked sdist has no git data, so its version comes from PKG-INFO.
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
"""The last version that was handed out; it is raised in the commit that gets the tag."""
_ARCHIVED: Final = "$Format:%ct %H %D$"
"""`git archive` writes its commit here, see gitattributes(5)."""
_GIT_WITHIN_S: Final = 10


@cache
def own_version() -> str:
    """Return the version of the code that this process began with."""
    found = of_checkout(Path(__file__).resolve().parent.parent) or _of_commit(_ARCHIVED)
    found = found or _of_sdist()
    with suppress(metadata.PackageNotFoundError):
        return found or metadata.version("passby")
    return RELEASE


def of_checkout(folder: Path) -> str | None:
    """Return the version that git has checked out in this very folder; None if git cannot tell."""
    if not (folder / ".git").exists():
        return None
    asked = ["log", "-1", "--no-show-signature", "--decorate=short", "--format=%ct %H %D"]
    try:
        said = subprocess.run(  # noqa: S603 - our own words
            ["git", "--git-dir", str(folder / ".git"), *asked],  # noqa: S607 - wherever it is
            capture_output=True,
            check=True,
            stdin=subprocess.DEVNULL,
            timeout=_GIT_WITHIN_S,
        )
    except (OSError, subprocess.SubprocessError):
        return None
    return _of_commit(said.stdout.decode(errors="replace"))


def _of_sdist() -> str | None:
    """Return the version of the unpacked sdist that contains this file, if there is one."""
    # This file is ROOT/src/passby/node/version.py, or ROOT/node/version.py if links are preserved.
    for root in Path(__file__).resolve().parents[1:4]:
        if (root / "PKG-INFO").is_file():
            sdist = metadata.PathDistribution(root)
            if sdist.name == "passby":
                return sdist.version
    return None


def _of_commit(said: str) -> str | None:
    commit = re.match(r"(\d+) ([0-9a-f]{7})", said)
    if commit is None:
        return None
    if tag := re.search(r"tag: v(\d+\.\d+\.\d+)(,|$)", said):
        return tag[1]
    return f"{RELEASE}+{time.strftime('%Y%m%d%H%M%S', time.gmtime(int(commit[1])))}.g{commit[2]}"


def __getattr__(name: str) -> str:
    """Give `VERSION` to the build, which can read a name but call nothing."""
    if name != "VERSION":
        raise AttributeError(name)
    return own_version()
