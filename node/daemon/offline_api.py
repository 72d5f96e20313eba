"""Serve the API from the data directory of a stopped node, for read-only CLI commands.

The network is not started: the node accepts no connections, dials no peers and advances no trades.
"""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import contextmanager
from typing import Final

import trio

from passby.node.api.app import make_app, serve_on
from passby.node.clock import machine_clock
from passby.node.daemon.main import witness_guard
from passby.node.daemon.supervision import local_error_in
from passby.node.daemon.wiring import keep_backups, make_network, make_participant, make_service
from passby.node.home.crash_log import DaemonRuns
from passby.node.home.data_directory import Home
from passby.node.home.restore import take_prepared
from passby.node.parsing._time_zones import account as _account_zone
from passby.node.storage.database_migration import Upgrade
from passby.node.storage.writer_thread import open_storage
from passby.node.trust.witness_policy_file import PolicyFile

_POLL_INTERVAL_S: Final = 0.02


@contextmanager
def answering(home: Home) -> Iterator[None]:
    """Serve the API on the node's Unix socket, from a background thread, within the block.

    The data directory stays locked until the block exits.

    Raises:
        LocalError: the node is already running, or an error would also prevent it from starting.
    """
    ready: Future[None] = Future()
    done = threading.Event()

    def serve() -> None:
        with _account_zone.selected(home.path):
            trio.run(_serve_offline, home, lambda: ready.set_result(None), done)

    with home.lock(), ThreadPoolExecutor(1) as executor:
        take_prepared(home)
        Upgrade(home.path).run(lambda: None)
        server = executor.submit(serve)
        try:
            wait((ready, server), return_when=FIRST_COMPLETED)
            error = server.exception() if server.done() else None
            if isinstance(error, BaseExceptionGroup):
                error = local_error_in(error) or error
            if error is not None:
                raise error
            yield
        finally:
            done.set()


async def _serve_offline(home: Home, on_ready: Callable[[], None], done: threading.Event) -> None:
    async def wait_until_done() -> None:
        # Poll, because the market has no event that signals when it has finished loading.
        while not node.market.is_whole and not done.is_set():  # noqa: ASYNC110
            await trio.sleep(_POLL_INTERVAL_S)
        on_ready()
        await trio.to_thread.run_sync(done.wait, abandon_on_cancel=True)

    config, network = home.config(), make_network(home, (), ())
    async with (
        open_storage(home.database_path, home.ledger_key().public) as storage,
        witness_guard(home, storage) as guard,
        trio.open_nursery() as nursery,
    ):
        node = make_participant(home, config, storage, network, PolicyFile(home.policy_path), guard)
        runs, backups = DaemonRuns(home.runs_path, machine_clock), keep_backups(home, node).store
        service = make_service(
            home, config, node, storage, runs, done.set, done.set, network, backups
        )
        nursery.start_soon(node.web_of_trust.run)
        nursery.start_soon(node.market.run)
        await serve_on(home.prepare_socket(), make_app(service), wait_until_done)
        nursery.cancel_scope.cancel()
        for close in service.at_end:
            close()
