"""Connects to the sellers along the user's routes with whom the user is trading.

Listings and trades are public records that any peer passes on. Bids, chat and the pickup address
are direct messages, which need a connection to the other party or to their mailbox. A seller far
from home is rarely a peer already, so this node asks for the nodes in the seller's area.

Peer exchange does not say whose node an address belongs to. The candidates are therefore dialled in
turn, and disconnected again unless they introduce themselves as one of the sellers.

The node of a hosted guest dials nobody, so its host searches for the recipients of its messages.
"""

from __future__ import annotations

import logging
import math
from typing import Final

import trio

from passby.node import _wakeups
from passby.node.network.dial_race import connect_first
from passby.node.network.interface import PeerId
from passby.node.network.subnets import ip_in
from passby.node.network.token_bucket import Bucket, Buckets
from passby.node.participant import Participant
from passby.protocol.errors import LocalError, RemoteError

_ROUND_S: Final = 2
"""Minimum seconds between searches."""
_ASKS_BURST: Final = 2
_ASKS_PER_S: Final = 6 / 3600
"""Sustained requests to one peer, which limits the retries while a seller is offline."""
_PEERS_METERED_MAX: Final = 256
_DIALS_BURST: Final = 8
_DIALS_PER_S: Final = 0.1
"""Sustained rate of dials, which bounds what false addresses can make this node send."""
_CANDIDATES_MAX: Final = 64
"""Maximum number of nodes that are waiting to be dialled."""
_OWNERS_MAX: Final = 256
"""Maximum number of dialled nodes whose owners are remembered, to avoid dialling them again."""
_INTRODUCTION_WITHIN_S: Final = 10
_GUEST_RECIPIENTS_MAX: Final = 32
"""Maximum number of recipients of guests' messages that are searched for. The oldest is dropped."""

log = logging.getLogger("passby.net")


