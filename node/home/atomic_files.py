"""Private files: only their owner can read them, and they are written completely or not at all.

    write_private, replace_private    bytes
    PrivateFile                       one value, as JSON
    PrivateLog                        records, one a line; new ones are added at the end
    PrivateList                       things with an id, which a person adds and removes
    check_private                     refuses files that others could read

The command line reads such files too, so what is slow to import is imported where it is needed.
"""

from __future__ import annotations

import errno
import functools
import os
import stat
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, Final, Generic, ParamSpec, Protocol, TypeVar

from passby.node.home.corrupt_files import is_run_here, make_way, read_or_begin, set_aside
from passby.protocol.errors import ConfigError, Exit, LocalError, RefusedError
from passby.protocol.i18n import gettext as _
from passby.protocol.text_encoding import in_utf_8


class HasId(Protocol):
    """Something with an id."""

    @property
    def id(self) -> str:
        """A few random hexadecimal digits."""


T = TypeVar("T")
N = TypeVar("N", bound=HasId)
P = ParamSpec("P")
_OF_THE_MACHINE: Final = frozenset({errno.EMFILE, errno.ENFILE, errno.ENOMEM, errno.ENOSPC})
"""It has no room left. Another try may find the file as it was."""
_FRESH: Final = ".{}.new"
FROM_BACKUP: Final = (
    "Put it back from a copy of the home. If there is none, `passby restore` makes a new device of"
    " yours from a backup."
)


def write_private(path: Path, data: bytes) -> None:
    """Write a new private file in place of what is there; it is on disk when this returns."""
    path.unlink(missing_ok=True)
    handle = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
    with os.fdopen(handle, "wb") as file:
        file.write(data)
        file.flush()
        os.fsync(file.fileno())
    sync_folder(path.parent)


def replace_private(path: Path, data: bytes) -> None:
    """Put `data` in place of what `path` holds, whole or not at all."""
    fresh = path.with_name(_FRESH.format(path.name))
    write_private(fresh, data)
    make_way(path)
    fresh.replace(path)
    sync_folder(path.parent)


def go_on_with_copy(path: Path) -> None:
    """Set a closed database aside in which something cannot be read, and put a copy in its place.

    The caller takes that out of the copy. Only the node that runs on the home may call this.
    """
    import logging
    import shutil

    fresh = path.with_name(_FRESH.format(path.name))
    try:
        shutil.copy(path, fresh)
        aside = set_aside(path)
        fresh.rename(path)  # after a crash before this, the part begins anew, as with any damage
    except OSError as error:
        raise unwritable(path, error, "Make room on the disk.") from error
    log = logging.getLogger(__name__)
    log.warning("something in %s cannot be read: the whole file is kept as %s", path, aside.name)


def unwritable(path: Path, error: OSError, hint: str = "") -> LocalError:
    """Return the error for what cannot be written, as on a full disk."""
    return LocalError(
        _("{path} cannot be written: {why}.", path=path, why=error.strerror),
        hint,
        Exit.IO,
    )


def unreadable(path: Path, error: OSError) -> LocalError:
    """Return the error for what cannot be read: a ConfigError, if that is the fault of the file."""
    said = _("{path} cannot be read: {why}.", path=path, why=error.strerror)
    if error.errno in _OF_THE_MACHINE:
        return LocalError(said, "", Exit.IO)
    return ConfigError(said)


def files_in(folder: Path, pattern: str = "*") -> list[Path]:
    """Return the files in a folder, and nothing else; none if there is no folder."""
    return sorted(path for path in folder.glob(pattern) if path.is_file())


def sync_folder(path: Path) -> None:
    """Return once the names of files in a folder are on disk."""
    handle = os.open(path, os.O_RDONLY)
    try:
        os.fsync(handle)
    finally:
        os.close(handle)


async def in_thread(write: Callable[P, None], *args: P.args, **kwargs: P.kwargs) -> None:
    """Write in a worker thread, so that the node goes on meanwhile; finish even if cancelled."""
    import trio

    with trio.CancelScope(shield=True):
        await trio.to_thread.run_sync(functools.partial(write, *args, **kwargs))


