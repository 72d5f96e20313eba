"""A purchase names its buyer and price to the parties, and to nobody else."""

from __future__ import annotations

from contextlib import suppress

import pytest
import trio
from tests.node.bystanders import assert_hidden
from tests.node.delivery import CARGO_SPACE
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.strangers import (
    accepted_trade,
    audit_findings,
    notification_texts,
    online_session,
    requested_trade,
    simulated_test,
)
from tests.node.street import street
from tests.node.trade.devices import (
    CHAIR,
    another_device,
    back_up,
    handed_over_trade,
    restore,
    revoke,
    sync_in_turns,
    take_step,
    trade_json,
)

from passby.ledger.entry_drafts import Draft
from passby.ledger.ingest import SignatureCheck
from passby.node.cli import render_trades
from passby.node.market.listing import draft_of, read_listed
from passby.node.messages.message_filter import MessageFilter
from passby.node.messages.message_store import MessageStore
from passby.node.network.blocklist import Block
from passby.node.storage._trade_signing import RevealError
from passby.protocol import _private_trades as wire
from passby.protocol.codec import decode, encode
from passby.protocol.direct_messages import MessageKind, MessageText, Status, compose
from passby.protocol.entry import Record, encode_record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.root_statements import Revocation
from passby.protocol.trade import TradeState

BUYER = "Benedict"
WATCH = {
    "name": "Watch",
    "unit": "H87",
    "amount": 1,
    "price": {"minor": 180_001, "per_amount": 1, "currency": "EUR"},
}
AGREED_MINOR = 157_501


@pytest.fixture
async def lane():
    async with street(MemoryNetworkFactory()) as here:
        yield here


def service(node):
    return node.participant.trading.trade_service


async def offered(seller, *readers, **fields):
    lot = await seller.list(**(WATCH | fields))
    await eventually(lambda: all(reader.has_lot(lot) for reader in readers))
    return lot


async def agree(trade, buyer, *sellers):
    for seller in sellers:
        await eventually(lambda seller=seller: seller.trade(trade) and seller.trade(trade).buyer)
        await service(seller).accept(trade)
    for party in (buyer, *sellers):
        await party.wait_for_trade(trade, TradeState.CONFIRMED)


async def complete(trade, buyer, *givers):
    await agree(trade, buyer, *givers)
    for number, (giver, receiver) in enumerate(zip(givers, (*givers[1:], buyer), strict=True)):
        await service(giver).handover(trade, receiver.code(trade), None)
        await eventually(lambda at=receiver, number=number: at.trade(trade).legs[number].handover)
    await service(buyer).receive(trade, None)
    for giver in givers:
        with suppress(RefusedError):  # a gift settles automatically
            await service(giver).paid(trade, None)
    await buyer.wait_for_trade(trade, TradeState.SETTLED)


async def plain_purchase(ann, ben, _dan, **fields):
    trade = (await service(ben).propose(await offered(ann, ben, **fields), 1, text="At six?")).id
    await complete(trade, ben, ann)
    assert service(ann).words(ann.participant.chains.reader.record(trade)) == "At six?"
    return trade, TradeState.SETTLED


async def negotiated_purchase(ann, ben, _dan):
    lot = await offered(ann, ben)
    record, quotes = ann.participant.chains.reader.record(lot), ann.participant.trading.quotes
    quotes.quote(record, record, 1, AGREED_MINOR, ann.clock() + 10**7, None, to=ben.author)
    trade = (await service(ben).propose(lot, 1, quoted_minor=AGREED_MINOR)).id
    await complete(trade, ben, ann)
    for party in (ann, ben):
        assert party.trade(trade).legs[0].paid_minor == AGREED_MINOR
    return trade, TradeState.SETTLED


async def gift(ann, ben, dan):
    return await plain_purchase(ann, ben, dan, price=WATCH["price"] | {"minor": 0})


async def loan(ann, ben, dan):
    trade, _ = await plain_purchase(ann, ben, dan, lent_s=3600)
    await service(ben).give_back(trade, service(ann).return_code(ann.trade(trade)))
    return trade, TradeState.RETURNED


async def delivered_purchase(ann, ben, dan):
    goods, room = await offered(ann, ben, dan), await dan.list(**CARGO_SPACE)
    await eventually(lambda: ben.has_lot(room) and ann.has_lot(room))
    trade = (await service(ben).propose(goods, 1, carriers=[(room, 1)])).id
    await complete(trade, ben, ann, dan)
    return trade, TradeState.SETTLED


