"""The random trading scenario (`passby dev simulate people`).

A few users take random actions on full nodes, on virtual time. After each burst of actions,
`invariants` checks that their views agree. A failing run is shrunk by replaying it with fewer
moves, until no move can be removed or the limit on replays is reached.
"""

from __future__ import annotations

import random
import re
import tempfile
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import closing
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, NamedTuple, Protocol

import trio
from trio.testing import MockClock

from passby.geo.cells import cell_at, cell_text
from passby.ledger.store_sqlite import MemoryStore, SqliteStore
from passby.ledger.witness_policy import NO_POLICY
from passby.node.api.app import make_app
from passby.node.api.in_process_client import LocalApi
from passby.node.api.service import Service
from passby.node.clock import virtual_clock
from passby.node.daemon.wiring import (
    keep_backups,
    make_news,
    make_participant,
    make_service,
    serve_others,
)
from passby.node.home.config import Config
from passby.node.home.crash_log import DaemonRuns
from passby.node.home.data_directory import Home
from passby.node.home.initialize import create_home
from passby.node.lab.simulate.invariants import UserSnapshot, disagreements, lost
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.memory_stream import NetworkFaults
from passby.node.lab.simulate.node_cluster import EPOCH_MS, deterministic_patches, simulate
from passby.node.lab.simulate.random_user import (
    DAY_MS,
    HOUR_MS,
    NAMES,
    THINGS,
    PossibleStep,
    RandomPerson,
)
from passby.node.parsing._time_zones import account as _account_zone
from passby.node.parsing.json_value import Json
from passby.node.storage.writer_thread import InlineStorage
from passby.node.trust.witness_key import WitnessGuard
from passby.protocol.errors import Exit, LocalError

PEOPLE: Final = 3
MOVES: Final = 25
TRIES_MAX: Final = 120
"""Maximum number of replays when shrinking a failing run."""
_SETTLE_S: Final = (2, 5, 10, 30, 60, 120)


class VirtualTown:
    """A group of simulated users whose nodes run on virtual time, all connected to each other.

    Implements `PeopleTown`.
    """

    def __init__(self, homes: Sequence[VirtualHome]) -> None:
        self._homes = {home.name: home for home in homes}
        share = len(THINGS) // len(homes)
        self.people = {
            home.name: RandomPerson(
                home.name, home.ask, THINGS[index * share : (index + 1) * share]
            )
            for index, home in enumerate(homes)
        }
        self.now_ms = virtual_clock(EPOCH_MS)

    async def move_in(self) -> None:
        """Start all nodes and connect each to all the others."""
        for name, home in self._homes.items():
            await home.start()
            await self.people[name].look()
        first, *others = self._homes.values()
        for number, home in enumerate(others, 1):
            # With three or more users, the last joins by address instead of by invite, so nobody
            # vouches for them.
            is_stranger = number > 1 and home is others[-1]
            for other in (first, *others[: number - 1]):
                path, key = ("/v1/id", "addresses") if is_stranger else ("/v1/invite", "link")
                value = (await other.ask("GET", path, {}))[key]
                address = value[0] if is_stranger else value
                await home.ask("POST", "/v1/join", {"address": address})
        await trio.sleep(5)

    def is_up(self, name: str) -> bool:
        """Return whether the named user's node is running."""
        return self._homes[name].is_up

    async def go(self, name: str, *, killed: bool) -> None:
        """Stop the named user's node. A simulated node always stops abruptly, ignoring `killed`."""
        del killed
        await self._homes[name].stop()

    async def come(self, name: str) -> None:
        """Restart the named user's node."""
        await self._homes[name].start()

    async def pass_time(self, ms: int) -> None:
        """Jump the virtual clock forward by `ms` milliseconds, as if all machines had slept."""
        clock = trio.lowlevel.current_clock()
        assert isinstance(clock, MockClock)
        clock.jump(ms / 1000)
        await trio.sleep(1)

    async def settle(self, look: Callable[[], Awaitable[list[str]]]) -> list[str]:
        """Call `look` after growing pauses until it finds no problems, and return its last result.

        Gives up after the last pause in `_SETTLE_S`, in which case the result is not empty.
        """
        problems: list[str] = []
        for pause_s in _SETTLE_S:
            await trio.sleep(pause_s)
            problems = await look()
            if not problems:
                break
        return problems


