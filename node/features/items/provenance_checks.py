"""Provenance checks for items: who has signed what, recalls, and duplicate offers.

The results are JSON for the HTTP API. `provenance_text` turns them into sentences.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from heapq import nsmallest
from itertools import islice
from typing import Final, NamedTuple

import trio

from passby.ledger.duplicate_item_claims import (
    Claim,
    are_rivals,
    claim_of,
    copy_of,
    left_its_maker,
    stands_against,
)
from passby.ledger.item_provenance import (
    CheckedHistory,
    EvidenceIndex,
    ThingHistory,
    serial_is_true,
    trace,
)
from passby.ledger.open_lots import said_in
from passby.node import _wakeups
from passby.node.features.items.history_exchange import HistoryExchange
from passby.node.features.items.inventory import Inventory, OwnThing
from passby.node.features.items.provenance_text import cautions, recall_words
from passby.node.features.items.responses import (
    AssessmentJson,
    ItemRecallJson,
    OfferedItemJson,
    OfferHistoryJson,
    ProvenanceJson,
    RivalOfferJson,
)
from passby.node.features.items.serialization import history_json
from passby.node.market.listing_edit_entries import thing_named
from passby.node.participant import Participant
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import Code, Recall, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import DESCRIBING, ItemState, LifeStep
from passby.protocol.maker_notice import NoticeFit, SignedNotice
from passby.protocol.payloads import Offer

Recalls = Callable[[Product, int | None], Sequence[tuple[SignedNotice, NoticeFit]]]
"""Callback that returns the recalls for a product, given when it was opened (None if unopened)."""


class ProvenanceChecker:
    """Assesses the provenance, recalls and duplicate offers of both owned and offered items."""

    def __init__(self, node: Participant, things: Inventory, recalls: Recalls) -> None:
        self._node = node
        self._things = things
        self._recalls = recalls
        self.holders = DuplicateOfferWatcher(node)
        node.part(HistoryExchange).warned_of = self._has_warning
        node.trading.trade_service.recalls.source = self

    async def _has_warning(self, lot: bytes) -> bool:
        """Return whether an offer's item has any warning."""
        record = self._node.chains.reader.record(lot)
        if record is None or thing_named(record) is None:
            return bool(self.offer_recalls(lot))
        return bool(cautions(await self.of_offer(record)))

    def offer_recalls(self, lot: bytes) -> list[Recall]:
        """Return an offer's recalls, by its item history if that is fetched or else its barcode."""
        record = self._node.chains.reader.record(lot)
        offer = said_in(record)
        if record is None or not isinstance(offer, Offer):
            return []
        described = self.holders.described(thing_named(record, offer))
        if described is None and offer.gtin is None:
            return []
        products, opened_ms = described or ([Product(name=offer.name, gtin=offer.gtin)], None)
        return [
            Recall(
                id=recall["id"],
                lot=lot.hex(),
                name=offer.name,
                warning=recall_words(recall),
                is_makers_word=recall["is_makers_word"],
            )
            for recall in self.recalls_of(products, opened_ms)
        ]

    def needs_history(self, lot: bytes) -> bool:
        """Return whether an offer refers to an item history that has not been fetched."""
        record = self._node.chains.reader.record(lot)
        entry = thing_named(record) if record else None
        return entry is not None and self.holders.described(entry) is None

    async def fetch_history(self, lot: bytes) -> None:
        """Try once to fetch an offer's item history. An invalid one counts as unavailable."""
        record = self._node.chains.reader.record(lot)
        if record is not None and (entry := thing_named(record)):
            with suppress(RemoteError):
                await self.holders.history(entry, record.entry.author)

    def warning(self, lot: bytes) -> str | None:
        """Return a short label for a serious problem with an offer, or None if none is known.

        The problems are a recall, an invalid item history, and another person's offer
        of the same item whose evidence of ownership is at least as strong. Only histories that have
        already been fetched are used.
        """
        watched = self.holders.watched(lot)
        claim = watched and watched.claim
        recalls = self.offer_recalls(lot)
        if any(recall["is_makers_word"] for recall in recalls):
            return _("recalled")
        if watched and watched.is_false:
            return _("invalid history")
        rivals = (
            self.holders.rivals(claim, watched.author)
            if watched and claim and watched.has_had_rival
            else []
        )
        if rivals and not rivals[0].is_outdone:
            return _("offered twice")
        return _("possibly recalled") if recalls else None

    async def of_offer(self, offer: Record) -> OfferHistoryJson:
        """Fetch and verify the history of an offered item, and return the provenance report.

        The result always has `recalls`. If the history is invalid, `fault` gives the reason. If
        there is no history, `is_away` is True if no peer supplies it and False if the offer refers
        to no item.
        """
        payload, entry = said_in(offer), thing_named(offer)
        # Check the offer's GTIN, so that a seller cannot hide a recall by omitting the history.
        listed_products = (
            [Product(name=payload.name, gtin=payload.gtin)] if isinstance(payload, Offer) else []
        )
        try:
            result = entry and await self.holders.history(entry, offer.entry.author)
        except RemoteError as error:
            return {"fault": error.detail, "recalls": self.recalls_of(listed_products)}
        if not result:
            return {"is_away": entry is not None, "recalls": self.recalls_of(listed_products)}
        history, checked = result
        claim = claim_of(history, checked)
        await self.holders.catch_up()
        report: OfferedItemJson = {
            **history_json(history, checked),
            **self._assessment(checked.life, history.steps, is_from_maker=claim.is_from_maker),
            "rivals": self._rivals_json(claim, offer.entry.author),
        }
        return report

    async def of_own(self, thing: OwnThing) -> ProvenanceJson:
        """Return an inventory item's provenance report, with its recalls and duplicate offers.

        The report's level is "maker" if the handovers lead back to the maker, "owners" if the item
        has otherwise had several owners, and "told" if there is only the owner's own account.
        """
        life, steps = thing.life, await self._things.steps(thing)
        evidence = await self._things.evidence(thing)
        is_serial_valid = serial_is_true(life.product, evidence.by_id.values())
        first_owner = self._first_owner(life, steps, evidence)
        is_from_maker = bool(is_serial_valid) and left_its_maker(steps, first_owner)
        claim = self.holders.claim_behind(thing.published)
        return {
            "serial_is_true": is_serial_valid,
            **self._assessment(life, steps, is_from_maker=is_from_maker),
            "rivals": [] if claim is None else self._rivals_json(claim, self._node.chains.author),
        }

    def _first_owner(
        self, life: ItemState, steps: Sequence[LifeStep], evidence: EvidenceIndex
    ) -> bytes | None:
        """Return the device key of an item's first owner, or None if it cannot be traced."""
        if life.origin is None:
            return self._node.chains.author
        handover = evidence.by_id.get(life.origin)
        offer = handover and evidence.offer_of(handover)
        if item_entry := offer and evidence.thing_in(offer):
            with suppress(RemoteError):
                heads = {step.id for step in steps}
                return trace(item_entry, evidence.by_id.values(), evidence.person_of, heads)[
                    -1
                ].thing.author
        return None

    def _assessment(
        self, life: ItemState, steps: Sequence[LifeStep], *, is_from_maker: bool
    ) -> AssessmentJson:
        maker = life.product.maker if life.product else None
        return {
            "level": "maker" if is_from_maker else "owners" if life.owners > 1 else "told",
            "maker_name": self._node.names.of(maker) if maker else None,
            "maker_is_trusted": maker is not None and self._node.web_of_trust.has(maker),
            "is_imported": copy_of(steps) is not None,
            "recalls": self.recalls_of(_recallable(steps), life.opened_ms),
        }

    def _rivals_json(self, claim: Claim, author: bytes) -> list[RivalOfferJson]:
        return [
            {
                "lot": rival.lot.hex(),
                "author_name": self._node.names.of(rival.author),
                "is_outdone": rival.is_outdone,
            }
            for rival in self.holders.rivals(claim, author)
        ]

    def recalls_of(
        self, products: Iterable[Product], opened_ms: int | None = None
    ) -> list[ItemRecallJson]:
        """Return the recalls of any of the products, without duplicates, most urgent first."""
        recalls: list[ItemRecallJson] = [
            {
                "id": notice.id.hex(),
                "maker_name": notice.said.maker,
                "text": notice.said.text,
                "at_ms": notice.at_ms,
                "sure": fit is NoticeFit.SURE,
                "is_makers_word": product.maker in notice.makers,
            }
            for product in products
            for notice, fit in self._recalls(product, opened_ms)
        ]
        recalls.sort(
            key=lambda recall: (recall["is_makers_word"], recall["sure"], recall["at_ms"]),
            reverse=True,
        )
        by_id: dict[str, ItemRecallJson] = {}
        for recall in recalls:
            by_id.setdefault(recall["id"], recall)
        return list(by_id.values())


