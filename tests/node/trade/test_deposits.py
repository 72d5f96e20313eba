"""A deposit binds only a borrower who was shown it, and is tracked until it is paid back."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
from tests.node.networks import eventually
from tests.node.trade.two_traders import Pair, Trader, two_traders

from passby.node.features.finances.totals import TotalsApi
from passby.node.messages import message_filter, message_store
from passby.node.storage.trade_queries import offer_of
from passby.protocol.direct_messages import DepositUpdate, MessageKind, MessageText, Status, compose
from passby.protocol.errors import ChangedError, RefusedError, UsageError
from passby.protocol.keys import SigningKey


@pytest.fixture
async def pair() -> AsyncIterator[Pair]:
    async with two_traders() as traders:
        yield traders


async def _sees_deposit(trader: Trader, trade: str, state: str, *, confirmed: bool) -> list[str]:
    """Wait for a state of the deposit, and return the steps that `trader` can take."""
    shown = await trader.wait_for_trade(
        trade,
        lambda shown: (
            [(deposit["state"], deposit["confirmed"]) for deposit in shown["deposits"]]
            == [(state, confirmed)]
        ),
    )
    return shown["deposits"][0]["steps"]


@pytest.mark.slow
async def test_a_deposit_is_tracked_from_the_request_until_it_is_paid_back(pair: Pair) -> None:
    anna, ben, __ = pair
    lot = await pair.listed(0, lent_s=86_400, deposit_minor=2000)
    trade = await pair.agreed(lot, seen=[{"deposit_minor": 2000}])
    assert anna.trades.trade(trade)["legs"][0]["deposit_minor"] == 2000
    assert not ben.trades.trade(trade)["can_mark_collected"]
    with pytest.raises(RefusedError, match="after the item is returned"):
        await anna.step(trade, "deposit-returned")
    await ben.step(trade, "deposit-paid")
    assert await _sees_deposit(anna, trade, "paid", confirmed=False) == ["deposit-paid"]
    await anna.step(trade, "deposit-paid")
    assert await _sees_deposit(ben, trade, "paid", confirmed=True) == []
    await pair.give_back(await pair.hand_over(trade))
    await anna.step(trade, "putback")
    for trader in (anna, ben):
        assert await _sees_deposit(trader, trade, "to_return", confirmed=True)
        assert trader.open_trades() == [trade]
    await anna.step(trade, "deposit-returned")
    assert await _sees_deposit(ben, trade, "returned", confirmed=False) == ["deposit-returned"]
    await ben.step(trade, "deposit-returned")
    assert await _sees_deposit(anna, trade, "returned", confirmed=True) == []
    assert anna.open_trades() == ben.open_trades() == []


@pytest.mark.slow
async def test_a_paid_deposit_is_due_for_refund_once_a_rescheduled_pickup_is_missed(
    pair: Pair,
) -> None:
    anna, ben, lane = pair
    day_ms, totals = 86_400_000, TotalsApi(anna.node)
    lot = await pair.listed(0, lent_s=86_400, deposit_minor=2000)
    trade = await pair.agreed(
        lot, seen=[{"deposit_minor": 2000}], handover_until_ms=lane.clock() + day_ms
    )
    await anna.step(trade, "deposit-paid")
    state, until_ms = (
        anna.node.trading.trade_service.trade(bytes.fromhex(trade)),
        lane.clock() + 60 * day_ms,
    )
    for trader in (anna, ben):
        trader.node.trading.rescheduler.ask(state, until_ms, "Later?")
    await eventually(lambda: anna.node.trading.rescheduler.agreed_until_ms(state) == until_ms)
    lane.pass_time(59 * day_ms)
    assert (await totals.owed())["debts"] == []
    lane.pass_time(day_ms + 1000)
    assert [debt["minor"] for debt in (await totals.owed())["debts"]] == [2000]


async def test_a_request_fails_if_a_lower_deposit_was_shown(pair: Pair) -> None:
    lot = await pair.listed(500, lent_s=86_400, deposit_minor=2000)
    unshown: list[list[dict[str, Any]]] = [
        [{"deposit_minor": None}],
        [{"deposit_minor": 1999}],
    ]
    for seen in unshown:
        with pytest.raises(ChangedError, match=r"deposit of 20\.00 EUR") as error:
            await pair.ben.propose(lot, seen=seen)
        assert error.value.now[0]["deposit_minor"] == 2000
    assert pair.ben.open_trades() == []


@pytest.mark.slow
async def test_a_client_unaware_of_deposits_requests_the_loan_without_one(pair: Pair) -> None:
    lot = await pair.listed(500, amount=3, lent_s=86_400, deposit_minor=2000)
    for seen in ([], [{"total_minor": 500}], [{"text": "Deposit: 20.00 EUR"}]):
        trade = await pair.ben.propose(lot, amount=1, seen=seen)
        assert await _sees_deposit(pair.ben, trade, "not_agreed", confirmed=False) == []
    with pytest.raises(ChangedError, match=r"Deposit: 20\.00 EUR"):  # a stale page
        await pair.ben.propose(lot, amount=1, seen=[{"text": None}])


async def test_edits_keep_the_deposit_in_the_listing_description_up_to_date_for_older_nodes(
    pair: Pair,
) -> None:
    node = pair.anna.node
    lot = await pair.listed(500, lent_s=86_400, deposit_minor=2000, text="With case")
    yen = {"minor": 500, "per_amount": 1, "currency": "JPY"}
    with pytest.raises(UsageError, match="same currency"):
        await node.own_offers.change(lot, {"price": yen})
    edits: list[tuple[dict[str, Any], str]] = [
        ({"name": "Stool"}, "With case Deposit: 20.00 EUR"),
        ({"deposit_minor": 2550}, "With case Deposit: 25.50 EUR"),
        ({"text": None}, "Deposit: 25.50 EUR"),
        ({"text": "Blue", "deposit_minor": 0}, "Blue"),
        ({"price": yen, "deposit_minor": 900}, "Blue Deposit: 900 JPY"),
        ({"lent_s": None}, "Blue"),
    ]
    for changes, text in edits:
        record = node.chains.reader.record(await node.own_offers.change(lot, changes))
        assert record is not None
        assert offer_of(record).text == text


@pytest.mark.slow
async def test_a_deposit_payment_reported_by_only_one_party_stays_unconfirmed(pair: Pair) -> None:
    anna, ben, __ = pair
    lot = await pair.listed(0, lent_s=86_400, deposit_minor=2000)
    trade = await pair.hand_over(await pair.agreed(lot, seen=[{"deposit_minor": 2000}]))
    await ben.send(anna, trade, MessageText("Paid", deposit=DepositUpdate(1, "paid", 1, "EUR")))
    assert anna.trades.trade(trade)["deposits"][0]["state"] == "due"
    await ben.step(trade, "deposit-paid")
    await _sees_deposit(anna, trade, "paid", confirmed=False)
    await pair.give_back(trade)
    assert "If you received it" in anna.trades.trade(trade)["deposits"][0]["words"]
    await anna.step(trade, "deposit-returned")
    await _sees_deposit(ben, trade, "returned", confirmed=False)
    assert (ben.open_trades(), ben.trades.trade(trade)["needs_reply"]) == ([trade], True)


@pytest.mark.slow
async def test_a_lenders_claim_to_have_refunded_the_deposit_is_ignored_during_the_loan(
    pair: Pair,
) -> None:
    anna, ben, __ = pair
    lot = await pair.listed(0, lent_s=86_400, deposit_minor=2000)
    trade = await pair.hand_over(await pair.agreed(lot, seen=[{"deposit_minor": 2000}]))
    await anna.step(trade, "deposit-paid")
    await _sees_deposit(ben, trade, "paid", confirmed=True)
    early = MessageText("Paid back", deposit=DepositUpdate(1, "returned", 2000, "EUR"))
    await anna.send(ben, trade, early)
    assert ben.trades.trade(trade)["deposits"][0]["state"] == "paid"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("module", "limit"), [(message_store, "TALK_HELD_MAX"), (message_filter, "TALK_STRANGERS_MAX")]
)
async def test_a_deposit_is_still_tracked_after_old_chat_messages_are_evicted(
    pair: Pair, monkeypatch: pytest.MonkeyPatch, module: object, limit: str
) -> None:
    anna, ben, __ = pair
    lot = await pair.listed(0, amount=2, lent_s=86_400, deposit_minor=2000)
    trade = await pair.agreed(lot, amount=1, seen=[{"deposit_minor": 2000}])
    await ben.step(trade, "deposit-paid")
    await pair.give_back(await pair.hand_over(trade))
    await anna.step(trade, "putback")
    await _sees_deposit(anna, trade, "to_return", confirmed=False)
    monkeypatch.setattr(module, limit, 4)
    for number in range(4):
        await ben.send(anna, trade, MessageText(f"Chat {number}"))
    to, stranger = anna.household.author, SigningKey(b"s" * 32)
    question = compose(
        stranger, to, ben.node.clock(), bytes(16), MessageKind.SAY, lot, MessageText("Hello")
    )
    assert anna.node.messenger._accept_message(question) is Status.TAKEN
    shown = anna.trades.trade(trade)
    assert "Chat 0" not in [message["text"] for message in shown["talk"]]
    assert shown["deposits"][0]["state"] == "to_return"


@pytest.mark.slow
async def test_a_loan_at_a_negotiated_price_requires_the_borrower_to_confirm_the_deposit(
    pair: Pair,
) -> None:
    anna, ben, __ = pair
    lot = await pair.listed(500, lent_s=86_400, deposit_minor=2000)
    await ben.offers.make(300, lot=lot.hex())
    await anna.offers.accept((await anna.wait_for_price_offer("pending", 300))["id"])
    offer = await ben.wait_for_price_offer("accepted", 300)
    with pytest.raises(ChangedError, match="deposit"):
        await ben.offers.accept(offer["id"])
    trade = (await ben.offers.accept(offer["id"], offer["deposit_minor"]))["trade"] or ""
    assert (await anna.wait_for_state(trade, "CONFIRMED"))["legs"][0]["deposit_minor"] == 2000


@pytest.mark.slow
async def test_a_loan_request_that_omits_the_deposit_needs_manual_acceptance_and_has_no_deposit(
    pair: Pair,
) -> None:
    anna, ben, __ = pair
    anna.node.trading.trade_service.on_asked(lambda _trade: True)
    lot = await pair.listed(0, amount=2, lent_s=86_400, deposit_minor=2000)
    trade = (
        await ben.node.trading.trade_service.propose(lot, 1)
    ).id.hex()  # the payload of an older node
    await anna.household.vouch(ben.household)
    await anna.wait_for_state(
        await ben.propose(lot, amount=1, seen=[{"deposit_minor": 2000}]), "CONFIRMED"
    )
    assert await _sees_deposit(anna, trade, "not_agreed", confirmed=False) == []
    assert anna.trades.trade(trade)["state"] == "PROPOSED"
    assert (await anna.step(trade, "accept"))["legs"][0]["deposit_minor"] is None
    with pytest.raises(RefusedError, match="No deposit"):
        await anna.step(trade, "deposit-paid")


async def test_only_a_loan_has_a_deposit(pair: Pair) -> None:
    with pytest.raises(UsageError, match="lend"):
        await pair.listed(500, deposit_minor=2000)
