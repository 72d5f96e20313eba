"""A simulated user who lists the actions that are currently possible on their node.

The user relies only on local API responses, and so behaves the same on simulated and real nodes.
Each action is a `PossibleStep`. Its name mentions items and people but no IDs, so it is stable
between runs. A run can therefore be printed as a list of names and replayed with some of them left
out.
"""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from passby.geo.cells import cell_at, cell_text
from passby.node.lab.simulate.invariants import OPEN, UserSnapshot
from passby.node.parsing.json_value import Json
from passby.protocol.limits import AMOUNT_MAX

Ask = Callable[[str, str, Mapping[str, Any]], Awaitable[Json]]
"""Calls a node's API with (method, path, query or body). Raises `LocalError` on failure."""

HOUR_MS: Final = 3_600_000
DAY_MS: Final = 24 * HOUR_MS
OWN_MAX: Final = 4
"""Maximum number of offers per user. It is small so that users compete for the same items."""
OPEN_MAX: Final = 4
"""Number of open purchases at which a user stops proposing new trades."""
ACROSS: Final = cell_text(cell_at(52.35, 4.95))
"""The H3 cell, on the other side of town, to which simulated carriers deliver."""
NAMES: Final = ("Ann", "Ben", "Cyd", "Dan", "Eve")
THINGS: Final = (
    *("ladder", "jam", "drill", "tent", "lamp", "saw", "bike pump", "sofa", "hammer", "eggs"),
    *("wheelbarrow", "honey", "blender", "globe", "guitar", "kettle", "mirror", "pan", "rake"),
    *("scooter", "suitcase", "toaster", "vase", "wok", "candles", "apples", "carpet", "desk"),
    *("easel", "flute", "hammock", "iron", "jigsaw", "kite", "lawn mower", "microscope", "piano"),
    *("sewing machine", "telescope", "tripod"),
)


class Words(NamedTuple):
    """Identifies a handover code that must be obtained from the user with device key `author`.

    `is_back` is true for the code that confirms a return.
    """

    author: str
    trade: str
    is_back: bool


class PossibleStep(NamedTuple):
    """An action that a simulated user could take, as a POST request to the local API.

    Attributes:
        name: a readable description that contains no IDs.
        path: the API path.
        body: the request body.
        is_offered: whether the action must succeed, for example because the API itself offers it. A
            refusal then counts as a failure.
        words: the handover code that the action needs from another user, if any.
        weight: the relative probability of choosing this action.
    """

    name: str
    path: str
    body: dict[str, Any]
    is_offered: bool = False
    words: Words | None = None
    weight: float = 1


