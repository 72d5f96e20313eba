"""A ledger is damaged in 500 seeded ways. The damage is detected, and the node repairs it."""

from __future__ import annotations

from collections import Counter
from contextlib import closing
from pathlib import Path

import pytest
from tests.node.storage.damaged_street import DamagedStreet, damaged_street, shorten_pauses
from tests.node.storage.ledger_damage import content, damage

from passby.ledger.audit import audit
from passby.ledger.audit_chain import Finding, Severity
from passby.ledger.damage_scan import scan_file, scan_ledger
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.replica_comparison import compare_replicas
from passby.node.clock import machine_clock
from passby.node.storage.repair import mend

pytestmark = pytest.mark.slow
CASES = 500
GROUPS = 5


def findings(path: Path) -> list[Finding]:
    with closing(SqliteReader.open(path)) as reader:
        report = audit(reader, machine_clock(), signatures=True)
    return [finding for finding in report.findings if finding.severity is not Severity.NOTED]


def detector(nodes: DamagedStreet, healthy_findings: list[Finding]) -> str | None:
    """Return which check detects the damage to Ben's ledger: "audit", "comparison" or None.

    Also asserts that the audit and the ledger scan agree.
    """
    found = findings(nodes.path)
    with closing(SqliteReader.open(nodes.path)) as ours:
        # The scan is what `doctor` and `health` report.
        problems = scan_ledger(ours, signatures=True)
        is_corrupt = any(finding.severity is Severity.CORRUPT for finding in found)
        assert problems or not is_corrupt, found
        assert found != healthy_findings or not problems, problems
        if found != healthy_findings:
            return "audit"
        with closing(SqliteReader.open(nodes.healthy)) as theirs:
            differs = any(chain.differs for chain in compare_replicas(ours, theirs))
    return "comparison" if differs else None


async def check(nodes: DamagedStreet, seed: int, healthy_findings: list[Finding]) -> str:
    nodes.reset()
    print(seed, damage(nodes.path, seed))
    is_changed = content(nodes.path) != nodes.content
    detected_by = detector(nodes, healthy_findings)
    assert detected_by is not None or not is_changed
    with closing(SqliteReader.open(nodes.path)) as reader:
        needs_rebuild = scan_file(reader)
    if needs_rebuild:
        # This is what the daemon does, as the tests of `doctor --repair` show.
        mend(nodes.path)
    await nodes.ben.start()
    await nodes.ben.join(nodes.ann)
    await nodes.repaired()
    assert nodes.ben.participant.storage.refusal is None
    assert nodes.ben.participant.self_repair.own_refusal is None
    await nodes.ben.stop()
    if detected_by is not None:
        assert findings(nodes.path) == healthy_findings
    return f"{'content' if is_changed else 'other'}, detected by {detected_by}"


@pytest.mark.long
@pytest.mark.parametrize("group", range(GROUPS))
async def test_random_damage_is_detected_and_repaired(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, group: int
) -> None:
    shorten_pauses(monkeypatch)
    async with damaged_street(tmp_path) as nodes:
        healthy_findings = findings(nodes.healthy)
        anns_heads = dict(nodes.ann.participant.chains.heads)
        seeds = range(group * CASES // GROUPS, (group + 1) * CASES // GROUPS)
        outcomes = Counter([await check(nodes, seed, healthy_findings) for seed in seeds])
        print(outcomes)
        assert nodes.ann.participant.chains.heads == anns_heads
        assert not nodes.ann.participant.chains.is_frozen(nodes.ben.author)
    assert outcomes["content, detected by audit"]
    assert outcomes["content, detected by comparison"]


async def check_running(nodes: DamagedStreet, seed: int) -> None:
    nodes.reset()
    await nodes.ben.start()
    await nodes.ben.join(nodes.ann)
    await nodes.repaired()
    print(seed, damage(nodes.path, seed))
    with closing(SqliteReader.open(nodes.path)) as reader:
        needs_rebuild = scan_file(reader)
    if not needs_rebuild:
        nodes.ben.participant.self_repair.scan_now()
        await nodes.repaired()
        assert nodes.ben.participant.storage.refusal is None
    await nodes.ben.stop()


@pytest.mark.long
async def test_damage_under_a_running_node_is_repaired(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shorten_pauses(monkeypatch)
    async with damaged_street(tmp_path) as nodes:
        for seed in range(CASES, CASES + 35):
            await check_running(nodes, seed)


async def test_resetting_the_test_ledger_restores_its_content_even_while_a_reader_is_open(
    tmp_path: Path,
) -> None:
    async with damaged_street(tmp_path) as nodes:
        with closing(SqliteReader.open(nodes.path)):
            nodes.sql("DELETE FROM entries")
            nodes.reset()
            assert content(nodes.path) == nodes.content
