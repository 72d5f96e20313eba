"""Simulated item owners. Like a real node, each stores only the data that it was given."""

from __future__ import annotations

from dataclasses import dataclass, field

from tests.protocol.chains import Deal, Party, digest

from passby.ledger.item_provenance import ThingHistory, check, encode_history, read_history
from passby.protocol._item_purchases import sign_proof
from passby.protocol._private_trades import Buyer, sign_link
from passby.protocol.entry import Entry
from passby.protocol.entry_types import EntryType
from passby.protocol.item_event_payloads import Detail, Product
from passby.protocol.item_events import (
    ItemEventKind,
    ItemState,
    LifeStep,
    next_step,
    replay_item_events,
)
from passby.protocol.trade import TAKER
from passby.protocol.units import Unit

FLUID = Product(name="Brake fluid DOT 4", unit=Unit.MILLILITRE)


@dataclass
class OwnedItem:
    """An owned item, with the entries that prove its provenance."""

    steps: list[LifeStep]
    shown: list[Entry] = field(default_factory=list)
    openings: list[bytes] = field(default_factory=list)

    @property
    def life(self) -> ItemState:
        return replay_item_events(self.steps)


class Owner:
    """A user with a chain and items."""

    def __init__(self, name: str) -> None:
        self.party = Party(name)
        self.things: list[OwnedItem] = []
        self._drawn = 0

    def salt(self) -> bytes:
        self._drawn += 1
        return digest("salt", self.party.name, self._drawn)[:16]

    def register(self, amount: int) -> OwnedItem:
        step = next_step(None, 1, ItemEventKind.REGISTERED, FLUID, self.salt(), amount=amount)
        self.things.append(OwnedItem([step]))
        return self.things[-1]

    def happened(
        self, held: OwnedItem, kind: ItemEventKind, amount: int = 0, refs: tuple[bytes, ...] = ()
    ) -> None:
        steps = held.steps
        step = next_step(steps[-1].id, 2, kind, Detail(), self.salt(), amount=amount, refs=refs)
        replay_item_events([*steps, step])
        steps.append(step)

    def merge(self, held: OwnedItem, more: OwnedItem) -> None:
        gone = more.life
        self.happened(held, ItemEventKind.MERGED, gone.amount, (gone.thing, gone.head))
        self.happened(more, ItemEventKind.MERGED_INTO, gone.amount, (held.life.thing,))

    def publish(self, held: OwnedItem) -> Entry:
        life = held.life
        refs = () if life.origin is None else (life.origin,)
        return self.party.write(EntryType.THING, refs, facts=(life.thing, life.head, life.amount))

    def shows(self, held: OwnedItem, thing: Entry) -> bytes:
        """Return the encoded history that a peer receives for a published item."""
        return encode_history(ThingHistory(held.steps, thing, held.shown, held.openings))


def hand_over(giver: Owner, taker: Owner, thing: Entry, amount: int) -> tuple[list[Entry], Entry]:
    """Sell an amount of an item. Return the entries that prove it, and the handover entry."""
    offer = giver.party.offer(amount, thing.id)
    deal = Deal.between(taker.party, [giver.party], offers=[offer], amount=amount).agree()
    handover = deal.handover(1, amount)
    assert deal.confirmed is not None
    assert deal.to == [TAKER]
    return [offer, deal.confirmed, handover], handover


def give(giver: Owner, taker: Owner, held: OwnedItem, amount: int) -> OwnedItem:
    """Sell all or part of an item, update both histories, and return the buyer's item."""
    thing = giver.publish(held)
    history = read_history(giver.shows(held, thing))
    checked = check(history)
    shown, handover = hand_over(giver, taker, thing, amount)
    giver.happened(held, ItemEventKind.HANDED_ON, amount, (handover.id,))
    got = OwnedItem([*history.steps], [thing, *history.entries, *shown], [*history.openings])
    taker.happened(got, ItemEventKind.RECEIVED, min(amount, checked.life.amount), (handover.id,))
    taker.things.append(got)
    return got


def buy_privately(seller: Owner, buyer: Owner, held: OwnedItem) -> OwnedItem:
    """Sell a whole item to a one-time key, and give the buyer the proof of the purchase."""
    chain = Owner(f"trade chain {buyer.salt().hex()}")
    got = give(seller, chain, held, held.life.amount)
    propose = chain.party.chain[1]
    link = sign_link(buyer.party.key, chain.party.public, digest("terms"))
    proof = sign_proof(chain.party.key, propose.id, Buyer(buyer.party.public, link, b""))
    got.shown.append(propose)
    got.openings.append(proof.as_opening())
    buyer.things.append(got)
    return got
