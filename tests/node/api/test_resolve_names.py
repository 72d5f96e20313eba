"""Name lookups cover every listing, and do not read finished trades again."""

from __future__ import annotations

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street
from tests.node.trust.test_reputation import settled_trade

from passby.node.api import other_listings
from passby.node.api.messages import MessagesApi
from passby.node.api.resolve_names import ResolveApi
from passby.node.api.trades import TradesApi
from passby.node.api.witnesses import WitnessesApi
from passby.node.participant import Participant
from passby.node.trust.reputation import rate
from passby.protocol.entry import Record

pytestmark = pytest.mark.slow


def resolver(node: Participant) -> ResolveApi:
    messages = MessagesApi(node)
    return ResolveApi(node, TradesApi(node, messages, WitnessesApi(node)), messages)


async def test_name_lookup_is_not_restricted_by_the_apis_limit_on_list_length(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(other_listings, "API_LIST_MAX", 1)
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        names = ("Tiffany lamp", "Desk lamp", "Oak chair")
        lots = {name: await ann.list(name=name) for name in names}
        await eventually(lambda: all(map(ben.has_lot, lots.values())))
        api = resolver(ben.participant)
        for name, lot in lots.items():
            for purpose in ("ask", "take", "look"):
                result = await api.which(purpose, f"the {name} is it there", name_max=6)
                assert [match["id"] for match in result["found"]] == [lot.hex()]
                assert (result["question"], result["rest"]) == (None, "is it there")
            subjects = [*await api.other_subjects([]), *await api.farther_subjects(name)]
            assert [subject.id for subject in subjects].count(lot.hex()) == 1


async def test_name_lookup_caches_finished_trades_but_sees_new_ratings_and_names(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        node, trade = ann.participant, await settled_trade(ann, ben)
        api, steps, read = resolver(node), node.chains.reader.steps, list[bytes]()

        def counting_steps(trade_id: bytes, author: bytes, limit: int) -> list[Record]:
            read.append(trade_id)
            return steps(trade_id, author, limit)

        monkeypatch.setattr(node.chains.reader, "steps", counting_steps)
        assert (await api.which("rate", "ben"))["now"]
        assert trade in read
        read.clear()
        assert (await api.which("rate", "ben"))["now"]
        assert not read
        await rate(node.chains, node.trading.trade_service.trade(trade), 5, None)
        await ben.participant.names.publish("Benedict")
        await eventually(lambda: node.names.of(ben.author) == "Benedict")
        result = await api.which("rate", "benedict")
        assert ([match["id"] for match in result["found"]], result["now"]) == ([trade.hex()], False)
