"""Queries about trades read only the trades that they return, and follow ledger changes."""

from __future__ import annotations

from collections.abc import AsyncIterator
from unittest.mock import Mock

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Street, street
from tests.node.trust.test_reputation import settled_trade

from passby.node.api.messages import MessagesApi, ThreadsApi
from passby.node.features.finances.totals import TotalsApi
from passby.node.storage import trade_queries
from passby.node.storage.callbacks import ChainCallbacks
from passby.node.storage.trade_queries import pending_proposals
from passby.protocol.entry import Record


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


@pytest.mark.slow
async def test_trades_are_found_by_party_and_by_listing(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    chains = ann.participant.chains
    settled = await settled_trade(ann, ben)
    lot = await ann.list()
    await eventually(lambda: ben.has_lot(lot))
    proposed = (await ben.participant.trading.trade_service.propose(lot, None)).id
    await eventually(lambda: chains.trade_index.get(proposed) is not None)
    both = [trade.id for trade in chains.trade_index.of_parties([ann.author, ben.author])]
    assert both == chains.reader.trades(0)
    assert sorted(both) == sorted([settled, proposed])
    assert [trade.id for trade in chains.trade_index.of_listings([lot])] == [proposed]
    assert [trade.id for trade in pending_proposals(chains, lot, chains.now_ms())] == [proposed]
    await ann.participant.trading.trade_service.accept(proposed)
    assert not any(pending_proposals(chains, lot, chains.now_ms()))
    assert not any(chains.trade_index.unanswered(lot))
    # After a fork resolution or a repair, only the ledger knows whether the answer still exists.
    chains.trade_index.note_authors([ann.author])
    assert [trade.id for trade in chains.trade_index.unanswered(lot)] == [proposed]
    assert not any(pending_proposals(chains, lot, chains.now_ms()))


@pytest.mark.slow
async def test_sales_totals_include_a_new_trade_without_rereading_old_ones(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    node, totals = ann.participant, TotalsApi(ann.participant)
    old = await settled_trade(ann, ben)
    assert len((await totals.totals())["deals"]) == 1
    new = await settled_trade(ann, ben)
    await eventually(lambda: [p.trades for p in node.reputations.of(ben.author).partners] == [2])
    read_ids: list[bytes] = []
    read = node.chains.reader.record

    def counting_read(entry_id: bytes) -> Record | None:
        read_ids.append(entry_id)
        return read(entry_id)

    monkeypatch.setattr(node.chains.reader, "record", counting_read)
    result = await totals.totals()
    assert new in read_ids
    assert old not in read_ids
    assert len(result["deals"]) == 2
    assert result == await TotalsApi(node).totals()


def test_default_record_callbacks_accept_an_empty_batch_without_a_ledger() -> None:
    callbacks = ChainCallbacks()
    assert callbacks.trade_index.note_records in callbacks.on_records
    # Any callback that reads the ledger would raise this error.
    with pytest.raises(NotImplementedError):
        _ = callbacks.reader
    for callback in callbacks.on_records:
        callback([])


@pytest.mark.slow
async def test_the_inbox_lists_finished_trades_without_replaying_their_entries(
    lane: Street, monkeypatch: pytest.MonkeyPatch
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    finished = [await settled_trade(ann, ben) for _ in range(3)]
    inbox = ThreadsApi(ann.participant, MessagesApi(ann.participant))
    await eventually(lambda: not ann.participant.trading.trade_service.open_trades())
    fold = Mock(wraps=trade_queries.fold)
    monkeypatch.setattr(trade_queries, "fold", fold)

    threads = inbox.all(requests=True)["threads"]

    assert sorted(thread["trade"] for thread in threads) == sorted(map(bytes.hex, finished))
    fold.assert_not_called()
