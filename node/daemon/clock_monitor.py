"""Logs when the node's clock starts or stops looking wrong."""

from __future__ import annotations

import logging
import math
from typing import Final

import trio

from passby.node import _wakeups
from passby.node.storage.chains import Chains

_RECHECK_S: Final = 30
"""Seconds between checks while the clock seems wrong. It may catch up, or be accepted."""

_log = logging.getLogger(__name__)


async def monitor_clock(chains: Chains) -> None:
    """Log a warning when the clock guard suspends signing, and a line when it resumes."""
    was_wrong = False
    while True:
        head = chains.heads.get(chains.author)
        problem = chains.clock_guard.doubt(head.at_ms if head else None)
        if problem is not None and not was_wrong:
            _log.warning(
                "the clock check failed, so signing is suspended: %s. Check the system clock, and"
                " run `passby doctor --accept-clock` if it is right",
                problem,
                extra={"kind": "clock_fault"},
            )
        elif problem is None and was_wrong:
            _log.info("the clock check passes again; signing resumes", extra={"kind": "clock_ok"})
        was_wrong = problem is not None
        await _wait_for_change(chains, _RECHECK_S if was_wrong else math.inf)


async def _wait_for_change(chains: Chains, timeout_s: float) -> None:
    """Wait until a peer reports its time or the clock jumps."""
    with (
        trio.move_on_after(timeout_s) as scope,
        _wakeups.on_clock_jump(chains.now_ms, lambda _skipped_ms: scope.cancel()),
    ):
        await chains.clock_guard.wait_for_sample()
