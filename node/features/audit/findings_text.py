"""Formats the result of an audit as text and as JSON."""

from __future__ import annotations

from typing import Any, Final

from passby.ledger.audit import AllScope, AuditScope, AuthorScope, ItemScope, LotScope, TradeScope
from passby.ledger.audit_chain import Finding, Report
from passby.node.cli.formatting import count
from passby.protocol.i18n import gettext as _

VERDICT: Final = {
    0: "Clean: nothing is altered, oversold or out of order.",
    1: "Misbehaviour is proven; the entries named prove it to anybody.",
    2: "What lies on this disk is not what was written: run passby doctor.",
    3: "Incomplete: not everything needed is held here yet.",
}
"""The one-line verdict of an audit for each exit code."""


def plain(report: Report, scope: AuditScope | None = None) -> dict[str, Any]:
    """Return an audit report as a JSON object. docs/reference/api/ describes the keys."""
    kind, subject = scope_of(scope)
    return {
        "exit": int(report.exit_code),
        "scope": kind,
        "subject": subject.hex() if subject else None,
        "chains": report.chains,
        "entries": report.verified + report.unverified,
        "verified": report.verified,
        "unverified": report.unverified,
        "trusted": report.trusted,
        "on_word": report.on_word,
        "erased": report.erased,
        "unsent": report.unsent,
        "missing": report.missing,
        "named": report.named,
        "trades": report.trades,
        "handovers": report.handovers,
        "secrets": report.secrets,
        "signatures": report.signatures,
        "checkpoints": report.checkpoints,
        "cosigned": report.cosigned,
        "statements": report.statements,
        "seals": report.seals,
        "heals": report.heals,
        "root_words": [
            {
                "author": status.author.hex(),
                "sealed_at": status.sealed_at,
                "healed_at": status.healed_at,
                "kept": status.kept.hex() if status.kept else None,
                "above": status.above,
                "obliged": status.obliged,
            }
            for status in report.root_words
        ],
        "findings": [_plain_finding(finding) for finding in report.findings],
        "unlisted": report.unlisted,
    }


def _plain_finding(finding: Finding) -> dict[str, Any]:
    return {
        "severity": str(finding.severity),
        "text": finding.text,
        "author": finding.author.hex() if finding.author else None,
        "seqs": list(finding.seqs),
        "entries": [entry.hex() for entry in finding.entries],
    }


def scope_of(scope: AuditScope | None) -> tuple[str, bytes | None]:
    """Return what an audit covers: a type such as "trade", and its id or key (None for "all")."""
    match scope:
        case None | AllScope():
            return "all", None
        case AuthorScope(author=author):
            return "author", author
        case LotScope(offer_id=offer_id):
            return "lot", offer_id
        case TradeScope(propose_id=propose_id):
            return "trade", propose_id
        case ItemScope(item_id=item_id):
            return "item", item_id


def counted(report: Report) -> list[str]:
    """Return sentences that summarise an audit's counts, leaving out optional ones that are 0."""
    values = {
        "entries": count(report.verified + report.unverified, "entry", "entries"),
        "chains": count(report.chains, "chain"),
        "trades": count(report.trades, "trade"),
        "signed": count(report.signatures, "signature"),
        "verified": report.verified,
    }
    lines = [_("{entries} in {chains}, {trades}; {verified:,} verified by {signed}.", **values)]
    if report.named:
        reference_count = count(report.named, "entry names", "entries name")
        lines.append(_("{named} what was asked for.", named=reference_count))
    if report.handovers:
        count_text = count(report.handovers, "hand-over")
        lines.append(
            _("{held}, {so:,} with the receiver's secret.", held=count_text, so=report.secrets)
        )
    if report.checkpoints:
        count_text = count(report.checkpoints, "checkpoint")
        lines.append(
            _("{held}, {so:,} cosigned as the policy asks.", held=count_text, so=report.cosigned)
        )
    if report.statements:
        statement_count, revoked_count = (
            count(report.statements, "root statement"),
            count(report.seals, "chain"),
        )
        values = {"said": statement_count, "sealed": revoked_count, "heals": report.heals}
        lines.append(_("{said}: {sealed} sealed, {heals:,} healed.", **values))
    separate_counts = {
        _("trusted through witnesses"): report.trusted,
        _("resting on their author's word alone"): report.on_word,
        _("erased"): report.erased,
        _("whose payload never came"): report.unsent,
        _("missing"): report.missing,
        _("unverified"): report.unverified,
    }
    separate_text = ", ".join(
        f"{number:,} {label}" for label, number in separate_counts.items() if number
    )
    return [*lines, _("Counted apart: {shown}.", shown=separate_text)] if separate_text else lines


def sealed_and_healed(report: Report) -> list[tuple[bytes, str]]:
    """Return (author, description) for each revocation and fork resolution in the report."""
    descriptions: list[tuple[bytes, str]] = []
    for status in report.root_words:
        if status.sealed_at is not None:
            text = f"sealed behind entry {status.sealed_at}"
            if status.above:
                text += (
                    f"; {status.above:,} above it, {status.obliged:,} of them relied on by others"
                )
            descriptions.append((status.author, text))
        if status.healed_at is not None:
            kept_branch = status.kept.hex()[:8] if status.kept else "a branch"
            descriptions.append(
                (status.author, f"healed at entry {status.healed_at}, where {kept_branch} is kept")
            )
    return descriptions
