"""Wiring of the items feature into the node, and the links between items and trades.

`KeepingParts` creates the feature's components. The rest of the module resolves item names,
suggests adding purchased goods to the inventory, records handovers in item histories, and keeps the
item references of the user's offers up to date.
"""

from __future__ import annotations

import logging
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

import trio

from passby.ledger.entry_drafts import Draft, OpenStock
from passby.ledger.item_provenance import evidence_for
from passby.ledger.lot_views import said_in
from passby.node.api.resolve_matching import Candidate
from passby.node.api.service import Service
from passby.node.events import thing_changed
from passby.node.features.items.documents import ThingDocuments
from passby.node.features.items.history_exchange import Histories
from passby.node.features.items.inventory import OwnThing, OwnThings
from passby.node.features.items.provenance_checks import Recalls, ThingJudge
from passby.node.features.items.qr_links import FoodFacts, ProductCodes, ProductFacts, ScannedThings
from passby.node.features.items.standards.item_draft import ThingNotes
from passby.node.home.atomic_files import PrivateFile
from passby.node.home.data_directory import Home
from passby.node.parsing.amounts import TypedAmount, show_amount
from passby.node.parsing.json_value import Json
from passby.node.participant import Participant
from passby.node.storage.chains import CALL, Chains
from passby.node.storage.trade_queries import lent_s
from passby.protocol.entry import SALT_BYTES, Entry
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_events import Happened, next_step
from passby.protocol.payloads import Offer, decode_payload
from passby.protocol.product_description import Detail
from passby.protocol.trade import TAKER, Leg, Trade
from passby.protocol.trade_parties import uint_fact
from passby.protocol.units import Unit

KEEP_TOLD_S: Final = 7 * 86_400
"""Seconds after receiving goods during which the buyer is prompted to add them to the inventory."""
NEW_GOODS_MAX: Final = 20
"""Maximum number of recent trades that are tracked for goods not yet in the inventory."""


class KeepingParts:
    """Creates the items feature's components and registers their tasks and hooks with the node."""

    def __init__(self, service: Service, recalls: Recalls) -> None:
        node, home = service.participant, Home(service.home)
        self.things = things = OwnThings(home.things_path, node.chains)
        things.on_changed(lambda item: node.events.tell(thing_changed(item.id)))
        service.at_end.append(things.close)
        service.tasks["the things that change hands"] = ChangingHands(things, node).run
        self.known = ThingJudge(node, things, recalls)
        service.tasks["the histories of what is on offer"] = self.known.holders.run
        service.shown.warning = self.known.warning
        service.pictures.store.stay = things.photos
        service.meant.places |= {
            "owned": [lambda: owned(things), lambda: owned(things, gone=True)],
            "missing": [lambda: owned(things, lost=True), lambda: owned(things)],
        }
        service.health.to_keep = NewGoods(node, things).to_keep
        self.documents = ThingDocuments(node, things)
        self.scanned = ScannedThings(node, things, service.passes)
        facts_cache = PrivateFile(home.facts_path, dict[str, ProductFacts], {})
        facts = FoodFacts(facts_cache, node.clock)
        self.codes = ProductCodes(self.documents, facts, service.pictures, home.config)


# Name resolution: the user can refer to an item by its name, brand, numbers or location.


def owned(things: OwnThings, *, gone: bool = False, lost: bool = False) -> list[Candidate]:
    """Return the user's items as candidates for name resolution, oldest first.

    By default these are the items in the inventory. `gone` selects the items of which nothing is
    left instead, and `lost` selects only lost items.
    """
    return [
        _candidate(item)
        for item in things.every()
        if item.is_here is not gone and (item.life.is_lost or not lost)
    ]


def _candidate(item: OwnThing) -> Candidate:
    product, notes = item.life.product, item.notes
    if product is None:
        return Candidate(item.id.hex(), "owned", "", detail=item.id.hex()[:8])
    is_single = item.life.amount == 1 and product.unit is Unit.PIECE
    details = (
        "" if is_single else show_amount(TypedAmount(item.life.amount, product.unit)),
        ", ".join(notes.place),
        _("serial number {serial}", serial=product.serial) if product.serial else "",
    )
    keywords = (product.brand, product.model, product.serial, product.batch, product.category)
    return Candidate(
        item.id.hex(),
        "owned",
        product.name,
        detail=", ".join(filter(None, details)),
        more=" ".join((*filter(None, keywords), *notes.tags, *notes.place)),
    )


