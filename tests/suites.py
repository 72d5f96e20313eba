"""Divide the tests into the core suite, which `make test` runs, and the extended suite."""

from __future__ import annotations

import pytest

_EXTENDED_FOLDERS = ("tests/mixed_versions/", "tests/routers/", "tests/soak/")
_EXTENDED_MARKERS = {"e2e", "slow", "system"}

# These files and folders take a minute or more. If they started last, one core would be idle.
_LONGEST = (
    *("test_web_crawl.py", "routers/", "test_i18n_completeness.py", "stateful/", "sim/", "crash/"),
    *("test_self_repair_random.py", "test_restart_after_upgrade.py", "test_demo.py"),
    *("mixed_versions/", "guest_hosting/"),
    *("browser_accessibility.py", "browser_guests.py", "browser_trading_mobile.py"),
)


def suite_of(item: pytest.Item) -> str:
    """Return "core" or "extended". The `core` marker overrides all other rules."""
    markers = {marker.name for marker in item.iter_markers()}
    is_extended = markers & _EXTENDED_MARKERS or item.nodeid.startswith(_EXTENDED_FOLDERS)
    return "extended" if is_extended and "core" not in markers else "core"


def is_long(item: pytest.Item) -> bool:
    """Return whether the test is in a long-running file, which should be scheduled first."""
    return any(part in item.nodeid.partition("::")[0] for part in _LONGEST)
