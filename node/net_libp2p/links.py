"""The record of each connected libp2p peer, and the limits on peers that do not speak passby.

A *link* comprises all connections to one peer. It starts unidentified, and becomes either a
*neighbour*, which speaks passby, or *infrastructure*, such as a stock relay or a DHT server.
Infrastructure can later become a neighbour, but not the reverse.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from typing import Final

import trio

from passby.node.net_libp2p import limits
from passby.node.net_libp2p.identify import PeerInfo
from passby.node.network.interface import PeerId

INFRASTRUCTURE_OUT_MAX: Final = 48
"""Maximum number of infrastructure peers that this node has asked for: one DHT lookup's worth."""
INFRASTRUCTURE_IN_MAX: Final = 16
"""Maximum number of infrastructure peers that connected unasked, such as for a dial-back."""
INFRASTRUCTURE_IN_S: Final = 120
"""Seconds after which an infrastructure peer that connected unasked is disconnected."""
INFRASTRUCTURE_IDLE_S: Final = 600
"""Seconds without a request from this node after which an infrastructure peer is disconnected."""
CONNECTIONS_HEADROOM: Final = 8
"""Number of connection slots that are kept free for neighbours by dropping infrastructure."""

CLOSE_TEXTS: Final = {
    "lost": "the peer closed the connection, or it was lost",
    "closed": "this node closed the connection",
    "shutdown": "this node is shutting down",
    "refused": "the peer is banned or blocked",
    "evicted": "too many inbound connections",
    "surplus": "the peer does not speak passby and is not needed",
    "silent": "the peer did not identify itself",
}
"""The causes of a disconnect, with their descriptions for the log."""


@dataclass(slots=True)
class Link:
    """The state of one connected peer, from its first connection until its last one closes."""

    since_s: float
    outbound: bool
    address: str | None = None
    """The multiaddr that this node dialled, if any."""
    used_s: float | None = None
    """When this node last asked for the peer or opened a stream to it, or None if it never has."""
    is_neighbour: bool = False
    info: PeerInfo | None = None
    """The peer's latest identify message, or None until it has responded."""
    disclosed: PeerInfo | None = None
    """The latest identify message that this node has sent to the peer."""
    classified: trio.Event = field(default_factory=trio.Event)
    """Set once it is known whether the peer speaks passby, or the link has ended."""
    close_cause: str = "lost"
    """The key in `CLOSE_TEXTS`. Any other value than "lost" means that this node is hanging up."""


def surplus_links(
    links: Mapping[PeerId, Link],
    now_s: float,
    connections: Mapping[PeerId, int],
    relaying: Collection[PeerId],
    *,
    _connections_max: int = limits.CONNECTIONS_MAX,
) -> list[PeerId]:
    """Return the peers to disconnect so that infrastructure stays within its limits.

    Args:
        links: all connected peers.
        now_s: the current trio time.
        connections: the number of connections to each peer.
        relaying: the peers that take part in a reservation or a circuit with this node.
            They are dropped only to make room for neighbours, and last.
        _connections_max: this node's limit on connections.
    """
    staying = {peer: link for peer, link in links.items() if link.close_cause == "lost"}
    others = {peer: link for peer, link in staying.items() if not link.is_neighbour}
    last_use = {peer: link.used_s or link.since_s for peer, link in others.items()}
    oldest_first = sorted(others, key=last_use.__getitem__)
    infrastructure = [peer for peer in oldest_first if others[peer].classified.is_set()]
    idle = [peer for peer in infrastructure if peer not in relaying]
    unasked = [peer for peer in idle if others[peer].used_s is None]
    asked = [peer for peer in idle if others[peer].used_s is not None]
    surplus = dict.fromkeys(
        [
            *unasked[:-INFRASTRUCTURE_IN_MAX],
            *asked[:-INFRASTRUCTURE_OUT_MAX],
            *(peer for peer in unasked if now_s - last_use[peer] >= INFRASTRUCTURE_IN_S),
            *(peer for peer in asked if now_s - last_use[peer] >= INFRASTRUCTURE_IDLE_S),
        ]
    )
    excess = sum(connections.get(peer, 0) for peer in staying if peer not in surplus)
    excess -= _connections_max - CONNECTIONS_HEADROOM
    # The newest unidentified peers are spared, because they may be the neighbours.
    unidentified = [
        peer
        for peer in oldest_first
        if not others[peer].classified.is_set() and not others[peer].outbound
    ][: -CONNECTIONS_HEADROOM // 2]
    for peer in (*unasked, *asked, *unidentified, *infrastructure):
        if excess > 0 and peer not in surplus:
            surplus[peer] = None
            excess -= connections.get(peer, 0)
    return list(surplus)