# Recently purchased goods: where to find their history, or how to start one.

_GOODS_UNITS: Final = frozenset({Unit.PIECE, Unit.MILLILITRE, Unit.GRAM, Unit.METRE})
_UNTRACKED_CATEGORIES: Final = frozenset(
    {"food", "services", "rides", "carriage", "plants", "party"}
)
"""Listing categories whose goods are not worth suggesting for the inventory."""


def goods_to_keep(node: Participant, things: OwnThings, trade: Trade) -> Json | None:
    """Describe the goods that the user recently received in a trade, or return None.

    The result has the goods' `name` and the `command` that shows their history or starts one.
    `thing` is the item's id if it is in the inventory, which happens automatically if the seller
    had a history for it. Loans, returned goods and categories such as food are ignored.
    """
    if trade.taker != node.chains.author:
        return None
    since_ms = node.clock() - KEEP_TOLD_S * 1000
    for leg in trade.legs:
        receipt = leg.goods_receipt
        if (
            receipt is None
            or receipt.at_ms < since_ms
            or leg.to != TAKER
            or leg.returned is not None
        ):
            continue
        offer = said_in(node.chains.reader.record(leg.lot))
        if not isinstance(offer, Offer) or lent_s(node.chains, leg) or not _is_trackable(offer):
            continue
        item_id = _received_item_id(things, trade, leg)
        short_id = trade.id.hex()[:8] if item_id is None else item_id.hex()[:8]
        return {
            "name": offer.name,
            "thing": None if item_id is None else item_id.hex(),
            "command": f"passby thing {'keep' if item_id is None else 'show'} {short_id}",
        }
    return None


class NewGoods:
    """Tracks recent trades that brought goods, in order to suggest adding them to the inventory."""

    def __init__(self, node: Participant, things: OwnThings) -> None:
        self._goods_of = partial(goods_to_keep, node, things)
        self._trades: dict[bytes, Trade] = {}
        node.brought = self._goods_of
        node.desk.on_trade(self._on_trade)

    def _on_trade(self, trade: Trade) -> None:
        if self._goods_of(trade) is not None:
            self._trades[trade.id] = trade
            if len(self._trades) > NEW_GOODS_MAX:
                del self._trades[next(iter(self._trades))]

    def to_keep(self) -> Json | None:
        """Return the newest received goods that are not in the inventory yet, or None.

        The result has the same form as that of `goods_to_keep`.
        """
        for trade in reversed(list(self._trades.values())):
            goods = self._goods_of(trade)
            if goods is not None and goods["thing"] is None:
                return goods
        return None


def _is_trackable(offer: Offer) -> bool:
    return (
        offer.unit in _GOODS_UNITS and offer.category.partition("/")[0] not in _UNTRACKED_CATEGORIES
    )


def _received_item_id(things: OwnThings, trade: Trade, leg: Leg) -> bytes | None:
    """Return the id of the inventory item that a leg of a trade brought, or None."""
    source = f"trade {trade.id.hex()}"
    handover_id = leg.handover.id if leg.handover is not None else b""
    received = things.brought_by(handover_id) if handover_id else []
    item = things.from_source(source) or next(iter(received), None)
    return None if item is None else item.id


# Ownership transfer: how a handover changes the inventories of the seller and the buyer.
#
# The transfer is automatic. The seller's node records the amount that has left. The buyer's node
# fetches the history to which the offer refers, verifies it and continues it. A crash in between is
# safe, because all trades are processed again at startup and each handover is recorded only once.

HISTORY_ASKED_AGAIN_S: Final = 60
"""Seconds between attempts to fetch a received item's history while the seller is offline."""

log = logging.getLogger(__name__)


