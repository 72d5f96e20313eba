"""Manifest of the makers feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    import click

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.makers.api import MakersFeature

    return [MakersFeature]


def _thing_subcommands() -> Sequence[click.Command]:
    from passby.node.features.makers.owner_notice_commands import COMMANDS

    return COMMANDS


def _web() -> WebUi:
    from passby.node.features.makers import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS)


FEATURE: Final = Manifest(
    package=__package__,
    requires=("items",),
    services=_services,
    commands=(CommandRef("maker", "Things and wishes"),),
    thing_subcommands=_thing_subcommands,
    web=_web,
    templates="templates",
)
