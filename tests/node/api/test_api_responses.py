"""The responses and events of two real nodes match the OpenAPI document."""

from __future__ import annotations

import json
import re
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Final

import pytest
from tests.node.api.community_and_learning_routes import call_community_routes, call_learning_routes
from tests.node.api.item_routes import call_item_routes
from tests.node.api.maker_and_sensor_routes import (
    call_document_routes,
    call_maker_routes,
    call_sensor_routes,
)
from tests.node.api.page import EVENTS
from tests.node.api.schema_check import ResponseChecker, operations
from tests.node.web.http_client import open_sign_in_link
from tests.polling import wait_for_chain

from passby.geo.cells import cell_at, cell_text
from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.errors import LocalError
from passby.protocol.keys import Certificate, SigningKey

pytestmark = pytest.mark.e2e

CELL: Final = cell_text(cell_at(52.375, 4.884))
DAY_MS: Final = 24 * 3600 * 1000
NOT_TOLD = {"taken", "warning", "backup", "neighbour-search", "delivery"}
"""Event kinds that the API calls in this module need not trigger."""
NOT_ASKED: Final = {
    "POST /v1/discovery/search",  # needs DHT servers; see `tests/routers/test_provider_records.py`
    "GET /v1/backup",  # tested in `tests/node/api/test_api.py`
    "GET /v1/events",
    "GET /v1/pictures/{id}",  # tested in `tests/node/web`
    "POST /v1/pictures",
    "GET /v1/chat-photos/{id}",  # `tests/node/web/pages/test_chat_photos.py`
    "POST /v1/chat-photos",
    "GET /v1/photo-model",  # needs a model; see `tests/node/features/photo_recognition`
    "POST /v1/photo-model",
    "POST /v1/road-map/check",  # needs map data; see `tests/node/features/road_map`
    "POST /v1/road-map/import",
    "GET /v1/pictures/{id}/names",
    "GET /v1/pictures/{id}/mine",
    "GET /v1/phones",  # tested in `tests/node/web`, with push notifications
    "POST /v1/passes/{id}/tell",
    "POST /v1/lots/{id}/share",  # tested in `tests/node/web`
    "GET /v1/invitation",  # `tests/node/features/invitations/test_invitations.py`
    "GET /v1/invitation/{id}",
    "POST /v1/invitation/street",
    "GET /v1/hosting",  # `tests/node/features/guest_hosting/test_certificate_renewal.py`
    "POST /v1/hosting",
    "POST /v1/hosting/off",
    "POST /v1/hosting/check",
    "POST /v1/hosting/sign-in",  # `tests/browser/browser_hosting.py`
    "POST /v1/hosting/remove",
    "GET /v1/street/nodes",  # `tests/node/features/community_node/town.py` has several nodes
    "POST /v1/street/nodes",
    "POST /v1/street/nodes/remove",
    "POST /v1/hosting/pass-on",
    "GET /v1/tunnel",  # `tests/node/features/guest_hosting/tunnel/test_front.py`
    "POST /v1/tunnel",
    "GET /v1/tunnel/fronts",
    "POST /v1/tunnel/off",
    "GET /v1/hosting/tunnels",
    "POST /v1/hosting/tunnels",
    "POST /v1/hosting/tunnels/{id}",
    "GET /v1/board",  # `tests/node/features/public_offers/test_board_api.py`
    "GET /v1/board/own",
    "POST /v1/lots/{id}/board",
    "GET /v1/shared",
    "GET /v1/shared/{id}",
    "POST /v1/code",  # takes a photo: `tests/node/pictures`
    "POST /v1/things/import",  # takes a file: `tests/node/cli`
    "POST /v1/things/import/undo",
    "POST /v1/words",  # shows a new node's recovery phrase: `tests/node/web`
    "POST /v1/restart",  # `tests/node/cli/test_edit_offers.py` uses it to move house
    "GET /v1/devices/{id}/left",  # a lost device or a copied data directory: `tests/node/cli`
    "POST /v1/devices/{id}/take-over",
    "POST /v1/unlock",
    "GET /v1/repairs",  # damaged files: `tests/crash`
    "POST /v1/repairs",
    "GET /v1/repairs/ledger",  # `tests/node/features/diagnostics`
    "POST /v1/repairs/ledger",
}
"""Routes that this module does not call. The comments say where they are tested."""


