"""API response types of the public offer pages."""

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


class BoardOffer(TypedDict):
    """One of your offers that public boards may show.

    Attributes:
        id, name: The offer's permanent id and its name.
    """

    id: str
    name: str | None


class OwnBoardOffers(TypedDict):
    """Your consent to public boards.

    Attributes:
        offers: Your open offers that boards may show.
        boards: The URLs of your own board and of those that connected peers have reported. Peers
            are asked only once you have added an offer.
    """

    offers: list[BoardOffer]
    boards: list[str]


class BoardPage(TypedDict):
    """A page of this node's public board.

    Attributes:
        url: The board's URL, or null if it is off or has no HTTPS address.
        offers: The offers on this page. Visitors see only some of their fields.
        more: True if there is another page.
    """

    url: str | None
    offers: list[LotJson]
    more: bool