async def cancel_with_note(trade, leaver, reader, state):
    await service(leaver).cancel(trade, "Sorry, I am ill.")
    ended = await reader.wait_for_trade(trade, state)
    record = reader.participant.chains.reader.record((ended.cancel or ended.legs[0].declined).id)
    assert service(reader).words(record) == service(leaver).words(record) == "Sorry, I am ill."
    assert not ended.faults
    return trade, state


async def declined(ann, ben, _dan):
    trade = (await service(ben).propose(await offered(ann, ben), 1)).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    return await cancel_with_note(trade, ann, ben, TradeState.DECLINED)


async def cancelled(ann, ben, _dan):
    trade = (await service(ben).propose(await offered(ann, ben), 1)).id
    await agree(trade, ben, ann)
    result = await cancel_with_note(trade, ben, ann, TradeState.CANCELLED)
    assert [call_off.party for call_off in ann.trade(trade).called_off] == [ben.author]
    return result


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize(
    "way",
    [plain_purchase, negotiated_purchase, gift, loan, delivered_purchase, declined, cancelled],
)
async def test_a_bystander_learns_neither_buyer_nor_price(autojump_clock, lane, way):
    ann, ben, dan, cleo = await lane.start_connected("ann", BUYER, "dan", "cleo")
    trade, state = await way(ann, ben, dan)
    await cleo.wait_for_trade(trade, state)
    assert_hidden(cleo.participant, ben.participant, trade, AGREED_MINOR, WATCH["price"]["minor"])
    assert ben.participant.chains.head_seq(ben.author) == 1
    assert ann.trade(trade).taker == ben.trade(trade).taker == ben.author
    noted = [finding.text.split(",")[0] for finding in audit_findings(cleo.participant)]
    assert noted == (["cancelled after acceptance"] if way is cancelled else [])


async def test_each_private_purchase_uses_its_own_signing_and_encryption_keys(autojump_clock, lane):
    ann, ben = await lane.start_connected("ann", BUYER)
    lot = await offered(ann, ben, amount=2)
    first, second = [(await service(ben).propose(lot, 1)).propose.author for _ in range(2)]
    key_of = ben.participant.trade_encryption.key_of
    assert len({first, second, key_of(first), key_of(second), key_of(ben.author)}) == 5


async def test_an_offer_without_the_private_buyers_flag_can_only_be_bought_publicly(
    autojump_clock, lane
):
    ann, ben = await lane.start_connected("ann", BUYER)
    draft = draft_of(read_listed(WATCH | {"side": "offer", "category": "x"}), ann.home, ann.clock())
    payload = decode(draft.payload, 4096)
    del payload["private_buyers"]
    old = Draft(draft.type, draft.refs, draft.facts, encode(payload), draft.move)
    lot = (await ann.participant.append_drafts([old]))[0].entry.id
    await eventually(lambda: ben.has_lot(lot))
    with pytest.raises(RevealError):
        await service(ben).propose(lot, 1, _only_private=True)
    assert (await service(ben).propose(lot, 1)).propose.author == ben.author


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "is_vouched", "refusal"),
    [({"per_person": 1}, True, "At most"), ({}, False, "one reservation at a time")],
)
async def test_per_buyer_limits_apply_across_separate_private_purchases(
    autojump_clock, lane, fields, is_vouched, refusal
):
    ann, ben = await lane.start_connected("ann", BUYER)
    if is_vouched:
        await ann.vouch(ben)
    lot = await offered(ann, ben, amount=5, **fields)
    first, second = [(await service(ben).propose(lot, 1)).id for _ in range(2)]
    await agree(first, ben, ann)
    await ann.wait_for_trade(second, TradeState.PROPOSED)
    with pytest.raises(RefusedError, match=refusal):
        await service(ann).accept(second)


@pytest.mark.slow
async def test_a_blocked_buyers_private_request_is_hidden_and_cannot_be_accepted(
    autojump_clock, lane
):
    ann, ben, cleo = await lane.open("ann"), await lane.open(BUYER), await lane.open("cleo")
    ann.participant.blocked_authors.blocked.add(Block("person", ben.root.public.hex(), 1))
    await cleo.join(ann, ben)
    trade = (await service(ben).propose(await offered(ann, ben), 1)).id
    await eventually(lambda: ann.trade(trade) and ann.trade(trade).buyer)
    assert ann.participant.trading.own_trades.open() == []
    with pytest.raises(RefusedError, match="blocked"):
        await service(ann).accept(trade)


