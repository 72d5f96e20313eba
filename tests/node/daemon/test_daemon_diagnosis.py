"""Failed connections and a wrong clock show up in a real node's log, `peers` and metrics."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
from prometheus_client.parser import text_string_to_metric_families
from tests.node.daemon.broken_setups import ABSENT_PEER, ADDRESSES

pytestmark = pytest.mark.e2e
_UNSHARE = ("unshare", "-nr", "sh", "-c", 'ip link set lo up && exec "$@"', "-")


@pytest.fixture(scope="module")
def report(tmp_path_factory: pytest.TempPathFactory) -> Any:
    if (
        not shutil.which("unshare")
        or subprocess.run([*_UNSHARE, "nft", "list", "tables"], check=False).returncode
    ):
        pytest.skip("needs network namespaces and nftables")
    folder = str(tmp_path_factory.mktemp("broken"))
    result = subprocess.run(
        [*_UNSHARE, sys.executable, "-m", "tests.node.daemon.broken_setups", folder],
        cwd=Path(__file__).parents[3],
        capture_output=True,
        text=True,
        check=False,
    )
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout)


def _records(report: Any, **fields: str) -> list[Any]:
    records = [json.loads(line) for line in report["log"].splitlines()]
    assert {record["level"] for record in records} == {"info", "warning"}
    return [record for record in records if record.items() >= fields.items()]


@pytest.mark.parametrize(
    ("cause", "text"),
    [
        ("refused", "127.0.0.1:5001: connection refused"),
        ("timeout", "127.0.0.1:5002: connection timed out"),
        ("dns", "no-such-host.invalid:4411: the host name could not be resolved"),
    ],
)
def test_the_log_and_join_name_the_cause_of_a_failed_dial(
    report: Any, cause: str, text: str
) -> None:
    (record,) = _records(report, kind="dial_failed", peer=ABSENT_PEER, cause=cause)
    assert record["address"] == ADDRESSES[cause]
    assert text in record["event"]
    assert text in report["joins"][cause]


def test_the_log_names_a_wrong_clock_and_the_peer_that_revealed_it(report: Any) -> None:
    (fault,) = _records(report, kind="clock_fault", level="warning")
    assert "10 min ahead" in fault["event"]
    assert "10 min behind" in _records(report, kind="clock_skew", peer=report["ben"])[0]["event"]


def test_a_failed_join_by_invite_reports_the_address_and_the_connection_error(report: Any) -> None:
    assert "127.0.0.1:4412: connection refused" in report["invite_join"]
    assert "router" not in report["invite_join"].partition("connection refused")[0]


def test_connects_and_disconnects_are_logged_with_the_peer(report: Any) -> None:
    assert _records(report, kind="connected", peer=report["ben"], direction="out")
    assert _records(report, kind="disconnected", peer=report["ben"], cause="lost")
    assert "peer connected (direct)" in report["by_name"]
    assert ABSENT_PEER not in report["by_name"]


def test_the_peers_command_shows_each_peers_address_version_and_lag(report: Any) -> None:
    header, _row, details = report["peers"].splitlines()
    assert "lag" in header.split()
    assert details.startswith("  direct, 127.0.0.1:4412, passby 0.")


def test_metrics_report_failed_dials_connections_and_clock_and_ledger_health(report: Any) -> None:
    series = {
        (sample.name, *sample.labels.values()): sample.value
        for family in text_string_to_metric_families(report["metrics"])
        for sample in family.samples
    }
    assert [series["passby_dials_total", cause] for cause in ADDRESSES] == [1, 1, 1]
    assert series["passby_peer_connects_total", "out"] == 1
    assert series["passby_clock_ok",] == 0
    assert [series["passby_ledger_state", state] for state in ("ok", "damaged")] == [1, 0]
    assert report["metrics"].endswith("# EOF\n"), "OpenMetrics is the default format"
    assert series["passby_ledger_entries",] >= 1
    assert series["passby_ledger_size_bytes",] >= 4096
    assert series["passby_peak_memory_bytes",] > 2**24
