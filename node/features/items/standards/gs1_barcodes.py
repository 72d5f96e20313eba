"""Parsing of GS1 barcodes, and creation and verification of maker-signed codes.

`read_code` accepts a product code in any of the forms that scanners produce:

    4012345111118                               the digits under a barcode
    (01)04012345111118(17)261231(10)L-7         the human-readable text beside a barcode
    ]d2010401234511111817261231 10L-7 <GS> 21…  the raw element string, with its separators
    https://HOST/01/04012345111118?17=261231    a Digital Link, see `digital_link`

Section numbers refer to the GS1 General Specifications, release 25.
"""

from __future__ import annotations

import re
from calendar import monthrange
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime, tzinfo
from fractions import Fraction
from types import MappingProxyType
from typing import Final, NamedTuple
from urllib.parse import quote

import msgspec

from passby.ledger.item_provenance import SerialTree, is_minted, serial_leaf
from passby.node.features.items.standards.digital_link import OWN_PATH, link_numbers, thing_link
from passby.node.features.items.standards.epcis_vocabulary import from_base64, to_base64
from passby.node.features.items.standards.gs1_keys import BATCH, GTIN, HOST, SERIAL
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.parsing.epoch_ms import from_ms, to_ms
from passby.node.parsing.gtin import LENGTHS, product_gtin
from passby.node.parsing.numbers import shown
from passby.node.parsing.times import local_zone
from passby.protocol.codec import encode_uvarint, read_bytes, read_uvarint
from passby.protocol.entry import HASH_BYTES, Record, encode_record, read_record
from passby.protocol.entry_types import check_record, check_signature
from passby.protocol.errors import Code, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.item_event_payloads import (
    Minted,
    Product,
    decode_detail,
    read_short_code,
    short_code,
)
from passby.protocol.keys import SigningKey
from passby.protocol.limits import AMOUNT_MAX, SERIALS_DEPTH_MAX
from passby.protocol.units import Unit, to_base

LINK_MAX: Final = 4096
"""Maximum number of characters in a link or scanned code.

The largest Data Matrix holds 2,335 characters, and the largest QR code 4,296 capitals and digits.
"""

_SYMBOLOGY: Final = re.compile(r"^\](?:[A-Za-z][0-9A-Za-z])")
"""Matches the symbology identifier that a scanner may put before the data (ISO/IEC 15424)."""
_LINK: Final = re.compile(r"https?://|[a-z][a-z0-9.-]*\.[a-z]{2,}(?::[0-9]+)?/", re.IGNORECASE)
_SEPARATORS: Final = re.compile("\x1d|␝|<(?:GS|FNC1)>|\\{(?:GS|FNC1)\\}|\\^\\]", re.IGNORECASE)
"""Matches the FNC1 separator between values, as scanners, keyboards and files represent it."""
_BRACKETED: Final = re.compile(r"\(([0-9]{2,4})\)")
_EXPIRY_AIS: Final = ("17", "15", "16", "7003")
"""Application identifiers of expiry dates, in order of preference.

They are use by, best before, sell by, and expiry with a time of day.
"""
_CONTENT_UNITS: Final = {"310": "KGM", "315": "LTR", "316": "MTQ", "311": "MTR"}
"""Maps the first three digits of a net contents identifier to its unit code.

The fourth digit gives the number of decimal places (section 3.6.2).
"""
_CONTENT, _PIECES, _COUNT, _URL, _MADE = "02", "8006", "30", "8200", "11"
_RETURNABLE, _PART, _PART_SERIAL = "8003", "8010", "8011"
_ASSET_AIS: Final = (_RETURNABLE, "8004", _PART)
_ASSET_TYPE_DIGITS: Final = 14
"""Leading digits of a returnable asset number that all assets of a type share (section 3.9.3)."""
_YEAR_WINDOW: Final = 50
"""Window for two-digit years: at most 49 years in the past and 50 in the future (section 7.12)."""


class ScannedCode(NamedTuple):
    """The fields of a decoded barcode or link. Fields that it lacks are None or empty.

    Attributes:
        gtin: the normalised GTIN. None for a shop's internal number.
        batch, serial: the item's batch and serial number.
        made_ms, best_before_ms: Unix milliseconds. A date without a time means the end of that day.
        unit, amount: the package contents.
        link: the URL of the maker's page.
        thing: the item id, if the code is a passby label link.
        numbers: all values in the code, by GS1 application identifier.
    """

    gtin: str | None = None
    batch: str | None = None
    serial: str | None = None
    made_ms: int | None = None
    best_before_ms: int | None = None
    unit: Unit | None = None
    amount: int | None = None
    link: str | None = None
    thing: bytes | None = None
    numbers: Mapping[str, str] = MappingProxyType({})

    @property
    def is_asset(self) -> bool:
        """Whether the code has a GS1 asset or component number, as on a crate or a tool."""
        return any(ai in self.numbers for ai in _ASSET_AIS)

    @property
    def use_by(self) -> bool:
        """Whether `best_before_ms` is a use-by date, after which the item is unsafe."""
        return next((ai for ai in _EXPIRY_AIS if ai in self.numbers), "") in {"17", "7003"}


