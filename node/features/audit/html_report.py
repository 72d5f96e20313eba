"""Renders an audit as a self-contained HTML file with its verdict, findings and a chain diagram.

For accessibility, the content of the diagram is also listed in a table.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime
from itertools import pairwise
from typing import Any, Final

from markupsafe import Markup

from passby.ledger.audit_chain import Finding, Report
from passby.node.cli.framework import clean
from passby.node.features.audit import findings_text
from passby.node.features.audit.diagram_layout import (
    COLUMNS,
    DiagramLayout,
    DrawnMark,
    DrawnMarkKind,
    Strip,
    lay_out,
)
from passby.node.features.audit.diagram_selection import ChainTrace, DiagramSelection, GapKind
from passby.node.features.audit.report_templates import template
from passby.protocol.entry_types import EntryType

LABEL_PX: Final = 168
COLUMN_PX: Final = 38
ROW_PX: Final = 50
BRANCH_PX: Final = 36
TOP_PX: Final = 34
WIDTH_PX: Final = LABEL_PX + COLUMNS * COLUMN_PX + 8
NAME_MAX: Final = 18
"""Maximum number of characters of an author's name in a lane label. The table has it in full."""
TICK_LEAST: Final = 4
"""Minimum number of columns between two time labels in the diagram."""
_DATED_MAX_MS: Final = 253_402_300_799_999
"""The end of the year 9999 in Unix milliseconds, the latest date that Python supports."""
_GAPS_LISTED_MAX: Final = 4

GLYPHS: Final[dict[int, tuple[str, str, str]]] = {
    EntryType.GENESIS: ("G", "chain", "genesis"),
    EntryType.OFFER: ("O", "market", "offer"),
    EntryType.REQUEST: ("W", "market", "request"),
    EntryType.ADJUST: ("A", "market", "adjust"),
    EntryType.CLOSE: ("X", "market", "close"),
    EntryType.PROPOSE: ("P", "trade", "propose"),
    EntryType.RESERVE: ("R", "trade", "reserve"),
    EntryType.CONFIRM: ("C", "trade", "confirm"),
    EntryType.COMMIT: ("K", "trade", "commit"),
    EntryType.HANDOVER: ("H", "handover", "handover"),
    EntryType.RECEIPT: ("T", "handover", "receipt"),
    EntryType.RELEASE: ("L", "end", "release"),
    EntryType.CANCEL: ("N", "end", "cancel"),
    EntryType.STATEMENT: ("S", "chain", "statement"),
}
"""Maps an entry type to its letter, its CSS class (shape and colour) and its name."""
_GAP_SYMBOLS: Final = {
    GapKind.MISSING: ("?", "missing entries"),
    GapKind.DAMAGED: ("!", "unreadable"),
    GapKind.TRUSTED: ("w", "pruned behind a checkpoint"),
    GapKind.SKIPPED: ("q", "skipped because of a storage quota"),
    GapKind.UNDRAWN: ("…", "entries not shown"),
    GapKind.ELSEWHERE: ("…", "entries that are not in the bundle"),
}
"""Maps each kind of gap to its symbol in the diagram and its text in the legend."""


def page(
    report: Report, traced: DiagramSelection, *, about: str, now_ms: int, bundle: bool = False
) -> str:
    """Render the complete HTML report of an audit. The output is deterministic.

    `about` describes what was audited. If `bundle` is true, the report notes that a proof bundle
    cannot show later entries.
    """
    picture = lay_out(traced)
    status_notes: dict[bytes, list[str]] = {}
    for author, text in findings_text.sealed_and_healed(report):
        status_notes.setdefault(author, []).append(text)
    link_labels: dict[int, list[str]] = {}
    for link in picture.links:
        target = picture.marks[link.target]
        kind = "" if target.point is None else f" {type_name(target.point.type)}"
        name = f"{called(picture.traces[target.lane])} #{target.from_seq}{kind}"
        link_labels.setdefault(link.source, []).append(name)
    return template("report_audit.html").render(
        about=about,
        bundle=bundle,
        code=int(report.exit_code),
        counted="{:,}".format,
        drawing=Drawing(picture, traced.findings),
        describe=findings_text.description,
        findings=traced.findings,
        further=len(report.findings) - len(traced.findings) + report.unlisted,
        legend=list(_legend(picture)),
        linked=link_labels,
        moment=moment,
        names={trace.author: called(trace) for trace in traced.traces},
        now_ms=now_ms,
        picture=picture,
        remarks=[
            _chain_remarks(trace, status_notes.get(trace.author, [])) for trace in picture.traces
        ],
        report=report,
        sentences=findings_text.counted(report),
        undrawn=traced.undrawn,
        verdict=findings_text.VERDICT[report.exit_code],
        words_of=words_of,
    )


