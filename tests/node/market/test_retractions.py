"""Nodes erase a retracted listing, however and whenever the retraction reaches them."""

from __future__ import annotations

import subprocess

import pytest
import trio
from tests.node.networks import Libp2pNetworkFactory, MemoryNetworkFactory, eventually
from tests.node.strangers import online_session, simulated_test
from tests.node.street import AWAY, BRAKE_FLUID, HOME, street
from tests.node.trade.devices import handed_over_trade

from passby.geo.cells import parent_at
from passby.ledger._retractions import is_erased
from passby.ledger.audit import audit
from passby.ledger.entry_drafts import Close, Draft
from passby.ledger.ingest import SignatureCheck
from passby.node.api._erase_listing import erase_own_listing
from passby.node.api._retraction import RetractionApi
from passby.node.api.messages import MessagesApi, ThreadsApi
from passby.node.market._retractions import UNKNOWN_BUYER_WAIT_S, Retractions
from passby.node.market.edit_own_listings import OwnOffers
from passby.node.market.listing import draft_of, read_listed
from passby.node.participant import PrivateData
from passby.node.storage.limits import BULK_MIN
from passby.node.storage.writer_tasks import Intake
from passby.protocol.entry import encode_record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.root_statements import Revocation
from passby.protocol.trade import TradeState

SECRET = "zebracrossing"


@pytest.fixture
async def lane():
    async with street(MemoryNetworkFactory()) as here:
        yield here


def record(node, lot):
    return node.participant.chains.reader.record(lot)


def chain_of(node):
    return node.participant.chains.reader.log(node.author, None, 10_000)[::-1]


async def retract(node, lot):
    return await RetractionApi(node.participant).retract(lot.hex())


async def assert_erased(node, *lots):
    """Wait until the node has erased these listings, and assert that their payloads are gone."""
    await eventually(lambda: all(is_erased(node.participant.chains.reader, lot) for lot in lots))
    assert not any(record(node, lot).payload for lot in lots)


async def catch_up(node, author):
    await node.participant.chains.admit(chain_of(author), SignatureCheck.EACH)
    await node.participant.part(Retractions).apply()


async def reserve(seller, buyer):
    lot = await seller.list()
    await eventually(lambda: buyer.has_lot(lot))
    trade = await buyer.participant.trading.trade_service.propose(lot, 473)
    await seller.wait_for_trade(trade.id, TradeState.PROPOSED)
    await seller.participant.trading.trade_service.accept(trade.id)
    await buyer.wait_for_trade(trade.id, TradeState.CONFIRMED)
    return lot, trade.id


@pytest.mark.slow
@pytest.mark.parametrize("side", ["offer", "request"])
async def test_online_offline_and_new_peers_erase_every_version_of_a_retracted_listing(
    autojump_clock, lane, side
):
    ann, ben, cy = await lane.start_connected("ann", "ben", "cy")
    first, other = await ann.list(side=side), await ann.list()
    edits = [await ann.participant.own_offers.change(first, {"text": f"v{n}"}) for n in range(9)]
    await catch_up(cy, ann)
    with_text = chain_of(ann)
    await cy.stop()
    await retract(ann, first)
    await cy.start()
    late = await lane.open("late")
    await ben.join(cy, late)
    for node in (ann, ben, cy, late):
        chains = node.participant.chains
        await assert_erased(node, first, *edits)
        await chains.admit(with_text, SignatureCheck.EACH)
        await assert_erased(node, first, *edits)
        assert record(node, other).payload
        assert not chains.reader.incomplete_entries(0, 10)
        assert not audit(chains.reader, lane.clock(), signatures=True).findings


@pytest.mark.slow
async def test_trade_parties_retain_a_retracted_listing_even_on_a_newly_synced_device(
    autojump_clock, lane, public_trades
):
    ann, ben = await lane.start_connected("ann", "ben")
    lot, trade = await reserve(ann, ben)
    with pytest.raises(RefusedError, match="reserved"):
        await retract(ann, lot)
    await ann.participant.trading.trade_service.cancel(trade)
    await retract(ann, lot)
    laptop, stranger = await lane.open("laptop", of=ben), await lane.open("stranger")
    for node, author in ((ben, ann), (laptop, ann), (laptop, ben), (stranger, ann)):
        await catch_up(node, author)
    await trio.sleep(UNKNOWN_BUYER_WAIT_S + 60)
    await assert_erased(stranger, lot)
    assert all(record(node, lot).payload for node in (ann, ben, laptop))


