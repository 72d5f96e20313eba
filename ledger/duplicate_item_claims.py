"""Detect offers that claim to be the same item, and decide which claim is stronger.

A printed code or an exported file can be copied, but a handover cannot, so an item's provenance
decides. The result does not prove either claim false. It only warns a buyer that both cannot be
true.

Keys are free, so anyone can stage a handover or pose as a maker. Whether a claim stands therefore
depends on its own evidence, and fabricated rival claims do not take that away.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from passby.ledger.item_provenance import CheckedHistory, ThingHistory
from passby.protocol.item_event_payloads import MINT_BYTES, Product, read_short_code
from passby.protocol.item_events import DESCRIBING, ItemEventKind, LifeStep


class Claim(NamedTuple):
    """The identity and provenance of an item, according to its verified history.

    Attributes:
        thing: the item id.
        head: the id of the latest event.
        root: the id of the first event.
        first_owner: the author key of the first owner.
        left: the ids of the events after which previous owners handed the item on.
        product: the item's description, if it has one.
        numbered: (maker key and mint id prefix, serial number) if the maker signed the serial
            number, otherwise None.
        copy_of: the id of the original item if the history was imported from a file. See `copy_of`.
        is_from_maker: whether the handovers lead back to the maker who signed the serial number,
            and the item left the maker with that number.
    """

    thing: bytes
    head: bytes
    root: bytes
    first_owner: bytes
    left: frozenset[bytes]
    product: Product | None
    numbered: tuple[bytes, str | None] | None
    copy_of: bytes | None
    is_from_maker: bool


def left_its_maker(steps: Sequence[LifeStep], first_owner: bytes | None) -> bool:
    """Return whether the first owner is the item's maker and gave it its current serial number.

    Without this check, the buyer of one jar could describe it again with the code of another.
    """
    original_identity = current_identity = None
    has_changed_owner = False
    for step in steps:
        has_changed_owner = has_changed_owner or step.event.kind is ItemEventKind.RECEIVED
        if step.event.kind in DESCRIBING and isinstance(description := step.said, Product):
            current_identity = (
                description.maker,
                description.gtin,
                description.batch,
                description.serial,
                description.minted,
                description.code,
            )
            original_identity = original_identity if has_changed_owner else current_identity
    return (
        current_identity is not None
        and current_identity == original_identity
        and current_identity[0] == first_owner
    )


def copy_of(steps: Sequence[LifeStep]) -> bytes | None:
    """Return the id of the item that this history was imported from, or None if not imported.

    The id is all zeros if the item in the imported file had none.
    """
    return next(iter(steps[0].event.refs), None)


def claim_of(history: ThingHistory, checked: CheckedHistory) -> Claim:
    """Extract the item's identity and provenance from a history that has passed `check`."""
    life, numbered = checked.life, None
    if checked.serial_is_true and (product := life.product):
        mint = product.minted.mint if product.minted else read_short_code(product.code or b"")[0]
        numbered = (product.maker or b"") + mint[:MINT_BYTES], product.serial
    first_owner = checked.owners[-1].thing.author
    received_events = (
        step.event for step in history.steps if step.event.kind is ItemEventKind.RECEIVED
    )
    return Claim(
        thing=life.thing,
        head=life.head,
        root=history.steps[0].id,
        first_owner=first_owner,
        left=frozenset(event.prev or b"" for event in received_events)
        if checked.owners[1:]
        else frozenset(),
        product=life.product,
        numbered=numbered,
        copy_of=copy_of(history.steps),
        is_from_maker=numbered is not None and left_its_maker(history.steps, first_owner),
    )


def are_rivals(one: Claim, other: Claim) -> bool:
    """Return whether two ownership claims refer to the same physical item.

    The caller must ensure that the claims are by different people.
    """
    if (one.root, one.first_owner) == (other.root, other.first_owner):
        return one.thing == other.thing  # different ids are separate portions of one item
    if one.root == other.root or one.copy_of == other.thing or other.copy_of == one.thing:
        return True
    if one.numbered and other.numbered:
        return one.numbered == other.numbered
    return bool(one.product and other.product and _have_same_serial(one.product, other.product))


def _have_same_serial(first: Product, second: Product) -> bool:
    if first.serial is None or first.serial.casefold() != (second.serial or "").casefold():
        return False
    if first.batch and second.batch and first.batch != second.batch:
        return False
    if first.gtin and second.gtin:
        return first.gtin.zfill(14) == second.gtin.zfill(14)
    name, brand, model = (
        (getattr(first, field) or "").casefold() == (getattr(second, field) or "").casefold()
        for field in ("name", "brand", "model")
    )
    return brand and (name or (model and first.model is not None))


def stands_against(one: Claim, rival: Claim) -> bool:
    """Return whether an ownership claim has strong enough provenance to withstand `rival`.

    `rival` is a competing claim to the same item. If the result is True, it casts no doubt on
    `one`.
    """
    if (one.root, one.first_owner) == (rival.root, rival.first_owner):
        return rival.left < one.left  # the later owner wins, whatever the earlier one wrote since
    if rival.copy_of == one.thing or one.copy_of == rival.thing:
        return rival.copy_of == one.thing
    if one.numbered:
        # Only provenance from the maker counts, unless the maker issued the number twice.
        return one.is_from_maker and not (rival.is_from_maker and rival.numbered == one.numbered)
    return bool(one.left) and (one.copy_of is None or rival.copy_of is not None)
