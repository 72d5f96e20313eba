"""Logging configuration for the daemon: readable text on a terminal, and JSON lines elsewhere.

To add structured fields to a record, pass them as `extra={"peer": peer}`.
`_log_format` lists them.
"""

from __future__ import annotations

import logging
import os
import sys
import time
from collections.abc import MutableMapping, Sequence
from pathlib import Path
from typing import Any

from passby.node.daemon import _log_format
from passby.node.daemon.log_files import LogWriter
from passby.node.daemon.log_rate_limit import LogRateLimit


def _escaped(text: str) -> str:
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)


def _escape_fields(
    _logger: object, _method: str, fields: MutableMapping[str, Any]
) -> MutableMapping[str, Any]:
    """Stop text that quotes a peer from controlling the terminal or starting a forged record."""
    for name, value in fields.items():
        if name == "exception":
            fields[name] = "\n".join(f"    {_escaped(line)}" for line in value.split("\n"))
        elif isinstance(value, str):
            fields[name] = _escaped(value)
    return fields


def _terminal_formatter() -> logging.Formatter:
    # Imported here because structlog loads rich, and a background node needs neither.
    import structlog

    return structlog.stdlib.ProcessorFormatter(
        processors=[
            structlog.stdlib.ProcessorFormatter.remove_processors_meta,
            _escape_fields,
            structlog.dev.ConsoleRenderer(colors=not os.environ.get("NO_COLOR")),
        ],
        foreign_pre_chain=[
            structlog.stdlib.add_log_level,
            structlog.stdlib.add_logger_name,
            structlog.stdlib.ExtraAdder(_log_format.FIELDS),
            structlog.processors.TimeStamper(fmt="iso"),
            structlog.processors.format_exc_info,
        ],
    )


class _RateLimitedHandler(logging.Handler):
    """Passes records to other handlers, subject to a rate limit unless the level is debug."""

    def __init__(self, outputs: Sequence[logging.Handler]) -> None:
        super().__init__()
        self._outputs = outputs
        self._limit = LogRateLimit()

    def emit(self, record: logging.LogRecord) -> None:
        is_debugging = logging.getLogger("passby").isEnabledFor(logging.DEBUG)
        if is_debugging or self._limit.admit(record, time.monotonic()):
            for output in self._outputs:
                output.handle(record)


def log_to_stderr(level: str, path: Path | None = None) -> None:
    """Send all logging to stderr: readable text on a terminal, JSON lines otherwise.

    Replaces the root logger's handlers.

    Args:
        level: the name of a log level, such as "info". See `set_log_level`.
        path: a file that also receives the records, as JSON lines, and is rotated by size. If
            stderr is redirected to this file, each record is written only once.
    """
    writer = None if path is None else LogWriter(path)
    outputs: list[logging.Handler] = [] if writer is None else [_log_format.FileHandler(writer)]
    if writer is None or not writer.is_stderr:
        stderr = logging.StreamHandler(sys.stderr)
        stderr.setFormatter(
            _terminal_formatter() if sys.stderr.isatty() else _log_format.JsonFormatter()
        )
        outputs.append(stderr)
    logging.getLogger().handlers[:] = [_RateLimitedHandler(outputs)]
    set_log_level(level)


def set_log_level(level: str) -> None:
    """Set the level of passby's own loggers. Libraries log only warnings and errors."""
    number = logging.getLevelNamesMapping()[level.upper()]
    logging.getLogger("passby").setLevel(number)
    logging.getLogger().setLevel(max(number, logging.WARNING))


def log_fatal_error(path: Path, summary: str) -> None:
    """Append the error that ends the node to the log file, unless stderr is redirected there.

    The CLI prints the error to stderr, so logging it normally would show it twice.
    """
    writer = LogWriter(path)
    if not writer.is_stderr:
        record = logging.LogRecord(
            __name__, logging.ERROR, __file__, 0, "the node failed: %s", (summary,), None
        )
        writer.write(_log_format.JsonFormatter().format(record))