def read_code(text: str, now_ms: int, zone: tzinfo) -> ScannedCode:
    """Parse a scanned or typed product code.

    Args:
        text: the scanner's output or the user's input.
        now_ms: the current time, which determines the century of two-digit years.
        zone: the time zone of the dates in the code.

    Raises:
        UsageError: the text is malformed or identifies no product or asset.
    """
    code = _SYMBOLOGY.sub("", text.strip())
    if not code or len(code) > LINK_MAX:
        raise UsageError("This is not a product code.", "Scan or type the code on the item.")
    if _LINK.match(code):
        elements = _parse_link(code)
        if isinstance(elements, ScannedCode):
            return elements
    elif code.startswith("("):
        elements = _parse_bracketed(code)
    elif re.fullmatch(r"[0-9]+", digits := re.sub(r"[\s-]", "", code)) and len(digits) in LENGTHS:
        elements = {GTIN: digits}
    else:
        elements = _parse_element_string(code)
    return _from_elements(elements, from_ms(now_ms, zone).year, zone)


def _parse_link(code: str) -> dict[str, str] | ScannedCode:
    url = code if re.match(r"https?:", code, re.IGNORECASE) else f"https://{code}"
    elements = link_numbers(url)
    if elements is not None:
        return elements
    id_match = re.search(re.escape(OWN_PATH) + r"([0-9a-f]{64})/?(?:[?#]|$)", url)
    if id_match is None:
        raise UsageError(
            "This link doesn't contain a product number.",
            "It may be a shortened link. Scan the barcode instead, or type the digits under it.",
        )
    return ScannedCode(thing=bytes.fromhex(id_match[1]))


def _parse_bracketed(code: str) -> dict[str, str]:
    """Parse text such as "(01)...(17)..." into values by application identifier."""
    _, *parts = _BRACKETED.split(code)
    elements = {ai: _SEPARATORS.sub("", value).strip() for ai, value in _pairs(parts)}
    for ai, value in elements.items():
        if (element_format := _element_format(ai)) is None or not 0 < len(
            value
        ) <= element_format.most:
            raise _malformed_error(f"({ai}){value}")
    return elements


def _pairs(parts: list[str]) -> list[tuple[str, str]]:
    return list(zip(parts[::2], parts[1::2], strict=True))


def _parse_element_string(code: str) -> dict[str, str]:
    """Parse a raw GS1 element string into values by application identifier."""
    elements: dict[str, str] = {}
    for part in _SEPARATORS.split(code):
        rest = part
        while rest:
            element_format = _element_format(rest)
            if element_format is None:
                raise _malformed_error(rest)
            length = len(element_format.ai)
            # A variable-length value ends at the next separator.
            end = len(rest) if element_format.is_open else length + element_format.most
            value = rest[length:end]
            if (
                not value
                or len(value) > element_format.most
                or (not element_format.is_open and end > len(rest))
            ):
                raise _malformed_error(rest)
            elements.setdefault(element_format.ai, value)
            rest = rest[end:]
    if not elements:
        raise _malformed_error(code)
    return elements


class _ElementFormat(NamedTuple):
    ai: str
    most: int
    is_open: bool


def _element_format(text: str) -> _ElementFormat | None:
    """Return the format of the application identifier that starts `text`, or None if unknown."""
    from stdnum import numdb

    ai, properties = numdb.get("gs1_ai").info(text)[0]
    if not properties:
        return None
    lengths = re.findall(r"[0-9]+(?=[+\]\[]|$)", properties["format"])
    return _ElementFormat(ai, sum(map(int, lengths)), "fnc1" in properties)


def _malformed_error(text: str) -> UsageError:
    return UsageError(
        _('"{text}" is not valid in a product code', text=shown(text)),
        "scan it again, or type the digits under the barcode",
    )


