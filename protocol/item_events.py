"""Item histories: the hash-linked log of an item's events, and the state derived from it.

    event   = msgpack [prev b32 | nil, at_ms, kind text, amount uint, refs [b32, ...], detail b32]
    id      = SHA-256(09 ‖ event)
    detail  = SHA-256(02 ‖ salt b16 ‖ payload)        payload: a `Product` or a `Detail`
    step    = uvarint n ‖ event[n] ‖ uvarint m ‖ (salt b16 ‖ payload)[m]        m = 0 if withheld

The log is stored on the owner's node, and its events are not signed. Instead, the owner publishes
the id of the latest event (the head) in a signed ledger entry, which commits to all earlier events.
The next owner continues the log from that head, so one log can span many owners. If only part of a
quantity is passed on, the log branches, and each branch is a separate item with the same early
history.

The kinds of event have these effects:

- made, registered: start the history.
- received, split_off: continue it with a new owner or in another container. Taking only part of the
  quantity creates a new item.
- merged: adds more of the same product, which also creates a new item.
- used, wasted, recycled, split, merged_into, handed_on: reduce the quantity.
- opened, measured, repaired, part_in, part_out, lost, found, described: leave it unchanged.

`protocol.item_event_payloads` defines the payloads. See docs/reference/protocol/items.md.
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
from passby.protocol.item_event_payloads import (
    Detail,
    Product,
    Signed,
    decode_detail,
    encode_detail,
)
from passby.protocol.keys import SigningKey, verify
from passby.protocol.limits import (
    AMOUNT_MAX,
    AT_MS_MAX,
    LIFE_EVENT_MAX,
    LIFE_STEPS_MAX,
    PAYLOAD_MAX,
)

_WORK_PREFIX: Final = b"\x01PL1"
_Hash = Annotated[bytes, Meta(min_length=HASH_BYTES, max_length=HASH_BYTES)]


class ItemEventKind(StrEnum):
    """Kind of an event in an item's history."""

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


BEGINNINGS: Final = frozenset({ItemEventKind.MADE, ItemEventKind.REGISTERED})
"""Event kinds that start an item's history and cannot occur later in it."""
ONWARD: Final = frozenset({ItemEventKind.RECEIVED, ItemEventKind.SPLIT_OFF})
"""Event kinds that continue an item's history with a new owner or in another container."""
LEAVING: Final = frozenset(
    {
        ItemEventKind.USED,
        ItemEventKind.WASTED,
        ItemEventKind.RECYCLED,
        ItemEventKind.SPLIT,
        ItemEventKind.MERGED_INTO,
        ItemEventKind.HANDED_ON,
    }
)
"""Event kinds that reduce an item's quantity by the event's amount."""
DESCRIBING: Final = BEGINNINGS | {ItemEventKind.DESCRIBED}
"""Event kinds whose payload is a `Product` description instead of a `Detail`."""


