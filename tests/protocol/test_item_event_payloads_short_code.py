"""A maker's short code identifies a product and is tamper-proof."""

from __future__ import annotations

import msgspec
import pytest

from passby.ledger.item_provenance import serial_is_true
from passby.protocol.errors import RemoteError
from passby.protocol.item_event_payloads import Product, read_short_code, short_code
from passby.protocol.keys import SigningKey
from passby.protocol.units import Unit

KEY = SigningKey(bytes(range(32)))
JAR = Product(name="Honey", unit=Unit.GRAM, content=500, batch="7", serial="12", use_by=True)
CODE = short_code(KEY, b"mint and more", JAR)


def test_a_product_code_round_trips_and_its_signature_covers_the_batch_but_not_the_name() -> None:
    signed = msgspec.structs.replace(JAR, maker=KEY.public, code=CODE)
    assert read_short_code(CODE) == (b"mint", signed)
    assert serial_is_true(msgspec.structs.replace(signed, name="My honey"), ())
    assert serial_is_true(msgspec.structs.replace(signed, batch="8"), ()) is False


def test_an_altered_or_truncated_code_is_refused() -> None:
    for at in range(len(CODE)):
        for wrong in (CODE[:at], CODE[:at] + bytes([CODE[at] ^ 1]) + CODE[at + 1 :]):
            with pytest.raises(RemoteError):
                read_short_code(wrong)
