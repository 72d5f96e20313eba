"""Keeps this node connected to the communities that it has joined, and to members it writes to.

The community node passes on listings and trades like any peer. Chat, bids and pickup addresses are
direct messages, which need a connection between the two members. Each member therefore holds a
relay reservation on the community node, and dials another through it when there is a message for
them. Connecting everyone to everyone would exhaust the relay.

In a community of several nodes, a member uses one of them, and moves to another if it is lost.
"""

from __future__ import annotations

import logging
import math
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final, Protocol, runtime_checkable

import trio

from passby.node import _wakeups
from passby.node.features.community_node import _rpc
from passby.node.features.community_node.directory import list_self, look_up
from passby.node.network.backoff import Backoff
from passby.node.network.dial_race import connect_first
from passby.node.network.interface import PeerId
from passby.node.network.websocket_address import websocket_address
from passby.node.participant import Participant
from passby.node.trust import _join_hooks
from passby.protocol import _community_messages
from passby.protocol.community_link import CommunityLink
from passby.protocol.errors import LocalError, RemoteError

COMMUNITIES_MAX: Final = 8
"""Maximum number of communities in which this node holds a relay reservation."""
_ROUND_S: Final = 2
"""Minimum seconds between two rounds of work for one community."""
_RETRY_MAX_S: Final = 60
"""Maximum backoff in seconds for redialling, reserving and looking up a member who is offline."""
_LOOKUPS_PER_ROUND: Final = 2
"""Keeps this node within the directory's rate limit."""
_CIRCUITS_MAX: Final = 6
"""Number of relayed members at which an idle one is disconnected. The relay allows eight."""
_FAIL_OVER_S: Final = 120
"""Seconds without a community's node before another is tried. A reboot takes less."""
_REFRESH_S: Final = 600
"""Seconds between requests for the current list of a community's nodes."""

log = logging.getLogger("passby.net")


@runtime_checkable
class _RelayClient(Protocol):
    """A network that can hold relay reservations, which the simulated one cannot."""

    async def ask_relay(self, address: str) -> None: ...


def _new_backoff() -> Backoff:
    return Backoff(_ROUND_S, _RETRY_MAX_S)


@dataclass(slots=True)
class _Community:
    link: CommunityLink
    listed_on_s: float | None = None
    """The start time of the connection on which this node was listed."""
    seen_s: float = field(default_factory=trio.current_time)
    """When the node was last known to be connected."""
    is_connected: bool = False
    started_s: float = -math.inf
    """The start of the latest round."""
    is_changed: bool = True
    """Whether there has been an event since then."""
    refresh_s: float = float("-inf")
    redial: Backoff = field(default_factory=_new_backoff)
    enrol: Backoff = field(default_factory=_new_backoff)
    lookups: dict[bytes, Backoff] = field(default_factory=dict)
    dialled: dict[PeerId, bytes] = field(default_factory=dict)
    """The device key of each member that was dialled through the relay, oldest first."""


