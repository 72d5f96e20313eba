"""Copies held mail to the partners, so that it survives the loss of this node.

A message counts as stored once a partner has it too. If no partner can be reached, the community
has already lost a node, and one copy has to do until a partner is back. The same goes for
partners that answer but keep failing to store mail.

Whichever node meets the recipient delivers the message, and tells the others. Partners also compare
their messages on each new connection, so none of the bookkeeping here has to survive a restart.
"""

from __future__ import annotations

import logging
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import islice
from typing import Final

import trio

from passby.node._community import Community
from passby.node.features.community_node._partners import Partners
from passby.node.features.community_node._rpc import Server, call
from passby.node.features.mailbox._mail_store import MAIL_TOLD_MAX, Deposit, MailStore
from passby.node.features.mailbox._quota import MailClass, Standing
from passby.node.network.interface import PeerId
from passby.node.participant import Participant
from passby.protocol._chat_photos import EXTRA_BYTES
from passby.protocol._community_messages import MAIL_IDS_MAX, CopyMail, MailState, SyncMail
from passby.protocol._hold_requests import ProofHashes
from passby.protocol.errors import LocalError, RemoteError
from passby.protocol.mailbox_requests import SEALED_MAX, MailStatus

_COPY_WITHIN_S: Final = 3
"""Seconds for which a sender waits for the copies. A forwarder gives up after four."""
_COPIES_AT_ONCE: Final = 16
"""Keeps the streams to one partner well below its limit."""
_DELAY_S: Final = 1
"""Seconds for which changes are collected into one request."""
_FAILING_AFTER_S: Final = 120
"""Seconds of failed copies after which a partner no longer holds up acknowledgements."""
_FAILURE_KEPT_S: Final = 3600
"""Seconds after which a failed copy says nothing about a partner any more."""
_STORED: Final = frozenset({MailStatus.HELD, MailStatus.TAKEN, MailStatus.REFUSED})

log = logging.getLogger(__name__)


@dataclass(slots=True)
class _Session:
    """What is known about a partner's mail on one connection."""

    since_s: float | None
    held: set[bytes] = field(default_factory=set)
    """The messages that it need not be sent."""
    ended: set[bytes] = field(default_factory=set)
    """The messages whose delivery or withdrawal it has yet to learn of."""


