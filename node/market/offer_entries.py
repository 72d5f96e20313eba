"""What a change of an own offer reads and writes: the entries of the ledger, and what they say.

Nothing is decided or written here: that is for `own_offers` and `left_behind`.
"""

from __future__ import annotations

from collections.abc import Collection, Container, Iterable, Iterator, Sequence
from typing import Final, Literal, NamedTuple, Protocol

import msgspec

from passby.geo.cells import is_cell
from passby.ledger.entry_drafts import Change, Close, Draft
from passby.ledger.lot_views import cell_until, said_in
from passby.node.clock import Clock
from passby.node.market.listing import AtMs, lot_json
from passby.node.market.location_privacy import LocationPrivacy
from passby.node.market.market import Market
from passby.node.parsing.json_value import HexText, Json
from passby.node.parsing.lot_fields import MOMENTS
from passby.node.storage.chains import Chains
from passby.node.storage.limits import LOAD_SLICE
from passby.node.storage.writer_tasks import Noter
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import PLACED_TYPES, EntryType
from passby.protocol.errors import LocalError, RefusedError, RemoteError
from passby.protocol.loan_due_dates import is_due_with_window
from passby.protocol.payloads import Adjust, Offer, Request, decode_payload, encode_payload
from passby.protocol.stock_accounting import LotStock

# One offer, many entries: a lot that was changed is known by its first id, and stands as the last.
#
# Every id that people, programs and trades hold leads to the newest, whoever lists it.

CHANGES_SEEN_MAX: Final = 64
"""Changes of an offer in which a return is looked for: it was named by one of the latest."""


def first_of(record: Record | None) -> bytes | None:
    """Return the id by which people know an offer or request; None where it cannot be read."""
    said = said_in(record)
    return None if said is None or record is None else said.first or record.entry.id


def first_id(chains: Chains, lot: bytes) -> bytes:
    """Return the id by which people know `lot`."""
    return first_of(chains.reader.record(lot)) or lot


def newest_id(chains: Chains, market: Market, lot: bytes) -> bytes:
    """Return the lot that stands today in the place of `lot`; itself where none does."""
    books = (market.offers, market.requests)
    if any((shown := book.get(lot)) is not None and shown.remaining for book in books):
        return lot
    record = chains.reader.record(lot)
    if record is None or record.entry.body.type not in PLACED_TYPES:
        return lot
    first = first_of(record) or lot
    listers = _listers(chains, record.entry.author)
    others = (other for book in books for lister in listers for other in book.ids_by(lister))
    held = (record, *map(chains.reader.record, others))
    same = [one for one in held if one is not None and first_of(one) == first]
    # What it said may have been erased, or never have come.
    return max(same, key=lambda one: (one.entry.at_ms, one.entry.seq), default=record).entry.id


def names_return(chains: Chains, lot: bytes, returned: bytes) -> bool:
    """Tell whether `lot`, or one that it has replaced, offers again what a return brought."""
    seen: bytes | None = lot
    for _ in range(CHANGES_SEEN_MAX):
        said = said_in(chains.reader.record(seen)) if seen else None
        if not isinstance(said, Offer):
            return False
        if said.returned == returned:
            return True
        seen = said.replaces
    return False


def listed_twice(chains: Chains, lots: Iterable[bytes], others: Collection[bytes]) -> list[bytes]:
    """Return those own `lots` that one of `others` has listed again, too, and before this device.

    Two devices of a person may take over the same lost one at once: each hears too late that the
    other does so. Both come to the same answer here, by the date and then by the key.

    Args:
        chains: what is held.
        lots: own open ones.
        others: the person's other devices that are neither lost nor false.
    """
    me, reader = chains.author, chains.reader
    found: list[bytes] = []
    for lot in lots:
        record = reader.record(lot)
        first = first_of(record)
        opened = None if first is None else reader.record(first)
        if first is None or (opened is not None and opened.entry.author == me):
            continue
        claims = {
            author: said.entry.at_ms
            for author in (me, *others)
            if (said := _claim(chains, author, first)) is not None
        }
        if me in claims and min(claims, key=lambda author: (claims[author], author)) != me:
            found.append(lot)
    return found


def _claim(chains: Chains, author: bytes, first: bytes) -> Record | None:
    """Return the entry by which an author began to list what is known as `first`."""
    before, found = chains.head_seq(author) + 1, None
    while before > 1:
        records = chains.reader.log(author, before, LOAD_SLICE)
        for record in records:
            if record.entry.body.type in PLACED_TYPES and first_of(record) == first:
                found = record
        if not records:
            break
        before = records[-1].entry.seq
    return found


