"""What a monitor reads: it is OpenMetrics, and says nothing about people."""

from __future__ import annotations

from prometheus_client.openmetrics.parser import text_string_to_metric_families

from passby.node.features.community_node.metrics import Monitored, openmetrics


def test_a_monitor_reads_the_figures() -> None:
    text = openmetrics(Monitored("1.2", 3, 4, 5, {"sent": 6, "gone": 1}, 7000)).decode()
    found = {
        (sample.name, *sample.labels.values()): sample.value
        for family in text_string_to_metric_families(text)  # type: ignore[no-untyped-call]
        for sample in family.samples
    }
    assert found == {
        ("passby_build_info", "1.2"): 1,
        ("passby_peers",): 3,
        ("passby_open_trades",): 4,
        ("passby_entries_received_total",): 5,
        ("passby_pushes_total", "gone"): 1,
        ("passby_pushes_total", "sent"): 6,
        ("passby_last_backup_timestamp_seconds",): 7,
    }
