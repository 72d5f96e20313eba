"""The JSON types for price offers, deposits, issues and collected gifts."""

from typing import Literal, TypedDict

from passby.protocol.errors import Recall


class PriceOfferJson(TypedDict):
    """The newest price in a negotiation between a buyer and a seller.

    Attributes:
        id, at_ms: The id and time of the bid or quote that names the price.
        lot, name: The listing's permanent id and name.
        selling: True if you are the seller.
        other, other_name: The other person's key and name.
        state: `pending` if the buyer's offer awaits an answer. `countered` if the seller has named
            another price. `accepted` if the seller has agreed, so that the buyer can buy at this
            price. `declined` if the recipient has refused the price.
        by_you: True if you named the price.
        your_turn: True if you can accept, decline or counter it.
        amount, unit: The quantity.
        total_minor, currency: The price of the whole quantity.
        asking_minor: What the quantity costs at the listed price.
        lent_s, deposit_minor: For a loan, its duration and its deposit.
        text: The sender's message.
        handover_until_ms: The pickup time that the buyer asked for with their offer. The trade gets
            this time, unless it has passed.
        valid_until_ms: When a seller's price expires. Null for a buyer's offer.
        trade: The id of the buyer's unanswered request that a trade at this price would replace.
        changes: For a buyer, a sentence about each term that has become worse since that request.
            Show them before the user accepts.
        recalls: The recalls that apply to the goods.
    """

    id: str
    at_ms: int
    lot: str
    name: str
    selling: bool
    other: str
    other_name: str | None
    state: Literal["pending", "countered", "accepted", "declined"]
    by_you: bool
    your_turn: bool
    amount: int
    unit: str
    total_minor: int
    currency: str
    asking_minor: int
    lent_s: int | None
    deposit_minor: int | None
    text: str | None
    handover_until_ms: int | None
    valid_until_ms: int | None
    trade: str | None
    changes: list[str]
    recalls: list[Recall]


class PriceOfferList(TypedDict):
    """Your current price negotiations.

    Attributes:
        offers: The newest price of each negotiation, newest first.
    """

    offers: list[PriceOfferJson]


class PriceOfferOutcome(TypedDict):
    """The state of a negotiation after your action.

    Attributes:
        offer: The newest price, or null if the negotiation has led to a trade.
        trade: The id of the trade that you proposed by accepting a seller's price.
    """

    offer: PriceOfferJson | None
    trade: str | None


class ReplacementJson(TypedDict):
    """The trade that has replaced a request at another price.

    Attributes:
        id: The id of that trade.
        words: A description for the user, such as "Anna accepted at €40".
    """

    id: str
    words: str


class DepositJson(TypedDict):
    """The deposit of a loan. passby does not hold the money, and records what the parties report.

    Attributes:
        number: The number of the leg.
        minor, currency: The sum.
        state: `due` at the pickup, `paid`, `to_return` once the loan is over, and `returned`.
            `void` if the loan ended and nobody reported a payment. `not_agreed` if the listing asks
            for a deposit but the borrower's node did not agree to it, so that none is owed.
        confirmed: True if the person who received the money last has confirmed it.
        steps: The trade steps that you can take: `deposit-paid` or `deposit-returned`.
        words: A description for the user.
    """

    number: int
    minor: int
    currency: str
    state: Literal["not_agreed", "due", "paid", "to_return", "returned", "void"]
    confirmed: bool
    steps: list[str]
    words: str


class IssueJson(TypedDict):
    """A problem that the buyer reported after the handover.

    Attributes:
        number, at_ms: The number of the buyer's report, from 1, and its time.
        problem: `damaged`, `less` or `not_as_described`.
        remedy: `discount` or `return`.
        discount_minor, currency: The sum that the buyer asks to take off the price.
        received: For `less`, the quantity that arrived.
        text: The buyer's comment.
        state: `open` until the seller answers, then `agreed` or `declined`. `disputed` if the buyer
            contests a refusal, and `closed` if they withdrew it or nobody wrote for 30 days.
        price_minor: What the buyer now pays in total.
        refund_minor: What the seller still has to pay back.
        unconfirmed_minor: A payment that the buyer has reported and the seller has yet to confirm,
            if the agreement makes all or part of it refundable. Otherwise 0. After a return, it can
            only be refunded, not confirmed.
        steps: The trade steps that you can take, such as `accept-issue`.
        words: A description for the user.
    """

    number: int
    at_ms: int
    problem: str
    remedy: str
    discount_minor: int
    currency: str
    received: int | None
    text: str | None
    state: Literal["open", "agreed", "declined", "disputed", "closed"]
    price_minor: int
    refund_minor: int
    unconfirmed_minor: int
    steps: list[str]
    words: str


class CollectionJson(TypedDict):
    """A report that a gift was collected, for which the ledger has no handover entry.

    Attributes:
        by, at_ms: Whether the `giver` or the `recipient` marked it as collected, and when.
        words: A description for the user.
    """

    by: Literal["giver", "recipient"]
    at_ms: int
    words: str


class NegotiatedTerms(TypedDict):
    """The fields of a trade about its price offers, deposits, issue and collection.

    Attributes:
        replaced_by: The trade that continues this request at another price or on other devices. If
            it is set, the state `CANCELLED` does not mean that anybody has backed out.
        replaces: The id of the request that this trade has replaced.
        price_note: A sentence such as "Anna accepted at €40", if the price was negotiated.
        price_offer: The newest price that was offered for an unanswered request.
        can_negotiate: True if you can offer another price for this request now.
        deposits: The deposit of each loan whose listing asks for one.
        issue: The problem that the buyer has reported.
        can_report_issue, issue_remedies: Whether you can report a problem now, and what you can ask
            for: `discount`, `return` or both.
        collected: Who has marked a gift as collected, until a handover is recorded.
        can_mark_collected: True if you can take the step `collected` now.
        status_note: A short label that describes the trade better than `state` does.
        needs_reply: True if a price offer, issue, refund, deposit or collection awaits your action.
    """

    replaced_by: ReplacementJson | None
    replaces: str | None
    price_note: str | None
    price_offer: PriceOfferJson | None
    can_negotiate: bool
    deposits: list[DepositJson]
    issue: IssueJson | None
    can_report_issue: bool
    issue_remedies: list[str]
    collected: CollectionJson | None
    can_mark_collected: bool
    status_note: str | None
    needs_reply: bool
