"""Divide the tests into three suites. See "Suites and markers" in CONTRIBUTING.md."""

from __future__ import annotations

import pytest

SELECTIONS = {
    "core": {"core"},
    "integration": {"integration"},
    "long": {"long"},
    "extended": {"integration", "long"},
    "all": {"core", "integration", "long"},
}
"""The suites that each value of `--suite` runs."""

_INTEGRATION_FOLDERS = ("tests/browser/", "tests/mixed_versions/")
_INTEGRATION_MARKERS = {"e2e", "slow", "system"}
_LONG_FOLDERS = ("tests/routers/", "tests/soak/")

# These files and folders take a minute or more. If they started last, one core would be idle.
_LONGEST = (
    *("test_web_crawl.py", "routers/", "test_i18n_completeness.py", "stateful/", "sim/", "crash/"),
    *("test_self_repair_random.py", "test_restart_after_upgrade.py", "test_demo.py"),
    *("mixed_versions/", "guest_hosting/"),
    *("data_formats/", "test_daemon.py", "browser_accessibility.py", "browser_guests.py"),
    *("browser_trading_mobile.py", "browser_trade.py", "browser_founding_story.py"),
    "browser_accounts.py",
)


def suite_of(item: pytest.Item) -> str:
    """Return "core", "integration" or "long". The closest marker that names a suite decides."""
    markers = [marker.name for marker in item.iter_markers()]
    if named := [name for name in markers if name in SELECTIONS["all"]]:
        return named[0]
    if item.nodeid.startswith(_LONG_FOLDERS):
        return "long"
    if _INTEGRATION_MARKERS.intersection(markers) or item.nodeid.startswith(_INTEGRATION_FOLDERS):
        return "integration"
    return "core"


def starts_first(item: pytest.Item) -> bool:
    """Return whether the test is in a long-running file, which should be scheduled first."""
    return any(part in item.nodeid.partition("::")[0] for part in _LONGEST)
