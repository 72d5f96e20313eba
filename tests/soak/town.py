"""Real daemons on loopback, with a shared clock that the test advances."""

from __future__ import annotations

import mmap
import time
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any

import trio

from passby.geo.cells import cell_at, cell_text
from passby.node.clock import machine_clock
from passby.node.lab.demo.local_cluster import LocalNode, free_ports
from passby.node.lab.simulate.random_user import THINGS, RandomPerson

CELL = cell_text(cell_at(52.375, 4.884))
QUIET_WITHIN_S = 120.0
"""How long sync may take. This is generous, to allow for a busy machine."""
LOOK_S = 1.0


class RealTown:
    """Users with real daemons; see `passby.node.lab.simulate.random_trading.PeopleTown`.

    Args:
        folder: a short path in which to create their data directories.
        names: the users' names.
    """

    def __init__(self, folder: Path, names: tuple[str, ...]) -> None:
        self._clock = folder / "ahead"
        self._clock.write_bytes(bytes(8))
        with self._clock.open("r+b") as file:
            self._ahead = memoryview(mmap.mmap(file.fileno(), 8)).cast("q")
        self.homes = {
            name: LocalNode(folder / name, name, CELL, port, machine_clock())
            for name, port in zip(names, free_ports(len(names)), strict=True)
        }
        share = len(THINGS) // len(names)
        self.people = {
            name: RandomPerson(name, _asking(home), THINGS[at * share : (at + 1) * share])
            for at, (name, home) in enumerate(self.homes.items())
        }
        self.slowest_s = 0.0
        """The longest time that the nodes have taken to converge."""

    async def move_in(self) -> None:
        """Start all nodes and connect them with invites."""
        for home in self.homes.values():
            self._start(home)
        for name, home in self.homes.items():
            home.wait_until_up()
            await self.people[name].look()
        homes = list(self.homes.values())
        for number, home in enumerate(homes[1:], 1):
            for other in homes[:number]:
                home.post("/v1/join", {"address": other.get("/v1/invite")["link"]})

    def _start(self, home: LocalNode) -> None:
        home.start("tests.mixed_versions.offset_clock_node", str(self._clock))

    def is_up(self, name: str) -> bool:
        return self.homes[name].pid is not None

    async def go(self, name: str, *, killed: bool) -> None:
        if killed:
            self.homes[name].kill()
        else:
            self.homes[name].stop()

    async def come(self, name: str) -> None:
        self._start(self.homes[name])
        self.homes[name].wait_until_up()

    async def pass_time(self, ms: int) -> None:
        """Advance all clocks, and have each running node accept the jump."""
        self._ahead[0] += ms
        for name, home in self.homes.items():
            if self.is_up(name):
                home.post("/v1/clock/accept")

    def now_ms(self) -> int:
        return machine_clock() + self._ahead[0]

    async def settle(self, look: Callable[[], Awaitable[list[str]]]) -> list[str]:
        began_s = time.monotonic()
        while found := await look():
            if time.monotonic() - began_s > QUIET_WITHIN_S:
                return found
            await trio.sleep(LOOK_S)
        self.slowest_s = max(self.slowest_s, time.monotonic() - began_s)
        return []

    def close(self) -> None:
        """Stop every node."""
        for home in self.homes.values():
            home.stop()


def _asking(home: LocalNode) -> Callable[[str, str, Mapping[str, Any]], Awaitable[Any]]:
    async def ask(method: str, path: str, said: Mapping[str, Any]) -> Any:
        return home.get(path, **said) if method == "GET" else home.post(path, dict(said))

    return ask
