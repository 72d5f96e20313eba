"""The member directory names only members who asked to be listed and can be reached."""

from __future__ import annotations

import trio
from tests.node.networks import MemoryNetworkFactory, eventually

from passby.node.features.community_node.directory import (
    LOOKUPS_BURST,
    MemberDirectory,
    list_self,
    look_up,
)

ANN = b"a" * 32


async def test_lookup_finds_a_member_only_while_it_is_listed_and_has_a_relay_reservation(
    autojump_clock,
) -> None:
    maker = MemoryNetworkFactory()
    hub, ann, ben = map(maker.node, ("hub", "ann", "ben"))
    reserved = {ann.peer_id}
    MemberDirectory(hub, {ann.peer_id: ANN}.get, lambda: reserved)
    async with hub.run(), ann.run(), ben.run():
        for member in (ann, ben):
            await member.connect(hub.addresses()[0])
        assert await look_up(ben, hub.peer_id, ANN) is None
        await list_self(ann, hub.peer_id)
        assert await look_up(ben, hub.peer_id, ANN) == ann.peer_id
        assert await look_up(ben, hub.peer_id, b"b" * 32) is None

        reserved.clear()
        assert await look_up(ben, hub.peer_id, ANN) is None
        reserved.add(ann.peer_id)
        answers = [await look_up(ben, hub.peer_id, ANN) for _ in range(2 * LOOKUPS_BURST)]
        assert answers[0] == ann.peer_id
        assert None in answers

        await ann.disconnect(hub.peer_id)
        await eventually(lambda: ann.peer_id not in hub.peers())
        await trio.sleep(60)
        await ann.connect(hub.addresses()[0])
        assert await look_up(ben, hub.peer_id, ANN) is None
