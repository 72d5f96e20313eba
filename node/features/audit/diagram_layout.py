"""Layout of the chain diagram in the HTML audit report.

Each chain has a horizontal lane, and each symbol (mark) is placed in a column. Columns are ordered
by time but are not to scale, so that a minute of trading is readable next to a month of inactivity.
An entry is always to the right of the entries that it references, and otherwise never to the left
of an earlier one. The columns wrap into strips, like lines of text. Long sequences of unimportant
entries are collapsed into one mark, called a run.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from enum import StrEnum
from heapq import heapify, heappop, heappush
from typing import Any, Final

import msgspec
from msgspec import structs

from passby.ledger.audit_chain import Finding, Severity
from passby.node.features.audit.diagram_selection import (
    ChainTrace,
    DiagramSelection,
    DrawnEntry,
    Gap,
    GapKind,
)
from passby.protocol.entry_types import TRADE_TYPES

PICTURE_MARKS_MAX: Final = 480
"""Maximum number of symbols in the audit diagram, shared equally among its lanes.

That makes about 20 strips and half a megabyte of HTML. Entries that are known only from a proof are
drawn in addition.
"""
PICTURE_LINKS_MAX: Final = 800
"""Maximum number of reference lines in the audit diagram.

One symbol can have several: a confirm for six offers has seven.
"""
COLUMNS: Final = 24
"""Number of columns in one strip of the diagram, to fit a screen and a printed page."""
RUN_LEAST: Final = 3
"""Minimum number of consecutive entries that are collapsed into one symbol.

