"""Trades as this node holds them: the fold of a trade, its offers and its terms."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import Final

from passby.ledger.audit import lent_in, loan_s
from passby.ledger.device_status import stand_ins, stands_among
from passby.node.storage.chains import Chains
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import TRADE_TYPES, EntryType, Receipted
from passby.protocol.errors import RefusedError, RemoteError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import FUTURE_MAX_S, TRADE_STEPS_MAX
from passby.protocol.payloads import LotTerms, Offer, Propose, Terms, decode_payload, terms_hash
from passby.protocol.trade import Leg, Trade, TradeState, fold
from passby.protocol.trade_marks import Mark, marks
from passby.protocol.trade_parties import causes
from passby.protocol.trade_turns import Step

LOT_ENTRIES_BEHIND_MAX: Final = 256
"""Entries of one lot, the newest, among which an adjust is looked for that answers a return or a
complaint: such an answer comes soon, and a busy lot must not make each look at a trade slow."""
ABOVE_SEAL_MAX: Final = 1024
"""Entries above a seal that are looked at for one that binds their author: as often as a trade is
shown, so a thief's long chain must not make that slow."""
DEVICES_HEARD_MAX: Final = 16
"""Other devices whose receipts are looked for in the place of a lost one's, the newest ones: more
than a person loses in the years that a trade is kept. Each costs one look for each trade."""
DEVICES_TOLD_MAX: Final = 4
"""Other devices that are written to in the place of a lost one: a person's phone, laptop and two
more. Their number is their person's choice, and each message has to be kept."""

_ENDING: Final = frozenset({EntryType.RELEASE, EntryType.CANCEL})


def fold_of(chains: Chains, trade_id: bytes, now_ms: int) -> Trade:
    """Return the fold of a trade from what is held; what strangers say about it is not read."""
    propose, offers = _opening(chains, trade_id)
    known = {entry.id: entry for entry in (propose, *offers)}
    parties = _authors(propose, offers)
    others = [_other_devices(chains, party) for party in parties if party in chains.sealed]
    for author in parties.union(*others):
        for record in chains.reader.steps(trade_id, author, TRADE_STEPS_MAX):
            known[record.entry.id] = record.entry
    for offer in offers:
        for adjust in _adjusts(chains, offer, known):
            known[adjust.id] = adjust
    # What a party names as its cause may be anybody's.
    ending = [entry for entry in known.values() if entry.body.type in _ENDING]
    for cause in {cause for entry in ending for cause in causes(entry)} - known.keys():
        found = chains.reader.record(cause)
        if found is not None:
            known[cause] = found.entry
    sealed_away = _sealed_away(chains, known.values()) - {trade_id}
    return fold(
        propose,
        [one for one in known.values() if one.id not in sealed_away],
        now_ms,
        stand_ins(chains.sealed, chains.reader.person_of),
    )


def _other_devices(chains: Chains, party: bytes) -> list[bytes]:
    """Return the devices whose receipts may count in the place of a party that was lost."""
    devices = chains.reader.devices(chains.reader.person_of(party))
    return [one.key for one in devices if one.begun and one.key != party][-DEVICES_HEARD_MAX:]


def _sealed_away(chains: Chains, entries: Iterable[Entry]) -> set[bytes]:
    """Return those that lie above the seal of their chain, and bind nobody.

    Where another person has relied on one step above the seal, those behind it in the trade stay
    too: who held a commit must not lose it to a seal.
    """
    reader = chains.reader
    above: dict[bytes, list[Entry]] = {}
    for entry in entries:
        sealed_at = chains.sealed.get(entry.author)
        if sealed_at is not None and entry.seq > sealed_at and entry.body.type in TRADE_TYPES:
            above.setdefault(entry.author, []).append(entry)
    gone: set[bytes] = set()
    for author, found in above.items():
        if any(stands_among(entry, reader.trade, reader.person_of) for entry in found):
            continue
        lowest = min(entry.seq for entry in found)
        obliged_to = _obliged_to(chains, author, lowest)
        gone.update(entry.id for entry in found if entry.seq > obliged_to)
    return gone


