"""What features know of an offer is shown before anybody asks for it."""

from __future__ import annotations

import click

from passby.node.cli.command import Session, beside

anyway_option = click.option(
    "--anyway", is_flag=True, help="Also if it is recalled, or somebody else offers the same."
)


def tell_known(session: Session, *lots: str | None, anyway: bool) -> None:
    """Show who has signed what of offers, and what speaks against them.

    Raises:
        UsageError: that is grave, nobody can be asked, and `anyway` was not said.
    """
    for tell in beside("asking"):
        for lot in filter(None, lots):
            tell(session, lot, anyway=anyway)
