"""Items after a private purchase: what the buyer publishes, and what a resale proves."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.features.items.test_history_exchange import (
    FLUID,
    offer_item,
    trade_until_handover,
    wait_for_item,
)
from tests.node.features.makers.test_makers import DAY_MS, NoticeRecorder, bottle, recall
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.ledger.audit import audit
from passby.ledger.audit_chain import Severity
from passby.ledger.duplicate_item_claims import are_rivals, claim_of, stands_against
from passby.ledger.entry_drafts import Draft
from passby.ledger.item_provenance import check, read_history
from passby.node.features.items.history_exchange import THING_PROTOCOL
from passby.node.features.items.inventory import OwnThing
from passby.node.features.items.standards.item_draft import ThingDraft
from passby.node.network.rpc import ask
from passby.protocol._item_purchases import PurchaseProof
from passby.protocol._private_trades import sign_link
from passby.protocol.entry_types import EntryType
from passby.protocol.item_event_payloads import Detail
from passby.protocol.item_events import ItemEventKind
from passby.protocol.limits import THING_HISTORY_MAX
from passby.protocol.trade import Trade


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def sell_new(seller: Household, buyer: Household, draft=None) -> tuple[Trade, OwnThing]:
    """Sell a new item with its history, and return the trade and the buyer's item."""
    (item,) = await seller.things.add([draft or ThingDraft(product=FLUID, amount=946)])
    trade = buyer.trade(
        await trade_until_handover(seller, buyer, await offer_item(seller, item), 946)
    )
    assert trade.propose.author != buyer.author
    return trade, await wait_for_item(buyer)


async def findings(auditor: Household, *entries: bytes) -> list[tuple[Severity, bytes | None]]:
    """Wait for the entries to sync, and return the audit's findings about item ownership."""
    reader = auditor.participant.chains.reader
    for entry in entries:
        await eventually(lambda entry=entry: reader.record(entry))
        handover = reader.record(entry).entry.body.refs[0]
        await eventually(lambda handover=handover: reader.record(handover))
        await eventually(
            lambda ref=handover: all(map(reader.record, reader.record(ref).entry.body.refs))
        )
    report = audit(reader, auditor.clock())
    return [
        (found.severity, found.author) for found in report.findings if "ownership" in found.text
    ]


async def test_a_private_buyer_gets_the_item_history_without_writing_to_their_public_chain(lane):
    ann, ben = await lane.start_connected("ann", "ben")
    head = ben.participant.chains.head_seq(ben.author)
    _, item = await sell_new(ann, ben)
    await ben.things.record_event(item, ItemEventKind.OPENED)
    assert (item.life.owners, item.life.product) == (2, FLUID)
    assert ben.participant.chains.head_seq(ben.author) == head
    assert await ben.things.reveals_purchase(item)


async def test_publishing_a_publicly_bought_items_history_needs_no_proof_or_privacy_warning(
    lane, public_trades
):
    ann, ben = await lane.start_connected("ann", "ben")
    (item,) = await ann.things.add([ThingDraft(product=FLUID, amount=946)])
    await trade_until_handover(ann, ben, await offer_item(ann, item), 946)
    item = await wait_for_item(ben)
    assert not await ben.things.reveals_purchase(item)
    entry = await ben.things.publish(item)
    assert ben.participant.chains.reader.record(entry).payload is None
    assert (await ben.things.history(entry)).startswith(b"passby thing 1\n")


@pytest.mark.slow
async def test_a_third_party_can_verify_an_items_ownership_across_two_private_sales(lane):
    ann, ben, cem, dot = await lane.start_connected("ann", "ben", "cem", "dot")
    _, item = await sell_new(ann, ben)
    await trade_until_handover(ben, cem, await offer_item(ben, item), 946)
    earlier = ben.things.get(item.id).published
    later = await cem.things.publish(await wait_for_item(cem))
    assert not await cem.things.reveals_purchase(await wait_for_item(cem))
    old, new = [await dot.participant.histories.get(entry, b"") for entry in (earlier, later)]
    assert [owner.thing.author for owner in new[1].owners] == [cem.author, ben.author, ann.author]
    assert are_rivals(claim_of(*new), claim_of(*old))
    assert stands_against(claim_of(*new), claim_of(*old))
    assert not stands_against(claim_of(*old), claim_of(*new))
    assert await findings(dot, earlier, later) == []