class Successors:
    """What has taken the place of own lots, also where it is over, or not yet in the books.

    Args:
        chains: holds the own chain, of which each entry is read once.
    """

    def __init__(self, chains: Chains) -> None:
        self._chains = chains
        self._after: dict[bytes, bytes] = {}
        """Lot -> the one that this device has listed in its place."""
        self._read_to = 0

    def of(self, lot: bytes) -> bytes | None:
        """Return the last lot that this device has listed in the place of `lot`, if any."""
        self._read_on()
        found = None
        while (after := self._after.get(lot if found is None else found)) is not None:
            found = after
        return found

    def replaced(self) -> Container[bytes]:
        """Return the lots that `of` knows something for, to look up many."""
        self._read_on()
        return self._after

    def _read_on(self) -> None:
        """Read what was said since the last time, the newest first."""
        me, head = self._chains.author, self._chains.head_seq(self._chains.author)
        found: dict[bytes, bytes] = {}
        left, before = head - self._read_to, head + 1
        while left > 0:
            records = self._chains.reader.log(me, before, min(LOAD_SLICE, left))
            for record in records:
                said = said_in(record) if record.entry.body.type in PLACED_TYPES else None
                if said is not None and said.replaces and record.entry.seq > self._read_to:
                    found.setdefault(said.replaces, record.entry.id)
                    found.setdefault(said.first or said.replaces, record.entry.id)
            if not records:
                break
            before = records[-1].entry.seq
            left = before - 1 - self._read_to
        self._after |= found
        self._read_to = head


def _listers(chains: Chains, author: bytes) -> list[bytes]:
    """Return who may have listed a lot again: its author, or the others of a lost device's person.

    Nobody else is believed: whoever likes can say that an offer replaces another.
    """
    if author not in chains.sealed:
        return [author]
    return [author, *(one.key for one in chains.reader.devices(chains.reader.person_of(author)))]


def put_by(chains: Chains, lister: bytes, stock: LotStock) -> int:
    """Return how much the last pause of an offer took away, 0 where it goes on since."""
    seq = stock.last_seq
    while seq > stock.lot_seq:
        record = chains.reader.record_at(lister, seq)
        if record is None:
            break
        entry = record.entry
        if entry.body.type == EntryType.ADJUST and len(entry.body.refs) == 1:
            return paused_by(record)
        seq = entry.body.stock[1]
    return 0


def paused_by(adjust: Record) -> int:
    """Return how much of an offer an ADJUST has put by for later; 0 if it begins no pause."""
    try:
        said = decode_payload(adjust.payload, Adjust) if adjust.payload else None
    except RemoteError:
        return 0  # whoever has a lost device may have written it
    return (said.paused or 0) if said else 0


