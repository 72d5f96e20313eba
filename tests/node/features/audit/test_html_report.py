"""The HTML audit report: what its diagram shows, the layout, and the size limits."""

from __future__ import annotations

import random
from collections.abc import Iterator, Sequence
from html.parser import HTMLParser
from itertools import pairwise
from pathlib import Path
from xml.etree import ElementTree as Xml

import pytest
from hypothesis import given
from hypothesis import strategies as st
from tests.ledger.authors import NOW_MS, Author, hash_of
from tests.ledger.people import Person, append_statement
from tests.protocol.chains import Deal, Party

from passby.ledger.audit import audit
from passby.ledger.audit_chain import DeviceStatusSummary, Finding, Report, Severity
from passby.ledger.ingest import SignatureCheck, admit
from passby.ledger.store_sqlite import MemoryStore, SqliteStore
from passby.node.features.audit.diagram_layout import (
    COLUMNS,
    PICTURE_LINKS_MAX,
    PICTURE_MARKS_MAX,
    DiagramLayout,
    DrawnMark,
    DrawnMarkKind,
    lay_out,
)
from passby.node.features.audit.diagram_selection import (
    PICTURE_LANES_MAX,
    PICTURE_READ_MAX,
    REPORT_FINDINGS_MAX,
    ChainTrace,
    DiagramSelection,
    DrawnEntry,
    Gap,
    GapKind,
    trace_bundle,
    trace_store,
)
from passby.node.features.audit.html_report import Drawing, compact, moment, page
from passby.node.features.audit.proof_bundle import (
    BundleSubject,
    check_bundle,
    encode_bundle,
    gather,
)
from passby.protocol.entry import Entry, Record
from passby.protocol.entry_types import EntryType

LATER = NOW_MS + 10**9
Stores = MemoryStore | SqliteStore


def store_chains(store: Stores, *chains: Sequence[Record] | Sequence[Entry]) -> None:
    for chain in chains:
        records = [one if isinstance(one, Record) else Record(one) for one in chain]
        store.commit([admit(store.view(records), records, SignatureCheck.EACH)], durable=False)


def town() -> MemoryStore:
    """Return a store with an honest trade, two forks (one resolved), a revocation, a long chain."""
    store = MemoryStore()
    deal = Deal.between(Party("ben"), [Party("anna")]).agree()
    deal.handover(1)
    store_chains(store, deal.taker.chain, deal.listers[0].chain)
    liar = Person("liar").device("phone")
    liar.note()
    again = liar.fork(3)
    liar.offer(1)
    again.offer(2)
    store_chains(store, liar.records, again.records[2:])
    tom = Person("Tom")
    phone = tom.device("phone")
    phone.note()
    other = phone.fork(3)
    kept = phone.offer(3)
    other.offer(4)
    laptop = tom.device("laptop")
    append_statement(laptop, tom.fork_resolution(kept))
    store_chains(store, phone.records, other.records[2:], laptop.records)
    zoe = Person("Zoë").device("phone")
    last = zoe.offer(5)
    zoe.note()
    store_chains(store, zoe.records)
    store.add_statement(Person("Zoë").revocation(last))
    long = Author("long")
    long.genesis()
    for at in range(400):
        long.note() if at % 9 else long.offer(2)
    store_chains(store, long.records)
    return store


def audit_and_lay_out(
    store: MemoryStore | SqliteStore,
) -> tuple[Report, DiagramSelection, DiagramLayout]:
    report = audit(store, LATER)
    traced = trace_store(store, report)
    return report, traced, lay_out(traced)


def place(mark: DrawnMark) -> int:
    return mark.strip * COLUMNS + mark.column


def check(picture: DiagramLayout) -> None:
    """Assert the layout invariants that every diagram must satisfy."""
    for lane, trace in enumerate(picture.traces):
        chain = [
            mark
            for mark in picture.marks
            if mark.lane == lane and mark.kind is not DrawnMarkKind.STRAY
        ]
        assert [place(mark) for mark in chain] == sorted({place(mark) for mark in chain})
        assert all(after.from_seq == before.to_seq + 1 for before, after in pairwise(chain))
        if chain:
            assert (chain[0].from_seq, chain[-1].to_seq) == (1, trace.head_seq)
    for link in picture.links:
        assert picture.marks[link.source].lane != picture.marks[link.target].lane
    assert all(0 <= mark.column < COLUMNS for mark in picture.marks)
    assert len(picture.traces) <= PICTURE_LANES_MAX
    strays = sum(mark.kind is DrawnMarkKind.STRAY for mark in picture.marks)
    assert len(picture.marks) - strays <= PICTURE_MARKS_MAX
    assert len(picture.links) <= PICTURE_LINKS_MAX
    drawn = {(strip.number, lane) for strip in picture.strips for lane in strip.lanes}
    assert drawn == {(mark.strip, mark.lane) for mark in picture.marks}


