"""Peers that witness each other, and buyers who confirm a trade only with a witness quorum.

A witness is a peer that cosigns a checkpoint, which is a signed Merkle root of a chain.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import trio
from tests.node.networks import (
    Libp2pNetworkFactory,
    MemoryNetworkFactory,
    NetworkFactory,
    eventually,
)
from tests.node.street import MINUTE_MS, Household, Street, street

from passby.ledger.checkpoint import origin_of
from passby.ledger.merkle import root_at
from passby.ledger.witness_policy import Policy, k_of
from passby.node.api.witnesses import WitnessesApi
from passby.node.trade.proposal_checks import HANDOVER_WITHIN_S
from passby.node.trust.witness import Checkpoints
from passby.node.trust.witness_quorum import NoQuorumError, QuorumStatus
from passby.protocol.errors import ConfigError, RefusedError
from passby.protocol.trade import TradeState


@pytest.fixture(params=["memory", "libp2p"])
def environment(
    request: pytest.FixtureRequest, tmp_path: Path
) -> tuple[NetworkFactory, Path | None]:
    """Return a network maker and a ledger directory: either all in memory, or all real."""
    return (
        (MemoryNetworkFactory(), None)
        if request.param == "memory"
        else (Libp2pNetworkFactory(), tmp_path)
    )


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    """Yield an in-memory network that uses real time and threads."""
    async with street(MemoryNetworkFactory()) as here:
        yield here


def policy(k: int, *witnesses: Household) -> Policy:
    """Return a policy that requires `k` of the witnesses, each listed under its user's name."""
    keys = {one.participant.own_witness.verifier: one.name for one in witnesses}
    asked = k_of(k, list(keys))
    named = {keys[key]: key for key in asked.witnesses.values()}
    group = asked.groups["quorum"]
    return Policy(named, {"quorum": type(group)(group.k, tuple(named))}, "quorum")


async def reserved_trade(ann: Household, ben: Household) -> bytes:
    """Have Ann publish an offer and accept Ben's proposal. Return the trade."""
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = await ben.participant.trading.trade_service.propose(lot, 473)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade.id)
    await eventually(lambda: (seen := ben.trade(trade.id)) and seen.legs[0].reserve)
    return trade.id


def quorum_status(taker: Household, trade: bytes) -> QuorumStatus:
    found = taker.participant.quorum.cover(taker.participant.trading.trade_service.trade(trade))
    assert found is not None
    return found


@pytest.mark.long
@pytest.mark.slow
async def test_a_buyer_confirms_once_two_of_three_witnesses_have_cosigned(
    environment: tuple[NetworkFactory, Path | None],
) -> None:
    async with street(*environment) as here:
        ann, ben, *witnesses = await here.start_connected("ann", "ben", "carl", "dora", "emil")
        ben.policy = policy(2, *witnesses)
        trade = await reserved_trade(ann, ben)
        await ben.wait_for_trade(trade, TradeState.CONFIRMED)
        vouched = quorum_status(ben, trade)
        assert vouched.reached
        assert len(vouched.cosigned) >= 2
        held = [
            one.participant.chains.reader.witnessed(origin_of(ann.author))
            for one in witnesses
            if one.name in vouched.cosigned
        ]
        for tree in held:
            assert tree.size >= 3
            assert tree.root == root_at(ben.participant.chains.reader.tree(ann.author), tree.size)


async def test_a_buyer_without_a_witness_policy_confirms_without_waiting_for_cosignatures(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await reserved_trade(ann, ben)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    assert ben.participant.quorum.cover(ben.participant.trading.trade_service.trade(trade)) is None


@pytest.mark.slow
async def test_a_buyer_without_a_quorum_waits_and_names_the_missing_witnesses(
    lane: Street,
) -> None:
    ann, ben, carl, dora = await lane.start_connected("ann", "ben", "carl", "dora")
    ben.policy = policy(2, carl, dora)
    await dora.stop()
    trade = await reserved_trade(ann, ben)
    await eventually(lambda: quorum_status(ben, trade).cosigned == ("carl",))
    assert not quorum_status(ben, trade).reached
    assert quorum_status(ben, trade).lacking == ("dora",)
    assert ben.trade(trade).state is TradeState.RESERVED
    await dora.start()
    await dora.join(ann, ben, carl)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)


@pytest.mark.slow
async def test_a_trade_without_a_quorum_lapses_unconfirmed(lane: Street) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    ben.policy = policy(1, carl)
    carl.participant.own_witness.is_on = False
    trade = await reserved_trade(ann, ben)
    lane.pass_time(HANDOVER_WITHIN_S * 1000 + MINUTE_MS, ann, ben)
    await ben.wait_for_trade(trade, TradeState.LAPSED)
    assert not ben.trade(trade).confirms
    await eventually(lambda: ann.trade(trade).legs[0].releases)