OFFER: Final[dict[str, Any]] = {
    "side": "offer",
    "name": "Brake fluid DOT 4",
    "category": "fluids/brake-fluid",
    "unit": "MLT",
    "amount": 946,
    "price": {"minor": 400, "per_amount": 946, "currency": "EUR"},
    "fits": ["VW Golf"],
    "swap": [{"category": "food/eggs", "unit": "H87", "amount": 6}],
}


class Caller:
    """An API client for one node that checks each response against the OpenAPI document."""

    def __init__(self, node: LocalNode, seen: ResponseChecker) -> None:
        self.node = node
        self.seen = seen
        self.events: list[dict[str, Any]] = []
        self.calls: list[dict[str, Any]] = []

    def listen(self) -> None:
        """Record the node's events until it stops."""

        def lines() -> None:
            with suppress(LocalError):
                for line in self.node.client.lines("/v1/events"):
                    if line.startswith("data:"):
                        self.events.append(json.loads(line.removeprefix("data:")))

        threading.Thread(target=lines, daemon=True).start()

    def told(self) -> set[str]:
        """Return the kinds of event received so far."""
        return {event["kind"] for event in self.events}

    def __call__(self, route: str, *ids: str, query: str = "", **body: Any) -> Any:
        """Call a documented route, with `ids` filled into its path."""
        method, path = route.split()
        parts = iter(ids)
        path = re.sub(r"{\w+}", lambda _: next(parts), path) + query
        answer = self.node.client.call(method, path, body=body if method == "POST" else None)
        self.seen.check(route, answer)
        self.calls.append(
            {"route": route, "ids": ids, "query": query, "body": body, "response": answer}
        )
        return answer


@contextmanager
def running_pair(tmp_path: Path) -> Iterator[tuple[Caller, Caller]]:
    """Yield callers for Anna, who has an offer, and for her neighbour Bo."""
    seen, now_ms = ResponseChecker(), time.time_ns() // 1_000_000
    nodes = [
        LocalNode(tmp_path / name, name, CELL, port, now_ms)
        for name, port in zip(("Anna", "Bo"), free_ports(2), strict=True)
    ]
    config = nodes[0].home.config_path.read_text()
    nodes[0].home.write_config(with_value(config, "pay_to", "NL91 ABNA 0417 1643 00"))
    ban = {"whom": "192.0.2.0/24", "count": 1, "since_ms": now_ms, "until_ms": now_ms + DAY_MS}
    nodes[1].home.standing_path.write_text(json.dumps({"bans": [ban]}))
    nodes[1].home.standing_path.chmod(0o600)
    try:
        for node in nodes:
            node.start()
        for node in nodes:
            node.wait_until_up()
        anna, bo = (Caller(node, seen) for node in nodes)
        for each in (anna, bo):
            each.listen()
        bo("POST /v1/join", address=anna("GET /v1/invite")["link"])
        anna("POST /v1/lots", lots=[OFFER])
        wait_for("the offer", lambda: bo("GET /v1/book")["lots"])
        yield anna, bo
    finally:
        for node in nodes:
            node.stop()


def call_every_route(anna: Caller, bo: Caller) -> None:
    """Call all routes except `NOT_ASKED` and the shutdown. The API fuzzer also starts with this."""
    call_node_routes(bo)
    call_web_ui_routes(bo)
    call_people_routes(bo)
    lot, request = call_market_routes(anna, bo)
    call_message_routes(anna, bo, lot)
    call_trade_routes(anna, bo, lot, request)
    call_parsing_routes(anna, lot)
    check_import_undo(anna)
    check_edit_and_cancel(anna, bo)
    check_declined_request(anna, bo)
    check_overdue_loan(anna, bo)
    check_payment_totals(anna, bo)
    call_private_data_routes(anna, bo)
    call_item_routes(anna, bo, wait_for)
    call_document_routes(anna, bo)
    call_maker_routes(anna, bo, wait_for)
    call_sensor_routes(anna, anna.node.home.path.parent, wait_for)
    call_community_routes(anna, bo, wait_for)
    call_learning_routes(anna, bo)
    call_ledger_routes(anna, bo)


