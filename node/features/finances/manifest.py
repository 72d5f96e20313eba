"""Manifest of the finances feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.finances.api import FinancesFeature

    return [FinancesFeature]


def _web() -> WebUi:
    from passby.node.features.finances import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS)


FEATURE: Final = Manifest(
    package=__package__,
    services=_services,
    commands=(
        CommandRef("totals", "Words and money"),
        CommandRef("owed", "Words and money", after="totals"),
    ),
    web=_web,
    templates="templates",
)
