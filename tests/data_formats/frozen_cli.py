"""Run passby's command line at a fixed time and offline: `python frozen_cli.py NOW_MS ARGS...`.

The sample has addresses of peers and of a push service, which its node must not contact.
"""

from __future__ import annotations

import errno
import socket
import sys
import time
from typing import Any


def _refuse_network(event: str, args: tuple[Any, ...]) -> None:
    if event in {"socket.connect", "socket.sendto"} and args[0].family != socket.AF_UNIX:
        raise OSError(errno.ENETUNREACH, "the sample's node is offline")
    if event == "socket.getaddrinfo" and args[0] not in {"127.0.0.1", b"127.0.0.1"}:
        raise socket.gaierror(socket.EAI_NONAME, "the sample's node is offline")


if __name__ == "__main__":
    now_ms = int(sys.argv.pop(1))
    time.time_ns = lambda: now_ms * 1_000_000
    time.time = lambda: now_ms / 1000
    sys.addaudithook(_refuse_network)
    from passby.node.cli import run

    sys.exit(run(sys.argv[1:]))
