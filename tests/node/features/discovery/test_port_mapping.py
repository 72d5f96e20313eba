"""When port mappings are requested and renewed, with a fake router on virtual time."""

from __future__ import annotations

from ipaddress import IPv4Address

import pytest
import trio
from trio.testing import MockClock

from passby.node._wakeups import NetworkChanges
from passby.node.features.discovery import port_mapping
from passby.node.features.discovery.port_mapping import PortState, RouterPorts
from passby.node.network.default_gateway import Router
from passby.node.network.port_mapping_state import (
    MappingProtocol,
    NotOpened,
    OpenedPort,
    WantedPort,
)

OUTER = IPv4Address("80.1.0.2")
EVERYWHERE = ["/ip4/0.0.0.0/tcp/4411"]


def at(network: int) -> WantedPort:
    """Return the port mapping to request on the LAN with this number."""
    inner = f"192.168.{network}"
    return WantedPort(Router(IPv4Address(f"{inner}.1")), IPv4Address(f"{inner}.2"), 4411)


class FakeRouter:
    """A fake router that records each request and returns preset responses."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.wanted = [at(1)]
        self.answer: NotOpened | int = 1200
        self.questions: list[tuple[float, int, int]] = []
        self.given_back: list[OpenedPort] = []
        self.keeper = RouterPorts(list, bytes(32), lambda: round(trio.current_time() * 1000))
        monkeypatch.setattr(self.keeper, "_find_wanted_ports", self._find_wanted_ports)
        monkeypatch.setattr(port_mapping, "open_port", self._open)
        monkeypatch.setattr(port_mapping, "close_port", self._give_back)

    async def _find_wanted_ports(self) -> list[WantedPort]:
        return self.wanted

    async def _open(
        self, wanted: WantedPort, _nonce: bytes, outer_port: int, _first: MappingProtocol
    ) -> OpenedPort | NotOpened:
        self.questions.append((trio.current_time(), wanted.own.packed[2], outer_port))
        if isinstance(self.answer, NotOpened):
            return self.answer
        return OpenedPort(wanted, MappingProtocol.PCP, OUTER, 8080, self.answer)

    async def _give_back(self, opened: OpenedPort, _nonce: bytes) -> None:
        self.given_back.append(opened)


async def test_a_mapping_is_renewed_at_half_its_lifetime_and_released_on_exit(
    autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    del autojump_clock
    router = FakeRouter(monkeypatch)
    with trio.move_on_after(1300):
        await router.keeper.keep(EVERYWHERE)
    times_s = [at_s - router.questions[0][0] for at_s, _, _ in router.questions]
    assert times_s == [0, 600, 1200]
    assert [port for _, _, port in router.questions] == [4411, 8080, 8080]
    assert [one.outer_port for one in router.given_back] == [8080]


async def test_a_network_change_requests_a_mapping_from_the_new_router(
    autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    del autojump_clock
    router = FakeRouter(monkeypatch)
    heard: list[PortState] = []
    router.keeper.on_opened = lambda: heard.append(router.keeper.state)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(router.keeper.keep, EVERYWHERE)
        await router.keeper.answered()
        await trio.sleep(1)
        assert router.keeper.outside() == [(OUTER, 8080)]
        router.wanted, router.answer = [at(2)], NotOpened.REFUSED
        await trio.sleep(20)
        assert [network for _, network, _ in router.questions] == [1, 2]
        assert router.keeper.state is PortState.REFUSED
        assert router.keeper.outside() == []
        router.wanted = []
        await trio.sleep(20)
        assert router.keeper.state is PortState.UNNEEDED
        nursery.cancel_scope.cancel()
    assert heard == [PortState.OPEN, PortState.REFUSED]
    assert not router.given_back


async def test_a_one_second_lifetime_does_not_cause_a_request_every_second(
    autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    del autojump_clock
    router = FakeRouter(monkeypatch)
    router.answer = 1
    with trio.move_on_after(605):
        await router.keeper.keep(EVERYWHERE)
    assert len(router.questions) <= 11


async def test_a_loopback_only_node_requests_no_mapping(monkeypatch: pytest.MonkeyPatch) -> None:
    router = FakeRouter(monkeypatch)
    await router.keeper.keep(["/ip4/127.0.0.1/tcp/4411", "/ip6/::1/tcp/4411"])
    await router.keeper.answered()
    assert not router.questions
    assert router.keeper.state is PortState.UNNEEDED


async def test_a_port_mapping_is_requested_again_when_the_last_peer_disconnects_or_one_reconnects(
    autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch
) -> None:
    del autojump_clock
    router, peers = FakeRouter(monkeypatch), {"ann": 0.0, "ben": 0.0}
    router.keeper.connected_since = lambda: peers
    async with trio.open_nursery() as nursery:
        nursery.start_soon(router.keeper.keep, EVERYWHERE)
        await trio.sleep(100)
        before = len(router.questions)
        del peers["ann"]
        await trio.sleep(100)
        assert len(router.questions) == before

        peers.clear()
        router.answer = NotOpened.SILENT
        await trio.sleep(100)
        assert router.keeper.state is PortState.SILENT
        peers["ben"], router.answer = trio.current_time(), 1200
        await trio.sleep(20)
        assert len(router.questions) == before + 2
        assert router.keeper.outside() == [(OUTER, 8080)]
        nursery.cancel_scope.cancel()


async def test_a_node_checks_its_network_only_after_a_change_and_reports_the_new_mapping(
    autojump_clock: MockClock, monkeypatch: pytest.MonkeyPatch, nursery: trio.Nursery
) -> None:
    del autojump_clock
    router, changes, states = FakeRouter(monkeypatch), NetworkChanges(), []
    peers = {"ann": 0.0}
    router.keeper._follow(changes)
    nursery.start_soon(router.keeper.keep, EVERYWHERE)
    await trio.sleep(700)
    assert [round(at_s - router.questions[0][0]) for at_s, _, _ in router.questions] == [0, 600]
    router.wanted = [at(2)]
    await trio.sleep(100)
    assert len(router.questions) == 2
    changes.addresses_changed()
    await trio.sleep(1)
    assert router.questions[-1][1] == 2

    await trio.sleep(100)
    changes.on_addresses(lambda: states.append(router.keeper.state))
    router.keeper.connected_since, router.answer = lambda: peers, NotOpened.REFUSED
    changes.peers_changed()
    await trio.sleep(1)
    assert states == [PortState.REFUSED]
