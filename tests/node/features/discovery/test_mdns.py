"""Peer discovery on the LAN, with real multicast on loopback."""

from __future__ import annotations

import os
import select
import subprocess
import sys
from pathlib import Path

import pytest
import trio
import trio.testing
from hypothesis import given
from hypothesis import strategies as st
from tests.node.network.test_reachability import can_have_namespaces, in_namespaces
from tests.routers.lab import lab

from passby.node.features.discovery.mdns import (
    FoundNode,
    MdnsDiscovery,
    advertisement,
    connect_found,
    read_advertisement,
)
from passby.node.lab.simulate.memory_network import MemoryWorld

ANN = "12D3KooWMbbPVGsZYh3ChQjue712NHHGNybRRXwnuSpezYjGbCDS"
BOB = "12D3KooWCugzopk9fYBy1pvYVi94Qr2y9PL4CjSpYZUaXir3YWb7"
TOPIC = "/passby/1/85196953fffffff"
GOOD = {b"v": b"1", b"id": ANN.encode(), b"topic": TOPIC.encode()}


def test_an_advertisement_round_trips() -> None:
    info = advertisement(
        ANN,
        [
            f"/ip4/192.0.2.7/tcp/4710/p2p/{ANN}",
            f"/ip6/2001:db8::7/tcp/4710/p2p/{ANN}",
            f"/ip4/127.0.0.1/tcp/4710/p2p/{ANN}",
            f"/ip4/0.0.0.0/tcp/4710/p2p/{ANN}",
            f"/ip4/203.0.113.9/tcp/4710/p2p/{BOB}/p2p-circuit/p2p/{ANN}",
            "no address",
        ],
        TOPIC,
    )
    assert info is not None
    assert read_advertisement(info.properties, info.parsed_addresses(), info.port) == FoundNode(
        ANN,
        (f"/ip4/192.0.2.7/tcp/4710/p2p/{ANN}", f"/ip6/2001:db8::7/tcp/4710/p2p/{ANN}"),
        TOPIC,
    )


def test_a_node_that_only_listens_on_loopback_is_not_advertised() -> None:
    assert advertisement(ANN, [f"/ip4/127.0.0.1/tcp/4710/p2p/{ANN}"], TOPIC) is None


@pytest.mark.parametrize(
    ("properties", "addresses", "port"),
    [
        ({}, ["192.0.2.7"], 4710),
        (GOOD | {b"v": b"2"}, ["192.0.2.7"], 4710),
        (GOOD | {b"id": b"\xff\xfe"}, ["192.0.2.7"], 4710),
        (GOOD | {b"id": b"../../etc"}, ["192.0.2.7"], 4710),
        (GOOD | {b"id": None}, ["192.0.2.7"], 4710),
        (GOOD | {b"topic": b"\x1b[2J"}, ["192.0.2.7"], 4710),
        (GOOD, [], 4710),
        (GOOD, ["0.0.0.0", "224.0.0.1", "169.254.1.1", "fe80::1", "nonsense"], 4710),  # noqa: S104  # as sent by a stranger
        (GOOD, ["192.0.2.7"], None),
        (GOOD, ["192.0.2.7"], 0),
    ],
)
def test_a_record_that_is_not_from_a_passby_node_is_ignored(
    properties: dict[bytes, bytes | None], addresses: list[str], port: int | None
) -> None:
    assert read_advertisement(properties, addresses, port) is None


@given(
    st.dictionaries(st.sampled_from([b"v", b"id", b"topic"]), st.none() | st.binary()),
    st.lists(st.text() | st.ip_addresses().map(str)),
    st.none() | st.integers(),
)
def test_arbitrary_records_are_parsed_or_ignored_without_an_error(
    properties: dict[bytes, bytes | None], addresses: list[str], port: int | None
) -> None:
    found = read_advertisement(properties, addresses, port)
    assert found is None or found.addresses


@pytest.mark.slow
async def test_two_nodes_on_one_network_find_each_other() -> None:
    loopback = ["127.0.0.1"]

    def where_ann_is() -> list[str]:
        trio.current_time()  # like a network with relays, this only works on the trio thread
        return [f"/ip4/127.0.0.1/tcp/4710/p2p/{ANN}"]

    ann = MdnsDiscovery(ANN, where_ann_is, TOPIC, loopback)
    bob = MdnsDiscovery(BOB, [f"/ip4/127.0.0.1/tcp/4711/p2p/{BOB}"], TOPIC, loopback)
    with trio.fail_after(60):
        async with ann.run(), bob.run():
            assert await bob.found.receive() == FoundNode(
                ANN, (f"/ip4/127.0.0.1/tcp/4710/p2p/{ANN}",), TOPIC
            )
            assert await ann.found.receive() == FoundNode(
                BOB, (f"/ip4/127.0.0.1/tcp/4711/p2p/{BOB}",), TOPIC
            )


