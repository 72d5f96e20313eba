"""Maker notices: announcements, such as recalls, from a manufacturer to unknown owners.

A notice is an entry of type MAKER_NOTICE whose payload describes the affected items. Every node
stores all notices, so storing one does not reveal that the user owns such an item. Each notice is
validated on its own, without the rest of its author's chain.

The module also defines the messages that distribute notices and carry owners' answers. See
docs/reference/protocol/maker-notices.md.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from enum import IntEnum, StrEnum
from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta

from passby.protocol.codec import Value, decode, encode
from passby.protocol.entry import ENTRY_MAX, Record, encode_record, parse_entry, read_record
from passby.protocol.entry_types import EntryType, check_form, check_record, check_signature
from passby.protocol.errors import Code, RemoteError
from passby.protocol.item_event_payloads import Key, Product
from passby.protocol.keys import (
    KEY_BYTES,
    SIGNATURE_BYTES,
    STATEMENT_MAX,
    Certificate,
    SigningKey,
    certificate_commitment,
    verify,
)
from passby.protocol.limits import (
    AMOUNT_MAX,
    COUNT_HOMES_MAX,
    COUNT_NOISE_MAX,
    FUTURE_MAX_S,
    MAKER_NOTICE_LASTS_MAX_S,
    MAKER_NOTICE_MAX,
    MAKERS_DEVICES_MAX,
    NOTICE_SHORT_ID,
    NOTICE_WORDS_MAX,
    NOTICES_ANSWER_MAX,
    NOTICES_ASKED_MAX,
    PAYLOAD_MAX,
)
from passby.protocol.payloads import Amount, Gtin, Hash, Link, Millis, Salt, Text, Title, Word
from passby.protocol.sealed_box import SEAL_BYTES, BoxKey, seal_bytes
from passby.protocol.units import Unit

# Ranges of consecutive serial numbers, such as `A0001` to `A9999`.
#
# Both ends have the same prefix followed by a counter. The first sets the minimum number of digits,
# so `A0001` to `A9999` has 9,999 members and `B9` to `B11` has three.

_SERIAL_PATTERN: Final = re.compile(r"(.*?)([0-9]{1,18})\Z", re.DOTALL)
"""Splits a serial number into its prefix and a counter of up to 18 digits.

That is below 2**60, and more than any production run needs.
"""


class SerialRange:
    """An inclusive range of serial numbers that share a prefix, such as `A0001` to `A9999`.

    Raises:
        ValueError: the prefixes differ, an end has no trailing digits, or `last` is below `first`.
    """

    __slots__ = ("_digits", "_from", "_to", "_word")

    def __init__(self, first: str, last: str) -> None:
        start, end = _SERIAL_PATTERN.fullmatch(first), _SERIAL_PATTERN.fullmatch(last)
        if start is None or end is None or start[1] != end[1] or int(start[2]) > int(end[2]):
            raise ValueError(f"{first!r} to {last!r} is not a range of serial numbers")
        self._word, self._digits = start[1], len(start[2])
        self._from, self._to = int(start[2]), int(end[2])

    @property
    def count(self) -> int:
        return self._to - self._from + 1

    def __contains__(self, serial: object) -> bool:
        parts = _SERIAL_PATTERN.fullmatch(serial) if isinstance(serial, str) else None
        if parts is None or parts[1] != self._word:
            return False
        number = int(parts[2])
        return self._from <= number <= self._to and self._format(number) == serial

    def __iter__(self) -> Iterator[str]:
        return map(self._format, range(self._from, self._to + 1))

    def _format(self, number: int) -> str:
        return f"{self._word}{number:0{self._digits}}"


class NoticeKind(StrEnum):
    """Type of a manufacturer's notice, such as a recall, in descending order of urgency."""

    RECALL = "recall"
    TAKE_BACK = "take_back"
    PART = "part"
    SOFTWARE = "software"
    MANUAL = "manual"


