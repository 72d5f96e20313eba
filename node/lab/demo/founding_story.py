"""The demo's main story, told to the user as a driver who passes a seller on the way to work.

Each narrated step runs the `passby` commands that it prints. The API is used only to prepare the
seller's bottle, to wait for other nodes and to read the results.

Quoted notifications, prices, times and codes are the nodes' own responses. The route repeats every
week, so the story works at any hour, but it does not wait for the pickup time to arrive.
"""

from __future__ import annotations

from operator import itemgetter
from typing import Any, Final, NamedTuple

from passby.geo.cells import distance_m, parse_cell, topic_cell
from passby.node.features.routes.wording import schedule_text
from passby.node.lab.demo import _steps
from passby.node.lab.demo.inventory_scenes import hand_on
from passby.node.lab.demo.local_cluster import ListStep, LocalNode, Tell, wait_for
from passby.node.market.expiry_price_text import describe_curve
from passby.node.parsing.prices import show_money
from passby.node.parsing.times import local_zone

UTRECHT: Final = (52.0907, 5.1214)
"""Latitude and longitude of the driver's home."""
QUART_ML: Final = 946
HALF_ML: Final = 473
_COMMUTE: Final = "--to Zaandam --days weekdays --at 07:30 --back 17:15"
"""The straight line from the driver's home to Zaandam passes the seller's district."""
_FLUID: Final = "Brake fluid DOT 5.1"
_BATCH: Final = "B51"
_CAR: Final = "Volvo V70"
_SHELF_LIFE: Final = "5 weeks"
_ORIGINAL_PRICE: Final = "12EUR"
_MILEAGE_KM: Final = 128_000
_REFILL_EVERY_KM: Final = 30_000


class Cast(NamedTuple):
    """The nodes in the story.

    Attributes:
        driver: the user's node.
        next_door: the driver's neighbour, who has a surplus when the refill is due.
        car_owner: the seller's neighbour, who owns the same car as the driver.
    """

    driver: LocalNode
    next_door: LocalNode
    seller: LocalNode
    car_owner: LocalNode
    maker: LocalNode


