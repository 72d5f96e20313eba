"""Manifest of the street map feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import Access, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.street_map.api import StreetMapFeature

    return [StreetMapFeature]


def _web() -> WebUi:
    from passby.node.features.street_map import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS)


FEATURE: Final = Manifest(
    package=__package__,
    services=_services,
    web=_web,
    templates="templates",
    static="static",
    look_access=Access(
        pages=("/tiles/{server}/{z}/{x}/{y}",),
        api_methods=("StreetMapFeature.status", "StreetMapFeature.tile"),
    ),
)
