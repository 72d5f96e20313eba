"""The import benchmark, on a very small file."""

from __future__ import annotations

import sys
from pathlib import Path

import pytest

from passby.node.lab.bench import listing_import
from passby.protocol.errors import UsageError


@pytest.mark.long
@pytest.mark.e2e
def test_the_import_benchmark_reports_consistent_figures_comparing_a_release_to_itself(
    tmp_path: Path,
) -> None:
    (tmp_path / "products.csv").write_text("gtin,name\n4006381333931,Ladder\n96385074,Honey\n")
    figures = listing_import.run(lambda _line: None, tmp_path, 1, Path(sys.executable))
    for release in (figures, figures["other"]):
        assert (release["rows"], release["names"]) == (2, 2)
    assert figures["categories_differ"] == 0
    ratio = figures["other"]["first_s"]["median"] / figures["first_s"]["median"]
    assert figures["speedup"]["median"] == pytest.approx(ratio, rel=0.1)


def test_the_summary_reports_the_slowest_run_as_worst_for_both_time_and_throughput() -> None:
    runs = [listing_import._Run(100, first_s, 1.0, 1.0, {}) for first_s in (2.0, 10.0, 1.0)]
    summary = listing_import._summary(runs)
    assert summary["first_s"] == {"median": 2.0, "worst": 10.0}
    assert summary["rows_per_s"] == {"median": 50.0, "worst": 10.0}


def test_a_folder_without_products_is_refused(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match=r"products\.csv") as refusal:
        listing_import.run(lambda _line: None, tmp_path)
    assert "--data" in refusal.value.hint