class RouteSellerFinder:
    """Finds the nodes of the people along the user's routes who have to exchange messages."""

    def __init__(self, node: Participant) -> None:
        self._node = node
        self._candidates: dict[PeerId, tuple[str, ...]] = {}
        self._owners: dict[PeerId, bytes] = {}
        """The device key that each recently introduced peer has claimed."""
        self._ask_limits = Buckets[PeerId](_ASKS_PER_S, _ASKS_BURST, _PEERS_METERED_MAX)
        self._dial_limit = Bucket(_DIALS_PER_S, _DIALS_BURST, trio.current_time())
        self._introduced = trio.Event()
        self._guest_recipients: dict[bytes, bytes] = {}
        """The device key for each key ID to which a guest's message could not be sent."""
        node.replication.on_introduced(self._on_introduced)
        node.messenger.on_not_forwarded(self._on_not_forwarded)
        self._wakeup = _wakeups.Wakeup()
        for event in (
            node.followed_chains._on_routes,  # noqa: SLF001 - not part of the public interface
            node.followed_chains.on_spoken,
            node.chains.on_heads,
            node.messenger.on_stored,
            node.trading.trade_service.on_trade,
            node.replication.on_introduced,
            node.replication._on_peer_scope,  # noqa: SLF001 - not part of the public interface
        ):
            event(self._wake_if_on_route)

    def _wake_if_on_route(self, *_event_arguments: object) -> None:
        if self._node.followed_chains.route_cells:
            self._wakeup.set()

    def _on_not_forwarded(self, key_id: bytes) -> None:
        node = self._node
        if key_id in self._guest_recipients:
            return
        route_cells = node.followed_chains.route_cells
        for author in node.chains.heads:
            is_along_routes = not route_cells.isdisjoint(node.followed_chains.spoken(author))
            if is_along_routes and (node.trade_encryption.key_of(author) or b"").startswith(key_id):
                self._guest_recipients[key_id] = author
                self._wakeup.set()
                break
        if len(self._guest_recipients) > _GUEST_RECIPIENTS_MAX:
            del self._guest_recipients[next(iter(self._guest_recipients))]

    def _on_introduced(self, peer: PeerId, author: bytes | None) -> None:
        if author is not None:
            self._owners[peer] = author
            self._guest_recipients = {
                key_id: recipient
                for key_id, recipient in self._guest_recipients.items()
                if recipient != author
            }
            if len(self._owners) > _OWNERS_MAX:
                del self._owners[next(iter(self._owners))]
            self._introduced.set()

    async def run(self) -> None:
        """Search whenever a seller is missing and the rate limits allow, until cancelled."""
        while True:
            await self.search()
            earliest_s = trio.current_time() + _ROUND_S
            await self._wakeup.wait(max(earliest_s, self._next_search_s()))
            await trio.sleep_until(earliest_s)

    def _next_search_s(self) -> float:
        if self._candidates:
            return self._dial_limit._ready_s()  # noqa: SLF001 - not part of the public interface
        node, cells = self._node, {cell for cells in self.missing().values() for cell in cells}
        times_s = (
            self._ask_limits._ready_s(peer)  # noqa: SLF001 - not part of the public interface
            for peer in node.network.connected_since()
            if not cells.isdisjoint(node.replication.cells_of(peer))
        )
        return min(times_s, default=math.inf)

    def missing(self) -> dict[bytes, set[int]]:
        """Return the route cells of each seller who is needed but not connected.

        A seller is needed if the user has an open purchase from them, or if the user or a guest has
        a message for them that is neither delivered nor in their mailbox.
        """
        node, me = self._node, self._node.chains.author
        route_cells = node.followed_chains.route_cells
        if not route_cells:
            return {}
        authors = {
            sent.message.to for sent in node.messenger.every() if sent.state in ("waiting", "held")
        }
        authors.update(self._guest_recipients.values())
        for trade in node.trading.trade_service.open_trades():
            if trade.taker == me:
                authors.update(trade.parties())
        return {
            author: cells
            for author in authors - {me}
            if not node.messenger.is_here(author)
            and (cells := set(route_cells.intersection(node.followed_chains.spoken(author))))
        }

    async def search(self) -> None:
        """Ask about the missing sellers' areas, and dial the answers, within the rate limits."""
        if not self._candidates:
            for cell in {cell for cells in self.missing().values() for cell in cells}:
                await self._ask_about(cell)
        while self._candidates:
            if not self.missing():
                self._candidates.clear()
            elif self._dial_limit.take(trio.current_time()):
                await self._dial(*self._candidates.popitem())
            else:
                return

    async def _ask_about(self, cell: int) -> None:
        """Collect candidates from the peers that replicate `cell`."""
        node, network = self._node, self._node.network
        for peer in list(network.peers()):
            if len(self._candidates) >= _CANDIDATES_MAX:
                return
            if cell not in node.replication.cells_of(peer):
                continue
            if not self._ask_limits.take(peer, trio.current_time()):
                continue
            try:
                answer = await node.peer_exchange.near(peer, cell)
            except RemoteError as error:
                log.debug("peer exchange with %s about a seller failed: %s", peer, error)
                if error.penalty:
                    network.penalise(peer, error.penalty)
                continue
            missing = self.missing()
            for candidate, addresses in answer.items():
                owner = self._owners.get(candidate)
                if candidate not in network.connected_since() and (
                    owner is None or owner in missing
                ):
                    self._candidates[candidate] = addresses

    async def _dial(self, peer: PeerId, addresses: tuple[str, ...]) -> None:
        network, sellers = self._node.network, self.missing()
        allowed = [text for text in addresses if network.gate.refuses(peer, ip_in(text)) is None]
        if peer in network.peers() or not allowed:
            return
        try:
            await connect_first(network, allowed, keep=False)
        except LocalError as error:
            log.debug("could not connect to %s in search of a seller: %s", peer, error)
            return
        with trio.move_on_after(_INTRODUCTION_WITHIN_S):
            while peer not in self._owners:
                self._introduced = trio.Event()
                await self._introduced.wait()
        if self._owners.get(peer) not in sellers:
            await network.disconnect(peer, forget=True)
