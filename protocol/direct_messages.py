"""End-to-end encrypted direct messages between devices, and the mailbox protocol.

Direct messages are not part of the ledger. The sender signs a message and then encrypts it to the
recipient's box key (X25519) as a libsodium sealed box:

    signed   = signature[64] ‖ 0x01 'P' 'T' '1'
               ‖ msgpack [author, to, at_ms, receipt, kind, about, body]
    sealed   = first 8 bytes of the recipient's box key ‖ crypto_box_seal(signed)
    message  = uvarint length ‖ sealed
    response = status u8 ‖ receipt[16]        the receipt only with TAKEN and REFUSED

The signature covers the recipient, so nobody can pass a message off as addressed to another device.
The receipt is a random value that only the sender and the recipient know. A response that contains
it therefore comes from the recipient, whichever node relays it. The author and the kind are inside
the encryption.

See docs/reference/protocol/messaging.md.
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
    """Kind of a direct message, which determines the type of its body.

    `Message.about` is the id of a request, offer or trade for QUOTE, of an offer for BID, SEEK and
    FLOORS, of a trade for PLACE and PAYMENT, and of a trade or listing for SAY (chat).
    """

    QUOTE = 1
    PLACE = 2
    SAY = 3
    BID = 4
    PAYMENT = 5
    SEEK = 6
    FLOORS = 7


class Status(IntEnum):
    """Delivery status with which the recipient responds to a direct message."""

    TAKEN = 0
    """The recipient has stored the message. A duplicate gets the same status."""
    NOT_MINE = 1
    """The message is encrypted to another device's key."""
    NOT_NOW = 2
    """Retry later: the sender is rate limited, or the listing or trade is not synced yet."""
    REFUSED = 3
    """The recipient decrypted the message and rejected it. Retrying will not help."""


Total = Annotated[int, Meta(ge=0, le=AMOUNT_MAX)]
Currency = Annotated[str, Meta(pattern=r"^[A-Z]{3}\Z")]


class Order(msgspec.Struct, frozen=True):
    """Request to run a local API call on another device of the same user."""

    path: Annotated[str, Meta(min_length=1, max_length=200)]
    body: Annotated[bytes, Meta(max_length=ORDER_MAX)]
    """Body of the API request, as JSON."""


class OrderResult(msgspec.Struct, frozen=True):
    """API response to an `Order`, a request that was run on another device of the same user.

    `order` is the id of the message that carried the request, `status` is the HTTP status code, and
    `body` is JSON.
    """

    order: Hash
    status: Annotated[int, Meta(ge=100, le=599)]
    body: Annotated[bytes, Meta(max_length=ORDER_MAX)]


class MessageText(msgspec.Struct, frozen=True, omit_defaults=True):
    """Body of a chat message (SAY) or of a message that gives the meeting place (PLACE).

    Attributes:
        text: human-readable text, required even if other fields are set.
        until_ms: a request to postpone the trade's handover until this time. It takes effect once
            every party has sent the same time.
        refunded_minor: the total that the sender has refunded in this trade so far.
        paid_minor: the sum that the sender claims to have paid in this trade. Only the payee's
            receipt settles the trade.
        order: an API request for another device of the same user.
        outcome: the response to such a request.
        codes: the secret from which the sender derives its handover codes, shared with the same
            user's other devices.
    """

    text: Annotated[str, Meta(min_length=1, max_length=1500)]
    until_ms: Millis | None = None
    order: Order | None = None
    outcome: OrderResult | None = None
    codes: Hash | None = None
    refunded_minor: Total | None = None
    paid_minor: Total | None = None


class Payment(msgspec.Struct, frozen=True, omit_defaults=True):
    """Payment details sent to a buyer: the payee's name, with an IBAN or free-text instructions."""

    name: Annotated[str, Meta(min_length=1, max_length=70)]
    iban: Annotated[str, Meta(pattern=r"^[A-Z]{2}[0-9]{2}[A-Z0-9]{10,30}\Z")] | None = None
    text: Text | None = None


MICRODEGREES: Final = 1_000_000
"""Microdegrees per degree. Coordinates are sent as whole microdegrees (about 11 cm)."""
ExactPlace = tuple[
    Annotated[int, Meta(ge=-90 * MICRODEGREES, le=90 * MICRODEGREES)],
    Annotated[int, Meta(ge=-180 * MICRODEGREES, le=180 * MICRODEGREES)],
]
"""Latitude and longitude in microdegrees."""


