"""Lets a guest who is waiting in a browser start first. A large host needs minutes to start all."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from passby.node.features.guest_hosting.guest_store import Guests

_FOLDER: Final = ".waiting"


def mark_waiting(guests: Guests, name: str) -> None:
    with suppress(OSError):  # on a full disk, the guest starts in turn
        (guests.path / _FOLDER).mkdir(mode=0o700, exist_ok=True)
        (guests.path / _FOLDER / name).touch(mode=0o600)


def waiting_first(guests: Guests, names: Iterable[str]) -> list[str]:
    waiting = {path.name for path in (guests.path / _FOLDER).glob("*")}
    return sorted(names, key=lambda name: name not in waiting)


def forget_waiting(guests: Guests) -> None:
    for path in (guests.path / _FOLDER).glob("*"):
        with suppress(OSError):
            path.unlink()
