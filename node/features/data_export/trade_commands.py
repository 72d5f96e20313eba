"""The `trade receipt` command, which writes a printable receipt for a trade."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import click

from passby.node.api import market_endpoints
from passby.node.cli import formatting
from passby.node.cli.file_arguments import FILE, writing
from passby.node.cli.framework import Command, Session, command
from passby.node.cli.resolve_names import which
from passby.protocol.i18n import gettext as _


@command("receipt", "passby trade receipt 5c77aa01 --html receipt.html")
@click.argument("trade", nargs=-1)
@click.option(
    "--html",
    "path",
    required=True,
    type=FILE,
    metavar="FILE",
    help="HTML file to write. You can print it from a browser.",
)
def trade_receipt(session: Session, *, trade: tuple[str, ...], path: Path) -> None:
    """Create a printable receipt.

    It shows what was agreed, handed over and paid, along with the signed entries.
    """
    write_receipt(session, which(session, "trade", trade), path)


def write_receipt(session: Session, trade: str, path: Path) -> None:
    """Write the receipt of the trade with this id or id prefix to an HTML file at `path`."""
    from passby.node.features.data_export.trade_receipt import receipt

    trade_json = market_endpoints.get_trade(session, session.identity(trade))
    html = receipt(trade_json, formatting.now_ms())
    with writing(path):
        path.write_text(html, encoding="utf-8")
    result = {"id": trade_json["id"], "state": trade_json["state"], "file": str(path)}
    note = (
        ""
        if trade_json["fulfilled"]
        else _(" The trade isn't complete, so this isn't a receipt yet.")
    )
    session.out(result, lambda: [_("Saved to {path}.{note}", path=path, note=note)])


COMMANDS: Final[tuple[Command, ...]] = (trade_receipt,)
