"""Attack: a ring of Sybil keys trade with each other to fake a reputation."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street

from passby.ledger.reputation import WHOLE, Dealing, Dealings, TrustView, reputation, view
from passby.node.trust.reputation import rate
from passby.protocol.trade import TradeState

ME = bytes(32)
HONEST = [bytes([1, number]).ljust(32) for number in range(8)]
SYBILS = [bytes([2, number]).ljust(32) for number in range(12)]
PEOPLE = [ME, *HONEST]
honest_pairs = st.lists(st.tuples(st.sampled_from(PEOPLE), st.sampled_from(PEOPLE)), max_size=20)
ring_pairs = st.lists(st.tuples(st.sampled_from(SYBILS), st.sampled_from(SYBILS)), max_size=40)


def view_of(
    pairs: list[tuple[bytes, bytes]],
    vouches: dict[bytes, list[bytes]] | None = None,
    stars: dict[bytes, int] | None = None,
) -> TrustView:
    dealings = Dealings()
    for number, (giver, receiver) in enumerate(pairs):
        if giver != receiver:
            trade = number.to_bytes(32, "big")
            dealings.note(trade, [Dealing(trade, number, giver, receiver)])
            says = stars or {}
            dealings.rate(trade, {who: says[who] for who in (giver, receiver) if who in says})
    given_by = vouches or {}
    return view({ME}, dealings, lambda author: given_by.get(author, []), lambda _: False)


@pytest.mark.slow
@given(honest_pairs, ring_pairs, st.sampled_from(PEOPLE))
def test_a_sybil_ring_with_one_real_trade_gains_no_trust_from_its_internal_trades(
    honest: list[tuple[bytes, bytes]], ring: list[tuple[bytes, bytes]], caught: bytes
) -> None:
    edge = (SYBILS[0], caught)
    alone = view_of([*honest, edge])
    among = view_of([*honest, edge, *ring], dict.fromkeys(SYBILS, SYBILS))
    brought = alone.trust.get(SYBILS[0], 0)
    # The Sybil with the real trade gains nothing from the ring, the other Sybils rank lower, and
    # nobody else's trust changes.
    assert among.trust.get(SYBILS[0], 0) == brought
    others = [among.trust.get(sybil, 0) for sybil in SYBILS[1:]]
    assert max(others) <= brought // 2 if brought else not any(others)
    reached = brought * (1 if among.steps.get(SYBILS[0]) == 1 else 2)
    assert sum(others) <= reached
    for person in HONEST:
        assert among.trust.get(person, 0) == alone.trust.get(person, 0)


@given(honest_pairs, ring_pairs)
def test_a_sybil_ring_without_any_real_trade_gains_no_trust(
    honest: list[tuple[bytes, bytes]], ring: list[tuple[bytes, bytes]]
) -> None:
    found = view_of([*honest, *ring], {sybil: [*HONEST, ME] for sybil in SYBILS})
    assert not found.trust.keys() & set(SYBILS)
    assert found == view_of(honest)


@pytest.mark.slow
@given(honest_pairs, ring_pairs, st.sampled_from(PEOPLE), st.integers(1, 5))
def test_ratings_by_a_sybil_ring_neither_raise_trust_nor_harm_honest_users(
    honest: list[tuple[bytes, bytes]],
    ring: list[tuple[bytes, bytes]],
    caught: bytes,
    stars: int,
) -> None:
    edge = (SYBILS[0], caught)
    silent = view_of([*honest, edge, *ring])
    saying = view_of([*honest, edge, *ring], stars=dict.fromkeys(SYBILS, stars))
    for person in HONEST:
        assert saying.trust.get(person, 0) == silent.trust.get(person, 0)
    assert saying.trust.get(SYBILS[0], 0) == silent.trust.get(SYBILS[0], 0)
    for sybil in SYBILS:
        assert saying.trust.get(sybil, 0) <= silent.trust.get(sybil, 0)


def test_ratings_from_a_sybil_ring_are_listed_but_excluded_from_the_average() -> None:
    dealings = Dealings()
    cheat, friend = HONEST[0], HONEST[1]
    for number, (rater, stars) in enumerate([(friend, 2), *((sybil, 5) for sybil in SYBILS)]):
        trade = number.to_bytes(32, "big")
        dealings.note(trade, [Dealing(trade, number, cheat, rater)])
        dealings.rate(trade, {rater: stars})
    dealings.note(bytes([9] * 32), [Dealing(bytes([9] * 32), 99, ME, friend)])
    seen = view({ME}, dealings, lambda _: [], lambda _: False)
    found = reputation(cheat, dealings, seen, {ME})
    assert found.stars_milli == 2000
    assert [each.rater for each in found.ratings if each.trust] == [friend]
    assert len(found.ratings) == 1 + len(SYBILS)


def test_a_badly_rated_partner_loses_trust_and_passes_none_on() -> None:
    pairs = [(ME, HONEST[0]), (HONEST[0], HONEST[1]), (HONEST[2], ME)]
    good = view_of(pairs, stars={ME: 4})
    bad = view_of(pairs, stars={ME: 1})
    assert good.trust == view_of(pairs).trust
    assert good.trust.keys() == {*HONEST[:3]}
    assert bad.trust == {}


@pytest.mark.slow
async def test_a_trade_creates_trust_only_once_it_is_settled_and_a_rating_adjusts_that_trust() -> (
    None
):
    async with street(MemoryNetworkFactory()) as lane:
        ann, ben = await lane.start_connected("ann", "ben")
        lot = await ann.list()
        await eventually(lambda: ben.has_lot(lot))
        trade = (await ben.participant.trading.trade_service.propose(lot, 473)).id
        await ann.wait_for_trade(trade, TradeState.PROPOSED)
        await ann.participant.trading.trade_service.accept(trade)
        for household in (ann, ben):
            await household.wait_for_trade(trade, TradeState.CONFIRMED)
        assert ben.participant.reputations.trust == {}
        await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
        await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
        await ben.participant.trading.trade_service.receive(trade, None)
        await ann.wait_for_trade(trade, TradeState.DELIVERED)
        await ann.participant.trading.trade_service.paid(trade, None)
        await ben.wait_for_trade(trade, TradeState.SETTLED)
        await eventually(lambda: ben.participant.reputations.trust == {ann.author: 1.0})
        found = ben.participant.reputations.of(ann.author)
        assert (found.trust, found.steps) == (WHOLE, 1)
        assert [(each.author, each.trades) for each in found.partners] == [(ben.author, 1)]
        await rate(
            ben.participant.chains, ben.participant.trading.trade_service.trade(trade), 3, None
        )
        await eventually(lambda: ben.participant.reputations.of(ann.author).stars_milli == 3000)
        await eventually(lambda: 0.6 < ben.participant.reputations.trust[ann.author] < 0.7)
        wanted = await ben.list(
            side="request", price={"minor": 400, "per_amount": 946, "currency": "EUR"}
        )
        await eventually(lambda: bool(ben.participant.market.matches(wanted, 5)))
        assert ben.participant.market.matches(wanted, 5)[0].features.trust == 666
