"""The standard web ports, and the unprivileged ports that stand in for them.

On Linux only privileged processes may listen on ports 80 and 443. A host therefore always listens
on two high ports, to which a router can forward, and also on the standard ports if it may.
"""

from __future__ import annotations

import socket
from contextlib import suppress
from typing import Final, NamedTuple

HTTP_PORT: Final = 80
HTTPS_PORT: Final = 443
ALL_INTERFACES: Final = "0.0.0.0"  # noqa: S104 - guests connect from the internet


class LocalPorts(NamedTuple):
    """The IP address and the ports to which a router forwards ports 80 and 443."""

    host: str
    http: int
    https: int

    @classmethod
    def of(cls, guests_setting: str) -> LocalPorts:
        """Derive the ports from the `guests` setting. HTTP is one port below HTTPS."""
        host, __, port = guests_setting.rpartition(":")
        https = int(port)
        return cls(host, HTTP_PORT if https == HTTPS_PORT else max(https - 1, 0), https)

    @property
    def loopback(self) -> str:
        """The IP address at which a local client reaches these ports."""
        return "127.0.0.1" if self.host == ALL_INTERFACES else self.host


def listen_on(host: str, port: int) -> list[socket.socket]:
    """Listen on an IPv4 address. For `ALL_INTERFACES`, listen on IPv6 too if that is possible.

    Raises:
        OSError: the IPv4 address cannot be bound.
    """
    listeners = [socket.create_server((host, port))]
    if host == ALL_INTERFACES:
        with suppress(OSError):
            listeners.append(socket.create_server(("::", port), family=socket.AF_INET6))
    return listeners