class Membership:
    """Maintains this node's part in the communities that are passed to `add`."""

    def __init__(
        self, node: Participant, *, _save: Callable[[CommunityLink], None] = lambda _link: None
    ) -> None:
        self._save = _save
        self._node, self._network = node, node.network
        self._communities: dict[PeerId, _Community] = {}
        self._wakeup = _wakeups.Wakeup()
        changes = _wakeups.network_changes(self._network)
        for event in (
            changes.on_peers,
            changes.on_addresses,
            node.replication.on_introduced,
            node.messenger.on_stored,
            node.trading.trade_service.on_trade,
        ):
            event(self._on_change)

    def _on_change(self, *_event_arguments: object) -> None:
        for community in self._communities.values():
            community.is_changed = True
            self._wakeup.set()

    def add(self, link: CommunityLink) -> None:
        """Start maintaining a community, or replace its link. At the limit, drop the oldest."""
        self._communities.pop(link.peer_id, None)
        self._communities[link.peer_id] = _Community(link)
        if len(self._communities) > COMMUNITIES_MAX:
            del self._communities[next(iter(self._communities))]
        self._wakeup.set()

    async def remove(self, peer: PeerId) -> None:
        """Stop maintaining a community. Disconnecting ends the listing and the reservation."""
        self._communities.pop(peer, None)
        for hook in self._node.part(_join_hooks.JoinHooks).on_left:
            await hook(peer)
        await self._network.disconnect(peer)

    async def run(self) -> None:
        """Maintain the communities until cancelled."""
        busy: set[PeerId] = set()

        async def maintain(peer: PeerId, community: _Community) -> None:
            try:
                await self._maintain(peer, community)
            except (LocalError, RemoteError) as error:
                log.debug("community node %s: %s", peer, error)
            finally:
                busy.discard(peer)
                self._wakeup.set()

        async with trio.open_nursery() as nursery:
            while True:
                now_s, next_s = trio.current_time(), math.inf
                for peer, community in self._communities.items():
                    if peer in busy:
                        continue
                    if (due_s := self._due_s(peer, community)) > now_s:
                        next_s = min(next_s, due_s)
                        continue
                    busy.add(peer)
                    community.started_s, community.is_changed = now_s, False
                    nursery.start_soon(maintain, peer, community)
                await self._wakeup.wait(next_s)

    def _due_s(self, peer: PeerId, community: _Community) -> float:
        """Return the time of a community's next round."""
        earliest_s = community.started_s + _ROUND_S
        if community.is_changed:
            return earliest_s
        if (since_s := self._network.connected_since().get(peer)) is None:
            return max(earliest_s, community.redial.until_s)
        deadlines_s = [community.refresh_s, *(each.until_s for each in community.lookups.values())]
        is_enrolled = community.listed_on_s == since_s and not self._needs_reservation(peer)
        if self._node.is_told_of and not is_enrolled:
            deadlines_s.append(community.enrol.until_s)
        return max(earliest_s, min(deadlines_s))

    async def _maintain(self, peer: PeerId, community: _Community) -> None:
        now_s, since_s = trio.current_time(), self._network.connected_since().get(peer)
        if community.is_connected:
            community.seen_s = now_s
        community.is_connected = since_s is not None
        if since_s is None:
            # The network redials only the address that worked. On another Wi-Fi, it may not.
            if not community.redial.take(now_s):
                return
            if community.link.others and now_s - community.seen_s >= _FAIL_OVER_S:
                await self._node.joining.join(community.link.text())
            else:
                await connect_first(self._network, community.link.multiaddrs())
            return
        community.redial.reset()
        if self._node.is_told_of:
            try:
                await self._enrol(peer, community, since_s)
            except (LocalError, RemoteError) as error:
                log.info(
                    "could not use the community node's relay: %s", error, extra={"peer": peer}
                )
        if now_s >= community.refresh_s:
            community.refresh_s = now_s + _REFRESH_S
            with suppress(LocalError, RemoteError):  # an older node does not answer
                await self._refresh_nodes(peer, community)
        needed = self._needed_authors()
        missing = {author for author in needed if not self._node.messenger.is_here(author)}
        community.lookups = {
            author: community.lookups.get(author, _new_backoff()) for author in missing
        }
        longest_due = sorted(community.lookups.items(), key=lambda item: item[1].until_s)
        for author, backoff in longest_due[:_LOOKUPS_PER_ROUND]:
            if backoff.take(trio.current_time()) and (
                member := await look_up(self._network, peer, author)
            ):
                await self._make_room(community, needed)
                relay = self._relay_address(community.link)
                await self._network.connect(f"{relay}/p2p-circuit/p2p/{member}", keep=False)
                community.dialled[member] = author

    async def _refresh_nodes(self, peer: PeerId, community: _Community) -> None:
        """Learn the community's other nodes, which a printed link may lack."""
        request = _community_messages.GetLink()
        if text := await _rpc.call(self._network, peer, request, _community_messages.LinkText):
            link = community.link.with_others(CommunityLink.parse(text).others)
            if link != community.link and self._communities.get(peer) is community:
                self._save(link)
                community.link = link

    async def _enrol(self, peer: PeerId, community: _Community, since_s: float) -> None:
        """Get a directory listing and a relay reservation, unless this node has both."""
        network, is_listed = self._network, community.listed_on_s == since_s
        is_reserved = not self._needs_reservation(peer)
        if is_listed and is_reserved:
            community.enrol.reset()
        elif community.enrol.take(trio.current_time()):
            if not is_listed:
                await list_self(network, peer)
                community.listed_on_s = since_s
            if not is_reserved and isinstance(network, _RelayClient):
                await network.ask_relay(self._relay_address(community.link))

    def _needs_reservation(self, peer: PeerId) -> bool:
        return isinstance(self._network, _RelayClient) and not any(
            f"/{peer}/p2p-circuit/" in address for address in self._network.addresses()
        )

    def _needed_authors(self) -> set[bytes]:
        node = self._node
        authors = {
            sent.message.to for sent in node.messenger.every() if sent.state in ("waiting", "held")
        }
        if not node.is_told_of:
            # Nobody can look this node up, so it has to connect in order to receive messages.
            authors.update(
                party
                for trade in node.trading.trade_service.open_trades()
                for party in trade.parties()
            )
        return authors - {node.chains.author}

    def _relay_address(self, link: CommunityLink) -> str:
        """Return the community node's first address for the transport that is in use."""
        connection = self._network.peers().get(link.peer_id)
        is_websocket = connection is not None and any(map(websocket_address, connection.addresses))
        addresses = link.multiaddrs()
        matching = (text for text in addresses if bool(websocket_address(text)) == is_websocket)
        return next(matching, addresses[0])

    async def _make_room(self, community: _Community, needed: set[bytes]) -> None:
        peers = self._network.peers()
        community.dialled = {
            member: author
            for member, author in community.dialled.items()
            if member in peers and all("/p2p-circuit" in end for end in peers[member].addresses)
        }
        idle = [member for member, author in community.dialled.items() if author not in needed]
        if len(community.dialled) >= _CIRCUITS_MAX and idle:
            await self._network.disconnect(idle[0])
