"""Prevents this device from signing entries while its clock is probably wrong.

Timestamps never decrease along a chain, so one entry dated years ahead would make the chain
unusable for good. Entries that are hours off are ignored by other nodes. No node knows the true
time, so the guard compares the clock with three references: the median of the peers' clocks, this
device's newest entry, and trio's monotonic clock since start-up. The user can override the guard by
confirming that the clock is right.

Peers report their time in HELLO. One lying peer among three has no effect. A liar who is the only
peer can at worst make the node ask its user for confirmation.
"""

from __future__ import annotations

import logging
from collections import OrderedDict
from collections.abc import Callable
from statistics import median_high, median_low
from typing import Final

import trio

from passby.node.callbacks import Callbacks
from passby.node.clock import Clock
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _

CLOCK_SKEW_MAX_S: Final = 60
"""Maximum seconds by which the clock may differ from the peers' median.

Beyond this, appends need the user's confirmation.
"""
CLOCK_JUMP_MAX_S: Final = 24 * 3600
"""Maximum seconds by which the clock may jump after start-up unless peers confirm it.

One entry dated years ahead would make the chain unusable for good.
"""
CLOCK_PEERS_MAX: Final = 64
"""Maximum number of peers whose clocks are remembered. More would not improve the median."""

_log = logging.getLogger(__name__)


class ClockGuard:
    """Checks the local clock against the times that peers reported when they connected."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._peer_offsets: OrderedDict[str, tuple[int, int]] = OrderedDict()
        self._start_ms: int | None = None
        self._accepted = False
        self._sampled = trio.Event()
        self._on_evidence = Callbacks[Callable[[], None]]()
        """Called when a peer reports its time or the user accepts the clock."""

    def _epoch_ms(self) -> int:
        """Return the wall-clock time at which trio's clock read 0. It changes only on a jump."""
        return self._clock() - round(trio.current_time() * 1000)

    def heard(self, peer: str, at_ms: int) -> None:
        """Record a peer's current time in Unix milliseconds. 0 means undisclosed and is ignored."""
        if at_ms == 0:
            return
        self._peer_offsets.pop(peer, None)
        offset_ms = at_ms - self._clock()
        self._peer_offsets[peer] = (offset_ms, self._epoch_ms())
        if len(self._peer_offsets) > CLOCK_PEERS_MAX:
            self._peer_offsets.popitem(last=False)
        if abs(offset_ms) > CLOCK_SKEW_MAX_S * 1000:
            _log.info(
                "a peer's clock is %s %s this node's clock",
                _format_duration(abs(offset_ms) / 1000),
                "ahead of" if offset_ms > 0 else "behind",
                extra={"kind": "clock_skew", "peer": peer},
            )
        self._sampled.set()
        self._sampled = trio.Event()
        for callback in self._on_evidence:
            callback()

    async def wait_for_sample(self) -> None:
        """Wait until the next peer reports its time."""
        await self._sampled.wait()

    def accept(self) -> None:
        """Trust the clock on the user's confirmation, until the node restarts."""
        self._accepted = True
        for callback in self._on_evidence:
            callback()

    def doubt(self, head_ms: int | None) -> str | None:
        """Return a description of why the clock seems wrong, or None if it seems right.

        Args:
            head_ms: the timestamp of this device's newest entry, or None if it has none.
        """
        if self._accepted:
            return None
        epoch_ms = self._epoch_ms()
        if self._start_ms is None:
            self._start_ms = epoch_ms
        if head_ms is not None and head_ms - self._clock() > CLOCK_SKEW_MAX_S * 1000:
            behind_s = (head_ms - self._clock()) / 1000
            return f"this clock is {_format_duration(behind_s)} behind this device's newest entry"
        # Times that peers reported before the local clock jumped are no longer comparable.
        offsets_ms = [
            offset_ms
            for offset_ms, sample_epoch_ms in self._peer_offsets.values()
            if abs(sample_epoch_ms - epoch_ms) <= CLOCK_SKEW_MAX_S * 1000
        ]
        if offsets_ms:
            # With an even count, take the median nearer to zero: half of the peers are not a
            # majority.
            offset_s = min(median_low(offsets_ms), median_high(offsets_ms), key=abs) / 1000
            if abs(offset_s) <= CLOCK_SKEW_MAX_S:
                return None
            return _describe_skew(offset_s, offsets_ms)
        jumped_s = abs(epoch_ms - self._start_ms) / 1000
        # A laptop that was suspended for days also looks like this, until a peer confirms its time.
        if jumped_s > CLOCK_JUMP_MAX_S:
            return f"this clock has jumped by {_format_duration(jumped_s)} since the node started"
        return None

    def check(self, head_ms: int | None) -> None:
        """Check that the clock can be trusted to date a new entry. See `doubt`.

        Raises:
            RefusedError: the clock is probably wrong. The error says why, and how to proceed.
        """
        reason = self.doubt(head_ms)
        if reason is not None:
            raise RefusedError(
                _("Signing is suspended: {doubt}.", doubt=reason),
                clock_hint(),
            )


def clock_hint() -> str:
    """Return the advice for a failed clock check, including how to override it."""
    return _("Check this computer's clock. If it is right, run `passby doctor --accept-clock`.")


def _describe_skew(median_s: float, offsets_ms: list[int]) -> str:
    direction = "behind" if median_s > 0 else "ahead of"
    skew = f"this clock is {_format_duration(abs(median_s))} {direction}"
    if len(offsets_ms) == 1:
        return f"{skew} that of the only peer seen so far, and either clock may be wrong"
    disagreeing = sum(abs(offset_ms) > CLOCK_SKEW_MAX_S * 1000 for offset_ms in offsets_ms)
    return (
        f"{skew} the neighbours' clocks ({disagreeing} of {len(offsets_ms)} peers disagree),"
        " and either side may be wrong"
    )


def _format_duration(seconds: float) -> str:
    if seconds < 2 * 60:
        return f"{seconds:.0f} s"
    if seconds < 2 * 3600:
        return f"{seconds / 60:.0f} min"
    if seconds < 48 * 3600:
        return f"{seconds / 3600:.0f} h"
    return f"{seconds / 86400:.0f} days"
