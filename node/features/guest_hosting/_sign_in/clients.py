"""Identifies a signed-out client by its network address, for rate limits."""

from __future__ import annotations

from starlette.datastructures import Headers
from starlette.types import Scope

from passby.node.network.subnets import owner_of, read_ip


def address_of(scope: Scope, *, is_behind_proxy: bool) -> str:
    """Return the client's IP address, or its subnet for IPv6.

    Behind a reverse proxy, this is the last address in `X-Forwarded-For`.
    """
    forwarded_ip = Headers(scope=scope).get("x-forwarded-for", "").rpartition(",")[2].strip()
    use_forwarded = is_behind_proxy and read_ip(forwarded_ip) is not None
    return owner_of(forwarded_ip if use_forwarded else str((scope.get("client") or [""])[0]))
