"""The JSON types of the trade routes."""

from collections.abc import Sequence
from typing import Literal, NotRequired, Required, TypedDict

from passby.node import _trade_status
from passby.node.api.common_types import Authored
from passby.node.api.listing_types import WayJson
from passby.node.api.message_types import MessageJson
from passby.node.api.terms_types import NegotiatedTerms
from passby.node.parsing.listing_types import WindowJson
from passby.node.trade.json_types import PendingRating, ProvenViolation, ReceivedGoods, SeenTerms
from passby.protocol.errors import Recall

Role = Literal["taker", "lister", "carrier", "observer"]
_BuyerPrivacy = Literal["public", "private", "pending_reveal", "no_trade_key"]
StepName = Literal[
    "accept",
    "handover",
    "return",
    "putback",
    "receive",
    "paid",
    "check",
    "cancel",
    "say",
    "pay",
    "refund",
    "rate",
    "later",
    "queue",
    "collected",
    "deposit-paid",
    "deposit-returned",
    "issue",
    "accept-issue",
    "decline-issue",
    "dispute",
    "close-issue",
    "price",
    "cancel-reason",
    "return-date",
]


class LegJson(TypedDict):
    """The part of a trade that concerns one listing.

    A simple purchase has one leg. A purchase with delivery has a second leg for the transport.

    Attributes:
        number: The leg's number within the trade, starting at 1.
        lot: The id of the ledger entry with the version of the listing that the trade uses.
        first: The listing's permanent id.
        name, category, pictures: The listing's name, category and photos.
        way: The journey, if the leg is for a ride or for transport.
        near: The town or district of the listing.
        window: The period in which the goods can be collected, as stated in the offer.
        lister, lister_name: The seller's key and name.
        own: True if you are the seller in this leg.
        amount, unit: The quantity traded. The unit is null if this node lacks the trade's terms.
        listed_amount: The quantity with which this version of the listing was published.
        total_minor, currency: The total price. Null if this node lacks the trade's terms.
        now_minor: What the quantity costs at your current price. Set only for the seller of an
            unanswered proposal whose offer has changed since.
        carries: For a transport leg, the numbers of the legs whose goods are transported.
        to: Who receives the goods: 0 for the buyer, or else the seller in the leg with this number.
        handover_until_ms: The handover deadline.
        reserved, committed, released: Whether the seller has set the goods aside, made the trade
            binding, and cancelled the reservation.
        handed_over, returned, received: Whether the goods were handed over, returned, and
            confirmed as received.
        paid: True if the payee has confirmed the payment.
        goods_amount, goods_unit: The quantity to deliver. For a transport leg, that of the goods
            and not of the cargo space.
        handed_over_ms: When the giver recorded the handover.
        handed_amount: The amount that the giver recorded at the handover.
        received_amount: The amount that the recipient confirmed.
        paid_minor: The sum that the payee confirmed.
        refunded_minor: The sum that has been refunded.
        disputed: True if the parties dispute this leg.
        lent_s, back_by_ms: For a loan, its duration and when the goods are due back.
        deposit_minor: For a loan, the deposit that the borrower has agreed to.
        code: The secret handover code. Tell it to the person who gives you these goods.
    """

    number: int
    lot: str
    first: str
    name: str | None
    category: str
    pictures: list[str]
    way: WayJson | None
    near: str | None
    window: WindowJson | None
    lister: str | None
    lister_name: str | None
    own: bool
    amount: int
    unit: str | None
    listed_amount: NotRequired[int | None]
    total_minor: int | None
    currency: str | None
    now_minor: int | None
    carries: list[int]
    to: int
    handover_until_ms: int
    reserved: bool
    committed: bool
    released: bool
    handed_over: bool
    handed_over_ms: int | None
    returned: bool
    received: bool
    paid: bool
    goods_amount: int
    goods_unit: str | None
    handed_amount: int | None
    received_amount: int | None
    paid_minor: int | None
    refunded_minor: int
    disputed: bool
    lent_s: int | None
    back_by_ms: int | None
    deposit_minor: int | None
    code: str | None


class PartyJson(TypedDict):
    """A party to a trade.

    Attributes:
        party, name: The party's key and name.
    """

    party: str
    name: str | None


