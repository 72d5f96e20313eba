"""Computes the state of a trade as a pure function of its entries and the current time.

The parties to a proposal are numbered. Party 0 is the buyer (the taker), and parties 1 to n are the
offers (lots) in the order of the proposal, each represented by its author, the seller (lister). An
offer's goods go to the party given by its `to` fact, and every path ends at the buyer. The steps
are:

    propose (buyer) -> reserve (each seller) -> confirm (buyer) -> commit (each seller)
    -> handover (each giver) -> receipt for goods (each receiver) and for money (each seller)

The result depends only on the set of entries, not on their order of arrival. Order matters only
within one author's chain, where it is objective, for example whether a release precedes a commit,
or a cancel precedes a reserve or confirm. There are two kinds of result:

- The state depends on the entries and the time, and can change when a delayed entry arrives.
- A fault (a breach of the rules) rests on a few entries that the accused signed or referenced, and
  no further entry removes it. A fault therefore never depends on which of two reserves or confirms
  counts, and is not reported while an entry cited as a cause is missing.

See docs/reference/protocol/trades.md.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from typing import Final, NamedTuple

from passby.protocol import _single_seller
from passby.protocol.entry import Entry
from passby.protocol.entry_types import EntryType, Receipted, check_shape
from passby.protocol.errors import RemoteError
from passby.protocol.handover_secret import secret_hash
from passby.protocol.limits import TRADE_STEPS_MAX
from passby.protocol.trade_model import (
    OPEN_STATES,
    TAKER,
    EntriesByType,
    Leg,
    Trade,
    TradeFault,
    TradeState,
    call_offs,
    causes,
    faults,
    kept_goods,
    uint_fact,
    unshown,
)

__all__ = [
    "OPEN_STATES",
    "TAKER",
    "TIMEOUTS",
    "Leg",
    "Timeout",
    "Trade",
    "TradeFault",
    "TradeState",
    "fold",
    "kept_goods",
]


class Timeout(NamedTuple):
    """The deadline of a trade state, the entry that is due by then, and the state after it.

    `writer` is the role that owes the `awaited` entry. `cleared_by` is the role and entry type that
    clean up after a missed deadline, if any.
    """

    deadline: str
    writer: str
    awaited: EntryType
    then: TradeState
    cleared_by: tuple[str, EntryType] | None


TIMEOUTS: Final[dict[TradeState, Timeout]] = {
    TradeState.PROPOSED: Timeout(
        "respond_by", "lister", EntryType.RESERVE, TradeState.LAPSED, ("lister", EntryType.RELEASE)
    ),
    TradeState.RESERVED: Timeout(
        "commit_by", "taker, then lister", EntryType.COMMIT, TradeState.LAPSED,
        ("lister", EntryType.RELEASE),
    ),
    TradeState.CONFIRMED: Timeout(
        "handover_until", "giver", EntryType.HANDOVER, TradeState.NO_SHOW,
        ("lister", EntryType.RELEASE),
    ),
    TradeState.IN_CUSTODY: Timeout(
        "handover or handover_until, + 24 h", "receiver", EntryType.RECEIPT, TradeState.DELIVERED,
        None,
    ),
}  # fmt: skip
"""The deadline of each trade state that has one.

