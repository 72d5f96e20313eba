"""A market on an in-memory ledger, in which listings can be backdated."""

from __future__ import annotations

from hashlib import sha256

from tests.node.street import HOME

from passby.geo.cells import topic_cell
from passby.geo.lexicon.classify import shipped_names
from passby.geo.product_kinds import kind_of
from passby.ledger.entry_drafts import Draft, OpenStock, compose
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import MemoryStore
from passby.node.features.learning.trained_models import Learned, learn
from passby.node.features.learning.training_data import DAY_MS, History
from passby.protocol.entry import payload_hash
from passby.protocol.entry_types import EntryType
from passby.protocol.keys import SigningKey
from passby.protocol.payloads import Genesis, Offer, Request, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

NOW_MS = 20_000 * DAY_MS


class OldMarket:
    """Offers and requests with timestamps in the past."""

    def __init__(self) -> None:
        self.store = MemoryStore()
        self.history = History()

    def key(self, who: str) -> SigningKey:
        return SigningKey(sha256(who.encode()).digest())

    def offer(self, who: str, name: str, minor: int, days_ago: float, **more: object) -> None:
        """Publish an offer for one piece."""
        said = {"unit": Unit.PIECE, "category": "goods", "cell": HOME, **more}
        payload = encode_payload(Offer(name=name, price=Price(minor, 1, "EUR"), **said))  # type: ignore[arg-type]
        self._say(who, EntryType.OFFER, payload, days_ago)

    def ask(self, who: str, name: str, days_ago: float) -> None:
        """Publish a request for one piece."""
        price = Price(500, 1, "EUR")
        request = Request(
            name=name, category="goods", unit=Unit.PIECE, amount=1, price=price, cell=HOME
        )
        self._say(who, EntryType.REQUEST, encode_payload(request), days_ago)

    def _say(self, who: str, kind: EntryType, payload: bytes, days_ago: float) -> None:
        key, at_ms = self.key(who), NOW_MS - round(days_ago * DAY_MS)
        drafts = []
        if self.store.head(key.public) is None:
            opening = encode_payload(Genesis(name=who))
            drafts = [Draft(EntryType.GENESIS, (), (payload_hash(bytes(16), opening),))]
        move = OpenStock(1) if kind is EntryType.OFFER else None
        facts = (topic_cell(HOME), at_ms + 7 * DAY_MS)
        drafts.append(Draft(kind, (), facts, payload, move))
        records = compose(key, self.store.view([]), drafts, at_ms, bytes)
        self.store.commit(
            [admit(self.store.view(records), records, SignatureCheck.RUNS)], durable=False
        )

    def read(self) -> int:
        """Add new ledger entries to the training data, and return how many were added."""
        names = shipped_names()
        return self.history.read(
            self.store, lambda side, name, category: kind_of(side, name, category, names)
        )

    def learnt(self, *own: str) -> Learned:
        """Train on the market and return the result. `own` names the user's own devices."""
        self.read()
        return learn(self.history, NOW_MS, {self.key(one).public for one in own})[0]
