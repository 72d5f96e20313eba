"""Overdue loans, no-shows and short deliveries are shown to both parties and can be resolved."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
from tests.node.delivery import Delivery
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.ledger.audit import audit
from passby.node.api.lots import LotsApi, LotsJson
from passby.node.api.people import PeopleApi
from passby.node.api.trade_json import awaits_person, shown_trade
from passby.node.api.trade_text import late_loans
from passby.node.cli.framework import Session
from passby.node.cli.render_trades import trade_row
from passby.node.cli.trade_state_text import counted_marks, late_facts
from passby.node.cli.trades import tell
from passby.protocol.errors import RefusedError
from passby.protocol.trade import TradeState

HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS
FREE = {"minor": 0, "per_amount": 1, "currency": "EUR"}
LADDER: dict[str, Any] = {
    "name": "Ladder",
    "category": "tools/ladder",
    "unit": "H87",
    "amount": 1,
    "price": FREE,
    "lent_s": 2 * 24 * 3600,
}
EGGS: dict[str, Any] = {
    "name": "Eggs",
    "category": "food/eggs",
    "unit": "H87",
    "amount": 12,
    "price": FREE,
}


@pytest.fixture
async def lane() -> AsyncIterator[Street]:
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def agreed(lister: Household, taker: Household, lot: bytes) -> bytes:
    await eventually(lambda: taker.has_lot(lot))
    trade = (await taker.participant.trading.trade_service.propose(lot, None)).id
    await lister.wait_for_trade(trade, TradeState.PROPOSED)
    await lister.participant.trading.trade_service.accept(trade)
    for household in (lister, taker):
        await household.wait_for_trade(trade, TradeState.CONFIRMED)
    return trade


async def handed_over_trade(lister: Household, taker: Household, **what: Any) -> bytes:
    trade = await agreed(lister, taker, await lister.list(**what))
    await lister.participant.trading.trade_service.handover(trade, taker.code(trade), None)
    await eventually(
        lambda: taker.participant.trading.trade_service.trade(trade).legs[0].handover is not None
    )
    return trade


async def lent_trade(lister: Household, taker: Household) -> bytes:
    trade = await handed_over_trade(lister, taker, **LADDER)
    await taker.participant.trading.trade_service.receive(trade, None)
    for household in (lister, taker):
        await household.wait_for_trade(trade, TradeState.SETTLED)
    return trade


async def return_loan(lister: Household, taker: Household, trade: bytes) -> None:
    desk = lister.participant.trading.trade_service
    code = desk.return_code(desk.trade(trade))
    assert code is not None
    await taker.participant.trading.trade_service.give_back(trade, code)
    for household in (lister, taker):
        await household.wait_for_trade(trade, TradeState.RETURNED)


def incidents(household: Household, trade: bytes) -> list[dict[str, Any]]:
    node = household.participant
    found: list[dict[str, Any]] = shown_trade(node, node.trading.trade_service.trade(trade))[
        "marks"
    ]
    return found


def incident_counts(household: Household, other: Household) -> dict[str, tuple[int, int]]:
    """Return (total, resolved) counts of the trade incidents on `other`'s record, by kind."""
    answer = PeopleApi(household.participant).reputation(other.author.hex())
    assert bool(counted_marks(answer)) == bool(answer["marks"])
    return {mark["kind"]: (mark["count"], mark["put_right"]) for mark in answer["marks"]}


def audit_notes(household: Household) -> list[str]:
    """Assert that the ledger passes the audit, and return its notes about trade incidents."""
    report = audit(household.store, household.clock())
    assert report.exit_code == 0
    return [found.text for found in report.findings if "trade incident" in found.text]


