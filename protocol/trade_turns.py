"""Whose turn it is: what each party of a trade may write next, and by when.

Drawn from the fold alone, so every node gives the same answer from the same entries. Steps
marked automatic are the node's own: they follow from what the person has agreed to already.
Whoever keeps to the turns, asking with the date that the entry will bear, is never at fault; a
promise can also be called off until goods move, for all to see (`ways_back`).
Only this a node must add from its own memory: once it has told a secret, goods are in its
hands, even while the giver's handover is still under way.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from datetime import datetime, tzinfo
from enum import StrEnum
from typing import Final, NamedTuple

from passby.protocol.entry_types import EntryType
from passby.protocol.i18n import gettext as _
from passby.protocol.trade_parties import (
    OPEN_STATES,
    TAKER,
    Leg,
    Trade,
    TradeState,
    kept_goods,
    uint_fact,
)


class Step(NamedTuple):
    """An entry that `party` may write now, for the lot of that number (0: the whole trade).

    `by_ms` is None where nothing presses. `back` marks the handover that returns a lot's goods
    to its lister; its `party` is then who received them.
    """

    party: bytes
    type: EntryType
    number: int
    by_ms: int | None
    automatic: bool = False
    back: bool = False


def turns(trade: Trade, now_ms: int) -> list[Step]:
    """Return every step that some party may write now."""
    steps: list[Step] = []
    state = trade.state
    if state is TradeState.PROPOSED:
        steps += _steps_of_answer(trade)
    elif state is TradeState.RESERVED:
        steps += _steps_of_promise(trade)
    elif state in _WITH_GOODS:
        for leg in trade.legs:
            steps += _steps_of_goods(trade, leg, now_ms)
    steps += _taker_cancels(trade, now_ms)
    for leg in trade.legs:
        steps += _releases(trade, leg, now_ms)
    return steps


_WITH_GOODS: Final = frozenset(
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
"""States in which goods may change hands: also those that are still to come when others have."""


def _steps_of_answer(trade: Trade) -> Iterator[Step]:
    for leg in trade.legs:
        if leg.lister and not leg.reserves:
            yield Step(leg.lister, EntryType.RESERVE, leg.number, trade.respond_by_ms)
            if leg.lister != trade.taker:
                yield Step(leg.lister, EntryType.CANCEL, leg.number, trade.respond_by_ms)


def _steps_of_promise(trade: Trade) -> Iterator[Step]:
    by_ms = trade.commit_by_ms
    if not trade.confirms:
        yield Step(trade.taker, EntryType.CONFIRM, TAKER, by_ms, automatic=True)
    if trade.confirm is None:
        return
    for leg in trade.legs:
        if leg.lister and not leg.commits:
            yield Step(leg.lister, EntryType.COMMIT, leg.number, by_ms, automatic=True)


def _steps_of_goods(trade: Trade, leg: Leg, now_ms: int) -> Iterator[Step]:
    receiver = trade.party(leg.to)
    if leg.lister is None or receiver is None or not leg.commits:
        return
    if leg.handover is None:
        here = all(
            (up.handover or up.received) and not up.returned for up in trade.bringing_to(leg)
        )
        if here and is_to_come(trade, leg):
            yield Step(leg.lister, EntryType.HANDOVER, leg.number, leg.handover_until_ms)
        # Whoever has the goods and no handover says so; before that the giver has the word.
        if now_ms > leg.handover_until_ms and leg.goods_receipt is None:
            yield Step(receiver, EntryType.RECEIPT, leg.number, None)
    elif leg.disputed or (leg.goods_receipt is None and leg.returned is None):
        yield Step(receiver, EntryType.RECEIPT, leg.number, leg.delivered_after_ms)
    owed = leg.money_receipt is None and leg.returned is None
    if (owed or leg.disputed) and (leg.handover or leg.received):
        yield Step(leg.lister, EntryType.RECEIPT, leg.number, None)
    if leg.handover is not None and leg.returned is None and _still_has(trade, leg):
        yield Step(receiver, EntryType.HANDOVER, leg.number, None, back=True)
    if leg.returned is not None and leg.put_back is None:
        yield Step(leg.lister, EntryType.ADJUST, leg.number, None)


def is_to_come(trade: Trade, leg: Leg) -> bool:
    """Tell whether a lot's goods may still be handed over, once their giver has them."""
    is_agreed = trade.state in _WITH_GOODS and leg.commit is not None
    is_here = leg.handover is not None or leg.received
    return is_agreed and not (is_here or leg.releases) and _takes(trade, leg.to)


