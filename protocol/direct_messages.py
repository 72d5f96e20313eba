"""Talk: what two devices say to each other beside the ledger, signed, then sealed to one of them.

    signed  = signature[64] ‖ 0x01 'P' 'T' '1' ‖ msgpack [author, to, at_ms, receipt, kind, about,
              body]
    sealed  = first 8 bytes of the reader's box key ‖ crypto_box_seal(signed)
    message = uvarint length ‖ sealed
    answer  = status u8 ‖ receipt[16] where the reader has opened it

The reader is named within the signature, so that nobody can pass a message on as meant for
another. The receipt is drawn for one message and known only to who opens it: an answer that
names it comes from the reader, whoever carries it. Neither author nor kind is seen outside.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from dataclasses import dataclass
from enum import IntEnum
from typing import Annotated, Final, TypeAlias

import msgspec
from msgspec import Meta
from nacl.bindings import crypto_box, crypto_box_seed_keypair
from nacl.exceptions import CryptoError

from passby.protocol.codec import decode, encode, encode_uvarint
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES, SigningKey, is_point, verify
from passby.protocol.limits import AMOUNT_MAX, AT_MS_MAX, FLOORS_MAX, ORDER_MAX, TALK_MAX
from passby.protocol.payloads import Amount, Hash, Millis, Text, Window
from passby.protocol.sealed_box import KEY_ID_BYTES, SEAL_BYTES, BoxKey

TALK_PREFIX: Final = b"\x01PT1"
RECEIPT_BYTES: Final = 16
_ID_BYTES: Final = 32


class MessageKind(IntEnum):
    """What a message is about: a request or a lot (QUOTE), a lot (BID, SEEK, FLOORS), a trade."""

    QUOTE = 1
    PLACE = 2
    SAY = 3
    BID = 4
    PAYMENT = 5
    SEEK = 6
    FLOORS = 7


class Status(IntEnum):
    """What becomes of a message."""

    TAKEN = 0
    """Stored for the person; again is the same."""
    NOT_MINE = 1
    """Sealed to somebody else."""
    NOT_NOW = 2
    """To be said again later: too many, or what it is about has not arrived."""
    REFUSED = 3
    """Read, and not wanted: it will not help to say it again."""


Total = Annotated[int, Meta(ge=0, le=AMOUNT_MAX)]
Currency = Annotated[str, Meta(pattern=r"^[A-Z]{3}\Z")]


class Order(msgspec.Struct, frozen=True):
    """What one device has another of the same person do: a request to its local API."""

    path: Annotated[str, Meta(min_length=1, max_length=200)]
    body: Annotated[bytes, Meta(max_length=ORDER_MAX)]
    """JSON."""


class OrderResult(msgspec.Struct, frozen=True):
    """What came of the order that a message brought: the API's answer, JSON."""

    order: Hash
    status: Annotated[int, Meta(ge=100, le=599)]
    body: Annotated[bytes, Meta(max_length=ORDER_MAX)]


