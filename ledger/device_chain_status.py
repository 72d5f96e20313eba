"""Determine the status of a device's chain from its root key's statements.

A root key can revoke a device (a "seal" in the code) or resolve a fork in its chain (a "heal"). A
root key has this authority only if the device's genesis entry commits to a certificate from that
key. Statements by other root keys are stored, because the genesis may arrive later, but have no
effect.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable, Iterator
from functools import lru_cache
from typing import Final

import msgspec

from passby.ledger.validation_verdicts import Evidence, ProofTopic
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import FINISHING_TYPES, TRADE_TYPES, EntryType, trade_of
from passby.protocol.errors import RemoteError
from passby.protocol.keys import Certificate, certificate_commitment
from passby.protocol.limits import TRADE_STEPS_MAX
from passby.protocol.payloads import Genesis, Stated, decode_payload
from passby.protocol.root_statements import (
    ForkResolution,
    Revocation,
    Statement,
    effective_fork_resolution,
    effective_revocation,
    may_be_abandoned,
    parse_statement,
)


class ChainStanding(msgspec.Struct, frozen=True, gc=False):
    """The revocation (`seal`) and fork resolution (`heal`) in effect for a chain.

    Entries up to seq `obliged_to` are appended even though they are revoked, because another person
    relies on one of them and the earlier ones link to it.
    """

    seal: Revocation | None = None
    heal: ForkResolution | None = None
    obliged_to: int = 0


_FORK_TOPICS: Final = (ProofTopic.FORK, ProofTopic.CHECKPOINT)
FREE: Final = ChainStanding()
"""The status of a chain with no revocation or fork resolution. Compare with `is`."""
CERTIFICATES_READ_MAX: Final = 4096
"""Maximum number of verified certificates to cache, about 2 MB.

