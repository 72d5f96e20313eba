"""View models for a trade: its progress line, its chain of custody and the user's next action.

The API reports all the steps that the user can take. A page asks for only one at a time, and
`_next_action` decides which.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import tzinfo
from typing import Final, Literal, NamedTuple

from passby.node.api.trade_types import DebtJson, LegJson, TradeJson
from passby.node.parsing.word_table_loader import lines_of, tables
from passby.node.web import formatting
from passby.node.web.lot_view import picture_of
from passby.node.web.stale_pages import shown_trade
from passby.protocol.errors import Recall
from passby.protocol.i18n import gettext as _
from passby.protocol.units import Unit

# The custody diagram of a trade with carriers. It shows the seller, the carriers and the buyer the
# same information: who has the goods now, who is next, by when and where.

_IN_TRANSIT_STATES: Final = frozenset({"CONFIRMED", "IN_CUSTODY"})
"""The trade states in which one party is expected to pass the goods on."""
Way = Literal["", "done", "next", "ahead"]


class CustodyParty(NamedTuple):
    """One party in the diagram that shows who has the goods in a trade with carriers.

    Attributes:
        author, name: the party's key and display name.
        part: their role as text: giving, carrying or receiving the goods.
        when: when they received the goods, or the deadline for receiving them.
        where: the town or district of the handover, if known.
        has_it: whether they have the goods now.
        is_bringing: whether they are a carrier.
        before, after: the progress of the hop to this party, and of the hop to the next party.
    """

    author: str
    name: str
    part: str
    when: str
    where: str
    has_it: bool
    is_bringing: bool
    before: Way
    after: Way


class CustodyDiagram(NamedTuple):
    """The custody diagram: a sentence that says who has the goods, and all parties in order."""

    says: str
    row: tuple[CustodyParty, ...]


class Party(NamedTuple):
    """A party to a trade: its key in hex, and its name."""

    author: str
    name: str


def hops_of(trade: TradeJson) -> list[LegJson]:
    """Return the trade's legs (seller's and carriers' offers) in the order the goods travel.

    There is only one leg if the trade has no carrier.
    """
    legs = trade["legs"]
    hops = [legs[0]]
    while hops[-1]["to"] and len(hops) < len(legs):
        hops.append(legs[hops[-1]["to"] - 1])
    return hops


def is_carried(trade: TradeJson) -> bool:
    """Return whether a carrier transports the goods from the seller to the buyer."""
    return any(leg["carries"] for leg in trade["legs"])


def parties_of(trade: TradeJson) -> list[Party]:
    """Return the parties who handle the goods in order: the seller, any carriers, and the buyer."""
    listers = [Party(leg["lister"] or "", leg["lister_name"] or "") for leg in hops_of(trade)]
    parties = [*listers, Party(trade["taker"], trade["taker_name"] or "")]
    return [party._replace(name=party.name or _("a neighbour")) for party in parties]


def holder_at(trade: TradeJson) -> int:
    """Return the index in `parties_of(trade)` of the party who currently has the goods."""
    holder = trade["custody"][0]["holder"] if trade["custody"] else None
    keys = [party.author for party in parties_of(trade)]
    return keys.index(holder) if holder in keys else 0


def partner_in(trade: TradeJson) -> Party:
    """Return the party whom the user deals with next: to receive the goods or to pass them on."""
    parties, holder_index = parties_of(trade), holder_at(trade)
    if trade["role"] == "taker":
        return parties[-2]
    own_index = next((index for index, leg in enumerate(hops_of(trade)) if leg["own"]), 0)
    if holder_index < own_index:
        return parties[own_index - 1]
    return parties[own_index + 1] if holder_index == own_index else parties[-1]


def hands_of(trade: TradeJson, now_ms: int, zone: tzinfo) -> CustodyDiagram | None:
    """Build the custody diagram of a trade, or return None if the trade has no carrier."""
    if not is_carried(trade):
        return None
    hops, parties, holder_index = hops_of(trade), parties_of(trade), holder_at(trade)
    is_moving = trade["state"] in _IN_TRANSIT_STATES
    handover_ms = {
        entry["author"]: entry["at_ms"]
        for entry in trade.get("entries", ())
        if entry["type"] == "handover"
    }
    last = len(parties) - 1

    def hop_progress(hop: int) -> Way:
        """Return the progress of the hop from party number `hop` to the next party."""
        if not 0 <= hop < last:
            return ""
        return (
            "done"
            if hop < holder_index
            else "next"
            if hop == holder_index and is_moving
            else "ahead"
        )

    def time_text(index: int) -> str:
        if index == 0:
            return ""
        previous_leg = hops[index - 1]
        if index <= holder_index:
            received_ms = handover_ms.get(previous_leg["lister"] or "")
            return formatting.ago(received_ms, now_ms, zone) if received_ms else ""
        return formatting.due(previous_leg["handover_until_ms"], now_ms, zone)

    def place_text(index: int) -> str:
        if index == last:
            place = way["to"] if (way := hops[-1]["way"]) else None
        else:
            place = hops[0]["near"] if index == 0 else ""
        return _("in {place}", place=place) if place else ""

    def role_text(index: int) -> str:
        if index == 0:
            return _("gives it")
        return _("gets it") if index == last else _("brings it")

    row = tuple(
        CustodyParty(
            party.author,
            party.name,
            role_text(index),
            time_text(index),
            place_text(index),
            index == holder_index,
            0 < index < last,
            hop_progress(index - 1),
            hop_progress(index),
        )
        for index, party in enumerate(parties)
    )
    holder_name = parties[holder_index].name
    caption = _("{who} has it.", who=holder_name)
    if is_moving and holder_index < last:
        caption = _(
            "{who} has it, and {other} is next.",
            who=holder_name,
            other=parties[holder_index + 1].name,
        )
    return CustodyDiagram(caption, row)


_TABLES: Final = tables(__file__)

_ENDED_TEXTS: Final = lines_of(_TABLES["over"])
_BUTTONS: Final = lines_of(_TABLES["buttons"])


_HANDOVER_STAGE: Final = 2
"""The index of the handover in a trade's progress line."""


