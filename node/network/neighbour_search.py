"""The report that explains to the user whether the node has found neighbours, and why not."""

from __future__ import annotations

from typing import Literal, TypedDict

from passby.node.network.discovery_progress import DiscoveryProgress

Situation = Literal["alone", "disconnected", "syncing", "stalled", "connected"]
"""The node's relation to other people's nodes. The user's own devices do not count.

- "alone": none is connected, and the ledger has nobody else's chain.
- "disconnected": none is connected, but the ledger has other people's chains.
- "syncing": some are connected and are still sending entries, and no listing has arrived yet.
- "stalled": like "syncing", but for longer than a first sync usually takes.
- "connected": some are connected.
"""


class Neighbour(TypedDict):
    """A connected peer.

    Attributes:
        peer_id: its libp2p peer id.
        author: its device key in hex, or None until it has proved one.
        name: its owner's display name, if known.
        discovered: whether public discovery found it.
    """

    peer_id: str
    author: str | None
    name: str | None
    discovered: bool


class NeighbourSearch(TypedDict):
    """The state of the search for neighbours. The texts are in the language of the request.

    Attributes:
        situation: `alone` if nobody is connected and the ledger has nobody else's chain, or else
            `disconnected`. `syncing` while the first entries arrive, `stalled` if that takes longer
            than usual, and otherwise `connected`.
        text: the situation as a sentence.
        neighbours: the connected peers, without the user's own devices.
        has_listings: whether the node has an open listing by another person, at any distance.
        has_own_listings: whether it has an open listing by the user.
        can_discover: whether public discovery may be turned on. False on a trip device.
        discovery: the progress of public discovery.
        discovery_text: that progress in words.
        found_text: the names of the connected neighbours that it found, or "".
    """

    situation: Situation
    text: str
    neighbours: list[Neighbour]
    has_listings: bool
    has_own_listings: bool
    can_discover: bool
    discovery: DiscoveryProgress
    discovery_text: str
    found_text: str
