"""Test data: trades in every state and role, and everything else that a page can show."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from types import MappingProxyType
from typing import Any, Final, NamedTuple

from tests.node.web.browsers import CELL

from passby.node.home.config import with_value
from passby.node.lab.demo.local_cluster import LocalNode, free_ports, wait_for
from passby.protocol.errors import LocalError

DAY_MS: Final = 24 * 3600 * 1000


class Story(NamedTuple):
    """A listing and the trade steps to run. Steps prefixed with "<" are the buyer's."""

    name: str
    steps: str = ""
    lot: Mapping[str, Any] = MappingProxyType({})


STORIES: Final = (
    Story("Zange"),
    Story("Hammer", "accept"),
    Story("Marmelade", "accept <later", {"amount": 3}),
    Story("Kanne", "accept handover"),
    Story("Tasse", "accept handover <receive"),
    Story("Teller", "accept handover <receive paid"),
    Story("Krug", "accept handover <receive paid <rate rate"),
    Story("Gabel", "accept handover <less", {"amount": 4}),
    Story("Leiter", "accept handover <receive", {"lent_s": 86_400}),
    Story("Zelt", "accept handover <receive", {"lent_s": 1}),
    Story("Schlitten", "accept handover <receive <return", {"lent_s": 86_400}),
    Story("Koffer", "accept handover <receive <return putback paid", {"lent_s": 86_400}),
    Story("Vase", "accept handover <issue"),
    Story("Säge", "accept", {"lent_s": 86_400, "deposit_minor": 2000}),
    Story("Uhr", "<offer"),
    Story("Radio", "<offer"),  # several, because each way of answering a price offer needs one
    Story("Spiegel", "<offer"),
    Story("Lampe", "accept cancel"),
    Story("Besen", "cancel"),
    Story("Eimer", "<cancel"),
)
"""Trades in every state. Item names are German, so any English on a page comes from the app."""


def listing_body(name: str, **more: Any) -> dict[str, Any]:
    price = {"minor": 200, "per_amount": 1, "currency": "EUR"}
    return {"side": "offer", "name": name, "unit": "H87", "amount": 1, "price": price, **more}


def publish_listings(home: LocalNode, *lots: dict[str, Any]) -> list[str]:
    """Publish listings and return their ids."""
    results = home.post("/v1/lots", {"lots": list(lots)})["results"]
    assert all("id" in one for one in results), results
    return [str(one["id"]) for one in results]


def _seen(story: Story) -> list[dict[str, Any]]:
    return [{"deposit_minor": story.lot.get("deposit_minor")}]


def create_trades(giver: LocalNode, taker: LocalNode) -> list[str]:
    """Create a trade between two nodes for each scenario in `STORIES`, and return their ids."""
    lots = publish_listings(giver, *(listing_body(one.name, **one.lot) for one in STORIES))
    for one in lots:
        taker.wait_for_offer(one)
    trades = [
        taker.post(
            "/v1/trades", {"lot": each, "amount": story.lot.get("amount", 1), "seen": _seen(story)}
        )["id"]
        for each, story in zip(lots, STORIES, strict=True)
    ]
    for number in range(max(len(one.steps.split()) for one in STORIES)):
        for story, each in zip(STORIES, trades, strict=True):
            steps = story.steps.split()
            if number < len(steps):
                take_step(giver, taker, each, steps[number])
    return trades


def take_step(giver: LocalNode, taker: LocalNode, trade: str, step: str) -> None:
    """Take a trade step, retrying until the other party's previous step has arrived."""
    actor, other = (taker, giver) if step.startswith("<") else (giver, taker)
    step = step.removeprefix("<")

    def is_done() -> bool:
        with suppress(LocalError):
            body: dict[str, Any] = {}
            if step in {"handover", "return"}:
                code = "code" if step == "handover" else "return_code"
                body["code"] = other.get(f"/v1/trades/{trade}")[code]
            if step == "later":
                body["until_ms"] = time.time_ns() // 1_000_000 + 3 * DAY_MS
            if step == "rate":
                body |= {"stars": 4, "text": "Gern wieder"}
            if step == "offer":
                return bool(actor.post("/v1/price-offers", {"trade": trade, "total_minor": 100}))
            if step == "issue":
                body |= {"problem": "damaged", "remedy": "discount", "amount_minor": 50}
            if step == "less":
                body["amount"] = 3
            path = "receive" if step == "less" else step
            actor.post(f"/v1/trades/{trade}/{path}", body)
            return True
        return False

    wait_for(f"{step} of {trade}", is_done)


