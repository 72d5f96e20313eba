"""Listings, trades and sync between in-process nodes, in memory or with libp2p and SQLite."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from zoneinfo import ZoneInfo

import msgspec
import pytest
import trio
from tests.ledger.authors import Author
from tests.node.networks import (
    Libp2pNetworkFactory,
    MemoryNetworkFactory,
    NetworkFactory,
    eventually,
)
from tests.node.street import AWAY, HOME, MINUTE_MS, Household, Street, street

from passby.geo.book_lots import Side
from passby.geo.cells import topic_cell
from passby.ledger.entry_drafts import Draft, OpenStock, ReserveStock
from passby.ledger.ingest import SignatureCheck
from passby.node.api.lots import LotsJson
from passby.node.api.trade_json import shown_trade
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.parsing.times import show_moment
from passby.node.sync.gossip import GOSSIP_TOPIC_BURST
from passby.node.trade.limits import RESPOND_WITHIN_S
from passby.node.trade.proposal_checks import HANDOVER_WITHIN_S
from passby.protocol.entry import encode_record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.gossip_topics import topic_for
from passby.protocol.limits import AMOUNT_MAX
from passby.protocol.payloads import LotTerms, Offer, Propose, Terms, encode_payload, terms_hash
from passby.protocol.price import Price
from passby.protocol.sync_messages import Scope
from passby.protocol.trade import TradeState
from passby.protocol.units import Unit

SALT = bytes(16)


@pytest.fixture(params=["memory", "libp2p"])
def environment(
    request: pytest.FixtureRequest, tmp_path: Path
) -> tuple[NetworkFactory, Path | None]:
    """Return a network and a ledger directory: both in memory, or both real."""
    return (
        (MemoryNetworkFactory(), None)
        if request.param == "memory"
        else (Libp2pNetworkFactory(), tmp_path)
    )


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    """Yield an in-memory test network that uses real time and threads."""
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def proposed(
    ann: Household, ben: Household, amount: int | None = 473, **listed: Any
) -> tuple[bytes, bytes]:
    """Have Ann list and Ben propose. Return the listing and trade once Ann sees it."""
    lot = await ann.list(**listed)
    await eventually(lambda: ben.has_lot(lot))
    trade = await ben.participant.trading.trade_service.propose(lot, amount)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    return lot, trade.id


async def confirmed(ann: Household, ben: Household, **listed: Any) -> tuple[bytes, bytes]:
    lot, trade = await proposed(ann, ben, **listed)
    await ann.participant.trading.trade_service.accept(trade)
    await ann.wait_for_trade(trade, TradeState.CONFIRMED)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    return lot, trade


# --- propagation of offers -------------------------------------------------------------


@pytest.mark.long
@pytest.mark.slow
async def test_an_offer_reaches_a_neighbours_book_by_gossip_alone(
    environment: tuple[NetworkFactory, Path | None],
) -> None:
    async with street(*environment) as here:
        ann = await here.open("ann")
        ben = await here.open("ben", network_id=b"another" + bytes(25))
        genesis = ann.participant.chains.reader.record_at(ann.author, 1)
        assert genesis is not None
        await ben.participant.chains.admit([genesis], SignatureCheck.EACH)
        await ben.join(ann)
        lot = await ann.list()
        record = ann.participant.chains.reader.record(lot)
        assert record is not None
        with trio.fail_after(60):
            # Gossip is lost until the two have joined each other's mesh for the topic.
            while not ben.has_lot(lot):
                ann.participant.gossip.announce([record])
                await trio.sleep(0.1)
        assert ben.participant.replication.synced_peers == {}


async def test_an_offer_reaches_a_neighbours_book_by_sync_alone() -> None:
    maker = MemoryNetworkFactory()
    maker.world.air.weather = NetworkFaults(delay_s=(0.0005, 0.002), loss=1)
    async with street(maker) as here:
        ann, ben = await here.start_connected("ann", "ben")
        lot = await ann.list()
        await eventually(lambda: ben.has_lot(lot))


@pytest.mark.slow
async def test_an_offer_from_an_unsubscribed_topic_arrives_by_sync(tmp_path: Path) -> None:
    async with street(Libp2pNetworkFactory(), tmp_path) as here:
        ann, ben = await here.open("ann", home=AWAY), await here.open("ben")
        await ben.join(ann)
        lot = await ann.list()
        await eventually(lambda: ben.has_lot(lot))


@pytest.mark.slow
async def test_a_peer_of_another_network_is_ignored_without_a_penalty(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    stranger = await lane.open("stranger", network_id=b"another" + bytes(25))
    await stranger.join(ann)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    assert stranger.participant.chains.head_seq(ann.author) == 0
    assert ann.participant.chains.head_seq(stranger.author) == 0
    assert ann.network.peers()[stranger.network.peer_id].score == 0


# --- trades ----------------------------------------------------------------------------


@pytest.mark.slow
async def test_a_trade_settles_and_the_remainder_stays_on_offer(
    environment: tuple[NetworkFactory, Path | None],
) -> None:
    async with street(*environment) as here:
        ann, ben = await here.start_connected("ann", "ben")
        lot, trade = await confirmed(ann, ben)
        assert (
            ann.participant.trading.trade_service.code(
                ann.participant.trading.trade_service.trade(trade)
            )
            is None
        )
        await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
        await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
        await ben.participant.trading.trade_service.receive(trade, None)
        await ann.wait_for_trade(trade, TradeState.DELIVERED)
        await ann.participant.trading.trade_service.paid(trade, None)
        settled = await ben.wait_for_trade(trade, TradeState.SETTLED)
        assert not settled.faults
        await eventually(lambda: ben.remaining(lot) == ann.remaining(lot) == 473)


@pytest.mark.slow
async def test_a_gift_settles_without_a_payment_step(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    free = {"minor": 0, "per_amount": 1, "currency": "EUR"}
    _, trade = await confirmed(ann, ben, price=free)
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await ben.participant.trading.trade_service.receive(trade, None)
    await ann.wait_for_trade(trade, TradeState.SETTLED)
    await ben.wait_for_trade(trade, TradeState.SETTLED)


@pytest.mark.slow
async def test_a_partial_handover_returns_the_remainder_to_stock(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot, trade = await confirmed(ann, ben)
    with pytest.raises(RefusedError, match="is 473, not 474"):
        await ann.participant.trading.trade_service.handover(trade, ben.code(trade), 474)
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), 400)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await ben.participant.trading.trade_service.receive(trade, None)
    await eventually(lambda: ben.remaining(lot) == 546)


@pytest.mark.slow
async def test_a_short_delivery_opens_a_dispute_that_ends_when_the_seller_confirms_payment(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    _, trade = await confirmed(ann, ben)
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
    with pytest.raises(RefusedError, match="the maximum is 473"):
        await ben.participant.trading.trade_service.receive(trade, 600)
    await ben.participant.trading.trade_service.receive(trade, 100)
    await ann.wait_for_trade(trade, TradeState.DISPUTED)
    with pytest.raises(RefusedError, match="more than the agreed price"):
        await ann.participant.trading.trade_service.paid(trade, 9_999_999)
    await ann.participant.trading.trade_service.paid(trade, 50)
    await ben.wait_for_trade(trade, TradeState.SETTLED)


async def test_a_declined_proposal_leaves_the_stock_unchanged_and_cannot_be_accepted_later(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot, trade = await proposed(ann, ben)
    await ann.participant.trading.trade_service.cancel(trade, "Sorry, it leaks.")
    await ben.wait_for_trade(trade, TradeState.DECLINED)
    with pytest.raises(RefusedError, match="ended: the request was declined"):
        await ann.participant.trading.trade_service.accept(trade)
    assert ann.remaining(lot) == 946


async def test_a_buyer_can_cancel_before_the_trade_is_confirmed(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot, trade = await proposed(ann, ben)
    await ben.participant.trading.trade_service.cancel(trade)
    await ann.wait_for_trade(trade, TradeState.CANCELLED)
    assert ann.remaining(lot) == 946


@pytest.mark.slow
async def test_cancelling_a_confirmed_trade_records_who_cancelled_but_no_violation(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    for caller, other in ((ann, ben), (ben, ann)):
        lot, trade = await confirmed(ann, ben)
        await caller.participant.trading.trade_service.cancel(trade)
        await other.wait_for_trade(trade, TradeState.CANCELLED)
        await eventually(lambda lot=lot: ann.remaining(lot) == 946)
        for household in (ann, ben):
            found = household.participant.trading.trade_service.trade(trade)
            assert [mark.party for mark in found.called_off] == [caller.author]
            assert not found.faults


@pytest.mark.slow
async def test_a_trade_cannot_be_cancelled_after_the_handover(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    _, trade = await confirmed(ann, ben)
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
    for household in (ann, ben):
        with pytest.raises(RefusedError, match="already been handed over"):
            await household.participant.trading.trade_service.cancel(trade)


@pytest.mark.slow
async def test_a_seller_can_release_a_reservation_that_the_buyer_has_not_confirmed(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot, trade = await proposed(ann, ben)
    await ben.stop()
    await ann.participant.trading.trade_service.accept(trade)
    assert ann.remaining(lot) == 473
    await ann.participant.trading.trade_service.cancel(trade)
    await ann.wait_for_trade(trade, TradeState.WITHDRAWN)
    assert ann.remaining(lot) == 946


@pytest.mark.slow
async def test_an_unconfirmed_reservation_is_released_automatically(
    lane: Street, monkeypatch
) -> None:
    monkeypatch.setattr("passby.node.sync._progress._DISCOVERY_S", 0)
    ann, ben, _ = await lane.start_connected("ann", "ben", "cem")
    lot, trade = await proposed(ann, ben)
    await ben.stop()
    await ann.participant.trading.trade_service.accept(trade)
    lane.pass_time(HANDOVER_WITHIN_S * 1000 + MINUTE_MS, ann)
    await eventually(lambda: ann.remaining(lot) == 946)
    await ann.wait_for_trade(trade, TradeState.LAPSED)


@pytest.mark.slow
async def test_an_uncollected_reservation_is_released_automatically(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot, trade = await confirmed(ann, ben)
    for household in (ann, ben):
        household.participant.chains.clock_guard.accept()
    lane.pass_time(HANDOVER_WITHIN_S * 1000 + 60 * MINUTE_MS, ann, ben)
    await eventually(lambda: ann.remaining(lot) == 946)
    await ben.wait_for_trade(trade, TradeState.NO_SHOW)
    assert not ben.participant.trading.trade_service.trade(trade).faults


@pytest.mark.slow
async def test_a_reservation_made_after_the_deadline_is_released(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot, trade = await proposed(ann, ben)
    offer = ann.participant.chains.reader.record(lot)
    assert offer is not None
    lane.pass_time(RESPOND_WITHIN_S * 1000 + MINUTE_MS, ann)
    until_ms = lane.clock() + 30 * MINUTE_MS
    late = Draft(
        EntryType.RESERVE,
        (trade, lot),
        (until_ms, bytes(32)),
        move=ReserveStock(offer.entry.seq, 473),
    )
    await ann.participant.say([late])
    await eventually(lambda: ann.remaining(lot) == 946)


async def test_accepting_after_the_response_deadline_is_refused(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot, trade = await proposed(ann, ben)
    lane.pass_time(RESPOND_WITHIN_S * 1000 + MINUTE_MS, ann, ben)
    with pytest.raises(RefusedError, match="ended: there was no reply in time"):
        await ann.participant.trading.trade_service.accept(trade)
    assert ann.remaining(lot) == 946


@pytest.mark.slow
async def test_a_wrong_pickup_code_is_refused_and_changes_nothing(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    _, trade = await confirmed(ann, ben)
    before = ann.participant.chains.heads[ann.author]
    for wrong, words in (
        ("abandon abandon abandon abandon", "isn't the recipient's pickup code"),
        ("", "has 4 words, but you entered 0"),
        ("no such words here", "word"),
        ("ab\0cd é \ud800 x", "word"),
    ):
        with pytest.raises(LocalError, match=words):
            await ann.participant.trading.trade_service.handover(trade, wrong, None)
    assert ann.participant.chains.heads[ann.author] == before
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade).upper() + " ", None)


@pytest.mark.slow
async def test_a_trade_step_out_of_turn_is_refused_with_the_name_of_the_party_who_must_act(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    _, trade = await proposed(ann, ben)
    listers = "(?i)^ann hasn't accepted or declined the request for “"
    with pytest.raises(RefusedError, match=listers):
        await ben.participant.trading.trade_service.accept(trade)
    with pytest.raises(RefusedError, match=listers):
        await ben.participant.trading.trade_service.receive(trade, 473)
    for step in (
        ann.participant.trading.trade_service.handover(trade, "a b c d", None),
        ann.participant.trading.trade_service.paid(trade, None),
    ):
        with pytest.raises(RefusedError, match="your turn to accept or decline"):
            await step
    await ann.participant.trading.trade_service.accept(trade)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    with pytest.raises(RefusedError, match=r"(?i)^ann has not handed over “"):
        await ben.participant.trading.trade_service.receive(trade, 473)


async def test_a_refusal_gives_deadlines_in_local_time(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TZ", "Pacific/Kiritimati")
    ann, ben = await lane.start_connected("ann", "ben")
    _, trade = await proposed(ann, ben)
    by_ms = (await ann.wait_for_trade(trade, TradeState.PROPOSED)).respond_by_ms
    with pytest.raises(RefusedError) as refusal:
        await ann.participant.trading.trade_service.paid(trade, None)
    there = show_moment(by_ms, ZoneInfo("Pacific/Kiritimati"))
    assert refusal.value.message.endswith(f"accept or decline by {there}.")


# --- cheating and races ----------------------------------------------------------------


async def propose_unchecked(
    ben: Household, lot: bytes, amount: int, total_minor: int, *, salt: bytes = SALT
) -> bytes:
    """Have Ben's node propose arbitrary terms, bypassing its own checks."""
    terms = Terms((LotTerms(lot, amount, Unit.MILLILITRE, total_minor, "EUR"),))
    now_ms = ben.clock()
    facts = (terms_hash(SALT, terms), now_ms + MINUTE_MS, amount, 0, now_ms + 60 * MINUTE_MS)
    draft = Draft(EntryType.PROPOSE, (lot,), facts, encode_payload(Propose(terms, salt)))
    (record,) = await ben.participant.say([draft])
    return record.entry.id


