"""What this node agrees to: amounts, terms, shares and times, checked before a lot is set aside.

Nobody else enforces these rules: a reserve that goes against them still counts, and binds the
device that has signed it.

    check_amount      the offer hands out such an amount
    check_terms       the proposal says what the own offers say, or what was promised instead
    check_left        as much is left as is asked for
    check_shares      nobody gets more than one person's share
    is_kept_from      an offer is for people whom its lister trusts, for now
    check_stranger    somebody nobody vouches for has one lot set aside at a time
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from collections.abc import Set as AbstractSet
from functools import partial
from typing import Final

from passby.ledger.device_status import certificate_in
from passby.node.market.find_lots import is_swapped_only
from passby.node.parsing.amounts import TypedAmount
from passby.node.parsing.localised import show_amount
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import fold_of, offer_of, terms_in
from passby.node.trade.limits import HANDOVER_GRACE_S, PROPOSE_SKEW_MAX_S
from passby.node.trade.swaps import exchanged, swap_totals
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Offer, Terms, at_quoted, terms_of
from passby.protocol.trade import Leg, Trade, TradeState
from passby.protocol.trade_parties import brought_to
from passby.protocol.trade_turns import Step

HANDOVER_WITHIN_S: Final = 7 * 24 * 3600
"""Until when goods change hands if the offer names no hours: a week has a free evening in it."""
HANDOVER_AHEAD_MAX_S: Final = 366 * 24 * 3600
"""The latest hand-over that can be agreed: until then nothing frees what was set aside."""

_DAY_MS: Final = 24 * 3_600_000
_DECLINE: Final = "Decline with `passby cancel`."


# --- amounts -----------------------------------------------------------------------------


def check_amount(offer: Offer, amount: int, remaining: int) -> None:
    """Refuse an amount that the offer does not hand out.

    Raises:
        RefusedError: more than is left, below the minimum, or between two steps.
    """
    if remaining < 1:
        raise RefusedError("Nothing is left of this.", "`passby book` lists what is still there.")
    if amount > remaining:
        raise RefusedError(
            _(
                "Only {left} is left, not {asked}.",
                left=_shown(remaining, offer),
                asked=_shown(amount, offer),
            ),
            "Take less, or all that is left.",
        )
    if amount < min(offer.minimum, remaining) or amount < 1:
        raise RefusedError(
            _("At least {shown} must be taken.", shown=_shown(offer.minimum, offer)), "Take more."
        )
    share = min(offer.per_person or amount, offer.per_day or amount)
    if amount > share:
        raise RefusedError(
            _("One person gets at most {shown} of this.", shown=_shown(share, offer)),
            "Take less.",
        )
    if (amount - offer.minimum) % offer.step and amount != remaining:
        raise RefusedError(
            _(
                "This is handed out from {least} on in steps of {step}.",
                least=_shown(offer.minimum, offer),
                step=_shown(offer.step, offer),
            ),
            "Take an amount that fits, or all that is left.",
        )


def _shown(value: int, offer: Offer) -> str:
    return show_amount(TypedAmount(value, offer.unit))


# --- terms -------------------------------------------------------------------------------


def check_terms(
    chains: Chains,
    trade: Trade,
    now_ms: int,
    quoted: Mapping[bytes, int] | None = None,
    free: Callable[[bytes], int] | None = None,
) -> None:
    """Refuse a proposal that says something else than the own offers did at its time.

    What others ask for their lots is between them and the taker, who may have been quoted a price.

    Args:
        chains: what is held.
        trade: what is proposed.
        now_ms: this device's clock.
        quoted: own lots that this taker was promised at another total than the offer's.
        free: how much of an own lot can be set aside; by default what is left of it.

    Raises:
        RefusedError: the terms differ or have not arrived, or its times make no sense.
    """
    _check_times_and_parties(chains, trade, now_ms)
    terms = terms_in(chains, trade)
    if terms is None:
        raise RefusedError("What they ask for has not arrived, or is not theirs.")
    promised = quoted or {}
    left = free or partial(_left, chains)
    offers = [
        (leg.lot, _offer_for(chains, trade, leg, promised, left), leg.amount) for leg in trade.legs
    ]
    totals = {**swap_totals(chains, trade), **promised}
    asked = at_quoted(terms_of(offers, trade.propose.at_ms, None), totals)
    if not _agree(trade, chains.author, terms, asked):
        raise RefusedError(
            "The terms differ from what the offer says.",
            "Decline with `passby cancel`, and offer anew if the price has changed.",
        )


def check_left(chains: Chains, trade: Trade, free: Callable[[bytes], int]) -> None:
    """Refuse a proposal for more than is left, whoever the listers are."""
    for leg in trade.legs:
        record = chains.reader.record(leg.lot)
        if record is not None and not leg.reserves:
            check_amount(offer_of(record), leg.amount, free(leg.lot))


def _check_times_and_parties(chains: Chains, trade: Trade, now_ms: int) -> None:
    if trade.propose.at_ms > now_ms + PROPOSE_SKEW_MAX_S * 1000:
        raise RefusedError(
            "This was asked for in the future: one of your clocks is wrong.",
            "`passby doctor` checks the clock of this machine.",
        )
    if any(map(chains.is_frozen, trade.parties() - {chains.author})):
        raise RefusedError(
            "Somebody in this trade was caught with two histories, or breaking a rule.", _DECLINE
        )
    if any(leg.handover_until_ms > latest_ms(now_ms) for leg in trade.legs):
        raise RefusedError(
            "The hand-over would be more than a year ahead. Until then nothing would free what is"
            " set aside.",
            _DECLINE,
        )


def _left(chains: Chains, lot: bytes) -> int:
    stock = chains.reader.lot(lot)
    return stock.remaining if stock else 0


def _offer_for(
    chains: Chains,
    trade: Trade,
    leg: Leg,
    promised: Mapping[bytes, int],
    free: Callable[[bytes], int],
) -> Offer:
    """Return the offer of a leg, checked against what the trade does with it."""
    record = chains.reader.record(leg.lot)
    if record is None:
        raise RefusedError("An offer of this trade has not arrived yet.", "Try again.")
    offer = offer_of(record)
    is_own = leg.lister == chains.author
    if is_own:
        check_amount(offer, leg.amount, free(leg.lot))
    if offer.carriage is None and brought_to(trade, leg):
        raise RefusedError(
            _(
                "This trade would send goods by way of “{name}”, which offers no carriage.",
                name=offer.name,
            ),
            _DECLINE,
        )
    swapped = {each.lot for pair in exchanged(trade) for each in pair}
    if is_own and is_swapped_only(offer.price, offer.swap) and leg.lot not in {*promised, *swapped}:
        raise RefusedError(
            _("“{name}” is offered for a swap, and nothing is given for it.", name=offer.name),
            "Decline with `passby cancel`; to give it away to somebody, offer them the price 0.",
        )
    return offer


def _agree(trade: Trade, me: bytes, terms: Terms, asked: Terms) -> bool:
    """Tell whether terms name the trade's lots, and own ones at the price that is asked."""
    if len(terms.lots) != len(asked.lots):
        return False
    return all(
        said == wanted
        if leg.lister == me
        else (said.lot, said.amount, said.unit) == (wanted.lot, wanted.amount, wanted.unit)
        for leg, said, wanted in zip(trade.legs, terms.lots, asked.lots, strict=True)
    )