def add_sample_data(home: LocalNode, other: LocalNode, folder: Path) -> None:
    """Give a node items, sensors, rules, messages and offers in every state."""
    now_ms = time.time_ns() // 1_000_000
    soon = now_ms + DAY_MS
    products: list[tuple[dict[str, Any], int]] = [
        ({"name": "Joghurt", "unit": "GRM", "category": "food", "best_before_ms": soon}, 500),
        ({"name": "Motoröl", "unit": "MLT", "brand": "Acme", "gtin": "4006381333931"}, 1000),
        ({"name": "Fahrrad", "battery": {"chemistry": "NMC"}}, 1),
        ({"name": "Schrauben"}, 380),
        ({"name": "Regenschirm"}, 1),
        ({"name": "Honig", "batch": "H1", "maker": other.get("/v1/id")["author"]}, 1),
    ]
    other.post(
        "/v1/mints", {"product": {"name": "Honig", "batch": "H1"}, "first": "1", "last": "3"}
    )
    other.post("/v1/own-notices", {"kind": "recall", "text": "Zu viel Pollen", "batch": "H1"})
    kept = home.post(
        "/v1/things",
        {
            "things": [
                {"product": product, "amount": amount, "notes": {"place": ["Keller"]}}
                for product, amount in products
            ]
        },
    )["things"]
    ids = [one["id"] for one in kept]
    for name in ("Honig", "Waben"):
        other.post("/v1/own-refills", {"name": name, "price": "4 EUR", "every": "500 km"})
    refills = wait_for("refill offers", lambda: home.get("/v1/refills")["refills"][1:])
    home.post(f"/v1/refills/{refills[0]['id']}/subscribe")
    for each, kind in ((ids[1], "opened"), (ids[2], "repaired"), (ids[4], "lost")):
        home.post(f"/v1/things/{each}/happened", {"kind": kind})
    entry = home.post(f"/v1/things/{ids[2]}/publish")["entry"]
    shown = ["name", "best_before", "repairs", "recalls", "battery", "give_back", "offer"]
    notes = {"scan_shows": shown, "give_back": "Nummer 12"}
    home.post(f"/v1/things/{ids[2]}/note", {"notes": notes})
    file = folder / f"{home.name}.json"
    file.write_text(json.dumps({"level": 12, "unit": "%"}) + "\n")
    home.post("/v1/sources", {"address": f"file:{file}"})
    home.post("/v1/rules", {"words": "when Joghurt expires in 2 days, give it away"})
    home.post("/v1/rules", {"words": "low"})
    falling = {"minor": 400, "per_amount": 1, "currency": "EUR"}
    falling["knots"] = [[now_ms, 400], [now_ms + DAY_MS, 100]]  # type: ignore[assignment]
    lots = publish_listings(
        home,
        listing_body("Fahrrad", thing=entry),
        listing_body("Kuchen", price=falling, until_ms=now_ms + DAY_MS),
        listing_body("Bremsflüssigkeit", unit="MLT", amount=946, category="fluids/brake-fluid"),
        listing_body("Bohrer"),
        listing_body("Pinsel"),
        listing_body("Farbe"),
        listing_body("Geige", side="request"),
        listing_body("Wecker"),
    )
    home.post(f"/v1/lots/{lots[3]}/pause")
    home.post(f"/v1/lots/{lots[4]}/close")
    home.post(f"/v1/lots/{lots[2]}/share", {"on": True})
    home.post("/v1/wishes", {"lot": listing_body("Trommel", side="request")})
    for one in lots[5:]:
        wait_for(
            "the lot",
            lambda one=one: (
                one
                in str(other.get("/v1/book", own=0, limit=500))
                + str(other.get("/v1/book", own=0, side="request", limit=500))
            ),
        )  # type: ignore[misc]
    other.post("/v1/flags", {"lot": lots[5], "why": "unsafe", "text": "Rostig"})
    other.post("/v1/bids", {"lot": lots[7], "amount": 1, "total_minor": 150})
    other.post("/v1/questions", {"lot": lots[7], "text": "Blau?"})
    (violin,) = publish_listings(other, listing_body("Geige"))
    wait_for("the recall", lambda: home.get("/v1/maker-notices")["notices"])
    wait_for("what a rule proposes", lambda: home.get("/v1/drafts")["drafts"])
    answer = {"about": lots[6], "lot": violin, "total_minor": 100, "amount": 1}
    other.post("/v1/quotes", answer)


