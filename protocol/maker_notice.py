"""What a maker tells whoever has its things, without knowing them: a recall, a part, a manual.

A notice is an entry of type MAKER_NOTICE with its payload. It says for which things it is, and all
nodes keep it, whoever has what: so nobody learns from that who has one. Each is judged by itself,
without the chain in which it stands.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from enum import IntEnum, StrEnum
from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta

from passby.protocol.codec import Value, decode, encode
from passby.protocol.entry import ENTRY_MAX, Record, encode_record, parse_entry, read_record
from passby.protocol.entry_types import EntryType, check_form, check_record, check_signature
from passby.protocol.errors import Code, RemoteError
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
from passby.protocol.payloads import Gtin, Hash, Link, Millis, Salt, Text, Title, Word
from passby.protocol.product_description import Key, Product
from passby.protocol.sealed_box import SEAL_BYTES, BoxKey, seal_bytes

# Serial numbers that follow each other: `A0001` to `A9999`.
#
# They begin alike and end in digits, which count up. The first says how many digits there are at
# least, so that `A0001` to `A9999` is a range of 9,999, and `B9` to `B11` one of three.

_COUNTED: Final = re.compile(r"(.*?)([0-9]{1,18})\Z", re.DOTALL)
"""Eighteen digits are fewer than 2**60: more things than are ever made."""


class SerialRange:
    """The serial numbers from `first` to `last`, both among them.

    Raises:
        ValueError: they do not begin alike, do not end in digits, or count down.
    """

    __slots__ = ("_digits", "_from", "_to", "_word")

    def __init__(self, first: str, last: str) -> None:
        begins, ends = _COUNTED.fullmatch(first), _COUNTED.fullmatch(last)
        if begins is None or ends is None or begins[1] != ends[1] or int(begins[2]) > int(ends[2]):
            raise ValueError(f"{first!r} to {last!r} is no range of serial numbers")
        self._word, self._digits = begins[1], len(begins[2])
        self._from, self._to = int(begins[2]), int(ends[2])

    @property
    def count(self) -> int:
        return self._to - self._from + 1

    def __contains__(self, serial: object) -> bool:
        found = _COUNTED.fullmatch(serial) if isinstance(serial, str) else None
        if found is None or found[1] != self._word:
            return False
        number = int(found[2])
        return self._from <= number <= self._to and self._written(number) == serial

    def __iter__(self) -> Iterator[str]:
        return map(self._written, range(self._from, self._to + 1))

    def _written(self, number: int) -> str:
        return f"{self._word}{number:0{self._digits}}"


class NoticeKind(StrEnum):
    """What a notice is about. The most urgent comes first."""

    RECALL = "recall"
    TAKE_BACK = "take_back"
    PART = "part"
    SOFTWARE = "software"
    MANUAL = "manual"


class MakersDevice(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """Another device of the same maker, which its things may name: the proof that it is.

    Attributes:
        genesis: its first entry, without the payload.
        salt, certificate: what that entry commits to.
    """

    genesis: Annotated[bytes, Meta(max_length=ENTRY_MAX)]
    salt: Salt
    certificate: Annotated[bytes, Meta(max_length=STATEMENT_MAX)]


class MakerNotice(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """The payload: what is told, and for which things.

    Attributes:
        kind: what it is about.
        maker: how the maker calls itself.
        text: what there is to know, and to do.
        gtin, batch: of the things; None for all of this maker's.
        serials: the first and the last serial number.
        made_ms: when they were made, from and to.
        opened: only those that were opened.
        older_than_s: only those that were made longer ago.
        link: the maker's page about it.
        box: to which key answers are sealed; None: the maker takes none.
        certificate: whose device the sender is; only with `devices`.
        devices: others of this maker, lost ones too, whose things are meant as well.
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