class MessageText(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a person says; of a PLACE, where to come.

    Attributes:
        text: words for people, whatever else is said.
        until_ms: asks, about a trade, for another day: the hand-over is put off until then once
            every party has said the same.
        refunded_minor: tells, about a trade, how much of what was paid its author has given back,
            in all.
        paid_minor: tells, about a trade, how much its author has paid. It settles nothing: only
            the receipt of whoever gets the money does.
        order: between devices of one person.
        outcome: the answer to it.
        codes: the secret from which the sender's hand-over codes are made, for its person's other
            devices.
    """

    text: Annotated[str, Meta(min_length=1, max_length=1500)]
    until_ms: Millis | None = None
    order: Order | None = None
    outcome: OrderResult | None = None
    codes: Hash | None = None
    refunded_minor: Total | None = None
    paid_minor: Total | None = None


class Payment(msgspec.Struct, frozen=True, omit_defaults=True):
    """How to pay: an account, or words."""

    name: Annotated[str, Meta(min_length=1, max_length=70)]
    iban: Annotated[str, Meta(pattern=r"^[A-Z]{2}[0-9]{2}[A-Z0-9]{10,30}\Z")] | None = None
    text: Text | None = None


MICRODEGREES: Final = 1_000_000
"""In one degree: coordinates are whole numbers of them, some 11 cm."""
ExactPlace = tuple[
    Annotated[int, Meta(ge=-90 * MICRODEGREES, le=90 * MICRODEGREES)],
    Annotated[int, Meta(ge=-180 * MICRODEGREES, le=180 * MICRODEGREES)],
]
"""Latitude and longitude in microdegrees."""


class Quote(msgspec.Struct, frozen=True, omit_defaults=True):
    """A lister's answer to a request or bid: so much of a lot for so much, if proposed in time.

    `at` is the exact place of the lot, for a reader who has to know what the way there costs.
    """

    lot: Hash
    amount: Amount
    total_minor: Total
    currency: Currency
    valid_until_ms: Millis
    window: Window | None = None
    text: Text | None = None
    at: ExactPlace | None = None


class Bid(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a taker would give for so much of a lot; a quote answers it."""

    amount: Amount
    total_minor: Total
    currency: Currency
    text: Text | None = None


class Seek(msgspec.Struct, frozen=True):
    """A node's bid for a place in a lot's queue; of amount 0, that it wants none any more."""

    amount: Total
    total_minor: Total
    currency: Currency


class QueueTotals(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a queue answers: whether the bid holds a place, and what each amount takes now.

    Attributes:
        held: whether it does.
        totals: amounts and the totals that would have a place, in ascending order of amounts;
            others are not had.
        closes_ms: until when bids are collected.
    """

    held: bool
    totals: Annotated[tuple[tuple[Amount, Total], ...], Meta(max_length=FLOORS_MAX)] = ()
    closes_ms: Millis | None = None


MessageBody: TypeAlias = MessageText | Payment | Quote | Bid | Seek | QueueTotals
_BODIES: Final[dict[MessageKind, type[MessageBody]]] = {
    MessageKind.QUOTE: Quote,
    MessageKind.PLACE: MessageText,
    MessageKind.SAY: MessageText,
    MessageKind.BID: Bid,
    MessageKind.PAYMENT: Payment,
    MessageKind.SEEK: Seek,
    MessageKind.FLOORS: QueueTotals,
}


@dataclass(frozen=True, slots=True)
class Message:
    """One message, its signature verified or made."""

    author: bytes
    to: bytes
    at_ms: int
    receipt: bytes
    kind: MessageKind
    about: bytes
    body: MessageBody
    raw: bytes
    """As it was signed."""

    @property
    def id(self) -> bytes:
        """SHA-256(0x06 ‖ what is signed): a message said again is the same."""
        return hashlib.sha256(b"\x06" + self.raw[SIGNATURE_BYTES:]).digest()


def compose(
    key: SigningKey,
    to: bytes,
    at_ms: int,
    receipt: bytes,
    kind: MessageKind,
    about: bytes,
    body: MessageBody,
) -> Message:
    """Sign a message to the device `to`."""
    plain = msgspec.to_builtins(body, builtin_types=(bytes,))
    said = TALK_PREFIX + encode([key.public, to, at_ms, receipt, int(kind), about, plain])
    return parse(key.sign(said) + said)


def parse(raw: bytes) -> Message:
    """Return the message in `raw`, whose signature holds."""
    start = SIGNATURE_BYTES + len(TALK_PREFIX)
    if raw[SIGNATURE_BYTES:start] != TALK_PREFIX:
        raise RemoteError(Code.MALFORMED, "not a message")
    match decode(raw[start:], TALK_MAX):
        case [
            bytes(author),
            bytes(to),
            int(at_ms),
            bytes(receipt),
            int(number),
            bytes(about),
            dict(plain),
        ] if (
            len(author) == len(to) == KEY_BYTES
            and len(receipt) == RECEIPT_BYTES
            and len(about) == _ID_BYTES
            and not isinstance(at_ms, bool)
            and not isinstance(number, bool)
            and 0 <= at_ms <= AT_MS_MAX
            and number in set(MessageKind)
        ):
            kind = MessageKind(number)
        case _:
            raise RemoteError(Code.BAD_FIELD, "a message of no known form")
    try:
        body = msgspec.convert(plain, _BODIES[kind], strict=True)
    except msgspec.ValidationError as error:
        raise RemoteError(Code.BAD_FIELD, f"{kind.name.lower()}: {error}") from None
    if not verify(author, raw):
        raise RemoteError(Code.BAD_SIGNATURE, "a message that its author did not sign")
    return Message(author, to, at_ms, receipt, kind, about, body, raw)


def seal_message(message: Message, box: bytes, entropy: Callable[[int], bytes]) -> bytes:
    """Return the message as it travels, its length before it, sealed to the box key `box`."""
    public, secret = crypto_box_seed_keypair(entropy(KEY_BYTES))
    nonce = hashlib.blake2b(public + box, digest_size=24).digest()
    try:
        sealed = public + crypto_box(message.raw, nonce, box, secret)
    except (CryptoError, ValueError, TypeError):
        raise RemoteError(Code.BAD_KEY, "a box key that is none") from None
    framed = box[:KEY_ID_BYTES] + sealed
    return encode_uvarint(len(framed)) + framed


def open_message(framed: bytes, own: BoxKey) -> Message | None:
    """Return the message in a frame, None where it is sealed to somebody else.

    Raises:
        RemoteError: sealed to this key, and no message.
    """
    if framed[:KEY_ID_BYTES] != own.public[:KEY_ID_BYTES]:
        return None
    raw = own.unseal(framed[KEY_ID_BYTES:])
    # Eight bytes may be another's, too; or somebody has garbled it on its way.
    return None if raw is None else parse(raw)


def encode_status(status: Status, receipt: bytes = b"") -> bytes:
    """Return an answer with its length before it."""
    return encode_uvarint(1 + len(receipt)) + bytes([status]) + receipt


def parse_status(answer: bytes, message: Message) -> Status:
    """Return what became of `message`; only who opened it can say that it was taken or refused."""
    if not answer or answer[0] not in set(Status):
        raise RemoteError(Code.MALFORMED, "an answer that is none")
    status = Status(answer[0])
    if status in (Status.TAKEN, Status.REFUSED):
        if answer[1:] != message.receipt:
            raise RemoteError(Code.BAD_FIELD, "a message acknowledged by who cannot read it")
    elif len(answer) > 1:
        raise RemoteError(Code.MALFORMED, "an answer with more behind it")
    return status


# Mail: sealed messages left with a node that holds them for a device that is away.
#
#     request  = uvarint length ‖ kind u8 ‖ what follows
#     PUT   1    owner b32 ‖ sealed                     a message of `talk`, as it would travel
#     ASK   2    owner b32 ‖ id b32                     what became of it
#     NAMED 3    owner b32 ‖ author b32 ‖ signature b64 ‖ sealed
#     FETCH 4    owner b32
#     BACK  5    owner b32 ‖ id b32                     do not hold it any more
#     id       = SHA-256(0x07 ‖ owner ‖ sealed)
#     answer   = uvarint length ‖ status u8 ‖ (receipt b16)[status 0 or 3]
#
# The holder learns to whom, how big and when; by whose hand only where the sender signs, to get a
# room of its own in a box that others have filled. Its answers 0 and 3 carry the receipt that
# only who has opened the message knows, so they are the owner's, passed on.
#
# Only who has the message can name its id, so whoever does may ask what became of it, and take it
# back.
#
# Who fetches proves the owner's key, by a signature over what only this stream has: the holder's
# nonce, and who both ends are.

MAIL_PREFIX: Final = b"\x01PM1"
ID_BYTES: Final = 32
NONCE_BYTES: Final = 32
SEALED_MAX: Final = TALK_MAX + SEAL_BYTES
SEALED_MIN: Final = KEY_ID_BYTES + SEAL_BYTES - KEY_BYTES
REQUEST_MAX: Final = 1 + 2 * KEY_BYTES + SIGNATURE_BYTES + SEALED_MAX
ANSWER_MAX: Final = 1 + RECEIPT_BYTES


class MailStatus(IntEnum):
    """What becomes of a message that was left; 0 to 3 as `talk.Status`."""

    TAKEN = 0
    """Fetched, and kept by whom it is for."""
    NOT_NOW = 2
    """No room, or too much at once: to be tried again later."""
    REFUSED = 3
    """Fetched, and not wanted."""
    HELD = 4
    """It is on the holder's disk; again is the same."""
    CROWDED = 5
    """No room for who does not say who they are."""
    NOT_SERVED = 6
    """Nothing is held here for this device."""
    UNKNOWN = 7
    """No such message is held, and no answer to it."""
    TAKEN_BACK = 9
    """It was held, and is erased; its owner has not said that it had it."""
    WELCOME = 8
    """Who fetches is who it says; what is held follows."""


_RECEIPTED: Final = frozenset({MailStatus.TAKEN, MailStatus.REFUSED})


@dataclass(frozen=True, slots=True)
class MailPut:
    """A message to be held; `author` where the sender has proven who it is."""

    owner: bytes
    sealed: bytes
    author: bytes | None = None


@dataclass(frozen=True, slots=True)
class MailAsk:
    """What became of a message?"""

    owner: bytes
    id: bytes


@dataclass(frozen=True, slots=True)
class MailBack:
    """A message that its sender wants back."""

    owner: bytes
    id: bytes


@dataclass(frozen=True, slots=True)
class MailFetch:
    """Somebody says to be this owner, and will have to prove it."""

    owner: bytes


MailRequest = MailPut | MailAsk | MailBack | MailFetch


def mail_id(owner: bytes, sealed: bytes) -> bytes:
    """Return by what a message that was left is known."""
    return hashlib.sha256(b"\x07" + owner + sealed).digest()


def encode_put(owner: bytes, sealed: bytes) -> bytes:
    """Return a PUT, its length before it."""
    return _framed(1, owner, sealed)


def encode_ask(owner: bytes, message: bytes) -> bytes:
    """Return an ASK, its length before it."""
    return _framed(2, owner, message)


def encode_back(owner: bytes, message: bytes) -> bytes:
    """Return a BACK, its length before it."""
    return _framed(5, owner, message)


def encode_named(owner: bytes, sealed: bytes, key: SigningKey, holder: str) -> bytes:
    """Return a NAMED, signed for this holder and this message, its length before it."""
    said = _naming(holder, owner, sealed)
    return _framed(3, owner, key.public, key.sign(said), sealed)


def encode_fetch(owner: bytes) -> bytes:
    """Return a FETCH, its length before it."""
    return _framed(4, owner)


def parse_request(data: bytes, holder: str) -> MailRequest:
    """Return a request as the node with the peer id `holder` reads it."""
    kind, owner, rest = data[:1], data[1 : 1 + KEY_BYTES], data[1 + KEY_BYTES :]
    if not is_point(owner):
        raise RemoteError(Code.BAD_KEY, "mail for nobody")
    match kind:
        case b"\x01":
            return MailPut(owner, _checked(rest))
        case b"\x02" if len(rest) == ID_BYTES:
            return MailAsk(owner, rest)
        case b"\x03":
            author, signature = rest[:KEY_BYTES], rest[KEY_BYTES : KEY_BYTES + SIGNATURE_BYTES]
            sealed = _checked(rest[KEY_BYTES + SIGNATURE_BYTES :])
            if not is_point(author):
                raise RemoteError(Code.BAD_KEY, "mail by nobody")
            if not verify(author, signature + _naming(holder, owner, sealed)):
                raise RemoteError(Code.BAD_SIGNATURE, "mail in another's name")
            return MailPut(owner, sealed, author)
        case b"\x04" if not rest:
            return MailFetch(owner)
        case b"\x05" if len(rest) == ID_BYTES:
            return MailBack(owner, rest)
        case _:
            raise RemoteError(Code.MALFORMED, "no request to a mailbox")


def _checked(sealed: bytes) -> bytes:
    if not SEALED_MIN <= len(sealed) <= SEALED_MAX:
        raise RemoteError(Code.BAD_FIELD, "mail that is no sealed message")
    return sealed


def _naming(holder: str, owner: bytes, sealed: bytes) -> bytes:
    return MAIL_PREFIX + encode(["put", holder, owner, mail_id(owner, sealed)])


def fetching(nonce: bytes, holder: str, fetcher: str, owner: bytes) -> bytes:
    """Return what an owner signs to fetch its mail over one stream between two peers."""
    return MAIL_PREFIX + encode(["fetch", nonce, holder, fetcher, owner])


def encode_answer(status: MailStatus, receipt: bytes = b"") -> bytes:
    """Return an answer, its length before it."""
    return encode_uvarint(1 + len(receipt)) + bytes([status]) + receipt


def parse_answer(answer: bytes, receipt: bytes) -> MailStatus:
    """Return what a holder says of a message with this receipt."""
    if not answer or answer[0] not in set(MailStatus):
        raise RemoteError(Code.MALFORMED, "a mailbox's answer that is none")
    status = MailStatus(answer[0])
    if status in _RECEIPTED:
        if answer[1:] != receipt:
            raise RemoteError(Code.BAD_FIELD, "mail acknowledged by who has not read it")
    elif len(answer) > 1:
        raise RemoteError(Code.MALFORMED, "a mailbox's answer with more behind it")
    return status


def _framed(kind: int, *parts: bytes) -> bytes:
    said = bytes([kind]) + b"".join(parts)
    return encode_uvarint(len(said)) + said
