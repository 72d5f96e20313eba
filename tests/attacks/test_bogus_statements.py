"""Anybody can sign bogus revocations of an anonymous device, so each is verified only once."""

from __future__ import annotations

from pathlib import Path

import pytest
from tests.ledger.authors import Author
from tests.ledger.people import append_statement
from tests.node.features.audit.test_proof_bundle import store_records

from passby.ledger.store_sqlite import SqliteStore
from passby.protocol import root_statements
from passby.protocol.keys import SigningKey
from passby.protocol.root_statements import Revocation

BOGUS = 40


def test_looking_up_a_devices_owner_does_not_verify_stored_bogus_revocations_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    private, meddler = Author("private"), Author("meddler")
    private.genesis()
    meddler.genesis()
    for number in range(BOGUS):
        root = SigningKey(bytes([number]) * 32)
        append_statement(
            meddler, Revocation.issue(root, private.public, 1, private.records[0].entry.id, 1)
        )
    checked: list[bytes] = []
    verify = root_statements.verify

    def count(public: bytes, signed: bytes) -> bool:
        checked.append(signed)
        return verify(public, signed)

    store = SqliteStore.open(tmp_path / "ledger.db")
    try:
        for author in (private, meddler):
            store_records(store, author.records)
        assert len(store.statements(private.public)) == BOGUS
        monkeypatch.setattr(root_statements, "verify", count)
        for _ in range(5):
            assert store.person_of(private.public) == private.public
        assert not checked
    finally:
        store.close()