class ItemEvent(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """One event in an item's hash-linked history, in wire order. `detail` is the payload hash."""

    prev: _Hash | None
    at_ms: Annotated[int, Meta(ge=0, le=AT_MS_MAX)]
    kind: ItemEventKind
    amount: Annotated[int, Meta(ge=0, le=AMOUNT_MAX)]
    refs: Annotated[tuple[_Hash, ...], Meta(max_length=4)]
    detail: _Hash


class LifeStep(msgspec.Struct, frozen=True):
    """An item event together with its id and, unless withheld, its payload and salt."""

    event: ItemEvent
    id: bytes
    salt: bytes | None = None
    payload: bytes | None = None

    @property
    def said(self) -> Product | Detail | None:
        """The event's decoded payload, or None if withheld. Raises RemoteError if it is invalid."""
        if self.payload is None:
            return None
        if self.event.kind in DESCRIBING:
            return decode_detail(self.payload, Product)
        return decode_detail(self.payload, Detail)

    def withheld(self) -> LifeStep:
        """Return a copy of this item event without its payload and salt."""
        return LifeStep(self.event, self.id)


class ItemState(msgspec.Struct, frozen=True, kw_only=True):
    """The current state of an item, computed from the events in its history.

    Attributes:
        thing: the item's id, which is the id of the event that created it as a separate item.
        head: the id of the latest event.
        product: the latest description that is not withheld, or None if there is none.
        amount: the remaining quantity, in the product's unit.
        whole: the quantity when it became a separate item.
        owners: the number of owners, including the current one. A merge resets it to 1.
        opened_ms: when the item was first opened, or None if it is unopened.
        is_lost: whether the item is lost and has not been found since.
        came_by: the id of the handover entry that last delivered the item, or None if it was made
            or registered by its owner.
        is_mixed: whether more was merged into the item since it was last received.
        last, last_ms: the kind and time of the latest event.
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
    last: ItemEventKind
    last_ms: int = 0

    @property
    def origin(self) -> bytes | None:
        """The id of the handover entry that proves the current owner's title to the item.

        None if the owner made or registered the item, or has merged more into it.
        """
        return None if self.is_mixed else self.came_by

    @property
    def best_before_ms(self) -> int | None:
        """The item's effective best-before time, or None if it is unknown.

        This is the earlier of the product's best-before date and the end of its shelf life after
        opening.
        """
        if self.product is None:
            return None
        ends = [self.product.best_before_ms]
        if self.opened_ms is not None and self.product.opened_for_s is not None:
            ends.append(self.opened_ms + self.product.opened_for_s * 1000)
        return min((end for end in ends if end is not None), default=None)


_encode: Final = msgspec.msgpack.Encoder().encode
_decode: Final = msgspec.msgpack.Decoder(ItemEvent).decode


def event_id(event: bytes) -> bytes:
    """Return the id of an encoded item event, SHA-256(09 ‖ event)."""
    return sha256(b"\x09" + event).digest()


def next_step(
    prev: bytes | None,
    at_ms: int,
    kind: ItemEventKind,
    said: Product | Detail,
    salt: bytes,
    *,
    amount: int = 0,
    refs: Sequence[bytes] = (),
) -> LifeStep:
    """Create the next event in an item's history, together with its payload.

    Args:
        prev: the id of the latest event, or None to start a new history.
        at_ms: the time of the event, in Unix milliseconds.
        kind: the kind of event.
        said: the payload, a `Product` for the kinds in DESCRIBING and a `Detail` otherwise.
        salt: 16 fresh random bytes, which also make the id of a new item unique.
        amount: the quantity affected, in the product's unit.
        refs: the ids of related ledger entries and items.
    """
    payload = encode_detail(said)
    event = ItemEvent(prev, at_ms, kind, amount, tuple(refs), payload_hash(salt, payload))
    return LifeStep(event, event_id(_encode(event)), salt, payload)


def encode_steps(steps: Iterable[LifeStep]) -> bytes:
    """Encode item events with their payloads, in the format used for storage and transfer."""
    parts: list[bytes] = []
    for step in steps:
        event = _encode(step.event)
        salted_payload = (
            b"" if step.payload is None or step.salt is None else step.salt + step.payload
        )
        parts += (
            encode_uvarint(len(event)),
            event,
            encode_uvarint(len(salted_payload)),
            salted_payload,
        )
    return b"".join(parts)


def read_steps(data: bytes, most: int = LIFE_STEPS_MAX) -> list[LifeStep]:
    """Parse `data` as at most `most` item events, checking each payload against its hash.

    Does not check the links between events. `replay_item_events` does that.

    Raises:
        RemoteError: an event is invalid or truncated, or there are too many.
    """
    steps: list[LifeStep] = []
    offset = 0
    while offset < len(data):
        if len(steps) == most:
            raise RemoteError(Code.TOO_LARGE, f"item history has more than {most} events")
        length, offset = read_uvarint(data, offset, LIFE_EVENT_MAX)
        raw, offset = read_bytes(data, offset, length)
        length, offset = read_uvarint(data, offset, SALT_BYTES + PAYLOAD_MAX)
        salted_payload, offset = read_bytes(data, offset, length)
        steps.append(_read_step(raw, salted_payload))
    return steps


def _read_step(raw: bytes, salted_payload: bytes) -> LifeStep:
    try:
        event = _decode(raw)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise RemoteError(Code.MALFORMED, f"invalid item event: {error}") from None
    if _encode(event) != raw:
        raise RemoteError(Code.NOT_CANONICAL, "event is not canonically encoded")
    if not salted_payload:
        return LifeStep(event, event_id(raw))
    salt, payload = salted_payload[:SALT_BYTES], salted_payload[SALT_BYTES:]
    if not payload or payload_hash(salt, payload) != event.detail:
        raise RemoteError(Code.BAD_PAYLOAD, "payload does not match the event")
    return LifeStep(event, event_id(raw), salt, payload)


def replay_item_events(steps: Iterable[LifeStep], life: ItemState | None = None) -> ItemState:
    """Replay item events and return the item's state, starting from `life` if it is given.

    Raises:
        RemoteError: the history has no valid first event, a link is broken, or an amount is
            impossible.
    """
    for step in steps:
        life = _begun(step) if life is None else _apply_event(life, step)
    if life is None:
        raise RemoteError(Code.MALFORMED, "a life without a beginning")
    return life


def _begun(step: LifeStep) -> ItemState:
    event, payload = step.event, step.said
    if event.prev is not None or event.kind not in BEGINNINGS or event.amount < 1:
        raise RemoteError(Code.OUT_OF_ORDER, "a life without a beginning")
    return ItemState(
        thing=step.id,
        head=step.id,
        product=payload if isinstance(payload, Product) else None,
        amount=event.amount,
        whole=event.amount,
        last=event.kind,
        last_ms=event.at_ms,
    )


def _apply_event(life: ItemState, step: LifeStep) -> ItemState:
    event, payload = step.event, step.said
    kind, amount = event.kind, life.amount
    if event.prev != life.head or kind in BEGINNINGS:
        raise RemoteError(Code.BAD_LINK, "an event that does not follow the one before")
    # Nothing is left. A new owner continues from the event before the transfer, never after it.
    if amount == 0:
        raise RemoteError(Code.OUT_OF_ORDER, "event after the end of the item's history")
    item_id, initial_amount = life.thing, life.whole
    if kind in LEAVING or kind in ONWARD:
        if event.amount > amount or (event.amount == 0 and kind is not ItemEventKind.USED):
            raise RemoteError(Code.BAD_FIELD, "amount removed is zero or exceeds the amount left")
        if kind in LEAVING:
            amount -= event.amount
        elif event.amount < amount:
            item_id, initial_amount, amount = step.id, event.amount, event.amount
    elif kind is ItemEventKind.MERGED:
        amount += event.amount
        if event.amount < 1 or amount > AMOUNT_MAX:
            raise RemoteError(Code.BAD_FIELD, "amount added is zero or too large")
        # A merge creates a new item. Otherwise an owner who had already passed some on could appear
        # to pass on more than ever existed.
        item_id, initial_amount = step.id, amount
    elif event.amount:
        raise RemoteError(Code.BAD_FIELD, "unexpected amount in an event that changes no quantity")
    opened_ms = event.at_ms if kind is ItemEventKind.OPENED else None
    # A mixture starts over with its current owner, because no handover delivered that quantity.
    is_mixed = kind is ItemEventKind.MERGED or (
        life.is_mixed and kind is not ItemEventKind.RECEIVED
    )
    owners = 1 if kind is ItemEventKind.MERGED else life.owners + (kind is ItemEventKind.RECEIVED)
    return ItemState(
        thing=item_id,
        head=step.id,
        product=payload if isinstance(payload, Product) else life.product,
        amount=amount,
        whole=initial_amount,
        owners=owners,
        opened_ms=opened_ms if life.opened_ms is None else life.opened_ms,
        is_lost=kind is ItemEventKind.LOST or (life.is_lost and kind is not ItemEventKind.FOUND),
        came_by=event.refs[0] if kind is ItemEventKind.RECEIVED and event.refs else life.came_by,
        is_mixed=is_mixed,
        last=kind,
        last_ms=event.at_ms,
    )


def signed_work(key: SigningKey, thing: bytes, at_ms: int, text: str) -> Signed:
    """Sign a third party's attestation of work on an item, such as a repair.

    The owner records the result in the item's history.

    Args:
        key: the device key of the person who did the work.
        thing: the item's id.
        at_ms: the time of the work in Unix milliseconds, which must equal the event's time.
        text: a description of the work, which must equal the event's text.
    """
    return Signed(key.public, key.sign(_work_signing_input(thing, at_ms, text)))


def is_signed(detail: Detail, thing: bytes, at_ms: int) -> bool:
    """Return whether `detail` has a valid third-party signature for this item and time."""
    signed = detail.signed
    return signed is not None and verify(
        signed.by, signed.signature + _work_signing_input(thing, at_ms, detail.text or "")
    )


def _work_signing_input(item_id: bytes, at_ms: int, text: str) -> bytes:
    return _WORK_PREFIX + encode([item_id, at_ms, text])