class StepJson(TypedDict):
    """A step that a party can take next.

    Attributes:
        step: The type of ledger entry that the step writes, such as `reserve`, `handover` or
            `receipt`, or else `return`. These are not the names in URLs: `accept` writes `reserve`.
        number: The number of the leg that the step applies to, or 0 for the whole trade.
        by_ms: The deadline for the step.
        words: A description for the user.
    """

    step: str
    number: int
    by_ms: int | None
    words: str


class OwnStep(StepJson):
    """A step that you can take now.

    Attributes:
        awaited: True if the other parties are waiting for it. False for an optional step.
        why_not: The reason why you cannot accept the proposal now. Null for all other steps.
        command: The `passby` command that performs the step.
        second_reservation: Present and true if the only reason is that the buyer is a stranger who
            already has a reservation. You can then accept with `allow_second_reservation`.
    """

    awaited: bool
    why_not: str | None
    command: str
    second_reservation: NotRequired[bool]


class AwaitedStep(PartyJson, StepJson):
    """A step that another party must take before the trade can continue."""


class CallOffJson(PartyJson):
    """A party's cancellation of an agreed trade.

    Attributes:
        before_ms: How long before the handover deadline the party cancelled.
    """

    before_ms: int


class PostponementJson(PartyJson):
    """A party's request to postpone the handover, or the return of a loan.

    Attributes:
        until_ms: The requested deadline.
    """

    until_ms: int


class OpenPostponement(PostponementJson):
    """A request to postpone that still needs someone's agreement.

    Attributes:
        said: True if you have requested or agreed to the same deadline.
    """

    said: bool


class _ReturnDateJson(TypedDict):
    """The return date that the parties to a loan have named before its pickup.

    Attributes:
        agreed_ms: The date that replaces the listing's loan period, or null.
        suggested_ms: A date that still needs one party's agreement, or null.
        by_you: True if you named `suggested_ms`.
    """

    agreed_ms: int | None
    suggested_ms: int | None
    by_you: bool


class IncidentJson(TypedDict):
    """A way in which a trade did not go as agreed. It does not assign blame.

    Attributes:
        kind: `late` for an overdue loan, `nobody_came` for a missed handover, or `less_came` if
            the recipient got less than was recorded at the handover.
        number: The number of the leg concerned.
        parties: The parties involved.
        since_ms: When the incident began.
        back_ms: For `late`, when the goods were finally returned.
        put_right: True if the incident is resolved.
        said, came: For `less_came`, the amounts recorded at the handover and by the recipient.
        words: A description for the user.
        command: A `passby` command with which you can resolve the incident.
    """

    kind: str
    number: int
    parties: list[PartyJson]
    since_ms: int
    back_ms: int | None
    put_right: bool
    said: int | None
    came: int | None
    words: str
    command: str | None


class LateLoan(TypedDict):
    """An overdue loan.

    Attributes:
        trade: The id of the trade.
        words: A description for the user.
        command: A `passby` command with which you can resolve it.
    """

    trade: str
    words: str
    command: str | None


class TradeFault(TypedDict):
    """A violation of the protocol's rules within a trade.

    Attributes:
        accused, name: The offending party's key and name.
        rule: The rule that was broken.
        evidence: The ids of the ledger entries that prove it.
    """

    accused: str
    name: str | None
    rule: str
    evidence: list[str]


class PartyWarning(ProvenViolation):
    """A warning about a party who was caught cheating outside this trade.

    Attributes:
        name: The party's name.
    """

    name: str | None


class TradeWitnesses(TypedDict):
    """The witnesses that have cosigned a seller's reservation.

    Attributes:
        reached: True if as many have cosigned as your witness policy requires.
        cosigned, lacking: The names of the witnesses that have and have not cosigned.
        why: An explanation of why too few have cosigned.
    """

    reached: bool
    cosigned: list[str]
    lacking: list[str]
    why: str


class CustodyJson(TypedDict):
    """Who physically has the goods of one leg.

    Attributes:
        number: The number of the leg.
        holder, holder_name: The key and name of the person who has the goods.
        since_ms, entry: When they received the goods, and the id of the entry that proves it.
        words: A description for the user.
    """

    number: int
    holder: str | None
    holder_name: str | None
    since_ms: int | None
    entry: str | None
    words: str


