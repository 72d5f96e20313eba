"""The `Network` interface implemented with py-libp2p: TCP, Noise, yamux and GossipSub.

No other package imports libp2p. `partial_import` leaves most of it unloaded, `patches` changes the
internals that a subclass cannot override, and the subclasses in `hardening` and `gossip` stop a
malformed message from ending the process. `host` implements the interface, using `connections`,
`stream`, `dial` and `relay`. docs/design/libp2p-patches.md lists every patch and override.
"""

from __future__ import annotations

# These come first, because they change libp2p before the other modules import it.
from passby.node.net_libp2p import partial_import, patches  # noqa: F401 - the order matters
from passby.node.net_libp2p.host import Libp2pNetwork

__all__ = ["Libp2pNetwork"]