def _recallable(steps: Sequence[LifeStep]) -> list[Product]:
    """Return the descriptions in an item's history that recalls are matched against.

    Earlier descriptions count too, so that editing an item cannot hide its recall.
    """
    descriptions = [step.said for step in steps if step.event.kind in DESCRIBING]
    products = [product for product in descriptions if isinstance(product, Product)]
    return [product for product in products if product.maker is not None] + products[-1:]


def _identifiers(products: Iterable[Product]) -> list[Product]:
    """Reduce descriptions to the distinct combinations of the fields that recalls select by."""
    return list(
        dict.fromkeys(
            Product(
                name="?",
                gtin=product.gtin,
                batch=product.batch,
                serial=product.serial,
                made_ms=product.made_ms,
                maker=product.maker,
            )
            for product in products
        )
    )


# Detection of duplicate offers: the node fetches the histories of nearby offers in the background.
#
# `ledger.duplicate_item_claims` decides whether two offers claim the same item, and which claim is
# stronger.

OFFERS_WATCHED_MAX: Final = 2048
"""Maximum number of offers whose claims are tracked, nearest first. Each takes about 1 kB."""
_OFFERS_PER_SLICE: Final = 16
"""Offers that are examined before other tasks may run: about two milliseconds of work."""
OFFERS_LOOK_S: Final = 600
"""Minimum seconds between scans of nearby offers, which find loans and unnoticed offers.

New offers are normally handled on arrival, but not those received in bulk or before startup.
"""
ASKED_AGAIN_S: Final = 2
"""Initial seconds before retrying a history that no peer supplied. Doubles up to an hour."""
ASKED_AT_ONCE: Final = 4
"""Maximum number of concurrent background fetches. Peers forward only one request per second."""
UNASKED_BURST: Final = 8 * 2**20
"""Burst size in bytes for background fetches: enough for all nearby histories of typical size."""
UNASKED_BYTES_PER_S: Final = 2048
"""Average bytes per second for background fetches, which is about one typical history.

The limit is needed because anyone can list offers with histories of the maximum size.
"""
RIVALS_MAX: Final = 8
"""Maximum number of duplicate offers reported for one offer, since anyone can list more."""
RIVALS_WITHIN_S: Final = 2
"""Seconds that viewing an offer waits for the histories of new offers, to detect duplicates."""
_NEW_OFFER_WAIT_S: Final = 16
"""Retry delay in seconds up to which an offer counts as new, so that `catch_up` retries it.

All nodes request a new history at once while few have it, so the first attempts often fail.
"""
_DESCRIBED_MAX: Final = 2 * OFFERS_WATCHED_MAX
"""Maximum number of items whose identifiers are cached: all watched offers, and open trades."""
_IDENTIFIERS_MAX: Final = 16
"""Maximum number of distinct descriptions cached per item: the earliest ones and the latest."""
_HOUR_S: Final = 3600
_SCAN_RADIUS_M: Final = 50_000


