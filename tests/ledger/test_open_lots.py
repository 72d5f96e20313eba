"""Reading open offers and requests from the store, including those with invalid payloads."""

from __future__ import annotations

from contextlib import suppress

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.ledger.authors import CELL, NOW_MS, UNTIL_MS, Author

from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.open_lots import Skipped, open_lots, open_request, open_requests
from passby.ledger.store_sqlite import MemoryStore
from passby.protocol.errors import RemoteError
from passby.protocol.payloads import Offer, Request, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

MILK = Offer(
    name="Milk",
    category="food.dairy",
    unit=Unit.MILLILITRE,
    price=Price(90, 1000, "EUR"),
    cell=CELL,
)
WISH = Request(
    name="Milk",
    category="food.dairy",
    unit=Unit.MILLILITRE,
    amount=473,
    price=Price(100, 1000, "EUR"),
    cell=CELL,
)


def store_with(author: Author) -> MemoryStore:
    store = MemoryStore()
    store.commit([admit(store, author.records, SignatureCheck.EACH)], durable=False)
    return store


def test_an_open_listing_has_its_offer_and_remaining_stock() -> None:
    ada = Author("ada")
    ada.genesis()
    offer = ada.offer(1000, payload=encode_payload(MILK))
    ada.reserve(offer, 473)
    skipped = Skipped()
    (lot,) = open_lots(store_with(ada).open_lots(NOW_MS), skipped)
    assert lot.offer == MILK
    assert (lot.id, lot.author, lot.seq) == (offer.entry.id, ada.public, 2)
    assert (lot.remaining, lot.reserved) == (527, 473)
    assert (lot.topic_cell, lot.until_ms) == (CELL, UNTIL_MS)
    assert skipped == Skipped()


def test_an_open_request_has_its_payload_and_expiry() -> None:
    ada = Author("ada")
    ada.genesis()
    wanted = ada.request(payload=encode_payload(WISH))
    (request,) = open_requests(store_with(ada).open_requests(NOW_MS), Skipped())
    assert request.request == WISH
    assert (request.id, request.until_ms) == (wanted.entry.id, UNTIL_MS)


def test_unreadable_payloads_are_skipped_and_counted() -> None:
    ada = Author("ada")
    ada.genesis()
    for payload in (b"\x80", b"\xc1", None, encode_payload(WISH), b"\xff" * 300):
        ada.offer(5, payload=payload)
        ada.request(payload=payload)
    good = ada.offer(5, payload=encode_payload(MILK))
    store = store_with(ada)
    lots, requests = Skipped(), Skipped()
    # A request payload also decodes as an offer, because unknown fields are ignored.
    found = [lot.id for lot in open_lots(store.open_lots(NOW_MS), lots)]
    assert len(found) == 2
    assert good.entry.id in found
    assert len(list(open_requests(store.open_requests(NOW_MS), requests))) == 1
    assert lots == Skipped(absent=1, unreadable=3)
    assert requests == Skipped(absent=1, unreadable=3)


@given(st.binary(min_size=1, max_size=300))
def test_any_payload_decodes_or_raises_remote_error(payload: bytes) -> None:
    ada = Author("ada")
    ada.genesis()
    record = ada.request(payload=payload)
    with suppress(RemoteError):
        open_request(record)


def test_a_record_of_another_type_is_refused_as_a_request() -> None:
    with pytest.raises(RemoteError, match="neither"):
        open_request(Author("ada").note(encode_payload(WISH)))
