"""The format of the log file: one JSON object per line."""

from __future__ import annotations

import json
import logging
from datetime import UTC, datetime
from typing import Final

from passby.node.daemon.log_files import LogWriter

FIELDS: Final = ("kind", "peer", "address", "direction", "cause", "suppressed")
_MESSAGE_MAX: Final = 2000
"""Maximum characters of a message in a JSON line. A message may quote a peer's input."""
_TRACEBACK_MAX: Final = 16_000
"""Maximum characters of a traceback in a JSON line. The end is retained."""


class JsonFormatter(logging.Formatter):
    def format(self, record: logging.LogRecord) -> str:
        created = datetime.fromtimestamp(record.created, UTC)
        line = {
            "event": record.getMessage()[:_MESSAGE_MAX],
            "level": record.levelname.lower(),
            "logger": record.name,
            "timestamp": created.isoformat().replace("+00:00", "Z"),
        }
        line |= {name: value for name in FIELDS if (value := getattr(record, name, None))}
        if record.stack_info:
            line["stack_info"] = record.stack_info
        if record.exc_info:
            line["exception"] = self.formatException(record.exc_info)[-_TRACEBACK_MAX:]
        return json.dumps(line)


class FileHandler(logging.Handler):
    def __init__(self, writer: LogWriter) -> None:
        super().__init__()
        self._writer = writer
        self.setFormatter(JsonFormatter())

    def emit(self, record: logging.LogRecord) -> None:
        try:
            self._writer.write(self.format(record))
        except Exception:  # noqa: BLE001 - a logging call must never raise
            self.handleError(record)
