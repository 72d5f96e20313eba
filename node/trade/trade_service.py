"""The trade service: the user's steps in a trade, and the steps that the node takes automatically.

Trades are not stored. Each is computed from its ledger entries (see `protocol.trade`). Every step
that this device takes appends a new entry to its own chain, and is refused if it is not this
device's turn.

Once the user has agreed to a trade, the confirm, the commit and the clean-up after a failed trade
are automatic. `TradeService.run` writes these entries whenever an entry of the trade arrives or a
deadline passes. The callbacks registered with `on_asked` decide which proposals are accepted
without prompting the user.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Collection, Iterator, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Final

import trio

from passby.ledger.entry_drafts import Change, Draft
from passby.node import _trade_visibility
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.market.find_lots import is_swapped_only
from passby.node.messages.trade_encryption import TradeEncryption
from passby.node.parsing._message_text import sent_times as _sent_times
from passby.node.storage import _parties, _trade_signing
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import (
    fold_of,
    folded_trades,
    mark_if_reserved,
    offer_of,
    parties_of,
    receipts_for,
)
from passby.node.trade import _collaborators, _deadlines, _pickup_note, _replacements, _stranded
from passby.node.trade._model import turns as _turns
from passby.node.trade.accept import AvailableStock, ProposalAcceptor
from passby.node.trade.deposits import lacks_deposit
from passby.node.trade.entry_drafts import commit_entry, confirm_entry, ending_entries
from passby.node.trade.handover import HandoverCodes, Handovers, OfferAgain, offer_seq
from passby.node.trade.limits import HANDOVER_GRACE_S, RESPOND_WITHIN_S
from passby.node.trade.open_trades import OpenSteps, OpenTrades, is_gift, is_smaller_gift
from passby.node.trade.pickup_time import deadline_for_pickup, pickup_before
from passby.node.trade.proposal import Carriers, ProposedLots, ends_of, parts_of, proposal_entry
from passby.node.trade.proposal_checks import binds_too_long, in_time, is_restricted_for
from passby.node.trade.recall_guard import Acknowledged, RecallGuard
from passby.node.trade.replaced_trades import replaced_by
from passby.node.trade.shown_terms_check import TermsCheck, TradeCheck
from passby.node.trade.swaps import even, wanted_of
from passby.protocol import _single_seller
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Note, encode_payload
from passby.protocol.trade import TAKER, Leg, Trade
from passby.protocol.trade_model import TradeState, is_closed_by_giver, may_hold_goods
from passby.protocol.trade_next_steps import Step

REASON_CHANGED_MIND: Final = 1
REASON_LAPSED: Final = 2
_BINDING_TYPES: Final = (EntryType.CONFIRM, EntryType.COMMIT)
_BEFORE_HANDOVER: Final = frozenset(
    {TradeState.PROPOSED, TradeState.RESERVED, TradeState.CONFIRMED}
)
_TRADES_PER_SLICE: Final = 16
"""Number of trades loaded at start-up between yields to the event loop: about 8 ms."""
_HANDSHAKE_WAIT_S: Final = 5
"""Seconds for which a pickup code waits for the buyer's confirm to arrive by sync."""
_HANDSHAKE_POLL_S: Final = 0.1
RandomBytes = Callable[[int], bytes]
log = logging.getLogger(__name__)


