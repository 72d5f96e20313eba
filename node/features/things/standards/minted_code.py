"""The code on a thing that its maker has minted: what it is and the proof, without any network.

    short = its link ‖ "#s=" ‖ base64url of what `protocol.short_code` makes
    code  = its link ‖ "#p=" ‖ base64url of the proof
    proof = uvarint place ‖ u8 n ‖ hash b32 × n ‖ uvarint m ‖ serial number[m] ‖ record of the mint

A browser does not send what stands behind the "#", so no server learns of the proof. The link is a
GS1 Digital Link where there is a product number, else `passby://thing/` and the serial number.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final
from urllib.parse import quote

import msgspec

from passby.ledger.thing_history import SerialTree, is_minted, serial_leaf
from passby.node.features.things.standards.digital_link import thing_link
from passby.node.features.things.standards.epcis_words import from_base64, to_base64
from passby.node.features.things.standards.gs1_keys import HOST
from passby.node.features.things.standards.thing_draft import ThingDraft
from passby.node.formats.times import local_zone
from passby.protocol.codec import encode_uvarint, read_bytes, read_uvarint
from passby.protocol.entry import HASH_BYTES, Record, encode_record, read_record
from passby.protocol.errors import Code, RemoteError, UsageError
from passby.protocol.keys import SigningKey
from passby.protocol.limits import SERIALS_DEPTH_MAX
from passby.protocol.product import Minted, Product, decode_detail
from passby.protocol.short_code import read_short_code, short_code
from passby.protocol.types import check_record, check_signature

MINTED_MARK: Final = "#p="
"""Stands between the link and the proof."""
SHORT_MARK: Final = "#s="
"""And between the link and a short code."""


_RECORD: Final = 300
"""Bytes of an entry without its payload."""
_LINK: Final = 120
"""Letters of a usual link."""
_CODE_READ_MAX: Final = 8192
"""Letters of a code that is read: more than a QR code holds."""
_SERIAL_BYTES: Final = 256
"""Of a serial number of 64 letters."""


def is_makers_code(text: str) -> bool:
    """Tell whether a text is meant to be a code with its maker's word, long or short."""
    return MINTED_MARK in text or SHORT_MARK in text


def short_codes(key: SigningKey, mint: Record, serials: Sequence[str]) -> list[str]:
    """Return the short code of each thing, signed by the author of the mint."""
    product = minted_product(mint)
    return [
        _link(product, serial, mint.entry.at_ms)
        + SHORT_MARK
        + to_base64(short_code(key, mint.entry.id, msgspec.structs.replace(product, serial=serial)))
        for serial in serials
    ]


def code_length(count: int, payload: int) -> int:
    """Return about how many letters the codes of `count` things have, whose description is so long.

    Args:
        count: how many are minted together.
        payload: bytes of what they have in common.
    """
    depth = (count - 1).bit_length()
    return _LINK + (HASH_BYTES * depth + _RECORD + payload) * 4 // 3


def minted_codes(mint: Record, serials: Sequence[str]) -> Iterator[tuple[str, str, str]]:
    """Yield serial number, link and code of all things that were minted together.

    Args:
        mint: the maker's entry, with its payload.
        serials: all of them, in their order.
    """
    product = minted_product(mint)
    tree = SerialTree([serial_leaf(product.gtin, product.batch, one) for one in serials])
    record = encode_record(mint)
    for place, serial in enumerate(serials):
        path, named = tree.path(place), serial.encode()
        proof = b"".join(
            (
                encode_uvarint(place),
                bytes([len(path)]),
                *path,
                encode_uvarint(len(named)),
                named,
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
    """Return what a mint says of its things; its author is their maker.

    Raises:
        RemoteError: it says nothing, or what does not fit.
    """
    said = decode_detail(mint.payload or b"", Product)
    return msgspec.structs.replace(said, maker=mint.entry.author)


def read_minted_code(text: str) -> ThingDraft:
    """Return the thing that a code names, with its maker's word for the serial number."""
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
                "This code is not from the maker whom it names.",
                "Somebody has copied or changed it. Ask whoever has sold you the thing.",
            ) from error
        raise UsageError(
            "This code is cut off, or was not read whole.", "Scan it again, with the camera closer."
        ) from error
    return ThingDraft(product=product, amount=product.content or 1, mint=mint)


def _read_proof(proof: bytes) -> tuple[Product, bytes]:
    """Return what a long code says, and the entry of its mint."""
    place, at = read_uvarint(proof, 0, 2**SERIALS_DEPTH_MAX)
    depth, at = read_bytes(proof, at, 1)
    hashes, at = read_bytes(proof, at, depth[0] * HASH_BYTES)
    length, at = read_uvarint(proof, at, _SERIAL_BYTES)
    serial, at = read_bytes(proof, at, length)
    mint, end = read_record(proof, at)
    check_record(mint)
    check_signature(mint.entry)
    path = tuple(hashes[n : n + HASH_BYTES] for n in range(0, len(hashes), HASH_BYTES))
    product = msgspec.structs.replace(
        minted_product(mint), serial=serial.decode(), minted=Minted(mint.entry.id, place, path)
    )
    if end != len(proof) or not is_minted(product, mint.entry):
        raise RemoteError(Code.BAD_SIGNATURE, "a serial number that was not given out")
    return product, mint.entry.raw
