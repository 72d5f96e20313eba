"""Determines which entries each party to a trade may write next, and by when.

The steps depend only on the computed `Trade` and the time, so all nodes with the same entries agree
on them. A node writes automatic steps without asking, because they follow from what the user has
already agreed to.

A party never commits a breach if it writes only the steps that `turns` returns for the timestamp
that the entry will have. Until goods move, it can also openly call off the trade
(`call_off_steps`). The node must track one fact itself: once it has revealed a handover secret, it
has the goods, even if the giver's handover entry has not arrived yet.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from datetime import datetime, tzinfo
from typing import Final, NamedTuple

from passby.protocol.entry_types import EntryType
from passby.protocol.i18n import gettext as _
from passby.protocol.trade_model import (
    OPEN_STATES,
    TAKER,
    Leg,
    Trade,
    TradeState,
    kept_goods,
    uint_fact,
)


class Step(NamedTuple):
    """An action that `party` may take now in a trade, by writing a ledger entry.

    `number` identifies the offer (leg) concerned, or is 0 for the whole trade. `by_ms` is the
    deadline, or None if there is none. `automatic` steps need no decision by the user. `back` marks
    a handover that returns goods to their seller, in which case `party` is their receiver.
    """

    party: bytes
    type: EntryType
    number: int
    by_ms: int | None
    automatic: bool = False
    back: bool = False


def turns(trade: Trade, now_ms: int) -> list[Step]:
    """Return the actions that a trade's parties may take at `now_ms` without breaking a rule.

    `trade` must have been computed for the same time. Ways to back out after committing are not
    included (see `call_off_steps`).
    """
    steps: list[Step] = []
    state = trade.state
    if state is TradeState.PROPOSED:
        steps += _response_steps(trade)
    elif state is TradeState.RESERVED:
        steps += _commitment_steps(trade)
    elif state in _DELIVERY_STATES:
        for leg in trade.legs:
            steps += _delivery_steps(trade, leg, now_ms)
    steps += _cancel_steps(trade, now_ms)
    for leg in trade.legs:
        steps += _release_steps(trade, leg, now_ms)
    return steps


_DELIVERY_STATES: Final = frozenset(
    {
        TradeState.CONFIRMED,
        TradeState.IN_CUSTODY,
        TradeState.DELIVERED,
        TradeState.SETTLED,
        TradeState.NO_SHOW,
        TradeState.DISPUTED,
        TradeState.RETURNED,
    }
)
"""Trade states in which handovers, receipts and returns may be written.

Includes final states, because some goods may still be due after others have moved.
"""


def _response_steps(trade: Trade) -> Iterator[Step]:
    for leg in trade.legs:
        if leg.lister and not leg.reserves:
            yield Step(leg.lister, EntryType.RESERVE, leg.number, trade.respond_by_ms)
            if leg.lister != trade.taker:
                yield Step(leg.lister, EntryType.CANCEL, leg.number, trade.respond_by_ms)


def _commitment_steps(trade: Trade) -> Iterator[Step]:
    by_ms = trade.commit_by_ms
    if not trade.confirms:
        yield Step(trade.taker, EntryType.CONFIRM, TAKER, by_ms, automatic=True)
    if trade.confirm is None:
        return
    for leg in trade.legs:
        if leg.lister and not leg.commits:
            yield Step(leg.lister, EntryType.COMMIT, leg.number, by_ms, automatic=True)


def _delivery_steps(trade: Trade, leg: Leg, now_ms: int) -> Iterator[Step]:
    receiver = trade.party(leg.to)
    if leg.lister is None or receiver is None or not leg.commits:
        return
    if leg.handover is None:
        has_goods = all(
            (upstream.handover or upstream.received) and not upstream.returned
            for upstream in trade.bringing_to(leg)
        )
        if has_goods and is_to_come(trade, leg):
            yield Step(leg.lister, EntryType.HANDOVER, leg.number, leg.handover_until_ms)
        # After the deadline, the receiver may acknowledge goods for which the giver wrote no
        # handover.
        if now_ms > leg.handover_until_ms and leg.goods_receipt is None:
            yield Step(receiver, EntryType.RECEIPT, leg.number, None)
    elif leg.disputed or (leg.goods_receipt is None and leg.returned is None):
        yield Step(receiver, EntryType.RECEIPT, leg.number, leg.delivered_after_ms)
    is_unpaid = leg.money_receipt is None and leg.returned is None
    if (is_unpaid or leg.disputed) and (leg.handover or leg.received):
        yield Step(leg.lister, EntryType.RECEIPT, leg.number, None)
    if leg.handover is not None and leg.returned is None and _receiver_has_goods(trade, leg):
        yield Step(receiver, EntryType.HANDOVER, leg.number, None, back=True)
    if leg.returned is not None and leg.put_back is None:
        yield Step(leg.lister, EntryType.ADJUST, leg.number, None)


def is_to_come(trade: Trade, leg: Leg) -> bool:
    """Return whether an offer's promised goods (`leg`) can still be handed over in a trade.

    The giver need not have received them yet.
    """
    is_agreed = trade.state in _DELIVERY_STATES and leg.commit is not None
    has_arrived = leg.handover is not None or leg.received
    return is_agreed and not (has_arrived or leg.releases) and _may_accept_goods(trade, leg.to)


def _may_accept_goods(trade: Trade, number: int) -> bool:
    """Return whether party `number` may still accept goods.

    A carrier may not after its release or handover. Revealing its secret after a release would
    prove that it released with goods in custody.
    """
    if number == TAKER:
        return True
    carrier_leg = trade.legs[number - 1]
    return not carrier_leg.releases and not carrier_leg.handovers


def _receiver_has_goods(trade: Trade, leg: Leg) -> bool:
    """Return whether the receiver of one offer's goods (`leg`) has them and could return them."""
    # The goods that the buyer gives in a swap are not carried onwards.
    if leg.to == TAKER or leg.lister == trade.taker:
        return True
    carrier_leg = trade.legs[leg.to - 1]
    return carrier_leg.handover is None or carrier_leg.returned is not None