class TradeService:
    """Proposes, accepts, advances and cancels the trades of this device.

    Args:
        chains: reads the ledger and appends this device's entries.
        code_key: the 32-byte secret from which handover codes are derived.
        salt: returns the given number of random bytes.
        sealing: encrypts the notes that accompany trade steps.
        may_confirm: returns whether enough witnesses have cosigned a trade's reserves. It is
            evaluated again after each call to `recheck_all`.
        is_vouched: returns whether an author is in the user's web of trust. Other buyers are
            limited to one reservation at a time.
        recalls_path: the file that stores the acknowledged recalls, or None to use memory.
    """

    def __init__(
        self,
        chains: Chains,
        clock: Clock,
        code_key: bytes,
        salt: RandomBytes,
        sealing: TradeEncryption,
        may_confirm: Callable[[Trade], bool] = lambda _trade: True,
        is_vouched: Callable[[bytes], bool] = lambda _author: True,
        recalls_path: Path | None = None,
        *,
        _others: _collaborators.Collaborators | None = None,
    ) -> None:
        others = _others or _collaborators.Collaborators()
        self._sync = others.sync
        if others.sync is not None:
            others.sync.on_synced(self.recheck_all)
        self._chains = chains
        self._clock = clock
        self._codes = HandoverCodes(chains.author, code_key)
        self._steps = others.steps or OpenSteps(chains, clock)
        self._handovers = Handovers(chains, clock, self._codes, self._steps)
        self._salt = salt
        self._encryption = sealing
        self._may_confirm = may_confirm
        self._open = OpenTrades(
            chains, clock, self._steps, is_vouched, _is_unfinished=others.is_unfinished
        )
        self._write_lock = chains.moving_stock
        self._is_preloaded = False
        self.on_trade = Callbacks[Callable[[Trade], None]]()
        """Callbacks that receive each of this device's trades at startup and after every change."""
        self.recalls = RecallGuard(recalls_path, self.recheck_all)
        """Checks every binding step against recalls."""
        self.yes = ProposalAcceptor(
            chains,
            clock,
            self._codes,
            self._handovers,
            is_vouched,
            self._open_with,
            self.recalls,
            _others=others,
        )
        """Validates incoming proposals and writes the reserve entries that accept them."""
        self._relist = others.relist
        self._prekey = others.prekey
        self._is_obsolete = others.is_obsolete
        self._auto_accept_checks = [others.is_approved]
        self._other_device_code_keys = others.code_keys
        self._rescheduled_until = others.held_until_ms

    @property
    def me(self) -> bytes:
        return self._chains.author

    def on_terms(self, quoted: Callable[[Trade], Mapping[bytes, int]]) -> None:
        """Set the callback that returns the total prices we quoted for our offers in a trade."""
        self.yes.quoted = quoted

    def on_time_over(self, put_off: Callable[[Trade], int | None]) -> None:
        """Set the callback that returns a trade's rescheduled deadline (Unix ms), or None.

        Stock stays reserved until that time, even after the original deadline.
        """
        self._rescheduled_until = put_off

    def on_yes(self, prepare: Callable[[Trade], Awaitable[None]], free: AvailableStock) -> None:
        """Set a hook that runs just before a proposal is accepted, under the trade write lock.

        `free` must return how much of an offer can be reserved once `prepare` has run.
        """
        self.yes.prepare, self.yes.free = prepare, free

    def on_back(self, again: OfferAgain, is_offered_again: Callable[[Leg], bool]) -> None:
        """Set the callbacks for relisting returned goods.

        `again` relists goods whose original offer has ended or been replaced, and
        `is_offered_again` returns whether a leg's returned goods have been dealt with.
        """
        self._relist, self._steps.is_offered_again = again, is_offered_again

    def on_unfinished(self, is_unfinished: Callable[[Trade], bool]) -> None:
        """Set a predicate that keeps a trade open although its ledger entries are complete."""
        self._open.is_unfinished = is_unfinished

    def refresh(self, trade_id: bytes) -> bool:
        """Re-evaluate whether a trade is open, after a message about it.

        Returns False if the id is not that of one of this device's trades.
        """
        is_own = self._open.concerns_me(trade_id)
        if is_own:
            self._open.update_needs_user(self.trade(trade_id))
        return is_own

    def on_asked(self, accepts: Callable[[Trade], bool]) -> None:
        """Register a predicate that selects proposals to accept without prompting the user.

        A proposal is accepted if any registered predicate returns True, provided that it passes the
        usual checks and none of our offers in it is restricted to other buyers (see
        `is_restricted_for`).
        """
        self._auto_accept_checks.append(accepts)

    def _notify_trade(self, trade: Trade) -> None:
        mark_if_reserved(self._chains, trade)
        for callback in self.on_trade:
            callback(trade)
        if self.recalls.source is not None and self.is_open(trade):
            # Anyone can propose a swap, which must not make this node download their history.
            is_swap = any(leg.lister == trade.taker for leg in trade.legs)
            is_unasked = is_swap and trade.taker != self.me and not self.is_agreed(trade)
            self.recalls.watch(trade, may_fetch=not is_unasked)

    # --- queries ---------------------------------------------------------------------

    def trade(self, trade_id: bytes) -> Trade:
        return fold_of(self._chains, trade_id, self._clock())

    def steps(self, trade: Trade) -> list[Step]:
        """Return the actions, such as reserve or confirm, that a trade's parties may take now."""
        return self._steps.of(trade)

    def trades(self) -> list[Trade]:
        """Return all trades to which this device is a party, newest first."""
        own = self._chains.trade_index.of_parties([self.me])
        return list(folded_trades(self._chains, own, self._clock()))

    def open_trades(self) -> list[Trade]:
        """Return this device's unfinished trades, oldest first.

        These include disputes, outstanding loans, returns that need action, and rescheduled
        handovers.
        """
        return self._open.all(self._is_rescheduled)

    def is_open(self, trade: Trade) -> bool:
        """Return whether a trade of any of the user's devices is unfinished.

        The criteria are the same as for `open_trades`.
        """
        return self._open.is_open(trade, self._is_rescheduled)

    def is_open_with(self, author: bytes) -> bool:
        """Return whether this device is bound by an open trade to which `author` is a party."""
        return any(author in parties_of(self._chains, trade_id) for trade_id in self._open.bound())

    def is_watched(self, trade_id: bytes) -> bool:
        """Return whether a trade is being monitored, because it is open or has just changed."""
        return self._open.watches(trade_id)

    def code(self, trade: Trade) -> str | None:
        """Return the handover code that the user tells the giver on receiving the goods.

        Returns None if no goods can currently be received, for example before the trade is
        agreed. Each giver has a separate code, and this is the code for the first one.
        """
        return next(
            (handover_code for leg in trade.legs if (handover_code := self.code_for(trade, leg))),
            None,
        )

    def code_for(self, trade: Trade, leg: Leg) -> str | None:
        """Return the handover code for one offer's goods (`leg`), or None if not receivable."""
        if _stranded.is_stranded(self._chains, trade):
            return None
        return self._handovers_for_codes(trade).code_for(trade, leg)

    def return_code(self, trade: Trade, *, also_kept: bool = False) -> str | None:
        """Return the code to tell the party who returns our goods, or None.

        See `Handovers.return_code` for `also_kept`.
        """
        return self._handovers_for_codes(trade).return_code(trade, also_kept=also_kept)

    def know_codes(self, codes: Callable[[], Mapping[bytes, bytes]]) -> None:
        """Enable showing the handover codes for the trades of the user's other devices.

        `codes` returns a mapping from each device's key to the secret that its codes are derived
        from.
        """
        self._other_device_code_keys = codes

    def _handovers_for_codes(self, trade: Trade) -> Handovers:
        """Return the `Handovers` helper for whichever of the user's devices is in `trade`."""
        if self.me not in trade.parties():
            for device, key in self._other_device_code_keys().items():
                if device in trade.parties():
                    return self._handovers_for(device, key)
        return self._handovers

    def _handovers_for_receipts(self, trade: Trade) -> Handovers:
        """Return the `Handovers` for writing receipts, for this device or a revoked own device."""
        party = receipts_for(self._chains, trade.parties())
        return self._handovers if party == self.me else self._handovers_for(party)

    def _handovers_for(self, device: bytes, key: bytes = b"") -> Handovers:
        """Return a `Handovers` for another device. It needs `key` to derive that device's codes."""
        return Handovers(self._chains, self._clock, HandoverCodes(device, key), self._steps)

    async def check_code(self, trade: Trade, giver: bytes, code: str) -> None:
        """Verify a receiver's handover code on behalf of `giver`, another of the user's devices.

        Raises:
            RefusedError: it is not the giver's turn to hand over, or the code is wrong.
        """
        await self._handovers_for(giver).checked(trade, code)

    def words_for(self, trade: Trade, giver: int, holder: int) -> str:
        """Return the handover code that this device, as party `holder`, tells party `giver`."""
        return self._codes.words(trade, giver, holder)

    def words(self, record: Record) -> str | None:
        """Return the note attached to a trade entry, or None if this device cannot read one."""
        note = self._encryption.words(record)
        is_proposal = record.entry.body.type == EntryType.PROPOSE
        if note and is_proposal:
            return _sent_times.localised(_pickup_note.split(note)[0])
        return note

    def pickup_ms(self, trade: Trade) -> int | None:
        """Return when the buyer expects to pass by, or None if this device cannot read a time."""
        deadline_ms = trade.legs[0].handover_until_ms
        if not _pickup_note.may_have_time(deadline_ms):
            return pickup_before(deadline_ms)
        request: Trade | None = trade
        for __ in range(_pickup_note.REQUESTS_SEARCHED_MAX):
            if request is None or request.legs[0].handover_until_ms != deadline_ms:
                break
            record = self._chains.reader.record(request.id)
            note = None if record is None else self._encryption.words(record)
            if at_ms := _pickup_note.split(note or "")[1]:
                return at_ms if 0 < at_ms <= deadline_ms else None
            request = replaced_by(self._chains, request)  # a repriced request has no note
        return None

    # --- the user's steps ------------------------------------------------------------

    async def propose(
        self,
        lot_id: bytes,
        amount: int | None,
        *,
        handover_until_ms: int | None = None,
        respond_within_s: int = RESPOND_WITHIN_S,
        text: str | None = None,
        more: ProposedLots = (),
        carriers: Carriers = (),
        given: ProposedLots = (),
        is_even: bool = False,
        quoted_minor: int | None = None,
        backup: bool = False,
        check: TermsCheck = lambda _parts, _terms: None,
        acknowledged: Acknowledged = None,
        shown_deposits: Sequence[int] = (),
        priced_at_ms: int | None = None,
        _only_private: bool = False,
    ) -> Trade:
        """Propose to take `amount` of an offer at its current price, and return the new trade.

        Args:
            lot_id: the id of the offer.
            amount: the quantity in the offer's unit, or None for as much as one person may take.
            handover_until_ms: the deadline for the goods to reach the buyer, or None for the
                offer's default.
            respond_within_s: the number of seconds that the seller has to answer.
            text: a note, which is encrypted for the sellers.
            more: further offers and amounts. The trade includes all of them or none.
            carriers: the carriers that deliver the goods, in order.
            given: the user's own offer to give in exchange.
            is_even: whether to propose the swap with no payment on either side.
            quoted_minor: the total price that the seller has quoted for the first lot.
            backup: whether to also ask for stock that is reserved for someone else, in case their
                trade falls through.
            check: raises an error if the terms to be signed are not those that the user approved.
            acknowledged: the ids of the recalls that the user has accepted. An automatic caller
                must leave this None, so that the user is notified of a recall.
            shown_deposits: the deposit that the user was shown for each lot. The proposal does not
                agree to any other or higher deposit.
            priced_at_ms: the pickup time, to propose a falling price as it will be then.

        Raises:
            RecalledError: an offer has a recall that is not in `acknowledged`.
            RefusedError: the offer is the user's own or is unavailable, or does not allow the
                amount.
        """
        lots = [lot_id, *(lot for lot, _amount in (*more, *carriers, *given))]
        await self.recalls.look_up(lots)
        parts = parts_of(
            self._chains,
            ((lot_id, amount), *more),
            carriers,
            handover_until_ms,
            self._clock(),
            given=given,
            backup=backup,
        )
        totals = {} if quoted_minor is None else {lot_id: quoted_minor}
        for part in () if given else parts:
            if part.lot not in totals and is_swapped_only(part.offer.price, part.offer.swap):
                raise RefusedError(
                    _(
                        "“{name}” isn't free. The owner wants something in exchange.",
                        name=part.offer.name,
                    ),
                    "Offer a swap with `passby trade propose LISTING --give YOURS`, or suggest a"
                    " price with `passby trade bid LISTING`.",
                )
        if given and (is_even or wanted_of(parts[0].offer, parts[-1].offer, parts[-1].amount)):
            totals = even((lot_id, parts[-1].lot))
        self.recalls.require(lots, acknowledged)
        visibility = _trade_visibility.of_offers(
            [part.offer for part in parts], is_swap=bool(given)
        )
        if _only_private and visibility != "private":
            raise _trade_signing.RevealError(
                _("Everyone would see that you bought this."), _("Request it yourself to agree.")
            )
        listers = [part.lister for part in parts]
        latest_response_ms, prekey = ends_of(self._chains, parts), self._prekey()

        def draft(at_ms: int) -> list[Draft]:
            return [
                proposal_entry(
                    parts,
                    totals,
                    at_ms,
                    # Cap the response deadline at the offer's expiry and the handover deadline.
                    max(min(at_ms + respond_within_s * 1000, latest_response_ms), at_ms + 1000),
                    self._salt(16),
                    lambda terms: self._encryption.seal(text, listers, terms) if text else None,
                    partial(check, parts),
                    shown_deposits,
                    _priced_at_ms=priced_at_ms,
                    _prekey=prekey,
                )
            ]

        if visibility == "private":
            record = await _trade_signing.append_private_proposal(self._chains, listers, draft)
        else:
            (record,) = await self._chains.append(draft)
        return self.trade(record.entry.id)

    async def _run_step(
        self,
        trade_id: bytes,
        take: Callable[[Trade], Awaitable[None]],
        check: TradeCheck | None = None,
        is_taken: Callable[[Trade], bool] = lambda _trade: False,
    ) -> Trade:
        """Run `take` on a trade under the write lock, and return the updated trade.

        `check` raises an error if the trade is not what the user approved, and `take` receives the
        same state that was checked. The step is skipped if `is_taken` reports that it has been done
        already.
        """
        async with self._write_lock:
            trade = self.trade(trade_id)
            if check is not None:
                check(trade)
            if is_taken(trade):
                return trade
            await take(trade)
        return self.trade(trade_id)

    async def accept(
        self,
        trade_id: bytes,
        check: TradeCheck | None = None,
        acknowledged: Collection[str] = (),
        *,
        _allow_second: bool = False,
    ) -> Trade:
        """Accept a proposal by reserving all our offers in it, or accept a short delivery.

        Accepting is idempotent, because the node may have accepted automatically while the user was
        reading the proposal. Accepting also resumes a trade that is on hold because of a recall.

        Raises:
            RecalledError: the trade has a recall whose id is not in `acknowledged`.
            RefusedError: it is not this device's turn, the terms do not match the offer, or too
                little stock is left.
        """
        await self._chains.private_trades.wait_for_buyer(trade_id)
        trade = self.trade(trade_id)
        lots = [leg.lot for leg in trade.legs]
        if trade.state is TradeState.PROPOSED:
            await self.recalls.look_up(lots)
        if self._is_held_by_recall(trade):
            if check is not None:
                check(trade)
            self.recalls.require(lots, acknowledged)
            self.recheck_all()
            return trade
        accept = partial(
            self._accept_or_settle, acknowledged=acknowledged, allow_second=_allow_second
        )
        return await self._run_step(trade_id, accept, check, self.is_agreed)

    def needs_acknowledgement(self, trade: Trade) -> bool:
        """Return whether a trade can go on only if the user accepts it despite a recall."""
        awaits_answer = trade.state is TradeState.PROPOSED and trade.taker != self.me
        if awaits_answer and not self.is_agreed(trade):
            return bool(self.recalls.of_trade(trade))
        return self._is_held_by_recall(trade)

    def _is_held_by_recall(self, trade: Trade) -> bool:
        """Return whether a late recall blocks a confirm or commit that we have yet to write."""
        if trade.state not in _BEFORE_HANDOVER or not self.recalls.unacknowledged(trade):
            return False
        if trade.taker == self.me and trade.confirm is None:
            return True
        own_legs = [leg for leg in trade.legs if leg.lister == self.me]
        return self.is_agreed(trade) and any(leg.commit is None for leg in own_legs)

    def is_agreed(self, trade: Trade) -> bool:
        """Return whether this device has accepted a trade that still awaits its handover."""
        own_legs = [leg for leg in trade.legs if leg.lister == self.me]
        return (
            trade.state in _BEFORE_HANDOVER
            and bool(own_legs)
            and all(leg.reserve for leg in own_legs)
        )

    async def _accept_or_settle(
        self, trade: Trade, acknowledged: Collection[str], *, allow_second: bool
    ) -> None:
        receipts = self._handovers_for_receipts(trade)
        if any(leg.disputed and leg.lister == receipts.party for leg in trade.legs):
            await receipts.take_less(trade)
        elif trade.state is TradeState.PROPOSED and self._has_passed(trade):
            raise RefusedError(
                _("The buyer has already passed by."),
                _("Decline the request, and ask them to send a new one."),
            )
        else:
            await self.yes.accept(trade, acknowledged, _allow_second=allow_second)

    def _open_with(self, taker: bytes) -> list[Trade]:
        """Return the open trades proposed by `taker` in which this device has written an entry."""
        proposals = (
            (trade_id, self._chains.reader.record(trade_id)) for trade_id in self._open.bound()
        )
        return [
            self.trade(trade_id)
            for trade_id, record in proposals
            if record and self._chains.private_trades.buyer_of(record.entry) == taker
        ]

    async def handover(
        self, trade_id: bytes, code: str, amount: int | None, *, is_collected: bool = False
    ) -> Trade:
        """Record a handover using the receiver's `code`. Pass `amount` if less than agreed.

        `is_collected` notes in the entry that the receiver sent the code by message.

        Raises:
            RefusedError: it is not this device's turn, the code is wrong, or `amount` is more than
                agreed.
        """
        await self._complete_handshake(trade_id)
        return await self._run_step(
            trade_id,
            lambda trade: self._handovers.handover(trade, code, amount, is_collected=is_collected),
        )

    async def _complete_handshake(self, trade_id: bytes) -> None:
        """Wait briefly for the buyer's confirm and commit, as the node may have just started."""
        trade, started_ms = self.trade(trade_id), self._clock()
        if not _single_seller.is_accepted(trade) or trade.taker == self.me:
            return
        with trio.move_on_after(_HANDSHAKE_WAIT_S):
            while (  # noqa: ASYNC110 - two conditions, of which one has no event
                self.trade(trade_id).confirm is None
                and self._sync is not None
                and not self._sync.has_synced(started_ms - 1, trade.authors())
            ):
                await trio.sleep(_HANDSHAKE_POLL_S)
        await self._advance(trade_id)

    async def close_gift(self, trade_id: bytes) -> Trade:
        """State as the giver that a gift was collected. This writes no handover entry."""
        return await self._run_step(trade_id, self._handovers.close_gift)

    async def give_back(self, trade_id: bytes, code: str) -> Trade:
        """Record the return of goods to the party who gave them, using that party's `code`.

        Raises:
            RefusedError: this device has no goods that it can return, or the code is wrong.
        """
        return await self._run_step(trade_id, lambda trade: self._handovers.give_back(trade, code))

    async def put_back(self, trade_id: bytes, amount: int | None) -> Trade:
        """Offer returned goods again: all of them, or only `amount` if it is given.

        Raises:
            RefusedError: nothing was returned, or less than `amount`.
        """
        return await self._run_step(
            trade_id,
            lambda trade: self._handovers_for_receipts(trade).put_back(trade, amount, self._relist),
        )

    async def receive(
        self, trade_id: bytes, amount: int | None, check: TradeCheck | None = None
    ) -> Trade:
        """Write receipts for all goods handed over, or for `amount` of the first offer."""
        return await self._run_step(
            trade_id,
            lambda trade: self._handovers_for_receipts(trade).receive(trade, amount),
            check,
        )

    async def paid(
        self,
        trade_id: bytes,
        amount_minor: int | None,
        check: TradeCheck | None = None,
        *,
        _price_minor: int = 0,
    ) -> Trade:
        """Write payment receipts for the full price, or for `amount_minor` on the first offer."""
        return await self._run_step(
            trade_id,
            lambda trade: self._handovers_for_receipts(trade).paid(
                trade, amount_minor, _price_minor=_price_minor
            ),
            check,
        )

    async def cancel(
        self, trade_id: bytes, text: str | None = None, check: TradeCheck | None = None
    ) -> Trade:
        """Leave a trade by withdrawing, declining, releasing the stock or calling it off.

        Calling off a trade after committing to it breaks no rule, but it is recorded publicly. Does
        nothing if this device has already written a cancel entry and has nothing left to release.

        Raises:
            RefusedError: the trade has otherwise ended, or the goods have been handed over or may
                have been.
        """
        return await self._run_step(trade_id, lambda trade: self._leave(trade, text), check)

    def may_leave(self, trade: Trade, party: bytes) -> bool:
        """Return whether `party`, one of the user's devices, could cancel the trade now."""
        return _turns.way_out(trade, self.steps(trade), party, self._clock()).is_open

    async def _leave(self, trade: Trade, text: str | None) -> None:
        steps, causes, must_wait = _turns.way_out(trade, self.steps(trade), self.me, self._clock())
        if not steps:
            refusals = (entry for leg in trade.legs for entry in leg.refusals)
            if any(trade.author_of(entry) == self.me for entry in (*trade.cancels, *refusals)):
                return  # already cancelled, e.g. in another window or by pausing an offer
            raise self._handovers.out_of_turn(trade, EntryType.CANCEL)
        if must_wait:
            raise RefusedError(
                "You can't cancel yet: the items may already have been handed to you, and"
                " the record of that may still be on its way.",
                "Your cargo space is released when the sender cancels, or 72 hours after"
                " the pickup deadline.",
            )
        is_replaced = _replacements.is_being_replaced(self._chains, trade, self._clock())
        reason = _replacements.REASON_REPLACED if is_replaced else REASON_CHANGED_MIND
        await self._write_exit(trade, steps, reason, text, causes)

    # --- automatic steps -------------------------------------------------------------

    async def load_in_slices(self) -> None:
        """Report the stored trades to `on_trade` and resume the open ones, ahead of `run`.

        Without this call, `run` does so in one step. Call it before any entry can arrive and any
        request is served, because the open trades are incomplete until it returns.
        """
        await self._chains.trade_index.load_in_slices()
        for count, _none in enumerate(self._load(), 1):
            if count % _TRADES_PER_SLICE == 0:
                await trio.lowlevel.checkpoint()
        self._is_preloaded = True

    def _load(self) -> Iterator[None]:
        oldest_first = reversed(list(self._chains.trade_index.of_parties([self.me])))
        for trade in folded_trades(self._chains, oldest_first, self._clock()):
            self._notify_trade(trade)
            self._open.take_up(trade)
            yield

    async def run(self) -> None:
        """Take automatic trade steps as entries arrive and deadlines pass, until cancelled."""
        if not self._is_preloaded:
            list(self._load())
        self._is_preloaded = False  # a restart after a ledger repair loads the trades again
        async with trio.open_nursery() as nursery:
            nursery.start_soon(self.recalls.run)
            while True:
                for trade_id in self._open.due():
                    await self._advance(trade_id)
                await self._open.wait()

    def recheck_all(self) -> None:
        self._open.look()

    async def _advance(self, trade_id: bytes) -> None:
        async with self._write_lock:
            try:
                trade = self.trade(trade_id)
                while await self._take_automatic_step(trade):
                    trade = self.trade(trade_id)
            except LocalError as error:
                log.warning("trade %s: %s", trade_id.hex()[:12], error)
                return
            except Exception:  # logged with its traceback
                # Trade entries come from untrusted peers, and one bad trade must not stop the
                # others.
                log.exception("a bug in trade %s", trade_id.hex())
                self._open.forget(trade_id)
                return
        self._notify_trade(trade)
        self._open.schedule_next_check(trade, self._held_until_ms(trade))

    async def _take_automatic_step(self, trade: Trade) -> bool:
        """Take the first trade action that needs no user decision. Return False if none."""
        for step in self.steps(trade):
            if step.party != self.me or self._must_wait(trade, step):
                continue
            if step.automatic or (step.type == EntryType.RELEASE and self._is_abandoned(trade)):
                if step.type not in _BINDING_TYPES and _deadlines.awaits_sync(
                    self._sync, trade, self._clock(), self._held_until_ms(trade)
                ):
                    continue
                await self._perform_step(trade, step)
                return True
            if step.type == EntryType.RESERVE and trade.taker == self.me:
                if await self._reserve_swap_goods(trade):
                    return True
                continue
            if step.type == EntryType.CANCEL and self._is_obsolete(trade):
                await self._write_exit(trade, [step], REASON_LAPSED, None)
                return True
            if step.type == EntryType.RESERVE and self._is_preapproved(trade):
                if not self.recalls.is_looked_up(trade):
                    continue
                try:
                    await self.yes.accept(trade)
                except RefusedError as error:
                    log.info("trade %s waits: %s", trade.id.hex()[:12], error)
                    continue
                return True
            handover = trade.legs[step.number - 1].handover
            if handover is not None and self.is_gift(trade, step):
                await self._handovers.owes_nothing(trade, handover)
                return True
            if self.is_smaller_gift(trade, step):
                await self._handovers.take_less(trade, step.number)
                return True
        return False

    async def _reserve_swap_goods(self, trade: Trade) -> bool:
        """Reserve our side of a swap that we proposed, and return whether an entry was written.

        Proposing a swap implies accepting it, and the proposer reserves last. If our goods are no
        longer available, the trade is cancelled so that the other party can release theirs.
        """
        if self.yes.refusal(trade) is not None and (
            steps := self._handovers.allowed_steps(trade, EntryType.CANCEL)
        ):
            await self._write_exit(trade, steps, REASON_LAPSED, None)
            return True
        if not all(leg.reserve for leg in trade.legs if leg.lister != self.me):
            return False
        if self.recalls.holds(trade):
            return False
        # Not held, so the user has acknowledged each of these, usually when proposing.
        await self.yes.accept(trade, [recall["id"] for recall in self.recalls.of_trade(trade)])
        return True

    def _must_wait(self, trade: Trade, step: Step) -> bool:
        """Return whether to hold back a trade action (`step`) that the protocol would allow.

        For example, the buyer's confirm entry waits for witnesses, and the release of reserved
        stock waits for a rescheduled handover.
        """
        if step.type in _BINDING_TYPES and (
            any(map(self._chains.is_frozen, trade.authors())) or self.recalls.holds(trade)
        ):
            return True
        match step.type:
            case EntryType.CONFIRM:
                return (
                    binds_too_long(trade, step)
                    or self._is_abandoned(trade)
                    or not self._may_confirm(trade)
                )
            case EntryType.COMMIT:
                return _parties.is_confirmed_after_revocation(self._chains, trade)
            case EntryType.RELEASE:
                leg = trade.legs[step.number - 1]
                return self._is_rescheduled(trade) or may_hold_goods(trade, leg, self._clock())
            case _:
                return False

    def _is_abandoned(self, trade: Trade) -> bool:
        """Return whether the time for the pickup has passed before the buyer has confirmed."""
        return (
            _single_seller.is_accepted(trade)
            and trade.confirm is None
            and (
                self._clock() > _single_seller.pickup_deadline_ms(trade) or self._has_passed(trade)
            )
            and not self._is_rescheduled(trade)
        )

    def _has_passed(self, trade: Trade) -> bool:
        """Return whether a pickup on a route is over, which its public deadline does not reveal."""
        pickup_ms = self.pickup_ms(trade)
        is_late = pickup_ms is not None and self._clock() > deadline_for_pickup(pickup_ms)
        return is_late and not self._is_rescheduled(trade)

    def _is_rescheduled(self, trade: Trade) -> bool:
        """Return whether the handover was rescheduled to a deadline that has not passed yet."""
        return self._clock() <= (self._held_until_ms(trade) or 0)

    def _held_until_ms(self, trade: Trade) -> int | None:
        """Return when the reservation for a rescheduled handover ends, with a grace period.

        A commit after the handover deadline extends the reservation too. Returns None if neither
        applies, or if a party has left the trade.
        """
        if trade.cancel is not None or any(leg.releases for leg in trade.legs):
            return None
        put_off_ms = self._rescheduled_until(trade)
        grace_ms = None if put_off_ms is None else put_off_ms + HANDOVER_GRACE_S * 1000
        return max(filter(None, (grace_ms, _deadlines.code_entry_until_ms(trade))), default=None)

    def _is_preapproved(self, trade: Trade) -> bool:
        """Return whether the user approved this proposal in advance, e.g. by a rule or quote."""
        for leg in trade.legs:
            if leg.lister == self.me and lacks_deposit(self._chains, trade, leg):
                return False  # the user decides whether to lend without the deposit
            record = leg.lister == self.me and self._chains.reader.record(leg.lot)
            if record and record.payload is None:
                return False  # the listing has been erased
            if record and is_restricted_for(
                self._chains, trade.taker, self.me, offer_of(record), self._clock()
            ):
                return False
        return not self._has_passed(trade) and any(
            accepts(trade) for accepts in self._auto_accept_checks
        )

    def is_gift(self, trade: Trade, step: Step) -> bool:
        """Return whether `step` is the money receipt for a gift, for which nothing is owed."""
        return is_gift(self._chains, trade, step)

    def is_smaller_gift(self, trade: Trade, step: Step) -> bool:
        """Return whether `step` accepts that less of our gift arrived than was handed over."""
        return is_smaller_gift(self._chains, trade, step)

    async def _perform_step(self, trade: Trade, step: Step) -> None:
        match step.type:
            case EntryType.CONFIRM:
                hashes = await self._codes.hashes(trade, TAKER)
                await self._append_before_deadline(trade, confirm_entry(trade, hashes))
            case EntryType.COMMIT:
                await self._append_before_deadline(
                    trade, commit_entry(trade, trade.legs[step.number - 1])
                )
            case EntryType.RELEASE if is_closed_by_giver(trade.legs[step.number - 1]):
                await self._write_off(trade, step)
            case EntryType.RELEASE | EntryType.CANCEL:
                await self._write_exit(trade, [step], REASON_LAPSED, None)
            case _:
                raise AssertionError(f"an automatic {step.type.name} that no desk takes")

    async def _write_off(self, trade: Trade, step: Step) -> None:
        """End the reservation of a gift that we marked as collected, without offering it again."""
        leg = trade.legs[step.number - 1]
        stock = self._chains.reader.lot(leg.lot)
        assert stock is not None
        drafts = [
            *ending_entries(trade, [step], REASON_LAPSED, None),
            Draft(EntryType.ADJUST, (leg.lot,), move=Change(offer_seq(leg), stock.remaining)),
        ]
        await self._chains.append(lambda _at_ms: drafts)

    async def _append_before_deadline(self, trade: Trade, entry_draft: Draft) -> None:
        def draft(at_ms: int) -> list[Draft]:
            in_time(at_ms, trade.commit_by_ms or 0)
            return [entry_draft]

        await _trade_signing.append_step(self._chains, trade, draft)

    async def _write_exit(
        self,
        trade: Trade,
        steps: Sequence[Step],
        reason: int,
        text: str | None,
        causes: tuple[bytes, ...] | None = None,
    ) -> None:
        payload = None
        if text:
            sealed = self._encryption.seal(text, trade.parties(), trade.id)
            payload = encode_payload(Note(sealed=sealed))
        drafts = ending_entries(trade, steps, reason, payload, causes)
        await _trade_signing.append_step(self._chains, trade, lambda _at_ms: drafts)

    # Deprecated alias.
    look = recheck_all
