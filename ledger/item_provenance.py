"""The history of a thing as it travels: to who looks at its offer, and with it to who gets it.

    history = "passby thing 1" 0A ‖ uvarint n ‖ steps[n] ‖ uvarint m ‖ openings[m] ‖ record × 1 ...
    opening = uvarint k ‖ (salt b16 ‖ certificate)[k]

The steps are those of `protocol.life`. An opening shows whose device one is that has signed a
genesis among the records: where another device of the person goes on. Of the records, without
payloads, the first is the entry in which the last owner names the thing, the others show how it
came from owner to owner. `check` holds all of it together, whoever gives it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from hashlib import sha256
from itertools import pairwise
from typing import Final, NamedTuple

from passby.ledger.merkle import is_included, node_hash
from passby.protocol.codec import encode, encode_uvarint, read_bytes, read_uvarint
from passby.protocol.entry import SALT_BYTES, Entry, Record, encode_record, read_records
from passby.protocol.entry_types import EntryType, check_form
from passby.protocol.errors import Code, RemoteError
from passby.protocol.handover_secret import secret_hash
from passby.protocol.item_events import Happened, Life, LifeStep, encode_steps, live, read_steps
from passby.protocol.keys import (
    SIGNATURE_BYTES,
    STATEMENT_MAX,
    Certificate,
    certificate_commitment,
    is_point,
    verify,
)
from passby.protocol.limits import OWNERS_MAX, THING_HISTORY_MAX
from passby.protocol.payloads import Genesis, decode_payload
from passby.protocol.product_description import Product, read_short_code
from passby.protocol.trade_parties import uint_fact

# Many things made at once: one entry for all of their serial numbers, and a proof for each.
#
#    leaf n = SHA-256(00 ‖ msgpack [gtin text | nil, batch text | nil, serial text])
#    root   = the RFC 6962 tree over the leaves, which an entry of type MINT publishes with its size
#
# Whoever holds the entry checks one serial by itself, without the list: that stays with the
# maker.


def serial_leaf(gtin: str | None, batch: str | None, serial: str) -> bytes:
    """Return the leaf of one serial number."""
    return sha256(b"\x00" + encode([gtin, batch, serial])).digest()


class SerialTree:
    """The tree over serial numbers, kept whole: 100,000 take 6 MB."""

    def __init__(self, leaves: Sequence[bytes]) -> None:
        if not leaves:
            raise ValueError("no serial numbers")
        self._levels = [list(leaves)]
        while len(below := self._levels[-1]) > 1:
            above = [
                node_hash(left, right) for left, right in zip(below[::2], below[1::2], strict=False)
            ]
            # One without a neighbour goes up as it is (RFC 6962, section 2.1).
            self._levels.append(above + below[len(above) * 2 :])

    @property
    def root(self) -> bytes:
        """What the maker publishes."""
        return self._levels[-1][0]

    def path(self, index: int) -> tuple[bytes, ...]:
        """Return the hashes that lead from a leaf to the root (RFC 9162, section 2.1.3)."""
        found = []
        for level in self._levels[:-1]:
            beside = index ^ 1
            if beside < len(level):
                found.append(level[beside])
            index >>= 1
        return tuple(found)


def is_minted(product: Product, mint: Entry) -> bool:
    """Tell whether a maker has given out the serial number of a product, by the mint it names."""
    minted = product.minted
    if minted is None or product.serial is None or mint.body.type != EntryType.MINT:
        return False
    # Else anybody could give out a name as that of the maker of what they have minted themselves.
    if product.maker not in (None, mint.author):
        return False
    root, count = mint.body.facts
    if minted.mint != mint.id or not isinstance(root, bytes) or not isinstance(count, int):
        return False
    leaf = serial_leaf(product.gtin, product.batch, product.serial)
    return is_included(leaf, minted.index, count, minted.path, root)


# Whose a thing is: followed back from owner to owner by entries that anybody can check.
#
#     THING     its owner says: this thing, this head of its life, so much of it; and names how it
#               came: nothing (it was there), a mint of the owner's (it was made), or the hand-over
#     OFFER     names the THING that it is about
#     HANDOVER  of that offer, with the secret that only its receiver could tell
#     THING     of the receiver, who names that hand-over; and so on
#
# So title moves with the trade, without a step of its own. What an owner cannot have done
# honestly is a lie that the few entries named prove.

_HANDOVERS_MAX = 8
"""Hand-overs by which a thing came to its taker: every lot of a propose can be a carrier."""


class Ownership(NamedTuple):
    """One owner's time with a thing, or with the larger one that it was part of.

    Attributes:
        thing: the entry in which the owner names it.
        came_by: the hand-over that brought it; None where it was made or already there.
    """

    thing: Entry
    came_by: Entry | None


class TitleLie(NamedTuple):
    """What an owner cannot have said honestly.

    Attributes:
        accused: whose entries say it; two where only one of them can be right.
        rule: what is wrong.
        evidence: ids of the entries that prove it.
    """

    accused: tuple[bytes, ...]
    rule: str
    evidence: tuple[bytes, ...]


class Shown:
    """Entries at hand, found by id and by place. All signatures are checked by who gives them.

    Args:
        entries: in any order.
        person_of: tells whose device an author is: what one device of a person was handed, another
            may hand on.
    """

    def __init__(
        self, entries: Iterable[Entry], person_of: Callable[[bytes], bytes] = bytes
    ) -> None:
        self.person_of = person_of
        self.by_id: Mapping[bytes, Entry] = {entry.id: entry for entry in entries}
        self._by_place = {(entry.author, entry.seq): entry for entry in self.by_id.values()}

    def is_same(self, author: bytes, other: bytes) -> bool:
        return author == other or self.person_of(author) == self.person_of(other)

    def get(self, entry: bytes, kind: EntryType) -> Entry | None:
        """Return an entry of a type; None if it is not shown, or of another."""
        found = self.by_id.get(entry)
        return found if found is not None and found.body.type == kind else None

    def offer_of(self, handover: Entry) -> Entry | None:
        """Return the offer whose goods a giver handed over; None for a return, or if not shown."""
        stock = handover.body.stock
        found = self._by_place.get((handover.author, stock[0])) if stock else None
        return found if found is not None and found.body.type == EntryType.OFFER else None

    def thing_in(self, offer: Entry) -> Entry | None:
        """Return the entry about a thing that an offer names."""
        return self.get(offer.body.refs[0], EntryType.THING) if offer.body.refs else None


def thing_id(thing: Entry) -> bytes:
    """Return which thing an entry is about."""
    found = thing.body.facts[0]
    assert isinstance(found, bytes)
    return found


def thing_head(thing: Entry) -> bytes:
    """Return the head of its life that an entry publishes."""
    found = thing.body.facts[1]
    assert isinstance(found, bytes)
    return found


def thing_amount(thing: Entry) -> int:
    """Return how much of it there was."""
    found = thing.body.facts[2]
    return found if isinstance(found, int) else 0


def trace(
    thing: Entry,
    entries: Iterable[Entry],
    person_of: Callable[[bytes], bytes] = bytes,
    heads: Container[bytes] = (),
) -> list[Ownership]:
    """Return who had a thing, back to its beginning, the last owner first.

    Args:
        thing: an entry of type THING.
        entries: what is shown with it, each signature checked.
        person_of: tells whose device an author is.
        heads: ids of the events of its life, which tell it from others that came with it.
    """
    shown = Shown(entries, person_of)
    found: list[Ownership] = []
    now: Entry | None = thing
    while now is not None:
        if len(found) == OWNERS_MAX:
            raise RemoteError(Code.TOO_LARGE, f"a thing with more than {OWNERS_MAX} owners")
        came_by = _origin(now, shown)
        found.append(Ownership(now, came_by))
        now = None if came_by is None else _given(now, came_by, shown, heads)
    return found


def _origin(thing: Entry, shown: Shown) -> Entry | None:
    """Return the hand-over by which a thing came; None where its owner made or registered it."""
    if not thing.body.refs:
        return None
    origin = shown.by_id.get(thing.body.refs[0])
    if origin is None:
        raise RemoteError(Code.GONE, "a title whose origin is not shown", penalty=0)
    if origin.body.type == EntryType.MINT:
        if not shown.is_same(origin.author, thing.author):
            raise RemoteError(Code.BAD_FIELD, "a thing made by somebody else")
        return None
    if origin.body.type != EntryType.HANDOVER:
        raise RemoteError(Code.BAD_FIELD, "a title from what gives none")
    return origin


def _given(thing: Entry, came_by: Entry, shown: Shown, heads: Container[bytes]) -> Entry:
    """Return the entry in which the giver of a thing had named it."""
    if thing_amount(thing) > uint_fact(came_by, 1):
        raise RemoteError(Code.BAD_FIELD, "more of a thing than was handed over")
    found: list[Entry] = []
    ways = [(came_by, thing.author)]
    for handover, holder in ways:
        if not _received(handover, holder, shown):
            raise RemoteError(Code.BAD_FIELD, "a hand-over to somebody else")
        offer = shown.offer_of(handover)
        before = None if offer is None else shown.thing_in(offer)
        if before is not None and offer is not None:
            if not shown.is_same(before.author, offer.author):
                raise RemoteError(Code.BAD_FIELD, "an offer of somebody else's thing")
            found.append(before)
        elif len(ways) < _HANDOVERS_MAX:
            # A carrier, or a return: it names the hand-overs that had brought the goods.
            brought = (shown.get(ref, EntryType.HANDOVER) for ref in handover.body.refs[3:])
            ways += [(entry, handover.author) for entry in brought if entry is not None]
    if not found:
        raise RemoteError(Code.GONE, "a hand-over of a thing that is not shown", penalty=0)
    # A carrier can bring several things at once.
    return next((one for one in found if thing_head(one) in heads), found[0])


def _received(handover: Entry, holder: bytes, shown: Shown) -> bool:
    """Tell whether `holder` has told the giver the secret for the goods."""
    promised = shown.by_id.get(handover.body.refs[2])
    secret = handover.body.facts[0]
    assert isinstance(secret, bytes)
    if promised is None or not shown.is_same(promised.author, holder):
        return False
    wanted = secret_hash(handover.body.refs[0], handover.author, promised.author, secret)
    # What is named as the promise can be anything, also what names nothing.
    return promised.body.refs[:1] == handover.body.refs[:1] and wanted in promised.body.facts[1:]


def evidence_for(
    ids: Iterable[bytes],
    entry: Callable[[bytes], Entry | None],
    at: Callable[[bytes, int], Entry | None],
) -> list[Entry]:
    """Return the entries by which `trace` follows a thing back through one trade.

    Args:
        ids: of the hand-over that brought it.
        entry: gives an entry that is held, by its id.
        at: gives one by its author and seq.
    """
    found: dict[bytes, Entry] = {}
    wanted = list(ids)
    while wanted and len(found) <= 4 * _HANDOVERS_MAX:
        now = entry(wanted.pop())
        if now is None or now.id in found:
            continue
        found[now.id] = now
        if now.body.type == EntryType.HANDOVER:
            wanted += now.body.refs[2:]
            offer = at(now.author, now.body.stock[0]) if now.body.stock else None
            if offer is not None:
                found[offer.id] = offer
                wanted += offer.body.refs
    return list(found.values())


# --- lies ----------------------------------------------------------------------------------


def title_lies(
    entries: Iterable[Entry], person_of: Callable[[bytes], bytes] = bytes
) -> list[TitleLie]:
    """Return what entries prove about those who say that things are theirs.

    More entries never take a lie away. What is not shown can only hide one.

    Args:
        entries: of any authors, in any order, each signature checked.
        person_of: tells whose device an author is.
    """
    shown = Shown(entries, person_of)
    found: list[TitleLie] = []
    for entry in shown.by_id.values():
        if entry.body.type == EntryType.OFFER:
            thing = shown.thing_in(entry)
            if thing is not None and not shown.is_same(thing.author, entry.author):
                lie = TitleLie((entry.author,), "offers what is another's", (thing.id, entry.id))
                found.append(lie)
        elif entry.body.type == EntryType.THING:
            found += _false_origin(entry, shown)
    return [*found, *_handed_on_twice(shown), *_copied(shown)]


def _false_origin(thing: Entry, shown: Shown) -> Iterator[TitleLie]:
    """Yield what is wrong with how an owner says that a thing came."""
    origin = shown.by_id.get(thing.body.refs[0]) if thing.body.refs else None
    if origin is None:
        return
    accused = (thing.author,)
    if origin.body.type == EntryType.MINT:
        if not shown.is_same(origin.author, thing.author):
            yield TitleLie(accused, "says it was made by another", (origin.id, thing.id))
    elif origin.body.type != EntryType.HANDOVER:
        yield TitleLie(accused, "names no hand-over", (origin.id, thing.id))
    elif (promised := shown.by_id.get(origin.body.refs[2])) is not None:
        evidence = (promised.id, origin.id, thing.id)
        if not _received(origin, thing.author, shown):
            yield TitleLie(accused, "was handed nothing", evidence)
        elif thing_amount(thing) > uint_fact(origin, 1):
            yield TitleLie(accused, "has more than was handed over", evidence)


def _handed_on_twice(shown: Shown) -> Iterator[TitleLie]:
    """Yield who has handed on more of a thing than there was since it came to them."""
    given: dict[tuple[bytes, bytes, tuple[bytes, ...]], list[tuple[Entry, Entry, Entry]]] = {}
    for handover in shown.by_id.values():
        if handover.body.type != EntryType.HANDOVER:
            continue
        offer = shown.offer_of(handover)
        thing = None if offer is None else shown.thing_in(offer)
        if offer is not None and thing is not None and shown.is_same(thing.author, offer.author):
            key = shown.person_of(thing.author), thing_id(thing), thing.body.refs
            given.setdefault(key, []).append((thing, offer, handover))
    for gone in given.values():
        gone.sort(key=lambda one: one[2].seq)
        had = max(thing_amount(thing) for thing, _, _ in gone)
        by_offer: Counter[bytes] = Counter()
        for number, (_, offer, handover) in enumerate(gone, 1):
            # More than an offer began with was put back into it, as after a return.
            by_offer[offer.id] = min(
                by_offer[offer.id] + uint_fact(handover, 1), offer.body.stock[3]
            )
            if by_offer.total() > had:
                evidence = dict.fromkeys(entry.id for one in gone[:number] for entry in one)
                accused = tuple(dict.fromkeys(handover.author for _, _, handover in gone[:number]))
                yield TitleLie(accused, "handed on more than there was", tuple(evidence))
                break


def _copied(shown: Shown) -> Iterator[TitleLie]:
    """Yield who say of one thing that it began with them: one of them has copied it."""
    begun: dict[bytes, Entry] = {}
    for entry in sorted(shown.by_id.values(), key=lambda entry: (entry.at_ms, entry.id)):
        if entry.body.type != EntryType.THING or _came(entry, shown):
            continue
        first = begun.setdefault(thing_id(entry), entry)
        if not shown.is_same(first.author, entry.author):
            accused = first.author, entry.author
            yield TitleLie(accused, "one of them has copied it", (first.id, entry.id))


def _came(thing: Entry, shown: Shown) -> bool:
    """Tell whether an owner names a hand-over, be it one that is not shown."""
    return bool(thing.body.refs) and shown.get(thing.body.refs[0], EntryType.MINT) is None


_BEGIN: Final = b"passby thing 1\n"
_ENTRIES_MAX: Final = 32 * OWNERS_MAX
_OPENING_MAX: Final = SALT_BYTES + SIGNATURE_BYTES + STATEMENT_MAX
_OPENINGS_MAX: Final = 2 * OWNERS_MAX * (2 + _OPENING_MAX)


class ThingHistory(NamedTuple):
    """A life and the entries that bear it out; see `check`."""

    steps: Sequence[LifeStep]
    thing: Entry
    entries: Sequence[Entry]
    """Those behind `thing`."""
    openings: Sequence[bytes] = ()
    """Salt and certificate of devices whose genesis is among the entries."""


class CheckedHistory(NamedTuple):
    """What a history says, once it was checked.

    Attributes:
        life: what its steps amount to.
        owners: the last first; each has signed.
        serial_is_true: whether its maker has given out its serial number; None if nobody says so.
    """

    life: Life
    owners: Sequence[Ownership]
    serial_is_true: bool | None


def encode_history(history: ThingHistory) -> bytes:
    """Return a history's bytes."""
    steps = encode_steps(history.steps)
    openings = join_openings(history.openings)
    records = (encode_record(Record(entry)) for entry in (history.thing, *history.entries))
    head = (_BEGIN, encode_uvarint(len(steps)), steps, encode_uvarint(len(openings)), openings)
    return b"".join((*head, *records))