def _cancel_steps(trade: Trade, now_ms: int) -> Iterator[Step]:
    """Yield the buyer's option to cancel: before confirming, or if a seller's commit is late."""
    ended = trade.state not in OPEN_STATES and trade.state is not TradeState.LAPSED
    if trade.cancel is not None or ended or any(leg.handovers for leg in trade.legs):
        return
    if not trade.confirms:
        if trade.state is not TradeState.LAPSED:
            yield Step(trade.taker, EntryType.CANCEL, TAKER, None)
        return
    is_overdue = all(now_ms > uint_fact(confirm, 0) for confirm in trade.confirms)
    if is_overdue and not all(leg.commits for leg in trade.legs):
        yield Step(trade.taker, EntryType.CANCEL, TAKER, None, automatic=True)


def _release_steps(trade: Trade, leg: Leg, now_ms: int) -> Iterator[Step]:
    """Yield the seller's option to release reserved stock, if that would break no trade rule."""
    if leg.lister is None or not leg.reserves or leg.releases or leg.handovers:
        return
    if kept_goods(trade, leg) is not None and now_ms < leg.kept_until_ms:
        return
    is_overdue = now_ms > leg.handover_until_ms
    if not leg.commits or is_overdue or release_causes(trade, leg):
        automatic = trade.state not in OPEN_STATES or (bool(leg.commits) and is_overdue)
        yield Step(leg.lister, EntryType.RELEASE, leg.number, None, automatic=automatic)


def call_off_steps(trade: Trade, party: bytes, now_ms: int) -> list[Step]:
    """Return the steps with which `party` can openly call off a trade that it has committed to.

    Each cites `call_off_tag` as its only cause, and so leaves a public mark instead of a breach.
    The list is empty once goods have moved, or if `turns` offers a way to leave without a mark. The
    buyer can still call off after the handover deadline, while the sellers keep the goods reserved
    for a later date.
    """
    moved = any(leg.handovers or leg.received for leg in trade.legs)
    if moved or not (trade.state in OPEN_STATES or _is_overdue_but_reserved(trade)):
        return []
    exit_types = (EntryType.CANCEL, EntryType.RELEASE)
    if any(step.party == party and step.type in exit_types for step in turns(trade, now_ms)):
        return []
    if party == trade.taker:
        return [Step(party, EntryType.CANCEL, TAKER, None)] if trade.cancel is None else []
    return [
        Step(party, EntryType.RELEASE, leg.number, None)
        for leg in trade.legs
        if leg.lister == party and leg.reserves and not leg.releases
    ]


def _is_overdue_but_reserved(trade: Trade) -> bool:
    """Return whether the handover deadline has passed but the goods are all still reserved."""
    return trade.state is TradeState.NO_SHOW and not any(leg.releases for leg in trade.legs)


