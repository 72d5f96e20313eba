"""Waitlists, per-person limits and automation rules decide who gets an item."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import MINUTE_MS, Household, Street, street

from passby.node.participant import PrivateData
from passby.node.trade.automation_rules import parse_rules
from passby.protocol.errors import ConfigError, RefusedError, UsageError
from passby.protocol.trade import TradeState

HOUR_MS = 60 * MINUTE_MS
DAY_MS = 24 * HOUR_MS
FREE = {"minor": 0, "per_amount": 1, "currency": "EUR"}
LONG_S = 3 * 24 * 3600


@pytest.fixture
async def lane(monkeypatch) -> AsyncIterator[Street]:
    monkeypatch.setattr("passby.node.sync._progress._DISCOVERY_S", 0)
    async with street(MemoryNetworkFactory()) as here:
        yield here


async def ask(
    taker: Household,
    lister: Household,
    lot: bytes,
    amount: int = 946,
    by_ms: int | None = None,
) -> bytes:
    """Request an offer, even if it is fully reserved. Return the trade's id once it has synced."""
    await eventually(lambda: taker.has_lot(lot) or taker.participant.chains.reader.lot(lot))
    trade = await taker.participant.trading.trade_service.propose(
        lot, amount, respond_within_s=LONG_S, handover_until_ms=by_ms, backup=True
    )
    await lister.wait_for_trade(trade.id, TradeState.PROPOSED)
    return trade.id


def queue(who: Household, trade: bytes) -> None:
    who.participant.trading.waiting_list.add(who.participant.trading.trade_service.trade(trade))
    who.participant.trading.trade_service.look()


@pytest.mark.slow
async def test_the_next_in_the_queue_is_accepted_after_a_no_show(
    lane: Street,
) -> None:
    ann, ben, cem, dia = await lane.start_connected("ann", "ben", "cem", "dia")
    lot = await ann.list()
    soon_ms, late_ms = ann.clock() + 2 * HOUR_MS, ann.clock() + 3 * DAY_MS
    first = await ask(ben, ann, lot, by_ms=soon_ms)
    too_early = await ask(dia, ann, lot, by_ms=soon_ms)
    second = await ask(cem, ann, lot, by_ms=late_ms)
    await ann.participant.trading.trade_service.accept(first)
    await ben.wait_for_trade(first, TradeState.CONFIRMED)
    queue(ann, too_early)
    queue(ann, second)
    with pytest.raises(RefusedError):
        queue(ann, first)
    assert ann.participant.trading.trade_service.trade(second).state is TradeState.PROPOSED
    lane.pass_time(2 * HOUR_MS + MINUTE_MS, ann, ben, cem, dia)
    # Ben did not show up, and Dia's deadline has passed.
    await cem.wait_for_trade(second, TradeState.CONFIRMED)
    assert ann.participant.trading.trade_service.trade(first).state is TradeState.NO_SHOW
    assert ann.participant.trading.trade_service.trade(too_early).state is TradeState.LAPSED
    assert not ann.participant.trading.waiting_list.has(second)


@pytest.mark.slow
async def test_a_backup_buyer_gets_the_item_if_the_first_does_not_confirm(lane: Street) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    lot = await ann.list()
    first = await ask(ben, ann, lot, by_ms=ann.clock() + DAY_MS)
    second = await ask(cem, ann, lot, by_ms=ann.clock() + 3 * DAY_MS)
    await ben.stop()
    await ann.participant.trading.trade_service.accept(first)
    await ann.wait_for_trade(first, TradeState.RESERVED)
    queue(ann, second)
    assert ann.participant.trading.waiting_list.has(second)
    lane.pass_time(DAY_MS + MINUTE_MS, ann, cem)
    await cem.wait_for_trade(second, TradeState.CONFIRMED)
    assert ann.participant.trading.trade_service.trade(first).state is TradeState.LAPSED
    assert not ann.participant.trading.trade_service.trade(first).faults


