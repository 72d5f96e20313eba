"""Test users with a root key, certified devices and root statements."""

from __future__ import annotations

from tests.ledger.authors import NOW_MS, SALT, Author, hash_of

from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.keys import Certificate, SigningKey, certificate_commitment
from passby.protocol.payloads import Genesis, Stated, encode_payload
from passby.protocol.root_statements import ForkResolution, Opening, Revocation, Statement


class Person:
    """A root key and the devices it certifies."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.root = SigningKey(hash_of(f"root of {name}"))

    def device(self, name: str, *, private: bool = False) -> Author:
        """Return a device with a genesis entry. A private one hides its certificate."""
        author = Author(f"{self.name}'s {name}")
        certificate = self.certify(author).raw
        shown = Genesis() if private else Genesis(self.name, certificate, SALT)
        fact = certificate_commitment(SALT, certificate)
        author.append_entry(EntryType.GENESIS, encode_payload(shown), facts=(fact,))
        return author

    def certify(self, author: Author) -> Certificate:
        return Certificate.issue(self.root, author.public, NOW_MS)

    def revocation(self, last: Record, opening: Opening | None = None) -> Revocation:
        """Revoke a device after the given entry of its chain."""
        entry = last.entry
        return Revocation.issue(self.root, entry.author, entry.seq, entry.id, NOW_MS, opening)

    def opening(self, private: Author) -> Opening:
        """Return the salt and certificate whose hash is in a private device's genesis entry."""
        return Opening(SALT, self.certify(private))

    def fork_resolution(self, kept: Record) -> ForkResolution:
        """Resolve a fork in favour of the branch that begins with `kept`."""
        entry = kept.entry
        return ForkResolution.issue(self.root, entry.author, entry.seq, entry.id, NOW_MS)


def append_statement(author: Author, statement: Statement) -> Record:
    """Append a certificate, revocation or fork resolution to the chain of `author`."""
    return author.append_entry(EntryType.STATEMENT, encode_payload(Stated(statement.raw)))