class ProgressStage(NamedTuple):
    """One stage in a trade's progress line: its label, its time, and "done", "now" or ""."""

    name: str
    when: str
    state: str


class Turn(NamedTuple):
    """The next action that the user can take in a trade.

    Attributes:
        kind: selects the form that the page shows. See `templates/trade_turn.html`.
        heading: the question or prompt shown to the user.
        by: the deadline, as display text.
        is_late: whether the deadline has passed, so that the other party is waiting.
        why_not: why accepting would currently fail, or "".
        can_wait: whether the buyer can be put on the waiting list instead.
    """

    kind: str
    heading: str
    by: str
    is_late: bool = False
    why_not: str = ""
    can_wait: bool = False

    @property
    def is_awaited(self) -> bool:
        """Whether the user is expected to act now. A loan need not be returned before it is due."""
        return self.is_late or self.kind not in {"return", "return-words", "more"}

    @property
    def button(self) -> str:
        return _(_BUTTONS.get(self.kind, "Answer"))


class Settling(NamedTuple):
    """A sum that may be paid when less arrived than was handed over: pro rata or in full.

    It is given in minor currency units and as display text.
    """

    minor: int
    text: str


class TradeView(NamedTuple):
    """The data that templates need to display a trade from the user's point of view.

    Attributes:
        is_back: whether the goods have been returned.
        can_come_back: whether the user has a return code to give to the borrower.
        is_out: whether the goods are currently on loan.
        others: the names of all the other parties.
        other_keys: the keys of all the other parties.
        sums: the amounts that the buyer may have paid, if they reported a short delivery.
        handed: the number of pieces that were handed over.
        seen: the displayed terms, as the value of the hidden `seen` field of each step's form.
        may_leave: whether the user can still cancel the trade.
        owes: the amount that the user must pay, now or at the handover, or "" for nothing.
        has_paid: whether the user has reported the payment.
        beside: a secondary action while payment is due, such as returning a loan.
        asks_day: a new handover time that is waiting for the user's agreement, or "".
        recalls: the recalls of goods that are not delivered yet.
        needs_acknowledgement: whether the trade is on hold until the user accepts a recall.
    """

    id: str
    path: str
    title: str
    name: str
    picture: str
    terms: str
    other: str
    other_key: str
    is_giver: bool
    is_loan: bool
    is_open: bool
    stations: tuple[ProgressStage, ...]
    turn: Turn | None
    waits: str
    over: str
    is_back: bool
    can_come_back: bool
    is_out: bool
    others: str
    other_keys: frozenset[str]
    sums: tuple[Settling, ...]
    handed: int
    seen: Mapping[str, str] = {}
    may_leave: bool = False
    owes: str = ""
    has_paid: bool = False
    beside: Turn | None = None
    asks_day: str = ""
    recalls: tuple[Recall, ...] = ()
    needs_acknowledgement: bool = False


