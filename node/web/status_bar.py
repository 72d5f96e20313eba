"""The node's state as shown in the web app's status bar.

The status bar at the top of each page shows the most severe problem that cuts this node off from
its peers.
"""

from __future__ import annotations

import time
from typing import Final, NamedTuple

from passby.node.api.service import Service
from passby.node.api.status_types import ConnectivityStatus
from passby.protocol.i18n import gettext as _

STATE_KEPT_S: Final = 5
"""Seconds for which the node status is cached, because it enumerates the network interfaces."""

_LOOPBACK: Final = ("/ip4/127.", "/ip6/::1/")


class State(NamedTuple):
    """A problem shown in the status bar, with its consequence for the user.

    Attributes:
        icon: the name of its icon.
        what: a short sentence that states the problem.
        means: the consequence for the user, or "".
        mend: the label of a link to the Settings page, or "" for no link.
    """

    icon: str
    what: str
    means: str
    mend: str


class StatusCache:
    """A short-lived cache of the node's status, so that not every page has to compute it."""

    def __init__(self, node: Service) -> None:
        self._node = node
        self._status: ConnectivityStatus | None = None
        self._fetched_at_s = float("-inf")

    def forget(self) -> None:
        """Invalidate the cached status, so that the next page computes it again."""
        self._fetched_at_s = float("-inf")

    async def gravest(self) -> State | None:
        """Return the most severe problem to show in the status bar, or None if there is none."""
        if self._status is None or time.monotonic() > self._fetched_at_s + STATE_KEPT_S:
            self._status = self._node.health.connectivity()
            self._fetched_at_s = time.monotonic()
        return state_in(self._status)


def state_in(status: ConnectivityStatus) -> State | None:
    """Return the most severe problem in the node's status, or None if there is none."""
    if status["read_only"]:
        return State("lock", _("Read-only mode."), status["read_only"], _("Details"))
    if not status["clock"]["ok"]:
        return State(
            "clock-alert",
            _("This computer's clock is wrong."),
            _("Neighbours can't accept your requests until this is fixed."),
            _("Details"),
        )
    # Having no peers is normal for a new user, whom the empty state tells how to find some.
    if status["peers"] or status["chains"] <= 1:
        return None
    if all(address.startswith(_LOOPBACK) for address in status["addresses"]):
        return State(
            "wifi-off",
            _("Can't reach your neighbours."),
            _("Your messages will be sent when you reconnect."),
            "",
        )
    return State("moon", _("No neighbours are online."), "", _("Details"))
