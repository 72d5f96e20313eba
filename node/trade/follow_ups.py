"""The parts of a trade that the parties settle by private message: deposits, issues and collection.

Each is a chat message with an extra field, so an older node shows its text. `deposits` and `issues`
compute the resulting states.

A gift can be marked as collected without exchanging the pickup code in person:

- If the recipient marks it, their node sends the code to the giver's node, which signs the
  handover. The recipient's node then signs the receipt.
- If the giver marks it, their node signs only a receipt which states that nothing is owed. There is
  no handover entry unless the recipient confirms.
"""

from __future__ import annotations

import logging
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import Final, Literal, NamedTuple

import trio
from msgspec.structs import replace

from passby.ledger.open_lots import said_in
from passby.node.clock import Clock
from passby.node.market.find_lots import is_swapped_only
from passby.node.messages.message_store import TALK_HELD_MAX, is_trade_record
from passby.node.messages.messenger import Messenger
from passby.node.storage import _intents
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import is_lent, owed_minor, priced_in, readers_for, terms_in
from passby.node.trade.deposits import Deposit, DepositEvent, deposit_legs, deposit_of
from passby.node.trade.issues import (
    ISSUE_WITHIN_S,
    REPORTS_MAX,
    Issue,
    IssueAction,
    IssueProblem,
    IssueRemedy,
    issue_of,
    may_have_issue,
)
from passby.node.trade.outstanding_payments import kept_money, refunds_of
from passby.node.trade.reschedule import Rescheduler
from passby.node.trade.terms_text import deposit_event, issue_event
from passby.node.trade.trade_service import TradeService
from passby.protocol import _single_seller
from passby.protocol.direct_messages import (
    DepositUpdate,
    IssueReport,
    IssueUpdate,
    Message,
    MessageKind,
    MessageText,
)
from passby.protocol.entry import Record
from passby.protocol.entry_types import TRADE_TYPES, EntryType
from passby.protocol.errors import ChangedError, LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Offer, plain_text
from passby.protocol.trade import Trade, TradeState
from passby.protocol.trade_model import is_closed_by_giver, uint_fact
from passby.protocol.trade_next_steps import is_to_come

log = logging.getLogger(__name__)

ISSUE_NOTE_MAX: Final = 500
"""Maximum number of characters in the comment on an issue. The message contains it twice."""
_CODE_ATTEMPTS_MAX: Final = 3
"""Maximum number of a trade's messages whose pickup code is tried. Each try runs Argon2."""
_CANCELLED: Final = frozenset({TradeState.CANCELLED, TradeState.WITHDRAWN})


class Collection(NamedTuple):
    """A report that a gift was collected, for which the ledger has no handover entry."""

    by: Literal["giver", "recipient"]
    at_ms: int