# --- how much one person gets ------------------------------------------------------------


def check_stranger(trade: Trade, others: Iterable[Trade], lister: bytes) -> None:
    """Refuse a second lot to a taker nobody vouches for: keys cost nothing, goods do.

    Args:
        trade: the one to set something aside for.
        others: further open trades of its taker with `lister`.
        lister: whose lots are set aside.

    Raises:
        RefusedError: something is set aside for the taker already, or this trade has several lots.
    """
    set_aside = [
        leg
        for each in others
        for leg in each.legs
        if leg.lister == lister and leg.reserves and not leg.releases and not leg.handovers
    ]
    asked = [leg for leg in trade.legs if leg.lister == lister]
    if len(set_aside) + len(asked) > 1:
        raise RefusedError(
            "Nobody you trust knows this person, who may have one thing set aside at a time.",
            _("If you know who it is: passby vouch {taker}", taker=trade.taker.hex()[:12]),
        )


def check_shares(chains: Chains, trade: Trade, now_ms: int) -> None:
    """Refuse a trade that gives its taker more of an own lot than the offer gives one person.

    What was set aside and released again does not count. Devices with the same root are one person.
    Anybody can make up further keys, so this works between honest people only.
    """
    for leg in trade.legs:
        record = chains.reader.record(leg.lot) if leg.lister == chains.author else None
        if record is None:
            continue
        offer = offer_of(record)
        if offer.per_person is None and offer.per_day is None:
            continue
        had = list(_had_before(chains, trade, leg, now_ms))
        for most, since_ms, words in (
            (offer.per_person, 0, "to one person"),
            (offer.per_day, now_ms - _DAY_MS, "to one person in a day"),
        ):
            taken = leg.amount + sum(amount for at_ms, amount in had if at_ms >= since_ms)
            if most is not None and taken > most:
                raise RefusedError(
                    _(
                        "At most {most} of this goes {to_whom}; with this it would be {taken}.",
                        most=_shown(most, offer),
                        to_whom=words,
                        taken=_shown(taken, offer),
                    ),
                    "Decline with `passby cancel`; others may still take it.",
                )


