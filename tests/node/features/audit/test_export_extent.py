"""An export that has lost lines never passes an audit."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from tests.node.features.audit.copies import Capture, Market, passby, passby_json
from tests.node.features.audit.test_export_reader import SAMPLE, exported, saved

Lines = list[dict[str, Any]]


@pytest.fixture
def lines(tmp_path: Path, capsys: Capture) -> Lines:
    return exported(capsys, Market().write(tmp_path / "passby.db"))


@pytest.mark.slow
def test_audit_reports_an_export_as_incomplete_if_its_first_or_last_lines_are_missing(
    tmp_path: Path, capsys: Capture, lines: Lines
) -> None:
    for cut in range(1, len(lines)):
        for rest in (lines[:cut], lines[cut:]):
            assert passby(capsys, "audit", saved(tmp_path / "export", rest))[0] == 3, cut
    report = passby_json(capsys, "audit", saved(tmp_path / "export", [*reversed(lines), *lines]))
    assert report == passby_json(capsys, "audit", tmp_path / "passby.db")


def test_the_missing_entries_are_counted_and_located(
    tmp_path: Path, capsys: Capture, lines: Lines
) -> None:
    zoe = Market().zoe.public.hex()
    rest = [line for line in lines if line["author"] != zoe or line["seq"] <= 4]
    path = saved(tmp_path / "export", rest)
    report = passby_json(capsys, "audit", path)
    finding = report["findings"][0]
    assert (report["missing"], finding["author"], finding["seqs"]) == (2, zoe, [5])
    assert finding["text"] == "the export is truncated: this chain ends at entry 4 instead of 6"
    assert finding["remedy"].startswith("Copy the file again")
    assert "may be missing" in passby(capsys, "ledger", "heads", "--from", path)[1]


def test_a_truncated_export_is_detected_even_if_appended_to_a_complete_export(
    tmp_path: Path, capsys: Capture, lines: Lines
) -> None:
    market = Market()
    market.zoe.note()
    later = exported(capsys, market.write(tmp_path / "later.db"))
    rest = [line for line in later if line["author"] != market.zoe.public.hex()]
    report = passby_json(capsys, "audit", saved(tmp_path / "export", lines + rest))
    assert report["findings"][0]["text"] == "the export is truncated: it has 2 of 3 chains"


def test_an_older_export_that_does_not_declare_its_size_passes_the_audit_with_a_caveat(
    capsys: Capture,
) -> None:
    code, output = passby(capsys, "audit", SAMPLE)
    assert (code, "worth knowing: this export does not record its extent" in output) == (0, True)
    assert "may be missing" not in passby(capsys, "ledger", "heads", "--from", SAMPLE)[1]


@pytest.mark.parametrize("extent", [None, {}, {"export": "a", "chains": 0, "last_seq": 1}], ids=str)
def test_audit_reports_damage_if_the_field_that_declares_an_exports_size_is_invalid(
    tmp_path: Path, capsys: Capture, lines: Lines, extent: object
) -> None:
    lines[0]["extent"] = extent
    assert passby(capsys, "audit", saved(tmp_path / "export", lines))[0] == 2
