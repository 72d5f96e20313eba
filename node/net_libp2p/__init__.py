"""The Network contract over py-libp2p: TCP, noise, yamux, GossipSub.

Nothing else in passby knows libp2p. `loading` leaves most of it unloaded, `library` changes what
no subclass can reach, `guards` and `gossip` are the subclasses without which one
malformed message ends the process. `host` keeps the contract, with `stream`, `dial` and `relay`.
"""

from __future__ import annotations

# First, since they change what the others import.
import passby.node.net_libp2p.partial_import  # noqa: F401  # the order matters
from passby.node.net_libp2p import patches  # noqa: F401  # the same
from passby.node.net_libp2p.host import Libp2pNetwork

__all__ = ["Libp2pNetwork"]
