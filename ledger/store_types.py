"""Result types of the ledger store, and helper functions that need no database access.

A store contains the records of every chain, the misbehaviour proofs against their authors, and
derived tables that can be rebuilt from the records, such as stock, reservations and the index of
trade entries. There is one writer (`SqliteStore`) and any number of concurrent readers
(`SqliteReader`).
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final, NamedTuple, TypeAlias, TypeVar

import msgspec

from passby.ledger.checkpoint import SignedCheckpoint, merged
from passby.ledger.device_chain_status import RootStatementIndex
from passby.ledger.limits import SAME_NAME_SHOWN, STATEMENTS_MAX
from passby.ledger.write_batch import Batch
from passby.protocol.entry import HASH_BYTES, SALT_BYTES, Entry, Record, payload_hash
from passby.protocol.errors import Code, RemoteError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import RUN_MAX
from passby.protocol.root_statements import Statement
from passby.protocol.stock_accounting import LotStock, Reserve, StockStep, apply, carries_stock

_first_eight: Final = struct.Struct(">q").unpack_from
Stored: TypeAlias = tuple[int, bytes, bytes | None, int, int]
"""A raw, unverified row of the `entries` table: (seq, raw, carried, id8, checked).

`carried` is the salt and payload, None if never received, or empty if erased. `id8` is the prefix
of the entry's id at the time it was stored. `checked` is the status of the entry's own signature: 0
for unchecked, 1 for valid and 2 for invalid. On a corrupt disk, any field may have any type.
"""
UNTIL_MAX: Final = 2**63 - 1
"""The latest expiry time of a listing that can be stored, which is SQLite's largest integer."""
ABANDONED: Final = "of a branch that a heal gave up"
"""The quarantine reason recorded for entries of a branch abandoned by a fork resolution."""
HELD_ASKED_MAX: Final = 256
"""Maximum number of ids per `may_hold` call, so that it is a single query of a fixed size."""
PREFIX_MIN: Final = 4
"""Minimum hex digits in an abbreviated id. Fewer would be ambiguous in any real ledger."""


class HeldLot(msgspec.Struct, frozen=True, gc=False):
    """An open offer as stored: its record, with the payload if available, and its stock."""

    record: Record
    stock: LotStock


class OpenPlace(NamedTuple):
    """The author, seq and id of an open listing. `remaining` is None for a request."""

    author: bytes
    seq: int
    id: bytes
    remaining: int | None


class StoreCounts(msgspec.Struct, frozen=True):
    """The numbers of objects in a ledger store, and the size of its database in bytes."""

    authors: int
    entries: int
    lots: int
    trades: int
    frozen: int
    bytes: int


class PrunedHistory(msgspec.Struct, frozen=True):
    """The parts of one chain that were pruned, and the checkpoint that covers them."""

    blocks: frozenset[int] = frozenset()
    """The last seq of each pruned block of 256 entries. Only the block's Merkle root remains."""
    lots: frozenset[int] = frozenset()
    """Seqs of the offers with pruned entries, whose stored totals cannot be recomputed."""
    under: SignedCheckpoint | None = None
    """The checkpoint under which the chain was last pruned."""
    skipped_to: int = 0
    """If not 0, entries 2 to this seq were skipped because of a quota. See `ledger.chain_tail`."""


NOTHING_PRUNED: Final = PrunedHistory()


class PartialChain(msgspec.Struct, frozen=True):
    """The entries that are known to be absent from a stored chain, apart from pruned blocks."""

    skipped_to: int = 0
    """If not 0, entries 2 to this seq were skipped because of a quota."""
    known_to: int = 0
    """If not 0, the seq of an entry above the head that the author has attested."""

    @property
    def skipped(self) -> int:
        """The number of entries in the skipped range."""
        return max(self.skipped_to - 1, 0)


class Freed(msgspec.Struct, frozen=True):
    """The number of entries that pruning deleted, and their total size in bytes."""

    entries: int = 0
    bytes: int = 0


