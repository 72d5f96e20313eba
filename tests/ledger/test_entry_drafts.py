"""Composing entries from drafts: omitted fields are filled in, and invalid drafts are refused."""

from __future__ import annotations

import pytest
from tests.ledger.authors import CELL, NOW_MS, UNTIL_MS, hash_of

from passby.ledger.entry_drafts import (
    Change,
    Close,
    Draft,
    Move,
    OpenStock,
    ReserveStock,
    Resolve,
    compose,
)
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import MemoryStore
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.keys import SigningKey, verify
from passby.protocol.limits import AMOUNT_MAX, PAYLOAD_MAX

KEY = SigningKey(hash_of("own"))
GENESIS = Draft(EntryType.GENESIS, facts=(hash_of("certificate"),))
PROPOSE, COMMIT, CONFIRM = (hash_of(word) for word in ("propose", "commit", "confirm"))
SALT = b"s" * 16


def offer(amount: int = 10, payload: bytes | None = b"\x80") -> Draft:
    return Draft(EntryType.OFFER, (), (CELL, UNTIL_MS), payload, OpenStock(amount))


class Chain:
    """The user's chain in a store, with helpers that build valid drafts for it."""

    def __init__(self) -> None:
        self.store = MemoryStore()

    def append(self, *drafts: Draft, at_ms: int = NOW_MS) -> list[Record]:
        records = compose(KEY, self.store, drafts, at_ms, lambda size: b"s" * size)
        self.store.commit([admit(self.store, records, SignatureCheck.EACH)], durable=True)
        return records

    def left(self) -> tuple[int, int]:
        lot = self.store.lot_at(KEY.public, 2)
        assert lot is not None
        return lot.remaining, lot.reserved

    def id_at(self, seq: int) -> bytes:
        record = self.store.record_at(KEY.public, seq)
        return record.entry.id if record else hash_of("nothing")

    def reserve(self, amount: int) -> Draft:
        facts = (UNTIL_MS, hash_of("secret"))
        return Draft(
            EntryType.RESERVE, (PROPOSE, self.id_at(2)), facts, move=ReserveStock(2, amount)
        )

    def release(self, reserve_seq: int, amount: int) -> Draft:
        refs = (PROPOSE, self.id_at(reserve_seq))
        return Draft(EntryType.RELEASE, refs, (1,), move=Resolve(2, reserve_seq, amount, 0))

    def step(self, kind: EntryType, move: Move) -> Draft:
        return Draft(kind, (self.id_at(2),), move=move)


def handover(reserve_seq: int, reserved: int, handed: int) -> Draft:
    move = Resolve(2, reserve_seq, reserved, handed)
    return Draft(EntryType.HANDOVER, (PROPOSE, COMMIT, CONFIRM), (SALT, handed), move=move)


@pytest.fixture
def chain() -> Chain:
    found = Chain()
    found.append(GENESIS, offer())
    return found


def test_entries_are_linked_numbered_and_signed() -> None:
    records = Chain().append(GENESIS, offer(), offer())
    assert [record.entry.seq for record in records] == [1, 2, 3]
    assert [record.entry.body.prev for record in records[1:]] == [
        record.entry.id for record in records[:2]
    ]
    assert all(verify(KEY.public, record.entry.raw) for record in records)


def test_entry_times_do_not_decrease_when_the_clock_goes_back(chain: Chain) -> None:
    (record,) = chain.append(offer(), at_ms=NOW_MS - 5000)
    assert record.entry.at_ms == NOW_MS


def test_each_stock_operation_updates_the_listings_stock_amounts(chain: Chain) -> None:
    chain.append(chain.reserve(4))
    assert chain.left() == (6, 4)
    chain.append(chain.release(3, 4))
    assert chain.left() == (10, 0)
    chain.append(chain.reserve(4), handover(5, 4, 3))
    assert chain.left() == (7, 0)
    chain.append(chain.step(EntryType.ADJUST, Change(2, 20)))
    assert chain.left() == (20, 0)
    chain.append(chain.step(EntryType.CLOSE, Close(2)))
    assert chain.left() == (0, 0)


def test_two_drafts_that_together_reserve_more_than_the_stock_are_both_refused(
    chain: Chain,
) -> None:
    with pytest.raises(RefusedError, match="4 available, 5 requested"):
        chain.append(chain.reserve(6), chain.reserve(5))
    assert chain.left() == (10, 0)


def test_a_draft_that_breaks_the_stock_rule_is_refused(chain: Chain) -> None:
    with pytest.raises(RefusedError, match="not a listing from this device"):
        chain.append(chain.step(EntryType.ADJUST, Change(9, 1)))
    with pytest.raises(RefusedError, match="already has that quantity"):
        chain.append(chain.step(EntryType.ADJUST, Change(2, 10)))
    chain.append(chain.reserve(4), chain.reserve(4), handover(3, 4, 4))
    with pytest.raises(RefusedError, match="would break a stock rule"):
        chain.append(handover(3, 4, 4))
    assert chain.left() == (2, 4)


def test_a_listing_cannot_be_closed_while_reserved_or_used_after_closing(chain: Chain) -> None:
    chain.append(chain.reserve(4))
    with pytest.raises(RefusedError, match=r"reserved \(4\)"):
        chain.append(chain.step(EntryType.CLOSE, Close(2)))
    chain.append(chain.release(3, 4), chain.step(EntryType.CLOSE, Close(2)))
    with pytest.raises(RefusedError, match="This listing has ended"):
        chain.append(chain.reserve(1))


@pytest.mark.parametrize(
    "draft",
    [
        offer(payload=bytes(PAYLOAD_MAX + 1)),
        offer(AMOUNT_MAX + 1),
        Draft(EntryType.ADJUST, (hash_of("lot"),), move=Change(2, -1)),
        Draft(EntryType.REQUEST, (), (CELL, 2**64)),
        GENESIS,
    ],
)
def test_an_unencodable_draft_raises_a_usage_error(chain: Chain, draft: Draft) -> None:
    with pytest.raises(UsageError, match="Could not create a valid ledger entry"):
        chain.append(draft)


def test_a_forked_chain_cannot_be_extended(chain: Chain) -> None:
    other = Chain()
    other.append(GENESIS, offer(11))
    fork = other.store.record_at(KEY.public, 2)
    assert fork is not None
    chain.store.commit([admit(chain.store, [fork], SignatureCheck.EACH)], durable=True)
    with pytest.raises(RefusedError, match="can no longer add entries"):
        chain.append(offer())