def is_kept_from(chains: Chains, taker: bytes, lister: bytes, offer: Offer, now_ms: int) -> bool:
    """Tell whether an offer is still for those whom its lister vouches for, and not for `taker`."""
    if offer.trusted_until_ms is None or offer.trusted_until_ms <= now_ms:
        return False
    person = _person_of(chains, taker)
    trusted = chains.reader.vouched_by(lister)
    return all(_person_of(chains, author) != person for author in trusted)


def _had_before(chains: Chains, trade: Trade, leg: Leg, now_ms: int) -> Iterator[tuple[int, int]]:
    """Yield when, and how much of a lot, the taker's person had set aside before, and kept."""
    person = _person_of(chains, trade.taker)

    def is_theirs(taker: bytes) -> bool:
        return _person_of(chains, taker) == person

    since_ms = leg.offer.at_ms if leg.offer else 0
    for __, other in kept_before(chains, {leg.lot}, since_ms, now_ms, is_theirs, trade.id):
        yield other.reserves[0].at_ms, other.amount


def _person_of(chains: Chains, author: bytes) -> bytes:
    certificate = certificate_in(chains.reader.record_at(author, 1))
    return author if certificate is None else certificate.root


def kept_before(
    chains: Chains,
    lots: AbstractSet[bytes],
    since_ms: int,
    now_ms: int,
    is_asked: Callable[[bytes], bool],
    besides: bytes | None = None,
    *,
    called_off: bool = False,
) -> Iterator[tuple[Trade, Leg]]:
    """Yield the legs in which some of `lots` was set aside, and then handed over or still is.

    Args:
        chains: what is held.
        lots: ids of offers.
        since_ms: trades proposed earlier do not count.
        now_ms: the time.
        is_asked: whether a taker's trades count.
        besides: a trade that does not count.
        called_off: whether those count, too, that somebody has called off.
    """
    for trade_id in chains.reader.trades(since_ms):
        record = chains.reader.record(trade_id)
        if record is None or trade_id == besides or lots.isdisjoint(record.entry.body.refs):
            continue
        if not is_asked(record.entry.author):
            continue
        other = fold_of(chains, trade_id, now_ms)
        for leg in other.legs:
            is_off = called_off and other.state is TradeState.CANCELLED
            if leg.lot in lots and leg.reserves and (leg.handovers or not leg.releases or is_off):
                yield other, leg


# --- times -------------------------------------------------------------------------------


def handover_until(offer: Offer, now_ms: int) -> int:
    """Return by when goods change hands unless something else is agreed."""
    if offer.window is not None and offer.window.until_ms > now_ms:
        return offer.window.until_ms + HANDOVER_GRACE_S * 1000
    return now_ms + HANDOVER_WITHIN_S * 1000


def latest_ms(now_ms: int) -> int:
    """Return the latest time for which a hand-over may be agreed."""
    return now_ms + HANDOVER_AHEAD_MAX_S * 1000


def binds_too_long(trade: Trade, step: Step) -> bool:
    """Tell whether a confirm would wait for the listers' commits until after the hand-over.

    No honest reserve asks for that: its lister could leave the taker bound for ever.
    """
    ends_ms = min(leg.handover_until_ms for leg in trade.legs)
    return step.type == EntryType.CONFIRM and (trade.commit_by_ms or 0) > ends_ms


def in_time(at_ms: int, by_ms: int) -> None:
    """Refuse an entry that would come too late to count: time has passed since it was begun."""
    if at_ms > by_ms:
        raise RefusedError(
            "The time for this step is over.", "`passby trade show` says what can be done now."
        )
