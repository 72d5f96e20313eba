"""A yes to a proposal for own lots: whether it would be refused now, and the entries that say it.

Who shows a proposal asks `refusal` before it asks the person for a yes, and the yes is held against
the very same checks.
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
    """Tells how much of a lot can be set aside."""

    def __call__(self, lot: bytes, *, is_freed: bool = False) -> int:
        """Return it; with `is_freed`, what is set aside for others counts, too."""


class ProposalAcceptor:
    """Sets own lots aside for proposals.

    Args:
        codes: of this device, by which it is handed goods in a swap or gets its own back.
        goods: whose turn it is.
        is_vouched: whether somebody vouches for an author.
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
        self._goods = goods
        self._is_vouched = is_vouched
        self._open_with = open_with
        self.quoted: Callable[[Trade], Mapping[bytes, int]] = lambda _trade: {}
        """Which own lots of a trade were promised at another total than offered."""
        self.prepare: Callable[[Trade], Awaitable[None]] | None = None
        """Runs before a person's yes is written, while no other step is taken."""
        self.free: Free = self._remaining
        """Tells how much can be set aside after `prepare`."""

    def _remaining(self, lot: bytes, *, is_freed: bool = False) -> int:
        stock = self._chains.reader.lot(lot)
        return 0 if stock is None else stock.remaining + (stock.reserved if is_freed else 0)

    def refusal(
        self, trade: Trade, *, if_freed: bool = False, if_vouched: bool = False
    ) -> RefusedError | None:
        """Return why a yes would be refused now; None where it would not.

        With `if_freed`, as if all that is set aside for others came free again; with `if_vouched`,
        as if this person knew who asks. Of a trade of another device of theirs only the amounts are
        looked at.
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
        """Set aside what the person agrees to give, also if its offer was changed since."""
        if self._goods.mine(trade, EntryType.RESERVE):
            if (refusal := self.refusal(trade)) is not None:
                raise refusal
            if self.prepare is not None:
                await self.prepare(trade)
        await self.reserve(trade)

    async def reserve(self, trade: Trade) -> None:
        """Set aside what a proposal asks for, of the very offers that it names.

        Raises:
            RefusedError: out of turn, terms that are not the offers', or too little left.
        """
        numbers = [step.number for step in self._goods.mine(trade, EntryType.RESERVE)]
        if not numbers:
            raise self._goods.out_of_turn(trade, EntryType.RESERVE)
        self._check(trade)
        legs = [trade.legs[number - 1] for number in numbers]
        hashes = {leg.number: await self._codes.hashes(trade, leg.number) for leg in legs}

        def draft(at_ms: int) -> list[Draft]:
            in_time(at_ms, trade.respond_by_ms)
            return reserve_entries(trade, legs, hashes, at_ms)

        await self._chains.say(draft)


# The entries by which this device takes its steps in a trade, drafted from the trade as it stands.
#
#     reserve    a lister sets its lot aside, and shows hashes of its hand-over codes
#     confirm    the taker agrees to all reserves, and shows hashes of its codes
#     commit     a lister promises what it has reserved
#     release    a lister frees what it has set aside
#     cancel     the taker calls the trade off; or a lister declines it, before it has reserved
#
# Nothing is decided or written here: that is for the desk. A proposal is drafted in `proposal`,
# what concerns goods and money in `handover`.

CONFIRM_WITHIN_S: Final = 24 * 3600
"""How long a lot stays set aside for a taker that does not confirm: its machine may sleep."""


def reserve_entries(
    trade: Trade, legs: Sequence[Leg], hashes: Mapping[int, Sequence[bytes]], at_ms: int
) -> list[Draft]:
    """Return a reserve for each of `legs`, which are own lots; `hashes` are by leg number."""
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
    """Return the taker's confirm of all reserves."""
    reserves = (leg.reserve.id for leg in trade.legs if leg.reserve)
    return Draft(EntryType.CONFIRM, (trade.id, *reserves), (trade.commit_by_ms or 0, *hashes))