async def test_a_proposal_whose_terms_do_not_match_the_listing_cannot_be_accepted(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    for total_minor, salt, words in (
        (1, SALT, "don't match the listing"),
        (200, b"x" * 16, "or are invalid"),
    ):
        trade = await propose_unchecked(ben, lot, 473, total_minor, salt=salt)
        await ann.wait_for_trade(trade, TradeState.PROPOSED)
        with pytest.raises(RefusedError, match=words):
            await ann.participant.trading.trade_service.accept(trade)
    assert ann.remaining(lot) == 946


@pytest.mark.slow
async def test_extreme_times_and_amounts_break_neither_trades_nor_the_order_book(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    dear = Offer(
        name="gold", category="things", unit=Unit.PIECE, cell=HOME,
        price=Price(AMOUNT_MAX, 1, "EUR"), best_before_ms=AMOUNT_MAX, step=AMOUNT_MAX,
    )  # fmt: skip
    for until_ms in (0, AMOUNT_MAX, 2**64 - 1):
        await ben.participant.say(
            [
                Draft(
                    EntryType.OFFER,
                    facts=(topic_cell(HOME), until_ms),
                    payload=encode_payload(dear),
                    move=OpenStock(AMOUNT_MAX),
                )
            ]
        )
    terms = Terms((LotTerms(lot, 473, Unit.MILLILITRE, 200, "EUR"),))
    last = 2**64 - 1
    me = ann.participant
    trades = []
    for until_ms in (last, ann.clock() + 60 * MINUTE_MS):
        facts = (terms_hash(SALT, terms), last, 473, 0, until_ms)
        payload = encode_payload(Propose(terms, SALT))
        (record,) = await ben.participant.say([Draft(EntryType.PROPOSE, (lot,), facts, payload)])
        trades.append(record.entry.id)
        await ann.wait_for_trade(trades[-1], TradeState.PROPOSED)
        assert msgspec.json.encode(
            shown_trade(me, me.trading.trade_service.trade(trades[-1]), entries=True)
        )
    with pytest.raises(RefusedError, match="more than a year"):
        await me.trading.trade_service.accept(trades[0])
    trade = trades[1]
    await me.trading.trade_service.accept(trade)
    await ann.wait_for_trade(trade, TradeState.CONFIRMED)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    await me.trading.trade_service.handover(trade, ben.code(trade), None)
    answer = msgspec.json.decode(
        msgspec.json.encode(shown_trade(me, me.trading.trade_service.trade(trade), entries=True))
    )
    assert answer["state"] == "IN_CUSTODY"
    lots = me.market.near(Side.OFFER, radius_m=3000, limit=10)
    shown = LotsJson(me)
    assert [shown.lot(each)["name"] for each, _ in lots].count("gold") == 1
    assert all(shown.lot(each)["total_minor"] <= AMOUNT_MAX for each, _ in lots)


async def test_more_than_the_remaining_amount_is_refused_on_both_sides(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    with pytest.raises(RefusedError, match="Only 946 ml left, but the request is for 947 ml"):
        await ben.participant.trading.trade_service.propose(lot, 947)
    trade = await propose_unchecked(ben, lot, 947, 401)
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    with pytest.raises(RefusedError, match="Only 946 ml left, but the request is for 947 ml"):
        await ann.participant.trading.trade_service.accept(trade)
    assert ann.remaining(lot) == 946


@pytest.mark.slow
async def test_only_one_of_two_proposals_for_the_last_piece_is_accepted(lane: Street) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    piece = {
        "unit": "H87",
        "amount": 1,
        "price": {"minor": 100, "per_amount": 1, "currency": "EUR"},
    }
    lot = await ann.list(**piece)
    trades = []
    for taker in (ben, cyd):
        await eventually(lambda taker=taker: taker.has_lot(lot))
        trades.append((await taker.participant.trading.trade_service.propose(lot, None)).id)
    for trade in trades:
        await ann.wait_for_trade(trade, TradeState.PROPOSED)
    errors: list[RefusedError] = []

    async def accept(trade: bytes) -> None:
        try:
            await ann.participant.trading.trade_service.accept(trade)
        except RefusedError as error:
            errors.append(error)

    async with trio.open_nursery() as nursery:
        for trade in trades:
            nursery.start_soon(accept, trade)
    (error,) = errors
    assert "none of this item left" in error.message
    await eventually(
        lambda: (
            sorted(ann.participant.trading.trade_service.trade(trade).state for trade in trades)
            == [TradeState.CONFIRMED, TradeState.PROPOSED]
        )
    )


async def test_proposals_for_own_unknown_or_ended_listings_are_refused(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list(until_ms=lane.clock() + 60 * MINUTE_MS, step=100, minimum=200)
    await eventually(lambda: ben.has_lot(lot))
    propose = ben.participant.trading.trade_service.propose
    with pytest.raises(RefusedError, match="own listing"):
        await ann.participant.trading.trade_service.propose(lot, 473)
    with pytest.raises(RefusedError, match="could not be found"):
        await propose(bytes(32), 1)
    for amount, words in (
        (250, "steps of 100"),
        (100, "minimum amount is 200"),
        (0, "minimum amount"),
        (-5, "minimum amount"),
    ):
        with pytest.raises(RefusedError, match=words):
            await propose(lot, amount)
    lane.clock.ahead_ms += 61 * MINUTE_MS
    with pytest.raises(RefusedError, match="has ended"):
        await propose(lot, 300)


# --- restarts and failures ---------------------------------------------------------------


@pytest.mark.slow
async def test_a_trade_completes_despite_a_node_restart_before_each_step(tmp_path: Path) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        ann, ben = await here.start_connected("ann", "ben")
        lot = await ann.list()
        await eventually(lambda: ben.has_lot(lot))
        await ben.restart(ann)
        await eventually(lambda: ben.has_lot(lot))
        trade = (await ben.participant.trading.trade_service.propose(lot, 473)).id
        await ann.wait_for_trade(trade, TradeState.PROPOSED)
        await ann.restart(ben)
        # Ben stops before confirming. The trade continues whether or not he saw the reservation.
        await ben.stop()
        await ann.participant.trading.trade_service.accept(trade)
        await ann.restart()
        await ben.start()
        await ben.join(ann)
        await ann.wait_for_trade(trade, TradeState.CONFIRMED)
        await ben.wait_for_trade(trade, TradeState.CONFIRMED)
        await ben.restart(ann)
        await ann.restart(ben)
        await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
        await ben.restart(ann)
        await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
        await ben.participant.trading.trade_service.receive(trade, None)
        await ann.restart(ben)
        await ann.wait_for_trade(trade, TradeState.DELIVERED)
        await ann.participant.trading.trade_service.paid(trade, None)
        await ben.restart(ann)
        await ben.wait_for_trade(trade, TradeState.SETTLED)
        await eventually(lambda: ben.remaining(lot) == 473)


@pytest.mark.slow
async def test_another_peer_takes_over_when_the_peer_that_pushes_a_chain_goes_offline(
    lane: Street,
) -> None:
    ann, ben, cyd = await lane.start_connected("ann", "ben", "cyd")
    dan = await lane.open("dan", home=AWAY)
    await dan.join(ben, cyd)
    await dan.vouch(ann)
    lots = [await ann.list()]
    await eventually(lambda: dan.has_lot(lots[0]))
    for _ in range(2):
        eager = dan.participant.replication.eager.at[ann.author]
        (household,) = [each for each in (ben, cyd) if each.network.peer_id == eager]
        await household.stop()
        lots.append(await ann.list())
        await eventually(lambda: dan.has_lot(lots[-1]))
        await household.start()
        await household.join(ann, dan)
        await eventually(lambda household=household: household.has_lot(lots[-1]))


@pytest.mark.slow
async def test_a_node_switches_to_getting_a_chain_from_its_author_once_they_are_connected(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    cyd = await lane.open("cyd")
    await cyd.join(ben)
    await cyd.vouch(ann)
    lots = [await ann.list()]
    await eventually(lambda: cyd.has_lot(lots[0]))
    eager = cyd.participant.replication.eager.at
    assert eager.get(ann.author) in (None, ben.network.peer_id)
    await cyd.join(ann)
    await eventually(lambda: eager.get(ann.author) == ann.network.peer_id)
    await ben.stop()
    lots.append(await ann.list())
    await eventually(lambda: cyd.has_lot(lots[1]))


@pytest.mark.slow
async def test_a_peer_that_advertises_a_chain_and_withholds_it_only_delays_it() -> None:
    maker = MemoryNetworkFactory()
    # Drop all gossip.
    maker.world.air.weather = NetworkFaults(delay_s=(0.0005, 0.002), loss=1)
    async with street(maker) as lane:
        ann, _, cyd = await lane.start_connected("ann", "ben", "cyd")
        await cyd.vouch(ann)
        mallory = await lane.open("mallory")
        scope = mallory.participant.followed_chains.scope()
        liar = mallory.participant.replication
        liar._wanted_to = lambda _author: 0
        liar._scope = lambda: Scope(ann.author, scope.cells, scope.authors)
        await cyd.join(mallory)
        eager = cyd.participant.replication.eager.at
        await eventually(lambda: eager.get(ann.author) == mallory.network.peer_id)
        # The first entry may still come from Ben, who was only just told to stop.
        for _ in range(3):
            lot = await ann.list()
            await eventually(lambda lot=lot: cyd.has_lot(lot))
            if eager.get(ann.author) != mallory.network.peer_id:
                break
        assert eager.get(ann.author) != mallory.network.peer_id


@pytest.mark.slow
async def test_an_entry_is_not_gossiped_if_all_peers_follow_its_author(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    await ben.vouch(ann)
    published: list[str] = []
    network = ann.network
    publish = network.publish

    async def count(topic: str, data: bytes) -> None:
        published.append(topic)
        await publish(topic, data)

    network.publish = count  # type: ignore[method-assign]  # as a spy
    await eventually(lambda: ann.participant.replication.is_followed(ann.author))
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    assert not published
    # A newly connected peer may not know the author.
    cyd = await lane.open("cyd", network_id=b"another" + bytes(25))
    await cyd.join(ann)
    await ann.list()
    await eventually(lambda: published)


@pytest.mark.slow
async def test_a_node_stops_gossiping_on_a_topic_that_exceeds_its_rate_limit(lane: Street) -> None:
    ann = await lane.open("ann")
    gossip = ann.participant.gossip
    ben = await lane.open("ben", network_id=b"another" + bytes(25))
    await ben.join(ann)
    topic = topic_for(topic_cell(HOME))
    assert gossip._takes_turn(topic, trio.current_time())
    lot = await ann.list()
    record = ann.participant.chains.reader.record(lot)
    assert record is not None
    for number in range(GOSSIP_TOPIC_BURST + 1):
        # A duplicate is not forwarded, but still counts against the topic's budget.
        gossip._judge(topic, encode_record(record), f"peer {number}")
    assert not gossip._takes_turn(topic, trio.current_time())


def forked() -> tuple[Author, Author]:
    """Return two branches of one author's chain, each with a different offer."""
    one = Author("forker")
    one.genesis()
    other = one.fork(2)
    for branch, name in ((one, "for Ann"), (other, "for Ben")):
        offer = Offer(
            name=name, category="things", unit=Unit.PIECE, price=Price(1, 1, "EUR"), cell=HOME
        )
        branch.append_entry(
            EntryType.OFFER,
            encode_payload(offer),
            stock=(2, 0, 0, 5, 5, 0),
            facts=(topic_cell(HOME), 2_000_000_000_000),
        )
    return one, other


@pytest.mark.slow
async def test_two_nodes_with_different_fork_branches_both_freeze_the_chain_and_hide_its_offers(
    environment: tuple[NetworkFactory, Path | None],
) -> None:
    async with street(*environment) as here:
        ann, ben = await here.open("ann"), await here.open("ben")
        branches = forked()
        for household, branch in zip((ann, ben), branches, strict=True):
            await household.participant.chains.admit(branch.records, SignatureCheck.EACH)
            assert household.has_lot(branch.records[1].entry.id)
        await ben.join(ann)
        for household, branch in zip((ann, ben), branches, strict=True):
            await eventually(
                lambda it=household: it.participant.chains.is_frozen(branches[0].public)
            )
            assert not household.has_lot(branch.records[1].entry.id)
            assert household.participant.chains.reader.evidence(branch.public)
        await ann.restart(ben)
        await eventually(lambda: len(ann.participant.market.offers) == 0)
        with pytest.raises(RefusedError, match="signed conflicting records"):
            await ann.participant.trading.trade_service.propose(branches[0].records[1].entry.id, 1)


async def test_a_fork_received_by_gossip_freezes_the_authors_chain(lane: Street) -> None:
    ann = await lane.open("ann")
    one, other = forked()
    await ann.participant.chains.admit(one.records, SignatureCheck.EACH)
    lane.clock.ahead_ms = one.records[1].entry.at_ms - lane.clock()
    stranger = lane.network_factory.node("stranger")
    async with stranger.run():
        await stranger.connect(ann.network.addresses()[0])
        from passby.protocol.entry import encode_record
        from passby.protocol.gossip_topics import topic_for

        topic = topic_for(topic_cell(HOME))
        await stranger.subscribe(topic)
        with trio.fail_after(60):
            while not ann.participant.chains.is_frozen(one.public):
                await stranger.publish(topic, encode_record(other.records[1]))
                await trio.sleep(0.05)
