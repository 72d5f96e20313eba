"""The mail quota that a mailbox node gives a seller when it cannot identify the private buyer."""

from __future__ import annotations

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import street
from tests.node.sync.test_trade_chains import STATES, advance, propose
from tests.node.trade.test_trade_service_after_acceptance import lent_trade, return_loan

from passby.node.features.mailbox._admission import Admission
from passby.node.features.mailbox._mail_store import MailStore
from passby.node.features.mailbox._quota import MailClass
from passby.node.sync._trade_chains import TradeChains
from passby.protocol.mailbox_requests import MailPut, MailStatus
from passby.protocol.trade import TradeState

pytestmark = pytest.mark.slow


@pytest.fixture
async def lane(monkeypatch):
    monkeypatch.setattr("passby.node.features.mailbox._admission._SYNC_WAIT_S", 0)
    async with street(MemoryNetworkFactory()) as opened:
        yield opened


async def capacity(holder, sender, recipient) -> tuple[MailClass, int]:
    """Return the quota class of the sender's mail, and how many messages an empty store takes."""
    store, held = MailStore(None, holder.clock), 0
    for number in range(40):
        put = MailPut(owner=recipient.author, sealed=bytes([number]) * 64, author=sender.author)
        deposit = await holder.participant.part(Admission).classify(put)
        held += (await store.add(deposit, "peer"))[0] is MailStatus.HELD
    store.close()
    return deposit.mail_class, held


async def test_a_seller_has_a_larger_mail_quota_from_accepting_a_trade_until_it_is_settled(lane):
    ann, ben, holder = await lane.start_connected("ann", "ben", "holder")
    trade = await propose(ben, ann)
    await holder.wait_for_trade(trade.id, TradeState.PROPOSED)
    await eventually(lambda: holder.participant.part(TradeChains).chains_of(ann.author))
    assert await capacity(holder, ann, ben) == (MailClass.REQUEST, 8)
    for state in STATES:
        await advance(ben, ann, trade.id, state)
        await holder.wait_for_trade(trade.id, state)
        expected = (MailClass.STRANGER, 8) if state is STATES[-1] else (MailClass.REQUEST, 32)
        assert await capacity(holder, ann, ben) == expected


@pytest.mark.parametrize("mail_class", [MailClass.REQUEST, MailClass.KNOWN])
async def test_a_lender_keeps_the_larger_mail_quota_until_the_item_is_returned(
    lane, request, mail_class
):
    if mail_class is MailClass.KNOWN:
        request.getfixturevalue("public_trades")
    ann, ben, holder = await lane.start_connected("ann", "ben", "holder")
    trade = await lent_trade(ann, ben)
    await holder.wait_for_trade(trade, TradeState.SETTLED)
    lane.pass_time(20 * 24 * 3_600_000, ann, ben, holder)
    assert await capacity(holder, ann, ben) == (mail_class, 32)
    await return_loan(ann, ben, trade)
    await holder.wait_for_trade(trade, TradeState.RETURNED)
    assert await capacity(holder, ann, ben) == (MailClass.STRANGER, 8)
