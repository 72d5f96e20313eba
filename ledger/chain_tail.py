"""Decide what to store of a chain that is too long for its author's quota.

Such a chain is *partial*. The node stores its genesis entry and its *tail*, which is a run of
consecutive entries that ends at the head:

    1 | 2 ... skipped_to | skipped_to + 1 ... head
    genesis    skipped     tail

Every entry that can change a listing comes after that listing. The tail therefore determines the
current state of each listing in it, and the head's signature authenticates all of it. Listings in
the skipped range are unknown to the node, and later entries that change them are not checked
against the stock rules.

The skipped range may retain entries of the user's own trades, so that the other party cannot erase
that evidence by writing more entries. A retained offer has no stock and is never shown as open.

See docs/reference/protocol/quotas.md.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

import msgspec

from passby.ledger.ingest import is_signed
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.store_types import PartialChain
from passby.ledger.write_batch import Appended, Batch
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import TRADE_TYPES, EntryType, trade_of
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import RUN_MAX, SEQ_MAX
from passby.protocol.sync_messages import ENTRIES_MAX

_RETAINED_PER_TRADE_MAX: Final = 16
"""Maximum number of an author's entries retained for one of the user's trades.

A trade with a return and a dispute takes about ten. The author can write any number.
"""
_RETAINED_PROPOSALS_MAX: Final = 2
"""Maximum number of an author's unanswered proposals to the user that are retained.

