"""What a store answers with, and what it works out of what it holds, without a query.

A store keeps the records of every chain, what its author was proven false by, and folds that
can be built again from the records: lots, reserves, which entries speak of which trade.
One owner writes (`SqliteStore`); any number of others read beside it (`SqliteReader`).
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final, NamedTuple, TypeAlias, TypeVar

import msgspec

from passby.ledger.checkpoint import SignedCheckpoint, merged
from passby.ledger.device_status import Roots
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
"""(seq, raw, carried, id8, checked) of an entry as it lies there, nothing of it verified.

`carried` is salt and payload, None or empty where they never came or were erased; `id8` that of
the entry's id when it came; `checked` whether its own signature was verified then. Where the
disk has flipped a bit, any of them may be of any type."""
UNTIL_MAX: Final = 2**63 - 1
"""The last day of an offer as a store keeps it; SQLite's largest integer."""
ABANDONED: Final = "of a branch that a heal gave up"
"""Why entries were set aside, to whoever looks into the quarantine."""
HELD_ASKED_MAX: Final = 256
"""Ids in one question of what is held: one query, of one size."""
PREFIX_MIN: Final = 4
"""Hex digits of a shortened id: fewer would be ambiguous in any real ledger."""


class HeldLot(msgspec.Struct, frozen=True, gc=False):
    """An open lot: its offer, with the payload where it is held, and what is left of it."""

    record: Record
    stock: LotStock


class OpenPlace(NamedTuple):
    """Where an offer or a request stands, and what is left of an offer: None of a request."""

    author: bytes
    seq: int
    id: bytes
    remaining: int | None


class StoreCounts(msgspec.Struct, frozen=True):
    """How much a store holds."""

    authors: int
    entries: int
    lots: int
    trades: int
    frozen: int
    bytes: int


class PrunedHistory(msgspec.Struct, frozen=True):
    """What was pruned of one chain, on purpose and behind a checkpoint."""

    blocks: frozenset[int] = frozenset()
    """The last seq of each block of 256 entries that is not held, only the root over it."""
    lots: frozenset[int] = frozenset()
    """Lots, by seq, some of whose entries are among those: what they came to is all there is."""
    under: SignedCheckpoint | None = None
    """The checkpoint by which the last of it went."""


NOTHING_PRUNED: Final = PrunedHistory()


class Freed(msgspec.Struct, frozen=True):
    """What pruning let go of: entries, and the bytes they held."""

    entries: int = 0
    bytes: int = 0


class Derived(msgspec.Struct, frozen=True):
    """What a store made of one chain's entries, by seq; an audit holds it against the entries."""

    lots: dict[int, LotStock] = {}
    reserves: dict[int, Reserve] = {}
    until_ms: dict[int, int] = {}
    """The last day of each offer and request, at most UNTIL_MAX."""
    proposes: dict[int, int] = {}
    """The time of each propose."""
    vouches: dict[int, tuple[bytes, bool]] = {}
    """(who is vouched for, whether it stands) by each vouch."""


class Footprint(msgspec.Struct, frozen=True):
    """What a chain takes up."""

    size: int
    """Bytes of its entries and their payloads."""
    cell: int | None
    """The topic cell of its first offer or request, if it has one."""


class IncompleteEntry(msgspec.Struct, frozen=True, gc=False):
    """An entry that is held without what belongs to it; `place` orders them within a store."""

    place: int
    id: bytes


class SignatureResults(msgspec.Struct, frozen=True):
    """What came of looking at an author's own signatures, up to an entry.

    Attributes:
        author: whose.
        to_seq: the last entry looked at; None for the whole chain.
        good: seqs of those that verify now, and were not checked before.
        garbled: seqs of those that do not.
    """

    author: bytes
    to_seq: int | None
    good: Sequence[int]
    garbled: Sequence[int]


class AmbiguousError(UsageError):
    """A shortened id that several entries share; `ids` are some of them."""

    def __init__(self, prefix: str, ids: Sequence[bytes]) -> None:
        several = "Several" if len(ids) > SAME_NAME_SHOWN else str(len(ids))
        shown = ", ".join(sorted(found.hex()[: len(prefix) + 8] for found in ids)[:SAME_NAME_SHOWN])
        super().__init__(
            f"{several} entries have an id that begins with {prefix}.",
            f"Give more digits of the one you mean: {shown}.",
        )
        self.ids = tuple(ids)


def id8(entry_id: bytes) -> int:
    """Return the first eight bytes of an id as SQLite's signed integer.

    Ids that share their first hex digit keep their order.
    """
    first: int = _first_eight(entry_id)[0]
    return first