class FoundingStory:
    """Plays the story on running, connected nodes. Call `play`, or its steps in the same order.

    Args:
        publish: publishes the maker's listing in `prepare_bottle` and returns its ID.
        tell: receives each line of narration.

    Attributes:
        result: what the nodes reported, for the demo's JSON output.
    """

    def __init__(self, cast: Cast, publish: ListStep, tell: Tell) -> None:
        self._cast = cast
        self._publish = publish
        self._narrate = tell
        self.result: dict[str, Any] = {}

    def play(self) -> dict[str, Any]:
        """Play the whole story, and return a summary of its trade."""
        bottle = self.prepare_bottle()
        self.save_route_and_search()
        listing = self.list_leftover(bottle)
        self.show_notifications(listing)
        trade = self._request()
        summary = self._pick_up(trade, listing)
        self._subscribe()
        self._refill()
        return summary

    def prepare_bottle(self) -> str:
        """Give the seller a half-used bottle with a history from its maker. Return its item ID."""
        maker, seller = self._cast.maker, self._cast.seller
        product = {"name": _FLUID, "unit": "MLT", "batch": _BATCH, "content": QUART_ML}
        mint = maker.post("/v1/mints", {"product": product, "first": "B001", "last": "B100"})
        (made,) = maker.post(f"/v1/mints/{mint['id']}/make", {"serials": ["B042"]})["things"]
        bottle = hand_on(maker, seller, made["id"], QUART_ML, 2400, self._publish)
        seller.post(f"/v1/things/{bottle}/happened", {"kind": "opened"})
        seller.post(f"/v1/things/{bottle}/happened", {"kind": "used", "amount": QUART_ML - HALF_ML})
        return bottle

    def save_route_and_search(self) -> None:
        """Save the driver's commute and search, and add the car to two inventories."""
        driver, seller = self._cast.driver, self._cast.seller
        home, sellers_home = parse_cell(driver.cell), parse_cell(seller.cell)
        self.result["home_to_seller_m"] = distance_m(home, sellers_home)
        self.result["same_topic_cell"] = topic_cell(home) == topic_cell(sellers_home)
        car_owner = self._cast.car_owner
        self._narrate_step(
            f"You drive a {_CAR}, and so does {car_owner.name} in Amsterdam.",
            *(_steps.run(owner, f"item garage add {_CAR}") for owner in (driver, car_owner)),
        )
        command = _steps.run(driver, f"route add {_COMMUTE}")
        route = driver.get("/v1/routes")["routes"][-1]
        schedule = schedule_text(route["weekdays"], route["depart_minute"], route["return_minute"])
        self._narrate_step(f"You save your commute: {route['name']}, {schedule}.", command)
        self._narrate_step(
            "You save a search for brake fluid. Your commute and your search stay private.",
            _steps.run(driver, f"alert add '{_FLUID}' --amount {HALF_ML}ml --price 20EUR"),
        )

    def list_leftover(self, bottle: str) -> str:
        """Have the seller list half a bottle at the suggested price. Return the listing's ID."""
        seller = self._cast.seller
        # Without a terminal, the command needs the label of the suggestion in advance.
        goods = f"{HALF_ML} ml of {_FLUID}, expires in {_SHELF_LIFE}, cost {_ORIGINAL_PRICE} new"
        suggestion = seller.post("/v1/understand", {"words": goods})["suggestion"]
        command = _steps.run(
            seller,
            f"item offer {bottle[:8]} --fits '{_CAR}' --best-before '{_SHELF_LIFE}' "
            f"--original-price {_ORIGINAL_PRICE} --accept-price {suggestion['label']}",
        )
        listing = max(seller.get("/v1/book", own=1, limit=1000)["lots"], key=itemgetter("at_ms"))
        self.result["suggested_price"] = suggestion["price"]
        distance_km = self.result["home_to_seller_m"] / 1000
        self._narrate_step(
            f"{seller.name} lives in Amsterdam, {distance_km:.0f} km from you, and has half a "
            "quart left over.",
            f"The bottle is item {bottle[:8]} in her inventory (see `passby item add`).",
            f"passby suggests the price {suggestion['label']}, and she lists it at that price:",
            command,
            f"{describe_curve(listing['price'], local_zone())}.",
            suggestion["reason"],
        )
        return str(listing["id"])

    def show_notifications(self, listing: str) -> None:
        """Wait for the notifications that the driver and the other car owner get for a listing."""
        driver, car_owner = self._cast.driver, self._cast.car_owner
        self.result["on_your_way"] = wait_for_notification(driver, "route", listing)
        self._narrate_step(
            "You get a notification:",
            _steps.run(driver, "notifications"),
            self.result["on_your_way"],
        )
        self.result["fits"] = wait_for_notification(car_owner, "fits", listing)
        self._narrate_step(
            f"{car_owner.name} searched for nothing, but lives near {self._cast.seller.name} and "
            "is notified because of his car:",
            _steps.run(car_owner, "notifications"),
            self.result["fits"],
        )

    def _narrate_step(self, *lines: str) -> None:
        self._narrate("\n".join(lines))

    def _request(self) -> str:
        driver, seller = self._cast.driver, self._cast.seller
        self._narrate_step(
            "You request it for the time when you pass by.",
            _steps.run(driver, "route request brake fluid"),
        )
        wait_for(f"your request on {seller.name}'s node", lambda: _has_request(seller))
        command = _steps.run(seller, "accept")
        trades = wait_for(
            f"{seller.name}'s answer to your request", lambda: driver.get("/v1/trades")["trades"]
        )
        trade = str(trades[0]["id"])
        seller.wait_for_trade(trade)
        for node in (driver, seller):
            node.wait_for_state(trade, "CONFIRMED")
        (leg,) = driver.get(f"/v1/trades/{trade}")["legs"]
        price = show_money(leg["total_minor"], leg["currency"])
        self._narrate_step(f"{seller.name} accepts: {leg['amount']} ml for {price}.", command)
        return trade

    def _pick_up(self, trade: str, listing: str) -> dict[str, Any]:
        driver, seller, path = self._cast.driver, self._cast.seller, f"/v1/trades/{trade}"
        code = driver.get(path)["code"]
        self._narrate_step(
            f"Skip ahead to the pickup. You look up your pickup code and give it to {seller.name}.",
            _steps.run(driver, "trade show brake fluid"),
            _steps.run(seller, f"handover --code '{code}'"),
        )
        driver.wait_for_state(trade, "IN_CUSTODY")
        goods_receipt = _steps.run(driver, "receive")
        seller.wait_for_state(trade, "DELIVERED")
        payment_receipt = _steps.run(seller, "receive --money")
        for node in (driver, seller):
            node.wait_for_state(trade, "SETTLED")
        self._narrate_step(
            "You both sign the handover. The bottle and its history are yours. Your search ends.",
            goods_receipt,
            payment_receipt,
            _steps.run(driver, "alert remove brake fluid"),
        )
        details = driver.get(path)
        open_offers = seller.get("/v1/book", own=1, limit=1000)["lots"]
        return {
            "id": trade,
            "state": details["state"],
            "lot_ml": HALF_ML,
            "taken_ml": details["legs"][0]["amount"],
            "remaining_ml": sum(lot["remaining"] for lot in open_offers if lot["id"] == listing),
        }

    def _subscribe(self) -> None:
        driver, maker = self._cast.driver, self._cast.maker
        command = _steps.run(
            maker,
            f"maker refill '{_FLUID}' --batch {_BATCH} --amount 500ml --price 14.90EUR "
            f"--every {_REFILL_EVERY_KM}km",
        )
        self.result["refill_offer"] = wait_for_notification(driver, "refill")
        self._narrate_step(
            f"{maker.name} made the fluid. She has no customer list, but her offer reaches you as "
            "the new owner:",
            command,
            _steps.run(driver, "notifications"),
            self.result["refill_offer"],
        )
        self._narrate_step(
            "You subscribe and enter your mileage:",
            _steps.run(driver, "item refill subscribe brake fluid"),
            _steps.run(driver, f"item refill mileage {_MILEAGE_KM} km"),
            _refill_of(driver)["text"],
        )

    def _refill(self) -> None:
        driver, next_door = self._cast.driver, self._cast.next_door
        self._narrate_step(
            f"Later, your neighbour {next_door.name} has some fluid to spare.",
            _steps.run(next_door, f"offer '400 ml of {_FLUID} for 4 euro'"),
        )
        wait_for("two sources for the refill", lambda: len(_refill_of(driver)["sources"]) == 2)
        mileage_km = _MILEAGE_KM + _REFILL_EVERY_KM
        command = _steps.run(driver, f"item refill mileage {mileage_km} km")
        due = wait_for_notification(driver, "refill", other_than=self.result["refill_offer"])
        refill = _refill_of(driver)
        self.result["refill_due"] = due
        self.result["refill_state"] = refill["state"]
        self.result["refill_sources"] = [
            source["lot"]["author_name"] for source in refill["sources"]
        ]
        self._narrate_step(
            f"Skip ahead to {mileage_km} km. Your node suggests your neighbour's surplus before "
            "the maker's offer:",
            command,
            _steps.run(driver, "notifications"),
            due,
        )


