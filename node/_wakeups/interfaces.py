"""Notices when this machine gains or loses an IP address or a route."""

from __future__ import annotations

import socket
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Final

import trio

CHECK_EVERY_S: Final = 10
"""Seconds between reports on systems that send no notifications."""
_SETTLE_S: Final = 1
"""Seconds over which the burst of notifications from one change is gathered."""
_GROUPS: Final = 0x1 | 0x10 | 0x40 | 0x100
"""RTMGRP_LINK, RTMGRP_IPV4_IFADDR, RTMGRP_IPV4_ROUTE and RTMGRP_IPV6_IFADDR. See rtnetlink(7)."""


async def watch_interfaces(on_change: Callable[[], None]) -> None:
    """Call `on_change` whenever the network interfaces may have changed, until cancelled."""
    if sys.platform == "linux":
        with suppress(OSError):  # a sandbox may forbid netlink sockets
            await _follow_netlink(on_change)
    while True:
        await trio.sleep(CHECK_EVERY_S)
        on_change()


if sys.platform == "linux":

    async def _follow_netlink(on_change: Callable[[], None]) -> None:
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as sock:
            sock.setblocking(False)  # noqa: FBT003 - the standard library's signature
            sock.bind((0, _GROUPS))
            while True:
                await trio.lowlevel.wait_readable(sock)
                await trio.sleep(_SETTLE_S)
                _discard_messages(sock)
                on_change()


def _discard_messages(sock: socket.socket) -> None:
    # The error is EAGAIN, or ENOBUFS after an overflow. Any remaining messages cause another round.
    with suppress(OSError):
        while sock.recv(1):
            pass