async def test_a_buyer_listed_in_their_own_witness_policy_counts_as_a_cosigner(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    ben.policy = policy(1, ben)
    trade = await reserved_trade(ann, ben)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    assert quorum_status(ben, trade).cosigned == ("ben",)


@pytest.mark.slow
async def test_a_peer_supplies_the_checkpoint_of_an_offline_seller(lane: Street) -> None:
    ann, ben, carl, dora = await lane.start_connected("ann", "ben", "carl", "dora")
    carl.policy = policy(1, dora)
    # Carl buys a little later, so his witness has cosigned a checkpoint that covers Ben's trade.
    ben.policy = policy(1, await lane.open("late"))
    trade = await reserved_trade(ann, ben)
    await carl.wait_for_trade(trade, TradeState.RESERVED)
    await carl.participant.quorum.renew(carl.participant.trading.trade_service.trade(trade), 0)
    await ann.stop()
    ben.policy = policy(1, dora)
    await eventually(lambda: quorum_status(ben, trade).reached)
    await eventually(lambda: ben.trade(trade).confirm)


@pytest.mark.slow
async def test_raising_the_quorum_from_one_witness_to_three_gets_all_three_cosignatures(
    lane: Street,
) -> None:
    ann, ida, ben, *witnesses = await lane.start_connected(
        "ann", "ida", "ben", "carl", "dora", "emil"
    )
    ben.policy = policy(1, *witnesses)
    trade = await reserved_trade(ann, ben)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    ben.policy = policy(3, *witnesses)
    trade = await reserved_trade(ida, ben)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    assert len(quorum_status(ben, trade).cosigned) == 3


@pytest.mark.slow
async def test_an_unreadable_witness_policy_blocks_trade_confirmation(lane: Street) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")

    def broken() -> Policy:
        raise ConfigError("Witness policy, line 1: nonsense.")

    ben.participant.quorum._read_policy = broken
    trade = await reserved_trade(ann, ben)
    await ann.wait_for_trade(trade, TradeState.RESERVED)
    ben.participant.trading.trade_service.look()
    await trio.testing.wait_all_tasks_blocked(0.01)
    assert not ben.trade(trade).confirms
    ben.participant.quorum._read_policy = lambda: policy(1, carl)
    ben.participant.trading.trade_service.look()
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)


# --- before paying in advance ------------------------------------------------------------


@pytest.mark.slow
async def test_the_witness_check_before_an_advance_payment_requires_fresh_cosignatures(
    lane: Street,
) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    ben.policy = policy(1, carl)
    trade = await reserved_trade(ann, ben)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    witnesses = WitnessesApi(ben.participant)
    assert (await witnesses.check(trade)).state is TradeState.CONFIRMED
    lane.pass_time(10 * MINUTE_MS, ann, ben, carl)
    await carl.stop()
    with pytest.raises(NoQuorumError, match="0 of 1 witnesses have cosigned; missing: carl"):
        await witnesses.check(trade)
    await carl.start()
    await carl.join(ann, ben)
    await eventually(lambda: carl.network.peer_id in ben.network.peers())
    before = carl.participant.chains.reader.witnessed(origin_of(ann.author))
    assert (await witnesses.check(trade)).state is TradeState.CONFIRMED
    after = carl.participant.chains.reader.witnessed(origin_of(ann.author))
    assert after.at_s >= before.at_s + 600


@pytest.mark.slow
async def test_a_buyer_can_check_the_witness_quorum_of_a_confirmed_trade_with_the_seller_offline(
    lane: Street,
) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    ben.policy = policy(1, carl)
    trade = await reserved_trade(ann, ben)
    seen = await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    commit = seen.legs[0].commit
    assert commit is not None

    def covers_the_commit() -> bool:
        kept = ben.participant.chains.reader.checkpoint(ann.author)
        return kept is not None and kept.head.size >= commit.seq

    await eventually(covers_the_commit)
    await ann.stop()
    lane.pass_time(MINUTE_MS * 10, ben, carl)
    assert (await WitnessesApi(ben.participant).check(trade)).state is TradeState.CONFIRMED


@pytest.mark.slow
async def test_the_witness_check_for_advance_payment_needs_a_policy_and_a_confirmed_trade(
    lane: Street,
) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    with pytest.raises(RefusedError, match="has no witness policy"):
        await WitnessesApi(ben.participant).check(bytes(32))
    ben.policy = policy(1, carl)
    carl.participant.own_witness.is_on = False
    trade = await reserved_trade(ann, ben)
    with pytest.raises(RefusedError, match="no advance payment is due"):
        await WitnessesApi(ben.participant).check(trade)


# --- witness status ------------------------------------------------------------------------


@pytest.mark.slow
async def test_a_node_shows_what_it_cosigned_and_the_witnesses_it_knows(lane: Street) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    ben.policy = policy(1, carl)
    trade = await reserved_trade(ann, ben)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    shown = await WitnessesApi(carl.participant).show()
    assert [chain["author"] for chain in shown["cosigned"]] == [ann.author.hex()]
    shown = await WitnessesApi(ben.participant).show()
    assert {(one["peer"], one["policy_name"]) for one in shown["witnesses"]} == {
        (carl.network.peer_id, "carl"),
        (ann.network.peer_id, None),
    }


@pytest.mark.slow
async def test_checkpoint_queries_do_not_reveal_which_trade_is_being_checked(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben, carl = await lane.start_connected("ann", "ben", "carl")
    await ben.vouch(carl)
    for peer in (ann, carl):
        await ben.participant.peer_identities.prove(peer.network.peer_id)
    ben.policy = policy(1, carl)
    sizes, newest = [], Checkpoints.newest

    def answer(checkpoints: Checkpoints, author: bytes, least: int):
        if checkpoints is not ben.participant.quorum._checkpoints:
            sizes.append(least)
        return newest(checkpoints, author, least)

    monkeypatch.setattr(Checkpoints, "newest", answer)
    trade = await reserved_trade(ann, ben)
    for household in (ben, carl):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    result = await WitnessesApi(ben.participant).seen(trade.hex())
    assert [witness["author"] for witness in result["seen_by"]] == [carl.author.hex()]
    assert set(sizes) == {1}
    beyond_head = ann.participant.chains.head_seq(ann.author) + 1
    assert await ben.participant.quorum.checkpoint(ann.author, beyond_head) is None
