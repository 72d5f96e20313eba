"""Distributes revocations ("seals") and fork resolutions ("heals") outside any chain.

A chain that is frozen everywhere cannot carry its own fork resolution. A revocation is recorded in
another device's chain, which the nodes that store the revoked chain may not replicate.

Each peer is sent the known statements when its session starts, and new ones as they arrive. A
statement from a peer is handled as follows:

    the device's chain is stored       it is stored and forwarded, if its root key has
                                       authority over the device
    the device's chain is not stored   it is deferred, for the length of the session, until the
                                       chain arrives and, for a fork resolution, is frozen

The module also has `FormerSessions`, the state for resuming sync with a peer.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Final

import trio

from passby.ledger.device_status import has_say, statement_in
from passby.ledger.frame_ingest import Places
from passby.ledger.sync_events import Heard
from passby.node.network.interface import PeerId
from passby.node.storage.chains import Chains
from passby.node.storage.limits import BULK_SLICE
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.root_statements import ForkResolution, Revocation, Statement, parse_statement

PEERS_HEARD_MAX: Final = 256
"""Maximum number of peers for which the state to resume sync is remembered.

These peers need not announce all their heads again when they reconnect. The oldest is evicted
first.
"""
PROOF_ARRIVES_S: Final = 60
"""Seconds after which a sent proof is assumed to have arrived.

If the stream breaks sooner, the proof is sent again.
"""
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
        """Return the statements to send to a peer at the start of a session, in wire format."""
        return list(self._read_known())[-STATEMENTS_TOLD_MAX:]

    async def heard(self, raws: Sequence[bytes], waiting: dict[bytes, bytes]) -> None:
        """Store the statements that a peer sent, or defer those whose chain is not stored.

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
        """Store the deferred statements that now apply, and remove them from `waiting`.

        A revocation applies once its chain is stored, and a fork resolution once that is frozen.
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
        """Store a statement signed by the user's root key, and send it to every peer.

        Raises:
            RefusedError: the device belongs to someone else or its chain is not stored, or the
                statement is redundant.
        """
        if not await self._store(statement):
            raise RefusedError(
                "This is no device of yours that is known here, or it was healed before.",
                "`passby device list` shows your devices.",
            )

    async def _store(self, statement: SealOrHeal) -> bool:
        if not self._remember(statement):
            return False
        try:
            added = await self._chains.state(statement)
        except LocalError:
            self._known = None
            raise
        if added:
            self._broadcast([statement.raw])
        return added

    def _remember(self, statement: SealOrHeal) -> bool:
        """Add a statement to the known set. Return False if it is known or need not be sent."""
        known, key = self._read_known(), (statement.device, type(statement))
        if statement.raw in known or self._count_by_device[key] >= _PER_DEVICE_MAX:
            return False
        if not self._has_authority(statement):
            return False
        known[statement.raw] = None
        self._count_by_device[key] += 1
        return True

    def _has_authority(self, statement: SealOrHeal) -> bool:
        """Return whether the device's chain is stored and the signer has authority over it.

        Anyone can write a statement about any device into a chain. Such statements must not crowd
        out those by the device's own root key.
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
        """Add stored statements to the known set, and return the new ones in wire format."""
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

    async def _on_bulk(self, places: Places) -> None:
        new_raws: list[bytes] = []
        for index, raw in enumerate(places.statements):
            new_raws += self._remember_all([parse_statement(raw)])
            if index % BULK_SLICE == 0:
                await trio.lowlevel.checkpoint()
        for author in places.begun:
            new_raws += self._on_genesis(author)
        if new_raws:
            self._broadcast(new_raws)


# State that outlives a sync session, so that the next one with that peer can resume.
#
#     the heads it announced     it then announces only the heads that have changed since
#     the proofs it may lack     a proof goes only to peers known to store the accused chain,
#                                and a resuming peer does not announce that chain again


class FormerSessions:
    """The state needed to resume sync, for up to `PEERS_HEARD_MAX` disconnected peers."""

    def __init__(self) -> None:
        self._resume_state: dict[PeerId, Heard] = {}
        self._to_prove: dict[PeerId, set[bytes]] = {}
        """For each peer in `_resume_state`, the frozen authors whose proofs it may lack."""

    def heard(self, peer: PeerId) -> Heard | None:
        """Return the state for resuming sync with a peer, or None if it must list all its heads."""
        return self._resume_state.get(peer)

    def to_prove(self, peer: PeerId) -> Collection[bytes]:
        """Return the frozen authors whose misbehaviour proofs the peer may lack."""
        return self._to_prove.get(peer, ())

    def keep(self, peer: PeerId, heard: Heard | None, proven: Mapping[bytes, float]) -> None:
        """Save the state of a session that has ended, replacing any earlier state.

        Args:
            peer: the peer of that session.
            heard: the heads that the peer announced, or None to save nothing.
            proven: the trio time at which a proof was sent, by accused author.
        """
        self._resume_state.pop(peer, None)
        self._to_prove.pop(peer, None)
        if heard is None:
            return
        while len(self._resume_state) >= PEERS_HEARD_MAX:
            oldest = next(iter(self._resume_state))
            del self._resume_state[oldest]
            self._to_prove.pop(oldest, None)
        self._resume_state[peer] = heard
        since_s = trio.current_time() - PROOF_ARRIVES_S
        if maybe_lost := {author for author, at_s in proven.items() if at_s > since_s}:
            self._to_prove[peer] = maybe_lost

    def proven_false(self, author: bytes, here: Collection[PeerId]) -> None:
        """Queue a new misbehaviour proof for the peers that are currently disconnected.

        Args:
            author: the accused author.
            here: the peers that have a session, and so are sent the proof immediately.
        """
        for peer in self._resume_state.keys() - here:
            self._to_prove.setdefault(peer, set()).add(author)

    def forget_heard(self) -> None:
        """Discard the saved heads, so that every peer lists all its heads when it reconnects."""
        self._resume_state.clear()