def read_history(data: bytes) -> ThingHistory:
    """Return the history in `data`, unchecked."""
    if len(data) > THING_HISTORY_MAX:
        raise RemoteError(Code.TOO_LARGE, f"a history of {len(data)} bytes")
    if not data.startswith(_BEGIN):
        raise RemoteError(Code.MALFORMED, "no history of a thing")
    length, at = read_uvarint(data, len(_BEGIN), THING_HISTORY_MAX)
    steps, at = read_bytes(data, at, length)
    length, at = read_uvarint(data, at, _OPENINGS_MAX)
    shown, at = read_bytes(data, at, length)
    records = read_records(data[at:], _ENTRIES_MAX)
    if not records or records[0].entry.body.type != EntryType.THING:
        raise RemoteError(Code.MALFORMED, "a history that nobody has signed")
    entries = [record.entry for record in records]
    return ThingHistory(read_steps(steps), entries[0], entries[1:], split_openings(shown))


def join_openings(openings: Iterable[bytes]) -> bytes:
    """Return openings one behind the other, each behind its length."""
    return b"".join(encode_uvarint(len(one)) + one for one in openings)


def split_openings(shown: bytes) -> list[bytes]:
    """Return what `join_openings` has joined."""
    openings, at = [], 0
    while at < len(shown):
        length, at = read_uvarint(shown, at, _OPENING_MAX)
        opening, at = read_bytes(shown, at, length)
        openings.append(opening)
    return openings


