"""Bad news: a request that came to nothing, told in words to whoever still waits for it.

Whoever asked hears that the answer was no, that none came in time, or that the thing is not to be
had any more; whoever was asked hears that the other side no longer wants it. Nobody is told of what
they did themselves, nor the same thing twice.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Sequence
from typing import Any, Final, Literal

import msgspec
import trio

from passby.ledger.frame_ingest import Places
from passby.ledger.lot_views import said_in
from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.node.events import Events, trade_ended
from passby.node.market.market import Market
from passby.node.market.offer_entries import newest_id, paused_by
from passby.node.storage.chains import Chains
from passby.node.storage.trade_queries import offer_of
from passby.node.trade.limits import LOT_SETTLES_S, TRADES_WATCHED_MAX
from passby.node.trade.trade_service import TradeService
from passby.node.trust.display_names import Names
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import EntryType
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.stock_accounting import LotStock
from passby.protocol.trade import OPEN_STATES, Leg, Trade, TradeState

ENDINGS_KEPT_MAX: Final = 64
"""Requests that came to nothing, as they are remembered so that nobody hears of one twice."""
ENDINGS_SHOWN_MAX: Final = 8
"""Of them, so many are named at once: what fits on a screen beside the rest."""
ENDINGS_SHOWN_MS: Final = 2 * 24 * 3600 * 1000
"""How long they are named: people look once a day."""

Why = Literal["declined", "unanswered", "withdrawn", "called-off", "gone"]


class Ending(msgspec.Struct, frozen=True):
    """Why a trade comes to nothing.

    Attributes:
        trade: its id.
        lot: what it was about, the first of several.
        author: by whose doing, or silence.
        why: in a word for programs.
        text: in words for people, a whole sentence.
        at_ms: since when, Unix milliseconds.
    """

    trade: bytes
    lot: bytes
    author: bytes
    why: Why
    text: str
    at_ms: int


class _Asked(msgspec.Struct):
    """An own proposal without an answer."""

    trade: Trade
    was_there: bool
    """Whether what it asks for was to be had when that was last looked at. Who asks for what is set
    aside for others knows that it is not."""


class Endings:
    """Tells of trades of this device that came to nothing, and keeps the latest.

    Args:
        desk: knows which trades are new to this run.
        market: knows what has taken the place of a lot.
    """

    def __init__(
        self,
        chains: Chains,
        desk: TradeService,
        market: Market,
        names: Names,
        clock: Clock,
        events: Events,
    ) -> None:
        self._chains = chains
        self._desk = desk
        self._market = market
        self._names = names
        self._clock = clock
        self._events = events
        self._ended: dict[bytes, Ending] = {}
        """By trade, in the order in which they were noticed."""
        self._asked: dict[bytes, _Asked] = {}
        self.on_ended = Callbacks[Callable[[Ending], None]]()
        """Called with each ending as it is noticed, after a start those of before, too."""
        self._moved = trio.Event()
        """Set when something has happened to others' lots."""
        chains.on_records(self._heard)
        chains.on_bulk(self._heard_bulk)

    def lately(self) -> list[Ending]:
        """Return what came to nothing in the last days, the latest first.

        Where there is too much, the latest by each author counts before the second of any.
        """
        since_ms = self._clock() - ENDINGS_SHOWN_MS
        by_author: Counter[bytes] = Counter()
        found: list[tuple[int, int, Ending]] = []
        for ending in reversed(self._ended.values()):
            if ending.at_ms >= since_ms:
                found.append((by_author[ending.author], -ending.at_ms, ending))
                by_author[ending.author] += 1
        first = sorted(found, key=lambda each: each[:2])[:ENDINGS_SHOWN_MAX]
        return [ending for _, _, ending in sorted(first, key=lambda each: each[1])]

    def _tell(self, ending: Ending) -> None:
        before = self._ended.pop(ending.trade, None)
        if before is not None and not self._is_news(ending, before):
            self._ended[ending.trade] = before
            return
        self._ended[ending.trade] = ending
        while len(self._ended) > ENDINGS_KEPT_MAX:
            # Strangers may ask and step back as often as they like.
            most = Counter(one.author for one in self._ended.values()).most_common(1)[0][0]
            del self._ended[next(t for t, one in self._ended.items() if one.author == most)]
        for tell in self.on_ended:
            tell(ending)
        # To programs that listen, what was over before this run began is no news.
        if self._desk.is_watched(ending.trade):
            self._events.tell(
                trade_ended(ending.trade, ending.lot, ending.author, ending.why, ending.text)
            )

    def _is_news(self, ending: Ending, before: Ending) -> bool:
        """Tell whether an ending says more than what was told of the same trade.

        An answer may come late, to a machine that slept. That there is none is no news of a thing
        that is gone.
        """
        if before.why == "gone" and ending.why == "unanswered":
            return ending.author == self._chains.author
        return ending.text != before.text

    # --- trades that end -------------------------------------------------------------

    def see_trade(self, trade: Trade) -> None:
        if trade.state is TradeState.PROPOSED:
            before = self._ended.get(trade.id)
            if before is not None and before.why == "unanswered":
                del self._ended[trade.id]  # the clock was ahead
            if trade.taker == self._chains.author and trade.id not in self._asked:
                self._asked[trade.id] = _Asked(trade, self._gone(trade) is None)
                while len(self._asked) > TRADES_WATCHED_MAX:
                    del self._asked[next(iter(self._asked))]
            return
        self._asked.pop(trade.id, None)
        ending = self._ending(trade)
        if ending is not None:
            self._tell(ending)
        elif trade.state in OPEN_STATES:
            # It was gone, and is to be had after all.
            self._ended.pop(trade.id, None)

    def _ending(self, trade: Trade) -> Ending | None:
        """Return why a trade has come to nothing; None if it has not, or by this device's doing."""
        releases = [leg.release for leg in trade.legs if leg.release]
        released = min(releases, key=lambda entry: entry.at_ms, default=None)
        declined = next((leg.declined for leg in trade.legs if leg.declined), None)
        match trade.state:
            case TradeState.LAPSED:
                return self._lapsed(trade)
            case TradeState.DECLINED if declined is not None:
                return self._stepped_back(trade, declined, "declined")
            case TradeState.WITHDRAWN if released is not None:
                return self._stepped_back(trade, released, "withdrawn")
            case TradeState.CANCELLED if trade.cancel is not None:
                if _is_late(trade, trade.cancel):
                    return self._lapsed(trade)
                why: Why = "withdrawn" if trade.confirm is None else "called-off"
                return self._stepped_back(trade, trade.cancel, why)
            case TradeState.CANCELLED if released is not None:
                return self._stepped_back(trade, released, "called-off")
            case _:
                return None

    def _stepped_back(self, trade: Trade, entry: Entry, why: Why) -> Ending | None:
        if entry.author == self._chains.author:
            return None
        who, thing = self._names.shown(entry.author), self._thing(trade)
        if why == "called-off":
            text = _("{who} called off the hand-over of {thing}.", who=who, thing=thing)
        elif trade.taker != self._chains.author:
            taker = self._names.shown(trade.taker)
            text = _("{who} no longer asks for {thing}.", who=taker, thing=thing)
        elif why == "declined":
            text = _("{who} said no to your request for {thing}.", who=who, thing=thing)
        else:
            text = _("{who} took back the yes to your request for {thing}.", who=who, thing=thing)
        return Ending(trade.id, trade.legs[0].lot, entry.author, why, text, entry.at_ms)

    def _lapsed(self, trade: Trade) -> Ending | None:
        """Return the ending by somebody's silence; a lister knows of its own."""
        me, thing = self._chains.author, self._thing(trade)
        if trade.commit_by_ms is None:
            silent = next((leg.lister for leg in trade.legs if not leg.reserves), None)
            at_ms = trade.respond_by_ms
        else:
            late = (leg.lister for leg in trade.legs if not leg.commits)
            silent = trade.taker if trade.confirm is None else next(late, None)
            at_ms = trade.commit_by_ms
        if silent is None or (silent == me and trade.taker != me):
            return None
        who = self._names.shown(silent)
        if silent == me:
            text = _(
                "The answer to your request for {thing} was yes, but your node did not confirm"
                " it in time. Ask again.",
                thing=thing,
            )
        elif trade.taker == me:
            text = _(
                "No answer from {who} to your request for {thing} came in time.",
                who=who,
                thing=thing,
            )
        else:
            text = _(
                "Nothing more came from {who} in time: {thing} is free again.", who=who, thing=thing
            )
        return Ending(trade.id, trade.legs[0].lot, silent, "unanswered", text, at_ms)

    def _thing(self, trade: Trade) -> str:
        """Return what a trade is about for this device: its own lot, or the first that it takes."""
        me = self._chains.author
        own = [leg for leg in trade.legs if leg.lister == me and trade.taker != me]
        return self._name(own[0] if own else trade.legs[0])

    def _name(self, leg: Leg) -> str:
        record = self._chains.reader.record(leg.lot)
        try:
            return _("something") if record is None else f"“{offer_of(record).name}”"
        except RefusedError:
            return _("something")

    # --- things that are gone while their lister has not answered --------------------

    async def run(self) -> None:
        """Notice when what was asked for is no longer to be had, until cancelled."""
        while True:
            await self._moved.wait()
            await trio.sleep(LOT_SETTLES_S)
            self._moved = trio.Event()
            for trade_id, asked in list(self._asked.items()):
                # What is gone may be set aside for this very trade. On a slow machine the desk
                # tells of the yes only seconds later, once it has computed its hand-over codes.
                if self._desk.trade(trade_id).state is not TradeState.PROPOSED:
                    continue
                gone = self._gone(asked.trade)
                if gone is None:
                    self._ended.pop(trade_id, None)
                elif asked.was_there:
                    self._tell(gone)
                asked.was_there = gone is None

    def _heard(self, records: Sequence[Record]) -> None:
        if self._asked and any(record.entry.body.stock for record in records):
            self._moved.set()

    async def _heard_bulk(self, _places: Places) -> None:
        self._moved.set()

    def _gone(self, trade: Trade) -> Ending | None:
        """Return how a trade ends unless its lister still has what it asks for."""
        for leg in trade.legs:
            stock = self._chains.reader.lot(leg.lot)
            if leg.lister in (None, self._chains.author) or stock is None:
                continue
            if stock.remaining >= leg.amount:
                continue
            if self._has_changed(leg, stock):
                continue
            text = self._how_gone(leg, stock)
            lister = leg.lister or b""
            return Ending(trade.id, leg.lot, lister, "gone", text, self._clock())
        return None

    def _has_changed(self, leg: Leg, stock: LotStock) -> bool:
        """Tell whether what a leg asks for is on offer still, only otherwise than before."""
        if newest_id(self._chains, self._market, leg.lot) != leg.lot:
            return True
        # The book may lag behind the ledger, where the new offer stands next to the end of the old.
        reader = self._chains.reader
        following = reader.record_at(leg.lister or b"", stock.last_seq + 1)
        said = said_in(following)
        if following is None or said is None or said.replaces != leg.lot:
            return False
        new = reader.lot(following.entry.id)
        return new is not None and not new.closed

    def _how_gone(self, leg: Leg, stock: LotStock) -> str:
        thing = self._name(leg)
        last = self._chains.reader.record_at(leg.lister or b"", stock.last_seq)
        kind = None if last is None else last.entry.body.type
        if last is not None and kind == EntryType.ADJUST and paused_by(last):
            return _("{thing} is not on offer for now.", thing=thing)
        if stock.remaining:
            return _("{thing} is on offer still, but less of it than you asked for.", thing=thing)
        if stock.reserved or kind == EntryType.HANDOVER:
            return _("{thing} has gone to somebody else.", thing=thing)
        return _("{thing} is no longer on offer.", thing=thing)