class Quote(msgspec.Struct, frozen=True, omit_defaults=True):
    """A seller's price for an amount of an offer, sent in response to a request or a bid.

    The price applies if the recipient proposes a trade by `valid_until_ms`. `at` is the exact
    location of the goods, for a recipient that needs to calculate the cost of travelling there.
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
    """The total price that a buyer would pay for an amount of an offer.

    The seller can respond with a `Quote`.
    """

    amount: Amount
    total_minor: Total
    currency: Currency
    text: Text | None = None


class Seek(msgspec.Struct, frozen=True):
    """A node's bid for a place in the queue for an offer. An amount of 0 withdraws the bid."""

    amount: Total
    total_minor: Total
    currency: Currency


class QueueTotals(msgspec.Struct, frozen=True, omit_defaults=True):
    """State of the queue for an offer, which the seller's node sends to a bidder.

    Attributes:
        held: whether the recipient's bid currently has a place in the queue.
        totals: pairs of an amount and the lowest total price that would win it, by ascending
            amount. Amounts that are not listed cannot be won.
        closes_ms: when bidding closes, in Unix milliseconds.
    """

    held: bool
    totals: Annotated[tuple[tuple[Amount, Total], ...], Meta(max_length=FLOORS_MAX)] = ()
    closes_ms: Millis | None = None


