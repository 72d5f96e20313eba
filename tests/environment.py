"""Give the tests the same process environment on every machine."""

from __future__ import annotations

import os
import signal
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager
from fnmatch import fnmatchcase
from pathlib import Path

import pytest

# Every other variable is removed, because it could hide a failure (PYTHONUNBUFFERED), cause one
# (COLUMNS, http_proxy), or let a test reach the user's own node or desktop (PASSBY_HOME, DISPLAY).
_INHERITED = (
    # Locations of programs and libraries.
    *("PATH", "PYTHONPATH", "PYTHONHOME", "*LD_LIBRARY_PATH", "IPFS"),
    # Options of the test run.
    *("CI", "PYTEST_*", "COVERAGE_*", "HYPOTHESIS_*"),
    *("CRASH_ROUNDS", "FRAUD_HISTORIES", "PICTURES", "SHOTS"),
)

ORIGINAL = dict(os.environ)
"""The environment in which this process started, for tests that download packages."""


def isolated(inherited: dict[str, str], home: Path) -> dict[str, str]:
    """Return the environment of the tests, in which `home` replaces all of the user's folders."""
    return {
        "PATH": os.defpath,
        **{
            name: value
            for name, value in inherited.items()
            if any(fnmatchcase(name, pattern) for pattern in _INHERITED)
        },
        "HOME": str(home),
        "XDG_RUNTIME_DIR": str(home),
        **{f"XDG_{kind}_HOME": str(home) for kind in ("CACHE", "CONFIG", "DATA", "STATE")},
        # Tests of other time zones and locales set their own.
        "TZ": "UTC",
        "LANG": "C.UTF-8",
        # Editing the checkout during a test run must not restart the nodes under test.
        "PASSBY_NO_AUTO_RESTART": "1",
        # The crawlers submit every form, including the one that downloads a model.
        "HF_HUB_OFFLINE": "1",
    }


def isolate(home: Path) -> None:
    """Replace the variables, umask and ignored signals that this process has inherited."""
    variables = isolated(dict(os.environ), home)
    os.environ.clear()
    os.environ.update(variables)
    time.tzset()
    os.umask(0o022)
    sys.dont_write_bytecode = False

    # Background jobs ignore SIGINT, and nohup ignores SIGHUP. Child processes would inherit that,
    # whereas a handler is reset by exec.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda _number, _frame: None)


def seconds_to_skip_midnight(now_s: float) -> float:
    """Return how long to wait so that "today" keeps its meaning during a test of two minutes.

    The wait ends at 00:01, because a deadline at 00:00 is shown as the end of the previous day.
    """
    until_0001_s = (60 - now_s) % 86_400
    return until_0001_s if until_0001_s <= 180 else 0


@contextmanager
def local_hour(hour: int) -> Iterator[None]:
    """Give this process and its new children a time zone in which `hour` is the current hour.

    Use this for tests with real daemons whose outcome depends on how far away midnight is.
    """
    hours_west = (time.gmtime().tm_hour - hour + 12) % 24 - 12
    try:
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("TZ", f"LOCAL{hours_west:+d}")
            time.tzset()
            yield
    finally:
        time.tzset()
