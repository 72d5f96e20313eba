"""Assertions shared by the trade tests."""

from __future__ import annotations

from tests.protocol.chains import T0, Deal, Party

from passby.protocol.entry_types import EntryType
from passby.protocol.trade import Trade, TradeState
from passby.protocol.trade_next_steps import Step, turns


def violated_rules(trade: Trade) -> set[str]:
    return {fault.rule for fault in trade.faults}


def expect(
    deal: Deal, state: TradeState, now_ms: int = T0, faults: frozenset[str] | set[str] = frozenset()
) -> Trade:
    trade = deal.fold(now_ms)
    assert (trade.state, violated_rules(trade)) == (state, set(faults))
    return trade


def allowed_steps(trade: Trade, party: Party, kind: EntryType, now_ms: int = T0) -> list[Step]:
    steps = turns(trade, now_ms)
    return [step for step in steps if step.party == party.public and step.type == kind]
