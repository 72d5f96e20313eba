"""The JSON types of the routes for chat messages, bids and quotes."""

from typing import Literal, NotRequired, Required, TypedDict

from passby.node.api.common_types import Authored
from passby.node.parsing.listing_types import WindowJson
from passby.node.trade.json_types import SeenTerms
from passby.protocol.errors import Recall


class _MessageHeader(Authored):
    """The fields that every message has.

    Attributes:
        id, at_ms: The message's id and time.
        kind: `say` (chat), `ask` (the text of a proposal), `place` (a pickup address), `payment`,
            `bid`, `quote`, or `seek` and `floors` (automatic bidding).
        about: The id of the offer, request or trade that the message concerns.
        other, other_name: The key and name of the other person in the conversation.
        state: `in` if you received the message. Your own messages are `waiting` on this device,
            `held` by a mailbox or by neighbours, `sent` (delivered), `refused` (rejected, or not
            acknowledged in 30 days), or `unsaid` (withdrawn, but not yet erased by its holders).
        delay: Why a pending message was not delivered: your node has no connection, it found no
            path to the recipient, or the recipient cannot accept the message yet.
        event: For a message that the sender's node generated about a deposit, an issue or a
            collected gift, its text in your language.
        photo: The id of the message's photo, for `GET /v1/chat-photos/{id}`. The message's `text`
            is then the caption, which may be empty.
        is_photo_stored: Whether this device has that photo. It can arrive after the message.
        photo_state: For your own message, how far its photo has got. See `state`. It is `unknown`
            if this device has no receipt, such as for a photo sent from another of your devices.
    """

    id: str
    kind: str
    about: str
    other: str
    other_name: str | None
    at_ms: int
    state: Literal["in", "waiting", "held", "sent", "refused", "unsaid"]
    delay: NotRequired[Literal["no_peers", "unreachable", "deferred"]]
    event: NotRequired[str]
    photo: NotRequired[str]
    is_photo_stored: NotRequired[bool]
    photo_state: NotRequired[Literal["waiting", "held", "sent", "refused", "unknown"]]


class MessageContent(TypedDict, total=False):
    """The fields of a message that depend on its kind.

    Attributes:
        text: The text of the message.
        until_ms: A new handover deadline that the sender requests.
        paid_minor: The sum that the sender reports as paid.
        refunded_minor: The total that the sender reports as refunded in this trade.
        declined: The id of the bid or quote that the sender declines.
        name: For payment details, the account holder. For a bid or quote, the name of the offer.
        iban: The account into which the sender wants to be paid.
        lot: The id of the offer that a quote is for.
        amount, total_minor, currency: The quantity and total price of a bid or quote.
        handover_until_ms: For a bid, the pickup time that the buyer asks for.
        valid_until_ms: When a quote expires.
        window: For a quote, the period in which the seller can meet, as `[from_ms, until_ms]`.
        at: For a quote, the location of the goods as `[latitude, longitude]` in microdegrees.
        held: In automatic bidding, true if the recipient's bid has a place in the queue.
        totals: In automatic bidding, pairs of an amount and the lowest total that would win it.
        closes_ms: When automatic bidding closes.
    """

    text: str
    until_ms: int
    paid_minor: int
    refunded_minor: int
    declined: str
    name: str | None
    iban: str
    lot: str
    amount: int
    total_minor: int
    currency: str
    handover_until_ms: int
    valid_until_ms: int
    window: list[int]
    at: list[int]
    held: bool
    totals: list[list[int]]
    closes_ms: int


class MessageJson(_MessageHeader, MessageContent):
    """An end-to-end encrypted message, such as a chat message, a bid or a quote.

    Attributes:
        unit: Only from the routes for bids and quotes: the unit code of `amount`.
        recalls: Only from the routes for bids and quotes: the recalls that apply to the offer.
        reaches_lowest: For a bid that you received, true if it meets the offer's `lowest` price.
        answered, refused: For a bid that you received, whether you have responded to it, and
            whether you declined it.
    """

    unit: NotRequired[str | None]
    recalls: NotRequired[list[Recall]]
    reaches_lowest: NotRequired[bool]
    answered: NotRequired[bool]
    refused: NotRequired[bool]


class QuotesAndBids(TypedDict):
    """The prices that other people have proposed to you.

    Attributes:
        quotes: The quotes from sellers that you can still accept.
        bids: The bids on your offers.
    """

    quotes: list[MessageJson]
    bids: list[MessageJson]


class ThreadJson(TypedDict):
    """A conversation between you and one other person about one listing.

    Attributes:
        id: The conversation's id.
        lot: The listing's permanent id.
        name, category, pictures: The listing's name, category and photos.
        own: True if the listing is yours.
        other, other_name: The other person's key and name.
        trade: The id of your newest trade with that person for this listing.
        unread: The number of unread messages.
        unread_steps: The other person's steps in a trade that you have not seen, as sentences.
        last: The latest message. Null for an open trade that has no messages yet.
        said_ms: When either of you last wrote a chat message, or 0.
        messages: All messages, oldest first. Absent in a list of conversations.
    """

    id: str
    lot: str
    name: str | None
    category: str
    pictures: list[str]
    own: bool
    other: str
    other_name: str | None
    trade: str | None
    unread: int
    unread_steps: list[str]
    last: MessageJson | None
    said_ms: int
    messages: NotRequired[list[MessageJson]]


class ThreadList(TypedDict):
    """Your conversations.

    Attributes:
        threads: The conversations, unread ones first.
        unread: The total number of unread messages in the matching conversations.
    """

    threads: list[ThreadJson]
    unread: int


class DeletedThread(TypedDict):
    """The result of deleting a conversation.

    Attributes:
        id: The conversation's id.
        messages: The number of deleted messages.
        pending: How many of them are erased only later: your messages once they are delivered,
            bids and quotes after 60 days, and an open trade's details once it ends.
    """

    id: str
    messages: int
    pending: int


class QuoteFields(TypedDict, total=False):
    """The body of `POST /v1/quotes` as a client builds it. `QuoteBody` documents the fields."""

    about: Required[str]
    lot: Required[str]
    total_minor: Required[int]
    amount: int | None
    valid_within_s: int
    text: str | None
    at: tuple[float, float] | None
    window: WindowJson | None
    to: str | None
    seen: list[SeenTerms]


class BidFields(TypedDict, total=False):
    """The body of `POST /v1/bids` as a client builds it. `BidBody` documents the fields."""

    lot: Required[str]
    total_minor: int | None
    currency: str | None
    amount: int | None
    text: str | None
    seen: list[SeenTerms]
    handover_until_ms: int | None
