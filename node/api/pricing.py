"""The API route that suggests a price for goods with a best-before date."""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated

import msgspec
from msgspec import Meta

from passby.node.api.context import RunningApiComponent, RunningNode
from passby.node.feature import route
from passby.node.market.expiry_price import Goods, LocalPrices, Suggestion, suggest_price
from passby.node.market.expiry_price_text import SuggestedPrice, suggestion_json
from passby.node.parsing.prices import decimals_of
from passby.protocol.errors import UsageError
from passby.protocol.i18n import gettext as _
from passby.protocol.limits import AMOUNT_MAX, AT_MS_MAX
from passby.protocol.units import Unit


class SuggestPriceBody(msgspec.Struct, forbid_unknown_fields=True):
    """The goods for which to suggest a price.

    Attributes:
        name: The name of the goods, which is used to look up local prices.
        best_before_ms: The best-before date. It must be in the future.
        unit, amount: The quantity to price. The default is one piece.
        original_minor: What `original_amount` cost new.
        currency: The currency of both prices. The default is the node's currency.
        original_amount: The quantity that `original_minor` is for. The default is `amount`.
    """

    name: Annotated[str, Meta(min_length=1, max_length=400)]
    best_before_ms: Annotated[int, Meta(ge=0, le=AT_MS_MAX)]
    unit: Unit = Unit.PIECE
    amount: Annotated[int, Meta(ge=1, le=AMOUNT_MAX)] = 1
    original_minor: Annotated[int, Meta(ge=0, le=AMOUNT_MAX)] | None = None
    currency: Annotated[str, Meta(pattern=r"^[A-Z]{3}\Z")] | None = None
    original_amount: Annotated[int, Meta(ge=1, le=AMOUNT_MAX)] | None = None


class PricingApi(RunningApiComponent):
    """Applies `suggest_price` with the node's clock and its knowledge of the local market."""

    def __init__(self, running: RunningNode) -> None:
        super().__init__(running)
        self.local_prices: Callable[[Goods], LocalPrices | None] = lambda _goods: None
        """Hook that looks up the local prices of a product. Set by the learning feature."""

    def suggest(self, goods: Goods) -> Suggestion | None:
        """Return the suggested price, or None if the best-before date has passed."""
        return suggest_price(goods, self._node.clock(), self.local_prices(goods))

    @route("POST /v1/suggest-price")
    async def suggested(self, body: SuggestPriceBody) -> SuggestedPrice:
        """Suggest a falling price for goods with a best-before date. Nothing is published."""
        currency = body.currency or self._running.config().currency
        decimals_of(currency)  # rejects an unknown currency
        goods = Goods(
            body.name,
            body.unit,
            body.amount,
            currency,
            body.best_before_ms,
            body.original_minor,
            body.original_amount,
        )
        if (suggestion := self.suggest(goods)) is None:
            raise UsageError(_("The best-before date has passed."))
        return suggestion_json(suggestion, goods)
