"""Counts how often idle nodes wake, with all the daemon's tasks and real libp2p on virtual time."""

import time
from collections import Counter, defaultdict
from contextlib import asynccontextmanager
from contextvars import ContextVar
from functools import partial

import pytest
import trio

from passby.geo.cells import cell_at, cell_text
from passby.node.api.client import Client
from passby.node.clock import machine_clock
from passby.node.daemon import _runtimes, _state_upkeep, main
from passby.node.features.guest_hosting.guest_store import Guests, enforce_settings
from passby.node.home.config import Config
from passby.node.home.crash_log import DaemonRuns
from passby.node.home.data_directory import Home
from passby.node.home.initialize import create_home
from passby.node.lab.bench._guest_setup import _add_guest
from passby.node.lab.bench.harness import LOT
from passby.node.lab.bench.large_ledger_startup import CENTRE
from passby.node.storage.database_migration import Upgrade
from passby.protocol.errors import LocalError

pytestmark = pytest.mark.slow

CELL = cell_text(cell_at(*CENTRE))
HOUR_S = 3600
SUPERVISORS = ("run_with_restarts", "SelfRepair.supervise")
PINGS = {
    f"GuardedYamux.{name}"
    for name in ("_measure_rtt_loop", "_write_frame", "_try_write", "_deliver_data_frames")
}
"""The tasks that send keep-alives and read from connections."""
current_node = ContextVar("current_node", default=None)


class WakeCounter(trio.abc.Instrument):
    """Records the seconds in which each node's tasks ran, apart from the pings."""

    def __init__(self):
        self.seconds = defaultdict(lambda: defaultdict(set))

    def before_task_step(self, task):
        if (node := task.context.get(current_node)) is None:
            return
        frames = [frame for frame, _line in task.iter_await_frames()]
        own = [frame.f_code.co_qualname for frame in frames if "passby" in frame.f_code.co_filename]
        name = next((name for name in own if name not in SUPERVISORS), task.name)
        if PINGS.isdisjoint(own):
            self.seconds[node][name].add(int(trio.current_time()))

    def of(self, node):
        """Return the node's number of wake-ups, and the busiest tasks."""
        tasks = self.seconds[node]
        counts = Counter({name: len(seconds) for name, seconds in tasks.items()})
        return len(set().union(*tasks.values())), counts.most_common(12)


class OwnRuntime(_runtimes.Runtime):
    """Omits the tasks that would affect the whole test process."""

    is_shared = False

    def start_tasks(self, nursery, stop):
        pass


async def call(home, method, path, body=None):
    return await trio.to_thread.run_sync(partial(Client(home, "").call, method, path, body=body))


async def until(check):
    while not await check():  # noqa: ASYNC110 - the daemons offer no event
        await trio.sleep(0.05)


async def status(home):
    try:
        return await call(home, "GET", "/v1/status")
    except LocalError:  # not up yet
        return {}


@asynccontextmanager
async def running(home, runtime_type):
    runtime = runtime_type(home)

    async def serve():
        current_node.set(home.path.name)
        runs = DaemonRuns(home.runs_path, machine_clock)
        await main._serve(home, runs, (), (), (), runtime=runtime)

    Upgrade(home.path).run(lambda: None)
    with home.lock(), _state_upkeep.opened(home.path):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(serve)
            await until(partial(status, home))
            yield runtime
            nursery.cancel_scope.cancel()


def new_home(path, **settings):
    listen = ("/ip4/127.0.0.1/tcp/0",)
    config = Config(
        name=path.name, cell=CELL, listen=listen, mdns=False, notify="off", page="off", **settings
    )
    return create_home(path, config, now_ms=machine_clock())[0]


@pytest.fixture
def clock(mock_clock, monkeypatch):
    """Return trio's clock, which runs in real time at first. The wall clock follows it."""
    start_ns = time.time_ns()
    monkeypatch.setattr(time, "time_ns", lambda: start_ns + int(mock_clock.current_time() * 1e9))
    monkeypatch.setattr(time, "time", lambda: time.time_ns() / 1e9)
    # The daily training runs in a subprocess, for which virtual time would not wait.
    monkeypatch.setattr("passby.node.features.learning.components.LEARN_FIRST_S", 24 * HOUR_S)
    mock_clock.rate = 1
    return mock_clock


