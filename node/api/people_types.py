"""The responses of the routes for invites, vouches, following and reputation."""

from typing import Literal, NotRequired, TypedDict

from passby.node.api.common_types import PersonJson


class InviteJson(TypedDict):
    """An invite.

    Attributes:
        link: The invite link.
        addresses: Your node's addresses, as included in the link.
        cell, name: Your H3 cell and your display name, as included in the link.
        note: Advice on making your node reachable from outside your network, or null.
    """

    link: str
    addresses: list[str]
    cell: str
    name: str
    note: str | None


class JoinResult(TypedDict):
    """The result of connecting to another node.

    Attributes:
        peer_id: The other node's peer id.
        vouched: True if you and the other person now vouch for each other.
        note: An explanation of the result, or an empty string.
        community: The name in the link. Present only if you joined by a community link, which the
            node has then saved in the `bootstrap` setting.
    """

    peer_id: str
    vouched: bool
    note: str
    community: NotRequired[str]


class TrustedPerson(PersonJson):
    """A person in your web of trust.

    Attributes:
        entries_taken: The maximum number of entries from the person's chain that your node stores,
            or null for no limit.
    """

    entries_taken: int | None


class VouchChange(TrustedPerson):
    """A vouch that was given or withdrawn.

    Attributes:
        stands: True if you now vouch for the person.
    """

    stands: bool


class StrangerStorage(TypedDict):
    """The ledger data that your node stores from devices outside your web of trust.

    Attributes:
        authors: The number of such devices.
        bytes: The total size of their entries.
    """

    authors: int
    bytes: int


class WebOfTrustJson(TypedDict):
    """Your web of trust.

    Attributes:
        given: The people you vouch for.
        by_others: Everyone else in your web of trust. If you vouch for Anna and Anna vouches for
            Bo, Bo is in this list.
        blocked: The keys of the devices that you have blocked.
        strangers: The storage used by devices outside your web of trust.
    """

    given: list[TrustedPerson]
    by_others: list[TrustedPerson]
    blocked: list[str]
    strangers: StrangerStorage


class FollowedPerson(PersonJson):
    """A person you follow.

    Attributes:
        since_ms: When you started following the person.
        entries: The number of entries that your node has from the person's chain.
        behind: True if a peer has newer entries from this person than your node has.
    """

    since_ms: int
    entries: int
    behind: bool


class FollowedList(TypedDict):
    """The people you follow.

    Attributes:
        followed: One element per person, in the order in which you added them.
    """

    followed: list[FollowedPerson]


class FollowChange(PersonJson):
    """The result of following or unfollowing a person.

    Attributes:
        follows: True if you now follow the person.
        changed: True if the request changed that.
    """

    follows: bool
    changed: bool


class RatingSummary(TypedDict):
    """A person's average rating, or None if they have none, and the number of ratings in it."""

    stars: float | None
    ratings: int


class TradingPartner(PersonJson):
    """Someone with whom a person has traded.

    Attributes:
        you: True if the partner is you.
        trades: The number of trades with this partner.
        first_ms, last_ms: The times of the first and the last of those trades.
        trust: Your node's trust score for the partner, from 0 to 1.
    """

    you: bool
    trades: int
    first_ms: int
    last_ms: int
    trust: float


class ReceivedRating(PersonJson):
    """A rating that a person has received. `author` and `name` identify the reviewer.

    Attributes:
        you: True if the reviewer is you.
        trade, stars: The id of the rated trade and the number of stars.
        trust: Your node's trust score for the reviewer, from 0 to 1.
    """

    you: bool
    trade: str
    stars: int
    trust: float


class ReviewReplyJson(TypedDict):
    """The reviewed person's public reply to a review.

    Attributes:
        at_ms: When the reply was written.
        text: The reply.
    """

    at_ms: int
    text: str