class Derived(msgspec.Struct, frozen=True):
    """The rows that a store derived from one chain, by seq, for an audit to compare."""

    lots: dict[int, LotStock] = {}
    reserves: dict[int, Reserve] = {}
    until_ms: dict[int, int] = {}
    """The expiry of each offer and request in Unix milliseconds, capped at `UNTIL_MAX`."""
    proposes: dict[int, int] = {}
    """The timestamp of each propose entry, in Unix milliseconds."""
    vouches: dict[int, tuple[bytes, bool]] = {}
    """(subject, is_active) for each vouch entry. A retraction is not active."""


class Footprint(msgspec.Struct, frozen=True):
    """The storage that a chain uses, and the gossip topic cell (map area) that it belongs to."""

    size: int
    """Total size of the chain's entries and payloads, in bytes."""
    cell: int | None
    """The topic cell of the chain's first offer or request, or None if it has none."""


class IncompleteEntry(msgspec.Struct, frozen=True, gc=False):
    """A stored entry that lacks its payload or a valid signature. `place` is its row key."""

    place: int
    id: bytes


class SignatureResults(msgspec.Struct, frozen=True):
    """The results of verifying the individual signatures in part of a chain.

    Attributes:
        author: the author of the chain.
        to_seq: the last seq examined, or None to mark the whole chain as examined.
        good: the seqs whose previously unchecked signatures are valid.
        garbled: the seqs whose signatures are invalid.
    """

    author: bytes
    to_seq: int | None
    good: Sequence[int]
    garbled: Sequence[int]


class AmbiguousError(UsageError):
    """An abbreviated id matches several entries. `ids` lists some of the matches."""

    def __init__(self, prefix: str, ids: Sequence[bytes]) -> None:
        count_text = "Several" if len(ids) > SAME_NAME_SHOWN else str(len(ids))
        examples = ", ".join(
            sorted(entry_id.hex()[: len(prefix) + 8] for entry_id in ids)[:SAME_NAME_SHOWN]
        )
        super().__init__(
            f"{count_text} entries have an id that begins with {prefix}.",
            f"Give more digits of the one you mean: {examples}.",
        )
        self.ids = tuple(ids)


def id8(entry_id: bytes) -> int:
    """Return the first eight bytes of an id as a signed integer, for use as an SQLite key.

    The conversion preserves the order of ids that share their first hex digit.
    """
    first: int = _first_eight(entry_id)[0]
    return first


# Helper functions of the store that take plain values and run no queries.
#
# They decide where a run ends, which checkpoint to keep, what stock a chain's entries add up to,
# and which statements to delete along with a chain.

T = TypeVar("T")


def prefix_bytes(prefix: str) -> tuple[bytes, bytes]:
    """Return the lowest and highest first 8 bytes of an id that starts with hex `prefix`.

    Raises:
        UsageError: `prefix` is not hexadecimal, is too short, or is longer than an id.
    """
    digits = prefix.lower()
    if not PREFIX_MIN <= len(digits) <= 2 * HASH_BYTES or set(digits) - set("0123456789abcdef"):
        raise UsageError(
            _("{prefix!r} is not a valid ID.", prefix=prefix),
            _(
                "Enter {prefix_min} to {hash_bytes} hex digits from the start of the ID.",
                prefix_min=PREFIX_MIN,
                hash_bytes=2 * HASH_BYTES,
            ),
        )
    leading_digits = digits[:16]
    return bytes.fromhex(leading_digits.ljust(16, "0")), bytes.fromhex(
        leading_digits.ljust(16, "f")
    )


def bounded_run(found: Iterable[tuple[T, int, int, bool]], to_seq: int, max_bytes: int) -> list[T]:
    """Select a run of consecutive records from (record, seq, size, checked) tuples.

    The selection ends in a record whose signature has been verified, and respects the limits
    described in `SqliteReader.run`.
    """
    run: list[T] = []
    verified_length = size = 0
    for record, seq, record_size, checked in found:
        size += record_size
        if size > max_bytes or len(run) == RUN_MAX or (verified_length and seq > to_seq):
            break
        run.append(record)
        if checked:
            verified_length = len(run)
            if seq >= to_seq:
                break
    return run[:verified_length]


