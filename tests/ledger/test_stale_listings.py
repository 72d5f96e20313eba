"""A listing is hidden while its latest change is missing from a damaged ledger."""

from __future__ import annotations

import shutil
from contextlib import closing
from pathlib import Path

import pytest
from tests.ledger.authors import NOW_MS, Author
from tests.ledger.test_chain_tail import writer
from tests.ledger.test_store_sqlite_data_loss import SCHEMAS, store_records

from passby.ledger.audit import audit
from passby.ledger.audit_chain import AuditExit
from passby.ledger.corruption_recovery import salvage
from passby.ledger.schema import SEQ_MASK
from passby.ledger.stale_listings import stale_listings
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.store_types import PartialChain


def seller() -> Author:
    """Return an author who offers at seqs 2 and 3, and closes the first offer at seq 5."""
    ada = writer("ada", 2)
    ada.note()
    ada.close(ada.records[1])
    return ada


def rebuilt(tmp_path: Path, ada: Author, *damage: str) -> Path:
    with closing(SqliteStore(tmp_path / "old.db")) as old:
        store_records(old, ada.records)
        for statement in damage:
            old._db.execute(statement)
    salvage(tmp_path / "old.db", tmp_path / "new.db")
    return tmp_path / "new.db"


def garble(seq: int) -> str:
    return f"UPDATE entries SET raw = x'00' WHERE place & {SEQ_MASK} = {seq}"  # noqa: S608


@pytest.mark.parametrize("damaged_seq", [4, 5])
def test_salvaging_a_ledger_hides_only_the_listing_whose_closing_entry_was_lost(
    tmp_path: Path, damaged_seq: int
) -> None:
    ada = seller()
    salvage(rebuilt(tmp_path, ada, garble(damaged_seq)), tmp_path / "again.db")
    for name in ("new.db", "again.db"):
        with closing(SqliteStore(tmp_path / name)) as store:
            assert stale_listings(store) == {ada.public: {ada.records[1].entry.id: 5}}
            assert store.partial_chains() == {}
            store_records(store, ada.records)
            assert stale_listings(store) == {}


@pytest.mark.parametrize("damage", ["DELETE FROM lots", "DROP TABLE lots"])
def test_salvaging_hides_all_of_an_authors_listings_if_it_cannot_tell_which_one_changed(
    tmp_path: Path, damage: str
) -> None:
    ada = seller()
    with closing(SqliteStore(rebuilt(tmp_path, ada, garble(4), damage))) as store:
        assert store.partial_chains() == {ada.public: PartialChain(known_to=5)}


def test_salvaging_hides_no_listings_if_only_the_stored_chain_head_is_wrong(tmp_path: Path) -> None:
    path = rebuilt(tmp_path, seller(), "UPDATE authors SET seq = 99", "DELETE FROM lots")
    with closing(SqliteStore(path)) as store:
        assert (stale_listings(store), store.partial_chains()) == ({}, {})


def test_a_listing_in_a_repaired_sample_ledger_is_stale_until_its_chain_is_refetched(
    tmp_path: Path,
) -> None:
    """Open a sample database that was repaired after a seller's last entry had been corrupted."""
    ada = seller()
    shutil.copy(SCHEMAS / "stale.12.db", tmp_path / "ledger.db")
    with closing(SqliteStore(tmp_path / "ledger.db")) as store:
        assert stale_listings(store) == {ada.public: {ada.records[1].entry.id: 5}}
        store_records(store, ada.records)
        assert stale_listings(store) == {}
        assert audit(store, NOW_MS, signatures=True).exit_code is AuditExit.CLEAN