def commit_entry(trade: Trade, leg: Leg) -> Draft:
    """Return the lister's commit to a leg that was reserved and confirmed."""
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
    """Return what ends the trade for this device: one cancel, or a release for each own lot.

    The entries name what makes them lawful; a release names `because` instead, if that is given,
    and a cancel names it as well.
    """
    for step in steps:
        if step.type == EntryType.CANCEL:
            seen = cancel_names(trade) if step.number == TAKER else ()
            # Without the commits, one after the time for them would look like a vain wait.
            refs = (trade.id, *seen, *(because or ()))
            return [Draft(EntryType.CANCEL, refs, (reason,), payload)]
    return [
        _release(trade, trade.legs[step.number - 1], reason, payload, because) for step in steps
    ]


def _release(
    trade: Trade, leg: Leg, reason: int, payload: bytes | None, because: tuple[bytes, ...] | None
) -> Draft:
    # A reserve that came too late to count has set the goods aside all the same.
    reserve = leg.reserve or leg.reserves[0]
    causes = release_causes(trade, leg) if because is None else because
    refs = (trade.id, reserve.id, *causes)
    move = Resolve(offer_seq(leg), reserve.seq, reserve.body.stock[3], 0)
    return Draft(EntryType.RELEASE, refs, (reason,), payload, move)


# The waiting list: proposals that are accepted by themselves once the goods are free again.
#
# A lister accepts one taker and has others wait. If the first does not answer in time, cancels or
# does not come, the node sets the goods aside for the next. How long a taker waits, its proposal
# says.

BACKUPS_MAX: Final = 256
"""Proposals on a lister's waiting list: more than a street that wants the same eggs."""

log = logging.getLogger(__name__)


class WaitingList:
    """Those who wait for own lots; the first that can be served comes first.

    Args:
        path: the private file that keeps them; None keeps them in memory.
        refusal: tells why a yes to a proposal would be refused now; None where it would not.
        newest: returns the entry that stands today in the place of an offer.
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
        """Have a proposal for own lots wait.

        Raises:
            RefusedError: it is answered or over, not this device's to answer, or too many wait.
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
        """Tell whether a trade's turn has come: enough is free, and nobody before it wants it."""
        if not self.has(trade.id) or not self._fits(trade):
            return False
        lots = {leg.lot for leg in trade.legs}
        for earlier in self._file.read():
            if earlier == trade.id:
                return True
            try:
                other = fold_of(self._chains, earlier, self._clock())
            except RefusedError:
                continue
            if lots & {leg.lot for leg in other.legs} and self._fits(other):
                return False
        return False

    def _fits(self, trade: Trade) -> bool:
        now_ms = self._clock()
        if trade.state is not TradeState.PROPOSED:
            return False
        is_late = any(leg.handover_until_ms <= now_ms for leg in trade.legs)
        # Whoever cannot have the lot anyway does not keep others waiting.
        return not is_late and self._refusal(trade) is None and not self._is_other(trade)

    def _is_other(self, trade: Trade) -> bool:
        """Tell whether an own offer is for something else by now: its lister decides that anew."""
        read = self._chains.reader.record
        for leg in trade.legs:
            if leg.lister == self._chains.author:
                asked, now = read(leg.lot), read(self._newest(leg.lot))
                if asked and now and _terms(offer_of(asked)) != _terms(offer_of(now)):
                    return True
        return False

    def see_trade(self, trade: Trade) -> None:
        """Remove a trade that is answered or over from the waiting list."""
        queued = self._file.read()
        if trade.state is TradeState.PROPOSED or trade.id not in queued:
            return
        try:
            self._file.write(tuple(found for found in queued if found != trade.id))
        except LocalError as error:
            log.warning("the waiting list cannot be saved: %s", error)


def _terms(offer: Offer) -> tuple[object, ...]:
    return offer.name, offer.unit, offer.price, offer.cell, offer.lent_s
