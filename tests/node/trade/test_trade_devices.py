"""All devices of both parties agree on a trade's sums and dates, even if never online together."""

from datetime import UTC

import pytest
import trio
from tests.node.strangers import (
    HOUR_MS,
    accepted_trade,
    notification_texts,
    online_session,
    publish,
    requested_trade,
    simulated_test,
)
from tests.node.trade import random_devices
from tests.node.trade.devices import (
    CHAIR,
    another_device,
    back_up,
    booked_payments,
    handed_over_trade,
    linked_device,
    restore,
    revoke,
    sync_in_turns,
    take_step,
    trade_json,
    trades_api,
)

from passby.node.lab.simulate._strangers.world import DAY_S, Setup
from passby.node.market.listing import close
from passby.node.messages._copy_outbox import CopyOutbox
from passby.node.network.blocklist import Block
from passby.node.web.trade_view import trade_view
from passby.protocol.errors import LocalError, RefusedError


def sums(device, trade):
    return [minor for _at_ms, minor in booked_payments(device, trade)]


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("seed", [2, 3, 16, 19, 104])
def test_all_devices_agree_after_random_steps(seed):
    assert random_devices.run(seed)["events"] > 0


@pytest.mark.long
@pytest.mark.slow
@simulated_test
async def test_a_discount_agreed_on_secondary_devices_reaches_both_parties_main_devices(
    world, ann, ben
):
    trade = await handed_over_trade(ann, ben)
    anns_phone, bens_phone = await linked_device(world, ann), await linked_device(world, ben)
    await sync_in_turns(anns_phone, rounds=1)
    async with online_session(bens_phone):
        await take_step(
            bens_phone, trade, "issue", problem="damaged", remedy="discount", amount_minor=1000
        )
    async with online_session(anns_phone):
        assert "Discount of €10 requested" in " ".join(notification_texts(anns_phone))
        await take_step(anns_phone, trade, "accept-issue")
    for device in (bens_phone, ben, ann):
        async with online_session(device):
            assert [debt["minor"] for debt in trade_json(device, trade)["debts"]] == [3000]


@pytest.mark.slow
@simulated_test
async def test_a_second_device_gets_the_address_and_the_cancellation(world, ann, ben):
    phone = another_device(world, ben)
    await sync_in_turns(phone, rounds=1)
    trade = await accepted_trade(ann, ben, **CHAIR)
    await sync_in_turns(ben, phone, rounds=1)
    assert [message["text"] for message in trade_json(phone, trade)["talk"]] == [ann.address]
    async with online_session(ann):
        await take_step(ann, trade, "cancel", reason="No time")
    async with online_session(phone):
        assert trade_json(phone, trade)["view"]["notes"] == ["Reason from Ann: No time"]
        assert "Ann cancelled the pickup of “Chair”." in notification_texts(phone)


@pytest.mark.long
@pytest.mark.slow
@simulated_test
async def test_refunds_on_two_devices_add_up_and_keep_their_dates(world, ann, ben):
    trade, phone = await handed_over_trade(ann, ben, is_paid=True), await linked_device(world, ann)
    for device, minor in ((ann, 1000), (phone, 500)):
        async with online_session(device):
            await take_step(device, trade, "refund", amount_minor=minor)
    await sync_in_turns(ann, phone, ben)
    assert sums(ben, trade) == [4000, -1000, -500]
    assert (
        booked_payments(ann, trade) == booked_payments(phone, trade) == booked_payments(ben, trade)
    )
    assert [
        round((at_ms - booked_payments(ben, trade)[0][0]) / HOUR_MS)
        for at_ms, _ in booked_payments(ben, trade)
    ] == [0, 2, 3]


@pytest.mark.long
@pytest.mark.slow
@simulated_test
async def test_a_refund_still_reaches_the_buyer_after_its_original_message_has_expired(
    world, ann, ben
):
    trade = await handed_over_trade(ann, ben, is_paid=True)
    async with online_session(ann):
        await take_step(ann, trade, "refund", amount_minor=1000)
    await trio.sleep(35 * DAY_S)
    await sync_in_turns(ann, ben, rounds=3)
    assert sums(ben, trade) == [4000, -1000]
    assert any("refunded €10" in text for text in notification_texts(ben))
    assert trade_json(ann, trade)["talk"][-1]["state"] == "sent"


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize("has_new_keys", [False, True])
@simulated_test
async def test_a_refund_record_missing_from_a_restored_backup_is_recovered_from_the_buyer(
    world, ann, ben, has_new_keys
):
    trade = await handed_over_trade(ann, ben, is_paid=True)
    backup = back_up(ann)
    async with online_session(ann):
        await take_step(ann, trade, "refund", amount_minor=1000)
    await sync_in_turns(ben, ann, rounds=1)
    restored = another_device(world, ann) if has_new_keys else ann
    restore(restored, backup)
    await sync_in_turns(restored, ben)
    assert sums(restored, trade) == [4000, -1000]


