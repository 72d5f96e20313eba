"""Decode and validate a peer's ENTRIES frames, and summarise the result.

The code that transports the frames does not have to parse them. An `IngestSummary` reports how many
records were accepted, where each chain now ends, and any protocol error. If the frames are ingested
in another process, the summary is sent back through a pipe.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from passby.ledger.ingest import SignatureCheck, Spread, admit
from passby.ledger.validation_verdicts import (
    Append,
    Breach,
    Duplicate,
    Fork,
    Frozen,
    Head,
    Missing,
    Outcome,
)
from passby.ledger.write_batch import Batch, Overlay, View
from passby.protocol.entry import Record, read_records
from passby.protocol.entry_types import TRADE_TYPES, EntryType
from passby.protocol.errors import Code, RemoteError
from passby.protocol.limits import ENTRIES_PER_FRAME_MAX


class FrameFault(msgspec.Struct, frozen=True):
    """The reason why a frame was rejected, as the serialisable fields of a RemoteError."""

    code: Code
    detail: str
    penalty: int

    def error(self) -> RemoteError:
        return RemoteError(self.code, self.detail, penalty=self.penalty)


class AffectedRecords(msgspec.Struct):
    """The listings, trades and authors affected by a batch of new records.

    Subscribers receive this summary instead of one notification per record.
    """

    lots: list[tuple[bytes, int]] = []
    """(author, seq of the offer) for each new or changed offer."""
    requests: list[tuple[bytes, int]] = []
    """(author, seq) for each new or withdrawn request."""
    trades: list[bytes] = []
    """Propose ids of the trades that have new entries or ratings."""
    statements: list[bytes] = []
    """The root statements carried by the new entries, in wire format."""
    begun: list[bytes] = []
    """Authors whose genesis entry is new or has just received its payload."""


class IngestSummary(msgspec.Struct):
    """Summary of ingesting a peer's frames, up to the first frame that was rejected."""

    appended: int = 0
    repeated: int = 0
    """Number of records that were already stored."""
    heads: dict[bytes, Head] = {}
    """The resulting head of each author in the frames that has one, even if it is unchanged."""
    astray: dict[bytes, int] = {}
    """For each author whose entries did not link to the local head, the first seq needed."""
    stopped: list[bytes] = []
    """Authors whose further entries are refused because they are frozen, revoked or just forked."""
    proven: list[tuple[bytes, int]] = []
    """(author, seq) of each entry that revealed a fork or another breach."""
    fault: FrameFault | None = None


class Frames:
    """ENTRIES frames from one peer, decoded and ready to be validated against the ledger."""

    def __init__(self, frames: Sequence[bytes]) -> None:
        self._decoded: list[list[Record]] = []
        self._decode_error: FrameFault | None = None
        for frame in frames:
            try:
                self._decoded.append(read_records(frame, ENTRIES_PER_FRAME_MAX))
            except RemoteError as error:
                self._decode_error = _frame_fault(error)
                break

    @property
    def records(self) -> list[Record]:
        """The records of all frames before the first malformed frame."""
        return [record for frame in self._decoded for record in frame]

    def judge(self, view: View, spread: Spread | None = None) -> tuple[Batch, IngestSummary]:
        """Validate the frames in order, stopping at the first that is rejected.

        Returns the batch to commit and a summary. `view` is not modified. `spread` verifies
        signatures in parallel, as in `admit`.
        """
        overlay = Overlay(view)
        combined, summary = Batch(), IngestSummary(fault=self._decode_error)
        for records in self._decoded:
            try:
                batch = admit(overlay, records, SignatureCheck.RUNS, spread)
            except RemoteError as error:
                summary.fault = _frame_fault(error)
                break
            overlay.absorb(batch)
            _add(combined, batch)
            for record, outcome in zip(records, batch.outcomes, strict=True):
                _record_outcome(summary, record, outcome)
        for author in {record.entry.author: None for record in self.records}:
            head = overlay.head(author)
            if head is not None:
                summary.heads[author] = head
        return combined, summary


def _frame_fault(error: RemoteError) -> FrameFault:
    return FrameFault(error.code, error.detail, error.penalty)


def _add(whole: Batch, batch: Batch) -> None:
    whole.outcomes += batch.outcomes
    whole.appended += batch.appended
    whole.heads.update(batch.heads)
    whole.lots.update(batch.lots)
    whole.reserves.update(batch.reserves)
    whole.evidence += batch.evidence
    whole.payloads += batch.payloads
    whole.statements += batch.statements


def _record_outcome(summary: IngestSummary, record: Record, outcome: Outcome) -> None:
    match outcome:
        case Append():
            summary.appended += 1
        case Duplicate():
            summary.repeated += 1
        case Missing(author=author, from_seq=from_seq):
            summary.astray.setdefault(author, from_seq)
        case Fork(author=author) | Breach(author=author):
            summary.proven.append((author, record.entry.seq))
            if isinstance(outcome, Fork):
                summary.stopped.append(author)
        case Frozen(author=author):
            if author not in summary.stopped:
                summary.stopped.append(author)
        case _:
            pass


def news_in(batch: Batch) -> list[Record]:
    """Return the records of `batch` that are new or that supply a missing payload."""
    return [appended.record for appended in batch.appended] + batch.payloads


def places_in(batch: Batch) -> AffectedRecords:
    """Return the listings, trades and authors affected by a batch's new records.

    The result also covers certificates, revocations and fork resolutions.
    """
    lots = dict.fromkeys(batch.lots)
    requests: list[tuple[bytes, int]] = []
    trades: dict[bytes, None] = {}
    new_authors: list[bytes] = []
    for record in news_in(batch):
        entry = record.entry
        body = entry.body
        if body.type in TRADE_TYPES:
            trades[entry.id if body.type == EntryType.PROPOSE else body.refs[0]] = None
        elif body.type == EntryType.RATING:
            trades[body.refs[0]] = None
        elif body.type == EntryType.REQUEST:
            requests.append((body.author, body.seq))
        elif body.type == EntryType.WITHDRAW and isinstance(body.facts[0], int):
            requests.append((body.author, body.facts[0]))
        elif body.type == EntryType.OFFER:
            lots[body.author, body.seq] = None
        elif body.type == EntryType.GENESIS:
            new_authors.append(body.author)
    statements = [statement.raw for statement in batch.statements]
    return AffectedRecords(list(lots), requests, list(trades), statements, new_authors)
