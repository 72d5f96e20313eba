"""What a node has read about a trade, other than its events."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal, NamedTuple

from passby.protocol.entry import Record
from passby.protocol.payloads import Offer, Terms
from passby.protocol.trade import Trade
from passby.protocol.trade_next_steps import Step

Availability = Literal["available", "paused", "less", "taken", "removed"]
"""Whether the requested goods can still be had, or why not."""
DeliveryState = Literal["waiting", "held", "sent", "refused"]


class LegFacts(NamedTuple):
    """The listing behind one leg of a trade.

    Attributes:
        record, offer: the listing's ledger record and its content, if they are stored.
        due_ms: for goods that are on loan, when the ledger says that they are due back.
        has_signed_deposit: whether the proposal agrees to the listing's deposit.
    """

    record: Record | None
    offer: Offer | None
    due_ms: int | None
    has_signed_deposit: bool

    @property
    def is_loan(self) -> bool:
        return self.offer is not None and self.offer.lent_s is not None


class LedgerFacts(NamedTuple):
    """The public account of a trade at `now_ms`.

    Attributes:
        terms: the signed terms, or None if they cannot be read.
        legs: by leg number.
        steps: the entries that the parties may write, except a gift's automatic receipts.
        revoked: the parties whose device in this trade has been revoked or frozen.
        is_buyer_known: False for a private purchase that this device cannot open yet.
        is_stranded: whether the trade cannot go ahead, because devices have been revoked.
    """

    trade: Trade
    terms: Terms | None
    legs: Mapping[int, LegFacts]
    steps: Sequence[Step]
    revoked: frozenset[bytes]
    now_ms: int
    is_buyer_known: bool = True
    is_stranded: bool = False


class LocalFacts(NamedTuple):
    """What only the user's node knows, or knows from outside the trade.

    Attributes:
        me: the user's party, or this device's key if the user only observes the trade.
        delivery: how far the user's request or last step has got, if that matters.
        is_complete: False if the node lacks some of the trade's entries.
        rated_by: the parties who have published a review.
        is_forwarding: whether a step has yet to reach the user's device that must sign it.
        unavailable_leg: the number of the leg to which `availability` refers.
    """

    me: bytes
    availability: Availability = "available"
    delivery: DeliveryState | None = None
    is_queued: bool = False
    is_buyer_blocked: bool = False
    is_complete: bool = True
    rated_by: frozenset[bytes] = frozenset()
    is_forwarding: bool = False
    unavailable_leg: int = 1
