"""The table of the cells in which authors are active."""

from contextlib import closing
from pathlib import Path

from passby.ledger import schema
from passby.node.lab.bench.large_ledger_startup import bulk_ingest, listed_records


def test_repeated_offers_in_one_cell_update_one_row_without_advancing_sqlite_autoincrement(
    tmp_path: Path,
) -> None:
    path = tmp_path / "passby.db"
    records = list(listed_records(5, 1_750_000_000_000, [(None, "Ladder")], 5))
    for record in records:
        bulk_ingest(path, iter([record]))
    with closing(schema.open_reader(path)) as db:
        assert db.execute("SELECT at_ms FROM spoken").fetchall() == [(records[-1].entry.at_ms,)]
        assert db.execute("SELECT * FROM sqlite_sequence").fetchall() == [("spoken", 1)]
