"""Manifest of the imports feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest

if TYPE_CHECKING:
    from collections.abc import Sequence

    import click

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.imports.api import ImportsFeature

    return [ImportsFeature]


def _thing_subcommands() -> Sequence[click.Command]:
    from passby.node.features.imports.item_commands import COMMANDS

    return COMMANDS


FEATURE: Final = Manifest(
    package=__package__,
    requires=("items",),
    services=_services,
    commands=(
        CommandRef("import", "Things and wishes"),
        CommandRef("export", "Things and wishes", after="import"),
        CommandRef("watch", "Things and wishes", after="export"),
        CommandRef("undo", None),
    ),
    thing_subcommands=_thing_subcommands,
)