def _obliged_to(chains: Chains, author: bytes, lowest: int) -> int:
    """Return up to which seq, from `lowest` on, the author is held to what it said.

    An entry that binds it to somebody else stands with all before it in the chain. Where too much
    was said above the seal to look at, all of it stands.
    """
    reader, head_seq = chains.reader, chains.head_seq(author)
    if head_seq - lowest >= ABOVE_SEAL_MAX:
        return head_seq
    for seq in range(head_seq, lowest - 1, -1):
        held = reader.record_at(author, seq)
        if held is not None and stands_among(held.entry, reader.trade, reader.person_of):
            return seq
    return 0


def _adjusts(chains: Chains, offer: Entry, known: dict[bytes, Entry]) -> Iterator[Entry]:
    """Return adjusts of a lot that may answer a return or a complaint, newest first.

    They name neither the trade nor each other: the lot's own links lead back to them.
    """
    mine = [entry for entry in known.values() if entry.author == offer.author]
    reserves = [e.seq for e in mine if e.body.type == EntryType.RESERVE and offer.id in e.body.refs]
    stock = chains.reader.lot(offer.id)
    if stock is None or not reserves or not any(map(_asks_for_answer, known.values())):
        return
    seq = stock.last_seq
    for __ in range(LOT_ENTRIES_BEHIND_MAX):
        record = chains.reader.record_at(offer.author, seq) if seq > min(reserves) else None
        if record is None or not record.entry.body.stock:
            return
        if record.entry.body.type == EntryType.ADJUST and len(record.entry.body.refs) > 1:
            yield record.entry
        seq = record.entry.body.stock[1]


def _asks_for_answer(entry: Entry) -> bool:
    """Tell whether an adjust may answer this: a return, or any receipt of goods."""
    if entry.body.type == EntryType.HANDOVER:
        return not entry.body.stock
    return entry.body.type == EntryType.RECEIPT and entry.body.facts[0] == Receipted.GOODS


def asked_for(chains: Chains, lot: bytes, now_ms: int) -> Iterator[Trade]:
    """Yield the trades that ask for an own lot and have no answer yet, the newest first."""
    offer = chains.reader.record(lot)
    # A taker's clock may be behind ours.
    since_ms = 0 if offer is None else offer.entry.at_ms - FUTURE_MAX_S * 1000
    for trade_id in chains.reader.trades(since_ms):
        record = chains.reader.record(trade_id)
        if record is None or lot not in record.entry.body.refs:
            continue
        trade = fold_of(chains, trade_id, now_ms)
        own = [leg for leg in trade.legs if leg.lister == chains.author]
        if trade.state is TradeState.PROPOSED and not any(leg.reserves for leg in own):
            yield trade


def parties_of(chains: Chains, trade_id: bytes) -> set[bytes]:
    """Return the keys of a trade's parties whose offers are held; cheaper than a fold."""
    return _authors(*_opening(chains, trade_id))


def _opening(chains: Chains, trade_id: bytes) -> tuple[Entry, list[Entry]]:
    """Return a trade's propose and the offers that it names, where they are held."""
    record = chains.reader.record(trade_id)
    if record is None or record.entry.body.type != EntryType.PROPOSE:
        raise RefusedError("No trade with this id is known.", "`passby trade list` shows yours.")
    named = (chains.reader.record(lot) for lot in record.entry.body.refs)
    offers = [
        lot.entry for lot in named if lot is not None and lot.entry.body.type == EntryType.OFFER
    ]
    return record.entry, offers


def _authors(propose: Entry, offers: list[Entry]) -> set[bytes]:
    return {propose.author, *(offer.author for offer in offers)}


def offer_of(record: Record) -> Offer:
    """Return the offer that a record carries.

    Raises:
        RefusedError: it is no offer, or its payload is not held or cannot be read.
    """
    if record.entry.body.type != EntryType.OFFER:
        raise RefusedError("This is not an offer.", "`passby book` lists offers.")
    if record.payload is None:
        raise RefusedError("What this offer says is not held here (erased, or not arrived).")
    try:
        return decode_payload(record.payload, Offer)
    except RemoteError as error:
        raise RefusedError(
            _("What this offer says cannot be read: {detail}.", detail=error.detail)
        ) from None


def is_lent(chains: Chains, leg: Leg) -> bool:
    """Tell whether a leg's goods are to come back, as far as its offer can be read."""
    return lent_s(chains, leg) is not None


