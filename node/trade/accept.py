"""Accept proposals for the user's offers, draft trade entries and manage the waiting list.

A UI calls `ProposalAcceptor.refusal` before it prompts the user to accept. Accepting runs exactly
the same checks.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Final, Protocol

from passby.ledger.entry_drafts import Draft, ReserveStock, Resolve
from passby.node.clock import Clock
from passby.node.home.atomic_files import PrivateFile
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import fold_of, offer_of
from passby.node.trade.handover import HandoverCodes, Handovers, offer_seq
from passby.node.trade.proposal_checks import (
    check_left,
    check_shares,
    check_stranger,
    check_terms,
    in_time,
)
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.payloads import Offer
from passby.protocol.trade import TAKER, Leg, Trade, TradeState
from passby.protocol.trade_turns import Step, cancel_names, release_causes


class Free(Protocol):
    """Callback that returns the quantity of an offer that is available to reserve."""

    def __call__(self, lot: bytes, *, is_freed: bool = False) -> int:
        """Return the available quantity of `lot`. With `is_freed`, include reserved stock."""


class ProposalAcceptor:
    """Validates proposals for the user's offers and accepts them by writing reserve entries.

    Args:
        codes: this device's handover codes, for receiving goods in a swap or a return.
        goods: supplies the trade steps that this device may currently take.
        is_vouched: returns whether an author is in the user's web of trust.
        open_with: returns the open trades that an author has proposed to this device.
    """

    def __init__(
        self,
        chains: Chains,
        clock: Clock,
        codes: HandoverCodes,
        goods: Handovers,
        is_vouched: Callable[[bytes], bool],
        open_with: Callable[[bytes], Iterable[Trade]],
    ) -> None:
        self._chains = chains
        self._clock = clock
        self._codes = codes
        self._handovers = goods
        self._is_vouched = is_vouched
        self._open_with = open_with
        self.quoted: Callable[[Trade], Mapping[bytes, int]] = lambda _trade: {}
        """Callback that returns the quoted total price for each of our lots in a trade, if any."""
        self.prepare: Callable[[Trade], Awaitable[None]] | None = None
        """Hook that runs just before a proposal is accepted, while the trade write lock is held."""
        self.free: Free = self._remaining
        """Callback that returns how much of a lot can be reserved once `prepare` has run."""

    def _remaining(self, lot: bytes, *, is_freed: bool = False) -> int:
        stock = self._chains.reader.lot(lot)
        return 0 if stock is None else stock.remaining + (stock.reserved if is_freed else 0)

    def refusal(
        self, trade: Trade, *, if_freed: bool = False, if_vouched: bool = False
    ) -> RefusedError | None:
        """Return the error that accepting `trade` would raise now, or None if it would succeed.

        `if_freed` assumes that all stock reserved for other buyers has been released, and
        `if_vouched` assumes that the buyer is trusted. For a trade of another of the user's
        devices, only the amounts are checked.
        """
        free = partial(self.free, is_freed=if_freed)
        try:
            if self._chains.author in trade.parties():
                self._check(trade, free, if_freed=if_freed, if_vouched=if_vouched)
            else:
                check_left(self._chains, trade, free)
        except RefusedError as error:
            return error
        return None

    def _check(
        self,
        trade: Trade,
        free: Callable[[bytes], int] | None = None,
        *,
        if_freed: bool = False,
        if_vouched: bool = False,
    ) -> None:
        check_terms(self._chains, trade, self._clock(), self.quoted(trade), free)
        check_shares(self._chains, trade, self._clock())
        me = self._chains.author
        if not (if_vouched or trade.taker == me or self._is_vouched(trade.taker)):
            check_stranger(trade, () if if_freed else self._open_with(trade.taker), me)

    async def say(self, trade: Trade) -> None:
        """Accept a proposal and reserve its stock, even if the offer has been edited since.

        Runs the `prepare` hook first. Raises `RefusedError` if the proposal fails the checks.
        """
        if self._handovers.mine(trade, EntryType.RESERVE):
            if (refusal := self.refusal(trade)) is not None:
                raise refusal
            if self.prepare is not None:
                await self.prepare(trade)
        await self.reserve(trade)

    async def reserve(self, trade: Trade) -> None:
        """Write a reserve entry for each of our offers in a proposal, without running `prepare`.

        The stock comes from the exact offer versions that the proposal references.

        Raises:
            RefusedError: it is not this device's turn, the terms do not match the offers, or too
                little stock is left.
        """
        leg_numbers = [step.number for step in self._handovers.mine(trade, EntryType.RESERVE)]
        if not leg_numbers:
            raise self._handovers.out_of_turn(trade, EntryType.RESERVE)
        self._check(trade)
        legs = [trade.legs[number - 1] for number in leg_numbers]
        hashes = {leg.number: await self._codes.hashes(trade, leg.number) for leg in legs}

        def draft(at_ms: int) -> list[Draft]:
            in_time(at_ms, trade.respond_by_ms)
            return reserve_entries(trade, legs, hashes, at_ms)

        await self._chains.say(draft)


# Drafts of the entries with which this device advances a trade:
#
#     reserve    a seller sets stock aside and publishes the hashes of its handover codes
#     confirm    the buyer accepts all reserves and publishes the hashes of its codes
#     commit     a seller promises to deliver the reserved stock
#     release    a seller frees the reserved stock
#     cancel     the buyer leaves the trade, or a seller declines it before reserving
#
# These functions neither decide nor write anything: `TradeService` does that. Proposals are drafted
# in `proposal`, and handovers and receipts in `handover`.

CONFIRM_WITHIN_S: Final = 24 * 3600
"""Seconds for which reserved stock waits for the buyer's confirm. The buyer may be offline."""


