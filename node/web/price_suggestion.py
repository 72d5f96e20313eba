"""The view model of a suggested price, for the forms that publish an offer."""

from __future__ import annotations

from typing import Final, NamedTuple

from passby.node.market.expiry_price_text import SuggestedPrice, describe_basis
from passby.node.web import formatting
from passby.node.web.request_context import RequestContext
from passby.protocol.i18n import gettext as _
from passby.protocol.units import Unit

_HOURLY_DAYS: Final = 2
"""With at most this many days left, the steps of the curve are shown with the time of day."""


class SuggestionView(NamedTuple):
    """A suggested price as display text.

    Attributes:
        label: the `price_label`. The form submits it as `shown_price`.
        price: the starting price.
        steps: the (time, price) rows of the curve. Empty for a fixed price.
        amount: the quantity that the original price is for.
        uses_original: whether the original price could change the suggestion.
    """

    label: str
    price: str
    steps: list[tuple[str, str]]
    reason: str
    amount: str
    uses_original: bool


def suggestion_view(visit: RequestContext, suggested: SuggestedPrice, unit: str) -> SuggestionView:
    """Format a suggested price for goods that are measured in `unit`."""
    terms = suggested["price"]

    def money(minor: int) -> str:
        return formatting.money(minor, terms["currency"]) if minor else _("Free")

    def time(at_ms: int) -> str:
        is_soon = suggested["days_left"] <= _HOURLY_DAYS
        return (formatting.moment if is_soon else formatting.last_day)(
            at_ms, visit.now_ms, visit.zone
        )

    later = terms.get("knots", [])[1:]
    steps = [(time(at_ms), money(minor)) for at_ms, minor in later[::-3][::-1]]
    return SuggestionView(
        label=suggested["label"],
        price=money(terms["minor"]),
        steps=steps,
        reason=describe_basis(suggested, Unit(unit), formatting.money),
        amount=formatting.amount(suggested.get("original_amount", terms["per_amount"]), unit),
        uses_original=suggested["basis"] != "trades",
    )
