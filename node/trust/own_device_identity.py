"""This device's identity: its keys, its name and its owner."""

from __future__ import annotations

import hashlib
from dataclasses import dataclass

from passby.ledger.checkpoint import WitnessKey
from passby.ledger.entry_drafts import Draft
from passby.node.trust.witness_key import derived_witness_seed
from passby.protocol.entry_types import EntryType
from passby.protocol.keys import Certificate, SigningKey, certificate_commitment
from passby.protocol.payloads import Genesis, encode_payload
from passby.protocol.sealed_box import BoxKey


def derived_box_seed(secret: bytes) -> bytes:
    """Derive a box key seed from `secret`, for a device that has no box key file."""
    return hashlib.blake2b(secret, person=b"passby box", digest_size=32).digest()


@dataclass(frozen=True, slots=True)
class Identity:
    """The keys, name and certificate of this device.

    Attributes:
        key: the device key, which signs entries.
        name: the display name.
        certificate: the root key's signed statement that the device key belongs to its owner.
        certificate_salt: the salt of the commitment that hides the certificate until it is
            revealed.
        code_key: 32 secret bytes from which handover codes are derived.
        trip: whether this is a trip device, which does not reveal its owner.
        box_seed: the seed of the key that decrypts messages. Derived from `code_key` if None.
        witness_seed: the seed of the key that cosigns checkpoints. Derived from `code_key` if None.
        former_box_seeds: the seeds of earlier box keys, for which messages may still arrive.
    """

    key: SigningKey
    name: str
    certificate: bytes
    certificate_salt: bytes
    code_key: bytes
    trip: bool = False
    box_seed: bytes | None = None
    witness_seed: bytes | None = None
    former_box_seeds: tuple[bytes, ...] = ()

    @property
    def person(self) -> bytes | None:
        """The owner's root public key, or None on a trip device, which must not reveal it."""
        return None if self.trip else Certificate.parse(self.certificate).root

    @property
    def witness(self) -> WitnessKey:
        """The key with which this device cosigns checkpoints. It is used for nothing else."""
        seed = self.witness_seed or derived_witness_seed(self.code_key + self.key.public)
        return WitnessKey(SigningKey(seed))

    @property
    def box(self) -> BoxKey:
        """The key pair to which other devices encrypt messages for this device."""
        return BoxKey(self.box_seed or derived_box_seed(self.code_key))

    def genesis(self) -> Draft:
        """Return the draft of the chain's first entry.

        The payload reveals the certificate, except on a trip device.
        """
        payload = (
            Genesis(self.name or None, box=self.box.public)
            if self.trip
            else Genesis(self.name, self.certificate, self.certificate_salt, self.box.public)
        )
        commitment = certificate_commitment(self.certificate_salt, self.certificate)
        return Draft(EntryType.GENESIS, facts=(commitment,), payload=encode_payload(payload))
