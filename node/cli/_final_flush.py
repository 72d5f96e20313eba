"""Flush the standard streams before the process ends, even if their reader is gone.

Text that could not be written stays in a stream's buffer. Python tries again at exit, and replaces
the exit code with 120 if that fails.
"""

from __future__ import annotations

import errno
import os
import stat
from typing import TextIO


def flush(stream: TextIO | None) -> OSError | None:
    """Flush `stream`, or discard its pending and future output if it cannot be written.

    Returns:
        The error, unless it only means that the terminal or the pipe's reader has gone.
    """
    if stream is None:  # the process was started with this descriptor closed
        return None
    try:
        stream.flush()
    except OSError as error:
        # `isatty` is already false for a terminal that has hung up.
        hung_up = error.errno == errno.EIO and stat.S_ISCHR(os.fstat(stream.fileno()).st_mode)
        null = os.open(os.devnull, os.O_WRONLY)
        os.dup2(null, stream.fileno())
        os.close(null)
        return None if hung_up or isinstance(error, BrokenPipeError) else error
    return None
