"""Calls the API routes for a user's own items, as documented in the API reference."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

Ask = Callable[..., Any]


def call_item_routes(anna: Ask, bo: Ask, wait_for: Callable[[str, Callable[[], Any]], Any]) -> None:
    """Call the inventory routes: add, edit and offer an item, and read its history from a peer."""
    product = {
        "name": "Coolant",
        "unit": "MLT",
        "category": "car",
        "brand": "Acme",
        "model": "G12",
        "gtin": "4006381333931",
        "batch": "L7",
        "serial": "7",
        "made_ms": 1_700_000_000_000,
        "best_before_ms": 4_000_000_000_000,
        "opened_for_s": 86_400 * 700,
        "warranty_until_ms": 1_900_000_000_000,
        "grams": 1100,
        "materials": [{"name": "Glycol", "grams": 500, "recycled_percent": 10}],
        "fits": ["VW Golf"],
        "take_back": "At the recycling yard",
        "link": "https://acme.example/g12",
        "battery": {"chemistry": "NMC"},
    }
    new = {"product": product, "amount": 1000, "notes": {"place": ["Garage"], "tags": ["car"]}}
    (one,) = anna("POST /v1/things", things=[new])["things"]
    anna("POST /v1/things/{id}/happened", one["id"], kind="used", amount=100)
    anna("POST /v1/things/{id}/happened", one["id"], kind="opened")
    anna("POST /v1/things/{id}/take-back", one["id"])
    anna("POST /v1/things/{id}/note", one["id"], notes={"text": "The blue one"})
    off = anna("POST /v1/things/{id}/split", one["id"], amount=400)
    whole = anna("POST /v1/things/{id}/merge", one["id"], other=off["id"])
    entry = anna("POST /v1/things/{id}/publish", whole["id"])["entry"]
    assert anna("GET /v1/things/{id}", whole["id"])["proven"]
    assert anna("GET /v1/things/account", query="?figure=used")["entries"]
    price = {"minor": 500, "per_amount": 900, "currency": "EUR"}
    offer = {"side": "offer", "name": "Coolant", "unit": "MLT", "amount": 900, "price": price}
    lot = anna("POST /v1/lots", lots=[{**offer, "thing": entry}])["results"][0]["id"]
    wait_for("the coolant", lambda: lot in {one["id"] for one in bo("GET /v1/book")["lots"]})
    assert bo("GET /v1/lots/{id}/history", lot)["owners"] == 1
    parts = ["name", "best_before", "repairs", "recalls", "battery", "give_back", "offer"]
    notes = {"scan_shows": parts, "give_back": "Ring at number 12"}
    anna("POST /v1/things/{id}/note", whole["id"], notes=notes)
    label = anna("GET /v1/things/{id}/label", whole["id"], query="?host=ada.example")
    seen = anna("GET /v1/scanned", query=f"?link={label['link']}")
    assert seen["shown"].keys() == set(parts)
    anna("POST /v1/lots/{id}/close", lot)
    anna("POST /v1/things/{id}/forget", off["id"])
    assert anna("GET /v1/things")["things"]
