"""Distributes revocations ("seals") and fork resolutions ("heals") outside any chain.

A chain that is frozen everywhere cannot carry its own fork resolution. A revocation is recorded in
another device's chain, which the nodes that store the revoked chain may not replicate.

Each peer is sent the known statements when its session starts, and new ones as they arrive. A
statement from a peer is handled as follows:

    the device's chain is stored       it is stored and forwarded, if its root key has
                                       authority over the device
    the device's chain is not stored   it is deferred, for the length of the session, until the
                                       chain arrives and, for a fork resolution, is frozen
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import Final

import trio

from passby.ledger.device_chain_status import has_say, statement_in
from passby.ledger.frame_ingest import AffectedRecords
from passby.node.storage.chains import Chains
from passby.node.storage.limits import BULK_SLICE
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.root_statements import ForkResolution, Revocation, Statement, parse_statement

STATEMENTS_TOLD_MAX: Final = 1024
"""Maximum number of root statements sent to a peer at the start of a session.

Accidental forks are rare. Beyond the limit, older statements travel only inside chains.
"""
HEALS_WAITING_MAX: Final = 64
"""Maximum number of root statements deferred per session because their chain is not stored yet."""

_PER_DEVICE_MAX = 2
"""Maximum number of statements of each kind sent per device.

Two fork resolutions are enough to show that neither is valid.
"""


SealOrHeal = ForkResolution | Revocation


class DeviceStatements:
    """Tracks the known revocations and fork resolutions, and passes new ones to `tell`."""

    def __init__(self, chains: Chains, tell: Callable[[Sequence[bytes]], None]) -> None:
        self._chains = chains
        self._broadcast = tell
        self._known: dict[bytes, None] | None = None
        self._count_by_device: Counter[tuple[bytes, type[SealOrHeal]]] = Counter()
        """The number of known statements per device and statement type."""
        chains.on_records(self._on_records)
        chains.on_bulk(self._on_bulk)

    def known(self) -> list[bytes]:
        """Return the encoded revocations and fork resolutions to send at the start of a session."""
        return list(self._read_known())[-STATEMENTS_TOLD_MAX:]

    async def heard(self, raws: Sequence[bytes], waiting: dict[bytes, bytes]) -> None:
        """Store the revocations and fork resolutions that a peer sent.

        Those about a device whose chain is not stored are deferred.

        Args:
            raws: the statements in wire format.
            waiting: this peer's deferred statements, each mapped to its device key. Updated in
                place.
        """
        for raw in raws:
            if raw in self._read_known() or raw in waiting:
                continue
            statement = parse_statement(raw)
            if not isinstance(statement, SealOrHeal):
                continue
            if self._chains.head_seq(statement.device):
                await self._store(statement)
            elif len(waiting) < HEALS_WAITING_MAX:
                waiting[raw] = statement.device

    async def look_again(self, waiting: dict[bytes, bytes]) -> None:
        """Store the deferred revocations and fork resolutions that now apply.

        They are removed from `waiting`. A revocation applies once the device's chain is stored, and
        a fork resolution once that chain is frozen.
        """
        for raw in [raw for raw, device in waiting.items() if self._chains.head_seq(device)]:
            statement = parse_statement(raw)
            assert isinstance(statement, SealOrHeal), "nothing else waits"
            if isinstance(statement, Revocation) or self._chains.is_frozen(statement.device):
                await self._store(statement)
                del waiting[raw]

    async def heal(self, statement: ForkResolution) -> None:
        """Store the user's fork resolution and send it to every peer. See `publish`."""
        await self.publish(statement)

    async def publish(self, statement: SealOrHeal) -> None:
        """Store a revocation or fork resolution by the user's root key, and send it to every peer.

        Raises:
            RefusedError: the device belongs to someone else or its chain is not stored, or the
                statement is redundant.
        """
        if not await self._store(statement):
            raise RefusedError(
                "This isn't one of your known devices, or its fork has already been resolved.",
                "`passby device list` shows your devices.",
            )

    async def _store(self, statement: SealOrHeal) -> bool:
        if not self._remember(statement):
            return False
        try:
            added = await self._chains.add_statement(statement)
        except LocalError:
            self._known = None
            raise
        if added:
            self._broadcast([statement.raw])
        return added

    def _remember(self, statement: SealOrHeal) -> bool:
        """Add a revocation or fork resolution to the known set.

        Returns False if it is already known or need not be sent to peers.
        """
        known, key = self._read_known(), (statement.device, type(statement))
        if statement.raw in known or self._count_by_device[key] >= _PER_DEVICE_MAX:
            return False
        if not self._has_authority(statement):
            return False
        known[statement.raw] = None
        self._count_by_device[key] += 1
        return True

    def _has_authority(self, statement: SealOrHeal) -> bool:
        """Return whether a revocation or fork resolution has an authorised signer.

        The device's chain must be stored, and the signer must have authority over it. Anyone can
        write such a statement about any device into a chain. Those must not crowd out the ones by
        the device's own root key.
        """
        device, reader = statement.device, self._chains.reader
        if not self._chains.head_seq(device):
            return False
        return has_say(statement, reader.record_at(device, 1), reader.person_of(device))

    def _read_known(self) -> dict[bytes, None]:
        if self._known is None:
            self._known = {}
            self._count_by_device.clear()
            self._remember_all(self._chains.reader.statements())
        return self._known

    def _remember_all(self, statements: Iterable[Statement]) -> list[bytes]:
        """Add stored revocations and fork resolutions to the known set.

        Returns the new ones in wire format.
        """
        relevant = (statement for statement in statements if isinstance(statement, SealOrHeal))
        return [statement.raw for statement in relevant if self._remember(statement)]

    def _on_records(self, records: Sequence[Record]) -> None:
        new_raws: list[bytes] = []
        for record in records:
            match record.entry.body.type:
                case EntryType.GENESIS:
                    new_raws += self._on_genesis(record.entry.author)
                case EntryType.STATEMENT:
                    statement = statement_in(record)
                    new_raws += self._remember_all([] if statement is None else [statement])
                case _:
                    pass
        if new_raws:
            self._broadcast(new_raws)

    def _on_genesis(self, author: bytes) -> list[bytes]:
        # The genesis entry shows who owns the device, so statements about it can now be checked.
        return self._remember_all(self._chains.reader.statements(author))

    async def _on_bulk(self, places: AffectedRecords) -> None:
        new_raws: list[bytes] = []
        for index, raw in enumerate(places.statements):
            new_raws += self._remember_all([parse_statement(raw)])
            if index % BULK_SLICE == 0:
                await trio.lowlevel.checkpoint()
        for author in places.begun:
            new_raws += self._on_genesis(author)
        if new_raws:
            self._broadcast(new_raws)
