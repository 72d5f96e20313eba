"""Real nodes that trade goods which their maker recalls."""

from __future__ import annotations

from itertools import count
from typing import Any, Final, NamedTuple

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

RECALL: Final = "Glass splinters."
_BATCHES: Final = count(1)


class Goods(NamedTuple):
    """An item on offer. Each has a batch of its own, so that tests can share nodes."""

    maker: LocalNode
    name: str
    batch: str
    item: str
    lot: str

    def recall(self, *nodes: LocalNode) -> None:
        """Publish a recall, and wait until `nodes` know that it applies to the offer."""
        self.maker.post("/v1/own-notices", {"kind": "recall", "text": RECALL, "batch": self.batch})
        path = f"/v1/lots/{self.lot}/history"
        wait_for("the recall", lambda: all(node.get(path, anyway=1)["recalls"] for node in nodes))


def plain_offer(seller: LocalNode, buyer: LocalNode, name: str, **fields: Any) -> str:
    """List one piece for 5 euros, and return the offer's id once `buyer` has it."""
    price = {"minor": 500, "per_amount": 1, "currency": "EUR"}
    lot = {"side": "offer", "name": name, "unit": "H87", "amount": 1, "price": price, **fields}
    lot_id: str = seller.post("/v1/lots", {"lots": [lot]})["results"][0]["id"]
    buyer.wait_for_offer(lot_id)
    return lot_id


def offer_goods(seller: LocalNode, buyer: LocalNode, name: str, **fields: Any) -> Goods:
    """Register an item with `seller` as its manufacturer, and offer it with its history."""
    batch = f"B{next(_BATCHES)}"
    product = {"name": name, "batch": batch}
    mint = seller.post("/v1/mints", {"product": product, "serials": [batch]})["id"]
    (item,) = seller.post(f"/v1/mints/{mint}/make", {"serials": [batch]})["things"]
    entry = seller.post(f"/v1/things/{item['id']}/publish")["entry"]
    lot = plain_offer(seller, buyer, name, thing=entry, **fields)
    return Goods(seller, name, batch, item["id"], lot)
