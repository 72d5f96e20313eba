"""API response types of the saved searches feature."""

from typing import TypedDict

from passby.node.api.listing_types import SavedSearch


class SavedSearches(TypedDict):
    """Your saved searches.

    Attributes:
        wishes: The searches, each with its current matches.
    """

    wishes: list[SavedSearch]


class GarageProduct(TypedDict):
    """A vehicle or appliance that you own.

    Attributes:
        id, name: The product's id and name.
    """

    id: str
    name: str


class Garage(TypedDict):
    """The products for which you want to find compatible parts.

    Attributes:
        things: The products.
    """

    things: list[GarageProduct]
