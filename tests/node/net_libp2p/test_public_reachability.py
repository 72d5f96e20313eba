"""The rate of AutoNAT requests, with fake servers. tests/routers/ uses real kubo servers."""

from __future__ import annotations

from ipaddress import ip_address
from types import SimpleNamespace

import pytest
import trio

from passby.node.callbacks import Callbacks
from passby.node.net_libp2p.autonat import AUTONAT
from passby.node.net_libp2p.identify import PeerInfo
from passby.node.net_libp2p.public_reachability import PublicReachability
from passby.node.net_libp2p.relay import HOP
from passby.node.network.connection_gate import Gate
from passby.node.network.observations import ExternalAddress
from passby.node.network.reachability import Reachability
from passby.protocol.errors import Code, LocalError, RemoteError

OWN = "/ip4/90.1.0.2/tcp/4411"
SERVERS = [f"/ip4/80.{number}.0.2/tcp/4001/p2p/server{number}" for number in range(20)]


class BusyServers:
    """The network of a public node whose servers drop each connection after a minute.

    A busy kubo server does that to stay below its connection limit.
    """

    peer_id = "own"

    def __init__(self, nursery: trio.Nursery) -> None:
        self._nursery = nursery
        self._since_s: dict[str, float] = {}
        self.gate, self._links, self._on_link_changed = Gate(), SimpleNamespace(), Callbacks()
        observers = SimpleNamespace(
            external=lambda version: ExternalAddress(
                ip_address("90.1.0.2") if version == 4 else None
            ),
            was_called=lambda _ip: False,
            observe=self._do_nothing,
        )
        relay = SimpleNamespace(addresses=list, release=lambda _peer: None)
        self.puncher = SimpleNamespace(observers=observers, relay=relay)
        self.ask_relay = self.disconnect = self._do_nothing
        self.connected_since = dict

    async def _do_nothing(self, _peer: str) -> None:
        await trio.lowlevel.checkpoint()

    async def open_stream(self, _peer: str, _protocol: str) -> None:
        await trio.lowlevel.checkpoint()
        raise RemoteError(Code.GONE, "busy", penalty=0)

    def handle(self, _protocol: str, _handler: object) -> None:
        pass

    def addresses(self) -> list[str]:
        return [f"{OWN}/p2p/own"]

    def link_since(self, peer: str) -> float | None:
        return self._since_s.get(peer)

    async def connect_server(self, address: str) -> None:
        await trio.lowlevel.checkpoint()
        if self.link_since(peer := address.rpartition("/")[2]) is None:
            self._since_s[peer] = trio.current_time()
            self._nursery.start_soon(self._drop_later, peer)

    async def _drop_later(self, peer: str) -> None:
        await trio.sleep(60)
        del self._since_s[peer]
        for callback in self._on_link_changed:
            callback()

    async def identify(self, _peer: str) -> PeerInfo:
        return PeerInfo(protocols=frozenset({AUTONAT, HOP}), observed_address=OWN)


async def test_servers_that_drop_idle_connections_cause_few_autonat_requests(
    monkeypatch, autojump_clock
):
    requests = []

    async def dial_back(_network, peer, _address):
        requests.append(peer)
        await trio.sleep(1)
        return True

    monkeypatch.setattr("passby.node.net_libp2p.autonat_tester.request_dial_back", dial_back)
    async with trio.open_nursery() as nursery:
        network = BusyServers(nursery)
        source = PublicReachability(network, Reachability(network), lambda: SERVERS)
        nursery.start_soon(source.run)
        await trio.sleep(1800)
        assert source.addresses() == [f"{OWN}/p2p/own"]
        nursery.cancel_scope.cancel()
    assert 4 < len(requests) <= 5 * 4


async def test_a_server_that_responds_a_while_after_connecting_is_asked_soon(autojump_clock):
    responsive: list[str] = []
    async with trio.open_nursery() as nursery:
        network = BusyServers(nursery)
        network.ask_relay = _refusing_relay(asked_s := [])
        source = PublicReachability(network, Reachability(network), lambda: responsive)
        nursery.start_soon(source.run)
        await trio.sleep(1)
        responsive.append(SERVERS[0])
        await trio.sleep(2)
        nursery.cancel_scope.cancel()
    assert asked_s


async def test_a_relay_that_refused_is_asked_again_when_its_pause_ends(autojump_clock):
    async with trio.open_nursery() as nursery:
        network = BusyServers(nursery)
        network.ask_relay = _refusing_relay(asked_s := [])
        nursery.start_soon(
            PublicReachability(network, Reachability(network), lambda: SERVERS[:1]).run
        )
        await trio.sleep(40)
        nursery.cancel_scope.cancel()
    assert asked_s == pytest.approx([0, 10, 30], abs=1.1)


def _refusing_relay(asked_s: list[float]):
    async def ask_relay(_address: str) -> None:
        asked_s.append(trio.current_time())
        await trio.lowlevel.checkpoint()
        raise LocalError("no reservation")

    return ask_relay
