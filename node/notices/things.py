"""What becomes of things: those about which this person has asked, and what ends soon.

Both are found by looking at how things are now, so nothing is lost that happened while nobody
looked. The notice book knows what was told before.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Final

from passby.geo.lots import Side
from passby.ledger.views import said_in
from passby.node.formats.amounts import TypedAmount
from passby.node.formats.in_language import show_amount, show_money
from passby.node.formats.times import local_zone, show_moment
from passby.node.market.offer_entries import first_id, newest_id, paused_by
from passby.node.notices.notice_book import Kind, Notice, notice_id, shortened
from passby.node.participant import Participant
from passby.protocol.language import say
from passby.protocol.talk import MessageKind
from passby.protocol.trade import Trade, TradeState
from passby.protocol.types import EntryType

OFFER_ENDS_MS: Final = 2 * 24 * 3600 * 1000
"""An own offer that ends so soon is told of: people look once a day."""
ANSWER_DUE_MS: Final = 3 * 3600 * 1000
"""The same for an answer that somebody waits for: an evening is left."""
LOAN_DUE_MS: Final = 24 * 3600 * 1000
"""And for what was lent to this person: it may take a way."""
ASKED_FOR_MS: Final = 30 * 24 * 3600 * 1000
"""How long somebody who has asked about a thing hears what becomes of it."""
_ASKED = frozenset({MessageKind.SAY, MessageKind.BID})


def thing_called(node: Participant, lot: bytes) -> str:
    """Return the name of an offer or request in quotes, as this lot has it."""
    said = said_in(node.chains.reader.record(lot))
    return say("something") if said is None else f"“{said.name}”"


def things_spoken_of(node: Participant, had: Collection[bytes]) -> Iterator[Notice]:
    """Yield what has changed of others' offers, or is gone, since this person spoke of them.

    What came to nothing of a proposal is told by `trade.endings`.

    Args:
        node: runs.
        had: first ids of what this person was promised, or has got.
    """
    me = node.chains.author
    asked = {
        leg.lot
        for trade in node.desk.open_trades()
        if trade.taker == me and trade.state is TradeState.PROPOSED
        for leg in trade.legs
    }
    for first, lot in _spoken_of(node, asked).items():
        if first in had:
            continue
        newest = newest_id(node.chains, node.market, lot)
        if newest != lot:
            yield from _changed(node, first, newest)
        elif lot not in asked and _is_gone(node, lot):
            text = say("{thing} is no longer on offer.", thing=thing_called(node, lot))
            yield _notice(node, "gone", lot, text, first)


def _spoken_of(node: Participant, proposed: Collection[bytes]) -> dict[bytes, bytes]:
    """Return the first ids of others' things, and each as it was when last spoken of."""
    since_ms = node.clock() - ASKED_FOR_MS
    said = [
        held.message
        for held in node.messenger.every()
        if held.message.author == node.chains.author
        and held.message.kind in _ASKED
        and held.message.at_ms >= since_ms
    ]
    about = [message.about for message in sorted(said, key=lambda message: message.at_ms)]
    found: dict[bytes, bytes] = {}
    for lot in dict.fromkeys([*proposed, *reversed(about)]):
        record = node.chains.reader.record(lot)
        if record is None or record.entry.body.type != EntryType.OFFER:
            continue
        if record.entry.author not in node.circle.own:
            found.setdefault(first_id(node.chains, lot), lot)
    return found


def _changed(node: Participant, first: bytes, newest: bytes) -> Iterator[Notice]:
    """Yield how an offer stands now that was changed since; nothing if none of it is left."""
    lot = node.market.offers.get(newest)
    if lot is None or not lot.remaining:
        return
    text = say(
        "{who} has changed {thing}: {amount} for {price} now.",
        who=node.names.shown(lot.author),
        thing=thing_called(node, newest),
        amount=show_amount(TypedAmount(lot.remaining, lot.unit)),
        price=show_money(lot.price.total_minor(lot.remaining, node.clock()), lot.price.currency),
    )
    yield _notice(node, "changed", newest, text, first)


def _is_gone(node: Participant, lot: bytes) -> bool:
    """Tell whether nothing of an offer can be had any more, nor comes back."""
    stock, record = node.chains.reader.lot(lot), node.chains.reader.record(lot)
    if stock is None or record is None or stock.remaining or stock.reserved:
        return False
    last = node.chains.reader.record_at(record.entry.author, stock.last_seq)
    is_adjust = last is not None and last.entry.body.type == EntryType.ADJUST
    return stock.closed or last is None or not (is_adjust and paused_by(last))


def ends_soon(node: Participant) -> Iterator[Notice]:
    """Yield own offers that leave the market soon, and answers and loans that are due."""
    now_ms = node.clock()
    for lot in node.market.own(*Side):
        # One that was meant for a short time is no surprise.
        if 0 < lot.until_ms - now_ms <= OFFER_ENDS_MS < (lot.until_ms - lot.at_ms) // 2:
            text = say(
                "{thing} leaves the market on {day}, unless you let it stay.",
                thing=thing_called(node, lot.id),
                day=show_moment(lot.until_ms, local_zone()),
            )
            yield _notice(node, "ends", lot.id, text, str(lot.until_ms))
    for trade in node.desk.open_trades():
        yield from _due(node, trade, now_ms)


def _due(node: Participant, trade: Trade, now_ms: int) -> Iterator[Notice]:
    me = node.chains.author
    if trade.state is TradeState.PROPOSED and trade.taker != me:
        span_ms = trade.respond_by_ms - trade.propose.at_ms
        if 0 < trade.respond_by_ms - now_ms <= ANSWER_DUE_MS < span_ms // 2:
            text = say(
                "{who} waits for your answer about {thing} until {day}.",
                who=node.names.shown(trade.taker),
                thing=thing_called(node, trade.legs[0].lot),
                day=show_moment(trade.respond_by_ms, local_zone()),
            )
            yield _notice(node, "ends", trade.legs[0].lot, text, trade.id, trade=trade.id)
    for leg in trade.legs if trade.taker == me else ():
        back_ms = node.another_day.back_by_ms(trade, leg)
        if back_ms is not None and 0 < back_ms - now_ms <= LOAN_DUE_MS:
            text = say(
                "{thing} is to be back by {day}.",
                thing=thing_called(node, leg.lot),
                day=show_moment(back_ms, local_zone()),
            )
            yield _notice(node, "ends", leg.lot, text, str(back_ms), trade=trade.id)


def _notice(
    node: Participant, kind: Kind, lot: bytes, text: str, *named: bytes | str, trade: bytes = b""
) -> Notice:
    record = node.chains.reader.record(lot)
    return Notice(
        notice_id(kind, lot, *named),
        kind,
        shortened(text),
        node.clock(),
        "" if record is None else record.entry.author.hex(),
        first_id(node.chains, lot).hex(),
        trade.hex(),
    )
