"""Port mapping against Debian's miniupnpd, and invites between homes behind routers."""

from __future__ import annotations

import json
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.polling import until
from tests.routers.lab import House, Lab, Node, lab

pytestmark = pytest.mark.e2e


@pytest.fixture(scope="module")
def net(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    with lab(tmp_path_factory.mktemp("net")) as net:
        yield net


@pytest.fixture(scope="module")
def anna(net: Lab, tmp_path_factory: pytest.TempPathFactory) -> Node:
    """Start a node behind a router that supports port mapping."""
    node = net.house(speaks="all", ipv6="closed").node(tmp_path_factory.mktemp("a"), "Anna")
    node.up()
    return node


def router_of(node: Node) -> dict[str, object]:
    """Wait for the node's port mapping status, and return it."""
    found = until(lambda: (now := node.run_json("status")["router"])["state"] != "asking" and now)
    assert isinstance(found, dict)
    return found


def reachability_check(node: Node) -> dict[str, object]:
    """Return the reachability check of `passby doctor`."""
    checks = json.loads(node.run("doctor", "--json").stdout)["checks"]
    found: dict[str, object] = next(one for one in checks if one["name"] == "reach")
    return found


def firewall_rules(house: House) -> str:
    """Return the router's firewall rules for mapped ports."""
    return house.router.run("nft", "list", "chain", "inet", "filter", "miniupnpd")


def test_each_port_mapping_protocol_gives_two_machines_different_external_ports(net: Lab) -> None:
    # Both addresses belong to one machine, and secure mode maps ports only for the requester.
    home = net.house(speaks="all", ipv6="closed", settings="secure_mode=no")
    home.machine.address("eth0", "192.168.1.3/24")
    said = json.loads(home.machine.run(sys.executable, "-m", "tests.routers.request_port_mappings"))
    for way, (one, two) in said.items():
        assert one == [way, home.address, 4411, 1200]
        assert two[:2] == [way, home.address]
        assert two[2] != 4411
    assert "dport" not in firewall_rules(home)


def test_upnp_maps_and_releases_a_port_on_a_slow_router_that_lists_a_disconnected_service(
    net: Lab,
) -> None:
    home, program = net.house(speaks="upnp"), (sys.executable, "-m", "tests.routers.slow_router")
    silent = (
        "table inet s { chain s { type filter hook output priority 0; udp sport 1900 drop; }; }"
    )
    home.router.run("nft", "-f", "-", said=silent)
    router = home.router.start(*program, "serve", stdout=-1)
    assert router.stdout
    router.stdout.readline()
    node = home.machine.start(*program, "ask", stdin=-1, stdout=-1)
    assert node.stdout
    assert node.stdout.readline().strip() == home.address
    assert "dport 4411" in firewall_rules(home)
    node.communicate("\n")
    assert "dport" not in firewall_rules(home)
    router.kill()
    # No mapping is requested from the dead service, and shutdown does not search again.
    assert router.stdout.read().split() == ["search", "GetStatusInfo", "GetExternalIPAddress"]


def test_an_invite_from_behind_one_router_works_from_behind_another(
    net: Lab, anna: Node, tmp_path: Path
) -> None:
    said = router_of(anna)
    assert said["state"] == "open"
    assert "PCP" in str(said["text"])
    ben = net.house(random_ports=True).node(tmp_path, "Ben")
    ben.up()
    until(lambda: "run `passby doctor` for advice" in str(router_of(ben)["text"]))
    ben.run_json("join", anna.run_json("invite")["link"])
    assert [one["direction"] for one in ben.run_json("peers")["peers"]] == ["out"]
    hers, his = reachability_check(anna), reachability_check(ben)
    assert hers["ok"]
    assert "this node is reachable from the internet" in str(hers["detail"])
    assert not his["ok"]
    assert "does not respond to port forwarding requests" in str(his["detail"])
    assert "forward TCP port 4411 to 192.168.1.2" in str(his["mend"])
    ben.run_json("down")


def test_homes_connect_over_ipv6_if_the_router_refuses_the_ipv4_port_mapping(
    net: Lab, tmp_path: Path
) -> None:
    refuses = "deny 0-65535 0.0.0.0/0 0-65535"
    home = net.house(speaks="upnp", ipv6="closed", settings=refuses)
    one = home.node(tmp_path / "one", "Clara")
    other = net.house(ipv6="closed").node(tmp_path / "other", "Dora")
    for node in (one, other):
        node.up()
    said = router_of(one)
    assert said["state"] == "refused"
    assert home.address_v6 in str(said["text"])
    other.run_json("join", one.run_json("invite")["link"])
    (peer,) = other.run_json("peers")["peers"]
    assert peer["addresses"] == [f"/ip6/{home.address_v6}/tcp/4411"]
    assert reachability_check(one)["ok"]
    assert "dport 4411" in firewall_rules(home)
    one.run_json("down")
    assert "dport 4411" not in firewall_rules(home)


def test_a_loopback_only_node_sends_no_packets(net: Lab, tmp_path: Path) -> None:
    home = net.house(speaks="all", ipv6="closed")
    count = "table inet c { chain c { type filter hook output priority 0;\n%s\n}\n}"
    home.machine.run(
        "nft", "-f", "-", said=count % 'oifname "eth0" meta l4proto {tcp, udp} counter'
    )
    listen = ("--listen", "/ip4/127.0.0.1/tcp/4411", "--no-mdns")
    node = home.node(tmp_path, "Emil", *listen)
    node.up()
    assert router_of(node)["state"] == "unneeded"
    assert "unknown" in str(reachability_check(node)["detail"])
    assert "counter packets 0 bytes 0" in home.machine.run("nft", "list", "table", "inet", "c")
    # With a non-loopback listener the node would request a mapping, unless that is turned off.
    node.run_json("down")
    node.run_json("config", "set", "listen", "/ip4/0.0.0.0/tcp/4411")
    node.run_json("config", "set", "ports", "leave")
    node.up()
    assert router_of(node)["state"] == "left"
    assert "counter packets 0 bytes 0" in home.machine.run("nft", "list", "table", "inet", "c")


BEHIND = """
import socket
from ipaddress import ip_address
with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
    sock.bind(("192.168.1.1", 5351))
    print(flush=True)
    while True:
        asked, asker = sock.recvfrom(1100)
        outer = bytes(10) + b"\\xff\\xff" + ip_address("100.64.7.7").packed
        sock.sendto(b"\\2\\x81\\0\\0" + asked[4:8] + bytes(16) + asked[24:44] + outer, asker)
"""


def test_carrier_grade_nat_is_detected_and_reported(net: Lab, tmp_path: Path) -> None:
    home = net.house()
    answering = home.router.start(sys.executable, "-c", BEHIND, stdout=-1)
    assert answering.stdout
    answering.stdout.readline()
    node = home.node(tmp_path, "Fritz")
    node.up()
    said = router_of(node)
    assert said["state"] == "behind"
    assert "100.64.7.7" in str(said["text"])
    assert not any("100.64.7.7" in one for one in node.run_json("id")["addresses"])
    assert "ask them for a public IPv4 address" in str(reachability_check(node)["mend"])
