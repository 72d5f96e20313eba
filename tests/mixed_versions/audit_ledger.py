"""Audit a ledger with any version of passby: `python audit_ledger.py LEDGER NOW_MS`."""

from __future__ import annotations

import json
import sys
from contextlib import closing
from pathlib import Path
from typing import NamedTuple

from passby.ledger.audit import audit
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.schema import open_reader


class AuditResult(NamedTuple):
    chains: int
    trades: int
    exit_code: int
    findings: list[str]


def audit_ledger(path: Path, now_ms: int) -> AuditResult:
    with closing(open_reader(path)) as connection:
        report = audit(SqliteReader(path, connection), now_ms, signatures=True)
    findings = [f"{finding.severity} {finding.text}" for finding in report.findings]
    return AuditResult(report.chains, report.trades, int(report.exit_code), findings)


if __name__ == "__main__":
    print(json.dumps(audit_ledger(Path(sys.argv[1]), int(sys.argv[2]))))
