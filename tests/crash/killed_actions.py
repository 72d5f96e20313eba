"""Kill a node during user actions: `python -m tests.crash.killed_actions 200`.

Each seed picks an action, and one of its SQL statements or renames at which the node gets SIGKILL.
After a restart, the user's data must equal that before the action or that after the whole action.
The node runs on the sample of data format 3, with real files and an in-memory network.
Two more arguments, such as `0 4`, select the first of four parts of the actions.
"""

import gc
import json
import logging
import os
import re
import shutil
import signal
import sys
import tempfile
import time
import traceback
from collections import Counter
from contextlib import asynccontextmanager, closing
from functools import partial
from pathlib import Path
from random import Random

import trio
from tests.data_formats.sample import SampleNode

from passby.ledger._sqlite import sqlite3
from passby.ledger.reader_sqlite import SqliteReader
from passby.ledger.witness_policy import NO_POLICY
from passby.node.api.app import make_app
from passby.node.api.in_process_client import LocalApi
from passby.node.clock import machine_clock
from passby.node.daemon import main, wiring
from passby.node.features.rides.api import RidesFeature
from passby.node.home import _state_files
from passby.node.home._state import catalogue, database
from passby.node.home.crash_log import DaemonRuns
from passby.node.home.data_directory import Home
from passby.node.home.rollback_guard import RollbackGuard, machine_id
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.messages.message_store import is_between_devices
from passby.node.storage._intents import Intents
from passby.node.storage.database_migration import Upgrade

HOUR_MS = 3_600_000


def price(minor):
    return {"minor": minor, "per_amount": 1, "currency": "EUR"}


def listing(name, **fields):
    return {"side": "offer", "name": name, "unit": "H87", "amount": 1, "price": price(900)} | fields


@asynccontextmanager
async def running(home):
    """Run a node as the daemon wires it, and yield its API and participant after recovery."""
    Upgrade(home.path).run()
    config, network = home.config(), MemoryWorld(1).node("anna")
    with database.kept_open(home.path):
        async with (
            main.open_storage(home.database_path, home.ledger_key().public) as storage,
            main.witness_guard(home, storage) as guard,
            trio.open_nursery() as nursery,
        ):
            node = wiring.make_participant(home, config, storage, network, lambda: NO_POLICY, guard)
            runs, backups = DaemonRuns(None, machine_clock), wiring.keep_backups(home, node).store
            service = wiring.make_service(
                home, config, node, storage, runs, str, str, network, backups
            )
            service.resolve.own_index.load()
            service.at_end.append(service.resolve.own_index.save)
            await nursery.start(node.run)
            while not node.own_offers.have_moved:  # noqa: ASYNC110
                await trio.sleep(0.01)
            await node.part(Intents)._recovered.wait()
            await node.own_offers.tidy()
            service.feature(RidesFeature).rides.refresh()
            yield LocalApi(make_app(service)), node
            nursery.cancel_scope.cancel()
        for close in service.at_end:
            close()


