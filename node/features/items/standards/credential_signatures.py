"""Signatures on JSON credentials: W3C Data Integrity proofs with the suite `eddsa-jcs-2022`.

    signed = SHA-256(JCS(proof without its value)) ‖ SHA-256(JCS(document without its proof))

JCS is the JSON Canonicalization Scheme of RFC 8785. The signed message is 64 bytes of hashes, so
it cannot be mistaken for a ledger entry or any other message that passby signs. Source: Data
Integrity EdDSA Cryptosuites 1.0, section 3.3.
"""

from __future__ import annotations

import json
import math
from collections.abc import Mapping
from datetime import UTC
from decimal import Decimal
from hashlib import sha256
from typing import Any, Final

import base58

from passby.node.parsing.epoch_ms import from_ms
from passby.node.parsing.json_value import Json
from passby.protocol.keys import KEY_BYTES, SIGNATURE_BYTES, SigningKey, is_point, verify

_SUITE: Final = {"type": "DataIntegrityProof", "cryptosuite": "eddsa-jcs-2022"}
_ED25519_MULTICODEC: Final = b"\xed\x01"
"""The multicodec prefix of an Ed25519 public key."""
_PLAIN_DIGITS_MAX: Final = 21
"""Maximum number of integer digits that JavaScript prints before it switches to an exponent."""
_PLAIN_ZEROS: Final = -6


def did_of(public: bytes) -> str:
    """Return the DID of an Ed25519 public key: `did:key:z6Mk...`."""
    return f"did:key:{_to_multibase(_ED25519_MULTICODEC + public)}"


def key_of(method: object) -> bytes | None:
    """Extract the Ed25519 public key from a `did:key` identifier. None if it has no valid key."""
    try:
        decoded = _from_multibase(str(method).rpartition("#")[2].removeprefix("did:key:"))
    except ValueError:
        return None
    public = decoded.removeprefix(_ED25519_MULTICODEC)
    return public if len(public) == KEY_BYTES and is_point(public) else None


def prove(document: Mapping[str, Any], key: SigningKey, at_ms: int) -> Json:
    """Sign a JSON document and return a copy with an `eddsa-jcs-2022` proof.

    Args:
        document: a JSON object. Any existing proof is replaced.
        key: the issuer's signing key. The document should name its `did_of` as the issuer.
        at_ms: the signing time, in Unix milliseconds.
    """
    did = did_of(key.public)
    proof: Json = {
        **_SUITE,
        "created": f"{from_ms(at_ms, UTC):%Y-%m-%dT%H:%M:%SZ}",
        "verificationMethod": f"{did}#{did.removeprefix('did:key:')}",
        "proofPurpose": "assertionMethod",
    }
    if "@context" in document:
        proof["@context"] = document["@context"]
    unsigned = {name: value for name, value in document.items() if name != "proof"}
    proof["proofValue"] = _to_multibase(key.sign(_signing_input(unsigned, proof)))
    return {**unsigned, "proof": proof}


def verify_proof(document: Mapping[str, Any]) -> bytes | None:
    """Verify a document's proof and return the signer's public key, or None if it is invalid.

    The key must be embedded in the proof as a `did:key`, because no network lookup is made. The
    caller must check, with `did_of`, that the key belongs to the issuer.
    """
    proof = document.get("proof")
    if not isinstance(proof, Mapping) or any(proof.get(name) != _SUITE[name] for name in _SUITE):
        return None
    try:
        public, signature = (
            key_of(proof["verificationMethod"]),
            _from_multibase(str(proof["proofValue"])),
        )
        unsigned = {name: value for name, value in document.items() if name != "proof"}
        if "@context" in proof:
            if not _starts_with(unsigned.get("@context"), proof["@context"]):
                return None
            unsigned["@context"] = proof["@context"]
        message = _signing_input(unsigned, proof)
    except (KeyError, ValueError, RecursionError):
        return None
    if public is None or len(signature) != SIGNATURE_BYTES:
        return None
    return public if verify(public, signature + message) else None


def canonical_json(value: Any) -> str:
    """Serialise a JSON value in the canonical form of RFC 8785.

    Raises:
        ValueError: the value has no canonical form, such as NaN or a lone surrogate.
    """
    match value:
        case None | bool() | str():
            text = json.dumps(value, ensure_ascii=False)
            text.encode()  # raises on a lone surrogate
            return text
        case int() | float():
            return _js_number(value)
        case Mapping():
            if not all(isinstance(name, str) for name in value):
                raise ValueError("object key is not a string")
            # Sort by UTF-16 code units, in which astral characters precede some in the BMP.
            names = sorted(value, key=lambda name: name.encode("utf-16-be"))
            members = (f"{canonical_json(name)}:{canonical_json(value[name])}" for name in names)
            return "{" + ",".join(members) + "}"
        case list() | tuple():
            return "[" + ",".join(map(canonical_json, value)) + "]"
        case _:
            raise ValueError(f"{type(value).__name__} is not a JSON type")


def _js_number(value: float) -> str:
    """Format a number as JavaScript does (ECMA-262, Number::toString)."""
    number = float(value)
    if not math.isfinite(number) or number != value:
        raise ValueError("number cannot be represented in JavaScript")
    if number == 0:
        return "0"
    sign, digits, exponent = Decimal(repr(number)).normalize().as_tuple()
    text, point = "".join(map(str, digits)), len(digits) + int(exponent)
    minus = "-" if sign else ""
    if len(text) <= point <= _PLAIN_DIGITS_MAX:
        return minus + text.ljust(point, "0")
    if 0 < point <= _PLAIN_DIGITS_MAX:
        return f"{minus}{text[:point]}.{text[point:]}"
    if _PLAIN_ZEROS < point <= 0:
        return f"{minus}0.{'0' * -point}{text}"
    fraction = f".{text[1:]}" if len(text) > 1 else ""
    return f"{minus}{text[0]}{fraction}e{point - 1:+d}"


def _signing_input(document: Mapping[str, Any], proof: Mapping[str, Any]) -> bytes:
    options = {name: value for name, value in proof.items() if name != "proofValue"}
    return b"".join(sha256(canonical_json(part).encode()).digest() for part in (options, document))


def _starts_with(context: Any, prefix: Any) -> bool:
    if isinstance(context, list) and isinstance(prefix, list):
        return context[: len(prefix)] == prefix
    return bool(context == prefix)


def _to_multibase(data: bytes) -> str:
    return "z" + base58.b58encode(data).decode("ascii")


def _from_multibase(text: str) -> bytes:
    """Decode multibase base58 text (prefix `z`). Raises `ValueError` if invalid or too long."""
    if not text.startswith("z") or len(text) > 2 * SIGNATURE_BYTES:
        raise ValueError("not in base58")
    return bytes(base58.b58decode(text[1:]))
