"""NAT traversal cases that wait for real timeouts, about three minutes in total.

Run them with `pytest tests/routers/long_nat_traversal.py`.
"""

from __future__ import annotations

import time

import pytest
from tests.polling import until
from tests.routers.kubo import Kubo
from tests.routers.test_nat_traversal import SynCounter, World, await_direct, world

__all__ = ["world"]

pytestmark = pytest.mark.e2e


def test_a_failed_hole_punch_is_not_retried_on_the_next_relayed_connection(world: World) -> None:
    house = world.net.house()
    caller = world.peer(house.machine, "caller")
    callee_house = world.net.house(random_ports=True)
    callee = world.peer(callee_house.machine, "callee")
    caller.addresses()
    caller.call("connect", callee.addresses()[0])
    until(lambda: "hole punching failed" in callee.log())

    syns = SynCounter(callee_house.machine, house.address, 4411)
    caller.call("disconnect", callee["id"])
    caller.call("connect", callee.addresses()[0])
    time.sleep(3)
    assert caller.call("echo", callee["id"], "hello") == "hello"
    assert not caller.is_direct(callee["id"])
    assert syns.count() == 0


def test_a_node_is_not_considered_public_if_its_router_admits_only_hosts_that_the_node_dialled(
    world: World,
) -> None:
    house = world.net.house(lets_in_called=True)
    home = world.peer(house.machine, "home")
    until(lambda: home["reached"] is not None)
    assert (home["reached"], home["ip"], home["state"]) == (False, house.address, "relayed")


def test_a_hole_punched_connection_outlives_the_routers_idle_timeout(world: World) -> None:
    houses = [world.net.house(), world.net.house()]
    for house in houses:
        for name, value in (("timeout_established", 12), ("loose", 0)):
            setting = f"/proc/sys/net/netfilter/nf_conntrack_tcp_{name}"
            house.router.run("sh", "-c", f"echo {value} >{setting}")
    ann, ben = world.peer(houses[0].machine, "ann"), world.peer(houses[1].machine, "ben")
    ann.call("connect", ben.addresses()[0])
    await_direct(ann, ben)
    for server in world.servers:
        server.stop()
    time.sleep(40)
    assert ann.call("echo", ben["id"], "hello") == "hello"


def test_a_node_detects_its_new_public_ip_address_and_is_reachable_again(world: World) -> None:
    house = world.net.house()
    home, caller = (
        world.peer(house.machine, "home"),
        world.peer(world.net.house().machine, "caller"),
    )
    until(lambda: home["ip"] == house.address)
    subnet = house.address.rpartition(".")[0]
    house.router.run("ip", "addr", "del", f"{house.address}/24", "dev", "wan")
    house.router.run("ip", "addr", "add", f"{subnet}.9/24", "dev", "wan")
    house.router.run("ip", "route", "replace", "default", "via", f"{subnet}.1")

    until(lambda: "public IP address has changed" in home.log())
    until(lambda: home["ip"] == f"{subnet}.9")
    caller.call("connect", home.addresses()[0])
    await_direct(caller, home)


def test_hole_punching_between_passby_and_kubo_works_whichever_side_dials(world: World) -> None:
    settings = {"Internal.Libp2pForceReachability": "private", "Routing.Type": "dhtclient"}
    servers = tuple(server.address for server in world.servers)
    machine = world.net.house().machine
    kubo = Kubo(machine, "", world.folder / "private", servers, settings=settings).start()
    ann, ben = (world.peer(world.net.house().machine, name) for name in ("ann", "ben"))
    until(lambda: "/libp2p/dcutr" in kubo.run("id") and "/p2p-circuit" in kubo.run("id"))

    kubo.run("swarm", "connect", ann.addresses()[0])
    until(lambda: ann.is_direct(kubo.peer_id))
    addresses = kubo.run("id", "-f", "<addrs>").split()
    ben.call("connect", next(text for text in addresses if "circuit" in text and "/tcp/" in text))
    until(lambda: ben.is_direct(kubo.peer_id))
