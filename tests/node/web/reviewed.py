"""A completed trade with a one-star review."""

from __future__ import annotations

from typing import Final

from tests.node.web.every_state import listing_body, publish_listings, take_step

from passby.node.lab.demo.local_cluster import LocalNode, wait_for

COMPLAINT: Final = "Half of them were <b>rotten</b>"


def badly_reviewed(seller: LocalNode, buyer: LocalNode, *, is_named: bool = False) -> str:
    """Have `buyer` buy apples and give one star. Return the id of the trade."""
    (apples,) = publish_listings(seller, listing_body("Apples"))
    buyer.wait_for_offer(apples)
    trade: str = buyer.post("/v1/trades", {"lot": apples})["id"]
    for step in ("accept", "handover", "<receive", "paid"):
        take_step(seller, buyer, trade, step)
    buyer.wait_for_state(trade, "SETTLED")
    review = {"stars": 1, "text": COMPLAINT} | ({"reveal_buyer": True} if is_named else {})
    buyer.post(f"/v1/trades/{trade}/rate", review)
    for node in (seller, buyer):
        wait_for(
            "the review", lambda node=node: node.get("/v1/reviews", author=seller.name)["total"]
        )
    return trade