def _chain_remarks(trace: ChainTrace, status_notes: list[str]) -> str:
    gaps = [
        f"{gap.to_seq - gap.from_seq + 1:,} {gap.kind}, #{gap.from_seq} to #{gap.to_seq}"
        for gap in trace.gaps
    ]
    if extra_count := len(gaps[_GAPS_LISTED_MAX:]):
        gaps[_GAPS_LISTED_MAX:] = [f"{extra_count:,} more gaps"]
    strays = [f"{len(trace.strays)} known only from a proof"] if trace.strays else []
    return "; ".join([*status_notes, *gaps, *strays])


def _legend(picture: DiagramLayout) -> Iterator[tuple[str, str, str]]:
    """Yield (symbol, CSS class, description) for each type of symbol in the audit diagram."""
    types = {mark.point.type for mark in picture.marks if mark.point is not None}
    kinds, gaps = (
        {getattr(mark, attribute) for mark in picture.marks} for attribute in ("kind", "gap")
    )
    yield from (GLYPHS[kind] for kind in sorted(types & GLYPHS.keys()))
    if types - GLYPHS.keys():
        yield "·", "other", "another type"
    if DrawnMarkKind.RUN in kinds:
        yield "+3", "run", "collapsed entries"
    for gap, (sign, description) in _GAP_SYMBOLS.items():
        if gap in gaps:
            yield sign if gap is GapKind.DAMAGED else f"{sign} 3", _gap_class(gap), description
    if DrawnMarkKind.STRAY in kinds:
        yield "O", "market stray", "known only from a proof, not part of the chain"


def _gap_class(gap: GapKind) -> str:
    return f"gap {gap.name.lower()}"


# --- text labels ---------------------------------------------------------------------------


def moment(at_ms: int) -> str:
    """Format a timestamp in UTC, or as raw milliseconds if it is after the year 9999."""
    if at_ms > _DATED_MAX_MS:
        return f"{at_ms} ms"
    return f"{datetime.fromtimestamp(at_ms // 1000, UTC):%Y-%m-%d %H:%M:%S}"


def type_name(kind: int) -> str:
    """Return the display name of an entry type code."""
    return GLYPHS[kind][2] if kind in GLYPHS else f"type {kind}"


def called(trace: ChainTrace) -> str:
    """Return a label for a chain: its author's name, if known, and the start of its key."""
    key = trace.author.hex()[:8]
    return f"{trace.name} ({key})" if trace.name else key


def cut(text: str, most: int) -> str:
    """Sanitise `text` for display and truncate it to `most` characters with an ellipsis."""
    cleaned = clean(text)
    return cleaned if len(cleaned) <= most else cleaned[: most - 1] + "…"


def compact(number: int) -> str:
    """Abbreviate a count, rounding down: 37, 1k, 45k, 3M."""
    for size, letter in ((1_000_000_000, "G"), (1_000_000, "M"), (1000, "k")):
        if number >= size:
            return f"{number // size}{letter}"
    return str(number)


