"""Test vectors for proofs of a private trade, with its buyer and price hidden or revealed.

They include invalid attempts to reveal them.
"""

from __future__ import annotations

from collections.abc import Iterable
from itertools import count
from typing import Any

from msgspec.structs import replace
from tests.protocol.chains import (
    CELL,
    DAY,
    HANDOVER_UNTIL,
    RESPOND_BY,
    T0,
    Deal,
    Lot,
    Party,
    digest,
)

from passby.node.features.audit.proof_bundle import Bundle, BundleSubject, encode_bundle
from passby.protocol import _private_trades as wire
from passby.protocol.entry import Entry, Record, encode_record, payload_hash, sign
from passby.protocol.entry_types import EntryType, Receipted
from passby.protocol.keys import SigningKey
from passby.protocol.payloads import (
    Genesis,
    LotTerms,
    Offer,
    Price,
    Propose,
    Terms,
    encode_payload,
    terms_hash,
)
from passby.protocol.sealed_box import BoxKey
from passby.protocol.units import Unit

AGREED_MINOR, PAID_MINOR = 1575, 1550
_SALT = bytes(16)


class Writer(Party):
    """A party whose entries can have payloads."""

    def __init__(self, name: str, genesis: bytes | None = None) -> None:
        super().__init__(name)
        self.chain.clear()
        self._with_payload: dict[bytes, Record] = {}
        payload = genesis or encode_payload(Genesis(name))
        self.append(EntryType.GENESIS, payload, facts=(digest("genesis", name),))

    def append(self, kind: int, payload: bytes, **fields: Any) -> Entry:
        body = self.body(kind, **fields)
        body = replace(body, payload_len=len(payload), payload_hash=payload_hash(_SALT, payload))
        self.chain.append(entry := sign(self.key, body))
        self._with_payload[entry.id] = Record(entry, _SALT, payload)
        return entry

    def records(self) -> tuple[Record, ...]:
        return tuple(self._with_payload.get(entry.id, Record(entry)) for entry in self.chain)

    def offer_watch(self) -> Entry:
        price = Price(minor=2000, per_amount=1, currency="EUR")
        offer = Offer(
            name="Watch",
            category="other",
            unit=Unit("H87"),
            price=price,
            cell=CELL,
            private_buyers=1,
        )
        seq = len(self.chain) + 1
        fields = {"stock": (seq, 0, 0, 1, 1, 0), "facts": (CELL, T0 + DAY)}
        entry = self.append(EntryType.OFFER, encode_payload(offer), **fields)
        self.lots[entry.id] = Lot(entry, seq, 1, 0)
        return entry


class Purchase:
    """A private purchase of one piece. Pass `linked_by` to forge the proof of who bought it."""

    def __init__(
        self, name: str, seller: Writer, offer: Entry, linked_by: SigningKey | None = None
    ) -> None:
        self.buyer, self.seller, self._draws = Writer(name), seller, count()
        box = BoxKey(digest("trade box", name))
        self.chain = chain = Writer(f"purchase of {name}", wire.genesis_payload(box))
        terms = Terms((LotTerms(offer.id, 1, Unit("H87"), AGREED_MINOR, "EUR"),))
        signed = terms_hash(_SALT, terms)
        link = wire.sign_link(linked_by or self.buyer.key, chain.public, signed)
        buyer = wire.Buyer(self.buyer.public, link, encode_record(self.buyer.records()[0]))
        content = encode_payload(Propose(terms, _SALT))
        payload = wire.seal_proposal(content, buyer, chain.public, [box.public], self._draw)
        facts = (signed, RESPOND_BY, 1, 0, HANDOVER_UNTIL)
        propose = chain.append(EntryType.PROPOSE, payload, refs=[offer.id], facts=facts)
        (self.opening,) = wire.openings_for(chain.records()[1], [box])
        self.deal = Deal(chain, [seller], [1], [0], [HANDOVER_UNTIL], [offer], propose, [offer])

    def _draw(self, size: int) -> bytes:
        return digest("entropy", self.buyer.name, next(self._draws))[:size]

    def settle(self) -> Purchase:
        refs = (self.deal.propose.id, self.deal.agree().handover(1, amount=1).id)
        self.chain.write(EntryType.RECEIPT, refs, facts=(int(Receipted.GOODS), 1))
        payload = wire.seal_sum(PAID_MINOR, self.opening, self.seller.public, self._draw)
        self.seller.append(EntryType.RECEIPT, payload, refs=refs, facts=(int(Receipted.MONEY), 0))
        return self

    def bundle(self, opening: bytes | None, about: BundleSubject = BundleSubject.TRADE) -> bytes:
        runs = _runs([self.chain, self.seller])
        return encode_bundle(Bundle(about, self.deal.propose.id, runs, opening=opening))


def _runs(writers: Iterable[Writer]) -> tuple[tuple[Record, ...], ...]:
    return tuple(writer.records() for writer in sorted(writers, key=lambda writer: writer.public))


def opened_bundles() -> list[dict[str, Any]]:
    anna, other = Writer("Anna"), Writer("Anna")
    sale = Purchase("Bo", anna, anna.offer_watch()).settle()
    forged = Purchase("Bo", other, other.offer_watch(), linked_by=other.key)
    return [
        {
            "name": "without the opening",
            "bundle": sale.bundle(None).hex(),
            "opening": None,
            "buyer": sale.chain.public.hex(),
            "buyer_name": wire.CHAIN_NAME,
            "total_minor": None,
            "paid_minor": None,
        },
        {
            "name": "with the opening",
            "bundle": sale.bundle(sale.opening).hex(),
            "opening": sale.opening.hex(),
            "buyer": sale.buyer.public.hex(),
            "buyer_name": "Bo",
            "total_minor": AGREED_MINOR,
            "paid_minor": PAID_MINOR,
        },
        *(
            {"name": name, "bundle": bundle.hex(), "reject": code}
            for name, bundle, code in (
                ("a wrong opening", sale.bundle(bytes(32)), "BAD_FIELD"),
                ("a link that the buyer did not sign", forged.bundle(forged.opening), "BAD_FIELD"),
                ("not about a trade", sale.bundle(sale.opening, BundleSubject.ENTRY), "MALFORMED"),
            )
        ),
    ]