def checked_payload(held: Record, salt: bytes, payload: bytes) -> Record:
    """Return `held` with a payload attached. Raises RemoteError if its hash does not match."""
    body = held.entry.body
    if (
        len(salt) != SALT_BYTES
        or len(payload) != body.payload_len
        or payload_hash(salt, payload) != body.payload_hash
    ):
        raise RemoteError(Code.BAD_PAYLOAD, "payload does not match its entry's commitment")
    return Record(held.entry, salt, payload)


def until_ms(entry: Entry) -> int:
    """Return the expiry of an offer or request in Unix milliseconds, capped at `UNTIL_MAX`."""
    until = entry.body.facts[1]
    return min(until, UNTIL_MAX) if isinstance(until, int) else 0


def vouch_in(entry: Entry) -> tuple[bytes, bool]:
    """Return a vouch entry's target key, and True if it vouches or False if it retracts."""
    vouched, is_active = entry.body.facts
    assert isinstance(vouched, bytes), "a vouch that has not passed check_shape"
    return vouched, bool(is_active)


def replay(
    entries: Iterable[Entry], pruned: frozenset[int] = frozenset()
) -> tuple[dict[int, LotStock], dict[int, Reserve]]:
    """Replay a chain's entries in order, and return its stock and reservations by seq.

    Offers in `pruned` are skipped because some of their entries are missing. The entries were
    validated when they were appended. An entry that now breaks a stock rule is skipped and left for
    an audit to report.
    """
    lots: dict[int, LotStock] = {}
    reserves: dict[int, Reserve] = {}
    for entry in entries:
        if not carries_stock(entry) or entry.body.stock[0] in pruned:
            continue
        stock = entry.body.stock
        step = apply(lots.get(stock[0]), reserves.get(stock[2]), entry)
        if isinstance(step, StockStep):
            lots[step.lot.lot_seq] = step.lot
            if step.reserve is not None:
                reserves[step.reserve.seq] = step.reserve
    return lots, reserves


def seq_to_cut_at(pruned: PrunedHistory, lots: Mapping[int, LotStock], after_seq: int) -> int:
    """Return the seq after which a partly pruned chain can be truncated: `after_seq` or 0.

    The result is 0 if a pruned block, or a change to a partly pruned offer, is after `after_seq`,
    or if no entry would remain after a skipped range.
    """
    if after_seq <= pruned.skipped_to:
        return 0
    last_change_seqs = (lots[seq].last_seq for seq in pruned.lots if seq in lots)
    return 0 if max((*pruned.blocks, *last_change_seqs), default=0) > after_seq else after_seq


def checkpoint_to_keep(
    held: SignedCheckpoint | None, signed: SignedCheckpoint
) -> SignedCheckpoint | None:
    """Return the checkpoint to store when `signed` arrives, or None if `held` stays unchanged."""
    if held is None or signed.head.size > held.head.size:
        return signed
    if signed.head != held.head:
        return None
    combined = merged(held, signed)
    return combined if combined != held else None


def authors_concerned(batch: Batch, roots: RootStatementIndex) -> list[bytes]:
    """Return the authors whose revocation or fork resolution status a batch may change."""
    affected = {statement.device for statement in batch.statements}
    affected.update(evidence.author for evidence in batch.evidence)
    genesis_records = (
        appended.record for appended in batch.appended if appended.record.entry.seq == 1
    )
    affected.update(record.entry.author for record in (*genesis_records, *batch.payloads))
    return [author for author in sorted(affected) if roots.concerns(author)]


def statements_to_drop(
    carried: Iterable[Statement | None], roots: RootStatementIndex, is_held: Callable[[bytes], bool]
) -> list[Statement]:
    """Select the root statements, such as revocations, to delete with the chains carrying them.

    Only the excess over `STATEMENTS_MAX` is deleted, because the revocation of a stolen device is
    worth keeping in case its chain arrives later. Those about devices whose chains are stored are
    always kept.
    """
    excess = len(roots) - STATEMENTS_MAX
    droppable = [
        statement
        for statement in carried
        if statement is not None and not is_held(statement.device)
    ]
    return droppable[: max(excess, 0)]