# --- what is drawn -------------------------------------------------------------------------


def test_a_trade_is_drawn_with_a_link_for_each_cross_chain_reference() -> None:
    store = MemoryStore()
    deal = Deal.between(Party("ben"), [Party("anna")]).agree()
    deal.handover(1)
    store_chains(store, deal.taker.chain, deal.listers[0].chain)
    _, _, picture = audit_and_lay_out(store)
    check(picture)
    ids = {mark.point.id: number for number, mark in enumerate(picture.marks) if mark.point}
    authors = {entry.id: entry.author for entry in (*deal.taker.chain, *deal.listers[0].chain)}
    expected = {
        (ids[entry.id], ids[ref])
        for entry in (*deal.taker.chain, *deal.listers[0].chain)
        for ref in entry.body.refs
        if authors[ref] != entry.author
    }
    assert {(link.source, link.target) for link in picture.links} == expected
    for link in picture.links:
        # All timestamps are equal, but an entry is still drawn to the right of those it references.
        assert place(picture.marks[link.target]) < place(picture.marks[link.source])


def test_the_chain_of_a_proven_cheater_is_drawn_first_and_next_to_its_trade_partner() -> None:
    store = MemoryStore()
    for name in ("abe", "bob", "carl"):
        store_chains(store, Person(name).device("phone").records)
    deal = Deal.between(Party("ben"), [Party("anna")]).agree()
    deal.reserve(1)
    store_chains(store, deal.taker.chain, deal.listers[0].chain)
    report, traced, picture = audit_and_lay_out(store)
    assert report.exit_code == 1
    authors = [trace.author for trace in traced.traces]
    assert authors[:2] == [deal.listers[0].public, deal.taker.public]
    accused = [mark for mark in picture.marks if mark.findings]
    named = {entry for finding in report.findings for entry in finding.entries}
    assert {mark.point.id for mark in accused if mark.point} == named
    assert any(link.grave for link in picture.links)


def test_open_and_resolved_forks_are_drawn_as_branches() -> None:
    report, _, picture = audit_and_lay_out(town())
    strays = [mark for mark in picture.marks if mark.kind is DrawnMarkKind.STRAY]
    assert [mark.from_seq for mark in strays] == [3, 3]
    severities = {report.findings[0].severity}
    assert severities == {Severity.PROVEN}
    check(picture)
    for stray in strays:
        before = next(
            mark for mark in picture.marks if mark.lane == stray.lane and mark.to_seq == 2
        )
        assert place(before) < place(stray)


def test_revocations_resolved_forks_and_entries_after_a_revocation_are_drawn() -> None:
    _, traced, picture = audit_and_lay_out(town())
    drawing = Drawing(picture, traced.findings)
    shown = "".join(drawing.strip(strip) for strip in picture.strips)
    assert shown.count('class="seal"') == 1
    assert ">kept<" in shown
    assert [mark.from_seq for mark in picture.marks if mark.above] == [3]


def test_missing_damaged_and_pruned_entries_are_drawn_differently(tmp_path: Path) -> None:
    store = SqliteStore(tmp_path / "ledger.db")
    author = Author("gap")
    author.genesis()
    for _ in range(12):
        author.offer(2)
    store_chains(store, author.records)
    number = store._number(author.public)
    assert number is not None
    for seq in (4, 5, 6, 7):
        store._all("DELETE FROM entries WHERE place = ?", (number << 32 | seq,))
    store._all("UPDATE entries SET raw = x'00' WHERE place = ?", (number << 32 | 9,))
    report = audit(store, LATER)
    traced = trace_store(store, report, lambda _: [(2, 3), (4, 4), (5, 5)])
    (trace,) = traced.traces
    # Stored entries are drawn even if a checkpoint covers them.
    assert trace.gaps == (
        Gap(4, 5, GapKind.TRUSTED),
        Gap(6, 7, GapKind.MISSING),
        Gap(9, 9, GapKind.DAMAGED),
    )
    picture = lay_out(traced)
    check(picture)
    text = page(report, traced, about="all", now_ms=LATER)
    assert all(f"gap {kind}" in text for kind in ("trusted", "missing", "damaged"))
    store.close()


