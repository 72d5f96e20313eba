"""The life of a thing: a linked log at its owner's home, and what it amounts to.

    event   = msgpack [prev b32 | nil, at_ms, kind text, amount uint, refs [b32, ...], detail b32]
    id      = SHA-256(09 ‖ event)
    detail  = SHA-256(02 ‖ salt b16 ‖ payload), a `Product` or a `Detail` of `protocol.product`
    step    = uvarint n ‖ event[n] ‖ uvarint m ‖ (salt b16 ‖ payload)[m]        m 0: it is withheld

Nothing here is signed. The owner publishes the id of the last event, the head, in an entry of the
ledger, which says: all before it was so by then. Who gets the thing goes on behind that head. So
one log has many owners, and where part of an amount went to somebody, it has branches: each is the
life of a thing of its own, with the same beginning.

    made, registered             a thing begins
    received, split_off          it goes on with somebody else, or in another bottle; where that is
                                 not all there was, it is a new thing from here on
    merged                       more of the same was put to it, which makes it a new thing, too
    used, wasted, recycled,      so much of it is gone
    split, merged_into, handed_on
    opened, measured, repaired, part_in, part_out, lost, found, described       all of it stays
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from enum import StrEnum
from hashlib import sha256
from typing import Annotated, Final

import msgspec
from msgspec import Meta

from passby.protocol.codec import encode, encode_uvarint, read_bytes, read_uvarint
from passby.protocol.entry import HASH_BYTES, SALT_BYTES, payload_hash
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import SigningKey, verify
from passby.protocol.limits import (
    AMOUNT_MAX,
    AT_MS_MAX,
    LIFE_EVENT_MAX,
    LIFE_STEPS_MAX,
    PAYLOAD_MAX,
)
from passby.protocol.product_description import (
    Detail,
    Product,
    Signed,
    decode_detail,
    encode_detail,
)

_SIGNED: Final = b"\x01PL1"
_Hash = Annotated[bytes, Meta(min_length=HASH_BYTES, max_length=HASH_BYTES)]


class Happened(StrEnum):
    """What can happen to a thing."""

    MADE = "made"
    REGISTERED = "registered"
    RECEIVED = "received"
    SPLIT_OFF = "split_off"
    MERGED = "merged"
    USED = "used"
    WASTED = "wasted"
    RECYCLED = "recycled"
    SPLIT = "split"
    MERGED_INTO = "merged_into"
    HANDED_ON = "handed_on"
    OPENED = "opened"
    MEASURED = "measured"
    REPAIRED = "repaired"
    PART_IN = "part_in"
    PART_OUT = "part_out"
    LOST = "lost"
    FOUND = "found"
    DESCRIBED = "described"


BEGINNINGS: Final = frozenset({Happened.MADE, Happened.REGISTERED})
"""Nothing stands before them."""
ONWARD: Final = frozenset({Happened.RECEIVED, Happened.SPLIT_OFF})
"""From here on it is somebody else's, or in another bottle."""
LEAVING: Final = frozenset(
    {
        Happened.USED,
        Happened.WASTED,
        Happened.RECYCLED,
        Happened.SPLIT,
        Happened.MERGED_INTO,
        Happened.HANDED_ON,
    }
)
"""So much of it is gone afterwards."""
DESCRIBING: Final = BEGINNINGS | {Happened.DESCRIBED}
"""Their detail is a `Product`."""


