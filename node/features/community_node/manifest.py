"""Manifest of the community node feature."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from passby.node.manifest import Access, CommandRef, Manifest, WebUi

if TYPE_CHECKING:
    from collections.abc import Sequence

    from passby.node.feature import NodeFeature


def _services() -> Sequence[type[NodeFeature]]:
    from passby.node.features.community_node._partner_api import PartnersFeature
    from passby.node.features.community_node.api import CommunityNodeFeature, OfferReportsFeature
    from passby.node.features.community_node.link_api import CommunityLinkFeature
    from passby.node.features.community_node.membership_api import MembershipFeature

    return [
        CommunityNodeFeature,
        OfferReportsFeature,
        CommunityLinkFeature,
        MembershipFeature,
        PartnersFeature,
    ]


def _web() -> WebUi:
    from passby.node.features.community_node import link_pages, pages

    # The link's paths come first, because `/street/{step}` would match them.
    return WebUi(paths=[*link_pages.PATHS, *pages.PATHS], slots=link_pages.SLOTS | pages.SLOTS)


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
