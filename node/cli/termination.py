"""Clean exit of a CLI command on SIGTERM and SIGHUP.

By default these signals end Python without running `finally` blocks, which leaves temporary
directories and worker processes behind. Here they unwind the command like Ctrl-C does. The process
then dies of the same signal, so its parent sees the usual exit status.

The daemon and the lab commands install their own handlers on top of this one.
"""

from __future__ import annotations

import signal
import sys
from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterator

_SIGNALS: Final = (signal.SIGTERM, signal.SIGHUP)
_CLEANUP_MAX_S: Final = 8
"""After this time SIGALRM ends the process. It is below the 10 s that `docker stop` allows."""


class _Terminated(BaseException):
    """Unwinds the command. Like `KeyboardInterrupt`, it passes `except Exception`."""


def _die_of(number: int) -> None:
    signal.signal(number, signal.SIG_DFL)
    signal.raise_signal(number)


@contextmanager
def unwind_on_termination() -> Iterator[None]:
    """Within the block, make SIGTERM and SIGHUP run all cleanup before they end the process.

    A signal that is ignored, as SIGHUP is under `nohup`, stays ignored. Use this only in the main
    thread.
    """
    received: list[int] = []

    def unwind(number: int, _frame: object) -> None:
        if received:
            return  # `timeout` signals the command and then its process group
        received.append(number)
        # An exception at an arbitrary point of trio's scheduler would corrupt it.
        lowlevel = sys.modules.get("trio.lowlevel")
        if hasattr(lowlevel, "in_trio_run") and lowlevel and lowlevel.in_trio_run():
            _die_of(number)
        signal.alarm(_CLEANUP_MAX_S)
        raise _Terminated

    handled = [number for number in _SIGNALS if signal.getsignal(number) is signal.SIG_DFL]
    try:
        for number in handled:
            signal.signal(number, unwind)
        yield
    finally:
        if received:
            _die_of(received[0])
        for number in handled:
            signal.signal(number, signal.SIG_DFL)
