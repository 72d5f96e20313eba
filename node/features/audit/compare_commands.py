"""The `ledger compare` command, which compares a ledger with another copy or a connected peer's."""

from __future__ import annotations

from contextlib import ExitStack
from enum import IntEnum
from pathlib import Path
from typing import TYPE_CHECKING, Final, Literal, TypeAlias

import click

from passby.node.cli import formatting
from passby.node.cli.file_arguments import FOLDER, writing
from passby.node.cli.framework import Session, command
from passby.node.features.audit.api import AuditFeature
from passby.node.features.audit.comparison_json import ComparedChain, compared_chain
from passby.node.features.audit.options import LEDGER_PATH, source_option
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from collections.abc import Iterable

    from passby.node.features.audit.ledger_source import LedgerSource
    from passby.node.features.audit.report_types import AuditFinding

_Side: TypeAlias = Literal["ours", "theirs"]
_SideFinding: TypeAlias = tuple[_Side, "AuditFinding"]
_SEQS_SHOWN: Final = 8
"""Maximum number of sequence numbers listed in one note."""


class _CompareExit(IntEnum):
    """Exit codes, which avoid those that all commands use for errors. The highest applies."""

    SAME = 0
    DIFFERENT = 5
    FORKED = 6
    DAMAGED = 7


@command(
    "compare",
    "passby ledger compare other/passby.db",
    "passby ledger compare --peer Anna",
    "passby ledger compare good.ndjson --from suspect.db",
)
@click.argument("other", required=False, type=LEDGER_PATH)
@click.option("--peer", metavar="NAME|ID", help="Compare with this connected peer instead.")
@source_option
@click.option(
    "--proof-dir",
    type=FOLDER,
    default=".",
    metavar="DIR",
    help="Where to write the proofs of forks. The default is the current directory.",
)
@click.option("--quick", is_flag=True, help="Do not audit the files for altered entries.")
def compare_command(
    session: Session,
    *,
    other: Path | None,
    peer: str | None,
    source: Path | None,
    proof_dir: Path,
    quick: bool,
) -> int:
    """Compare the ledger with another copy, chain by chain.

    OTHER is a ledger database, a data directory or an export. Each chain is reported as equal,
    behind, ahead, forked or damaged. This finds truncated and deleted chains, which an audit of one
    copy cannot. Neither copy is changed.

    Exit codes: 0 identical, 5 different, 6 forked, 7 damaged.
    """
    from passby.node.features.audit.ledger_source import open_source

    if (other is None) == (peer is None) or (peer is not None and source is not None):
        raise UsageError(
            "Give either a file to compare with, or --peer without --from.",
            "For example: `passby ledger compare other/passby.db`",
        )
    with ExitStack() as stack:
        sources: dict[_Side, LedgerSource] = {
            "ours": stack.enter_context(open_source(session, source))
        }
        if other is not None:
            sources["theirs"] = stack.enter_context(open_source(session, other))
            chains = _compare_files(sources["ours"], sources["theirs"])
        else:
            chains = session.call(AuditFeature.compare, str(peer))["chains"]
        findings: list[_SideFinding] = []
        for side, ledger in sources.items():
            findings += _add_audit(session, chains, ledger, side, quick=quick)
    proof_files = {
        chain["author"]: str(_write_proof(proof_dir, chain, bytes.fromhex(chain["proof"])))
        for chain in chains
        if chain["proof"] is not None
    }
    code = _exit_code(chains, findings)
    labels = {"ours": str(sources["ours"].path), "theirs": str(other or peer)}
    chains_json = [
        {key: value for key, value in chain.items() if key != "proof"}
        | {"proof_file": proof_files.get(chain["author"])}
        for chain in chains
    ]
    damaged = {side: labels[side] for side, _finding in findings}
    findings_json = [{"side": side, **finding} for side, finding in findings]
    session.out(
        {"exit": int(code), **labels, "chains": chains_json, "findings": findings_json},
        lambda: _lines(chains, damaged, proof_files.values(), code, is_peer=peer is not None),
    )
    return code


def _compare_files(ours: LedgerSource, theirs: LedgerSource) -> list[ComparedChain]:
    from passby.ledger.replica_comparison import compare_replicas
    from passby.node.trust.display_names import held_name

    for source in (ours, theirs):
        if source.kind == "bundle":
            raise UsageError(
                _(
                    "{path} is a proof bundle, which doesn't contain complete chains.",
                    path=source.path,
                ),
                "Compare with a ledger database, a data directory or an export.",
            )
        source.reader.begin_snapshot()
    results = compare_replicas(ours.reader, theirs.reader)
    for source in (ours, theirs):
        source.reader.end_snapshot()
    return [
        compared_chain(
            result, held_name(ours.reader, result.author) or held_name(theirs.reader, result.author)
        )
        for result in results
    ]


def _add_audit(
    session: Session,
    chains: list[ComparedChain],
    source: LedgerSource,
    side: _Side,
    *,
    quick: bool,
) -> list[_SideFinding]:
    """Audit one side, mark its damaged chains in `chains`, and return the findings.

    Two copies can have the same head although an older entry of one was altered.
    """
    from passby.ledger.audit_chain import Severity
    from passby.node.features.audit import findings_text
    from passby.node.features.audit.commands import audit_source, finding_context

    findings = source.findings if quick else audit_source(session, source).findings
    by_author = {chain["author"]: chain for chain in chains}
    for finding in findings:
        chain = by_author.get(finding.author.hex()) if finding.author else None
        if chain is None:
            continue
        if finding.severity is Severity.CORRUPT and chain["relation"] not in ("forked", "damaged"):
            seq = finding.seqs[0] if finding.seqs else None
            chain.update({"relation": "damaged", "damaged": side, "seq": seq, "differs": True})
    context = finding_context(session, source)
    return [
        (side, findings_text.plain_finding(finding, context))
        for finding in findings
        if finding.severity is Severity.CORRUPT
    ]


