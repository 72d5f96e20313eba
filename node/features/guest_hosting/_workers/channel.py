"""Messages between the fork server and a worker. Each is a kind and the name of a guest."""

from __future__ import annotations

import os
import socket
from collections.abc import Iterator
from contextlib import suppress
from enum import Enum
from typing import Final, Self

_MESSAGE_BYTES_MAX: Final = 256
"""One byte for the kind, and the longest name of a directory."""


class Kind(Enum):
    START = b"+"
    """To the worker: start this guest's node."""
    STOP = b"-"
    """To the worker: stop this guest's node."""
    ENDED = b"."
    """From the worker: this guest's node has stopped or failed."""
    STUCK = b"!"
    """From the worker: it is about to exit, because this guest hangs or is out of memory."""


class Channel:
    """One end of the connection. It never blocks, so a frozen worker cannot stall the server."""

    def __init__(self, end: socket.socket) -> None:
        self._socket = end
        self._socket.settimeout(0)

    @classmethod
    def pair(cls) -> tuple[Self, Self]:
        # Unlike a stream, a datagram socket does not stay readable after the other end has exited.
        first, second = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM)
        return cls(first), cls(second)

    def fileno(self) -> int:
        return self._socket.fileno()

    def send(self, kind: Kind, name: str) -> bool:
        """Send a message from any thread. Return False if the other end is gone or has no room."""
        try:
            self._socket.send(kind.value + os.fsencode(name))
        except OSError:
            return False
        return True

    def received(self) -> Iterator[tuple[Kind, str]]:
        """Yield the messages that have arrived."""
        with suppress(OSError):
            while message := self._socket.recv(_MESSAGE_BYTES_MAX):
                yield Kind(message[:1]), os.fsdecode(message[1:])

    def close(self) -> None:
        self._socket.close()
