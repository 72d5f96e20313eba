"""What a person reads of a trade: what may be done next, where the goods are, what was done.

Sentences name the one they are about first ("Anna hands over"), or leave that to the reader's
program ("to hand over to Bo"). A party is known by its number in the trade: 0 is the taker, others
are the listers of the lots in their order, of whom some may carry what others give.
"""

from __future__ import annotations

from datetime import tzinfo
from typing import Final, NamedTuple

from passby.ledger.lot_views import cell_until, said_in
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.json_value import Json
from passby.node.parsing.localised import show_amount, show_money
from passby.node.parsing.times import from_ms, show_span
from passby.node.participant import Participant
from passby.node.storage.trade_queries import owed_minor, priced_in, terms_in
from passby.node.trust.display_names import Names
from passby.protocol.entry import Entry
from passby.protocol.entry_types import EntryType, Receipted
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Terms
from passby.protocol.trade import TAKER, Leg, Trade
from passby.protocol.trade_parties import Custody, brought_to, says_call_off
from passby.protocol.trade_turns import Mark, MarkKind, Step
from passby.protocol.units import Unit

# What did not go as agreed in a trade, in words, and what the person at this node may do about
# it.
# The marks themselves are in `protocol.marks`. Nobody is blamed by one.

_ID_SHOWN: Final = 8


def shown_marks(node: Participant, trade: Trade, me: bytes) -> list[Json]:
    """Return the marks of a trade until now, each with what may be typed about it here.

    `me` is the device of this node's person that takes part; any other may type its steps, too.
    """
    return [
        {
            "kind": str(mark.kind),
            "number": mark.number,
            "parties": [
                {"party": party.hex(), "name": node.names.of(party)} for party in mark.parties
            ],
            "since_ms": mark.since_ms,
            "back_ms": mark.back_ms,
            "put_right": mark.is_put_right,
            "said": mark.said or None,
            "came": mark.came if mark.said else None,
            "words": _words(node, trade, mark),
            "command": None if mark.is_put_right else _command(node, trade, mark, me),
        }
        for mark in node.reputations.marks_in(trade)
    ]


def late_loans(node: Participant, trades: list[Trade]) -> list[Json]:
    """Return the loans that are not back by their time, as `GET /v1/status` lists them."""
    return [
        {"trade": trade.id.hex(), "words": mark["words"], "command": mark["command"]}
        for trade in trades
        for mark in shown_marks(node, trade, node.chains.author)
        if mark["kind"] == MarkKind.LATE and not mark["put_right"]
    ]


def answer_to_less(node: Participant, trade: Trade, step: Step) -> tuple[str, str] | None:
    """Return what a giver does, and types, where another amount came than it handed over."""
    if step.type != EntryType.RECEIPT:
        return None
    leg = trade.legs[step.number - 1]
    if not leg.disputed or step.party != leg.lister:
        return None
    if _is_owed(node, trade, step.number):
        # One receipt says both, so nobody has to agree by itself.
        return _("to say how much money came for it"), _accepting(node, trade, step.number)
    words = _("to agree that it came" if leg.handover is None else "to agree that less came")
    return words, _accepting(node, trade, step.number)


def _is_owed(node: Participant, trade: Trade, number: int) -> bool:
    leg = trade.legs[number - 1]
    return leg.money_receipt is None and bool(owed_minor(node.chains, trade, leg))


def _accepting(node: Participant, trade: Trade, number: int) -> str:
    """Return what settles that less came: once money has come, or none is owed, a plain yes."""
    identity = trade.id.hex()[:_ID_SHOWN]
    if _is_owed(node, trade, number):
        return f"passby receive {identity} --money"
    return f"passby accept {identity}"


def _words(node: Participant, trade: Trade, mark: Mark) -> str:
    match mark.kind:
        case MarkKind.LATE:
            late = show_span((mark.back_ms or node.clock()) - mark.since_ms)
            what, who = _name(node, trade, mark.number), node.names.shown(mark.parties[0])
            if mark.back_ms is not None:
                return _("{who} brought {what} back {late} late", who=who, what=what, late=late)
            return _("{who} was to bring {what} back {late} ago", who=who, what=what, late=late)
        case MarkKind.NOBODY_CAME:
            if mark.is_put_right:
                return _("nobody came; the two have met since")
            return _("nobody came, or only one did: nothing was handed over")
        case MarkKind.LESS_CAME:
            giver, receiver = map(node.names.shown, mark.parties)
            said, came = (
                _amount(node, trade, mark.number, much) for much in (mark.said, mark.came)
            )
            agreed = _("; {giver} agrees", giver=giver) if mark.is_put_right else ""
            return _(
                "{giver} handed over {said}, and {receiver} got {came}{agreed}",
                giver=giver,
                said=said,
                receiver=receiver,
                came=came,
                agreed=agreed,
            )


def _name(node: Participant, trade: Trade, number: int) -> str:
    said = said_in(node.chains.reader.record(trade.legs[number - 1].lot))
    return f"“{said.name}”" if said else _("it")


