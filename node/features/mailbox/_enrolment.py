"""Registers this device with the communities that it has joined, and selects a mailbox there."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from typing import Final

import trio

from passby.node.features.mailbox._deposit import availability_of
from passby.node.features.mailbox._session import (
    announce,
    announcement,
    announcements,
    authenticate,
)
from passby.node.features.mailbox.client import MailboxClient
from passby.node.network.backoff import Backoff
from passby.node.network.interface import PeerId
from passby.node.participant import Participant
from passby.node.trust._join_hooks import Joined, JoinHooks
from passby.protocol._hold_requests import Availability
from passby.protocol.errors import Code, LocalError, RemoteError
from passby.protocol.payloads import Posted, encode_payload

_POLL_S: Final = 0.05
_RETRY_FIRST_S: Final = 2
_RENEW_S: Final = 24 * 3600
"""Seconds between registrations on one connection. A membership lapses after 30 days or more."""

log = logging.getLogger(__name__)


class Enrolment:
    """Uses a community node as the mailbox, unless the user has chosen another mailbox or none."""

    def __init__(self, node: Participant, client: MailboxClient) -> None:
        self._node, self._client = node, client
        self._addresses: dict[PeerId, Sequence[str]] = {}
        """The addresses in the link or invite of each node that the user has joined."""
        self._is_requested: set[PeerId] = set()
        """Those that the user has just joined, which overrides an earlier choice of no mailbox."""
        self._due: dict[PeerId, Backoff] = {}
        self._lock = trio.Lock()
        self._wakeup = trio.Event()
        node.replication.on_introduced(self._introduced)
        node.part(JoinHooks).on_joined(self._joined)
        node.part(JoinHooks).on_left(self._left)

    async def _joined(self, joined: Joined) -> None:
        """Register with a node that was just joined. A failed attempt is repeated later."""
        if self._node.identity.trip:  # a mailbox would link it to its owner's community
            return
        peer = joined.peer
        if not joined.is_community and not await self._is_always_on(peer):
            return
        self._addresses[peer] = joined.addresses
        if joined.is_requested:
            self._is_requested.add(peer)
        self._due[peer] = Backoff(_RETRY_FIRST_S, _RENEW_S)
        await self._register(peer)
        if not joined.is_community:  # most inviters run no mailbox, so one attempt is enough
            self._due.pop(peer, None)
        self._wakeup.set()

    async def _is_always_on(self, peer: PeerId) -> bool:
        try:
            return await availability_of(self._node.network, peer) is Availability.ALWAYS_ON
        except RemoteError:
            return False

    async def _left(self, peer: PeerId) -> None:
        """Give up the mailbox on a community node, and select one in another community."""
        async with self._lock:
            self._addresses.pop(peer, None)
            self._due.pop(peer, None)
            if (mailbox := self._mailbox()) is not None and mailbox.peer == peer:
                await self._client.leave()
                self._is_requested.update(self._addresses)
                for backoff in self._due.values():
                    backoff.reset()
                self._wakeup.set()

    def _introduced(self, peer: PeerId, author: bytes | None) -> None:
        if peer in self._due and author is not None:
            self._due[peer].reset()
            self._wakeup.set()

    async def run(self) -> None:
        """Repeat the registrations on each connection and daily, until cancelled."""
        while True:
            self._wakeup = trio.Event()
            for peer in list(self._due):
                await self._register(peer)
            times_s = (backoff.until_s for backoff in self._due.values())
            with trio.move_on_at(min(times_s, default=float("inf"))):
                await self._wakeup.wait()

    async def _register(self, peer: PeerId) -> None:
        async with self._lock:
            backoff = self._due.get(peer)
            if backoff is None or not backoff.take(trio.current_time()):
                return
            try:
                await self._select(peer)
            except (LocalError, RemoteError) as error:
                log.debug("no mailbox at %s: %s", peer, error)
            else:
                self._is_requested.discard(peer)
                backoff.until_s = trio.current_time() + _RENEW_S

    async def _select(self, peer: PeerId) -> None:
        node = self._node
        stream, reported = await authenticate(node.network, peer, node.identity.key)
        await stream.close()
        # A restored chain may lack an earlier choice, and appending to it would fork it.
        with trio.move_on_after(_RETRY_FIRST_S):
            while not node.replication.synced_peers.get(peer):  # noqa: ASYNC110 - no event
                await trio.sleep(_POLL_S)
        if not node.replication.synced_peers.get(peer):
            raise RemoteError(Code.GONE, "sync has not started", penalty=0)
        current, is_requested = self._mailbox(), peer in self._is_requested
        if current is None:
            is_wanted = (
                is_requested or len(list(announcements(node.chains, node.chains.author))) == 1
            )
        else:
            is_wanted = is_requested and current.peer == peer  # its addresses may have changed
        mailbox = announcement(peer, [*self._addresses[peer], *reported])
        if is_wanted and mailbox != current:
            await announce(node.chains, encode_payload(mailbox))
            self._client.look()

    def _mailbox(self) -> Posted | None:
        return self._client.named_by(self._node.chains.author)
