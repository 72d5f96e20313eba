"""Publishing and changing display names."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Street, street


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def test_peers_see_a_changed_display_name(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    names = ben.participant.names
    await eventually(lambda: names.of(ann.author) == "ann")
    for name in ("Anna", "Anna B."):
        ann.name = name
        await ann.restart(ben)
        await eventually(lambda name=name: names.of(ann.author) == name)
        assert names.find(name, [ann.author]) == ann.author
    seq = ann.participant.chains.head_seq(ann.author)
    await ann.restart(ben)
    # An unchanged name is not published again.
    assert ann.participant.chains.head_seq(ann.author) == seq
