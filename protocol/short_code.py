"""A maker's word for one thing, short enough for the lid of a jar.

    code = maker's key b32 ‖ Ed25519(key, 01 'P' 'N' '1' ‖ said) b64 ‖ said
    said = msgpack [mint b4, serial, name, batch, gtin, unit, content, best_before_ms, more]

`mint` is how the id of the entry begins that has published the serial number; `more` is a map of
the other fields of a `Product`. What is not known is nil, and left out at the end.
"""

from __future__ import annotations

from typing import Any, Final

import msgspec

from passby.protocol.codec import decode, encode
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES, SigningKey, is_point, verify
from passby.protocol.limits import PAYLOAD_MAX
from passby.protocol.product import Product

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
