"""Logging configuration for the daemon: output to stderr, as text or as JSON lines."""

from __future__ import annotations

import json
import logging
import os
import sys
from datetime import UTC, datetime
from typing import Final

_NOISY_LOGGERS: Final = ("hypercorn.error", "libp2p")
"""Library loggers that report every disconnect. Only their warnings and errors are shown."""


class _JsonFormatter(logging.Formatter):
    def format(self, record: logging.LogRecord) -> str:
        created = datetime.fromtimestamp(record.created, UTC)
        line = {
            "event": record.getMessage(),
            "level": record.levelname.lower(),
            "logger": record.name,
            "timestamp": created.isoformat().replace("+00:00", "Z"),
        }
        if record.stack_info:
            line["stack_info"] = record.stack_info
        if record.exc_info:
            line["exception"] = self.formatException(record.exc_info)
        return json.dumps(line)


def _terminal_formatter() -> logging.Formatter:
    # Imported here because structlog loads rich, and a background node needs neither.
    import structlog

    return structlog.stdlib.ProcessorFormatter(
        processors=[
            structlog.stdlib.ProcessorFormatter.remove_processors_meta,
            structlog.dev.ConsoleRenderer(colors=not os.environ.get("NO_COLOR")),
        ],
        foreign_pre_chain=[
            structlog.stdlib.add_log_level,
            structlog.stdlib.add_logger_name,
            structlog.processors.TimeStamper(fmt="iso"),
            structlog.processors.format_exc_info,
        ],
    )


def log_to_stderr(level: str) -> None:
    """Send all logging to stderr: readable text on a terminal, JSON lines otherwise.

    Replaces the root logger's handlers. `level` is the name of a log level, such as "info".
    """
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(_terminal_formatter() if sys.stderr.isatty() else _JsonFormatter())
    root = logging.getLogger()
    root.handlers[:] = [handler]
    root.setLevel(level.upper())
    for name in _NOISY_LOGGERS:
        logging.getLogger(name).setLevel(logging.WARNING)
