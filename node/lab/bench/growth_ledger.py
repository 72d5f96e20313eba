"""Synthetic ledger of a shop and its neighbourhood, for the growth benchmark.

All entries are drafted, signed and validated by the code that a node uses. Each finished trade is
about a one-off listing of its own, which does not count towards the open listings. Four in five
trades are sales of the shop, and every second trade is rated by both parties.
"""

from __future__ import annotations

import random
from collections.abc import Iterator
from contextlib import closing
from importlib.resources import files
from typing import Final

import msgspec

from passby.geo.cells import cell_at, topic_cell
from passby.geo.lexicon.name_index import read_lines
from passby.ledger.entry_drafts import Draft, OpenStock, ReserveStock, Resolve, compose_batch
from passby.ledger.store_sqlite import MemoryStore
from passby.ledger.write_batch import Overlay
from passby.node.lab.bench.large_ledger_startup import CENTRE, DAY_MS
from passby.node.market.name_classifier import category_of_name
from passby.node.trade.proposal import ProposalPart, proposal_entry
from passby.node.trust.own_device_identity import Identity
from passby.protocol.entry import SALT_BYTES, Entry, Record
from passby.protocol.entry_types import EntryType, Receipted
from passby.protocol.handover_secret import SECRET_BYTES, secret_hash
from passby.protocol.keys import Certificate, SigningKey
from passby.protocol.payloads import Note, Offer, encode_payload
from passby.protocol.price import Price
from passby.protocol.trade_model import TAKER
from passby.protocol.units import Unit

LISTINGS_PER_NEIGHBOUR: Final = 250
OPEN_FOR_MS: Final = 30 * DAY_MS
_HISTORY_MS: Final = 180 * DAY_MS
_STEP_MS: Final = 60_000
_AREA_DEG: Final = 0.06
"""Side of the square in which the neighbours live: about 7 km by 4 km."""
_BRANDS: Final = (
    *("Alpina", "Borealis", "Castell", "Dorner", "Elbing", "Fenwick", "Granat", "Halden"),
    *("Imhof", "Jansen", "Korda", "Lindqvist", "Marlow", "Nordvik", "Orbis", "Pellam"),
)
_DETAILS: Final = (
    *("black", "white", "red", "blue", "green", "grey", "small", "large", "compact", "classic"),
    *("as new", "barely used", "boxed", "vintage"),
)
_FIRST_NAMES: Final = (
    *("Amira", "Carla", "Deniz", "Emil", "Farah", "Greta", "Hugo", "Ines", "Jonas", "Kofi"),
    *("Lena", "Mats", "Nora", "Omar", "Paula", "Ravi", "Sofia", "Timo", "Vera", "Yusuf"),
)
_LAST_NAMES: Final = (
    *("Adler", "Berger", "Costa", "Demir", "Engel", "Fischer", "Gomez", "Haas", "Ito", "Jung"),
    *("Kaya", "Lange", "Meyer", "Novak", "Okafor", "Peters", "Rossi", "Singh", "Vogel", "Weber"),
)


class Size(msgspec.Struct, frozen=True):
    """The number of the shop's open listings, of its neighbours' and of its finished trades."""

    own_listings: int
    foreign_listings: int
    trades: int

    def times(self, factor: int) -> Size:
        return Size(*(count * factor for count in msgspec.structs.astuple(self)))


class _Person(msgspec.Struct, frozen=True):
    key: SigningKey
    cell: int


def shop_records(
    shop: Identity, size: Size, now_ms: int, *, _per_neighbour: int = LISTINGS_PER_NEIGHBOUR
) -> list[Record]:
    """Return the chains of `shop` and its neighbours, in an order in which they can be ingested.

    The open listings were published a day before `now_ms` and stay open for `OPEN_FOR_MS`.
    """
    with closing(MemoryStore()) as empty:
        return _Neighbourhood(Overlay(empty), now_ms).write(shop, size, _per_neighbour)