class ReviewJson(PersonJson):
    """A review that a person has received. `author` and `name` identify the reviewer.

    Attributes:
        you: True if the reviewer is you.
        trade: The id of the reviewed trade.
        item: The name of the traded item, or null if your node does not have its listing.
        at_ms: When the review was written.
        stars: The number of stars, from 1 to 5.
        text: The reviewer's comment, or null.
        status: `counted` if the review is part of the average rating. Otherwise the reason why it
            is not: `untrusted` (you don't trust the reviewer, or less directly than the reviewed
            person) or `unsettled` (the trade is disputed or unfinished). It is `unnamed` for a
            private buyer whom your node can't name. `author` is then a one-time key, which has no
            profile.
        name_hidden: True if the reviewer is a private buyer whom only the trade's parties can name.
        reply: The reviewed person's reply, or null.
        your_turn: For a review of this device that has no reply, `reply` if you can reply now, or
            `rate` if you must rate the trade first. Otherwise null.
    """

    you: bool
    trade: str
    item: str | None
    at_ms: int
    stars: int
    text: str | None
    status: Literal["counted", "untrusted", "unsettled", "unnamed"]
    name_hidden: bool
    reply: ReviewReplyJson | None
    your_turn: Literal["reply", "rate"] | None


class ReviewList(PersonJson):
    """One page of a person's reviews.

    Attributes:
        stars: The average of the counted reviews, or null if none is counted.
        total: The number of the person's reviews that your node has, on all pages.
        reviews: The reviews, most recent trade first.
    """

    stars: float | None
    total: int
    reviews: list[ReviewJson]


class CategoryRecord(TypedDict):
    """The trades in which a person supplied goods of one category.

    Attributes:
        category: The category, inferred from each listing's name.
        trades: The number of trades.
        stars: The person's average rating for those trades, or null.
    """

    category: str
    trades: int
    stars: float | None


class CancelledTrade(TypedDict):
    """An agreed trade that a person cancelled.

    Attributes:
        trade: The trade's id.
        before_ms: How long before the handover deadline the person cancelled.
    """

    trade: str
    before_ms: int


class IncidentCount(TypedDict):
    """The number of incidents of one type in a person's trades.

    Attributes:
        kind: `late` (an overdue loan), `nobody_came` (a no-show) or `less_came` (a short delivery).
        count: The number of incidents.
        put_right: How many of them have since been resolved.
    """

    kind: Literal["late", "nobody_came", "less_came"]
    count: int
    put_right: int


class ReputationJson(PersonJson):
    """A person's trading record, and how much you trust them.

    Attributes:
        trust: Your node's trust score for the person, from 0 to 1.
        steps: The number of hops to the person in the web of trust, or null if there is no path.
        through: The people who link you to the person in the web of trust.
        counterparties: The number of people the person has traded with.
        trades: The number of trades the person has completed.
        private_sales: How many of those were with private buyers whom your node can't name. Such
            buyers are not in `counterparties` or `partners`.
        since_ms: The time of the person's first trade, or null.
        partners: The people the person has traded with.
        stars: The person's average rating, or null.
        ratings: The ratings that the person has received. `GET /v1/reviews` adds their texts.
        reviews: The number of reviews that `GET /v1/reviews` lists for the person.
        counted_reviews: How many of them count towards `stars`.
        vouched: True if you vouch for the person.
        given: The trades in which the person supplied the goods, by category.
        called_off: The agreed trades that the person cancelled.
        marks: The incidents in the person's trades, by type.
        frozen: True if the person is proven to have cheated. Nodes then reject their new entries,
            except those that finish open trades.
        blocked: True if you have blocked the person.
    """

    trust: float
    steps: int | None
    through: list[PersonJson]
    counterparties: int
    trades: int
    private_sales: int
    since_ms: int | None
    partners: list[TradingPartner]
    stars: float | None
    ratings: list[ReceivedRating]
    reviews: int
    counted_reviews: int
    vouched: bool
    given: list[CategoryRecord]
    called_off: list[CancelledTrade]
    marks: list[IncidentCount]
    frozen: bool
    blocked: bool