def test_responses_and_events_match_the_schema(tmp_path: Path) -> None:
    with running_pair(tmp_path) as (anna, bo):
        call_every_route(anna, bo)
        bo("POST /v1/leave")
        bo("POST /v1/shutdown")
        wait_for("the farewell", lambda: "peer-disconnected" in anna.told())
    seen = bo.seen
    assert operations().keys() - seen.routes == NOT_ASKED
    assert EVENTS.keys() - anna.told() - bo.told() <= NOT_TOLD
    for event in (*anna.events, *bo.events):
        seen.check("GET /v1/events", event)
    assert not seen.mismatches, "\n".join(sorted(seen.mismatches))


def call_node_routes(bo: Caller) -> None:
    for path in ("/healthz", "/v1/id", "/v1/status", "/v1/doctor", "/v1/words", "/v1/openapi.json"):
        bo(f"GET {path}")
    bo("GET /v1/road-map")
    bo("POST /v1/road-map/cancel")
    bo("POST /v1/road-map/remove")
    bo("POST /v1/clock/accept")


def call_web_ui_routes(bo: Caller) -> None:
    """Change a setting, sign a browser in, and revoke its session."""
    assert bo("POST /v1/settings", key="place", value="the blue door")["value"] == "the blue door"
    assert {"key", "value", "meaning"} == bo("GET /v1/settings")["settings"][0].keys()
    open_sign_in_link(bo("POST /v1/page")["link"])
    (held,) = bo("GET /v1/passes")["passes"]
    assert bo("POST /v1/passes/{id}/take-back", held["id"]) == held
    assert [one["here"] for one in bo("GET /v1/devices")["devices"]] == [True]
    later = bo("POST /v1/reminders", text="Bring back the ladder", at_ms=2**41)
    assert bo("GET /v1/reminders")["reminders"] == [later]
    assert bo("POST /v1/reminders/{id}/drop", later["id"]) == later


def call_people_routes(bo: Caller) -> None:
    bo("POST /v1/vouches", author="Anna")
    bo("POST /v1/followed", author="Anna")
    bo("POST /v1/blocked", who="198.51.100.0/24")
    for path in ("/v1/peers", "/v1/vouches", "/v1/followed", "/v1/blocked"):
        bo(f"GET {path}")
    assert bo("GET /v1/neighbour-search")["neighbours"]
    assert bo("GET /v1/discovery")["state"] == "off"
    assert bo("GET /v1/which", query="?for=person&words=Anna")["found"]
    assert (
        bo("GET /v1/which", query="?for=person&words=Anna+is+here&name_max=3")["rest"] == "is here"
    )
    bo("POST /v1/followed", author="Anna", follows=False)
    with pytest.raises(LocalError, match="haven't blocked anyone called “”"):
        bo("POST /v1/blocked", who="", blocks=False)
    bo("POST /v1/blocked", who="198.51.100.0/24", blocks=False)
    bo("POST /v1/bans/lift", whom="192.0.2.0/24")