def words_of(picture: DiagramLayout, mark: DrawnMark) -> str:
    """Return a one-line text description of a symbol in the audit diagram."""
    author_label = called(picture.traces[mark.lane])
    seq_range = f"#{mark.from_seq}" if mark.count == 1 else f"#{mark.from_seq} to #{mark.to_seq}"
    if mark.point is not None:
        title = f" “{cut(mark.point.name, 60)}”" if mark.point.name else ""
        description = f"{type_name(mark.point.type)}{title}"
        stray_note = ", not part of the stored chain" if mark.kind is DrawnMarkKind.STRAY else ""
        revoked_note = ", above the seal" if mark.above else ""
        return (
            f"{author_label} {seq_range}: {description}{stray_note}{revoked_note}, "
            f"{moment(mark.point.at_ms)}"
        )
    kind = f"{mark.count:,} entries" if mark.gap is None else f"{mark.count:,} {mark.gap}"
    return f"{author_label} {seq_range}: {kind}"


# --- SVG rendering -------------------------------------------------------------------------


class Drawing:
    """Renders each row (strip) of the wrapped audit diagram as SVG."""

    def __init__(self, picture: DiagramLayout, findings: tuple[Finding, ...]) -> None:
        self._picture = picture
        self._findings = findings

    def strip(self, strip: Strip) -> Markup:
        lane_ys: dict[int, int] = {}
        height = TOP_PX
        for lane in strip.lanes:
            lane_ys[lane] = height + ROW_PX // 2
            height += ROW_PX + (BRANCH_PX if lane in strip.branches else 0)
        strip_marks = {
            index: mark
            for index, mark in enumerate(self._picture.marks)
            if mark.strip == strip.number
        }
        strays = (mark for mark in strip_marks.values() if mark.kind is DrawnMarkKind.STRAY)
        svg = template("report_strip.html").render(
            first=moment(strip.ticks[0].at_ms),
            height=height + 4,
            lanes=[self._lane(lane, lane_ys[lane], strip, strip_marks) for lane in strip.lanes],
            last=moment(strip.ticks[-1].at_ms),
            marks=[self._mark(mark, lane_ys) for mark in strip_marks.values()],
            names=", ".join(called(self._picture.traces[lane]) for lane in strip.lanes),
            number=strip.number,
            ticks=list(self._ticks(strip)),
            ways=[
                *self._links(lane_ys, strip_marks),
                *(self._branch(stray, lane_ys) for stray in strays),
            ],
            width=WIDTH_PX,
        )
        return Markup(svg)  # noqa: S704 - the template has escaped all untrusted text

    @staticmethod
    def _x(column: int) -> int:
        return LABEL_PX + column * COLUMN_PX + COLUMN_PX // 2

    def _position(self, mark: DrawnMark, lane_ys: dict[int, int]) -> tuple[int, int]:
        y_offset = BRANCH_PX if mark.kind is DrawnMarkKind.STRAY else 0
        return self._x(mark.column), lane_ys[mark.lane] + y_offset

    def _ticks(self, strip: Strip) -> Iterator[tuple[int, str, str]]:
        """Yield (x, time, date) for each time label. The date is "" if it has not changed."""
        last_column, last_date, last_time = -TICK_LEAST, "", ""
        for tick in strip.ticks:
            date, _, time = moment(tick.at_ms).partition(" ")
            if tick.column - last_column < TICK_LEAST or (date, time) == (last_date, last_time):
                continue
            yield self._x(tick.column), time, "" if date == last_date else date
            last_column, last_date, last_time = tick.column, date, time

    def _lane(
        self, lane: int, y: int, strip: Strip, strip_marks: dict[int, DrawnMark]
    ) -> dict[str, Any]:
        trace = self._picture.traces[lane]
        marks = [
            mark
            for mark in strip_marks.values()
            if mark.lane == lane and mark.kind is not DrawnMarkKind.STRAY
        ]
        points = [
            (self._x(mark.column), "" if mark.gap is None else mark.gap.name.lower())
            for mark in marks
        ]
        lane_strips = {mark.strip for mark in self._picture.marks if mark.lane == lane}
        if points and min(lane_strips) < strip.number:
            points.insert(0, (LABEL_PX, points[0][1]))
        if points and max(lane_strips) > strip.number:
            points.append((WIDTH_PX - 4, points[-1][1]))
        subtitle = [trace.author.hex()[:8]] if trace.name else []
        subtitle.append(f"#{trace.head_seq}" if trace.head_seq else "nothing held")
        if trace.word is not None:
            subtitle += ["sealed"] * (trace.word.sealed_at is not None)
            subtitle += ["healed"] * (trace.word.healed_at is not None)
        return {
            "y": y,
            "title": called(trace),
            "name": cut(trace.name, NAME_MAX) if trace.name else trace.author.hex()[:8],
            "under": " · ".join(subtitle),
            "lines": [
                (from_x, to_x, kind or next_kind or "held")
                for (from_x, kind), (to_x, next_kind) in pairwise(points)
            ],
        }

    def _links(
        self, lane_ys: dict[int, int], strip_marks: dict[int, DrawnMark]
    ) -> Iterator[tuple[str, str]]:
        for link in self._picture.links:
            if link.source not in strip_marks:
                continue
            x, y = self._position(strip_marks[link.source], lane_ys)
            kind = "link grave" if link.grave else "link"
            if link.target not in strip_marks:
                # The target is in another strip, so draw only a stub.
                yield f"M {x - 10} {y - 7} q -9 -4 -13 -13", f"{kind} stub"
                continue
            from_x, from_y = self._position(strip_marks[link.target], lane_ys)
            bend = max(14, abs(x - from_x) // 2)
            yield f"M {from_x} {from_y} C {from_x + bend} {from_y} {x - bend} {y} {x} {y}", kind

    def _branch(self, mark: DrawnMark, lane_ys: dict[int, int]) -> tuple[str, str]:
        """Return the SVG path and CSS class of the line from a chain to an entry outside it.

        Such a stray entry is known only from a misbehaviour proof, such as the other branch of a
        fork.
        """
        (x, y), lane_y = self._position(mark, lane_ys), lane_ys[mark.lane]
        parent_xs = (
            self._x(other.column)
            for other in self._picture.marks
            if other.lane == mark.lane
            and other.strip == mark.strip
            and other.kind is not DrawnMarkKind.STRAY
            and other.from_seq < mark.from_seq <= other.to_seq + 1
        )
        from_x = next(parent_xs, LABEL_PX)
        to_x = min(x, from_x + 30)
        path = f"M {from_x} {lane_y} C {from_x + 18} {lane_y} {from_x + 8} {y} {to_x} {y} L {x} {y}"
        return path, f"branch {self._severity_class(mark) or 'proven'}"

    def _severity_class(self, mark: DrawnMark) -> str:
        finding_numbers = mark.findings
        return (
            self._findings[min(finding_numbers) - 1].severity.name.lower()
            if finding_numbers
            else ""
        )

    def _mark(self, mark: DrawnMark, lane_ys: dict[int, int]) -> dict[str, Any]:
        letter, family = "·", "other"
        if mark.point is not None and mark.point.type in GLYPHS:
            letter, family, _ = GLYPHS[mark.point.type]
        elif mark.kind is DrawnMarkKind.RUN:
            letter, family = f"+{compact(mark.count)}", "run"
        elif mark.gap is not None:
            sign, family = _GAP_SYMBOLS[mark.gap][0], _gap_class(mark.gap)
            letter = f"{sign} {compact(mark.count)}" if mark.count > 1 else sign
        is_stray = mark.kind is DrawnMarkKind.STRAY
        classes = (family, "stray" * is_stray, "above" * mark.above, self._severity_class(mark))
        status, status_label = self._picture.traces[mark.lane].word, ""
        if status is not None and not is_stray:
            if status.sealed_at is not None and mark.from_seq <= status.sealed_at <= mark.to_seq:
                status_label = "sealed"
            elif status.healed_at is not None and mark.from_seq <= status.healed_at <= mark.to_seq:
                status_label = "kept"
        x, y = self._position(mark, lane_ys)
        return {
            "x": x,
            "y": y,
            "letter": letter,
            "family": " ".join(filter(None, classes)),
            "words": words_of(self._picture, mark),
            "findings": mark.findings,
            "root": status_label,
        }