@pytest.mark.slow
async def test_a_buyer_at_the_per_person_limit_does_not_block_the_queue(
    lane: Street,
) -> None:
    ann, ben, cem, eve = await lane.start_connected("ann", "ben", "cem", "eve")
    lot = await ann.list(per_person=473)
    until_ms = ann.clock() + 3 * DAY_MS
    had = await ask(ben, ann, lot, 473)
    await ann.participant.trading.trade_service.accept(had)
    await ben.wait_for_trade(had, TradeState.CONFIRMED)
    gone = await ask(eve, ann, lot, 473, by_ms=ann.clock() + DAY_MS)
    await eve.stop()
    await ann.participant.trading.trade_service.accept(gone)
    more = await ask(ben, ann, lot, 473, by_ms=until_ms)
    waits = await ask(cem, ann, lot, 473, by_ms=until_ms)
    queue(ann, more)
    queue(ann, waits)
    lane.pass_time(DAY_MS + MINUTE_MS, ann, ben, cem)
    await cem.wait_for_trade(waits, TradeState.CONFIRMED)
    assert ann.participant.trading.trade_service.trade(more).state is TradeState.PROPOSED


@pytest.mark.slow
async def test_the_queue_keeps_its_order_across_a_restart(lane: Street, tmp_path: Path) -> None:
    ann, ben, cem, dia = await lane.start_connected("ann", "ben", "cem", "dia")
    ann.private = PrivateData(queue_path=tmp_path / "queue.json")
    await ann.restart(ben, cem, dia)
    lot = await ann.list()
    until_ms = ann.clock() + 3 * DAY_MS
    first = await ask(ben, ann, lot, by_ms=ann.clock() + DAY_MS)
    second = await ask(dia, ann, lot, by_ms=until_ms)
    third = await ask(cem, ann, lot, by_ms=until_ms)
    await ben.stop()
    await ann.participant.trading.trade_service.accept(first)
    queue(ann, third)
    queue(ann, second)
    await ann.restart(cem, dia)
    # A handshake still in progress would report the time from before the clock was advanced.
    await eventually(lambda: sum(ann.participant.replication.synced_peers.values()) == 2)
    lane.pass_time(DAY_MS + MINUTE_MS, ann, cem, dia)
    await cem.wait_for_trade(third, TradeState.CONFIRMED)
    assert ann.participant.trading.trade_service.trade(second).state is TradeState.PROPOSED
    assert ann.participant.trading.waiting_list.has(second)


@pytest.mark.slow
async def test_per_person_limits_and_the_minimum_order_are_enforced(lane: Street) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    await ann.vouch(ben, cem)
    lot = await ann.list(per_person=400, per_day=250, price=FREE)
    await eventually(lambda: ben.has_lot(lot) and cem.has_lot(lot))
    with pytest.raises(RefusedError, match="The limit is 250 ml"):
        await ben.participant.trading.trade_service.propose(lot, 251)
    first, second = await ask(ben, ann, lot, 200), await ask(ben, ann, lot, 100)
    await ann.participant.trading.trade_service.accept(first)
    with pytest.raises(RefusedError, match="in a day"):
        await ann.participant.trading.trade_service.accept(second)
    other = await ask(cem, ann, lot, 250)
    await ann.participant.trading.trade_service.accept(other)
    await cem.wait_for_trade(other, TradeState.CONFIRMED)
    with pytest.raises(UsageError, match="below the minimum"):
        await ann.list(per_person=1, minimum=2)


RULE = """
[[accept]]
to = "followed"
expires_within_days = 2
free = true
"""


