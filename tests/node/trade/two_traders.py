"""A seller and a buyer on an in-memory network, who act through the local API's routes."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any, NamedTuple

import msgspec
from tests.node.networks import MemoryNetworkFactory, eventually
from tests.node.street import Household, Street, street

from passby.node.api.messages import MessagesApi, ThreadsApi
from passby.node.api.price_offers import PriceOffersApi
from passby.node.api.terms_types import PriceOfferJson
from passby.node.api.trade_types import TradeJson
from passby.node.api.trades import ProposeBody, StepBody, TradesApi
from passby.node.api.witnesses import WitnessesApi
from passby.protocol.direct_messages import MessageKind, MessageText


class Trader:
    """Calls the trade and message API of one user's node."""

    def __init__(self, household: Household) -> None:
        self.household = household
        self.node = node = household.participant
        self.messages = MessagesApi(node)
        self.threads = ThreadsApi(node, self.messages)
        self.trades = TradesApi(node, self.messages, WitnessesApi(node))
        self.offers = PriceOffersApi(node, self.messages, self.trades)

    async def propose(self, lot: bytes, **fields: Any) -> str:
        body = msgspec.convert({"lot": lot.hex(), **fields}, ProposeBody)
        return (await self.trades.propose(body))["id"]

    async def step(self, trade: str, name: str, **fields: Any) -> TradeJson:
        return await self.trades.step(trade, name, msgspec.convert(fields, StepBody))

    async def wait_for_trade(
        self, trade: str, condition: Callable[[TradeJson], object]
    ) -> TradeJson:
        """Wait until the trade's JSON meets `condition`, and return it."""
        known = lambda: self.household.trade(bytes.fromhex(trade))  # noqa: E731
        await eventually(lambda: known() is not None and bool(condition(self.trades.trade(trade))))
        return self.trades.trade(trade)

    async def wait_for_state(self, trade: str, state: str) -> TradeJson:
        return await self.wait_for_trade(trade, lambda shown: shown["state"] == state)

    async def wait_for_price_offer(self, state: str, total_minor: int) -> PriceOfferJson:
        """Wait until the only price offer has this state and price, and return it."""
        await eventually(
            lambda: (
                [(offer["state"], offer["total_minor"]) for offer in self.offers.offers()["offers"]]
                == [(state, total_minor)]
            )
        )
        return self.offers.offers()["offers"][0]

    async def send(self, to: Trader, subject: str, body: MessageText) -> None:
        """Send a message without the API's checks, and wait until it has arrived."""
        about = bytes.fromhex(subject)
        sent = self.node.messenger.send(to.household.author, MessageKind.SAY, about, body)
        await eventually(lambda: sent in [held.message for held in to.node.messenger.about(about)])

    def debts(self, trade: str) -> list[tuple[int, bool, bool]]:
        """Return each debt of a trade as (sum, is due, is a refund)."""
        debts = self.trades.trade(trade)["debts"]
        return [(debt["minor"], debt["due"], debt["refund"]) for debt in debts]

    def open_trades(self) -> list[str]:
        return [trade["id"] for trade in self.trades.trades("open")["trades"]]


class Pair(NamedTuple):
    """A seller (Anna), a buyer (Ben) and the test network that connects them."""

    anna: Trader
    ben: Trader
    street: Street

    async def listed(self, minor: int, amount: int = 1, **fields: Any) -> bytes:
        """List `amount` pieces at `minor` cents each, and wait until the buyer has the offer."""
        price = {"minor": minor, "per_amount": 1, "currency": "EUR"}
        lot = await self.anna.household.list(
            name="Chair", unit="H87", amount=amount, price=price, **fields
        )
        await eventually(lambda: self.ben.household.has_lot(lot))
        return lot

    async def agreed(self, lot: bytes, **fields: Any) -> str:
        trade = await self.ben.propose(lot, **fields)
        await self.anna.wait_for_state(trade, "PROPOSED")
        await self.anna.step(trade, "accept")
        await self.anna.wait_for_state(trade, "CONFIRMED")
        await self.ben.wait_for_state(trade, "CONFIRMED")
        return trade

    async def hand_over(self, trade: str) -> str:
        await self.anna.step(trade, "handover", code=self.ben.trades.trade(trade)["code"])
        await self.ben.wait_for_trade(trade, lambda shown: shown["legs"][0]["handed_over"])
        return trade

    async def give_back(self, trade: str) -> None:
        shown = await self.anna.wait_for_trade(trade, lambda shown: shown["return_code"])
        await self.ben.step(trade, "return", code=shown["return_code"])
        await self.anna.wait_for_trade(trade, lambda shown: shown["legs"][0]["returned"])


@asynccontextmanager
async def two_traders() -> AsyncIterator[Pair]:
    async with street(MemoryNetworkFactory()) as lane:
        anna, ben = await lane.start_connected("Anna", "Ben")
        yield Pair(Trader(anna), Trader(ben), lane)
