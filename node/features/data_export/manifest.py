"""Manifest of the data export feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence
    from pathlib import Path

    import click

    from passby.node.cli.framework import Session
    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.data_export.api import DataExportFeature

    return [DataExportFeature]


def _trade_subcommands() -> Sequence[click.Command]:
    from passby.node.features.data_export.trade_commands import COMMANDS

    return COMMANDS


def _web() -> WebUi:
    from passby.node.features.data_export._download import pages

    return WebUi(paths=pages.PATHS)


def _export_all(session: Session, target: Path | None) -> None:
    from passby.node.features.data_export.archive import write_everything

    write_everything(session, target)


FEATURE: Final = Manifest(
    package=__package__,
    requires=("audit",),
    services=_services,
    trade_subcommands=_trade_subcommands,
    web=_web,
    templates="templates",
    export_all=_export_all,
)