@pytest.mark.slow
@simulated_test
async def test_a_replacement_device_can_rate_an_earlier_trade_but_only_once(world, ann, ben):
    trade, new = await handed_over_trade(ann, ben, is_paid=True), another_device(world, ann)
    async with online_session(new):
        await revoke(ann, new)
        await take_step(new, trade, "rate", stars=4)
        with pytest.raises(RefusedError, match="already rated"):
            await take_step(new, trade, "rate", stars=1)
    async with online_session(ben):
        assert [rating["stars"] for rating in trade_json(ben, trade)["ratings"]] == [4]


@pytest.mark.slow
@simulated_test
async def test_blocking_and_unblocking_reach_the_other_device(world, ann, ben):
    await requested_trade(ann, ben)
    phone = await linked_device(world, ann)
    async with online_session(phone) as node:
        assert len(trades_api(phone).trades("open")["trades"]) == 1
        block = Block("person", ben.root.public.hex(), node.clock())
        node.blocked_authors.blocked.add(block)
        async with online_session(ann, 0) as laptop:
            assert trades_api(ann).trades()["trades"] == []
            laptop.blocked_authors.blocked.remove(block)
        assert not node.blocked_authors.has(ben.key.public)


@pytest.mark.slow
@simulated_test
async def test_trade_events_are_not_copied_between_devices_if_each_party_has_only_one(
    world, ann, ben
):
    batches = []
    world.on_start(lambda user: user.node.part(CopyOutbox).messages.on_changed(batches.append))
    trade = await handed_over_trade(ann, ben, is_paid=True)
    async with online_session(ann):
        await take_step(ann, trade, "refund", amount_minor=1000)
    await sync_in_turns(ben, ann)
    assert (sums(ben, trade), batches) == ([4000, -1000], [])


@pytest.mark.slow
@simulated_test
async def test_removing_a_listing_declines_its_requests_but_editing_does_not(world, ann, ben):
    trade = await requested_trade(ann, ben, **CHAIR)
    async with online_session(ann) as node:
        lot = bytes.fromhex(trade_json(ann, trade)["legs"][0]["lot"])
        edited = await node.own_offers.change(lot, {"text": "Oak"})
        await trio.sleep(120)
        assert trade_json(ann, trade)["view"]["status"] == "requested"
        await close(node.chains, node.chains.reader.record(edited))
    async with online_session(ben):
        view = trade_json(ben, trade)["view"]
        assert (view["status"], view["availability"]) == ("declined", "removed")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("is_rescheduled", "label", "turn"),
    [(False, "Not picked up", None), (True, "Awaiting pickup", "words")],
)
@simulated_test
async def test_a_trade_past_its_pickup_time_shows_as_not_picked_up_unless_rescheduled(
    world, ann, ben, is_rescheduled, label, turn
):
    trade = await accepted_trade(ann, ben, pickup_h=6, **CHAIR)
    until_ms = ann.node.clock() + 48 * HOUR_MS
    for device in (ben, ann):
        async with online_session(device):
            if is_rescheduled:
                await take_step(device, trade, "later", until_ms=until_ms)
    await sync_in_turns(ann, ben, rounds=3)
    page = trade_view(trade_json(ben, trade), ben.node.clock(), UTC)
    assert (page.status, page.turn and page.turn.kind) == (label, turn)
    assert ("“Chair” wasn’t picked up in time." in notification_texts(ben)) != is_rescheduled


@pytest.mark.parametrize("setup", [Setup.INTERMITTENT])
@simulated_test
async def test_a_listing_that_expired_during_an_absence_is_reported_once(world, ann, ben, setup):
    async with online_session(ann) as node:
        await publish(node, **CHAIR, until_ms=node.clock() + 10 * 24 * HOUR_MS)
    await trio.sleep(35 * DAY_S)
    await sync_in_turns(ann)
    assert notification_texts(ann) == ["Your listing “Chair” has expired."]


@pytest.mark.slow
@simulated_test
async def test_a_trade_step_is_shown_as_saved_while_the_device_that_must_sign_it_is_offline(
    world, ann, ben
):
    trade, phone = await handed_over_trade(ann, ben), another_device(world, ann)
    async with online_session(phone):
        with pytest.raises(LocalError, match="once that device is online"):
            await take_step(phone, trade, "paid")
        assert "Your last step is saved" in trade_json(phone, trade)["view"]["notes"][0]
    await sync_in_turns(ann, phone, rounds=1)
    assert trade_json(phone, trade)["view"]["notes"] == []
