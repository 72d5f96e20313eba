"""Manifest of the public offers feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.public_offers.api import PublicOffersFeature

    return [PublicOffersFeature]


def _web() -> WebUi:
    from passby.node.features.public_offers import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS, public_pages=pages.PUBLIC_PAGES)


FEATURE: Final = Manifest(
    package=__package__,
    services=_services,
    web=_web,
    templates="templates",
)
