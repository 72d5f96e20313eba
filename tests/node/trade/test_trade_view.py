"""The rules of the trade model that do not depend on how events are delivered."""

import re
from itertools import permutations
from pathlib import Path
from typing import get_args

import pytest
from tests.node.trade.two_traders import two_traders

from passby.node.api.trade_types import StepName
from passby.node.api.trades import StepBody, TradesApi
from passby.node.parsing import csv_escaping, prices
from passby.node.parsing.display_formatting import money_with_sign
from passby.node.trade._model.agreement import refund_totals, refunds_in
from passby.node.trade._model.facts import LocalFacts
from passby.node.trade._model.steps import STEPS
from passby.node.trade._model.view import view_of
from passby.protocol._trade_events import NewPrice, Refund, TradeEvent, to_message
from passby.protocol.direct_messages import MessageText
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.trade import TradeState


@pytest.fixture
async def pair():
    async with two_traders() as traders:
        yield traders


def test_the_api_documents_every_step_and_parameter():
    assert list(get_args(StepName)) == list(STEPS)
    for name, rule in STEPS.items():
        assert f"`{name}`" in TradesApi.step.__doc__
        assert set(rule.required) <= set(rule.parameters) <= set(StepBody.__struct_fields__)


def test_ui_and_api_code_does_not_refer_to_raw_trade_states():
    root = Path(__file__).parents[3] / "node"
    names = re.compile(rf"TradeState|OPEN_STATES|\"({'|'.join(TradeState)})\"")
    folders = ("api", "cli", "web", "nlu", "notifications", "features/finances")
    files = [
        path
        for folder in folders
        for path in (root / folder).rglob("*")
        if path.suffix in (".py", ".html")
    ]
    # The `seen` snapshot sends the state back to the node.
    assert [path.name for path in files if names.search(path.read_text("utf-8"))] == [
        "terms_snapshot.py"
    ]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("named", "price"),
    [
        ([("buyer", 1, 30, "suggest")], 40),
        ([("buyer", 1, 30, "lower")], 40),
        (
            [
                ("buyer", 1, 350, "suggest"),
                ("buyer", 2, 35, "suggest"),
                ("seller", 1, 350, "accept"),
            ],
            40,
        ),
        ([("buyer", 1, 30, "suggest"), ("buyer", 1, 30, "accept")], 40),
        ([("seller", 1, 50, "lower")], 40),
        ([("seller", 1, 35, "lower"), ("buyer", 1, 30, "suggest")], 35),
        ([("seller", 1, 50, "suggest"), ("buyer", 1, 50, "accept")], 50),
        ([("buyer", 1, 30, "suggest"), ("buyer", 2, 40, "keep"), ("seller", 1, 30, "accept")], 30),
        (
            [("seller", 1, 50, "suggest"), ("seller", 2, 20, "lower"), ("buyer", 1, 50, "accept")],
            20,
        ),
    ],
)
async def test_the_agreed_price_does_not_depend_on_the_order_or_timestamps_of_price_events(
    pair, named, price
):
    trade = pair.anna.household.trade(bytes.fromhex(await pair.agreed(await pair.listed(40))))
    facts, parties = (
        pair.anna.node.trading.agreements.facts(trade),
        {"buyer": trade.taker, "seller": trade.party(1)},
    )
    for order in permutations(named):
        events = [
            TradeEvent(at_ms, b"", parties[who], NewPrice(number, minor, "EUR", action, 40))
            for at_ms, (who, number, minor, action) in enumerate(order)
        ]
        view = view_of(facts, events, LocalFacts(trade.taker))
        assert [debt.minor for debt in view.agreement.debts] == [price]


@pytest.mark.slow
@pytest.mark.parametrize("minor", [0, 3000, 5000])
async def test_the_payment_receipt_records_a_price_that_was_renegotiated_before_the_handover(
    pair, minor
):
    anna, ben, _ = pair
    trade = await pair.agreed(await pair.listed(4000))
    await ben.step(trade, "price", amount_minor=minor)
    await anna.wait_for_trade(trade, lambda shown: shown["needs_reply"])
    await anna.step(trade, "price", amount_minor=minor)
    await pair.hand_over(trade)
    if minor:
        await anna.step(trade, "paid")
    (leg,) = (await ben.wait_for_trade(trade, lambda shown: shown["legs"][0]["paid"]))["legs"]
    assert (leg["total_minor"], leg["paid_minor"]) == (4000, minor)
    with pytest.raises(RefusedError, match="no longer"):
        await ben.step(trade, "price", amount_minor=100)


@pytest.mark.slow
async def test_a_refund_by_the_buyer_or_with_an_invalid_amount_is_refused(pair):
    anna, ben, _ = pair
    trade = await pair.hand_over(await pair.agreed(await pair.listed(4000)))
    await anna.step(trade, "paid")
    with pytest.raises(RefusedError, match="haven't received"):
        await ben.step(trade, "refund", amount_minor=100)
    for minor in (None, -1, 4001):
        with pytest.raises(UsageError):
            await anna.step(trade, "refund", amount_minor=minor)


def test_negative_amounts_of_money_are_formatted_correctly():
    assert prices.show_money(-1050, "EUR") == "-10.50 EUR"
    assert csv_escaping.decimal(-1050, "EUR") == "-10.50"
    assert money_with_sign(-1050, "EUR") == "-€10.50"


@pytest.mark.slow
async def test_a_later_price_reduction_message_cannot_undo_a_larger_agreed_discount(pair):
    anna, ben, _ = pair
    trade = await pair.hand_over(await pair.agreed(await pair.listed(4000)))
    await ben.step(trade, "issue", problem="damaged", remedy="discount", amount_minor=3000)
    await anna.wait_for_trade(trade, lambda shown: shown["issue"])
    await anna.step(trade, "accept-issue")
    await anna.send(ben, trade, to_message(NewPrice(1, 2999, "EUR", "lower"), "Lower"))
    assert ben.debts(trade) == []


@pytest.mark.slow
async def test_the_seller_is_prompted_to_refund_a_payment_sent_concurrently_with_a_price_cut(pair):
    anna, ben, _ = pair
    trade = await pair.agreed(await pair.listed(4000))
    await anna.step(trade, "price", amount_minor=0)
    await ben.send(anna, trade, MessageText("Paid", paid_minor=4000))
    await pair.hand_over(trade)
    for step in ("paid", "refund"):
        (prompt,) = anna.trades.trade(trade)["view"]["prompts"]
        assert (prompt["step"], prompt["value"]) == (step, 4000)
        await anna.step(trade, step, amount_minor=4000)
    assert anna.debts(trade) == []


def test_the_refund_total_ignores_duplicate_events_and_their_order():
    for order in permutations([Refund(1000, 1000), Refund(1500, 500), Refund(1500, 500)]):
        events = [TradeEvent(at_ms, b"", b"seller", body) for at_ms, body in enumerate(order)]
        assert refund_totals(refunds_in(events)) == {b"seller": 1500}