@pytest.mark.slow
@pytest.mark.parametrize("forgery", ["none", "own link", "copied"])
async def test_the_audit_detects_a_forged_or_copied_proof_of_a_private_purchase(lane, forgery):
    ann, ben, eve = await lane.start_connected("ann", "ben", "eve")
    trade, item = await sell_new(ann, ben)
    entries, payload = [], None
    if forgery == "own link":
        link = sign_link(eve.key, trade.propose.author, trade.propose.body.facts[0])
        payload = PurchaseProof(trade.id, eve.author, link, bytes(64)).as_payload()
    elif forgery == "copied":
        entries.append(await ben.things.publish(item))
        payload = ben.participant.chains.reader.record(entries[0]).payload
    claim = Draft(EntryType.THING, (item.life.origin,), (item.id, item.life.head, 946), payload)
    (record,) = await eve.participant.chains.append(lambda _at_ms: [claim])
    assert await findings(ann, *entries, record.entry.id) == [(Severity.PROVEN, eve.author)]


@pytest.mark.slow
async def test_the_buyers_other_device_can_publish_the_item_history_without_the_trade_key(lane):
    ann, ben = await lane.start_connected("ann", "ben")
    trade, item = await sell_new(ann, ben)
    phone = await lane.open("ben's phone", of=ben)
    await phone.join(ann, ben)
    await eventually(lambda: phone.participant.chains.head_seq(ben.author))
    assert phone.participant.chains.private_trades.key_of(trade.propose.author) is None
    stored = ben.things._store.whole(item.number)
    copy = await phone.things.keep(stored.steps, stored.shown, item.notes, stored.openings)
    assert await phone.things.reveals_purchase(copy)
    entry = await phone.things.publish(copy)
    _, checked = await ann.participant.histories.get(entry, phone.author)
    assert [owner.thing.author for owner in checked.owners] == [phone.author, ann.author]
    assert await findings(ann, entry) == []


@pytest.mark.slow
async def test_item_protocol_version_1_does_not_serve_histories_that_need_a_proof_of_purchase(lane):
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    _, item = await sell_new(ann, ben)
    plain, linked = ann.things.get(item.id).published, await ben.things.publish(item)

    async def fetch(server: Household, entry: bytes, hops: int = 0) -> bytes:
        request = bytes([33, hops]) + entry
        peer = server.network.peer_id
        return await ask(cem.network, peer, THING_PROTOCOL, request, THING_HISTORY_MAX)

    assert check(read_history(await fetch(ann, plain)))
    assert await fetch(ben, linked) == b""
    assert await fetch(ann, linked, hops=2) == b""
    assert await ann.participant.histories.get(linked, ben.author)
    assert await fetch(ann, linked) == b""


async def test_an_item_that_contains_a_privately_bought_item_is_flagged_as_revealing_the_purchase(
    lane,
):
    """The bought item is either merged into the other item or installed in it as a part."""
    ann, ben = await lane.start_connected("ann", "ben")
    _, item = await sell_new(ann, ben)
    tank, car, other = await ben.things.add([ThingDraft(product=FLUID, amount=5)] * 3)
    car = await ben.things.record_event(car, ItemEventKind.PART_IN, Detail(thing=item.id))
    tank = await ben.things.merge(tank, item)
    assert [await ben.things.reveals_purchase(one) for one in (tank, car, other)] == [
        True,
        True,
        False,
    ]


