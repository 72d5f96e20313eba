"""The view of a trade, which every screen, notification and total displays."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final

from passby.node._trade_status import STATUSES, Stage, TradeStatus
from passby.node.trade._model.agreement import Agreement
from passby.node.trade._model.display import Prompt
from passby.node.trade._model.facts import LedgerFacts, LocalFacts
from passby.node.trade._model.status import status_of
from passby.node.trade._model.steps import STEPS
from passby.node.trade._model.turns import Turn, turns_of
from passby.protocol._trade_events import TradeEvent
from passby.protocol.entry_types import EntryType

_STEPS_WHEN_STRANDED: Final = frozenset({"say", "refund", "deposit-returned"})


@dataclass(frozen=True, slots=True)
class View:
    """A trade at one moment.

    Attributes:
        agreement: the price, deadlines, debts, deposits and issue.
        local: the user's party, the availability of the goods and the delivery of the last step.
        turns: the ledger entries that come next.
        actions: the names of the steps in `STEPS` that are open to each party.
    """

    agreement: Agreement
    local: LocalFacts
    status: TradeStatus
    turns: list[Turn]
    actions: dict[bytes, list[str]]

    @property
    def stage(self) -> Stage:
        return STATUSES[self.status].stage

    @property
    def own_actions(self) -> list[str]:
        return self.actions.get(self.local.me, [])

    @property
    def prompts(self) -> list[tuple[str, Prompt]]:
        """The user's generic forms, each with the name of its step."""
        return [
            (step, prompt)
            for step in self.own_actions
            for prompt in STEPS[step].display.prompts(self.agreement, self.local.me)
        ]

    def is_own(self, turn: Turn) -> bool:
        """Return whether the user can take a turn. A lost device's owner can only finish up."""
        is_lost = self.local.me in self.agreement.ledger.revoked
        is_possible = not is_lost or turn.step.type in (EntryType.RECEIPT, EntryType.ADJUST)
        return turn.step.party == self.local.me and is_possible

    @property
    def awaits_user(self) -> bool:
        """Whether others are waiting for an entry by the user, other than the return of a loan."""
        return any(
            self.is_own(turn) and turn.is_awaited and not (turn.is_by_node or turn.step.back)
            for turn in self.turns
        )


def view_of(ledger: LedgerFacts, events: Iterable[TradeEvent], local: LocalFacts) -> View:
    """Compute the view of a trade. The order of `events` does not matter."""
    agreement = Agreement(ledger, events)
    status = status_of(agreement, local.availability)
    if not local.is_complete:
        # The stored entries show an earlier state, so any advice that follows from it is wrong.
        return View(agreement, local._replace(delivery=None), status, [], {})
    actions = {
        party: [
            step
            for step, rule in STEPS.items()
            if rule.is_open(agreement, party) and not (step == "rate" and party in local.rated_by)
        ]
        for party in sorted(ledger.trade.parties())
    }
    if local.is_buyer_blocked:
        actions[local.me] = [step for step in actions.get(local.me, ()) if step == "cancel"]
        return View(agreement, local, status, [], actions)
    if ledger.is_stranded and status != "collected":
        actions = {
            party: [step for step in steps if step in _STEPS_WHEN_STRANDED]
            for party, steps in actions.items()
        }
        return View(agreement, local._replace(delivery=None), status, [], actions)
    return View(agreement, local, status, turns_of(agreement), actions)
