"""What is said of a thing: its maker's description, and the words that go with what happened to it.

Each is a payload under a salted hash (see `protocol.life`), so that its owner can withhold it while
the history stays whole.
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

# What the EU has the passport of a battery say, as far as a `Product` has no room for it.
#
# Source: Regulation (EU) 2023/1542, Annex XIII. Who may read which part is told by `battery` of the
# feature `things`. Numbers are whole, since nothing that is signed is a fraction; their unit stands
# in the name.

Short = Annotated[str, Meta(min_length=1, max_length=256)]
Percent = Annotated[int, Meta(ge=0, le=100)]
Celsius = Annotated[int, Meta(ge=-273, le=1000)]
Several = Annotated[tuple[Word, ...], Meta(max_length=16)]
Links = Annotated[tuple[Link, ...], Meta(max_length=4)]


class BatteryStatus(StrEnum):
    """What has become of a battery since it was made (Annex XIII, 4c)."""

    ORIGINAL = "original"
    REPURPOSED = "repurposed"
    REUSED = "re-used"
    REMANUFACTURED = "remanufactured"
    WASTE = "waste"


class RecycledShare(msgspec.Struct, frozen=True):
    """How much of a metal in a battery is recycled."""

    metal: Word
    percent: Percent


class Battery(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """The fields of Annex XIII for which a `Product` has no room, in the order of the annex.

    Name, model, batch, serial number, weight, materials, day of making and warranty stand in the
    product itself.
    """

    # 1: anybody
    kind: Word | None = None
    """Of use: "LMT" for light means of transport, "EV", "industrial"."""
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
    """The C-rate of the test of its lifetime: 100 charges or empties it in an hour."""
    markings: Several = ()
    conformity: Link | None = None
    waste_advice: Link | None = None

    # 2: who has a legitimate interest, and authorities
    cathode: Short | None = None
    anode: Short | None = None
    electrolyte: Short | None = None
    part_numbers: Several = ()
    spare_parts: Link | None = None
    dismantling: Links = ()
    safety: Link | None = None

    # 3: authorities
    test_reports: Links = ()

    # 4: who has a legitimate interest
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
    """What a part of a thing's weight is made of."""

    name: Word
    grams: Amount
    recycled_percent: Annotated[int, Meta(ge=0, le=100)] = 0


class Minted(msgspec.Struct, frozen=True):
    """The proof that a maker has given out a serial number: its place under the root of a mint."""

    mint: Hash
    """The entry in which the maker has published the root."""
    index: Annotated[int, Meta(ge=0)]
    path: Annotated[tuple[Hash, ...], Meta(max_length=SERIALS_DEPTH_MAX)]


SHORT_CODE_MAX = 1536
"""Bytes of a maker's word for a thing: more than a QR code on a sticker holds."""