def test_a_finding_is_marked_at_its_position_in_the_chain() -> None:
    store = town()
    report, traced, picture = audit_and_lay_out(store)
    for number, finding in enumerate(traced.findings, 1):
        marked = [mark for mark in picture.marks if number in mark.findings]
        assert marked, finding
        assert all(picture.traces[mark.lane].author == finding.author for mark in marked)
    assert len(traced.findings) == len(report.findings)


def test_the_report_for_a_proof_bundle_says_that_it_covers_only_the_bundled_entries() -> None:
    store = MemoryStore()
    deal = Deal.between(Party("ben"), [Party("anna")]).agree()
    lister = deal.listers[0]
    lister.offer(3)
    deal.reserve(1)
    store_chains(store, deal.taker.chain, lister.chain)
    bundle = gather(store, BundleSubject.TRADE, deal.propose.id)
    checked = check_bundle(encode_bundle(bundle), LATER)
    traced = trace_bundle(checked.bundle, checked.report)
    assert traced.traces[0].author == lister.public
    check(lay_out(traced))
    text = page(checked.report, traced, about="a bundle", now_ms=LATER, bundle=True)
    assert "covers only the entries in the bundle" in text


# --- bounds --------------------------------------------------------------------------------


@pytest.mark.slow
def test_a_long_chain_shows_its_newest_entries_and_those_in_findings() -> None:
    store = MemoryStore()
    author = Author("long")
    author.genesis()
    for _ in range(PICTURE_READ_MAX + 50):
        author.note()
    store_chains(store, author.records)
    report = audit(store, LATER)
    report.add(Finding(Severity.NOTED, "something old", author.public, (20,)))
    traced = trace_store(store, report)
    (trace,) = traced.traces
    assert len(trace.points) == PICTURE_READ_MAX + 2
    assert {gap.kind for gap in trace.gaps} == {GapKind.UNDRAWN}
    picture = lay_out(traced)
    check(picture)
    assert [mark.from_seq for mark in picture.marks if mark.findings] == [20]


