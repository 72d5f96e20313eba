"""Set up every test run: an isolated environment, seeded examples and the order of the tests."""

from __future__ import annotations

import fcntl
import gc
import os
import shutil
import sys
import tempfile
import time
from collections.abc import Generator
from contextlib import suppress
from importlib import import_module
from pathlib import Path

import pytest
from hypothesis.internal.entropy import deterministic_PRNG
from tests import environment, suites, work_factor
from tests.examples import load_profile
from tests.shell import GC_THRESHOLD, run_command, start_node
from tests.watchdog import Watchdog

_home = pytest.StashKey[Path]()


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--suite", choices=suites.SELECTIONS, default="all")
    parser.addini("hang_timeout", "seconds after which a test ends the run", "float", 600.0)


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(Watchdog(config.getini("hang_timeout")))
    load_profile(os.environ.get("HYPOTHESIS_PROFILE", "ci"))

    # The name is short because some systems limit the path of a Unix socket to 104 bytes.
    config.stash[_home] = Path(tempfile.mkdtemp(prefix="pb-"))
    environment.isolate(config.stash[_home])

    # Test collection creates almost no garbage, but searching for it takes a fifth of the time.
    gc.disable()

    # libp2p can be imported without its compiled dependencies only through passby.
    import_module("passby.node.net_libp2p")


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report(
    collector: pytest.Collector,
) -> Generator[None, pytest.CollectReport, pytest.CollectReport]:
    """Import each test file in one worker at a time, so that only the first has to compile it."""
    if not isinstance(collector, pytest.Module):
        return (yield)
    with collector.path.open("rb") as file:
        with suppress(OSError):  # some file systems cannot lock a file that is open for reading
            fcntl.flock(file, fcntl.LOCK_EX)
        return (yield)


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Select the tests of the chosen suite, and start the longest files first."""
    chosen, selected, others = suites.SELECTIONS[config.getoption("suite")], [], []
    for item in items:
        # pytest-trio would run such a test on the real clock.
        for marker in item.iter_markers("usefixtures"):
            if not {"autojump_clock", "mock_clock"}.isdisjoint(marker.args):
                raise pytest.UsageError(f"{item.nodeid}: request the clock as an argument")
        (selected if suites.suite_of(item) in chosen else others).append(item)
    config.hook.pytest_deselected(items=others)
    items[:] = sorted(selected, key=suites.starts_first, reverse=True)


def pytest_collection_finish() -> None:
    """Start test nodes by forking, and re-enable garbage collection for new objects only."""
    if "passby.node.lab.demo.local_cluster" in sys.modules:
        from passby.node.lab.demo import local_cluster

        # Give each parallel worker its own ports, because a chosen port looks free until its node
        # starts.
        worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
        workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
        local_cluster._PORTS = local_cluster._PORTS[worker % workers :: workers]
        local_cluster.Popen = start_node  # type: ignore[assignment, misc]  # compatible subset
        local_cluster.run = run_command
    # On Python 3.14, Hypothesis warns if it creates its generator after `gc.freeze`.
    with deterministic_PRNG():
        gc.freeze()
    gc.set_threshold(GC_THRESHOLD)
    gc.enable()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    work_factor.select_for(item.nodeid)
    # Daemons use the real clock. The core suite's tests must pass at midnight without waiting.
    has_daemons = item.get_closest_marker("e2e") or item.nodeid.startswith("tests/browser/")
    if has_daemons and not item.get_closest_marker("core"):
        time.sleep(environment.seconds_to_skip_midnight(time.time()))


def pytest_unconfigure(config: pytest.Config) -> None:
    shutil.rmtree(config.stash[_home], ignore_errors=True)


@pytest.fixture
def public_trades(monkeypatch):
    """Turn off private purchases for in-process nodes, as if every seller ran an old version."""
    monkeypatch.setattr("passby.node._trade_visibility.of_offers", lambda *_, **__: "public")
