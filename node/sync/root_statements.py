"""Heals and seals that travel alone.

A chain that is frozen everywhere cannot carry its own heal; and the chain that carries a seal may
interest nobody who keeps the chain that is sealed.

Each neighbour is sent those that are known when a session begins, and others as they come. What
becomes of one that a neighbour sends:

    its chain is held       kept and sent on, if it is by a root that has a say over the device
    the chain is not held   waits with the session, until the chain is held, and for a heal until it
                            is found forked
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
"""Peers that need not name all their heads again when they come back; the oldest goes first."""
PROOF_ARRIVES_S: Final = 60
"""A proof given to a stream that breaks within this may be lost, and is sent again."""
STATEMENTS_TOLD_MAX: Final = 1024
"""Heals and seals sent to a neighbour at the start of a session. Innocent forks are rare; with
more, the older ones travel in chains alone."""
HEALS_WAITING_MAX: Final = 64
"""Heals and seals kept for a session that are of chains not held yet."""

_TOLD_OF_ONE = 2
"""Heals of one device that are sent: a second one shows that none is valid. As many seals."""


SealOrHeal = ForkResolution | Revocation


class DeviceStatements:
    """The heals and seals known here."""

    def __init__(self, chains: Chains, tell: Callable[[Sequence[bytes]], None]) -> None:
        self._chains = chains
        self._tell = tell
        self._known: dict[bytes, None] | None = None
        self._count: Counter[tuple[bytes, type[SealOrHeal]]] = Counter()
        """(device, kind) -> how many are known."""
        chains.on_records(self._look_into)
        chains.on_bulk(self._look_into_bulk)

    def known(self) -> list[bytes]:
        """Return those to send to a neighbour, as on the wire."""
        return list(self._read_known())[-STATEMENTS_TOLD_MAX:]

    async def heard(self, raws: Sequence[bytes], waiting: dict[bytes, bytes]) -> None:
        """Keep what a neighbour sends, or let it wait.

        Args:
            raws: as on the wire.
            waiting: raw -> device of what this neighbour sent of chains not held here.
        """
        for raw in raws:
            if raw in self._read_known() or raw in waiting:
                continue
            statement = parse_statement(raw)
            if not isinstance(statement, SealOrHeal):
                continue
            if self._chains.head_seq(statement.device):
                await self._keep(statement)
            elif len(waiting) < HEALS_WAITING_MAX:
                waiting[raw] = statement.device

    async def look_again(self, waiting: dict[bytes, bytes]) -> None:
        """Keep what waited for a chain that is held by now, or found forked."""
        for raw in [raw for raw, device in waiting.items() if self._chains.head_seq(device)]:
            statement = parse_statement(raw)
            assert isinstance(statement, SealOrHeal), "nothing else waits"
            if isinstance(statement, Revocation) or self._chains.is_frozen(statement.device):
                await self._keep(statement)
                del waiting[raw]

    async def heal(self, statement: ForkResolution) -> None:
        """Keep a heal of this person's, and send it; see `publish`."""
        await self.publish(statement)

    async def publish(self, statement: SealOrHeal) -> None:
        """Keep what this person's root says, and send it to every neighbour.

        Raises:
            RefusedError: it is of somebody else's device, or one that is not held.
        """
        if not await self._keep(statement):
            raise RefusedError(
                "This is no device of yours that is known here, or it was healed before.",
                "`passby device list` shows your devices.",
            )

    async def _keep(self, statement: SealOrHeal) -> bool:
        if not self._note(statement):
            return False
        try:
            added = await self._chains.state(statement)
        except LocalError:
            self._known = None
            raise
        if added:
            self._tell([statement.raw])
        return added

    def _note(self, statement: SealOrHeal) -> bool:
        """Count a statement among those known; False if it is, or need not be sent."""
        known, about = self._read_known(), (statement.device, type(statement))
        if statement.raw in known or self._count[about] >= _TOLD_OF_ONE:
            return False
        if not self._counts(statement):
            return False
        known[statement.raw] = None
        self._count[about] += 1
        return True

    def _counts(self, statement: SealOrHeal) -> bool:
        """Tell whether its root has a say over the device, which is held.

        Anybody may write anything about anybody into a chain; it must not take up the place of
        what the device's own root says.
        """
        device, reader = statement.device, self._chains.reader
        if not self._chains.head_seq(device):
            return False
        return has_say(statement, reader.record_at(device, 1), reader.person_of(device))

    def _read_known(self) -> dict[bytes, None]:
        if self._known is None:
            self._known = {}
            self._count.clear()
            self._look_at(self._chains.reader.statements())
        return self._known

    def _look_at(self, statements: Iterable[Statement]) -> list[bytes]:
        """Count what is new among statements that are kept; return it as on the wire."""
        alone = (statement for statement in statements if isinstance(statement, SealOrHeal))
        return [statement.raw for statement in alone if self._note(statement)]

    def _look_into(self, records: Sequence[Record]) -> None:
        fresh: list[bytes] = []
        for record in records:
            match record.entry.body.type:
                case EntryType.GENESIS:
                    fresh += self._begun(record.entry.author)
                case EntryType.STATEMENT:
                    statement = statement_in(record)
                    fresh += self._look_at([] if statement is None else [statement])
                case _:
                    pass
        if fresh:
            self._tell(fresh)

    def _begun(self, author: bytes) -> list[bytes]:
        # Until now nobody knew whose device it was.
        return self._look_at(self._chains.reader.statements(author))

    async def _look_into_bulk(self, places: Places) -> None:
        fresh: list[bytes] = []
        for at, raw in enumerate(places.statements):
            fresh += self._look_at([parse_statement(raw)])
            if at % BULK_SLICE == 0:
                await trio.lowlevel.checkpoint()
        for author in places.begun:
            fresh += self._begun(author)
        if fresh:
            self._tell(fresh)