def release_causes(trade: Trade, leg: Leg) -> tuple[bytes, ...]:
    """Return the entry ids that a seller must cite to justify releasing an offer's stock.

    `leg` is that offer within the trade. A release without them would break the trade rules.
    """
    returns = [upstream.returned.id for upstream in trade.bringing_to(leg) if upstream.returned]
    if not leg.commits:
        return tuple(returns)
    other_releases = [
        other.releases[0].id
        for other in trade.legs
        if other.releases and other.lister != leg.lister
    ]
    cancels = [trade.cancel.id] if trade.cancel else []
    return (*returns, *(cancels or other_releases[:1]))


def cancel_names(trade: Trade) -> tuple[bytes, ...]:
    """Return the entry ids that the buyer's cancel entry must cite as its justification.

    These are a seller's release entry if there is one, and otherwise the sellers' commit entries.
    """
    for leg in trade.legs:
        if leg.releases and leg.lister != trade.taker:
            return (leg.releases[0].id,)
    return tuple(leg.commits[0].id for leg in trade.legs if leg.commits)


_WORDS: Final[dict[EntryType, str]] = {
    EntryType.RESERVE: "accept or decline",
    EntryType.CONFIRM: "confirm",
    EntryType.COMMIT: "commit to the trade",
    EntryType.HANDOVER: "hand over",
    EntryType.RECEIPT: "confirm what was received",
    EntryType.CANCEL: "cancel",
    EntryType.RELEASE: "release the reservation",
    EntryType.ADJUST: "relist the returned items",
}
_FORWARD_TYPES: Final = (
    EntryType.RESERVE,
    EntryType.CONFIRM,
    EntryType.COMMIT,
    EntryType.HANDOVER,
    EntryType.RECEIPT,
)
"""Entry types that advance a trade, in order. The other types end or undo it."""


_ENDS: Final[dict[TradeState, str]] = {
    TradeState.DECLINED: "the request was declined",
    TradeState.LAPSED: "there was no reply in time",
    TradeState.WITHDRAWN: "the request was withdrawn",
    TradeState.CANCELLED: "it was cancelled",
    TradeState.RETURNED: "the items were returned",
    TradeState.NO_SHOW: "nobody came",
}
_MOVED_STATES: Final = frozenset({TradeState.IN_CUSTODY, TradeState.DELIVERED})


def why_not(
    trade: Trade,
    party: bytes,
    step_type: EntryType,
    now_ms: int,
    tz: tzinfo,
    awaited_from: Callable[[Step], str] | None = None,
) -> str:
    """Return a message explaining why `party` may not write `step_type` now, or "" if it may.

    The translated message says whose turn it is, with deadlines in the time zone `tz`. A caller
    that knows the parties' names can pass `awaited_from` to phrase the message when another party's
    step is awaited.
    """
    steps = turns(trade, now_ms)
    if any(step.party == party and step.type == step_type for step in steps):
        return ""
    if party not in trade.parties():
        return _("You are not involved in this trade.")
    awaited = [step for step in steps if step.type in _FORWARD_TYPES and not step.back]
    if not awaited:
        own_actions = {_WORDS[step.type] for step in steps if step.party == party and not step.back}
        ended_text = _("This trade has ended: {how}.", how=_(_ENDS.get(trade.state, "finished")))
        actions_text = _(" or ").join(_(way) for way in sorted(own_actions))
        return (
            f"{ended_text} {_('You may still {do}.', do=actions_text)}"
            if own_actions
            else ended_text
        )
    if step_type in (EntryType.CANCEL, EntryType.RELEASE) and trade.state in _MOVED_STATES:
        return _(
            "The items have already been handed over, so this trade can no longer be cancelled."
        )
    next_step = min(
        awaited, key=lambda step: (_FORWARD_TYPES.index(step.type), step.number, step.party)
    )
    action = _(_WORDS[next_step.type])
    if (
        next_step.type == EntryType.RECEIPT
        and next_step.party == trade.legs[next_step.number - 1].lister
    ):
        action = _("confirm receiving the payment")
    action_with_deadline = f"{action}{_format_deadline(next_step.by_ms, tz)}"
    if next_step.party == party:
        return _("It's your turn to {do}.", do=action_with_deadline)
    if awaited_from is not None:
        return awaited_from(next_step)
    if next_step.party == trade.taker:
        return _("Waiting for the buyer to {do}.", do=action_with_deadline)
    return _("Waiting for the seller to {do}.", do=action_with_deadline)


def _format_deadline(by_ms: int | None, tz: tzinfo) -> str:
    if by_ms is None:
        return ""
    try:
        moment = datetime.fromtimestamp(by_ms // 1000, tz)
    # The deadline is an arbitrary 64-bit number chosen by its author.
    except (OverflowError, ValueError, OSError):
        return ""
    return _(" by {moment}", moment=f"{moment:%Y-%m-%d %H:%M}")
