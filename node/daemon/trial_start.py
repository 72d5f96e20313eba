"""Check that this installation can take over from a running node.

Usage: `python -m passby.node.daemon.trial_start HOME SCRATCH`. Exit status 0 means that it can.
HOME is the running node's data directory and is only read. SCRATCH is an empty directory.

Nodes of older versions run this command, so its name, arguments and exit status must not change.
"""

from __future__ import annotations

import os
import pkgutil
import signal
import sys
import threading
import time
from importlib import import_module
from pathlib import Path
from typing import Final

from passby.node.api.client import Client
from passby.node.daemon.main import serve
from passby.node.home.config import Config
from passby.node.home.data_directory import Home
from passby.node.home.initialize import create_home
from passby.node.manifest import manifests
from passby.node.storage.database_migration import Upgrade
from passby.node.web.http_base import make_environment
from passby.protocol.errors import LocalError

_POLL_S: Final = 0.1


def _check(home: Path, scratch: Path) -> None:
    config = Home.open(home).config()
    if newer := Upgrade(home).newer_databases():
        sys.exit(f"this version is too old for {', '.join(newer)}")
    _load_deferred_code()
    # A throwaway node that neither listens on the network nor dials anyone.
    isolated = Config(
        name="trial",
        cell=config.cell,
        listen=(),
        mdns=False,
        ports="leave",
        seek=False,
        notify="off",
        page="off",
        log_level="error",
    )
    trial_home, _phrase = create_home(scratch / "h", isolated, now_ms=time.time_ns() // 1_000_000)
    threading.Thread(target=_stop_once_up, args=(trial_home,), daemon=True).start()
    serve(trial_home)


def _load_deferred_code() -> None:
    """Load the modules and templates that a node normally loads only after startup."""
    packages = {
        "passby.node.cli",
        "passby.node.web",
        *(manifest.package for manifest in manifests()),
    }
    for name in sorted(packages - {"passby.node.lab"}):
        for module in pkgutil.walk_packages(import_module(name).__path__, f"{name}."):
            if not module.name.endswith(".__main__"):
                import_module(module.name)
    templates = make_environment()
    for name in templates.list_templates():
        templates.get_template(name)


def _stop_once_up(home: Home) -> None:
    client = Client(home, "passby up")
    while True:
        try:
            client.call("GET", "/v1/id")
        except LocalError:
            time.sleep(_POLL_S)
        else:
            os.kill(os.getpid(), signal.SIGTERM)
            return


if __name__ == "__main__":
    _check(Path(sys.argv[1]), Path(sys.argv[2]))