def save_search(node: LocalNode, name: str, unit: str, amount: int) -> str:
    """Save a search for `amount` of a product at up to 20 euros, and return the search's ID."""
    price = {"minor": 2000, "per_amount": amount, "currency": "EUR"}
    lot = {"side": "request", "name": name, "unit": unit, "amount": amount, "price": price}
    return str(node.post("/v1/wishes", {"lot": lot})["id"])


def accept_bids(seller: LocalNode, buyer: LocalNode) -> None:
    """Have `seller` accept every unanswered bid from `buyer` at the price that it names."""
    for bid in seller.get("/v1/quotes")["bids"]:
        if not bid["answered"] and bid["other_name"] == buyer.name and bid["total_minor"]:
            terms = {"total_minor": bid["total_minor"], "amount": bid["amount"]}
            seller.post("/v1/quotes", {"about": bid["about"], "lot": bid["about"], **terms})


def wait_for_notification(
    node: LocalNode, kind: str, listing: str | None = None, other_than: str = ""
) -> str:
    """Wait for a notification of this kind, optionally about one listing, and return its text.

    Raises:
        LocalError: no such notification arrives.
    """

    def text() -> str | None:
        for notice in node.get("/v1/news")["notices"]:
            is_wanted = notice["kind"] == kind and listing in (None, notice["lot"])
            if is_wanted and notice["text"] != other_than:
                return str(notice["text"])
        return None

    return wait_for(f"a “{kind}” notification on {node.name}'s node", text)


def _has_request(seller: LocalNode) -> bool:
    # If the price will have fallen by the pickup time, the request arrives as a bid.
    has_bid = any(not bid["answered"] for bid in seller.get("/v1/quotes")["bids"])
    trades = seller.get("/v1/trades")["trades"]
    return has_bid or any(trade["state"] == "PROPOSED" for trade in trades)


def _refill_of(node: LocalNode) -> Any:
    return node.get("/v1/refills")["refills"][0]
