"""Local trades from the ledger become the basis of a suggested price."""

from __future__ import annotations

from pathlib import Path

import numpy as np
import pytest
from tests.node.features.learning.market import NOW_MS, OldMarket
from tests.node.features.learning.test_learning_node import lot

from passby.geo.cells import cell_at, cell_text
from passby.node.clock import machine_clock
from passby.node.features.learning.local_prices import local_prices
from passby.node.features.learning.trained_models import learn
from passby.node.features.learning.training_data import DAY_MS, MarketEventType
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.node.market.expiry_price import Goods, suggest_price
from passby.protocol.units import Unit


@pytest.mark.parametrize(
    ("taken", "basis", "reference"), [(3, "trades", 400), (2, "original", 2000)]
)
def test_only_offers_that_found_a_buyer_are_used_as_reference_sales_for_a_suggested_price(
    taken: int, basis: str, reference: int
) -> None:
    market = OldMarket()
    for number, minor in enumerate((400, 400, 400, 900, 900, 900, 900)):
        market.offer(f"seller {number}", "honey", minor, days_ago=10)
    market.read()
    rows = market.history.rows
    proposals = rows[rows["price"] == 400][:taken].copy()
    proposals["deed"] = MarketEventType.TOOK
    market.history.rows = np.concatenate([rows, proposals])
    (price,) = learn(market.history, NOW_MS, set())[0].prices

    goods = Goods("honey", Unit.PIECE, 1, "EUR", NOW_MS + 20 * DAY_MS, 2000)
    suggestion = suggest_price(goods, NOW_MS, local_prices(price, None, 20))
    assert suggestion is not None
    assert (suggestion.basis, suggestion.reference_minor) == (basis, reference)
    assert 0 < suggestion.price.knots[-1][1] < suggestion.price.minor <= reference


@pytest.mark.long
@pytest.mark.e2e
def test_a_node_prices_goods_from_its_neighbours_trades(tmp_path: Path) -> None:
    place, now_ms = cell_text(cell_at(52.37, 4.88)), machine_clock()
    anna, bo, cy = nodes = [
        LocalNode(tmp_path / name, name, place, port, now_ms)
        for name, port in zip(("Anna", "Bo", "Cy"), free_ports(3), strict=True)
    ]
    try:
        for node in nodes:
            node.start()
        for node in nodes:
            node.wait_until_up()
        for seller in (bo, cy):
            seller.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
            seller.post(
                "/v1/lots", {"lots": [lot("offer", "Honey", 400), lot("offer", "Honey", 400)]}
            )
        wait_for("the offers", lambda: len(anna.get("/v1/book", own=0)["lots"]) == 4)
        goods = {"name": "Forest honey", "amount": 2, "best_before_ms": now_ms + 20 * DAY_MS}
        anna.post("/v1/learned")
        assert anna.post("/v1/suggest-price", goods)["basis"] == "offers"
        for offer in anna.get("/v1/book", own=0)["lots"][:3]:
            anna.post("/v1/trades", {"lot": offer["id"]})
        anna.post("/v1/learned")
        assert anna.post("/v1/suggest-price", goods)["reason"] == (
            "Based on 3 local listings that found a buyer, typically at 8.00 EUR for 2 pc, "
            "with 20 days left."
        )
    finally:
        for node in nodes:
            node.stop()
