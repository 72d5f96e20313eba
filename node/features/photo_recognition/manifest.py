"""Manifest of the photo recognition feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.photo_recognition.api import PhotoRecognitionFeature

    return [PhotoRecognitionFeature]


def _web() -> WebUi:
    from passby.node.features.photo_recognition import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS)


FEATURE: Final = Manifest(
    package=__package__,
    requires=("items",),
    services=_services,
    web=_web,
    templates="templates",
    static="static",
)
