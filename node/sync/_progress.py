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

    def is_well_informed(self, parties: Collection[bytes]) -> bool:
        """Return whether a missing entry of these parties is unlikely to be with another peer.

        Any peer will do for a notification, which can be retracted. Ending a handshake cannot be
        undone. If the result is False, `on_synced` is called when it may have changed.
        """
        mailbox = self.mailbox()
        informants = [
            link
            for link in self.sessions.values()
            if link.author in parties or (mailbox is not None and link.peer == mailbox.peer)
        ]
        if any(not self._is_ahead(link, parties) for link in informants):
            return True
        wait_s = _DISCOVERY_S if mailbox is None else _MAILBOX_WAIT_S
        since_s = min(self._network.connected_since().values(), default=float("inf"))
        if trio.current_time() - since_s >= wait_s:
            return True
        self._awaited.update(parties)  # no wakeup: the next peer or retry repeats the check
        return False

    async def is_replicated(self, seq: int) -> bool:
        """Return whether a peer that was sent this device's entry `seq` still responds."""
        me = self._chains.author
        subscribers = [
            link
            for link in self.sessions.values()
            if link.session.named_seq(me) >= seq or link.session.is_sending(me)
        ]
        return await self._first_to_respond(subscribers) is not None

    def introduced(self, _peer: PeerId, _author: bytes | None) -> None:
        self._wakeup.set()

    async def run(self) -> None:
        """Perform the checks that `has_synced` asks for, until cancelled."""
        while True:
            self._wakeup = trio.Event()
            started_ms, was_awaited = self._chains.now_ms(), bool(self._awaited)
            if was_awaited and await self._catch_up():
                self._synced_ms, self._awaited = started_ms, set()
                for callback in self.on_synced:
                    callback()
            with trio.move_on_after(_RETRY_S if was_awaited else _IDLE_S):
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
        return link.has_named_all and self.sessions.get(link.peer) is link

    async def _first_to_respond(self, links: list[SyncNeighbour]) -> SyncNeighbour | None:
        for link in links:
            try:
                await ask(self._network, link.peer, FORWARD_PROTOCOL, _PING, 1)
            except RemoteError as error:
                if error.code is not Code.VERSION:  # an older peer's refusal is a response too
                    continue
            return link
        return None

    def _is_downloading(self) -> bool:
        return any(self._is_ahead(link, self._awaited) for link in self.sessions.values())

    def _is_ahead(self, link: SyncNeighbour, authors: Iterable[bytes]) -> bool:
        return not link.has_named_all or any(
            link.session.named_seq(author) > self._chains.head_seq(author) for author in authors
        )
