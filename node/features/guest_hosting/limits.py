"""Resource limits for hosted guests, and checks of whether the machine can take another guest.

Sizes are in bytes. Durations have their unit in the name.
"""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from typing import Final, NamedTuple

from passby.node import _machine
from passby.node.home import _backup
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _

GUESTS_MAX: Final = 50
"""Deprecated and unused. The limit depends on the machine's memory and cores."""
LOAD_MAX: Final = 5.0
"""One-minute load average at which two cores are too busy for a new guest. More cores raise it.

Open sign-up then slows down, and `passby community host add` needs `--anyway`.
"""
MEMORY_LEFT_MIN: Final = 200 * 2**20
"""Minimum free memory in bytes for accepting a new guest, who may need a new worker."""
DISK_LEFT_MIN: Final = 2**30
"""Minimum free disk space in bytes for accepting a new guest."""
INVITED_FOR_MS: Final = 7 * 24 * 3600 * 1000
"""Lifetime of a sign-up link from the operator. The recipient may be away for the weekend."""
COMING_FOR_MS: Final = 3600 * 1000
"""Lifetime of a sign-up link created on demand, for a visitor who is signing up right now."""
COMING_MAX: Final = 5
"""Deprecated and unused. An unfinished sign-up holds no place."""
KEPT_FREE: Final = 10
"""Number of guest places that open sign-up leaves free for people whom the operator invites."""
NAME_MAX: Final = 40
"""Maximum length of a guest's name in characters. The name is also used as a directory name."""

DEALINGS_READ_MAX: Final = 256
"""Number of a returning guest's newest entries to scan for their trading partners and location.

This covers weeks of activity in a busy household, and sync fetches the rest. Also limits the number
of partners whose chains are copied.
"""
BROUGHT_MAX: Final = _backup.GUEST_BYTES_MAX
"""Maximum size in bytes of a backup uploaded at sign-up, which is held in memory.

This is four times the size of the largest backup that peers store.
"""

GUEST_MEMORY_MAX: Final = 768 * 2**20
"""Base of a worker's limit on private memory (RLIMIT_DATA), to which each guest adds."""
GUEST_FILES_MAX: Final = 512
"""Open files that a worker gets for each guest, whose node has one peer and a browser or two."""
WORK_SHARE: Final = 0.25
"""Average fraction of one CPU core that a guest may use. Normal use needs about 1%."""
WORK_AT_ONCE_S: Final = 5
"""CPU seconds that a guest may use in a burst: enough to start the node or serve 100 pages."""
WORK_PIECE_S: Final = 0.25
"""CPU seconds that a throttled guest's node runs between two pauses: enough for a few pages."""
GUEST_DISK_MAX: Final = 500 * 2**20
"""Disk quota of a guest in bytes: ten years of a household's trades, plus 256 MiB of photos."""
GUEST_OFFERS_MAX: Final = 200
"""Maximum number of open offers and requests per guest. A household has about 20."""
GUEST_LOG_MAX: Final = 2**20
"""Deprecated. A guest's log is rotated like that of any node."""
REQUESTS_PER_MINUTE: Final = 600
"""Sustained rate limit on one guest's HTTP requests.

A page with its pictures takes about 30 requests, so nobody browses faster than this.
"""
REQUESTS_AT_ONCE: Final = 200
"""Burst size of one guest's request rate limit: a first visit to a long list with all its photos.
"""
ANSWERS_AT_ONCE: Final = 24
"""Maximum number of concurrent requests per guest, including the event streams of open pages."""
FORM_WAITS_S: Final = 10
"""Seconds that a form submission waits for a guest's node to restart, so that no input is lost."""
FORM_TRIES_EVERY_S: Final = 0.3
"""Seconds between attempts to deliver a form submission to a guest's node that is restarting."""
STRANGERS_PER_MINUTE: Final = 120
"""Sustained rate limit on sign-up and sign-in requests, per IP address or per valid sign-up link.
"""
STRANGERS_AT_ONCE: Final = 60
"""Burst size of the rate limit on sign-up and sign-in requests.

Allows for a neighbourhood meeting at which everyone opens a link from the same IP address.
"""
STRANGERS_KNOWN_MAX: Final = 4096
"""Maximum number of clients tracked by the rate limit on sign-up and sign-in requests.

The oldest client is evicted first, which resets its limit.
"""
DISK_LOOK_S: Final = 60
"""Seconds to cache the size of a guest's directory. Measuring 1,000 files takes milliseconds."""

