"""Export and import of inventory items in the formats of the `standards` package.

This module also matches scanned codes against the inventory, and undoes imports.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

import msgspec

from passby.ledger.item_provenance import check, read_history
from passby.node.features.items.inventory import THINGS_ADDED_MAX, Inventory, OwnThing
from passby.node.features.items.responses import (
    DecodedCodeJson,
    DocumentImportJson,
    ExportedDocumentJson,
    ExportedLinkJson,
    ItemJson,
    NamedItemJson,
    PreviewedItemJson,
    UndoneItemImportJson,
)
from passby.node.features.items.serialization import item_draft_json, thing_json
from passby.node.features.items.standards.battery_passport import (
    BatteryReader,
    battery_draft,
    is_battery_pass,
)
from passby.node.features.items.standards.credential_signatures import prove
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
from passby.node.features.items.standards.gs1_barcodes import (
    ScannedCode,
    is_makers_code,
    read_code,
    read_minted_code,
)
from passby.node.features.items.standards.gs1_keys import HOST
from passby.node.features.items.standards.item_draft import RejectedRow, ThingDraft, ThingNotes
from passby.node.features.items.standards.product_passport import (
    Issuer,
    passport_notes,
    product_passport,
    read_passport,
)
from passby.node.parsing.json_value import Json
from passby.node.parsing.times import local_zone
from passby.node.participant import Participant
from passby.protocol.entry import HASH_BYTES
from passby.protocol.errors import RefusedError, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import LifeStep, replay_item_events

FORMS = ("epcis", "untp", "link")
_MAKER_CODE_FIELDS: Final = ("gtin", "batch", "serial", "made_ms", "best_before_ms", "link")
"""Fields that are copied from the product in a maker-signed code into a `ScannedCode`."""


class ThingDocuments:
    """Converts between inventory items and EPCIS documents, product passports and barcodes."""

    def __init__(self, node: Participant, things: Inventory) -> None:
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
    ) -> ExportedDocumentJson | ExportedLinkJson:
        """Export an item as a document or a link. See `ItemsFeature.export` for the parameters."""
        item = self._things.find(thing)
        match form:
            case "epcis":
                return {"document": await self._export_epcis(item, signed=signed)}
            case "untp":
                return {"document": self._export_passport(item, _reader(reader), signed=signed)}
            case "link":
                return {"link": self._export_link(item, host)}
            case _:
                raise UsageError(
                    _("Unknown format: {name}.", name=form[:20]),
                    _("Valid values: {names}", names=", ".join(FORMS)),
                )

    async def _export_epcis(self, item: OwnThing, *, signed: bool) -> Json:
        now_ms = self._node.clock()
        if not signed:
            return epcis_document(await self._things.steps(item), now_ms)
        encoded = await self._things.history(item.published) if item.published else None
        if encoded is None:
            raise RefusedError(
                "This history can't be verified because it was never published.",
                "An item's history is published when you offer the item.",
            )
        history = read_history(encoded)
        return epcis_document(history.steps, now_ms, history)

    def _export_passport(self, item: OwnThing, reader: BatteryReader, *, signed: bool) -> Json:
        product, now_ms = item.life.product, self._node.clock()
        if product is None:
            raise RefusedError("The previous owner didn't share this item's description.")
        identity = self._node.identity
        issuer = Issuer(identity.key.public, identity.name)
        document = product_passport(product, item.id, issuer, now_ms, reader=reader)
        return prove(document, identity.key, now_ms) if signed else document

    def _export_link(self, item: OwnThing, host: str | None) -> str:
        product = item.life.product
        if host is None and (product is None or product.gtin is None):
            raise UsageError(
                "This item has no product number, so its link must start with your node's address.",
                "Specify the address at which others can reach your node.",
            )
        if host is not None and not host.startswith(("https://", "http://")):
            host = f"https://{host}"
        return thing_link(host or HOST, product, item.id, self._node.clock(), local_zone())

    async def take_in(self, document: object, *, is_dry: bool = False) -> DocumentImportJson:
        """Import the items in an EPCIS document, a product passport or a battery passport.

        Items that were imported from the same source before are skipped and listed under `known`.
        With `is_dry`, nothing is stored, and the result lists the items without ids.

        Raises:
            RefusedError: the document is the exported history of an item in this inventory.
            UsageError: the document is invalid.
        """
        drafts, refused, envelope = self._read_drafts(unwrapped(document))
        drafts = [_mark_imported(draft, envelope.signature) for draft in drafts]
        by_source = self._things.by_source()
        known_ids = [
            by_source[draft.notes.source].id for draft in drafts if draft.notes.source in by_source
        ]
        new_drafts = self._imports.new(drafts)
        results: list[ItemJson | PreviewedItemJson]
        if is_dry:
            results = [_draft_json(draft) for draft in new_drafts]
        else:
            added = await self._imports.take(new_drafts, self._node.clock())
            results = [thing_json(item) for item in reversed(added) if item.is_here]
        return {
            "things": results,
            "known": [item_id.hex() for item_id in known_ids],
            "signature": envelope.signature or None,
            "is_broken": envelope.is_broken,
            "gone": len(new_drafts) - len(results),
            "refused": [
                {"line": rejection.line, "reason": rejection.reason} for rejection in refused
            ],
        }

    async def undo(self, *, is_dry: bool = False) -> UndoneItemImportJson:
        """Undo the last import. Items that have been published or have newer events are kept."""
        result = await self._imports.take_back(is_dry=is_dry)
        return {"erased": len(result.erased), "kept": [_id_and_name(item) for item in result.kept]}

    def _read_drafts(
        self, envelope: Unwrapped
    ) -> tuple[Sequence[ThingDraft], Sequence[RejectedRow], Unwrapped]:
        document = envelope.document
        if is_battery_pass(document):
            return [battery_draft(document)], [], envelope
        is_passport = "credentialSubject" in mapping(document) or "product" in mapping(document)
        if is_passport and traced_events(document) is None:
            product = read_passport(document)
            source = f"untp {document.get('id', product.name)}"[:512]
            notes = ThingNotes(fields=passport_notes(document), source=source)
            return [ThingDraft(product=product, notes=notes)], [], envelope
        content = read_epcis(document, local_zone())
        if not content.steps:
            return content.drafts, content.refused, envelope
        try:
            if content.proof is not None:
                check(content.proof)
        except RemoteError:
            envelope = broken(document)
        existing = self._things.get(replay_item_events(content.steps).thing)
        if existing is not None:
            raise RefusedError(
                "This item and its history are already in your inventory.",
                _("To view it, run `passby item show {thing}`.", thing=existing.id.hex()[:6]),
            )
        return [draft_of(content.steps), *content.drafts], content.refused, envelope

    def scanned(self, text: str) -> DecodedCodeJson:
        """Decode a scanned or typed code and return its fields and the ids of matching items."""
        product = read_minted_code(text).product if is_makers_code(text) else None
        code = (
            read_code(text, self._node.clock(), local_zone())
            if product is None
            else ScannedCode(**{name: getattr(product, name) for name in _MAKER_CODE_FIELDS})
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
                item.id.hex()
                for item in self._things.every()
                if (
                    _matches_code(item, code)
                    if product is None
                    else _matches_maker_code(item, product)
                )
            ],
        }


def _mark_imported(draft: ThingDraft, signature: str) -> ThingDraft:
    """Mark a new item as imported, and note the status of its document's signature.

    Returns the updated draft, with the status in its private notes.
    """
    text = "\n".join(filter(None, (signature, draft.notes.text)))
    notes = msgspec.structs.replace(draft.notes, text=text)
    return msgspec.structs.replace(draft, notes=notes, copy_of=draft.copy_of or bytes(HASH_BYTES))


def _reader(name: str | None) -> BatteryReader:
    if name is None:
        return BatteryReader.ANYBODY
    if name not in set(BatteryReader):
        raise UsageError(
            _("Unknown audience: {name}.", name=name[:20]),
            _("Valid values: {names}", names=", ".join(BatteryReader)),
        )
    return BatteryReader(name)


def _draft_json(draft: ThingDraft) -> PreviewedItemJson:
    return {"id": None, "whole": draft.amount, **item_draft_json(draft)}


def _id_and_name(thing: OwnThing) -> NamedItemJson:
    return {"id": thing.id.hex(), "name": thing.life.product.name if thing.life.product else None}


def _matches_maker_code(item: OwnThing, product: Product) -> bool:
    """Return whether an item is in the inventory and is the product in a maker-signed code."""
    description = item.life.product
    identifying_fields = ("maker", "name", "gtin", "batch", "serial")
    return (
        item.is_here
        and description is not None
        and (
            (description.minted, description.code) == (product.minted, product.code)
            or all(
                getattr(description, name) == getattr(product, name) for name in identifying_fields
            )
        )
    )


def _matches_code(item: OwnThing, code: ScannedCode) -> bool:
    """Return whether a scanned code could belong to an item.

    A code with an item id must match the id. Any other code matches only an item that is still in
    the inventory: the GTIN must match, and the serial number and batch must not conflict. An asset
    code without a GTIN matches by serial number.
    """
    if code.thing is not None:
        return item.id == code.thing
    product = item.life.product
    if not item.is_here or product is None or product.gtin != code.gtin:
        return False
    if code.gtin is None:
        return code.is_asset and code.serial is not None and product.serial == code.serial
    pairs = ((product.serial, code.serial), (product.batch, code.batch))
    return all(stored is None or scanned is None or stored == scanned for stored, scanned in pairs)


# Importing items from other programs, without duplicates and with undo.


class UndoneImport(NamedTuple):
    """The result of undoing an import. Published or changed items are kept, not erased."""

    erased: tuple[OwnThing, ...]
    kept: tuple[OwnThing, ...]


class ThingImports:
    """Adds imported items to the inventory without duplicates, and undoes the last import."""

    def __init__(self, things: Inventory) -> None:
        self._things = things

    def new(self, drafts: Sequence[ThingDraft]) -> list[ThingDraft]:
        """Return the item drafts that are not imported yet, judging by their `source` ids."""
        by_source = self._things.by_source()
        return [draft for draft in drafts if draft.notes.source not in by_source]

    async def take(self, drafts: Sequence[ThingDraft], at_ms: int) -> list[OwnThing]:
        """Add the drafts that have not been imported before and return the new items.

        `at_ms` is the time of the import, by which `take_back` finds its items. Items are written
        in batches, so repeating an import that failed on a full disk continues where it stopped.
        """
        new_drafts, added = self.new(drafts), []
        for start in range(0, len(new_drafts), THINGS_ADDED_MAX):
            batch = [
                msgspec.structs.replace(
                    draft,
                    at_ms=at_ms if draft.at_ms is None else draft.at_ms,
                    notes=msgspec.structs.replace(draft.notes, imported_ms=at_ms),
                )
                for draft in new_drafts[start : start + THINGS_ADDED_MAX]
            ]
            added += await self._things.add(batch)
        return added

    async def take_back(self, *, is_dry: bool = False) -> UndoneImport:
        """Undo the last import by deleting its items.

        Items that have been published or have events dated after the import are kept. With
        `is_dry`, nothing is changed.

        Raises:
            RefusedError: there is no import to undo.
        """
        import_times = [item.notes.imported_ms or 0 for item in self._things.every()]
        last_ms = max(import_times, default=0)
        if not last_ms:
            raise RefusedError("There are no more imports to undo.")
        imported = [item for item in self._things.every() if item.notes.imported_ms == last_ms]

        def untouched(histories: Iterator[tuple[OwnThing, list[LifeStep]]]) -> set[int]:
            return {
                item.number
                for item, steps in histories
                if not item.published and all(step.event.at_ms <= last_ms for step in steps)
            }

        deletable_rows = await self._things.over_lives(imported, untouched)
        erased = tuple(item for item in imported if item.number in deletable_rows)
        if not is_dry:
            await self._things.forget(erased)
        kept = tuple(item for item in imported if item.number not in deletable_rows)
        if kept and not is_dry:
            for item in kept:
                # Clear the mark, so that the next undo applies to the previous import.
                await self._things.note(item, msgspec.structs.replace(item.notes, imported_ms=None))
        return UndoneImport(erased, kept)
