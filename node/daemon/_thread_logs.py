"""Separate logs for nodes that share a process."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from typing import Self

from passby.node.daemon._log_format import FileHandler
from passby.node.daemon.log_files import LogWriter
from passby.node.daemon.log_rate_limit import LogRateLimit


class _NodeLog(FileHandler):
    """One node's log file, with its own level and rate limit."""

    def __init__(self, path: Path) -> None:
        super().__init__(LogWriter(path))
        self.setLevel(logging.WARNING)
        self._limit = LogRateLimit()

    def emit(self, record: logging.LogRecord) -> None:
        if self.level <= logging.DEBUG or self._limit.admit(record, time.monotonic()):
            super().emit(record)


class ThreadLogs(logging.Handler):
    """Routes each record to the log of the node in whose context it was made.

    Records of no node go to the `fallback` handlers, if they are at least warnings.
    """

    def __init__(self, fallback: Sequence[logging.Handler]) -> None:
        super().__init__()
        self._fallback = fallback
        self._current = ContextVar[_NodeLog]("node_log")
        self._levels: dict[_NodeLog, int] = {}
        self._levels_lock = threading.Lock()

    @classmethod
    def install(cls) -> Self:
        """Put a new instance in front of the root logger's handlers."""
        root = logging.getLogger()
        handler = cls(root.handlers.copy())
        root.handlers[:] = [handler]
        root.setLevel(logging.WARNING)
        return handler

    @contextmanager
    def routed_to(self, path: Path) -> Iterator[None]:
        """Write the records of the block, and of the tasks that it starts, to the file `path`."""
        node_log = _NodeLog(path)
        token = self._current.set(node_log)
        try:
            yield
        finally:
            self._current.reset(token)
            with self._levels_lock:
                self._levels.pop(node_log, None)
                self._apply_levels()

    def set_level(self, level: str) -> None:
        """Set the level of the current node's log, such as "info"."""
        node_log = self._current.get()
        node_log.setLevel(level.upper())
        with self._levels_lock:
            self._levels[node_log] = node_log.level
            self._apply_levels()

    def _apply_levels(self) -> None:
        logging.getLogger("passby").setLevel(min([logging.WARNING, *self._levels.values()]))

    def handle(self, record: logging.LogRecord) -> bool:
        # This takes no lock, so that one node's slow log does not hold up the others.
        if (node_log := self._current.get(None)) is not None:
            if record.levelno >= node_log.level:
                node_log.handle(record)
        elif record.levelno >= logging.WARNING:
            for handler in self._fallback:
                handler.handle(record)
        return True
