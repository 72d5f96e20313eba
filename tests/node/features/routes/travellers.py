"""Fixtures for route tests: a driver's and a seller's node on virtual time, and locations."""

from __future__ import annotations

import inspect
import random
import tempfile
from collections.abc import Awaitable, Callable
from datetime import UTC, datetime, timedelta
from functools import wraps
from pathlib import Path
from typing import Any

import trio

from passby.node.api.service import Service
from passby.node.clock import virtual_clock
from passby.node.lab.simulate.memory_network import MemoryWorld, NetworkFaults
from passby.node.lab.simulate.node_cluster import deterministic_patches, simulate
from passby.node.lab.simulate.random_trading import VirtualHome, VirtualTown
from passby.node.parsing.times import local_zone

START, END = (52.3751234, 4.8841234), (52.0907321, 5.1214321)
"""The ends of the driver's route, 35 km apart. The nodes' homes are at the start."""
ROADSIDE = {"lat": 52.2315, "lon": 5.0085}
OFF_ROUTE = {"lat": 52.2734, "lon": 5.1330}
"""Ten kilometres to the side of the middle of the route."""
HOUR_MS = 3_600_000
FLUID = {"name": "Brake fluid DOT 5.1", "unit": "MLT", "amount": 473}
_TASKS = (
    "route notifications",
    "pickup requests",
    "passer-by notifications",
    "live position",
    "detour tables",
)


def monday(hour: int, minute: int = 0, days: int = 0) -> int:
    """Return the timestamp in ms of a local time on the tests' first day, or `days` later.

    Every route test starts at noon on that day, a Monday.
    """
    at = datetime(2027, 3, 1, hour, minute, tzinfo=local_zone()) + timedelta(days)
    return int(at.astimezone(UTC).timestamp() * 1000)


def price(minor: int, *knots: tuple[int, int]) -> dict[str, Any]:
    return {"minor": minor, "per_amount": 473, "currency": "EUR", "knots": knots}


class Traveller(VirtualHome):
    """A node with shortcuts for the API calls of these tests."""

    service: Service

    def __init__(self, name: str, *args: Any) -> None:
        def tasks(service: Service) -> list[Any]:
            self.service = service
            return [service.teller.run, *(service.tasks[task] for task in _TASKS)]

        super().__init__(name, *args, since_ms=monday(12), tasks=tasks)

    async def get(self, path: str, **query: Any) -> Any:
        return await self.ask("GET", path, query)

    async def post(self, path: str, **body: Any) -> Any:
        return await self.ask("POST", path, body)

    async def add_route(self, **changes: Any) -> str:
        """Save the route: weekdays at 07:30, back at 17:15."""
        places = [
            {"name": name, "latitude": at[0], "longitude": at[1]}
            for name, at in (("My front door", START), ("The secret office", END))
        ]
        route = {"places": places, "weekdays": [0, 1, 2, 3, 4], "depart_minute": 450}
        return (await self.post("/v1/routes", **{**route, "return_minute": 1035, **changes}))["id"]

    async def search(self, most_minor: int = 2000, **changes: Any) -> None:
        lot = {**FLUID, "side": "request", "price": price(most_minor), **changes}
        await self.post("/v1/wishes", lot=lot)

    async def publish(self, **changes: Any) -> str:
        """Publish an offer of brake fluid at the roadside, or another listing."""
        lot = {**FLUID, "side": "offer", "price": price(800), **ROADSIDE, **changes}
        (result,) = (await self.post("/v1/lots", lots=[lot]))["results"]
        return result["id"]

    async def publish_many(self, count: int, **changes: Any) -> None:
        lot = {**FLUID, "side": "offer", "price": price(800), **ROADSIDE, **changes}
        await self.post("/v1/lots", lots=[lot] * count)

    async def notices(self, *kinds: str) -> list[dict[str, Any]]:
        notices = (await self.get("/v1/news", limit=200))["notices"]
        return [notice for notice in notices if notice["kind"] in (kinds or ("route",))]

    async def notified(self) -> list[str]:
        """Return the listings about which there is a route notification."""
        return [notice["lot"] for notice in await self.notices()]

    async def restart(self) -> None:
        await self.stop()
        await self.start()


def now_ms() -> int:
    return virtual_clock(monday(12))()


def simulated_test(test: Callable[..., Awaitable[None]]) -> Callable[..., None]:
    """Run an async test on virtual time. It gets a driver and a seller before its own arguments.

    The two trust each other. A third parameter named `stranger` gets a node that nobody trusts.
    """
    signature = inspect.signature(test)
    names = ["Lotte", "Jonas", *(["Sam"] if "stranger" in signature.parameters else [])]

    def run(**arguments: Any) -> None:
        async def play(dice: random.Random) -> None:
            with deterministic_patches(dice), tempfile.TemporaryDirectory() as folder:
                async with trio.open_nursery() as nursery:
                    world = MemoryWorld(1, NetworkFaults((0.005, 0.05)))
                    homes = [Traveller(name, Path(folder), world, dice, nursery) for name in names]
                    await VirtualTown(homes).move_in()
                    await test(*homes, **arguments)
                    for home in homes:
                        await home.stop()
                    nursery.cancel_scope.cancel()

        simulate(1, play)

    wrapped = wraps(test)(run)
    del wrapped.__wrapped__
    wrapped.__signature__ = signature.replace(
        parameters=list(signature.parameters.values())[len(names) :]
    )
    return wrapped