def _from_elements(elements: dict[str, str], year: int, zone: tzinfo) -> ScannedCode:
    digits = elements.get(GTIN) or elements.get(_CONTENT) or elements.get(_PIECES, "")[:14]
    if not digits and (asset := next(filter(None, map(elements.get, _ASSET_AIS)), None)):
        if _PART in elements:
            asset = f"{asset}/{elements[_PART_SERIAL]}" if _PART_SERIAL in elements else None
        elif _RETURNABLE in elements and len(asset) <= _ASSET_TYPE_DIGITS:
            asset = None
        return ScannedCode(serial=asset and asset[:64], numbers=elements)
    if not digits:
        raise UsageError(
            "This code doesn't identify a product.",
            "It may be for a parcel, place, document or person. Scan the code on the item itself.",
        )
    expiry_times = [
        _parse_date_ms(elements[ai], year, zone) for ai in _EXPIRY_AIS if ai in elements
    ]
    made_ms = _parse_date_ms(elements[_MADE], year, zone) if _MADE in elements else None
    unit, amount = _contents(elements)
    return ScannedCode(
        gtin=product_gtin(digits),
        batch=elements.get(BATCH),
        serial=elements.get(SERIAL) or elements.get("235"),
        made_ms=made_ms,
        best_before_ms=expiry_times[0] if expiry_times else None,
        unit=unit,
        amount=amount,
        link=elements.get(_URL),
        numbers=elements,
    )


def _contents(elements: dict[str, str]) -> tuple[Unit, int] | tuple[None, None]:
    for ai, value in elements.items():
        code = _CONTENT_UNITS.get(ai[:3]) if len(ai) == 4 else "H87" if ai == _COUNT else None
        if code and value.isdecimal() and int(value):
            exact = Fraction(int(value), 10 ** int(ai[3:] or 0))
            unit, amount = to_base(code, exact.numerator, exact.denominator)
            if 0 < amount <= AMOUNT_MAX:
                return unit, amount
    return None, None


def _parse_date_ms(text: str, year: int, zone: tzinfo) -> int:
    """Parse YYMMDD or YYMMDDHHMM and return the end of that day or minute in Unix milliseconds."""
    try:
        if not re.fullmatch(r"[0-9]{6}(?:[0-9]{4})?", text):
            raise ValueError(text)
        numbers = [int(text[index : index + 2]) for index in range(0, len(text), 2)]
        full_year = year - year % 100 + numbers[0]
        full_year += 100 * ((full_year - year <= -_YEAR_WINDOW) - (full_year - year > _YEAR_WINDOW))
        # Day 00 means the last day of the month (section 3.4.6).
        day = numbers[2] or monthrange(full_year, numbers[1])[1]
        hour, minute = numbers[3:] or (23, 59)
        return to_ms(datetime(full_year, numbers[1], day, hour, minute, 59, 999_000, tzinfo=zone))
    except ValueError:
        raise UsageError(
            _('"{text}" is not a valid date in a product code', text=shown(text)),
            "scan it again, or type the digits under the barcode",
        ) from None


# Maker-signed codes: an item's description and the maker's proof, which can be verified offline.
#
#     short code = link ‖ "#s=" ‖ base64url(`protocol.item_event_payloads.short_code`)
#     full code  = link ‖ "#p=" ‖ base64url(proof)
#     proof      = uvarint index ‖ u8 n ‖ hash b32 × n ‖ uvarint m ‖ serial[m] ‖ mint record
#
# Browsers do not send the fragment after "#", so no server sees the proof. The link is a GS1
# Digital Link if the product has a GTIN, and otherwise `passby://thing/` followed by the serial
# number.

MINTED_MARK: Final = "#p="
"""Separator between the link and the Merkle proof in a full maker-signed code."""
SHORT_MARK: Final = "#s="
"""Separator between the link and the signed description in a short maker-signed code."""


_RECORD_BYTES: Final = 300
"""Approximate size in bytes of a mint record without its payload."""
_TYPICAL_LINK_CHARS: Final = 120
"""Typical number of characters in the link of a code, for estimating the code's length."""
_CODE_READ_MAX: Final = 8192
"""Maximum number of characters read of a maker-signed code, more than any QR code holds."""
_SERIAL_BYTES_MAX: Final = 256
"""Maximum size in bytes of a serial number: 64 characters in UTF-8."""


def is_makers_code(text: str) -> bool:
    """Return whether scanned text looks like a product code signed by its maker.

    Checks only for the marker of the full or the short format, and does not verify the signature.
    """
    return MINTED_MARK in text or SHORT_MARK in text


