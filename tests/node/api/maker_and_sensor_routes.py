"""Calls the API routes for makers, documents, sensors and rules."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

Ask = Callable[..., Any]
Wait = Callable[[str, Callable[[], Any]], Any]


def call_document_routes(anna: Ask, bo: Ask) -> None:
    """Export an item in standard document formats, and import it on another node."""
    thing = anna("GET /v1/things")["things"][0]["id"]
    asked = anna("GET /v1/things/{id}/document", thing, query="?form=epcis&signed=1")
    taken = bo("POST /v1/things/documents", document=asked["document"])
    assert taken["things"] or taken["known"]
    assert anna("GET /v1/things/{id}/document", thing, query="?form=link&host=a.example")["link"]
    code = anna("GET /v1/code", query="?text=4006381333931")
    assert code["gtin"]


def call_maker_routes(anna: Ask, bo: Ask, wait_for: Wait) -> None:
    """Call the maker routes: issue serial numbers, recall a batch, reply, and offer refills."""
    product = {"name": "Heather honey", "batch": "H1"}
    mint = anna("POST /v1/mints", product=product, first="J1", last="J3")["id"]
    assert anna("GET /v1/mints")["mints"]
    assert len(anna("GET /v1/mints/{id}", mint)["serials"]) == 3
    anna("GET /v1/mints/{id}/codes", mint, query="?limit=1")
    (made,) = anna("POST /v1/mints/{id}/make", mint, serials=["J1"])["things"]
    maker = anna("GET /v1/id")["author"]
    bought = {**product, "maker": maker, "second_hand": True}
    (jar,) = bo("POST /v1/things", things=[{"product": bought}])["things"]
    anna("POST /v1/own-notices", kind="recall", text="Too much pollen", batch="H1")
    wait_for("the recall", lambda: bo("GET /v1/maker-notices")["notices"])
    (notice,) = bo("GET /v1/maker-notices", query=f"?thing={jar['id']}")["notices"]
    bo("POST /v1/maker-notices/{id}/answer", notice["id"], thing=jar["id"], text="Eaten already")

    def answers() -> list[Any]:
        found: list[Any] = anna("GET /v1/own-notices")["notices"][0]["answers"]
        return found

    (answer,) = wait_for("an answer", answers)
    anna("POST /v1/thing-answers/{id}/reply", answer["id"], text="Thank you")
    wait_for("a reply", lambda: _replies(bo, notice["id"]))
    bo("POST /v1/muted-makers", maker=notice["maker"])
    assert bo("GET /v1/muted-makers")["makers"]
    bo("POST /v1/muted-makers", maker=notice["maker"], muted=False)
    _subscribe_to_refills(anna, bo, wait_for)
    _bid_on_recalled(anna, bo, wait_for, made["id"])


def _bid_on_recalled(anna: Ask, bo: Ask, wait_for: Wait, item: str) -> None:
    entry = anna("POST /v1/things/{id}/publish", item)["entry"]
    price = {"minor": 500, "per_amount": 1, "currency": "EUR"}
    offer = {"side": "offer", "name": "Honey", "unit": "H87", "amount": 1, "price": price}
    lot = anna("POST /v1/lots", lots=[offer | {"thing": entry}])["results"][0]["id"]
    wait_for("the offer", lambda: any(known["id"] == lot for known in bo("GET /v1/book")["lots"]))
    assert bo("POST /v1/bids", lot=lot, total_minor=400)["recalls"]
    anna("POST /v1/lots/{id}/close", lot)


def _subscribe_to_refills(anna: Ask, bo: Ask, wait_for: Wait) -> None:
    offer = anna("POST /v1/own-refills", name="Heather honey", price="4 EUR", every="500 km")
    (refill,) = wait_for("the offer", lambda: bo("GET /v1/refills")["refills"])
    bo("POST /v1/refills/{id}/subscribe", refill["id"])
    bo("POST /v1/refills/{id}/mileage", refill["id"], mileage="1000", vehicle_name="Van")
    bo("POST /v1/refills/{id}/fetch", refill["id"])
    wait_for("its listing", lambda: bo("GET /v1/refills")["refills"][0]["sources"])
    bo("POST /v1/refills/{id}/cancel", refill["id"])
    anna("POST /v1/own-refills/{id}/stop", offer["notice"])


def _replies(bo: Ask, notice: str) -> list[Any]:
    found = [one for one in bo("GET /v1/maker-notices")["notices"] if one["id"] == notice]
    replies: list[Any] = found[0]["things"][0]["answer"]["replies"]
    return replies


def call_sensor_routes(anna: Ask, folder: Path, wait_for: Wait) -> None:
    """Add a file as a sensor source, link it to an item, and let a rule draft a request."""
    file = folder / "jar.json"
    file.write_text(json.dumps({"level": 12, "unit": "%"}) + "\n")
    source = anna("POST /v1/sources", address=f"file:{file}")
    found = wait_for("a sensor", lambda: anna("GET /v1/sensors")["found"])
    (thing,) = anna("POST /v1/things", things=[{"product": {"name": "Flour", "unit": "GRM"},
                                                "amount": 1000}])["things"]  # fmt: skip
    sensor = anna("POST /v1/sensors", sensor=found[0]["sensor"], thing=thing["id"])
    rule = anna("POST /v1/rules", words="when flour is under 200 g, ask for 500 g")
    with file.open("a") as more:
        more.write(json.dumps({"level": 11, "time": int(time.time())}) + "\n")
    wait_for("a draft", lambda: anna("GET /v1/drafts")["drafts"])
    assert anna("GET /v1/rules")["rules"]
    assert anna("GET /v1/sensors/{id}", sensor["id"])["series"]
    (draft,) = [one for one in anna("GET /v1/drafts")["drafts"] if one["name"] == "Flour"]
    anna("POST /v1/drafts/{id}/{step}", draft["id"], "agree")
    anna("POST /v1/drafts/{id}/{step}", draft["id"], "undo")
    anna("POST /v1/rules/{id}/remove", rule["id"])
    anna("POST /v1/sensors/{id}/forget", sensor["id"])
    anna("POST /v1/sources/{id}/remove", source["id"])
