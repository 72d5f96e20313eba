"""The files that drive a closing. They are in the guest's directory, so they move with it."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final, TypeVar

import msgspec

from passby.node._wakeups import pipes
from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.home.atomic_files import replace_private, unwritable

ARCHIVES: Final = ".left"
_ORDER: Final = "closing.json"
_HEADS: Final = "closing-heads.json"
_T = TypeVar("_T")


class Order(msgspec.Struct, frozen=True):
    """A request to close an account.

    Attributes:
        at_ms: when it was made. This also names the archive.
        erase: whether to erase the data instead of archiving it.
        by_guest: whether the guest made it.
        is_postponed: whether the directory was archived before its node could run.
    """

    at_ms: int
    erase: bool = False
    by_guest: bool = False
    is_postponed: bool = False


def is_closing(folder: Path) -> bool:
    """Return whether the account in a guest's directory is being closed."""
    return (folder / _ORDER).exists()


def read(folder: Path) -> Order | None:
    """Return a directory's order. A damaged one still closes the account, but erases nothing."""
    return _read(folder / _ORDER, Order) or (Order(0) if is_closing(folder) else None)


def place(guests: Guests, folder: Path, order: Order) -> None:
    """Store an order durably, and notify the running nodes. Raises `LocalError`."""
    _write(folder / _ORDER, order)
    notify(guests)


def pending(parent: Path) -> dict[Path, Order]:
    """Return the order of each directory in `parent` that has one."""
    folders = sorted(file.parent for file in parent.glob(f"*/{_ORDER}"))
    return {folder: order for folder in folders if (order := read(folder))}


def complete(folder: Path) -> None:
    for name in (_HEADS, _ORDER):
        (folder / name).unlink(missing_ok=True)


def final_heads(folder: Path) -> dict[bytes, int] | None:
    """Return the last seq of each chain that the guest's node has written, once it is done."""
    heads = _read(folder / _HEADS, list[tuple[bytes, int]])
    return None if heads is None else dict(heads)


def report_heads(guests: Guests, folder: Path, heads: Mapping[bytes, int]) -> None:
    if heads != final_heads(folder):
        _write(folder / _HEADS, list(heads.items()))
        notify(guests)


def pipe_folder(guests: Guests) -> Path:
    """Return the folder through which nodes learn of new orders, heads and tombstones."""
    return guests.path / ".pipes" / "closing"


def notify(guests: Guests) -> None:
    pipes.notify_pipes(pipe_folder(guests))


def _read(path: Path, kind: type[_T]) -> _T | None:
    try:
        return msgspec.json.decode(path.read_bytes(), type=kind)
    except (OSError, msgspec.DecodeError, UnicodeDecodeError):
        return None


def _write(path: Path, value: object) -> None:
    try:
        replace_private(path, msgspec.json.encode(value))
    except OSError as error:
        raise unwritable(path, error) from error
