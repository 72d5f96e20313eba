"""Drafts of the entries with which this device advances a trade.

    reserve    a seller sets stock aside and publishes the hashes of its handover codes
    confirm    the buyer accepts all reserves and publishes the hashes of its codes
    commit     a seller promises to deliver the reserved stock
    release    a seller frees the reserved stock
    cancel     the buyer leaves the trade, or a seller declines it before reserving

These functions neither decide nor write anything: `TradeService` does that. Proposals are drafted
in `proposal`, and handovers and receipts in `handover`.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from passby.ledger.entry_drafts import Draft, ReserveStock, Resolve
from passby.node.trade.handover import offer_seq
from passby.protocol import _single_seller
from passby.protocol.entry_types import EntryType
from passby.protocol.trade import TAKER, Leg, Trade
from passby.protocol.trade_next_steps import Step, cancel_names, release_causes

CONFIRM_WITHIN_S: Final = 4 * 24 * 3600
"""Seconds for the confirm and the commits if a trade has several sellers, a carrier or a swap.

The other sellers, the buyer and all sellers again have to be online in turn.
"""


def reserve_entries(
    trade: Trade,
    legs: Sequence[Leg],
    hashes: Mapping[int, Sequence[bytes]],
    at_ms: int,
    *,
    _grace_ms: int = 0,
) -> list[Draft]:
    """Build an unsigned reserve entry for each of `legs`, this device's offers in a trade.

    `hashes` maps each leg number to the hashes of its handover codes.
    """

    def commit_by_ms(leg: Leg) -> int:
        if _single_seller.has_single_seller(trade):
            return leg.handover_until_ms + _grace_ms
        return min(at_ms + CONFIRM_WITHIN_S * 1000, leg.handover_until_ms)

    return [
        Draft(
            EntryType.RESERVE,
            (trade.id, leg.lot),
            (commit_by_ms(leg), *hashes[leg.number]),
            move=ReserveStock(offer_seq(leg), leg.amount),
        )
        for leg in legs
    ]


def confirm_entry(trade: Trade, hashes: Sequence[bytes]) -> Draft:
    """Build the buyer's unsigned confirm entry, which references all sellers' reserve entries."""
    reserves = (leg.reserve.id for leg in trade.legs if leg.reserve)
    return Draft(EntryType.CONFIRM, (trade.id, *reserves), (trade.commit_by_ms or 0, *hashes))


def commit_entry(trade: Trade, leg: Leg) -> Draft:
    """Build the seller's unsigned commit entry for a reserved and confirmed offer (`leg`)."""
    assert trade.confirm is not None
    assert leg.reserve is not None
    return Draft(EntryType.COMMIT, (trade.id, trade.confirm.id, leg.reserve.id))


def ending_entries(
    trade: Trade,
    steps: Sequence[Step],
    reason: int,
    payload: bytes | None,
    because: tuple[bytes, ...] | None = None,
) -> list[Draft]:
    """Build the unsigned entries that leave a trade: a cancel, or one release per offer.

    The entries reference the earlier entries that justify them (their causes), so that they do not
    break the trade rules. If `because` is given, it replaces the causes of a release and is added
    to those of a cancel.
    """
    for step in steps:
        if step.type == EntryType.CANCEL:
            causes = cancel_names(trade) if step.number == TAKER else ()
            # Reference the commits. Otherwise a cancel dated after the commit deadline would claim
            # that they never arrived.
            refs = (trade.id, *causes, *(because or ()))
            return [Draft(EntryType.CANCEL, refs, (reason,), payload)]
    return [
        _release(trade, trade.legs[step.number - 1], reason, payload, because) for step in steps
    ]


def _release(
    trade: Trade, leg: Leg, reason: int, payload: bytes | None, because: tuple[bytes, ...] | None
) -> Draft:
    # A reserve that was too late to count has still set stock aside, so it must be released too.
    reserve = leg.reserve or leg.reserves[0]
    causes = release_causes(trade, leg) if because is None else because
    refs = (trade.id, reserve.id, *causes)
    move = Resolve(offer_seq(leg), reserve.seq, reserve.body.stock[3], 0)
    return Draft(EntryType.RELEASE, refs, (reason,), payload, move)
