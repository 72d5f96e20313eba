"""Things: what somebody has, each with its history, which goes on with whoever gets it.

Nobody else hears of it until it is offered. The home keeps it in `things.db`, and what Open Food
Facts has told of products.
"""

from __future__ import annotations

from collections.abc import AsyncIterable  # what is asked is read from the types
from typing import TYPE_CHECKING, Annotated, Any

from msgspec import Meta

from passby.node.feature import NodeFeature, route
from passby.node.features.items.requests import AtMs, NewThing

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable, Sequence

    from passby.node.api.service import Service
    from passby.node.features.items.provenance_checks import Recalls
    from passby.node.parsing.json_value import Json
    from passby.node.participant import Participant
    from passby.protocol.entry import Record
    from passby.protocol.item_events import Life


class ItemsFeature(NodeFeature):
    """Keeps what somebody has, and knows the histories of what is on offer."""

    def __init__(self, node: Service) -> None:
        from passby.node.features.items.components import KeepingParts

        self.lasts: Callable[[bytes], Sequence[float] | None] = lambda _thing: None
        """Tells in how many days a thing is used up, if a feature knows."""
        self.recalls: Recalls = lambda _product, _opened_ms: ()
        """Gives the recalls of a product that was opened then, if a feature knows any."""
        self.mints: Callable[[], Iterable[Record]] = lambda: ()
        """Gives what was minted here, if a feature mints."""
        self._node = node.participant
        self._parts = KeepingParts(node, lambda *asked: self.recalls(*asked))  # noqa: PLW0108  # makers set it later
        self.things = self._parts.things
        node.own_records["belongings"] = self._belongings

    @staticmethod
    def take_part(node: Participant) -> None:
        from passby.node.features.items.history_exchange import Histories

        histories = Histories(node.network, node.peer_identities)
        node.is_warned_of = lambda lot: histories.warned_of(lot)  # noqa: PLW0108  # `known` sets it later
        node.add("histories", histories)

    async def _belongings(self) -> AsyncIterator[Json]:
        from passby.node.features.items.serialization import whole_thing

        for thing in self.things.every():
            yield await whole_thing(self.things, thing)

    @route("GET /v1/things")
    async def every(self, gone: bool = False, ends_ms: int | None = None) -> Json:  # noqa: FBT001, FBT002  # a question of the API
        """Return the things that are here, the newest first.

        Args:
            gone: also those that were here.
            ends_ms: only those that are no longer good then.
        """
        import trio

        from passby.node.features.items.inventory import THINGS_AT_ONCE
        from passby.node.features.items.serialization import thing_json

        found = [one for one in self.things.every() if gone or one.is_here]
        if ends_ms is not None:
            found = [one for one in found if (one.life.best_before_ms or ends_ms) < ends_ms]
        shown = []
        for one in reversed(found):
            shown.append(thing_json(one))
            if len(shown) % THINGS_AT_ONCE == 0:
                await trio.lowlevel.checkpoint()
        return {"things": shown}

    @route("POST /v1/things")
    async def add(self, things: list[NewThing]) -> Json:
        """Write things down; where one cannot be read, none is."""
        from passby.node.features.items.serialization import draft_of, thing_json

        added = await self.things.add([draft_of(one) for one in things])
        return {"things": [thing_json(one) for one in added]}

    @route("GET /v1/things/{id}")
    async def get(self, id: str) -> Json:
        """Return a thing with all that has happened to it."""
        from passby.node.features.items.serialization import whole_thing

        found = self.things.find(id)
        whole = await whole_thing(self.things, found) | await self._parts.known.of_own(found)
        days = self.lasts(found.id)
        return whole if days is None else {**whole, "lasts": [round(day, 1) for day in days]}

    @route("POST /v1/things/{id}/happened")
    async def happened(
        self,
        id: str,
        kind: str,
        amount: Annotated[int, Meta(ge=0)] = 0,
        at_ms: AtMs | None = None,
        text: str | None = None,
        what: str | None = None,
        value: int | None = None,
        unit: str | None = None,
        thing: str | None = None,
        product: dict[str, Any] | None = None,
    ) -> Json:
        """Write down what has happened to a thing.

        `product` has the fields that a new description changes; the others say more of it.
        """
        from passby.node.features.items.serialization import happened_so, whole_thing

        found = self.things.find(id)
        told = {"text": text, "what": what, "value": value, "unit": unit, "thing": thing}
        deed, said = happened_so(kind, found.life.product, product or {}, told)
        done = await self.things.happened(found, deed, said, amount=amount, at_ms=at_ms)
        return await whole_thing(self.things, done)

    @route("POST /v1/things/{id}/take-back")
    async def take_back(self, id: str) -> Json:
        """Erase what was written down last of a thing."""
        from passby.node.features.items.serialization import whole_thing

        return await whole_thing(self.things, await self.things.take_back(self.things.find(id)))

    @route("POST /v1/things/{id}/note")
    async def note(self, id: str, notes: dict[str, Any]) -> Json:
        """Change the owner's notes of a thing."""
        from passby.node.features.items.serialization import notes_of, thing_json

        found = self.things.find(id)
        return thing_json(await self.things.note(found, notes_of(found.notes, notes)))

    @route("POST /v1/things/{id}/split")
    async def split(self, id: str, amount: Annotated[int, Meta(ge=1)]) -> Json:
        """Put part of a thing by itself; return the new one."""
        from passby.node.features.items.serialization import thing_json

        return thing_json(await self.things.split(self.things.find(id), amount))

    @route("POST /v1/things/{id}/merge")
    async def merge(self, id: str, other: str) -> Json:
        """Put all of another thing to this one."""
        from passby.node.features.items.serialization import thing_json

        one, gone = self.things.find(id), self.things.find(other)
        return thing_json(await self.things.merge(one, gone))

    @route("POST /v1/things/{id}/forget")
    async def forget(self, id: str) -> Json:
        """Erase a thing, with all that is known of it here."""
        found = self.things.find(id)
        await self.things.forget([found])
        return {"id": found.id.hex()}

    @route("POST /v1/things/{id}/publish")
    async def publish(self, id: str) -> Json:
        """Prove that a thing's history is as old as today; return the entry for an offer."""
        found = self.things.find(id)
        return {"id": found.id.hex(), "entry": (await self.things.publish(found)).hex()}

    @route("GET /v1/lots/{id}/history")
    async def on_offer(self, id: str, anyway: bool = False) -> Json:  # noqa: FBT001, FBT002  # a question of the API
        """Return the checked history of the thing that is on offer, or what is false in it.

        Args:
            id: of the offer.
            anyway: where there is none, or nobody gives it, answer with the recalls alone.
        """
        from passby.node.api.ledger import find_lot
        from passby.protocol.errors import RefusedError

        found = await self._parts.known.of_offer(find_lot(self._node, id))
        if anyway or "is_away" not in found:
            return found
        if not found["is_away"]:
            raise RefusedError("Nothing is known of what has happened to this.")
        raise RefusedError(
            "Nobody who can be reached now has the history of this.",
            "It comes once its lister is here.",
        )

    def recalls_of(self, life: Life) -> list[Json]:
        """Return the recalls that are about a thing with this life, the most urgent first."""
        return self._parts.known.recalls_of(filter(None, [life.product]), life.opened_ms)

    @route("GET /v1/things/account")
    async def account(
        self,
        year: int | None = None,
        thing: str | None = None,
        maker: str | None = None,
        figure: str | None = None,
    ) -> Json:
        """Return how much was made, came, is kept, was mended, handed on, recycled ...

        Args:
            year: this one alone.
            thing: the id of a thing, with what it was with former owners; None for all things.
            maker: those of this brand alone, or of the maker with this key.
            figure: the one whose entries are given, too.
        """
        from passby.node.features.items.lifecycle_totals import thing_account

        mints = () if thing else self.mints()
        return await thing_account(
            self.things,
            mints,
            self._node.clock(),
            year,
            thing or None,
            maker or None,
            figure or None,
        )

    # --- documents of other programs, and codes on things ------------------------------------

    @route("GET /v1/things/{id}/document")
    async def export(
        self,
        id: str,
        form: str = "epcis",
        host: str | None = None,
        signed: bool = False,  # noqa: FBT001, FBT002
        reader: str | None = None,
    ) -> Json:
        """Return a thing as a document.

        Args:
            id: of the thing, or how that begins.
            form: "epcis" for its history, "untp" for a product passport, "link" for an address.
            host: whose address, "https://ada.example"; None: GS1's, which knows product numbers.
            signed: with the signatures that prove it; they show whose chains the owners' are.
            reader: for whom the passport of a battery is, a `BatteryReader`; None: for anybody.
        """
        return await self._parts.documents.export(
            id, form, host or None, signed=signed, reader=reader or None
        )

    @route("POST /v1/things/documents")
    async def take_in(self, document: Any, dry_run: bool = False) -> Json:  # noqa: FBT001, FBT002
        """Write down the things in an EPCIS document or a product passport, each once."""
        return await self._parts.documents.take_in(document, is_dry=dry_run)

    @route("POST /v1/things/import/undo")
    async def undo_import(self, nothing: AsyncIterable[bytes], dry_run: bool = False) -> Json:  # noqa: FBT001, FBT002
        """Take back the last import; what others know of, or what has changed since, stays."""
        del nothing
        return await self._parts.documents.undo(is_dry=dry_run)

    @route("GET /v1/code")
    async def code(self, text: str = "", photo: bool = False) -> Json:  # noqa: FBT001, FBT002
        """Return what a scanned or typed code says, and what may be asked of its product.

        Args:
            text: what a scanner gave, or somebody typed.
            photo: keep the product's photo for a day, for the notes of a thing.
        """
        return await self._parts.codes.said(text, with_photo=photo)

    @route("POST /v1/code")
    async def codes_in(self, picture: AsyncIterable[bytes], photo: bool = False) -> Json:  # noqa: FBT001, FBT002
        """Return what the codes in a photo say, the one in the middle first."""
        return await self._parts.codes.in_photo(picture, with_photo=photo)

    @route("GET /v1/things/{id}/label")
    async def label(self, id: str, host: str | None = None) -> Json:
        """Return the link for the code on a thing, which begins with `host` or the address here."""
        return self._parts.scanned.label(id, host or None)

    @route("GET /v1/scanned")
    async def scanned(self, link: str = "") -> Json:
        """Return which own thing a link is on, and what others may see of it; null for neither."""
        return await self._parts.scanned.scanned(link, self.recalls_of)