def lent_s(chains: Chains, leg: Leg) -> int | None:
    """Return for how long a leg's goods are lent, as far as its offer can be read."""
    record = chains.reader.record(leg.lot)
    try:
        return None if record is None else offer_of(record).lent_s
    except RefusedError:
        return None


def back_by_ms(chains: Chains, leg: Leg) -> int | None:
    """Return until when goods that are out on loan are to be back; None if none are."""
    if leg.handover is None or leg.returned is not None:
        return None
    record = chains.reader.record(leg.lot)
    try:
        offer = None if record is None else offer_of(record)
    except RefusedError:
        return None
    if record is None or offer is None:
        return None
    lent = loan_s(offer, record.entry.at_ms, leg.handover.at_ms)
    return None if lent is None else leg.handover.at_ms + lent * 1000


def marks_in(chains: Chains, trade: Trade, later_ms: int | None) -> tuple[Mark, ...]:
    """Return the marks of a trade, those too that are still to come; see `protocol.marks`.

    `later_ms` is the later time on which its parties have agreed, if this device knows of one.
    """
    return marks(trade, lent_in(trade, chains.reader.record), later_ms)


def fees(chains: Chains, trade: Trade) -> list[Step]:
    """Return the receipts for the price of loans that came back unpaid.

    `turns` has none for what came back, since the entries alone do not say that it was lent.
    """
    return [
        Step(leg.lister, EntryType.RECEIPT, leg.number, None)
        for leg in trade.legs
        if leg.lister and leg.returned and leg.money_receipt is None and not leg.disputed
        if is_lent(chains, leg) and owed_minor(chains, trade, leg)
    ]


def terms_in(chains: Chains, trade: Trade) -> Terms | None:
    """Return a trade's terms where they are held and are those its propose commits to."""
    record = chains.reader.record(trade.id)
    if record is None or record.payload is None:
        return None
    try:
        payload = decode_payload(record.payload, Propose)
    except RemoteError:
        return None
    if terms_hash(payload.terms_salt, payload.terms) != trade.propose.body.facts[0]:
        return None
    return payload.terms


def priced_in(terms: Terms | None, leg: Leg) -> LotTerms | None:
    """Return what the terms say of a leg, where they can be read and name it."""
    return terms.lots[leg.number - 1] if terms and len(terms.lots) >= leg.number else None


def owed_minor(chains: Chains, trade: Trade, leg: Leg) -> int:
    """Return what the terms say this leg costs; 0 where they cannot be read."""
    priced = priced_in(terms_in(chains, trade), leg)
    return priced.total_minor if priced else 0


# Several devices of one person in one trade: who may speak for a party, and who is written to.
#
# A party to a trade is the device that signed. Its person may have lost it, or sit at another one.


def speaks_for(chains: Chains, author: bytes, parties: Collection[bytes]) -> bool:
    """Tell whether `author` is one of `parties`, or another device of one's person.

    A device that is sealed or frozen speaks for itself alone.
    """
    if author in parties:
        return True
    person = chains.reader.person_of(author)
    if person == author or chains.is_closed(author):
        return False
    return any(chains.reader.person_of(party) == person for party in parties)


def receipts_for(chains: Chains, parties: Collection[bytes]) -> bytes:
    """Return for which of a trade's parties this device gives receipts: itself, or a lost one.

    A receipt moves no stock and tells no secret, so that any device of the person can sign it once
    the one that took part is sealed. What comes back then is offered again by it, too.
    """
    me = chains.author
    if me in parties:
        return me
    lost = sorted(party for party in parties if party in chains.sealed)
    return next((party for party in lost if speaks_for(chains, me, [party])), me)


def readers_for(chains: Chains, party: bytes) -> list[bytes]:
    """Return the devices that read what is said to a party: itself or, once it is lost, the others.

    Whoever has found or stolen the lost one is not to read what is said to its person.
    """
    if party not in chains.sealed:
        return [party]
    devices = chains.reader.devices(chains.reader.person_of(party))
    others = [one.key for one in devices if one.begun and not chains.is_closed(one.key)]
    return others[-DEVICES_TOLD_MAX:] or [party]