class ChangingHands:
    """Records trade handovers in the inventory, and keeps the item references of offers current."""

    def __init__(self, things: OwnThings, node: Participant) -> None:
        self._things = things
        self._histories = node.part(Histories)
        self._chains = node.chains
        self._waiting: dict[bytes, Trade] = {}
        self._wakeup = trio.Event()
        self._histories.own = things.history
        node.prepare = lambda drafts: name_things(drafts, things, node.chains)
        node.desk.on_trade(self.see_trade)

    def see_trade(self, trade: Trade) -> None:
        """Queue an updated trade for processing if one of its handovers involves an item."""
        if any(leg.handover is not None and _refers_to_item(leg) for leg in trade.legs):
            self._waiting[trade.id] = trade
            self._wakeup.set()

    async def run(self) -> None:
        """Record the handovers of queued trades, retrying unfinished ones, until cancelled."""
        while True:
            self._wakeup = trio.Event()
            for trade in list(self._waiting.values()):
                try:
                    if await self._settle(trade) and self._waiting.get(trade.id) is trade:
                        del self._waiting[trade.id]
                except LocalError as error:
                    log.warning("a hand-over is not written down yet: %s", error)
                except Exception:
                    # Entries and histories are untrusted, so one bad trade must not block the rest.
                    log.exception("a bug in what trade %s has brought", trade.id.hex())
                    self._waiting.pop(trade.id, None)
            with trio.move_on_after(HISTORY_ASKED_AGAIN_S if self._waiting else float("inf")):
                await self._wakeup.wait()

    async def _settle(self, trade: Trade) -> bool:
        """Record a trade's handovers and returns. Return False if a history is still missing."""
        me, is_done = self._chains.author, True
        for leg in trade.legs:
            if leg.offer is None or leg.handover is None or not _refers_to_item(leg):
                continue
            if leg.lister == me:
                await self._record_sale(leg.offer, leg.handover)
            final_leg = _last_leg(trade, leg)
            if trade.taker == me and final_leg is not None and final_leg.handover is not None:
                if final_leg.returned is not None:
                    await self._record_return(final_leg.handover, final_leg.returned)
                else:
                    amount = uint_fact(leg.handover, 1)
                    is_done &= await self._record_receipt(leg.offer, final_leg.handover, amount)
            elif leg.lister == me and leg.returned is not None:
                is_done &= await self._record_receipt(
                    leg.offer, leg.returned, uint_fact(leg.returned, 1)
                )
        return is_done

    async def _record_sale(self, offer: Entry, handover: Entry) -> None:
        item_record = self._chains.reader.record(offer.body.refs[0])
        items = [] if item_record is None else await self._things.named_by(item_record.entry)
        await self._deduct(items, handover)

    async def _record_return(self, came_by: Entry, handover: Entry) -> None:
        """Record that the items received by the handover `came_by` have been given back."""
        await self._deduct(self._things.brought_by(came_by.id), handover)

    async def _deduct(self, items: Sequence[OwnThing], handover: Entry) -> None:
        """Deduct a handover's amount from the given items, as far as their quantities allow.

        Does nothing if the handover is already recorded in the history of one of the items.
        """
        for item in items:
            steps = await self._things.steps_of(item.number)
            if any(handover.id in step.event.refs for step in steps):
                return
        remaining = uint_fact(handover, 1)
        for item in items:
            amount = min(remaining, item.life.amount)
            if amount:
                await self._things.happened(
                    item,
                    Happened.HANDED_ON,
                    amount=amount,
                    at_ms=handover.at_ms,
                    refs=(handover.id,),
                )
                remaining -= amount

    async def _record_receipt(self, offer: Entry, handover: Entry, amount: int) -> bool:
        """Add a received item to the inventory with its history. Return False to retry later.

        A retry is needed if no peer supplies the history now. An item whose history is invalid, or
        that the user has deleted, is not added.
        """
        if self._things.was_erased(handover.id):
            return True
        received_rows = {item.number for item in self._things.brought_by(handover.id)}
        if (
            received_rows
            and (item_record := self._chains.reader.record(offer.body.refs[0])) is not None
        ):
            # One handover by a carrier can deliver several items.
            received_rows &= {
                item.number for item in await self._things.named_by(item_record.entry)
            }
        if received_rows:
            return True
        try:
            result = await self._histories.get(offer.body.refs[0], offer.author)
        except RemoteError as error:
            log.warning("a thing came with a false history, which is not kept: %s", error)
            return True
        if result is None:
            return False
        history, checked = result
        salt = self._chains.draw(SALT_BYTES)
        step = next_step(
            checked.life.head,
            handover.at_ms,
            Happened.RECEIVED,
            Detail(),
            salt,
            amount=min(amount, checked.life.amount),
            refs=(handover.id,),
        )
        evidence = {entry.id: entry for entry in (history.thing, *history.entries)}
        evidence |= {entry.id: entry for entry in self._evidence(handover)}
        existing = self._things.get(checked.life.thing)
        notes = self._notes_from_offer(offer) if existing is None else existing.notes
        await self._things.keep(
            (*history.steps, step), list(evidence.values()), notes, history.openings
        )
        return True

    def _notes_from_offer(self, offer: Entry) -> ThingNotes:
        """Return the initial notes for a purchased item, which hold the photos from its offer."""
        payload = said_in(self._chains.reader.record(offer.id))
        pictures = payload.pictures if isinstance(payload, Offer) else ()
        return ThingNotes(pictures=tuple(picture.hex() for picture in pictures))

    def _evidence(self, handover: Entry) -> Iterator[Entry]:
        """Yield the ledger entries that prove that a handover delivered an item to the user."""
        reader = self._chains.reader

        def entry_by_id(entry: bytes) -> Entry | None:
            record = reader.record(entry)
            return None if record is None else record.entry

        def entry_at(author: bytes, seq: int) -> Entry | None:
            record = reader.record_at(author, seq)
            return None if record is None else record.entry

        yield from evidence_for((handover.id,), entry_by_id, entry_at)


