"""The `audit` and `proof` commands, which verify the ledger and export verifiable evidence.

Both read the database directly. They do not need a running node and do not trust its checks.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Final

import click

from passby.node.cli import formatting
from passby.node.cli.file_arguments import FILE, writing
from passby.node.cli.framework import Session, clean, command
from passby.node.features.audit import proof_command as proof
from passby.node.features.audit.proof_command import proof_command
from passby.protocol.errors import DamagedError, Exit, LocalError, RefusedError, UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_folding import folded

if TYPE_CHECKING:
    from passby.ledger.audit import AuditScope, Replayed
    from passby.ledger.audit_chain import Report
    from passby.ledger.reader_sqlite import SqliteReader
    from passby.ledger.witness_policy import Policy
    from passby.node.features.audit.diagram_selection import DiagramSelection
    from passby.protocol.entry import Record

AUDIT_SHARE_MIN: Final = 100_000
"""Minimum number of ledger entries per worker process in a parallel audit.

A worker reads this many in about a second, and takes half a second to start.
"""

__all__ = ["audit_command", "proof_command"]


@command(
    "audit",
    "passby audit",
    "passby audit --trade 5c77aa01",
    "passby audit --author Anna --signatures --json",
    "passby audit --html audit.html",
    "passby audit --bundle trade.proof",
)
@click.option("--author", metavar="NAME|KEY", help="Only this person's chain.")
@click.option("--lot", metavar="LOT", help="Only the chain that holds this offer.")
@click.option(
    "--trade", metavar="TRADE", help="Only this trade, and the chains of all who wrote in it."
)
@click.option(
    "--item", metavar="ITEM", help="Only the entries that name this item, and their chains."
)
@click.option(
    "--all", "everything", is_flag=True, help="All that your node holds, as without options."
)
@click.option(
    "--bundle",
    type=FILE,
    metavar="FILE",
    help="Only this file, which `passby proof` wrote. You need no home for it.",
)
@click.option(
    "--policy",
    "policy_file",
    type=FILE,
    metavar="FILE",
    help="Whose cosignatures you trust for deleted history; without it, those in policy.txt.",
)
@click.option(
    "--signatures",
    is_flag=True,
    help="Check the signature of every entry, not only of the last one.",
)
@click.option(
    "--html",
    "page",
    type=FILE,
    metavar="FILE",
    help="Also write a page for your browser, with a drawing of the chains.",
)
@click.option("--force", is_flag=True, help="Replace the page if there is one.")
@click.option("--quiet", is_flag=True, help="Print nothing; see the exit code.")
def audit_command(
    session: Session,
    *,
    author: str | None,
    lot: str | None,
    trade: str | None,
    item: str | None,
    everything: bool,
    bundle: Path | None,
    policy_file: Path | None,
    signatures: bool,
    page: Path | None,
    force: bool,
    quiet: bool,
) -> int:
    """Check that nobody has changed the ledger or sold anything twice.

    Exit codes: 0 all is right; 1 somebody broke the rules, which is proven; 2 the files on this
    computer are damaged; 3 something is missing; 64 wrong use; 74 a file cannot be read or
    written; 78 there is no home, or the policy cannot be read.
    """
    options = {"author": author, "lot": lot, "trade": trade, "item": item}
    selectors = [(kind, text) for kind, text in options.items() if text is not None]
    if len(selectors) + (bundle is not None) + everything > 1:
        raise click.UsageError(
            "Use only one of --author, --lot, --trade, --item, --bundle and --all."
        )
    if quiet and session.as_json:
        raise click.UsageError("Use --quiet or --json, not both.")
    if page is not None and page.exists() and not force:
        # Fail before the audit, which can take minutes.
        raise click.UsageError(
            _("{page} exists already. Choose another name, or add --force.", page=page)
        )
    if bundle is not None:
        return _audit_bundle(session, bundle, page, quiet=quiet)
    path = session.database()
    from passby.ledger.audit import audit
    from passby.ledger.reader_sqlite import SqliteReader
    from passby.ledger.schema import open_reader
    from passby.node.features.audit import findings_text
    from passby.node.home.rollback_guard import own_loss

    now_ms = formatting.now_ms()
    policy = _load_policy(
        policy_file or session.home.policy_path, must_exist=policy_file is not None
    )
    try:
        connection = open_reader(path)
    except DamagedError as error:
        raise _corruption_error(error) from error
    try:
        reader = SqliteReader(path, connection)
        loss = own_loss(session.home, reader)
        total = None if selectors else _count_entries(reader)
        show_progress = sys.stderr.isatty() and not session.as_json and not quiet
        # Read from one snapshot, because a running node may keep writing.
        with _snapshot(reader, total or 0, signatures=signatures) as replayed:
            scope = find_scope(session, reader, *selectors[0]) if selectors else None
            with _progress_bar(total, is_watched=show_progress) as progress:
                report = audit(
                    reader,
                    now_ms,
                    scope,
                    signatures=signatures,
                    policy=policy,
                    progress=progress,
                    replayed=replayed,
                )
        if loss is not None and (scope is None or loss.author in report.authors):
            report.add(loss)
        selection = None
        if page is not None:
            from passby.node.features.audit.diagram_selection import trace_store

            selection = trace_store(reader, report, lambda author: _pruned_ranges(reader, author))
    except DamagedError as error:
        raise _corruption_error(error) from error
    finally:
        connection.close()
    if not quiet:
        session.out(findings_text.plain(report, scope), lambda: _report_lines(report))
    if page is not None and selection is not None:
        kind, subject = findings_text.scope_of(scope)
        description = _("everything held") if subject is None else f"{kind} {subject.hex()[:8]}"
        _write_page(page, report, selection, description, now_ms)
    return report.exit_code


@contextmanager
def _snapshot(reader: SqliteReader, entry_count: int, *, signatures: bool) -> Iterator[Replayed]:
    """Pin the reader to a database snapshot, and replay a large ledger in worker processes.

    Yields a function that returns the replay result for an author, or None if there is none.
    """
    process_count = min(os.cpu_count() or 1, entry_count // AUDIT_SHARE_MIN)
    if process_count < 2:
        reader.begin_snapshot()
        yield lambda _: None
        return
    from passby.node.features.audit.parallel_replay import audit_processes

    with audit_processes(reader.path, process_count) as processes:
        yield processes.replay(reader, signatures=signatures)


def _load_policy(path: Path, *, must_exist: bool) -> Policy | None:
    from passby.ledger.witness_policy import parse_policy
    from passby.node.trust.witness_policy_file import read_policy

    try:
        return parse_policy(read_policy(path))
    except FileNotFoundError:
        if not must_exist:
            return None
        raise LocalError(
            _("There is no file {path}.", path=path),
            "Check the name of the policy file.",
            Exit.IO,
        ) from None


def _pruned_ranges(reader: SqliteReader, author: bytes) -> list[tuple[int, int]]:
    from passby.ledger.merkle import BLOCK

    try:
        return [(last - BLOCK + 1, last) for last in sorted(reader.pruned(author).blocks)]
    except DamagedError:
        # The audit has already reported the corruption.
        return []


def _audit_bundle(session: Session, path: Path, page: Path | None, *, quiet: bool) -> int:
    from passby.node.features.audit import findings_text

    checked = proof.read_bundle(path)
    report = checked.report
    if not quiet:
        session.out(
            findings_text.plain(report) | {"scope": "bundle"} | proof.plain(checked),
            lambda: [*proof.lines(checked), *_report_lines(report)],
        )
    if page is not None:
        from passby.node.features.audit.diagram_selection import trace_bundle

        bundle = checked.bundle
        description = _(
            "a bundle about {name} {subject}",
            name=bundle.about.name.lower(),
            subject=bundle.subject.hex()[:8],
        )
        selection = trace_bundle(bundle, report)
        _write_page(page, report, selection, description, formatting.now_ms(), bundle=True)
    return report.exit_code


def _corruption_error(error: DamagedError) -> LocalError:
    """Convert a database corruption error to exit code 2, which means "corrupt" in an audit."""
    return LocalError(error.message, error.hint, Exit.USAGE)


def _count_entries(reader: SqliteReader) -> int | None:
    """Return the number of entries in the ledger, or None if corruption prevents counting."""
    try:
        return reader.counts().entries
    except DamagedError:
        return None


def _write_page(
    path: Path,
    report: Report,
    selection: DiagramSelection,
    about: str,
    now_ms: int,
    *,
    bundle: bool = False,
) -> None:
    from passby.node.features.audit.html_report import page

    html = page(report, selection, about=about, now_ms=now_ms, bundle=bundle)
    with writing(path):
        path.write_text(html, encoding="utf-8")


@contextmanager
def _progress_bar(total: int | None, *, is_watched: bool) -> Iterator[Callable[[int], None]]:
    """Show a progress bar if `is_watched`, and yield a callback that advances it by a count."""
    if not is_watched:
        yield lambda _: None
        return
    from rich.console import Console
    from rich.progress import BarColumn, MofNCompleteColumn, Progress, TimeRemainingColumn

    columns = ("[progress.description]{task.description}", BarColumn(), MofNCompleteColumn())
    console = Console(stderr=True)
    with Progress(*columns, TimeRemainingColumn(), console=console, transient=True) as bar:
        task = bar.add_task("audit", total=total)
        yield lambda entries: bar.advance(task, entries)


# --- text output ---------------------------------------------------------------------------


def _report_lines(report: Report) -> list[str]:
    from passby.node.features.audit import findings_text

    lines = [
        f"{_(finding.severity.value)}: {clean(finding.text)}"
        + (
            _(", by {author}", author=formatting.short(finding.author.hex()))
            if finding.author
            else ""
        )
        + "".join(f" #{seq}" for seq in finding.seqs)
        + "".join(f" {formatting.short(entry.hex())}" for entry in finding.entries)
        for finding in report.findings
    ]
    lines += [
        f"{formatting.short(author.hex())}: {text}."
        for author, text in findings_text.sealed_and_healed(report)
    ]
    if report.unlisted:
        lines.append(_("... and {unlisted:,} more.", unlisted=report.unlisted))
    return [*lines, *findings_text.counted(report), _(findings_text.VERDICT[report.exit_code])]


# --- resolving the audit scope (a chain, offer, trade or item) from an id or name ----------


def find_scope(session: Session, reader: SqliteReader, kind: str, text: str) -> AuditScope:
    """Resolve a typed id or name to the author, listing, trade or item that an audit covers.

    `kind` is "author", "lot" (a listing), "trade" or "item".

    Raises:
        LocalError: `text` is unknown, ambiguous or of the wrong kind (exit code 64).
    """
    from passby.ledger import audit
    from passby.protocol.entry_types import TRADE_TYPES, EntryType

    try:
        if kind == "author":
            return audit.AuthorScope(_resolve_author(reader, text))
        prefix = session.identity(text)
        record = reader.find(prefix)
        if kind == "item":
            return audit.ItemScope(_item_id(prefix, record))
        if record is None:
            raise RefusedError(_("Your node holds no entry {text}.", text=text), "Check the id.")
        entry = record.entry
        if kind == "lot":
            if entry.body.type != EntryType.OFFER:
                raise RefusedError(
                    _("{text} is no offer.", text=text), "`passby book` shows the ids of offers."
                )
            return audit.LotScope(entry.id)
        if entry.body.type not in TRADE_TYPES:
            raise RefusedError(
                _("{text} is no trade.", text=text), "`passby trade list --all` shows their ids."
            )
        is_propose = entry.body.type == EntryType.PROPOSE
        return audit.TradeScope(entry.id if is_propose else entry.body.refs[0])
    except (UsageError, RefusedError) as error:
        raise LocalError(error.message, error.hint, Exit.AUDIT_USAGE) from error


def _item_id(prefix: str, record: Record | None) -> bytes:
    if record is not None:
        return record.entry.id
    # The ledger may have entries that reference an item without having the item's own entry.
    if len(prefix) != 64:  # a full id in hex
        raise RefusedError(
            _("Your node holds no entry {prefix}.", prefix=prefix),
            "Give the whole id of the item.",
        )
    return bytes.fromhex(prefix)


def _resolve_author(reader: SqliteReader, text: str) -> bytes:
    """Return the author whose key starts with `text` in hex, or whose display name is `text`."""
    from passby.node.trust.display_names import held_name

    authors = [author for author, _ in reader.heads()]
    prefix = text.strip().lower().rstrip("…")
    keys = [
        key
        for key in authors
        if len(prefix) >= formatting.PREFIX_MIN and key.hex().startswith(prefix)
    ]
    if not keys:
        folded_name = folded(text.strip())
        keys = [key for key in authors if folded(held_name(reader, key) or "") == folded_name]
    if len(keys) == 1:
        return keys[0]
    if keys:
        candidates = ", ".join(formatting.short(key.hex()) for key in keys[:8])
        raise RefusedError(
            _("{number} chains answer to {text}.", number=len(keys), text=text),
            _("Give the key: {several}.", several=candidates),
        )
    raise RefusedError(
        _("No chain answers to {text}.", text=text), "`passby ledger heads` lists them."
    )