def check(history: ThingHistory) -> CheckedHistory:
    """Return what a history says, if every part of it bears out the others."""
    check_signed((history.thing, *history.entries))
    persons = _persons(history)
    events = {step.id for step in history.steps}
    owners = trace(
        history.thing, history.entries, lambda author: persons.get(author, author), events
    )
    heads = {
        one.came_by.id: thing_head(before.thing)
        for one, before in pairwise(owners)
        if one.came_by is not None
    }
    life = None
    mixed = [at for at, step in enumerate(history.steps) if step.event.kind is Happened.MERGED]
    for at, step in enumerate(history.steps):
        # With what was mixed a title begins anew: who had a part of it before is not shown.
        if step.event.kind is Happened.RECEIVED and at > max(mixed, default=-1):
            # It goes on behind what the giver has published, by the hand-over that brought it.
            came_by = step.event.refs[0] if step.event.refs else b""
            if life is None or heads.pop(came_by, None) != life.head:
                raise RemoteError(Code.BAD_LINK, "a thing that came by no hand-over")
        life = live((step,), life)
    if life is None or heads:
        raise RemoteError(Code.BAD_LINK, "owners of whom the life says nothing")
    said = thing_id(history.thing), thing_head(history.thing), thing_amount(history.thing)
    if said != (life.thing, life.head, life.amount):
        raise RemoteError(Code.BAD_LINK, "another life than its owner has published")
    return CheckedHistory(life, owners, serial_is_true(life.product, history.entries))