class MailCopies:
    """Keeps `store` in step with the partners' stores."""

    def __init__(
        self, node: Participant, store: MailStore, server: Server, partners: Partners
    ) -> None:
        self._node, self._store, self._partners = node, store, partners
        self._sessions: dict[PeerId, _Session] = {}
        self._failures: dict[PeerId, tuple[float, float]] = {}
        """The times of each partner's first and latest failure since it last stored a copy."""
        self._limiter = trio.CapacityLimiter(_COPIES_AT_ONCE)
        self._wakeup = trio.Event()
        community = node.part(Community)
        community.copy_mail = self._copy_held
        community.on_backup(store.drop_received)
        store.on_ended(self._on_ended)
        partners.on_contact(lambda _peer: self._wakeup.set())
        server.handle(CopyMail, "partner", self._serve_copy)
        server.handle(SyncMail, "partner", self._serve_sync)

    def _session(self, peer: PeerId) -> _Session:
        since_s = self._node.network.connected_since().get(peer)
        if peer not in self._sessions or self._sessions[peer].since_s != since_s:
            self._sessions[peer] = _Session(since_s)
        return self._sessions[peer]

    def is_failing(self, peer: PeerId) -> bool:
        """Return whether a partner has failed to store every copy for a while."""
        first_s, last_s = self._recent_failures(peer)
        return last_s - first_s >= _FAILING_AFTER_S

    def _recent_failures(self, peer: PeerId) -> tuple[float, float]:
        now_s, times = trio.current_time(), self._failures.get(peer)
        return times if times and now_s - times[1] < _FAILURE_KEPT_S else (now_s, now_s)

    def _on_ended(self, mail_id: bytes) -> None:
        for session in self._sessions.values():
            session.held.discard(mail_id)
            if len(session.ended) < MAIL_TOLD_MAX:
                session.ended.add(mail_id)
            self._wakeup.set()

    # --- before a message is reported as stored ----------------------------------------

    async def _copy_held(self, mail_id: bytes) -> bool:
        deposit = self._store.get(mail_id)
        if deposit is None or not self._partners.active():
            return True
        is_copied = any(mail_id in self._session(peer).held for peer in self._partners.online())
        return is_copied or await self._copy_to_all(deposit)

    async def copy_received(self, guest: bytes, sealed: bytes) -> bool:
        """Have the partners hold a message that a guest has accepted, until the next backup."""
        now_ms = self._node.clock()
        return await self._copy_to_all(
            Deposit(guest, sealed, now_ms, guest, MailClass.KNOWN, is_received=True)
        )

    async def _copy_to_all(self, deposit: Deposit) -> bool:
        if not (online := self._partners.online()):
            return self._partners.are_checked()
        results: dict[PeerId, bool] = {}

        async def copy(peer: PeerId) -> None:
            try:
                results[peer] = await self._copy(peer, deposit)
            except RemoteError as error:
                log.debug("could not copy mail to %s: %s", peer, error)

        with trio.move_on_after(_COPY_WITHIN_S):
            async with self._limiter, trio.open_nursery() as nursery:
                for peer in online:
                    nursery.start_soon(copy, peer)
        if len(results) < len(online):
            self._partners.wake()  # find out whether a partner is gone
        for peer in online:
            if not results.get(peer):
                self._failures[peer] = self._recent_failures(peer)[0], trio.current_time()
        return any(results.values()) or all(map(self.is_failing, online))

    async def _copy(self, peer: PeerId, deposit: Deposit) -> bool:
        request = CopyMail(
            deposit.owner,
            deposit.sealed,
            deposit.at_ms,
            deposit.author,
            deposit.mail_class,
            deposit.standing,
            deposit.hashes,
            deposit.is_received,
        )
        state = await call(self._node.network, peer, request, MailState)
        if state == bytes([MailStatus.HELD]):
            self._failures.pop(peer, None)
            session = self._session(peer)
            # The message may have been delivered or withdrawn in the meantime.
            (session.held if self._store.get(deposit.id) else session.ended).add(deposit.id)
        return state is not None and state[0] in _STORED

    # --- catching up -------------------------------------------------------------------

    async def run(self) -> None:
        while True:
            await self._wakeup.wait()
            await trio.sleep(_DELAY_S)
            self._wakeup = trio.Event()
            self._sessions = {peer: self._session(peer) for peer in self._partners.online()}
            async with trio.open_nursery() as nursery:
                for peer, session in self._sessions.items():
                    nursery.start_soon(self._catch_up, peer, session)

    async def _catch_up(self, peer: PeerId, session: _Session) -> None:
        online, revoked = self._partners.online(), self._node.chains.sealed

        def is_shared(deposit: Deposit) -> bool:
            """The first holder looks after the copies, for as long as it is there."""
            if deposit.is_received:
                return deposit.owner in revoked
            return deposit.copy_of == peer or deposit.copy_of not in online

        shared = {mail_id for mail_id, deposit in self._store.deposits() if is_shared(deposit)}
        session.held &= shared
        due = iter(sorted((shared - session.held) | session.ended))
        try:
            while batch := list(islice(due, MAIL_IDS_MAX)):
                await self._sync(peer, session, batch)
        except (LocalError, RemoteError) as error:
            log.debug("could not compare mail with %s: %s", peer, error)

    async def _sync(self, peer: PeerId, session: _Session, mail_ids: list[bytes]) -> None:
        ours = tuple((mail_id, self._store.state_of(mail_id)) for mail_id in mail_ids)
        response = await call(self._node.network, peer, SyncMail(ours), list[MailState])
        session.ended -= {key for key, state in ours if state == self._store.state_of(key)}
        theirs = list(zip(mail_ids, response or (), strict=False))
        await self._adopt(peer, theirs)
        full: set[bytes] = set()
        for mail_id, state in theirs:
            if (deposit := self._store.get(mail_id)) is None:
                continue
            if state[0] == MailStatus.HELD:
                session.held.add(mail_id)
            elif deposit.owner not in full and not await self._copy(peer, deposit):
                full.add(deposit.owner)

    async def _adopt(self, peer: PeerId, states: Iterable[tuple[bytes, bytes]]) -> None:
        """Delete the messages that a partner has delivered, or that were withdrawn there."""
        for mail_id, state in states:
            if (deposit := self._store.get(mail_id)) is None:
                continue
            if state[0] in (MailStatus.TAKEN, MailStatus.REFUSED):
                await self._store.settle_id(mail_id, state)
            elif state[0] == MailStatus.TAKEN_BACK and deposit.copy_of == peer:
                await self._store.take_back(deposit.owner, mail_id)

    # --- serving -----------------------------------------------------------------------

    async def _serve_copy(self, peer: PeerId, copy: CopyMail) -> bytes | None:
        if len(copy.sealed) > SEALED_MAX + EXTRA_BYTES:
            return None
        deposit = Deposit(
            copy.owner,
            copy.sealed,
            copy.at_ms,
            copy.author,
            MailClass(copy.mail_class),
            Standing(copy.standing),
            ProofHashes(*copy.hashes) if copy.hashes else None,
            copy_of=peer,
            is_received=copy.is_received,
        )
        status, receipt = await self._store.add(deposit, peer)
        return bytes([status]) + receipt

    async def _serve_sync(self, peer: PeerId, request: SyncMail) -> list[bytes]:
        await self._adopt(peer, request.states)
        return [self._store.state_of(mail_id) for mail_id, _state in request.states]
