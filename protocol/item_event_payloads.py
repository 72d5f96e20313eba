"""Payloads of item events (product descriptions and event details), and makers' short codes.

An event contains only a salted hash of its payload (see `protocol.item_events`), so the owner can
withhold a payload without breaking the item's history. See docs/reference/protocol/items.md.
"""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated, Any, Final, TypeVar

import msgspec
from msgspec import Meta

from passby.protocol.codec import Value, decode, encode
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES, SigningKey, is_point, verify
from passby.protocol.limits import MATERIALS_MAX, PAYLOAD_MAX, SERIALS_DEPTH_MAX
from passby.protocol.payloads import Amount, Gtin, Hash, Link, Millis, Text, Title, Word
from passby.protocol.units import Unit

# Fields of the EU battery passport that `Product` does not already have.
#
# Source: Regulation (EU) 2023/1542, Annex XIII. `node/features/items/standards/battery_passport.py`
# defines who may read each part. All numbers are integers, because signed data has no floats, and
# each field's name includes its unit.

Short = Annotated[str, Meta(min_length=1, max_length=256)]
Percent = Annotated[int, Meta(ge=0, le=100)]
Celsius = Annotated[int, Meta(ge=-273, le=1000)]
Several = Annotated[tuple[Word, ...], Meta(max_length=16)]
Links = Annotated[tuple[Link, ...], Meta(max_length=4)]


class BatteryStatus(StrEnum):
    """Life cycle status of a battery (Regulation (EU) 2023/1542, Annex XIII, 4c)."""

    ORIGINAL = "original"
    REPURPOSED = "repurposed"
    REUSED = "re-used"
    REMANUFACTURED = "remanufactured"
    WASTE = "waste"


class RecycledShare(msgspec.Struct, frozen=True):
    """Percentage of one metal in a battery that is recycled material."""

    metal: Word
    percent: Percent


