"""NAT traversal with real kubo servers. `long_nat_traversal.py` has the cases that must wait."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest
from tests.polling import until
from tests.routers.bare_peer import BarePeer
from tests.routers.kubo import Kubo, kubo_network
from tests.routers.lab import Lab, Namespace, lab

from passby.node.net_libp2p.circuit import relay_in
from passby.node.net_libp2p.hole_punch import PUNCHES_BURST

pytestmark = pytest.mark.e2e


@dataclass
class World:
    """A simulated internet of network namespaces, with five kubo (IPFS) servers."""

    net: Lab
    servers: list[Kubo]
    folder: Path

    def peer(self, inside: Namespace, name: str, **options: Any) -> BarePeer:
        addresses = [server.address for server in self.servers]
        return BarePeer(inside, self.folder / f"{name}.log", addresses, **options)


@pytest.fixture
def world(tmp_path: Path) -> Iterator[World]:
    with lab(tmp_path) as net:
        yield World(net, kubo_network(net, tmp_path), tmp_path)


def await_direct(one: BarePeer, other: BarePeer) -> None:
    until(lambda: one.is_direct(other["id"]) and other.is_direct(one["id"]))
    assert one.call("echo", other["id"], "hello") == "hello"


class SynCounter:
    """Counts the connection attempts that a machine makes to one address."""

    def __init__(self, machine: Namespace, ip: str, port: int) -> None:
        self._machine = machine
        self._table = f"count_{ip.replace('.', '_')}_{port}"
        machine.run(
            *("nft", "-f", "-"),
            said=f"""table inet {self._table} {{
                counter syns {{ }}
                chain output {{
                    type filter hook output priority 0;
                    ip daddr {ip} tcp dport {port} tcp flags syn counter name syns
                }}
            }}
            """,
        )

    def count(self) -> int:
        listing = self._machine.run("nft", "-j", "list", "counter", "inet", self._table, "syns")
        return int(json.loads(listing)["nftables"][-1]["counter"]["packets"])


def test_two_nodes_behind_nat_connect_directly_and_stay_connected_when_the_relays_stop(
    world: World,
) -> None:
    ann, ben = (world.peer(world.net.house().machine, name) for name in ("ann", "ben"))
    ann_address, ben_address = ann.addresses()[0], ben.addresses()[0]
    assert ann["state"] == "relayed"
    ann.send("connect", ben_address)
    ben.send("connect", ann_address)
    assert (ann.receive(), ben.receive()) == (ben["id"], ann["id"])
    await_direct(ann, ben)
    assert not ann["symmetric"]

    for server in world.servers:
        server.stop()
    until(lambda: not ann["addresses"] and not ben["addresses"])
    await_direct(ben, ann)


def test_a_public_node_needs_no_relay_and_is_reached_from_behind_a_symmetric_nat(
    world: World,
) -> None:
    machine, ip = world.net.host()
    public = world.peer(machine, "public")
    home = world.peer(world.net.house(random_ports=True).machine, "home")
    until(lambda: public["state"] == "direct")
    assert public["addresses"] == [f"/ip4/{ip}/tcp/4411/p2p/{public['id']}"]
    assert (public["reached"], public["ip"]) == (True, ip)

    until(lambda: home["symmetric"])
    public.call("connect", home.addresses()[0])
    await_direct(public, home)


def test_two_homes_behind_symmetric_nats_connect_directly_over_ipv6(world: World) -> None:
    ann, ben = (
        world.peer(world.net.house(random_ports=True, ipv6="closed").machine, name)
        for name in ("ann", "ben")
    )
    until(lambda: ann["symmetric"] and ben["symmetric"])
    ann.call("connect", ben.addresses()[0])
    await_direct(ann, ben)
    assert any(address.startswith("/ip6/") for address in ann["links"][ben["id"]])


def test_kubo_gets_a_direct_connection_when_it_dials_a_node_behind_nat(world: World) -> None:
    home = world.peer(world.net.house().machine, "home")
    address = home.addresses()[0]
    caller = Kubo(*world.net.host(), world.folder / "caller").start()
    caller.run("swarm", "connect", address)
    until(lambda: home.is_direct(caller.peer_id))


def test_a_lost_public_relay_is_replaced_and_a_neighbours_relay_is_never_announced(
    world: World,
) -> None:
    machine, ip = world.net.host()
    home = world.peer(world.net.house().machine, "home")
    neighbour = BarePeer(machine, world.folder / "neighbour.log", is_relay=True)
    lost = relay_in(home.addresses()[0])
    next(server for server in world.servers if server.peer_id == lost).stop()
    until(lambda: lost not in map(relay_in, home["addresses"]) and len(home["addresses"]) == 2)

    relay_address = f"/ip4/{ip}/tcp/4411/p2p/{neighbour['id']}"
    home.call("connect", relay_address)
    until(lambda: f"{relay_address}/p2p-circuit/p2p/{home['id']}" in home["circuits"])
    # Losing another kubo relay makes the node recompute its addresses.
    lost = relay_in(home.addresses()[0])
    next(server for server in world.servers if server.peer_id == lost).stop()
    until(lambda: lost not in map(relay_in, home["addresses"]))
    stock_relays = set(map(relay_in, home.addresses()))
    neighbour.stop()
    assert stock_relays <= {server.peer_id for server in world.servers}
    home.call("stop_discovery")
    until(lambda: stock_relays.isdisjoint(home["links"]))
    until(lambda: (home["state"], home["circuits"]) == ("unknown", []))


def test_hole_punch_requests_are_rate_limited_and_cannot_target_private_hosts_or_port_25(
    world: World,
) -> None:
    house = world.net.house()
    victim = world.peer(house.machine, "victim")
    liar = world.peer(world.net.house().machine, "liar", listens=False)
    _, third_party = world.net.host()
    victim.addresses()
    victim.call("connect", liar.addresses()[0])
    assert not victim.call("claim", liar["id"], f"/ip4/{house.address}/tcp/4411"), "it is hidden"

    refused = [("192.168.1.1", 5000), ("127.0.0.1", 5000), (third_party, 25)]
    for ip, port in refused:
        syns = SynCounter(house.machine, ip, port)
        assert liar.call("claim", victim["id"], f"/ip4/{ip}/tcp/{port}")
        assert syns.count() == 0

    syns = SynCounter(house.machine, third_party, 5000)
    assert liar.call("claim", victim["id"], f"/ip4/{third_party}/tcp/5000")
    assert 1 <= syns.count() <= 7
    for _ in range(PUNCHES_BURST - len(refused) - 1):
        assert liar.call("claim", victim["id"], "/ip4/127.0.0.1/tcp/5000")
    assert not liar.call("claim", victim["id"], f"/ip4/{third_party}/tcp/5000")


def test_the_autonat_server_dials_only_the_address_of_the_client(tmp_path: Path) -> None:
    with lab(tmp_path) as net:
        (machine, ip), (client_machine, client_ip), (_, third_party) = (net.host() for _ in "123")
        server = BarePeer(machine, tmp_path / "server.log")
        client = BarePeer(client_machine, tmp_path / "client.log")
        syns = SynCounter(machine, third_party, 4411)
        server_id = client.call("connect", f"/ip4/{ip}/tcp/4411/p2p/{server['id']}")
        own = f"/ip4/{client_ip}/tcp/4411"

        assert client.call("request_dial_back", server_id, own) is True
        assert client.call("request_dial_back", server_id, f"/ip4/{third_party}/tcp/4411") is None
        assert syns.count() == 0
        assert server.call("request_dial_back", client["id"], f"/ip4/{ip}/tcp/4411") is None
        assert client.call("request_dial_back", server_id, own) is True
        assert client.call("request_dial_back", server_id, own) is None, "over the rate limit"
