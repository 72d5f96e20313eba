"""Load of py-libp2p what passby calls: TCP, noise, yamux and gossip.

Imported as it comes, it brings QUIC, TLS, websockets, a DHT and three HTTP clients, which are a
quarter of a node's memory and of the time that it takes to start.
"""

from __future__ import annotations

from importlib import import_module
from typing import Final

from passby.node.lazy_imports import open_package, stand_ins

_PACKAGES: Final = ("", ".transport", ".security", ".relay", ".relay.circuit_v2")
"""Their `__init__` imports all that there is of their kind."""
_LATE: Final = (
    # Of peers whose keys are of another kind than those of passby's nodes.
    "libp2p.crypto.rsa",
    "libp2p.crypto.secp256k1",
    # Of what passby never switches on.
    "libp2p.discovery.bootstrap.bootstrap",
    "libp2p.discovery.mdns.mdns",
    "libp2p.discovery.upnp.upnp",
    "libp2p.security.pnet.protector",
    "libp2p.security.tls.autotls.acme",
    "libp2p.security.tls.autotls.broker",
    "libp2p.transport.quic.config",
    "libp2p.transport.quic.stream",
    "cryptography.x509",
    "cryptography.x509.oid",
    "multiaddr.resolvers",
    "multiaddr.utils",
    "prometheus_client",
    "psutil",
)

for _package in _PACKAGES:
    open_package(f"libp2p{_package}")
with stand_ins(*_LATE):
    import_module("libp2p.host.basic_host")
    import_module("libp2p.transport.tcp.tcp")
    _swarm = import_module("libp2p.network.swarm")
# Each swarm makes one and never asks it.
vars(_swarm)["DNSResolver"] = lambda: None
# The package's `__init__` calls this, which would cut libp2p's log off from ours whenever it runs.
_logging = import_module("libp2p.utils.logging")
_logging.setup_logging()
vars(_logging)["setup_logging"] = lambda: None
