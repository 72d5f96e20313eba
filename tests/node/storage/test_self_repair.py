"""A node with a damaged ledger keeps its other listings, and never signs on top of damage."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import closing, suppress
from pathlib import Path

import pytest
from tests.attacks.test_sybils import sybil
from tests.ledger.authors import Author
from tests.node.networks import eventually
from tests.node.storage.damaged_street import DamagedStreet, damaged_street, shorten_pauses
from tests.node.storage.ledger_damage import connect
from tests.node.street import HOME

from passby.ledger.chain_tail import Allowance, plan_splice
from passby.ledger.checkpoint import sign_checkpoint
from passby.ledger.damage_scan import LedgerState
from passby.ledger.ingest import SignatureCheck
from passby.ledger.merkle import BLOCK, root_at
from passby.ledger.schema import LedgerDamagedError, damaged
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.store_types import id8
from passby.ledger.write_batch import Appended
from passby.node.storage.chains import Chains
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.payloads import Request, encode_payload
from passby.protocol.price import Price
from passby.protocol.units import Unit

pytestmark = pytest.mark.slow
ENTRY_DAMAGE = {
    "payload": "UPDATE entries SET carried = zeroblob(length(carried)) WHERE place = ?",
    "body": "UPDATE entries SET raw = zeroblob(90) WHERE place = ?",
    "gap": "DELETE FROM entries WHERE place = ?",
}


@pytest.fixture
async def nodes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[DamagedStreet]:
    shorten_pauses(monkeypatch)
    async with damaged_street(tmp_path) as opened:
        yield opened


@pytest.mark.parametrize("kind", ENTRY_DAMAGE)
async def test_a_damaged_entry_hides_only_its_own_listing_until_it_is_repaired(
    nodes: DamagedStreet, kind: str
) -> None:
    ben, (ladder, lamp, drill) = nodes.ben, nodes.anns_lots
    nodes.sql(ENTRY_DAMAGE[kind], nodes.place(lamp))
    await ben.start()
    await nodes.scanned()
    await eventually(lambda: ben.participant.market.is_whole)
    listed = [ben.has_lot(lot) for lot in (ladder, lamp, drill, nodes.bens_lot)]
    assert listed == [True, False, True, True]
    with connect(nodes.path) as db:
        quarantined = db.execute("SELECT place FROM quarantine WHERE why != 'old'").fetchall()
    assert quarantined == ([] if kind == "gap" else [(nodes.place(lamp),)])
    await ben.join(nodes.ann)
    await nodes.repaired()
    await eventually(lambda: ben.has_lot(lamp))
    # The subscription to Ann's chain was interrupted for the repair, and continues.
    saw = await nodes.ann.list(name="saw")
    await eventually(lambda: ben.has_lot(saw))


async def test_a_read_that_hits_damage_starts_the_repair(nodes: DamagedStreet) -> None:
    ben, lamp = nodes.ben, nodes.anns_lots[1]
    await ben.start()
    await ben.join(nodes.ann)
    await nodes.repaired()
    nodes.sql(ENTRY_DAMAGE["body"], nodes.place(lamp))
    assert ben.participant.chains.reader.record(lamp) is None
    await nodes.repaired()
    assert ben.participant.self_repair.repairs == 1


async def test_the_order_book_shows_the_correct_stock_after_a_corrupt_total_is_repaired(
    nodes: DamagedStreet,
) -> None:
    lamp = nodes.anns_lots[1]
    nodes.sql("UPDATE lots SET remaining = 5000 WHERE place = ?", nodes.place(lamp))
    await nodes.ben.start()
    await nodes.repaired()
    await eventually(lambda: nodes.ben.participant.market.is_whole)
    assert nodes.ben.remaining(lamp) == 946


async def test_an_offer_stays_closed_if_the_entry_that_closed_it_is_damaged(
    nodes: DamagedStreet,
) -> None:
    ben, lamp = nodes.ben, nodes.anns_lots[1]
    await ben.start()
    await ben.join(nodes.ann)
    stock = ben.participant.chains.reader.lot(lamp)
    assert stock is not None
    ann = Author("")
    ann.key, ann.public = nodes.ann.key, nodes.ann.author
    ann.records = nodes.ann.participant.chains.reader.log(ann.public, None, 100)[::-1]
    ann._lots[stock.lot_seq] = [stock.lot_seq, stock.remaining, 0]
    closing_entry = ann.close(ann.records[stock.lot_seq - 1])
    await ben.stop()
    await ben.start()
    await ben.participant.chains.admit([closing_entry], SignatureCheck.EACH)
    await ben.stop()
    nodes.sql(ENTRY_DAMAGE["body"], nodes.place(nodes.anns_lots[2]) + 1)
    await ben.start()
    await nodes.scanned()
    await eventually(lambda: ben.participant.market.is_whole)
    assert ben.participant.self_repair.state is LedgerState.INCOMPLETE
    assert [ben.has_lot(lot) for lot in nodes.anns_lots] == [True, False, True]
    await ben.restart()
    await eventually(lambda: ben.participant.market.is_whole)
    assert [ben.has_lot(lot) for lot in nodes.anns_lots] == [True, False, True]


@pytest.mark.parametrize("lost", [(5, 6, 7, 8), (5, 8)])
async def test_listings_changed_by_lost_entries_stay_hidden_until_the_entries_are_restored(
    nodes: DamagedStreet, lost: tuple[int, ...]
) -> None:
    ben, ada = nodes.ben, sybil("ada", 2)
    closed, adjusted = ada.records[1:]
    now_ms = ben.clock()
    price = Price(1, 1, "EUR")
    wanted = Request(
        name="saw", category="things", unit=Unit.PIECE, amount=1, price=price, cell=HOME
    )
    facts = closed.entry.body.facts
    request = ada.append_entry(EntryType.REQUEST, encode_payload(wanted), facts=facts, at_ms=now_ms)
    ada.append_entry(200, at_ms=now_ms)
    ada.append_entry(
        EntryType.CLOSE, refs=(closed.entry.id,), stock=(2, 2, 0, 1, 0, 0), at_ms=now_ms
    )
    ada.append_entry(EntryType.WITHDRAW, refs=(request.entry.id,), facts=(4,), at_ms=now_ms)
    ada.append_entry(
        EntryType.ADJUST, refs=(adjusted.entry.id,), stock=(3, 3, 0, 1, 2, 0), at_ms=now_ms
    )
    await ben.start()
    await ben.participant.chains.admit(ada.records[:4], SignatureCheck.RUNS)
    await eventually(lambda: request.entry.id in ben.participant.market.requests)
    await ben.participant.chains.admit(ada.records, SignatureCheck.RUNS)
    await eventually(lambda: ben.remaining(adjusted.entry.id) == 2)
    await ben.stop()
    for seq in lost:
        nodes.sql("DELETE FROM entries WHERE id8 = ?", id8(ada.records[seq - 1].entry.id))
    for start in (ben.start, ben.restart):
        await start()
        await nodes.scanned()
        await eventually(lambda: ben.participant.market.is_whole)
        market = ben.participant.market
        assert market.offers.ids_by(ada.public) == market.requests.ids_by(ada.public) == []
    await ben.participant.chains.admit(ada.records, SignatureCheck.RUNS)
    await eventually(lambda: ben.remaining(adjusted.entry.id) == 2)
    assert not ben.has_lot(closed.entry.id)


async def test_losing_one_trades_proposal_entry_does_not_hide_the_other_trades(
    nodes: DamagedStreet,
) -> None:
    ben = nodes.ben
    await ben.start()
    desk = ben.participant.trading.trade_service
    await eventually(lambda: ben.participant.market.is_whole)
    lost, intact = [(await desk.propose(lot, 473)).id for lot in nodes.anns_lots[:2]]
    nodes.sql("DELETE FROM entries WHERE id8 = ?", id8(lost))
    assert [trade.id for trade in desk.open_trades()] == [intact]


async def test_a_corrupt_fork_proof_found_during_sync_is_repaired_without_a_traceback(
    nodes: DamagedStreet, caplog: pytest.LogCaptureFixture
) -> None:
    ben = nodes.ben
    await ben.start()
    await nodes.scanned()
    nodes.sql("UPDATE evidence SET rule = 'x'")
    await ben.join(nodes.ann)
    repair = ben.participant.self_repair
    await eventually(lambda: repair.repairs or any(record.exc_info for record in caplog.records))
    assert not any(record.exc_info for record in caplog.records)
    await nodes.repaired()


async def test_damage_found_while_appending_to_a_partly_stored_chain_is_reported_for_repair(
    nodes: DamagedStreet,
) -> None:
    ben, ada = nodes.ben, sybil("ada", 200)
    await ben.start()
    await nodes.scanned()
    await ben.participant.chains.admit(ada.records[:10], SignatureCheck.RUNS)
    nodes.sql("UPDATE entries SET raw = zeroblob(90) WHERE id8 = ?", id8(ada.records[0].entry.id))
    fetched = [Appended(record, checked=True) for record in ada.records[-9:]]
    suspects: list[bytes | None] = []
    ben.participant.chains.on_damage(suspects.append)
    with pytest.raises(LedgerDamagedError):
        await ben.participant.chains.splice(
            ada.public,
            lambda reader: plan_splice(reader, ada.records[0], fetched, Allowance(10), ()),
        )
    assert ada.public in suspects


@pytest.mark.long
@pytest.mark.parametrize(
    ("statement", "may_append"),
    [
        ("UPDATE authors SET seq = seq + 5 WHERE number = ?1 >> 32", True),
        ("UPDATE authors SET seq = seq - 1 WHERE number = ?1 >> 32", True),
        ("UPDATE authors SET head_id = zeroblob(32) WHERE number = ?1 >> 32", True),
        ("UPDATE lots SET remaining = 5 WHERE place = ?", True),
        (ENTRY_DAMAGE["payload"], True),
        (ENTRY_DAMAGE["gap"], False),
        ("DELETE FROM entries WHERE place = ? + 1", False),
        ("UPDATE entries SET raw = zeroblob(90) WHERE place = ? + 1", False),
    ],
)
async def test_damage_to_the_nodes_own_chain_never_leads_to_a_fork(
    nodes: DamagedStreet, statement: str, *, may_append: bool
) -> None:
    ann, ben = nodes.ann, nodes.ben
    last_seq = ann.participant.chains.head_seq(ben.author)
    nodes.sql(statement, nodes.place(nodes.bens_lot))
    await ben.start()
    with suppress(RefusedError):
        await ben.list(name="before any scan")
    assert ben.participant.chains.head_seq(ben.author) > last_seq or not may_append
    if not may_append:
        await nodes.scanned()
        with pytest.raises(RefusedError):
            await ben.list(name="without a peer")
    await ben.join(ann)
    repair = ben.participant.self_repair
    await eventually(lambda: not repair.is_scanning and repair.state is LedgerState.OK)
    saw = await ben.list(name="saw")
    await eventually(lambda: ann.has_lot(saw))
    assert not ann.participant.chains.is_frozen(ben.author)
    assert ann.participant.chains.head_seq(ben.author) == last_seq + 1 + may_append


async def test_appends_are_refused_while_the_own_chain_head_is_corrupt_and_resume_after_repair(
    nodes: DamagedStreet,
) -> None:
    ben = nodes.ben
    await ben.start()
    await ben.list(name="saw")
    await nodes.scanned()
    nodes.sql("UPDATE authors SET head_id = zeroblob(32) WHERE key = ?", ben.author)
    with pytest.raises(RefusedError, match="damaged"):
        await ben.list(name="axe")
    ben.participant.self_repair.scan_now()
    await nodes.scanned()
    await ben.list(name="axe")


async def test_a_task_that_keeps_hitting_ledger_damage_fails_after_three_attempts(
    nodes: DamagedStreet,
) -> None:
    await nodes.ben.start()
    runs: list[None] = []

    async def task() -> None:
        runs.append(None)
        raise damaged(nodes.path, "something that no scan finds")

    with pytest.raises(LedgerDamagedError):
        await nodes.ben.participant.self_repair.supervise(task)
    assert len(runs) == 3


async def test_pruned_blocks_are_fetched_again_only_if_their_merkle_root_is_damaged(
    nodes: DamagedStreet,
) -> None:
    ben, ada = nodes.ben, Author("ada")
    ada.genesis()
    for _ in range(3 * BLOCK):
        ada.note(None)
    await ben.start()
    for household in (nodes.ann, ben):
        await household.participant.web_of_trust.vouch(ada.public, stands=True)
        await household.participant.chains.admit(ada.records, SignatureCheck.RUNS)
    await ben.stop()
    with closing(SqliteStore(nodes.path)) as store:
        root = root_at(store.tree(ada.public), 3 * BLOCK)
        store.keep_checkpoint(sign_checkpoint(ada.key, 3 * BLOCK, root))
        assert store.prune(ada.public, [2 * BLOCK]).entries == BLOCK
    await ben.start()
    await nodes.scanned()
    repair = ben.participant.self_repair
    assert (repair.state, repair.repairs) == (LedgerState.OK, 0)
    nodes.sql("UPDATE blocks SET root = zeroblob(32) WHERE pruned")
    repair.scan_now()
    await nodes.scanned()
    assert ben.participant.chains.gaps == {ada.public: [(BLOCK + 1, 2 * BLOCK)]}
    await ben.join(nodes.ann)
    await eventually(lambda: repair.state is LedgerState.OK)
    assert ben.participant.chains.reader.log(ada.public, None, 4 * BLOCK)[::-1] == ada.records


async def test_a_gap_that_is_filled_during_the_repair_does_not_block_appends(nodes, monkeypatch):
    with closing(SqliteStore(nodes.healthy)) as healthy:
        lost = healthy.record(nodes.bens_lot)
    repair = Chains.repair

    async def repair_and_fill(chains, author, suspects=()):
        """Repair the chain, then store the lost entry before the sync task can report it."""
        await repair(chains, author, suspects)
        await chains._storage.repair(lambda store: store.fill_gaps(author, [lost]))

    monkeypatch.setattr(Chains, "repair", repair_and_fill)
    monkeypatch.setattr("passby.node.storage.self_repair.RESCAN_PAUSE_S", 3600)  # no second check
    nodes.sql(ENTRY_DAMAGE["gap"], nodes.place(nodes.bens_lot))
    await nodes.ben.start()
    await nodes.repaired()
    assert nodes.ben.participant.self_repair.own_refusal is None