class SignedNotice(msgspec.Struct, frozen=True):
    """A notice that its maker has signed.

    Attributes:
        id: of the entry.
        author: the maker's device.
        makers: that device and others of the same maker, any of which a thing may name.
        at_ms, until_ms: from when to when it holds.
        replaces: earlier notices of this maker that it takes the place of.
        said: the payload.
        raw: the record, as it travels.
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
    """How sure it is that a notice is about a thing."""

    SURE = "sure"
    MAYBE = "maybe"
    """Nothing speaks against it, but something that the notice asks for is not written down."""
    NO = "no"


def encode_maker_notice(said: MakerNotice) -> bytes:
    """Return the canonical map of a notice; fields at their default are left out.

    Raises:
        ValueError: text that is not NFC, or a range of serial numbers that is none.
    """
    if said.serials is not None:
        SerialRange(*said.serials)
    plain: Value = msgspec.to_builtins(said, builtin_types=(bytes,))
    return encode(plain)


def signed_notice(record: Record) -> SignedNotice:
    """Return what an entry tells; its signature is not checked."""
    body, raw = record.entry.body, encode_record(record)
    if len(raw) > MAKER_NOTICE_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a notice of {len(raw)} bytes")
    check_record(record)
    if body.type != EntryType.MAKER_NOTICE or record.payload is None:
        raise RemoteError(Code.BAD_FIELD, "no notice of a maker")
    until_ms = body.facts[0]
    if (
        not isinstance(until_ms, int)
        or not 0 < until_ms - body.at_ms <= MAKER_NOTICE_LASTS_MAX_S * 1000
    ):
        raise RemoteError(Code.BAD_FIELD, "a notice that ends too early or too late")
    value: Any = decode(record.payload, PAYLOAD_MAX)
    try:
        said = msgspec.convert(value, MakerNotice, strict=True)
        if said.serials is not None:
            SerialRange(*said.serials)
    except (msgspec.ValidationError, ValueError) as error:
        raise RemoteError(Code.BAD_PAYLOAD, f"notice: {error}") from None
    makers = frozenset((body.author, *_proven(said, body.author)))
    return SignedNotice(
        record.entry.id, body.author, makers, body.at_ms, until_ms, body.refs, said, raw
    )


def _proven(said: MakerNotice, author: bytes) -> Iterator[bytes]:
    """Yield the maker's other devices."""
    if not said.devices:
        return
    own = Certificate.parse(said.certificate or b"")
    for device in said.devices:
        certificate, genesis = Certificate.parse(device.certificate), parse_entry(device.genesis)
        check_form(genesis.body)
        check_signature(genesis)
        if (
            own.device != author
            or certificate.root != own.root
            or certificate.device != genesis.author
            or genesis.body.type != EntryType.GENESIS
            or genesis.body.facts[0] != certificate_commitment(device.salt, device.certificate)
        ):
            raise RemoteError(Code.BAD_FIELD, "a notice for the things of another maker")
        yield certificate.device


def read_notice(data: bytes, offset: int = 0) -> tuple[SignedNotice, int]:
    """Return a notice in `data`, and the offset behind it; its signature has been checked."""
    record, end = read_record(data, offset)
    notice = signed_notice(record)
    check_signature(record.entry)
    return notice, end


def is_current(notice: SignedNotice, now_ms: int) -> bool:
    """Tell whether a notice holds now, as far as clocks agree."""
    return notice.at_ms - FUTURE_MAX_S * 1000 <= now_ms < notice.until_ms


def fits(notice: SignedNotice, product: Product, opened_ms: int | None, now_ms: int) -> NoticeFit:
    """Tell whether a notice is about a thing.

    The maker's key decides where the thing names one, else the GTIN: then the notice is no more
    than its sender's word.

    Args:
        notice: what is told.
        product: what the thing is.
        opened_ms: when it was opened; None: it was not.
        now_ms: for how old it is.
    """
    said = notice.said
    if product.maker is None and said.gtin is None:
        return NoticeFit.NO
    if product.maker is not None and product.maker not in notice.makers:
        return NoticeFit.NO
    if said.gtin is not None and _digits(said.gtin) != _digits(product.gtin):
        return NoticeFit.NO
    if said.opened and opened_ms is None:
        return NoticeFit.NO
    found = [
        said.batch is None or _same(product.batch, said.batch),
        said.serials is None or _among(product.serial, SerialRange(*said.serials)),
        said.made_ms is None or _between(product.made_ms, *said.made_ms),
        said.older_than_s is None
        or _between(product.made_ms, 0, now_ms - said.older_than_s * 1000),
    ]
    if False in found:
        return NoticeFit.NO
    return NoticeFit.MAYBE if None in found else NoticeFit.SURE