def _takes(trade: Trade, number: int) -> bool:
    """Tell whether party `number` may still take goods in: not once its own part is over.

    A carrier that released its room and then says its secret would prove that it keeps goods.
    """
    if number == TAKER:
        return True
    onward = trade.legs[number - 1]
    return not onward.releases and not onward.handovers


def _still_has(trade: Trade, leg: Leg) -> bool:
    """Tell whether a lot's goods are still (or again) with whom they came to."""
    # What the taker gives in a swap is nobody's to carry on.
    if leg.to == TAKER or leg.lister == trade.taker:
        return True
    onward = trade.legs[leg.to - 1]
    return onward.handover is None or onward.returned is not None


def _taker_cancels(trade: Trade, now_ms: int) -> Iterator[Step]:
    """Offer the cancel where it breaks nothing: before the confirm, or after a vain wait."""
    ended = trade.state not in OPEN_STATES and trade.state is not TradeState.LAPSED
    if trade.cancel is not None or ended or any(leg.handovers for leg in trade.legs):
        return
    if not trade.confirms:
        if trade.state is not TradeState.LAPSED:
            yield Step(trade.taker, EntryType.CANCEL, TAKER, None)
        return
    waited = all(now_ms > uint_fact(confirm, 0) for confirm in trade.confirms)
    if waited and not all(leg.commits for leg in trade.legs):
        yield Step(trade.taker, EntryType.CANCEL, TAKER, None, automatic=True)


def _releases(trade: Trade, leg: Leg, now_ms: int) -> Iterator[Step]:
    """Offer the release that gives back what is still held, where it is lawful."""
    if leg.lister is None or not leg.reserves or leg.releases or leg.handovers:
        return
    if kept_goods(trade, leg) is not None and now_ms < leg.kept_until_ms:
        return
    over = now_ms > leg.handover_until_ms
    if not leg.commits or over or release_causes(trade, leg):
        automatic = trade.state not in OPEN_STATES or (bool(leg.commits) and over)
        yield Step(leg.lister, EntryType.RELEASE, leg.number, None, automatic=automatic)


def ways_back(trade: Trade, party: bytes, now_ms: int) -> list[Step]:
    """Return the steps by which `party` may still call off what it has said yes to.

    Each names `call_off_tag` as its only cause, and is then a mark that all see, and no breach.
    There is none once goods have moved, or where `turns` has a way out that leaves no mark. After
    the hand-over was due, a taker may still do so while a lister waits for another day.
    """
    moved = any(leg.handovers or leg.received for leg in trade.legs)
    if moved or not (trade.state in OPEN_STATES or _may_wait(trade)):
        return []
    leaving = (EntryType.CANCEL, EntryType.RELEASE)
    if any(step.party == party and step.type in leaving for step in turns(trade, now_ms)):
        return []
    if party == trade.taker:
        return [Step(party, EntryType.CANCEL, TAKER, None)] if trade.cancel is None else []
    return [
        Step(party, EntryType.RELEASE, leg.number, None)
        for leg in trade.legs
        if leg.lister == party and leg.reserves and not leg.releases
    ]


def _may_wait(trade: Trade) -> bool:
    """Tell whether goods whose time is over may still be set aside for the taker."""
    return trade.state is TradeState.NO_SHOW and not any(leg.releases for leg in trade.legs)


def release_causes(trade: Trade, leg: Leg) -> tuple[bytes, ...]:
    """Return what a release of this lot names behind its reserve, so that it stays lawful."""
    returns = [up.returned.id for up in trade.bringing_to(leg) if up.returned]
    if not leg.commits:
        return tuple(returns)
    others = [
        other.releases[0].id
        for other in trade.legs
        if other.releases and other.lister != leg.lister
    ]
    cancels = [trade.cancel.id] if trade.cancel else []
    return (*returns, *(cancels or others[:1]))


