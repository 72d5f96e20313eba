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
from typing import Any, Final, NamedTuple

import trio

from passby.geo.book_lots import Side
from passby.ledger.item_claim import (
    Claim,
    are_rivals,
    claim_of,
    copy_of,
    left_its_maker,
    stands_against,
)
from passby.ledger.item_provenance import CheckedHistory, Shown, ThingHistory, serial_is_true, trace
from passby.ledger.lot_views import said_in
from passby.node.features.items.history_exchange import Histories
from passby.node.features.items.inventory import OwnThing, OwnThings
from passby.node.features.items.provenance_text import cautions
from passby.node.features.items.serialization import history_json
from passby.node.market.offer_entries import thing_named
from passby.node.parsing.json_value import Json
from passby.node.participant import Participant
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import Code, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_events import DESCRIBING, Life, LifeStep
from passby.protocol.maker_notice import NoticeFit, SignedNotice
from passby.protocol.payloads import Offer
from passby.protocol.product_description import Product

Recalls = Callable[[Product, int | None], Sequence[tuple[SignedNotice, NoticeFit]]]
"""Callback that returns the recalls for a product, given when it was opened (None if unopened)."""


class ThingJudge:
    """Assesses the provenance, recalls and duplicate offers of both owned and offered items."""

    def __init__(self, node: Participant, things: OwnThings, recalls: Recalls) -> None:
        self._node = node
        self._things = things
        self._recalls = recalls
        self.holders = Holders(node)
        node.part(Histories).warned_of = self._is_warned_of

    async def _is_warned_of(self, lot: bytes) -> bool:
        """Return whether an offer's item has any warning, ignoring recalls not from its maker."""
        record = self._node.chains.reader.record(lot)
        if record is None or thing_named(record) is None:
            return False
        found: dict[str, Any] = await self.of_offer(record)
        recalls = [one for one in found["recalls"] if one["is_makers_word"]]
        return bool(cautions(found | {"recalls": recalls}))

    def warning(self, lot: bytes) -> str | None:
        """Return a short label for a serious problem with an offer, or None if none is known.

        The problems are a recall, an invalid history and a duplicate offer. Only histories that
        have already been fetched are used.
        """
        one = self.holders.watched(lot)
        claim = one and one.claim
        product = claim.product if claim else None
        recalls = self.recalls_of([product]) if product and product.maker else []
        if any(recall["is_makers_word"] for recall in recalls):
            return _("recalled")
        if one and one.is_false:
            return _("false history")
        rivals = (
            self.holders.rivals(claim, one.author) if one and claim and one.has_had_rival else []
        )
        return _("offered twice") if rivals and not rivals[0].is_outdone else None

    async def of_offer(self, offer: Record) -> Json:
        """Fetch and verify the history of an offered item, and return the provenance report.

        The result always has `recalls`. If the history is invalid, `fault` gives the reason. If
        there is no history, `is_away` is True if no peer supplies it and False if the offer refers
        to no item.
        """
        said, entry = said_in(offer), thing_named(offer)
        # Check the offer's GTIN, so that a seller cannot hide a recall by omitting the history.
        named = [Product(name=said.name, gtin=said.gtin)] if isinstance(said, Offer) else []
        try:
            found = entry and await self.holders.history(entry, offer.entry.author)
        except RemoteError as error:
            return {"fault": error.detail, "recalls": self.recalls_of(named)}
        if not found:
            return {"is_away": entry is not None, "recalls": self.recalls_of(named)}
        history, checked = found
        claim = claim_of(history, checked)
        await self.holders.catch_up()
        return {
            **history_json(history, checked),
            **self._judged(checked.life, history.steps, is_from_maker=claim.is_from_maker),
            "rivals": self._rivals(claim, offer.entry.author),
        }

    async def of_own(self, thing: OwnThing) -> Json:
        """Return the provenance level, recalls and duplicate offers of an inventory item."""
        life, steps = thing.life, await self._things.steps(thing)
        shown = Shown(await self._things.shown(thing), self._node.chains.reader.person_of)
        is_true = serial_is_true(life.product, shown.by_id.values())
        first = self._first_owner(life, steps, shown)
        is_from_maker = bool(is_true) and left_its_maker(steps, first)
        claim = self.holders.claim_behind(thing.published)
        return {
            "serial_is_true": is_true,
            **self._judged(life, steps, is_from_maker=is_from_maker),
            "rivals": [] if claim is None else self._rivals(claim, self._node.chains.author),
        }

    def _first_owner(self, life: Life, steps: Sequence[LifeStep], shown: Shown) -> bytes | None:
        """Return the device key of an item's first owner, or None if it cannot be traced."""
        if life.origin is None:
            return self._node.chains.author
        handover = shown.by_id.get(life.origin)
        offer = handover and shown.offer_of(handover)
        if given := offer and shown.thing_in(offer):
            with suppress(RemoteError):
                heads = {step.id for step in steps}
                return trace(given, shown.by_id.values(), shown.person_of, heads)[-1].thing.author
        return None

    def _judged(self, life: Life, steps: Sequence[LifeStep], *, is_from_maker: bool) -> Json:
        maker = life.product.maker if life.product else None
        # Check earlier descriptions too, so that editing an item cannot hide its recall.
        said = [step.said for step in steps if step.event.kind in DESCRIBING]
        products = [one for one in said if isinstance(one, Product)]
        ever = [one for one in products if one.maker is not None] + products[-1:]
        return {
            "level": "maker" if is_from_maker else "owners" if life.owners > 1 else "told",
            "maker_name": maker and self._node.names.of(maker),
            "maker_is_trusted": maker is not None and self._node.circle.has(maker),
            "is_imported": copy_of(steps) is not None,
            "recalls": self.recalls_of(ever, life.opened_ms),
        }

    def _rivals(self, claim: Claim, author: bytes) -> list[Json]:
        return [
            {
                "lot": one.lot.hex(),
                "author_name": self._node.names.of(one.author),
                "is_outdone": one.is_outdone,
            }
            for one in self.holders.rivals(claim, author)
        ]

    def recalls_of(self, products: Iterable[Product], opened_ms: int | None = None) -> list[Json]:
        """Return the recalls of any of the products, without duplicates, most urgent first."""
        found = [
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
        found.sort(key=lambda one: (one["is_makers_word"], one["sure"], one["at_ms"]), reverse=True)
        once: dict[object, Json] = {}
        for one in found:
            once.setdefault(one["id"], one)
        return list(once.values())


# Detection of duplicate offers: the node fetches the histories of nearby offers in the background.
#
# `ledger.item_claim` decides whether two offers claim the same item, and which claim is stronger.

OFFERS_WATCHED_MAX: Final = 2048
"""Maximum number of offers whose claims are tracked, nearest first. Each takes about 1 kB."""
OFFERS_LOOK_S: Final = 600
"""Seconds between scans of nearby offers, which find loans and offers that arrived unnoticed.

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
_YOUNG_S: Final = 16
"""Retry delay in seconds up to which an offer counts as new, so that `catch_up` retries it.

All nodes request a new history at once while few have it, so the first attempts often fail.
"""
_HOUR_S: Final = 3600
_REACH_M: Final = 50_000


@dataclass
class Watched:
    """An offer that refers to an item, with the state of the background fetch of its history.

    `claim` is None until a valid history has been fetched. Only an offer with `has_had_rival` set
    needs to be compared with other offers.
    """

    entry: bytes
    author: bytes
    claim: Claim | None = None
    is_false: bool = False
    has_had_rival: bool = False
    next_s: float = 0
    wait_s: float = ASKED_AGAIN_S


class Rival(NamedTuple):
    """Another person's offer of the same item. `is_outdone` means that its claim is the weaker."""

    lot: bytes
    author: bytes
    is_outdone: bool


class Holders:
    """Fetches the histories of nearby offers in the background to detect duplicate offers."""

    def __init__(self, node: Participant) -> None:
        self._node, self._histories = node, node.part(Histories)
        self._watched: dict[bytes, Watched] = {}
        self._new: deque[bytes] = deque(maxlen=OFFERS_WATCHED_MAX)
        self._news, self._rested = trio.Event(), trio.Event()
        self._paid_s = float("-inf")
        """The trio time from which the rate limit allows further background fetches."""
        node.chains.on_records(self._see)

    def _see(self, records: Sequence[Record]) -> None:
        entries = (one.entry for one in records if one.entry.body.refs)
        if offers := [one.id for one in entries if one.body.type == EntryType.OFFER]:
            self._new.extend(offers)
            self._news.set()

    async def run(self) -> None:
        """Watch new and nearby offers and fetch their item histories, until cancelled."""
        market, look_s = self._node.market, trio.current_time()
        while True:
            self._news = trio.Event()
            if trio.current_time() >= look_s:
                look_s = trio.current_time() + (OFFERS_LOOK_S if market.is_whole else 1)
                self._watched = {
                    lot: one for lot, one in self._watched.items() if lot in market.offers
                }
                if market.is_whole:
                    near = market.near(Side.OFFER, radius_m=_REACH_M, limit=OFFERS_WATCHED_MAX)
                    self._new.extend(lot.id for lot, _ in near if lot.id not in self._watched)
            while self._new:
                self._watch(self._new.popleft())
                await trio.lowlevel.checkpoint()
            await self._fetch_some()
            self._rested.set()
            self._rested = trio.Event()
            next_s = min((one.next_s for one in self._waiting()), default=look_s)
            with trio.move_on_at(min(look_s, max(next_s, self._paid_s))):
                await self._news.wait()

    async def _fetch_some(self) -> None:
        """Fetch a few due histories within the rate limit, those with the fewest failures first."""
        now_s, before = trio.current_time(), self._histories.bytes_asked
        if now_s < self._paid_s:
            return
        due = (one for one in self._waiting() if one.next_s <= now_s)
        async with trio.open_nursery() as nursery:
            for one in nsmallest(ASKED_AT_ONCE, due, key=lambda one: one.wait_s):
                nursery.start_soon(self._fetch, one)
        cost_s = (self._histories.bytes_asked - before) / UNASKED_BYTES_PER_S
        self._paid_s = max(self._paid_s, now_s - UNASKED_BURST / UNASKED_BYTES_PER_S) + cost_s

    def _waiting(self) -> list[Watched]:
        offers = self._node.market.offers
        return [one for lot, one in self._watched.items() if one.claim is None and lot in offers]

    def _watch(self, lot: bytes) -> None:
        record = self._node.chains.reader.record(lot)
        if record is not None and (entry := thing_named(record)):
            self._watched.setdefault(lot, Watched(entry, record.entry.author))
            if len(self._watched) > OFFERS_WATCHED_MAX:
                del self._watched[next(iter(self._watched))]

    async def _fetch(self, one: Watched) -> None:
        try:
            found = await self.history(one.entry, one.author)
        except RemoteError:
            found, one.is_false, one.wait_s = None, True, _HOUR_S
        one.next_s, one.wait_s = trio.current_time() + one.wait_s, min(2 * one.wait_s, _HOUR_S)
        if found is not None:
            one.claim, one.is_false = claim_of(*found), found[1].serial_is_true is False
            for other in self._watched.values():
                if other is not one and other.claim and are_rivals(one.claim, other.claim):
                    one.has_had_rival = other.has_had_rival = True

    async def history(
        self, entry: bytes, lister: bytes
    ) -> tuple[ThingHistory, CheckedHistory] | None:
        """Return the verified history for an offer's item entry, or None if no peer supplies it.

        Raises:
            RemoteError: the history is invalid, or the item belongs to someone other than `lister`.
        """
        found = await self._histories.get(entry, lister)
        person_of = self._node.chains.reader.person_of
        if found and person_of(found[0].thing.author) != person_of(lister):
            raise RemoteError(Code.BAD_LINK, "the history of somebody else's thing")
        return found

    def watched(self, lot: bytes) -> Watched | None:
        """Return the tracked state of an offer without any network request, or None."""
        return self._watched.get(lot)

    async def catch_up(self) -> None:
        """Retry the missing histories of new offers now, and wait briefly for the results.

        The wait lasts at most `RIVALS_WITHIN_S` seconds.
        """
        for one in self._waiting():
            if one.wait_s <= _YOUNG_S:
                one.next_s = 0
                self._news.set()
        with trio.move_on_after(RIVALS_WITHIN_S):
            while self._new or any(not one.next_s for one in self._waiting()):
                await self._rested.wait()

    def claim_behind(self, entry: bytes) -> Claim | None:
        """Return the claim of an item entry, or None unless a tracked offer has supplied it."""
        return next((one.claim for one in self._watched.values() if one.entry == entry), None)

    def rivals(self, claim: Claim, author: bytes) -> list[Rival]:
        """Return the open offers by other people that claim the same item as `claim`.

        Offers with a weaker claim come last. At most `RIVALS_MAX` are returned.
        """
        person_of, now_ms = self._node.chains.reader.person_of, self._node.clock()
        found = []
        for lot, one in self._watched.items():
            if one.claim is not None and are_rivals(claim, one.claim):
                held = self._node.market.offers.get(lot)
                if held is not None and held.remaining and held.until_ms > now_ms:
                    found.append(Rival(lot, one.author, stands_against(claim, one.claim)))
        found.sort(key=lambda one: one.is_outdone)
        others = (one for one in found if person_of(one.author) != person_of(author))
        return list(islice(others, RIVALS_MAX))
