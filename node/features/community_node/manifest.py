"""Manifest of the community node feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import Access, CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.community_node.api import CommunityNodeFeature, OfferReportsFeature

    return [CommunityNodeFeature, OfferReportsFeature]


def _web() -> WebUi:
    from passby.node.features.community_node import pages

    return WebUi(paths=pages.PATHS, slots=pages.SLOTS)


FEATURE: Final = Manifest(
    package=__package__,
    requires=("autostart", "mailbox"),
    services=_services,
    commands=(
        CommandRef("street", "Devices, backup"),
        CommandRef("report", "Words and money"),
    ),
    web=_web,
    templates="templates",
    look_access=Access(api_methods=("OfferReportsFeature.show",)),
)