async def test_a_private_purchase_from_a_revoked_device_is_refused(autojump_clock, lane):
    ann, ben = await lane.start_connected("ann", BUYER)
    lot, head = await offered(ann, ben), ben.participant.chains.heads[ben.author]
    revocation = Revocation.issue(ben.root, ben.author, head.seq, head.id, lane.clock())
    trade = (await service(ben).propose(lot, 1)).id
    await ann.wait_for_trade(trade, TradeState.PROPOSED)
    for node in (ann, ben):
        await node.participant.chains.add_statement(revocation)
    with pytest.raises(RefusedError, match="removed the device"):
        await service(ann).accept(trade)
    with pytest.raises(RefusedError, match="can no longer add entries"):
        await service(ben).propose(lot, 1)


async def test_a_request_in_another_persons_name_is_ignored(autojump_clock, lane, monkeypatch):
    ann, ben, cleo = await lane.start_connected("ann", BUYER, "cleo")
    genesis, proof = (
        encode_record(cleo.participant.chains.reader.record_at(cleo.author, 1)),
        wire.Buyer,
    )
    lot = await offered(ann, ben)
    with monkeypatch.context() as patch:
        patch.setattr(wire, "Buyer", lambda _buyer, link, _own: proof(cleo.author, link, genesis))
        trade = (await service(ben).propose(lot, 1)).id
    assert (await ann.wait_for_trade(trade, TradeState.PROPOSED)).buyer is None
    assert ann.participant.trading.own_trades.open() == []
    with pytest.raises(RefusedError):
        await service(ann).accept(trade)


@pytest.mark.slow
async def test_the_seller_learns_the_name_of_a_buyer_it_has_never_met(autojump_clock, lane):
    ann, ben, cleo = await lane.open("ann"), await lane.open(BUYER), await lane.open("cleo")
    await cleo.join(ann, ben)
    lot, names = await offered(ann, ben), ann.participant.names
    assert names.of(ben.author) is None
    seen = []
    service(ann).on_trade(lambda trade: seen.append(trade.buyer and names.of(trade.buyer)))
    await service(ben).propose(lot, 1)
    await eventually(lambda: any(seen))
    assert set(filter(None, seen)) == {BUYER}


@pytest.mark.slow
async def test_an_outsider_cannot_identify_a_trades_parties_from_their_response_to_a_message(
    autojump_clock, lane
):
    ann, ben, cleo, eve = await lane.start_connected("ann", BUYER, "cleo", "eve")
    trade = (await service(ben).propose(await offered(ann, ben), 1)).id
    for node in (ann, ben, cleo):
        await node.wait_for_trade(trade, TradeState.PROPOSED)
        now_ms, chains = lane.clock(), node.participant.chains
        probe = compose(
            eve.key, node.author, now_ms, bytes(16), MessageKind.SAY, trade, MessageText("Hi")
        )
        rules = MessageFilter(chains, MessageStore(None), lambda _: False, lambda _: False)
        assert rules.judge(probe, now_ms) is Status.NOT_NOW


async def test_a_private_buyer_is_indexed_once_the_payload_of_the_trades_first_entry_arrives(
    autojump_clock, lane
):
    ann, ben = await lane.start_connected("ann", BUYER)
    lot = await offered(ann, ben)
    await ben.restart()
    proposal = (await service(ben).propose(lot, 1)).propose
    genesis, record = (ben.participant.chains.reader.record_at(proposal.author, n) for n in (1, 2))
    chains = ann.participant.chains
    await chains.admit([Record(genesis.entry), record], SignatureCheck.EACH)
    assert chains.trade_index.get(proposal.id).buyer == proposal.author
    await chains.admit([genesis], SignatureCheck.EACH)
    await eventually(lambda: chains.trade_index.get(proposal.id).buyer == ben.author)


def buyer_and_price(device, trade):
    fields = trade_json(device, trade)
    return fields["taker"], fields["legs"][0]["total_minor"], fields["legs"][0]["paid_minor"]


@pytest.mark.slow
@simulated_test
async def test_a_private_purchase_completes_and_stays_private_after_the_buyer_restores_a_backup(
    world, ann, ben
):
    trade = await accepted_trade(ann, ben, **CHAIR)
    await sync_in_turns(ben, ann, rounds=1)
    restored = another_device(world, ben)
    restore(restored, back_up(ben))
    async with ben.online(), restored.online():
        await trio.sleep(30)
        await revoke(ben, restored)
    async with online_session(restored):
        code = trade_json(restored, trade)["code"]
    async with online_session(ann):
        await take_step(ann, trade, "handover", code=code)
        await take_step(ann, trade, "paid")
    async with online_session(restored) as node:
        await take_step(restored, trade, "receive")
        own = node.chains.reader.log(node.chains.author, None, 99)
        assert EntryType.RECEIPT not in {record.entry.body.type for record in own}
    for party in (ann, restored):
        async with online_session(party):
            assert trade_json(party, trade)["state"] == "SETTLED"
            assert buyer_and_price(party, trade) == (ben.key.public.hex(), 4000, 4000)
    cleo = world.add("Cleo")
    async with online_session(cleo):
        assert trade_json(cleo, trade)["state"] == "SETTLED"
        assert trade_json(cleo, trade)["taker_name"] == "Private buyer"
        assert buyer_and_price(cleo, trade)[1:] == (None, None)


