"""Establishes that this node has caught up with its peers, before it acts on a deadline.

A node that was stopped or suspended may lack an answer that was written in time. Open connections
prove nothing after a suspension, so each check includes a round trip.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Final

import trio

from passby.node.callbacks import Callbacks
from passby.node.messages.forwarding import FORWARD_PROTOCOL
from passby.node.network.interface import Network, PeerId
from passby.node.network.rpc import ask
from passby.node.storage.chains import Chains
from passby.node.sync.peer_session import SyncNeighbour
from passby.protocol.errors import Code, RemoteError
from passby.protocol.forwarded_messages import ForwardRequest, encode_forward
from passby.protocol.payloads import Posted
from passby.protocol.sealed_box import KEY_ID_BYTES

_SETTLE_S: Final = 2
"""Seconds after the first connection in which other peers can connect and held mail can arrive."""
_DISCOVERY_S: Final = 600
"""Seconds online after which a node has probably met every running peer that it will meet."""
_MAILBOX_WAIT_S: Final = 6 * 3600
"""Seconds online after which a node stops waiting for its mailbox node, which may be gone."""
_DAY_MS: Final = 24 * 3_600_000
_MAILBOX_OVERDUE_MS: Final = 2 * _DAY_MS
"""Time past a deadline after which the mailbox is not awaited. Sessions may all be short."""
_OVERDUE_MAX_MS: Final = 7 * _DAY_MS
"""Time past a deadline after which a sync with any peer is enough."""
_HEAD_START_S: Final = 0.2
"""Seconds that a peer has to respond before the next one is asked as well."""
_WRITE_MAX_S: Final = 5
_WRITE_POLL_S: Final = 0.01
_UNREQUESTED_S: Final = 2
"""Seconds after which a peer that ignores a trade chain is asked whether it has the entry."""
_PING: Final = encode_forward(ForwardRequest(0, bytes(32), bytes(KEY_ID_BYTES)))
"""A message for nobody, which a peer answers at once and without charging a rate limit."""
_DOWNLOAD_MAX_S: Final = 60
"""Seconds to wait for announced entries. A peer can announce entries that do not exist."""
_POLL_S: Final = 0.25
_RETRY_S: Final = 30
_IDLE_S: Final = 3600


class SyncProgress:
    """Answers whether this node has its peers' entries, and whether they have this node's."""

    def __init__(self, network: Network, chains: Chains) -> None:
        self.sessions: Mapping[PeerId, SyncNeighbour] = {}
        """A live view of the sync sessions, which `Replication` provides."""
        self.mailbox: Callable[[], Posted | None] = lambda: None
        """Returns this device's mailbox."""
        self.on_synced = Callbacks[Callable[[], None]]()
        self._network = network
        self._chains = chains
        self._synced_ms = 0
        self._is_idle = False
        self._awaited: set[bytes] = set()
        self._wakeup = trio.Event()

    def has_synced(self, since_ms: int, authors: Iterable[bytes]) -> bool:
        """Return whether the node has caught up with a peer after `since_ms`.

        If not, `on_synced` is called once it has, including the chains of `authors`.
        """
        if since_ms < self._synced_ms <= self._chains.now_ms():
            return True
        self._awaited.update(authors)
        self._wakeup.set()
        return False

    def is_well_informed(self, parties: Collection[bytes], overdue_ms: int) -> bool:
        """Return whether a missing entry of these parties is unlikely to be with another peer.

        Ending a handshake cannot be undone, so a sync with just any peer is not enough at first.
        If the result is False, `on_synced` is called when it may have changed.
        """
        mailbox = self.mailbox()
        informants = [
            link
            for link in self.sessions.values()
            if link.author in parties or (mailbox is not None and link.peer == mailbox.peer)
        ]
        if overdue_ms > _OVERDUE_MAX_MS or any(
            not self._is_ahead(link, parties) for link in informants
        ):
            return True
        awaits_mailbox = mailbox is not None and overdue_ms <= _MAILBOX_OVERDUE_MS
        wait_s = _MAILBOX_WAIT_S if awaits_mailbox else _DISCOVERY_S
        since_s = min(self._network.connected_since().values(), default=float("inf"))
        if trio.current_time() - since_s >= wait_s:
            return True
        self._awaited.update(parties)
        if self._is_idle:  # otherwise the next peer or retry repeats the check
            self._wakeup.set()
        return False

    async def is_replicated(self, seq: int, chain: bytes | None = None) -> bool:
        """Return whether a peer that was sent entry `seq` still responds.

        `chain` is one of this device's trade chains. The default is the device's own chain.
        """
        author = chain or self._chains.author
        recipients = [
            link
            for link in self.sessions.values()
            if link.session.named_seq(author) >= seq
            or link.session.is_sending(author)
            # Nobody subscribes to a trade chain that is new or finished.
            or (author != self._chains.author and link.session.may_announce(author))
        ]
        with trio.move_on_after(_WRITE_MAX_S):
            return await self._first_to_respond(recipients, (author, seq)) is not None
        return False

    def introduced(self, _peer: PeerId, _author: bytes | None) -> None:
        self._wakeup.set()

    async def run(self) -> None:
        """Perform the checks that `has_synced` asks for, until cancelled."""
        while True:
            self._wakeup = trio.Event()
            started_ms, self._is_idle = self._chains.now_ms(), not self._awaited
            if self._awaited and await self._catch_up():
                self._synced_ms, self._awaited = started_ms, set()
                for callback in self.on_synced:
                    callback()
            with trio.move_on_after(_IDLE_S if self._is_idle else _RETRY_S):
                await self._wakeup.wait()

    async def _catch_up(self) -> bool:
        connected = self._network.connected_since()
        if not connected:
            return False
        await trio.sleep_until(min(connected.values()) + _SETTLE_S)
        link = await self._first_to_respond(
            sorted(self.sessions.values(), key=lambda link: not link.has_named_all)
        )
        if link is None:
            return False
        with trio.move_on_after(_DOWNLOAD_MAX_S):
            while self._is_downloading():  # noqa: ASYNC110 - no event
                await trio.sleep(_POLL_S)
        # Unlike announced entries, those in our own queues exist, however long they take.
        queues = [each.incoming for each in self.sessions.values()]
        if any(queue.has(author) for queue in queues for author in self._awaited):
            return False
        return link.has_named_all and self.sessions.get(link.peer) is link

    async def _first_to_respond(
        self, links: list[SyncNeighbour], after: tuple[bytes, int] | None = None
    ) -> SyncNeighbour | None:
        """Return a peer that responds once the entry `after`, an author and seq, was sent to it."""
        responder = None

        async def ping(link: SyncNeighbour) -> None:
            nonlocal responder
            if after is not None:
                await self._wait_until_sent(link, *after)
            try:
                await ask(self._network, link.peer, FORWARD_PROTOCOL, _PING, 1)
            except RemoteError as error:
                if error.code is not Code.VERSION:  # an older peer's refusal is a response too
                    return
            responder = responder or link
            nursery.cancel_scope.cancel()

        async with trio.open_nursery() as nursery:
            for link in links:
                nursery.start_soon(ping, link)
                await trio.sleep(_HEAD_START_S)
        return responder

    async def _wait_until_sent(self, link: SyncNeighbour, author: bytes, seq: int) -> None:
        session, ask_at_s = link.session, trio.current_time() + _UNREQUESTED_S
        while not session.has_entry(author, seq) or link.is_writing:
            is_unknown = author != self._chains.author and not session.named_seq(author)
            is_due = is_unknown and trio.current_time() > ask_at_s
            if is_due and session.can_ask and not session.is_asking(author):
                # A peer that has the same head neither announces nor requests it.
                session.want(author, seq, seq)
                link.wake_writer()
                ask_at_s = float("inf")
            await trio.sleep(_WRITE_POLL_S)

    def _is_downloading(self) -> bool:
        return any(self._is_ahead(link, self._awaited) for link in self.sessions.values())

    def _is_ahead(self, link: SyncNeighbour, authors: Iterable[bytes]) -> bool:
        is_unread = not link.has_named_all or link.incoming.is_full
        return is_unread or any(
            link.session.named_seq(author) > self._chains.head_seq(author) for author in authors
        )
