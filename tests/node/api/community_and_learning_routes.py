"""Calls the API routes for community nodes, flagged offers and learned models."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

Ask = Callable[..., Any]


def call_community_routes(
    anna: Ask, bo: Ask, wait_for: Callable[[str, Callable[[], Any]], Any]
) -> None:
    """Call the routes to run and join a community node, and to report and take down an offer."""
    assert anna("GET /livez")["ok"]
    assert anna("GET /readyz")["neighbour"]
    assert anna("POST /v1/street", on=True)["since_ms"]
    assert anna("GET /v1/street")["on"]
    opened = anna("POST /v1/street/link", addresses=["127.0.0.1"])
    assert anna("GET /v1/street/link", query="?check=1") == opened | {"checked": True}
    assert bo("POST /v1/join", address=opened["link"])["community"] == opened["name"]
    (community,) = bo("GET /v1/communities")["communities"]
    assert not bo("POST /v1/communities/leave", peer_id=community["peer_id"])["connected"]
    bo("POST /v1/join", address=opened["link"])
    price = {"minor": 300, "per_amount": 1, "currency": "EUR"}
    toaster = {"side": "offer", "name": "Toaster", "unit": "H87", "amount": 1, "price": price}
    lot = bo("POST /v1/lots", lots=[toaster])["results"][0]["id"]
    wait_for("it", lambda: [one for one in anna("GET /v1/book")["lots"] if one["id"] == lot])
    anna("POST /v1/flags", lot=lot, why="unsafe", text="Its cable is torn")
    wait_for("the flag", lambda: bo("GET /v1/flags", query=f"?lot={lot}")["offers"][0]["flags"])
    (taken,) = anna("POST /v1/taken-down", lot=lot, why="It may catch fire")["offers"]
    assert taken["taken_down"]["why"] == "It may catch fire"
    (served,) = wait_for("the member", lambda: anna("GET /v1/street")["people"])
    (told,) = anna("POST /v1/street", on=False)["told"]
    assert told["author"] == served["author"]


def call_learning_routes(anna: Ask, bo: Ask) -> None:
    """Train the first node's market models, and call the prediction routes on both nodes."""
    learned = anna("POST /v1/learned")
    assert learned["deeds"]
    assert anna("GET /v1/learned") == learned
    assert anna("GET /v1/learned/about", query="?name=Jam&unit=H87&days=7")["kind"] == "food/jam"
    assert bo("GET /v1/learned/suited").keys() == {"offers"}
    assert bo("GET /v1/learned/next-hour").keys() == {"places"}