@pytest.mark.slow
async def test_erasing_a_reserved_listing_warns_and_succeeds_once_the_trade_is_cancelled(
    autojump_clock, lane
):
    ann, ben, cy = await lane.start_connected("ann", "ben", "cy")
    lot, trade = await reserve(ann, ben)
    assert "reserved" in await erase_own_listing(ann.participant, record(ann, lot))
    await ann.participant.trading.trade_service.cancel(trade)
    assert await erase_own_listing(ann.participant, record(ann, lot)) is None
    await assert_erased(cy, lot)
    length = len(chain_of(ann))
    await erase_own_listing(ann.participant, record(ann, lot))
    assert len(chain_of(ann)) == length


async def test_erasing_an_earlier_version_leaves_the_listing_open(autojump_clock, lane):
    ann, ben = await lane.start_connected("ann", "ben")
    first = await ann.list(text=SECRET)
    newest = await ann.participant.own_offers.change(first, {"text": "Ask me"})
    assert newest.hex()[:12] in await erase_own_listing(ann.participant, record(ann, first))
    await assert_erased(ben, first)
    assert ben.has_lot(newest)
    assert ben.participant.own_offers.newest(first) == newest
    with pytest.raises(RefusedError, match="your listings"):
        await retract(ben, newest)


async def test_retracting_one_copy_of_a_route_request_erases_its_copies_in_other_map_cells(
    autojump_clock, lane
):
    ann, now_ms = await lane.open("ann"), lane.clock()
    window = {"from_ms": now_ms, "until_ms": now_ms + 3_600_000}
    request = read_listed(BRAKE_FLUID | {"side": "request", "radius_m": 0, "window": window})
    drafts = [draft_of(request, at, now_ms, lambda cell: parent_at(cell, 5)) for at in (HOME, AWAY)]
    copies = [copy.entry.id for copy in await ann.participant.append_drafts(drafts)]
    await retract(ann, copies[0])
    await assert_erased(ann, *copies)


async def test_peers_honour_the_retraction_of_a_lost_devices_listing_once_it_is_revoked(
    autojump_clock, lane
):
    lost, ben = await lane.open("lost"), await lane.open("ben")
    new, lot = await lane.open("new", of=lost), await lost.list()
    revocation = Revocation.issue(lost.root, lost.author, 2, lot, lane.clock())
    await catch_up(new, lost)
    await new.participant.chains.add_statement(revocation)
    await retract(new, lot)
    await catch_up(ben, new)
    await catch_up(ben, lost)
    assert record(ben, lot).payload
    await ben.participant.chains.add_statement(revocation)
    await assert_erased(ben, lot)


@pytest.mark.slow
async def test_node_leave_preserves_agreed_trades_and_erases_open_offers_only_if_asked(
    autojump_clock, lane
):
    ann, ben = await lane.start_connected("ann", "ben")
    _, purchase = await reserve(ben, ann)
    (reserved, _), offer = await reserve(ann, ben), await ann.list()
    api = RetractionApi(ann.participant)
    assert (await api.leave())["offers_kept"] == 2
    assert (await api.leave(erase_offers=True))["offers_kept"] == 1
    await assert_erased(ben, offer)
    assert ben.has_lot(reserved)
    assert ann.trade(purchase).state is TradeState.CONFIRMED


def files_with(folder, text):
    """Return the files that contain `text`. Uses grep, as closing them here drops SQLite locks."""
    files = [file for file in folder.rglob("*") if file.is_file()]
    command = ["grep", "-lis", text, "/dev/null", *files]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout.split()