async def wakeups_in_an_idle_hour(home, peer, clock):
    """Give a user an offer, an alert and a route, and count the wake-ups in a later hour."""

    async def has_offer():
        return (await status(peer))["lots_open"]

    await call(home, "POST", "/v1/lots", {"lots": [LOT]})
    wish = {key: LOT[key] for key in LOT if key != "category"} | {"name": "Tent", "side": "request"}
    await call(home, "POST", "/v1/wishes", {"lot": wish})
    places = [
        {"name": name, "latitude": CENTRE[0], "longitude": CENTRE[1] + east}
        for name, east in (("Home", 0), ("Work", 0.05))
    ]
    departure = (machine_clock() // 60_000 + 12 * 60) % (24 * 60)
    route = {"places": places, "weekdays": [*range(7)], "depart_minute": departure}
    await call(home, "POST", "/v1/routes", route)
    await until(has_offer)

    counter = WakeCounter()
    await skip(clock, HOUR_S // 4)
    trio.lowlevel.add_instrument(counter)
    await skip(clock, HOUR_S)
    trio.lowlevel.remove_instrument(counter)
    clock.rate = 1
    assert (await status(home))["peers"]
    return counter.of(home.path.name)


async def skip(clock, seconds):
    """Let time pass in steps of a second, each after all tasks and their threads have finished."""
    clock.rate = 0
    threads = trio.to_thread.current_default_thread_limiter()
    for _ in range(seconds):
        clock.jump(1)
        await trio.testing.wait_all_tasks_blocked()
        while threads.borrowed_tokens:
            await trio.testing.wait_all_tasks_blocked(0.001)


@asynccontextmanager
async def hosted_guest(tmp_path):
    """Yield the data directories of a running guest and its host, and the guest's runtime."""
    host = new_home(tmp_path / "host", ports="leave", guests="127.0.0.1:0")
    guests = Guests(host.path)
    with guests.hold():
        _add_guest(guests, "Gwen", CELL)
    async with running(host, OwnRuntime):
        address = (await call(host, "GET", "/v1/id"))["addresses"][0]
        enforce_settings(Home.open(guests.home("Gwen").path), address, None)
        guest = Home.open(guests.home("Gwen").path)
        async with running(guest, _runtimes.ThreadRuntime) as runtime:
            yield guest, host, runtime


async def test_an_idle_guest_wakes_less_than_once_a_minute(tmp_path, clock):
    async with hosted_guest(tmp_path) as (guest, host, _runtime):
        count, busiest = await wakeups_in_an_idle_hour(guest, host, clock)
    assert 0 < count < 60, busiest


async def test_a_guest_acts_on_a_clock_jump_that_its_worker_reports(tmp_path, clock, monkeypatch):
    async with hosted_guest(tmp_path) as (guest, _host, runtime):
        await call(guest, "POST", "/v1/lots", {"lots": [LOT]})
        await skip(clock, 120)
        before_ns, jump_ms = time.time_ns, 400 * 24 * HOUR_S * 1000
        monkeypatch.setattr(time, "time_ns", lambda: before_ns() + jump_ms * 1_000_000)
        assert (await status(guest))["lots_open"] == 1
        await trio.to_thread.run_sync(runtime.report_clock_jump, jump_ms)
        await skip(clock, 1)
        clock.rate = 1
        assert (await status(guest))["lots_open"] == 0


async def test_an_idle_node_wakes_less_than_twice_a_minute_besides_pings(tmp_path, clock):
    own, peer = (new_home(tmp_path / name, ports="leave") for name in ("own", "peer"))
    async with running(own, OwnRuntime), running(peer, OwnRuntime):
        invite = await call(peer, "GET", "/v1/invite")
        await call(own, "POST", "/v1/join", {"address": invite["link"]})
        count, busiest = await wakeups_in_an_idle_hour(own, peer, clock)
    assert 0 < count < 120, busiest