Missing a deadline is never a breach, because the node may just have been offline.
"""


def fold(
    propose: Entry,
    entries: Iterable[Entry],
    now_ms: int,
    stands_in: Callable[[bytes, bytes], bool] = lambda _author, _party: False,
) -> Trade:
    """Compute the state of a trade at `now_ms` from its proposal and related entries.

    `propose` must have passed `check_shape`. `entries` may be in any order and should include the
    proposed offers, because a seller's entries do not count while its offer is missing. Entries
    that are invalid, late, duplicated, malformed or by a non-party are ignored, as are an author's
    entries after its first TRADE_STEPS_MAX. Proven breaches are listed in the result's `faults`.

    `stands_in(author, party)` returns whether `author` may write receipts on behalf of `party`.
    That is the case for another device of the same person once the party's device is revoked.
    """
    entries_by_id = {entry.id: entry for entry in entries}
    trade = Trade(propose, _build_legs(propose, entries_by_id))
    by_type = _group_by_type(propose, entries_by_id.values())
    _gather(trade, by_type)
    _count_reserves(trade)
    _count_confirm(trade)
    _count_commits(trade)
    _count_handovers(trade, by_type)
    _count_receipts(trade, by_type, entries_by_id, stands_in)
    trade.unshown = unshown(trade, entries_by_id)
    trade.faults = faults(trade, by_type)
    trade.called_off = call_offs(trade, by_type)
    trade.state = _state(trade, now_ms)
    return trade


def _build_legs(propose: Entry, entries_by_id: dict[bytes, Entry]) -> list[Leg]:
    legs: list[Leg] = []
    for number, lot in enumerate(propose.body.refs, 1):
        amount, to, until_ms = (uint_fact(propose, 3 * number - 1 + offset) for offset in range(3))
        offer = entries_by_id.get(lot)
        if offer is not None and (
            offer.body.type != EntryType.OFFER or not _has_valid_shape(offer)
        ):
            offer = None
        legs.append(Leg(number, lot, amount, to, until_ms, offer))
    return legs


def _has_valid_shape(entry: Entry) -> bool:
    try:
        check_shape(entry.body)
    except RemoteError:
        return False
    return True


def _group_by_type(propose: Entry, entries: Iterable[Entry]) -> EntriesByType:
    by_type: EntriesByType = {}
    related = (
        entry
        for entry in entries
        if entry.body.refs and entry.body.refs[0] == propose.id and _has_valid_shape(entry)
    )
    author_counts: Counter[bytes] = Counter()
    for entry in sorted(related, key=lambda entry: (entry.author, entry.seq, entry.id)):
        author_counts[entry.author] += 1
        if author_counts[entry.author] <= TRADE_STEPS_MAX:
            by_type.setdefault(entry.body.type, []).append(entry)
    return by_type


def _gather(trade: Trade, mine: EntriesByType) -> None:
    """Assign each party's entries, valid or not, to the trade and its offers (legs)."""
    by_taker = (entry for entry in mine.get(EntryType.CONFIRM, ()) if entry.author == trade.taker)
    trade.confirms = list(by_taker)
    by_taker = (entry for entry in mine.get(EntryType.CANCEL, ()) if entry.author == trade.taker)
    trade.cancels = list(by_taker)
    trade.cancel = trade.cancels[0] if trade.cancels else None
    for leg in trade.legs:

        def by_seller(kind: EntryType, leg: Leg = leg) -> Iterator[Entry]:
            return (entry for entry in mine.get(kind, ()) if entry.author == leg.lister)

        leg.reserves = [
            entry for entry in by_seller(EntryType.RESERVE) if entry.body.refs[1] == leg.lot
        ]
        if leg.lister != trade.taker:
            leg.refusals = list(by_seller(EntryType.CANCEL))
        reserve_ids = {entry.id for entry in leg.reserves}
        leg.commits = [
            entry for entry in by_seller(EntryType.COMMIT) if entry.body.refs[2] in reserve_ids
        ]
        leg.releases = [
            entry for entry in by_seller(EntryType.RELEASE) if entry.body.refs[1] in reserve_ids
        ]


def _count_reserves(trade: Trade) -> None:
    for leg in trade.legs:
        first = leg.reserves[0] if leg.reserves else None
        refusal = next(iter(leg.refusals), None)
        if refusal and (first is None or refusal.seq < first.seq):
            leg.declined = refusal
        if (
            first is not None
            and leg.declined is None
            and first.at_ms <= trade.respond_by_ms
            and first.body.stock[3] == leg.amount
            and len(first.body.facts) == 1 + len(trade.givers_to(leg.number))
        ):
            leg.reserve = first
        reserve = leg.reserve or first
        if reserve is not None:
            leg.release = next(
                (entry for entry in leg.releases if entry.body.refs[1] == reserve.id), None
            )
    reserves = [leg.reserve for leg in trade.legs if leg.reserve]
    if len(reserves) == len(trade.legs):
        trade.commit_by_ms = min(uint_fact(reserve, 0) for reserve in reserves)


def _count_confirm(trade: Trade) -> None:
    if not trade.confirms or trade.commit_by_ms is None:
        return
    first = trade.confirms[0]
    if (
        first.body.refs[1:] == tuple(leg.reserve.id for leg in trade.legs if leg.reserve)
        and uint_fact(first, 0) == trade.commit_by_ms
        and first.at_ms <= trade.commit_by_ms
        and len(first.body.facts) == 1 + len(trade.givers_to(TAKER))
        and (trade.cancel is None or first.seq < trade.cancel.seq)
    ):
        trade.confirm = first