Verifying the certificate is the slowest step in determining the owner of a device.
"""
_parse_certificate = lru_cache(maxsize=CERTIFICATES_READ_MAX)(Certificate.parse)


class Device(msgspec.Struct, frozen=True):
    """One of a person's devices: its key, its certificate's date and its revocation, if any.

    `begun` is false if the device is certified but no entry of its chain is stored. `seal` is then
    always None.
    """

    key: bytes
    certified_at_ms: int
    begun: bool
    seal: Revocation | None


def statement_in(record: Record) -> Statement | None:
    """Return the valid certificate, revocation or fork resolution in a record, or None."""
    if record.entry.body.type != EntryType.STATEMENT or record.payload is None:
        return None
    try:
        return parse_statement(decode_payload(record.payload, Stated).statement)
    except RemoteError:
        return None


def certificate_in(genesis: Record | None) -> Certificate | None:
    """Return the device certificate that a genesis payload reveals, or None.

    The result is None if the payload is missing or omits the certificate, or if the certificate
    does not match the entry's author and commitment.
    """
    if genesis is None or genesis.payload is None:
        return None
    try:
        genesis_payload = decode_payload(genesis.payload, Genesis)
        if genesis_payload.certificate is None or genesis_payload.certificate_salt is None:
            return None
        certificate = _parse_certificate(genesis_payload.certificate)
    except RemoteError:
        return None
    commitment = certificate_commitment(
        genesis_payload.certificate_salt, genesis_payload.certificate
    )
    entry = genesis.entry
    if certificate.device != entry.author or entry.body.facts != (commitment,):
        return None
    return certificate


def certificate_of(
    genesis: Record | None, statements: Callable[[], Iterable[Statement]]
) -> Certificate | None:
    """Return a device's certificate as revealed by its genesis or a revocation, or None.

    Args:
        genesis: the first record of the device's chain.
        statements: returns the root statements about the device. It is called only if the genesis
            does not reveal the certificate.
    """
    certificate = certificate_in(genesis)
    if certificate is not None or genesis is None:
        return certificate
    for statement in statements():
        if (
            isinstance(statement, Revocation)
            and statement.opening
            and statement.opening.opens(genesis.entry)
        ):
            return statement.opening.certificate
    return None


def has_say(statement: Statement, genesis: Record | None, person: bytes) -> bool:
    """Return whether the root key that signed `statement` has authority over the device.

    Args:
        statement: a certificate, revocation or fork resolution. A revocation may itself reveal the
            device's certificate.
        genesis: the first record of the device's chain.
        person: the device's root key as known before this statement, or the device key if unknown.
    """
    if person == statement.root:
        return True
    certificate = certificate_of(genesis, lambda: [statement])
    return certificate is not None and certificate.root == statement.root


def is_revoked(seal: Revocation, entry: Entry) -> bool:
    """Return whether an entry of a revoked device falls under the revocation `seal`.

    That is the case if the entry comes after the last valid entry, or has the same seq but a
    different id.
    """
    return entry.seq > seal.seq or (entry.seq == seal.seq and entry.id != seal.id)


def stands(entry: Entry, trade: Iterable[Entry], person_of: Callable[[bytes], bytes]) -> bool:
    """Return whether a revoked entry remains binding because another person relied on it.

    A trade entry remains binding if an entry by another person in the same trade refers to it. That
    person must not be harmed by a revocation, regardless of its date. Only timestamps could
    distinguish entries written before the revocation from later ones, and the root key chooses the
    revocation's date. A thief gains nothing from this rule except obligations to an accomplice.

    Args:
        entry: the revoked entry.
        trade: the entries of the same trade, by any author.
        person_of: returns an author's root key, or the author's own key if that is unknown.
    """
    if entry.body.type not in TRADE_TYPES:
        return False
    person = person_of(entry.author)
    return any(
        entry.id in other.body.refs
        and other.author != entry.author
        and person_of(other.author) != person
        for other in trade
    )


def finishes(entry: Entry, trade: Iterable[Entry]) -> bool:
    """Return whether a frozen author may append `entry` to finish a trade that was open.

    Freezing must not cost either party a trade that was already agreed. If the author has proposed
    or reserved in the trade and another author has written in it too, the author may still append
    handover, receipt, release and cancel entries, up to `TRADE_STEPS_MAX` entries in the trade. The
    entry must directly follow the stored head. Allowing gaps would need a second kind of storage.

    Args:
        entry: an entry at or above the frozen seq that links to the stored branch.
        trade: the stored entries of the same trade, by any author.
    """
    if entry.body.type not in FINISHING_TYPES:
        return False
    entries = list(trade)
    authors_entries = [other for other in entries if other.author == entry.author]
    has_opened = any(
        other.body.type in (EntryType.PROPOSE, EntryType.RESERVE) for other in authors_entries
    )
    return has_opened and len(authors_entries) < min(len(entries), TRADE_STEPS_MAX)


def finishes_among(entry: Entry, trade: Callable[[bytes], Iterable[Record]]) -> bool:
    """Return whether an author frozen for misbehaviour may append `entry` to finish a trade.

    Like `finishes`, but `trade` is a function that looks up a trade's records by proposal id.
    """
    if entry.body.type not in FINISHING_TYPES:
        return False
    return finishes(entry, (record.entry for record in trade(entry.body.refs[0])))


def stands_among(
    entry: Entry,
    trade: Callable[[bytes], Iterable[Record]],
    person_of: Callable[[bytes], bytes],
) -> bool:
    """Return whether a revoked entry remains binding because another person relied on it.

    That is the case if another person's entry in the same trade refers to it. `trade` looks up a
    trade's records by the id of its `propose` entry. See `stands` for the reasoning.
    """
    if entry.body.type not in TRADE_TYPES:
        return False
    return stands(entry, (record.entry for record in trade(trade_of(entry))), person_of)


def heals(heal: ForkResolution, evidence: Evidence | None, held: Iterable[Entry]) -> bool:
    """Return whether a fork resolution is valid, given the proof and the stored branch.

    Args:
        heal: the fork resolution that applies to the chain.
        evidence: the misbehaviour proof against the author. If None, the resolution is valid only
            if the kept branch is the stored one.
        held: the chain's stored entries from the resolution's seq onwards.
    """
    branch = list(held)
    has_kept_branch = bool(branch) and branch[0].id == heal.id
    if evidence is None:
        return has_kept_branch
    if evidence.proof not in _FORK_TOPICS or evidence.seq < heal.seq:
        return False
    abandoned = [] if has_kept_branch else branch
    if evidence.proof is ProofTopic.CHECKPOINT:
        # A checkpoint proof shows that two branches existed, but no abandoned entries.
        pass
    elif evidence.seq == heal.seq:
        sides = [element for element in evidence.elements if element]
        if not any(side[0].id == heal.id for side in sides):
            return False
        abandoned += [entry for side in sides if side[0].id != heal.id for entry in side]
    elif not abandoned:
        # The kept branch forked again, or a trade entry was found on the abandoned branch.
        return False
    return may_be_abandoned(entry.body.type for entry in abandoned)


def stand_ins(
    sealed: Container[bytes], person_of: Callable[[bytes], bytes]
) -> Callable[[bytes, bytes], bool]:
    """Return a predicate `(author, party)`: may `author` issue receipts on behalf of `party`?

    Another device of the same person may do so once the party's device is in `sealed`, the set of
    revoked devices. The lost device can no longer acknowledge goods or payment, and a receipt does
    not change any stock.
    """

    def stands_in(author: bytes, party: bytes) -> bool:
        if party not in sealed or author == party:
            return False
        person = person_of(party)
        return person != party and person_of(author) == person

    return stands_in


class RootStatementIndex:
    """An in-memory index of root statements that computes and caches each device's status.

    Root statements are certificates, revocations and fork resolutions signed by a root key.

    Args:
        statements: the root statements already stored.
        genesis: returns the first record of an author's chain.
        evidence: returns the misbehaviour proof against an author, or None.
        held_from: yields an author's stored entries from a given seq onwards.
    """

    def __init__(
        self,
        statements: Iterable[Statement],
        genesis: Callable[[bytes], Record | None],
        evidence: Callable[[bytes], Evidence | None],
        held_from: Callable[[bytes, int], Iterator[Entry]],
    ) -> None:
        self._genesis = genesis
        self._evidence = evidence
        self._entries_from = held_from
        self._statements_by_device: dict[bytes, dict[bytes, Statement]] = {}
        self._standing: dict[bytes, ChainStanding] = {}
        for statement in statements:
            self.add(statement)

    def add(self, statement: Statement) -> bool:
        """Add a certificate, revocation or fork resolution. Return False if already present."""
        by_raw = self._statements_by_device.setdefault(statement.device, {})
        if statement.raw in by_raw:
            return False
        by_raw[statement.raw] = statement
        self.invalidate(statement.device)
        return True

    def remove(self, statements: Iterable[Statement]) -> None:
        """Remove root statements, such as revocations, and clear their devices' cached status."""
        for statement in statements:
            by_raw = self._statements_by_device.get(statement.device, {})
            by_raw.pop(statement.raw, None)
            if not by_raw:
                self._statements_by_device.pop(statement.device, None)
            self.invalidate(statement.device)

    def __len__(self) -> int:
        """Return the total number of certificates, revocations and fork resolutions."""
        return sum(map(len, self._statements_by_device.values()))

    def about(self, device: bytes | None) -> list[Statement]:
        """Return a device's certificates, revocations and fork resolutions, sorted by raw bytes.

        If `device` is None, returns those of all devices.
        """
        groups = (
            self._statements_by_device.values()
            if device is None
            else [self._statements_by_device.get(device, {})]
        )
        return sorted(
            (statement for by_raw in groups for statement in by_raw.values()),
            key=lambda statement: statement.raw,
        )

    def concerns(self, author: bytes) -> bool:
        """Return whether this author has any certificate, revocation or fork resolution here."""
        return author in self._statements_by_device

    def invalidate(self, author: bytes) -> None:
        """Invalidate an author's cached revocation and fork resolution status.

        Call this after a change to the author's genesis entry, misbehaviour proof, revocations or
        fork resolutions.
        """
        self._standing.pop(author, None)

    def standing(self, author: bytes) -> ChainStanding:
        """Return the revocation and fork resolution in effect for the author's chain."""
        if author not in self._statements_by_device:
            return FREE
        status = self._standing.get(author)
        if status is None:
            status = self._standing[author] = self._compute_standing(author)
        return status

    def root_of(self, author: bytes) -> bytes | None:
        """Return the author's root key, or None if no genesis or revocation reveals it."""
        certificate = self.certificate_of(author)
        return None if certificate is None else certificate.root

    def certificate_of(self, author: bytes) -> Certificate | None:
        """Return the certificate that links the author to a root key, or None if unknown."""
        by_raw = self._statements_by_device.get(author, {})
        return certificate_of(self._genesis(author), by_raw.values)

    def person_of(self, author: bytes) -> bytes:
        """Return the author's root key, or the author's own key if the owner is unknown."""
        return self.root_of(author) or author

    def _compute_standing(self, author: bytes) -> ChainStanding:
        root = self.root_of(author)
        if root is None:
            return FREE
        statements = self._statements_by_device[author].values()
        seal, heal = (
            effective_revocation(statements, root, author),
            effective_fork_resolution(statements, root, author),
        )
        if heal is not None and not heals(
            heal, self._evidence(author), self._entries_from(author, heal.seq)
        ):
            heal = None
        return FREE if seal is None and heal is None else ChainStanding(seal, heal)

    # Deprecated alias.
    look_again = invalidate


def devices_of(
    root: bytes,
    authors: Iterable[bytes],
    genesis: Callable[[bytes], Record | None],
    roots: RootStatementIndex,
) -> list[Device]:
    """Return the devices of the person with root key `root`, oldest certificate first.

    The result includes each of `authors` whose chain commits to a certificate from `root`. It also
    includes certified devices with no stored chain. These rest on the root's certificate alone,
    which is safe because no stored entries can be misattributed.
    """
    devices: dict[bytes, Device] = {}
    for author in authors:
        certificate = roots.certificate_of(author)
        if certificate is not None and certificate.root == root:
            seal = roots.standing(author).seal
            devices[author] = Device(author, certificate.at_ms, begun=True, seal=seal)
    for statement in roots.about(None):
        if isinstance(statement, Certificate) and statement.root == root:
            key = statement.device
            if key not in devices and genesis(key) is None:
                devices[key] = Device(key, statement.at_ms, begun=False, seal=None)
    return sorted(devices.values(), key=lambda device: (device.certified_at_ms, device.key))