@pytest.mark.slow
async def test_an_auto_accept_rule_applies_only_to_free_expiring_goods_and_followed_buyers(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben, cem = await lane.start_connected("ann", "ben", "cem")
    ann.private = PrivateData(rules_path=tmp_path / "rules.toml")
    (tmp_path / "rules.toml").write_text(RULE, encoding="utf-8")
    await ann.restart(ben, cem)
    ann.participant.following.add(cem.author, ann.clock())
    soon = await ann.list(price=FREE, best_before_ms=ann.clock() + DAY_MS)
    later = await ann.list(price=FREE, best_before_ms=ann.clock() + 9 * DAY_MS)
    dear = await ann.list(best_before_ms=ann.clock() + DAY_MS)
    unasked = [await ask(ben, ann, soon), await ask(cem, ann, later), await ask(cem, ann, dear)]
    taken = await ask(cem, ann, soon)
    await cem.wait_for_trade(taken, TradeState.CONFIRMED)
    for trade in unasked:
        assert ann.participant.trading.trade_service.trade(trade).state is TradeState.PROPOSED


@pytest.mark.slow
async def test_an_auto_accept_rule_for_vouched_buyers_leaves_strangers_requests_pending(
    lane: Street, tmp_path: Path
) -> None:
    ann, eve, mal = await lane.start_connected("ann", "eve", "mal")
    (tmp_path / "rules.toml").write_text('[[accept]]\nto = "vouched"\n', encoding="utf-8")
    ann.private = PrivateData(rules_path=tmp_path / "rules.toml")
    await ann.restart(eve, mal)
    lot = await ann.list(price=FREE)
    asked = [await ask(eve, ann, lot, 100), await ask(mal, ann, lot, 100)]
    ben = await lane.open("ben")
    await ben.join(ann)
    await ann.vouch(ben)
    taken = await ask(ben, ann, lot, 100)
    await ben.wait_for_trade(taken, TradeState.CONFIRMED)
    assert [ann.participant.trading.trade_service.trade(trade).state for trade in asked] == [
        TradeState.PROPOSED
    ] * 2
    await ann.participant.trading.trade_service.accept(asked[0])
    more = await ask(eve, ann, lot, 100)
    with pytest.raises(RefusedError, match="one reservation at a time"):
        await ann.participant.trading.trade_service.accept(more)


@pytest.mark.parametrize(
    "text",
    [
        "accept = 1",
        '[[accept]]\nto = "everybody"',
        '[[accept]]\nto = "vouched"\nfrea = true',
        "[[accept]]\nfree = true",
        '[[give]]\nto = "vouched"',
        "[[accept",
    ],
)
def test_an_invalid_automation_rules_file_is_rejected(text: str) -> None:
    with pytest.raises(ConfigError):
        parse_rules(text, "rules.toml")


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ('# mine\n[[accept]]\nto = "vouched"\n\n[[accept]]\nfree = true\nto = "all"', 7),
        ('[[accept]]\nto = "vouched"\nfrea = true', 3),
        ('[[accept]]\nto = "vouched"\n[[accept]]\nfree = true', 3),
        ('[[accept]]\nto = "vouched"\n[[give]]\nto = "vouched"', 3),
        ('[[accept]]\nto = "vouched"\ncategory = "food//tea"', 3),
        ("\naccept = 1", 2),
        ('[[accept]]\nto = "vouched"\nfree = 1_', 3),
    ],
)
def test_an_error_in_the_rules_names_its_line(text: str, line: int) -> None:
    with pytest.raises(ConfigError, match=rf"line {line}\b"):
        parse_rules(text, "rules.toml")


async def test_automation_rules_are_disabled_while_the_rules_file_is_invalid(
    lane: Street, tmp_path: Path
) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    path = tmp_path / "rules.toml"
    path.write_text(RULE.replace("followed", "vouched"), encoding="utf-8")
    ann.private = PrivateData(rules_path=path)
    await ann.restart(ben)
    await ann.vouch(ben)
    rules = ann.participant.trading.rules
    assert rules.all().accept
    path.write_text(RULE + "frea = true\n", encoding="utf-8")
    assert rules.all().accept == ()
    wrong = rules.wrong()
    assert wrong is not None
    assert "line 6" in wrong.message
    path.write_text(RULE, encoding="utf-8")
    assert rules.wrong() is None
    assert rules.all().accept


async def test_accepting_an_automatically_accepted_trade_changes_nothing(lane: Street) -> None:
    ann, ben = await lane.start_connected("ann", "ben")
    lot = await ann.list()
    trade = await ask(ben, ann, lot)
    queue(ann, trade)
    # The user saw the prompt just before the node accepted automatically.
    for _ in range(2):
        await ann.participant.trading.trade_service.accept(trade)
    await ben.wait_for_trade(trade, TradeState.CONFIRMED)
    assert len(ann.participant.trading.trade_service.trade(trade).legs[0].reserves) == 1
