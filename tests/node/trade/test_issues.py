"""A buyer's complaint (an issue) leads to a discount, return or dispute, and adjusts the debt."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest
from tests.node.trade.two_traders import Pair, Trader, two_traders

from passby.node.api.trade_types import TradeJson
from passby.node.trade.issues import ISSUE_OPEN_FOR_S, ISSUE_WITHIN_S
from passby.protocol.direct_messages import IssueReport, IssueUpdate, MessageKind, MessageText
from passby.protocol.errors import ChangedError, RefusedError, UsageError


@pytest.fixture
async def pair() -> AsyncIterator[Pair]:
    async with two_traders() as traders:
        yield traders


async def _delivered(pair: Pair, minor: int = 4000, amount: int = 1) -> str:
    return await pair.hand_over(await pair.agreed(await pair.listed(minor, amount)))


async def _sees_issue(trader: Trader, trade: str, state: str, number: int = 1) -> TradeJson:
    return await trader.wait_for_trade(
        trade,
        lambda shown: (
            (issue := shown["issue"]) and (issue["state"], issue["number"]) == (state, number)
        ),
    )


@pytest.mark.slow
async def test_an_accepted_discount_reduces_the_payment(pair: Pair) -> None:
    anna, ben, __ = pair
    trade = await _delivered(pair)
    for minor in (None, 0, 4001):
        with pytest.raises(UsageError, match="discount"):
            await ben.step(trade, "issue", problem="damaged", remedy="discount", amount_minor=minor)
    with pytest.raises(RefusedError, match="Only the buyer"):
        await anna.step(trade, "issue", problem="damaged", remedy="return")
    await ben.step(trade, "issue", problem="damaged", remedy="discount", amount_minor=500)
    await ben.step(trade, "issue", problem="damaged", remedy="discount", amount_minor=1000)
    assert (await _sees_issue(anna, trade, "open", 2))["needs_reply"]
    assert ben.debts(trade) == [(4000, False, False)]
    with pytest.raises(ChangedError):
        await anna.step(trade, "accept-issue", report=1)
    await anna.step(trade, "accept-issue", report=2)
    assert not (await _sees_issue(ben, trade, "agreed", 2))["can_report_issue"]
    assert ben.debts(trade) == anna.debts(trade) == [(3000, True, False)]
    await anna.step(trade, "paid")
    assert (await ben.wait_for_state(trade, "SETTLED"))["legs"][0]["paid_minor"] == 3000
    assert ben.debts(trade) == ben.open_trades() == []


@pytest.mark.slow
async def test_a_discount_after_the_payment_becomes_a_refund(pair: Pair) -> None:
    anna, ben, __ = pair
    trade = await _delivered(pair)
    await ben.step(trade, "receive")
    await anna.step(trade, "paid")
    await anna.wait_for_state(trade, "SETTLED")
    await ben.step(trade, "issue", problem="not_as_described", remedy="discount", amount_minor=900)
    await _sees_issue(anna, trade, "open")
    assert anna.open_trades() == [trade]
    await anna.step(trade, "accept-issue")
    await _sees_issue(ben, trade, "agreed")
    assert ben.debts(trade) == anna.debts(trade) == [(900, True, True)]
    await anna.step(trade, "refund", amount_minor=900, text="Here you are")
    issue = (await ben.wait_for_trade(trade, lambda shown: not shown["debts"]))["issue"]
    assert issue is not None
    assert issue["words"].endswith(". €9 refunded.")
    assert anna.open_trades() == ben.open_trades() == []


@pytest.mark.slow
async def test_a_short_delivery_is_recorded_in_the_ledger_and_priced_pro_rata(pair: Pair) -> None:
    anna, ben, __ = pair
    trade = await _delivered(pair, 50, amount=6)
    with pytest.raises(UsageError, match="how much"):
        await ben.step(trade, "issue", problem="less", remedy="discount", amount=6)
    await ben.step(trade, "issue", problem="less", remedy="discount", amount=4)
    await anna.wait_for_state(trade, "DISPUTED")
    await _sees_issue(anna, trade, "open")
    await anna.step(trade, "accept-issue")
    await _sees_issue(ben, trade, "agreed")
    assert ben.debts(trade) == [(200, True, False)]
    await anna.step(trade, "paid")
    leg = (await ben.wait_for_state(trade, "SETTLED"))["legs"][0]
    assert (leg["handed_amount"], leg["received_amount"], leg["paid_minor"]) == (6, 4, 200)


@pytest.mark.slow
async def test_the_seller_owes_a_refund_once_paid_goods_are_returned_by_agreement(
    pair: Pair,
) -> None:
    anna, ben, __ = pair
    trade = await _delivered(pair)
    await anna.step(trade, "paid")
    await ben.step(trade, "issue", problem="damaged", remedy="return")
    assert (await _sees_issue(anna, trade, "open"))["return_code"] is None
    await anna.step(trade, "accept-issue")
    steps = (await _sees_issue(ben, trade, "agreed"))["your_turn"]
    assert [(step["step"], step["awaited"]) for step in steps] == [("return", True)]
    await pair.give_back(trade)
    assert anna.debts(trade) == ben.debts(trade) == [(4000, True, True)]
    await anna.step(trade, "refund", amount_minor=4000, text="Here you are")
    for trader in (anna, ben):
        issue = (await trader.wait_for_trade(trade, lambda shown: not shown["debts"]))["issue"]
        assert issue is not None
        assert issue["words"] == "€40 refunded."


@pytest.mark.slow
async def test_a_declined_issue_can_be_disputed_and_closes_after_a_period_of_inactivity(
    pair: Pair,
) -> None:
    anna, ben, street = pair
    trade = await _delivered(pair)
    await ben.step(trade, "issue", problem="damaged", remedy="return")
    with pytest.raises(RefusedError, match="once the seller has declined"):
        await ben.step(trade, "dispute")
    with pytest.raises(RefusedError, match="isn’t possible"):
        await ben.step(trade, "accept-issue")
    own_acceptance = IssueUpdate("accept", IssueReport(1, "damaged", "return", "EUR"))
    body = MessageText("Accepted", issue=own_acceptance)
    ben.node.messenger.send(anna.household.author, MessageKind.SAY, bytes.fromhex(trade), body)
    await anna.wait_for_trade(
        trade, lambda shown: any(line.get("event") == "Return accepted." for line in shown["talk"])
    )
    await _sees_issue(anna, trade, "open")
    await anna.step(trade, "decline-issue")
    await _sees_issue(ben, trade, "declined")
    assert ben.debts(trade) == [(4000, True, False)]
    await ben.step(trade, "dispute")
    assert (await _sees_issue(anna, trade, "disputed"))["status_note"] == "In dispute"
    assert anna.debts(trade) == [(4000, False, False)]
    street.clock.ahead_ms += (ISSUE_OPEN_FOR_S + 1) * 1000
    assert not (await _sees_issue(ben, trade, "closed"))["can_report_issue"]
    assert anna.debts(trade) == [(4000, True, False)]


async def _send_step(pair: Pair, trade: str, action: str, report: IssueReport) -> TradeJson:
    """Send an issue update from the buyer, bypassing the API's checks. Return the seller's view."""
    await pair.ben.send(pair.anna, trade, MessageText(action, issue=IssueUpdate(action, report)))
    return pair.anna.trades.trade(trade)


@pytest.mark.slow
async def test_issue_reports_that_contradict_the_trades_terms_are_ignored(pair: Pair) -> None:
    trade = await pair.hand_over(await pair.agreed(await pair.listed(4000, lent_s=86_400)))
    for report in (
        IssueReport(1, "damaged", "discount", "JPY", 500),
        IssueReport(1, "less", "discount", "EUR", 500, received=7),
        IssueReport(1, "damaged", "return", "EUR"),
    ):
        assert (await _send_step(pair, trade, "report", report))["issue"] is None
    await pair.give_back(trade)
    assert pair.anna.debts(trade) == [(4000, True, False)]


@pytest.mark.slow
async def test_an_issue_reported_after_the_deadline_does_not_put_the_payment_on_hold(
    pair: Pair,
) -> None:
    trade = await _delivered(pair)
    pair.street.clock.ahead_ms += (ISSUE_WITHIN_S + 3600) * 1000
    await _send_step(pair, trade, "report", IssueReport(1, "damaged", "return", "EUR"))
    assert pair.anna.debts(trade) == [(4000, True, False)]


@pytest.mark.slow
async def test_a_dispute_before_the_seller_responds_is_ignored_and_does_not_extend_the_payment_hold(
    pair: Pair,
) -> None:
    trade, report = await _delivered(pair), IssueReport(1, "damaged", "return", "EUR")
    await _send_step(pair, trade, "report", report)
    issue = (await _send_step(pair, trade, "dispute", report))["issue"]
    assert issue is not None
    assert issue["steps"] == ["accept-issue", "decline-issue"]
    pair.street.clock.ahead_ms += (ISSUE_OPEN_FOR_S + 1) * 1000
    await _send_step(pair, trade, "dispute", report)
    assert pair.anna.debts(trade) == [(4000, True, False)]


@pytest.mark.slow
@pytest.mark.parametrize("discount_minor", [1000, 4000, None])
async def test_a_payment_that_the_seller_had_not_confirmed_is_refunded_too(
    pair: Pair, discount_minor: int | None
) -> None:
    anna, ben, __ = pair
    trade = await _delivered(pair)
    await ben.step(trade, "pay")
    remedy = "discount" if discount_minor else "return"
    await ben.step(trade, "issue", problem="damaged", remedy=remedy, amount_minor=discount_minor)
    await _sees_issue(anna, trade, "open")
    await anna.wait_for_trade(trade, lambda shown: len(shown["talk"]) == 2)
    await anna.step(trade, "accept-issue")
    await _sees_issue(ben, trade, "agreed")
    if remedy == "return":
        await pair.give_back(trade)
    shown = anna.trades.trade(trade)
    assert shown["issue"] is not None
    assert (shown["issue"]["unconfirmed_minor"], shown["needs_reply"]) == (4000, True)
    if remedy == "return":  # the ledger accepts no receipt after the return
        await anna.step(trade, "putback")
        assert anna.open_trades() == [trade]
        await anna.step(trade, "refund", amount_minor=4000, text="Here you are")
        assert anna.open_trades() == []
        return
    await anna.step(trade, "paid", amount_minor=4000)
    await ben.wait_for_trade(trade, lambda shown: shown["legs"][0]["paid"])
    assert ben.debts(trade) == anna.debts(trade) == [(discount_minor, True, True)]
