"""Web pages for the community link: its settings and poster, a welcome, and leaving."""

from __future__ import annotations

from typing import Final

from markupsafe import Markup
from starlette.responses import Response

from passby.node.api.people import community_note
from passby.node.features.community_node.link_api import CommunityLinkFeature
from passby.node.features.community_node.membership_api import MembershipFeature
from passby.node.home.guest_address import usable_guests_origin
from passby.node.web import qr_code
from passby.node.web.request_context import Path, RequestContext, Slots

_SOURCE_CHARS_MAX: Final = 80
"""Maximum length of the poster's note on where to get passby, so that the poster fits one page."""


async def _show(context: RequestContext) -> Response:
    feature = context.node.feature(CommunityLinkFeature)
    community = await feature.show(check=context.query.get("check") == "yes")
    return await context.page(
        "community_link",
        here="/street/link",
        community=community,
        code=community["link"] and qr_code.drawn(community["link"]),
        addresses=" ".join(context.node.settings.public_addresses),
    )


async def _open(context: RequestContext) -> Response:
    addresses = context.form.get("addresses", "").replace(",", " ").split()
    await context.call(context.node.feature(CommunityLinkFeature).open, addresses=addresses)
    return context.redirect("/street/link")


async def _poster(context: RequestContext) -> Response:
    community = await context.node.feature(CommunityLinkFeature).show()
    if community["link"] is None:
        return context.redirect("/street/link")
    config = context.node.config()
    origin = usable_guests_origin(context.node.home, config) if config.guests_open else None
    signup_url = origin and f"{origin}/{'board' if config.guests_board else 'come'}"
    # `passby join` finds the community link in the fragment, which browsers never send.
    scanned = f"{signup_url}#{community['link']}" if signup_url else community["link"]
    source = context.query.get("source", "").strip()[:_SOURCE_CHARS_MAX]
    return await context.page(
        "community_poster",
        community=community,
        code=qr_code.drawn(scanned),
        signup_url=signup_url,
        source=source,
        source_max=_SOURCE_CHARS_MAX,
    )


async def _leave(context: RequestContext) -> Response:
    feature = context.node.feature(MembershipFeature)
    await context.call(feature.leave, peer_id=context.form.get("peer_id", ""))
    return context.redirect("/street")


async def _welcome_slot(context: RequestContext) -> Markup:
    link = context.node.feature(MembershipFeature).just_joined()
    if link is None or context.is_guest:
        return Markup()
    note = community_note(link, context.node.participant.location_privacy.topic)
    return context.piece("community_welcome", name=link.name, note=note)


PATHS: Final[list[Path]] = [
    ("GET", "/street/link", _show),
    ("POST", "/street/link", _open),
    ("GET", "/street/poster", _poster),
    ("POST", "/street/leave", _leave),
]
SLOTS: Final[Slots] = {"home_top": _welcome_slot}
