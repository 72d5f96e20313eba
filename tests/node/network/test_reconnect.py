"""The redial backoff, on virtual time."""

from __future__ import annotations

import random

import pytest
import trio
import trio.testing

from passby.node.network.reconnect import STABLE_CONNECTION_S, Redialler


async def count_dials(lasts_s: float, *, has_progress: bool) -> int:
    """Return how often a peer is dialled in ten minutes if each connection lasts `lasts_s`."""
    connected: set[str] = set()
    dials = []

    async def hold_connection() -> None:
        await trio.sleep(lasts_s)
        if has_progress:
            redialler.note_progress("ann")
        connected.clear()
        redialler.lost("ann")

    async def dial(address: str) -> None:
        dials.append(address)
        connected.add("ann")
        nursery.start_soon(hold_connection)

    redialler = Redialler(dial, connected.__contains__, random.Random(1))
    async with trio.open_nursery() as nursery:
        redialler.start(nursery)
        redialler.keep("ann", "address")
        await trio.sleep(600)
        nursery.cancel_scope.cancel()
    return len(dials)


@pytest.mark.parametrize(
    ("lasts_s", "has_progress", "expected"),
    [
        pytest.param(1, False, range(10, 25), id="cut at once"),
        pytest.param(1, True, range(350, 450), id="cut after progress"),
        pytest.param(STABLE_CONNECTION_S + 1, False, range(19, 21), id="idle but stable"),
    ],
)
async def test_the_backoff_resets_only_if_a_connection_made_progress_or_stayed_up_long_enough(
    autojump_clock: trio.testing.MockClock, lasts_s: float, expected: range, *, has_progress: bool
) -> None:
    assert await count_dials(lasts_s, has_progress=has_progress) in expected