class MakersDevice(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """Proof that another device belongs to the same maker as the author of a notice.

    The notice then also applies to items that name this device as their maker.

    Attributes:
        genesis: the device's first entry, without its payload.
        salt, certificate: the values that the genesis entry commits to.
    """

    genesis: Annotated[bytes, Meta(max_length=ENTRY_MAX)]
    salt: Salt
    certificate: Annotated[bytes, Meta(max_length=STATEMENT_MAX)]


MILE_KM: Final = 1.609344
"""Kilometres in one international mile."""


class RefillInterval(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """When a refill is due. Exactly one of `km`, `days` and `percent` is set.

    Attributes:
        km: after this distance on a vehicle's odometer.
        days: after this many days.
        percent: when no more than this share of one package is left.
        miles: the same distance as `km`, if the maker gave it in miles.
    """

    km: Annotated[int, Meta(ge=1, le=1_000_000)] | None = None
    days: Annotated[int, Meta(ge=1, le=3660)] | None = None
    percent: Annotated[int, Meta(ge=1, le=99)] | None = None
    miles: Annotated[int, Meta(ge=1, le=1_000_000)] | None = None

    def __post_init__(self) -> None:
        """Raise ValueError for an invalid interval, which msgspec reports as a validation error."""
        if [self.km, self.days, self.percent].count(None) != 2:
            raise ValueError("an interval needs exactly one of km, days and percent")
        if self.miles is not None and round(self.miles * MILE_KM) != self.km:
            raise ValueError("miles and km are different distances")


class RefillTerms(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """A maker's offer to supply refills.

    Attributes:
        name, gtin: the refill product, which may differ from the item that it refills.
        amount, unit: the quantity of one refill.
        price_minor, currency: the price of one refill when the notice was published.
        interval: when a refill is due.
        lot: the original id of the maker's listing, through which refills are ordered.
    """

    name: Title
    amount: Amount
    unit: Unit
    price_minor: Annotated[int, Meta(ge=0, le=AMOUNT_MAX)]
    currency: Annotated[str, Meta(pattern=r"^[A-Z]{3}\Z")]
    interval: RefillInterval
    lot: Hash
    gtin: Gtin | None = None


class MakerNotice(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """Payload of a maker notice: the message, and filters that select the affected items.

    Attributes:
        kind: the subject, such as a recall.
        maker: the maker's name, as given by the maker.
        text: the message to owners.
        gtin, batch: the affected product and batch. None matches all of this maker's items.
        serials: the first and last affected serial number.
        made_ms: the start and end of the affected production period.
        opened: whether only opened items are affected.
        older_than_s: only items made at least this many seconds ago are affected.
        link: the URL of the maker's page about the notice.
        box: the X25519 key to which owners encrypt answers, or None if the maker accepts none.
        certificate: the author's device certificate, needed only with `devices`.
        devices: the maker's other devices, including lost ones, whose items are also affected.
        refill: the terms of a refill offer. Such a notice has the kind `PART` and repeats the terms
            in the first line of `text`, because older nodes reject unknown kinds but ignore unknown
            fields.
    """

    kind: NoticeKind
    maker: Title
    text: Text
    gtin: Gtin | None = None
    batch: Word | None = None
    serials: tuple[Word, Word] | None = None
    made_ms: tuple[Millis, Millis] | None = None
    opened: bool = False
    older_than_s: Annotated[int, Meta(ge=1, le=10**10)] | None = None
    link: Link | None = None
    box: Key | None = None
    certificate: Annotated[bytes, Meta(max_length=STATEMENT_MAX)] | None = None
    devices: Annotated[tuple[MakersDevice, ...], Meta(max_length=MAKERS_DEVICES_MAX)] = ()
    refill: RefillTerms | None = None


class SignedNotice(msgspec.Struct, frozen=True):
    """A maker notice parsed from its ledger record.

    Attributes:
        id: the entry's id.
        author: the device key that signed the notice.
        makers: the keys of that device and of the maker's other proven devices. An item may name
            any of them as its maker.
        at_ms, until_ms: the start and end of the validity period.
        replaces: the ids of this maker's earlier notices that it supersedes.
        said: the decoded payload.
        raw: the record's wire bytes.
    """

    id: bytes
    author: bytes
    makers: frozenset[bytes]
    at_ms: int
    until_ms: int
    replaces: tuple[bytes, ...]
    said: MakerNotice
    raw: bytes


class NoticeFit(StrEnum):
    """Result of matching a maker notice against an item."""

    SURE = "sure"
    MAYBE = "maybe"
    """No filter of the notice excludes the item, but the item lacks a value that one needs."""
    NO = "no"


def encode_maker_notice(said: MakerNotice) -> bytes:
    """Encode a maker notice's payload as canonical msgpack, omitting default values.

    Raises:
        ValueError: a text is not NFC, or the range of serial numbers is invalid.
    """
    if said.serials is not None:
        SerialRange(*said.serials)
    plain: Value = msgspec.to_builtins(said, builtin_types=(bytes,))
    return encode(plain)


def signed_notice(record: Record) -> SignedNotice:
    """Validate a record as a maker notice and return it, without verifying its signature.

    Raises:
        RemoteError: the record is too large or is not a valid notice.
    """
    body, raw = record.entry.body, encode_record(record)
    if len(raw) > MAKER_NOTICE_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a notice of {len(raw)} bytes")
    check_record(record)
    if body.type != EntryType.MAKER_NOTICE or record.payload is None:
        raise RemoteError(Code.BAD_FIELD, "invalid maker notice")
    until_ms = body.facts[0]
    if (
        not isinstance(until_ms, int)
        or not 0 < until_ms - body.at_ms <= MAKER_NOTICE_LASTS_MAX_S * 1000
    ):
        raise RemoteError(Code.BAD_FIELD, "a notice that ends too early or too late")
    value: Any = decode(record.payload, PAYLOAD_MAX)
    try:
        payload = msgspec.convert(_without_invalid_refill(value), MakerNotice, strict=True)
        if payload.serials is not None:
            SerialRange(*payload.serials)
    except (msgspec.ValidationError, ValueError) as error:
        raise RemoteError(Code.BAD_PAYLOAD, f"notice: {error}") from None
    makers = frozenset((body.author, *_verified_devices(payload, body.author)))
    return SignedNotice(
        record.entry.id, body.author, makers, body.at_ms, until_ms, body.refs, payload, raw
    )


def _without_invalid_refill(value: Any) -> Any:
    """Remove the `refill` field from a decoded notice unless it is a valid refill offer.

    Older nodes forward the field without checking it, so rejecting the notice would penalise them.
    """
    if not isinstance(value, dict) or "refill" not in value:
        return value
    if value.get("kind") == NoticeKind.PART:
        with suppress(msgspec.ValidationError):
            msgspec.convert(value["refill"], RefillTerms, strict=True)
            return value
    return {key: field for key, field in value.items() if key != "refill"}


def _verified_devices(payload: MakerNotice, author: bytes) -> Iterator[bytes]:
    """Yield the keys of the maker's other devices, verifying that they share its root key."""
    if not payload.devices:
        return
    author_certificate = Certificate.parse(payload.certificate or b"")
    for device in payload.devices:
        certificate, genesis = Certificate.parse(device.certificate), parse_entry(device.genesis)
        check_form(genesis.body)
        check_signature(genesis)
        if (
            author_certificate.device != author
            or certificate.root != author_certificate.root
            or certificate.device != genesis.author
            or genesis.body.type != EntryType.GENESIS
            or genesis.body.facts[0] != certificate_commitment(device.salt, device.certificate)
        ):
            raise RemoteError(Code.BAD_FIELD, "notice is about another maker's products")
        yield certificate.device


def read_notice(data: bytes, offset: int = 0) -> tuple[SignedNotice, int]:
    """Parse and verify the signed notice at `offset`. Return it and the offset after it.

    Raises:
        RemoteError: the notice or its signature is invalid.
    """
    record, end = read_record(data, offset)
    notice = signed_notice(record)
    check_signature(record.entry)
    return notice, end


def is_current(notice: SignedNotice, now_ms: int) -> bool:
    """Return whether a notice is valid at `now_ms`, allowing for clock skew at its start."""
    return notice.at_ms - FUTURE_MAX_S * 1000 <= now_ms < notice.until_ms


def fits(notice: SignedNotice, product: Product, opened_ms: int | None, now_ms: int) -> NoticeFit:
    """Return whether a maker notice applies to an item: SURE, MAYBE or NO.

    If the item names a maker's key, the notice must come from that maker. Otherwise it is matched
    by GTIN, and nothing proves that it comes from the real maker.

    Args:
        notice: the notice to match.
        product: the item's description.
        opened_ms: when the item was opened, or None if it is unopened.
        now_ms: the current time, used to compute the item's age.
    """
    filters = notice.said
    if product.maker is None and filters.gtin is None:
        return NoticeFit.NO
    if product.maker is not None and product.maker not in notice.makers:
        return NoticeFit.NO
    if filters.gtin is not None and _digits(filters.gtin) != _digits(product.gtin):
        return NoticeFit.NO
    if filters.opened and opened_ms is None:
        return NoticeFit.NO
    matches = [
        filters.batch is None or _equals_if_known(product.batch, filters.batch),
        filters.serials is None
        or _in_range_if_known(product.serial, SerialRange(*filters.serials)),
        filters.made_ms is None or _between_if_known(product.made_ms, *filters.made_ms),
        filters.older_than_s is None
        or _between_if_known(product.made_ms, 0, now_ms - filters.older_than_s * 1000),
    ]
    if False in matches:
        return NoticeFit.NO
    return NoticeFit.MAYBE if None in matches else NoticeFit.SURE


def _digits(gtin: str | None) -> str | None:
    # Leading zeros do not change a GTIN (GS1 General Specifications, 3.3.2).
    return None if gtin is None else gtin.zfill(14)


def _equals_if_known(value: str | None, expected: str) -> bool | None:
    return None if value is None else value == expected


def _in_range_if_known(serial: str | None, serial_range: SerialRange) -> bool | None:
    return None if serial is None else serial in serial_range


def _between_if_known(value: int | None, first: int, last: int) -> bool | None:
    return None if value is None else first <= value <= last


# Messages that peers exchange about maker notices, on `/passby/notices/1`.
#
# A stream carries one request and one response, each with a length prefix:
#
#     request = kind u8 ‖ ...                                                   response
#       0 fetch  short ids b8 × n, of all notices that the client has           missing notices
#       1 push   concatenated notices                                           status u8
#       2 answer id b16 ‖ notice b32 ‖ sealed box for the maker                 status u8
#       3 reply  id b16 ‖ id of the answer b16 ‖ sealed box for the owner       status u8
#       4 count  msgpack [id b8, notice b32, sum int, homes uint]               status u8
#
# An owner's answer travels hop by hop back along the path on which the notice arrived, and the
# maker's reply returns the same way. Each sealed box is encrypted for one recipient and padded to a
# fixed length.

MAIL_ID: Final = 16
SEALED_WORDS: Final = NOTICE_WORDS_MAX + SEAL_BYTES - KEY_BYTES
QUESTION_MAX: Final = 1 + NOTICES_ANSWER_MAX
_ANSWER_PREFIX: Final = b"\x01PA1"


class NoticeStatus(IntEnum):
    """Response status for every request of the maker notice protocol except a fetch."""

    TAKEN = 0
    NOT_NOW = 1
    NO_WAY = 2
    """There is no route: the notice is unknown here, or the answer has already passed through."""


class NoticesAsked(msgspec.Struct, frozen=True):
    """Request for missing maker notices. `known` has the short ids of those the client has."""

    known: frozenset[bytes]


class NoticesTold(msgspec.Struct, frozen=True):
    """Maker notices pushed by a peer, with verified signatures."""

    notices: tuple[SignedNotice, ...]


class AnswerMail(msgspec.Struct, frozen=True):
    """An item owner's encrypted response to a maker notice, in transit to the maker."""

    id: bytes
    notice: bytes
    sealed: bytes


class ReplyMail(msgspec.Struct, frozen=True):
    """A maker's encrypted message back to an item owner who responded to its notice."""

    id: bytes
    answer: bytes
    sealed: bytes


class CountReport(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """Noised count (`sum`) of how many of `homes` nodes own an item that a notice applies to."""

    id: Annotated[bytes, Meta(min_length=8, max_length=8)]
    notice: Hash
    sum: int
    homes: Annotated[int, Meta(ge=1, le=COUNT_HOMES_MAX)]


class OwnerMessage(msgspec.Struct, frozen=True, omit_defaults=True):
    """Plaintext of a message about a maker notice, from an item's owner or from the maker.

    Attributes:
        text: the message.
        key: the owner's pseudonymous public key. None in the maker's reply.
        signature: the pseudonym's signature, made by `sign_words`.
        box: the X25519 key to which the maker encrypts a reply.
    """

    text: Annotated[str, Meta(min_length=1)]
    key: Annotated[bytes, Meta(min_length=KEY_BYTES, max_length=KEY_BYTES)] | None = None
    signature: (
        Annotated[bytes, Meta(min_length=SIGNATURE_BYTES, max_length=SIGNATURE_BYTES)] | None
    ) = None
    box: Annotated[bytes, Meta(min_length=KEY_BYTES, max_length=KEY_BYTES)] | None = None


NoticeMessage = NoticesAsked | NoticesTold | AnswerMail | ReplyMail | CountReport


def encode_notice_message(message: NoticeMessage) -> bytes:
    """Encode a request of the maker notice protocol, without a length prefix."""
    match message:
        case NoticesAsked(known):
            return b"\x00" + b"".join(sorted(known))
        case NoticesTold(notices):
            return b"\x01" + b"".join(notice.raw for notice in notices)
        case AnswerMail(mail_id, notice, sealed):
            return b"\x02" + mail_id + notice + sealed
        case ReplyMail(mail_id, answer, sealed):
            return b"\x03" + mail_id + answer + sealed
        case CountReport(report_id, notice, total, homes):
            return b"\x04" + encode([report_id, notice, total, homes])


def is_question(data: bytes) -> bool:
    """Return whether `data` is a request to fetch notices, judging only by its first byte."""
    return data[:1] == b"\x00"


def parse_notice_message(data: bytes) -> NoticeMessage:
    """Parse a request of the maker notice protocol.

    Raises:
        RemoteError: the request is malformed or contains an invalid notice.
    """
    kind, rest = data[:1], data[1:]
    match kind:
        case b"\x00":
            if len(rest) % NOTICE_SHORT_ID or len(rest) > NOTICES_ASKED_MAX * NOTICE_SHORT_ID:
                raise RemoteError(Code.MALFORMED, "invalid notice request")
            return NoticesAsked(
                frozenset(
                    rest[offset : offset + NOTICE_SHORT_ID]
                    for offset in range(0, len(rest), NOTICE_SHORT_ID)
                )
            )
        case b"\x01":
            return NoticesTold(tuple(read_notices(rest)))
        case b"\x02" if len(rest) == MAIL_ID + 32 + SEALED_WORDS:
            return AnswerMail(rest[:MAIL_ID], rest[MAIL_ID : MAIL_ID + 32], rest[MAIL_ID + 32 :])
        case b"\x03" if len(rest) == 2 * MAIL_ID + SEALED_WORDS:
            return ReplyMail(rest[:MAIL_ID], rest[MAIL_ID : 2 * MAIL_ID], rest[2 * MAIL_ID :])
        case b"\x04":
            return _parse_count_report(rest)
        case _:
            raise RemoteError(Code.MALFORMED, "invalid notice message")


def read_notices(data: bytes) -> list[SignedNotice]:
    """Parse a concatenation of maker notices and verify their signatures.

    Raises:
        RemoteError: `data` is too large or a notice is invalid.
    """
    if len(data) > NOTICES_ANSWER_MAX:
        raise RemoteError(Code.TOO_LARGE, f"{len(data)} bytes of notices")
    notices, offset = [], 0
    while offset < len(data):
        notice, offset = read_notice(data, offset)
        notices.append(notice)
    return notices


def _parse_count_report(data: bytes) -> CountReport:
    value: Any = decode(data, 128)
    try:
        report = msgspec.convert(value, CountReport, strict=True)
    except msgspec.ValidationError as error:
        raise RemoteError(Code.BAD_FIELD, f"count: {error}") from None
    if abs(report.sum) > report.homes * (1 + COUNT_NOISE_MAX):
        raise RemoteError(Code.BAD_FIELD, "sum is too large for the number of households")
    return report


def seal_words(words: OwnerMessage, reader: bytes, entropy: Callable[[int], bytes]) -> bytes:
    """Pad an owner's or maker's message to a fixed length and encrypt it to the key `reader`.

    Raises:
        ValueError: the text is not NFC or is too long.
    """
    packed = encode(msgspec.to_builtins(words, builtin_types=(bytes,)))
    if len(packed) + 2 > NOTICE_WORDS_MAX:
        raise ValueError(f"{len(packed) + 2 - NOTICE_WORDS_MAX} bytes too long")
    plaintext = len(packed).to_bytes(2, "big") + packed
    return seal_bytes(plaintext.ljust(NOTICE_WORDS_MAX, b"\x00"), reader, entropy)


def unseal_words(sealed: bytes, keys: Iterable[BoxKey]) -> OwnerMessage:
    """Decrypt and parse an owner's or maker's message with the first of `keys` that works.

    Raises:
        RemoteError: no key works or the plaintext is malformed. The peer is not penalised.
    """
    plaintext = next(
        (decrypted for key in keys if (decrypted := key.unseal(sealed)) is not None), None
    )
    if plaintext is None:
        raise RemoteError(Code.BAD_PAYLOAD, "message is not encrypted for this device", penalty=0)
    length = int.from_bytes(plaintext[:2], "big")
    # No penalty: the forwarding peer cannot see the plaintext.
    try:
        return msgspec.convert(
            decode(plaintext[2 : 2 + length], NOTICE_WORDS_MAX), OwnerMessage, strict=True
        )
    except (msgspec.ValidationError, RemoteError) as error:
        raise RemoteError(Code.BAD_PAYLOAD, f"sealed words: {error}", penalty=0) from None


def sign_words(key: SigningKey, notice: bytes, text: str, box: bytes) -> OwnerMessage:
    """Return an owner's answer to a maker notice, signed with a pseudonymous key.

    Args:
        key: the pseudonym's signing key.
        notice: the id of the notice.
        text: the message to the maker.
        box: the X25519 key to which the maker should encrypt a reply.
    """
    return OwnerMessage(text, key.public, key.sign(_answer_signing_input(notice, text, box)), box)


def are_signed(words: OwnerMessage, notice: bytes) -> bool:
    """Return whether an item owner's response to `notice` is signed by its pseudonymous key."""
    if words.key is None or words.signature is None or words.box is None:
        return False
    return verify(words.key, words.signature + _answer_signing_input(notice, words.text, words.box))


def _answer_signing_input(notice: bytes, text: str, box: bytes) -> bytes:
    return _ANSWER_PREFIX + encode([notice, text, box])