def is_there(path: Path) -> bool:
    """Tell whether `path` is there; a folder that this user may not open is an error."""
    try:
        path.stat()
    except PermissionError:
        raise ConfigError(
            _("{parent} is not open to you.", parent=path.parent),
            _(
                "Use a folder of your own with --home, or: sudo chown -R $USER {parent}",
                parent=path.parent,
            ),
        ) from None
    except OSError:
        return False
    return True


def check_no_link(path: Path) -> None:
    """Refuse a link in a place where any user may put one, and later point it elsewhere."""
    if path.is_symlink():
        raise ConfigError(
            _("{path} is a link, which another user may have put there.", path=path),
            _("Remove it, or use a home with a shorter path: rm {path}", path=path),
        )


def check_private(path: Path) -> None:
    """Refuse a file that is missing, belongs to another user, or can be read by others."""
    try:
        found = path.stat()
    except OSError:
        raise ConfigError(_("{path} is missing.", path=path), FROM_BACKUP) from None
    if found.st_uid != os.geteuid():
        raise ConfigError(
            _("{path} belongs to another user (uid {st_uid}).", path=path, st_uid=found.st_uid),
            _("sudo chown -R $USER {path}", path=path),
        )
    mode = stat.S_IMODE(found.st_mode)
    if mode & 0o077:
        wanted = "700" if stat.S_ISDIR(found.st_mode) else "600"
        raise ConfigError(
            _("{path} is open to other users (mode {mode:04o}).", path=path, mode=mode),
            _("chmod {wanted} {path}", wanted=wanted, path=path),
        )


class PrivateFile(Generic[T]):
    """One value, as JSON in a private file.

    A node that runs sets a file aside that it cannot read, and begins with `empty`.

    Args:
        path: the file, made when first written; None keeps the value in memory.
        kind: the type of the value, as msgspec knows it.
        empty: the value while there is no file.
    """

    def __init__(self, path: Path | None, kind: type[T], empty: T) -> None:
        self._path = path
        self._kind = kind
        self._held = empty
        if path is not None:
            self._held = read_or_begin(path, lambda: self._load(path))

    def read(self) -> T:
        return self._held

    def write(self, value: T) -> None:
        """Store `value` instead of the one before.

        Raises:
            LocalError: the disk is full or failing; the old value stays.
        """
        import msgspec

        if self._path is not None:
            shown = msgspec.json.format(msgspec.json.encode(value)) + b"\n"
            try:
                replace_private(self._path, shown)
            except OSError as error:
                hint = "Make room on the disk, and try again."
                raise unwritable(self._path, error, hint) from error
        self._held = value

    def _load(self, path: Path) -> T:
        import msgspec

        try:
            with path.open("rb") as file:
                data = file.read(PRIVATE_FILE_MAX + 1)
        except OSError as error:
            if isinstance(error, FileNotFoundError) and not path.is_symlink():
                return self._held
            raise unreadable(path, error) from error
        try:
            if len(data) > PRIVATE_FILE_MAX:
                raise msgspec.DecodeError(f"over {PRIVATE_FILE_MAX} bytes")
            data = in_utf_8(data)  # a person may have mended it in an editor
            if self._is_of_later(data):
                raise msgspec.ValidationError("Nothing in it is known here")
            return msgspec.json.decode(data, type=self._kind)
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise ConfigError(
                _("{path} does not hold what it should: {error}.", path=path, error=error),
                _("Repair it, or remove it to start with an empty one: rm {path}", path=path),
            ) from error

    def _is_of_later(self, data: bytes) -> bool:
        """Tell whether an object has none of the known fields: the file has got another form.

        Fields that a later passby has added are passed over.
        """
        import msgspec

        if not (isinstance(self._kind, type) and issubclass(self._kind, msgspec.Struct)):
            return False
        found = msgspec.json.decode(data)
        known = {field.encode_name for field in msgspec.structs.fields(self._kind)}
        return isinstance(found, dict) and bool(found) and found.keys().isdisjoint(known)


