"""Manifest of the push feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import Access, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.push.api import PushFeature

    return [PushFeature]


def _web() -> WebUi:
    from passby.node.features.push import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS)


FEATURE: Final = Manifest(
    package=__package__,
    services=_services,
    web=_web,
    templates="templates",
    static="static",
    door_access=Access(
        pages=("/told",),
        forms=("/told", "/told/no-more"),
        api_methods=("PushFeature.show", "PushFeature.tell"),
    ),
)