def _is_late(trade: Trade, cancel: Entry) -> bool:
    """Tell whether a taker only cleared up what others had let lapse."""
    by_ms = trade.commit_by_ms
    return by_ms is not None and cancel.at_ms > by_ms and not all(leg.commit for leg in trade.legs)


# Warnings: the other side of an open trade was caught cheating, and is frozen.
#
# The trade can still be finished: its hand-over, receipts, release and cancel are accepted as
# before (`ledger.standing.finishes`). But nothing new is agreed to.


def warnings_of(chains: Chains, trade: Trade) -> list[dict[str, Any]]:
    """Return which parties of a trade are frozen, from which entry on, and the rule they broke."""
    found: list[dict[str, Any]] = []
    for party in sorted(trade.parties()):
        false_from = chains.false_from(party)
        if false_from is not None:
            rules = [evidence.rule for evidence in chains.reader.evidence(party)]
            found.append({"author": party.hex(), "false_from": false_from, "rule": rules[0]})
    return found


class Alerts:
    """Sends these warnings to the event stream."""

    def __init__(self, chains: Chains, desk: TradeService, events: Events) -> None:
        self._chains = chains
        self._desk = desk
        self._events = events
        chains.on_proven(self._proven_false)

    def _proven_false(self, author: bytes) -> None:
        for trade in self._desk.open_trades():
            for warning in warnings_of(self._chains, trade):
                if warning["author"] == author.hex():
                    self._events.tell({"kind": "warning", "trade": trade.id.hex(), **warning})
