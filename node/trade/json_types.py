"""The parts of a trade's JSON form that are built or read below the API layer."""

from typing import TypedDict

from passby.node.parsing.listing_types import WindowJson


class SeenTerms(TypedDict, total=False):
    """One element of `seen` as a client builds it. `DisplayedTerms` documents the fields."""

    lot: str
    name: str | None
    text: str | None
    amount: int
    unit: str
    total_minor: int
    currency: str
    window: WindowJson | None
    lent_s: int | None
    cell: str
    carry_to: str | None
    until_ms: int | None
    state: str
    deposit_minor: int | None


class ReceivedGoods(TypedDict):
    """Goods that you received within the last week, which you may add to your inventory.

    Attributes:
        name: The name of the goods.
        thing: The id of the inventory item, or null if you have not added one.
        command: The `passby` command that adds or shows the item.
    """

    name: str
    thing: str | None
    command: str


class PendingRating(TypedDict):
    """Your rating of a trade, which your node publishes once the trade is settled.

    Attributes:
        stars, text: The number of stars, from 1 to 5, and your comment.
    """

    stars: int
    text: str | None


class ProvenViolation(TypedDict):
    """A protocol rule that a party is proven to have broken.

    Attributes:
        author: The party's key.
        false_from: The sequence number of the first invalid entry in the party's chain.
        rule: The rule that was broken.
    """

    author: str
    false_from: int
    rule: str