def live(
    seed: int,
    again: Disagreement | None = None,
    *,
    people: int = PEOPLE,
    count: int = MOVES,
    note: Callable[[str], None] = lambda _text: None,
) -> RandomRun:
    """Run the random trading scenario for about `count` user actions, and return the run.

    `seed` is the random seed. If `again` is given, its actions are replayed instead, stopping once
    a failure of the same kind occurs.
    """

    async def story(dice: random.Random) -> RandomRun:
        with deterministic_patches(dice), tempfile.TemporaryDirectory(prefix="passby-") as folder:
            async with trio.open_nursery() as nursery:
                world = MemoryWorld(seed, NetworkFaults((0.005, 0.05)))
                homes = [
                    VirtualHome(name, Path(folder), world, dice, nursery) for name in NAMES[:people]
                ]
                town = VirtualTown(homes)
                await town.move_in()
                play = RandomRun(town, note)
                if again is None:
                    choices = random.Random(seed)  # noqa: S311 - reproducible run
                    await play.at_random(choices, lambda: len(play.moves) < count)
                else:
                    await play.again(again.moves, again.kind)
                for home in homes:
                    await home.stop()
                nursery.cancel_scope.cancel()
            return play

    return simulate(seed, story)


def shortened(
    seed: int, found: Disagreement, *, people: int = PEOPLE, tries: int = TRIES_MAX
) -> Disagreement:
    """Shrink a failure to a shorter sequence of user actions that fails in the same way.

    Removes ever smaller blocks of actions, using at most `tries` replays.
    """
    best, size = found, max(1, len(found.moves) // 2)
    while size:
        start, initial_length = 0, len(best.moves)
        while start < len(best.moves) and tries:
            tries -= 1
            candidate = best._replace(moves=(*best.moves[:start], *best.moves[start + size :]))
            failures = live(seed, candidate, people=people).found
            reproduced = next((failure for failure in failures if failure.kind == found.kind), None)
            if reproduced is None:
                start += size
            else:
                best = reproduced
        if size > 1 or len(best.moves) == initial_length:
            size //= 2
    return best


# --- A full node on virtual time, without sockets, driven through its local API ------------------

_CELL: Final = cell_text(cell_at(52.375, 4.884))


class VirtualHome:
    """A simulated daemon with a data directory and a ledger that survive restarts.

    Args:
        name: the user's name, which is also the peer ID.
        folder: the directory in which to create the data directory.
        world: the simulated network.
        dice: the source of all the node's randomness.
        nursery: the nursery in which the node runs.
        since_ms: the Unix time in milliseconds at which trio's clock reads 0.
        on_disk: whether to store the ledger in a file instead of in memory.
        tasks: given the node's service, returns additional background tasks to run.
    """

    def __init__(
        self,
        name: str,
        folder: Path,
        world: MemoryWorld,
        dice: random.Random,
        nursery: trio.Nursery,
        since_ms: int = EPOCH_MS,
        *,
        on_disk: bool = False,
        tasks: Callable[[Service], Iterable[Callable[[], Awaitable[None]]]] = lambda _: (),
    ) -> None:
        self.name = name
        self._world, self._rng, self._nursery = world, dice, nursery
        self._clock = virtual_clock(since_ms)
        config = Config(
            name=name,
            cell=_CELL,
            mdns=False,
            notify="off",
            page="off",
            language="en",
            ports="leave",
        )
        self._home, _ = create_home(
            folder / name, config, now_ms=self._clock(), entropy=sha256(name.encode()).digest()
        )
        self._tasks = tasks
        self.store = SqliteStore(self._home.database_path) if on_disk else MemoryStore()
        self._api: LocalApi | None = None
        self._scope = trio.CancelScope()
        self._stopped = trio.Event()

    @property
    def is_up(self) -> bool:
        return self._api is not None

    async def start(self) -> None:
        self._scope, self._stopped = trio.CancelScope(), trio.Event()
        await self._nursery.start(self._run_node)

    async def stop(self) -> None:
        """Stop the node abruptly, losing any state that it has not stored."""
        self._api = None
        self._world.crash(self.name)
        self._scope.cancel()
        await self._stopped.wait()

    async def ask(self, method: str, path: str, said: Mapping[str, Any]) -> Json:
        """Call the node's local API and return the response.

        `said` holds the query parameters of a GET request, or the body of a POST request.
        """
        assert self._api is not None, f"{self.name} is off"
        if method == "GET":
            return await self._api.get(path, **said)
        return await self._api.post(path, said)

    async def _run_node(self, *, task_status: trio.TaskStatus[None]) -> None:
        home = Home.open(self._home.path)
        config, network = home.config(), self._world.node(self.name)
        storage = InlineStorage(self.store, home.ledger_key().public)
        with (
            self._scope,
            _account_zone.selected(home.path),
            closing(WitnessGuard(home, ())) as guard,
        ):
            node = make_participant(
                home,
                config,
                storage,
                network,
                lambda: NO_POLICY,
                guard,
                self._clock,
                self._rng.randbytes,
            )
            serve_others(node, network, config)
            service = make_service(
                home,
                config,
                node,
                storage,
                DaemonRuns(home.runs_path, self._clock),
                self._scope.cancel,
                self._scope.cancel,
                network,
                keep_backups(home, node).store,
            )
            news = make_news(config, service)
            try:
                async with trio.open_nursery() as nursery:
                    await nursery.start(node.run)
                    for task in (
                        service.tasks["the rides that are over"],
                        news.run,
                        service.tasks["the wishes that buy by themselves"],
                        node.peer_identities.run,
                        node.reconnector.run,
                        *self._tasks(service),
                    ):
                        nursery.start_soon(task)
                    self._api = LocalApi(make_app(service))
                    task_status.started()
            finally:
                for close in service.at_end:
                    close()
        self._stopped.set()


# --- Playing random moves and checking the invariants after each pause ---------------------------
#
# The nodes may be simulated or real. A run is recorded as a list of moves, which can be printed and
# replayed with some moves left out.

BROKEN: Final = "An internal error occurred in passby."
BURST_MAX: Final = 3
"""Maximum number of moves between two pauses. Moves in one burst race with each other."""
_TIME_JUMPS: Final = {
    "an hour passes": HOUR_MS,
    "a day passes": DAY_MS,
    "nine days pass": 9 * DAY_MS,
}


class Move(NamedTuple):
    """One recorded action of the user `who`, identified by its `name`.

    `draw` is the random seed for details such as amounts. `pause` is true if the run waited for the
    network to settle after this move.
    """

    who: str
    name: str
    draw: int
    pause: bool = False


class Disagreement(NamedTuple):
    """A failure in a random trading run: its description and the user actions that led to it."""

    what: str
    moves: tuple[Move, ...]

    @property
    def kind(self) -> str:
        return kind_of(self.what)


def kind_of(what: str) -> str:
    """Return a failure description with names, IDs and numbers masked, for grouping."""
    names = "|".join(map(re.escape, sorted((*NAMES, *THINGS), key=len, reverse=True)))
    return re.sub(rf"\b({names}|[\da-f]{{8,}}|\d+)\b", "_", what)


class PeopleTown(Protocol):
    """The users and node controls that a `RandomRun` needs, backed by simulated or real nodes."""

    @property
    def people(self) -> Mapping[str, RandomPerson]:
        """The users, by name."""

    def is_up(self, name: str) -> bool:
        """Return whether the named user's node is running."""

    async def go(self, name: str, *, killed: bool) -> None:
        """Stop the named user's node, either cleanly or, if `killed`, as in a power cut."""

    async def come(self, name: str) -> None:
        """Restart the named user's node."""

    async def pass_time(self, ms: int) -> None:
        """Advance the time of all nodes by `ms` milliseconds."""

    def now_ms(self) -> int:
        """Return the nodes' current time, in Unix milliseconds."""

    async def settle(self, look: Callable[[], Awaitable[list[str]]]) -> list[str]:
        """Wait for the nodes to sync until `look` reports no problems, and return its last result.

        Gives up after a time limit, in which case the result is not empty.
        """


class RandomRun:
    """One random trading run. It continues after a failure, and records each failure type once."""

    def __init__(self, town: PeopleTown, note: Callable[[str], None] = lambda _text: None) -> None:
        self.town = town
        self.moves: list[Move] = []
        self.found: list[Disagreement] = []
        self.trades = 0
        """Number of distinct trades at the most recent check."""
        self.refused: dict[str, int] = {}
        """Number of API requests that were refused, by error message."""
        self._log_line = note
        self._last_snapshots: dict[str, UserSnapshot] = {}
        """The last snapshot of each user, taken just before their node was stopped."""

    async def at_random(self, dice: random.Random, goes_on: Callable[[], bool]) -> None:
        """Run bursts of random user actions while `goes_on()`, then let all deadlines expire."""
        names = list(self.town.people)
        while goes_on():
            for _ in range(dice.randint(1, BURST_MAX)):
                user, draw = dice.choice(names), dice.getrandbits(32)
                chosen = await self._choose(user, dice, draw)
                if isinstance(chosen, PossibleStep):
                    await self._make(Move(user, chosen.name, draw), chosen)
                elif chosen is not None:
                    await self._make(Move(user, chosen, draw))
            await self._settle_and_check()
        await self._end()

    async def again(self, moves: Sequence[Move], kind: str = "") -> None:
        """Replay the user actions `moves` until a failure of type `kind` is found.

        Impossible actions are skipped.
        """
        for move in moves:
            await self._make(move)
            if move.pause:
                await self._settle_and_check()
            if any(failure.kind == kind for failure in self.found):
                return
        await self._end()

    async def _choose(self, user: str, rng: random.Random, draw: int) -> PossibleStep | str | None:
        if not self.town.is_up(user):
            return "comes back" if rng.random() < 0.5 else None
        roll = rng.random()
        if roll < 0.04:
            return rng.choice(("goes off", "is killed"))
        if roll < 0.12:
            return rng.choices(tuple(_TIME_JUMPS), (5, 3, 1))[0]
        actions = await self.town.people[user].could(draw, self.town.now_ms())
        return rng.choices(actions, [action.weight for action in actions])[0] if actions else None

    async def _make(self, move: Move, action: PossibleStep | None = None) -> None:
        user, name, draw = move[:3]
        person, town = self.town.people[user], self.town
        if town.is_up(user) == (name == "comes back"):
            return
        if name not in (*_TIME_JUMPS, "comes back", "goes off", "is killed"):
            if action is None:
                action = next(
                    (
                        candidate
                        for candidate in await person.could(draw, town.now_ms())
                        if candidate.name == name
                    ),
                    None,
                )
            if action is None or (action.words and self._by_key(action.words.author) is None):
                return
        self.moves.append(move)
        self._log_line(f"{user}: {name}")
        if action is not None:
            await self._perform(person, action)
        elif name in _TIME_JUMPS:
            await town.pass_time(_TIME_JUMPS[name])
        elif name == "comes back":
            await town.come(user)
            self._report_failures(
                *lost(user, self._last_snapshots[user], await person.sees(town.now_ms()))
            )
        else:
            self._last_snapshots[user] = await person.sees(town.now_ms())
            await town.go(user, killed=name == "is killed")

    def _by_key(self, author: str) -> RandomPerson | None:
        """Return the user with this device key, or None if their node is not running."""
        online = (person for person in self.town.people.values() if self.town.is_up(person.name))
        return next((person for person in online if person.author == author), None)

    async def _perform(self, person: RandomPerson, action: PossibleStep) -> None:
        body = dict(action.body)
        if action.words is not None:
            other = self._by_key(action.words.author)
            code = await other.says(action.words, person.author) if other else None
            if code is None:
                return  # the other party has no code yet
            body["code"] = code
        try:
            response = await person.ask("POST", action.path, body)
        except LocalError as error:
            if error.exit_code is Exit.DONE:
                return  # accepted, but waiting for a peer
            if action.is_offered or error.message == BROKEN:
                phrase = "is told to" if action.is_offered else "wants to"
                self._report_failures(
                    f"{person.name} {phrase} {action.name}, and refused: {error.message}"
                )
            self.refused[error.message] = self.refused.get(error.message, 0) + 1
            return
        for result in response.get("results", ()):
            if "error" in result:
                self._report_failures(
                    f"{person.name} cannot {action.name}: {result['error']['message']}"
                )

    def _report_failures(self, *found: str) -> None:
        for problem in self._new_failures(found):
            self._log_line(f"  FOUND {problem}")
            self.found.append(Disagreement(problem, tuple(self.moves)))

    def _new_failures(self, problems: Iterable[str]) -> list[str]:
        """Return the first description of each kind of failure that has not been recorded yet."""
        recorded_kinds = {failure.kind for failure in self.found}
        kinds: dict[str, str] = {}
        for problem in problems:
            kinds.setdefault(kind_of(problem), problem)
        return [problem for kind, problem in kinds.items() if kind not in recorded_kinds]

    async def _settle_and_check(self) -> None:
        """Wait for the network to settle, and record any inconsistencies that remain."""
        if self.moves:
            self.moves[-1] = self.moves[-1]._replace(pause=True)
        self._report_failures(*await self.town.settle(self._judge))

    async def _judge(self) -> list[str]:
        snapshots: dict[str, UserSnapshot] = {}
        for name, person in self.town.people.items():
            if self.town.is_up(name):
                snapshots[name] = await person.sees(self.town.now_ms())
        self.trades = len(
            {trade["id"] for snapshot in snapshots.values() for trade in snapshot.trades}
        )
        return self._new_failures(disagreements(snapshots))

    async def _end(self) -> None:
        """Restart all stopped nodes and check consistency, now and 40 simulated days later."""
        for name in self.town.people:
            if not self.town.is_up(name):
                await self.town.come(name)
        await self._settle_and_check()
        await self.town.pass_time(40 * DAY_MS)
        await self._settle_and_check()
