"""If a chain exceeds its storage quota, a node stores only its tail: the newest entries.

The older entries are fetched when the quota grows.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest
from tests.attacks.test_sybils import flood, sybil
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street
from tests.node.sync.test_quotas import head, list_many, stored_count

from passby.ledger.audit import audit
from passby.ledger.audit_chain import AuditExit
from passby.ledger.checkpoint import sign_checkpoint
from passby.ledger.entry_drafts import Close, Draft
from passby.ledger.ingest import SignatureCheck
from passby.ledger.limits import UNVOUCHED_ENTRIES
from passby.ledger.merkle import root_at
from passby.ledger.validation_verdicts import Head
from passby.node.api.partial_chains import partial_chain, partial_chain_notes
from passby.node.sync import replication
from passby.node.sync.chain_tails import _verified
from passby.node.sync.quotas import UNVOUCHED_BYTES
from passby.protocol.entry import Record, encode_record, parse_entry
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import Code, RefusedError, RemoteError
from passby.protocol.limits import RUN_MAX
from passby.protocol.sync_messages import Feature
from passby.protocol.trade import TradeState


@pytest.fixture
async def here() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as made:
        yield made


async def close(seller: Household, lot: bytes) -> None:
    stock = seller.participant.chains.reader.lot(lot)
    assert stock is not None
    await seller.participant.say([Draft(EntryType.CLOSE, (lot,), move=Close(stock.lot_seq))])


def assert_audit_is_clean(household: Household) -> None:
    report = audit(household.participant.chains.reader, household.clock(), signatures=True)
    assert report.exit_code is AuditExit.CLEAN, report.findings
    assert report.unverified == report.missing == 0


async def long_chain_beside_newcomer(here: Street, count: int = 100) -> tuple[Household, Household]:
    ann, ben = await here.open("ann"), await here.open("ben")
    await list_many(ann, count)
    await ben.join(ann)
    await eventually(lambda: head(ben, ann) == count + 1)
    return ann, ben


@pytest.mark.long
@pytest.mark.slow
async def test_a_newcomer_sees_the_newest_open_listings_and_never_a_closed_one(
    here: Street,
) -> None:
    ann, ben = await here.open("ann"), await here.open("ben")
    eggs = await ann.list(name="Eggs")
    await list_many(ann, 2994)
    lamp, piano = await ann.list(name="Lamp"), await ann.list(name="Piano")
    await close(ann, eggs)
    await close(ann, lamp)
    ever_shown: list[bytes] = []
    ben.participant.market.on_lot(lambda lot: ever_shown.append(lot.id))

    await ben.join(ann)
    await eventually(lambda: ben.has_lot(piano))
    assert (head(ben, ann), stored_count(ben, ann)) == (3000, UNVOUCHED_ENTRIES)
    assert len(ben.participant.market.offers) == UNVOUCHED_ENTRIES - 4
    assert ben.participant.names.of(ann.author) == "ann"
    assert_audit_is_clean(ben)
    (note,) = partial_chain_notes(ben.participant)
    assert note.startswith("ann: 64 of 3,000 entries stored.")
    assert note.endswith(f"`passby neighbour vouch {ann.author.hex()[:12]}`")

    await ben.vouch(ann)
    await eventually(lambda: len(ben.participant.market.offers) == 2995)
    assert stored_count(ben, ann) == 3000
    assert not ben.participant.chains.partial
    assert {eggs, lamp}.isdisjoint(ever_shown)
    assert not ben.has_lot(eggs)
    assert_audit_is_clean(ben)
    newest = await ann.list()
    await eventually(lambda: ben.has_lot(newest))


@pytest.mark.slow
async def test_a_strangers_new_entries_displace_the_oldest_stored_ones_at_the_quota(
    here: Street,
) -> None:
    ann, ben = await long_chain_beside_newcomer(here)
    reader, offers = ben.participant.chains.reader, ben.participant.market.offers
    oldest = reader.log(ann.author, None, UNVOUCHED_ENTRIES - 1)[-1].entry.id
    await eventually(lambda: ben.has_lot(oldest))
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    assert not ben.has_lot(oldest)
    await close(ann, lot)
    await eventually(lambda: not ben.has_lot(lot))
    # The closed offer and its close entry do not count.
    await eventually(
        lambda: stored_count(ben, ann) == UNVOUCHED_ENTRIES + 2 and ben.has_lot(oldest)
    )
    await list_many(ann, 60, "x" * 1400)
    await eventually(lambda: head(ben, ann) == head(ann, ann))
    assert abs(reader.footprint(ann.author).size - UNVOUCHED_BYTES) <= 2048
    await eventually(lambda: len(offers) == stored_count(ben, ann) - 1)
    assert_audit_is_clean(ben)


@pytest.mark.slow
async def test_a_new_node_that_stores_only_the_sellers_chain_tail_can_complete_a_trade(
    here: Street,
) -> None:
    ann, ben = await long_chain_beside_newcomer(here, 300)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = (await ben.participant.trading.trade_service.propose(lot, 473)).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    await ann.participant.trading.trade_service.accept(trade)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await ben.wait_for_trade(trade, TradeState.IN_CUSTODY)
    await ben.participant.trading.trade_service.receive(trade, None)
    await ann.wait_for_trade(trade, TradeState.DELIVERED)
    await ann.participant.trading.trade_service.paid(trade, None)
    await ben.wait_for_trade(trade, TradeState.SETTLED)
    await eventually(lambda: stored_count(ben, ann) == stored_count(ann, ann))
    assert_audit_is_clean(ben)


@pytest.mark.slow
@pytest.mark.usefixtures("public_trades")
async def test_a_buyers_latest_proposals_stay_stored_when_newer_entries_exceed_the_quota(
    here: Street,
) -> None:
    ann, ben = await here.start_connected("ann", "ben")
    lots = [await ann.list() for _ in range(3)]
    await eventually(lambda: all(map(ben.has_lot, lots)))
    trades = [(await ben.participant.trading.trade_service.propose(lot, 473)).id for lot in lots]
    await ann.wait_for_trade(trades[-1], TradeState.PROPOSED)
    await list_many(ben, 100)
    await eventually(lambda: head(ann, ben) == head(ben, ben))
    assert {trade.id for trade in ann.participant.trading.trade_service.open_trades()} == set(
        trades[1:]
    )
    assert_audit_is_clean(ann)
    await ann.participant.trading.trade_service.accept(trades[-1])
    await ben.wait_for_trade(trades[-1], TradeState.CONFIRMED)


@pytest.mark.slow
async def test_a_peer_serves_its_partial_copy_of_a_chain_while_the_author_is_offline(
    here: Street,
) -> None:
    ann, ben = await long_chain_beside_newcomer(here)
    await ann.stop()
    cyd = await here.open("cyd")
    await cyd.vouch(ann)
    await cyd.join(ben)
    await eventually(lambda: stored_count(cyd, ann) == UNVOUCHED_ENTRIES)
    described = partial_chain(cyd.participant, ann.author)
    assert described is not None
    assert (described["entries_known"], described["remedy"]) == (101, "connect")
    await ann.start()
    await cyd.join(ann)
    await eventually(lambda: stored_count(cyd, ann) == 101)


@pytest.mark.slow
async def test_listings_are_hidden_while_newer_entries_are_known_but_unavailable(
    tmp_path: Path,
) -> None:
    async with street(MemoryNetworkFactory(), tmp_path) as here:
        ann, cyd = await here.start_connected("ann", "cyd")
        await cyd.vouch(ann)
        eggs, lamp = await ann.list(name="Eggs"), await ann.list(name="Lamp")
        await eventually(lambda: cyd.has_lot(eggs) and cyd.has_lot(lamp))
        await cyd.stop()
        await close(ann, eggs)
        await list_many(ann, 100)
        ben = await here.open("ben")
        await ben.join(ann)
        await eventually(lambda: head(ben, ann) == 104)
        await ann.stop()

        await cyd.start()
        await cyd.join(ben)
        await eventually(lambda: cyd.participant.chains.is_outdated(ann.author))
        assert not cyd.has_lot(eggs)
        await cyd.restart()
        await eventually(lambda: cyd.participant.market.is_whole)
        assert not cyd.has_lot(eggs)
        assert stored_count(cyd, ann) == 3
        assert "listings are hidden" in partial_chain_notes(cyd.participant)[0]
        with pytest.raises(RefusedError, match="may have changed"):
            await cyd.participant.trading.trade_service.propose(eggs, 473)

        await ann.start()
        await cyd.join(ann)
        await eventually(lambda: cyd.has_lot(lamp))
        assert not cyd.has_lot(eggs)
        assert not cyd.participant.chains.partial


@pytest.mark.slow
async def test_listings_are_hidden_if_their_author_disconnects_before_sending_announced_entries(
    here: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben = await long_chain_beside_newcomer(here)
    await ben.participant.peer_identities.prove(ann.network.peer_id)
    eggs = await ann.list(name="Eggs")
    await eventually(lambda: ben.has_lot(eggs))
    monkeypatch.setattr(ann.participant.chains, "packed_run", lambda *_range: [])
    await close(ann, eggs)
    session = ben.participant.replication._links[ann.network.peer_id].session
    await eventually(lambda: session.named_seq(ann.author) == 103)
    await ann.stop()
    await eventually(lambda: not ben.has_lot(eggs))
    assert ben.participant.chains.is_outdated(ann.author)


@pytest.mark.slow
async def test_a_long_download_that_breaks_off_never_shows_a_closed_listing(
    here: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben, cyd = [await here.open(name) for name in ("ann", "ben", "cyd")]
    eggs, lamp = await ann.list(name="Eggs"), await ann.list(name="Lamp")
    await list_many(ann, RUN_MAX)
    await close(ann, eggs)
    for household in (ben, cyd):
        await household.vouch(ann)
    await cyd.join(ann)
    await eventually(lambda: head(cyd, ann) == head(ann, ann))
    records = ann.participant.chains.reader.log(ann.author, None, 2 * RUN_MAX)[::-1]
    await ann.stop()
    packed_run = cyd.participant.chains.packed_run

    def without_the_middle(author: bytes, from_seq: int, to_seq: int, size: int) -> list[bytes]:
        run = packed_run(author, from_seq, to_seq, size)
        return run[:10] if from_seq <= 10 else run if from_seq > RUN_MAX else []

    monkeypatch.setattr(cyd.participant.chains, "packed_run", without_the_middle)
    ever_shown: list[bytes] = []
    ben.participant.market.on_lot(lambda lot: ever_shown.append(lot.id))
    await ben.join(cyd)
    await eventually(lambda: head(ben, ann) >= 10)
    await cyd.stop()
    await eventually(lambda: ben.participant.market.is_whole)
    assert not ben.has_lot(eggs)
    await ben.participant.chains.admit(records, SignatureCheck.RUNS)
    assert not ben.participant.chains.partial
    await eventually(lambda: ben.has_lot(lamp))
    assert not ben.has_lot(eggs)
    assert eggs not in ever_shown


@pytest.mark.parametrize("is_vouched", [True, False])
@pytest.mark.parametrize("is_from_author", [True, False])
async def test_a_short_download_that_breaks_off_never_shows_a_closed_listing(
    here: Street, monkeypatch: pytest.MonkeyPatch, *, is_vouched: bool, is_from_author: bool
) -> None:
    ann, ben = await here.open("ann"), await here.open("ben")
    eggs, lamp = await ann.list(name="Eggs"), await ann.list(name="Lamp")
    await list_many(ann, 30)
    await close(ann, eggs)
    records = ann.participant.chains.reader.log(ann.author, None, RUN_MAX)[::-1]
    source = ann
    if not is_from_author:
        source = await here.open("cyd")
        await source.participant.chains.admit(records, SignatureCheck.RUNS)
        await ann.stop()
    if is_vouched:
        await ben.vouch(ann)
    packed_run = source.participant.chains.packed_run

    def without_the_middle(author: bytes, from_seq: int, to_seq: int, size: int) -> list[bytes]:
        if from_seq == len(records):
            return packed_run(author, from_seq, to_seq, size)
        return packed_run(author, from_seq, min(to_seq, 10), size) if from_seq <= 10 else []

    monkeypatch.setattr(source.participant.chains, "packed_run", without_the_middle)
    ever_shown: list[bytes] = []
    ben.participant.market.on_lot(lambda lot: ever_shown.append(lot.id))
    await ben.join(source)
    await eventually(lambda: head(ben, ann) >= 10)
    await source.stop()
    await eventually(lambda: ben.participant.market.is_whole)
    assert not ben.has_lot(eggs)
    await ben.participant.chains.admit(records, SignatureCheck.RUNS)
    await eventually(lambda: lamp in ever_shown)
    assert not ben.has_lot(eggs)
    assert eggs not in ever_shown
    assert len(ever_shown) == len(set(ever_shown))


async def test_a_forged_chain_head_from_a_peer_does_not_hide_the_authors_listings(
    here: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben, cyd = [await here.open(name) for name in ("ann", "ben", "cyd")]
    eggs, lamp = await ann.list(name="Eggs"), await ann.list(name="Lamp")
    records = ann.participant.chains.reader.log(ann.author, None, 3)[::-1]
    await ann.stop()
    await ben.vouch(ann)
    await ben.participant.chains.admit(records[:2], SignatureCheck.RUNS)
    await cyd.participant.chains.admit(records, SignatureCheck.RUNS)
    heads = cyd.participant.chains._heads
    monkeypatch.setitem(heads, ann.author, Head(9, bytes(32), heads[ann.author].at_ms))
    outdated: list[bytes] = []
    ben.participant.chains.on_outdated(outdated.extend)
    await ben.join(cyd)
    await eventually(lambda: ben.has_lot(lamp))
    assert ben.has_lot(eggs)
    assert outdated == []


@pytest.mark.parametrize("is_vouched", [True, False])
async def test_a_few_new_entries_are_synced_without_separately_verifying_the_chain_head(
    here: Street, *, is_vouched: bool
) -> None:
    ann, ben = await here.start_connected("ann", "ben")
    if is_vouched:
        await ben.vouch(ann)
    for count in (1, 3, 1, 3, 1, 3):
        await list_many(ann, count)
        await eventually(lambda: head(ben, ann) == head(ann, ann))
    assert not ben.participant.replication._links[ann.network.peer_id].tails.verified


async def test_a_peer_that_serves_only_the_chain_tail_cannot_make_us_drop_a_stored_checkpoint(
    here: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben, cyd = [await here.open(name) for name in ("ann", "ben", "cyd")]
    await ben.vouch(ann)
    await list_many(ann, 3)
    chains = ben.participant.chains
    await chains.admit(
        ann.participant.chains.reader.log(ann.author, None, 4)[::-1], SignatureCheck.RUNS
    )
    signed = sign_checkpoint(ann.key, 4, root_at(chains.reader.tree(ann.author), 4))
    await chains.call(lambda store: store.keep_checkpoint(signed))
    lot = await ann.list()
    await cyd.join(ann)
    await eventually(lambda: cyd.has_lot(lot))
    await ann.stop()
    packed_run, links = cyd.participant.chains.packed_run, ben.participant.replication._links

    def serve_only_backwards(author: bytes, *limits: Any) -> list[bytes]:
        is_refused = author == ann.author and links[cyd.network.peer_id].chains_asked.tail is None
        return [] if is_refused else packed_run(author, *limits)

    monkeypatch.setattr(cyd.participant.chains, "packed_run", serve_only_backwards)
    await ben.join(cyd)
    await eventually(lambda: ben.has_lot(lot))
    assert chains.reader.checkpoint(ann.author) is not None


async def test_a_proposal_is_no_longer_an_open_trade_once_the_buyers_chain_is_evicted(
    here: Street,
) -> None:
    ann, ben = await here.start_connected("ann", "ben")
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    trade = (await ben.participant.trading.trade_service.propose(lot, 473)).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    await ben.stop()
    await ann.participant.chains.forget([ben.author])
    assert ann.participant.trading.trade_service.open_trades() == []
    assert not ann.participant.trading.trade_service._open.watches(trade)


@pytest.mark.slow
async def test_a_fork_within_the_tail_is_proven(here: Street) -> None:
    ann, ben, cyd = [await here.open(name) for name in ("ann", "ben", "cyd")]
    cheat = sybil("cheat", 200)
    other = cheat.fork(195)
    while len(other.records) < len(cheat.records):
        other.append_entry(200, at_ms=cheat.records[-1].entry.at_ms)
    await flood(ann, [cheat])
    await flood(cyd, [other])
    await ben.join(ann)
    await eventually(lambda: ben.participant.chains.skipped_to(cheat.public))
    await ann.stop()
    await ben.join(cyd)
    await eventually(lambda: ben.participant.chains.frozen_from(cheat.public) == 195)


async def test_a_stored_chain_prefix_that_fills_the_quota_is_replaced_by_the_newest_entries(
    here: Street,
) -> None:
    ben, cyd = await here.open("ben"), await here.open("cyd")
    stranger = sybil("stranger", 200)
    oldest, newest = stranger.records[1].entry.id, stranger.records[-1].entry.id
    await ben.participant.chains.admit(stranger.records[:UNVOUCHED_ENTRIES], SignatureCheck.RUNS)
    await eventually(lambda: ben.has_lot(oldest))
    await flood(cyd, [stranger])
    await ben.join(cyd)
    await eventually(lambda: ben.has_lot(newest))
    assert not ben.has_lot(oldest)


@pytest.mark.slow
async def test_a_partial_chain_is_not_announced_to_an_older_peer(
    here: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben = await long_chain_beside_newcomer(here)
    await ann.stop()
    monkeypatch.setattr(replication, "FEATURES", replication.FEATURES & ~Feature.TAILS)
    cyd = await here.open("cyd")
    await cyd.join(ben)
    await eventually(lambda: any(cyd.participant.replication.synced_peers.values()))
    session = cyd.participant.replication._links[ben.network.peer_id].session
    assert (session.named_seq(ben.author), session.named_seq(ann.author)) == (1, 0)


def test_a_range_of_entries_with_a_forged_signature_or_another_authors_entry_is_rejected() -> None:
    *earlier, last = sybil("stranger", 5).records[1:]
    forged = Record(parse_entry(bytes(64) + last.entry.raw[64:]), last.salt, last.payload)
    foreign = sybil("other", 1).records[1]
    for records, code in (
        ([*earlier, forged], Code.BAD_SIGNATURE),
        ([foreign, *earlier[1:], last], Code.BAD_LINK),
    ):
        with pytest.raises(RemoteError) as caught:
            _verified([b"".join(map(encode_record, records))])
        assert caught.value.code is code
