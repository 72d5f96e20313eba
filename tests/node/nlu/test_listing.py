"""What a reading offers or asks for is just what the lot says that is made of it."""

from __future__ import annotations

import pytest
from tests.node.nlu.test_parser import NOW, SAID, ZONE

from passby.node.nlu.canonical_sentence import counted, offer_text
from passby.node.nlu.parse_result import ReadSentence
from passby.node.nlu.parser import read
from passby.node.parsing.offer_sentence import read_sentence
from passby.protocol.units import Unit

DEEDS = {"sell", "give", "lend", "request", "borrow"}
LOTS = [said for said, meant in SAID if meant.partition(" ")[0] in DEEDS and "=" in meant]
SIZES = {"hour": 60, "day": 1440}


@pytest.mark.parametrize("said", LOTS)
def test_a_lot_has_the_values_of_its_reading(said: str) -> None:
    found = read(said, NOW)
    if not isinstance(found, ReadSentence) or "thing" not in found.values:
        return  # test_reader counts how many sentences are asked about
    values = found.values
    is_lent = found.do in ("lend", "borrow") or None
    lot = read_sentence(offer_text(found), NOW.ms, ZONE, "EUR", lend=is_lent)
    assert lot.name == counted(values["thing"])[1]
    if "amount" in values:
        assert lot.amount.value == values["amount"] * SIZES.get(values.get("unit", ""), 1)
    if "price" in values:
        assert lot.price is not None
        assert (lot.price.minor, lot.price.currency) == (
            values["price"],
            values.get("currency", "EUR"),
        )
    if values.get("per", "all") != "all" and values.get("amount", 1) != 1:
        amount = lot.amount.value
        size = SIZES.get(values.get("per_unit", ""), 1)
        assert lot.price is not None
        assert lot.price.price(lot.amount).total_minor(amount, 0) == pytest.approx(
            values["price"] * amount / (values["per"] * size), abs=1
        )
    if "at_most" in values:
        assert lot.per_person is not None
        assert lot.per_person.value == values["at_most"]
    assert lot.amount.unit in Unit
