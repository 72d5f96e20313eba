"""Request port mappings with each supported protocol. Run this on a machine in the lab.

Usage: python -m tests.routers.request_port_mappings

Prints JSON with, for each protocol: the external address and port, and those given to a second
machine (192.168.1.3) for the same internal port. All mappings are released afterwards.
"""

from __future__ import annotations

import json
from ipaddress import ip_address

import trio

from passby.node.features.discovery.port_mapping import close_port, open_by_nat_pmp, open_port
from passby.node.network.default_gateway import router_v4, router_v6
from passby.node.network.port_mapping_state import (
    MappingProtocol,
    NotOpened,
    OpenedPort,
    WantedPort,
)
from passby.node.network.subnets import Address

NONCE = b"n" * 12


async def main() -> None:
    """Map and release two ports with each port mapping protocol, and print the results."""
    router, by_v6 = router_v4(), router_v6()
    assert router
    assert by_v6

    def wanted(own: Address) -> WantedPort:
        return WantedPort(router if own.version == 4 else by_v6, own, 4411)

    own, other = ip_address("192.168.1.2"), ip_address("192.168.1.3")
    said = {}
    for way in MappingProtocol:
        if way is MappingProtocol.NAT_PMP:
            one, two = [await open_by_nat_pmp(wanted(ip), 4411) for ip in (own, other)]
        else:
            one, two = [await open_port(wanted(ip), NONCE, 4411, way) for ip in (own, other)]
        said[way] = [_shown(one), _shown(two)]
        for opened in (one, two):
            assert isinstance(opened, OpenedPort)
            await close_port(opened, NONCE)
    print(json.dumps(said))


def _shown(found: OpenedPort | NotOpened) -> list[str | int]:
    if isinstance(found, OpenedPort):
        return [found.way, str(found.outer), found.outer_port, found.lifetime_s]
    return [found.name]


if __name__ == "__main__":
    trio.run(main)
