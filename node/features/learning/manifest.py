"""Manifest of the learning feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.learning.api import LearningFeature

    return [LearningFeature]


def _web() -> WebUi:
    from passby.node.features.learning import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS)


FEATURE: Final = Manifest(
    package=__package__,
    requires=("items", "sensors"),
    services=_services,
    commands=(CommandRef("learn", "Your node"),),
    phrases="phrases.txt",
    web=_web,
    templates="templates",
)