def _amount(node: Participant, trade: Trade, number: int, much: int) -> str:
    leg = trade.legs[number - 1]
    # What is carried is counted as whoever gives it counts it, not as room.
    while brought := brought_to(trade, leg):
        leg = brought[0]
    priced = priced_in(terms_in(node.chains, trade), leg)
    return show_amount(TypedAmount(much, priced.unit)) if priced else f"{much:,}"


def _command(node: Participant, trade: Trade, mark: Mark, me: bytes) -> str | None:
    """Return what the person here may type to put a mark right; None where it is for others."""
    identity = trade.id.hex()[:_ID_SHOWN]
    match mark.kind:
        case MarkKind.LATE if trade.legs[mark.number - 1].lister == me:
            return f'passby say {identity} "{_("Can you bring it back?")}"'
        case MarkKind.LATE if me in mark.parties:
            return f"passby return {identity}"
        case MarkKind.NOBODY_CAME if me in mark.parties:
            return _meeting_again(node, trade, me)
        case MarkKind.LESS_CAME if trade.legs[mark.number - 1].lister == me:
            return _accepting(node, trade, mark.number)
        case _:
            return None


def _meeting_again(node: Participant, trade: Trade, me: bytes) -> str | None:
    """Return how to offer again what nobody fetched, or to ask for it again."""
    chains, now_ms = node.chains, node.clock()
    for leg in trade.legs:
        lot = node.own_offers.newest(leg.lot)
        record, stock = chains.reader.record(lot), chains.reader.lot(lot)
        if record is None or stock is None or stock.closed:
            continue
        has_ended = cell_until(record)[1] < now_ms
        identity = node.own_offers.first(lot).hex()[:_ID_SHOWN]
        if leg.lister == me and has_ended and stock.remaining:
            return f'passby edit {identity} --until "2 weeks"'
        if trade.taker == me and not has_ended and stock.remaining:
            return f"passby propose {identity}"
    return None


def named_day(at_ms: int, zone: tzinfo) -> str:
    """Return "Sunday 27 December at 11:00", without the hour where the whole day counts.

    It is never "tomorrow": a message is read on another day, too.
    """
    try:
        at = from_ms(at_ms, zone)
    except UsageError:  # beyond all calendars
        return _("later")
    date = _("{day} {month}", day=at.day, month=_(f"{at:%B}"))
    day = _("{weekday} {date}", weekday=_(f"{at:%A}"), date=date)
    time = f"{at:%H:%M}"
    return day if time == "23:59" else _("{day} at {time}", day=day, time=time)


def another_day_words(until_ms: int, zone: tzinfo, *, is_yes: bool, is_loan: bool) -> str:
    """Return what asks for another day to meet, or to bring back a loan; or says yes to it."""
    day = named_day(until_ms, zone)
    if is_yes:
        return _("Yes, {day} suits me.", day=day)
    if is_loan:
        return _("Can it come back by {day} instead?", day=day)
    return _("Can we meet on {day} instead?", day=day)


class _StepWords(NamedTuple):
    """What a step is, and what its party types for it; nothing where its node takes it."""

    to_do: str
    command: str = ""


_STEPS: Final = {
    EntryType.RESERVE: _StepWords("to accept", "accept {id}"),
    EntryType.CONFIRM: _StepWords("to confirm, which their node does"),
    EntryType.COMMIT: _StepWords("to promise it, which their node does"),
    EntryType.HANDOVER: _StepWords("to hand over", "handover {id} --code WORDS"),
    EntryType.RECEIPT: _StepWords("to say that it arrived", "receive {id}"),
    EntryType.CANCEL: _StepWords("to step back", "cancel {id}"),
    EntryType.RELEASE: _StepWords("to free what was set aside", "cancel {id}"),
    EntryType.ADJUST: _StepWords("to put what came back on offer again", "putback {id}"),
}
_DONE: Final[dict[int, str]] = {
    EntryType.PROPOSE: "asks for it",
    EntryType.RESERVE: "says yes and sets it aside",
    EntryType.CONFIRM: "agrees",
    EntryType.COMMIT: "promises it",
    EntryType.HANDOVER: "hands over",
    EntryType.RELEASE: "frees what was set aside",
    EntryType.CANCEL: "takes it back",
}