class RandomPerson:
    """A simulated user who reads their node's state and lists possible actions through its API.

    Args:
        name: the user's display name.
        ask: the function that calls the user's node.
        things: the names of the items that this user can offer. No other user has them.
    """

    def __init__(self, name: str, ask: Ask, things: tuple[str, ...]) -> None:
        self.name = name
        self.ask = ask
        self.author = ""
        """The user's device key, or "" until `look` has been called."""
        self._things = things

    async def look(self) -> None:
        self.author = (await self.ask("GET", "/v1/id", {}))["author"]

    async def sees(self, now_ms: int) -> UserSnapshot:
        """Return a snapshot of the user's trades and listings for the checks in `invariants`."""
        own = await self.ask("GET", "/v1/book", {"own": 1, "limit": 500})
        return UserSnapshot(
            self.author,
            now_ms,
            (await self.ask("GET", "/v1/trades", {}))["trades"],
            own["lots"],
            own.get("paused", ()),
            (await self.ask("GET", "/v1/book", {"own": 0, "limit": 500}))["lots"],
        )

    async def says(self, words: Words, giver: str) -> str | None:
        """Return this user's handover or return code for `giver`, or None if there is none yet."""
        trade = await self.ask("GET", f"/v1/trades/{words.trade}", {})
        if words.is_back:
            code: str | None = trade["return_code"] or trade["back_code"]
            return code
        codes = (leg["code"] for leg in trade["legs"] if leg["lister"] == giver)
        return next((code for code in codes if code), None)

    async def could(self, draw: int, now_ms: int) -> list[PossibleStep]:
        """Return the user's currently possible actions. `draw` seeds amounts, prices and dates."""
        trades = (await self.ask("GET", "/v1/trades", {}))["trades"]
        own = await self.ask("GET", "/v1/book", {"own": 1, "limit": 200})
        near = (await self.ask("GET", "/v1/book", {"own": 0, "limit": 200}))["lots"]
        negotiations = await self.ask("GET", "/v1/quotes", {})
        actions = [
            *self._offer_actions(own, draw, now_ms),
            *_edit_actions(own, draw),
            *_quote_actions(negotiations, draw),
        ]
        for trade in trades:
            actions += _trade_actions(trade, draw, now_ms)
        open_purchases = sum(
            trade["role"] == "taker" and trade["state"] in OPEN for trade in trades
        )
        if open_purchases < OPEN_MAX:
            for lot in near:
                actions += _buy_actions(lot, near, own["lots"], draw, now_ms)
            actions += await self._request_actions(near, draw)
        return actions

    async def _request_actions(self, near: list[Json], draw: int) -> list[PossibleStep]:
        """Return the actions that publish or close a request, or respond to a match."""
        own_requests = (await self.ask("GET", "/v1/book", {"side": "request", "own": 1}))["lots"]
        actions = [
            PossibleStep(f"look no more for {lot['name']}", f"/v1/lots/{lot['id']}/close", {})
            for lot in own_requests
        ]
        if not own_requests:
            rng = _seeded_rng(draw, "a request")
            names = rng.choice((THINGS, [lot["name"] for lot in near] or THINGS))
            lot = _lot(rng.choice(names), rng.choice((1, 2)), 2000, side="request")
            name = f"look for {lot['amount']} {lot['name']}"
            actions.append(PossibleStep(name, "/v1/lots", {"lots": [lot]}, is_offered=True))
        for match in (await self.ask("GET", "/v1/matches", {}))["matches"]:
            offer, request = match["offer"], match["request"]
            if offer["own"]:
                price = {"about": request["id"], "lot": offer["id"], "total_minor": draw % 300}
                name = f"quote {offer['name']} to {request['author_name']}"
                actions.append(PossibleStep(name, "/v1/quotes", price, is_offered=True))
            else:
                proposal = {"lot": offer["id"], "request": request["id"]}
                name = f"propose {offer['name']} --for {request['name']}"
                actions.append(
                    PossibleStep(name, "/v1/trades", proposal, is_offered=True, weight=3)
                )
        return actions

    def _offer_actions(self, own: Json, draw: int, now_ms: int) -> Iterator[PossibleStep]:
        listed = {lot["name"] for lot in (*own["lots"], *own.get("paused", ()))}
        carriage_name = f"room with {self.name}"
        if carriage_name not in listed and len(listed) < OWN_MAX:
            carriage = {"lots": [_lot(carriage_name, 3, 100, category="carriage", carry_to=ACROSS)]}
            name = f"offer {carriage_name}"
            yield PossibleStep(name, "/v1/lots", carriage, is_offered=True, weight=0.3)
        unlisted = [name for name in self._things if name not in listed]
        for name in unlisted if len(listed) < OWN_MAX else ():
            rng = _seeded_rng(draw, name)
            suffix, terms = rng.choice(_terms(now_ms))
            lot = _lot(name, rng.choice((1, 1, 2, 5)), rng.choice((0, 200, 1500)), **terms)
            if rng.random() < 0.2:
                lot["swap"] = [{"category": "other", "unit": "H87", "amount": 1}]
                suffix += ", or to swap"
            yield PossibleStep(
                f"offer {lot['amount']} {name} for {lot['price']['minor'] / 100:.2f}{suffix}",
                "/v1/lots",
                {"lots": [lot]},
                is_offered=True,
                weight=2 / len(unlisted),
            )


def _terms(now_ms: int) -> tuple[tuple[str, dict[str, Any]], ...]:
    """Return the possible terms of a new offer, as (name suffix, listing fields)."""
    window = {"from_ms": now_ms + 2 * HOUR_MS, "until_ms": now_ms + 9 * HOUR_MS}
    falling_price = _price(1500) | {"knots": [[now_ms, 1500], [now_ms + 3 * DAY_MS, 100]]}
    return (
        *(("", {}), ("", {})),
        (", to lend for an hour", {"lent_s": 3600}),
        (", to lend for two days", {"lent_s": 2 * 86_400}),
        (", one for each", {"per_person": 1}),
        (", one a day", {"per_day": 1}),
        (", for two days", {"until_ms": now_ms + 2 * DAY_MS}),
        (", today from two hours on", {"window": window}),
        (", for less each day", {"price": falling_price}),
    )


