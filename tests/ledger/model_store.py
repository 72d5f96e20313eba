"""A dictionary-based model of the store, for comparison with SQLite and for fault injection."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice
from typing import Final

from passby.ledger.checkpoint import SignedCheckpoint, author_of
from passby.ledger.device_chain_status import (
    ChainStanding,
    Device,
    RootStatementIndex,
    devices_of,
    finishes_among,
    stands_among,
    statement_in,
)
from passby.ledger.limits import FLAGS_READ_MAX, VOUCHES_READ_MAX
from passby.ledger.merkle import HashReader
from passby.ledger.reader_sqlite import NOTED_MAX
from passby.ledger.reputation import standing_vouches
from passby.ledger.retention import to_drop
from passby.ledger.store_sqlite import carried_statements
from passby.ledger.store_types import (
    ABANDONED,
    AmbiguousError,
    Derived,
    Footprint,
    Freed,
    HeldLot,
    IncompleteEntry,
    OpenPlace,
    PartialChain,
    PrunedHistory,
    SignatureResults,
    StoreCounts,
    Stored,
    authors_concerned,
    checked_payload,
    checkpoint_to_keep,
    prefix_bytes,
    replay,
    seq_to_cut_at,
    statements_to_drop,
    until_ms,
    vouch_in,
)
from passby.ledger.validation_verdicts import Evidence, Head
from passby.ledger.witness import EMPTY, CosignedTree
from passby.ledger.write_batch import (
    Batch,
    ImportStep,
    ListedRow,
    NoteChanges,
    RowKey,
    View,
    last_import,
)
from passby.node.compat.memory_store import HeldChain, MemoryNotes, SpokenCells
from passby.protocol.entry import Entry, Record, encode_record
from passby.protocol.entry_types import (
    NOTED_TYPES,
    PLACED_TYPES,
    TRADE_TYPES,
    EntryType,
    noted_key,
    trade_of,
)
from passby.protocol.root_statements import Statement
from passby.protocol.stock_accounting import LotStock, Reserve

_NOTHING: Final = HeldChain()
"""The state of an author with no stored entries."""


class MemoryEntries:
    """The read-only entry queries, implemented with dictionaries."""

    def __init__(self) -> None:
        self._chains: dict[bytes, HeldChain] = {}
        self._by_id: dict[bytes, tuple[bytes, int]] = {}
        self._erased: set[bytes] = set()
        """Ids of the entries whose payloads were erased."""

    # --- chains ------------------------------------------------------------------------
    def _chain(self, author: bytes) -> HeldChain:
        """Return an author's stored chain, for reading only."""
        return self._chains.get(author, _NOTHING)

    def head(self, author: bytes) -> Head | None:
        return self._chain(author).head()

    def heads(self) -> Iterator[tuple[bytes, Head]]:
        for author in sorted(self._chains):
            head = self.head(author)
            if head is not None:
                yield author, head

    def record_at(self, author: bytes, seq: int) -> Record | None:
        return self._chain(author).at(seq)

    def log(self, author: bytes, before_seq: int | None, limit: int) -> list[Record]:
        return self._chain(author).log(before_seq, limit)

    def run(self, author: bytes, from_seq: int, to_seq: int, max_bytes: int) -> list[Record]:
        return self._chain(author).run(from_seq, to_seq, max_bytes)

    def packed_run(self, author: bytes, from_seq: int, to_seq: int, max_bytes: int) -> list[bytes]:
        return [encode_record(record) for record in self.run(author, from_seq, to_seq, max_bytes)]

    def stored(self, author: bytes, from_seq: int, most: int) -> list[Stored]:
        return self._chain(author).stored(from_seq, most)

    def _entries_from(self, author: bytes, seq: int) -> Iterator[Entry]:
        return (record.entry for record in self._chain(author).in_a_row(seq - 1))

    def tree(self, author: bytes) -> HashReader:
        return self._chain(author).tree()

    def pruned(self, author: bytes) -> PrunedHistory:
        return self._chain(author).pruned()

    # --- by id -------------------------------------------------------------------------
    def record(self, entry_id: bytes) -> Record | None:
        place = self._by_id.get(entry_id)
        return self.record_at(*place) if place is not None else None

    def _entry(self, entry_id: bytes) -> Entry | None:
        record = self.record(entry_id)
        return record.entry if record is not None else None

    def may_hold(self, ids: Sequence[bytes]) -> set[bytes]:
        return {entry_id for entry_id in ids if entry_id in self._by_id}

    def find(self, prefix: str) -> Record | None:
        prefix_bytes(prefix)
        found = [entry_id for entry_id in self._by_id if entry_id.hex().startswith(prefix.lower())]
        if len(found) > 1:
            raise AmbiguousError(prefix, found)
        return self.record(found[0]) if found else None

    # --- incomplete entries ------------------------------------------------------------
    def erased(self, author: bytes) -> frozenset[int]:
        return frozenset(
            r.entry.seq for r in self._chain(author).held() if r.entry.id in self._erased
        )

    def incomplete_entries(self, after: int, most: int) -> list[IncompleteEntry]:
        found: list[IncompleteEntry] = []
        for place, (entry_id, (author, seq)) in enumerate(self._by_id.items(), 1):
            record = self.record_at(author, seq)
            if place <= after or record is None:
                continue
            lost = (
                record.payload is None
                and record.entry.body.payload_hash is not None
                and entry_id not in self._erased
            )
            if lost or seq in self._chains[author].garbled:
                found.append(IncompleteEntry(place, entry_id))
        return found[:most]

    def unchecked(self, most: int) -> list[tuple[bytes, int]]:
        found = (
            (author, chain.checked_to + 1)
            for author, chain in self._chains.items()
            if chain.checked_to < len(chain.records)
        )
        return list(islice(found, most))

    def stretch(self, author: bytes, from_seq: int, most: int) -> list[tuple[Entry, bool]]:
        return self._chain(author).stretch(from_seq, most)