def short_codes(key: SigningKey, mint: Record, serials: Sequence[str]) -> list[str]:
    """Return a short maker-signed product code for each serial number in a batch.

    `key` is that of the maker who wrote `mint`, the ledger record that registers the batch.
    """
    product = minted_product(mint)
    return [
        _link(product, serial, mint.entry.at_ms)
        + SHORT_MARK
        + to_base64(short_code(key, mint.entry.id, msgspec.structs.replace(product, serial=serial)))
        for serial in serials
    ]


def code_length(count: int, payload: int) -> int:
    """Estimate the number of characters in each full maker-signed product code of a batch.

    Args:
        count: the number of serial numbers in the batch.
        payload: the size in bytes of the product description that they share.
    """
    depth = (count - 1).bit_length()
    return _TYPICAL_LINK_CHARS + (HASH_BYTES * depth + _RECORD_BYTES + payload) * 4 // 3


def minted_codes(mint: Record, serials: Sequence[str]) -> Iterator[tuple[str, str, str]]:
    """Yield the serial number, link and full maker-signed code of each item in a batch.

    Args:
        mint: the ledger record in which the maker registered the batch, with its payload.
        serials: all serial numbers of the batch, in the order in which they were registered.
    """
    product = minted_product(mint)
    tree = SerialTree([serial_leaf(product.gtin, product.batch, number) for number in serials])
    record = encode_record(mint)
    for index, serial in enumerate(serials):
        path, serial_bytes = tree.path(index), serial.encode()
        proof = b"".join(
            (
                encode_uvarint(index),
                bytes([len(path)]),
                *path,
                encode_uvarint(len(serial_bytes)),
                serial_bytes,
                record,
            )
        )
        link = _link(product, serial, mint.entry.at_ms)
        yield serial, link, link + MINTED_MARK + to_base64(proof)


def _link(product: Product, serial: str, at_ms: int) -> str:
    if product.gtin is None:
        return f"passby://thing/{quote(serial, safe='')}"
    return thing_link(
        HOST, msgspec.structs.replace(product, serial=serial), b"", at_ms, local_zone()
    )


def minted_product(mint: Record) -> Product:
    """Return the product description in the ledger record that registers a maker's batch.

    The record's author is set as the maker.

    Raises:
        RemoteError: the payload is missing or invalid.
    """
    product = decode_detail(mint.payload or b"", Product)
    return msgspec.structs.replace(product, maker=mint.entry.author)


def read_minted_code(text: str) -> ThingDraft:
    """Verify a full or short maker-signed code and return a draft of the item that it describes.

    Raises:
        UsageError: the code is truncated or malformed, or its signature or proof is invalid.
    """
    _, mark, packed = text.strip()[:_CODE_READ_MAX].partition(MINTED_MARK)
    try:
        if mark:
            product, mint = _read_proof(from_base64(packed))
        else:
            packed = text.strip()[:_CODE_READ_MAX].partition(SHORT_MARK)[2]
            (_, product), mint = read_short_code(from_base64(packed)), b""
    except (RemoteError, ValueError) as error:
        if isinstance(error, RemoteError) and error.code is Code.BAD_SIGNATURE:
            raise UsageError(
                "This code wasn't issued by the maker it names.",
                "It has been copied or altered. Contact the person who sold you the item.",
            ) from error
        raise UsageError(
            "This code is incomplete or wasn't scanned fully.",
            "Move the camera closer and scan it again.",
        ) from error
    return ThingDraft(product=product, amount=product.content or 1, mint=mint)


def _read_proof(proof: bytes) -> tuple[Product, bytes]:
    """Verify the proof in a full maker-signed product code.

    Returns the product and the raw ledger entry (the mint) that registers its batch.
    """
    index, offset = read_uvarint(proof, 0, 2**SERIALS_DEPTH_MAX)
    depth, offset = read_bytes(proof, offset, 1)
    hashes, offset = read_bytes(proof, offset, depth[0] * HASH_BYTES)
    length, offset = read_uvarint(proof, offset, _SERIAL_BYTES_MAX)
    serial, offset = read_bytes(proof, offset, length)
    mint, end = read_record(proof, offset)
    check_record(mint)
    check_signature(mint.entry)
    path = tuple(hashes[start : start + HASH_BYTES] for start in range(0, len(hashes), HASH_BYTES))
    product = msgspec.structs.replace(
        minted_product(mint), serial=serial.decode(), minted=Minted(mint.entry.id, index, path)
    )
    if end != len(proof) or not is_minted(product, mint.entry):
        raise RemoteError(Code.BAD_SIGNATURE, "a serial number that was never issued")
    return product, mint.entry.raw
