"""Manifest of the public offers feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.public_offers.api import PublicOffersFeature
    from passby.node.features.public_offers.board_api import BoardFeature

    return [PublicOffersFeature, BoardFeature]


def _web() -> WebUi:
    from passby.node.features.public_offers import board_pages, pages

    paths = [*pages.PATHS, *board_pages.PATHS]
    return WebUi(paths=paths, slots=pages.SLOTS, public_pages=pages.PUBLIC_PAGES)


FEATURE: Final = Manifest(
    package=__package__,
    services=_services,
    commands=(CommandRef("board", "Devices, backup"),),
    web=_web,
    templates="templates",
)
