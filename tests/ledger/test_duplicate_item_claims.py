"""When two sellers offer the same item, only one with proven provenance escapes a warning."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from passby.ledger.duplicate_item_claims import Claim, are_rivals, left_its_maker, stands_against
from passby.protocol.item_event_payloads import Product
from passby.protocol.item_events import ItemEventKind

JAR = Product(name="Honey", batch="7", serial="1", maker=b"maker")
BIKE = Product(name="Bike", serial="WB-123")


def claim(who: bytes, product: Product = JAR, **said: Any) -> Claim:
    numbered = (product.maker, product.serial) if product.maker else None
    is_made = product.maker == who
    return Claim(who, who, who, who, frozenset(), product, numbered, None, is_made)._replace(**said)


SOLD = frozenset({b"maker"})
BOUGHT = claim(b"maker", head=b"later", left=SOLD)


@pytest.mark.parametrize(
    ("one", "other", "stands"),
    [
        (claim(b"ann"), claim(b"ben"), False),
        (BOUGHT, claim(b"ben"), True),
        (BOUGHT, claim(b"ben", left=frozenset({b"his second key"})), True),
        (claim(b"ann"), claim(b"ben", left=frozenset({b"his second key"})), False),
        (BOUGHT, claim(b"ben", Product(name="honey", serial="1")), True),
        (BOUGHT, claim(b"maker"), True),  # the seller still offers it after the sale
        (BOUGHT, claim(b"maker", head=b"written after the sale"), True),
        (BOUGHT, BOUGHT._replace(head=b"sold twice"), False),
        (claim(b"ann", BIKE), claim(b"ben", BIKE), False),
        (claim(b"ann", BIKE, left=SOLD), claim(b"ben", BIKE), True),
        (claim(b"ann", BIKE), claim(b"ben", Product(name="Cycle"), copy_of=b"ann"), True),
    ],
)
def test_of_two_rival_claims_to_an_item_at_most_one_prevails(
    one: Claim, other: Claim, *, stands: bool
) -> None:
    """A claim prevails only if it has the better provenance."""
    assert are_rivals(one, other)
    assert are_rivals(other, one)
    assert (stands_against(one, other), stands_against(other, one)) == (stands, False)


@pytest.mark.parametrize(
    "other",
    [
        claim(b"ben", numbered=(b"another mint", "1")),
        claim(b"ben", Product(name="Honey", batch="8", serial="1")),
        claim(b"ben", Product(name="Stool", serial="1")),
        BOUGHT._replace(thing=b"the other half"),
    ],
)
def test_claims_to_different_products_or_different_parts_of_an_item_do_not_conflict(
    other: Claim,
) -> None:
    assert not are_rivals(BOUGHT, other)


OWN_MINT = Product(name="Bike", serial="WB-123", maker=b"ben")


@pytest.mark.parametrize(
    ("honest", "made_up"),
    [
        (BOUGHT, claim(b"ben", OWN_MINT, root=b"maker")),
        (BOUGHT, claim(b"ben", OWN_MINT, copy_of=b"maker")),
        (claim(b"ann", BIKE, left=SOLD), claim(b"ben", OWN_MINT)),
        (claim(b"ann", BIKE, left=SOLD), claim(b"ben", BIKE, left=frozenset({b"his second key"}))),
    ],
)
def test_an_ownership_claim_with_provenance_stays_valid_against_a_fabricated_claim(
    honest: Claim, made_up: Claim
) -> None:
    assert are_rivals(honest, made_up)
    assert stands_against(honest, made_up)


def test_changing_an_items_serial_number_breaks_its_link_to_the_manufacturer() -> None:
    def step(kind: ItemEventKind, said: Product | None = None) -> Any:
        return SimpleNamespace(event=SimpleNamespace(kind=kind), said=said)

    bought = [step(ItemEventKind.MADE, JAR), step(ItemEventKind.RECEIVED)]
    renamed = step(
        ItemEventKind.DESCRIBED, Product(name="Mine", batch="7", serial="1", maker=b"maker")
    )
    other = step(
        ItemEventKind.DESCRIBED, Product(name="Honey", batch="7", serial="2", maker=b"maker")
    )
    assert left_its_maker([*bought, renamed], b"maker")
    assert not left_its_maker([*bought, other], b"maker")
    assert not left_its_maker(bought, b"ben")
