"""Entry point of the fork server, the process that runs the nodes of all hosted guests.

    python -m passby.node.features.guest_hosting HOME NEIGHBOUR

The operator's node starts this process and holds a pipe to its stdin. When the pipe closes, the
fork server stops all its children and exits.
"""

from __future__ import annotations

import gc
import sys
import threading
from pathlib import Path
from typing import Final, NoReturn

_FILES_MAX: Final = 4096
"""Open files of the gateway, which needs two for each page that a guest has open."""


def main(home: str, neighbour: str) -> None:
    """Preload the node's code, then run the guests' nodes until the operator's node exits.

    Args:
        home: the operator's data directory.
        neighbour: the multiaddr at which guests' nodes reach the operator's node on this machine.
    """
    # Forked children share the memory of these imports (copy-on-write) as long as nothing writes to
    # it, so keep the garbage collector away from it.
    gc.disable()
    from passby.node import _machine
    from passby.node.daemon.logging_setup import log_to_stderr
    from passby.node.features.guest_hosting.fork_server import ForkServer, load_all
    from passby.node.features.guest_hosting.gateway_process import (
        answer_browsers,
        listen_for_browsers,
    )
    from passby.node.features.guest_hosting.guest_store import Guests
    from passby.node.home.data_directory import Home
    from passby.node.home.tls_certificate import guests_origin

    load_all()
    _machine.allow_open_files(_FILES_MAX)
    config = Home.open(Path(home)).config()
    log_to_stderr(config.log_level, Home(Path(home)).log_path)
    guests = Guests(Path(home))
    with guests.hold():
        listener = listen_for_browsers(config.guests)

        def run_gateway() -> NoReturn:
            answer_browsers(guests, neighbour, listener, config)

        gc.freeze()
        gc.enable()
        assert threading.active_count() == 1, "only one thread outlives a fork"
        origin = guests_origin(config)
        ForkServer(guests, neighbour, origin, run_gateway, sys.stdin.fileno()).run()


if __name__ == "__main__":
    main(*sys.argv[1:])
