"""Establishes that this node has caught up with its peers, before it acts on a deadline.

A node that was stopped or suspended may lack an answer that was written in time. Open connections
prove nothing after a suspension, so each check includes a round trip.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from typing import Final

import trio

from passby.node.callbacks import Callbacks
from passby.node.messages.delivery import TALK_PROTOCOL
from passby.node.network.interface import Network, PeerId
from passby.node.network.rpc import ask
from passby.node.storage.chains import Chains
from passby.node.sync.peer_session import SyncNeighbour
from passby.protocol.codec import encode_uvarint
from passby.protocol.errors import RemoteError

_SETTLE_S: Final = 2
"""Seconds after the first connection in which other peers can connect and held mail can arrive."""
_DOWNLOAD_MAX_S: Final = 60
"""Seconds to wait for announced entries. A peer can announce entries that do not exist."""
_POLL_S: Final = 0.25
_RETRY_S: Final = 30


class SyncProgress:
    """Answers whether this node has its peers' entries, and whether they have this node's."""

    def __init__(self, network: Network, chains: Chains) -> None:
        self.sessions: Mapping[PeerId, SyncNeighbour] = {}
        """A live view of the sync sessions, which `Replication` provides."""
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
        if not self._awaited:
            self._wakeup.set()
        self._awaited.update(authors)
        return False

    def is_replicated(self, seq: int) -> bool:
        """Return whether a connected peer has this device's entry `seq`, or subscribes to it."""
        me = self._chains.author
        return any(
            link.session.named_seq(me) >= seq or link.session.is_sending(me)
            for link in self.sessions.values()
        )

    def introduced(self, _peer: PeerId, _author: bytes | None) -> None:
        self._wakeup.set()

    async def run(self) -> None:
        """Perform the checks that `has_synced` asks for, until cancelled."""
        while True:
            self._wakeup = trio.Event()
            started_ms = self._chains.now_ms()
            if self._awaited and await self._catch_up():
                self._synced_ms, self._awaited = started_ms, set()
                for callback in self.on_synced:
                    callback()
            with trio.move_on_after(_RETRY_S if self._awaited else float("inf")):
                await self._wakeup.wait()

    async def _catch_up(self) -> bool:
        connected = self._network.connected_since()
        if not connected:
            return False
        await trio.sleep_until(min(connected.values()) + _SETTLE_S)
        link = await self._responsive_session()
        if link is None:
            return False
        with trio.move_on_after(_DOWNLOAD_MAX_S):
            while any(map(self._is_ahead, self.sessions.values())):  # noqa: ASYNC110 - no event
                await trio.sleep(_POLL_S)
        return link.has_named_all and self.sessions.get(link.peer) is link

    async def _responsive_session(self) -> SyncNeighbour | None:
        for link in sorted(self.sessions.values(), key=lambda link: not link.has_named_all):
            with suppress(RemoteError):
                # Every version answers an empty envelope with "wrong recipient".
                await ask(self._network, link.peer, TALK_PROTOCOL, encode_uvarint(0), 1)
                return link
        return None

    def _is_ahead(self, link: SyncNeighbour) -> bool:
        return not link.has_named_all or any(
            link.session.named_seq(author) > self._chains.head_seq(author)
            for author in self._awaited
        )