def _edit_actions(own: Json, draw: int) -> Iterator[PossibleStep]:
    """Yield the actions that edit, pause, close, repeat or resume the user's own listings."""
    paused = {paused_lot["id"] for paused_lot in own.get("paused", ())}
    for lot in own["lots"]:
        path, name, rng = f"/v1/lots/{lot['id']}", lot["name"], _seeded_rng(draw, lot["name"])
        if lot["id"] in paused:
            continue
        minor, amount = rng.choice((0, 100, 900)), rng.choice((1, 3))
        for option, changes in (
            ("--text new", {"text": f"{draw}"}),
            (f"--price {minor / 100:.2f}", {"price": _price(minor)}),
            (f"--amount {amount}", {"amount": amount}),
        ):
            yield PossibleStep(
                f"edit {name} {option}", f"{path}/edit", {"changes": changes}, weight=0.5
            )
        yield PossibleStep(f"pause {name}", f"{path}/pause", {}, weight=0.4)
        yield PossibleStep(f"close {name}", f"{path}/close", {}, weight=0.3)
        yield PossibleStep(
            f"repeat {name} 3 days", f"{path}/repeat", {"every_s": 259_200}, weight=0.1
        )
    for paused_lot in own.get("paused", ()):
        path = f"/v1/lots/{paused_lot['id']}/resume"
        yield PossibleStep(f"resume {paused_lot['name']}", path, {}, is_offered=True, weight=2)


def _buy_actions(
    lot: Json, near: list[Json], own: list[Json], draw: int, now_ms: int
) -> Iterator[PossibleStep]:
    """Yield the actions that bid for or propose a trade on another user's offer.

    Yields nothing for a carrier's transport offer, which is booked only together with goods.
    """
    name, rng = lot["name"], _seeded_rng(draw, lot["name"])
    if lot["carry_to"] is not None:
        return
    max_amount = min(
        lot["per_person"] or AMOUNT_MAX, lot["per_day"] or AMOUNT_MAX, lot["remaining"]
    )
    amount = rng.choice((lot["minimum"], max_amount))
    proposal = {"lot": lot["id"], "amount": amount}
    bid = proposal | {"total_minor": 50, "currency": "EUR"}
    yield PossibleStep(f"bid {name} 0.50", "/v1/bids", bid, weight=0.3)
    if own:
        own_lot = rng.choice(own)
        swap = proposal | {
            "given": [{"lot": own_lot["id"], "amount": 1}],
            "even": rng.random() < 0.7,
        }
        yield PossibleStep(
            f"propose {name} --give {own_lot['name']}", "/v1/trades", swap, weight=0.4
        )
    if lot["swap"] and not lot["price"]["minor"]:
        return  # swap only: the zero price does not mean a gift
    yield PossibleStep(f"propose {name} --amount {amount}", "/v1/trades", proposal, weight=3)
    soon = proposal | {"respond_within_s": 1800, "handover_until_ms": now_ms + 3 * HOUR_MS}
    yield PossibleStep(f"propose {name} --amount {amount} --by soon", "/v1/trades", soon)
    others = [
        candidate
        for candidate in near
        if candidate["id"] != lot["id"] and candidate["author"] != lot["author"]
    ]
    for other in others:
        if other["carry_to"] is not None:
            with_carrier = proposal | {"carriers": [{"lot": other["id"]}]}
            carrier = f"propose {name} --amount {amount} --by {other['author_name']}"
            yield PossibleStep(carrier, "/v1/trades", with_carrier, weight=1)
    combinable = [
        candidate for candidate in others if candidate["carry_to"] is None and not candidate["swap"]
    ]
    if combinable:
        second = rng.choice(combinable)
        both = proposal | {"more": [{"lot": second["id"], "amount": second["minimum"]}]}
        yield PossibleStep(
            f"propose {name} --with {second['name']}", "/v1/trades", both, weight=0.4
        )


def _quote_actions(negotiations: Json, draw: int) -> Iterator[PossibleStep]:
    """Yield the actions that accept a seller's price quote, or answer or refuse a buyer's bid."""
    for quote in negotiations["quotes"]:
        body = {"quote": quote["id"]}
        name = f"take the price for {quote['name']}"
        yield PossibleStep(name, "/v1/trades", body, is_offered=True, weight=2)
    for bid in negotiations["bids"]:
        if bid["answered"] or bid["refused"]:
            continue
        bidder, minor = bid["author_name"], _seeded_rng(draw, bid["id"]).choice((50, 80))
        body = {"about": bid["about"], "lot": bid["about"], "total_minor": minor, "to": bidder}
        yield PossibleStep(
            f"quote {bid['name']} {minor / 100:.2f} for {bidder}", "/v1/quotes", body, weight=2
        )
        yield PossibleStep(
            f"refuse the bid of {bidder} for {bid['name']}", f"/v1/bids/{bid['id']}/refuse", {}
        )


