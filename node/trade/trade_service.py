"""The trading desk: the person's steps in a trade, and those that the node takes by itself.

A trade is never stored as such. It is computed from the entries that are held (`protocol.trade`),
and every step of this device is a new entry of its own, refused if it is somebody else's turn.

Once the person has agreed, the rest follows: confirm, commit, and what clears up an ended trade.
The desk writes those entries unasked, whenever an entry of a trade arrives or a deadline passes
(`run`). What it may accept by itself is decided by the callbacks of `on_asked`.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import Final

from passby.ledger.entry_drafts import Draft
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.market.find_lots import is_swapped_only
from passby.node.messages.trade_encryption import TradeEncryption
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import fold_of, offer_of, parties_of, receipts_for
from passby.node.trade.accept import (
    Free,
    ProposalAcceptor,
    commit_entry,
    confirm_entry,
    ending_entries,
)
from passby.node.trade.handover import HandoverCodes, Handovers, OfferAgain
from passby.node.trade.limits import HANDOVER_GRACE_S, RESPOND_WITHIN_S
from passby.node.trade.open_trades import OpenSteps, OpenTrades, is_gift, is_smaller_gift
from passby.node.trade.proposal import Carriers, ProposedLots, ends_of, parts_of, proposal_entry
from passby.node.trade.proposal_checks import binds_too_long, in_time, is_kept_from
from passby.node.trade.swaps import even, wanted_of
from passby.node.trade.terms_check import TermsCheck, TradeCheck
from passby.protocol.entry import Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import LocalError, RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.payloads import Note, encode_payload
from passby.protocol.trade import TAKER, Leg, Trade
from passby.protocol.trade_parties import TradeState, call_off_tag, may_hold_goods
from passby.protocol.trade_turns import Step, ways_back

REASON_CHANGED_MIND: Final = 1
REASON_LAPSED: Final = 2
_AGREEING: Final = (EntryType.CONFIRM, EntryType.COMMIT)
_AGREED: Final = frozenset({TradeState.PROPOSED, TradeState.RESERVED, TradeState.CONFIRMED})
RandomBytes = Callable[[int], bytes]
log = logging.getLogger(__name__)


async def _nowhere_else(_lot: bytes, _amount: int, _returned: bytes) -> bool:
    return False


class TradeService:
    """Trades of this device.

    Args:
        chains: reads what is held and appends own entries.
        code_key: 32 secret bytes, from which the hand-over codes are derived.
        salt: gives so many random bytes.
        sealing: seals the texts that go with a step.
        may_confirm: whether enough witnesses have cosigned the reserves of a trade; asked again
            whenever `look` is called.
        is_vouched: whether somebody vouches for an author; a stranger may have one lot set aside
            at a time.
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
    ) -> None:
        self._chains = chains
        self._clock = clock
        self._codes = HandoverCodes(chains.author, code_key)
        self._steps = OpenSteps(chains, clock)
        self._goods = Handovers(chains, clock, self._codes, self._steps)
        self._salt = salt
        self._sealing = sealing
        self._may_confirm = may_confirm
        self._open = OpenTrades(chains, clock, self._steps, is_vouched)
        self._writing = chains.moving_stock
        self.on_trade = Callbacks[Callable[[Trade], None]]()
        """Called with each trade of this device, at the start and after every change."""
        self.yes = ProposalAcceptor(
            chains, clock, self._codes, self._goods, is_vouched, self._open_with
        )
        """What a yes to a proposal needs, and says."""
        self._again: OfferAgain = _nowhere_else
        self._accepting: list[Callable[[Trade], bool]] = []
        self._others_codes: Callable[[], Mapping[bytes, bytes]] = dict
        self._put_off: Callable[[Trade], int | None] = lambda _trade: None

    @property
    def me(self) -> bytes:
        return self._chains.author

    def on_terms(self, quoted: Callable[[Trade], Mapping[bytes, int]]) -> None:
        """Ask `quoted` which own lots of a trade were promised at another total than offered."""
        self.yes.quoted = quoted

    def on_time_over(self, put_off: Callable[[Trade], int | None]) -> None:
        """Hold what is set aside past its time, until the later one that `put_off` gives."""
        self._put_off = put_off

    def on_yes(self, prepare: Callable[[Trade], Awaitable[None]], free: Free) -> None:
        """Have `prepare` run before a person's yes is written, while no other step is taken.

        `free` tells how much of a lot can be set aside after it.
        """
        self.yes.prepare, self.yes.free = prepare, free

    def on_back(self, again: OfferAgain, is_offered_again: Callable[[Leg], bool]) -> None:
        """Have `again` offer what came back where the lot it came from is over."""
        self._again, self._steps.is_offered_again = again, is_offered_again

    def on_asked(self, accepts: Callable[[Trade], bool]) -> None:
        """Accept a proposal without asking, if `accepts` says that the person has agreed before."""
        self._accepting.append(accepts)

    def _tell(self, trade: Trade) -> None:
        for tell in self.on_trade:
            tell(trade)

    # --- reading ---------------------------------------------------------------------

    def trade(self, trade_id: bytes) -> Trade:
        return fold_of(self._chains, trade_id, self._clock())

    def steps(self, trade: Trade) -> list[Step]:
        """Return what the parties of a trade may write now."""
        return self._steps.of(trade)

    def trades(self) -> list[Trade]:
        """Return the trades in which this device takes part, newest first."""
        found = self._chains.reader.trades(0)
        return [self.trade(trade_id) for trade_id in found if self._open.concerns_me(trade_id)]

    def open_trades(self) -> list[Trade]:
        """Return the trades of this device that still wait for something, newest last.

        Among them are disputes, loans that are not back yet, goods that came back, and hand-overs
        that were put off.
        """
        return self._open.all(self._is_put_off)

    def is_open(self, trade: Trade) -> bool:
        """Tell whether a trade of any device of this person is one for `open_trades`."""
        return self._open.is_open(trade, self._is_put_off)

    def is_open_with(self, author: bytes) -> bool:
        """Tell whether an open trade with `author` binds this device."""
        return any(author in parties_of(self._chains, trade_id) for trade_id in self._open.bound())

    def is_watched(self, trade_id: bytes) -> bool:
        """Tell whether a trade waits for something or has just moved; not if it was over before."""
        return self._open.watches(trade_id)

    def code(self, trade: Trade) -> str | None:
        """Return the code to tell the giver once the goods are here; None before CONFIRMED.

        If several givers bring goods, each has a code of its own; this is the first one's.
        """
        return next((words for leg in trade.legs if (words := self.code_for(trade, leg))), None)

    def code_for(self, trade: Trade, leg: Leg) -> str | None:
        """Return the code to tell the giver of a lot; None if the lot is not to come here now."""
        return self._codes_in(trade).code_for(trade, leg)

    def return_code(self, trade: Trade, *, also_kept: bool = False) -> str | None:
        """Return the code to tell whoever brings own goods back, as `Handovers` does."""
        return self._codes_in(trade).return_code(trade, also_kept=also_kept)

    def know_codes(self, codes: Callable[[], Mapping[bytes, bytes]]) -> None:
        """Tell the codes of the person's other devices, too, by the keys that `codes` returns."""
        self._others_codes = codes

    def _codes_in(self, trade: Trade) -> Handovers:
        """Return what knows the codes of the person's device that takes part in a trade."""
        if self.me not in trade.parties():
            for device, key in self._others_codes().items():
                if device in trade.parties():
                    return self._for(device, key)
        return self._goods

    def _receipts_in(self, trade: Trade) -> Handovers:
        """Return what gives receipts, be it in the place of a lost device of this person."""
        party = receipts_for(self._chains, trade.parties())
        return self._goods if party == self.me else self._for(party)

    def _for(self, device: bytes, key: bytes = b"") -> Handovers:
        """Return the hand-overs of another device; without its key, no code of it can be told."""
        return Handovers(self._chains, self._clock, HandoverCodes(device, key), self._steps)

    async def check_code(self, trade: Trade, giver: bytes, code: str) -> None:
        """Check a receiver's code for another device of this person, which gives the goods.

        Raises:
            RefusedError: out of turn, or a code that is not the receiver's.
        """
        await self._for(giver).checked(trade, code)

    def words_for(self, trade: Trade, giver: int, holder: int) -> str:
        """Return the code that this device, as party `holder`, tells party `giver` at the door."""
        return self._codes.words(trade, giver, holder)

    def words(self, record: Record) -> str | None:
        """Return the text of a trade's entry, None if there is none for this device."""
        return self._sealing.words(record)

    # --- the person's steps ----------------------------------------------------------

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
    ) -> Trade:
        """Ask for `amount` (all that is left by default) of a lot, at its price now.

        Args:
            lot_id: the offer.
            amount: in its unit.
            handover_until_ms: when the taker has the goods at the latest; as offered by default.
            respond_within_s: how long the lister may take to answer.
            text: sealed for the listers.
            more: further lots; all are agreed to together, or none.
            carriers: through whose hands the goods come.
            given: an own lot that is given for it.
            is_even: it is given for that alone, and nobody owes money.
            quoted_minor: the total that the lister has promised for the first lot.
            backup: ask also for what is set aside for somebody else, in case they do not come.
            check: raises if what would be signed is not what the person has agreed to.

        Raises:
            RefusedError: an own lot, one that is gone, or an amount its offer does not allow.
        """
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
                        "“{name}” is no gift: its owner wants something for it.",
                        name=part.offer.name,
                    ),
                    "`passby propose LOT --give YOURS` swaps it; `passby bid LOT` asks for it.",
                )
        if given and (is_even or wanted_of(parts[0].offer, parts[-1].offer, parts[-1].amount)):
            totals = even((lot_id, parts[-1].lot))
        listers = [part.lister for part in parts]
        ends_ms = ends_of(self._chains, parts)

        def draft(at_ms: int) -> list[Draft]:
            return [
                proposal_entry(
                    parts,
                    totals,
                    at_ms,
                    # No later than the offer ends, or the goods would be needed.
                    max(min(at_ms + respond_within_s * 1000, ends_ms), at_ms + 1000),
                    self._salt(16),
                    lambda terms: self._sealing.seal(text, listers, terms) if text else None,
                    partial(check, parts),
                )
            ]

        (record,) = await self._chains.say(draft)
        return self.trade(record.entry.id)

    async def _step(
        self,
        trade_id: bytes,
        take: Callable[[Trade], Awaitable[None]],
        check: TradeCheck | None = None,
        is_taken: Callable[[Trade], bool] = lambda _trade: False,
    ) -> Trade:
        """Take one step in a trade, while no other is taken; return the trade after it.

        `check` raises if the trade is not what the person has agreed to. The step is taken on the
        very trade that it has looked at, unless it `is_taken` already.
        """
        async with self._writing:
            trade = self.trade(trade_id)
            if check is not None:
                check(trade)
            if is_taken(trade):
                return trade
            await take(trade)
        return self.trade(trade_id)

    async def accept(self, trade_id: bytes, check: TradeCheck | None = None) -> Trade:
        """Set aside every own lot that a proposal asks for; in a dispute, agree that less came.

        A second yes changes nothing: the node may have said the first, while the person read.

        Raises:
            RefusedError: out of turn, terms that are not the offer's, or too little left.
        """
        return await self._step(trade_id, self._agree, check, self.is_agreed)

    def is_agreed(self, trade: Trade) -> bool:
        """Tell whether this device's yes stands, and nothing has changed hands since."""
        own = [leg for leg in trade.legs if leg.lister == self.me]
        return trade.state in _AGREED and bool(own) and all(leg.reserve for leg in own)

    async def _agree(self, trade: Trade) -> None:
        receipts = self._receipts_in(trade)
        if any(leg.disputed and leg.lister == receipts.party for leg in trade.legs):
            await receipts.take_less(trade)
        else:
            await self.yes.say(trade)

    def _open_with(self, taker: bytes) -> list[Trade]:
        """Return the open trades that bind this device and that `taker` has proposed."""
        held = ((trade_id, self._chains.reader.record(trade_id)) for trade_id in self._open.bound())
        return [self.trade(i) for i, record in held if record and record.entry.author == taker]

    async def handover(self, trade_id: bytes, code: str, amount: int | None) -> Trade:
        """Hand goods over to whoever says `code`; `amount` if it is less than agreed.

        Raises:
            RefusedError: out of turn, a code that is not the receiver's, or more than agreed.
        """
        return await self._step(trade_id, lambda trade: self._goods.handover(trade, code, amount))

    async def give_back(self, trade_id: bytes, code: str) -> Trade:
        """Return goods that cannot be handed on to who gave them, and now says `code`.

        Raises:
            RefusedError: nothing of others is here, or a code that is not the giver's.
        """
        return await self._step(trade_id, lambda trade: self._goods.give_back(trade, code))

    async def put_back(self, trade_id: bytes, amount: int | None) -> Trade:
        """Put returned goods, or `amount` of them, back on offer.

        Raises:
            RefusedError: nothing came back, or less than `amount`.
        """
        return await self._step(
            trade_id, lambda trade: self._receipts_in(trade).put_back(trade, amount, self._again)
        )

    async def receive(
        self, trade_id: bytes, amount: int | None, check: TradeCheck | None = None
    ) -> Trade:
        """Say that goods were received: all that was handed over, or `amount`."""
        return await self._step(
            trade_id, lambda trade: self._receipts_in(trade).receive(trade, amount), check
        )

    async def paid(
        self, trade_id: bytes, amount_minor: int | None, check: TradeCheck | None = None
    ) -> Trade:
        """Say that the money was received: all of it, or `amount_minor`."""
        return await self._step(
            trade_id, lambda trade: self._receipts_in(trade).paid(trade, amount_minor), check
        )

    async def cancel(
        self, trade_id: bytes, text: str | None = None, check: TradeCheck | None = None
    ) -> Trade:
        """Leave the trade: decline it, free what was set aside, or call off what was agreed.

        Calling off after the yes is no breach, and is seen by all.

        Raises:
            RefusedError: goods have moved.
        """
        return await self._step(trade_id, lambda trade: self._leave(trade, text), check)

    def may_leave(self, trade: Trade, party: bytes) -> bool:
        """Tell whether `cancel` would be let pass now for a party, a device of this person."""
        steps = self._ways_out(trade, party)[0]
        return bool(steps) and not self._may_hold_goods(trade, steps)

    def _ways_out(self, trade: Trade, party: bytes) -> tuple[list[Step], tuple[bytes, ...] | None]:
        """Return the steps by which a party leaves, and what they name as their cause."""
        own = [step for step in self.steps(trade) if step.party == party]
        for kind in (EntryType.CANCEL, EntryType.RELEASE):
            if steps := [step for step in own if step.type == kind]:
                return steps, None
        return ways_back(trade, party, self._clock()), (call_off_tag(trade.id, party),)

    def _may_hold_goods(self, trade: Trade, steps: Sequence[Step]) -> bool:
        now_ms = self._clock()
        freed = [trade.legs[step.number - 1] for step in steps if step.type == EntryType.RELEASE]
        return any(may_hold_goods(trade, leg, now_ms) for leg in freed)

    async def _leave(self, trade: Trade, text: str | None) -> None:
        steps, because = self._ways_out(trade, self.me)
        if not steps:
            if any(entry.author == self.me for entry in trade.cancels):
                return  # it has left already: in another window, or since a thing is paused
            raise self._goods.out_of_turn(trade, EntryType.CANCEL)
        if self._may_hold_goods(trade, steps):
            raise RefusedError(
                "The giver may have handed the goods to you already; its entry may be on its way.",
                "Your room is free again once the giver lets go, or 72 h after its time.",
            )
        await self._end(trade, steps, REASON_CHANGED_MIND, text, because)

    # --- the node's own steps --------------------------------------------------------

    async def run(self) -> None:
        """Take automatic steps until cancelled."""
        for trade in reversed(self.trades()):
            self._tell(trade)
            self._open.take_up(trade)
        while True:
            for trade_id in self._open.due():
                await self._advance(trade_id)
            await self._open.wait()

    def look(self) -> None:
        self._open.look()

    async def _advance(self, trade_id: bytes) -> None:
        async with self._writing:
            try:
                trade = self.trade(trade_id)
                while await self._take_a_step(trade):
                    trade = self.trade(trade_id)
            except LocalError as error:
                log.warning("trade %s: %s", trade_id.hex()[:12], error)
                return
            except Exception:  # logged whole
                # Strangers wrote the entries of a trade: one bad trade must not stop the others.
                log.exception("a bug in trade %s", trade_id.hex())
                self._open.forget(trade_id)
                return
        self._tell(trade)
        self._open.looked_at(trade, self._held_until_ms(trade))

    async def _take_a_step(self, trade: Trade) -> bool:
        """Take the first step that needs no person; return whether there was one."""
        for step in self.steps(trade):
            if step.party != self.me or self._must_wait(trade, step):
                continue
            if step.automatic:
                await self._take(trade, step)
                return True
            if step.type == EntryType.RESERVE and trade.taker == self.me:
                if await self._give_in_return(trade):
                    return True
                continue
            if step.type == EntryType.RESERVE and self._accepts(trade):
                try:
                    await self.yes.say(trade)
                except RefusedError as error:
                    log.info("trade %s waits: %s", trade.id.hex()[:12], error)
                    continue
                return True
            handover = trade.legs[step.number - 1].handover
            if handover is not None and self.is_gift(trade, step):
                await self._goods.owes_nothing(trade, handover)
                return True
            if self.is_smaller_gift(trade, step):
                await self._goods.take_less(trade, step.number)
                return True
        return False

    async def _give_in_return(self, trade: Trade) -> bool:
        """Set aside what this device gives in a swap; return whether something was written.

        Who proposes a swap agrees by that, and gives last. Once its own half is gone, nothing can
        come of it, and the others are not to hold theirs for it.
        """
        if self.yes.refusal(trade) is not None and (
            steps := self._goods.mine(trade, EntryType.CANCEL)
        ):
            await self._end(trade, steps, REASON_LAPSED, None)
            return True
        if not all(leg.reserve for leg in trade.legs if leg.lister != self.me):
            return False
        await self.yes.say(trade)
        return True

    def _must_wait(self, trade: Trade, step: Step) -> bool:
        """Tell whether a step may not be taken yet, or not at all."""
        if step.type in _AGREEING and any(map(self._chains.is_frozen, trade.parties())):
            return True
        match step.type:
            case EntryType.CONFIRM:
                return binds_too_long(trade, step) or not self._may_confirm(trade)
            case EntryType.RELEASE:
                leg = trade.legs[step.number - 1]
                return self._is_put_off(trade) or may_hold_goods(trade, leg, self._clock())
            case _:
                return False

    def _is_put_off(self, trade: Trade) -> bool:
        """Tell whether a hand-over whose time is over waits for a later one."""
        return self._clock() <= (self._held_until_ms(trade) or 0)

    def _held_until_ms(self, trade: Trade) -> int | None:
        """Return until when goods stay set aside because the parties have agreed on a later day."""
        if trade.cancel is not None or any(leg.releases for leg in trade.legs):
            return None
        put_off_ms = self._put_off(trade)
        return None if put_off_ms is None else put_off_ms + HANDOVER_GRACE_S * 1000

    def _accepts(self, trade: Trade) -> bool:
        """Tell whether the person has agreed before."""
        for leg in trade.legs:
            offer = leg.lister == self.me and self._chains.reader.record(leg.lot)
            if offer and is_kept_from(
                self._chains, trade.taker, self.me, offer_of(offer), self._clock()
            ):
                return False
        return any(accepts(trade) for accepts in self._accepting)

    def is_gift(self, trade: Trade, step: Step) -> bool:
        """Tell whether a step is to confirm money that nobody owes."""
        return is_gift(self._chains, trade, step)

    def is_smaller_gift(self, trade: Trade, step: Step) -> bool:
        """Tell whether a step is to agree that less of an own gift came than was handed over."""
        return is_smaller_gift(self._chains, trade, step)

    async def _take(self, trade: Trade, step: Step) -> None:
        match step.type:
            case EntryType.CONFIRM:
                hashes = await self._codes.hashes(trade, TAKER)
                await self._promise(trade, confirm_entry(trade, hashes))
            case EntryType.COMMIT:
                await self._promise(trade, commit_entry(trade, trade.legs[step.number - 1]))
            case EntryType.RELEASE | EntryType.CANCEL:
                await self._end(trade, [step], REASON_LAPSED, None)
            case _:
                raise AssertionError(f"an automatic {step.type.name} that no desk takes")

    async def _promise(self, trade: Trade, promise: Draft) -> None:
        def draft(at_ms: int) -> list[Draft]:
            in_time(at_ms, trade.commit_by_ms or 0)
            return [promise]

        await self._chains.say(draft)

    async def _end(
        self,
        trade: Trade,
        steps: Sequence[Step],
        reason: int,
        text: str | None,
        because: tuple[bytes, ...] | None = None,
    ) -> None:
        payload = None
        if text:
            sealed = self._sealing.seal(text, trade.parties(), trade.id)
            payload = encode_payload(Note(sealed=sealed))
        drafts = ending_entries(trade, steps, reason, payload, because)
        await self._chains.say(lambda _at_ms: drafts)