@pytest.mark.slow
async def test_retracted_text_received_in_bulk_is_erased_from_disk_and_stays_so_after_a_repair(
    tmp_path,
):
    async with street(Libp2pNetworkFactory(), tmp_path) as here:
        ann, ben = await here.open("ann"), await here.open("ben")
        text = f"{SECRET} " * 100
        lots = [await ann.list(text=text) for _ in range(BULK_MIN // len(text) + 1)]
        records = chain_of(ann)
        assert not (await RetractionApi(ann.participant).leave(erase_offers=True))["delivered"]
        records += chain_of(ann)[len(records) :]
        chains, intake = ben.participant.chains, Intake(list(map(encode_record, records)))
        await chains.take(intake)
        assert intake.places is not None
        await chains.catch_up(intake)
        await assert_erased(ben, *lots)
        await chains.repair(ann.author)
        await chains.forget([ann.author])
        await chains.admit(records, SignatureCheck.EACH)
        await ben.participant.part(Retractions).apply()
        await eventually(lambda: not files_with(tmp_path, SECRET))


@pytest.mark.slow
async def test_an_erasure_that_is_interrupted_after_the_commit_resumes_at_the_next_start(tmp_path):
    async with street(Libp2pNetworkFactory(), tmp_path) as here:
        ann, ben = await here.open("ann"), await here.open("ben")
        ben.private = PrivateData(delivery_path=tmp_path / "delivery.db")
        await ben.restart()
        lot, chains = await ann.list(text=SECRET), ben.participant.chains
        await catch_up(ben, ann)
        await ben.participant.market.words_in_step()

        async def commit_only(ids):
            await chains.call(lambda store: store.erase_payloads(ids))
            raise LocalError("interrupted")

        chains.erase_all = commit_only
        await retract(ann, lot)
        with pytest.raises(LocalError, match="interrupted"):
            await catch_up(ben, ann)
        await ben.restart()
        await ben.participant.part(Retractions).apply()
        await eventually(lambda: not files_with(tmp_path, SECRET))


async def test_a_quote_is_hidden_once_its_offer_from_a_lost_device_is_retracted(
    autojump_clock, lane
):
    lost, ben = await lane.start_connected("lost", "ben")
    new = await lane.open("new", of=lost)
    lot, request = await lost.list(), await ben.list(side="request")
    await catch_up(lost, ben)
    await catch_up(new, lost)
    quotes = lost.participant.trading.quotes
    quotes.quote(record(lost, request), record(lost, lot), 473, 100, lane.clock() + 10**7, None)
    await eventually(ben.participant.trading.quotes.open)
    for node in (new, ben):
        await node.participant.chains.add_statement(
            Revocation.issue(lost.root, lost.author, 2, lot, lane.clock())
        )
    assert (await RetractionApi(new.participant).leave())["offers_kept"] == 1
    await retract(new, lot)
    await catch_up(ben, new)
    await assert_erased(ben, lot)
    assert MessagesApi(ben.participant).quotes()["quotes"] == []


async def test_a_trade_request_sent_concurrently_with_the_listings_retraction_is_declined(
    autojump_clock, lane
):
    ann, ben = await lane.open("ann"), await lane.open("ben")
    lot = await ann.list()
    await catch_up(ben, ann)
    trade = await ben.participant.trading.trade_service.propose(lot, 473)
    await retract(ann, lot)
    await ann.join(ben)
    await ben.wait_for_trade(trade.id, TradeState.DECLINED)


async def test_messages_about_two_versions_of_a_retracted_listing_stay_in_one_thread(
    autojump_clock, lane
):
    ann, ben = await lane.start_connected("ann", "ben")
    first, threads = await ann.list(), ThreadsApi(ben.participant, MessagesApi(ben.participant))
    for text in ("one", "two"):
        version = await ann.participant.own_offers.change(first, {"text": text})
        await catch_up(ben, ann)
        await threads.ask(version.hex(), text)
    await retract(ann, first)
    await assert_erased(ben, version)
    assert [thread["lot"] for thread in threads.all()["threads"]] == [first.hex()]


async def test_retracting_a_listing_already_erased_locally_warns_that_other_versions_may_remain(
    autojump_clock, lane
):
    ann = await lane.open("ann")
    version = await ann.participant.own_offers.change(await ann.list(), {"text": "new"})
    await ann.participant.chains.erase(version)
    assert "other versions" in await erase_own_listing(ann.participant, record(ann, version))


@pytest.mark.slow
@simulated_test
async def test_an_item_on_loan_cannot_be_retracted(world, ann, ben):
    trade = await handed_over_trade(ann, ben, lent_s=3600)
    async with online_session(ann) as node:
        with pytest.raises(LocalError, match="on loan"):
            await RetractionApi(node).retract(
                node.trading.trade_service.trade(trade).legs[0].lot.hex()
            )


async def test_a_request_for_a_closed_listing_is_declined_even_if_it_arrives_during_startup(
    autojump_clock, lane, monkeypatch
):
    started = trio.Event()

    async def slow_relocation(_self):
        await started.wait()

    monkeypatch.setattr(OwnOffers, "move_house", slow_relocation)
    ann, ben = await lane.open("ann"), await lane.open("ben")
    lot = await ann.list()
    await catch_up(ben, ann)
    trade = await ben.participant.trading.trade_service.propose(lot, 473)
    close = Draft(EntryType.CLOSE, (lot,), move=Close(record(ann, lot).entry.seq))
    await ann.participant.append_drafts([close])
    await ann.join(ben)
    await ann.wait_for_trade(trade.id, TradeState.PROPOSED)
    await trio.sleep(10)
    started.set()
    await ben.wait_for_trade(trade.id, TradeState.DECLINED)