@dataclass
class Watched:
    """An offer that refers to an item, with the state of the background fetch of its history.

    `claim`, the item's identity and provenance, is None until a valid history has been fetched.
    Only an offer with `has_had_rival` set needs to be compared with other offers to detect
    duplicates.
    """

    entry: bytes
    author: bytes
    claim: Claim | None = None
    is_false: bool = False
    has_had_rival: bool = False
    next_s: float = 0
    wait_s: float = ASKED_AGAIN_S


class Rival(NamedTuple):
    """Another person's offer of the same item.

    `is_outdone` means that this offer has the weaker evidence of ownership.
    """

    lot: bytes
    author: bytes
    is_outdone: bool


class DuplicateOfferWatcher:
    """Fetches the histories of nearby offers in the background to detect duplicate offers."""

    def __init__(self, node: Participant) -> None:
        self._node, self._histories = node, node.part(HistoryExchange)
        self._watched: dict[bytes, Watched] = {}
        self._without_item: set[bytes] = set()
        """Nearby offers that name no item, so that each scan need not decode them again."""
        self._described: dict[bytes, tuple[list[Product], int | None]] = {}
        self._new_offers: deque[bytes] = deque(maxlen=OFFERS_WATCHED_MAX)
        self._wakeup, self._round_done = _wakeups.Wakeup(), trio.Event()
        self._is_scan_needed = True
        self._next_fetch_s = float("-inf")
        """The trio time from which the rate limit allows further background fetches."""
        node.chains.on_records(self._on_records)
        node.chains.on_heads(self._schedule_scan)
        node.market.on_added(self._schedule_scan)
        node.market.changed.on_left(self._schedule_scan)

    def _schedule_scan(self, *_change: object) -> None:
        if not self._is_scan_needed:
            self._is_scan_needed = True
            self._wakeup.set()

    def _on_records(self, records: Sequence[Record]) -> None:
        entries = (record.entry for record in records if record.entry.body.refs)
        if offers := [entry.id for entry in entries if entry.body.type == EntryType.OFFER]:
            self._new_offers.extend(offers)
            self._wakeup.set()

    async def run(self) -> None:
        """Watch new and nearby offers and fetch their item histories, until cancelled."""
        market, next_scan_s = self._node.market, trio.current_time()
        while True:
            if self._is_scan_needed and trio.current_time() >= next_scan_s:
                self._is_scan_needed = not market.is_whole
                next_scan_s = trio.current_time() + (OFFERS_LOOK_S if market.is_whole else 1)
                self._watched = {
                    lot: watched for lot, watched in self._watched.items() if lot in market.offers
                }
                if market.is_whole:
                    near = market.nearest_offer_ids(
                        radius_m=_SCAN_RADIUS_M, limit=OFFERS_WATCHED_MAX
                    )
                    self._without_item.intersection_update(near)
                    known = self._without_item | self._watched.keys()
                    self._new_offers.extend(lot for lot in near if lot not in known)
            while self._new_offers:
                self._watch(self._new_offers.popleft())
                if len(self._new_offers) % _OFFERS_PER_SLICE == 0:
                    await trio.lowlevel.checkpoint()
            await self._fetch_some()
            self._round_done.set()
            self._round_done = trio.Event()
            next_s = min((watched.next_s for watched in self._waiting()), default=float("inf"))
            scan_s = next_scan_s if self._is_scan_needed else float("inf")
            # The pause between overdue waits must not slow down a backlog of fetches.
            if (due_s := min(scan_s, max(next_s, self._next_fetch_s))) > trio.current_time():
                await self._wakeup.wait(due_s)
            await trio.lowlevel.checkpoint()

    async def _fetch_some(self) -> None:
        """Fetch a few of the item histories that are due, within the rate limit.

        Those with the fewest failed attempts come first.
        """
        now_s, bytes_before = trio.current_time(), self._histories.bytes_asked
        if now_s < self._next_fetch_s:
            return
        due = (watched for watched in self._waiting() if watched.next_s <= now_s)
        async with trio.open_nursery() as nursery:
            for watched in nsmallest(ASKED_AT_ONCE, due, key=lambda watched: watched.wait_s):
                nursery.start_soon(self._fetch, watched)
        cost_s = (self._histories.bytes_asked - bytes_before) / UNASKED_BYTES_PER_S
        self._next_fetch_s = (
            max(self._next_fetch_s, now_s - UNASKED_BURST / UNASKED_BYTES_PER_S) + cost_s
        )

    def _waiting(self) -> list[Watched]:
        offers = self._node.market.offers
        return [
            watched
            for lot, watched in self._watched.items()
            if watched.claim is None and lot in offers
        ]

    def _watch(self, lot: bytes) -> None:
        record = self._node.chains.reader.record(lot)
        if record is not None and (entry := thing_named(record)):
            self._watched.setdefault(lot, Watched(entry, record.entry.author))
            if len(self._watched) > OFFERS_WATCHED_MAX:
                del self._watched[next(iter(self._watched))]
        elif record is not None and record.payload is not None:
            self._without_item.add(lot)

    async def _fetch(self, watched: Watched) -> None:
        try:
            result = await self.history(watched.entry, watched.author)
        except RemoteError:
            result, watched.is_false, watched.wait_s = None, True, _HOUR_S
        watched.next_s, watched.wait_s = (
            trio.current_time() + watched.wait_s,
            min(2 * watched.wait_s, _HOUR_S),
        )
        if result is not None:
            watched.claim, watched.is_false = claim_of(*result), result[1].serial_is_true is False
            for other in self._watched.values():
                if other is not watched and other.claim and are_rivals(watched.claim, other.claim):
                    watched.has_had_rival = other.has_had_rival = True

    async def history(
        self, entry: bytes, lister: bytes
    ) -> tuple[ThingHistory, CheckedHistory] | None:
        """Return the verified history of an offered item, or None if no peer supplies it.

        `entry` is the id of the ledger entry that published the history.

        Raises:
            RemoteError: the history is invalid, or the item belongs to someone other than `lister`.
        """
        result = await self._histories.get(entry, lister)
        person_of = self._node.chains.reader.person_of
        if result and person_of(result[0].thing.author) != person_of(lister):
            raise RemoteError(Code.BAD_LINK, "the history of somebody else's thing")
        if result:
            products = _identifiers(_recallable(result[0].steps))
            del products[_IDENTIFIERS_MAX - 1 : -1]
            self._described.pop(entry, None)
            self._described[entry] = products, result[1].life.opened_ms
            if len(self._described) > _DESCRIBED_MAX:
                del self._described[next(iter(self._described))]
        return result

    def described(self, entry: bytes | None) -> tuple[list[Product], int | None] | None:
        """Return an item's identifiers and when it was opened, or None if it is not fetched.

        `entry` is the id of the ledger entry that published the item's history.
        """
        return None if entry is None else self._described.get(entry)

    def watched(self, lot: bytes) -> Watched | None:
        """Return the cached state of the check on an offer's item history, or None if untracked.

        Makes no network request.
        """
        return self._watched.get(lot)

    async def catch_up(self) -> None:
        """Retry the missing histories of new offers now, and wait briefly for the results.

        The wait lasts at most `RIVALS_WITHIN_S` seconds.
        """
        for watched in self._waiting():
            if watched.wait_s <= _NEW_OFFER_WAIT_S:
                watched.next_s = 0
                self._wakeup.set()
        with trio.move_on_after(RIVALS_WITHIN_S):
            while self._new_offers or any(not watched.next_s for watched in self._waiting()):
                await self._round_done.wait()

    def claim_behind(self, entry: bytes) -> Claim | None:
        """Return the identity and provenance of the item published in the ledger entry `entry`.

        Returns None unless its history has been fetched for a tracked offer.
        """
        return next(
            (watched.claim for watched in self._watched.values() if watched.entry == entry), None
        )

    def rivals(self, claim: Claim, author: bytes) -> list[Rival]:
        """Return the tracked open offers for the same physical item as `claim` describes.

        Offers by the person who owns the device `author` are left out. Offers with weaker evidence
        of ownership come last. At most `RIVALS_MAX` are returned.
        """
        person_of, now_ms = self._node.chains.reader.person_of, self._node.clock()
        duplicates = []
        for lot, watched in self._watched.items():
            if watched.claim is not None and are_rivals(claim, watched.claim):
                listing = self._node.market.offers.get(lot)
                if listing is not None and listing.remaining and listing.until_ms > now_ms:
                    duplicates.append(
                        Rival(lot, watched.author, stands_against(claim, watched.claim))
                    )
        duplicates.sort(key=lambda rival: rival.is_outdone)
        others = (rival for rival in duplicates if person_of(rival.author) != person_of(author))
        return list(islice(others, RIVALS_MAX))