def _add_route(driver: LocalNode) -> str:
    places = [
        {"name": "Amsterdam", "latitude": 52.375, "longitude": 4.884},
        {"name": "Haarlem", "latitude": 52.381, "longitude": 4.637},
    ]
    daily = {"places": places, "weekdays": [*range(7)], "depart_minute": 450}
    return str(driver.post("/v1/routes", daily)["id"])


def add_commute(driver: LocalNode, seller: LocalNode) -> None:
    """Give `driver` a route that passes two offers that match a saved search."""
    _add_route(driver)
    driver.post("/v1/wishes", {"lot": listing_body("Schaufel", side="request")})
    publish_listings(seller, listing_body("Schaufel"), listing_body("Schaufel", amount=2))
    wait_for("the pickups", lambda: driver.get("/v1/pickups")["pickups"][1:])


def _pass_by(driver: LocalNode, seller: LocalNode) -> None:
    """Publish a request along a route, so that `seller` is notified and can send a price."""
    publish_listings(seller, listing_body("Harke", amount=5))
    request = listing_body("Harke", side="request", text="Unterwegs")
    driver.post(f"/v1/routes/{_add_route(driver)}/publish", {"lot": request})


@contextmanager
def unconnected_nodes(folder: Path, *names: str) -> Iterator[list[LocalNode]]:
    """Run unconnected nodes for the duration of the block. `populate` expects Anna, Bo and Cleo."""
    now_ms = time.time_ns() // 1_000_000
    with ExitStack() as ends:
        homes = []
        for name, port in zip(names, free_ports(len(names)), strict=True):
            home = LocalNode(folder / name, name, CELL, port, now_ms)
            (pages,) = free_ports(1)  # the same after a restart
            text = with_value(home.home.config_path.read_text(), "page", f"127.0.0.1:{pages}")
            text = with_value(text, "page_home", "127.0.0.1:0")
            if name == "Bo":
                text = with_value(text, "page_link", "https://bo.example")
                text = with_value(text, "language", "de")
            home.home.write_config(text)
            if name == "Cleo":  # has not confirmed her recovery phrase yet
                home.home.unwritten_path.touch(0o600)
                home.home.unwritten_path.write_text("abandon " * 23 + "art")
                damaged = home.home.path / "wishes.json"
                damaged.touch(0o600)
                damaged.write_text("{")
            home.start()
            ends.callback(home.stop)
            homes.append(home)
        for home in homes:
            home.wait_until_up()
        yield homes


def populate(homes: list[LocalNode], folder: Path, *, is_mutual: bool = False) -> None:
    """Connect the nodes and fill them with the data of long-time users.

    Args:
        homes: the nodes of Anna, Bo and Cleo.
        folder: where sensors write their files.
        is_mutual: whether Bo gets the same data as Anna and also acts as a seller.
    """
    anna, bo, cleo = homes
    for home in (bo, cleo):
        home.post("/v1/join", {"address": anna.get("/v1/invite")["link"]})
    wait_for("all", lambda: all(one.get("/v1/status")["chains"] == 3 for one in homes))
    for giver, taker in ((anna, bo), (bo, anna))[: 1 + is_mutual]:
        create_trades(giver, taker)
        add_sample_data(giver, taker, folder)
    add_commute(anna, bo)
    _pass_by(cleo, bo)
    (room,) = publish_listings(
        cleo, listing_body("Korb am Rad", category="carriage", carry_to=CELL)
    )
    (paint,) = publish_listings(anna, listing_body("Tapete"))
    (book,) = publish_listings(bo, listing_body("Atlas"))
    (globe,) = publish_listings(anna, listing_body("Globus"))
    for one in (room, paint, globe):
        bo.wait_for_offer(one)
    cleo.wait_for_offer(paint)
    brought = bo.post("/v1/trades", {"lot": paint, "carriers": [{"lot": room}]})["id"]
    bo.post("/v1/trades", {"lot": globe, "given": [{"lot": book}], "even": True})
    for home in (anna, cleo):
        home.wait_for_trade(brought)
        home.post(f"/v1/trades/{brought}/accept")
    wait_for("the news", lambda: anna.get("/v1/threads")["unread"])
