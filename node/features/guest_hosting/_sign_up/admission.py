"""Decides whether a new guest gets a place, has to wait, or is refused."""

from __future__ import annotations

from typing import Final

from passby.node.features.guest_hosting.guest_store import Guests
from passby.node.features.guest_hosting.limits import MachineResources, check_load
from passby.protocol.errors import RefusedError
from passby.protocol.i18n import gettext as _

BUSY_INTERVAL_S: Final = 15
"""Seconds between sign-ups on a busy machine. The load may be another tenant's, and never fall."""


class BusyError(RefusedError):
    """The sign-up can be repeated in a few seconds. Reported as HTTP 429."""


def check_place(guests: Guests, limit: int, now_ms: int) -> None:
    """Raise `RefusedError` if the guests and the operator's personal links fill `limit` places."""
    reserved = (link.name for link in guests.invited(now_ms) if not link.invite)
    if len({*guests.names(), *reserved}) >= limit:
        raise RefusedError(_("This server can't accept new guests right now."))


class Pace:
    """Spaces out sign-ups while the machine is busy."""

    def __init__(self) -> None:
        self._next_s = float("-inf")

    def admit(self, resources: MachineResources, now_s: float) -> None:
        """Count one sign-up at a monotonic time, or raise `BusyError`."""
        if now_s < self._next_s:
            try:
                check_load(resources)
            except RefusedError as error:
                raise BusyError(error.message, error.hint) from None
        self._next_s = now_s + BUSY_INTERVAL_S
