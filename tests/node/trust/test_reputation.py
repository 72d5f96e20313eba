"""Reputation across a person's devices, and when trust scores are recomputed."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
import trio.testing
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.ledger.ingest import SignatureCheck
from passby.node.api.people import PeopleApi
from passby.node.trust import reputation as reputation_module
from passby.protocol.errors import DamagedError, RefusedError
from passby.protocol.trade import TradeState


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def settled_trade(lister: Household, taker: Household) -> bytes:
    """Run a purchase through to settlement."""
    lot = await lister.list()
    await eventually(lambda: taker.has_lot(lot))
    trade = (await taker.participant.trading.trade_service.propose(lot, None)).id
    await lister.wait_for_trade(trade, TradeState.PROPOSED)
    await lister.participant.trading.trade_service.accept(trade)
    for household in (lister, taker):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    await lister.participant.trading.trade_service.handover(trade, taker.code(trade), None)
    await taker.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await taker.participant.trading.trade_service.receive(trade, None)
    await lister.wait_for_trade(trade, TradeState.DELIVERED)
    await lister.participant.trading.trade_service.paid(trade, None)
    for household in (lister, taker):
        await household.wait_for_trade(trade, TradeState.SETTLED)
    return trade


def reputation(household: Household, whom: str) -> dict[str, Any]:
    return PeopleApi(household.participant).reputation(whom)


@pytest.mark.slow
@pytest.mark.usefixtures("public_trades")
async def test_trades_of_both_devices_count_for_their_owner(lane: Street) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    phone = await lane.open("phone", of=ann)
    await phone.join(ann, ben, cem)
    await phone.participant.names.publish("ann")
    await eventually(lambda: ben.participant.names.of(phone.author) == "ann")
    await settled_trade(ann, ben)
    await settled_trade(phone, ben)
    await settled_trade(phone, cem)
    await eventually(lambda: reputation(ben, "ann")["trades"] == 3)
    for whom in ("ann", ann.author.hex(), phone.author.hex()):
        found = reputation(ben, whom)
        assert (found["trades"], found["counterparties"]) == (3, 2)
        assert (found["trust"], found["steps"]) == (1, 1)
    # Cem has traded only with her phone, and trusts her laptop equally.
    await eventually(lambda: reputation(cem, ann.author.hex())["trust"] == 1)
    assert cem.participant.reputations.trust[ann.author] == 1


async def test_two_people_with_the_same_name_are_not_merged(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    other = await lane.open("other")
    await other.join(ann, ben)
    await other.participant.names.publish("ann")
    await eventually(lambda: ben.participant.names.of(other.author) == "ann")
    with pytest.raises(RefusedError, match="2 people"):
        reputation(ben, "ann")


@pytest.fixture
def computed(monkeypatch):
    """Record (own devices, result) for every computation of trust."""
    calls, view = [], reputation_module.view

    def recording(own, *arguments):
        calls.append((own, view(own, *arguments)))
        return calls[-1][1]

    monkeypatch.setattr(reputation_module, "view", recording)
    return calls


@pytest.mark.slow
async def test_trust_is_recomputed_in_the_background_after_a_trade_with_a_new_partner(
    lane, computed
):
    ann, ben = await lane.start_connected("ann", "ben")
    assert ben.author not in ann.participant.reputations.trust
    await settled_trade(ann, ben)
    await eventually(
        lambda: any(ann.author in own and ben.author in view.trust for own, view in computed)
    )
    assert ann.participant.reputations.trust[ben.author] == 1


async def test_trust_is_not_computed_before_the_first_query(lane, computed):
    ann = await lane.open("ann")
    await ann.participant.web_of_trust.vouch(b"\x01" * 32, stands=True)
    await trio.testing.wait_all_tasks_blocked(0.01)
    assert not computed
    assert not ann.participant.reputations.trust
    assert len(computed) == 1


async def test_a_change_of_storage_quota_does_not_recompute_trust(lane, computed):
    ann = await lane.open("ann")
    assert not ann.participant.reputations.trust
    ann.participant.web_of_trust.follow([b"\x01" * 32])
    lane.clock.ahead_ms += reputation_module.REPUTATION_AGAIN_MS
    assert not ann.participant.reputations.trust
    assert len(computed) == 1


@pytest.mark.slow
async def test_a_partners_new_device_is_trusted_without_another_trade(lane):
    ann, ben = await lane.start_connected("ann", "ben")
    await settled_trade(ann, ben)
    await eventually(lambda: ann.author in ben.participant.reputations.trust)
    phone = await lane.open("phone", of=ann)
    genesis = phone.participant.chains.reader.record_at(phone.author, 1)
    await ben.participant.chains.admit([genesis], SignatureCheck.RUNS)
    await eventually(lambda: ben.participant.reputations.trust.get(phone.author) == 1)


async def test_trust_is_recomputed_when_the_user_adds_a_device(lane, computed):
    ann = await lane.open("ann")
    phone = await lane.open("phone", of=ann)
    genesis = phone.participant.chains.reader.record_at(phone.author, 1)
    assert not ann.participant.reputations.trust
    await ann.participant.chains.admit([genesis], SignatureCheck.RUNS)
    ann.participant.web_of_trust.meet(phone.author)
    await eventually(lambda: any(own == {ann.author, phone.author} for own, _ in computed))


async def test_background_recomputations_are_rate_limited(autojump_clock, lane, computed):
    ann = await lane.open("ann")
    assert not ann.participant.reputations.trust
    for number in range(1, 11):
        await ann.participant.web_of_trust.vouch(bytes([number]) * 32, stands=True)
        await trio.sleep(0.06)
    # One computation for the query, and one for the first change.
    assert len(computed) == 2
    await trio.sleep(5)
    assert len(computed) == 3
    assert len(computed[-1][1].steps) == 10


async def test_a_query_retries_a_failed_background_recomputation(lane, monkeypatch):
    ann, failures = await lane.open("ann"), []

    def damaged(*_arguments):
        failures.append(DamagedError("The ledger is damaged."))
        raise failures[-1]

    assert not ann.participant.reputations.trust
    with monkeypatch.context() as patch:
        patch.setattr(reputation_module, "view", damaged)
        await ann.participant.web_of_trust.vouch(b"\x01" * 32, stands=True)
        await eventually(lambda: failures)
    lane.clock.ahead_ms += reputation_module.REPUTATION_AGAIN_MS
    assert ann.participant.reputations.of(b"\x01" * 32).steps == 1