@pytest.mark.slow
async def test_the_history_of_a_merged_item_is_served_without_the_proof_of_its_private_purchase(
    lane,
):
    ann, ben = await lane.start_connected("ann", "ben")
    _, item = await sell_new(ann, ben)
    (more,) = await ben.things.add([ThingDraft(product=FLUID, amount=5)])
    mixed = await ben.things.merge(item, more)
    assert await ben.things.reveals_purchase(mixed)
    data = await ben.things.history(await ben.things.publish(mixed))
    assert data.startswith(b"passby thing 1\n")
    assert check(read_history(data)).life.amount == 951


@pytest.mark.slow
async def test_reusing_an_old_item_reference_does_not_reveal_that_the_item_was_bought_back(lane):
    ann, ben = await lane.start_connected("ann", "ben")
    _, item = await sell_new(ann, ben)
    await eventually(lambda: not ann.things.get(item.id).is_here)
    sold = ann.things.get(item.id)
    await trade_until_handover(ben, ann, await offer_item(ben, item), 946)
    await wait_for_item(ann)
    lot = await ann.list(thing=sold.published.hex(), amount=946)
    assert ann.participant.chains.reader.record(lot).entry.body.refs == ()
    assert not ann.things.get(item.id).published
    await ann.things.forget([sold])
    assert await ann.things.history(sold.published) is None


@pytest.mark.slow
async def test_a_recall_reaches_a_private_buyer_who_answers_under_a_pseudonym(lane):
    volt, ann, ben = await lane.start_connected("volt", "ann", "ben")
    draft = bottle(volt, batch="L7", unit=FLUID.unit)
    trade, item = await sell_new(ann, ben, ThingDraft(product=draft.product, amount=946))
    ears = NoticeRecorder(ben)
    notice = await volt.makers.notify(recall(batch="L7"), lane.clock() + DAY_MS)
    await eventually(lambda: ears.heard)
    assert ears.heard[0].is_makers_word
    await ben.makers.answers.give(notice, item.id, "Where can I return it?")
    await eventually(lambda: volt.makers.answers.got(notice.id))
    (answer,) = volt.makers.answers.got(notice.id).values()
    assert answer.name not in (ben.author, trade.propose.author, item.id)


@pytest.mark.slow
async def test_a_returned_item_is_listed_again_without_naming_its_buyer(lane):
    ann, ben = await lane.start_connected("ann", "ben")
    trade, item = await sell_new(ann, ben)
    code = ann.participant.trading.trade_service.return_code(ann.trade(trade.id), also_kept=True)
    await ben.participant.trading.trade_service.give_back(trade.id, code)
    await eventually(lambda: ann.things.get(item.id).life.owners == 2)
    returned = ann.things.get(item.id)
    assert not await ann.things.reveals_purchase(returned)
    data = await ann.things.history(await ann.things.publish(returned))
    assert check(read_history(data)).life.owners == 2
    assert data.startswith(b"passby thing 1\n")
    assert ben.author not in data


@pytest.mark.slow
async def test_lending_a_privately_bought_item_changes_neither_its_owner_nor_the_borrowers_chain(
    lane,
):
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    _, item = await sell_new(ann, ben)
    entry, head = await ben.things.publish(item), cem.participant.chains.head_seq(cem.author)
    lot = await ben.list(thing=entry.hex(), lent_s=86_400)
    trade = await trade_until_handover(ben, cem, lot, 946)
    _, checked = await cem.participant.histories.get(entry, ben.author)
    assert checked.life.owners == 2
    code = ben.participant.trading.trade_service.return_code(ben.trade(trade), also_kept=True)
    await cem.participant.trading.trade_service.give_back(trade, code)
    await eventually(lambda: ben.trade(trade).legs[0].returned)
    assert [(one.id, one.life.amount) for one in ben.things.every()] == [(item.id, 946)]
    assert list(cem.things.every()) == []
    assert cem.participant.chains.head_seq(cem.author) == head
