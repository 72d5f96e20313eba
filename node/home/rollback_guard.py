"""The head guard: how a node notices that its ledger was put back from a backup.

A node that goes on from an old copy of its ledger signs a second entry with a number it has used
before, and that freezes its chain for good. So after each own entry is stored, and before anybody
is told of it, the new head is written into a small file beside the ledger, which backups leave out:

    two slots of 192 bytes, used in turn; each is text ending in a newline, padded with
    spaces: passby-head 1 SEQ ID MACHINE INODE SHA-256 of what stands before it
    behind them a mark of the running system and of the disk on which the file lies

What can happen:

    a crash between ledger and guard      safe: the guard names an earlier entry of the same chain
    a write that was cut short            safe: one slot is spoiled, the other is as it was synced
    power fails before the guard is       as the first: an entry waits for one sync, the ledger's.
      synced, as a rule within a second     Should the ledger be lost, too, only neighbours know
    the ledger ends before the guard      an old ledger: nothing is appended until the neighbours
                                          have given back the very entry that the guard names
    the guard is gone, or a copy          maybe a copied home: nothing is appended until its
                                          person says, with the 24 words, that it is the only one
    the very guard under another name     a container that was made anew, if the same system runs
      of the machine                      and the file lies on the same disk: it goes on. Else a
                                          disk that was moved or cloned, or a system installed anew:
                                          nothing is appended until neighbours know nothing newer
    own entries come that were signed     a copy is in use elsewhere: nothing is appended any more,
      after this node has started         there as here, until the person says which one stays

The guard is made together with the keys, by `begin`, and never later. So keys without a guard came
from a backup, even if there is no ledger yet.
"""

from __future__ import annotations

import hashlib
import os
import platform
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Final, Self

from passby.ledger.verdicts import Head
from passby.protocol.errors import DamagedError, Exit, LocalError, RefusedError
from passby.protocol.i18n import gettext as _

if TYPE_CHECKING:
    from passby.ledger.audit_chain import Finding
    from passby.ledger.reader_sqlite import SqliteReader
    from passby.node.home.data_directory import Home

NAME: Final = "head.guard"
_SLOT_BYTES: Final = 192
_NONE: Final = "-"
_CLOCKS_DIFFER_MS: Final = 120_000
"""How far a copy's clock may be ahead before what it signs is taken for newer than it is."""


class RestoredError(RefusedError):
    """This ledger is not the one that was last written here, so nothing may be appended."""


class CopiedError(RestoredError):
    """This home may be a copy of one that is in use; nothing says that entries are missing."""


class MovedError(CopiedError):
    """This is the home that was last written, on a machine with another name."""


@dataclass(frozen=True, slots=True)
class _Slot:
    seq: int
    id_hex: str
    machine: str
    inode: int

    def render(self) -> bytes:
        text = f"passby-head 1 {self.seq} {self.id_hex} {self.machine} {self.inode}"
        digest = hashlib.sha256(text.encode()).hexdigest()[:16]
        return f"{text} {digest}".ljust(_SLOT_BYTES - 1).encode() + b"\n"

    @classmethod
    def parse(cls, raw: bytes) -> Self | None:
        try:
            text, digest = raw.decode().rstrip().rsplit(" ", 1)
            name, version, seq, id_hex, machine, inode = text.split(" ")
            slot = cls(int(seq), id_hex, machine, int(inode))
        except ValueError:
            return None
        same = hashlib.sha256(text.encode()).hexdigest()[:16] == digest
        return slot if same and (name, version) == ("passby-head", "1") else None


def _slots(raw: bytes) -> list[tuple[_Slot, int]]:
    """Return the slots that can be read, each with its position."""
    return [
        (slot, position)
        for position in (0, 1)
        if (slot := _Slot.parse(raw[position * _SLOT_BYTES :][:_SLOT_BYTES])) is not None
    ]


def written_to(path: Path) -> int:
    """Return the number of the newest own entry that a guard names, 0 if it names none."""
    try:
        return max((slot.seq for slot, _ in _slots(path.read_bytes())), default=0)
    except OSError:
        return 0


def check_guard(path: Path) -> None:
    """Raise DamagedError if a guard is there that names nothing."""
    if path.exists() and not _slots(path.read_bytes()):
        raise DamagedError(_("{path} is damaged.", path=path))


