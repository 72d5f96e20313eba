"""Selects the account whose time zone `times.local_zone` returns.

Many guests share one process, so the selection is a context variable. A node selects its account
before it starts its event loop, and a CLI command before it runs. Tasks and `trio.to_thread`
inherit the selection. Any other thread must run in a copy of the context.

Every command imports this module, so it must stay quick to import.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cached_property
from pathlib import Path
from typing import Final


class AccountZone:
    """The `time_zone` setting of the data directory `home`, shared by all tasks of its node.

    Attributes:
        on_changed: callbacks for components that have computed something in the previous zone.
    """

    def __init__(self, home: Path | None) -> None:
        self._home = home
        self.on_changed: list[Callable[[], None]] = []

    @cached_property
    def name(self) -> str | None:
        """The zone's IANA name, or None for the system's zone. It is read on first use."""
        return None if self._home is None else _configured_name(self._home)

    def change(self, name: str | None) -> None:
        """Apply a new value of the setting, in all tasks and threads at once."""
        if name != self.name:
            self.name = name
            for callback in self.on_changed:
                callback()


_selected: Final = ContextVar[AccountZone | None]("account_zone", default=None)


def current() -> AccountZone:
    """Return the selected account's zone, or an unshared one without a name if there is none."""
    return _selected.get() or AccountZone(None)


@contextmanager
def selected(account: AccountZone | Path) -> Iterator[None]:
    """Use the time zone of a running node, or of a data directory, within the block."""
    token = _selected.set(account if isinstance(account, AccountZone) else AccountZone(account))
    try:
        yield
    finally:
        _selected.reset(token)


def _configured_name(home: Path) -> str | None:
    """Read only this setting, because commands such as `doctor` must work if others are invalid."""
    import tomllib

    from passby.protocol.utf8_conversion import in_utf_8

    try:
        settings = tomllib.loads(in_utf_8((home / "config.toml").read_bytes()).decode())
    except (OSError, ValueError, RecursionError):
        return None
    name = settings.get("time_zone")
    return name if isinstance(name, str) else None