def _count_commits(trade: Trade) -> None:
    for leg in trade.legs:
        if not leg.commits or trade.confirm is None or leg.reserve is None:
            continue
        first = leg.commits[0]
        released = leg.release is not None and leg.release.seq < first.seq
        if (
            first.body.refs[1:] == (trade.confirm.id, leg.reserve.id)
            and first.at_ms <= uint_fact(trade.confirm, 0)
            and not released
        ):
            leg.commit = first


def _count_handovers(trade: Trade, mine: EntriesByType) -> None:
    """Record a trade's handovers and returns that reveal the receiver's handover secret.

    The secret alone proves the transfer, so commits and deadlines are not checked. It may match any
    of the receiver's confirms or reserves, so that the receiver cannot invalidate a handover by
    publishing an older confirm later.
    """
    handovers = mine.get(EntryType.HANDOVER, ())
    for leg in trade.legs:
        commitments = trade.confirms if leg.to == TAKER else trade.legs[leg.to - 1].reserves
        leg.handovers = [
            entry
            for entry in handovers
            if entry.author == leg.lister
            and entry.body.stock
            and leg.offer is not None
            and entry.body.stock[0] == leg.offer.seq
            and _reveals_secret(trade, leg.number, leg.to, commitments, entry)
        ]
        leg.handover = leg.handovers[0] if leg.handovers else None
    for leg in trade.legs:
        handover_ids = {entry.id for entry in leg.handovers}
        leg.returns = [
            entry
            for entry in handovers
            if entry.author == trade.party(leg.to)
            and not entry.body.stock
            and handover_ids & set(entry.body.refs[3:])
            and _reveals_secret(trade, leg.to, leg.number, leg.reserves, entry)
        ]
        leg.returned = leg.returns[0] if leg.returns else None


def _reveals_secret(
    trade: Trade, giver: int, holder: int, commitments: list[Entry], handover: Entry
) -> bool:
    """Return whether `handover` reveals the secret that party `holder` created for party `giver`.

    The secret's hash is taken from the confirm or reserve that the handover references.
    """
    giver_key, holder_key = trade.party(giver), trade.party(holder)
    givers = trade.givers_to(holder)
    secret = handover.body.facts[0]
    commitment = next((entry for entry in commitments if entry.id == handover.body.refs[2]), None)
    if (
        giver_key is None
        or holder_key is None
        or commitment is None
        or not isinstance(secret, bytes)
        or len(commitment.body.facts) != 1 + len(givers)
    ):
        return False
    expected = commitment.body.facts[1 + givers.index(giver)]
    return secret_hash(trade.id, giver_key, holder_key, secret) == expected


def _count_receipts(
    trade: Trade,
    by_type: EntriesByType,
    entries_by_id: dict[bytes, Entry],
    stands_in: Callable[[bytes, bytes], bool],
) -> None:
    def receipts_by(party: bytes | None, kind: Receipted) -> list[Entry]:
        if party is None:
            return []
        receipts = [
            receipt
            for receipt in by_type.get(EntryType.RECEIPT, ())
            if receipt.body.facts[0] == kind
        ]
        direct = [receipt for receipt in receipts if receipt.author == party]
        by_proxy = [
            receipt
            for receipt in receipts
            if receipt.author != party and stands_in(receipt.author, party)
        ]
        # Receipts from a replacement device are ordered after those of the revoked device.
        return direct + sorted(by_proxy, key=lambda receipt: receipt.at_ms)

    for leg in trade.legs:
        valid_refs = {entry.id for entry in (*leg.handovers, *leg.commits)}
        receipts = receipts_by(trade.party(leg.to), Receipted.GOODS)
        goods = [entry for entry in receipts if entry.body.refs[1] in valid_refs]
        valid_refs.update(entry.id for entry in goods)
        receipts = receipts_by(leg.lister, Receipted.MONEY)
        money = [entry for entry in receipts if entry.body.refs[1] in valid_refs]
        leg.money_receipt = money[0] if money else None
        if goods:
            leg.goods_receipt = goods[-1]
            leg.disputed = _is_disputed(leg, goods, money, entries_by_id)
        if leg.returned is not None:
            adjusts = (
                entry
                for entry in entries_by_id.values()
                if entry.body.type == EntryType.ADJUST
                and entry.author == leg.lister
                and entry.body.refs == (leg.lot, leg.returned.id)
            )
            leg.put_back = min(adjusts, key=lambda entry: (entry.seq, entry.id), default=None)