@pytest.mark.slow
@pytest.mark.parametrize("owner", ["seller", "buyer"])
@simulated_test
async def test_a_device_added_after_a_private_request_learns_its_buyer_and_price(
    world, ann, ben, owner
):
    trade = await requested_trade(ann, ben, **CHAIR)
    first = ann if owner == "seller" else ben
    second = another_device(world, first)
    await sync_in_turns(second, first, second)
    async with online_session(second):
        assert buyer_and_price(second, trade) == (ben.key.public.hex(), 4000, None)


@pytest.mark.slow
@simulated_test
async def test_a_bystanders_node_shows_no_deposit_for_a_private_loan(world, ann, ben):
    trade, cleo = await accepted_trade(ann, ben, lent_s=3600, deposit_minor=3000), world.add("Cleo")
    async with online_session(cleo):
        assert trade_json(cleo, trade)["deposits"] == []
    async with online_session(ann):
        assert [deposit["minor"] for deposit in trade_json(ann, trade)["deposits"]] == [3000]


@pytest.mark.slow
@simulated_test
async def test_a_bystander_is_told_that_the_price_is_private(world, ann, ben):
    trade, cleo = await handed_over_trade(ann, ben, is_paid=True), world.add("Cleo")
    async with online_session(cleo):
        fields = trade_json(cleo, trade)
    (leg,) = fields["legs"]
    assert "for a private price" in render_trades._leg_line(fields, leg, is_swap=False)
    assert render_trades._total_cost(fields, [leg]) == "private"
    async with online_session(ann):
        assert not trade_json(ann, trade)["terms_private"]


async def recovered(world, lost):
    """Return a new device of the same user, without a backup, that has revoked `lost`."""
    device = another_device(world, lost)
    async with online_session(lost):
        pass
    async with online_session(device):
        await revoke(lost, device)
    return device


@pytest.mark.slow
@simulated_test
async def test_cancelling_after_the_buyers_device_is_revoked_is_marked_only_for_third_parties(
    world, ann, ben
):
    """The seller knows that the private buyer's device was revoked, but others cannot know."""
    trade, cleo = await accepted_trade(ann, ben, **CHAIR), world.add("Cleo")
    await sync_in_turns(ben, ann, rounds=1)
    await recovered(world, ben)
    async with online_session(ann):
        await take_step(ann, trade, "cancel")
        assert trade_json(ann, trade)["called_off"] == []
    async with online_session(cleo):
        assert [mark["name"] for mark in trade_json(cleo, trade)["called_off"]] == ["Ann"]


@pytest.mark.slow
@simulated_test
async def test_a_lost_devices_purchase_that_syncs_late_is_reported_and_can_be_taken_over(
    world, ann, ben
):
    trade = await accepted_trade(ann, ben, **CHAIR)
    await sync_in_turns(ben, ann, rounds=1)
    new, lost = await recovered(world, ben), ben.key.public
    async with online_session(new) as node:
        assert node.trading.device_takeover.unfinished_trades(lost) == []
    await sync_in_turns(ann, new)
    assert sum("hasn't been moved to this device" in text for text in notification_texts(new)) == 1
    async with online_session(new) as node:
        takeover = node.trading.device_takeover
        (old,) = takeover.unfinished_trades(lost)
        assert old.id == trade
        assert await takeover.renew(old, lost, {})
    await sync_in_turns(ann, new)
    async with online_session(new) as node:
        (renewed,) = node.trading.trade_service.open_trades()
        assert (renewed.state, renewed.buyer) == (TradeState.CONFIRMED, new.key.public)
    assert not any("hasn't been moved" in text for text in notification_texts(new))


@pytest.mark.slow
@simulated_test
async def test_a_review_from_a_private_buyers_replacement_device_is_hidden_from_third_parties(
    world, ann, ben
):
    trade, cleo = await handed_over_trade(ann, ben), world.add("Cleo")
    new = await recovered(world, ben)
    async with online_session(ann):
        await take_step(ann, trade, "paid")
    await sync_in_turns(ann, new)
    async with online_session(new):
        await take_step(new, trade, "rate", stars=2, reveal_buyer=True)
    for reader, stars in ((ann, [2]), (cleo, [])):
        async with online_session(reader):
            assert [rating["stars"] for rating in trade_json(reader, trade)["ratings"]] == stars