def call_market_routes(anna: Caller, bo: Caller) -> tuple[str, str]:
    """Call the listing routes. Return the ids of Anna's offer and Bo's matching request."""
    oil = OFFER | {"name": "Oil", "lowest": OFFER["price"] | {"minor": 300}}
    rows = {"source": "oil.csv", "keys": ["oil"]}
    assert anna("POST /v1/imports", **rows)["rows"] == 1
    lot = anna("POST /v1/lots", lots=[oil], run="1", **rows)["results"][0]["id"]
    request = {key: OFFER[key] for key in ("category", "unit", "price")}
    request |= {"side": "request", "name": "Oil", "amount": 400}
    eggs = OFFER | {"name": "Eggs", "category": "food/eggs", "unit": "H87", "amount": 12}
    eggs["swap"] = [{"category": OFFER["category"], "unit": "MLT", "amount": 473}]
    asked, _, wrong = bo("POST /v1/lots", lots=[request, eggs, {}])["results"]
    assert wrong["error"]["message"]
    (kept,) = bo("POST /v1/lots", lots=[eggs], source="eggs.csv", keys=["1"])["results"]
    bo("POST /v1/garage", name="VW Golf 2009")
    wait_for("the lot", lambda: [x for x in bo("GET /v1/book")["lots"] if x["id"] == lot])
    assert bo("GET /v1/lots/{id}", lot)["fits_yours"]
    assert bo("GET /v1/matches", query=f"?lot={asked['id']}&limit=5")["matches"]
    assert bo("GET /v1/swaps")["swaps"]
    favourite = bo("POST /v1/favourites", lot=lot)
    assert bo("GET /v1/favourites")["favourites"] == [favourite]
    assert bo("POST /v1/favourites/{id}/remove", lot) == favourite
    bo("POST /v1/lots/{id}/close", kept["id"])
    (ended,) = bo("GET /v1/ended")["ended"]
    assert (ended["why"], ended["lot"]["price"]["knots"]) == ("closed", [])
    assert bo("POST /v1/lots/{id}/retract", kept["id"])["entries"] == [kept["id"]]
    bo("POST /v1/ledger/entries/{id}/erase", kept["id"])
    return lot, asked["id"]