STARTING_AT_ONCE: Final = 2
"""Maximum number of guests' nodes starting at the same time. Each needs a core for one second."""
READY_WITHIN_S: Final = 20
"""Seconds after which a node that is still starting stops counting towards `STARTING_AT_ONCE`."""
AGAIN_FIRST_S: Final = 0.5
"""Initial delay before restarting a guest's node that has exited. Doubles on each early exit."""
AGAIN_MAX_S: Final = 60
"""Maximum delay before restarting a guest's node, so that a damaged one cannot hog the machine."""
STEADY_AFTER_S: Final = 60
"""Seconds that a guest's node must run for its restart delay to be reset to `AGAIN_FIRST_S`."""
LOOK_EVERY_S: Final = 5
"""Seconds between the fork server's scans for added and removed guests, unless woken earlier."""
LEAVE_WITHIN_S: Final = 20
"""Seconds that all guests' nodes together get to shut down before they are killed."""
ANSWER_WITHIN_S: Final = 60.0
"""Timeout for each network operation of a proxied request. Event streams send data every 20 s."""
SETTLE_EVERY_S: Final = 2
"""Seconds between attempts to introduce a new guest to the operator's node."""
HOST_LOOK_S: Final = 2
"""Seconds between checks that the fork server is running, where its exit cannot be awaited."""
HOST_AGAIN_S: Final = 2
"""Seconds to wait before restarting the fork server, so that a crash loop cannot flood the log."""
HOST_ENDS_WITHIN_S: Final = 12
"""Seconds that the operator's node waits for the fork server to exit.

Must be less than the 20 seconds that `passby down` waits for the operator's node.
"""


# Measuring the machine's free resources and the resources that guests use.


class MachineResources(NamedTuple):
    """The machine's one-minute load average, and its free memory and disk space in bytes."""

    load: float
    memory: int
    disk: int


def room_at(path: Path) -> MachineResources:
    """Measure the load average, free memory, and free space on the disk that holds `path`."""
    return MachineResources(
        os.getloadavg()[0], _machine.free_memory_bytes(), shutil.disk_usage(path).free
    )


def check_load(room: MachineResources) -> None:
    """Check that the machine's load is low enough to invite another guest.

    Raises:
        RefusedError: the load average is too high. See `LOAD_MAX`.
    """
    # The load average covers the whole machine, even inside a container.
    if room.load >= LOAD_MAX * max((os.cpu_count() or 1) / 2, 1):
        raise RefusedError(
            _("This server is too busy to host another guest right now."), _("Try again later.")
        )


def why_full(room: MachineResources) -> str | None:
    """Return why the machine lacks the memory, disk or CPU for a new guest, or None.

    The number of guests is not checked.
    """
    try:
        check_space(room)
        check_load(room)
    except RefusedError as error:
        return error.message
    return None


def check_space(room: MachineResources) -> None:
    """Check that the machine has enough free memory and disk space for another guest.

    Raises:
        RefusedError: memory or disk space is too low.
    """
    hint = _("Try again later, or ask another neighbour who hosts guests.")
    if room.memory < MEMORY_LEFT_MIN:
        raise RefusedError(_("This server doesn't have enough memory for another guest."), hint)
    if room.disk < DISK_LEFT_MIN:
        raise RefusedError(_("This server doesn't have enough disk space for another guest."), hint)


def memory_of(pid: int) -> int:
    """Return the memory use of a process in bytes, as its proportional set size (PSS, proc(5)).

    Shared pages are divided among the processes that share them. Returns 0 if the process does not
    exist or the system does not report its PSS.
    """
    try:
        text = Path(f"/proc/{pid}/smaps_rollup").read_text("ascii")
    except OSError:
        return 0
    return _proc_field_bytes(text, "Pss:")


def children_of(pid: int) -> set[int]:
    """Return the PIDs of a process's children, or an empty set if /proc does not list them."""
    try:
        return {*map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text("ascii").split())}
    except OSError:
        return set()


def folder_size(path: Path) -> int:
    """Return the disk space in bytes allocated to all files under a directory."""
    total = 0
    for folder, __, names in os.walk(path):
        for name in names:
            try:
                total += (Path(folder) / name).lstat().st_blocks * 512
            except OSError:  # deleted since the directory was listed
                continue
    return total


def _proc_field_bytes(text: str, field: str) -> int:
    line = next((candidate for candidate in text.splitlines() if candidate.startswith(field)), "")
    return int(line.split()[1]) * 1024 if line else 0
