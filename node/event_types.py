"""The events in the node's event stream. The field `kind` tells them apart."""

from typing import Literal, TypedDict


class ListedEvent(TypedDict):
    """Your node learned of a newly published offer or request.

    Attributes:
        kind: The type of event.
        lot: The listing's id.
        author: The key of the device that published the listing.
        category: The listing's category, such as `car`.
    """

    kind: Literal["offer", "request"]
    lot: str
    author: str
    category: str


class StockEvent(TypedDict):
    """The available amount of a listing changed.

    Attributes:
        kind: The type of event.
        lot: The listing's id, or null if many listings changed at once.
        remaining: The amount now available. It is 0 if the listing is paused or no longer open.
    """

    kind: Literal["lot"]
    lot: str | None
    remaining: int


class SearchMatchEvent(TypedDict):
    """A new listing matches one of your saved searches.

    Attributes:
        kind: The type of event.
        wish, lot: The ids of the saved search and the listing.
        amount: The quantity that the listing can supply.
        total_minor: The price of that quantity in minor units, such as cents.
    """

    kind: Literal["wish"]
    wish: str
    lot: str
    amount: int
    total_minor: int


class AutoProposalEvent(TypedDict):
    """An offer matched a saved search, and one of your automation rules proposed to buy it.

    Attributes:
        kind: The type of event.
        wish, trade: The ids of the saved search and the new trade.
    """

    kind: Literal["taken"]
    wish: str
    trade: str


class RouteMatchEvent(TypedDict):
    """A new listing is located along one of your planned journeys.

    Attributes:
        kind: The type of event.
        ride, lot: The ids of the journey and the listing.
        detour_s: The extra travel time of a detour to the listing.
        passing_ms: When you are expected to pass the listing.
    """

    kind: Literal["stop"]
    ride: str
    lot: str
    detour_s: int
    passing_ms: int


class TradeStepEvent(TypedDict):
    """Someone acted on a trade, for example by accepting it, handing over the goods or rating it.

    Attributes:
        kind: The type of event.
        trade: The trade's id.
        step: The type of the ledger entry that records the step, such as `propose` or `handover`.
        author, at_ms: The key of the party who signed the entry, and the entry's time.
    """

    kind: Literal["trade"]
    trade: str
    step: str
    author: str
    at_ms: int


class TradeEndedEvent(TypedDict):
    """A trade ended before any goods were handed over, and you were not the one who ended it.

    Attributes:
        kind: The type of event.
        trade, lot: The ids of the trade and the listing.
        author: The other party's key.
        why: `declined`, `unanswered`, `withdrawn`, `called-off`, or `gone` if the listing became
            unavailable before the seller responded.
        text: A sentence that explains the outcome to the user.
    """

    kind: Literal["ended"]
    trade: str
    lot: str
    author: str
    why: str
    text: str


class TradeWarningEvent(TypedDict):
    """The other party in one of your open trades is proven to have cheated.

    Attributes:
        kind: The type of event.
        trade, author: The trade's id and the other party's key.
        false_from: The sequence number of the first invalid entry in the other party's chain.
        rule: The protocol rule that the party broke.
    """

    kind: Literal["warning"]
    trade: str
    author: str
    false_from: int
    rule: str


class MessageEvent(TypedDict):
    """A message arrived. The event does not include its text.

    Attributes:
        kind: The type of event.
        about: The id of the listing or trade that the message concerns.
        said: The kind of message, such as `bid`, `quote` or `say` (a chat message).
        author, at_ms: The sender's key and the message's time.
    """

    kind: Literal["message"]
    about: str
    said: str
    author: str
    at_ms: int


class DeliveryEvent(TypedDict):
    """The `delay` of your undelivered messages to one device began, changed or ended.

    Attributes:
        kind: The type of event.
        to: The recipient's key.
    """

    kind: Literal["delivery"]
    to: str


class NotificationEvent(TypedDict):
    """The node created a notification.

    Attributes:
        kind: The type of event.
        id, text: The notification's id and text.
        what: The notification's `kind`, as in `GET /v1/news`.
        lot, trade: The ids of the related listing and trade, or null.
    """

    kind: Literal["notice"]
    id: str
    what: str
    text: str
    lot: str | None
    trade: str | None


class ItemChangedEvent(TypedDict):
    """An item was added to your inventory, or its history changed.

    Attributes:
        kind: The type of event.
        thing: The item's id.
    """

    kind: Literal["thing"]
    thing: str


class FollowEvent(TypedDict):
    """You started or stopped following a person.

    Attributes:
        kind: The type of event.
        author: The person's key.
    """

    kind: Literal["follow", "unfollow"]
    author: str


class BackupEvent(TypedDict):
    """You downloaded a backup.

    Attributes:
        kind: The type of event.
    """

    kind: Literal["backup"]


class NeighbourSearchEvent(TypedDict):
    """The response of `GET /v1/neighbour-search` changed.

    Attributes:
        kind: The type of event.
    """

    kind: Literal["neighbour-search"]


PeerEventKind = Literal["peer-connected", "peer-known", "peer-disconnected"]


class PeerEvent(TypedDict):
    """A peer connected, proved which person it belongs to (`peer-known`), or disconnected.

    Attributes:
        kind: The type of event.
        peer: The peer's libp2p id.
    """

    kind: PeerEventKind
    peer: str


Event = (
    ListedEvent
    | StockEvent
    | SearchMatchEvent
    | AutoProposalEvent
    | RouteMatchEvent
    | TradeStepEvent
    | TradeEndedEvent
    | TradeWarningEvent
    | MessageEvent
    | DeliveryEvent
    | NotificationEvent
    | ItemChangedEvent
    | FollowEvent
    | BackupEvent
    | NeighbourSearchEvent
    | PeerEvent
)
