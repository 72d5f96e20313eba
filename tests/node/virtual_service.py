"""The API service of a single node on a simulated network."""

import random
from contextlib import asynccontextmanager

from passby.node.lab.simulate.memory_network import MemoryWorld, NetworkFaults
from passby.node.lab.simulate.random_trading import VirtualHome


@asynccontextmanager
async def virtual_service(folder, nursery):
    """Run a node for the user Ann, with its data in `folder`, and yield its `Service`."""
    services = []
    world, rng = MemoryWorld(1, NetworkFaults()), random.Random(1)
    home = VirtualHome(
        "Ann", folder, world, rng, nursery, tasks=lambda made: services.append(made) or ()
    )
    await home.start()
    yield services[0]
    await home.stop()
