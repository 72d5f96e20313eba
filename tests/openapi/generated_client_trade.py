"""Completes a trade with `passby_client`, which openapi-python-client has generated.

The arguments are the API sockets of the seller and the buyer. This program runs in the tools'
environment, and imports nothing from passby.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from typing import Any, Final
from uuid import uuid4

import httpx
from passby_client import Client, models
from passby_client.api.listings import post_lots
from passby_client.api.search import get_book
from passby_client.api.trades import get_trades_by_id, post_trades, post_trades_by_id_by_step

_WAIT_S: Final = 60


def connect(socket_path: str) -> Client:
    transport = httpx.HTTPTransport(uds=socket_path)
    return Client(
        "http://passby", raise_on_unexpected_status=True, httpx_args={"transport": transport}
    )


def poll(request: Callable[[], Any], is_ready: Callable[[Any], object]) -> Any:
    deadline_s = time.monotonic() + _WAIT_S
    while isinstance(response := request(), models.ErrorResponse) or not is_ready(response):
        assert time.monotonic() < deadline_s, response
        time.sleep(0.1)
    return response


def trade(seller: Client, buyer: Client) -> None:
    price = models.Price(minor=300, per_amount=1, currency="EUR")
    listing = models.Listing(models.ListingSide.OFFER, "Quince jam", "H87", 4, price)
    post_lots.sync(client=seller, body=models.LotsBody([listing]), idempotency_key=uuid4().hex)
    (offer,) = poll(
        lambda: get_book.sync(client=buyer, text="quince", own=False), lambda found: found.lots
    ).lots

    def propose(total_minor: int) -> Any:
        terms = models.DisplayedTerms(total_minor=total_minor)
        return post_trades.sync(
            client=buyer, body=models.ProposeBody(lot=offer.id, amount=2, seen=[terms])
        )

    assert propose(500).error.now[0].total_minor == 600
    trade_id = propose(600).id

    def wait(client: Client, state: str) -> models.Trade:
        current = poll(
            lambda: get_trades_by_id.sync(trade_id, client=client),
            lambda trade: trade.state == state,
        )
        print(state)
        return current

    def step(client: Client, name: str, **fields: Any) -> None:
        response = post_trades_by_id_by_step.sync(
            trade_id,
            models.PostTradesByIdByStepStep(name),
            client=client,
            body=models.StepBody(**fields),
        )
        assert isinstance(response, models.Trade), response

    wait(seller, "PROPOSED")
    step(seller, "accept")
    code = wait(buyer, "CONFIRMED").code
    wait(seller, "CONFIRMED")
    step(seller, "handover", code=code)
    wait(buyer, "IN_CUSTODY")
    step(buyer, "receive")
    wait(seller, "DELIVERED")
    step(seller, "paid")
    wait(buyer, "SETTLED")


if __name__ == "__main__":
    trade(*map(connect, sys.argv[1:]))
