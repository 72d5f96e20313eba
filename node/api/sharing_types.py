"""API response types for links to shared offers."""

from typing import TypedDict


class SharedOffer(TypedDict):
    """An offer that has a public page.

    Attributes:
        id, name: The offer's id and name.
        link: The URL of the page, or null if the node has no address for public pages.
    """

    id: str
    name: str | None
    link: str | None


class SharedOffers(TypedDict):
    """Your offers that have a public page.

    Attributes:
        offers: The open offers, most recently shared first.
        from_afar: True if the links also work outside your local network.
    """

    offers: list[SharedOffer]
    from_afar: bool


class OfferLink(TypedDict):
    """The link to an offer's public page.

    Attributes:
        id: The offer's permanent id.
        link: The URL of the page, or null if you have removed it.
        from_afar: True if the link also works outside your local network.
    """

    id: str
    link: str | None
    from_afar: bool