class ModelStore(MemoryEntries):
    """A `Store` in dictionaries. Commits last only as long as the process."""

    def __init__(self) -> None:
        super().__init__()
        self._evidence: dict[bytes, Evidence] = {}
        self._lots: dict[tuple[bytes, int], LotStock] = {}
        self._reserves: dict[tuple[bytes, int], Reserve] = {}
        self._trades: dict[bytes, list[bytes]] = {}
        self._vouches: dict[bytes, dict[int, tuple[bytes, bool]]] = {}
        self._checkpoints: dict[bytes, SignedCheckpoint] = {}
        self._witnessed: dict[str, CosignedTree] = {}
        self._known_ms: dict[bytes, int] = {}
        self._spoken = SpokenCells(self._entry)
        self._notes = MemoryNotes()
        self._roots = RootStatementIndex(
            (), lambda author: self.record_at(author, 1), self._evidence.get, self._entries_from
        )

    # --- validation state --------------------------------------------------------------
    def view(self, records: Iterable[Record]) -> View:
        del records
        return self

    def frozen_from(self, author: bytes) -> int | None:
        evidence = self._evidence.get(author)
        if evidence is None or self.standing(author).heal is not None:
            return None
        return evidence.seq

    def standing(self, author: bytes) -> ChainStanding:
        return self._roots.standing(author)

    def person_of(self, author: bytes) -> bytes:
        return self._roots.person_of(author)

    def stands(self, entry: Entry) -> bool:
        return stands_among(entry, self.trade, self.person_of)

    def finishes(self, entry: Entry) -> bool:
        return finishes_among(entry, self.trade)

    def lot_at(self, author: bytes, lot_seq: int) -> LotStock | None:
        return self._lots.get((author, lot_seq))

    def reserve_at(self, author: bytes, seq: int) -> Reserve | None:
        return self._reserves.get((author, seq))

    def skipped_to(self, author: bytes) -> int:
        del author
        return 0

    def partial_chains(self, author: bytes | None = None) -> dict[bytes, PartialChain]:
        del author
        return {}

    # --- writing -----------------------------------------------------------------------
    def commit(self, batches: Sequence[Batch], *, durable: bool) -> None:
        del durable
        for batch in batches:
            for at, appended in enumerate(batch.appended):
                if appended.record.entry.id in self._erased:
                    batch.appended[at] = appended.bare()
                self._append(batch.appended[at].record, checked=appended.checked)
            for record in batch.payloads:
                self._give_payload(record)
            self._lots.update(batch.lots)
            self._reserves.update(batch.reserves)
            for evidence in batch.evidence:
                held = self._evidence.get(evidence.author)
                healed = self.standing(evidence.author).heal is not None
                if held is None or healed or evidence.seq < held.seq:
                    self._evidence[evidence.author] = evidence
            for statement in batch.statements:
                self._roots.add(statement)
            for author in authors_concerned(batch, self._roots):
                self._settle(author)
            for changes in batch.notes:
                self._notes.change(changes)

    def note(self, changes: NoteChanges) -> None:
        self._notes.change(changes)

    def add_statement(self, statement: Statement) -> bool:
        added = self._roots.add(statement)
        if added:
            self._settle(statement.device)
        return added

    def _settle(self, author: bytes) -> None:
        """Apply the stored revocations and fork resolutions to the author's chain."""
        self._roots.look_again(author)
        heal = self.standing(author).heal
        held = self.record_at(author, heal.seq) if heal is not None else None
        if heal is not None and held is not None and held.entry.id != heal.id:
            self.cut(author, heal.seq - 1, ABANDONED)
            kept = self.checkpoint(author)
            if kept is not None and kept.head.size >= heal.seq:
                del self._checkpoints[author]
            # Drop a proof at a higher seq, because one of its entries is in the abandoned branch.
            if author in self._evidence and self._evidence[author].seq > heal.seq:
                del self._evidence[author]
            self._roots.look_again(author)

    def _append(self, record: Record, *, checked: bool) -> None:
        entry = record.entry
        self._chains.setdefault(entry.author, HeldChain()).append(record, checked=checked)
        self._by_id[entry.id] = (entry.author, entry.seq)
        self._index(record)
        self._spoken.take(entry)

    def _index(self, record: Record) -> None:
        body = record.entry.body
        if body.type == EntryType.VOUCH:
            self._vouches.setdefault(body.author, {})[body.seq] = vouch_in(record.entry)
        elif body.type in NOTED_TYPES:
            key = noted_key(body.type, body.refs[0])
            self._trades.setdefault(key, []).append(record.entry.id)
        elif body.type in TRADE_TYPES:
            self._trades.setdefault(trade_of(record.entry), []).append(record.entry.id)

    def _give_payload(self, record: Record) -> bool:
        held = self.record(record.entry.id)
        if held is None or record.entry.id in self._erased:
            return False
        self._replace(Record(held.entry, record.salt, record.payload))
        return True

    def _replace(self, record: Record) -> None:
        self._chains[record.entry.author].replace(record)

    def add_payload(self, entry_id: bytes, salt: bytes, payload: bytes) -> bool:
        held = self.record(entry_id)
        return held is not None and self._give_payload(checked_payload(held, salt, payload))

    def mark_checked(self, stretches: Iterable[SignatureResults]) -> None:
        for looked in stretches:
            if looked.author in self._chains:
                self._chains[looked.author].mark_checked(looked)

    def sign_again(self, entry: Entry) -> bool:
        held = self.record_at(entry.author, entry.seq)
        if held is None or held.entry.id != entry.id:
            return False
        self._replace(Record(entry, held.salt, held.payload))
        self._chains[entry.author].checked.add(entry.seq)
        self._chains[entry.author].garbled.discard(entry.seq)
        return True

    def erase_payload(self, entry_id: bytes) -> bool:
        held = self.record(entry_id)
        if held is None:
            return False
        self._erased.add(entry_id)
        self._replace(Record(held.entry))
        return True

    def keep_checkpoint(self, signed: SignedCheckpoint) -> bool:
        author = author_of(signed.head.origin)
        kept = checkpoint_to_keep(self.checkpoint(author), signed)
        if kept is not None:
            self._checkpoints[author] = kept
        return kept is not None

    def witness(self, origin: str, held: CosignedTree, new: CosignedTree) -> bool:
        if self.witnessed(origin) != held:
            return False
        self._witnessed[origin] = new
        return True

    def prune(self, author: bytes, blocks: Iterable[int]) -> Freed:
        entries = size = 0
        for dropped in to_drop(self, author, blocks):
            self._chains[author].drop(dropped)
            for record in dropped.records:
                del self._by_id[record.entry.id]
                size += record.size
            entries += len(dropped.records)
        if entries:
            self._refold()
        return Freed(entries, size)

    def cut(self, author: bytes, after_seq: int, why: str) -> None:
        del why
        lots = {seq: lot for (key, seq), lot in self._lots.items() if key == author}
        chain = self._chain(author)
        for record in chain.cut(seq_to_cut_at(chain.pruned(), lots, after_seq)):
            del self._by_id[record.entry.id]
        if not chain.records:
            self._chains.pop(author, None)
        self._refold()
        self._spoken.drop(author)
        for record in chain.held():
            self._spoken.take(record.entry)

    def restorable_records(self, most: int) -> list[Record]:
        """Return no records, because memory is never corrupted and nothing is set aside."""
        del most
        return []

    def note_known(self, since_ms: Mapping[bytes, int]) -> None:
        for author, at_ms in since_ms.items():
            if self.head(author) is not None:
                self._known_ms.setdefault(author, at_ms)

    def forget(self, authors: Iterable[bytes]) -> list[bytes]:
        gone = [author for author in authors if author in self._chains]
        records = [record for author in gone for record in self._chains[author].held()]
        carried = [statement_in(record) for record in records]
        for author in gone:
            for record in self._chains.pop(author).held():
                del self._by_id[record.entry.id]
            self._evidence.pop(author, None)
            self._checkpoints.pop(author, None)
            self._known_ms.pop(author, None)
        self._roots.remove(statements_to_drop(carried, self._roots, self._chains.__contains__))
        for author in gone:
            self._roots.look_again(author)
            self._spoken.drop(author)
        self._refold()
        return [r.entry.id for r in records if r.entry.body.type in PLACED_TYPES]

    def rebuild(self) -> None:
        self._refold()
        for statement in carried_statements(self):
            self._roots.add(statement)
        for device in {statement.device for statement in self._roots.about(None)}:
            self._settle(device)
        self._spoken = SpokenCells(self._entry)
        for chain in self._chains.values():
            for record in chain.held():
                self._spoken.take(record.entry)

    def _refold(self) -> None:
        gone = {
            (author, seq) for author, chain in self._chains.items() for seq in chain.pruned_lots
        }
        self._lots = {place: lot for place, lot in self._lots.items() if place in gone}
        self._reserves = {
            (author, seq): held
            for (author, seq), held in self._reserves.items()
            if (author, held.lot_seq) in gone
        }
        self._trades, self._vouches = {}, {}
        for author, chain in self._chains.items():
            for record in chain.held():
                self._index(record)
            entries = (record.entry for record in chain.held())
            lots, reserves = replay(entries, frozenset(chain.pruned_lots))
            self._lots.update({(author, seq): lot for seq, lot in lots.items()})
            self._reserves.update({(author, seq): held for seq, held in reserves.items()})

    # --- reading -----------------------------------------------------------------------
    def evidence(self, author: bytes | None = None) -> list[Evidence]:
        return [
            self._evidence[key] for key in sorted(self._evidence) if author is None or key == author
        ]

    def frozen(self) -> dict[bytes, int]:
        found = ((author, self.frozen_from(author)) for author in self._evidence)
        return {author: seq for author, seq in found if seq is not None}

    def sealed(self) -> dict[bytes, int]:
        found = {one.device: self.standing(one.device).seal for one in self._roots.about(None)}
        return {author: seal.seq for author, seal in found.items() if seal is not None}

    def statements(self, device: bytes | None = None) -> list[Statement]:
        return self._roots.about(device)

    def devices(self, root: bytes) -> list[Device]:
        return devices_of(root, self._chains, lambda author: self.record_at(author, 1), self._roots)

    def _is_open(self, author: bytes) -> bool:
        return self.frozen_from(author) is None and self.standing(author).seal is None

    def lot(self, offer_id: bytes) -> LotStock | None:
        place = self._by_id.get(offer_id)
        return self._lots.get(place) if place is not None else None

    def lots_at(self, places: Iterable[tuple[bytes, int]]) -> dict[tuple[bytes, int], LotStock]:
        return {place: self._lots[place] for place in places if place in self._lots}

    def open_lots(self, now_ms: int) -> Iterator[HeldLot]:
        for (author, seq), stock in list(self._lots.items()):
            record = self.record_at(author, seq)
            if record is None or not self._is_open(author) or not stock.remaining:
                continue
            until_ms = record.entry.body.facts[1]
            if isinstance(until_ms, int) and until_ms > now_ms:
                yield HeldLot(record, stock)

    def open_requests(self, now_ms: int) -> Iterator[Record]:
        for author in list(self._chains):
            if not self._is_open(author):
                continue
            for record in list(self._chain(author).held()):
                body = record.entry.body
                if body.type == EntryType.REQUEST:
                    until_ms = body.facts[1]
                    if isinstance(until_ms, int) and until_ms > now_ms:
                        yield record

    def opened(self, now_ms: int) -> Iterator[OpenPlace]:
        for held in self.open_lots(now_ms):
            entry = held.record.entry
            if entry.id not in self._erased:
                yield OpenPlace(entry.author, entry.seq, entry.id, held.stock.remaining)

    def requested(self, now_ms: int) -> Iterator[OpenPlace]:
        for record in self.open_requests(now_ms):
            entry = record.entry
            if entry.id not in self._erased:
                yield OpenPlace(entry.author, entry.seq, entry.id, None)

    def trade(self, propose_id: bytes) -> list[Record]:
        found = (self.record(entry_id) for entry_id in self._trades.get(propose_id, []))
        return [record for record in found if record is not None]

    def noted(self, kind: EntryType, subject: bytes, author: bytes) -> list[Record]:
        found = (self.record(held) for held in self._trades.get(noted_key(kind, subject), []))
        mine = [record for record in found if record and record.entry.author == author]
        return sorted(mine, key=lambda record: record.entry.seq)[:NOTED_MAX]

    def flags(self, lot: bytes) -> list[Record]:
        found = (self.record(held) for held in self._trades.get(noted_key(EntryType.FLAG, lot), []))
        held = [record for record in found if record is not None]
        return sorted(held, key=lambda record: (record.entry.author, record.entry.seq))[
            :FLAGS_READ_MAX
        ]

    def steps(self, propose_id: bytes, author: bytes, most: int) -> list[Record]:
        mine = [record for record in self.trade(propose_id) if record.entry.author == author]
        return sorted(mine, key=lambda record: record.entry.seq)[:most]

    def trades(self, since_ms: int) -> list[bytes]:
        held = (self.record(propose) for propose in self._trades)
        dated = [
            (record.entry.at_ms, record.entry.id)
            for record in held
            if record is not None and record.entry.body.type == EntryType.PROPOSE
        ]
        return [found for at_ms, found in sorted(dated, reverse=True) if at_ms >= since_ms]

    def vouched_by(self, author: bytes) -> list[bytes]:
        given = self._vouches.get(author, {})
        return standing_vouches(given[seq] for seq in sorted(given)[-VOUCHES_READ_MAX:])

    def spoken(self, author: bytes) -> dict[int, int]:
        return self._spoken.of(author)

    def spoken_since(self, number: int) -> list[tuple[int, bytes, int]]:
        return self._spoken.since(number)

    def footprint(self, author: bytes) -> Footprint:
        chain = list(self._chain(author).held())
        placed = (r.entry.body.facts[0] for r in chain if r.entry.body.type in PLACED_TYPES)
        cell = next(placed, None)
        return Footprint(sum(r.size for r in chain), cell if isinstance(cell, int) else None)

    def known_since(self, author: bytes) -> int | None:
        return self._known_ms.get(author)

    def derived(self, author: bytes) -> Derived:
        entries = [record.entry for record in self._chain(author).held()]
        dated = (EntryType.OFFER, EntryType.REQUEST)
        return Derived(
            {seq: lot for (key, seq), lot in self._lots.items() if key == author},
            {seq: held for (key, seq), held in self._reserves.items() if key == author},
            {entry.seq: until_ms(entry) for entry in entries if entry.body.type in dated},
            {entry.seq: entry.at_ms for entry in entries if entry.body.type == EntryType.PROPOSE},
            dict(self._vouches.get(author, {})),
        )

    def checkpoint(self, author: bytes) -> SignedCheckpoint | None:
        return self._checkpoints.get(author)

    def witnessed(self, origin: str) -> CosignedTree:
        return self._witnessed.get(origin, EMPTY)

    def all_witnessed(self) -> list[tuple[str, CosignedTree]]:
        return sorted(self._witnessed.items())

    def listed_rows(self) -> dict[RowKey, ListedRow]:
        return dict(self._notes.rows)

    def last_import(self) -> tuple[str, dict[int, ImportStep]]:
        steps = reversed(self._notes.steps.items())
        return last_import((number, run, step) for number, (run, step) in steps)

    def has_called(self, key: str) -> bool:
        bare_key = key.partition("\n")[0]
        return any(
            stored in (key, bare_key) or stored.partition("\n")[0] == key
            for stored in self._notes.calls
        )

    def counts(self) -> StoreCounts:
        records = [record for chain in self._chains.values() for record in chain.held()]
        return StoreCounts(
            authors=len(self._chains),
            entries=len(records),
            lots=len(self._lots),
            trades=len(self.trades(0)),
            frozen=len(self.frozen()),
            bytes=sum(record.size for record in records),
        )

    def structure(self) -> list[str]:
        return []

    def integrity(self) -> list[str]:
        return []

    def close(self) -> None:
        """Do nothing, because there is no file to close."""