def changed_listing(before: Json, changes: Json) -> Json:
    """Return what a lot says after a change; one that ended with its window ends with the new.

    What is lent until the offer ends is lent until its new end.
    """
    window = before["window"] or {}
    until_ms, lent_s = changes.get("until_ms"), before.get("lent_s")
    if until_ms and lent_s and window and not changes.keys() & {"window", "lent_s"}:
        from_ms, end_ms = window["from_ms"], window["until_ms"]
        if end_ms == before["until_ms"] and is_due_with_window(lent_s, from_ms, end_ms, from_ms):
            days = {"from_ms": from_ms, "until_ms": until_ms}
            return before | changes | {"window": days, "lent_s": (until_ms - from_ms) // 1000}
    ends = {window.get("until_ms"), before.get("best_before_ms")}
    if changes.keys() & {"window", "best_before_ms"} and before["until_ms"] in ends:
        return before | {"until_ms": None} | changes
    return before | changes


def replacing(draft: Draft, old: Record, returned: bytes | None = None) -> Draft:
    """Return a draft that opens a lot as one that takes the place of `old`.

    `returned` names the return that brought back what is offered again in it.
    """
    kind = Offer if draft.type == EntryType.OFFER else Request
    assert draft.payload is not None
    said = msgspec.structs.replace(
        decode_payload(draft.payload, kind),
        replaces=old.entry.id,
        first=first_of(old) or old.entry.id,
    )
    if isinstance(said, Offer):
        said = msgspec.structs.replace(said, returned=returned)
    return Draft(draft.type, draft.refs, draft.facts, encode_payload(said), draft.move)


def listing_of(record: Record, left: int) -> Json:
    """Return what a person once said to list a lot, as the local API takes it.

    Raises:
        RefusedError: what it says is not held, or cannot be read.
    """
    said = said_in(record)
    if said is None:
        raise RefusedError("What this offer says is not held here (erased, or not arrived).")
    thing = thing_named(record, said)
    return lot_json(said) | {
        "side": "offer" if isinstance(said, Offer) else "request",
        "amount": left if isinstance(said, Offer) else said.amount,
        "until_ms": cell_until(record)[1],
        "thing": thing.hex() if thing else None,
    }


def thing_named(record: Record, said: Offer | Request | None = None) -> bytes | None:
    """Return the entry about the thing that an offer is about, be it sold or lent; None for none.

    Args:
        record: of the offer.
        said: what it says, if that is read already.
    """
    if record.entry.body.refs:
        return record.entry.body.refs[0]
    said = said or said_in(record)
    return said.thing if isinstance(said, Offer) else None


def taken_off(old: Entry, stock: LotStock | None, *, is_asked: bool) -> list[Draft]:
    """Return what takes a lot off the market, but for what is promised of it.

    Where `is_asked`, somebody waits for an answer: nothing can be set aside of a closed lot.
    """
    if stock is None:
        return [Draft(EntryType.WITHDRAW, (old.id,), (old.seq,))]
    if not stock.reserved and not is_asked:
        return [Draft(EntryType.CLOSE, (old.id,), move=Close(old.seq))]
    if not stock.remaining:
        return []
    return [Draft(EntryType.ADJUST, (old.id,), move=Change(old.seq, 0))]


def pausing(stock: LotStock, put_by: int) -> Draft:
    """Return what takes all that is left of an offer away, to come back after the pause."""
    payload = encode_payload(Adjust(paused=put_by))
    return Draft(EntryType.ADJUST, (stock.lot_id,), payload=payload, move=Change(stock.lot_seq, 0))


def as_told(cell: int) -> int:
    """A cell that was told once is told again, however many live there now."""
    return cell


# What a person no longer offers or asks for, ready to be listed again.

ENTRIES_READ_MAX: Final = 1_000
"""Own entries that are looked through, the newest: a household's year. They take a slow machine a
tenth of a second, in which the node answers nobody else."""
_PAGE: Final = 250

Why = Literal["over", "gone", "closed"]
"""Its time has passed; all of it has found somebody; its owner took it back."""


class EndedLot(NamedTuple):
    """A lot that is off the market.

    Attributes:
        first: the id by which people knew it.
        why: how it ended.
        lot: what lists it again, as the local API takes it.
    """

    first: bytes
    why: Why
    lot: Json


def ended(chains: Chains, now_ms: int) -> Iterator[EndedLot]:
    """Yield own offers and requests that have ended, the newest first."""
    seen: set[bytes] = set()
    for record in _placed(chains):
        first = first_of(record) or record.entry.id
        if first in seen:
            continue  # it went on as something newer
        seen.add(first)
        why = _why(chains, record, now_ms)
        if why is None:
            continue
        try:
            lot = listed_anew(record, now_ms)
        except LocalError:  # erased
            continue
        yield EndedLot(first, why, lot)


def _placed(chains: Chains) -> Iterator[Record]:
    """Yield own offers and requests, the newest first, some entries at a time."""
    before: int | None = None
    for _ in range(ENTRIES_READ_MAX // _PAGE):
        records = chains.reader.log(chains.author, before, _PAGE)
        yield from (one for one in records if one.entry.body.type in PLACED_TYPES)
        if len(records) < _PAGE:
            return
        before = records[-1].entry.seq


def _why(chains: Chains, record: Record, now_ms: int) -> Why | None:
    entry = record.entry
    is_over = cell_until(record)[1] <= now_ms
    if entry.body.type == EntryType.REQUEST:
        is_closed = bool(chains.reader.noted(EntryType.WITHDRAW, entry.id, entry.author))
        return "closed" if is_closed else "over" if is_over else None
    stock = chains.reader.lot(entry.id)
    if stock is None or stock.closed:
        return "closed"
    if not stock.remaining and not stock.reserved and not put_by(chains, entry.author, stock):
        return "gone"
    return "over" if is_over else None


def listed_anew(record: Record, now_ms: int) -> Json:
    """Return what was once listed, without times that have passed.

    Raises:
        RefusedError: what it says is not held.
    """
    stock = record.entry.body.stock
    lot = listing_of(record, stock[3] if stock else 0)
    for name in MOMENTS:
        if name == "until_ms" or (lot.get(name) or now_ms) <= now_ms:
            lot.pop(name, None)
    if (window := lot["window"]) and window["until_ms"] <= now_ms:
        lot["window"] = None
    knots = lot["price"].setdefault("knots", [])
    if knots and knots[-1][0] <= now_ms:
        lot["price"] |= {"minor": knots[0][1], "knots": []}
    return {name: value for name, value in lot.items() if value is not None}


# What a device remembers of its own offers, besides what the ledger says.


class OwnOfferNotes(msgspec.Struct, frozen=True):
    """Where offers stood, what has replaced them, and which are paused."""

    home: int = 0
    """The cell in which this node lived when it was last up; 0 before the first time."""
    replaced: dict[HexText, HexText] = {}
    """Old offer -> the one after it, while something of the old one is promised."""
    paused: dict[HexText, AtMs] = {}
    """First id of an offer -> until when it is paused, Unix milliseconds; 0 until it is resumed."""
    ahead: dict[HexText, tuple[AtMs, AtMs]] = {}
    """First id -> from when until when it will be paused."""

    def __post_init__(self) -> None:
        if self.home and not is_cell(self.home):
            raise ValueError("home is no cell")


# Who lists lots: the parts of a participant that this takes.


class Lister(Protocol):
    """What listing takes."""

    @property
    def chains(self) -> Chains:
        """Where own entries are."""

    @property
    def clock(self) -> Clock:
        """The time, Unix milliseconds."""

    @property
    def market(self) -> Market:
        """Gives the home cell, for lots without a place of their own."""

    @property
    def location_privacy(self) -> LocationPrivacy:
        """Says which cell a lot publishes."""

    async def say(self, drafts: Sequence[Draft], note: Noter | None = None) -> list[Record]:
        """Append own entries with what is noted of them, and publish them."""