class TradeFollowUps:
    """Sends and evaluates the messages about deposits, issues and collected gifts."""

    def __init__(
        self,
        trades: TradeService,
        messenger: Messenger,
        rescheduler: Rescheduler,
        chains: Chains,
        clock: Clock,
        *,
        _runner: _intents.Intents | None = None,
    ) -> None:
        self._explanation = (_runner or _intents.Intents()).follow_up(
            "explain trade step", TRADE_TYPES, self._explain
        )
        self._trades = trades
        self._messenger = messenger
        self._rescheduler = rescheduler
        self._chains = chains
        self._clock = clock
        self._wakeup = trio.Event()
        self._collected: set[bytes] = set()
        """Ids of the open gifts that may need an entry because they were marked as collected."""
        self._tried: dict[bytes, set[str]] = {}
        """The wrong pickup codes that were sent for each open trade."""
        self._subjects = self._stored_subjects()
        """Ids of the trades that have a message for this class. Saves scanning all messages."""
        messenger.on_heard(self._on_message)
        messenger.know_open_trades(self._needs_messages)
        trades.on_trade(self._on_trade)
        trades.on_unfinished(self.is_unfinished)

    def is_unfinished(self, trade: Trade) -> bool:
        """Return whether a trade still has an unresolved issue or a deposit to be returned."""
        if trade.id not in self._subjects:
            return False
        is_borrower = trade.taker == self._trades.me
        if any(
            deposit.state == "to_return" or (is_borrower and deposit.awaits_borrower(trade))
            for deposit in self.deposits(trade)
        ):
            return True
        issue = self.issue(trade)
        if issue is None or issue.state == "closed":
            return False
        is_returning = issue.is_return_agreed and trade.legs[0].returned is None
        refund_minor = self.refund_due_minor(trade, issue) or self.unconfirmed_minor(trade, issue)
        return issue.state != "agreed" or is_returning or refund_minor > 0

    def _needs_messages(self, subject: bytes) -> bool:
        """Return whether `subject` is an own trade that is open, or whose deposit is still held."""
        if not self._trades.refresh(subject):
            return False
        trade = self._trades.trade(subject)
        is_held = any(deposit.state == "paid" for deposit in self.deposits(trade))
        return is_held or self._trades.is_open(trade)

    def _stored_subjects(self) -> set[bytes]:
        messages = (stored.message for stored in self._messenger.every())
        return {message.about for message in messages if is_trade_record(message)}

    def _add_subject(self, trade_id: bytes) -> None:
        if len(self._subjects) >= TALK_HELD_MAX:
            self._subjects = self._stored_subjects()
        self._subjects.add(trade_id)

    def _messages(self, trade: Trade) -> list[Message]:
        if trade.id not in self._subjects:
            return []
        return [stored.message for stored in self._messenger.about(trade.id)]

    async def _send(self, trade: Trade, party: bytes | None, body: MessageText) -> None:
        assert party is not None  # every caller acts on an agreed trade
        for device in readers_for(self._chains, party):
            self._messenger.send(device, MessageKind.SAY, trade.id, body)
        self._add_subject(trade.id)
        await self._messenger.save()
        self._trades.refresh(trade.id)

    def _other_party(self, trade: Trade, number: int = 1) -> bytes | None:
        return trade.party(number) if trade.taker == self._trades.me else trade.taker

    # --- deposits ----------------------------------------------------------------------

    def deposits(self, trade: Trade) -> list[Deposit]:
        """Return the deposit of each loan in a trade whose offer asks for one."""
        legs = deposit_legs(self._chains, trade)
        if not legs:
            return []
        is_open = (
            trade.state is TradeState.NO_SHOW
            and (self._rescheduler.agreed_until_ms(trade) or 0) > self._clock()
        )
        messages = self._messages(trade)
        return [deposit_of(self._chains, trade, leg, messages, is_open=is_open) for leg in legs]

    async def report_deposit(self, trade: Trade, event: DepositEvent) -> None:
        """Tell the other party that the trade's deposits were paid, or were returned.

        Raises:
            RefusedError: no deposit is agreed, or the event cannot be reported now.
        """
        me, deposits = self._trades.me, self.deposits(trade)
        if all(deposit.state == "not_agreed" for deposit in deposits):
            raise RefusedError(_("No deposit was agreed for this trade."))
        due = [deposit for deposit in deposits if event in deposit.events_for(trade, me)]
        if not due and not any(
            reported == event for deposit in deposits for reported, __ in deposit.reports
        ):
            raise RefusedError(
                _("The deposit is paid back after the item is returned.")
                if event == "returned"
                else _("The deposit isn’t due at the moment.")
            )
        for deposit in due:
            update = DepositUpdate(deposit.leg.number, event, deposit.minor, deposit.currency)
            body = MessageText(deposit_event(update), deposit=update)
            await self._send(trade, self._other_party(trade, deposit.leg.number), body)

    # --- issues ------------------------------------------------------------------------

    def issue(self, trade: Trade) -> Issue | None:
        """Return the issue that the buyer has reported in a trade, or None."""
        if trade.id not in self._subjects or not may_have_issue(trade):
            return None
        leg = trade.legs[0]
        if (terms := priced_in(terms_in(self._chains, trade), leg)) is None:
            return None
        is_loan = is_lent(self._chains, leg)
        return issue_of(trade, terms, self._messages(trade), self._clock(), is_loan=is_loan)

    def price_minor(self, trade: Trade, issue: Issue) -> int:
        """Return the buyer's total price, given the state of the issue."""
        leg = trade.legs[0]
        if leg.returned is not None and not is_lent(self._chains, leg):
            return 0
        return owed_minor(self._chains, trade, leg) - issue.discount_minor

    def refund_due_minor(self, trade: Trade, issue: Issue) -> int:
        """Return how much more the seller has received than the buyer now has to pay."""
        if issue.state != "agreed":
            return 0
        kept_minor = kept_money(trade, refunds_of(self._messenger, trade))[1]
        return max(0, kept_minor - self.price_minor(trade, issue))

    def unconfirmed_minor(self, trade: Trade, issue: Issue) -> int:
        """Return the payment that the buyer reported, if the agreement makes it refundable.

        Returns 0 once the seller has signed a receipt, from which `refund_due_minor` follows. No
        receipt is possible after a return, so the sum then stands until the seller has refunded it.
        """
        leg = trade.legs[0]
        if issue.state != "agreed" or leg.money_receipt is not None:
            return 0
        reported = (
            message.body.paid_minor or 0
            for message in self._messages(trade)
            if isinstance(message.body, MessageText) and message.author == trade.taker
        )
        paid_minor = min(max(reported, default=0), owed_minor(self._chains, trade, leg))
        if leg.returned is not None:
            refunded_minor = refunds_of(self._messenger, trade).get(leg.lister or b"", 0)
            return max(0, paid_minor - self.price_minor(trade, issue) - refunded_minor)
        is_refundable = issue.is_return_agreed or paid_minor > self.price_minor(trade, issue)
        return paid_minor if is_refundable else 0

    def remedies(self, trade: Trade, party: bytes, issue: Issue | None) -> list[IssueRemedy]:
        """Return what `party` can ask for in a new report. Empty if they cannot report now."""
        leg = trade.legs[0]
        if party != trade.taker or not may_have_issue(trade) or leg.returned is not None:
            return []
        if issue is not None and (issue.state == "agreed" or issue.report.number >= REPORTS_MAX):
            return []
        assert leg.handover is not None
        is_loan = is_lent(self._chains, leg)
        is_late = self._clock() > leg.handover.at_ms + ISSUE_WITHIN_S * 1000
        if is_late and not is_loan and (issue is None or issue.state == "closed"):
            return []
        if not owed_minor(self._chains, trade, leg):
            return ["return"]
        return ["discount"] if is_loan else ["discount", "return"]

    async def report_issue(
        self,
        trade: Trade,
        problem: IssueProblem,
        remedy: IssueRemedy,
        *,
        discount_minor: int | None = None,
        received: int | None = None,
        note: str | None = None,
    ) -> None:
        """Report an issue to the seller, and sign the receipt for the goods if it is still due.

        Args:
            trade: a trade in which this device is the buyer.
            problem: what is wrong.
            remedy: what the buyer asks for.
            discount_minor: the sum to take off the price. If less arrived, the default is the price
                of the missing part.
            received: if less arrived, the quantity that did.
            note: the buyer's comment.

        Raises:
            RefusedError: no issue can be reported now, or the remedy is not available.
            UsageError: the quantity or the discount is missing or out of range.
        """
        previous, leg = self.issue(trade), trade.legs[0]
        remedies = self.remedies(trade, self._trades.me, previous)
        if remedy not in remedies:
            raise RefusedError(self._why_no_report(trade, remedies))
        if problem != "less":
            received = None
        elif received is None or not 0 <= received < leg.amount:
            raise UsageError(_("Enter how much you received. It must be less than you agreed."))
        total_minor = owed_minor(self._chains, trade, leg)
        if remedy == "return":
            discount_minor = 0
        elif discount_minor is None and received is not None:
            discount_minor = total_minor - total_minor * received // leg.amount
        if discount_minor is None or not (remedy == "return" or 0 < discount_minor <= total_minor):
            raise UsageError(_("Enter a discount that is above zero and no more than the price."))
        terms = terms_in(self._chains, trade)
        assert terms is not None  # the seller accepted them, and this device wrote them
        report = IssueReport(
            previous.report.number + 1 if previous else 1,
            problem,
            remedy,
            terms.lots[0].currency,
            discount_minor,
            received,
            _note(note),
        )
        # A short receipt blocks the trade until the seller accepts it, which a return makes moot.
        async with self._explained(trade, _issue_text(IssueUpdate("report", report), report.note)):
            if received is None or remedy == "discount" or not total_minor:
                await self._sign_receipt(trade, received)

    def _why_no_report(self, trade: Trade, remedies: list[IssueRemedy]) -> str:
        if remedies == ["return"]:
            return _("This item was free, so there’s no price to reduce.")
        if remedies:
            return _("You can return a borrowed item at any time. Ask for a discount instead.")
        if trade.taker != self._trades.me:
            return _("Only the buyer can report an issue.")
        if len(trade.legs) > 1:
            return _("For a trade with several items or a delivery, send a message instead.")
        if trade.legs[0].handover is None:
            return _("You can report an issue after the pickup.")
        return _("You can no longer report an issue for this trade. Send a message instead.")

    async def _sign_receipt(self, trade: Trade, received: int | None) -> None:
        """Sign for `received`, or for all that was handed over, if a receipt is still due."""
        leg = trade.legs[0]
        assert leg.handover is not None
        is_due = any(
            step.party == self._trades.me and step.type == EntryType.RECEIPT
            for step in self._trades.steps(trade)
        )
        amount = None if received is None else min(received, uint_fact(leg.handover, 1))
        is_signed = leg.goods_receipt is not None and (
            amount is None or amount == uint_fact(leg.goods_receipt, 1)
        )
        if is_due and not is_signed:
            await self._trades.receive(trade.id, amount)

    async def answer_issue(
        self, trade: Trade, action: IssueAction, number: int | None, note: str | None = None
    ) -> None:
        """Accept, decline, dispute or withdraw a trade's issue.

        `number` is the number of the report that the user saw, or None to skip that check.

        Raises:
            ChangedError: the buyer has sent a newer report.
            RefusedError: there is no issue, or this device cannot take the action now.
        """
        issue = self.issue(trade)
        if issue is None:
            raise RefusedError(_("No issue has been reported for this trade."))
        if number not in (None, issue.report.number):
            raise ChangedError(_("The request has changed. Please check it again."), "", [])
        if action not in issue.actions(trade, self._trades.me):
            raise RefusedError(
                _("You can open a dispute once the seller has declined your request.")
                if action == "dispute" and issue.state == "open"
                else _("That isn’t possible for this issue at the moment.")
            )
        note = _note(note)
        async with self._explained(
            trade, _issue_text(IssueUpdate(action, issue.report, note), note)
        ):
            if action == "dispute" and issue.report.received is not None:
                await self._sign_receipt(trade, issue.report.received)
        if action == "accept":
            await self._settle(trade, issue._replace(state="agreed"))

    async def _settle(self, trade: Trade, issue: Issue) -> None:
        """Sign the seller's money receipt, if the agreement leaves nothing more to be paid."""
        leg = trade.legs[0]
        is_free_now = issue.discount_minor and not (
            self.price_minor(trade, issue) or self.unconfirmed_minor(trade, issue)
        )
        if leg.money_receipt is not None and leg.disputed:
            await self._trades.accept(trade.id)
        elif not (leg.money_receipt or leg.returned) and is_free_now:
            await self._trades.paid(trade.id, 0)

    @asynccontextmanager
    async def _explained(self, trade: Trade, body: MessageText) -> AsyncIterator[None]:
        """Send a message after the block. Once that has appended an entry, even after a crash."""
        since_ms = self._clock()
        async with self._explanation.after(trade.id, body, since_ms):
            yield
        await self._explain((), trade.id, body, since_ms)

    async def _explain(
        self, _entries: Sequence[Record], trade_id: bytes, body: MessageText, since_ms: int
    ) -> None:
        messages = (stored.message for stored in self._messenger.about(trade_id))
        if not any(message.body == body and message.at_ms >= since_ms for message in messages):
            trade = self._trades.trade(trade_id)
            await self._send(trade, self._other_party(trade), body)

    # --- gifts that are collected without a pickup code --------------------------------

    def _is_gift(self, trade: Trade) -> bool:
        leg = trade.legs[0]
        if len(trade.legs) != 1 or not (leg.commit or _single_seller.awaits_only_commit(trade)):
            return False
        offer = said_in(self._chains.reader.record(leg.lot))
        terms = priced_in(terms_in(self._chains, trade), leg)
        if not isinstance(offer, Offer) or terms is None or terms.total_minor:
            return False
        return not (offer.lent_s or offer.carriage or is_swapped_only(offer.price, offer.swap))

    def _recipient_marks(self, trade: Trade) -> list[Message]:
        return [
            message
            for message in self._messages(trade)
            if isinstance(message.body, MessageText)
            and message.body.collected
            and message.author == trade.taker
        ]

    def collection(self, trade: Trade) -> Collection | None:
        """Return the "collected" marks of a gift that has no handover entry yet."""
        leg = trade.legs[0]
        if leg.handover or leg.received or trade.state in _CANCELLED or not self._is_gift(trade):
            return None
        if marks := self._recipient_marks(trade):
            return Collection("recipient", marks[0].at_ms)
        if leg.money_receipt is not None and is_closed_by_giver(leg):
            return Collection("giver", leg.money_receipt.at_ms)
        return None

    def may_mark_collected(self, trade: Trade, party: bytes) -> bool:
        """Return whether `party` can mark a gift as collected now."""
        has_code = party == trade.taker and _single_seller.awaits_only_commit(trade)
        is_due = has_code or is_to_come(trade, trade.legs[0])
        if party not in trade.parties() or trade.cancel or not is_due:
            return False
        if not self._is_gift(trade):
            return False
        collection = self.collection(trade)
        return collection is None or (collection.by == "giver" and party == trade.taker)

    async def mark_collected(self, trade: Trade) -> None:
        """Record that a gift was collected. Does nothing if the user has already done so.

        Raises:
            RefusedError: the trade is not an agreed gift that awaits its pickup.
        """
        me = self._trades.me
        if not self.may_mark_collected(trade, me):
            if self._is_gift(trade) and (self.collection(trade) or trade.legs[0].handover):
                return
            raise RefusedError(
                _("Only a free item that is waiting for pickup can be marked as collected."),
                _("For a sale or a loan, use the pickup code."),
            )
        body = MessageText(_("Marked as collected."), collected=True)
        if me == trade.taker:
            code = self._trades.code(trade)
            text = _("Marked as collected. Pickup code: {code}", code=code)
            body = replace(body, text=text, pickup_code=code)
        async with self._explained(trade, body):
            if me != trade.taker:
                await self._trades.close_gift(trade.id)

    async def run(self) -> None:
        """Sign the handover or the receipt of gifts that were collected, until cancelled."""
        while True:
            self._wakeup = trio.Event()
            while self._collected:
                trade_id = self._collected.pop()
                try:
                    await self._record_collection(self._trades.trade(trade_id))
                except LocalError as error:
                    log.info("could not record the collection of %s: %s", trade_id.hex(), error)
            await self._wakeup.wait()

    async def _record_collection(self, trade: Trade) -> None:
        leg, me = trade.legs[0], self._trades.me
        marks = self._recipient_marks(trade) if self._is_gift(trade) else []
        if marks and me == trade.taker and leg.handover and not leg.goods_receipt:
            await self._trades.receive(trade.id, None)
        if me != leg.lister or not is_to_come(trade, leg):
            self._tried.pop(trade.id, None)
            return
        for message in marks[:_CODE_ATTEMPTS_MAX]:
            code = message.body.pickup_code if isinstance(message.body, MessageText) else None
            if code and code not in self._tried.get(trade.id, ()):
                try:
                    await self._trades.handover(trade.id, code, None, is_collected=True)
                except (RefusedError, UsageError):
                    self._tried.setdefault(trade.id, set()).add(code)
                else:
                    self._tried.pop(trade.id, None)
                    return

    def _on_trade(self, trade: Trade) -> None:
        if trade.id in self._subjects and trade.legs[0].goods_receipt is None:
            self._collected.add(trade.id)
            self._wakeup.set()

    def _on_message(self, message: Message) -> None:
        if is_trade_record(message):
            self._add_subject(message.about)
            if self._trades.refresh(message.about):
                self._on_trade(self._trades.trade(message.about))


def _note(text: str | None) -> str | None:
    note = plain_text(text or "")
    if len(note) > ISSUE_NOTE_MAX:
        raise UsageError(
            _("The text can be at most {text_max} characters long.", text_max=ISSUE_NOTE_MAX)
        )
    return note or None


def _issue_text(update: IssueUpdate, note: str | None) -> MessageText:
    return MessageText(" ".join(filter(None, (issue_event(update), note))), issue=update)