class PrivateLog(Generic[T]):
    """Records of one type, each a line of JSON in a private file; new ones are added at the end.

    Its methods return when all is on disk. Call them in a worker thread, one at a time.

    Args:
        path: the file, made when first written.
        kind: the type of a record, as msgspec knows it.
    """

    def __init__(self, path: Path, kind: type[T]) -> None:
        self._path = path
        self._kind = kind
        self._size: int | None = None
        """Bytes of the file; None if the next change must write the whole file anew."""

    def read(self) -> list[T]:
        """Return the records, in the order they were written.

        A line that cannot be read is skipped. If more than the end is damaged, a node that runs
        sets the file aside, and goes on with a new one of what could be read.
        """
        found, wrong = read_or_begin(self._path, self._read)
        if wrong:
            import logging

            log = logging.getLogger(__name__)
            log.warning("%s: %d lines cannot be read and are skipped", self._path, wrong)
            # A crash may leave a last line that was not finished: nobody was told that it is kept.
            is_torn = wrong == 1 and self._size is None and found
            if is_run_here(self._path) and not is_torn:
                aside = set_aside(self._path)
                log.warning("the damaged file is kept as %s", aside)
                try:
                    self.renew(found)
                except OSError as error:
                    raise unwritable(self._path, error, "Make room on the disk.") from error
                return found
            self._size = None
        return found

    def _read(self) -> tuple[list[T], int]:
        """Return the records, and how many lines are none."""
        import msgspec

        try:
            with self._path.open("rb") as file:
                data = file.read(PRIVATE_FILE_MAX + 1)
        except FileNotFoundError:
            return [], 0
        except OSError as error:
            raise unreadable(self._path, error) from error
        if len(data) > PRIVATE_FILE_MAX:
            raise ConfigError(
                _(
                    "{path} is too large: it has over {private_file_max} bytes.",
                    path=self._path,
                    private_file_max=PRIVATE_FILE_MAX,
                ),
                _(
                    "Shorten it, or remove it to start with an empty one: rm {path}",
                    path=self._path,
                ),
            )
        found: list[T] = []
        wrong = 0
        if data.startswith(b"["):  # an old file, which is one list
            with suppress(msgspec.DecodeError, UnicodeDecodeError):
                return msgspec.json.decode(data, type=list[self._kind]), 0  # type: ignore[name-defined]  # mypy takes no type from a value
        for line in data.splitlines():
            try:
                found.append(msgspec.json.decode(line, type=self._kind))
            except (msgspec.DecodeError, UnicodeDecodeError):
                wrong += 1
        self._size = len(data) if data.endswith(b"\n") else None
        return found, wrong

    def has_room(self, data: bytes) -> bool:
        """Tell whether `data` may be added; if not, the file must be written anew."""
        return self._size is not None and self._size + len(data) <= PRIVATE_FILE_MAX

    def add(self, data: bytes) -> None:
        """Add lines; they are on disk when this returns.

        Raises:
            OSError: the disk; the next change must write the whole file anew.
        """
        size, self._size = self._size, None
        # Without O_CREAT: only `renew` makes the file such that nobody else can read it.
        handle = os.open(self._path, os.O_WRONLY | os.O_APPEND)
        with os.fdopen(handle, "ab") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        self._size = None if size is None else size + len(data)

    def renew(self, records: Iterable[T]) -> None:
        """Write the whole file with these records; they are on disk when this returns.

        Raises:
            OSError: the disk; the file is as it was.
        """
        data = lines_of(records)
        replace_private(self._path, data)
        self._size = len(data)


def lines_of(records: Iterable[object]) -> bytes:
    """Return records as the lines of a `PrivateLog`."""
    import msgspec

    return b"".join(msgspec.json.encode(record) + b"\n" for record in records)