# What a store works out of what it holds, without a query.
#
# How long a run may be, which checkpoint stands, what a chain's entries come to, what goes with a
# chain that is let go of: functions of values, which touch no store's own data.

T = TypeVar("T")


def prefix_bytes(prefix: str) -> tuple[bytes, bytes]:
    """Return the least and the greatest 8 bytes that an id beginning with `prefix` begins with.

    Raises:
        UsageError: not hex, too short, or longer than an id.
    """
    digits = prefix.lower()
    if not PREFIX_MIN <= len(digits) <= 2 * HASH_BYTES or set(digits) - set("0123456789abcdef"):
        raise UsageError(
            _("{prefix!r} is no id.", prefix=prefix),
            _(
                "Give {prefix_min} to {hash_bytes} hex digits of one.",
                prefix_min=PREFIX_MIN,
                hash_bytes=2 * HASH_BYTES,
            ),
        )
    shown = digits[:16]
    return bytes.fromhex(shown.ljust(16, "0")), bytes.fromhex(shown.ljust(16, "f"))


def bounded_run(found: Iterable[tuple[T, int, int, bool]], to_seq: int, max_bytes: int) -> list[T]:
    """Cut (record, seq, size, checked) in a row as `SqliteReader.run` promises."""
    run: list[T] = []
    good = size = 0
    for record, seq, its_size, checked in found:
        size += its_size
        if size > max_bytes or len(run) == RUN_MAX or (good and seq > to_seq):
            break
        run.append(record)
        if checked:
            good = len(run)
            if seq >= to_seq:
                break
    return run[:good]


def checked_payload(held: Record, salt: bytes, payload: bytes) -> Record:
    """Return `held` with the payload that its entry commits to."""
    body = held.entry.body
    if (
        len(salt) != SALT_BYTES
        or len(payload) != body.payload_len
        or payload_hash(salt, payload) != body.payload_hash
    ):
        raise RemoteError(Code.BAD_PAYLOAD, "a payload that its entry does not name")
    return Record(held.entry, salt, payload)


def until_ms(entry: Entry) -> int:
    """Return the last day of an offer or request, within what a store keeps."""
    until = entry.body.facts[1]
    return min(until, UNTIL_MAX) if isinstance(until, int) else 0


def vouch_in(entry: Entry) -> tuple[bytes, bool]:
    """Return for whom a vouch is, and whether it stands or takes one back."""
    vouched, stands = entry.body.facts
    assert isinstance(vouched, bytes), "a vouch that has not passed check_shape"
    return vouched, bool(stands)


def replay(
    entries: Iterable[Entry], pruned: frozenset[int] = frozenset()
) -> tuple[dict[int, LotStock], dict[int, Reserve]]:
    """Fold the entries of one chain, in order, into lots and reserves by seq.

    Lots in `pruned` are passed over, for want of some of their entries. The entries were judged
    when they were appended; one that breaks the rule now is passed over, as an audit will tell.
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
    """Return behind which seq to cut a chain some of which was pruned, to cut it at `after_seq`."""
    moved = (lots[seq].last_seq for seq in pruned.lots if seq in lots)
    return 0 if max((*pruned.blocks, *moved), default=0) > after_seq else after_seq


def checkpoint_to_keep(
    held: SignedCheckpoint | None, signed: SignedCheckpoint
) -> SignedCheckpoint | None:
    """Return what to keep in the place of `held` once `signed` has come, None for nothing new."""
    if held is None or signed.head.size > held.head.size:
        return signed
    if signed.head != held.head:
        return None
    both = merged(held, signed)
    return both if both != held else None


def authors_concerned(batch: Batch, roots: Roots) -> list[bytes]:
    """Return the authors of whom a committed batch may change what statements make of them."""
    moved = {statement.device for statement in batch.statements}
    moved.update(evidence.author for evidence in batch.evidence)
    first = (appended.record for appended in batch.appended if appended.record.entry.seq == 1)
    moved.update(record.entry.author for record in (*first, *batch.payloads))
    return [author for author in sorted(moved) if roots.concerns(author)]


def statements_to_drop(
    carried: Iterable[Statement | None], roots: Roots, is_held: Callable[[bytes], bool]
) -> list[Statement]:
    """Return the statements to let go of with the chains that carried them.

    While there is room none go: the seal of a stolen device is worth keeping for when its
    chain comes.
    """
    over = len(roots) - STATEMENTS_MAX
    found = [one for one in carried if one is not None and not is_held(one.device)]
    return found[: max(over, 0)]
