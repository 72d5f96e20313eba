"""The garage as a view of the inventory, and the migration of `garage.json` into the inventory."""

from __future__ import annotations

import logging
import secrets
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from passby.node.features.items.equipment import Equipment, is_supply, model_name
from passby.node.features.items.inventory import Inventory, OwnThing
from passby.node.features.items.standards.item_draft import ThingDraft, ThingNotes
from passby.node.features.saved_searches.owned_vehicles_and_devices import (
    GARAGE_MAX,
    Garage,
    GarageItem,
    checked_name,
    fits,
    words_of,
)
from passby.node.home.atomic_files import PrivateList, sync_folder
from passby.node.parsing.compatibility import is_same_item, is_same_model, targets_in
from passby.protocol.errors import LocalError
from passby.protocol.item_event_payloads import Product
from passby.protocol.payloads import Offer

_SOURCE: Final = "garage"
"""The `source` note of the items that the garage created."""
log = logging.getLogger(__name__)


class InventoryGarage(Garage):
    """A `Garage` whose entries are the vehicles and appliances in the inventory.

    `add` and `drop` block until the change is on disk. Await `Inventory.wait_until_idle` first.
    """

    def __init__(self, inventory: Inventory, equipment: Equipment) -> None:
        super().__init__(None)
        self._inventory = inventory
        self._equipment = equipment
        self._entries = PrivateList(
            self.held,
            lambda _entries: None,  # used only for lookups and the size limit
            GARAGE_MAX,
            what="things",
            drop="passby item garage remove",
            show="passby item garage list",
        )

    def held(self) -> tuple[GarageItem, ...]:
        return tuple(map(_entry, self._equipment.items()))

    @property
    def is_empty(self) -> bool:
        return not self._equipment.items()

    def item_of(self, entry: GarageItem) -> OwnThing:
        """Return the inventory item behind an entry of `held`."""
        return next(item for item in self._equipment.items() if _entry(item) == entry)

    def add(self, name: str) -> GarageItem:
        """Add a vehicle or appliance, or mark the inventory item that already describes it."""
        name = checked_name(name)
        for entry in self.held():
            if words_of(entry.name) == words_of(name):
                return entry
        self._entries.check_room()
        (item,) = self._store([GarageItem("", name)])
        return _entry(item)

    def drop(self, thing_id: str) -> GarageItem:
        """Remove an entry. Its item stays in the inventory if the user recorded more about it."""
        entry = self._entries.find(thing_id)
        item = self.item_of(entry)
        has_events = item.life.head != item.id or bool(item.published)
        if has_events or item.life.came_by or item.notes != _new_notes(item.notes.garage_id):
            self._inventory.write_now(notes=[(item, replace(item.notes, is_equipment=False))])
        else:
            self._inventory.forget_now(item)
        return entry

    def fitted_by(self, offer: Offer) -> list[OwnThing]:
        """Return the vehicles and appliances that an offer fits, by its `fits` list or its text."""
        items = self._equipment.items()
        if not items:
            return []
        in_title = targets_in(offer.name)
        targets = {*offer.fits, *in_title, *targets_in(offer.text or "", explicit_only=True)}
        declared = [text for text in offer.fits if text not in in_title]
        return [
            item
            for item in items
            if any(is_same_model(target, model_name(item)) for target in targets)
            or any(fits(text, model_name(item)) for text in declared)
        ]

    def migrate(self, path: Path) -> None:
        """Move the entries of an older release's `garage.json` into the inventory.

        The entries are stored in one transaction, and the file is deleted afterwards. After a crash
        in between, the next start recognises them by their ids and only deletes the file. A failed
        write is logged and retried at the next start.
        """
        if not path.exists():
            return
        migrated = {item.notes.garage_id for item in self._inventory.every()} - {""}
        entries = [
            replace(entry, id=entry.id or secrets.token_hex(4))
            for entry in Garage(path).held()
            if entry.id not in migrated and entry.name.strip()
        ]
        try:
            self._store(entries)
            path.unlink(missing_ok=True)
            sync_folder(path.parent)
        except (LocalError, OSError) as error:
            log.warning("could not move %s into the inventory: %s", path, error)

    def _store(self, entries: Sequence[GarageItem]) -> list[OwnThing]:
        """Atomically create or mark one inventory item for each entry."""
        unclaimed = [item for item in self._equipment.items() if not item.notes.is_equipment]
        others = [
            item
            for item in self._inventory.every()
            if item.is_here and not item.life.is_lost and not item.notes.is_equipment
        ]
        # Exact names go first, so that "VW Golf" does not take the item of "VW Golf 2009".
        twins: dict[GarageItem, OwnThing] = {}
        for entry in entries:
            if twin := _same_name(entry.name, _except(others, twins.values())):
                twins[entry] = twin
        for entry in entries:
            if entry not in twins and (
                twin := _same_model(entry.name, _except(unclaimed, twins.values()))
            ):
                twins[entry] = twin
        return self._inventory.write_now(
            drafts=[
                ThingDraft(product=Product(name=entry.name), notes=_new_notes(entry.id))
                for entry in entries
                if entry not in twins
            ],
            notes=[(item, _marked_notes(item, entry)) for entry, item in twins.items()],
        )


def _entry(item: OwnThing) -> GarageItem:
    return GarageItem(item.notes.garage_id or item.id.hex()[:8], model_name(item))


def _new_notes(garage_id: str) -> ThingNotes:
    return ThingNotes(is_equipment=True, garage_id=garage_id, source=_SOURCE)


def _marked_notes(item: OwnThing, entry: GarageItem) -> ThingNotes:
    is_renamed = words_of(entry.name) != words_of(model_name(item))
    return replace(
        item.notes,
        is_equipment=True,
        garage_id=entry.id or item.notes.garage_id,
        garage_name=entry.name if is_renamed else item.notes.garage_name,
    )


def _except(items: Iterable[OwnThing], taken: Iterable[OwnThing]) -> list[OwnThing]:
    numbers = {item.number for item in taken}
    return [item for item in items if item.number not in numbers]


def _same_name(name: str, items: Iterable[OwnThing]) -> OwnThing | None:
    """Return the first item that is called `name`, ignoring case and punctuation."""
    name_words = words_of(name)
    return next((item for item in items if words_of(model_name(item)) == name_words), None)


def _same_model(name: str, items: Iterable[OwnThing]) -> OwnThing | None:
    """Return the only item whose name is a shorter or longer form of `name`, or None."""
    similar = [
        item
        for item in items
        if item.life.product
        and not is_supply(item.life.product)
        and is_same_item(name, model_name(item))
    ]
    return similar[0] if len(similar) == 1 else None