def trade_view(trade: TradeJson, now_ms: int, zone: tzinfo) -> TradeView:
    """Build the view of a trade from its API JSON."""
    leg = trade["legs"][0]
    is_giver = trade["role"] in {"lister", "carrier"}
    other = trade["taker_name"] if is_giver else leg["lister_name"]
    other_key = trade["taker"] if is_giver else leg["lister"] or ""
    name = leg["name"] or _("Something")
    other = other or _("a neighbour")
    others = [Party(other_key, other)]
    if is_carried(trade):
        other_key, other = partner_in(trade)
        others = [party for party in parties_of(trade) if party.author != _own_key(trade)]
    turn, secondary_turn = (
        _next_action(trade, leg, other, is_giver=is_giver, now_ms=now_ms, zone=zone),
        None,
    )
    owed, requested_day = _debts(trade, to_you=False), trade["day_asked"]
    due = [debt for debt in owed if debt["due"] and not debt["said_paid_ms"]]
    if due and (turn is None or not turn.is_awaited):
        turn, secondary_turn = Turn("pay", formatting.owing(due), ""), turn
    return TradeView(
        id=trade["id"],
        path=f"/trade/{trade['id']}",
        title=_title(trade, name, other, is_giver=is_giver),
        name=name,
        picture=picture_of(leg),
        terms=_terms_text(trade, leg, now_ms, zone),
        other=other,
        other_key=other_key,
        is_giver=is_giver,
        is_loan=bool(leg["lent_s"]),
        is_open=trade["state"] in {"PROPOSED", "RESERVED", "CONFIRMED", "IN_CUSTODY", "DELIVERED"},
        stations=_progress_stages(trade, leg, now_ms, zone),
        turn=turn,
        waits=_waiting_text(trade, other) if turn is None else "",
        over=""
        if trade["state"] not in _ENDED_TEXTS or _is_short_delivery(leg)
        else _(_ENDED_TEXTS[trade["state"]]),
        is_back=trade["state"] == "RETURNED",
        can_come_back=is_giver and bool(trade["return_code"]),
        is_out=_is_on_loan(trade, leg),
        others=_(" and ").join(party.name for party in others),
        other_keys=frozenset(party.author for party in others),
        sums=_sums(leg) if is_giver and _is_short_delivery(leg) else (),
        handed=(leg["handed_amount"] or 0) if leg["unit"] == Unit.PIECE.value else 0,
        seen=shown_trade(trade),
        may_leave=trade["may_leave"],
        owes=formatting.sum_of(owed),
        has_paid=any(debt["said_paid_ms"] for debt in owed),
        beside=secondary_turn,
        recalls=tuple(trade.get("recalls", ())),
        needs_acknowledgement=trade.get("needs_acknowledgement", False),
        asks_day=formatting.due(requested_day["until_ms"], now_ms, zone)
        if requested_day and not requested_day["said"]
        else "",
    )


def _debts(trade: TradeJson, *, to_you: bool) -> list[DebtJson]:
    """Return the trade's debts that are owed to the user, or by the user, excluding refunds."""
    return [debt for debt in trade["debts"] if debt["to_you"] == to_you and not debt["refund"]]


def _own_key(trade: TradeJson) -> str:
    """Return the key of the user's device in a trade."""
    own = next((leg["lister"] for leg in trade["legs"] if leg["own"]), trade["taker"])
    return str(own)


def _carried_title(trade: TradeJson, name: str) -> str:
    """Return the title of a trade with a carrier, given the listing's `name`."""
    parties = parties_of(trade)
    if trade["role"] == "taker":
        return _("{thing}, from {who}", thing=name, who=parties[0].name)
    if trade["state"] == "PROPOSED" and trade["role"] == "carrier":
        return _("{who} asks you to bring: {thing}", who=parties[-1].name, thing=name)
    return _("{thing}, for {who}", thing=name, who=parties[-1].name)


def _is_short_delivery(leg: LegJson) -> bool:
    """Return whether the seller and the buyer disagree about the quantity delivered."""
    return bool(leg["disputed"] and leg["handed_amount"] and leg["received_amount"] is not None)


def _sums(leg: LegJson) -> tuple[Settling, ...]:
    """Return the pro rata and the full price of a short delivery, or () if no payment is due."""
    total = leg["total_minor"] or 0
    if not total or leg["paid"]:
        return ()
    pro_rata = total * (leg["received_amount"] or 0) // (leg["handed_amount"] or 1)
    sums = dict.fromkeys((pro_rata, total))
    return tuple(Settling(minor, formatting.money(minor, leg["currency"] or "")) for minor in sums)


