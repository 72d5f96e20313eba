"""Where a daemon's log goes, and what a line of it looks like."""

from __future__ import annotations

import logging
import os
import sys
from typing import Final

import structlog

_OFTEN_HARMLESS: Final = ("hypercorn.error", "libp2p")
"""Libraries that report each peer that went away; only their warnings are shown."""


def log_to_stderr(level: str) -> None:
    """Write one line for each event: for people on a terminal, JSON elsewhere."""
    renderer: structlog.typing.Processor = (
        structlog.dev.ConsoleRenderer(colors=not os.environ.get("NO_COLOR"))
        if sys.stderr.isatty()
        else structlog.processors.JSONRenderer()
    )
    handler = logging.StreamHandler(sys.stderr)
    handler.setFormatter(
        structlog.stdlib.ProcessorFormatter(
            processors=[structlog.stdlib.ProcessorFormatter.remove_processors_meta, renderer],
            foreign_pre_chain=[
                structlog.stdlib.add_log_level,
                structlog.stdlib.add_logger_name,
                structlog.processors.TimeStamper(fmt="iso"),
                structlog.processors.format_exc_info,
            ],
        )
    )
    root = logging.getLogger()
    root.handlers[:] = [handler]
    root.setLevel(level.upper())
    for name in _OFTEN_HARMLESS:
        logging.getLogger(name).setLevel(logging.WARNING)
