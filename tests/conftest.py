"""Set up every test run: an isolated environment, seeded examples and the order of the tests."""

from __future__ import annotations

import gc
import os
import shutil
import sys
import tempfile
from pathlib import Path

import pytest
from tests import environment
from tests.examples import load_profile
from tests.shell import start_node

_home = pytest.StashKey[Path]()

# Files and folders that take a minute or more. Begun last, they would keep one core waiting.
LONGEST = (
    *("test_web_crawl.py", "test_i18n_completeness.py", "stateful/", "sim/", "crash/"),
    *("mixed_versions/", "guest_hosting/"),
    *("browser_accessibility.py", "browser_guests.py", "browser_trading_mobile.py"),
)


def pytest_configure(config: pytest.Config) -> None:
    load_profile(os.environ.get("HYPOTHESIS_PROFILE", "ci"))

    # The name is short because some systems limit the path of a Unix socket to 104 bytes.
    config.stash[_home] = Path(tempfile.mkdtemp(prefix="pb-"))
    environment.isolate(config.stash[_home])

    # Collecting the tests creates almost no garbage, but searching for it takes a fifth of the time.
    gc.disable()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Begin with what takes longest."""
    items.sort(key=lambda item: not any(part in item.nodeid.split("::")[0] for part in LONGEST))


def pytest_collection_finish() -> None:
    """Look for garbage again, but never among what was loaded so far; have nodes start fast."""
    if "passby.node.lab.demo.local_cluster" in sys.modules:
        from passby.node.lab.demo import local_cluster

        # Parallel workers draw from disjoint ports, because a port is free until its node starts.
        worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0").removeprefix("gw"))
        workers = int(os.environ.get("PYTEST_XDIST_WORKER_COUNT", "1"))
        local_cluster._PORTS = local_cluster._PORTS[worker % workers :: workers]
        local_cluster.Popen = start_node  # type: ignore[assignment, misc]  # as far as it is used there
    gc.freeze()
    gc.enable()


def pytest_unconfigure(config: pytest.Config) -> None:
    """Take the empty home away."""
    shutil.rmtree(config.stash[_home], ignore_errors=True)