def _is_on_loan(trade: TradeJson, leg: LegJson) -> bool:
    """Return whether the goods of one offer in a trade (`leg`) are currently on loan."""
    is_handed_over = trade["state"] in {"IN_CUSTODY", "DELIVERED", "SETTLED"}
    return is_handed_over and bool(leg["lent_s"]) and not leg["returned"]


def _title(trade: TradeJson, name: str, other: str, *, is_giver: bool) -> str:
    if is_carried(trade):
        return _carried_title(trade, name)
    is_loan = bool(trade["legs"][0]["lent_s"])
    if trade["state"] == "PROPOSED" and is_giver:
        if is_loan:
            return _("{who} would like to borrow: {thing}", who=other, thing=name)
        return _("{who} would like: {thing}", who=other, thing=name)
    return _("{thing}, with {who}", thing=name, who=other)


def pickup_text(trade: TradeJson, now_ms: int, zone: tzinfo) -> str:
    """Return when the buyer expects to pass by, or "" if that is unknown or no longer matters."""
    if not trade["pickup_ms"] or trade["state"] not in {"PROPOSED", "RESERVED", "CONFIRMED"}:
        return ""
    return formatting.about(trade["pickup_ms"], now_ms, zone)


def _terms_text(trade: TradeJson, leg: LegJson, now_ms: int, zone: tzinfo) -> str:
    minor = sum(
        trade_leg["total_minor"] or 0 for trade_leg in trade["legs"] if not trade_leg["own"]
    )
    if trade["role"] in {"lister", "carrier"}:
        minor = sum(
            trade_leg["total_minor"] or 0 for trade_leg in trade["legs"] if trade_leg["own"]
        )
    amount_text = (
        ""
        if leg["amount"] == 1 or not leg["unit"]
        else formatting.amount(leg["amount"], leg["unit"])
    )
    price_text = formatting.money(minor, leg["currency"] or "EUR") if minor else _("for nothing")
    if (now_minor := leg["now_minor"]) is not None and now_minor != leg["total_minor"]:
        current_price = (
            formatting.money(now_minor, leg["currency"] or "") if now_minor else _("for nothing")
        )
        # Accepting applies the lower of the proposed price and the current price.
        is_dearer = now_minor > (leg["total_minor"] or 0)
        price_text = (
            _("{paid}, though it costs {now} today", paid=price_text, now=current_price)
            if is_dearer
            else current_price
        )
    until_ms = leg["handover_until_ms"]
    has_proposed_time = (
        trade["state"] == "PROPOSED" and until_ms and formatting.names_hour(until_ms, zone)
    )
    when = formatting.due(until_ms, now_ms, zone) if has_proposed_time else ""
    if pickup := pickup_text(trade, now_ms, zone):
        when = _("pickup {when}", when=pickup)
    return ", ".join(part for part in (amount_text, price_text, when) if part)


def _progress_stages(
    trade: TradeJson, leg: LegJson, now_ms: int, zone: tzinfo
) -> tuple[ProgressStage, ...]:
    """Return the four stages of a trade's progress line: asked, agreed, handover and completion."""
    state = trade["state"]
    is_free = not any(trade_leg["total_minor"] for trade_leg in trade["legs"])
    paid = _("Paid") if state == "SETTLED" else _("Payment")
    last = _("Back") if leg["lent_s"] else _("Done") if is_free else paid
    middle = _("On its way") if is_carried(trade) else _("At the door")
    names = (_("Asked"), _("Agreed"), middle, last)
    stages_done = {"PROPOSED": 0, "RESERVED": 1, "CONFIRMED": 2, "IN_CUSTODY": 3, "DELIVERED": 3}
    if _is_short_delivery(leg):
        stages_done["DISPUTED"] = 3
    current = stages_done.get(
        state, 4 if trade["fulfilled"] or state in {"SETTLED", "RETURNED"} else 1
    )
    if state == "SETTLED" and _is_on_loan(trade, leg):
        current = 3
    if state == "IN_CUSTODY" and holder_at(trade) < len(hops_of(trade)):
        current = _HANDOVER_STAGE
    until_ms = trade["put_off_until_ms"] or leg["handover_until_ms"]
    entry_times = {entry["type"]: entry["at_ms"] for entry in reversed(trade.get("entries", ()))}
    past = {
        0: trade["at_ms"],
        1: entry_times.get("commit"),
        _HANDOVER_STAGE: entry_times.get("handover"),
    }
    times = {index: formatting.ago(at_ms, now_ms, zone) for index, at_ms in past.items() if at_ms}
    if until_ms and current <= _HANDOVER_STAGE:
        pickup = pickup_text(trade, now_ms, zone)
        times[_HANDOVER_STAGE] = pickup or formatting.due(until_ms, now_ms, zone)
    if leg["back_by_ms"] and current == 3:
        times[3] = formatting.back(leg["back_by_ms"], now_ms, zone)
    elif not leg["lent_s"]:
        times[3] = formatting.sum_of(debt for debt in trade["debts"] if not debt["refund"])
    return tuple(
        ProgressStage(
            name,
            times.get(index, ""),
            "done"
            if index < current
            else "now"
            if index == current and state not in _ENDED_TEXTS
            else "",
        )
        for index, name in enumerate(names)
    )