def _refers_to_item(leg: Leg) -> bool:
    """Return whether a leg's offer refers to an item, whose ownership passes with the goods."""
    return leg.offer is not None and bool(leg.offer.body.refs)


def _last_leg(trade: Trade, leg: Leg) -> Leg | None:
    """Follow a leg through any carriers and return the leg that delivers to the buyer."""
    for __ in trade.legs:
        if leg.to == TAKER:
            return leg
        leg = trade.legs[leg.to - 1]
    return None


# Keeping offers consistent: an offer must refer to an item entry that matches the item's state.
#
# An offer can be edited, repeated weekly or relisted years later. If it then referred to an item
# that has been sold, or to the item as it was before it was returned, its next handover would prove
# that the owner has sold the same item twice.


async def name_things(drafts: Sequence[Draft], things: OwnThings, chains: Chains) -> list[Draft]:
    """Return the drafts with each offer's item reference updated to the item's current state.

    An offer loses its item reference if the item is gone or less of it is left than is offered. A
    new item entry is published if the existing one is out of date.

    Raises:
        RefusedError: an offer refers to another person's item.
        UsageError: an offer uses a different unit than its item.
    """
    return [
        await _name(draft, things, chains)
        if draft.type == EntryType.OFFER and draft.refs
        else draft
        for draft in drafts
    ]


async def _name(draft: Draft, things: OwnThings, chains: Chains) -> Draft:
    record = chains.reader.record(draft.refs[0])
    if record is None or record.entry.body.type != EntryType.THING:
        return draft
    person_of = chains.reader.person_of
    if person_of(record.entry.author) != person_of(chains.author):
        raise RefusedError("This thing is somebody else's.", "`passby thing list` shows yours.")
    items = await things.named_by(record.entry)
    item = next((candidate for candidate in items if candidate.is_here), None)
    if item is None:
        return replace(draft, refs=())
    product = item.life.product
    if product and draft.payload and decode_payload(draft.payload, Offer).unit != product.unit:
        raise UsageError(
            "This thing is measured otherwise than you offer it.",
            "Offer it as it is written down, or without its history.",
        )
    if isinstance(draft.move, OpenStock) and draft.move.amount > item.life.amount:
        return replace(draft, refs=())
    if record.entry.author == chains.author and record.entry.body.refs == things.origin(item.life):
        return draft
    # Clear the idempotency key: it belongs to the offer, which this entry does not complete.
    token = CALL.set("")
    try:
        return replace(draft, refs=(await things.publish(item),))
    finally:
        CALL.reset(token)
