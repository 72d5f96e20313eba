"""Ends a test run that hangs, and prints every stack, instead of waiting for CI's time limit."""

from __future__ import annotations

import faulthandler
import math
import os
import time

_REARM_AFTER_S = 10
"""pytest's `faulthandler_timeout` starts a thread for every test, which slows the quick ones."""


class Watchdog:
    """A pytest plugin that allows each test about `timeout_s`, or any time if that is 0."""

    def __init__(self, timeout_s: float) -> None:
        self._timeout_s = timeout_s
        self._stderr = os.dup(2)  # tests' output is captured later
        self._armed_s = -math.inf
        self._now_s = time.monotonic  # some tests replace it

    def pytest_runtest_logstart(self) -> None:
        if self._timeout_s and self._now_s() >= self._armed_s + _REARM_AFTER_S:
            self._armed_s = self._now_s()
            faulthandler.dump_traceback_later(self._timeout_s, file=self._stderr, exit=True)

    def pytest_exception_interact(self) -> None:
        self._armed_s = -math.inf  # pytest cancels the timer after a failure

    def pytest_unconfigure(self) -> None:
        faulthandler.cancel_dump_traceback_later()
        os.close(self._stderr)
