"""What every test stands on: Hypothesis' profiles, and a home that is nobody's."""

from __future__ import annotations

import gc
import os
import shutil
import signal
import sys
import tempfile
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings
from tests.shell import start_node

# No deadline anywhere: a shared machine is slow when it pleases, and tests time nothing.
settings.register_profile("local", deadline=None, print_blob=True)
# The same examples each time, so that a red run is red for what changed. These few reach what a
# change breaks at once; the new ones that each machine draws find the rest.
settings.register_profile(
    "ci",
    parent=settings.get_profile("local"),
    max_examples=40,
    derandomize=True,
    suppress_health_check=[HealthCheck.too_slow],
)
# For `make quick`: few examples, which find what is plainly broken.
settings.register_profile("quick", parent=settings.get_profile("ci"), max_examples=5)
# For a night: HYPOTHESIS_PROFILE=long make test T=tests/fuzz
settings.register_profile("long", parent=settings.get_profile("local"), max_examples=20_000)

_home = pytest.StashKey[Path]()

# Files and folders that take a minute or more. Begun last, they would keep one core waiting.
LONGEST = (
    *("test_web_crawl.py", "test_i18n_completeness.py", "stateful/", "sim/", "crash/"),
    *("mixed_versions/", "guest_hosting/"),
    *("browser_accessibility.py", "browser_guests.py", "browser_trading_mobile.py"),
)


def pytest_configure(config: pytest.Config) -> None:
    """Choose the profile, and point whatever looks for a home at an empty one."""
    by_default = "ci" if os.environ.get("CI") else "local"
    settings.load_profile(os.environ.get("HYPOTHESIS_PROFILE", by_default))

    # Short, since a unix socket's path ends at 104 bytes on some systems.
    home = Path(tempfile.mkdtemp(prefix="pb-"))
    config.stash[_home] = home
    for name in ("CACHE", "CONFIG", "DATA", "RUNTIME", "STATE"):
        os.environ[f"XDG_{name}_{'DIR' if name == 'RUNTIME' else 'HOME'}"] = str(home)
    os.environ["HOME"] = str(home)
    for name in [name for name in os.environ if name.startswith("PASSBY_")]:
        del os.environ[name]

    # Editing the checkout during a test run must not restart the nodes under test.
    os.environ["PASSBY_NO_AUTO_RESTART"] = "1"

    # Visitors who send every form fetch no model.
    os.environ["HF_HUB_OFFLINE"] = "1"

    # Nodes of tests tell nobody on the desktop of whoever runs them.
    for name in ("DBUS_SESSION_BUS_ADDRESS", "DISPLAY", "WAYLAND_DISPLAY", "__CFBundleIdentifier"):
        os.environ.pop(name, None)

    # Images for containers like to set this. Each node that a test starts would then compile all of
    # passby anew, which takes longer than all else that it does.
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False

    # A shell has its background jobs ignore Ctrl-C, and whatever they start as well.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)

    # Under nohup, children would inherit the ignored SIGHUP. A handler is reset by exec instead.
    if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        signal.signal(signal.SIGHUP, lambda _number, _frame: None)

    # Until all tests are collected there is next to no garbage, but a fifth of the time went to
    # looking for it.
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
