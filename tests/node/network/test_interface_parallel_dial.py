"""Dialling a peer with several addresses, most of them dead, in virtual time."""

from __future__ import annotations

from typing import cast

import pytest
import trio
from trio.testing import MockClock

from passby.node.network.connection_gate import Gate
from passby.node.network.dial_race import connect_first
from passby.node.network.interface import Network
from passby.protocol.errors import LocalError

DEAD, HOME, OUTSIDE = (
    f"/ip4/{ip}/tcp/4411/p2p/ann" for ip in ("80.1.0.2", "192.168.1.2", "80.1.0.3")
)
RELAYED = "/ip4/80.0.0.1/tcp/4411/p2p/friend/p2p-circuit/p2p/ann"
DIAL_S = 10


class FakeNetwork:
    """A fake network in which each address connects after a given delay, or never."""

    def __init__(self, **after_s: float) -> None:
        self.after_s = after_s
        self.gate = Gate()
        self.asked: list[str] = []

    def connected_since(self) -> dict[str, float]:
        return {}

    async def probe(self, address: str) -> None:
        self.asked.append(address)
        wait_s = self.after_s.get(address)
        await trio.sleep(DIAL_S if wait_s is None else wait_s)
        if wait_s is None:
            raise LocalError("nobody")

    async def connect(self, address: str, *, keep: bool = True) -> str:
        del keep
        if address not in self.after_s:
            raise LocalError("nobody")
        return "ann"


async def connect(line: FakeNetwork, *addresses: str) -> tuple[str, float]:
    """Return the address that connected, and the elapsed seconds."""
    began_s = trio.current_time()
    _, where = await connect_first(cast(Network, line), addresses)
    return where, trio.current_time() - began_s


async def test_a_dead_address_does_not_block_the_next_one(autojump_clock: MockClock) -> None:
    del autojump_clock
    line = FakeNetwork(**{HOME: 0.05, OUTSIDE: 0.05})
    assert await connect(line, DEAD, HOME, OUTSIDE) == (HOME, pytest.approx(0.3))
    assert line.asked == [DEAD, HOME]


async def test_the_preferred_address_gets_a_head_start_in_a_parallel_dial(
    autojump_clock: MockClock,
) -> None:
    del autojump_clock
    line = FakeNetwork(**{HOME: 0.01, OUTSIDE: 0.2})
    assert (await connect(line, OUTSIDE, HOME))[0] == OUTSIDE


async def test_a_relay_is_used_only_if_no_direct_address_connects(
    autojump_clock: MockClock,
) -> None:
    del autojump_clock
    line = FakeNetwork(**{OUTSIDE: 0.5, RELAYED: 0.1})
    assert (await connect(line, OUTSIDE, RELAYED))[0] == OUTSIDE
    where, after_s = await connect(line, DEAD, RELAYED)
    assert where == RELAYED
    assert after_s < 2


async def test_the_error_reports_that_every_address_failed(autojump_clock: MockClock) -> None:
    del autojump_clock
    with pytest.raises(LocalError, match="Tried 3 addresses, and none worked"):
        await connect(FakeNetwork(), DEAD, HOME, RELAYED)


async def test_a_community_node_the_user_has_left_is_dialled_only_on_request() -> None:
    """It is not used as a relay to reach other peers either."""
    direct, through = (
        "/ip4/192.0.2.1/tcp/1/p2p/hub",
        "/ip4/192.0.2.1/tcp/1/p2p/hub/p2p-circuit/p2p/ann",
    )
    line = FakeNetwork(**{direct: 0, through: 0})
    line.gate.avoided = frozenset({"hub"})
    for address in (direct, through):
        with pytest.raises(LocalError, match="You have left"):
            await connect(line, address)
    assert (await connect_first(cast(Network, line), [direct], is_requested=True))[1] == direct