Collapsing only two would save no space.
"""
_FIRST_ITEM_TYPE: Final = 64
"""First entry type code that is not about listings, trades or devices."""
_LOWEST_PRIORITY: Final = 3
"""Priority value of the least important entries. Lower values are more important."""


class DrawnMarkKind(StrEnum):
    """Type of symbol in the audit diagram.

    A stray is an entry known only from a misbehaviour proof.
    """

    ENTRY = "entry"
    RUN = "run"
    GAP = "gap"
    STRAY = "stray"


class DrawnMark(msgspec.Struct, frozen=True):
    """One symbol in the audit diagram: an entry, consecutive entries, a gap or a stray entry.

    A stray entry is known only from a misbehaviour proof. `refs` are the ids that the symbol's
    entries reference. `strip` (the row of the wrapped diagram) and `column` (within the strip) are
    set once all symbols are placed. `findings` are the 1-based numbers of the related audit
    findings. `above` is true if it comes after the point at which the device was revoked.
    """

    lane: int
    strip: int
    column: int
    kind: DrawnMarkKind
    from_seq: int
    to_seq: int
    at_ms: int
    point: DrawnEntry | None = None
    gap: GapKind | None = None
    findings: tuple[int, ...] = ()
    above: bool = False
    refs: tuple[bytes, ...] = ()

    @property
    def count(self) -> int:
        """The number of entries that this symbol represents."""
        return self.to_seq - self.from_seq + 1


class MarkLink(msgspec.Struct, frozen=True):
    """A line in the audit diagram from the symbol `source` to the symbol `target` it references.

    Both are indexes into `DiagramLayout.marks`. `grave` is true if the source is part of proven
    misbehaviour.
    """

    source: int
    target: int
    grave: bool


class Tick(msgspec.Struct, frozen=True):
    """Time label for a column of the audit diagram: the timestamp of its earliest symbol."""

    column: int
    at_ms: int


class Strip(msgspec.Struct, frozen=True):
    """One row of the wrapped audit diagram, with its time labels and non-empty lanes (chains)."""

    number: int
    lanes: tuple[int, ...]
    branches: frozenset[int]
    """The lanes that need a second row in this strip because they have a stray entry."""
    ticks: tuple[Tick, ...]


class DiagramLayout(msgspec.Struct, frozen=True):
    """The complete layout of the audit diagram.

    `collapsed` counts the entries that are merged into symbols for several consecutive entries.
    """

    traces: tuple[ChainTrace, ...]
    marks: tuple[DrawnMark, ...]
    links: tuple[MarkLink, ...]
    strips: tuple[Strip, ...]
    collapsed: int
    unlinked: int
    """Number of links left out because of PICTURE_LINKS_MAX."""


def lay_out(traced: DiagramSelection) -> DiagramLayout:
    """Compute the diagram layout for the selected chains. The result is deterministic."""
    findings = _FindingIndex(traced)
    marks_per_lane = PICTURE_MARKS_MAX // max(1, len(traced.traces))
    drafts: list[DrawnMark] = []
    for lane, trace in enumerate(traced.traces):
        flagged_seqs = {point.seq for point in trace.points if findings.of(trace.author, point)}
        drafts += _truncate_lane(
            list(_chain_marks(lane, trace, _individual_seqs(trace, flagged_seqs, marks_per_lane))),
            marks_per_lane,
        )
    mark_of_entry = _index_marks(traced.traces, drafts)
    columns = _assign_columns(drafts, mark_of_entry)
    order = sorted(
        range(len(drafts)), key=lambda index: (columns[index], drafts[index].lane, index)
    )
    sorted_index = {index: position for position, index in enumerate(order)}
    marks = tuple(
        _mark(drafts[index], columns[index], traced.traces[drafts[index].lane], findings)
        for index in order
    )
    links, unlinked = _links(drafts, mark_of_entry, sorted_index, marks, traced.findings)
    return DiagramLayout(
        traced.traces,
        marks,
        links,
        tuple(_strips(marks)),
        sum(mark.count for mark in marks if mark.kind is DrawnMarkKind.RUN),
        unlinked,
    )


# --- findings ----------------------------------------------------------------------------


class _FindingIndex:
    """Index of the 1-based numbers of audit findings, by entry and by position in a chain."""

    def __init__(self, traced: DiagramSelection) -> None:
        self._by_id: dict[bytes, list[int]] = {}
        self._by_position: dict[tuple[bytes, int], list[int]] = {}
        for number, finding in enumerate(traced.findings, 1):
            for entry_id in finding.entries:
                self._by_id.setdefault(entry_id, []).append(number)
            if finding.author is not None and not finding.entries:
                for seq in finding.seqs:
                    self._by_position.setdefault((finding.author, seq), []).append(number)
        self._all = {position: list(numbers) for position, numbers in self._by_position.items()}
        for trace in traced.traces:
            for point in trace.points:
                if point.id in self._by_id:
                    position_findings = self._all.setdefault((trace.author, point.seq), [])
                    position_findings += self._by_id[point.id]

    def of(self, author: bytes, point: DrawnEntry) -> tuple[int, ...]:
        """Return the numbers of the findings about an entry or its position in the chain."""
        by_position = self._by_position.get((author, point.seq), ())
        return tuple(sorted({*self._by_id.get(point.id, ()), *by_position}))

    def within(self, author: bytes, from_seq: int, to_seq: int) -> tuple[int, ...]:
        """Return the numbers of the findings about an inclusive range of an author's chain."""
        matches = (
            numbers
            for (chain_author, seq), numbers in self._all.items()
            if chain_author == author and from_seq <= seq <= to_seq
        )
        return tuple(sorted({number for numbers in matches for number in numbers}))


# --- choosing between individual marks and collapsed runs --------------------------------


