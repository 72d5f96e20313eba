"""Separates a newly forked process for guests from the fork server."""

from __future__ import annotations

import os
import random
import resource
import sys
import tempfile
from contextlib import suppress
from pathlib import Path


def isolate(spool: Path, memory_bytes: int, kept_fd: int = 2) -> None:
    """Drop the parent's files and random state, and limit private memory.

    Args:
        spool: the directory for uploads. The system's temporary directory may be held in memory.
        memory_bytes: the value of RLIMIT_DATA.
        kept_fd: a file descriptor that stays open, besides stdout and stderr.
    """
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    os.closerange(3, kept_fd)
    os.closerange(kept_fd + 1, resource.getrlimit(resource.RLIMIT_NOFILE)[0])
    with suppress(ValueError):  # a lower limit applies already
        resource.setrlimit(resource.RLIMIT_DATA, (memory_bytes, memory_bytes))
    with suppress(OSError):  # on a full disk, only uploads should fail
        spool.mkdir(mode=0o700, exist_ok=True)
    tempfile.tempdir = str(spool)
    random.seed()
    if (numpy_random := sys.modules.get("numpy.random")) is not None:
        numpy_random.seed()