def chains(count: int, length: int, dice: random.Random) -> Iterator[ChainTrace]:
    """Return traces of chains with random cross-references and some far-future timestamps."""
    ids: list[bytes] = []
    for number in range(count):
        points, gaps = [], []
        for seq in range(1, length + 1):
            if seq > 1 and dice.random() < 0.3:
                gaps.append(Gap(seq, seq, dice.choice(list(GapKind))))
                continue
            refs = tuple(dice.sample(ids, min(len(ids), dice.randrange(4))))
            at_ms = dice.choice([0, NOW_MS, NOW_MS + seq, 2**48])
            kind = dice.choice([*EntryType, 64, 200])
            points.append(DrawnEntry(seq, at_ms, kind, hash_of(f"{number} {seq}"), refs, "x"))
            ids.append(points[-1].id)
        strays = (DrawnEntry(length, NOW_MS, 2, hash_of(f"stray {number}")),)
        word = DeviceStatusSummary(hash_of(str(number)), sealed_at=length // 2, healed_at=1)
        yield ChainTrace(
            hash_of(str(number)), length, tuple(points), tuple(gaps), strays, "n", word
        )


@pytest.mark.slow
@given(st.integers(0, 2**32), st.integers(1, PICTURE_LANES_MAX), st.integers(1, 90))
def test_the_diagram_of_any_ledger_stays_within_its_limits(
    seed: int, count: int, length: int
) -> None:
    traces = tuple(chains(count, length, random.Random(seed)))  # seeded, for test data only
    findings = tuple(
        Finding(Severity.PROVEN, "f", trace.author, (1 + seed % length,)) for trace in traces
    )
    picture = lay_out(DiagramSelection(traces, 7, findings))
    check(picture)
    drawing = Drawing(picture, findings)
    for strip in picture.strips:
        Xml.fromstring(drawing.strip(strip))  # noqa: S314  # XML generated by this test


def test_the_diagram_can_be_laid_out_for_chains_that_reference_each_other_in_a_cycle() -> None:
    def trace(name: str, other: str) -> ChainTrace:
        points = [
            DrawnEntry(seq, NOW_MS, 200, hash_of(f"{name} {seq}"), (hash_of(f"{other} {9 - seq}"),))
            for seq in range(1, 9)
        ]
        return ChainTrace(hash_of(name), 8, tuple(points))

    picture = lay_out(DiagramSelection((trace("a", "b"), trace("b", "a")), 0, ()))
    check(picture)
    assert picture.links


def test_chains_that_do_not_fit_in_the_diagram_are_only_counted() -> None:
    store = MemoryStore()
    for number in range(PICTURE_LANES_MAX + 5):
        store_chains(store, Person(f"p{number}").device("phone").records)
    report, traced, picture = audit_and_lay_out(store)
    check(picture)
    assert traced.undrawn == 5
    assert "5 more chains" in page(report, traced, about="all", now_ms=LATER)


def test_findings_are_listed_by_severity_and_the_overflow_is_counted() -> None:
    report = Report()
    for number in range(REPORT_FINDINGS_MAX + 9):
        report.add(Finding(Severity.INCOMPLETE, f"gap {number}"))
    report.add(Finding(Severity.PROVEN, "a lie"))
    traced = trace_store(MemoryStore(), report)
    assert traced.findings[0].text == "a lie"
    text = page(report, traced, about="all", now_ms=LATER)
    assert text.count('id="finding-') == REPORT_FINDINGS_MAX
    assert "And 10 more." in text


@pytest.mark.parametrize(
    ("number", "shown"), [(7, "7"), (999, "999"), (1999, "1k"), (2**32, "4G"), (3_500_000, "3M")]
)
def test_large_counts_are_abbreviated(number: int, shown: str) -> None:
    assert compact(number) == shown


def test_an_out_of_range_time_is_shown_in_milliseconds() -> None:
    assert moment(0) == "1970-01-01 00:00:00"
    assert moment(2**48) == f"{2**48} ms"


# --- the page ------------------------------------------------------------------------------


class Outline(HTMLParser):
    """A strict HTML parser that requires balanced tags and no network references."""

    VOID = frozenset({"meta", "br"})

    def __init__(self, text: str) -> None:
        super().__init__()
        self.open: list[str] = []
        self.tags: set[str] = set()
        self.targets: set[str] = set()
        self.ids: list[str] = []
        self.feed(text)
        self.close()
        assert self.open == []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        self.tags.add(tag)
        for name, value in attrs:
            assert not name.startswith("on")
            assert name not in {"src", "srcset", "style", "action", "data"}
            if name in {"href", "xlink:href"}:
                assert value is not None
                assert value.startswith("#")
                self.targets.add(value[1:])
            if name == "id":
                self.ids.append(str(value))
        if tag not in self.VOID:
            self.open.append(tag)

    def handle_endtag(self, tag: str) -> None:
        assert self.open.pop() == tag


def test_the_page_is_well_formed_and_self_contained() -> None:
    report, traced, _ = audit_and_lay_out(town())
    text = page(report, traced, about="everything held", now_ms=LATER)
    outline = Outline(text)
    assert outline.tags.isdisjoint({"script", "link", "img", "iframe", "object", "base", "form"})
    assert outline.targets <= set(outline.ids)
    assert len(outline.ids) == len(set(outline.ids))
    assert "://" not in text
    assert "url(" not in text
    assert "@import" not in text


def test_the_page_states_the_verdict_and_the_exit_code() -> None:
    store = town()
    report, traced, _ = audit_and_lay_out(store)
    text = page(report, traced, about="everything held", now_ms=LATER)
    assert "Misbehaviour is proven" in text
    assert "Exit code 1." in text
    assert report.findings[0].entries[0].hex() in text


def test_every_diagram_has_a_title_a_description_and_an_equivalent_table() -> None:
    report, traced, picture = audit_and_lay_out(town())
    text = page(report, traced, about="all", now_ms=LATER)
    strips = len(picture.strips)
    assert text.count('role="img"') == text.count("<desc") == strips
    for mark in picture.marks:
        if mark.point is not None:
            assert mark.point.id.hex()[:16] in text


def test_the_same_ledger_gives_the_same_page(tmp_path: Path) -> None:
    pages = set()
    for number in range(2):
        store = SqliteStore(tmp_path / f"{number}.db")
        for author in (Person("Tom").device("phone"), Person("Zoë").device("phone")):
            author.offer(3)
            store_chains(store, author.records)
        report = audit(store, LATER)
        pages.add(page(report, trace_store(store, report), about="all", now_ms=LATER))
        store.close()
    assert len(pages) == 1


def test_an_empty_ledger_gets_a_valid_html_report() -> None:
    report, traced, picture = audit_and_lay_out(MemoryStore())
    assert picture.marks == ()
    text = page(report, traced, about="all", now_ms=LATER)
    Outline(text)
    assert "Clean" in text