def _next_action(
    trade: TradeJson,
    leg: LegJson,
    other: str,
    *,
    is_giver: bool,
    now_ms: int,
    zone: tzinfo,
) -> Turn | None:
    """Return the one action that the trade page asks of the user, or None if there is none."""
    steps = {step["step"]: step for step in trade["your_turn"]}
    taker = trade["taker_name"] or other
    is_carrier = trade["role"] == "carrier"

    def turn(kind: str, heading: str, step: str = "") -> Turn:
        by_ms = steps[step]["by_ms"] if step in steps else None
        return Turn(kind, heading, formatting.until(by_ms, now_ms, zone) if by_ms else "")

    if "receipt" in steps and _is_short_delivery(leg):
        received, handed = (
            formatting.amount(amount or 0, leg["unit"] or Unit.PIECE.value)
            for amount in (leg["received_amount"], leg["handed_amount"])
        )
        if is_giver:
            heading = _("{who} got {came} of {said}.", who=other, came=received, said=handed)
            return turn("less", heading, "receipt")
        heading = _("You said that {came} of {said} came.", came=received, said=handed)
        return turn("more", heading)
    if "reserve" in steps and not trade.get("queued"):
        heading = (
            _("Will you lend it to {who}?", who=other)
            if leg["lent_s"]
            else _("Will you bring it to {who}?", who=taker)
            if is_carrier
            else _("Can {who} have it?", who=taker)
        )
        reserve_step = steps["reserve"]
        why_not, can_wait = reserve_step["why_not"] or "", "--queue" in reserve_step["command"]
        if why_not and not can_wait:
            heading = _("{who} cannot have it now.", who=taker)
        return turn("answer", heading, "reserve")._replace(why_not=why_not, can_wait=can_wait)
    # In a trade with carriers, the buyer needs the handover code only once the last carrier has the
    # goods.
    is_next_recipient = (
        is_carrier or not is_carried(trade) or holder_at(trade) == len(hops_of(trade)) - 1
    )
    if (is_carrier or not is_giver) and trade["code"] and is_next_recipient and not leg["received"]:
        heading = _("Have you got it? Then show {who} your four words.", who=other)
        until_ms = trade["put_off_until_ms"] or leg["handover_until_ms"]
        deadline = formatting.due(until_ms, now_ms, zone) if until_ms else ""
        return Turn("words", heading, pickup_text(trade, now_ms, zone) or deadline)
    if "handover" in steps:
        heading = _("{who} has four words for you. How does each begin?", who=other)
        letters = turn("letters", heading, "handover")
        return letters._replace(by=pickup_text(trade, now_ms, zone) or letters.by)
    # A borrower acknowledges receipt before returning the goods, or the trade could not be rated.
    if "receipt" in steps and not is_giver:
        return turn("receive", _("Is all as you agreed?"), "receipt")
    if "return" in steps:
        heading = _("Bringing it back? {who} has four words for you.", who=other)
        back_ms = leg["back_by_ms"] or steps["return"]["by_ms"]
        deadline = formatting.back(back_ms, now_ms, zone) if back_ms else ""
        return Turn("return", heading, deadline, is_late=bool(back_ms and back_ms < now_ms))
    if "adjust" in steps:
        return turn("put-back", _("Is it with you again?"), "adjust")
    if "receipt" in steps:
        owed = _debts(trade, to_you=True)
        return turn("paid", formatting.owing(owed) if owed else _("Has {who} paid you?", who=taker))
    if is_giver and trade["return_code"]:
        heading = _("Have you got it back? Then show {who} your four words.", who=other)
        return turn("return-words", heading)
    return None


def _waiting_text(trade: TradeJson, other: str) -> str:
    waiting, owed = trade["waiting_for"], _debts(trade, to_you=False)
    if owed and all(debt["due"] and debt["said_paid_ms"] for debt in owed):
        return _("{paid}. You hear when it has come.", paid=formatting.owing(owed))
    if not waiting:
        return ""
    return _("It is {who}’s turn.", who=waiting[0]["name"] or other)
