"""The "partly stored" mark of a chain is not signed, so it must not hide deleted entries."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.node.features.audit.copies import Capture, Market, alter, alter_zoe, passby, passby_json


def partial(path: Path, skipped_to: int = 3) -> Path:
    """Write a ledger in which Zoë's entries 2 to `skipped_to` are deleted and marked as skipped."""
    Market().write(path)
    for seq in range(2, skipped_to + 1):
        alter_zoe(path, seq, "DELETE FROM entries")
        alter_zoe(path, seq, "DELETE FROM trades")
    alter(path, f"INSERT INTO partial_chains VALUES (3, {skipped_to}, 0)")  # noqa: S608
    return path


def test_a_database_with_skipped_entries_and_its_export_both_audit_as_incomplete(
    tmp_path: Path, capsys: Capture
) -> None:
    database, export = partial(tmp_path / "partial.db"), tmp_path / "export"
    passby(capsys, "ledger", "export", "--from", database, "--out", export)
    zoe = Market().zoe.public.hex()
    for path in (database, export):
        report = passby_json(capsys, "audit", path)
        (finding,) = (finding for finding in report["findings"] if finding["author"] == zoe)
        assert (report["exit"], report["missing"], finding["seqs"]) == (3, 2, [2])
        assert "vouch" not in finding["text"]


@pytest.mark.parametrize("options", [(), ("--quick",)])
def test_a_comparison_finds_the_skipped_entries_that_the_other_copy_has(
    tmp_path: Path, capsys: Capture, options: tuple[str, ...]
) -> None:
    def gaps(ours: Path, theirs: Path) -> tuple[int, list[tuple[int | None, int | None]]]:
        result = passby_json(capsys, "ledger", "compare", theirs, "--from", ours, *options)
        differing = [chain for chain in result["chains"] if chain["differs"]]
        return result["exit"], [(chain["gap_ours"], chain["gap_theirs"]) for chain in differing]

    whole = Market().write(tmp_path / "whole.db")
    longer, shorter = partial(tmp_path / "longer.db", 2), partial(tmp_path / "shorter.db", 3)
    assert gaps(whole, shorter) == (5, [(None, 2)])
    assert gaps(shorter, longer) == (5, [(3, None)])
    assert gaps(shorter, shorter) == (0, [])


def test_the_html_report_labels_entries_that_were_skipped_because_of_a_storage_quota(
    tmp_path: Path, capsys: Capture
) -> None:
    page = tmp_path / "audit.html"
    passby(capsys, "audit", partial(tmp_path / "partial.db"), "--html", page)
    assert "skipped because of a storage quota" in page.read_text()
