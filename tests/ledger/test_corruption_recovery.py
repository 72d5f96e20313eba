"""Stores find missing payloads and corrupt signatures, and repair them from a peer's copy."""

from __future__ import annotations

from collections.abc import Sequence

import pytest
from tests.ledger.authors import SALT, Author

from passby.ledger.corruption_recovery import Rechecked, recheck, repairs_from_copy
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import SqliteStore
from passby.protocol.entry import Record, parse_entry
from passby.protocol.errors import RemoteError
from passby.protocol.keys import SIGNATURE_BYTES


def take(
    store: SqliteStore, records: Sequence[Record], check: SignatureCheck = SignatureCheck.RUNS
) -> None:
    store.commit([admit(store.view(records), records, check)], durable=False)


def author_with_notes(count: int) -> Author:
    author = Author("ada")
    author.genesis()
    for _ in range(count):
        author.note()
    return author


def bare(record: Record, signature: bytes | None = None) -> Record:
    raw = record.entry.raw
    return Record(parse_entry((signature or raw[:SIGNATURE_BYTES]) + raw[SIGNATURE_BYTES:]))


def lacking(store: SqliteStore, after: int = 0, most: int = 99) -> list[bytes]:
    return [each.id for each in store.incomplete_entries(after, most)]


def test_missing_payloads_are_listed_until_they_arrive(store: SqliteStore) -> None:
    ada = author_with_notes(6)
    take(store, [*map(bare, ada.records[:5]), *ada.records[5:]])
    # The genesis has no payload.
    assert lacking(store) == [record.entry.id for record in ada.records[1:5]]
    first, second = store.incomplete_entries(0, 2)
    assert lacking(store, second.place) == [record.entry.id for record in ada.records[3:5]]
    take(store, ada.records[1:3], SignatureCheck.EACH)
    assert lacking(store) == [record.entry.id for record in ada.records[3:5]]
    store.erase_payload(ada.records[3].entry.id)
    assert lacking(store) == [ada.records[4].entry.id]
    assert first.id == ada.records[1].entry.id


def test_entries_cut_off_a_chain_are_no_longer_listed_as_missing_their_payload(
    store: SqliteStore,
) -> None:
    ada = author_with_notes(6)
    take(store, [*map(bare, ada.records[:5]), *ada.records[5:]])
    store.cut(ada.public, 2, "damaged")
    assert lacking(store) == [ada.records[1].entry.id]


def test_corrupt_signatures_are_detected_and_replaced(store: SqliteStore) -> None:
    ada = author_with_notes(9)
    garbled = [
        Record(bare(held, bytes(64)).entry, held.salt, held.payload) if at % 2 else held
        for at, held in enumerate(ada.records[:9])
    ]
    take(store, [*garbled, ada.records[9]])
    assert recheck(store, 99) == Rechecked(done=True, garbled=4)
    bad = [ada.records[at].entry for at in (1, 3, 5, 7)]
    assert lacking(store) == [entry.id for entry in bad]
    checked = {entry.seq: good for entry, good in store.stretch(ada.public, 1, 99)}
    assert checked == {seq: seq not in (2, 4, 6, 8) for seq in range(1, 11)}
    # A run that is served to peers never ends in a corrupt signature.
    assert [record.entry.seq for record in store.run(ada.public, 1, 2, 10**6)] == [1]
    assert store.sign_again(bad[0])
    assert store.record(bad[0].id) == ada.records[1]
    assert lacking(store) == [entry.id for entry in bad[1:]]
    assert not store.sign_again(Author("bo").genesis().entry)


def test_signatures_are_checked_once_within_a_budget_and_again_if_refetched(
    store: SqliteStore,
) -> None:
    ada, bo = author_with_notes(9), Author("bo")
    bo.genesis()
    take(store, ada.records)
    take(store, bo.records)
    assert recheck(store, 6) == Rechecked(done=False, garbled=0)
    assert recheck(store, 99) == Rechecked(done=True, garbled=0)
    assert store.unchecked(9) == []
    ada.note()
    take(store, ada.records[-1:])
    # The last entry of a run is checked on arrival, so a run of one needs no recheck.
    assert store.unchecked(9) == []
    ada.note()
    ada.note()
    take(store, ada.records[-2:])
    assert store.unchecked(9) == [(ada.public, 12)]
    assert recheck(store, 99).done
    store.cut(ada.public, 4, "damaged")
    take(store, ada.records[4:])
    assert store.unchecked(9) == [(ada.public, 5)]


def test_a_repair_accepts_only_a_valid_signature_and_a_matching_payload() -> None:
    held = author_with_notes(1).records[1]
    good = held.entry.raw[:SIGNATURE_BYTES]
    garbled = bare(held, bytes(64))
    payload = b"\x80"
    assert repairs_from_copy(garbled, good, b"") == (held.entry, None)
    assert repairs_from_copy(garbled, b"\x01" * 64, b"") == (None, None)
    assert repairs_from_copy(bare(held), good, SALT + payload) == (None, held)
    with pytest.raises(RemoteError):
        repairs_from_copy(bare(held), good, SALT + b"\x81")
    with pytest.raises(RemoteError):
        repairs_from_copy(bare(held), good, b"t" * 16 + payload)