class TradeWords:
    """Says one trade in words.

    Args:
        trade: the trade as it stands.
        terms: what was agreed, where that can be read.
        names: what its parties are called.
    """

    def __init__(self, trade: Trade, terms: Terms | None, names: Names) -> None:
        self._trade = trade
        self._terms = terms
        self._names = names

    def to_do(self, step: Step) -> str:
        """Return what a step is, and with whom; who takes it is left out.

        Of a return, `by_ms` is when a loan is due; None where the goods are not lent.
        """
        trade = self._trade
        if step.type not in (EntryType.HANDOVER, EntryType.RECEIPT):
            return _(_STEPS[step.type].to_do)
        leg = trade.legs[step.number - 1]
        giver, receiver = self._party(leg.number), self._party(leg.to)
        if step.back:
            return _("to give it back to {giver}", giver=giver) + (
                _(", if nobody takes it") if step.by_ms is None else ""
            )
        if step.type == EntryType.HANDOVER:
            is_last = leg.to == TAKER or leg.lister == trade.taker
            return _("to hand over to {receiver}", receiver=receiver) + (
                "" if is_last else _(", who carries it on")
            )
        if step.party != leg.lister:
            givers = {up.lister for up in trade.legs if up.to == leg.to}
            return _("to say that it arrived") + (
                _(" from {giver}", giver=giver) if len(givers) > 1 else ""
            )
        # The goods may come by way of others; who takes them pays all, but for its own.
        payer = receiver if leg.lister == trade.taker else self._party(TAKER)
        return _("to say that {payer}'s money has come", payer=payer)

    def command(self, step: Step, *, is_unclaimed: bool) -> str:
        """Return what a step's party types to take it.

        Args:
            step: one that its node does not take by itself.
            is_unclaimed: it confirms goods of which nobody says yet that they changed hands.
        """
        command = "return {id} --code WORDS" if step.back else _STEPS[step.type].command
        if step.type == EntryType.RECEIPT:
            leg = self._trade.legs[step.number - 1]
            if leg.lister == step.party != self._trade.party(leg.to):
                command += " --money"
            elif is_unclaimed:
                command += " --amount AMOUNT"
        return "passby " + command.format(id=self._trade.id.hex()[:_ID_SHOWN])

    def custody(self, custody: Custody, *, is_on_offer: bool) -> str:
        """Return who has the goods, and as what; `is_on_offer` if their giver offers them again."""
        trade, leg = self._trade, self._trade.legs[custody.number - 1]
        if custody.holder == TAKER or (leg.lister == trade.taker and custody.holder == leg.to):
            part = _("who takes it")
        else:
            part = _("who gives it" if custody.holder == custody.number else "who carries it")
        back = _("back ") if custody.is_back else ""
        again = _(", on offer again") if is_on_offer else ""
        return _(
            "{back}with {party}, {part}{again}",
            back=back,
            party=self._party(custody.holder),
            part=part,
            again=again,
        )

    def done(self, entry: Entry) -> str:
        """Return what an entry of the trade says, beginning with who says it."""
        return f"{self._names.shown(entry.author)} {self._done(entry)}"

    def _done(self, entry: Entry) -> str:
        kind = entry.body.type
        if kind in (EntryType.CANCEL, EntryType.RELEASE) and says_call_off(entry):
            return _("calls it off")
        if kind == EntryType.RECEIPT:
            return self._received(entry)
        if kind == EntryType.HANDOVER and not entry.body.stock:
            return _("gives the goods back")
        if kind == EntryType.CANCEL and entry.author != self._trade.taker:
            return _("says no")
        return _(_DONE.get(kind) or "says something about this trade")

    def _received(self, receipt: Entry) -> str:
        """Return what a receipt says, with how much where that is not what was agreed."""
        is_goods = receipt.body.facts[0] == Receipted.GOODS
        what = _("the goods" if is_goods else "the money")
        leg = self._leg_of(receipt)
        priced = priced_in(self._terms, leg) if leg else None
        if leg is None or priced is None:
            return _("has {what}", what=what)
        got = amount_in(receipt) or 0
        goods, unit = self.goods(leg)
        agreed = goods if is_goods else priced.total_minor
        if got == agreed:
            return _("has {what}", what=what) if got or is_goods else _("is owed nothing")
        if not got:
            return _("has got none of {what}", what=what)
        if not is_goods:
            return _(
                "has {show_money} of {what}", show_money=show_money(got, priced.currency), what=what
            )
        if unit is None:
            return _("has another amount of {what} than was agreed", what=what)
        return _(
            "has {show_amount} of {what}",
            show_amount=show_amount(TypedAmount(got, unit)),
            what=what,
        )

    def goods(self, leg: Leg) -> tuple[int, Unit | None]:
        """Return how much was agreed to come with a leg, and its unit; None if there are several.

        What is carried is counted as whoever gives it counts it, not as room.
        """
        found = self._carried_in(leg)
        units = {priced.unit for each in found if (priced := priced_in(self._terms, each))}
        return sum(each.amount for each in found), units.pop() if len(units) == 1 else None

    def _leg_of(self, receipt: Entry) -> Leg | None:
        named = set(receipt.body.refs)
        for leg in self._trade.legs:
            if any(
                one and one.id in named for one in (leg.handover, leg.commit, leg.goods_receipt)
            ):
                return leg
        return None

    def _carried_in(self, leg: Leg) -> list[Leg]:
        """Return whose goods come with a leg: its own, or those that its lister carries."""
        brought = brought_to(self._trade, leg)
        return [each for up in brought for each in self._carried_in(up)] if brought else [leg]

    def _party(self, number: int) -> str:
        key = self._trade.party(number)
        return self._names.shown(key) if key else _("somebody whose offer is not here yet")


def amount_in(entry: Entry | None) -> int | None:
    """Return how much a handover or a receipt says there was."""
    fact = entry.body.facts[1] if entry is not None else None
    return fact if isinstance(fact, int) else None
