"""Command-line options that the audit feature's commands share."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import click

from passby.protocol.errors import Exit, UsageError
from passby.protocol.i18n import gettext as _

DATABASE_NAME: Final = "passby.db"
"""The name of the ledger database in a data directory."""

LEDGER_PATH: Final = click.Path(path_type=Path, readable=False)
"""Click type for a ledger file or data directory. `ledger_source` reports why it is unreadable."""

source_option: Final = click.option(
    "--from",
    "source",
    type=LEDGER_PATH,
    metavar="PATH",
    help="Read this database, data directory, export or proof bundle instead of your ledger.",
)


def refuse_overwriting(source: Path, target: Path | None, exit_code: Exit = Exit.USAGE) -> None:
    """Raise `UsageError` if the output file `target` is the ledger at `source`."""
    ledger = source / DATABASE_NAME if source.is_dir() else source
    if target is not None and target.exists() and ledger.exists() and target.samefile(ledger):
        raise UsageError(
            _("Cannot overwrite {path}: it is the ledger being read.", path=target),
            "Choose another name for the output.",
            exit_code,
        )