async def plan_actions(home):
    """Prepare the data directory, and return the API requests for each user action.

    The last request of each list is the action itself. Any earlier ones set it up.
    """
    async with running(home) as (api, node):
        await api.post("/v1/away/back", {})
        await api.post("/v1/lots", {"lots": [listing(f"Jar {number}") for number in range(70)]})
        await api.post("/v1/lots", {"lots": [listing("Saw", side="request")]})
        now_ms = node.clock()
        ride = {
            "places": [[52.375, 4.884], [52.37, 4.99]],
            "depart_ms": now_ms + HOUR_MS,
            "wish": listing("Rope", side="request"),
        }
        ride_id = (await api.post("/v1/rides", ride))["id"]
        rope = node.chains.heads[node.chains.author].id.hex()
        route = (await api.get("/v1/routes"))["routes"][0]["id"]
        await api.post(f"/v1/routes/{route}/publish", {"lot": listing("Glue", side="request")})
        book = await api.get("/v1/book", limit=200)
        lots = {lot["name"]: f"lots/{lot['id']}" for lot in book["lots"]}
        paused = (await api.get("/v1/book", own=1))["paused"][0]["id"]
        saw = lots["Saw"].removeprefix("lots/")
        trades = {
            (trade["legs"][0]["name"], trade["state"]): f"trades/{trade['id']}"
            for trade in (await api.get("/v1/trades"))["trades"]
        }
        draft = (await api.get("/v1/drafts"))["drafts"][0]["id"]
    away = "away", {"until_ms": now_ms + 48 * HOUR_MS}
    with_minimum = [listing(name, lowest=price(500)) for name in ("Desk", "Shelf")]
    return {
        "publish with minimum prices": [("lots", {"lots": with_minimum})],
        "import rows": [("lots", {"lots": with_minimum, "source": "a.csv", "keys": ["d", "s"]})],
        "edit": [
            (f"{lots['Sofa']}/edit", {"changes": {"name": "Zumbel", "category": "tools/saw"}})
        ],
        "pause": [(f"{lots['Sofa']}/pause", {})],
        "resume": [(f"lots/{paused}/resume", {})],
        "go away": [away],
        "come back": [away, ("away/back", {})],
        "buy for a request": [("trades", {"lot": saw})],
        "cancel and pause": [
            (f"{trades['Globe', 'CONFIRMED']}/cancel", {"reason": "It is broken"})
        ],
        "take down": [("taken-down", {"lot": saw, "why": "It is stolen"})],
        "stop community services": [("street", {"on": False})],
        "publish a ride": [("rides", ride | {"wish": listing("Nails", side="request")})],
        "stop a ride": [(f"rides/{ride_id}/stop", {})],
        "remove a route": [(f"routes/{route}/remove", {})],
        "register serial numbers": [("mints", {"product": {"name": "Cup"}, "serials": ["C1"]})],
        "open a community": [("street", {"on": False}), ("street/link", {})],
        "close a request along a ride": [(f"lots/{rope}/close", {})],
        "publish along a route again": [
            (f"routes/{route}/publish", {"lot": listing("Glue", side="request")})
        ],
        "approve a draft": [(f"drafts/{draft}/agree", {})],
    }


class Writes:
    """Counts the writes of this process once armed, and kills it before the write `fatal`."""

    def __init__(self, fatal):
        self.is_armed, self.count, self._fatal = False, 0, fatal
        connect = sqlite3.connect

        def connect_traced(path, **options):
            connection = connect(path, **options)
            if "words.db" not in str(path):  # an index that is written in the background
                connection.set_trace_callback(self._trace)
            return connection

        sqlite3.connect = connect_traced
        sys.addaudithook(lambda event, _arguments: event == "os.rename" and self._write())

    def _trace(self, statement):
        if statement.startswith(("BEGIN IMMEDIATE", "INSERT", "UPDATE", "DELETE", "COMMIT")):
            self._write()

    def _write(self):
        self.count += self.is_armed
        if self.count == self._fatal:
            os.kill(os.getpid(), signal.SIGKILL)


async def act(home, requests, fatal=None):
    writes = Writes(fatal)
    async with running(home) as (api, _node):
        for number, (path, body) in enumerate(requests, 1):
            writes.is_armed = number == len(requests)
            await api.post(f"/v1/{path}", body)
        writes.is_armed = False
    return writes.count


async def user_data(home, expected):
    """Restart the node and return a snapshot of the user's data.

    Wait up to 20 s until it matches one of `expected` or, if there are none, stops changing.
    """
    async with running(home) as (api, node):
        history = [await snapshot(home, api, node)]
        with trio.move_on_after(20):
            while not (history[-1] in expected if expected else history[-5:] == history[-1:] * 5):
                await node.chains.call(lambda _store: None)  # waits for the writer
                await trio.sleep(0.05)
                history.append(await snapshot(home, api, node))
    return history[-1]


