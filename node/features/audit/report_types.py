"""The JSON types of an audit report, as `passby audit --json` prints it."""

from typing import NotRequired, TypedDict


class AuditFinding(TypedDict):
    """A problem or remark in an audit report.

    Attributes:
        severity: `misbehaviour proven`, `local data corrupt`, `incomplete` or `worth knowing`.
        text, remedy: A description, and the suggested action if there is one.
        author, author_name: The key and name of the chain's author, if it concerns one chain.
        seqs, entries: The sequence numbers and ids of the affected entries, where known.
    """

    severity: str
    text: str
    author: str | None
    author_name: str | None
    remedy: str | None
    seqs: list[int]
    entries: list[str]


class DeviceStatus(TypedDict):
    """A device that was revoked, or whose fork was resolved."""

    author: str
    sealed_at: int | None
    healed_at: int | None
    kept: str | None
    above: int
    obliged: int


class AuditReport(TypedDict):
    """The result of an audit. `docs/reference/api/command-output.md` describes all the counts.

    Attributes:
        exit: 0 if the ledger is clean, 1 if misbehaviour is proven, 2 if data is damaged, and 3 if
            data is missing.
        scope, subject: What was audited, such as `all` or `trade`, and its id.
        findings, unlisted: The problems and remarks, and the number of further ones left out.
        trade_affected: Present if an audit of one trade found damage. True if it affects the trade,
            or null if that is unknown.
    """

    exit: int
    scope: str
    subject: str | None
    chains: int
    entries: int
    verified: int
    unverified: int
    trusted: int
    on_word: int
    erased: int
    unsent: int
    missing: int
    named: int
    trades: int
    handovers: int
    secrets: int
    signatures: int
    checkpoints: int
    cosigned: int
    statements: int
    seals: int
    heals: int
    root_words: list[DeviceStatus]
    findings: list[AuditFinding]
    unlisted: int
    trade_affected: NotRequired[bool | None]