async def test_a_network_without_multicast_leaves_the_node_running(
    caplog: pytest.LogCaptureFixture,
) -> None:
    nowhere = MdnsDiscovery(ANN, [f"/ip4/192.0.2.7/tcp/4710/p2p/{ANN}"], TOPIC, ["192.0.2.7"])
    async with nowhere.run():
        pass
    assert "mDNS discovery is unavailable" in caplog.text


async def test_a_peer_found_before_it_listens_is_connected_once_it_does(
    autojump_clock: trio.testing.MockClock,
) -> None:
    world = MemoryWorld(1)
    ann, bob = world.node(ANN), world.node(BOB)
    told, found = trio.open_memory_channel[FoundNode](1)
    async with ann.run(), trio.open_nursery() as nursery:
        nursery.start_soon(connect_found, ann, found)
        await told.send(FoundNode(BOB, (f"/memory/{BOB}/p2p/{BOB}",), TOPIC))
        await trio.sleep(5)
        assert not ann.peers()
        async with bob.run():
            with trio.fail_after(60):
                while BOB not in ann.peers():  # noqa: ASYNC110  # virtual time
                    await trio.sleep(1)
        nursery.cancel_scope.cancel()


LATER_NETWORK = """
import subprocess
import trio
from passby.node.net_libp2p.addresses import reachable
from passby.node.features.discovery.mdns import MdnsDiscovery

def node(peer, port):
    return MdnsDiscovery(peer, lambda: reachable(f"/ip4/0.0.0.0/tcp/{port}"), "topic")

async def main():
    ann, bob = node("1" * 40, 4710), node("2" * 40, 4711)
    async with ann.run(), bob.run():
        for line in (
            "link add lan type veth peer name router",
            "addr add 192.0.2.1/24 dev lan",
            "link set router up",
            "link set lan up",
        ):
            await trio.run_process(["ip", *line.split()])
        print(await ann.found.receive())
        print(await bob.found.receive())

trio.run(main)
"""


@pytest.mark.e2e
@pytest.mark.skipif(not can_have_namespaces(), reason="no network namespaces for this user")
def test_mdns_finds_peers_on_a_network_that_comes_up_after_the_node_has_started(
    tmp_path: Path,
) -> None:
    script = tmp_path / "later.py"
    script.write_text(LATER_NETWORK)
    done = subprocess.run(
        [*in_namespaces(), "unshare", "-n", sys.executable, str(script)],
        env=os.environ | {"PYTHONPATH": os.pathsep.join(sys.path)},
        capture_output=True,
        text=True,
        timeout=240,
        check=False,
    )
    ann, bob = done.stdout.splitlines() or ["", done.stderr]
    assert "/ip4/192.0.2.1/tcp/4711/" in ann, done.stderr
    assert "/ip4/192.0.2.1/tcp/4710/" in bob, done.stderr


IPV6_NODE = """
import sys
import trio
from passby.node.features.discovery.mdns import MdnsDiscovery

async def main(peer, ip):
    node = MdnsDiscovery(peer, [f"/ip6/{ip}/tcp/4411"], "topic")
    async with node.run():
        print(*(await node.found.receive()).addresses, flush=True)
        await trio.sleep_forever()

trio.run(main, *sys.argv[1:])
"""
UNICAST_QUERIES = """
import select, socket, sys
from zeroconf import DNSOutgoing, DNSQuestion

sockets = [socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) for _ in sys.argv[2:]]
for number, (sock, source) in enumerate(zip(sockets, sys.argv[2:]), 1):
    query = DNSOutgoing(0, multicast=False, id_=number)
    query.add_question(DNSQuestion("_passby._tcp.local.", 12, 1))
    sock.bind((source, 0))
    sock.sendto(query.packets()[0], (sys.argv[1], 5353))
select.select(sockets[-1:], [], [], 60)
print(*(sock.getsockname()[0] for sock in select.select(sockets, [], [], 0.2)[0]))
"""


@pytest.mark.e2e
def test_nodes_on_an_ipv6_only_link_meet_and_ignore_queries_from_outside(tmp_path: Path) -> None:
    with lab(tmp_path) as net:
        here, there = net.namespace(), net.namespace()
        here.join("lan", there, "lan")
        here.address("lan", "2a0e::a/64")
        there.address("lan", "2a0e::b/64")
        here.run("ip", "-6", "route", "add", "default", "via", "2a0e::b")
        nodes = [
            machine.start(sys.executable, "-c", IPV6_NODE, peer, ip, stdout=subprocess.PIPE)
            for machine, peer, ip in ((here, ANN, "2a0e::a"), (there, BOB, "2a0e::b"))
        ]
        found = []
        for node in nodes:
            assert node.stdout is not None
            assert select.select([node.stdout], [], [], 120)[0]
            found.append(node.stdout.readline().strip())
            node.stdout.close()
        assert found == [f"/ip6/2a0e::b/tcp/4411/p2p/{BOB}", f"/ip6/2a0e::a/tcp/4411/p2p/{ANN}"]
        there.address("lo", "2a0f::1/128")
        answered = there.run(sys.executable, "-c", UNICAST_QUERIES, "2a0e::a", "2a0f::1", "2a0e::b")
        assert answered.split() == ["2a0e::b"]
