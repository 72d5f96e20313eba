"""What a file would publish, shown before it does: neighbours keep their copies."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean
from passby.node.cli.render_lots import named, price_of
from passby.node.features.imports.readers import TableLots
from passby.node.features.imports.readers.lot_draft import photo_file
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _

FIRST_SHOWN: Final = 5
"""Rows that are shown of a file: enough to see that a column is the wrong one."""
_TEXT_SHOWN: Final = 70


def lot_line(lot: dict[str, Any]) -> str:
    """Return a lot of a file as neighbours would read it: "Green kite, 3 pc, 7.00 EUR each"."""
    line = f"{named(lot)}, {formatting.amount(lot['amount'], lot['unit'])}, {price_of(lot)}"
    return _("wanted: {what}", what=line) if lot["side"] == "request" else line


def agree_to_file(
    session: Session,
    file: Path,
    table: TableLots | None,
    lots: Sequence[dict[str, Any]],
    unread: Sequence[tuple[int, str]],
) -> None:
    """Return once the person has seen the first lots of a file, and has said yes.

    Raises:
        RefusedError: it does not look like goods, and nobody can be asked or nothing be shown.
    """
    doubt = table.doubt if table else ""
    lines = _first_lines(file, lots, unread)
    if doubt and not (session.can_ask and lines):
        line = session.line(f"import {shlex.quote(str(file))} --dry-run")
        hint = _("See what it would offer: {line}\nIf that is right, use --yes.", line=line)
        raise RefusedError(_held_back(file, doubt), hint)
    if lines:
        read = [_("Read as {understood}.", understood=clean(table.understood))] if table else []
        _confirm([*lines, *read], doubt)


def agree_to_folder(session: Session, folder: Path) -> None:
    """Return once the person has said yes to what the new files of a folder would publish."""
    from passby.node.features.imports.watched_folder import read_rows, stock_files_in
    from passby.node.home.named_places import OwnPlaces

    config, cell_of = session.home.config(), OwnPlaces.of(session.home).cell_of
    lines: list[str] = []
    for file in stock_files_in(str(folder.absolute())) or ():
        try:
            found = read_rows(file, config, formatting.now_ms(), cell_of)
        except UsageError as error:
            session.note(clean(f"{file.name}: {_(error.message)}"))
            continue
        asked = {"source": str(file), "keys": [key for key, _ in found.rows]}
        if session.is_running and session.post("/v1/imports", asked).get("known"):
            continue
        if found.doubt:
            session.note(_held_back(file, found.doubt))
        else:
            lots = [lot | {"photos": found.photos.get(key, ())} for key, lot in found.rows]
            lines += _first_lines(file, lots, [(row.line, row.reason) for row in found.bad])
    if lines:
        _confirm(lines, "")


def _held_back(file: Path, doubt: str) -> str:
    return _("Nothing of {file} is published. {doubt}", file=clean(file.name), doubt=_(doubt))


def _confirm(lines: Sequence[str], doubt: str) -> None:
    click.echo("\n".join([*lines, _(doubt)] if doubt else lines))
    click.confirm(_("Neighbours keep copies of what you publish. Publish it?"), abort=True)


def _first_lines(
    file: Path, every: Sequence[dict[str, Any]], unread: Sequence[tuple[int, str]]
) -> list[str]:
    """Return the first lots of a file with their texts, its photos, and what stays out.

    There is no line if it would publish nothing.
    """
    lots = [lot for lot in every if lot["amount"]]
    if not lots:
        return []
    lines = [_("Your neighbours would see this of {file}:", file=clean(file.name))]
    for lot in lots[:FIRST_SHOWN]:
        lines.append(f"  {lot_line(lot)}")
        if text := " ".join(lot.get("text", "").split()):
            lines.append(f"    {clean(text[:_TEXT_SHOWN])}{'…' * (len(text) > _TEXT_SHOWN)}")
    if len(lots) > FIRST_SHOWN:
        lines.append(_("  ... and {more:,} more.", more=len(lots) - FIRST_SHOWN))
    # Also of rows that are not shown: a table from somebody else may name any photo beside it.
    names = dict.fromkeys(name for lot in lots for name in lot.get("photos", ()))
    if photos := [clean(name) for name in names if photo_file(file, name)]:
        first = ", ".join(photos[:FIRST_SHOWN]) + ", …" * (len(photos) > FIRST_SHOWN)
        lines.append(
            _("With photos from its folder ({count:,}): {names}", count=len(photos), names=first)
        )
    if gone := len(every) - len(lots):
        lines.append(_("Sold out or hidden, and left out: {count:,}", count=gone))
    if unread:
        lines.append(_("Rows that cannot be read, and are left out: {count:,}", count=len(unread)))
    for line, reason in unread[:FIRST_SHOWN]:
        lines.append("  " + _("line {line}: {reason}", line=line, reason=clean(reason)))
    return lines
