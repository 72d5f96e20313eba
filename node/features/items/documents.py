"""Export and import of inventory items in the formats of the `standards` package.

This module also matches scanned codes against the inventory, and undoes imports.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from passby.ledger.item_provenance import check, read_history
from passby.node.features.items.inventory import THINGS_ADDED_MAX, OwnThing, OwnThings
from passby.node.features.items.serialization import thing_json
from passby.node.features.items.standards.battery_passport import (
    BatteryReader,
    battery_draft,
    is_battery_pass,
)
from passby.node.features.items.standards.digital_link import thing_link
from passby.node.features.items.standards.epcis_export import epcis_document
from passby.node.features.items.standards.epcis_import import (
    Unwrapped,
    broken,
    draft_of,
    read_epcis,
    traced_events,
    unwrapped,
)
from passby.node.features.items.standards.epcis_vocabulary import mapping
from passby.node.features.items.standards.gs1_keys import HOST
from passby.node.features.items.standards.item_draft import BadThing, ThingDraft, ThingNotes
from passby.node.features.items.standards.product_passport import (
    Issuer,
    passport_notes,
    product_passport,
    prove,
    read_passport,
)
from passby.node.features.items.standards.scanned_code import (
    ScannedCode,
    is_makers_code,
    read_code,
    read_minted_code,
)
from passby.node.parsing.json_value import Json, plain
from passby.node.parsing.times import local_zone
from passby.node.participant import Participant
from passby.protocol.entry import HASH_BYTES
from passby.protocol.errors import RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_events import LifeStep, live
from passby.protocol.product_description import Product

FORMS = ("epcis", "untp", "link")
_MINTED: Final = ("gtin", "batch", "serial", "made_ms", "best_before_ms", "link")
"""Fields that are copied from the product in a maker-signed code into a `ScannedCode`."""


class ThingDocuments:
    """Converts between inventory items and EPCIS documents, product passports and barcodes."""

    def __init__(self, node: Participant, things: OwnThings) -> None:
        self._node = node
        self._things = things
        self._imports = ThingImports(things)

    async def export(
        self,
        thing: str,
        form: str = "epcis",
        host: str | None = None,
        *,
        signed: bool = False,
        reader: str | None = None,
    ) -> Json:
        """Export an item as a document or a link. See `ItemsFeature.export` for the parameters."""
        found = self._things.find(thing)
        match form:
            case "epcis":
                return {"document": await self._history(found, signed=signed)}
            case "untp":
                return {"document": self._passport(found, _reader(reader), signed=signed)}
            case "link":
                return {"link": self._link(found, host)}
            case _:
                raise UsageError(
                    _("There is no form called {name}.", name=form[:20]),
                    _("There are: {names}", names=", ".join(FORMS)),
                )

    async def _history(self, thing: OwnThing, *, signed: bool) -> Json:
        now_ms = self._node.clock()
        if not signed:
            return epcis_document(await self._things.steps(thing), now_ms)
        proof = await self._things.history(thing.published) if thing.published else None
        if proof is None:
            raise RefusedError(
                "Nobody can prove this history: it was never published.",
                "It is published with an offer of the thing.",
            )
        history = read_history(proof)
        return epcis_document(history.steps, now_ms, history)

    def _passport(self, thing: OwnThing, reader: BatteryReader, *, signed: bool) -> Json:
        product, now_ms = thing.life.product, self._node.clock()
        if product is None:
            raise RefusedError("Its former owner has not told what this is.")
        identity = self._node.identity
        issuer = Issuer(identity.key.public, identity.name)
        document = product_passport(product, thing.id, issuer, now_ms, reader=reader)
        return prove(document, identity.key, now_ms) if signed else document

    def _link(self, thing: OwnThing, host: str | None) -> str:
        product = thing.life.product
        if host is None and (product is None or product.gtin is None):
            raise UsageError(
                "This thing has no product number, so its link begins with your own address.",
                "Say under which address others open your node.",
            )
        if host is not None and not host.startswith(("https://", "http://")):
            host = f"https://{host}"
        return thing_link(host or HOST, product, thing.id, self._node.clock(), local_zone())

    async def take_in(self, document: Any, *, is_dry: bool = False) -> Json:
        """Import the items in an EPCIS document, a product passport or a battery passport.

        Items that were imported from the same source before are skipped and listed under `known`.
        With `is_dry`, nothing is stored, and the result lists the items without ids.

        Raises:
            RefusedError: the document is the exported history of an item in this inventory.
            UsageError: the document is invalid.
        """
        drafts, refused, signed = self._drafts(unwrapped(document))
        drafts = [_told(one, signed.signature) for one in drafts]
        known = self._things.by_source()
        here = [known[one.notes.source].id for one in drafts if one.notes.source in known]
        new = self._imports.new(drafts)
        if is_dry:
            shown = [_shown(one) for one in new]
        else:
            taken = await self._imports.take(new, self._node.clock())
            shown = [thing_json(one) for one in reversed(taken) if one.is_here]
        return {
            "things": shown,
            "known": [thing.hex() for thing in here],
            "signature": signed.signature or None,
            "is_broken": signed.is_broken,
            "gone": len(new) - len(shown),
            "refused": [{"line": one.line, "reason": one.reason} for one in refused],
        }

    async def undo(self, *, is_dry: bool = False) -> Json:
        """Undo the last import. Items that have been published or have newer events are kept."""
        done = await self._imports.take_back(is_dry=is_dry)
        return {"erased": len(done.erased), "kept": [_named(one) for one in done.kept]}

    def _drafts(
        self, found: Unwrapped
    ) -> tuple[Sequence[ThingDraft], Sequence[BadThing], Unwrapped]:
        document = found.document
        if is_battery_pass(document):
            return [battery_draft(document)], [], found
        is_passport = "credentialSubject" in mapping(document) or "product" in mapping(document)
        if is_passport and traced_events(document) is None:
            product = read_passport(document)
            source = f"untp {document.get('id', product.name)}"[:512]
            notes = ThingNotes(fields=passport_notes(document), source=source)
            return [ThingDraft(product=product, notes=notes)], [], found
        content = read_epcis(document, local_zone())
        if not content.steps:
            return content.drafts, content.refused, found
        try:
            if content.proof is not None:
                check(content.proof)
        except RemoteError:
            found = broken(document)
        own = self._things.get(live(content.steps).thing)
        if own is not None:
            raise RefusedError(
                "This thing is among yours already, with its history.",
                _("See it with `passby thing show {thing}`.", thing=own.id.hex()[:6]),
            )
        return [draft_of(content.steps), *content.drafts], content.refused, found

    def scanned(self, text: str) -> Json:
        """Decode a scanned or typed code and return its fields and the ids of matching items."""
        product = read_minted_code(text).product if is_makers_code(text) else None
        code = (
            read_code(text, self._node.clock(), local_zone())
            if product is None
            else ScannedCode(**{name: getattr(product, name) for name in _MINTED})
        )
        return {
            "name": None if product is None else product.name,
            "gtin": code.gtin,
            "batch": code.batch,
            "serial": code.serial,
            "made_ms": code.made_ms,
            "best_before_ms": code.best_before_ms,
            "use_by": (product or code).use_by,
            "unit": product.unit if product and product.content else code.unit,
            "amount": product.content if product else code.amount,
            "link": code.link,
            "things": [
                one.id.hex()
                for one in self._things.every()
                if (_is_it(one, code) if product is None else _is_minted_so(one, product))
            ],
        }


def _told(draft: ThingDraft, signature: str) -> ThingDraft:
    """Return the draft marked as imported, with the signature status added to its notes."""
    text = "\n".join(filter(None, (signature, draft.notes.text)))
    notes = msgspec.structs.replace(draft.notes, text=text)
    return msgspec.structs.replace(draft, notes=notes, copy_of=draft.copy_of or bytes(HASH_BYTES))


def _reader(name: str | None) -> BatteryReader:
    if name is None:
        return BatteryReader.ANYBODY
    if name not in set(BatteryReader):
        raise UsageError(
            _("There is no reader called {name}.", name=name[:20]),
            _("There are: {names}", names=", ".join(BatteryReader)),
        )
    return BatteryReader(name)


def _shown(draft: ThingDraft) -> Json:
    said = msgspec.to_builtins(draft, builtin_types=(bytes,))
    fields = {name: plain(said[name]) for name in ("product", "amount", "notes")}
    return {"id": None, "whole": draft.amount, **fields}


def _named(thing: OwnThing) -> Json:
    return {"id": thing.id.hex(), "name": thing.life.product.name if thing.life.product else None}


def _is_minted_so(thing: OwnThing, product: Product) -> bool:
    """Return whether an item is in the inventory and is the product in a maker-signed code."""
    own = thing.life.product
    numbers = ("maker", "name", "gtin", "batch", "serial")
    return (
        thing.is_here
        and own is not None
        and (
            (own.minted, own.code) == (product.minted, product.code)
            or all(getattr(own, name) == getattr(product, name) for name in numbers)
        )
    )


def _is_it(thing: OwnThing, code: ScannedCode) -> bool:
    """Return whether a scanned code could belong to an item.

    A code with an item id must match the id. Otherwise the GTIN must match, and the serial number
    and batch must not conflict. An asset code without a GTIN matches by serial number.
    """
    if code.thing is not None:
        return thing.id == code.thing
    product = thing.life.product
    if not thing.is_here or product is None or product.gtin != code.gtin:
        return False
    if code.gtin is None:
        return code.is_asset and code.serial is not None and product.serial == code.serial
    numbers = ((product.serial, code.serial), (product.batch, code.batch))
    return all(own is None or said is None or own == said for own, said in numbers)


# Importing items from other programs, without duplicates and with undo.


class TakenBack(NamedTuple):
    """The result of undoing an import: the deleted items, and those kept as published or changed."""

    erased: tuple[OwnThing, ...]
    kept: tuple[OwnThing, ...]


class ThingImports:
    """Adds imported items to the inventory without duplicates, and undoes the last import."""

    def __init__(self, things: OwnThings) -> None:
        self._things = things

    def new(self, drafts: Sequence[ThingDraft]) -> list[ThingDraft]:
        """Return the drafts whose source id does not belong to any stored item yet."""
        known = self._things.by_source()
        return [draft for draft in drafts if draft.notes.source not in known]

    async def take(self, drafts: Sequence[ThingDraft], at_ms: int) -> list[OwnThing]:
        """Add the drafts that have not been imported before and return the new items.

        `at_ms` is the time of the import, by which `take_back` finds its items. Items are written
        in batches, so repeating an import that failed on a full disk continues where it stopped.
        """
        new, taken = self.new(drafts), []
        for first in range(0, len(new), THINGS_ADDED_MAX):
            part = [
                msgspec.structs.replace(
                    draft,
                    at_ms=at_ms if draft.at_ms is None else draft.at_ms,
                    notes=msgspec.structs.replace(draft.notes, imported_ms=at_ms),
                )
                for draft in new[first : first + THINGS_ADDED_MAX]
            ]
            taken += await self._things.add(part)
        return taken

    async def take_back(self, *, is_dry: bool = False) -> TakenBack:
        """Undo the last import by deleting its items.

        Items that have been published or have events dated after the import are kept. With
        `is_dry`, nothing is changed.

        Raises:
            RefusedError: there is no import to undo.
        """
        times = [one.notes.imported_ms or 0 for one in self._things.every()]
        last_ms = max(times, default=0)
        if not last_ms:
            raise RefusedError("No import is left that could be taken back.")
        found = [one for one in self._things.every() if one.notes.imported_ms == last_ms]

        def untouched(lives: Iterator[tuple[OwnThing, list[LifeStep]]]) -> set[int]:
            return {
                one.number
                for one, steps in lives
                if not one.published and all(step.event.at_ms <= last_ms for step in steps)
            }

        gone = await self._things.over_lives(found, untouched)
        erased = tuple(one for one in found if one.number in gone)
        if not is_dry:
            await self._things.forget(erased)
        kept = tuple(one for one in found if one.number not in gone)
        if kept and not is_dry:
            for one in kept:
                # Clear the mark, so that the next undo applies to the previous import.
                await self._things.note(one, msgspec.structs.replace(one.notes, imported_ms=None))
        return TakenBack(erased, kept)
