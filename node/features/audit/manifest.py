"""Manifest of the audit feature."""

from __future__ import annotations

from typing import Final

from passby.node.manifest import CommandRef, Manifest

FEATURE: Final = Manifest(
    package=__package__,
    commands=(
        CommandRef("audit", "Trust and ledger"),
        CommandRef("proof", "Trust and ledger", after="audit"),
        CommandRef("witness", "Trust and ledger", after="reputation", module="ledger_commands"),
        CommandRef("policy", "Trust and ledger", after="witness", module="ledger_commands"),
        CommandRef("ledger", "Trust and ledger", after="policy", module="ledger_commands"),
        CommandRef("erase", "Trust and ledger", after="ledger", module="ledger_commands"),
    ),
    templates="templates",
)
