"""Groups writes to several collections into one commit."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Final

from passby.node.home._state import database


class _Transaction:
    def __init__(self) -> None:
        self.home: Path | None = None
        self.changes: dict[str, dict[bytes, bytes | None]] = {}
        self.undo = ExitStack()


_current: Final = ContextVar[_Transaction | None]("transaction", default=None)


@contextmanager
def atomic() -> Iterator[None]:
    """Commit the writes in the block together, or on an exception undo them all, also in memory.

    The block must not await, or other tasks would see uncommitted values. An action that has to
    await needs an intent (`storage._intents`). A nested block joins the outer one.
    """
    if _current.get() is not None:
        yield
        return
    transaction = _Transaction()
    token = _current.set(transaction)
    try:
        with transaction.undo:
            yield
            if transaction.home is not None:
                with database.connected(transaction.home) as connection:
                    connection.commit(transaction.changes)
            transaction.undo.pop_all()
    finally:
        _current.reset(token)


def write(path: Path, rows: Mapping[bytes, bytes | None], undo: Callable[[], None]) -> None:
    """Change rows of the collection at `path`, in the current transaction or else in a new one.

    `undo` restores the caller's cached values, and is called if the transaction fails.
    """
    with atomic():
        transaction = _current.get()
        assert transaction is not None
        assert transaction.home in (None, path.parent), "a transaction spans one database"
        transaction.home = path.parent
        transaction.changes.setdefault(path.stem, {}).update(rows)
        transaction.undo.callback(undo)