def cancel_names(trade: Trade) -> tuple[bytes, ...]:
    """Return what a taker's cancel names behind the propose: the commits seen, or a release."""
    for leg in trade.legs:
        if leg.releases and leg.lister != trade.taker:
            return (leg.releases[0].id,)
    return tuple(leg.commits[0].id for leg in trade.legs if leg.commits)


_WORDS: Final[dict[EntryType, str]] = {
    EntryType.RESERVE: "say yes or no",
    EntryType.CONFIRM: "confirm",
    EntryType.COMMIT: "promise it",
    EntryType.HANDOVER: "hand over",
    EntryType.RECEIPT: "say what came",
    EntryType.CANCEL: "cancel",
    EntryType.RELEASE: "free what is set aside",
    EntryType.ADJUST: "put the returned goods back",
}
_ONWARD: Final = (
    EntryType.RESERVE,
    EntryType.CONFIRM,
    EntryType.COMMIT,
    EntryType.HANDOVER,
    EntryType.RECEIPT,
)
"""Steps that a trade waits for; the others are ways out of it."""


_ENDS: Final[dict[TradeState, str]] = {
    TradeState.DECLINED: "the answer was no",
    TradeState.LAPSED: "no answer came in time",
    TradeState.WITHDRAWN: "it was taken back",
    TradeState.CANCELLED: "it was called off",
    TradeState.RETURNED: "the goods were given back",
    TradeState.NO_SHOW: "nobody came",
}
_MOVED: Final = frozenset({TradeState.IN_CUSTODY, TradeState.DELIVERED})


def why_not(
    trade: Trade,
    party: bytes,
    step_type: EntryType,
    now_ms: int,
    tz: tzinfo,
    awaited_from: Callable[[Step], str] | None = None,
) -> str:
    """Return why `party` may not write `step_type` now, saying whose turn it is; "" if it may.

    Times are on the wall clock of `tz`. Who knows the names of others says with `awaited_from`
    which step of theirs comes first.
    """
    steps = turns(trade, now_ms)
    if any(step.party == party and step.type == step_type for step in steps):
        return ""
    if party not in trade.parties():
        return _("You are no party to this trade.")
    awaited = [step for step in steps if step.type in _ONWARD and not step.back]
    if not awaited:
        own = {_WORDS[step.type] for step in steps if step.party == party and not step.back}
        end = _("This trade has ended: {how}.", how=_(_ENDS.get(trade.state, "finished")))
        ways = _(" or ").join(_(way) for way in sorted(own))
        return f"{end} {_('You may still {do}.', do=ways)}" if own else end
    if step_type in (EntryType.CANCEL, EntryType.RELEASE) and trade.state in _MOVED:
        return _("Goods of this trade have changed hands: nobody can call it off any more.")
    first = min(awaited, key=lambda step: (_ONWARD.index(step.type), step.number, step.party))
    does = _(_WORDS[first.type])
    if first.type == EntryType.RECEIPT and first.party == trade.legs[first.number - 1].lister:
        does = _("say that the money has come")
    waits = f"{does}{_by(first.by_ms, tz)}"
    if first.party == party:
        return _("It is your own turn: {do}.", do=waits)
    if awaited_from is not None:
        return awaited_from(first)
    if first.party == trade.taker:
        return _("It is the turn of whoever gets it: {do}.", do=waits)
    return _("It is the turn of whoever gives it: {do}.", do=waits)