def _write_proof(directory: Path, chain: ComparedChain, bundle: bytes) -> Path:
    """Verify a fork proof and write it to a file whose name depends on its content."""
    from passby.node.features.audit.proof_bundle import check_bundle
    from passby.node.home.atomic_files import atomic_output

    check_bundle(bundle, formatting.now_ms())
    # A bundle ends with its checksum.
    path = directory / f"fork-{chain['author'][:8]}-{chain['seq']}-{bundle[-4:].hex()}.proof"
    with writing(path):
        directory.mkdir(parents=True, exist_ok=True)
        with atomic_output(path) as file:
            file.write(bundle)
    return path


def _exit_code(chains: list[ComparedChain], findings: list[_SideFinding]) -> _CompareExit:
    if findings or any(chain["relation"] == "damaged" for chain in chains):
        return _CompareExit.DAMAGED
    if any(chain["relation"] == "forked" and not chain["resolved"] for chain in chains):
        return _CompareExit.FORKED
    is_different = any(chain["differs"] for chain in chains)
    return _CompareExit.DIFFERENT if is_different else _CompareExit.SAME


def _lines(
    chains: list[ComparedChain],
    damaged: dict[_Side, str],
    proof_files: Iterable[str],
    code: _CompareExit,
    *,
    is_peer: bool,
) -> list[str]:
    """Return the report. `damaged` has the path of each copy in which the audit found damage."""
    from passby.node.cli.framework import clean
    from passby.node.features.audit.ledger_source import command_on

    copies: dict[_Side, str] = {"ours": _("this copy"), "theirs": _("the other copy")}
    relations = {
        "equal": _("equal"),
        "behind": _("behind"),
        "ahead": _("ahead"),
        "forked": _("forked"),
        "damaged": _("damaged"),
    }
    rows = [
        [
            clean(chain["name"] or "-"),
            formatting.short(chain["author"]),
            str(chain["ours"]),
            str(chain["theirs"]),
            _("partial") if _is_partial(chain) else relations[chain["relation"]],
            "; ".join(_notes(chain, copies)),
        ]
        for chain in chains
    ]
    lines = formatting.table(["name", "author", ">this copy", ">other copy", "result", ""], rows)
    for side, copy in copies.items():
        if side in damaged:
            lines.append(
                _(
                    "To see the damage in {copy}, run: {command}",
                    copy=copy,
                    command=command_on("audit", Path(damaged[side])),
                )
            )
    lines += [
        _(
            "Fork proof written. To verify it, run: {command}",
            command=command_on("audit", Path(path)),
        )
        for path in proof_files
    ]
    differing = sum(chain["differs"] for chain in chains)
    if code == _CompareExit.SAME and is_peer:
        summary = _("All chains end with the same entry. Gaps in the peer's copy are not checked.")
        return [*lines, summary]
    if code == _CompareExit.SAME:
        return [*lines, _("The two copies have the same chains.")]
    return [
        *lines,
        _(
            "Chains that differ: {differing:,} of {total:,}.",
            differing=differing,
            total=len(chains),
        ),
    ]


def _is_partial(chain: ComparedChain) -> bool:
    """Return whether the copies end with the same entry, but one lacks entries before it."""
    return chain["relation"] == "equal" and bool(chain["gap_ours"] or chain["gap_theirs"])


def _length_note(chain: ComparedChain, copies: dict[_Side, str]) -> str:
    shorter, longer = sorted(copies, key=lambda side: chain["ours" if side == "ours" else "theirs"])
    copy, first, last = copies[shorter], chain[shorter] + 1, chain[longer]
    if first == 1:
        return _("{copy} is missing the whole chain", copy=copy)
    if (chain["damaged"], chain["seq"]) == (longer, last):
        # A damaged head does not show that the author wrote the entries up to it.
        return _("{copy} ends at #{seq}", copy=copy, seq=first - 1)
    entries = f"#{first}" if first == last else f"#{first}-{last}"
    return _("{copy} is missing {entries}", copy=copy, entries=entries)


def _notes(chain: ComparedChain, copies: dict[_Side, str]) -> list[str]:
    notes: list[str] = []
    seq, relation = chain["seq"], chain["relation"]
    if relation in ("behind", "ahead"):
        notes.append(_length_note(chain, copies))
    elif relation == "forked":
        notes.append(_("two signed versions of #{seq}", seq=seq))
    elif chain["damaged"] is not None:
        copy = copies[chain["damaged"]]
        notes.append(_("#{seq} in {copy}", seq=seq, copy=copy) if seq else copy)
        if chain["ours"] != chain["theirs"]:
            notes.append(_length_note(chain, copies))
    if chain["resolved"]:
        notes.append(_("already resolved by its author"))
    if not chain["linked"]:
        notes.append(_("no overlap, so a fork cannot be ruled out"))
    for side, copy in copies.items():
        if gap := chain["gap_ours" if side == "ours" else "gap_theirs"]:
            notes.append(_("{copy} has a gap at #{seq}", copy=copy, seq=gap))
        if seqs := chain["payloads_missing_ours" if side == "ours" else "payloads_missing_theirs"]:
            entries = " ".join(f"#{missing}" for missing in seqs[:_SEQS_SHOWN])
            notes.append(
                _("{copy} is missing the payload of {entries}", copy=copy, entries=entries)
            )
    if chain["status_differs"]:
        notes.append(_("the copies disagree on a revocation or proof of misbehaviour"))
    return notes
