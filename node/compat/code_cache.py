"""Deprecated. Nodes no longer copy their code to a cache: they restart after an upgrade.

Use `passby.node.installation` instead.
"""

from __future__ import annotations

import logging
import os
import subprocess
import sys
from pathlib import Path
from typing import Final

from passby.node import installation

log = logging.getLogger(__name__)
KEPT: Final = ("passby",)
"""The packages that `sources` returns."""


class KeptCode:
    """Deprecated stand-in for the code cache, which only detects changes to the installed code.

    The constructor's cache directory, `below`, is ignored.
    """

    def __init__(self, below: Path) -> None:
        del below
        self._original = installation.snapshot()

    @property
    def folder(self) -> Path:
        """The directory that contains the passby package."""
        return installation.PACKAGE_DIRECTORY.parent

    def keep(self) -> None:
        """Do nothing. Exists for compatibility, as nodes no longer cache their code."""

    def read_there(self) -> None:
        """Do nothing. Exists for compatibility, as nodes no longer load code from a cache."""

    def is_outdated(self) -> bool:
        """Return whether the installation has changed since this object was created."""
        return installation.snapshot() != self._original


def keep(below: Path) -> None:
    """Start tracking changes to the installed code. The cache directory `below` is ignored."""
    del below
    installation.track()


def is_outdated() -> bool:
    """Return whether the installed code has been replaced since tracking started."""
    return installation.is_replaced()


def can_begin_anew() -> bool:
    """Return whether the installed code was replaced and `passby node version` succeeds with it."""
    if not is_outdated():
        return False
    command = [sys.executable, "-P", "-m", "passby.node.cli", "version"]
    return subprocess.run(command, check=False, capture_output=True).returncode == 0  # noqa: S603


def environment() -> dict[str, str]:
    """Return a copy of this process's environment."""
    return dict(os.environ)


def sources() -> dict[str, Path]:
    """Map "passby" to the directory in which that package is installed."""
    return {"passby": installation.PACKAGE_DIRECTORY}