class Product(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """What a thing is. Weights are of the whole, as it was made."""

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
    """After that day it is not safe, and not only less good."""
    content: Amount | None = None
    """How much its maker has put into each, in `unit`."""
    opened_for_s: Annotated[int, Meta(ge=1, le=10**10)] | None = None
    """For how long it is good once opened."""
    warranty_until_ms: Millis | None = None
    grams: Amount | None = None
    materials: Annotated[tuple[Material, ...], Meta(max_length=MATERIALS_MAX)] = ()
    fits: Annotated[tuple[Word, ...], Meta(max_length=16)] = ()
    take_back: Text | None = None
    """Where and how its maker takes it back."""
    link: Link | None = None
    """The maker's own page about it."""
    maker: Key | None = None
    """The maker's device, whose notices reach whoever has it."""
    minted: Minted | None = None
    code: Annotated[bytes, Meta(max_length=SHORT_CODE_MAX)] | None = None
    """Its maker's word for it, in the place of `minted`; its form stands below."""
    battery: Battery | None = None
    """What the passport of a battery says besides."""


class Signed(msgspec.Struct, frozen=True):
    """A stranger's word for what they did to a thing; see `protocol.life.signed_work`."""

    by: Key
    signature: Signature


class Detail(msgspec.Struct, frozen=True, omit_defaults=True, kw_only=True):
    """The words that go with what happened.

    Attributes:
        text: in the owner's words.
        what: what was measured, or which part was changed, or into what it was recycled.
        value, unit: what was measured, as a whole number of `unit`.
        thing: the part's own life.
        signed: who has done it, if that was not the owner.
    """

    text: Text | None = None
    what: Word | None = None
    value: Annotated[int, Meta(ge=-(2**53), le=2**53)] | None = None
    unit: Word | None = None
    thing: Hash | None = None
    signed: Signed | None = None


D = TypeVar("D", Product, Detail)


def encode_detail(said: Product | Detail) -> bytes:
    """Return the canonical map of what is said; fields at their default are left out."""
    plain: Value = msgspec.to_builtins(said, builtin_types=(bytes,))
    return encode(plain)


def decode_detail(data: bytes, kind: type[D]) -> D:
    """Return what was said, as a record of `kind`; unknown keys are passed over."""
    value: Any = decode(data, PAYLOAD_MAX)
    try:
        return msgspec.convert(value, kind, strict=True)
    except msgspec.ValidationError as error:
        raise RemoteError(Code.BAD_PAYLOAD, f"{kind.__name__.lower()}: {error}") from None


# A maker's word for one thing, short enough for the lid of a jar.
#
# code = maker's key b32 ‖ Ed25519(key, 01 'P' 'N' '1' ‖ said) b64 ‖ said said = msgpack [mint b4,
# serial, name, batch, gtin, unit, content, best_before_ms, more]
#
# `mint` is how the id of the entry begins that has published the serial number; `more` is a map of
# the other fields of a `Product`. What is not known is nil, and left out at the end.

MINT_BYTES: Final = 4
"""They tell the mints of one maker apart, whose serial numbers may be the same."""
_SIGNED: Final = b"\x01PN1"
_IN_A_ROW: Final = ("serial", "name", "batch", "gtin", "unit", "content", "best_before_ms")
_SAID_AT: Final = KEY_BYTES + SIGNATURE_BYTES


def short_code(key: SigningKey, mint: bytes, product: Product) -> bytes:
    """Return the code of a thing; `product` has its serial number."""
    more = msgspec.to_builtins(product, builtin_types=(bytes,))
    more.pop("maker", None)
    fields = [mint[:MINT_BYTES], *(more.pop(name, None) for name in _IN_A_ROW), more or None]
    while fields[-1] is None:
        fields.pop()
    said = encode(fields)
    return key.public + key.sign(_SIGNED + said) + said


def read_short_code(code: bytes) -> tuple[bytes, Product]:
    """Return how the id of its mint begins, and what a code says; its signer is the maker.

    Raises:
        RemoteError: with BAD_SIGNATURE, it is whole and not as its maker signed it.
    """
    maker, signature, said = code[:KEY_BYTES], code[KEY_BYTES:_SAID_AT], code[_SAID_AT:]
    fields: Any = decode(said, PAYLOAD_MAX)
    try:
        mint, *told = fields
        known = {name: one for name, one in zip(_IN_A_ROW, told, strict=False) if one is not None}
        (more,) = told[len(_IN_A_ROW) :] or ({},)
        whole = {**more, **known, "maker": maker, "minted": None, "code": code}
        product = msgspec.convert(whole, Product, strict=True)
    except (TypeError, ValueError, msgspec.ValidationError) as error:
        raise RemoteError(Code.MALFORMED, f"no code of a thing: {error}") from None
    if not isinstance(mint, bytes) or product.serial is None:
        raise RemoteError(Code.MALFORMED, "a code without a serial number")
    if not is_point(maker) or not verify(maker, signature + _SIGNED + said):
        raise RemoteError(Code.BAD_SIGNATURE, "a code that its maker has not signed")
    return mint, product
