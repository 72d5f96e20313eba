"""Test vectors for direct messages between devices, both valid and invalid."""

from __future__ import annotations

import hashlib
import zlib

import msgspec

from passby.protocol._copies import Batch, BlockChange, EventCopy, pack
from passby.protocol._hold_requests import unframed
from passby.protocol._prekeys import Prekey, announcing, seal_envelope
from passby.protocol._trade_events import CancelReason, NewPrice, Refund, to_message
from passby.protocol.codec import Value, encode
from passby.protocol.direct_messages import (
    TALK_PREFIX,
    Bid,
    MessageBody,
    MessageKind,
    MessageText,
    Payment,
    QueueTotals,
    Quote,
    Seek,
    compose,
    seal_message,
)
from passby.protocol.keys import SigningKey
from passby.protocol.payloads import Window
from passby.protocol.sealed_box import BoxKey

AUTHOR = SigningKey(b"\x31" * 32)
READER = SigningKey(b"\x32" * 32)
BOX = BoxKey(b"\x33" * 32)
T0 = 1_767_225_600_000


def talk() -> dict[str, object]:
    """Return each kind of direct message in signed and encrypted form, and invalid messages."""
    about = hashlib.sha256(b"what it is about").digest()
    lot = hashlib.sha256(b"a lot").digest()
    bodies: list[tuple[MessageKind, MessageBody]] = [
        (
            MessageKind.QUOTE,
            Quote(lot, 473, 180, "EUR", T0 + 3_600_000, Window(T0, T0 + 7_200_000)),
        ),
        (MessageKind.PLACE, MessageText("Lindengracht 12, bell 3")),
        (MessageKind.SAY, MessageText("I am at the gate")),
        (MessageKind.BID, Bid(473, 150, "EUR", "It is half empty, isn't it?")),
        (MessageKind.PAYMENT, Payment("Ann", "NL91ABNA0417164300")),
        (
            MessageKind.QUOTE,
            Quote(lot, 473, 180, "EUR", T0 + 3_600_000, at=(52_374_000, -4_890_250)),
        ),
        (MessageKind.SEEK, Seek(473, 220, "EUR")),
        (
            MessageKind.FLOORS,
            QueueTotals(held=False, totals=((236, 120), (473, 241)), closes_ms=T0),
        ),
    ]
    receipt = bytes(range(16))
    made = [compose(AUTHOR, READER.public, T0, receipt, *kind_about) for kind_about in (
        (kind, about, body) for kind, body in bodies
    )]  # fmt: skip
    return {
        "author": AUTHOR.public.hex(),
        "reader": READER.public.hex(),
        "box_seed": (b"\x33" * 32).hex(),
        "ephemeral_seed": (b"\x34" * 32).hex(),
        "messages": [
            {
                "kind": message.kind.name.lower(),
                "signed": message.raw.hex(),
                "id": message.id.hex(),
                "message": seal_message(message, BOX.public, lambda _: b"\x34" * 32).hex(),
            }
            for message in made
        ],
        "refused": [raw.hex() for raw in _refused(about, receipt)],
    }


def _refused(about: bytes, receipt: bytes) -> list[bytes]:
    whole: list[Value] = [AUTHOR.public, READER.public, T0, receipt, 3, about, {"text": "hello"}]

    def signed(place: int, value: Value) -> bytes:
        said = TALK_PREFIX + encode([*whole[:place], value, *whole[place + 1 :]])
        return AUTHOR.sign(said) + said

    fine = signed(2, T0)
    return [
        fine[:-1],
        fine[:64] + b"\x01PS1" + fine[68:],
        bytes(64) + fine[64:],
        signed(0, READER.public),
        signed(2, -1),
        signed(3, bytes(15)),
        signed(4, 9),
        signed(4, 1),
        signed(6, {"text": ""}),
        signed(6, {"words": "hello"}),
        _too_far_north(about, receipt),
    ]


def _too_far_north(about: bytes, receipt: bytes) -> bytes:
    quote: Value = {
        "lot": about,
        "amount": 1,
        "total_minor": 0,
        "currency": "EUR",
        "valid_until_ms": T0,
        "at": [90_000_001, 0],
    }
    said = TALK_PREFIX + encode([AUTHOR.public, READER.public, T0, receipt, 1, about, quote])
    return AUTHOR.sign(said) + said


def trade_events():
    """Return vectors for each type of trade event message, and an uncompressed batch of them."""
    bodies = [Refund(1500, 500), NewPrice(1, 3500, "EUR", "lower", 4000), CancelReason("No time")]
    trade = hashlib.sha256(b"a trade").digest()
    signed = [
        compose(
            AUTHOR, READER.public, T0, bytes(16), MessageKind.SAY, trade, to_message(body, "Text")
        ).raw
        for body in bodies
    ]
    copies = tuple(
        EventCopy(raw, AUTHOR.public, READER.public, is_delivered=False) for raw in signed
    )
    batch = Batch(
        copies, blocks=(BlockChange("person", "ab" * 32, T0, is_blocked=True),), resend_since_ms=0
    )
    return {
        "events": [
            {"event": msgspec.to_builtins(body), "signed": raw.hex()}
            for body, raw in zip(bodies, signed, strict=True)
        ],
        "batch": zlib.decompress(pack(batch).copies).hex(),
    }


def prekeys():
    """Return a message that announces a prekey, its envelope for a prekey, and a loss report."""
    announced, recipients = BoxKey(b"\x35" * 32), BoxKey(b"\x36" * 32)
    prekey = Prekey(announced.public, T0 + 14 * 86_400_000)
    plain = compose(
        AUTHOR, READER.public, T0, bytes(16), MessageKind.SAY, bytes(32), MessageText("Hello")
    )
    message = announcing(plain, prekey, AUTHOR)
    envelope = seal_envelope(message, BOX.public, recipients.public, lambda _: b"\x34" * 32)
    return {
        "author": AUTHOR.public.hex(),
        "box_seed": (b"\x33" * 32).hex(),
        "prekey_seed": (b"\x36" * 32).hex(),
        "announced": [prekey.key.hex(), prekey.until_ms],
        "signed": message.raw.hex(),
        "envelope": unframed(envelope).hex(),
        "loss_report": zlib.decompress(
            pack(Batch(lost_prekeys=(recipients.public[:8],))).copies
        ).hex(),
    }
