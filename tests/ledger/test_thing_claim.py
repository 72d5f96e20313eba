"""Of two who offer the same thing, only one who shows how it came is not marked."""

from __future__ import annotations

from typing import Any

import pytest

from passby.ledger.thing_claim import Claim, are_rivals, stands_against
from passby.protocol.product import Product

JAR = Product(name="Honey", batch="7", serial="1", maker=b"maker")
BIKE = Product(name="Bike", serial="WB-123")


def claim(who: bytes, product: Product = JAR, **said: Any) -> Claim:
    numbered = (b"mint", product.serial) if product.maker else None
    return Claim(who, who, who, who, frozenset(), product, numbered, None)._replace(**said)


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
        (BOUGHT, claim(b"maker"), True),  # who has sold it still offers it
        (BOUGHT, BOUGHT._replace(head=b"sold twice"), False),
        (claim(b"ann", BIKE), claim(b"ben", BIKE), False),
        (claim(b"ann", BIKE, left=SOLD), claim(b"ben", BIKE), True),
        (claim(b"ann", BIKE), claim(b"ben", Product(name="Cycle"), copy_of=b"ann"), True),
    ],
)
def test_the_way_that_a_thing_came_decides(one: Claim, other: Claim, *, stands: bool) -> None:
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
def test_other_things_with_the_same_number_and_parts_of_one_are_no_rivals(other: Claim) -> None:
    assert not are_rivals(BOUGHT, other)