def _individual_seqs(trace: ChainTrace, flagged_seqs: set[int], max_marks: int) -> set[int]:
    """Return the seqs of the entries to draw individually, preferring important and new ones."""
    strays = {stray.seq for stray in trace.strays}
    essential = flagged_seqs | strays | {seq - 1 for seq in strays} | {1, trace.head_seq}
    if trace.word is not None:
        essential |= {seq for seq in (trace.word.sealed_at, trace.word.healed_at) if seq}

    def priority(point: DrawnEntry) -> tuple[int, int]:
        if point.seq in essential:
            return 0, point.seq
        if point.type in TRADE_TYPES:
            return 1, -point.seq
        return (2 if point.type < _FIRST_ITEM_TYPE else _LOWEST_PRIORITY), -point.seq

    if len(trace.points) <= max_marks:
        return {point.seq for point in trace.points if priority(point)[0] < _LOWEST_PRIORITY}
    # Leave room between any two for a run, or for two entries that are too few to form one.
    return {point.seq for point in sorted(trace.points, key=priority)[: max_marks // 4]}


def _truncate_lane(drafts: list[DrawnMark], max_marks: int) -> list[DrawnMark]:
    """Replace the oldest symbols in one chain's lane with a single gap if there are too many."""
    chain = [draft for draft in drafts if draft.kind is not DrawnMarkKind.STRAY]
    if len(chain) <= max_marks:
        return drafts
    old, new = chain[: 1 - max_marks], chain[1 - max_marks :]
    first, last = old[0], old[-1]
    gap = _unplaced(
        first.lane, DrawnMarkKind.GAP, first.from_seq, last.to_seq, last.at_ms, gap=GapKind.UNDRAWN
    )
    return [gap, *new, *(draft for draft in drafts if draft.kind is DrawnMarkKind.STRAY)]


def _chain_marks(lane: int, trace: ChainTrace, individual_seqs: set[int]) -> Iterator[DrawnMark]:
    """Yield a chain's diagram symbols in order, without positions yet.

    Symbols for entries that are known only from misbehaviour proofs come last.
    """
    strays = sorted(trace.strays, key=lambda stray: (stray.seq, stray.id))
    pieces: list[DrawnEntry | Gap] = sorted(
        [*trace.points, *trace.gaps],
        key=lambda piece: piece.seq if isinstance(piece, DrawnEntry) else piece.from_seq,
    )
    run: list[DrawnEntry] = []
    at_ms = 0
    for piece in pieces:
        if isinstance(piece, DrawnEntry) and piece.seq not in individual_seqs:
            run.append(piece)
            continue
        yield from _run_marks(lane, run, at_ms)
        at_ms = max(at_ms, *(point.at_ms for point in run)) if run else at_ms
        run = []
        if isinstance(piece, Gap):
            gap = piece
            yield _unplaced(lane, DrawnMarkKind.GAP, gap.from_seq, gap.to_seq, at_ms, gap=gap.kind)
            continue
        at_ms = max(at_ms, piece.at_ms)
        yield _entry_mark(lane, DrawnMarkKind.ENTRY, piece, at_ms)
    yield from _run_marks(lane, run, at_ms)
    for stray in strays:
        yield _entry_mark(lane, DrawnMarkKind.STRAY, stray, stray.at_ms)


def _unplaced(lane: int, *fields: Any, **keywords: Any) -> DrawnMark:
    """Return a diagram symbol whose position (strip and column) is not assigned yet."""
    return DrawnMark(lane, 0, 0, *fields, **keywords)


def _entry_mark(lane: int, kind: DrawnMarkKind, point: DrawnEntry, at_ms: int) -> DrawnMark:
    return _unplaced(lane, kind, point.seq, point.seq, at_ms, point, refs=point.refs)


def _run_marks(lane: int, run: Sequence[DrawnEntry], at_ms: int) -> Iterator[DrawnMark]:
    if len(run) < RUN_LEAST:
        for point in run:
            at_ms = max(at_ms, point.at_ms)
            yield _entry_mark(lane, DrawnMarkKind.ENTRY, point, at_ms)
        return
    refs = tuple(dict.fromkeys(ref for point in run for ref in point.refs))
    first, last = run[0], run[-1]
    yield _unplaced(
        lane, DrawnMarkKind.RUN, first.seq, last.seq, max(at_ms, first.at_ms), refs=refs
    )


# --- columns -----------------------------------------------------------------------------


def _index_marks(traces: Sequence[ChainTrace], drafts: Sequence[DrawnMark]) -> dict[bytes, int]:
    """Return a mapping from entry id to the index of the diagram symbol that represents it."""
    mark_of_entry: dict[bytes, int] = {}
    runs: dict[tuple[int, int], int] = {}
    for index, draft in enumerate(drafts):
        if draft.point is not None:
            mark_of_entry[draft.point.id] = index
        elif draft.kind is DrawnMarkKind.RUN:
            runs |= {(draft.lane, seq): index for seq in range(draft.from_seq, draft.to_seq + 1)}
    for lane, trace in enumerate(traces):
        for point in trace.points:
            if (lane, point.seq) in runs:
                mark_of_entry.setdefault(point.id, runs[lane, point.seq])
    return mark_of_entry


def _predecessors(drafts: Sequence[DrawnMark], mark_of_entry: dict[bytes, int]) -> list[set[int]]:
    """Return, for each diagram symbol, the indexes of the symbols that must be to its left.

    These are the symbols that it references and the previous symbol of its own chain.
    """
    predecessors: list[set[int]] = []
    last_in_lane: dict[int, int] = {}
    for index, draft in enumerate(drafts):
        dependencies = {mark_of_entry[ref] for ref in draft.refs if ref in mark_of_entry} - {index}
        if draft.kind is DrawnMarkKind.STRAY:
            dependencies |= {
                other
                for other in range(index)
                if drafts[other].lane == draft.lane
                and drafts[other].from_seq < draft.from_seq <= drafts[other].to_seq + 1
            }
        elif draft.lane in last_in_lane:
            dependencies.add(last_in_lane[draft.lane])
        if draft.kind is not DrawnMarkKind.STRAY:
            last_in_lane[draft.lane] = index
        predecessors.append(dependencies)
    return predecessors


def _assign_columns(drafts: Sequence[DrawnMark], mark_of_entry: dict[bytes, int]) -> list[int]:
    """Assign each diagram symbol a column by a topological sort that is otherwise in time order.

    Clocks differ, so an entry may be dated before one that it references. The reference then takes
    precedence. Symbols that stand for several entries can reference each other in a cycle, which is
    broken by placing the earliest first.
    """
    predecessors = _predecessors(drafts, mark_of_entry)
    successors: dict[int, list[int]] = {}
    for index, dependencies in enumerate(predecessors):
        for other in dependencies:
            successors.setdefault(other, []).append(index)
    pending_counts = [len(dependencies) for dependencies in predecessors]
    columns = [-1] * len(drafts)
    ready = [
        (draft.at_ms, index) for index, draft in enumerate(drafts) if not pending_counts[index]
    ]
    heapify(ready)
    by_time = sorted((draft.at_ms, index) for index, draft in enumerate(drafts))
    current_column = 0
    for _ in drafts:
        while ready and columns[ready[0][1]] >= 0:
            heappop(ready)
        index = ready[0][1] if ready else next(index for _, index in by_time if columns[index] < 0)
        placed = (columns[other] for other in predecessors[index])
        current_column = columns[index] = max([current_column, *(column + 1 for column in placed)])
        for other in successors.get(index, ()):
            pending_counts[other] -= 1
            if not pending_counts[other]:
                heappush(ready, (drafts[other].at_ms, other))
    return columns


def _mark(draft: DrawnMark, column: int, trace: ChainTrace, findings: _FindingIndex) -> DrawnMark:
    revoked_at = trace.word.sealed_at if trace.word is not None else None
    if draft.point is not None:
        finding_numbers = findings.of(trace.author, draft.point)
    else:
        finding_numbers = findings.within(trace.author, draft.from_seq, draft.to_seq)
    strip, strip_column = divmod(column, COLUMNS)
    return structs.replace(
        draft,
        strip=strip,
        column=strip_column,
        findings=finding_numbers,
        above=revoked_at is not None and draft.from_seq > revoked_at,
    )


def _links(
    drafts: Sequence[DrawnMark],
    owner: dict[bytes, int],
    place: dict[int, int],
    marks: Sequence[DrawnMark],
    findings: Sequence[Finding],
) -> tuple[tuple[MarkLink, ...], int]:
    """Return the distinct reference lines between chains, and how many exceeded the limit."""
    pairs: dict[tuple[int, int], None] = {}
    for index, draft in enumerate(drafts):
        for ref in draft.refs:
            referenced = owner.get(ref)
            if referenced is not None and drafts[referenced].lane != draft.lane:
                pairs.setdefault((place[index], place[referenced]))
    proven = {
        number for number, finding in enumerate(findings, 1) if finding.severity is Severity.PROVEN
    }
    links = [
        MarkLink(
            source,
            target,
            grave=bool(proven.intersection(marks[source].findings)),
        )
        for source, target in sorted(pairs)
    ]
    return tuple(links[:PICTURE_LINKS_MAX]), max(0, len(links) - PICTURE_LINKS_MAX)


def _strips(marks: Sequence[DrawnMark]) -> Iterator[Strip]:
    for number in sorted({mark.strip for mark in marks}):
        strip_marks = [mark for mark in marks if mark.strip == number]
        earliest_ms: dict[int, int] = {}
        for mark in strip_marks:
            earliest_ms[mark.column] = min(earliest_ms.get(mark.column, mark.at_ms), mark.at_ms)
        yield Strip(
            number,
            tuple(sorted({mark.lane for mark in strip_marks})),
            frozenset(mark.lane for mark in strip_marks if mark.kind is DrawnMarkKind.STRAY),
            tuple(Tick(column, at_ms) for column, at_ms in sorted(earliest_ms.items())),
        )