def _digits(gtin: str | None) -> str | None:
    # One product has one number, with leading zeros or without (GS1 General Specifications, 3.3.2).
    return None if gtin is None else gtin.zfill(14)


def _same(known: str | None, asked: str) -> bool | None:
    return None if known is None else known == asked


def _among(known: str | None, asked: SerialRange) -> bool | None:
    return None if known is None else known in asked


def _between(known: int | None, first: int, last: int) -> bool | None:
    return None if known is None else first <= known <= last


# What nodes say to each other about notices of makers, on `/passby/notices/1`.
#
# One question and one answer on a stream, each with its length before it:
#
#     question = kind u8 ‖ ...                                                  answer
#       0 ask    short ids b8 × n, of all that the asker knows                  notices it lacks
#       1 tell   notices, one behind the other                                  status u8
#       2 answer id b16 ‖ notice b32 ‖ sealed to the maker                      status u8
#       3 reply  id b16 ‖ id of the answer b16 ‖ sealed to who has answered     status u8
#       4 count  msgpack [id b8, notice b32, sum int, homes uint]               status u8
#
# An answer goes from neighbour to neighbour along the way that the notice has come, and a reply
# back. Inside the seal are words for one reader, filled up so that all are of one length.

MAIL_ID: Final = 16
SEALED_WORDS: Final = NOTICE_WORDS_MAX + SEAL_BYTES - KEY_BYTES
QUESTION_MAX: Final = 1 + NOTICES_ANSWER_MAX
_SIGNED: Final = b"\x01PA1"


class NoticeStatus(IntEnum):
    """What became of a question that is none for notices."""

    TAKEN = 0
    NOT_NOW = 1
    NO_WAY = 2
    """The notice is not known here, or the answer has been here before."""


class NoticesAsked(msgspec.Struct, frozen=True):
    """The short ids of all notices that the asker knows."""

    known: frozenset[bytes]


class NoticesTold(msgspec.Struct, frozen=True):
    """Notices whose signatures are right."""

    notices: tuple[SignedNotice, ...]


class AnswerMail(msgspec.Struct, frozen=True):
    """An answer under way to the maker of a notice."""

    id: bytes
    notice: bytes
    sealed: bytes


class ReplyMail(msgspec.Struct, frozen=True):
    """A maker's reply under way to whoever has given an answer."""

    id: bytes
    answer: bytes
    sealed: bytes


