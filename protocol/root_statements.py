"""Root statements: certificates, revocations and fork resolutions for a person's devices.

The root key signs these statements, because a lost or forked device cannot be trusted to report its
own status. They arrive as STATEMENT entries in any chain or on their own, in any order and possibly
repeated. They are evaluated as a set, so order and duplicates have no effect.

Anyone can certify any key, so a certificate alone proves nothing. A root key has authority over a
device only if the device's genesis entry commits to that root's certificate. The genesis of a
pseudonymous trip device contains only the commitment. If such a device is lost, its revocation
reveals the certificate.

The protocol calls a revocation a "seal" and a fork resolution a "heal". See
docs/reference/protocol/keys.md.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final, Self

from passby.protocol.codec import Value, decode, encode
from passby.protocol.entry import HASH_BYTES, SALT_BYTES, Entry
from passby.protocol.entry_types import TRADE_TYPES
from passby.protocol.errors import Code, RemoteError
from passby.protocol.keys import (
    CERTIFICATE,
    SIGNATURE_BYTES,
    STATEMENT_MAX,
    STATEMENT_PREFIX,
    Certificate,
    SigningKey,
    certificate_commitment,
    is_point,
    verify,
)
from passby.protocol.limits import AT_MS_MAX, SEQ_MAX

SEAL: Final = 2
HEAL: Final = 3
OPENED_SEAL: Final = 4


@dataclass(frozen=True, slots=True)
class Opening:
    """The salt and device certificate that open the hash commitment in a genesis entry.

    Reveals the owner of a device whose genesis does not publish its certificate.
    """

    salt: bytes
    certificate: Certificate

    def opens(self, genesis: Entry) -> bool:
        """Return whether `genesis` is by the certified device and commits to this certificate."""
        commitment = certificate_commitment(self.salt, self.certificate.raw)
        return genesis.author == self.certificate.device and genesis.body.facts == (commitment,)


@dataclass(frozen=True, slots=True)
class _EntryStatement:
    """Base class of revocations and fork resolutions, which name an entry in a device's chain."""

    root: bytes
    device: bytes
    seq: int
    id: bytes
    at_ms: int
    raw: bytes

    @classmethod
    def _issue(
        cls, kind: int, root: SigningKey, device: bytes, seq: int, entry_id: bytes, at_ms: int
    ) -> Self:
        message = STATEMENT_PREFIX + encode([kind, root.public, device, seq, entry_id, at_ms])
        return cls(root.public, device, seq, entry_id, at_ms, root.sign(message) + message)


@dataclass(frozen=True, slots=True)
class Revocation(_EntryStatement):
    """Statement, signed by a root key, that a device is lost.

    The entry `id` at `seq` is the last one that its owner wrote.

    Wire format: signature[64] ‖ 0x01 'P' 'S' '1' ‖ msgpack [2, root, device, seq, id, at_ms].
    With an `opening`, the array is [4, root, device, seq, id, at_ms, salt b16, certificate].
    """

    opening: Opening | None = None

    @classmethod
    def issue(
        cls,
        root: SigningKey,
        device: bytes,
        seq: int,
        entry_id: bytes,
        at_ms: int,
        opening: Opening | None = None,
    ) -> Self:
        """Sign a revocation of all entries of `device` after the entry `entry_id` at `seq`."""
        if opening is None:
            return cls._issue(SEAL, root, device, seq, entry_id, at_ms)
        opening_fields = [opening.salt, opening.certificate.raw]
        message = STATEMENT_PREFIX + encode(
            [OPENED_SEAL, root.public, device, seq, entry_id, at_ms, *opening_fields]
        )
        return cls(root.public, device, seq, entry_id, at_ms, root.sign(message) + message, opening)


@dataclass(frozen=True, slots=True)
class ForkResolution(_EntryStatement):
    """Statement, signed by a root key, that a device's chain forked at `seq` by accident.

    The branch with the entry `id` is the valid one.

    Wire format: signature[64] ‖ 0x01 'P' 'S' '1' ‖ msgpack [3, root, device, seq, id, at_ms].
    """

    @classmethod
    def issue(cls, root: SigningKey, device: bytes, seq: int, entry_id: bytes, at_ms: int) -> Self:
        """Sign a statement that resolves the fork of `device` at `seq` in favour of `entry_id`."""
        return cls._issue(HEAL, root, device, seq, entry_id, at_ms)