def call_message_routes(anna: Caller, bo: Caller, lot: str) -> None:
    anna("POST /v1/mailbox/serve", author="Bo")
    bo("POST /v1/mailbox/use", at=bo("GET /v1/peers")["peers"][0]["peer_id"])
    bo("GET /v1/mailbox")
    thread = bo("POST /v1/questions", lot=lot, text="Is it still there?")["id"]
    assert thread in [one["id"] for one in bo("GET /v1/threads")["threads"]]
    bo("POST /v1/threads/{id}/say", thread, text="I can come today.")
    bo("POST /v1/threads/{id}/read", thread)
    bo("GET /v1/threads/{id}", thread)
    bo("POST /v1/threads/{id}/delete", thread)
    for path in ("GET /v1/notify", "POST /v1/notify/test"):
        bo(path)
    bo("POST /v1/bids", lot=lot, amount=100, total_minor=1, text="For a moped")
    bids = wait_for(
        "the bid", lambda: [x for x in anna("GET /v1/quotes")["bids"] if x["about"] == lot]
    )
    anna("POST /v1/bids/{id}/refuse", bids[0]["id"], text="That is too little.")
    window = {"from_ms": 0, "until_ms": time.time_ns() // 1_000_000 + DAY_MS}
    place = [52.375, 4.884]
    anna("POST /v1/quotes", about=lot, lot=lot, total_minor=40, at=place, window=window)
    wait_for("the quote", lambda: bo("GET /v1/quotes")["quotes"])

    def offered(who: Caller, total_minor: int) -> Any:
        def ids() -> list[str]:
            offers = who("GET /v1/price-offers")["offers"]
            return [offer["id"] for offer in offers if offer["total_minor"] == total_minor]

        return wait_for("the price offer", ids)[0]

    bo("POST /v1/price-offers/{id}/counter", offered(bo, 40), total_minor=2)
    anna("POST /v1/price-offers/{id}/decline", offered(anna, 2))
    bo("POST /v1/price-offers", lot=lot, amount=100, total_minor=3)
    anna("POST /v1/price-offers/{id}/accept", offered(anna, 3))


def call_trade_routes(anna: Caller, bo: Caller, lot: str, request: str) -> None:
    trade = bo("POST /v1/trades", lot=lot, request=request, text="Most of it?")["id"]

    def step(who: Caller, name: str, state: str, **body: Any) -> None:
        def is_there() -> bool:
            found = who("GET /v1/trades")["trades"]
            return (trade, state) in [(each["id"], each["state"]) for each in found]

        wait_for(state, is_there)
        who("POST /v1/trades/{id}/{step}", trade, name, **body)

    step(anna, "accept", "PROPOSED")
    step(bo, "say", "CONFIRMED", text="I am at the gate")
    vkey = anna("GET /v1/witnesses")["vkey"]
    policy = bo.node.home.policy_path
    policy.write_text(f"witness anna {vkey}\nquorum anna\n")
    policy.chmod(0o600)
    step(bo, "check", "CONFIRMED")
    code = bo("GET /v1/trades/{id}", trade)["code"]
    step(anna, "handover", "CONFIRMED", code=code)
    step(bo, "receive", "IN_CUSTODY")
    step(bo, "pay", "DELIVERED")
    step(bo, "rate", "DELIVERED", stars=5, text="As described")
    step(anna, "paid", "DELIVERED")
    step(anna, "rate", "SETTLED", stars=5, text="As described")
    anna("GET /v1/witnesses")
    assert not bo("GET /v1/witnesses/{id}", trade)["proven_false"]
    counted = bo("GET /v1/lots/{id}/recount", lot)
    assert counted["left"] == counted["stored"] == bo("GET /v1/lots/{id}", lot)["remaining"]
    wait_for("the news", lambda: anna("GET /v1/news")["notices"])
    anna("POST /v1/news/seen")
    wait_for("the rating", lambda: anna("GET /v1/reputation", query="?author=Bo")["ratings"])
    wait_for("the review", lambda: anna("GET /v1/reviews")["reviews"])
    assert anna("POST /v1/reviews/{trade}/reply", trade, text="Thank you")["reply"]


def call_parsing_routes(anna: Caller, lot: str) -> None:
    """Check the routes that parse free text and suggest prices, including ambiguous input."""
    said = anna("POST /v1/read", words="sell three jars of jam for 2 euro each", commands=["buy"])
    assert (said["do"], said["lot"]["amount"], said["line"][0]) == ("sell", 3, "offer")
    assert anna("POST /v1/read", words="buy 2 or 3 jars", commands=["buy"])["question"]
    jam = anna("POST /v1/understand", words="3 jars of jam, 2 euro each", until="some day")
    assert (jam["lot"]["amount"], list(jam["faults"])) == (3, ["until"])
    assert len(anna("POST /v1/understand", words="3 jars of jam, 5 euro")["readings"]) == 2
    milk = anna("POST /v1/understand", words="milk, expires in five weeks, cost 2 euro new")
    assert milk["suggestion"]["label"] == "1.00-0.40EUR"
    priced = anna(
        "POST /v1/suggest-price", name="milk", best_before_ms=milk["lot"]["best_before_ms"]
    )
    assert priced["basis"] == "token"
    half = anna(
        "POST /v1/suggest-price",
        name="milk",
        best_before_ms=milk["lot"]["best_before_ms"],
        original_minor=400,
        original_amount=2,
    )
    assert (half["reference_minor"], half["original_minor"]) == (200, 400)
    news = anna("POST /v1/lots/{id}/understand", lot, words="call it motor oil")
    assert news["changes"] == {"name": "motor oil"}
    assert len(anna("POST /v1/lots/{id}/understand", lot, words="4")["readings"]) == 2


def check_import_undo(anna: Caller) -> None:
    """Undo an import, and assert that the response reports the amount already sold."""
    assert anna("POST /v1/imports/names", names=["eggs", "milk"]) == {"names": 2}
    undone = anna("POST /v1/imports/undo")
    assert (undone["closed"], [one["sold"] for one in undone["kept"]]) == (1, [400])


def check_edit_and_cancel(anna: Caller, bo: Caller) -> None:
    """Edit an offer, reschedule its handover, and cancel the trade."""
    paint = {key: value for key, value in OFFER.items() if key != "category"}
    lot = anna("POST /v1/lots", lots=[paint | {"name": "Paint", "swap": []}])["results"][0]["id"]
    until_ms = time.time_ns() // 1_000_000 + 9 * DAY_MS
    assert anna("POST /v1/lots/{id}/edit", lot, changes={"name": "Green paint"})["id"] == lot
    anna("POST /v1/lots/{id}/pause", lot, until_ms=until_ms)
    (paused,) = anna("GET /v1/book", query="?own=1")["paused"]
    assert (paused["id"], paused["paused_until_ms"]) == (lot, until_ms)
    anna("POST /v1/lots/{id}/resume", lot)
    anna("POST /v1/away", until_ms=until_ms)
    assert anna("GET /v1/away")["away"]
    anna("POST /v1/away/back")
    assert anna("POST /v1/lots/{id}/repeat", lot, every_s=7 * 24 * 3600)["repeats_every_s"]
    wait_for_chain(anna.node, bo.node)
    offered = wait_for("it", lambda: [x for x in bo("GET /v1/book")["lots"] if x["id"] == lot])
    assert offered[0]["name"] == "Green paint"
    trade = bo("POST /v1/trades", lot=lot, request="")["id"]

    def state(who: Caller) -> str:
        return str(who("GET /v1/trades/{id}", trade)["state"])

    wait_for("the proposal", lambda: trade in [x["id"] for x in anna("GET /v1/trades")["trades"]])
    anna("POST /v1/trades/{id}/{step}", trade, "accept")
    wait_for("the promises", lambda: state(bo) == state(anna) == "CONFIRMED")
    bo("POST /v1/trades/{id}/{step}", trade, "later", until_ms=until_ms, text="I am away")
    wait_for("the wish", lambda: anna("GET /v1/trades/{id}", trade)["asked_later"])
    agreed = anna("POST /v1/trades/{id}/{step}", trade, "later")
    assert agreed["put_off_until_ms"] == until_ms
    off = anna("POST /v1/trades/{id}/{step}", trade, "cancel", reason="It is gone")
    assert [mark["name"] for mark in off["called_off"]] == ["Anna"]
    wait_for("the mark", lambda: bo("GET /v1/reputation", query="?author=Anna")["called_off"])


def check_declined_request(anna: Caller, bo: Caller) -> None:
    """Have the seller decline a request, and assert that the buyer is notified."""
    lot = anna("POST /v1/lots", lots=[OFFER | {"name": "Last can"}])["results"][0]["id"]
    wait_for("the lot", lambda: [x for x in bo("GET /v1/book")["lots"] if x["id"] == lot])
    trade = bo("POST /v1/trades", lot=lot)["id"]
    wait_for("it", lambda: [x for x in anna("GET /v1/trades")["trades"] if x["id"] == trade])
    anna("POST /v1/trades/{id}/{step}", trade, "cancel")
    said = "Anna declined your request for “Last can”."
    wait_for("the answer", lambda: said in [event.get("text") for event in bo.events])
    assert said in bo("GET /v1/status")["notes"]


def check_overdue_loan(anna: Caller, bo: Caller) -> None:
    """Lend an item for one second, and assert that the API reports the loan as overdue."""
    drill = OFFER | {"name": "Drill", "unit": "H87", "amount": 1, "swap": [], "lent_s": 1}
    lot = anna("POST /v1/lots", lots=[drill])["results"][0]["id"]
    wait_for("the drill", lambda: [x for x in bo("GET /v1/book")["lots"] if x["id"] == lot])
    trade = bo("POST /v1/trades", lot=lot, request="")["id"]
    wait_for("the proposal", lambda: trade in [x["id"] for x in anna("GET /v1/trades")["trades"]])
    anna("POST /v1/trades/{id}/{step}", trade, "accept")
    code = wait_for("the code", lambda: bo("GET /v1/trades/{id}", trade)["code"])
    wait_for("the promise", lambda: anna("GET /v1/trades/{id}", trade)["state"] == "CONFIRMED")
    anna("POST /v1/trades/{id}/{step}", trade, "handover", code=code)
    (late,) = wait_for("the mark", lambda: anna("GET /v1/status")["late"])
    assert (late["trade"], late["command"][:10]) == (trade, "passby say")
    assert anna("GET /v1/trades/{id}", trade)["marks"][0]["kind"] == "late"
    wait_for("its count", lambda: anna("GET /v1/reputation", query="?author=Bo")["marks"])


def check_payment_totals(anna: Caller, bo: Caller) -> None:
    """Check that buyer and seller report the same payment totals and outstanding debts."""
    bought, sold = (who("GET /v1/totals")["sums"] for who in (bo, anna))
    assert bought["spent"] == sold["earned"] != []
    assert bo("GET /v1/owed")["by_you"] == anna("GET /v1/owed")["to_you"]


def call_private_data_routes(anna: Caller, bo: Caller) -> None:
    """Call the API for saved searches, rides, travel routes, positions and named locations."""
    wish = {key: OFFER[key] for key in ("name", "category", "unit", "price")}
    wish |= {"side": "request", "amount": 100}
    saved = bo("POST /v1/wishes", lot=wish)
    hour_ms, now_ms = 3_600_000, time.time_ns() // 1_000_000
    ride = bo(
        "POST /v1/rides",
        places=[[52.375, 4.884], [52.37, 4.96]],
        depart_ms=now_ms + hour_ms,
        until_ms=now_ms + 3 * hour_ms,
        capacity={"MLT": 5000},
        wish=wish | {"name": "Jam", "category": "food/jam"},
    )
    anna("POST /v1/lots", lots=[OFFER])
    wait_for("the new lot", lambda: {"offer", "wish", "stop"} <= bo.told())
    assert bo("GET /v1/matches")["wishes"]
    for path in ("/v1/wishes", "/v1/garage", "/v1/rides", "/v1/cells"):
        bo(f"GET {path}")
    ends = [{"name": "end", "latitude": 52.375, "longitude": east} for east in (4.87, 4.96)]
    route = bo("POST /v1/routes", places=ends, weekdays=[*range(7)], depart_minute=450)["id"]
    bo("GET /v1/routes")
    bo("POST /v1/routes/{id}/publish", route, lot=wish, preview=True)
    pickup = bo("GET /v1/pickups")["pickups"][0]["lot"]["id"]
    bo("GET /v1/pickups/{id}", pickup)
    bo("POST /v1/pickups/{id}/request", pickup)
    bo("POST /v1/routes/{id}/edit", route, depart_minute=460)
    bo("POST /v1/routes/{id}/remove", route)
    bo("POST /v1/garage/{id}/drop", bo("GET /v1/garage")["things"][0]["id"])
    bo("POST /v1/rides/{id}/stop", ride["id"])
    bo("POST /v1/position", latitude=52.375, longitude=4.884, heading_deg=90, speed_km_h=30)
    assert bo("GET /v1/position")["position"]
    bo("POST /v1/position/clear")
    bo("POST /v1/wishes/{id}/drop", saved["id"])
    token = bo("POST /v1/position/tokens", name="Phone")
    assert bo("GET /v1/position/tokens")["tokens"]
    bo("POST /v1/position/tokens/{id}/revoke", token["id"])
    trips = [
        [(52.375 + at / 1000, 4.884, now_ms - day * DAY_MS + at * 60_000) for at in range(12)]
        for day in range(5)
    ]
    assert bo("POST /v1/commutes", trips=trips)["commutes"]
    bo("POST /v1/places", name="school", place="Haarlem")
    assert bo("GET /v1/places", query="?text=scho")["places"][0]["name"] == "school"
    bo("POST /v1/places/remove", name="school")
    bo("GET /v1/commutes")


def call_ledger_routes(anna: Caller, bo: Caller) -> None:
    root, device = (SigningKey(name.ljust(32, b".")) for name in (b"root", b"device"))
    statement = Certificate.issue(root, device.public, time.time_ns() // 1_000_000)
    told = bo("POST /v1/statements", statement=statement.raw.hex())
    bo("GET /v1/ledger/entries/{id}", told["entry"])
    for path in ("/v1/ledger/heads", "/v1/ledger/partial", "/v1/ledger/log"):
        bo(f"GET {path}")
    bo("GET /v1/ledger/compare", query="?peer=Anna")
    for path in ("/v1/ledger/export", "/v1/everything"):
        for line in bo.node.client.lines(path):
            bo.seen.check(f"GET {path}", json.loads(line))
    kinds = {json.loads(line)["kind"] for line in bo.node.client.lines("/v1/everything")}
    assert kinds >= {"trades", "offers", "requests", "messages", "people", "settings"}
    bo("POST /v1/ledger/prune", keep_days=1, dry_run=True)
    anna("POST /v1/witness", on=True)