class PrivateList(Generic[N]):
    """Things with an id that a person adds and removes, such as wishes or rides.

    Args:
        read: gives them; see `PrivateFile.read`.
        write: stores them.
        most: how many there may be.
        what: their name in the plural, for messages.
        drop: the command that removes one.
        show: the command that lists them.
    """

    def __init__(
        self,
        read: Callable[[], Sequence[N]],
        write: Callable[[tuple[N, ...]], None],
        most: int,
        *,
        what: str,
        drop: str,
        show: str,
    ) -> None:
        self._read = read
        self._write = write
        self._most = most
        self._what = what
        self._drop = drop
        self._show = show

    def check_room(self) -> None:
        """Raise RefusedError if there are as many as there may be."""
        if len(self._read()) >= self._most:
            raise RefusedError(
                _("{most} {what} are kept already.", most=self._most, what=self._what),
                _("Drop one: `{drop} ID`.", drop=self._drop),
            )

    def keep(self, one: N) -> N:
        self.check_room()
        self._write((*self._read(), one))
        return one

    def find(self, text: str) -> N:
        """Return the one whose id begins with `text`."""
        found = [one for one in self._read() if text and one.id.startswith(text)]
        if len(found) != 1:
            raise RefusedError(
                _(
                    "{number} {what} have an id that begins with “{text}”.",
                    number=len(found) or _("No"),
                    what=self._what,
                    text=text[:20],
                ),
                _("`{show}` lists them.", show=self._show),
            )
        return found[0]

    def drop(self, text: str) -> N:
        """Forget the one whose id begins with `text`, and return it."""
        gone = self.find(text)
        self._write(tuple(one for one in self._read() if one.id != gone.id))
        return gone


# Files that a person names to be written: whole or not at all, and over nothing else.
#
# A rename puts a file in place of whatever has that name: rename(2) asks neither whose it was, nor
# whether it was a file.


def place_to_write(path: Path) -> Path:
    """Return where a rename may put what is to stand at `path`: an own link is followed.

    Raises:
        RefusedError: a file, a folder or a link of another user is there.
        OSError: links that lead round in a circle.
    """
    place = path.resolve()
    for one in (path, place):
        with suppress(FileNotFoundError):
            if one.lstat().st_uid != os.geteuid():
                raise RefusedError(
                    _("{path} belongs to another user.", path=path), "Choose another name."
                )
    return place


def _is_special(path: Path) -> bool:
    """Tell whether a device, a pipe or a socket is there, perhaps behind a link as /dev/stdout."""
    try:
        mode = path.stat().st_mode
    except OSError:
        return False
    return not (stat.S_ISREG(mode) or stat.S_ISDIR(mode))


@contextmanager
def whole_file(path: Path, mode: int = 0o666) -> Iterator[IO[bytes]]:
    """Give a file to write, which stands at `path` once the block has ended well.

    Then it is on disk, its name too. A device or a pipe is written into as it is.

    Args:
        path: as the person typed it.
        mode: who may use a new file, before the umask.

    Raises:
        RefusedError: a file or a link of another user is there.
        OSError: it cannot be written.
    """
    if _is_special(path):
        with path.open("wb") as straight:
            yield straight
        return
    place = place_to_write(path)
    if place.is_dir():
        raise IsADirectoryError(errno.EISDIR, os.strerror(errno.EISDIR), str(path))
    import secrets

    fresh = place.with_name(f".passby-{secrets.token_hex(8)}")
    handle = os.open(fresh, os.O_WRONLY | os.O_CREAT | os.O_EXCL, mode)
    try:
        with os.fdopen(handle, "wb") as file:
            yield file
            file.flush()
            os.fsync(file.fileno())
        fresh.replace(place)
    finally:
        fresh.unlink(missing_ok=True)
    # A folder may take files and show nobody what is in it.
    with suppress(PermissionError):
        sync_folder(place.parent)


# How large the home's own files may grow, each bound with its reason.
#
# Sizes are bytes, times carry their unit in the name.

# --- files -------------------------------------------------------------------------------
PRIVATE_FILE_MAX: Final = 4 * 2**20
"""One of the home's own files, such as followed.json or rides.json: each is held in memory."""
RULES_FILE_MAX: Final = 65_536
"""rules.toml: more than RULES_MAX rules of each kind take."""

# --- what stands in them -----------------------------------------------------------------
FOLLOWED_MAX: Final = 512
"""Authors followed by name: half of SCOPE_AUTHORS_MAX; the rest is for parties of own trades."""
