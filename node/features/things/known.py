"""What is known of a thing, by whom and how, and what speaks against it; as the local API says it.

`known_words` puts it into words.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any

from passby.ledger.thing_claim import Claim, claim_of, copy_of, left_its_maker
from passby.ledger.thing_history import Shown, serial_is_true, trace
from passby.ledger.views import said_in
from passby.node.features.things.as_json import history_json
from passby.node.features.things.holders import Holders
from passby.node.features.things.known_words import cautions
from passby.node.features.things.own_things import OwnThing, OwnThings
from passby.node.formats.json_value import Json
from passby.node.market.offer_entries import thing_named
from passby.node.participant import Participant
from passby.protocol.entry import Record
from passby.protocol.errors import RemoteError
from passby.protocol.language import say
from passby.protocol.life import DESCRIBING, Life, LifeStep
from passby.protocol.maker_notice import NoticeFit, SignedNotice
from passby.protocol.payloads import Offer
from passby.protocol.product import Product

Recalls = Callable[[Product, int | None], Sequence[tuple[SignedNotice, NoticeFit]]]
"""Gives the recalls of a product that was opened then."""


class ThingJudge:
    """Judges own things and those on offer alike."""

    def __init__(self, node: Participant, things: OwnThings, recalls: Recalls) -> None:
        self._node = node
        self._things = things
        self._recalls = recalls
        self.holders = Holders(node)
        node.histories.warned_of = self._is_warned_of

    async def _is_warned_of(self, lot: bytes) -> bool:
        """Tell whether anything speaks against an offer, but for notices that nobody can prove."""
        record = self._node.chains.reader.record(lot)
        if record is None or thing_named(record) is None:
            return False
        found: dict[str, Any] = await self.of_offer(record)
        recalls = [one for one in found["recalls"] if one["is_makers_word"]]
        return bool(cautions(found | {"recalls": recalls}))

    def warning(self, lot: bytes) -> str | None:
        """Return in a word or two what is grave of an offer, as far as that is known already."""
        one = self.holders.watched(lot)
        claim = one and one.claim
        product = claim.product if claim else None
        recalls = self.recalls_of([product]) if product and product.maker else []
        if any(recall["is_makers_word"] for recall in recalls):
            return say("recalled")
        if one and one.is_false:
            return say("false history")
        rivals = (
            self.holders.rivals(claim, one.author) if one and claim and one.has_had_rival else []
        )
        return say("offered twice") if rivals and not rivals[0].is_outdone else None

    async def of_offer(self, offer: Record) -> Json:
        """Return the checked history of what is offered, if it can be had, and its recalls."""
        said, entry = said_in(offer), thing_named(offer)
        # Who leaves the history out does not get rid of a recall of the bar code.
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
        """Return the same of a thing that is here."""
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
        """Return with whom the title to an own thing begins; None if that is not shown."""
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
        # Who describes a thing anew does not get rid of its recall.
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
        """Return the recalls of any of these, the most urgent first."""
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