class Battery(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """EU battery passport fields, in the order of Annex XIII of Regulation (EU) 2023/1542.

    The name, model, batch, serial number, weight, materials, date of manufacture and warranty are
    in `Product` instead.
    """

    # Part 1: public.
    kind: Word | None = None
    """Battery category: "LMT" (light means of transport), "EV" or "industrial"."""
    manufacturer: Short | None = None
    made_at: Short | None = None
    extinguisher: Word | None = None
    chemistry: Word | None = None
    hazardous: Several = ()
    critical_materials: Several = ()
    footprint_g_per_kwh: Amount | None = None
    footprint_class: Word | None = None
    sourcing: Link | None = None
    recycled: Annotated[tuple[RecycledShare, ...], Meta(max_length=8)] = ()
    renewable_percent: Percent | None = None
    capacity_mah: Amount | None = None
    minimal_mv: Amount | None = None
    nominal_mv: Amount | None = None
    maximal_mv: Amount | None = None
    power_w: Amount | None = None
    power_limit_w: Amount | None = None
    lifetime_cycles: Amount | None = None
    lifetime_test: Short | None = None
    exhausted_at_percent: Percent | None = None
    idle_from_c: Celsius | None = None
    idle_to_c: Celsius | None = None
    warranty_months: Amount | None = None
    efficiency_percent: Percent | None = None
    efficiency_at_half_life_percent: Percent | None = None
    cell_resistance_mohm: Amount | None = None
    pack_resistance_mohm: Amount | None = None
    test_rate_percent_per_hour: Amount | None = None
    """C-rate of the cycle life test, in percent. 100 is a full charge or discharge in one hour."""
    markings: Several = ()
    conformity: Link | None = None
    waste_advice: Link | None = None

    # Part 2: for persons with a legitimate interest, and authorities.
    cathode: Short | None = None
    anode: Short | None = None
    electrolyte: Short | None = None
    part_numbers: Several = ()
    spare_parts: Link | None = None
    dismantling: Links = ()
    safety: Link | None = None

    # Part 3: for authorities.
    test_reports: Links = ()

    # Part 4: for persons with a legitimate interest.
    remaining_capacity_mah: Amount | None = None
    remaining_power_w: Amount | None = None
    health_percent: Percent | None = None
    status: BatteryStatus | None = None
    full_cycles: Annotated[int, Meta(ge=0, le=10**6)] | None = None
    accidents: Annotated[tuple[Short, ...], Meta(max_length=8)] = ()
    coldest_c: Celsius | None = None
    hottest_c: Celsius | None = None
    charge_percent: Percent | None = None


Key = Annotated[bytes, Meta(min_length=32, max_length=32)]
Signature = Annotated[bytes, Meta(min_length=64, max_length=64)]


class Material(msgspec.Struct, frozen=True, omit_defaults=True):
    """One material in a product, with its weight and recycled share."""

    name: Word
    grams: Amount
    recycled_percent: Annotated[int, Meta(ge=0, le=100)] = 0


class Minted(msgspec.Struct, frozen=True):
    """Merkle inclusion proof that a maker issued an item's serial number."""

    mint: Hash
    """Id of the MINT entry in which the maker published the Merkle tree root."""
    index: Annotated[int, Meta(ge=0)]
    path: Annotated[tuple[Hash, ...], Meta(max_length=SERIALS_DEPTH_MAX)]


SHORT_CODE_MAX = 1536
"""Maximum size in bytes of a maker's signed item code, more than a QR code sticker can hold."""


class Product(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """Description of an item. Weights refer to the whole item as it was manufactured."""

    name: Title
    unit: Unit = Unit.PIECE
    category: Word | None = None
    brand: Word | None = None
    model: Word | None = None
    gtin: Gtin | None = None
    batch: Word | None = None
    serial: Word | None = None
    made_ms: Millis | None = None
    best_before_ms: Millis | None = None
    use_by: bool = False
    """Whether `best_before_ms` is a use-by date, after which the item is unsafe."""
    content: Amount | None = None
    """Quantity in each package as it left the maker, in `unit`."""
    opened_for_s: Annotated[int, Meta(ge=1, le=10**10)] | None = None
    """Shelf life after opening, in seconds."""
    warranty_until_ms: Millis | None = None
    grams: Amount | None = None
    materials: Annotated[tuple[Material, ...], Meta(max_length=MATERIALS_MAX)] = ()
    fits: Annotated[tuple[Word, ...], Meta(max_length=16)] = ()
    take_back: Text | None = None
    """Instructions for returning the item to its maker."""
    link: Link | None = None
    """URL of the maker's page about the item."""
    maker: Key | None = None
    """The maker's device key. Notices signed by this maker reach the item's owner."""
    minted: Minted | None = None
    code: Annotated[bytes, Meta(max_length=SHORT_CODE_MAX)] | None = None
    """The maker's signed description of the item (see `short_code`), used instead of `minted`."""
    battery: Battery | None = None
    """Additional fields of the EU battery passport, if the item is a battery."""
    second_hand: bool = False
    """Whether the item came from a neighbour without a history, so that it had an earlier owner."""


class Signed(msgspec.Struct, frozen=True):
    """A third party's signature attesting to work on an item. See `item_events.signed_work`."""

    by: Key
    signature: Signature


class Detail(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """Payload of an item event other than a description, such as a repair or a measurement.

    Attributes:
        text: the owner's note.
        what: the property measured, the part replaced, or the product of recycling.
        value, unit: the result of a measurement, as an integer number of `unit`.
        thing: the item id of the part that was fitted or removed.
        signed: the signature of the person who did the work, if that was not the owner.
    """

    text: Text | None = None
    what: Word | None = None
    value: Annotated[int, Meta(ge=-(2**53), le=2**53)] | None = None
    unit: Word | None = None
    thing: Hash | None = None
    signed: Signed | None = None


D = TypeVar("D", Product, Detail)


def encode_detail(said: Product | Detail) -> bytes:
    """Encode an item event's payload as a canonical msgpack map, omitting default values."""
    plain: Value = msgspec.to_builtins(said, builtin_types=(bytes,))
    return encode(plain)


def decode_detail(data: bytes, kind: type[D]) -> D:
    """Decode an item event's payload as the type `kind`, ignoring unknown keys.

    Raises:
        RemoteError: `data` is not canonical or does not match the schema.
    """
    value: Any = decode(data, PAYLOAD_MAX)
    try:
        return msgspec.convert(value, kind, strict=True)
    except msgspec.ValidationError as error:
        raise RemoteError(Code.BAD_PAYLOAD, f"{kind.__name__.lower()}: {error}") from None


# Short codes: a maker's signed description of one item, small enough to print on a jar lid.
#
#     code   = maker's key b32 ‖ Ed25519(key, 01 'P' 'N' '1' ‖ fields) b64 ‖ fields
#     fields = msgpack [mint b4, serial, name, batch, gtin, unit, content, best_before_ms, more]
#
# `mint` is a prefix of the id of the entry that published the serial number, and `more` is a map of
# the other `Product` fields. Unknown values are nil, and trailing nils are omitted.

MINT_BYTES: Final = 4
"""Bytes of the MINT entry's id that a short code includes.

They distinguish a maker's batches of serial numbers, which may overlap.
"""
_SHORT_CODE_PREFIX: Final = b"\x01PN1"
_POSITIONAL_FIELDS: Final = ("serial", "name", "batch", "gtin", "unit", "content", "best_before_ms")
_FIELDS_OFFSET: Final = KEY_BYTES + SIGNATURE_BYTES


def short_code(key: SigningKey, mint: bytes, product: Product) -> bytes:
    """Return a compact description of an item, signed with the maker's key, for printing.

    `product` must have a serial number, and `mint` is the id of the ledger entry that published
    that number.
    """
    other_fields = msgspec.to_builtins(product, builtin_types=(bytes,))
    other_fields.pop("maker", None)
    fields = [
        mint[:MINT_BYTES],
        *(other_fields.pop(name, None) for name in _POSITIONAL_FIELDS),
        other_fields or None,
    ]
    while fields[-1] is None:
        fields.pop()
    encoded = encode(fields)
    return key.public + key.sign(_SHORT_CODE_PREFIX + encoded) + encoded


def read_short_code(code: bytes) -> tuple[bytes, Product]:
    """Parse and verify the compact, signed item description that a maker prints.

    Returns (a prefix of the id of the entry that published the serial number, the description). The
    description's `maker` is the key that signed the code.

    Raises:
        RemoteError: the code is malformed or, with BAD_SIGNATURE, well formed but not validly
            signed.
    """
    maker, signature, encoded = (
        code[:KEY_BYTES],
        code[KEY_BYTES:_FIELDS_OFFSET],
        code[_FIELDS_OFFSET:],
    )
    fields: Any = decode(encoded, PAYLOAD_MAX)
    try:
        mint, *values = fields
        positional = {
            name: value
            for name, value in zip(_POSITIONAL_FIELDS, values, strict=False)
            if value is not None
        }
        (other_fields,) = values[len(_POSITIONAL_FIELDS) :] or ({},)
        all_fields = {**other_fields, **positional, "maker": maker, "minted": None, "code": code}
        product = msgspec.convert(all_fields, Product, strict=True)
    except (TypeError, ValueError, msgspec.ValidationError) as error:
        raise RemoteError(Code.MALFORMED, f"invalid item code: {error}") from None
    if not isinstance(mint, bytes) or product.serial is None:
        raise RemoteError(Code.MALFORMED, "a code without a serial number")
    if not is_point(maker) or not verify(maker, signature + _SHORT_CODE_PREFIX + encoded):
        raise RemoteError(Code.BAD_SIGNATURE, "a code that its maker has not signed")
    return mint, product
