"""Complete nodes on a simulated network, for tests of the user's vehicles and appliances."""

from __future__ import annotations

import random
from collections.abc import Awaitable, Callable
from pathlib import Path
from typing import Any

import trio

from passby.node.api.service import Service
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.lab.simulate.random_trading import VirtualHome

SERVICES: dict[str, Service] = {}
"""The service of the most recently started node of each name."""


def _tasks(service: Service) -> list[Callable[[], Awaitable[None]]]:
    SERVICES[service.home.name] = service
    return [service.tasks["compatible offers"]]


def homes(folder: Path, nursery: trio.Nursery, *names: str) -> list[VirtualHome]:
    """Create stopped nodes whose data directories are `folder / name`."""
    world, dice = MemoryWorld(1, NetworkFaults()), random.Random(1)
    return [VirtualHome(name, folder, world, dice, nursery, tasks=_tasks) for name in names]


async def add_things(home: VirtualHome, *products: dict[str, Any]) -> list[str]:
    things = [{"product": product} for product in products]
    response = await home.ask("POST", "/v1/things", {"things": things})
    return [item["id"] for item in response["things"]]


async def restart(home: VirtualHome) -> None:
    await home.stop()
    await home.start()
