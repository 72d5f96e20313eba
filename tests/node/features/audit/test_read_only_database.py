"""Reading a ledger database changes neither the file nor its directory, and runs no foreign SQL."""

from __future__ import annotations

import shutil
from contextlib import closing
from pathlib import Path

import pytest
from tests.node.features.audit.copies import (
    Capture,
    Market,
    alter,
    append,
    passby,
    passby_json,
    snapshot,
)

from passby.ledger.store_sqlite import SqliteStore
from passby.node.features.audit.read_only_database import open_database
from passby.protocol.errors import LocalError

SCHEMAS = Path(__file__).parents[3] / "ledger" / "schemas"


def test_audit_ledger_and_proof_commands_leave_the_database_directory_unchanged(
    tmp_path: Path, capsys: Capture
) -> None:
    market = Market()
    path = market.write(tmp_path / "a ?#% copy" / "passby.db")
    trade, before = market.deal.propose.id.hex(), snapshot(path.parent)
    for words in (
        ("audit", path),
        ("audit", path.parent, "--quick"),
        ("audit", "--home", path.parent),
        ("ledger", "heads", "--home", path.parent),
        ("ledger", "log", "--from", path),
        ("ledger", "trades", "--from", path),
        ("ledger", "show", trade, "--from", path),
        ("ledger", "export", "--from", path),
        ("ledger", "compare", path, "--from", path),
        ("proof", trade, "--from", path, "--out", tmp_path / "trade.proof"),
    ):
        assert passby(capsys, *words)[0] == 0, words
    assert passby(capsys, "ledger", "export", "--from", path.parent, "--out", path)[0] == 2
    assert passby(capsys, "proof", trade, "--from", path, "--out", path, "--force")[0] == 2
    assert passby(capsys, "audit", path, "--html", path, "--force")[0] == 64
    assert snapshot(path.parent) == before


@pytest.mark.slow
def test_parallel_workers_do_not_change_the_directory(
    tmp_path: Path, capsys: Capture, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = Market().write(tmp_path / "copy" / "passby.db")
    before, alone = snapshot(path.parent), passby_json(capsys, "audit", path)
    monkeypatch.setattr("passby.node.features.audit.commands.AUDIT_SHARE_MIN", 1)
    monkeypatch.setattr("os.cpu_count", lambda: 2)
    assert passby_json(capsys, "audit", path) == alone
    assert snapshot(path.parent) == before


@pytest.mark.parametrize("suffixes", [("", "-wal"), ("", "-wal", "-shm")])
def test_entries_in_the_write_ahead_log_are_read(
    tmp_path: Path, capsys: Capture, suffixes: tuple[str, ...]
) -> None:
    market, crashed = Market(), tmp_path / "crashed"
    path = market.write(tmp_path / "node" / "passby.db")
    checkpointed = passby_json(capsys, "audit", path)["verified"]
    crashed.mkdir()
    with closing(SqliteStore(path)) as store:
        append(store, [market.zoe.note()])
        for suffix in suffixes:
            shutil.copy(f"{path}{suffix}", crashed)
    before, link = snapshot(crashed), tmp_path / "link"
    link.symlink_to(crashed / "passby.db")
    for name in (crashed, link):
        assert passby_json(capsys, "audit", name)["verified"] == checkpointed + 1
    assert snapshot(crashed) == before


@pytest.mark.parametrize("version", [2, 4, 9, 10])
def test_an_older_format_is_audited_without_migrating_the_file(
    tmp_path: Path, capsys: Capture, version: int
) -> None:
    path = shutil.copy(SCHEMAS / f"{version}.db", tmp_path)
    before = snapshot(tmp_path)
    report = passby_json(capsys, "audit", path)
    assert report["verified"] == report["entries"] > 0
    assert report["exit"] != 2
    assert ("upgraded copy" in passby(capsys, "audit", path)[1]) == (version < 9)
    assert snapshot(tmp_path) == before


@pytest.mark.parametrize(
    "script",
    [
        (
            "ALTER TABLE vouches RENAME TO v; CREATE VIEW vouches AS WITH RECURSIVE r(n) AS"
            " (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT -n place, 1 vouched, 1 stands FROM r"
        ),
        (
            "CREATE TRIGGER t AFTER DELETE ON lots BEGIN DELETE FROM entries; END;"
            " PRAGMA user_version = 8"
        ),
        "CREATE TABLE t (a CHECK(zeroblob(1e9) NOT NULL))",
        "CREATE TABLE t (a, b AS(zeroblob(1e9)))",
        "CREATE INDEX i ON entries (hex(raw))",
        "CREATE INDEX i ON entries (place) WHERE hex(raw) NOT NULL",
        "CREATE VIRTUAL TABLE t USING fts5(a)",
    ],
)
def test_audit_rejects_a_database_with_an_unexpected_schema_object(
    tmp_path: Path, capsys: Capture, script: str
) -> None:
    path = Market().write(tmp_path / "passby.db")
    alter(path, script)
    code, output = passby(capsys, "audit", path)
    assert (code, "unexpected schema object" in output) == (2, True)


@pytest.mark.parametrize(
    ("script", "message"),
    [
        ("PRAGMA application_id = 7", "not a passby ledger"),
        ("PRAGMA user_version = 999", "newer version of passby"),
        ("PRAGMA user_version = 0", "copy passby.db-wal too"),
    ],
)
def test_audit_reports_an_unsupported_database_as_unsupported_rather_than_damaged(
    tmp_path: Path, capsys: Capture, script: str, message: str
) -> None:
    path = Market().write(tmp_path / "passby.db")
    alter(path, script)
    code, output = passby(capsys, "audit", path)
    assert (code, message in output) == (78, True)


def test_reading_a_database_file_fails_if_it_changes_meanwhile(tmp_path: Path) -> None:
    path = Market().write(tmp_path / "passby.db")
    with pytest.raises(LocalError, match="changed while it was being read"), open_database(path):
        alter(path, "CREATE TABLE grown (a)")