class CountReport(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """How many of `homes` have what a notice is about, with noise."""

    id: Annotated[bytes, Meta(min_length=8, max_length=8)]
    notice: Hash
    sum: int
    homes: Annotated[int, Meta(ge=1, le=COUNT_HOMES_MAX)]


class OwnerWords(msgspec.Struct, frozen=True, omit_defaults=True):
    """What is sealed: words, and of whom they are.

    Attributes:
        text: the words.
        key: of the pseudonym; None in a reply.
        signature: of the pseudonym, see `sign_words`.
        box: to which a reply is sealed.
    """

    text: Annotated[str, Meta(min_length=1)]
    key: Annotated[bytes, Meta(min_length=KEY_BYTES, max_length=KEY_BYTES)] | None = None
    signature: (
        Annotated[bytes, Meta(min_length=SIGNATURE_BYTES, max_length=SIGNATURE_BYTES)] | None
    ) = None
    box: Annotated[bytes, Meta(min_length=KEY_BYTES, max_length=KEY_BYTES)] | None = None


NoticeMessage = NoticesAsked | NoticesTold | AnswerMail | ReplyMail | CountReport


def encode_notice_message(message: NoticeMessage) -> bytes:
    """Return the bytes of a question, without their length."""
    match message:
        case NoticesAsked(known):
            return b"\x00" + b"".join(sorted(known))
        case NoticesTold(notices):
            return b"\x01" + b"".join(notice.raw for notice in notices)
        case AnswerMail(mail, notice, sealed):
            return b"\x02" + mail + notice + sealed
        case ReplyMail(mail, answer, sealed):
            return b"\x03" + mail + answer + sealed
        case CountReport(report, notice, total, homes):
            return b"\x04" + encode([report, notice, total, homes])


def is_question(data: bytes) -> bool:
    """Tell whether a message asks for notices, without reading it."""
    return data[:1] == b"\x00"


def parse_notice_message(data: bytes) -> NoticeMessage:
    """Return what a peer says."""
    kind, rest = data[:1], data[1:]
    match kind:
        case b"\x00":
            if len(rest) % NOTICE_SHORT_ID or len(rest) > NOTICES_ASKED_MAX * NOTICE_SHORT_ID:
                raise RemoteError(Code.MALFORMED, "no question for notices")
            return NoticesAsked(
                frozenset(
                    rest[at : at + NOTICE_SHORT_ID] for at in range(0, len(rest), NOTICE_SHORT_ID)
                )
            )
        case b"\x01":
            return NoticesTold(tuple(read_notices(rest)))
        case b"\x02" if len(rest) == MAIL_ID + 32 + SEALED_WORDS:
            return AnswerMail(rest[:MAIL_ID], rest[MAIL_ID : MAIL_ID + 32], rest[MAIL_ID + 32 :])
        case b"\x03" if len(rest) == 2 * MAIL_ID + SEALED_WORDS:
            return ReplyMail(rest[:MAIL_ID], rest[MAIL_ID : 2 * MAIL_ID], rest[2 * MAIL_ID :])
        case b"\x04":
            return _read_count(rest)
        case _:
            raise RemoteError(Code.MALFORMED, "no message about notices")


def read_notices(data: bytes) -> list[SignedNotice]:
    """Return the notices that fill `data`, their signatures checked."""
    if len(data) > NOTICES_ANSWER_MAX:
        raise RemoteError(Code.TOO_LARGE, f"{len(data)} bytes of notices")
    notices, at = [], 0
    while at < len(data):
        notice, at = read_notice(data, at)
        notices.append(notice)
    return notices


def _read_count(data: bytes) -> CountReport:
    value: Any = decode(data, 128)
    try:
        found = msgspec.convert(value, CountReport, strict=True)
    except msgspec.ValidationError as error:
        raise RemoteError(Code.BAD_FIELD, f"count: {error}") from None
    if abs(found.sum) > found.homes * (1 + COUNT_NOISE_MAX):
        raise RemoteError(Code.BAD_FIELD, "a sum that so few homes cannot have")
    return found


def seal_words(words: OwnerWords, reader: bytes, entropy: Callable[[int], bytes]) -> bytes:
    """Return words that only the holder of a box key can read, all of one length.

    Raises:
        ValueError: text that is not NFC, or too long.
    """
    packed = encode(msgspec.to_builtins(words, builtin_types=(bytes,)))
    if len(packed) + 2 > NOTICE_WORDS_MAX:
        raise ValueError(f"{len(packed) + 2 - NOTICE_WORDS_MAX} bytes too long")
    filled = len(packed).to_bytes(2, "big") + packed
    return seal_bytes(filled.ljust(NOTICE_WORDS_MAX, b"\x00"), reader, entropy)


def unseal_words(sealed: bytes, keys: Iterable[BoxKey]) -> OwnerWords:
    """Return the words that one of the keys opens."""
    opened = next((found for key in keys if (found := key.unseal(sealed)) is not None), None)
    if opened is None:
        raise RemoteError(Code.BAD_PAYLOAD, "words that are not sealed for this device", penalty=0)
    length = int.from_bytes(opened[:2], "big")
    # Whoever passes words on cannot see what is inside, and is not to blame for it.
    try:
        return msgspec.convert(
            decode(opened[2 : 2 + length], NOTICE_WORDS_MAX), OwnerWords, strict=True
        )
    except (msgspec.ValidationError, RemoteError) as error:
        raise RemoteError(Code.BAD_PAYLOAD, f"sealed words: {error}", penalty=0) from None


def sign_words(key: SigningKey, notice: bytes, text: str, box: bytes) -> OwnerWords:
    """Return an answer to a notice under a pseudonym.

    Args:
        key: the pseudonym's.
        notice: what is answered.
        text: the words.
        box: to which a reply is sealed.
    """
    return OwnerWords(text, key.public, key.sign(_answer(notice, text, box)), box)


def are_signed(words: OwnerWords, notice: bytes) -> bool:
    """Tell whether an answer is from the pseudonym that it names."""
    if words.key is None or words.signature is None or words.box is None:
        return False
    return verify(words.key, words.signature + _answer(notice, words.text, words.box))


def _answer(notice: bytes, text: str, box: bytes) -> bytes:
    return _SIGNED + encode([notice, text, box])
