"""Preview and confirmation prompt shown before the listings in a file are published.

Publishing cannot be fully undone, because peers keep their copies of the listings.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import click

from passby.node.cli import formatting
from passby.node.cli.framework import Session, clean
from passby.node.cli.render_lots import named, price_of
from passby.node.features.imports.api import ImportsFeature
from passby.node.features.imports.readers import TableLots
from passby.node.features.imports.readers.photo_paths import photo_file
from passby.node.home.shell_quoting import shell_path
from passby.node.parsing.typed_text import escape_undecodable
from passby.protocol.errors import RefusedError, UsageError
from passby.protocol.i18n import gettext as _

FIRST_SHOWN: Final = 5
"""Number of rows to show in a file's preview. Enough to notice a wrongly mapped column."""
_TEXT_SHOWN: Final = 70


def lot_line(lot: dict[str, Any]) -> str:
    """Format an imported listing as neighbours would see it: "Green kite, 3 pc, 7.00 EUR each"."""
    line = f"{named(lot)}, {formatting.amount(lot['amount'], lot['unit'])}, {price_of(lot)}"
    return _("wanted: {what}", what=line) if lot["side"] == "request" else line


def confirm_file(
    session: Session,
    file: Path,
    table: TableLots | None,
    lots: Sequence[dict[str, Any]],
    unread: Sequence[tuple[int, str]],
) -> None:
    """Preview the first listings of a file and ask the user to confirm publishing them.

    Does not prompt if the file would publish nothing. `unread` holds the line number and error
    message of each row that could not be parsed.

    Raises:
        RefusedError: the file does not look like a list of goods, and either the session is not
            interactive or there is nothing to preview.
        click.Abort: the user declined.
    """
    doubt = table.doubt if table else ""
    lines = _preview_lines(file, lots, unread)
    if doubt and not (session.can_ask and lines):
        line = session.line(f"listing import {shell_path(file)} --dry-run")
        hint = _("To preview the listings: {line}\nIf they look right, use --yes.", line=line)
        raise RefusedError(_withheld_message(file, doubt), hint)
    if lines:
        interpretation = (
            [_("Interpreted as: {understood}.", understood=clean(table.understood))]
            if table
            else []
        )
        warnings = [clean(table.warning)] if table and table.warning else []
        _confirm([*lines, *interpretation, *warnings], doubt)


def confirm_folder(session: Session, folder: Path) -> None:
    """Preview the listings in a folder's new stock files and ask the user to confirm them.

    Files that were imported before are skipped, if the node is running and can be asked. Files that
    cannot be read or do not look like lists of goods are only reported. Does not prompt if there is
    nothing to preview.

    Raises:
        click.Abort: the user declined.
    """
    from passby.node.features.imports.watched_folder import read_rows, stock_files_in
    from passby.node.home.named_places import OwnPlaces

    config, cell_of = session.home.config(), OwnPlaces.of(session.home).cell_of
    lines: list[str] = []
    for file in stock_files_in(str(folder.absolute())) or ():
        try:
            parsed = read_rows(file, config, formatting.now_ms(), cell_of)
        except UsageError as error:
            session.note(clean(f"{file.name}: {_(error.message)}"))
            continue
        source, keys = escape_undecodable(str(file)), [key for key, _ in parsed.rows]
        if session.is_running and session.call(ImportsFeature.begin, source, keys).get("known"):
            continue
        if parsed.doubt:
            session.note(_withheld_message(file, parsed.doubt))
        else:
            lots = [lot | {"photos": parsed.photos.get(key, ())} for key, lot in parsed.rows]
            lines += _preview_lines(file, lots, [(row.line, row.reason) for row in parsed.bad])
    if lines:
        _confirm(lines, "")


def _withheld_message(file: Path, doubt: str) -> str:
    return _("Nothing from {file} was published. {doubt}", file=clean(file.name), doubt=_(doubt))


def _confirm(lines: Sequence[str], doubt: str) -> None:
    click.echo("\n".join([*lines, _(doubt)] if doubt else lines))
    click.confirm(
        _("Neighbours keep copies of what you publish. Publish these listings?"), abort=True
    )


def _preview_lines(
    file: Path, all_lots: Sequence[dict[str, Any]], unread: Sequence[tuple[int, str]]
) -> list[str]:
    """Return the preview lines for a file: its first listings, its photos and skipped rows.

    Returns an empty list if the file would publish nothing.
    """
    lots = [lot for lot in all_lots if lot["amount"]]
    if not lots:
        return []
    lines = [_("Your neighbours would see these listings from {file}:", file=clean(file.name))]
    for lot in lots[:FIRST_SHOWN]:
        lines.append(f"  {lot_line(lot)}")
        if text := " ".join(lot.get("text", "").split()):
            lines.append(f"    {clean(text[:_TEXT_SHOWN])}{'…' * (len(text) > _TEXT_SHOWN)}")
    if len(lots) > FIRST_SHOWN:
        lines.append(_("  ... and {more:,} more.", more=len(lots) - FIRST_SHOWN))
    # Include the photos of rows beyond the preview, because a table from someone else can name any
    # photo in its folder.
    names = dict.fromkeys(name for lot in lots for name in lot.get("photos", ()))
    if photos := [clean(name) for name in names if photo_file(file, name)]:
        first_names = ", ".join(photos[:FIRST_SHOWN]) + ", …" * (len(photos) > FIRST_SHOWN)
        lines.append(
            _(
                "Photos included from the same folder ({count:,}): {names}",
                count=len(photos),
                names=first_names,
            )
        )
    if gone_count := len(all_lots) - len(lots):
        lines.append(_("Skipped as sold out or hidden: {count:,}", count=gone_count))
    if unread:
        lines.append(_("Unreadable rows skipped: {count:,}", count=len(unread)))
    for line, reason in unread[:FIRST_SHOWN]:
        lines.append("  " + _("line {line}: {reason}", line=line, reason=clean(reason)))
    return lines