MessageBody: TypeAlias = MessageText | Payment | Quote | Bid | Seek | QueueTotals
_BODY_TYPES: Final[dict[MessageKind, type[MessageBody]]] = {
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
    """A direct message between two devices, decrypted and with a valid signature."""

    author: bytes
    to: bytes
    at_ms: int
    receipt: bytes
    kind: MessageKind
    about: bytes
    body: MessageBody
    raw: bytes
    """The signature followed by the signed bytes."""

    @property
    def id(self) -> bytes:
        """The message id, SHA-256(0x06 ‖ signed bytes). A resent message has the same id."""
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
    """Build and sign a direct message to the device key `to`. The result is not encrypted yet."""
    fields = msgspec.to_builtins(body, builtin_types=(bytes,))
    content = TALK_PREFIX + encode([key.public, to, at_ms, receipt, int(kind), about, fields])
    return parse(key.sign(content) + content)


def parse(raw: bytes) -> Message:
    """Parse a decrypted direct message and verify its signature.

    Raises:
        RemoteError: the message is malformed or its signature is invalid.
    """
    start = SIGNATURE_BYTES + len(TALK_PREFIX)
    if raw[SIGNATURE_BYTES:start] != TALK_PREFIX:
        raise RemoteError(Code.MALFORMED, "not a message")
    match decode(raw[start:], TALK_MAX):
        case [
            bytes(author),
            bytes(to),
            int(at_ms),
            bytes(receipt),
            int(kind_code),
            bytes(about),
            dict(fields),
        ] if (
            len(author) == len(to) == KEY_BYTES
            and len(receipt) == RECEIPT_BYTES
            and len(about) == _ID_BYTES
            and not isinstance(at_ms, bool)
            and not isinstance(kind_code, bool)
            and 0 <= at_ms <= AT_MS_MAX
            and kind_code in set(MessageKind)
        ):
            kind = MessageKind(kind_code)
        case _:
            raise RemoteError(Code.BAD_FIELD, "a message of no known form")
    try:
        body = msgspec.convert(fields, _BODY_TYPES[kind], strict=True)
    except msgspec.ValidationError as error:
        raise RemoteError(Code.BAD_FIELD, f"{kind.name.lower()}: {error}") from None
    if not verify(author, raw):
        raise RemoteError(Code.BAD_SIGNATURE, "a message that its author did not sign")
    return Message(author, to, at_ms, receipt, kind, about, body, raw)


def seal_message(message: Message, box: bytes, entropy: Callable[[int], bytes]) -> bytes:
    """Encrypt `message` to the recipient's box key `box` and return it with a length prefix.

    Raises:
        RemoteError: `box` is not a valid X25519 public key.
    """
    public, secret = crypto_box_seed_keypair(entropy(KEY_BYTES))
    nonce = hashlib.blake2b(public + box, digest_size=24).digest()
    try:
        sealed = public + crypto_box(message.raw, nonce, box, secret)
    except (CryptoError, ValueError, TypeError):
        raise RemoteError(Code.BAD_KEY, "a box key that is none") from None
    framed = box[:KEY_ID_BYTES] + sealed
    return encode_uvarint(len(framed)) + framed


def open_message(framed: bytes, own: BoxKey) -> Message | None:
    """Decrypt and parse a direct message, or return None if the key `own` cannot decrypt it.

    `framed` is the encrypted message without its length prefix.

    Raises:
        RemoteError: decryption succeeded, but the content is not a valid message.
    """
    if framed[:KEY_ID_BYTES] != own.public[:KEY_ID_BYTES]:
        return None
    raw = own.unseal(framed[KEY_ID_BYTES:])
    # Decryption can fail if another key has the same 8-byte id, or the data was corrupted in
    # transit.
    return None if raw is None else parse(raw)


def encode_status(status: Status, receipt: bytes = b"") -> bytes:
    """Encode the response to a direct message, with a length prefix."""
    return encode_uvarint(1 + len(receipt)) + bytes([status]) + receipt


def parse_status(answer: bytes, message: Message) -> Status:
    """Parse the recipient's response to `message` and return the delivery status.

    Raises:
        RemoteError: the response is malformed, or reports TAKEN or REFUSED without the message's
            receipt, which only the real recipient can know.
    """
    if not answer or answer[0] not in set(Status):
        raise RemoteError(Code.MALFORMED, "an answer that is none")
    status = Status(answer[0])
    if status in (Status.TAKEN, Status.REFUSED):
        if answer[1:] != message.receipt:
            raise RemoteError(Code.BAD_FIELD, "a message acknowledged by who cannot read it")
    elif len(answer) > 1:
        raise RemoteError(Code.MALFORMED, "an answer with more behind it")
    return status


# Mailbox protocol: a node (the holder) stores encrypted messages for an offline device (the owner).
#
#     request  = uvarint length ‖ kind u8 ‖ arguments
#     PUT   1    owner b32 ‖ sealed                     deposit an encrypted direct message
#     ASK   2    owner b32 ‖ id b32                     query the status of a message
#     NAMED 3    owner b32 ‖ author b32 ‖ signature b64 ‖ sealed        a signed PUT
#     FETCH 4    owner b32                              collect the owner's messages
#     BACK  5    owner b32 ‖ id b32                     withdraw a message
#     id       = SHA-256(0x07 ‖ owner ‖ sealed)
#     response = uvarint length ‖ status u8 ‖ (receipt b16)[status 0 or 3]
#
# The holder learns the recipient, size and time of each message. It learns the author only if the
# sender signs the request, which a sender does to get its own quota in a mailbox that others have
# filled. Statuses 0 and 3 carry the receipt from inside the encrypted message, which proves that
# they come from the owner.
#
# Computing an id requires the encrypted message, so knowing the id is sufficient authorisation to
# query or withdraw the message.
#
# To fetch messages, a node signs the holder's nonce and both peer ids with the owner's key. The
# signature is thus valid for one stream only.

MAIL_PREFIX: Final = b"\x01PM1"
ID_BYTES: Final = 32
NONCE_BYTES: Final = 32
SEALED_MAX: Final = TALK_MAX + SEAL_BYTES
SEALED_MIN: Final = KEY_ID_BYTES + SEAL_BYTES - KEY_BYTES
REQUEST_MAX: Final = 1 + 2 * KEY_BYTES + SIGNATURE_BYTES + SEALED_MAX
ANSWER_MAX: Final = 1 + RECEIPT_BYTES


class MailStatus(IntEnum):
    """Status with which a mailbox responds to a request. Codes 0, 2 and 3 match `Status`."""

    TAKEN = 0
    """The recipient has fetched and stored the message."""
    NOT_NOW = 2
    """Retry later: the mailbox is full or the sender is rate limited."""
    REFUSED = 3
    """The recipient has fetched and rejected the message."""
    HELD = 4
    """The message is on the mailbox's disk. A duplicate gets the same status."""
    CROWDED = 5
    """The mailbox's quota for anonymous and unvouched senders is used up."""
    NOT_SERVED = 6
    """This node does not run a mailbox for the recipient."""
    UNKNOWN = 7
    """The mailbox has neither this message nor a delivery result for it."""
    TAKEN_BACK = 9
    """The mailbox erased the message on request, before the recipient had acknowledged it."""
    WELCOME = 8
    """The fetching node has authenticated as the mailbox's owner. The stored messages follow."""


_STATUSES_WITH_RECEIPT: Final = frozenset({MailStatus.TAKEN, MailStatus.REFUSED})


@dataclass(frozen=True, slots=True)
class MailPut:
    """Request to store an encrypted message in the mailbox of the device `owner`.

    `author` is the sender's verified device key, or None if the request was anonymous.
    """

    owner: bytes
    sealed: bytes
    author: bytes | None = None


@dataclass(frozen=True, slots=True)
class MailAsk:
    """Request for the delivery status of a message that was deposited in a mailbox."""

    owner: bytes
    id: bytes


@dataclass(frozen=True, slots=True)
class MailBack:
    """Request by the sender to withdraw a message from a mailbox."""

    owner: bytes
    id: bytes


@dataclass(frozen=True, slots=True)
class MailFetch:
    """Request to collect the messages for `owner`. The client must then authenticate."""

    owner: bytes


MailRequest = MailPut | MailAsk | MailBack | MailFetch


def mail_id(owner: bytes, sealed: bytes) -> bytes:
    """Return the id that identifies an encrypted message in the mailbox of `owner`."""
    return hashlib.sha256(b"\x07" + owner + sealed).digest()


def encode_put(owner: bytes, sealed: bytes) -> bytes:
    """Encode a length-prefixed PUT request, which deposits a message in a mailbox anonymously."""
    return _frame_request(1, owner, sealed)


def encode_ask(owner: bytes, message: bytes) -> bytes:
    """Encode a length-prefixed ASK request for the status of the mail with the id `message`."""
    return _frame_request(2, owner, message)


def encode_back(owner: bytes, message: bytes) -> bytes:
    """Encode a length-prefixed BACK request, which withdraws the mail with the id `message`."""
    return _frame_request(5, owner, message)


def encode_named(owner: bytes, sealed: bytes, key: SigningKey, holder: str) -> bytes:
    """Encode a length-prefixed NAMED request, which deposits a message under the sender's key.

    The signature is valid only for this message and for the mailbox with the peer id `holder`.
    """
    signing_input = _named_signing_input(holder, owner, sealed)
    return _frame_request(3, owner, key.public, key.sign(signing_input), sealed)


def encode_fetch(owner: bytes) -> bytes:
    """Encode a length-prefixed FETCH request, which collects the messages for `owner`."""
    return _frame_request(4, owner)


def parse_request(data: bytes, holder: str) -> MailRequest:
    """Parse a mailbox request received by the node with the peer id `holder`.

    Raises:
        RemoteError: the request is malformed, or contains an invalid key or signature.
    """
    kind, owner, rest = data[:1], data[1 : 1 + KEY_BYTES], data[1 + KEY_BYTES :]
    if not is_point(owner):
        raise RemoteError(Code.BAD_KEY, "mail for nobody")
    match kind:
        case b"\x01":
            return MailPut(owner, _check_sealed_size(rest))
        case b"\x02" if len(rest) == ID_BYTES:
            return MailAsk(owner, rest)
        case b"\x03":
            author, signature = rest[:KEY_BYTES], rest[KEY_BYTES : KEY_BYTES + SIGNATURE_BYTES]
            sealed = _check_sealed_size(rest[KEY_BYTES + SIGNATURE_BYTES :])
            if not is_point(author):
                raise RemoteError(Code.BAD_KEY, "mail by nobody")
            if not verify(author, signature + _named_signing_input(holder, owner, sealed)):
                raise RemoteError(Code.BAD_SIGNATURE, "mail in another's name")
            return MailPut(owner, sealed, author)
        case b"\x04" if not rest:
            return MailFetch(owner)
        case b"\x05" if len(rest) == ID_BYTES:
            return MailBack(owner, rest)
        case _:
            raise RemoteError(Code.MALFORMED, "no request to a mailbox")


def _check_sealed_size(sealed: bytes) -> bytes:
    if not SEALED_MIN <= len(sealed) <= SEALED_MAX:
        raise RemoteError(Code.BAD_FIELD, "mail that is no sealed message")
    return sealed


def _named_signing_input(holder: str, owner: bytes, sealed: bytes) -> bytes:
    return MAIL_PREFIX + encode(["put", holder, owner, mail_id(owner, sealed)])


def fetching(nonce: bytes, holder: str, fetcher: str, owner: bytes) -> bytes:
    """Return the challenge that a mailbox's owner signs to fetch its messages.

    It contains the mailbox's nonce and both peer ids, so the signature cannot be replayed on
    another stream.
    """
    return MAIL_PREFIX + encode(["fetch", nonce, holder, fetcher, owner])


def encode_answer(status: MailStatus, receipt: bytes = b"") -> bytes:
    """Encode a mailbox's response, with a length prefix."""
    return encode_uvarint(1 + len(receipt)) + bytes([status]) + receipt


def parse_answer(answer: bytes, receipt: bytes) -> MailStatus:
    """Parse a mailbox's response about the message whose receipt is `receipt`.

    Raises:
        RemoteError: the response is malformed, or reports TAKEN or REFUSED without that receipt.
    """
    if not answer or answer[0] not in set(MailStatus):
        raise RemoteError(Code.MALFORMED, "a mailbox's answer that is none")
    status = MailStatus(answer[0])
    if status in _STATUSES_WITH_RECEIPT:
        if answer[1:] != receipt:
            raise RemoteError(Code.BAD_FIELD, "mail acknowledged by who has not read it")
    elif len(answer) > 1:
        raise RemoteError(Code.MALFORMED, "a mailbox's answer with more behind it")
    return status


def _frame_request(kind: int, *parts: bytes) -> bytes:
    request = bytes([kind]) + b"".join(parts)
    return encode_uvarint(len(request)) + request