async def snapshot(home, api, node):
    """Return the user's data and the types and stock of all own entries, without random ids."""
    stored = _state_files.export(home.path)
    own = node.chains.reader.log(node.chains.author, None, 10**6)
    stocks = {record.entry.id: node.chains.reader.lot(record.entry.id) for record in own}
    messages = [stored.message for stored in node.messenger.every()]
    events = node.messenger.trade_events
    data = {
        **{each.name: stored.get(each, b"").decode() for each in catalogue.user_data()},
        # The signed bytes of a message differ from run to run.
        "trade-events": [
            (trade, event.party, event.body)
            for trade in sorted(events.trades())
            for event in events.of(trade)
        ],
        "talk": sum(not is_between_devices(message) for message in messages),
        # Recovery may repeat a request to the user's other device, which has no further effect.
        "forwarded": len({str(each.body) for each in messages if is_between_devices(each)}),
        "lowest": [
            getattr(node.trading.lowest_prices.of(lot), "minor", 0)
            for lot, stock in stocks.items()
            if stock and not stock.closed
        ],
        "entries": sorted(Counter(int(record.entry.body.type) for record in own).items()),
        "stock": [(stock.remaining, stock.reserved) for stock in stocks.values() if stock],
        "mints": len((await api.get("/v1/mints"))["mints"]),
        "settings": home.config_path.read_text(),
        "intents": len(stored.get(catalogue.COLLECTIONS["intents"], b"")),
    }
    return {name: re.sub(r'"[0-9a-f]{8,}"', "ID", str(value)) for name, value in data.items()}


def in_child(work, *arguments):
    """Run an async function in a forked process. Return its result, or None if it was killed."""
    with tempfile.TemporaryFile("w+") as result:
        if not (child := os.fork()):
            try:
                json.dump(trio.run(work, *arguments), result)
                result.flush()
                os._exit(0)
            finally:
                traceback.print_exc()
                os._exit(1)
        exit_code = os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])
        assert exit_code in (0, -signal.SIGKILL), arguments
        result.seek(0)
        return None if exit_code else json.load(result)


def unlock(home):
    with (
        closing(SqliteReader.open(home.database_path)) as reader,
        closing(RollbackGuard(home.head_guard_path, machine_id())) as guard,
    ):
        guard.renew(reader.head(home.ledger_key().public))


def outcome(base, requests, fatal=None, expected=()):
    """Return the number of writes (None after a kill), and the user's data after a restart."""
    with tempfile.TemporaryDirectory(dir=base.path.parent) as folder:
        home = Home(shutil.copytree(base.path, Path(folder) / "home"))
        unlock(home)
        return in_child(act, home, requests, fatal), in_child(user_data, home, expected)


def run(folder, seeds, part=0, parts=1):
    sample = SampleNode(folder)
    time.time_ns, time.time = lambda: sample.now_ms * 1_000_000, lambda: sample.now_ms / 1000
    unlock(sample.home)
    actions = trio.run(plan_actions, sample.home)  # also loads everything before the forks
    gc.freeze()  # or each child would copy all pages
    attempt, results = partial(outcome, sample.home), Counter()
    _, untouched = attempt([])
    for position, (name, requests) in list(enumerate(actions.items()))[part::parts]:
        before = attempt(requests[:-1])[1] if requests[:-1] else untouched
        writes, after = attempt(requests)
        assert before != after, name
        for seed in range(position, seeds, len(actions)):
            finished, data = attempt(requests, Random(seed).randint(1, writes), (before, after))
            result = "not at all" if data == before else "completely" if data == after else "partly"
            results[result if finished is None else f"{result}, not killed"] += 1
            if result == "partly":
                wrong = {
                    key: (data[key][-200:], after[key][-200:])
                    for key in data
                    if data[key] != after[key]
                }
                print(f"seed {seed}, {name}: {wrong}", file=sys.stderr)
    return results


if __name__ == "__main__":
    logging.disable(logging.WARNING)  # each copy of the sample warns of its new witness key
    with tempfile.TemporaryDirectory(prefix="pb-") as scratch:
        print(json.dumps(run(Path(scratch), *map(int, sys.argv[1:]))))
