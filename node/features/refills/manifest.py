"""Manifest of the refills feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.refills.api import RefillsFeature

    return [RefillsFeature]


def _web() -> WebUi:
    from passby.node.features.refills import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS)


FEATURE: Final = Manifest(
    package=__package__,
    requires=("items", "makers", "sensors"),
    services=_services,
    commands=(CommandRef("refill", "Things and wishes", after="thing"),),
    web=_web,
    templates="templates",
)