def machine_id() -> str:
    """Return a hash of this machine's id, or of the host's name if it has none."""
    for path in ("/etc/machine-id", "/var/lib/dbus/machine-id"):
        try:
            text = Path(path).read_text("ascii").strip()
        except (OSError, UnicodeDecodeError):
            continue
        if text:
            break
    else:
        text = platform.node()
    return hashlib.sha256(b"passby machine\x00" + text.encode()).hexdigest()[:16]


def running_system() -> str:
    """Return what Linux calls its present run, "" elsewhere; containers see that of their host."""
    try:
        return Path("/proc/sys/kernel/random/boot_id").read_text("ascii").strip()
    except (OSError, UnicodeDecodeError):
        return ""


def begin(path: Path, machine: str | None = None) -> None:
    """Make the guard of a new chain; called when its key is made.

    Args:
        path: the guard's file.
        machine: `machine_id()` by default.
    """
    guard = RollbackGuard(path, machine if machine is not None else machine_id())
    guard.renew(None)
    guard.close()


class RollbackGuard:
    """The guard of one ledger, used by the thread that writes it.

    Args:
        path: the guard's file.
        machine: `machine_id()`; something else only in tests.
        system: `running_system()`, likewise.
        syncs: whether `write` waits for the disk; if not, its caller calls `sync` soon.
    """

    def __init__(
        self, path: Path, machine: str, system: str | None = None, *, syncs: bool = True
    ) -> None:
        self._syncs = syncs
        self.is_synced = True
        self._path = path
        self._machine = machine
        self._system = running_system() if system is None else system
        self._began_s = _running_s()
        """Since when only this process may sign."""
        self._file: int | None = None
        self._inode = 0
        self._newest = 0

    def check(self, head: Head | None, id_at: Callable[[int], bytes | None]) -> None:
        """Compare the own chain with the guard.

        Args:
            head: the own chain's head in the ledger.
            id_at: gives the id of the own entry with a number.

        Raises:
            RefusedError: this ledger is not the one that was last written here; it says why.
        """
        try:
            raw = self._path.read_bytes()
        except FileNotFoundError:
            raise _copied(f"the file {self._path} is gone, as after a restore") from None
        except OSError as error:
            raise _failed(self._path, error) from error
        slots = _slots(raw)
        if not slots:
            raise _copied(f"the file {self._path} is not readable")
        guard, self._newest = max(slots, key=lambda found: found[0].seq)
        self._open()
        seq = head.seq if head is not None else 0
        if guard.seq > seq:
            raise _refused(f"its own chain ends at entry {seq}, though {guard.seq} were written")
        found = id_at(guard.seq) if guard.seq else None
        if guard.seq and (found is None or found.hex() != guard.id_hex):
            raise _refused(f"its own entry {guard.seq} is another than the one written")
        if guard.inode != self._inode:
            raise _copied(f"the file {self._path} is a copy")
        mark = self._mark()
        if mark and raw[2 * _SLOT_BYTES :] == mark:
            return
        if guard.machine != self._machine:
            raise MovedError(
                _NOT_LAST.format("it was last written on another machine"),
                "Connect with a neighbour: if none knows a newer entry, this device goes on by"
                f" itself. {_BY_WORDS}",
            )
        self._write_mark(mark)

    def came(self, head: Head) -> None:
        """Look at an own head that neighbours have brought.

        Raises:
            RefusedError: it was signed after this node started, and not here.
        """
        # A machine without a battery starts with an old time, and learns the right one later.
        since_ms = _now_ms() - round((_running_s() - self._began_s) * 1000)
        if head.at_ms <= since_ms + _CLOCKS_DIFFER_MS:
            return
        self.close()
        try:
            # Without it no later start goes on either.
            self._path.unlink(missing_ok=True)
        except OSError as error:
            raise _failed(self._path, error) from error
        raise CopiedError(
            "A copy of this home is in use: it has just said something in your name.",
            f"Two copies that write would end this device for good. Stop one of them. {_BY_WORDS}",
        )

    def renew(self, head: Head | None) -> None:
        """Make the guard anew; only when it is certain that `head` is the newest entry there is."""
        try:
            self.close()
            self._path.unlink(missing_ok=True)
            self._open()
            for _ in range(2):
                self.write(head)
                self.sync()
            self._write_mark(self._mark())
            self._began_s = _running_s()
            folder = os.open(self._path.parent, os.O_RDONLY | os.O_DIRECTORY)
            try:
                os.fsync(folder)
            finally:
                os.close(folder)
        except OSError as error:
            raise _failed(self._path, error) from error

    def write(self, head: Head | None) -> None:
        """Note the new head; no crash of this process loses it when this returns."""
        try:
            file = self._open()
            slot = _Slot(
                seq=head.seq if head is not None else 0,
                id_hex=head.id.hex() if head is not None else _NONE,
                machine=self._machine,
                inode=self._inode,
            )
            if self.is_synced:
                self._newest, self.is_synced = 1 - self._newest, False
            os.pwrite(file, slot.render(), self._newest * _SLOT_BYTES)
        except OSError as error:
            raise _failed(self._path, error) from error
        if self._syncs:
            self.sync()

    def sync(self) -> None:
        """Return when what was written is on disk. After a failure, each `write` waits for that."""
        if self.is_synced or self._file is None:
            return
        try:
            # The file's size never changes after `renew`, so only its data has to be synced.
            getattr(os, "fdatasync", os.fsync)(self._file)
        except OSError as error:
            self._syncs = True
            raise _failed(self._path, error) from error
        self.is_synced = True

    def _mark(self) -> bytes:
        """Return what tells this file, as long as the system runs, from any copy of it."""
        if not self._system:
            return b""
        disk = os.fstat(self._open()).st_dev
        text = f"{self._system} {disk} {self._inode}"
        return hashlib.sha256(text.encode()).hexdigest().encode() + b"\n"

    def _write_mark(self, mark: bytes) -> None:
        # If it is lost, a neighbour has to be asked: no reason to wait for the disk.
        os.pwrite(self._open(), mark, 2 * _SLOT_BYTES)

    def close(self) -> None:
        if self._file is not None:
            with suppress(LocalError):  # it is a step behind then, as after a crash
                self.sync()
            os.close(self._file)
            self._file, self.is_synced = None, True

    def _open(self) -> int:
        if self._file is None:
            self._file = os.open(self._path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
            self._inode = os.fstat(self._file).st_ino
        return self._file


def _now_ms() -> int:
    return time.time_ns() // 1_000_000


def _running_s() -> float:
    """Return for how long the machine has been on, its sleep included; nobody sets that."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC))


_NOT_LAST: Final = "This ledger is not the one last written here: {}."
_BY_WORDS: Final = (
    "If no other copy of this home is in use, or ever will be, `passby device unlock` goes on with"
    " your 24 words."
)


def _copied(why: str) -> CopiedError:
    return CopiedError(
        _NOT_LAST.format(why),
        f"Two copies that write would end this device for good. {_BY_WORDS}",
    )


def _refused(why: str) -> RestoredError:
    return RestoredError(
        _NOT_LAST.format(why),
        "Going on could sign a second entry with a number already used, which freezes the chain"
        " for good. Let the node ask its neighbours for its own newest entry, or begin a new"
        " device with `passby init` in another home.",
    )


def _failed(path: Path, error: OSError) -> LocalError:
    return LocalError(
        _("The head guard {path} cannot be used: {why}.", path=path, why=error.strerror),
        "Make room on the disk, and check that the file belongs to you. Your last entry is saved,"
        " but nobody was told of it yet.",
        Exit.IO,
    )


def own_loss(home: Home, reader: SqliteReader) -> Finding | None:
    """Return what is missing at the end of the own chain, which the chain alone cannot show."""
    from passby.ledger.audit_chain import Finding, Severity

    written = written_to(home.path / NAME)
    try:
        own = home.ledger_key().public
        # Read after the guard: a running node may write in between, and nothing is lost then.
        head = reader.head(own)
    except DamagedError:
        # Other checks report damage: of the keys in `doctor`, of the ledger in `audit`.
        return None
    seq = head.seq if head is not None else 0
    if seq >= written:
        return None
    text = _(
        "the own chain ends at entry {seq}, though {written} were written", seq=seq, written=written
    )
    return Finding(Severity.INCOMPLETE, text, own)