# What is remembered of a session when its peer goes, so that the next one need not begin anew.
#
# which heads it has named       it then names only those that have changed since
# which proofs it may not have   it will not name again what it holds of an author, and only who
#                                holds something of an author is sent the proof against it


class FormerSessions:
    """What the last session with each peer came to, for PEERS_HEARD_MAX peers."""

    def __init__(self) -> None:
        self._heard: dict[PeerId, Heard] = {}
        self._to_prove: dict[PeerId, set[bytes]] = {}
        """Of those in `_heard`: whose lies they may not know of."""

    def heard(self, peer: PeerId) -> Heard | None:
        """Return which heads a peer has named, None where it is to name all."""
        return self._heard.get(peer)

    def to_prove(self, peer: PeerId) -> Collection[bytes]:
        """Return authors proven false of whom a peer may not have the proof."""
        return self._to_prove.get(peer, ())

    def keep(self, peer: PeerId, heard: Heard | None, proven: Mapping[bytes, float]) -> None:
        """Remember a session that has ended.

        Args:
            peer: with whom.
            heard: which heads it has named; None to remember nothing.
            proven: author -> when a proof against it was given to the stream.
        """
        self._heard.pop(peer, None)
        self._to_prove.pop(peer, None)
        if heard is None:
            return
        while len(self._heard) >= PEERS_HEARD_MAX:
            oldest = next(iter(self._heard))
            del self._heard[oldest]
            self._to_prove.pop(oldest, None)
        self._heard[peer] = heard
        since_s = trio.current_time() - PROOF_ARRIVES_S
        if lost := {author for author, at_s in proven.items() if at_s > since_s}:
            self._to_prove[peer] = lost

    def proven_false(self, author: bytes, here: Collection[PeerId]) -> None:
        """Remember to send a proof to those who come back.

        Args:
            author: whom it is against.
            here: peers with a session, which are sent it now.
        """
        for peer in self._heard.keys() - here:
            self._to_prove.setdefault(peer, set()).add(author)

    def forget_heard(self) -> None:
        """Have every peer name all it holds when it comes back."""
        self._heard.clear()
