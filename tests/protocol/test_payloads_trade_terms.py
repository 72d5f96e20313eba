"""Stored samples of deposits, issues, gift pickups and declined offers can still be decoded.

The samples are what nodes have stored. Add to them, but never regenerate them.
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import Final

import pytest

from passby.protocol.direct_messages import (
    DepositUpdate,
    IssueReport,
    IssueUpdate,
    MessageText,
    parse,
)
from passby.protocol.payloads import (
    LotTerms,
    Note,
    Offer,
    Payload,
    Propose,
    Terms,
    decode_payload,
    encode_payload,
)
from passby.protocol.price import Price
from passby.protocol.units import Unit

SAMPLES: Final = json.loads(Path(__file__).with_name("trade_terms_samples.json").read_text())
PAYLOADS: Final[dict[str, Payload]] = {
    "offer": Offer(
        name="Drill",
        category="tools",
        unit=Unit.PIECE,
        price=Price(0, 1, "EUR"),
        cell=5,
        lent_s=86_400,
        deposit_minor=2000,
        text="Deposit: 20.00 EUR",
    ),
    "propose": Propose(
        Terms((LotTerms(bytes(32), 1, Unit.PIECE, 0, "EUR"),)), bytes(16), deposits=(2000,)
    ),
    "handover": Note(collected=True),
}
REPORT: Final = IssueReport(1, "less", "discount", "EUR", 100, received=4, note="Two broke")
MESSAGES: Final = {
    "report": MessageText("Issue reported", issue=IssueUpdate("report", REPORT)),
    "answer": MessageText("Declined", issue=IssueUpdate("decline", REPORT, "Sorry")),
    "deposit": MessageText("Deposit paid", deposit=DepositUpdate(1, "paid", 2000, "EUR")),
    "collected": MessageText("Collected", collected=True, pickup_code="able baker cake dog"),
    "declined": MessageText("No, thank you.", declined=bytes(range(32))),
}


@pytest.mark.parametrize("name", PAYLOADS)
def test_a_stored_payload_is_read_and_written_unchanged(name: str) -> None:
    stored, payload = bytes.fromhex(SAMPLES[name]), PAYLOADS[name]
    assert decode_payload(stored, type(payload)) == payload
    assert encode_payload(payload) == stored


@pytest.mark.parametrize("name", MESSAGES)
def test_a_stored_sample_message_decodes_to_the_expected_body(name: str) -> None:
    assert parse(bytes.fromhex(SAMPLES[name])).body == MESSAGES[name]