class LifeEvent(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """One thing that happened, as it is linked."""

    prev: _Hash | None
    at_ms: Annotated[int, Meta(ge=0, le=AT_MS_MAX)]
    kind: Happened
    amount: Annotated[int, Meta(ge=0, le=AMOUNT_MAX)]
    refs: Annotated[tuple[_Hash, ...], Meta(max_length=4)]
    detail: _Hash


class LifeStep(msgspec.Struct, frozen=True):
    """An event with its id, and with its words where they are shown."""

    event: LifeEvent
    id: bytes
    salt: bytes | None = None
    payload: bytes | None = None

    @property
    def said(self) -> Product | Detail | None:
        """What is said of it; None where that is withheld."""
        if self.payload is None:
            return None
        if self.event.kind in DESCRIBING:
            return decode_detail(self.payload, Product)
        return decode_detail(self.payload, Detail)

    def withheld(self) -> LifeStep:
        """Return the step without its words."""
        return LifeStep(self.event, self.id)


class Life(msgspec.Struct, frozen=True, kw_only=True):
    """What the steps of a life amount to.

    Attributes:
        thing: its id: of the event with which it began to be a thing of its own.
        head: the id of the last event.
        product: the latest description; None where it is withheld.
        amount: what is there, in the product's unit.
        whole: what there was when it began to be a thing of its own.
        owners: how many have had it, with the one who has it now.
        opened_ms: when it was opened first.
        is_lost: nobody knows where it is.
        came_by: the hand-over that brought it; None where it was made or already there.
        is_mixed: more was put to it since.
        last, last_ms: what happened last, and when.
    """

    thing: bytes
    head: bytes
    product: Product | None
    amount: int
    whole: int
    owners: int = 1
    opened_ms: int | None = None
    is_lost: bool = False
    came_by: bytes | None = None
    is_mixed: bool = False
    last: Happened
    last_ms: int = 0

    @property
    def origin(self) -> bytes | None:
        """The hand-over on which its owner's title rests; None for what began with its owner."""
        return None if self.is_mixed else self.came_by

    @property
    def best_before_ms(self) -> int | None:
        """Until when it is good: as made, or as long as it may be open; None if nobody says."""
        if self.product is None:
            return None
        ends = [self.product.best_before_ms]
        if self.opened_ms is not None and self.product.opened_for_s is not None:
            ends.append(self.opened_ms + self.product.opened_for_s * 1000)
        return min((end for end in ends if end is not None), default=None)


_encode: Final = msgspec.msgpack.Encoder().encode
_decode: Final = msgspec.msgpack.Decoder(LifeEvent).decode


def event_id(event: bytes) -> bytes:
    """Return SHA-256(09 ‖ event)."""
    return sha256(b"\x09" + event).digest()


def next_step(
    prev: bytes | None,
    at_ms: int,
    kind: Happened,
    said: Product | Detail,
    salt: bytes,
    *,
    amount: int = 0,
    refs: Sequence[bytes] = (),
) -> LifeStep:
    """Return a step that follows the event `prev`.

    Args:
        prev: the head of the life; None begins one.
        at_ms: when it happened, Unix milliseconds.
        kind: what happened.
        said: a `Product` for those in DESCRIBING, else a `Detail`.
        salt: 16 random bytes, never used before: they make the id of a new thing its own.
        amount: how much of it this is about, in the product's unit.
        refs: entries and things that this names.
    """
    payload = encode_detail(said)
    event = LifeEvent(prev, at_ms, kind, amount, tuple(refs), payload_hash(salt, payload))
    return LifeStep(event, event_id(_encode(event)), salt, payload)


def encode_steps(steps: Iterable[LifeStep]) -> bytes:
    """Return steps as they are kept and travel, one behind the other."""
    parts: list[bytes] = []
    for step in steps:
        event = _encode(step.event)
        shown = b"" if step.payload is None or step.salt is None else step.salt + step.payload
        parts += (encode_uvarint(len(event)), event, encode_uvarint(len(shown)), shown)
    return b"".join(parts)


def read_steps(data: bytes, most: int = LIFE_STEPS_MAX) -> list[LifeStep]:
    """Return the steps that fill `data`; `live` judges how they follow each other."""
    steps: list[LifeStep] = []
    at = 0
    while at < len(data):
        if len(steps) == most:
            raise RemoteError(Code.TOO_LARGE, f"a life of more than {most} events")
        length, at = read_uvarint(data, at, LIFE_EVENT_MAX)
        raw, at = read_bytes(data, at, length)
        length, at = read_uvarint(data, at, SALT_BYTES + PAYLOAD_MAX)
        shown, at = read_bytes(data, at, length)
        steps.append(_read_step(raw, shown))
    return steps


def _read_step(raw: bytes, shown: bytes) -> LifeStep:
    try:
        event = _decode(raw)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise RemoteError(Code.MALFORMED, f"no event of a life: {error}") from None
    if _encode(event) != raw:
        raise RemoteError(Code.NOT_CANONICAL, "an event with a second encoding")
    if not shown:
        return LifeStep(event, event_id(raw))
    salt, payload = shown[:SALT_BYTES], shown[SALT_BYTES:]
    if not payload or payload_hash(salt, payload) != event.detail:
        raise RemoteError(Code.BAD_PAYLOAD, "words that are not those of the event")
    return LifeStep(event, event_id(raw), salt, payload)


def live(steps: Iterable[LifeStep], life: Life | None = None) -> Life:
    """Return what steps amount to, going on from `life`."""
    for step in steps:
        life = _begun(step) if life is None else _went_on(life, step)
    if life is None:
        raise RemoteError(Code.MALFORMED, "a life without a beginning")
    return life


def _begun(step: LifeStep) -> Life:
    event, said = step.event, step.said
    if event.prev is not None or event.kind not in BEGINNINGS or event.amount < 1:
        raise RemoteError(Code.OUT_OF_ORDER, "a life without a beginning")
    return Life(
        thing=step.id,
        head=step.id,
        product=said if isinstance(said, Product) else None,
        amount=event.amount,
        whole=event.amount,
        last=event.kind,
        last_ms=event.at_ms,
    )


def _went_on(life: Life, step: LifeStep) -> Life:
    event, said = step.event, step.said
    kind, amount = event.kind, life.amount
    if event.prev != life.head or kind in BEGINNINGS:
        raise RemoteError(Code.BAD_LINK, "an event that does not follow the one before")
    # All of it went to somebody: whoever has it now goes on before that, never behind it.
    if amount == 0:
        raise RemoteError(Code.OUT_OF_ORDER, "something happened to what is gone")
    thing, whole = life.thing, life.whole
    if kind in LEAVING or kind in ONWARD:
        if event.amount > amount or (event.amount == 0 and kind is not Happened.USED):
            raise RemoteError(Code.BAD_FIELD, "more was taken than there was, or nothing")
        if kind in LEAVING:
            amount -= event.amount
        elif event.amount < amount:
            thing, whole, amount = step.id, event.amount, event.amount
    elif kind is Happened.MERGED:
        amount += event.amount
        if event.amount < 1 or amount > AMOUNT_MAX:
            raise RemoteError(Code.BAD_FIELD, "more was put to it than can be counted, or nothing")
        # Else whoever has handed some on could seem to hand on more than there ever was.
        thing, whole = step.id, amount
    elif event.amount:
        raise RemoteError(Code.BAD_FIELD, "an amount where all of it stays")
    opened = event.at_ms if kind is Happened.OPENED else None
    # What was mixed is nobody's but the one's who has mixed it: no hand-over has brought so much.
    is_mixed = kind is Happened.MERGED or (life.is_mixed and kind is not Happened.RECEIVED)
    owners = 1 if kind is Happened.MERGED else life.owners + (kind is Happened.RECEIVED)
    return Life(
        thing=thing,
        head=step.id,
        product=said if isinstance(said, Product) else life.product,
        amount=amount,
        whole=whole,
        owners=owners,
        opened_ms=opened if life.opened_ms is None else life.opened_ms,
        is_lost=kind is Happened.LOST or (life.is_lost and kind is not Happened.FOUND),
        came_by=event.refs[0] if kind is Happened.RECEIVED and event.refs else life.came_by,
        is_mixed=is_mixed,
        last=kind,
        last_ms=event.at_ms,
    )


def signed_work(key: SigningKey, thing: bytes, at_ms: int, text: str) -> Signed:
    """Return a stranger's word for what they did to a thing, for its owner to write down.

    Args:
        key: of the device of whoever did it.
        thing: the thing's id.
        at_ms: when, Unix milliseconds; the event must have the same date.
        text: what was done, as the event says it.
    """
    return Signed(key.public, key.sign(_work(thing, at_ms, text)))


def is_signed(detail: Detail, thing: bytes, at_ms: int) -> bool:
    """Tell whether a stranger's word for what was done to a thing is really theirs."""
    signed = detail.signed
    return signed is not None and verify(
        signed.by, signed.signature + _work(thing, at_ms, detail.text or "")
    )


def _work(thing: bytes, at_ms: int, text: str) -> bytes:
    return _SIGNED + encode([thing, at_ms, text])