def reserve_entries(
    trade: Trade, legs: Sequence[Leg], hashes: Mapping[int, Sequence[bytes]], at_ms: int
) -> list[Draft]:
    """Draft a reserve entry for each of `legs`, which must be this device's own offers.

    `hashes` maps each leg number to the hashes of its handover codes.
    """
    return [
        Draft(
            EntryType.RESERVE,
            (trade.id, leg.lot),
            (min(at_ms + CONFIRM_WITHIN_S * 1000, leg.handover_until_ms), *hashes[leg.number]),
            move=ReserveStock(offer_seq(leg), leg.amount),
        )
        for leg in legs
    ]


def confirm_entry(trade: Trade, hashes: Sequence[bytes]) -> Draft:
    """Draft the buyer's confirm entry, which references all the reserves of the trade."""
    reserves = (leg.reserve.id for leg in trade.legs if leg.reserve)
    return Draft(EntryType.CONFIRM, (trade.id, *reserves), (trade.commit_by_ms or 0, *hashes))


def commit_entry(trade: Trade, leg: Leg) -> Draft:
    """Draft the seller's commit entry for a leg that has been reserved and confirmed."""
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
    """Draft the entries with which this device leaves a trade: a cancel, or one release per lot.

    The entries reference the causes that justify them, so that they are not breaches. If `because`
    is given, it replaces the causes of a release and is added to those of a cancel.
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


# The waiting list: proposals that the node accepts automatically once the stock is available again.
#
# A seller accepts one buyer and queues the others. If that buyer does not confirm in time, cancels
# or fails to show up, the node reserves the goods for the next buyer. Each proposal's response
# deadline limits how long it stays in the queue.

BACKUPS_MAX: Final = 256
"""Maximum number of proposals on the waiting list, more than a neighbourhood is likely to make."""

log = logging.getLogger(__name__)


class WaitingList:
    """Persistent queue of proposals for the user's offers, to accept when stock becomes free.

    The earliest proposal that can be served is accepted first.

    Args:
        path: the private file that stores the queue, or None to keep it in memory.
        refusal: returns the error that accepting a proposal would raise now, or None.
        newest: maps an offer's id to the id of its latest version.
    """

    def __init__(
        self,
        path: Path | None,
        chains: Chains,
        clock: Clock,
        refusal: Callable[[Trade], RefusedError | None],
        newest: Callable[[bytes], bytes],
    ) -> None:
        self._file = PrivateFile[tuple[bytes, ...]](path, tuple[bytes, ...], ())
        self._chains = chains
        self._clock = clock
        self._refusal = refusal
        self._newest = newest

    def add(self, trade: Trade) -> None:
        """Append a proposal for the user's offers to the queue, unless it is already queued.

        Raises:
            RefusedError: the proposal is no longer pending or is not addressed to this device, or
                the queue is full.
        """
        me = self._chains.author
        if trade.state is not TradeState.PROPOSED or not any(
            leg.lister == me for leg in trade.legs
        ):
            raise RefusedError(
                "This does not wait for your answer.", "`passby trade list` shows what does."
            )
        queued = self._file.read()
        if trade.id in queued:
            return
        if len(queued) >= BACKUPS_MAX:
            raise RefusedError("Too many wait already.", "Decline some with `passby cancel`.")
        self._file.write((*queued, trade.id))

    def has(self, trade_id: bytes) -> bool:
        return trade_id in self._file.read()

    def accepts(self, trade: Trade) -> bool:
        """Return whether a queued proposal should be accepted now.

        The proposal must be acceptable, and no earlier acceptable proposal in the queue may want
        the same offer.
        """
        if not self.has(trade.id) or not self._is_acceptable(trade):
            return False
        lots = {leg.lot for leg in trade.legs}
        for queued_id in self._file.read():
            if queued_id == trade.id:
                return True
            try:
                earlier_trade = fold_of(self._chains, queued_id, self._clock())
            except RefusedError:
                continue
            if lots & {leg.lot for leg in earlier_trade.legs} and self._is_acceptable(
                earlier_trade
            ):
                return False
        return False

    def _is_acceptable(self, trade: Trade) -> bool:
        now_ms = self._clock()
        if trade.state is not TradeState.PROPOSED:
            return False
        is_late = any(leg.handover_until_ms <= now_ms for leg in trade.legs)
        # A proposal that cannot be accepted anyway must not block later ones.
        return not is_late and self._refusal(trade) is None and not self._has_offer_changed(trade)

    def _has_offer_changed(self, trade: Trade) -> bool:
        """Return whether the terms of one of our offers have changed since the proposal.

        The seller must then decide again.
        """
        get_record = self._chains.reader.record
        for leg in trade.legs:
            if leg.lister == self._chains.author:
                proposed, latest = get_record(leg.lot), get_record(self._newest(leg.lot))
                if proposed and latest and _terms(offer_of(proposed)) != _terms(offer_of(latest)):
                    return True
        return False

    def see_trade(self, trade: Trade) -> None:
        """Remove a trade from the queue once it is no longer a pending proposal."""
        queued = self._file.read()
        if trade.state is TradeState.PROPOSED or trade.id not in queued:
            return
        try:
            self._file.write(tuple(trade_id for trade_id in queued if trade_id != trade.id))
        except LocalError as error:
            log.warning("the waiting list cannot be saved: %s", error)


def _terms(offer: Offer) -> tuple[object, ...]:
    return offer.name, offer.unit, offer.price, offer.cell, offer.lent_s
