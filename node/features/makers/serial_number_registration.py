"""Minting: registering the serial numbers of many items in a single ledger entry.

The entry holds the root of a Merkle tree over the serial numbers, so each item can prove with a
Merkle proof that its maker registered it.
"""

from __future__ import annotations

import zlib
from collections.abc import Sequence
from typing import Final, NamedTuple

import msgspec
import trio

from passby.ledger.entry_drafts import Draft
from passby.ledger.item_provenance import SerialTree, serial_leaf
from passby.node.features.items.inventory import Inventory, OwnThing
from passby.node.features.items.persistent_maps import PersistentMaps
from passby.node.features.items.standards.gs1_barcodes import code_length, minted_product
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.storage import _intents
from passby.node.storage.chains import Chains
from passby.protocol.entry import HASH_BYTES, Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import Minted, Product, encode_detail
from passby.protocol.maker_notice import SerialRange

MINTED_MAX: Final = 100_000
"""Maximum number of serial numbers in one mint, at which the API request is 2 MB.

Each further doubling would add 43 characters to every item's code.
"""
MINTS_MAX: Final = 1024
"""Maximum number of mints whose list of serial numbers is stored."""
CODE_MAX: Final = 1600
"""Maximum length of an item's code, in characters.

This gives a QR code of 133 modules, 5 cm wide, that any phone can scan.
"""
SERIAL_MAX: Final = 64
"""Maximum length of a serial number in characters, the same as in `Product`."""


class Mint(NamedTuple):
    """A registered batch: its ledger entry, its product description and its serial numbers."""

    record: Record
    product: Product
    serials: Sequence[str]


class _SerialList(msgspec.Struct, frozen=True):
    """The zlib-compressed serial numbers of a registered production batch (a mint).

    `mint` is the ID of the batch's ledger entry, or empty until that entry has been appended.
    """

    serials: bytes
    mint: bytes = b""


