"""The Network contract over py-libp2p: TCP, noise, yamux, GossipSub.

No other package imports libp2p. `partial_import` leaves most of it unloaded, `patches` changes what
a subclass cannot reach, and the subclasses in `hardening` and `gossip` keep a malformed message
from ending the process. `host` implements the contract, using `stream`, `dial` and `relay`.

docs/design/libp2p-patches.md lists every patch and override.
"""

from __future__ import annotations

# First, since they change what the others import.
import passby.node.net_libp2p.partial_import  # noqa: F401  # the order matters
from passby.node.net_libp2p import patches  # noqa: F401  # the same
from passby.node.net_libp2p.host import Libp2pNetwork

__all__ = ["Libp2pNetwork"]