def _persons(history: ThingHistory) -> dict[bytes, bytes]:
    """Return whose devices those are that have shown it, by their keys."""
    committed = {
        entry.body.facts[0]: entry.author
        for entry in history.entries
        if entry.body.type == EntryType.GENESIS
    }
    found: dict[bytes, bytes] = {}
    for opening in history.openings:
        salt, raw = opening[:SALT_BYTES], opening[SALT_BYTES:]
        certificate = Certificate.parse(raw)
        if committed.get(certificate_commitment(salt, raw)) == certificate.device:
            found[certificate.device] = certificate.root
    return found


def opening_of(genesis: Record | None) -> bytes | None:
    """Return what shows whose device has signed a genesis; None if it does not tell."""
    if genesis is None or genesis.payload is None:
        return None
    try:
        said = decode_payload(genesis.payload, Genesis)
    except RemoteError:
        return None
    shown = said.certificate, said.certificate_salt
    return None if shown[0] is None or shown[1] is None else shown[1] + shown[0]


def check_signed(entries: Iterable[Entry]) -> None:
    """Let entries pass that their authors have signed."""
    for entry in entries:
        check_form(entry.body)
        if not is_point(entry.author) or not verify(entry.author, entry.raw):
            raise RemoteError(Code.BAD_SIGNATURE, "an entry that its author has not signed")


def serial_is_true(product: Product | None, entries: Iterable[Entry]) -> bool | None:
    """Tell whether the maker has given out the serial number; None if nobody says so."""
    if product is None:
        return None
    if product.minted is not None:
        mint = next((one for one in entries if one.id == product.minted.mint), None)
        return None if mint is None else is_minted(product, mint)
    if product.code is None:
        return None
    try:
        _, signed = read_short_code(product.code)
    except RemoteError:
        return False
    return all(getattr(signed, name) == getattr(product, name) for name in _NUMBERS)


_NUMBERS: Final = ("maker", "gtin", "batch", "serial")