class _Neighbourhood:
    """Writes the chains of all authors in chronological order."""

    def __init__(self, ledger: Overlay, now_ms: int) -> None:
        self._ledger = ledger
        self._now_ms = now_ms
        self._at_ms = now_ms - _HISTORY_MS - 2 * DAY_MS
        self._rng = random.Random(0)  # noqa: S311  # a workload, not a secret
        self._products = list(_products())
        self._records: list[Record] = []

    def write(self, identity: Identity, size: Size, per_neighbour: int) -> list[Record]:
        shop = _Person(identity.key, cell_at(*CENTRE))
        self._append(shop, identity.genesis())
        shares = [
            min(per_neighbour, size.foreign_listings - start)
            for start in range(0, size.foreign_listings, per_neighbour)
        ]
        neighbours = [self._neighbour(number) for number in range(len(shares))]
        first_ms = self._at_ms
        for number in range(size.trades):
            self._at_ms = first_ms + _HISTORY_MS * number // size.trades
            neighbour = self._rng.choice(neighbours)
            seller, buyer = (shop, neighbour) if number % 5 else (neighbour, shop)
            self._trade(seller, buyer, is_rated=number % 2 == 0)
        self._at_ms = self._now_ms - DAY_MS
        for seller, count in ((shop, size.own_listings), *zip(neighbours, shares, strict=True)):
            until_ms = self._now_ms + OPEN_FOR_MS
            self._append(
                seller,
                *(
                    _offer_draft(self._offer(seller), self._rng.randint(1, 40), until_ms)
                    for _ in range(count)
                ),
            )
        return self._records

    def _append(self, author: _Person, *drafts: Draft) -> Entry:
        """Append `drafts` to the author's chain, and return the last entry."""
        batch = compose_batch(author.key, self._ledger, drafts, self._at_ms, self._rng.randbytes)
        self._ledger.absorb(batch)
        self._records += (appended.record for appended in batch.appended)
        return self._records[-1].entry

    def _neighbour(self, number: int) -> _Person:
        random_bytes = self._rng.randbytes
        key = SigningKey(random_bytes(32))
        certificate = Certificate.issue(SigningKey(random_bytes(32)), key.public, self._at_ms)
        family, first = divmod(number, len(_FIRST_NAMES))
        name = f"{_FIRST_NAMES[first]} {_LAST_NAMES[(family + first) % len(_LAST_NAMES)]}"
        identity = Identity(key, name, certificate.raw, random_bytes(SALT_BYTES), random_bytes(32))
        latitude, longitude = (at + (self._rng.random() - 0.5) * _AREA_DEG for at in CENTRE)
        person = _Person(key, cell_at(latitude, longitude))
        self._append(person, identity.genesis())
        return person

    def _offer(self, seller: _Person) -> Offer:
        choose = self._rng.choice
        product, category = choose(self._products)
        brand, detail = choose(_BRANDS), choose(_DETAILS)
        model = f"{choose('ABCEGKMSTX')}{self._rng.randrange(10, 1000)}"
        name = choose(
            (
                product[0].upper() + product[1:],
                f"{brand} {product}",
                f"{brand} {product}, {detail}",
                f"{brand} {model} {product}",
                f"{brand} {model} {product}, {detail}",
            )
        )
        price = Price(50 * self._rng.randint(1, 200), 1, "EUR")
        return Offer(name=name, category=category, unit=Unit.PIECE, price=price, cell=seller.cell)

    def _trade(self, seller: _Person, buyer: _Person, *, is_rated: bool) -> None:
        """Write a one-off listing and every step of its sale, up to both receipts."""
        offer, due_ms = self._offer(seller), self._at_ms + DAY_MS
        lot = self._append(seller, _offer_draft(offer, 1, self._at_ms + OPEN_FOR_MS))

        def step(author: _Person, draft: Draft) -> Entry:
            self._at_ms += _STEP_MS
            return self._append(author, draft)

        part = ProposalPart(lot.id, lot.author, offer, 1, TAKER, due_ms + DAY_MS)
        salt = self._rng.randbytes(SALT_BYTES)
        proposal = proposal_entry([part], {}, self._at_ms, due_ms, salt, lambda _digest: None)
        trade = step(buyer, proposal).id
        secret, return_secret = (self._rng.randbytes(SECRET_BYTES) for _ in range(2))
        pickup_hash = secret_hash(trade, seller.key.public, buyer.key.public, secret)
        return_hash = secret_hash(trade, buyer.key.public, seller.key.public, return_secret)
        reserve = step(
            seller,
            Draft(
                EntryType.RESERVE,
                (trade, lot.id),
                (due_ms, return_hash),
                move=ReserveStock(lot.seq, 1),
            ),
        )
        confirm = step(buyer, Draft(EntryType.CONFIRM, (trade, reserve.id), (due_ms, pickup_hash)))
        commit = step(seller, Draft(EntryType.COMMIT, (trade, confirm.id, reserve.id)))
        handover = step(
            seller,
            Draft(
                EntryType.HANDOVER,
                (trade, commit.id, confirm.id),
                (secret, 1),
                move=Resolve(lot.seq, reserve.seq, 1, 1),
            ),
        )
        receipts = ((buyer, Receipted.GOODS, 1), (seller, Receipted.MONEY, offer.price.minor))
        for party, kind, amount in receipts:
            step(party, Draft(EntryType.RECEIPT, (trade, handover.id), (int(kind), amount)))
        for party in (buyer, seller) if is_rated else ():
            review = encode_payload(Note("Friendly and on time."))
            step(party, Draft(EntryType.RATING, (trade,), (self._rng.randint(4, 5),), review))


def _offer_draft(offer: Offer, amount: int, until_ms: int) -> Draft:
    facts = (topic_cell(offer.cell), until_ms)
    return Draft(EntryType.OFFER, (), facts, encode_payload(offer), OpenStock(amount))


def _products() -> Iterator[tuple[str, str]]:
    """Yield the English name and the category of each physical product in the built-in lexicon."""
    resources = files("passby.geo.lexicon").joinpath("things").iterdir()
    for resource in sorted(resources, key=lambda resource: resource.name):
        if resource.name not in {"rides.txt", "services.txt"}:
            for line in read_lines(resource.read_text(encoding="utf-8"), "any"):
                if line.ways[0]:
                    yield line.ways[0][0], category_of_name(line.ways[0][0])
