"""One thing, one holder: what an offer claims to be, and which of two such claims stands.

A code can be copied and a file passed around, but a hand-over cannot: so the way that a thing came
decides. No claim is proven false by this. It only tells a buyer that both cannot be right.

Keys cost nothing, so anybody can stage a hand-over or be a maker. Therefore whether a claim stands
depends on what it shows itself: what others make up does not take that away.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from passby.ledger.item_provenance import CheckedHistory, ThingHistory
from passby.protocol.item_events import DESCRIBING, Happened, LifeStep
from passby.protocol.product_description import MINT_BYTES, Product, read_short_code


class Claim(NamedTuple):
    """What a checked history says of which thing it is, and of how that came.

    Attributes:
        thing, head, root: ids of the thing, of its last event, and of its first.
        first_owner: with whom its title begins.
        left: the heads at which former owners have handed it on.
        product: what it is said to be.
        numbered: mint and serial number, as its maker has signed them; None if none has.
        copy_of: see `copy_of`.
        is_from_maker: hand-overs lead back to the maker who has signed its serial number, and it
            left there with that number.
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
    """Tell whether a thing's title begins with its maker, who gave it the number that it has now.

    Who has bought one jar can describe it anew, with the code of another.
    """
    given = now = None
    has_left = False
    for step in steps:
        has_left = has_left or step.event.kind is Happened.RECEIVED
        if step.event.kind in DESCRIBING and isinstance(said := step.said, Product):
            now = said.maker, said.gtin, said.batch, said.serial, said.minted, said.code
            given = given if has_left else now
    return now is not None and now == given and now[0] == first_owner


def copy_of(steps: Sequence[LifeStep]) -> bytes | None:
    """Return the thing whose life was read from a file, zeros if it has no id; else None."""
    return next(iter(steps[0].event.refs), None)


def claim_of(history: ThingHistory, checked: CheckedHistory) -> Claim:
    """Return what a history claims."""
    life, numbered = checked.life, None
    if checked.serial_is_true and (product := life.product):
        mint = product.minted.mint if product.minted else read_short_code(product.code or b"")[0]
        numbered = (product.maker or b"") + mint[:MINT_BYTES], product.serial
    first_owner = checked.owners[-1].thing.author
    came = (step.event for step in history.steps if step.event.kind is Happened.RECEIVED)
    return Claim(
        thing=life.thing,
        head=life.head,
        root=history.steps[0].id,
        first_owner=first_owner,
        left=frozenset(event.prev or b"" for event in came) if checked.owners[1:] else frozenset(),
        product=life.product,
        numbered=numbered,
        copy_of=copy_of(history.steps),
        is_from_maker=numbered is not None and left_its_maker(history.steps, first_owner),
    )


def are_rivals(one: Claim, other: Claim) -> bool:
    """Tell whether two claims of different people are to the same thing."""
    if (one.root, one.first_owner) == (other.root, other.first_owner):
        return one.thing == other.thing  # else they are two parts of it
    if one.root == other.root or one.copy_of == other.thing or other.copy_of == one.thing:
        return True
    if one.numbered and other.numbered:
        return one.numbered == other.numbered
    return bool(one.product and other.product and _have_one_number(one.product, other.product))


def _have_one_number(one: Product, other: Product) -> bool:
    if one.serial is None or one.serial.casefold() != (other.serial or "").casefold():
        return False
    if one.batch and other.batch and one.batch != other.batch:
        return False
    if one.gtin and other.gtin:
        return one.gtin.zfill(14) == other.gtin.zfill(14)
    name, brand, model = (
        (getattr(one, field) or "").casefold() == (getattr(other, field) or "").casefold()
        for field in ("name", "brand", "model")
    )
    return brand and (name or (model and one.model is not None))


def stands_against(one: Claim, rival: Claim) -> bool:
    """Tell whether a claim shows how the thing came, so that its rival does not mark it."""
    if (one.root, one.first_owner) == (rival.root, rival.first_owner):
        return rival.left < one.left  # who had it before, whatever they have written since
    if rival.copy_of == one.thing or one.copy_of == rival.thing:
        return rival.copy_of == one.thing
    if one.numbered:
        # Only the way from the maker counts, unless that has given out the number twice.
        return one.is_from_maker and not (rival.is_from_maker and rival.numbered == one.numbered)
    return bool(one.left) and (one.copy_of is None or rival.copy_of is not None)
