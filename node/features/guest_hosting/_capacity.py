"""The number of guests that a machine can host, and the memory that they use."""

from __future__ import annotations

from collections import Counter
from typing import Final, Protocol

from passby.node import _machine
from passby.node.features.guest_hosting.limits import KEPT_FREE, memory_of
from passby.node.home.data_directory import Home

GUESTS_CEILING: Final = 500
"""The limit on any machine. A sync scope names 1,024 authors, and every guest is one of them."""
_RESERVED_BYTES: Final = 450 * 2**20
"""Memory for the operator's node, the fork server, the gateway and a subprocess or two."""
_BYTES_PER_GUEST: Final = 18 * 2**20
"""Memory of a guest with 2,000 listings nearby, including its share of a worker."""
_GUESTS_PER_CORE: Final = 100
"""Every guest's node verifies and stores each new entry of its area."""
_GUESTS_MIN: Final = 5
"""The limit on the smallest machine. Each sign-up also checks the free memory."""


class _Host(Protocol):
    def launcher(self) -> int | None: ...
    def names(self) -> list[str]: ...
    def home(self, name: str) -> Home: ...


def guests_for(memory_bytes: int, cores: float) -> int:
    """Return the number of guests that fit into this much memory and this many cores."""
    by_memory = (memory_bytes - _RESERVED_BYTES) // _BYTES_PER_GUEST
    return max(min(by_memory, int(cores * _GUESTS_PER_CORE), GUESTS_CEILING), _GUESTS_MIN)


def guests_max(guests: _Host) -> int:
    """Return the limit on guests. The running host's limits count, not those of the caller."""
    pid = guests.launcher()
    return guests_for(_machine.memory_bytes(pid=pid), _machine.cores(pid=pid))


def open_places(guests: _Host) -> int:
    """Return the number of guests at which open sign-up stops, to leave room for invited ones."""
    limit = guests_max(guests)
    return limit - min(KEPT_FREE, limit // 5)


def memory_by_guest(guests: _Host) -> dict[str, int]:
    """Return each running guest's equal share of its worker's memory, in bytes."""
    pids = {name: pid for name in guests.names() if (pid := guests.home(name).daemon_pid())}
    shares = {pid: memory_of(pid) // count for pid, count in Counter(pids.values()).items()}
    return {name: shares[pid] for name, pid in pids.items()}