def _by(by_ms: int | None, tz: tzinfo) -> str:
    if by_ms is None:
        return ""
    try:
        moment = datetime.fromtimestamp(by_ms // 1000, tz)
    # A deadline is any 64-bit number that its author wrote.
    except (OverflowError, ValueError, OSError):
        return ""
    return _(" by {moment}", moment=f"{moment:%Y-%m-%d %H:%M}")


# Marks of a trade: what did not go as agreed and is no breach, and whether it was put right.
#
#     late          what was lent was not back by its time
#     nobody came   the time to hand over passed, and nothing changed hands
#     less came     the receiver got less than the giver says it handed over
#
# Entries cannot show who is to blame for any of these: not who stood at the door, nor what was in
# the bag. So a mark names both sides where it may be either's, and changes no state. Whoever reads
# a trade computes them from its fold; nobody writes them.


class MarkKind(StrEnum):
    """What did not go as agreed."""

    LATE = "late"
    NOBODY_CAME = "nobody_came"
    LESS_CAME = "less_came"


class Mark(NamedTuple):
    """Something that did not go as agreed.

    Attributes:
        kind: what it is.
        number: the leg that it is about; 0 for the whole trade.
        parties: beside whom it stands: who has borrowed, or else both sides.
        since_ms: from when on it is so, Unix milliseconds; it may be still to come.
        entry: the entry that shows it best.
        back_ms: when a late thing came back; None while it is out, and for other kinds.
        is_put_right: it is back, its giver has agreed, or the two have met after all.
        said: how much was handed over, in goods units; 0 where `kind` is another.
        came: how much of that came.
    """

    kind: MarkKind
    number: int
    parties: tuple[bytes, ...]
    since_ms: int
    entry: bytes
    back_ms: int | None = None
    is_put_right: bool = False
    said: int = 0
    came: int = 0

    def is_so(self, now_ms: int) -> bool:
        """Tell whether its time has come."""
        return self.since_ms < now_ms


def marks(trade: Trade, lent_s: Mapping[int, int], later_ms: int | None = None) -> tuple[Mark, ...]:
    """Return the marks of a trade, those too that a deadline may still bring.

    Args:
        trade: its fold, at any time.
        lent_s: for how long each leg's goods are lent, by its number, where they are.
        later_ms: the later time on which all parties have agreed beside the entries.
    """
    return (*_late(trade, lent_s, later_ms), *_nobody_came(trade, later_ms), *_less_came(trade))


def _late(trade: Trade, lent_s: Mapping[int, int], later_ms: int | None) -> Iterator[Mark]:
    for leg in trade.legs:
        if leg.handover is None or leg.number not in lent_s:
            continue
        due_ms = max(leg.handover.at_ms + lent_s[leg.number] * 1000, later_ms or 0)
        borrower = _borrower(trade, leg)
        back_ms = leg.returned.at_ms if leg.returned else None
        if borrower is not None and (back_ms is None or back_ms > due_ms):
            entry = (leg.returned or leg.handover).id
            is_back = back_ms is not None
            yield Mark(MarkKind.LATE, leg.number, (borrower,), due_ms, entry, back_ms, is_back)


def _borrower(trade: Trade, leg: Leg) -> bytes | None:
    """Return who ends up with a leg's goods, by whosever hands they go."""
    for __ in trade.legs:
        if leg.to == TAKER or leg.lister == trade.taker:
            break
        leg = trade.legs[leg.to - 1]
    return trade.party(leg.to)


def _nobody_came(trade: Trade, later_ms: int | None) -> Iterator[Mark]:
    if trade.state in (TradeState.CONFIRMED, TradeState.NO_SHOW):
        until_ms = max(leg.handover_until_ms for leg in trade.legs)
        parties = tuple(sorted(trade.parties()))
        since_ms = max(until_ms, later_ms or 0)
        yield Mark(MarkKind.NOBODY_CAME, 0, parties, since_ms, trade.id)


def _less_came(trade: Trade) -> Iterator[Mark]:
    for leg in trade.legs:
        giver, receiver, receipt = leg.lister, trade.party(leg.to), leg.goods_receipt
        if leg.handover is None or receipt is None or giver is None or receiver is None:
            continue
        said, came = uint_fact(leg.handover, 1), uint_fact(receipt, 1)
        # A first complaint after that time comes too late to be answered.
        is_heard = leg.disputed or receipt.at_ms <= leg.delivered_after_ms
        if came < said and is_heard:
            yield Mark(
                MarkKind.LESS_CAME,
                leg.number,
                (giver, receiver),
                receipt.at_ms,
                receipt.id,
                is_put_right=not leg.disputed,
                said=said,
                came=came,
            )