class DebtJson(TypedDict):
    """Money that you owe or are owed in a trade.

    Attributes:
        to_you: True if the money is owed to you.
        author, author_name: The other party's key and name.
        minor, currency: The sum.
        due: True if the goods have arrived and no issue has put the payment on hold.
        refund: True if the money is owed as a refund.
        said_paid_ms: When the debtor reported having paid, or null if they have not.
    """

    to_you: bool
    author: str
    author_name: str | None
    minor: int
    currency: str
    due: bool
    refund: bool
    said_paid_ms: int | None


class TradeEntry(Authored):
    """One of a trade's ledger entries.

    Attributes:
        id, seq, type, at_ms: The entry's id, sequence number, type name and time.
        words: A description for the user.
        text: The text that the signer attached.
        after_fork: True if the signer's chain is proven to break a rule at or before this entry.
    """

    id: str
    seq: int
    type: str
    at_ms: int
    words: str
    text: str | None
    after_fork: bool


class PaymentDetails(TypedDict):
    """How to pay one seller.

    Attributes:
        to: The payee's key.
        name, iban: The account holder's name and the IBAN.
        text: Other payment instructions.
        total_minor, currency: The sum to pay.
        epc: The content of an EPC QR code for banking apps. Null without an IBAN, or if the
            currency is not EUR.
    """

    to: str
    name: str
    iban: str | None
    text: str | None
    total_minor: int
    currency: str
    epc: str | None


class TradeRating(Authored):
    """A published rating of a trade.

    Attributes:
        at_ms, stars, text: The rating's time, number of stars and comment.
    """

    at_ms: int
    stars: int
    text: str | None


class TradeJson(NegotiatedTerms):
    """A trade as your node sees it.

    The fields from `entries` on are present in `GET /v1/trades/{id}`, and after the steps `say`,
    `pay`, `refund`, `rate`, `later` and `queue`, and those for deposits, issues and collection.

    Attributes:
        id, at_ms: The trade's id and the time of the proposal.
        state: A successful trade passes through `PROPOSED`, `RESERVED`, `CONFIRMED`, `IN_CUSTODY`,
            `DELIVERED` and `SETTLED`. The other states are `DECLINED`, `LAPSED`, `WITHDRAWN`,
            `CANCELLED`, `RETURNED`, `NO_SHOW` and `DISPUTED`.
        view: The status, prices and open steps. Display this rather than `state`.
        fulfilled: True if the trade is `SETTLED`, or is a loan that was paid for and returned.
        role: You are the `taker` (buyer), `lister` (seller), `carrier`, or an `observer`.
        other_device: The key of another of your devices, if you take part through that one.
        taker, taker_name: The buyer's key and name.
        terms_private: True if the prices are null because this is someone else's private purchase.
        legs: One element per listing in the trade.
        respond_by_ms: The deadline for the seller to accept or decline.
        commit_by_ms: The deadline for both sides to make an accepted trade binding.
        faults: The violations of the protocol within this trade.
        called_off: The parties who cancelled after agreeing.
        marks: The incidents in which the trade did not go as agreed.
        put_off_until_ms: The new handover deadline, if all parties have agreed to postpone.
        asked_later: The requests to postpone, one per party, newest last.
        can_ask_later: True if you can ask to postpone the handover or the return of a loan now.
        day_asked: The request to postpone that still needs someone's agreement.
        return_date: The return date of a loan, or null if nobody named one before the pickup.
        warnings: The parties who were caught cheating outside this trade.
        recalls: The recalls that apply to the goods. Empty once they are delivered.
        needs_acknowledgement: True if the trade can continue only after you accept its recalls.
        your_turn: The steps that you can take now.
        waiting_for: The steps that other parties must take before the trade can continue. In the
            response to `accept`, once the nodes have confirmed, the recipient's later `receipt`.
        debts: The money that you owe or are owed.
        custody: Who has the goods, for each leg.
        request: The id of the buyer's request that the trade fulfils.
        keep: The goods, if you received them within the last week.
        code: Your secret handover code. Tell it to the other party once you have the goods.
        return_code: The secret code to tell the other party once you have your goods back, for
            example after a loan.
        incomplete: True if this node lacks some of the trade's entries, for example after restoring
            an older backup. `state` may then be an earlier one, until a peer supplies the entries.
        may_leave: True if you can back out now with the `cancel` step.
        delivery: For your unanswered request, `waiting` if it is only on this device, `held` if
            another node has it, `sent` once the seller's node has acknowledged it, or `refused` if
            that node refuses your messages about it. Also `waiting` while a later step of yours has
            not left this device. Otherwise null.
        witnesses: Null unless you are the buyer, the trade is `RESERVED`, and your witness policy
            requires cosignatures.
        pickup_ms: When the buyer expects to pass by. It comes from the encrypted note of a route
            pickup, or from a handover deadline that is 437 ms after a multiple of five minutes: the
            pickup is then two hours before that multiple.
        queued: True if your node will accept the proposal as soon as the goods are available.
        entries: The trade's ledger entries, oldest first.
        talk: The messages about the trade.
        directions: URLs for directions to the pickup address, by map provider. Null unless the
            trade is agreed between two parties and the other has sent an address.
        back_code: The secret code to tell a buyer who returns goods that you sold or gave away.
        payments: How to pay the sellers.
        buyer_privacy: `public` if anyone can see who the buyer is, and `private` if only the
            parties can. `pending_reveal` if your `kept_rating` will name the buyer. `no_trade_key`
            if you are the private buyer, and a receipt or rating from this device would name you.
        kept_rating: Your rating, if it is not published yet.
        ratings: The published ratings.
    """

    id: str
    state: str
    view: _trade_status.TradeViewJson
    fulfilled: bool
    role: Role
    other_device: str | None
    at_ms: int
    taker: str
    taker_name: str | None
    terms_private: NotRequired[bool]
    legs: list[LegJson]
    respond_by_ms: int
    commit_by_ms: int | None
    faults: list[TradeFault]
    called_off: list[CallOffJson]
    marks: list[IncidentJson]
    put_off_until_ms: int | None
    asked_later: list[PostponementJson]
    can_ask_later: bool
    day_asked: OpenPostponement | None
    return_date: NotRequired[_ReturnDateJson | None]
    warnings: list[PartyWarning]
    recalls: list[Recall]
    needs_acknowledgement: bool
    your_turn: list[OwnStep]
    waiting_for: list[AwaitedStep]
    debts: list[DebtJson]
    custody: list[CustodyJson]
    request: str | None
    keep: ReceivedGoods | None
    code: str | None
    return_code: str | None
    incomplete: bool
    may_leave: bool
    delivery: Literal["waiting", "held", "sent", "refused"] | None
    witnesses: TradeWitnesses | None
    pickup_ms: int | None
    queued: NotRequired[bool]
    entries: NotRequired[list[TradeEntry]]
    talk: NotRequired[list[MessageJson]]
    directions: NotRequired[dict[str, str] | None]
    back_code: NotRequired[str | None]
    payments: NotRequired[list[PaymentDetails]]
    buyer_privacy: NotRequired[_BuyerPrivacy]
    kept_rating: NotRequired[PendingRating | None]
    ratings: NotRequired[list[TradeRating]]