@pytest.mark.slow
async def test_an_overdue_loan_is_shown_to_both_and_resolved_by_the_return(
    lane: Street, capsys: pytest.CaptureFixture[str]
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await lent_trade(ann, ben)
    assert incidents(ann, trade) == incidents(ben, trade) == []
    lane.pass_time(5 * DAY_MS, ann, ben)
    mark = trade.hex()[:8]
    remind = f'passby say {mark} "Can you bring it back?"'
    for household, command in ((ann, remind), (ben, f"passby return {mark}")):
        (late,) = incidents(household, trade)
        assert (late["kind"], late["put_right"], late["command"]) == ("late", False, command)
        assert late["parties"] == [{"party": ben.author.hex(), "name": "ben"}]
        assert late["words"] == "ben should have returned “Ladder” 3 days ago"
        node = household.participant
        (told,) = late_loans(node, node.trading.trade_service.open_trades())
        assert told == {"trade": trade.hex(), "words": late["words"], "command": command}
    session = Session(None, as_json=False)
    shown = shown_trade(ann.participant, ann.participant.trading.trade_service.trade(trade))
    tell(session, shown)
    remind = remind.replace("passby say", "passby message send")  # printed as documented
    assert remind in capsys.readouterr().out
    assert remind in trade_row(session, shown)[-1]
    assert (
        remind
        in late_facts(
            session,
            {
                "late": late_loans(
                    ann.participant, [ann.participant.trading.trade_service.trade(trade)]
                )
            },
        )[0][1]
    )
    await eventually(lambda: incident_counts(ann, ben) == {"late": (1, 0)})
    assert audit_notes(ann) == ["trade incident, no rule broken: the loan is 72 h overdue"]
    await return_loan(ann, ben, trade)
    (late,) = incidents(ann, trade)
    assert (late["put_right"], late["command"]) == (True, None)
    assert late["words"] == "ben returned “Ladder” 3 days late"
    await eventually(lambda: incident_counts(ann, ben) == {"late": (1, 1)})
    assert incident_counts(ben, ann) == {}
    assert audit_notes(ben) == ["trade incident, no rule broken: the loan was returned 72 h late"]


@pytest.mark.slow
async def test_a_loan_for_fixed_dates_is_due_on_its_end_date_even_if_picked_up_early(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    friday_ms = ann.clock() + 3 * DAY_MS
    monday_ms = friday_ms + 4 * DAY_MS
    days = {"from_ms": friday_ms, "until_ms": monday_ms}
    # It is picked up three days earlier.
    lot = await ann.list(**LADDER | {"lent_s": 4 * 24 * 3600, "window": days})
    trade = await agreed(ann, ben, lot)
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await eventually(
        lambda: ben.participant.trading.trade_service.trade(trade).legs[0].handover is not None
    )
    leg = shown_trade(ben.participant, ben.participant.trading.trade_service.trade(trade))["legs"][
        0
    ]
    assert abs(leg["back_by_ms"] - monday_ms) < 1000
    lane.pass_time(monday_ms - ann.clock() - HOUR_MS, ann, ben)
    assert incidents(ann, trade) == []
    lane.pass_time(2 * HOUR_MS, ann, ben)
    assert [mark["kind"] for mark in incidents(ann, trade)] == ["late"]


@pytest.mark.slow
async def test_a_loan_until_sunday_is_still_due_on_sunday_after_an_edit(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    typed_ms = ann.clock() - HOUR_MS  # the page was open for an hour
    sunday_ms = typed_ms + 5 * DAY_MS
    days = {"from_ms": typed_ms, "until_ms": sunday_ms}
    lot = await ann.list(**LADDER | {"lent_s": 5 * 24 * 3600, "window": days})
    lane.pass_time(DAY_MS, ann, ben)
    lot = await ann.participant.own_offers.change(lot, {"name": "Long ladder"})
    lane.pass_time(DAY_MS, ann, ben)
    trade = await agreed(ann, ben, lot)
    await ann.participant.trading.trade_service.handover(trade, ben.code(trade), None)
    await eventually(
        lambda: ben.participant.trading.trade_service.trade(trade).legs[0].handover is not None
    )
    for home in (ann, ben):
        leg = shown_trade(home.participant, home.participant.trading.trade_service.trade(trade))[
            "legs"
        ][0]
        assert abs(leg["back_by_ms"] - sunday_ms) < 2000


@pytest.mark.slow
async def test_an_agreed_loan_extension_removes_the_overdue_incident(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await lent_trade(ann, ben)
    lane.pass_time(3 * DAY_MS, ann, ben)
    await eventually(lambda: incident_counts(ann, ben) == {"late": (1, 0)})
    until_ms = ann.clock() + 4 * DAY_MS
    days = {one: one.participant.trading.rescheduler for one in (ann, ben)}
    found = ben.participant.trading.trade_service.trade(trade)
    days[ben].ask(found, until_ms, "Can it come back on Friday?")
    await eventually(lambda: days[ann].asked(found) == {ben.author: until_ms})
    assert len(incidents(ann, trade)) == 1
    row = trade_row(Session(None, as_json=False), shown_trade(ann.participant, found))
    assert f"you: passby trade reschedule {trade.hex()[:8]}" in row[-1]
    days[ann].ask(found, until_ms, "Yes.")
    await eventually(lambda: incidents(ann, trade) == incidents(ben, trade) == [])
    assert incident_counts(ann, ben) == {}
    leg = shown_trade(ben.participant, found)["legs"][0]
    assert leg["back_by_ms"] == until_ms
    lane.pass_time(DAY_MS, ann, ben)
    await return_loan(ann, ben, trade)
    assert incidents(ann, trade) == incidents(ben, trade) == []


@pytest.mark.slow
async def test_a_no_show_releases_the_stock_and_the_pickup_can_be_rearranged(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    until_ms = ann.clock() + 30 * DAY_MS
    lot = await ann.list(**EGGS, until_ms=until_ms)
    trade = await agreed(ann, ben, lot)
    lane.pass_time(15 * DAY_MS, ann, ben)
    await eventually(lambda: ben.remaining(lot) == 12)
    for household, command in ((ann, None), (ben, f"passby propose {lot.hex()[:8]}")):
        (mark,) = incidents(household, trade)
        assert (mark["kind"], mark["command"]) == ("nobody_came", command)
        assert {one["name"] for one in mark["parties"]} == {"ann", "ben"}
        assert not awaits_person(
            household.participant, household.participant.trading.trade_service.trade(trade)
        )
    for one, other in ((ann, ben), (ben, ann)):
        await eventually(
            lambda one=one, other=other: incident_counts(one, other) == {"nobody_came": (1, 0)}
        )
    assert audit_notes(ben) == ["trade incident, no rule broken: no-show at the handover"]
    again = await agreed(ann, ben, lot)
    await ann.participant.trading.trade_service.handover(again, ben.code(again), None)
    await ben.wait_for_trade(again, TradeState.IN_CUSTODY)
    await ben.participant.trading.trade_service.receive(again, None)
    await eventually(lambda: incident_counts(ann, ben) == {"nobody_came": (1, 1)})
    assert incidents(ann, trade)[0]["put_right"]


@pytest.mark.slow
async def test_the_seller_is_told_how_to_relist_an_uncollected_item(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list(**EGGS, until_ms=ann.clock() + 2 * DAY_MS)
    trade = await agreed(ann, ben, lot)
    lane.pass_time(16 * DAY_MS, ann, ben)
    desk = ann.participant.trading.trade_service
    await eventually(lambda: desk.trade(trade).legs[0].release is not None)
    (mark,) = incidents(ann, trade)
    assert mark["command"] == f'passby edit {lot.hex()[:8]} --until "2 weeks"'
    await eventually(lambda: [each.id for each in desk.open_trades()] == [trade])
    row = trade_row(Session(None, as_json=False), shown_trade(ann.participant, desk.trade(trade)))
    assert mark["command"].replace("passby edit", "passby listing edit") in row[-1]
    assert incidents(ben, trade)[0]["command"] is None
    await ann.restart(ben)
    node, desk = ann.participant, ann.participant.trading.trade_service
    await eventually(lambda: [each.id for each in desk.open_trades()] == [trade])
    lots = LotsApi(node, LotsJson(node), 1000)
    assert lots.lot(lot.hex()[:8])["remaining"] == 12
    changed = await lots.edit(lot.hex()[:8], {"until_ms": ann.clock() + 14 * DAY_MS})
    assert changed["id"] == lot.hex()
    await eventually(lambda: ben.remaining(node.own_offers.newest(lot)) == 12)
    assert desk.open_trades() == []
    assert incidents(ann, trade)[0]["command"] is None


@pytest.mark.slow
async def test_a_gift_received_short_records_both_quantities_and_settles_without_payment(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await handed_over_trade(ann, ben, **EGGS)
    await ben.participant.trading.trade_service.receive(trade, 10)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.SETTLED)
        (mark,) = incidents(household, trade)
        assert (mark["kind"], mark["said"], mark["came"]) == ("less_came", 12, 10)
        assert mark["put_right"]
        assert mark["words"] == "ann handed over 12 pc, but ben received 10 pc; ann agrees"
    await eventually(lambda: incident_counts(ben, ann) == {"less_came": (1, 1)})


@pytest.mark.slow
async def test_a_carrier_who_delivers_for_free_can_accept_a_reported_short_delivery(
    lane: Street,
) -> None:
    delivery = await Delivery.confirmed(lane, unit="H87", amount=2, price=FREE)
    ann, ben, cyd = delivery.all
    await ann.participant.trading.trade_service.handover(delivery.id, cyd.code(delivery.id), None)
    await delivery.wait_for_state(TradeState.IN_CUSTODY)
    await cyd.participant.trading.trade_service.handover(delivery.id, ben.code(delivery.id), None)
    await eventually(lambda: delivery.trade().legs[1].handover is not None)
    await ben.participant.trading.trade_service.receive(delivery.id, 400)
    await delivery.wait_for_state(TradeState.DISPUTED)
    (mark,) = incidents(ann, delivery.id)
    assert mark["words"] == "cyd handed over 473 ml, but ben received 400 ml"
    assert incidents(cyd, delivery.id)[0]["command"] == f"passby accept {delivery.id.hex()[:8]}"
    await cyd.participant.trading.trade_service.accept(delivery.id)
    await delivery.wait_for_state(TradeState.DELIVERED)
    assert incidents(ben, delivery.id)[0]["put_right"]


@pytest.mark.slow
async def test_a_gift_reported_as_not_received_is_disputed_until_the_giver_accepts_the_report(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await handed_over_trade(ann, ben, **EGGS)
    await ben.participant.trading.trade_service.receive(trade, 0)
    await ann.wait_for_trade(trade, TradeState.DISPUTED)
    node = ann.participant
    accept = f"passby accept {trade.hex()[:8]}"
    (turn,) = shown_trade(node, node.trading.trade_service.trade(trade))["your_turn"]
    assert (turn["command"], turn["words"]) == (accept, "to confirm the short delivery")
    assert incidents(ann, trade)[0]["command"] == accept
    assert not incidents(ben, trade)[0]["put_right"]
    await node.trading.trade_service.accept(trade)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.SETTLED)
    assert incidents(ben, trade)[0]["put_right"]


@pytest.mark.slow
async def test_a_seller_who_was_already_paid_settles_a_short_delivery_by_accepting_the_report(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await handed_over_trade(ann, ben)
    await ann.participant.trading.trade_service.paid(trade, None)
    await ben.participant.trading.trade_service.receive(trade, 900)
    await ann.wait_for_trade(trade, TradeState.DISPUTED)
    await ann.participant.trading.trade_service.accept(trade)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.SETTLED)
    node = ben.participant
    assert (
        shown_trade(node, node.trading.trade_service.trade(trade))["legs"][0]["paid_minor"] == 400
    )


@pytest.mark.slow
async def test_a_seller_agrees_to_a_short_delivery_by_confirming_the_payment(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    trade = await handed_over_trade(ann, ben)
    await ben.participant.trading.trade_service.receive(trade, 900)
    await ann.wait_for_trade(trade, TradeState.DISPUTED)
    assert incidents(ann, trade)[0]["command"] == f"passby receive {trade.hex()[:8]} --money"
    with pytest.raises(RefusedError, match="Payment is still due for what was delivered"):
        await ann.participant.trading.trade_service.accept(trade)
    await ann.participant.trading.trade_service.paid(trade, 380)
    for household in (ann, ben):
        await household.wait_for_trade(trade, TradeState.SETTLED)
        assert incidents(household, trade)[0]["put_right"]


@pytest.mark.slow
async def test_a_loan_returned_before_its_receipt_was_confirmed_can_be_paid_and_settled(
    lane: Street,
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    fee = {"minor": 500, "per_amount": 1, "currency": "EUR"}
    trade = await handed_over_trade(ann, ben, **LADDER | {"price": fee})
    await return_loan(ann, ben, trade)
    await ann.participant.trading.trade_service.paid(trade, None)
    for household in (ann, ben):
        node = household.participant
        await eventually(
            lambda node=node: shown_trade(node, node.trading.trade_service.trade(trade))[
                "fulfilled"
            ]
        )
        leg = shown_trade(node, node.trading.trade_service.trade(trade))["legs"][0]
        assert (leg["received"], leg["paid_minor"], leg["returned"]) == (True, 500, True)
