"""How the web UI shows node health: the worst problem in the status bar, and a list of fixes."""

from __future__ import annotations

from typing import Any

import pytest

from passby.node.web.pages.node_settings import all_well, findings
from passby.node.web.status_bar import state_in

WELL: dict[str, Any] = {
    "read_only": None,
    "clock": {"ok": True, "note": ""},
    "peers": 2,
    "chains": 3,
    "addresses": ["/ip4/192.0.2.1/tcp/4411", "/ip4/127.0.0.1/tcp/4411"],
    "backup": {"kept": [{"made_at_ms": 1_000}], "copied_ms": None},
}


@pytest.mark.parametrize(
    ("changed", "icon"),
    [
        ({}, None),
        ({"peers": 0}, "moon"),
        ({"peers": 0, "chains": 1}, None),
        ({"peers": 0, "addresses": ["/ip4/127.0.0.1/tcp/4411"]}, "wifi-off"),
        ({"peers": 0, "clock": {"ok": False, "note": ""}}, "clock-alert"),
        ({"clock": {"ok": False, "note": ""}, "read_only": "The disk is full."}, "lock"),
    ],
)
def test_the_status_bar_shows_only_the_most_severe_problem(
    changed: dict[str, Any], icon: str | None
) -> None:
    state = state_in(WELL | changed)
    assert (state and state.icon) == icon


def test_findings_are_sorted_by_severity_and_passed_checks_are_listed() -> None:
    checks = [
        {"name": name, "ok": name not in {"peers", "disk"}, "detail": "so it is", "mend": "do this"}
        for name in ("clock", "peers", "disk", "backup")
    ]
    found = findings(checks, WELL, now_ms=2_000)
    assert [one.icon for one in found] == ["hard-drive", "moon"]
    assert found[0].detail == "so it is · do this"
    assert all_well(checks, found) == ["Date and time", "Backups"]
    later = findings(checks, WELL, now_ms=100 * 24 * 3600 * 1000)
    assert "You don’t have a recent backup" in [one.heading for one in later]
