"""API response types of the public offer pages."""

from __future__ import annotations

from typing import TypedDict

from passby.node.api.listing_types import LotJson


class PublicOffer(TypedDict):
    """The content of an offer's public page.

    Attributes:
        offer: The offer. Null if it has ended or is not shared, or if `link` is null.
        link: The URL of the page, or null if the node has no address for public pages.
        come: The URL at which a visitor can create a guest account, or null if this node accepts
            guests only by invitation.
    """

    offer: LotJson | None
    link: str | None
    come: str | None
