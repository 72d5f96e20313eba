"""Import only the parts of py-libp2p that passby uses: TCP, Noise, yamux and GossipSub.

A plain import also loads QUIC, TLS, WebSockets, a DHT and three HTTP clients, which account for a
quarter of a node's memory and start-up time. `PASSBY_NO_LAZY_IMPORTS=1` selects the plain import.
"""

from __future__ import annotations

import os
from importlib import import_module
from typing import Final

from passby.node.net_libp2p import _omitted
from passby.node.net_libp2p.lazy_imports import open_package, stand_ins

_PACKAGES: Final = ("", ".transport", ".security", ".relay", ".relay.circuit_v2")
"""Subpackages of libp2p whose `__init__` is deferred, because it imports every implementation."""
_DEFERRED: Final = (
    # Needed only for peers with key types that passby nodes do not use.
    "libp2p.crypto.rsa",
    "libp2p.crypto.secp256k1",
    # Features that passby never enables, and libp2p's dependencies for them.
    "libp2p.discovery.bootstrap.bootstrap",
    "libp2p.discovery.mdns.mdns",
    "libp2p.discovery.upnp.upnp",
    "libp2p.rcmgr.manager",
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

if os.environ.get("PASSBY_NO_LAZY_IMPORTS"):
    with stand_ins(*_omitted.missing_modules()):
        import_module("libp2p")
else:
    for _package in _PACKAGES:
        open_package(f"libp2p{_package}")
    if import_module("google.protobuf.internal.api_implementation").Type() == "upb":
        # The compiled implementation of protobuf imports the pure Python one without using it.
        with stand_ins("google.protobuf.internal.python_message"):
            import_module("google.protobuf.internal.builder")
    with stand_ins(*_DEFERRED):
        import_module("libp2p.host.basic_host")
        import_module("libp2p.transport.tcp.tcp")
        _swarm = import_module("libp2p.network.swarm")
    # Each swarm creates a resolver that passby never uses, which would load dnspython.
    vars(_swarm)["DNSResolver"] = lambda: None
    # The deferred `__init__` calls this, which would detach libp2p's logger from ours again.
    _logging = import_module("libp2p.utils.logging")
    _logging.setup_logging()
    vars(_logging)["setup_logging"] = lambda: None