class TradeList(TypedDict):
    """Your trades.

    Attributes:
        trades: The trades of all your devices, newest first.
    """

    trades: list[TradeJson]


class TradeId(TypedDict):
    """The id of a new trade."""

    id: str


class PartFields(TypedDict, total=False):
    """One offer in a proposal as a client builds it. `PartBody` documents the fields."""

    lot: Required[str]
    amount: int | None
    unit: str | None


class ProposeFields(TypedDict, total=False):
    """The body of `POST /v1/trades` as a client builds it. `ProposeBody` documents the fields."""

    lot: str
    amount: int | None
    unit: str | None
    request: str | None
    handover_until_ms: int | None
    respond_within_s: int | None
    priced_at_ms: int | None
    return_by_ms: int | None
    text: str | None
    more: Sequence[PartFields]
    carriers: Sequence[PartFields]
    given: Sequence[PartFields]
    even: bool
    quote: str | None
    backup: bool
    seen: list[SeenTerms] | None
    acknowledged_recalls: list[str] | None
    only_private: bool


class StepFields(TypedDict, total=False):
    """The body of a trade step as a client builds it. `StepBody` documents the fields."""

    code: str | None
    amount: int | None
    amount_minor: int | None
    reason: str | None
    text: str | None
    stars: int | None
    until_ms: int | None
    return_by_ms: int | None
    seen: list[SeenTerms]
    acknowledged_recalls: list[str]
    problem: str | None
    remedy: str | None
    report: int | None
    reveal_buyer: bool
    pause: bool
    allow_second_reservation: bool