def _is_disputed(
    leg: Leg, goods: list[Entry], money: list[Entry], entries_by_id: dict[bytes, Entry]
) -> bool:
    received_amount = uint_fact(goods[-1], 1)
    if leg.handover is None and received_amount == 0:
        # The receiver reports getting nothing and the giver claims no handover, so they agree.
        return False
    if leg.handover is not None:
        handed_amount = uint_fact(leg.handover, 1)
        timely = [entry for entry in goods if entry.at_ms <= leg.delivered_after_ms]
        if received_amount == handed_amount or all(
            uint_fact(entry, 1) == handed_amount for entry in timely
        ):
            return False
        # A late receipt at most repeats the complaint, so a response to the last timely one is
        # enough.
        goods = goods[goods.index(timely[-1]) :]
    else:
        goods = goods[-1:]
    receipt_ids = {entry.id for entry in goods}
    adjusts = (
        entry
        for entry in entries_by_id.values()
        if entry.body.type == EntryType.ADJUST and entry.author == leg.lister
    )
    return not any(receipt_ids & set(entry.body.refs) for entry in (*adjusts, *money))


def _state(trade: Trade, now_ms: int) -> TradeState:
    legs = trade.legs
    if any(leg.handover or leg.received for leg in legs):
        return _state_of_goods(trade, now_ms)
    if trade.cancel is not None:
        return TradeState.CANCELLED
    if any(leg.declined for leg in legs):
        return TradeState.DECLINED
    if any(leg.release for leg in legs):
        return _state_after_release(trade)
    if trade.commit_by_ms is None:
        return _apply_deadline(TradeState.PROPOSED, trade.respond_by_ms, now_ms)
    if all(leg.commit for leg in legs):
        last_ms = max(leg.handover_until_ms for leg in legs)
        return _apply_deadline(TradeState.CONFIRMED, last_ms, now_ms)
    return _apply_deadline(TradeState.RESERVED, trade.commit_by_ms, now_ms)


def _apply_deadline(state: TradeState, deadline_ms: int, now_ms: int) -> TradeState:
    return state if now_ms <= deadline_ms else TIMEOUTS[state].then


def _state_after_release(trade: Trade) -> TradeState:
    """Return the state of a trade that ended because a seller released its reserved stock.

    Releases that cite another release as their cause do not determine the state.
    """
    lapsed_ms = trade.respond_by_ms if trade.commit_by_ms is None else trade.commit_by_ms
    if _single_seller.has_single_seller(trade) and trade.commit_by_ms is not None:
        lapsed_ms = min(lapsed_ms, _single_seller.pickup_deadline_ms(trade))
    released = [(leg, leg.release) for leg in trade.legs if leg.release is not None]
    release_ids = {release.id for _, release in released}
    unprompted = [
        (leg, release) for leg, release in released if not release_ids & {*causes(release)}
    ]
    if any(release.at_ms <= lapsed_ms for leg, release in unprompted if not leg.commits):
        return TradeState.WITHDRAWN
    if any(release.at_ms <= leg.handover_until_ms for leg, release in unprompted if leg.commits):
        return TradeState.CANCELLED
    return TradeState.NO_SHOW if all(leg.commit for leg in trade.legs) else TradeState.LAPSED


def _state_of_goods(trade: Trade, now_ms: int) -> TradeState:
    legs = trade.legs
    if any(leg.disputed or _is_stuck_with_carrier(trade, leg, now_ms) for leg in legs):
        return TradeState.DISPUTED
    moved = [leg for leg in legs if leg.handover or leg.received]
    if all(leg.returned for leg in moved):
        return TradeState.RETURNED
    if any(_is_in_transit(trade, leg, now_ms) for leg in legs):
        return TradeState.IN_CUSTODY
    paid = all(leg.money_receipt for leg in moved if not leg.returned)
    return TradeState.SETTLED if paid else TradeState.DELIVERED


def _is_stuck_with_carrier(trade: Trade, leg: Leg, now_ms: int) -> bool:
    """Return whether a carrier who left the trade or ran out of time still has the goods."""
    is_over = leg.release is not None or now_ms > leg.kept_until_ms
    return is_over and kept_goods(trade, leg) is not None


def _is_in_transit(trade: Trade, leg: Leg, now_ms: int) -> bool:
    """Return whether the goods of one offer (`leg`) are in transit or awaiting a receipt.

    Without a receipt, goods count as delivered 24 hours after their handover or the handover
    deadline, whichever is later.
    """
    if leg.goods_receipt is not None or leg.returned is not None:
        return False
    if leg.handover is not None:
        return now_ms <= leg.delivered_after_ms
    if kept_goods(trade, leg) is not None:
        return True
    return leg.release is None and now_ms <= leg.handover_until_ms