The user may only reserve one offer at a time for a stranger anyway.
"""


class Allowance(msgspec.Struct, frozen=True):
    """The number of entries and bytes to store of a chain, including its genesis entry.

    `size` is None if only the number of entries is limited.
    """

    entries: int
    size: int | None = None

    def fits(self, entries: int, size: int) -> bool:
        """Return whether this many entries, with a total of `size` bytes, may be stored."""
        return entries <= self.entries and (self.size is None or size <= self.size)


class Splice(msgspec.Struct, frozen=True):
    """The complete new contents of a chain. `tail` starts at seq 2 if nothing is skipped."""

    genesis: Record
    retained: Sequence[Record]
    tail: Sequence[Appended]

    @property
    def skipped_to(self) -> int:
        """The last seq of the skipped range, or 0 if the chain is complete."""
        first_seq = self.tail[0].record.entry.seq
        return first_seq - 1 if first_seq > 2 else 0


class Spliced(msgspec.Struct, frozen=True):
    """The result of storing a `Splice`.

    Attributes:
        batch: the changes, with only the newly stored records in `appended`.
        dropped: the entries that are no longer in the tail, even if they were retained.
        conflicting: previously stored records that differ from the new ones at the same seq. Each
            proves a fork.
    """

    batch: Batch
    dropped: Sequence[Entry]
    conflicting: Sequence[Record]


def next_stored_seq(reader: SqliteReader, author: bytes, seq: int) -> int:
    """Return `seq`, or if that entry was skipped, the seq of the next stored entry."""
    skipped_to = reader.skipped_to(author)
    if not 1 < seq <= skipped_to:
        return seq
    following = reader.stretch(author, seq, 1)
    return min(following[0][0].seq, skipped_to + 1) if following else skipped_to + 1


def describe_partial(reader: SqliteReader, author: bytes) -> Iterator[str]:
    """Yield the notes for an audit about the entries that a chain is known to lack."""
    partial = reader.partial_chains(author).get(author, PartialChain())
    if partial.skipped_to:
        yield _(
            "partly stored: entries 2 to {seq} were skipped because of the storage quota."
            " To fetch them, run `passby neighbour follow {author}`, or"
            " `passby neighbour vouch {author}` to"
            " vouch publicly as well",
            seq=partial.skipped_to,
            author=author.hex()[:12],
        )
    if partial.known_to:
        yield _(
            "partly stored: entry {seq} exists, but no peer has supplied the entries up to it."
            " Connect to the author's node to fetch them",
            seq=partial.known_to,
        )


def are_linked(earlier: Entry, later: Entry) -> bool:
    """Return whether `later` directly follows `earlier` in one chain."""
    return later.body.prev == earlier.id and later.seq == earlier.seq + 1


def plan_splice(
    reader: SqliteReader,
    genesis: Record,
    fetched: Sequence[Appended],
    allowance: Allowance,
    own_devices: Iterable[bytes],
) -> Splice | None:
    """Combine fetched entries with a stored chain, keeping the newest that fit the allowance.

    Args:
        reader: the ledger.
        genesis: the chain's first entry, with a verified signature.
        fetched: linked entries after the genesis, oldest first, ending in a verified signature.
            They either end above the stored head, or directly precede the stored tail.
        allowance: the author's quota.
        own_devices: the keys of the user's devices, whose trades are retained.

    Returns:
        The new contents of the chain, or None if `fetched` adds nothing or contradicts the stored
        tail.
    """
    author = genesis.entry.author
    held = _stored_tail(reader, author, allowance.entries)
    joined = _join(held, fetched)
    if joined is None:
        return None
    count, size = 0, genesis.size
    for appended in reversed(joined):
        size += appended.record.size
        if not allowance.fits(count + 2, size):
            break
        count += 1
    tail = joined[len(joined) - count :]
    if not tail or tail == held:
        return None
    retained = _own_trade_records(reader, author, tail[0].record.entry.seq, frozenset(own_devices))
    return Splice(genesis, retained, tail)


def _stored_tail(reader: SqliteReader, author: bytes, limit: int) -> list[Appended]:
    """Return up to `limit` linked entries after the genesis that end at the head, oldest first."""
    first_seq = max(reader.pruned(author).skipped_to, 1) + 1
    newest_first: list[Record] = []
    for record in reader.log(author, None, limit):
        entry = record.entry
        if entry.seq < first_seq or (
            newest_first and not are_linked(entry, newest_first[-1].entry)
        ):
            break
        newest_first.append(record)
    if not newest_first:
        return []
    rows = reader.stored(author, newest_first[-1].entry.seq, len(newest_first))
    return [
        Appended(record, checked == 1)
        for record, (*__, checked) in zip(reversed(newest_first), rows, strict=True)
    ]


def _join(held: list[Appended], fetched: Sequence[Appended]) -> list[Appended] | None:
    if not held:
        return list(fetched)
    held_from, held_to = held[0].record.entry, held[-1].record.entry
    first, last = fetched[0].record.entry, fetched[-1].record.entry
    if first.seq > held_to.seq + 1:
        return list(fetched)
    # Another peer may have delivered some of the same entries in the meantime.
    older = [appended for appended in fetched if appended.record.entry.seq < held_from.seq]
    newer = [appended for appended in fetched if appended.record.entry.seq > held_to.seq]
    if older and not are_linked(older[-1].record.entry, held_from):
        return None
    if last.seq > held_to.seq and not are_linked(held_to, newer[0].record.entry):
        return None
    return [*older, *held, *newer]


def _own_trade_records(
    reader: SqliteReader, author: bytes, before_seq: int, own_devices: frozenset[bytes]
) -> list[Record]:
    """Return the author's stored records below `before_seq` that belong to the user's trades."""
    records_by_trade: dict[bytes, list[Record]] = {}
    for record in reversed(reader.log(author, before_seq, SEQ_MAX)):
        if record.entry.body.type in TRADE_TYPES:
            records_by_trade.setdefault(trade_of(record.entry), []).append(record)
    own_trades: list[bytes] = []
    unanswered: list[bytes] = []
    for trade_id, (first, *__) in records_by_trade.items():
        if any(reader.steps(trade_id, own, 1) for own in own_devices):
            own_trades.append(trade_id)
        elif first.entry.id == trade_id and _refers_to(reader, first.entry, own_devices):
            unanswered.append(trade_id)
    records = {
        record.entry.seq: record
        for trade_id in own_trades
        for record in records_by_trade[trade_id][:_RETAINED_PER_TRADE_MAX]
    }
    for trade_id in unanswered[-_RETAINED_PROPOSALS_MAX:]:
        # Until the user answers, the buyer can only add a cancellation.
        records |= {record.entry.seq: record for record in records_by_trade[trade_id][:2]}
    for own in own_devices:
        # The author need not have answered the user's proposal.
        lots = {lot for propose in reader.proposals_by(own) for lot in propose.entry.body.refs}
        for offer in filter(None, map(reader.record, lots)):
            if offer.entry.author == author and offer.entry.body.type == EntryType.OFFER:
                records[offer.entry.seq] = offer
    return [
        record for seq, record in sorted(records.items()) if seq < before_seq and is_signed(record)
    ]


def _refers_to(reader: SqliteReader, propose: Entry, authors: frozenset[bytes]) -> bool:
    offers = filter(None, map(reader.record, propose.body.refs))
    return any(offer.entry.author in authors for offer in offers)


def signed_runs(tail: Sequence[Appended]) -> Iterator[Sequence[Record]]:
    """Split a tail into runs that each fit into one sync frame and end in a verified signature."""
    start = end = size = 0
    for index, appended in enumerate(tail):
        size += appended.record.size
        if end > start and (index - start >= RUN_MAX or size > ENTRIES_MAX):
            yield [member.record for member in tail[start:end]]
            start, size = end, sum(member.record.size for member in tail[end : index + 1])
        if appended.checked:
            end = index + 1
    yield [member.record for member in tail[start:]]
