"""Which of a node's addresses identify discloses to whom."""

from __future__ import annotations

import pytest

from passby.node.net_libp2p.peer_classifier import disclosable_addresses

WILDCARDS = ["/ip4/0.0.0.0/tcp/4411", "/ip6/::/tcp/4412"]
DIRECT = "/ip4/80.1.0.2/tcp/4411"
CIRCUIT = "/ip4/80.9.0.2/tcp/4001/p2p/QmRelay/p2p-circuit"


@pytest.mark.parametrize(
    ("local", "remote", "expected"),
    [
        ("80.1.0.2", "/ip4/80.2.0.2/tcp/1", (DIRECT,)),
        ("2a0e::2", "/ip6/2a0f::9/tcp/1", ("/ip6/2a0e::2/tcp/4412",)),
        ("192.168.1.2", "/ip4/192.168.1.9/tcp/1", ("/ip4/192.168.1.2/tcp/4411",)),
        ("192.168.1.2", "/ip4/80.2.0.2/tcp/1", ()),
        ("192.168.1.2", "/ip4/10.0.0.2/tcp/1", ()),
        ("fd00::2", "/ip6/2a0f::9/tcp/1", ()),
    ],
)
def test_identify_discloses_only_the_interface_in_use_and_private_ips_only_to_their_subnet(
    local: str, remote: str, expected: tuple[str, ...]
) -> None:
    assert disclosable_addresses(WILDCARDS, [], local, remote) == expected


@pytest.mark.parametrize("listening", [[], ["/ip4/127.0.0.1/tcp/4411"]])
def test_a_node_not_listening_on_the_interface_in_use_discloses_only_its_relay_address(
    listening: list[str],
) -> None:
    remote = "/ip4/80.2.0.2/tcp/1"
    assert disclosable_addresses(listening, [CIRCUIT], "80.1.0.2", remote) == (CIRCUIT,)


def test_identify_discloses_only_the_relay_address_to_a_relayed_peer() -> None:
    assert disclosable_addresses(WILDCARDS, [DIRECT, CIRCUIT], "80.1.0.2", None) == (CIRCUIT,)
