"""What guests may take of a machine, each with its reason; and whether there is room for one more.

Sizes are bytes, times carry their unit in the name.
"""

from __future__ import annotations

import os
import shutil
from pathlib import Path
from typing import Final, NamedTuple

from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _

GUESTS_MAX: Final = 50
"""Guests of one machine: at 40 MiB each they take 2 GiB, beside the operator's own node."""
LOAD_MAX: Final = 5.0
"""Processes that want to run, on average of a minute: above it pages are slow already."""
MEMORY_LEFT_MIN: Final = 200 * 2**20
"""Free memory with which one more is taken: four times what a guest needs."""
DISK_LEFT_MIN: Final = 2**30
"""Free disk with which one more is taken."""
INVITED_FOR_MS: Final = 7 * 24 * 3600 * 1000
"""How long a guest's link is good: whoever gets it may be away for the weekend."""
COMING_FOR_MS: Final = 3600 * 1000
"""The same for somebody who came by a shared offer, and is at the door now."""
COMING_MAX: Final = 5
"""So many of them at a time: who only tries it holds up nobody for longer than an hour."""
KEPT_FREE: Final = 10
"""Places that are left for those whom the operator invites."""
NAME_MAX: Final = 40
"""Characters of what the operator calls a guest; it names a folder, too."""

DEALINGS_READ_MAX: Final = 256
"""Entries of somebody who comes back in which it is seen with whom something is open: weeks of a
busy household. The rest comes by sync."""
BROUGHT_MAX: Final = 64 * 2**20
"""A backup that a guest brings along: four times what neighbours keep. It is held in memory."""

GUEST_MEMORY_MAX: Final = 768 * 2**20
"""Private memory that a guest's process may ask the system for. Most of it is never used."""
GUEST_FILES_MAX: Final = 512
"""Open files of a guest's node: it has one neighbour, and a browser or two."""
WORK_SHARE: Final = 0.25
"""Of one core, on average: a guest who reads, writes and trades needs a hundredth."""
WORK_AT_ONCE_S: Final = 5
"""Processor time beyond that: the start of a node, or a hundred pages."""
WORK_PIECE_S: Final = 0.25
"""How long a node works between two rests once it has used up its share: a few pages."""
GUEST_DISK_MAX: Final = 500 * 2**20
"""A guest's folder: ten years of a household's trades, and 256 MiB of photos."""
GUEST_OFFERS_MAX: Final = 200
"""Offers and requests that a guest has open: a household has some twenty."""
GUEST_LOG_MAX: Final = 2**20
"""A guest's log, begun anew at the next start when it is longer."""
REQUESTS_PER_MINUTE: Final = 600
"""Requests of one guest on average: a page and its pictures are thirty, and nobody reads faster."""
REQUESTS_AT_ONCE: Final = 200
"""And at once: the first visit, with every photo of a long list."""
ANSWERS_AT_ONCE: Final = 24
"""Requests of one guest that are being answered, open pages that wait for news included."""
FORM_WAITS_S: Final = 10
"""How long a form waits for a guest's node that starts again, so that no typed word is lost."""
FORM_TRIES_EVERY_S: Final = 0.3
"""Between two looks whether it answers."""
STRANGERS_PER_MINUTE: Final = 120
"""Links and first pages that are opened from one address, or of one good link, on average."""
STRANGERS_AT_ONCE: Final = 60
"""And at once: a street's meeting, where everybody gets a link and has the same address."""
STRANGERS_KNOWN_MAX: Final = 4096
"""Addresses of which that is remembered; the oldest is forgotten first, and begins anew."""
DISK_LOOK_S: Final = 60
"""How often a guest's folder is measured: a thousand files take a few milliseconds."""