Statement = Certificate | Revocation | ForkResolution


def parse_statement(raw: bytes) -> Statement:
    """Parse a certificate, revocation or fork resolution, and verify its signature.

    Raises:
        RemoteError: the statement is malformed, or a key or a signature is invalid.
    """
    if raw[SIGNATURE_BYTES : SIGNATURE_BYTES + len(STATEMENT_PREFIX)] != STATEMENT_PREFIX:
        raise RemoteError(Code.MALFORMED, "not a root statement")
    value = decode(raw[SIGNATURE_BYTES + len(STATEMENT_PREFIX) :], STATEMENT_MAX)
    match value:
        case [int(kind), *_] if kind == CERTIFICATE and not isinstance(kind, bool):
            return Certificate.parse(raw)
        case [
            int(kind),
            bytes(root),
            bytes(device),
            int(seq),
            bytes(entry_id),
            int(at_ms),
            *opening_fields,
        ] if (
            (kind in (SEAL, HEAL) if not opening_fields else kind == OPENED_SEAL)
            and not any(isinstance(number, bool) for number in (kind, seq, at_ms))
            and 1 <= seq <= SEQ_MAX
            and len(entry_id) == HASH_BYTES
            and 0 <= at_ms <= AT_MS_MAX
        ):
            pass
        case _:
            raise RemoteError(Code.BAD_FIELD, "not a statement of a known kind")
    if not is_point(root) or not is_point(device):
        raise RemoteError(Code.BAD_KEY, "statement key is not a valid curve point")
    if not verify(root, raw):
        raise RemoteError(Code.BAD_SIGNATURE, "a statement not signed by its root")
    if kind == HEAL:
        return ForkResolution(root, device, seq, entry_id, at_ms, raw)
    opening = _parse_opening(opening_fields, root, device) if opening_fields else None
    return Revocation(root, device, seq, entry_id, at_ms, raw, opening)


def _parse_opening(fields: list[Value], root: bytes, device: bytes) -> Opening:
    match fields:
        case [bytes(salt), bytes(raw)] if len(salt) == SALT_BYTES:
            certificate = Certificate.parse(raw)
        case _:
            raise RemoteError(Code.BAD_FIELD, "revocation does not start with a genesis entry")
    if (certificate.root, certificate.device) != (root, device):
        raise RemoteError(Code.BAD_FIELD, "revocation starts with another device's certificate")
    return Opening(salt, certificate)


def effective_revocation(
    statements: Iterable[Statement], root: bytes, device: bytes
) -> Revocation | None:
    """Return the effective revocation of `device` by `root`, or None if there is none.

    The revocation with the lowest seq applies. The lower entry id breaks a tie, so that every node
    chooses the same one.
    """
    revocations = [
        statement
        for statement in _statements_for(statements, root, device)
        if isinstance(statement, Revocation)
    ]
    return min(
        revocations,
        key=lambda revocation: (revocation.seq, revocation.id, revocation.at_ms, revocation.raw),
        default=None,
    )


def effective_fork_resolution(
    statements: Iterable[Statement], root: bytes, device: bytes
) -> ForkResolution | None:
    """Return the effective fork resolution for `device` by `root`, or None if there is none.

    Resolutions that differ in seq or in the chosen branch are all void. Otherwise an owner could
    show a different branch to each half of the network.
    """
    resolutions = [
        statement
        for statement in _statements_for(statements, root, device)
        if isinstance(statement, ForkResolution)
    ]
    if len({(resolution.seq, resolution.id) for resolution in resolutions}) != 1:
        return None
    return min(resolutions, key=lambda resolution: (resolution.at_ms, resolution.raw))


def may_be_abandoned(types: Iterable[int]) -> bool:
    """Return whether a fork resolution may abandon a branch with entries of these types.

    A branch that contains any trade entry may not be abandoned, because other parties relied on it.
    """
    return not any(kind in TRADE_TYPES for kind in types)


def _statements_for(statements: Iterable[Statement], root: bytes, device: bytes) -> list[Statement]:
    return [
        statement
        for statement in statements
        if statement.root == root and statement.device == device
    ]