class Minting:
    """Registers batches of serial numbers (mints) and adds their items to the inventory."""

    def __init__(
        self,
        chains: Chains,
        things: Inventory,
        kept: PersistentMaps,
        *,
        _runner: _intents.Intents | None = None,
    ) -> None:
        self._registration = (_runner or _intents.Intents()).follow_up(
            "mint", [EntryType.MINT], self._link_list
        )
        self._chains = chains
        self._inventory = things
        self._store = kept
        self._serial_lists = kept.map("minted", _SerialList, MINTS_MAX)
        """The serial number list of each mint, keyed by the root of its Merkle tree."""

    async def mint(self, product: Product, serials: Sequence[str]) -> Mint:
        """Register serial numbers in a ledger entry. The entry and list are durable on return.

        Args:
            product: the description that all the items share.
            serials: the serial numbers, in the order of the Merkle tree's leaves.

        Raises:
            UsageError: the serial numbers are invalid, duplicated or too many, or the items' codes
                would be too long.
        """
        self._validate_serials(serials)
        common = msgspec.structs.replace(product, serial=None, minted=None, maker=None, code=None)
        payload = encode_detail(common)
        if code_length(len(serials), len(payload)) > CODE_MAX:
            raise UsageError(
                "This description makes each item's code too long to fit on a label.",
                "Shorten the description and link to the details, or register fewer items"
                " at a time.",
            )
        root = (await trio.to_thread.run_sync(_build_tree, common, serials)).root
        # Save the list first. A crash before the append leaves an orphaned list, which only wastes
        # space.
        serial_list = _SerialList(zlib.compress("\n".join(serials).encode()))
        self._serial_lists.put(root, serial_list)
        await self._store.save()
        draft = Draft(EntryType.MINT, facts=(root, len(serials)), payload=payload)
        async with self._registration.after(root):
            (record,) = await self._chains.append(lambda _at_ms: [draft])
        return Mint(record, minted_product(record), serials)

    async def _link_list(self, mints: Sequence[Record], root: bytes) -> None:
        if (serial_list := self._serial_lists.get(root)) is not None:
            self._serial_lists.put(root, _SerialList(serial_list.serials, mints[0].entry.id))
            await self._store.save()

    def _validate_serials(self, serials: Sequence[str]) -> None:
        if not 1 <= len(serials) <= MINTED_MAX:
            raise _count_error()
        if len(set(serials)) < len(serials):
            raise UsageError(
                "The list contains a duplicate serial number.",
                "Each item needs a unique serial number.",
            )
        for serial in serials:
            if (
                not 1 <= len(serial) <= SERIAL_MAX
                or not serial.isprintable()
                or serial != serial.strip()
            ):
                raise UsageError(
                    _("{serial!r} is not a valid serial number.", serial=serial[:SERIAL_MAX]),
                    "Use 1 to 64 letters and digits.",
                )

    def get(self, mint: bytes) -> Mint:
        record = self._chains.reader.record(mint)
        root = record.entry.body.facts[0] if record and record.entry.body.facts else None
        serial_list = self._serial_lists.get(root) if isinstance(root, bytes) else None
        if record is None or serial_list is None or record.entry.body.type != EntryType.MINT:
            raise RefusedError(
                "You have no registered serial numbers with this ID.",
                "Run `passby maker mint --list` to see all registrations.",
            )
        serials = zlib.decompress(serial_list.serials).decode().split("\n")
        return Mint(record, minted_product(record), serials)

    def find(self, text: str) -> Mint:
        """Return this node's batch of serial numbers whose entry ID has the hex prefix `text`.

        Raises:
            RefusedError: no batch matches, or several do.
        """
        matches = [
            mint_id for mint_id in self.every() if text and mint_id.hex().startswith(text.lower())
        ]
        return self.get(matches[0] if len(matches) == 1 else bytes(HASH_BYTES))

    def entries(self) -> list[Record]:
        """Return the ledger records of the batches that this node registered, newest first.

        The records do not include the batches' serial numbers.
        """
        records = (self._chains.reader.record(mint_id) for mint_id in self.every())
        return [record for record in records if record is not None]

    def every(self) -> list[bytes]:
        """Return the entry IDs of this node's batches of serial numbers (mints), newest first."""
        return [
            serial_list.mint for _, serial_list in self._serial_lists.items() if serial_list.mint
        ][::-1]

    async def make(
        self, mint: Mint, serials: Sequence[str], amount: int | None = None
    ) -> list[OwnThing]:
        """Add items from a registered batch to the inventory, each with its Merkle proof.

        Args:
            mint: the registered batch of serial numbers.
            serials: the serial numbers of the items to add.
            amount: the content of each item in the product's unit, or None for the content stated
                for the batch (1 if it states none).

        Raises:
            UsageError: a serial number is not part of the batch.
        """
        leaf_indexes = {serial: index for index, serial in enumerate(mint.serials)}
        if missing := [serial for serial in serials if serial not in leaf_indexes]:
            raise UsageError(
                _("{serial} is not one of the registered serial numbers.", serial=missing[0])
            )
        product = mint.product
        tree = await trio.to_thread.run_sync(_build_tree, product, mint.serials)

        def draft(serial: str) -> ThingDraft:
            index = leaf_indexes[serial]
            minted = Minted(mint.record.entry.id, index, tree.path(index))
            return ThingDraft(
                amount=amount or product.content or 1,
                product=msgspec.structs.replace(product, serial=serial, minted=minted),
            )

        return await self._inventory.add([draft(serial) for serial in serials])


def _build_tree(product: Product, serials: Sequence[str]) -> SerialTree:
    return SerialTree([serial_leaf(product.gtin, product.batch, serial) for serial in serials])


def in_a_row(first: str, last: str) -> SerialRange:
    """Return the inclusive range of serial numbers from `first` to `last`.

    Raises:
        UsageError: the two do not form a range, or the range is larger than `MINTED_MAX`.
    """
    try:
        serial_range = SerialRange(first, last)
    except ValueError:
        raise UsageError(
            "This is not a valid range of serial numbers.", "Example: A0001..A9999"
        ) from None
    if serial_range.count > MINTED_MAX:
        raise _count_error()
    return serial_range


def _count_error() -> UsageError:
    message = _("You can register 1 to {most} serial numbers at a time.", most=MINTED_MAX)
    return UsageError(message, "Register the rest separately.")