STARTING_AT_ONCE: Final = 2
"""Guests' nodes that start at the same time: each takes a core for a second."""
READY_WITHIN_S: Final = 20
"""After that a start does not hold up the next one any more."""
AGAIN_FIRST_S: Final = 0.5
"""Until a guest's node that ended is started again; doubled each time that it ends early."""
AGAIN_MAX_S: Final = 60
"""The longest such wait: a home that is damaged does not keep the machine busy."""
STEADY_AFTER_S: Final = 60
"""A node that has run for so long did not end early."""
LOOK_EVERY_S: Final = 5
"""How often the launcher looks by itself whether somebody came or went; else it is woken."""
LEAVE_WITHIN_S: Final = 20
"""How long guests' nodes have to stop, all together."""
ANSWER_WITHIN_S: Final = 60.0
"""A silent guest's node is given up after that; an open page hears something every 20 s."""
SETTLE_EVERY_S: Final = 2
"""Between two tries to make a new guest known to the operator's node."""
HOST_LOOK_S: Final = 2
"""Between two looks whether the process of the guests' nodes still runs."""
HOST_AGAIN_S: Final = 2
"""Until it is started again: one that cannot start fills no log within a night."""
HOST_ENDS_WITHIN_S: Final = 12
"""How long the operator's node waits for it at its end: `passby down` waits for 20 s."""


# Whether a machine has room for one more guest, and what its guests take.


class MachineRoom(NamedTuple):
    """What a machine has left: load on average of a minute, memory and disk in bytes."""

    load: float
    memory: int
    disk: int


def room_at(path: Path) -> MachineRoom:
    """Return what the machine has left, on the disk that holds `path`."""
    return MachineRoom(os.getloadavg()[0], _free_memory(), shutil.disk_usage(path).free)


def check_load(room: MachineRoom) -> None:
    """Refuse to invite one more guest to a machine that is busy.

    Raises:
        RefusedError: it is.
    """
    if room.load >= LOAD_MAX:
        raise RefusedError(
            _("This machine is too busy for another guest just now."),
            _("Try it again later, or add --anyway."),
        )


def why_full(room: MachineRoom) -> str | None:
    """Return why nobody new can come just now; None if somebody can."""
    try:
        check_space(room)
        check_load(room)
    except RefusedError as error:
        return error.message
    return None


def check_space(room: MachineRoom) -> None:
    """Refuse one more guest for whom there is no room.

    Raises:
        RefusedError: the machine is short of memory or disk.
    """
    hint = _("Try it again later, or ask another neighbour with a machine.")
    if room.memory < MEMORY_LEFT_MIN:
        raise RefusedError(_("This machine has no memory left for another guest."), hint)
    if room.disk < DISK_LEFT_MIN:
        raise RefusedError(_("This machine’s disk has no room left for another guest."), hint)


def memory_of(pid: int) -> int:
    """Return the memory that a process takes, bytes: shared pages in parts (PSS, proc(5)).

    0 if there is no such process, or the system does not tell.
    """
    try:
        text = Path(f"/proc/{pid}/smaps_rollup").read_text("ascii")
    except OSError:
        return 0
    return _kibibytes(text, "Pss:")


def children_of(pid: int) -> set[int]:
    """Return the processes that a process has started; none where the system does not tell."""
    try:
        return {*map(int, Path(f"/proc/{pid}/task/{pid}/children").read_text("ascii").split())}
    except OSError:
        return set()


def folder_size(path: Path) -> int:
    """Return what the files below a folder take on the disk, bytes."""
    total = 0
    for folder, __, names in os.walk(path):
        for name in names:
            try:
                total += (Path(folder) / name).lstat().st_blocks * 512
            except OSError:  # gone meanwhile
                continue
    return total


def _free_memory() -> int:
    return _kibibytes(Path("/proc/meminfo").read_text("ascii"), "MemAvailable:")


def _kibibytes(text: str, name: str) -> int:
    line = next((one for one in text.splitlines() if one.startswith(name)), "")
    return int(line.split()[1]) * 1024 if line else 0
