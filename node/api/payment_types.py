"""API response types for sums of money and outstanding payments."""

from typing import TypedDict

from passby.node.api.trade_types import DebtJson


class MoneySumJson(TypedDict):
    """A sum of money in one currency.

    Attributes:
        minor, currency: The sum in minor units, such as cents, and its currency.
    """

    minor: int
    currency: str


class OwedPaymentJson(DebtJson):
    """An agreed payment whose receipt has not been confirmed.

    Attributes:
        trade, at_ms: The trade's id, and when it was proposed.
        name: The listing's name, or null if the node no longer stores it.
        command: The command line with which you settle the payment.
        deposit: True for a loan's deposit that is due back. `refund` is then true as well.
    """

    trade: str
    at_ms: int
    name: str | None
    command: str
    deposit: bool


class OwedJson(TypedDict):
    """Your outstanding payments.

    Attributes:
        to_you, by_you: The sums that are due to you and from you, per currency.
        debts: The payments, those that are due first, and then oldest first.
    """

    to_you: list[MoneySumJson]
    by_you: list[MoneySumJson]
    debts: list[OwedPaymentJson]