def _trade_actions(trade: Json, draw: int, now_ms: int) -> Iterator[PossibleStep]:
    """Yield the actions for a trade: its due steps, rating, rescheduling, chat and cancelling."""
    path = f"/v1/trades/{trade['id']}"
    label = " and ".join(leg["name"] or "something" for leg in trade["legs"])
    label += f" of {trade['taker_name']}"
    for step in trade["your_turn"]:
        action = _suggested_action(trade, step, path, label)
        yield action
        if action.path.endswith("/receive") and (handed := _handed_amount(trade, step)) > 1:
            less = {"amount": handed - 1}
            yield action._replace(name=f"{action.name}: one less came", body=less, weight=0.7)
    if trade["fulfilled"]:
        yield PossibleStep(f"rate {label}", f"{path}/rate", {"stars": 1 + draw % 5}, weight=0.2)
    if trade["can_ask_later"]:
        days = _seeded_rng(draw, trade["id"]).choice((1, 3, 9))
        last_ms = max(now_ms, trade["legs"][0]["handover_until_ms"])
        until = {"until_ms": last_ms + days * DAY_MS}
        later = f"later {label}: {days} days"
        yield PossibleStep(later, f"{path}/later", until, is_offered=True, weight=0.3)
    if trade["day_asked"] and not trade["day_asked"]["said"]:
        yield PossibleStep(f"later {label}: yes", f"{path}/later", {}, is_offered=True)
    if trade["state"] not in OPEN or trade["role"] == "observer":
        return
    yield PossibleStep(
        f"say hello about {label}", f"{path}/say", {"text": f"Hello {draw}"}, weight=0.2
    )
    if trade["may_leave"]:
        name = f"call off {label}"
        yield PossibleStep(name, f"{path}/cancel", {}, is_offered=True, weight=0.5)


def _handed_amount(trade: Json, step: Json) -> int:
    """Return the quantity handed over in the transfer that a trade step refers to, or 0 if none."""
    return (trade["legs"][step["number"] - 1]["handed_amount"] or 0) if step["number"] else 0


def _suggested_action(trade: Json, step: Json, path: str, label: str) -> PossibleStep:
    """Translate the CLI command that the API suggests for a trade step into an API action."""
    verb, *arguments = step["command"].split()[1:]
    leg = trade["legs"][step["number"] - 1] if step["number"] else trade["legs"][0]
    name = " ".join((verb, label, *arguments[1:]))
    match verb:
        case "accept" if "--queue" in arguments:
            return PossibleStep(name, f"{path}/queue", {}, is_offered=True, weight=8)
        case "accept":
            return PossibleStep(name, f"{path}/accept", {}, is_offered=True, weight=20)
        case "vouch":
            body = {"author": trade["taker"]}
            return PossibleStep(name, "/v1/vouches", body, is_offered=True, weight=2)
        case "cancel":
            return PossibleStep(name, f"{path}/cancel", {}, is_offered=True, weight=0.5)
        case "handover":
            recipient = trade["legs"][leg["to"] - 1]["lister"] if leg["to"] else trade["taker"]
            words = Words(recipient, trade["id"], is_back=False)
            return PossibleStep(
                name, f"{path}/handover", {}, is_offered=True, words=words, weight=20
            )
        case "return":
            words = Words(leg["lister"], trade["id"], is_back=True)
            return PossibleStep(name, f"{path}/return", {}, is_offered=True, words=words, weight=8)
        case "receive" if "--money" in arguments:
            return PossibleStep(name, f"{path}/paid", {}, is_offered=True, weight=12)
        case "receive" if "AMOUNT" in arguments:
            amount = {"amount": leg["goods_amount"]}
            return PossibleStep(name, f"{path}/receive", amount, is_offered=True, weight=0.5)
        case "receive":
            return PossibleStep(name, f"{path}/receive", {}, is_offered=True, weight=12)
        case "putback":
            return PossibleStep(name, f"{path}/putback", {}, is_offered=True, weight=12)
        case _:
            raise AssertionError(f"nobody knows how to `{step['command']}`")


def _lot(name: str, amount: int, minor: int, **more: Any) -> dict[str, Any]:
    lot = {"side": "offer", "name": name, "unit": "H87", "amount": amount}
    return lot | {"price": _price(minor)} | more


def _price(minor: int) -> dict[str, Any]:
    return {"minor": minor, "per_amount": 1, "currency": "EUR"}


def _seeded_rng(draw: int, about: str) -> random.Random:
    """Return a random generator seeded by `draw` and `about`, independent of other actions."""
    return random.Random(f"{draw} {about}")  # noqa: S311 - reproducible run
