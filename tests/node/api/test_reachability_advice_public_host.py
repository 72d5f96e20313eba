"""The advice for an unreachable node depends on whether it is behind a router."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import pytest

from passby.node.api.reachability_advice import what_helps
from passby.node.network.port_mapping_state import OpenedPorts


@pytest.mark.parametrize(("ip", "has_router"), [("80.9.0.2", False), ("192.168.1.2", True)])
def test_only_a_node_behind_a_router_is_told_to_forward_a_port(
    ip: str, *, has_router: bool
) -> None:
    # The relay's public address is not this host's.
    addresses = [
        f"/ip4/{ip}/tcp/4411/p2p/me",
        "/ip4/80.9.0.9/tcp/4411/p2p/relay/p2p-circuit/p2p/me",
    ]
    network = SimpleNamespace(addresses=lambda: addresses)
    node: Any = SimpleNamespace(network=network, router_ports=OpenedPorts())
    advice = what_helps(node, 4411)
    assert ("forward TCP port 4411" in advice) is has_router
    assert ("firewall" in advice) is not has_router
