"""Community nodes, members and guests with real data directories, on a simulated network."""

import inspect
import tempfile
from contextlib import closing
from pathlib import Path

import trio

from passby.geo.cells import cell_text
from passby.ledger.store_sqlite import SqliteStore
from passby.ledger.witness_policy import NO_POLICY
from passby.node.api.app import make_app
from passby.node.api.in_process_client import LocalApi
from passby.node.clock import virtual_clock
from passby.node.daemon import wiring
from passby.node.features.mailbox.server import MailboxServer
from passby.node.home.backup import Backup
from passby.node.home.config import Config
from passby.node.home.crash_log import DaemonRuns
from passby.node.home.data_directory import Home
from passby.node.home.initialize import create_home_for
from passby.node.lab.simulate.memory_network import MemoryWorld
from passby.node.lab.simulate.node_cluster import EPOCH_MS, HOME, deterministic_patches, simulate
from passby.node.messages.backup_host import read_kept
from passby.node.storage.writer_thread import InlineStorage
from passby.node.trust.witness_key import WitnessGuard
from passby.protocol.direct_messages import MessageKind, MessageText
from passby.protocol.discovery_messages import peer_id_of
from passby.protocol.keys import SigningKey
from passby.protocol.root_statements import Revocation

_TASKS = (
    *("community nodes", "mail copies", "community membership"),
    *("the backups of guests", "change detection", "postponed steps"),
    *("closing accounts", "closing orders"),
    *("closed accounts of partners", "listings of closed accounts"),
)


def simulated_test(test):
    """Decorate an async test to run on virtual time, with a `Town` as its first argument."""

    def run(**arguments):
        async def play(rng):
            with deterministic_patches(rng), tempfile.TemporaryDirectory() as folder:
                async with trio.open_nursery() as nursery:
                    await test(Town(Path(folder), rng, nursery), **arguments)
                    nursery.cancel_scope.cancel()

        simulate(1, play)

    run.__signature__ = inspect.Signature(list(inspect.signature(test).parameters.values())[1:])
    return run


class Town:
    def __init__(self, folder, rng, nursery):
        self.folder, self.rng, self.nursery = folder, rng, nursery
        self.world, self.clock, self.count = MemoryWorld(1), virtual_clock(EPOCH_MS), 0

    async def host(self, name, **settings):
        settings |= {"guests": "127.0.0.1:4490", "guests_link": f"https://{name.lower()}.example"}
        host = await Machine(self, self.folder / name, "80", **settings).start()
        host.link = (await host.api.post("/v1/street/link", {"addresses": [host.ip]}))["link"]
        return host

    async def community(self, *names):
        """Start a host for each name, and make the first one a partner of all the others."""
        first, *others = [await self.host(name) for name in names]
        for other in others:
            await first.add(other)
            await other.add(first)
        await trio.sleep(30)
        return first, *others

    async def member(self, name, link):
        member = await Machine(self, self.folder / name, "80", bootstrap=(link,)).start()
        await trio.sleep(10)
        return member

    async def guest(self, name, host, replaces=None):
        """Sign up a guest on `host`. If `replaces` is given, restore that guest's backup there."""
        path, root = host.home.path / "guests" / name, replaces and replaces.root
        guest = Machine(self, path, "127", root, bootstrap=tuple(host.node.network.addresses()))
        if replaces:
            host.backup_of(replaces).fill(guest.home, self.clock())
        await guest.start()
        await trio.sleep(5)
        await guest.api.post("/v1/mailbox/use", {"at": host.peer})
        if replaces:
            head = guest.node.chains.heads[replaces.device]
            revocation = Revocation.issue(root, replaces.device, head.seq, head.id, self.clock())
            await guest.service.ledger.state(revocation.raw.hex())
            await guest.service.lost_device.take_over(replaces.device.hex())
        await trio.sleep(60)
        return guest


class Machine:
    def __init__(self, town, path, subnet, root=None, **settings):
        town.count += 1
        self.town, self.ip = town, f"{subnet}.{town.count}.0.2"
        self.root = root or SigningKey(town.rng.randbytes(32))
        config = Config(
            name=path.name, cell=cell_text(HOME), ports="leave", language="en", **settings
        )
        path.parent.mkdir(exist_ok=True)
        self.home = create_home_for(path, config, self.root, now_ms=town.clock())
        self.device = self.home.ledger_key().public
        self.peer = peer_id_of(SigningKey(self.home.transport_seed).public)

    async def start(self):
        self._scope = await self.town.nursery.start(self._run)
        return self

    async def crash(self):
        self.town.world.crash(self.peer)
        self._scope.cancel()
        await trio.sleep(2)

    async def _run(self, task_status):
        town, home = self.town, Home.open(self.home.path)
        config, network = home.config(), town.world.node(self.peer, ip=self.ip)
        with (
            closing(SqliteStore(home.database_path)) as store,
            closing(WitnessGuard(home, ())) as guard,
        ):
            storage, runs = (
                InlineStorage(store, self.device),
                DaemonRuns(home.runs_path, town.clock),
            )
            self.node = node = wiring.make_participant(
                home,
                config,
                storage,
                network,
                lambda: NO_POLICY,
                guard,
                town.clock,
                town.rng.randbytes,
            )
            wiring.serve_others(node, network, config)
            backups = wiring.keep_backups(home, node).store
            self.service = service = wiring.make_service(
                home, config, node, storage, runs, bool, bool, network, backups
            )
            wiring.make_news(config, service)
            self.api = LocalApi(make_app(service))
            tasks = node.peer_identities.run, service.daily_backup.run, service.pictures.run
            try:
                async with trio.open_nursery() as nursery:
                    await nursery.start(node.run)
                    for task in (*tasks, *filter(None, map(service.tasks.get, _TASKS))):
                        nursery.start_soon(task)
                    for address in config.bootstrap:
                        nursery.start_soon(wiring.join, node, address)
                    task_status.started(nursery.cancel_scope)
            finally:
                for close in service.at_end:
                    close()

    async def add(self, other):
        await self.api.post("/v1/street/nodes", {"link": other.link})

    async def states(self):
        nodes = (await self.api.get("/v1/street/nodes"))["nodes"]
        return {node["name"]: node["state"] for node in nodes}

    def mail_for(self, other):
        return self.node.part(MailboxServer).room.held(other.device)

    def backup_of(self, guest):
        return Backup.open(read_kept(self.home.backups_path, guest.device)[1], guest.root)

    def passes(self, check):
        return self.service.health.checks[check]()[0]

    def write(self, recipient, about, text):
        self.node.messenger.send(recipient.device, MessageKind.SAY, about, MessageText(text))
